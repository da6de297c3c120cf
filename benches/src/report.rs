//! Computes medians and ratios, and prints and saves them.
//!
//! The columns are the medians below and the fields of [`Score`](crate::job::Score). `requests` includes pings and the start and end of a
//! slice, and processor times are means. `ours / it` is the median of the rounds' quotients, so it can differ from the quotient of the
//! medians, which docs/performance.md shows.

use std::fmt::Write as _;
use std::time::Duration;

use serde_json::{Value, json};

use crate::Result;
use crate::goal::Goal;
use crate::job::Score;
use crate::median::{interval, median};
use crate::usage::Usage;
use crate::workload::{Entry, OURS, PEERS, Workload};

/// The outcome of one slice. Round 0 is the warm-up.
#[derive(Debug)]
pub(crate) struct Slice {
    pub(crate) workload: &'static Workload,
    pub(crate) entry: &'static Entry,
    pub(crate) round: usize,
    pub(crate) outcome: std::result::Result<Score, String>,
    pub(crate) usage: Usage,
}

#[derive(Debug, Default)]
pub(crate) struct Report {
    slices: Vec<Slice>,
    /// The counters' values at the end, beside the acknowledged adds.
    audits: Vec<String>,
}

/// The medians of an entry's slices.
struct Row {
    rate: f64,
    p50: f64,
    p99: f64,
    fewest: f64,
    most: f64,
    /// The requests that the server received for each operation.
    requests: f64,
    /// The processor time of the contestant for each operation, in microseconds.
    client: f64,
    /// The same of the servers; not a number for another store.
    server: f64,
    /// Our rate divided by this entry's.
    ours: f64,
}

impl Report {
    pub(crate) fn add(&mut self, slice: Slice) {
        self.slices.push(slice);
    }

    pub(crate) fn audit(&mut self, workload: &Workload, entry: &Entry, value: Option<i64>) {
        let slices = || self.slices.iter().filter(|slice| slice.is_of((workload.name, entry.label)));
        let done: u64 = slices().filter_map(|slice| slice.outcome.as_ref().ok()).map(|score| score.ops).sum();
        // The number of adds that a failed slice acknowledged is not known.
        let failed = slices().filter(|slice| slice.outcome.is_err()).count();
        let value = value.map_or("no number".into(), |value| value.to_string());
        let note = if failed > 0 { format!(", and {failed} slices failed") } else { String::new() };
        self.audits.push(format!(
            "{} {}: the node's value is {value}, {done} adds were acknowledged{note}",
            workload.name, entry.label
        ));
    }

    /// Writes the table, the slices and the medians to files.
    pub(crate) fn save(
        &self,
        title: &str,
        round_trip: Duration,
        workloads: &[&'static Workload],
    ) -> Result<()> {
        let Ok(out) = std::env::var("BENCH_OUT") else { return Ok(()) };
        std::fs::write(format!("{out}.txt"), self.table(workloads)?)?;
        std::fs::write(format!("{out}.tsv"), self.slices_as_tsv()?)?;
        let result = json!({
            "rounds": self.rounds(),
            "stolen": rounded(self.stolen()),
            "round_trip_ms": round_trip.as_secs_f64() * 1e3,
            "workloads": workloads.iter().map(|workload| self.medians(workload)).collect::<Vec<_>>(),
        });
        publish(title, result)?;
        eprintln!("bench: the table was written to {out}.txt, every slice to {out}.tsv");
        Ok(())
    }

    /// Returns a table in Markdown with a line for each workload: zkcoord's rate divided by that of the minimal client, and by
    /// that of each peer's faster variant.
    pub(crate) fn summary(&self, workloads: &[&'static Workload]) -> Result<String> {
        let mut text = format!("| workload | client | goal | share | {} | met |\n", PEERS.join(" | "));
        writeln!(text, "|{}", " --- |".repeat(5 + PEERS.len()))?;
        for workload in workloads {
            let Some(goal @ Goal::Limit(least, limit)) = workload.main_goal() else { continue };
            let rounds = self.measured(workload, goal);
            write!(text, "| {} | {limit} | {least} | {} |", workload.title, with_interval(rounds.clone()))?;
            let mut is_met = median(rounds) >= *least;
            for peer in PEERS {
                let variants = workload.entries.iter().filter(|entry| entry.label.starts_with(peer));
                let times =
                    variants.map(|entry| self.quotient((workload.name, OURS), (workload.name, entry.label)));
                if let Some(times) = times.reduce(f64::min) {
                    is_met &= times > 1.0;
                    write!(text, " {times:.2}")?;
                }
                write!(text, " |")?;
            }
            writeln!(text, " {} |", if is_met { "yes" } else { "no" })?;
        }
        Ok(text)
    }

    /// Returns the medians of all contestants, and what each goal reached.
    pub(crate) fn table(&self, workloads: &[&'static Workload]) -> Result<String> {
        let mut text = String::new();
        writeln!(text, "zkcoord {}", origin())?;
        writeln!(
            text,
            "Medians of the rounds of one run on one server. Only ratios within one run are meaningful."
        )?;
        writeln!(text, "The host withheld {:.0} % of the processors' time.", self.stolen() * 100.0)?;
        for workload in workloads {
            writeln!(text, "\n{} [{}]", workload.title, workload.name)?;
            for goal in workload.goals {
                writeln!(text, "  goal: {goal}; measured: {}", with_interval(self.measured(workload, goal)))?;
            }
            let (ops, split) = ("ops/s", "fewest/most");
            writeln!(
                text,
                "  {:21} {ops:>11} {:>10} {:>10} {split:>15} {:>10} {:>10} {:>10} {:>10}",
                "", "p50 ms", "p99 ms", "requests", "client us", "server us", "ours / it"
            )?;
            for entry in workload.entries {
                match self.row(workload, entry.label) {
                    Ok(row) => writeln!(text, "  {:21} {row}", entry.label)?,
                    Err(reason) => writeln!(text, "  {:21} {reason}", entry.label)?,
                }
            }
        }
        if !self.audits.is_empty() {
            writeln!(text, "\nvalues of the counters:")?;
            self.audits.iter().try_for_each(|audit| writeln!(text, "  {audit}"))?;
        }
        Ok(text)
    }

    /// Returns the medians of a workload and its goals, for the published results.
    fn medians(&self, workload: &Workload) -> Value {
        let row = |entry: &Entry| match self.row(workload, entry.label) {
            Ok(Row { rate, p50, p99, fewest, most, requests, client, server, ours }) => json!({
                "label": entry.label, "ops_per_s": rounded(rate), "p50_ms": rounded(p50 / 1e3), "p99_ms": rounded(p99 / 1e3),
                "fewest": fewest, "most": most, "requests_per_op": rounded(requests), "ours_by_it": rounded(ours),
                "client_us": rounded(client), "server_us": rounded(server),
            }),
            Err(reason) => json!({ "label": entry.label, "failure": reason }),
        };
        let goal = |goal: &Goal| {
            let rounds = self.measured(workload, goal);
            json!({
                "goal": goal.to_string(), "at_least": goal.at_least(), "measured": rounded(median(rounds.clone())),
                "interval": interval(rounds).map(|ends| ends.map(rounded)),
            })
        };
        json!({
            "name": workload.name,
            "title": workload.title,
            "rows": workload.entries.iter().map(row).collect::<Vec<_>>(),
            "goals": workload.goals.iter().map(goal).collect::<Vec<_>>(),
        })
    }

    /// Returns what each round reached of a goal.
    fn measured(&self, workload: &Workload, goal: &Goal) -> Vec<f64> {
        let each = |label, value: fn(&Score) -> f64| {
            (1..=self.rounds())
                .filter_map(|round| self.score((workload.name, label), round).map(value))
                .collect()
        };
        match goal {
            Goal::Limit(_, limit) => self.quotients((workload.name, OURS), (workload.name, limit)),
            Goal::Times(label, _, other) => self.quotients((workload.name, label), (workload.name, other)),
            Goal::Scale(label, _, other) => self.quotients((workload.name, label), (other, label)),
            Goal::Rate(label, _) => each(label, Score::rate),
            Goal::Share(label, _) => each(label, |score| score.fewest as f64 / score.most as f64),
        }
    }

    /// Returns the share of the processors' time that the host withheld from this machine during the counted slices.
    fn stolen(&self) -> f64 {
        let counted = || self.slices.iter().filter(|slice| slice.round > 0).map(|slice| slice.usage);
        let stolen: Duration = counted().map(|usage| usage.stolen).sum();
        stolen.div_duration_f64(counted().map(|usage| usage.machine).sum())
    }

    /// Returns the number of counted rounds.
    fn rounds(&self) -> usize {
        self.slices.last().map_or(0, |slice| slice.round)
    }

    /// Returns the medians of the slices, or the reason why there is none.
    fn row(&self, workload: &Workload, label: &str) -> std::result::Result<Row, String> {
        let is_counted = |slice: &&Slice| slice.round > 0 && slice.is_of((workload.name, label));
        let counted = || self.slices.iter().filter(is_counted);
        let failure = counted().find_map(|slice| slice.outcome.as_ref().err());
        let scores = || counted().filter_map(|slice| slice.outcome.as_ref().ok());
        if scores().next().is_none() {
            return Err(failure.cloned().unwrap_or_else(|| "-".into()));
        }
        let of = |value: fn(&Score) -> f64| median(scores().map(value).collect());
        let is_of_zookeeper = counted().all(|slice| !slice.entry.program.is_optional());
        // Over all slices, because Linux counts too coarsely for a single one.
        let ops: u64 = scores().map(|score| score.ops).sum();
        let time_of = |time: fn(Usage) -> Duration| {
            let done = counted().filter(|slice| slice.outcome.is_ok());
            done.map(|slice| time(slice.usage)).sum::<Duration>().as_secs_f64() * 1e6 / ops as f64
        };
        Ok(Row {
            rate: of(Score::rate),
            p50: of(|score| score.p50),
            p99: of(|score| score.p99),
            fewest: of(|score| score.fewest as f64),
            most: of(|score| score.most as f64),
            requests: median(
                counted()
                    .filter_map(|slice| {
                        Some(slice.usage.requests as f64 / slice.outcome.as_ref().ok()?.ops as f64)
                    })
                    .collect(),
            ),
            client: time_of(|usage| usage.clients),
            server: if is_of_zookeeper { time_of(|usage| usage.servers) } else { f64::NAN },
            ours: workload
                .entries
                .first()
                .map_or(f64::NAN, |ours| self.quotient((workload.name, ours.label), (workload.name, label))),
        })
    }

    /// Divides two rates, each of which is that of a workload and a contestant. This is the median of the rounds' quotients, because slices that are close in
    /// time compare best.
    fn quotient(&self, ours: (&str, &str), other: (&str, &str)) -> f64 {
        median(self.quotients(ours, other))
    }

    fn quotients(&self, ours: (&str, &str), other: (&str, &str)) -> Vec<f64> {
        let quotient = |round| Some(self.score(ours, round)?.rate() / self.score(other, round)?.rate());
        (1..=self.rounds()).filter_map(quotient).collect()
    }

    /// Returns the score of a workload and a contestant in one round, unless it failed.
    fn score(&self, names: (&str, &str), round: usize) -> Option<&Score> {
        self.slices.iter().find(|slice| slice.round == round && slice.is_of(names))?.outcome.as_ref().ok()
    }

    fn slices_as_tsv(&self) -> Result<String> {
        let mut text = format!("# zkcoord {}\n", origin());
        text +=
            "workload\tcontestant\tround\tops\tseconds\tops_per_s\tp50_us\tp99_us\tfewest\tmost\trequests\n";
        for Slice { workload, entry, round, outcome, usage: Usage { requests, .. } } in &self.slices {
            write!(text, "{}\t{}\t{round}\t", workload.name, entry.label)?;
            match outcome {
                Ok(score) => {
                    let Score { ops, seconds, p50, p99, fewest, most } = score;
                    let rate = score.rate();
                    writeln!(
                        text,
                        "{ops}\t{seconds:.6}\t{rate:.1}\t{p50:.1}\t{p99:.1}\t{fewest}\t{most}\t{requests}"
                    )?;
                }
                Err(reason) => writeln!(text, "# {reason}")?,
            }
        }
        Ok(text)
    }
}

impl Slice {
    /// Returns whether the slice is of the workload and the contestant with these names.
    fn is_of(&self, names: (&str, &str)) -> bool {
        (self.workload.name, self.entry.label) == names
    }
}

impl std::fmt::Display for Row {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Row { rate, p50, p99, fewest, most, requests, client, server, ours } = self;
        let (p50, p99, split) = (p50 / 1e3, p99 / 1e3, format!("{fewest:.0}/{most:.0}"));
        write!(f, "{rate:>11.0} {p50:>10.3} {p99:>10.3} {split:>15} {requests:>10.2}")?;
        write!(f, " {client:>10.1} {server:>10.1} {ours:>10.2}")
    }
}

/// Returns the median of the rounds as text, with its confidence interval if there are enough of them.
fn with_interval(rounds: Vec<f64>) -> String {
    let ends = interval(rounds.clone()).map(|[low, high]| format!(" ({low:.2} to {high:.2})"));
    format!("{:.2}{}", median(rounds), ends.unwrap_or_default())
}

/// Writes a published result to a file, with its origin. `.ci/bench.sh` sets the variables.
pub(crate) fn publish(title: &str, mut result: Value) -> Result<()> {
    let Ok(out) = std::env::var("BENCH_OUT") else { return Ok(()) };
    result["title"] = title.into();
    for (key, name) in [
        ("date", "BENCH_DATE"),
        ("commit", "BENCH_COMMIT"),
        ("machine", "BENCH_MACHINE"),
        ("versions", "BENCH_VERSIONS"),
        ("packages", "BENCH_PACKAGES"),
    ] {
        result[key] = variable(name).into();
    }
    Ok(std::fs::write(format!("{out}.json"), format!("{result:#}\n"))?)
}

/// The commit and the date, which `.ci/bench.sh` sets.
fn origin() -> String {
    format!("{} at {}", variable("BENCH_COMMIT"), variable("BENCH_DATE"))
}

fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| "?".into())
}

/// Rounds to three digits after the point, more than the measurements repeat.
pub(crate) fn rounded(value: f64) -> f64 {
    (value * 1e3).round() / 1e3
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::WORKLOADS;

    /// Returns a report on the first workload: for each entry its operations in one second of each round, of which round 0 is the
    /// warm-up.
    fn report(entries: &[(&str, [u64; 4])]) -> Report {
        let workload = &WORKLOADS[0];
        let mut report = Report::default();
        for (round, (label, rounds)) in
            (0..4).flat_map(|round| entries.iter().map(move |entry| (round, entry)))
        {
            let ops = rounds[round];
            let outcome = Ok(Score { ops, seconds: 1.0, p50: 1.0, p99: 2.0, fewest: 1, most: 1 });
            let entry = workload.entries.iter().find(|entry| entry.label == *label).unwrap();
            let usage =
                Usage { requests: 4 * ops, clients: Duration::from_micros(7 * ops), ..Usage::default() };
            report.add(Slice { workload, entry, round, outcome, usage });
        }
        report
    }

    #[test]
    fn a_ratio_is_the_median_of_the_rounds() {
        // The machine is slow in round 2.
        let report = report(&[("zkcoord", [1, 200, 20, 330]), ("Curator", [100, 100, 10, 110])]);
        let row = report.row(&WORKLOADS[0], "Curator").unwrap();
        assert_eq!((row.rate, row.ours, row.requests), (100.0, 2.0, 4.0));
        assert_eq!((rounded(row.client), row.server), (7.0, 0.0));
    }

    #[test]
    fn a_goal_is_met_with_the_share_of_the_limit_and_ahead_of_every_peer() {
        let line = |limit, kazoo| {
            let peers = [("Curator", [50; 4]), ("kazoo", [kazoo; 4]), ("crate", [80; 4])];
            let report = report(&[&[("zkcoord", [100; 4]), ("minimal", [limit; 4])], &peers[..]].concat());
            report.summary(&[&WORKLOADS[0]]).unwrap().lines().last().unwrap().to_owned()
        };
        assert_eq!(
            line(105, 25),
            "| 1 thread, a free mutex | minimal | 0.92 | 0.95 | 2.00 | 4.00 | 1.25 | yes |"
        );
        assert!(line(125, 25).ends_with("| 0.80 | 2.00 | 4.00 | 1.25 | no |"));
        assert!(line(105, 200).ends_with("| 0.95 | 2.00 | 0.50 | 1.25 | no |"));
    }
}

//! The grid of outages: every pair of faults, for each way to name the servers and each kind of client. It finds what a change to
//! reconnects or leases costs in outages that nobody thought of.
//!
//! A figure counts as worse only if every one of several runs is clearly worse than the worst stored run. Further runs are made
//! only while a figure is worse, so most cells take one.
//!
//! This is a program of its own, so that it also compiles with the core of a release (`.ci/suites/grid.sh store`).
//!
//! | file | content |
//! | --- | --- |
//! | `cells.rs`, `faults.rs` | the combinations, and their faults |
//! | `program.rs` | the clients of a cell |
//! | `figures.rs` | what is measured and stored |

mod cells;
mod faults;
mod figures;
mod program;

use std::collections::BTreeMap;
use std::error::Error;
use std::fs;
use std::num::NonZeroU64;
use std::ops::Range;
use std::process::ExitCode;

use cells::Cell;
use figures::{Figures, Loss};

const USAGE: &str = "\
usage: grid [--cells PATTERN]... [--from N] [--rounds N] (--print | --against FILE [--accepted FILE])
    --cells PATTERN    runs only these cells, such as 'list * 8 calm * pause-4|stall'
    --from N           the number of the first round, which decides the seeds; 0 by default
    --rounds N         the most runs of a cell
    --print            prints the worst figures of each cell
    --against FILE     compares with such figures, and fails if any is worse
    --accepted FILE    except those that this file lists";

const PRINTED_ROUNDS: u64 = 3;
/// With fewer, chance alone makes a figure worse somewhere in the grid.
const COMPARED_ROUNDS: u64 = 12;
/// An accepted loss cannot fail the comparison, so it needs less proof.
const ACCEPTED_ROUNDS: u64 = 3;

fn main() -> ExitCode {
    match run(pico_args::Arguments::from_env()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{error}\n{USAGE}");
            ExitCode::from(2)
        }
    }
}

fn run(mut arguments: pico_args::Arguments) -> Result<bool, Box<dyn Error>> {
    let patterns: Vec<String> = arguments.values_from_str("--cells")?;
    let from: u64 = arguments.opt_value_from_str("--from")?.unwrap_or(0);
    let rounds = arguments.opt_value_from_str("--rounds")?.map(NonZeroU64::get);
    let prints = arguments.contains("--print");
    let read = |path: &str| fs::read_to_string(path);
    let stored = arguments.opt_value_from_fn("--against", read)?;
    let accepted = arguments.opt_value_from_fn("--accepted", read)?.unwrap_or_default();
    if let Some(unknown) = arguments.finish().first() {
        return Err(format!("unknown argument {unknown:?}").into());
    }
    let mut cells = cells::all();
    cells.retain(|cell| patterns.is_empty() || patterns.iter().any(|it| cells::matches(it, &cell.label())));
    match stored {
        _ if cells.is_empty() => Err("no cell matches".into()),
        None if prints => {
            print(&cells, from..from + rounds.unwrap_or(PRINTED_ROUNDS));
            Ok(true)
        }
        Some(stored) if !prints => {
            let rounds = from..from + rounds.unwrap_or(COMPARED_ROUNDS);
            Ok(compare(&cells, rounds, &figures::parse_all(&stored)?, &parse_accepted(&accepted)?)?)
        }
        _ => Err("give either --print or --against".into()),
    }
}

fn print(cells: &[Cell], rounds: Range<u64>) {
    for section in cells.chunk_by(|a, b| a.section == b.section) {
        println!("[{}]", section[0].section);
        for cell in section {
            let runs = rounds.clone().map(|round| program::run(cell, round));
            println!(
                "{} {}",
                cell.name,
                runs.fold(Figures::default(), |worst, run| worst.merge(run, u64::max))
            );
        }
    }
}

/// Reads paragraphs that each give a reason, in lines that begin with `#`, and then patterns. Returns each pattern with its reason.
fn parse_accepted(text: &str) -> Result<Vec<(&str, String)>, String> {
    let mut accepted = Vec::new();
    for paragraph in text.split("\n\n") {
        let reason: String = paragraph.lines().filter_map(|line| line.strip_prefix('#')).collect();
        for pattern in paragraph.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            if reason.is_empty() || pattern.split_whitespace().count() != 8 {
                return Err(format!(
                    "{pattern:?} needs a reason, and eight words: a cell, a kind and a figure"
                ));
            }
            accepted.push((pattern, reason.clone()));
        }
    }
    Ok(accepted)
}

/// Prints what got worse, and returns whether all of it is accepted.
fn compare(
    cells: &[Cell],
    rounds: Range<u64>,
    stored: &BTreeMap<String, Figures>,
    accepted: &[(&str, String)],
) -> Result<bool, String> {
    // Rows that differ only in the first fault are one finding.
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for cell in cells {
        let label = cell.label();
        let before = stored.get(&label).ok_or_else(|| format!("no figures are stored for {label}"))?;
        let reason = |loss: &Loss| {
            let row = format!("{label} {}", loss.name);
            accepted.iter().find(|(pattern, _)| cells::matches(pattern, &row)).map(|(_, reason)| reason)
        };
        for loss in confirmed_losses(cell, rounds.clone(), before, |loss| reason(loss).is_some()) {
            let mut words: Vec<_> = label.split(' ').collect();
            let first = words.splice(3..5, ["*", "*"]).collect::<Vec<_>>().join("+");
            let group = format!("{} {}", words.join(" "), loss.name);
            groups.entry((reason(&loss), group)).or_default().push((first, loss));
        }
    }
    let mut heading = None;
    for ((reason, group), rows) in &groups {
        if heading.replace(reason) != Some(reason) {
            println!("{}", reason.map_or("WORSE, and not accepted:".into(), |why| format!("Accepted:{why}")));
        }
        let mean =
            |of: fn(&Loss) -> f64| rows.iter().map(|(_, loss)| of(loss)).sum::<f64>() / rows.len() as f64;
        let firsts: Vec<_> = rows.iter().map(|(first, _)| first.as_str()).collect();
        println!(
            "    {group}: {:.1} -> {:.1}, after {}",
            mean(|it| it.before),
            mean(|it| it.after),
            firsts.join(" ")
        );
    }
    let failed = groups.keys().filter(|(reason, _)| reason.is_none()).count();
    println!("{} cells: {} groups are worse, of which {failed} are not accepted", cells.len(), groups.len());
    Ok(failed == 0)
}

/// Returns the figures that are worse than `before` in every round, with their best values.
fn confirmed_losses(
    cell: &Cell,
    rounds: Range<u64>,
    before: &Figures,
    is_accepted: impl Fn(&Loss) -> bool,
) -> Vec<Loss> {
    let mut best = program::run(cell, rounds.start);
    for (done, round) in (1..).zip(rounds.skip(1)) {
        let losses = best.losses(before, cell.clients);
        if losses.is_empty() || (done >= ACCEPTED_ROUNDS && losses.iter().all(&is_accepted)) {
            break;
        }
        best = best.merge(program::run(cell, round), u64::min);
    }
    best.losses(before, cell.clients)
}

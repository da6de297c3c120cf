//! Records when each new schedule was *adopted*, that is, first used by a client, since the job's last run.
//!
//! The adoptions are stored in a separate node, which earlier releases ignore. There can be several, because deployments with
//! different schedules can overlap. The next run invalidates them all, so a schedule that a rollback brings back counts as newly
//! adopted.

use super::record::Record;
use crate::error::Result;
use crate::format::{Format, Spelling};

/// The schedules adopted since the last run. Times are milliseconds since 1970, by the leader's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Adoptions {
    /// The start time of the last run before these adoptions, or 0 if the job had never run.
    run: i64,
    /// The time of each adoption and its encoded schedule, newest first.
    entries: Vec<(i64, String)>,
}

impl Adoptions {
    const FORMAT: Format = Format { name: "schedules ", version: 1, spelling: Spelling::Digits };
    const MAX_ENTRIES: usize = 8;

    /// Returns these adoptions if they were recorded after the run `last`, or an empty list if they belong to another run.
    pub(super) fn after(self, last: Option<&Record>) -> Adoptions {
        let run = last.map_or(0, |last| last.began);
        if self.run == run { self } else { Adoptions { run, entries: Vec::new() } }
    }

    pub(super) fn time_of(&self, schedule: &str) -> Option<i64> {
        self.entries.iter().find(|(_, other)| other == schedule).map(|(time, _)| *time)
    }

    pub(super) fn schedules(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|(_, schedule)| schedule.as_str())
    }

    pub(super) fn with(mut self, time: i64, schedule: String) -> Adoptions {
        self.entries.insert(0, (time, schedule));
        self.entries.truncate(Adoptions::MAX_ENTRIES);
        self
    }

    /// Encodes the adoptions as text: `schedules 1 1764547200123;1764561600000 UTC 0 4 * * *`.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut parts = vec![format!("{} {}", Adoptions::FORMAT.header(), self.run)];
        parts.extend(self.entries.iter().map(|(time, schedule)| format!("{time} {schedule}")));
        parts.join(";").into_bytes()
    }

    /// Decodes the data of the node at `path`. Fails with `BAD_DATA` if it is not a list of adoptions.
    pub(super) fn decode(path: &str, data: &[u8]) -> Result<Adoptions> {
        let adoptions = str::from_utf8(data).ok().and_then(Adoptions::parse);
        adoptions.ok_or_else(|| Adoptions::FORMAT.refuse(path, data, "these are not the schedules of a job"))
    }

    fn parse(text: &str) -> Option<Adoptions> {
        let mut parts = text.strip_prefix(&Adoptions::FORMAT.header())?.strip_prefix(' ')?.split(';');
        let run = parts.next()?.parse().ok()?;
        let entries = parts.take(Adoptions::MAX_ENTRIES).map(|entry| {
            let (time, schedule) = entry.split_once(' ')?;
            Some((time.parse().ok()?, schedule.to_owned()))
        });
        Some(Adoptions { run, entries: entries.collect::<Option<_>>()? })
    }
}

//! The scheduled time of a job's last successful run, which the record loses when the next run starts.
//!
//! It has its own node, because earlier releases refuse a history in another format. They neither write nor delete this node. So it
//! names the start of its run, and counts only while the history has that run as the last success.

use super::history::History;
use super::record::{Progress, Record};
use crate::error::Result;
use crate::format::{Format, Spelling};

/// A successful run. Times are milliseconds since 1970, by the leader's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LastSuccess {
    began: i64,
    pub(super) scheduled: i64,
}

impl LastSuccess {
    const FORMAT: Format = Format { name: "success ", version: 1, spelling: Spelling::Digits };

    /// Returns the times of a run.
    pub(super) fn of(run: &Record) -> LastSuccess {
        LastSuccess { began: run.began, scheduled: run.scheduled }
    }

    /// Returns the last success of a job whose `last` run and `history` are these, and whose node holds `stored`. Returns `None` if it
    /// has none, or if its time is not known.
    pub(super) fn find(last: &Record, history: &History, stored: Option<LastSuccess>) -> Option<LastSuccess> {
        let is_timed = last.every > 0 || history.schedule.is_some();
        match last.progress {
            Progress::Done => is_timed.then(|| LastSuccess::of(last)),
            Progress::Running | Progress::Started => stored.filter(|it| history.succeeded == Some(it.began)),
        }
    }

    /// Encodes the times as text: `success 1 1764547200123 1764547200000`.
    pub(super) fn encode(self) -> Vec<u8> {
        format!("{} {} {}", LastSuccess::FORMAT.header(), self.began, self.scheduled).into_bytes()
    }

    /// Decodes the data of the node at `path`.
    ///
    /// # Errors
    /// `BAD_DATA` if the data is of another format.
    pub(super) fn decode(path: &str, data: &[u8]) -> Result<LastSuccess> {
        let parse = |text: &str| {
            let times = text.strip_prefix(&LastSuccess::FORMAT.header())?.strip_prefix(' ')?;
            let (began, scheduled) = times.split_once(' ')?;
            Some(LastSuccess { began: began.parse().ok()?, scheduled: scheduled.parse().ok()? })
        };
        let success = str::from_utf8(data).ok().and_then(parse);
        success
            .ok_or_else(|| LastSuccess::FORMAT.refuse(path, data, "these are not the last success of a job"))
    }
}

//! A job's history: the last success, the last failure and the schedule, which `status` reports but the record does not contain.
//!
//! The history has its own node, so that releases that do not know it can still read and write the record. Both nodes are written
//! together. Only the history's schedule affects whether a run is due. If there is no record, the history is ignored.

use super::record::{Progress, Record};
use crate::error::Result;
use crate::format::{Format, Spelling};

/// The runs of a job. Times are milliseconds since 1970, by the leader's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct History {
    /// The beginning of the last run that succeeded.
    pub(super) succeeded: Option<i64>,
    /// The duration of the last successful run. `None` if it was run by a release that writes no history.
    pub(super) duration: Option<i64>,
    /// The beginning of the last run that failed.
    pub(super) failed: Option<i64>,
    /// The schedule of the last run, as `Schedule::encode` returns it.
    pub(super) schedule: Option<String>,
}

impl History {
    const FORMAT: Format = Format { name: "runs ", version: 1, spelling: Spelling::Digits };

    /// Adds a run that has ended to the history. A run that never reported a success counts as failed.
    pub(super) fn after(self, run: &Record) -> History {
        match run.progress {
            Progress::Done if self.succeeded == Some(run.began) => self,
            Progress::Done => History { succeeded: Some(run.began), duration: None, ..self },
            Progress::Running | Progress::Started => History { failed: Some(run.began), ..self },
        }
    }

    /// Encodes the history as text, with `-` for what is missing: `runs 1 1764547200123 5400 - Europe/Berlin 30 2 * * *`.
    pub(super) fn encode(&self) -> Vec<u8> {
        let numbers = [self.succeeded, self.duration, self.failed];
        let numbers = numbers.map(|number| number.map_or("-".into(), |number| number.to_string())).join(" ");
        format!("{} {numbers} {}", History::FORMAT.header(), self.schedule.as_deref().unwrap_or("-"))
            .into_bytes()
    }

    /// Decodes the data of the node at `path`.
    ///
    /// # Errors
    /// `BAD_DATA` if the data is not a history.
    pub(super) fn decode(path: &str, data: &[u8]) -> Result<History> {
        let history = str::from_utf8(data).ok().and_then(History::parse);
        history.ok_or_else(|| History::FORMAT.refuse(path, data, "these are not the history of a job"))
    }

    fn parse(text: &str) -> Option<History> {
        let fields = text.strip_prefix(&History::FORMAT.header())?.strip_prefix(' ')?.splitn(4, ' ');
        let mut fields = fields.map(|field| Some(field).filter(|field| *field != "-"));
        let mut number = || fields.next()?.map(str::parse).transpose().ok();
        let (succeeded, duration, failed) = (number()?, number()?, number()?);
        Some(History { succeeded, duration, failed, schedule: fields.next()?.map(str::to_owned) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    #[test]
    fn histories_are_read_as_they_were_written_and_other_bytes_are_refused() {
        let schedule = Some("Europe/Berlin 30 2 * * *".into());
        let full = History { succeeded: Some(5), duration: Some(0), failed: Some(-7), schedule };
        for (history, text) in
            [(full, "runs 1 5 0 -7 Europe/Berlin 30 2 * * *"), (History::default(), "runs 1 - - - -")]
        {
            assert_eq!(history.encode(), text.as_bytes());
            assert_eq!(History::decode("/a", text.as_bytes()).unwrap(), history);
        }
        for foreign in ["", "7", "runs 1", "runs 2 - - - -", "runs 1 x - - -", "runs 1 - - -"] {
            let error = History::decode("/a", foreign.as_bytes()).unwrap_err();
            assert_eq!(error.code(), ErrorCode::BadData, "{foreign}");
        }
    }
}

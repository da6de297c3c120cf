//! What the retries of an unfinished run need to know about it: when it was triggered, and how often it was stopped.
//!
//! This is part of the [`Control`](super::control::Control) state, but has a node of its own, because 0.1.5 refuses a control node
//! with unknown parts. The control node is kept for as long as this one, so a job without controls never has to look for it.

use super::record::{Progress, Record};
use crate::error::Result;
use crate::format::{Format, Spelling};

/// The state that passes from one attempt to the next. Times are milliseconds since 1970, by the leader's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Retries {
    /// The start time of the last attempt. The state is void once an earlier release, which does not update it, runs the job.
    pub(super) run: i64,
    /// The number of planned stops in a row that have given an attempt or a trigger back.
    pub(super) stops: u32,
    /// The start time of the last attempt that used a trigger. Only a job with a schedule or a period needs it.
    pub(super) triggered: Option<i64>,
    /// `true` if the pending trigger is the one that the last attempt gave back, and not a new one from an operator.
    pub(super) has_returned_trigger: bool,
}

impl Retries {
    const FORMAT: Format = Format { name: "retries ", version: 1, spelling: Spelling::Digits };

    pub(super) fn applies_to(&self, run: &Record) -> bool {
        self.run == run.began && run.progress == Progress::Running
    }

    /// Encodes the state as text: `retries 1 1764547200123 2 1764547200123 returned`, with `-` for what is missing.
    pub(super) fn encode(&self) -> Vec<u8> {
        let triggered = self.triggered.map_or("-".into(), |time| time.to_string());
        let returned = if self.has_returned_trigger { "returned" } else { "-" };
        format!("{} {} {} {triggered} {returned}", Retries::FORMAT.header(), self.run, self.stops)
            .into_bytes()
    }

    /// Decodes the data of the node at `path`. Fails with `BAD_DATA` if it is anything else.
    pub(super) fn decode(path: &str, data: &[u8]) -> Result<Retries> {
        let retries = str::from_utf8(data).ok().and_then(Retries::parse);
        retries.ok_or_else(|| Retries::FORMAT.refuse(path, data, "these are not the retries of a job"))
    }

    fn parse(text: &str) -> Option<Retries> {
        let mut fields = text.strip_prefix(&Retries::FORMAT.header())?.strip_prefix(' ')?.splitn(4, ' ');
        let (run, stops) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        let triggered = Some(fields.next()?).filter(|time| *time != "-").map(str::parse).transpose().ok()?;
        let returned = fields.next().filter(|word| ["returned", "-"].contains(word))?;
        Some(Retries { run, stops, triggered, has_returned_trigger: returned != "-" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    #[test]
    fn retries_are_read_as_they_were_written_and_other_bytes_are_refused() {
        let full = Retries { run: 7, stops: 2, triggered: Some(5), has_returned_trigger: true };
        for (retries, text) in [(full, "retries 1 7 2 5 returned"), (Retries::default(), "retries 1 0 0 - -")]
        {
            assert_eq!(retries.encode(), text.as_bytes());
            assert_eq!(Retries::decode("/a", text.as_bytes()).unwrap(), retries);
        }
        for foreign in
            ["", "retries 2 0 0 - -", "retries 1 0 -1 - -", "retries 1 0 0 -", "retries 1 0 0 - - -"]
        {
            assert_eq!(Retries::decode("/a", foreign.as_bytes()).unwrap_err().code(), ErrorCode::BadData);
        }
    }
}

//! A job's *control* state: whether it is paused or triggered, and how often its current run has been attempted.
//!
//! This state is stored in a separate node next to the record, and earlier releases ignore it. The node is deleted when the state
//! is empty.

use super::record::{Progress, Record};
use super::retries::Retries;
use crate::error::Result;
use crate::format::{Format, Spelling};

/// The state that operators and the option `attempts` add to a job. Times are milliseconds since 1970, by the leader's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Control {
    pub(crate) pause: Option<Pause>,
    /// `true` from a trigger until the next run starts.
    pub(crate) is_triggered: bool,
    pub(super) attempts: Option<Attempts>,
    /// Stored in a node of its own, so [`encode`](Control::encode) leaves it out.
    pub(super) retries: Option<Retries>,
}

/// The client that paused a job, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pause {
    pub(super) since: i64,
    pub(crate) by: String,
}

/// The runs that have started for one scheduled time, period or key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Attempts {
    /// The start time of the last attempt. The count applies only while this matches the record, so it becomes void when an
    /// earlier release, which does not update the count, runs the job.
    pub(super) run: i64,
    pub(crate) count: u32,
    /// The `attempts` option of the client that started the last attempt. It lets `status` report on the job without knowing its
    /// options.
    pub(crate) limit: u32,
    /// When the last attempt failed. `None` until a client notices the failure.
    pub(super) failed: Option<i64>,
}

impl Control {
    const FORMAT: Format = Format { name: "control ", version: 1, spelling: Spelling::Digits };

    pub(super) fn is_empty(&self) -> bool {
        *self == Control::default()
    }

    /// Returns the attempt count that belongs to `run`. Returns `None` if the count is for another run, or `run` has succeeded.
    pub(crate) fn attempts_of(&self, run: &Record) -> Option<Attempts> {
        self.attempts.filter(|attempts| attempts.run == run.began && run.progress == Progress::Running)
    }

    /// Returns whether this run is known to have failed, whoever has the mutex now.
    pub(crate) fn has_failed(&self, run: &Record) -> bool {
        self.attempts_of(run).is_some_and(|attempts| attempts.failed.is_some())
    }

    /// Returns how many of the latest runs in a row have ended with a planned stop.
    pub(super) fn stops(&self) -> u32 {
        self.retries.map_or(0, |retries| retries.stops)
    }

    pub(super) fn with_attempts(&self, attempts: Option<Attempts>) -> Control {
        Control { attempts, ..self.clone() }
    }

    /// Returns the state after an operator's trigger, which starts a new count of planned stops.
    pub(super) fn with_trigger(&self) -> Control {
        Control { is_triggered: true, retries: None, ..self.clone() }
    }

    /// Drops a trigger that a planned stop has given back, if the job is paused. The operator who stops a harmful run and pauses its
    /// job, in either order, must not see it start on the next host.
    pub(super) fn without_returned_trigger_if_paused(mut self) -> Control {
        if let (Some(_), Some(retries)) = (&self.pause, &mut self.retries) {
            self.is_triggered &= !std::mem::take(&mut retries.has_returned_trigger);
        }
        self
    }

    /// Returns the state after a run has succeeded. If the run gave its trigger back when it was told to stop, it uses that
    /// trigger after all.
    pub(super) fn after_success(&self) -> Control {
        let is_own = self.retries.is_some_and(|retries| retries.has_returned_trigger);
        Control { is_triggered: self.is_triggered && !is_own, retries: None, ..self.with_attempts(None) }
    }

    /// Returns the state after undoing the start of a run. The attempt count and the trigger are restored from `before`, and any
    /// pause or trigger set since then is kept.
    pub(super) fn with_start_undone(&self, before: &Control) -> Control {
        let is_triggered = self.is_triggered || before.is_triggered;
        Control { is_triggered, retries: before.retries, ..self.with_attempts(before.attempts) }
    }

    /// Returns the state with the attempt `started` no longer counted. Changes nothing if it was already subtracted, or another
    /// run has started.
    pub(super) fn without_attempt(&self, started: Attempts) -> Control {
        match self.attempts.filter(|stored| (stored.run, stored.count) == (started.run, started.count)) {
            Some(stored) => self.with_attempts(Some(Attempts { count: stored.count - 1, ..stored })),
            None => self.clone(),
        }
    }

    /// Encodes the control state as text: `control 1;attempts 2 3 1764547200123 -;triggered;paused 1764547300000 ops-1:4711`.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut parts = vec![Control::FORMAT.header()];
        parts.extend(self.attempts.map(|Attempts { run, count, limit, failed }| {
            format!("attempts {count} {limit} {run} {}", failed.map_or("-".into(), |time| time.to_string()))
        }));
        parts.extend(self.is_triggered.then(|| "triggered".to_owned()));
        // Write the pause last, because its identity may contain any character, including the separator.
        parts.extend(self.pause.as_ref().map(|Pause { since, by }| format!("paused {since} {by}")));
        parts.join(";").into_bytes()
    }

    /// Decodes the data of the node at `path`.
    ///
    /// # Errors
    /// `BAD_DATA` if the data is not a job's control state.
    pub(crate) fn decode(path: &str, data: &[u8]) -> Result<Control> {
        let control = str::from_utf8(data).ok().and_then(Control::parse);
        control.ok_or_else(|| Control::FORMAT.refuse(path, data, "these are not the control of a job"))
    }

    fn parse(text: &str) -> Option<Control> {
        let mut rest = text.strip_prefix(&Control::FORMAT.header())?;
        let mut control = Control::default();
        if let Some((front, pause)) = rest.split_once(";paused ") {
            let (since, by) = pause.split_once(' ')?;
            (rest, control.pause) = (front, Some(Pause { since: since.parse().ok()?, by: by.to_owned() }));
        }
        if let Some(front) = rest.strip_suffix(";triggered") {
            (rest, control.is_triggered) = (front, true);
        }
        if !rest.is_empty() {
            let mut fields = rest.strip_prefix(";attempts ")?.splitn(4, ' ');
            let (count, limit) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
            let run = fields.next()?.parse().ok()?;
            let failed = Some(fields.next()?).filter(|time| *time != "-").map(str::parse).transpose().ok()?;
            control.attempts = Some(Attempts { run, count, limit, failed });
        }
        Some(control)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    #[test]
    fn controls_are_read_as_they_were_written_and_other_bytes_are_refused() {
        let full = Control {
            pause: Some(Pause { since: 9, by: "a b;paused 1 c;triggered".into() }),
            is_triggered: true,
            attempts: Some(Attempts { run: 5, count: 2, limit: 3, failed: Some(7) }),
            retries: None,
        };
        let counted = Some(Attempts { run: 5, count: 1, limit: 1, failed: None });
        for (control, text) in [
            (full, "control 1;attempts 2 3 5 7;triggered;paused 9 a b;paused 1 c;triggered"),
            (Control::default().with_attempts(counted), "control 1;attempts 1 1 5 -"),
            (Control::default(), "control 1"),
        ] {
            assert_eq!(control.encode(), text.as_bytes());
            assert_eq!(Control::decode("/a", text.as_bytes()).unwrap(), control);
        }
        for foreign in
            ["", "control 2", "control 10", "control 1;", "control 1;attempts 1 1 5", "control 1;paused x"]
        {
            let error = Control::decode("/a", foreign.as_bytes()).unwrap_err();
            assert_eq!(error.code(), ErrorCode::BadData, "{foreign}");
        }
    }
}

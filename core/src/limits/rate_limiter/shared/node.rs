//! The bytes of a limiter's node.

use std::borrow::Cow;
use std::time::Duration;

use tokio::sync::oneshot;

use super::configuration::Configuration;
use super::limit::Limit;
use super::request::{Request, Reservation};
use super::reservations::Reservations;
use super::window::{Run, Window};
use crate::error::{Result, shown};
use crate::format::{Format, Spelling};
use crate::ledger::Model;
use crate::session::Moment;
use crate::util::time::{BootInstant, Instant};

/// Version 1 has two layouts, because two releases wrote this number: see [`with_offer`]. The later one is written, under the same
/// number, because clients of that release refuse every other text and may share the node.
const FORMAT: Format = Format { name: "zkcoord rate limiter ", version: 1, spelling: Spelling::Digits };

/// Follows the time of the last change while the limit of an update is in force.
const BY_UPDATE: &str = " by an update";

/// The node of a rate limiter. It contains its limit, so that clients with different limits share it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LimiterNode;

impl LimiterNode {
    /// Returns the state in these bytes, if a rate limiter of a known version wrote them.
    fn read(self, data: &[u8]) -> Option<Reservations> {
        let text = with_offer(str::from_utf8(data).ok()?)?;
        // Bytes that this client would write in another way were written by another program.
        parse(&text).filter(|reservations| self.encode(reservations) == text.as_bytes())
    }
}

impl Model for LimiterNode {
    type State = Reservations;
    type Change = Request;
    type Outcome = Reservation;
    type Reply = oneshot::Sender<Result<Reservation>>;

    const NOUN: &'static str = "rate limiter";
    const TIMED: bool = true;
    const BACKS_OFF: bool = true;

    fn absent(&self) -> Reservations {
        Reservations::default()
    }

    fn decode(&self, path: &str, data: &[u8]) -> Result<Reservations> {
        // A node that was only created as a parent is empty.
        if data.is_empty() {
            return Ok(self.absent());
        }
        self.read(data).ok_or_else(|| {
            FORMAT.refuse(&format!("rate limiter {path}"), data, "these are not a rate limiter's bytes")
        })
    }

    /// Writes a line with the limit in force, one with the limit that clients offered last, one with other moments, and one for each
    /// window: `at most 100 in 1000000 us: 1700000000000000*12 +5000*3`, the moments until which permits may be used, and how many.
    /// The latest moment of the dropped ones comes first, as `*0`.
    fn encode(&self, reservations: &Reservations) -> Vec<u8> {
        let Some(Configuration { in_force, is_updated, offered, made, changed }) = reservations.configuration
        else {
            return Vec::new();
        };
        let header = FORMAT.header();
        let by = if is_updated { BY_UPDATE } else { "" };
        let (written, paced_from) = (reservations.written, reservations.paced_from.unwrap_or(0));
        let mut text = format!(
            "{header}: {in_force}\noffered at {made}: {offered}\nchanged at {changed}{by}, written at {written}, paced from \
             {paced_from}\n"
        );
        for window in &reservations.windows {
            let mut before = None;
            text.push_str(&heading(window));
            let dropped = window.latest_dropped().map(|moment| Run { moment, permits: 0 });
            for Run { moment, permits } in dropped.into_iter().chain(window.runs()) {
                text.push_str(&match before {
                    None => format!(" {moment}*{permits}"),
                    Some(before) => format!(" {:+}*{permits}", moment - before),
                });
                before = Some(moment);
            }
            text.push('\n');
        }
        text.into_bytes()
    }

    fn expiry(&self, reservations: &Reservations) -> Option<i64> {
        let is_updated = reservations.configuration.is_some_and(|configuration| configuration.is_updated);
        if is_updated { None } else { Some(reservations.idle_from().unwrap_or(0)) }
    }

    fn apply(
        &self,
        reservations: &mut Reservations,
        request: &Request,
        now: Moment,
    ) -> Result<(Reservation, bool)> {
        Ok(reservations.apply(request, now, Instant::now(), BootInstant::now()))
    }
}

/// Returns the time from which on a node with these bytes counts no more, if they are those of a rate limiter that expires.
pub(crate) fn expiry(data: &[u8]) -> Option<i64> {
    LimiterNode.expiry(&LimiterNode.read(data)?)
}

/// Describes the limit in force of a node with these bytes, if they are those of a rate limiter.
pub(crate) fn describe(data: &[u8]) -> Option<String> {
    let Some(reservations) = LimiterNode.read(data) else { return FORMAT.describe_newer(data) };
    let limit = reservations.limit()?;
    let per = shown(Duration::from_micros(limit.per.unsigned_abs()));
    let burst = if limit.burst == limit.permits { String::new() } else { format!(", burst {}", limit.burst) };
    Some(format!("{} per {per}{burst}", limit.permits))
}

/// Returns the text of the limit in force, from the first line of a node.
fn limit_in(title: &str) -> Option<&str> {
    title.strip_prefix(&FORMAT.header())?.strip_prefix(": ")
}

/// Returns the text of a node in the later layout of version 1. The earlier one lacks the second and the third line. Its limit becomes
/// an offer that is older than any client's, and its windows stay as they are.
fn with_offer(text: &str) -> Option<Cow<'_, str>> {
    let (title, rest) = text.split_once('\n')?;
    if rest.starts_with("offered at ") {
        return Some(text.into());
    }
    let limit = limit_in(title)?;
    Some(format!("{title}\noffered at 0: {limit}\nchanged at 0, written at 0, paced from 0\n{rest}").into())
}

fn parse(text: &str) -> Option<Reservations> {
    let mut lines = text.lines();
    let in_force = Limit::parse(limit_in(lines.next()?)?)?;
    let (made, offered) = lines.next()?.strip_prefix("offered at ")?.split_once(": ")?;
    let (changed, rest) = lines.next()?.strip_prefix("changed at ")?.split_once(", written at ")?;
    let (written, paced_from) = rest.split_once(", paced from ")?;
    let (changed, is_updated) = match changed.strip_suffix(BY_UPDATE) {
        Some(changed) => (changed, true),
        None => (changed, false),
    };
    let moment = |text: &str| text.parse().ok().filter(|moment: &i64| *moment >= 0);
    let configuration = Configuration {
        in_force,
        is_updated,
        offered: Limit::parse(offered)?,
        made: moment(made)?,
        changed: moment(changed)?,
    };
    let mut windows = in_force.windows();
    for (window, line) in windows.iter_mut().zip(lines) {
        read_runs(window, line)?;
    }
    Some(Reservations {
        configuration: Some(configuration),
        windows,
        paced_from: moment(paced_from).map(|from| (from > 0).then_some(from))?,
        written: moment(written)?,
    })
}

fn heading(window: &Window) -> String {
    format!("at most {} in {} us:", window.max(), window.length())
}

fn read_runs(window: &mut Window, line: &str) -> Option<()> {
    let mut before = 0i64;
    for run in line.strip_prefix(&heading(window))?.split_ascii_whitespace() {
        let (moment, permits) = run.split_once('*')?;
        before = before.checked_add(moment.parse().ok()?).filter(|moment| *moment >= 0)?;
        match permits.parse().ok().filter(|permits| *permits <= 2 * window.max())? {
            0 => window.note_dropped(before),
            permits => window.add(permits, before),
        }
    }
    Some(())
}

//! The bytes of a limiter's node.
//!
//! Older clients (commit b1cbc7e) may share the node, and they reject any text that they would not write themselves. So no field
//! can be added, and four facts are instead encoded in digits that those clients ignore:
//!
//! - After an update, `offered at N` with N from 1 to 7 means that there is no offer yet. N is the bit set of the [`Parts`] that
//!   updates have set. Older clients read it as a very old offer.
//! - The last three digits of `changed at` count the resets and pauses ([`Epoch`]).
//! - The last four digits of `written at` may tell the age of the offer (`renewal.rs`).
//! - A window lists only its latest permits, at most twice as many as it allows. Earlier permits matter again if the limit is
//!   raised or later permits are returned, so they are merged into one leading run, written as `M*0`. `M` is their latest moment
//!   minus their count. Stored moments are rounded, so rounding `M` up recovers both the moment and the count. If `M` is already
//!   round, the count is unknown and is assumed to fill the window.

use std::borrow::Cow;
use std::time::Duration;

use tokio::sync::oneshot;

use super::configuration::{Configuration, Epoch, LIMIT_CHANGE_GRACE};
use super::limit::{Limit, Parts};
use super::request::{Command, Request, RequestOutcome, Route, micros};
use super::reservations::Reservations;
use super::window::{FILLS_ANY_WINDOW, Run, Window};
use crate::error::{Result, shown};
use crate::format::{Format, Spelling};
use crate::ledger::Model;
use crate::session::LeaderTimeRange;
use crate::util::time::{BootInstant, Instant};

/// The node's format. Two releases wrote different layouts as version 1, and [`upgrade_layout`] converts the earlier one. This
/// client writes the later layout and keeps the number 1, because clients of that release may share the node and reject anything
/// else.
const FORMAT: Format = Format { name: "zkcoord rate limiter ", version: 1, spelling: Spelling::Digits };

/// The suffix of the `changed at` field while a limit set by `update` is in force.
const BY_UPDATE: &str = " by an update";

/// The node of a rate limiter. It contains its limit, so that clients with different limits share it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LimiterNode;

impl LimiterNode {
    /// Returns the state in these bytes, if a rate limiter of a known version wrote them.
    fn read(self, data: &[u8]) -> Option<Reservations> {
        parse(&upgrade_layout(str::from_utf8(data).ok()?)?)
    }
}

impl Model for LimiterNode {
    type State = Reservations;
    type Change = Request;
    type Outcome = RequestOutcome;
    type Reply = oneshot::Sender<Result<RequestOutcome>>;

    const NOUN: &'static str = "rate limiter";
    const TIMED: bool = true;
    const BACKS_OFF: bool = true;
    // A stale read is safe here, because a reservation with an unknown outcome is simply made again.
    const STARTS_STALE: bool = true;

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
    fn encode(&self, reservations: &Reservations) -> Vec<u8> {
        let Some(mut text) = encode_header(reservations) else { return Vec::new() };
        let soon = reservations.written.saturating_add(micros(LIMIT_CHANGE_GRACE));
        for window in &reservations.windows {
            text.push_str(&encode_window(window, &runs_to_store(window, soon)));
        }
        text.into_bytes()
    }

    fn is_reset(request: &Request) -> bool {
        matches!(request.command, Command::Reset)
    }

    fn avoids_crowds(request: &Request) -> bool {
        request.route == Route::WriteUnlessCrowded
    }

    fn expiry(&self, reservations: &Reservations) -> Option<i64> {
        if reservations.is_updated() { None } else { Some(reservations.idle_from().unwrap_or(0)) }
    }

    fn apply(
        &self,
        reservations: &mut Reservations,
        request: &Request,
        now: LeaderTimeRange,
    ) -> Result<(RequestOutcome, bool)> {
        reservations.apply(request, now, Instant::now(), BootInstant::now())
    }
}

/// Returns when a limiter's node with this data expires. Returns `None` if the data is not a rate limiter's, or never expires.
pub(crate) fn expiry(data: &[u8]) -> Option<i64> {
    LimiterNode.expiry(&LimiterNode.read(data)?)
}

/// Describes the limit in force of a node with these bytes, if they are those of a rate limiter.
pub(crate) fn describe(data: &[u8]) -> Option<String> {
    let Some(reservations) = LimiterNode.read(data) else { return FORMAT.describe_newer(data) };
    let Configuration { in_force: limit, is_updated, named, .. } = reservations.configuration?;
    if let Some(parts) = named.filter(|_| reservations.idle_from().is_none()) {
        return Some(format!("not in use, {}{BY_UPDATE}", limit.change_of(parts)));
    }
    let per = shown(Duration::from_micros(limit.per.unsigned_abs()));
    let burst = if limit.burst == limit.permits { String::new() } else { format!(", burst {}", limit.burst) };
    Some(format!("{} per {per}{burst}{}", limit.permits, if is_updated { BY_UPDATE } else { "" }))
}

/// Returns the text of the limit in force, from the first line of a node.
fn limit_in(title: &str) -> Option<&str> {
    title.strip_prefix(&FORMAT.header())?.strip_prefix(": ")
}

/// Returns the text of a node in the later layout of version 1. The earlier one lacks the second and the third line. Its limit becomes
/// an offer that is older than any client's, and its windows stay as they are.
fn upgrade_layout(text: &str) -> Option<Cow<'_, str>> {
    let (title, rest) = text.split_once('\n')?;
    if rest.starts_with("offered at ") {
        return Some(text.into());
    }
    let limit = limit_in(title)?;
    Some(format!("{title}\noffered at 0: {limit}\nchanged at 0, written at 0, paced from 0\n{rest}").into())
}

/// Returns the lines in front of the windows.
fn encode_header(reservations: &Reservations) -> Option<String> {
    let Configuration { in_force, is_updated, named, offered, made, epoch: Epoch(changed) } =
        reservations.configuration?;
    let header = FORMAT.header();
    let made = named.map_or(made, |Parts(parts)| parts.into());
    let by = if is_updated { BY_UPDATE } else { "" };
    let (written, paced_from) = (reservations.written, reservations.paced_from.unwrap_or(0));
    Some(format!(
        "{header}: {in_force}\noffered at {made}: {offered}\nchanged at {changed}{by}, written at {written}, paced from \
         {paced_from}\n"
    ))
}

/// Returns the runs to store for `window`: its latest permits, preceded by one run that summarizes any earlier ones (see the
/// module docs).
fn runs_to_store(window: &Window, soon: i64) -> Vec<Run> {
    let (mut listed, mut room) = (Vec::new(), 2 * window.max());
    let mut earlier: Option<Run> = None;
    for Run { moment, permits } in window.runs().rev() {
        let fitting = permits.min(room);
        room -= fitting;
        if fitting > 0 {
            listed.push(Run { moment, permits: fitting });
        }
        if fitting < permits {
            earlier.get_or_insert(Run { moment, permits: 0 }).permits += permits - fitting;
        }
    }
    if let Some(Run { moment, permits }) = earlier {
        let counted = moment - permits as i64;
        // Store the count of the merged run only if the run ends by `soon`. A change of the limit voids later runs, but this run
        // may include permits that were already used. So a later run is stored with an unknown count, which fills the window,
        // keeps the run first, and protects it from being voided.
        let is_near = moment <= window.round_up(soon);
        let is_known =
            is_near && permits < FILLS_ANY_WINDOW / 2 && counted > 0 && window.round_up(counted) == moment;
        listed.push(Run { moment: if is_known { counted } else { moment }, permits: 0 });
    }
    listed.reverse();
    listed
}

fn encode_window(window: &Window, runs: &[Run]) -> String {
    let mut line = format!("at most {} in {} us:", window.max(), window.length());
    let mut before = None;
    for Run { moment, permits } in runs {
        line.push_str(&match before {
            None => format!(" {moment}*{permits}"),
            Some(before) => format!(" {:+}*{permits}", moment - before),
        });
        before = Some(moment);
    }
    line + "\n"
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
    let named = made.parse().ok().filter(|parts| is_updated && (1..=Parts::ALL.0).contains(parts)).map(Parts);
    let configuration = Configuration {
        in_force,
        is_updated,
        named,
        offered: Limit::parse(offered)?,
        made: if named.is_some() { 0 } else { moment(made)? },
        epoch: Epoch(moment(changed)?),
    };
    let mut reservations = Reservations {
        configuration: Some(configuration),
        windows: in_force.windows(),
        paced_from: moment(paced_from).map(|from| (from > 0).then_some(from))?,
        written: moment(written)?,
    };
    // Accept only text that this client would write in the same way. Anything else comes from another program.
    let mut rest = text.strip_prefix(&encode_header(&reservations)?)?;
    for window in &mut reservations.windows {
        let runs = read_runs(lines.next()?)?;
        rest = rest.strip_prefix(&encode_window(window, &runs))?;
        fill(window, &runs)?;
    }
    rest.is_empty().then_some(reservations)
}

fn read_runs(line: &str) -> Option<Vec<Run>> {
    let mut moment = 0i64;
    let read = |run: &str| {
        let (distance, permits) = run.split_once('*')?;
        moment = moment.checked_add(distance.parse().ok()?).filter(|moment| *moment >= 0)?;
        Some(Run { moment, permits: permits.parse::<u32>().ok()?.into() })
    };
    line.split_once(':')?.1.split_ascii_whitespace().map(read).collect()
}

/// Adds the parsed runs to the window. Returns `None` if [`runs_to_store`] cannot have produced them.
fn fill(window: &mut Window, mut runs: &[Run]) -> Option<()> {
    if let [Run { moment, permits: 0 }, later @ ..] = runs {
        let number = u64::try_from(window.round_up(*moment) - moment).ok().filter(|number| *number > 0);
        window.add(number.unwrap_or(FILLS_ANY_WINDOW), *moment);
        runs = later;
    }
    let is_valid = runs.iter().all(|run| run.permits > 0 && window.round_up(run.moment) == run.moment)
        && runs.is_sorted_by(|before, next| before.moment < next.moment)
        && runs.iter().map(|run| run.permits).sum::<u64>() <= 2 * window.max();
    is_valid.then(|| runs.iter().for_each(|run| window.add(run.permits, run.moment)))
}

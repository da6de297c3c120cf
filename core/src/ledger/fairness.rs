//! Fairness between clients that write one node at the same time.
//!
//! Of several clients that write at the same time one succeeds, and the others get `BadVersion`. The server answers the
//! successful client first, so its next write would succeed again, and it would never learn of the others. Therefore:
//!
//! 1. A client whose write was refused retries at once. Under contention it already has the node's new state, because it sends
//!    a read right after each write.
//! 2. A client that was refused recently yields after each successful write: it reads the node once or twice, at random, before
//!    it writes again. The reads give the other clients time to write, return their results, and let this client's next batch
//!    grow. A nearby server answers reads too fast for that, so a client that is refused repeatedly
//!    [sleeps](Fairness::sleep_between_writes) and then reads once. The server then has fewer writes to refuse.
//! 3. After [`UNCONTENDED_AFTER`] successful writes in a row, a client yields only once in that many writes, to notice new
//!    competitors.
//! 4. A client yields only if it would otherwise write again within one round trip. After a longer pause the others have already
//!    had their turn.
//! 5. If the node had changed before a client's last write, the client reads it before the next one. That saves the ensemble a
//!    write, since even a refused write is logged and committed. Counters do this only after a pause ([`REREAD_AFTER_ROUND_TRIPS`]).
//! 6. After repeated refusals, a client backs off for a random time before it reads the node and retries: up to one round trip
//!    per competing client. If all retried at once, one would succeed and the servers would be busy refusing the rest. Only rate
//!    limiters back off. Where clients write continuously, backoff would let the last winner keep winning.
//!
//! That is enough for clients that are about equally far from the servers. A more distant client would never succeed, because the
//! node changes between its read and its write. So once the others have written many times since its first refusal, it asks them
//! for a turn:
//!
//! 7. The client creates and deletes a child of the node *k* times in one transaction, so the child is never visible, and a crash
//!    leaves nothing to clean up. The other clients see the changed child counts in the Stat of their next write, and pause for
//!    2^*k* ms. That is long enough for the client to read and write the node twice, in case another client noticed late. A client
//!    that writes rarely has no recent Stat to compare with, so it pauses only if nobody has written since the child was deleted.
//! 8. These pauses take at most a quarter of the time. Each client tracks the pauses that it sees, including its own, and does
//!    not ask until three times their length has passed.
//!
//! A crowd does better with a queue (`queue.rs`), in which only the combiner competes:
//!
//! 9. If the node has [many](MIN_CLIENTS_FOR_QUEUE) children, a client lists the queue along with each contended write. It also does so
//!    after the children have changed, and once in [`UNCONTENDED_AFTER`] writes, because a client that is never refused would starve
//!    the combiner.
//!
//! This file only makes the decisions. The writer does the I/O, and passes in the time and random numbers in `0.0..1.0`.

use std::time::Duration;

use crate::session::Children;
use crate::util::time::BootInstant;

/// The number of successful writes in a row after which no other client is assumed to write.
const UNCONTENDED_AFTER: u64 = 64;

/// If the node has dedupe records of other clients, assume contention for this many writes, even without a conflict. The number
/// is small because the records may belong to dead clients.
const ASSUMED_CONTENDED_WRITES: u64 = 4;

/// After two refusals in a row, a client sleeps briefly after each of this many successful writes, to let others write. The
/// number is the same for all clients: scaling it by a client's own refusals would let some write twice as often as others.
const SLEEPS_AFTER_CONFLICT: u8 = 16;

/// The longest sleep between two writes, in round trips (step 2). With this value, 4 processes of 4 threads gain about 5%
/// throughput and send a third fewer requests.
const MAX_SLEEP_ROUND_TRIPS: u32 = 2;

/// A client sleeps between writes only if its round trip is at most this long. With a longer round trip, its extra reads
/// already leave the other clients enough time.
const LOW_LATENCY: Duration = Duration::from_millis(4);

/// A contended counter is read before a write only if the client has not seen it for this many round trips (step 5). A busier
/// client skips the read, because that would give others another chance to write first.
const REREAD_AFTER_ROUND_TRIPS: u32 = 4;

/// The time by which a timer may be late.
const TIMER_RESOLUTION: Duration = Duration::from_millis(1);

/// A client asks the others to pause (step 7) once the node has been written this many times per competitor since the client's
/// first refusal.
const MIN_WRITES_PER_COMPETITOR: u32 = 4;

/// A client asks the others to pause (step 7) only after this many refusals in a row. A client that was merely short of CPU
/// time usually succeeds before that.
const MIN_REFUSALS_FOR_TURN: u32 = 3;

/// The bounds for the estimated number of competitors. The estimate is the node's child count, which may include unrelated
/// children.
const COMPETITOR_BOUNDS: (u32, u32) = (4, 16);

/// The largest exponent *k* in a request to pause for 2^*k* ms (step 7), which gives about half a second.
const MAX_PAUSE_EXPONENT: u32 = 9;

/// The least time allowed for the other clients to notice a request for a turn and finish their writes.
const MIN_NOTICE: Duration = Duration::from_millis(2);

/// The longest backoff in step 6 per competitor. `MAX_WAIT` limits the total.
const MAX_WAIT_PER_COMPETITOR: Duration = Duration::from_millis(20);
const MAX_WAIT: Duration = Duration::from_secs(1);

/// A node with this many clients is crowded for one that is refused twice within [`CROWDED_WITHIN`] successful writes.
pub(crate) const MIN_CROWD: u32 = 16;
const CROWDED_WITHIN: u64 = 16;

/// Clients use the queue only if the node has this many children (step 9). A posted change takes three round trips and a write of its
/// own, so fewer clients gain little, and on a fast network they lose.
const MIN_CLIENTS_FOR_QUEUE: u32 = 5;

/// A client that is refused this many times in a row posts its changes to the queue, even if that is empty.
const REFUSALS_FOR_QUEUE: u8 = 3;

/// The cap on `Fairness::refused`. The back-off of step 6 assumes up to 2^`refused` competitors.
const MAX_REFUSED: u32 = 10;

/// If the previous Stat is younger than this, any change in the child counts is assumed to come from a single request for a
/// turn (step 7).
const RECENT_STAT_AGE: Duration = Duration::from_secs(1);

/// A lower cap on the pause exponent *k*, used if the previous Stat is older than [`RECENT_STAT_AGE`]. The change in the child
/// counts may then be the sum of several requests.
const MAX_STALE_PAUSE_EXPONENT: u32 = 7;

/// A request that the other clients pause, so that this client gets a turn to write (step 7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TurnRequest {
    /// The other clients are asked to pause for 2^`pause_exponent` ms.
    pub(super) pause_exponent: u32,
    /// How long to wait before reading the node, so that the other clients can notice the request.
    pub(super) notice: Duration,
}

impl TurnRequest {
    /// Creates a request for a pause that covers `notice` plus two of this client's round trips. `notice` estimates how long
    /// the other clients need to see the request and finish their writes.
    fn new(round_trip: Duration, notice: Duration) -> TurnRequest {
        let notice = notice.clamp(round_trip / 4, round_trip).max(MIN_NOTICE);
        let needed = (notice + round_trip * 2).as_millis() as u64;
        TurnRequest { pause_exponent: (u64::BITS - needed.leading_zeros()).min(MAX_PAUSE_EXPONENT), notice }
    }
}

/// What a client does before its next write to let others go first, in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Yield {
    /// How long to sleep.
    pub(super) rest: Duration,
    /// How many times to read the node.
    pub(super) reads: usize,
    /// How long to pause because another client has asked for a turn.
    pub(super) pause: Duration,
}

fn pause_of(pause_exponent: u32) -> Duration {
    Duration::from_millis(1 << pause_exponent.min(MAX_PAUSE_EXPONENT))
}

/// Tracks the conflicts of this client's recent writes to one node, and decides when to let other clients write first.
#[derive(Debug)]
pub(super) struct Fairness {
    successes_in_a_row: u64,
    refusals_in_a_row: u8,
    /// Whether a child was created or deleted since the client last listed the queue.
    have_children_changed: bool,
    /// The number of writes that were refused lately. Each success halves it.
    refused: u32,
    /// Whether the last refusal came soon after another.
    is_refused_often: bool,
    /// Counts down with each successful write. While it is above zero, the client sleeps between writes (step 2).
    sleeps_left: u8,
    /// Whether another client had changed the node before this client's last write.
    expects_change: bool,
    last_success: Option<BootInstant>,
    /// The round-trip time of the last write.
    round_trip: Duration,
    /// The node's child counts when this client last saw them, and the time of that.
    seen: Option<(Children, BootInstant)>,
    /// The end of the latest pause that another client has asked for.
    pause_until: Option<BootInstant>,
    /// The refusals since this client last succeeded or asked for a turn.
    refusal_streak: Option<RefusalStreak>,
    /// This client must not ask for a turn before this time.
    next_turn_request_at: Option<BootInstant>,
}

/// Refused writes in a row.
#[derive(Debug)]
struct RefusalStreak {
    /// The time of the first refusal. `version` is the node's version at that time.
    since: BootInstant,
    version: i32,
    times: u32,
}

impl Default for Fairness {
    fn default() -> Fairness {
        Fairness {
            successes_in_a_row: UNCONTENDED_AFTER,
            refusals_in_a_row: 0,
            have_children_changed: false,
            refused: 0,
            is_refused_often: false,
            sleeps_left: 0,
            expects_change: false,
            last_success: None,
            round_trip: Duration::ZERO,
            seen: None,
            pause_until: None,
            refusal_streak: None,
            next_turn_request_at: None,
        }
    }
}

impl Fairness {
    /// Records that a write, sent at `sent`, was applied.
    pub(super) fn write_applied(&mut self, sent: BootInstant, now: BootInstant) {
        self.successes_in_a_row += 1;
        self.refusals_in_a_row = 0;
        self.refused /= 2;
        self.sleeps_left = self.sleeps_left.saturating_sub(1);
        (self.last_success, self.round_trip, self.refusal_streak) = (Some(now), sent.until(now), None);
    }

    /// Records that a write, sent at `sent`, was refused because another client wrote first.
    pub(super) fn write_refused(&mut self, sent: BootInstant, now: BootInstant) {
        if self.successes_in_a_row == 0 {
            self.sleeps_left = SLEEPS_AFTER_CONFLICT;
        }
        self.is_refused_often = self.successes_in_a_row < CROWDED_WITHIN;
        self.successes_in_a_row = 0;
        self.refusals_in_a_row = self.refusals_in_a_row.saturating_add(1);
        self.refused = (self.refused + 1).min(MAX_REFUSED);
        self.expects_change = true;
        self.round_trip = sent.until(now);
    }

    /// Records that a request, sent at `sent`, was added to the queue.
    pub(super) fn request_posted(&mut self, sent: BootInstant, now: BootInstant) {
        self.round_trip = sent.until(now);
    }

    /// Records that a request was served. The client need not yield after that, because the queue is fair.
    pub(super) fn request_served(&mut self) {
        (self.last_success, self.expects_change) = (None, false);
        (self.refusals_in_a_row, self.refusal_streak) = (0, None);
    }

    /// Decides whether to list the queue along with the next direct write.
    pub(super) fn lists_queue(&mut self) -> bool {
        let is_due = self.is_contended() || (self.successes_in_a_row + 1).is_multiple_of(UNCONTENDED_AFTER);
        (std::mem::take(&mut self.have_children_changed) || is_due) && self.clients() >= MIN_CLIENTS_FOR_QUEUE
    }

    /// Returns whether to post to the queue, although no request was seen there.
    pub(super) fn needs_queue(&self) -> bool {
        self.refusals_in_a_row >= REFUSALS_FOR_QUEUE && self.clients() >= MIN_CLIENTS_FOR_QUEUE
    }

    /// Records the node's child counts, and schedules a pause if they show that another client has asked for a turn.
    pub(super) fn observe_children(&mut self, children: Children, now: BootInstant) {
        let before = self.seen.replace((children, now));
        let Some((before, at)) = before else { return };
        self.have_children_changed |= children.pzxid != before.pzxid;
        let longest = match at.until(now) < RECENT_STAT_AGE {
            true => MAX_PAUSE_EXPONENT,
            // Don't pause if the node was written since the request, because the client that asked has probably had its turn.
            false if !children.changed_last => return,
            false => MAX_STALE_PAUSE_EXPONENT,
        };
        let deleted = children.deleted.wrapping_sub(before.deleted) as usize;
        let created = (deleted + children.count).saturating_sub(before.count);
        // Decode the requested pause: each child that was both created and deleted doubles it (step 7). Ordinary children
        // rarely come and go this quickly.
        let pause_exponent = (deleted.min(created) as u32).min(longest);
        if pause_exponent > 0 {
            let pause = pause_of(pause_exponent);
            self.pause_until = Some(now + pause);
            self.next_turn_request_at = Some(self.next_turn_request_at.unwrap_or(now).max(now) + pause * 4);
        }
    }

    /// Returns whether to send a read behind the next write, which saves a round trip if the write is refused.
    pub(super) fn may_be_refused(&self) -> bool {
        self.is_contended()
            || (self.clients() > 1 && self.successes_in_a_row < UNCONTENDED_AFTER + ASSUMED_CONTENDED_WRITES)
    }

    /// Returns whether other clients write too.
    pub(super) fn is_contended(&self) -> bool {
        self.successes_in_a_row < UNCONTENDED_AFTER
    }

    /// Returns whether this client is refused repeatedly, as one of many.
    pub(super) fn is_crowded(&self) -> bool {
        self.is_refused_often && self.clients() >= MIN_CROWD
    }

    /// Forgets the refusals, because the client has given up its write.
    pub(super) fn end_back_off(&mut self) {
        (self.refused, self.refusal_streak) = (0, None);
    }

    /// Returns what to do before the next write so that other clients get their turn (steps 2 to 5, and 7). `backs_off` is the
    /// model's [`BACKS_OFF`](super::Model::BACKS_OFF).
    pub(super) fn before_write(&self, backs_off: bool, now: BootInstant, random: f64) -> Yield {
        let pause = self.pause_before_write(now);
        if !pause.is_zero() {
            return Yield { pause, ..Yield::default() };
        }
        let is_recent = |at: BootInstant| at.until(now) < self.round_trip;
        let is_due = self.is_contended() || self.successes_in_a_row.is_multiple_of(UNCONTENDED_AFTER);
        if !is_due || !self.last_success.is_some_and(is_recent) {
            let quiet = self.round_trip * if backs_off { 1 } else { REREAD_AFTER_ROUND_TRIPS };
            let has_changed = self.expects_change && self.seen.is_some_and(|(_, at)| at.until(now) >= quiet);
            return Yield { reads: usize::from(has_changed), ..Yield::default() };
        }
        let rest = if backs_off { Duration::ZERO } else { self.sleep_between_writes() };
        Yield { rest, reads: if rest.is_zero() && random >= 0.5 { 2 } else { 1 }, pause }
    }

    /// Returns how long to sleep when yielding: one round trip per competitor, minus one so that the server stays busy.
    fn sleep_between_writes(&self) -> Duration {
        if self.sleeps_left == 0 || self.round_trip > LOW_LATENCY {
            return Duration::ZERO;
        }
        (self.round_trip * self.clients().saturating_sub(2).min(MAX_SLEEP_ROUND_TRIPS))
            .saturating_sub(TIMER_RESOLUTION)
    }

    /// Records whether the node had changed when it was read before a write.
    pub(super) fn note_change(&mut self, changed: bool) {
        self.expects_change = changed;
    }

    /// Returns for how long to wait after a refused write: step 6, or longer if another client has asked for a turn.
    pub(super) fn wait_after_refusal(&self, now: BootInstant, random: f64) -> Duration {
        let others = self.clients().min(1 << self.refused).saturating_sub(COMPETITOR_BOUNDS.0);
        let longest = (self.round_trip.min(MAX_WAIT_PER_COMPETITOR) * others).min(MAX_WAIT);
        longest.mul_f64(random).max(self.pause_before_write(now))
    }

    /// Returns the round-trip time of the last write.
    pub(super) fn round_trip(&self) -> Duration {
        self.round_trip
    }

    /// Estimates how many clients have written the node lately from its child count, since each has a record there.
    pub(super) fn clients(&self) -> u32 {
        self.seen.map_or(0, |(children, _)| children.count as u32)
    }

    /// Returns for how long to pause before the next write, because another client has asked for a turn.
    pub(super) fn pause_before_write(&self, now: BootInstant) -> Duration {
        self.pause_until.map_or(Duration::ZERO, |until| now.until(until))
    }

    /// Decides after a refused write whether to ask the other clients to pause (step 7). `version` is the node's version as
    /// read after that write.
    pub(super) fn turn_request(&mut self, version: i32, now: BootInstant) -> Option<TurnRequest> {
        if self.successes_in_a_row > 0 {
            return None;
        }
        let competitors = self.clients().clamp(COMPETITOR_BOUNDS.0, COMPETITOR_BOUNDS.1);
        let refusal_streak =
            self.refusal_streak.get_or_insert(RefusalStreak { since: now, version, times: 0 });
        refusal_streak.times += 1;
        let is_due = self.next_turn_request_at.is_none_or(|after| now.until(after).is_zero());
        let writes = version.wrapping_sub(refusal_streak.version) as u32;
        if !is_due
            || refusal_streak.times < MIN_REFUSALS_FOR_TURN
            || writes < MIN_WRITES_PER_COMPETITOR * competitors
        {
            return None;
        }
        let ask = TurnRequest::new(self.round_trip, refusal_streak.since.until(now) * competitors / writes);
        // Reset the state, so that this client neither pauses for its own request nor backs off during its own turn.
        (self.refusal_streak, self.seen, self.refused) = (None, None, 0);
        self.next_turn_request_at = Some(now + pause_of(ask.pause_exponent) * 4);
        Some(ask)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    fn at(millis: u64) -> BootInstant {
        BootInstant::from_micros(0) + ms(millis)
    }

    fn seen(count: usize, deleted: u32) -> Children {
        Children { count, deleted, changed_last: false, pzxid: 2 * i64::from(deleted) + count as i64 }
    }

    /// Returns the state of a client that is one of `clients` writers, after `refusals` refused writes that took `round_trip`
    /// milliseconds each.
    fn refused(clients: usize, refusals: u32, round_trip: u64) -> Fairness {
        let mut fairness = Fairness::default();
        fairness.observe_children(seen(clients, 0), at(0));
        (0..refusals).for_each(|_| fairness.write_refused(at(0), at(round_trip)));
        fairness
    }

    /// Records a write that took `round_trip` milliseconds. Returns what the client does if it wants to write again at once.
    fn succeed(fairness: &mut Fairness, round_trip: u64, random: f64) -> Yield {
        fairness.write_applied(at(0), at(round_trip));
        fairness.before_write(false, at(round_trip), random)
    }

    #[test]
    fn a_client_without_competitors_rarely_yields() {
        let mut fairness = Fairness::default();
        assert_eq!(fairness.before_write(false, at(0), 0.0), Yield::default());
        assert!(!fairness.is_contended());
        let yields: Vec<_> = (1..=200).filter(|_| succeed(&mut fairness, 1, 0.0).reads > 0).collect();
        assert_eq!(yields, [64, 128, 192]);
    }

    #[test]
    fn a_client_yields_after_a_refused_write_until_no_competitor_is_noticed() {
        let mut fairness = refused(2, 1, 1);
        for (random, reads) in [(0.49, 1), (0.5, 2)].repeat(UNCONTENDED_AFTER as usize / 2) {
            assert!(fairness.is_contended());
            assert_eq!(succeed(&mut fairness, 1, random), Yield { reads, ..Yield::default() });
        }
        assert!(!fairness.is_contended());
        assert_eq!(succeed(&mut fairness, 1, 0.5), Yield::default());
    }

    #[test]
    fn only_a_contended_client_with_low_latency_rests_and_only_for_a_while() {
        let sleeps_left = |clients, refusals, round_trip| {
            let mut fairness = refused(clients, refusals, round_trip);
            let yields = (0..100).map(|_| succeed(&mut fairness, round_trip, 0.9));
            yields.filter(|it| !it.rest.is_zero()).map(|it| (it.rest, it.reads)).collect::<Vec<_>>()
        };
        assert_eq!(sleeps_left(3, 2, 3), [(ms(2), 1); 15]);
        assert_eq!(sleeps_left(50, 2, 3), [(ms(5), 1); 15]);
        assert_eq!([sleeps_left(2, 9, 3), sleeps_left(50, 1, 3), sleeps_left(50, 9, 5)].concat(), []);
        let mut fairness = refused(50, 2, 3);
        succeed(&mut fairness, 3, 0.9);
        assert_eq!(
            fairness.before_write(true, at(3), 0.9),
            Yield { reads: 2, ..Yield::default() },
            "it backs off"
        );
    }

    #[test]
    fn a_client_that_paused_for_a_round_trip_does_not_yield() {
        let mut fairness = refused(2, 1, 10);
        succeed(&mut fairness, 10, 0.0);
        assert_eq!([19, 20].map(|now| fairness.before_write(false, at(now), 0.0).reads), [1, 0]);
    }

    #[test]
    fn a_client_beside_many_others_waits_after_repeated_refusals() {
        let wait = |clients, refusals, round_trip| {
            refused(clients, refusals, round_trip).wait_after_refusal(at(0), 0.5)
        };
        assert_eq!([wait(50, 0, 10), wait(50, 2, 10), wait(4, 100, 10)], [Duration::ZERO; 3]);
        assert_eq!([wait(50, 4, 10), wait(50, 100, 10)], [ms(60), ms(230)]);
        assert_eq!([wait(50, 4, 1000), wait(500, 100, 10)], [MAX_WAIT_PER_COMPETITOR * 6, MAX_WAIT / 2]);
    }

    #[test]
    fn a_client_that_backs_off_reads_before_it_writes_while_others_write_in_between() {
        let reads = |fairness: &Fairness, now| fairness.before_write(true, at(now), 0.9).reads;
        assert_eq!(reads(&refused(2, 0, 10), 10), 0);
        let mut fairness = refused(2, 1, 10);
        assert_eq!([reads(&fairness, 9), reads(&fairness, 10)], [0, 1]);
        assert_eq!(fairness.before_write(false, at(10), 0.9).reads, 0);
        fairness.note_change(false);
        assert_eq!(reads(&fairness, 10), 0);
    }

    #[test]
    fn a_client_of_a_shared_counter_reads_before_it_writes_only_after_a_pause() {
        let reads = |fairness: &Fairness, now| fairness.before_write(false, at(now), 0.9).reads;
        let mut fairness = refused(2, 1, 10);
        assert_eq!([reads(&fairness, 39), reads(&fairness, 40)], [0, 1]);
        fairness.note_change(false);
        assert_eq!(reads(&fairness, 40), 0);
    }

    #[test]
    fn a_client_asks_for_a_turn_when_others_have_written_many_times_since_it_lost() {
        let mut fairness = Fairness::default();
        assert_eq!(fairness.turn_request(1000, at(0)), None, "it has not lost");
        fairness.write_refused(at(0), at(20));
        let needed = (MIN_WRITES_PER_COMPETITOR * COMPETITOR_BOUNDS.0) as i32;
        let asks = [i32::MAX, i32::MIN + needed].map(|version| fairness.turn_request(version, at(20)));
        assert_eq!(asks, [None; 2], "it has lost twice");
        succeed(&mut fairness, 20, 0.0);
        fairness.write_refused(at(0), at(20));
        let asks =
            [i32::MAX, i32::MIN, i32::MIN + needed - 2].map(|version| fairness.turn_request(version, at(20)));
        assert_eq!(asks, [None; 3]);
        // Each of four others has written every 10 ms.
        assert_eq!(
            fairness.turn_request(i32::MIN + needed - 1, at(60)),
            Some(TurnRequest { pause_exponent: 6, notice: ms(10) })
        );
        let asks = [0, 1000, 2000].map(|version| fairness.turn_request(version, at(60 + 255)));
        assert_eq!(asks, [None; 3], "pauses of 64 ms take a quarter of the time at most");
        assert!(fairness.turn_request(3000, at(60 + 256)).is_some());
    }

    #[test]
    fn only_a_client_among_many_uses_the_queue() {
        let uses = |clients, refusals| {
            let mut fairness = refused(clients, refusals, 10);
            (fairness.lists_queue(), fairness.needs_queue())
        };
        assert_eq!(
            [uses(4, 9), uses(5, 0), uses(5, 2), uses(5, 3)],
            [(false, false), (false, false), (true, false), (true, true)]
        );
    }

    #[test]
    fn a_request_lasts_for_two_writes() {
        for (round_trip, pause) in [(0, 4), (1, 8), (5, 16), (20, 64), (50, 128), (200, 512), (10_000, 512)] {
            let ask = TurnRequest::new(ms(round_trip), Duration::ZERO);
            assert_eq!(pause_of(ask.pause_exponent), ms(pause), "{round_trip} ms");
        }
    }

    #[test]
    fn a_client_pauses_when_it_sees_that_another_asked() {
        let (mut fairness, mut now) = (Fairness::default(), 0);
        let mut see = |count, deleted| {
            now += 600;
            fairness.observe_children(seen(count, deleted), at(now));
            fairness.before_write(false, at(now), 0.0).pause.as_millis()
        };
        assert_eq!(see(3, 100), 0, "before this client came");
        assert_eq!([see(4, 100), see(4, 100)], [0, 0], "a client came");
        assert_eq!(see(2, 102), 0, "two have gone");
        assert_eq!([see(2, 111), see(3, 113), see(3, 113)], [512, 4, 0]);
    }

    #[test]
    fn a_client_that_writes_rarely_pauses_if_nobody_has_written_since_another_asked() {
        let pause = |changed_last| {
            let (mut fairness, now) = (refused(3, 0, 0), at(0) + RECENT_STAT_AGE);
            fairness.observe_children(Children { changed_last, ..seen(3, 20) }, now);
            fairness.pause_before_write(now)
        };
        assert_eq!([pause(false), pause(true)], [Duration::ZERO, pause_of(MAX_STALE_PAUSE_EXPONENT)]);
    }
}

//! The limit of a rate limiter: permits, period and burst.

use std::fmt;
use std::time::Duration;

use super::window::Window;
use crate::error::{ArgumentValue, Error, Result, shown};
use crate::ranges;

pub(crate) const MAX_PERMITS: u64 = ranges::LIMITER_PERMITS.max;

/// By default, a slot's length is the window's length divided by this number.
pub(crate) const SLOTS_PER_WINDOW: i64 = 50;

/// The upper bound on the default length of a slot. It applies to limiters with long windows.
const MAX_SLOT_LENGTH: Duration = Duration::from_secs(1);

/// Slots can be reserved at least this many microseconds ahead, however short the window is. The waits of busy clients stay below
/// this, so they get slots directly and need no second write to claim a place.
const MIN_RESERVE_AHEAD: i64 = 3_000_000;

/// When permits are spread evenly, those within this many microseconds share one slot, because timers are no more precise than
/// that.
const MAX_SHARED_SLOT_SPAN: i64 = 5000;

/// The largest factor by which the period is stretched to turn a fractional number of permits into a whole one.
const MAX_FACTOR: u32 = 1000;

/// A limit, as a client gives it and as it is stored in the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Limit {
    pub(crate) permits: u64,
    /// The period, in microseconds.
    pub(crate) per: i64,
    pub(crate) burst: u64,
    /// The period that was given, in microseconds. `per` is longer if the number of permits was a fraction.
    given_per: i64,
    /// `true` if the caller set the burst, so that it stays when `permits` change. Otherwise it follows `permits`.
    is_burst_given: bool,
}

impl Limit {
    /// One permit in the longest period.
    pub(super) const SLOWEST: Limit = {
        let per = ranges::PER.max.as_micros() as i64;
        Limit { permits: 1, per, burst: 1, given_per: per, is_burst_given: false }
    };

    pub(crate) fn new(permits: u64, per: Duration) -> Result<Limit> {
        ranges::LIMITER_PERMITS.check(permits)?;
        ranges::PER.check(per)?;
        let per = per.as_micros() as i64;
        Ok(Limit { permits, per, burst: permits, given_per: per, is_burst_given: false })
    }

    /// Returns this limit with another number of permits, which may have a fraction, and the default burst.
    pub(crate) fn with_permits(self, permits: f64) -> Result<Limit> {
        let (permits, per) = Limit::to_whole_permits(permits, self.given_per())?;
        Ok(Limit { given_per: self.given_per, ..Limit::new(permits, per)? })
    }

    /// Returns this limit with a new period. If the old period was stretched for a fractional number of permits, the new one is
    /// stretched by the same factor.
    fn with_per(self, per: Duration) -> Result<Limit> {
        let longer = per.as_micros() * self.per as u128 / self.given_per as u128;
        let longer = Duration::from_micros(longer.try_into().unwrap_or(u64::MAX));
        let limit = Limit::new(self.permits, longer)?;
        Ok(Limit { given_per: per.as_micros() as i64, ..limit })
    }

    /// Returns the same limit with whole numbers: half a permit per second is one in two seconds. A limit without a fraction stays
    /// as it is.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if `permits` is out of range, or no valid period makes it a whole number.
    pub(crate) fn to_whole_permits(permits: f64, per: Duration) -> Result<(u64, Duration)> {
        let is_whole = |number: f64| (number - number.round()).abs() < 1e-6 && number.round() >= 1.0;
        let value = match permits.fract() == 0.0 {
            true => ArgumentValue::Integer(permits as i128),
            false => ArgumentValue::Text(permits.to_string()),
        };
        if !(permits > 0.0 && permits <= MAX_PERMITS as f64) {
            return Err(ranges::LIMITER_PERMITS.error(value));
        }
        let invalid = |why| Err(Error::invalid_argument("permits", value, why));
        // Below 1, stretch the period to one permit, as for 1/7. Otherwise find the smallest factor that gives a whole number, as
        // for 2.5.
        let factor = match permits < 1.0 {
            true => 1.0 / permits,
            false => match (1..=MAX_FACTOR).map(f64::from).find(|factor| is_whole(permits * factor)) {
                Some(factor) => factor,
                None => {
                    return invalid(format!("is no whole number of permits in up to {MAX_FACTOR} periods"));
                }
            },
        };
        let seconds = per.as_secs_f64() * factor;
        if seconds > ranges::PER.max.as_secs_f64() {
            return invalid("is less than one permit in 31 days".to_owned());
        }
        let period = if factor == 1.0 { per } else { Duration::from_secs_f64(seconds) };
        Ok(((permits * factor).round() as u64, period))
    }

    pub(crate) fn with_burst(self, burst: u64) -> Result<Limit> {
        ranges::BURST.check(burst)?;
        Ok(Limit { burst, is_burst_given: true, ..self })
    }

    /// Returns whether both limits have the same effective permits, period and burst, even if they were specified differently.
    pub(crate) fn is_same(&self, other: &Limit) -> bool {
        (self.permits, self.per, self.burst) == (other.permits, other.per, other.burst)
    }

    /// Returns a change that sets only `parts`, to the values that were originally specified for this limit.
    pub(super) fn change_of(&self, parts: Parts) -> LimitChange {
        let permits = self.permits as f64 * self.given_per as f64 / self.per as f64;
        LimitChange {
            permits: parts.has(Parts::PERMITS).then_some(permits),
            per: parts.has(Parts::PER).then_some(self.given_per()),
            burst: parts.has(Parts::BURST).then_some(self.burst),
        }
    }

    /// Returns the empty sliding windows that enforce this limit: the main window and, if `burst < permits`, a shorter burst
    /// window.
    pub(crate) fn windows(&self) -> Vec<Window> {
        let of = |permits| Window::new(permits, self.length_of(permits));
        match self.burst < self.permits {
            true => vec![of(self.permits), of(self.burst)],
            false => vec![of(self.burst)],
        }
    }

    /// Returns the period.
    pub(crate) fn per(&self) -> Duration {
        Duration::from_micros(self.per as u64)
    }

    /// Returns the period as it was given, without the stretch for a fractional number of permits.
    pub(crate) fn given_per(&self) -> Duration {
        Duration::from_micros(self.given_per as u64)
    }

    /// Returns the length of the main window, in microseconds.
    pub(crate) fn length(&self) -> i64 {
        self.length_of(self.max_permits())
    }

    /// Returns the length of the shortest window, in microseconds.
    pub(crate) fn shortest(&self) -> i64 {
        self.length_of(self.burst)
    }

    /// Returns how far ahead slots can be reserved, in microseconds. That is a little more than one window, because the node
    /// stores at most two windows' worth of permits. A caller that must wait longer gets a place in the queue instead of a slot.
    pub(crate) fn max_reserve_ahead(&self) -> i64 {
        (self.shortest() + self.shortest() / 8).max(MIN_RESERVE_AHEAD)
    }

    /// Returns how many permits the main window allows.
    pub(crate) fn max_permits(&self) -> u64 {
        self.permits.max(self.burst)
    }

    /// Returns how many permits a client may reserve in advance: an eighth of a window's, and at most those that become free in
    /// an eighth of a second. So slow limiters prefetch nothing, which costs the servers little.
    pub(crate) fn max_prefetch(&self) -> u64 {
        let soon = self.permits as u128 * 125_000 / self.per as u128;
        (self.max_permits() / 8).min(soon as u64)
    }

    /// Returns the microseconds that `permits` take up in the queue, when permits are spread evenly.
    pub(crate) fn pace(&self, permits: u64) -> i64 {
        // Round down, because rounding up would slow down a limiter with a very high rate. The windows still enforce the limit.
        (self.per as u128 * permits as u128 / self.permits as u128) as i64
    }

    /// Returns how many permits share one slot when permits are spread evenly. That is 1 unless several become free within a few
    /// milliseconds.
    pub(crate) fn permits_per_slot(&self) -> u64 {
        let grain = MAX_SHARED_SLOT_SPAN.min(self.length() / 200);
        (self.permits as u128 * grain as u128 / self.per as u128).max(1) as u64
    }

    /// Returns the default length of a slot. A client asks for longer slots if it or its server is slow.
    pub(crate) fn slot_length(&self) -> Duration {
        Duration::from_micros((self.shortest() / SLOTS_PER_WINDOW) as u64).min(MAX_SLOT_LENGTH)
    }

    /// Returns how long a deferred caller of `reserve` waits before its client asks again.
    pub(crate) fn poll_interval(&self) -> Duration {
        (self.per() / 50).clamp(Duration::from_millis(100), Duration::from_secs(2))
    }

    /// Returns the time in which `permits` become free at the long-run rate, in microseconds, rounded up.
    fn length_of(&self, permits: u64) -> i64 {
        // The cast cannot overflow: the result is at most 31 days x 1,000,000.
        (self.per as u128 * permits as u128).div_ceil(self.permits as u128) as i64
    }

    /// Parses a text that `Display` wrote.
    pub(crate) fn parse(text: &str) -> Option<Limit> {
        let (permits, rest) = text.split_once(" permits per ")?;
        let (per, burst) = rest.split_once(" us, burst ")?;
        let (per, given_per) = per.split_once(" us from ").unwrap_or((per, per));
        let [per, given_per] = [per, given_per].map(|per| per.parse().ok().map(Duration::from_micros));
        let limit = Limit::new(permits.parse().ok()?, per?).ok()?;
        let given_per = Limit::new(1, given_per?).ok()?.per;
        let is_default = burst == permits;
        let burst = burst.strip_suffix(" fixed").unwrap_or(burst).parse().ok()?;
        let limit = if is_default { limit } else { limit.with_burst(burst).ok()? };
        let limit = Limit { given_per, ..limit };
        (limit.to_string() == text).then_some(limit)
    }
}

/// A bit set of the parts of a limit: permits, period and burst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Parts(pub(super) u8);

impl Parts {
    pub(super) const NONE: Parts = Parts(0);
    pub(super) const PERMITS: Parts = Parts(1);
    pub(super) const PER: Parts = Parts(2);
    const BURST: Parts = Parts(4);
    pub(super) const ALL: Parts = Parts(7);

    pub(super) fn with(self, other: Parts) -> Parts {
        Parts(self.0 | other.0)
    }

    /// Returns whether these parts make a limit without a program's numbers.
    pub(super) fn are_complete(self) -> bool {
        self.has(Parts::PERMITS) && self.has(Parts::PER)
    }

    pub(super) fn has(self, part: Parts) -> bool {
        self.0 & part.0 != 0
    }
}

/// New values for some parts of a limit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LimitChange {
    /// The number of permits per period, which may be fractional.
    permits: Option<f64>,
    per: Option<Duration>,
    burst: Option<u64>,
}

impl LimitChange {
    /// Fails with `INVALID_ARGUMENT` if the values would be invalid for any limit that the change is applied to.
    pub(crate) fn new(
        permits: Option<f64>,
        per: Option<Duration>,
        burst: Option<u64>,
    ) -> Result<LimitChange> {
        let change = LimitChange { permits, per, burst };
        // Without a new period, validate against the shortest one, which accepts the most values.
        change.apply(Limit::new(1, per.unwrap_or(ranges::PER.min))?).map(|_| change)
    }

    /// Returns the parts that have a new value.
    pub(super) fn parts(self) -> Parts {
        let given = [
            self.permits.map(|_| Parts::PERMITS),
            self.per.map(|_| Parts::PER),
            self.burst.map(|_| Parts::BURST),
        ];
        given.into_iter().flatten().fold(Parts::NONE, Parts::with)
    }

    /// Returns the changed limit. A burst that was not given stays as large as the permits.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if a fraction of permits makes the period too long.
    pub(super) fn apply(self, limit: Limit) -> Result<Limit> {
        let changed = match (self.permits, self.per) {
            (None, None) => limit,
            (None, Some(per)) => limit.with_per(per)?,
            (Some(permits), None) => limit.with_permits(permits)?,
            (Some(permits), Some(per)) => Limit::new(1, per)?.with_permits(permits)?,
        };
        let burst = self.burst.or(limit.is_burst_given.then_some(limit.burst));
        burst.map_or(Ok(changed), |burst| changed.with_burst(burst))
    }
}

/// Lists the new values in human-readable form.
impl fmt::Display for LimitChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = [
            self.permits.map(|permits| format!("permits {permits}")),
            self.per.map(|per| format!("per {}", shown(per))),
            self.burst.map(|burst| format!("burst {burst}")),
        ];
        f.write_str(&values.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}

/// Formats the limit as it is stored in the node. `given_per` and `is_burst_given` are written only if the other values do not
/// imply them.
impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} permits per {} us", self.permits, self.per)?;
        if self.given_per != self.per {
            write!(f, " from {} us", self.given_per)?;
        }
        write!(f, ", burst {}", self.burst)?;
        if self.is_burst_given && self.burst == self.permits { f.write_str(" fixed") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    fn windows(permits: u64, per_ms: u64, burst: Option<u64>) -> Vec<(u64, i64)> {
        let limit = Limit::new(permits, Duration::from_millis(per_ms)).unwrap();
        let limit = burst.map_or(Ok(limit), |burst| limit.with_burst(burst)).unwrap();
        limit.windows().iter().map(|window| (window.max(), window.length())).collect()
    }

    #[test]
    fn a_small_burst_adds_a_window_and_a_large_one_widens_it() {
        assert_eq!(windows(100, 1000, None), [(100, 1_000_000)]);
        assert_eq!(windows(100, 1000, Some(10)), [(100, 1_000_000), (10, 100_000)]);
        assert_eq!(windows(100, 1000, Some(300)), [(300, 3_000_000)]);
        assert_eq!(windows(3, 1, Some(1)), [(3, 1000), (1, 334)]);
        let longest = windows(1, ranges::PER.max.as_millis() as u64, Some(MAX_PERMITS));
        assert_eq!(longest, [(MAX_PERMITS, ranges::PER.max.as_micros() as i64 * MAX_PERMITS as i64)]);
    }

    #[test]
    fn slow_limiters_reserve_nothing_in_advance() {
        let max = |permits, per| Limit::new(permits, per).unwrap().max_prefetch();
        let (second, minute) = (Duration::from_secs(1), Duration::from_secs(60));
        assert_eq!([max(100, second), max(100_000, second)], [12, 12_500]);
        assert_eq!([max(7, second), max(100, minute), max(6000, minute)], [0, 0, 12]);
        assert_eq!(max(10, Duration::from_millis(1)), 1);
    }

    #[test]
    fn fractions_of_permits_become_longer_periods() {
        let second = Duration::from_secs(1);
        let cases = [
            (100.0, (100, second)),
            (0.5, (1, 2 * second)),
            (0.1, (1, 10 * second)),
            (2.5, (5, 2 * second)),
            (1.0 / 3600.0, (1, 3600 * second)),
        ];
        for (permits, expected) in cases {
            let (whole, per) = Limit::to_whole_permits(permits, second).unwrap();
            assert_eq!(whole, expected.0);
            assert!(per.abs_diff(expected.1) < Duration::from_micros(1), "{permits}: {per:?}");
        }
        for permits in [0.0, -1.0, f64::NAN, f64::INFINITY, 1_000_001.0, 1e-9, 2.0_f64.sqrt()] {
            let error = Limit::to_whole_permits(permits, second).unwrap_err();
            assert!(error.message().starts_with("permits "), "{error}");
        }
        assert_eq!(
            Limit::to_whole_permits(3.0, Duration::MAX).unwrap_err().code(),
            ErrorCode::InvalidArgument
        );
    }

    #[test]
    fn a_limit_is_read_as_it_was_written() {
        let limit = Limit::new(5, Duration::from_secs(1)).unwrap();
        let given = limit.with_burst(5).unwrap();
        let half = limit.with_permits(0.5).unwrap();
        let texts = [
            (limit, "5 permits per 1000000 us, burst 5"),
            (limit.with_burst(9).unwrap(), "5 permits per 1000000 us, burst 9"),
            (given, "5 permits per 1000000 us, burst 5 fixed"),
            (half, "1 permits per 2000000 us from 1000000 us, burst 1"),
        ];
        for (limit, text) in texts {
            assert_eq!((limit.to_string().as_str(), Limit::parse(text)), (text, Some(limit)));
        }
        for text in ["1 permits per 2000000 us from 0 us, burst 1", "5 permits per 1000000 us, burst 9 fixed"]
        {
            assert_eq!(Limit::parse(text), None, "{text}");
        }
    }

    #[test]
    fn invalid_limits_are_refused_with_their_name_and_value() {
        let second = Duration::from_secs(1);
        let cases = [
            (Limit::new(0, second), "permits \"0\""),
            (Limit::new(1_000_001, second), "permits \"1000001\""),
            (Limit::new(1, Duration::from_micros(999)), "per \"999µs\""),
            (Limit::new(1, Duration::MAX), "per \"18446744073709551615.999999999s\""),
            (Limit::new(1, second).and_then(|limit| limit.with_burst(0)), "burst \"0\""),
        ];
        for (outcome, start) in cases {
            let error = outcome.unwrap_err();
            assert!(error.message().starts_with(start), "{error}, not {start}");
        }
    }
}

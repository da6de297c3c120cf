//! The changes of a counter, and the bounds of its value.

use std::ops::RangeInclusive;
use std::sync::Arc;

use tokio::sync::oneshot;

use super::format::text_error;
use super::{CounterFormat, posted};
use crate::counters::text::holds_text;
use crate::error::{Error, ErrorCode, Result};
use crate::ledger::{Model, Reply};
use crate::session::{Entry, LeaderTimeRange};

/// A handle's default value and bounds. They are passed along with each change, so handles with different bounds may share a node
/// and even a write.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// The value of a missing or empty node.
    pub(crate) default: i64,
    pub(crate) min: i64,
    pub(crate) max: i64,
}

impl Default for Bounds {
    fn default() -> Bounds {
        Bounds { default: 0, min: i64::MIN, max: i64::MAX }
    }
}

impl Bounds {
    /// Checks that the bounds are consistent.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if no value satisfies the bounds, or if the default does not.
    pub(crate) fn check(self, format: CounterFormat) -> Result<()> {
        let Bounds { min, max, .. } = self;
        if min > max {
            return Err(Error::invalid_argument("min", min, format!("is greater than max {max}")));
        }
        self.check_result(format, self.default.into())
            .map(drop)
            .map_err(|problem| Error::invalid_argument("default", self.default, problem))
    }

    /// Clamps `result` to the bounds and the format's range. The two always overlap, because the default lies in both.
    fn saturate(self, format: CounterFormat, result: i128) -> i128 {
        let (least, greatest) = format.range().into_inner();
        result.min(self.max.min(greatest).into()).max(self.min.max(least).into())
    }

    /// Returns the result of a change if it is within the bounds and the format's range. The error names the limit that it
    /// exceeds.
    fn check_result(self, format: CounterFormat, result: i128) -> Result<i64, String> {
        let in_range = i64::try_from(result).ok().filter(|result| format.range().contains(result));
        match in_range {
            None => Err(format!("is outside the range of the format {}", format.name())),
            Some(result) if result < self.min => Err(format!("is less than min {}", self.min)),
            Some(result) if result > self.max => Err(format!("is greater than max {}", self.max)),
            Some(result) => Ok(result),
        }
    }
}

/// A change of the value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Update {
    Add(i64),
    /// Adds, and brings the result to the nearest value within the bounds.
    AddSaturating(i64),
    Set(i64),
    CompareAndSet {
        expected: i64,
        new: i64,
    },
    /// Sets the value only if the node holds bytes that are not a counter.
    Repair(i64),
    /// Empties the node, so that it has the default of every handle.
    Clear,
}

/// An update with the bounds of the handle that requested it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) update: Update,
    pub(crate) bounds: Bounds,
    /// Whether the caller chose the format explicitly. If so, bytes that look like text are still decoded as a binary number.
    pub(crate) is_explicit: bool,
}

impl Change {
    /// Returns the value after this change of `before`, or `None` if there is nothing to write.
    fn apply(self, format: CounterFormat, before: i64) -> Result<Option<i64>> {
        // Widen the bounds to include the current value, because a handle with other bounds may have stored a value outside this
        // handle's. A change may then keep that value or move it towards the bounds, but not further away.
        let bounds =
            Bounds { min: self.bounds.min.min(before), max: self.bounds.max.max(before), ..self.bounds };
        let result = match self.update {
            Update::CompareAndSet { expected, .. } if before != expected => return Ok(None),
            Update::Set(value) | Update::CompareAndSet { new: value, .. } | Update::Repair(value) => {
                value.into()
            }
            Update::Clear => return Ok(None),
            Update::Add(delta) => i128::from(before) + i128::from(delta),
            Update::AddSaturating(delta) => bounds.saturate(format, i128::from(before) + i128::from(delta)),
        };
        let checked = self.bounds.check_result(format, result);
        checked.or_else(|problem| bounds.check_result(format, result).or(Err(problem))).map(Some).map_err(
            |problem| {
                let change = match self.update {
                    Update::Add(delta) => format!("adding {delta} to {before} gives {result}, which"),
                    _ => format!("the new value {result}"),
                };
                Error::new(ErrorCode::Overflow, format!("{change} {problem}"))
            },
        )
    }
}

/// The effect of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Applied {
    pub(crate) before: i64,
    pub(crate) after: i64,
    pub(crate) written: bool,
}

/// The channel to the caller of a change. The variant selects which part of the outcome the caller receives.
#[derive(Debug)]
pub(crate) enum CounterReply {
    /// Gets the value after the change.
    After(oneshot::Sender<Result<i64>>),
    /// Gets the value before the change.
    Before(oneshot::Sender<Result<i64>>),
    /// Gets the reserved numbers, `before + 1..=after`.
    Reserved(oneshot::Sender<Result<RangeInclusive<i64>>>),
    /// Gets whether anything was written.
    Written(oneshot::Sender<Result<bool>>),
    /// Gets no value.
    Done(oneshot::Sender<Result<()>>),
}

impl Reply<Applied> for CounterReply {
    fn send(self, outcome: Result<Applied>) {
        match self {
            CounterReply::After(caller) => Reply::send(caller, outcome.map(|applied| applied.after)),
            CounterReply::Before(caller) => Reply::send(caller, outcome.map(|applied| applied.before)),
            CounterReply::Reserved(caller) => {
                Reply::send(caller, outcome.map(|applied| applied.before + 1..=applied.after));
            }
            CounterReply::Written(caller) => Reply::send(caller, outcome.map(|applied| applied.written)),
            CounterReply::Done(caller) => Reply::send(caller, outcome.map(drop)),
        }
    }

    fn is_abandoned(&self) -> bool {
        match self {
            CounterReply::After(caller) | CounterReply::Before(caller) => caller.is_closed(),
            CounterReply::Reserved(caller) => caller.is_closed(),
            CounterReply::Written(caller) => caller.is_closed(),
            CounterReply::Done(caller) => caller.is_closed(),
        }
    }
}

/// The content of a counter's node.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    /// The node is missing or empty.
    Nothing,
    Number(i64),
    /// The bytes are not of the counter's format. Only a repair changes them.
    Foreign(Arc<Foreign>),
}

/// Bytes that are not a counter, and the error to report for them.
#[derive(Debug)]
pub(crate) struct Foreign {
    data: Vec<u8>,
    /// The data decoded as a binary number, if it looks like text but has the length of one. Only callers that chose the format
    /// explicitly get this value instead of the error.
    binary: Option<i64>,
    error: Error,
}

impl Content {
    /// Returns the number in the node, or `default` if there is none.
    ///
    /// # Errors
    /// `BAD_DATA` if the node holds something other than a counter.
    pub(crate) fn value_or(&self, default: i64, is_explicit: bool) -> Result<i64> {
        match self {
            Content::Nothing => Ok(default),
            Content::Number(value) => Ok(*value),
            Content::Foreign(foreign) => {
                foreign.binary.filter(|_| is_explicit).ok_or_else(|| foreign.error.clone())
            }
        }
    }
}

impl Model for CounterFormat {
    type State = Content;
    type Change = Change;
    type Outcome = Applied;
    type Reply = CounterReply;

    const NOUN: &'static str = "counter";
    const TIMED: bool = false;

    fn absent(&self) -> Content {
        Content::Nothing
    }

    fn decode(&self, path: &str, data: &[u8]) -> Result<Content> {
        Ok(match CounterFormat::decode(*self, path, data) {
            Ok(value) => value.map_or(Content::Nothing, Content::Number),
            Err(error) => Content::Foreign(Arc::new(Foreign { data: data.to_vec(), binary: None, error })),
        })
    }

    fn decode_entry(&self, path: &str, entry: &Entry) -> Result<Content> {
        Ok(match Model::decode(self, path, &entry.data)? {
            Content::Number(value) if *self == CounterFormat::default() && holds_text(entry) => {
                let (data, error) = (entry.data.clone(), text_error(path, &entry.data));
                Content::Foreign(Arc::new(Foreign { data, binary: Some(value), error }))
            }
            content => content,
        })
    }

    fn encode(&self, content: &Content) -> Vec<u8> {
        match content {
            Content::Nothing => Vec::new(),
            Content::Number(value) => CounterFormat::encode(*self, *value),
            Content::Foreign(foreign) => foreign.data.clone(),
        }
    }

    fn is_foreign(content: &Content) -> bool {
        matches!(content, Content::Foreign(_))
    }

    fn queue_format(&self) -> Option<String> {
        Some(self.name().to_owned())
    }

    fn encode_change(change: &Change) -> Option<String> {
        posted::encode(change)
    }

    fn decode_change(&self, text: &str) -> Option<Change> {
        posted::decode(text).filter(|change| change.bounds.check(*self).is_ok())
    }

    fn apply(&self, content: &mut Content, change: &Change, _: LeaderTimeRange) -> Result<(Applied, bool)> {
        let default = change.bounds.default;
        let before = match (content.value_or(default, change.is_explicit), change.update) {
            (Err(_), Update::Repair(_)) => default,
            (Ok(value), Update::Repair(_)) => {
                return Ok((Applied { before: value, after: value, written: false }, false));
            }
            (Ok(before), Update::Clear) => {
                let written = !matches!(std::mem::replace(content, Content::Nothing), Content::Nothing);
                return Ok((Applied { before, after: default, written }, written));
            }
            (value, _) => value?,
        };
        let after = change.apply(*self, before)?;
        if let Some(after) = after {
            *content = Content::Number(after);
        }
        let applied = Applied { before, after: after.unwrap_or(before), written: after.is_some() };
        Ok((applied, applied.written))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Content::{Nothing, Number};
    use CounterFormat::{I32, I64};
    use Update::{Add, AddSaturating, CompareAndSet, Repair, Set};

    fn run(
        format: CounterFormat,
        value: &mut Content,
        update: Update,
        bounds: Bounds,
    ) -> Result<(i64, bool)> {
        let applied =
            format.apply(value, &Change { update, bounds, is_explicit: false }, LeaderTimeRange::UNKNOWN)?.0;
        Ok((applied.after, applied.written))
    }

    fn bytes(content: &Content) -> Vec<u8> {
        Model::encode(&I64, content)
    }

    #[test]
    fn each_change_applies_to_the_result_of_the_one_before() {
        let mut value = Nothing;
        let mut change = |update| {
            let bounds = Bounds { default: 10, ..Bounds::default() };
            run(I64, &mut value, update, bounds).map_err(|error| error.code())
        };
        assert_eq!(change(CompareAndSet { expected: 0, new: 1 }), Ok((10, false)));
        assert_eq!(change(Add(5)), Ok((15, true)));
        assert_eq!(change(Add(i64::MAX)), Err(ErrorCode::Overflow));
        assert_eq!(change(CompareAndSet { expected: 9, new: 1 }), Ok((15, false)));
        assert_eq!(change(CompareAndSet { expected: 15, new: 20 }), Ok((20, true)));
        assert_eq!(change(Add(-1)), Ok((19, true)));
        assert_eq!(change(Set(3)), Ok((3, true)));
        assert_eq!(bytes(&value), bytes(&Number(3)));
    }

    #[test]
    fn a_change_without_effect_does_not_create_a_missing_node() {
        let mut value = Nothing;
        let mismatch = CompareAndSet { expected: 1, new: 2 };
        assert_eq!(run(I64, &mut value, mismatch, Bounds::default()).unwrap(), (0, false));
        assert_eq!(bytes(&value), bytes(&Nothing));
    }

    #[test]
    fn only_a_repair_changes_foreign_bytes_and_it_changes_nothing_else() {
        let foreign = Model::decode(&I64, "/c", b"abc").unwrap();
        assert_eq!(Model::encode(&I64, &foreign), b"abc");
        let bounds = Bounds { default: 7, min: 0, ..Bounds::default() };
        for update in [Add(1), AddSaturating(1), Set(1), CompareAndSet { expected: 7, new: 1 }] {
            let mut content = foreign.clone();
            assert_eq!(run(I64, &mut content, update, bounds).unwrap_err().code(), ErrorCode::BadData);
            assert_eq!(bytes(&content), bytes(&foreign));
        }
        let mut content = foreign.clone();
        assert_eq!(run(I64, &mut content, Repair(-1), bounds).unwrap_err().code(), ErrorCode::Overflow);
        assert_eq!(run(I64, &mut content, Repair(5), bounds).unwrap(), (5, true));
        assert_eq!(run(I64, &mut content, Repair(6), bounds).unwrap(), (5, false));
        assert_eq!(bytes(&content), bytes(&Number(5)));
        let mut missing = Nothing;
        assert_eq!(run(I64, &mut missing, Repair(6), bounds).unwrap(), (7, false));
        assert_eq!(bytes(&missing), bytes(&Nothing));
    }

    #[test]
    fn a_saturating_add_ends_at_the_nearest_limit() {
        let bounds = Bounds { default: 0, min: -10, max: 100 };
        let wide = Bounds::default();
        for (format, before, n, bounds, after) in [
            (I64, 90, 5, bounds, 95),
            (I64, 90, 11, bounds, 100),
            (I64, 90, i64::MAX, bounds, 100),
            (I64, 0, i64::MIN, bounds, -10),
            (I64, 300, -100, bounds, 200),
            (I64, 300, 1, bounds, 300),
            (I64, -50, -1, bounds, -50),
            (I64, -50, 999, bounds, 100),
            (I64, 300, -250, bounds, 50),
            (I64, i64::MAX, i64::MAX, Bounds::default(), i64::MAX),
            (I64, i64::MIN, -1, Bounds::default(), i64::MIN),
            (I32, 0, i64::MAX, wide, i32::MAX.into()),
            (I32, 0, i64::MIN, wide, i32::MIN.into()),
        ] {
            let mut value = Number(before);
            assert_eq!(run(format, &mut value, AddSaturating(n), bounds).unwrap(), (after, true));
            assert_eq!(bytes(&value), bytes(&Number(after)));
        }
    }

    #[test]
    fn a_result_outside_the_limits_fails_and_the_message_names_the_limit() {
        let bounds = Bounds { default: 0, min: -10, max: 100 };
        let unbounded = Bounds::default();
        let cases = [
            (I64, 99, Add(2), bounds, "adding 2 to 99 gives 101, which is greater than max 100"),
            (I64, -9, Add(-2), bounds, "adding -2 to -9 gives -11, which is less than min -10"),
            (I64, 0, Set(101), bounds, "the new value 101 is greater than max 100"),
            (
                I64,
                0,
                CompareAndSet { expected: 0, new: -11 },
                bounds,
                "the new value -11 is less than min -10",
            ),
            (I64, 300, Add(1), bounds, "adding 1 to 300 gives 301, which is greater than max 100"),
            (
                I32,
                2_147_483_647,
                Add(1),
                unbounded,
                "2147483648, which is outside the range of the format i32",
            ),
            (I32, 0, Set(-2_147_483_649), unbounded, "is outside the range of the format i32"),
            (
                I64,
                i64::MIN,
                Add(-1),
                unbounded,
                "-9223372036854775809, which is outside the range of the format i64",
            ),
        ];
        for (format, before, update, bounds, message) in cases {
            let mut value = Number(before);
            let error = run(format, &mut value, update, bounds).unwrap_err();
            assert_eq!((error.code(), bytes(&value)), (ErrorCode::Overflow, bytes(&Number(before))));
            assert!(error.message().contains(message), "{error}, not {message}");
        }
        assert_eq!(run(I64, &mut Number(300), Add(-100), bounds).unwrap(), (200, true));
    }

    #[test]
    fn inconsistent_bounds_are_refused() {
        let check = |format, default, min, max| {
            Bounds { default, min, max }.check(format).map_err(|error| error.message().to_owned())
        };
        assert_eq!(check(I64, 5, 5, 5), Ok(()));
        assert_eq!(check(I32, 0, i64::MIN, i64::MAX), Ok(()), "bounds may be wider than the format");
        for (refused, message) in [
            (check(I64, 0, 5, 4), "min \"5\": is greater than max 4"),
            (check(I64, 0, 1, i64::MAX), "default \"0\": is less than min 1"),
            (check(I64, 9, i64::MIN, 8), "default \"9\": is greater than max 8"),
            (
                check(I32, 1 << 31, i64::MIN, i64::MAX),
                "default \"2147483648\": is outside the range of the format i32",
            ),
        ] {
            assert_eq!(refused, Err(message.to_owned()));
        }
    }
}

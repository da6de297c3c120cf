//! The property test for parsing a counter's data; see `parsers/`.

use super::change::{Bounds, Change, Update};
use super::format::{CounterFormat, likely_value};
use crate::error::Result;
use crate::ledger::property;

pub(crate) fn samples() -> Vec<Vec<u8>> {
    vec![
        7_i64.to_be_bytes().into(),
        i32::MAX.to_be_bytes().into(),
        " -42\n".into(),
        i64::MAX.to_string().into(),
    ]
}

pub(crate) fn check(data: &[u8]) -> Result<()> {
    let updates = [Update::Add(1), Update::AddSaturating(i64::MIN), Update::Add(-1), Update::Repair(7)];
    let changes = updates.map(|update| Change { is_explicit: true, update, bounds: Bounds::default() });
    let values: [Result<_>; 3] =
        [CounterFormat::I64, CounterFormat::I32, CounterFormat::Text].map(|format| {
            property::check(&format, data, &changes)?;
            let value = format.decode("/a", data)?;
            assert_eq!(
                value.map(|value| format.decode("/a", &format.encode(value)).ok().flatten()),
                value.map(Some)
            );
            Ok(value)
        });
    assert!(
        likely_value(data).is_none_or(|likely| values.iter().flatten().any(|value| *value == Some(likely)))
    );
    let [first, second, third] = values;
    first.or(second).or(third).map(drop)
}

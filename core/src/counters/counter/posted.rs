//! A counter's change as text, for the name of a request (`ledger/queue.rs`).
//!
//! The text is `KIND:NUMBER:EXPECTED:DEFAULT:MIN:MAX`. A field that has its usual value is empty, and colons at the end are left out.

use super::change::{Bounds, Change, Update};

/// The values that empty fields stand for.
const USUAL: [i64; 5] = [0, 0, 0, i64::MIN, i64::MAX];

/// Returns `None` for a repair, since nobody serves requests while the node needs one.
pub(super) fn encode(change: &Change) -> Option<String> {
    let (kind, number, expected) = match change.update {
        Update::Add(delta) => ('a', delta, 0),
        Update::AddSaturating(delta) => ('t', delta, 0),
        Update::Set(value) => ('s', value, 0),
        Update::CompareAndSet { expected, new } => ('c', new, expected),
        Update::Clear => ('x', 0, 0),
        Update::Repair(_) => return None,
    };
    let Bounds { default, min, max } = change.bounds;
    let mut text = String::from(kind);
    for (field, usual) in [number, expected, default, min, max].into_iter().zip(USUAL) {
        text.push(':');
        if field != usual {
            text.push_str(&field.to_string());
        }
    }
    text.truncate(text.trim_end_matches(':').len());
    Some(text)
}

pub(super) fn decode(text: &str) -> Option<Change> {
    let mut fields = text.split(':');
    let (kind, mut numbers) = (fields.next()?, USUAL);
    for (number, field) in numbers.iter_mut().zip(fields.by_ref()).filter(|(_, field)| !field.is_empty()) {
        *number = field.parse().ok()?;
    }
    let [number, expected, default, min, max] = numbers;
    let update = match kind {
        "a" => Update::Add(number),
        "t" => Update::AddSaturating(number),
        "s" => Update::Set(number),
        "c" => Update::CompareAndSet { expected, new: number },
        "x" => Update::Clear,
        _ => return None,
    };
    let change = Change { update, bounds: Bounds { default, min, max }, is_explicit: false };
    fields.next().is_none().then_some(change)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_change_keeps_its_text_and_its_meaning() {
        let (none, all) = (Bounds::default(), Bounds { default: 2, min: -3, max: 0 });
        for (update, bounds, text) in [
            (Update::Add(1), none, "a:1"),
            (Update::Add(0), none, "a"),
            (Update::Add(-1), Bounds { min: 0, ..none }, "a:-1:::0"),
            (Update::AddSaturating(i64::MIN), none, "t:-9223372036854775808"),
            (Update::Set(7), all, "s:7::2:-3:0"),
            (Update::CompareAndSet { expected: 4, new: 5 }, none, "c:5:4"),
            (Update::Clear, none, "x"),
        ] {
            let change = Change { update, bounds, is_explicit: false };
            assert_eq!(encode(&change).as_deref(), Some(text));
            assert_eq!(format!("{:?}", decode(text)), format!("{:?}", Some(change)));
        }
    }

    #[test]
    fn other_text_is_no_change() {
        for text in ["", "b:1", "a:x", "a:1.5", "a:9223372036854775808", "a:1:0:0:0:9:9"] {
            assert!(decode(text).is_none(), "{text}");
        }
    }
}

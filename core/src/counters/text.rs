//! Distinguishes a binary number from text that a person or another library has written.

use crate::session::Entry;

/// Returns whether a node holds text, although it may be as long as a binary number.
///
/// About one in a thousand 64-bit numbers reads as text, all of them beyond 2^60. The dedupe records of zkcoord's counters leave a trace
/// in the node, so a node that has had children is text only if it reads as a decimal number.
pub(super) fn holds_text(entry: &Entry) -> bool {
    let is_decimal = |text: &str| text.trim().parse::<f64>().is_ok();
    let children = &entry.children;
    // Don't count a single child that is newer than the data, because a repair creates its record before it writes.
    let newer = u32::from(children.count == 1 && children.changed_last);
    as_text(&entry.data).is_some_and(|text| is_decimal(text) || children.created() == newer)
}

/// Returns the bytes as one line of printable text, if they are one.
pub(super) fn as_text(data: &[u8]) -> Option<&str> {
    let text = str::from_utf8(data.trim_ascii_end()).ok()?;
    (!text.is_empty() && !text.contains(char::is_control)).then_some(text)
}

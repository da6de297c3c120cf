//! Distinguishes a binary number from text that a person or another library has written.

use crate::session::Entry;

/// Returns whether a node holds text rather than a binary number of the same length.
///
/// About one in a thousand 64-bit numbers is also printable text, and all of these are beyond 2^60. To tell them apart, this uses
/// the fact that zkcoord's counters create dedupe records as children. A node that has ever had children counts as text only if
/// its data is a decimal number.
pub(super) fn holds_text(entry: &Entry) -> bool {
    let is_decimal = |text: &str| text.trim().parse::<f64>().is_ok();
    let children = &entry.children;
    // Ignore a single child that is newer than the data. `repair` creates its dedupe record before it overwrites the text, so
    // that child does not prove that zkcoord wrote the data.
    let newer = u32::from(children.count == 1 && children.changed_last);
    as_text(&entry.data).is_some_and(|text| is_decimal(text) || children.created() == newer)
}

/// Returns the bytes as one line of printable text, if they are one.
pub(super) fn as_text(data: &[u8]) -> Option<&str> {
    let text = str::from_utf8(data.trim_ascii_end()).ok()?;
    (!text.is_empty() && !text.contains(char::is_control)).then_some(text)
}

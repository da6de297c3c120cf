//! The name and the bytes of a dedupe record.
//!
//! A record begins with the number of its client's write (8 bytes) and the seconds for which others must keep it (4). Format 1 ends
//! there. Format 2 belongs to a queue (`queue.rs`): its number is 0, and the byte 2 follows. Once the request is served, the leader's
//! time (16) and the node's bytes before the request follow too.

use uuid::Uuid;

use crate::session::{Entry, LeaderTimeRange};

/// The prefix of a record's name. The UUID of the client and a number follow.
pub(super) const PREFIX: &str = "_zkcoord-";

/// The name of a child that marks a node as a striped counter, even after all its stripes have been merged. It is named like a
/// dedupe record, so that deleting the node as a plain counter removes it too. It has no data, so cleanups never treat it as
/// expired.
pub(crate) const STRIPED_MARKER: &str = "_zkcoord-00000000000000000000000000000001-0";

const HEADER_BYTES: usize = 12;
const QUEUE_FORMAT: u8 = 2;

/// Returns whether a node of this name is a dedupe record.
pub(crate) fn is_record(name: &str) -> bool {
    name.strip_prefix(PREFIX).is_some_and(is_record_id)
}

/// Returns whether this can follow the [`PREFIX`] in the name of a record.
pub(super) fn is_record_id(id: &str) -> bool {
    let parts = id.split_once('-');
    parts.is_some_and(|(client, number)| Uuid::try_parse(client).is_ok() && number.parse::<u64>().is_ok())
}

/// Encodes a record that holds the `number` of a write.
pub(super) fn encode_write_number(number: u64, keep_seconds: u32) -> [u8; HEADER_BYTES] {
    let mut content = [0; HEADER_BYTES];
    content[..8].copy_from_slice(&number.to_be_bytes());
    content[8..].copy_from_slice(&keep_seconds.to_be_bytes());
    content
}

/// Decodes the sequence number of the last write from a record's data.
pub(super) fn decode_write_number(content: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(*content.first_chunk()?))
}

/// Encodes the record of a client whose request waits in a queue.
pub(super) fn encode_posted(keep_seconds: u32) -> Vec<u8> {
    [&encode_write_number(0, keep_seconds)[..], &[QUEUE_FORMAT]].concat()
}

/// Encodes the record of a client whose request was applied to a node with the bytes `before`, at the time `now`.
pub(super) fn encode_result(keep_seconds: u32, now: LeaderTimeRange, before: &[u8]) -> Vec<u8> {
    [&encode_posted(keep_seconds)[..], &now.earliest.to_be_bytes(), &now.latest.to_be_bytes(), before]
        .concat()
}

/// Reverses [`encode_result`]. Returns `None` if the record holds no result.
pub(super) fn decode_result(content: &[u8]) -> Option<(LeaderTimeRange, &[u8])> {
    let (earliest, rest) = content.get(HEADER_BYTES..)?.strip_prefix(&[QUEUE_FORMAT])?.split_first_chunk()?;
    let (latest, before) = rest.split_first_chunk()?;
    let now =
        LeaderTimeRange { earliest: i64::from_be_bytes(*earliest), latest: i64::from_be_bytes(*latest) };
    Some((now, before))
}

/// Returns whether a record's client waits for a result, or may not have read it yet.
pub(super) fn has_posted(content: &[u8]) -> bool {
    content.get(HEADER_BYTES) == Some(&QUEUE_FORMAT)
}

/// Returns the time after which a node may be deleted if it is a record, in microseconds since 1970 by the leader's clock.
///
/// Returns `None` for other formats: records of 8 bytes are ephemeral, and unknown longer ones belong to a newer zkcoord. Also
/// returns `None` at version -1, which would make the delete unconditional.
pub(crate) fn record_expiry(name: &str, record: &Entry) -> Option<i64> {
    let keep_seconds = u32::from_be_bytes(record.data.get(8..HEADER_BYTES)?.try_into().ok()?);
    let expiry = record.mtime.saturating_add(i64::from(keep_seconds) * 1000).saturating_mul(1000);
    let is_known = record.data.len() == HEADER_BYTES || has_posted(&record.data);
    (is_known && is_record(name) && record.owner == 0 && record.version != -1).then_some(expiry)
}

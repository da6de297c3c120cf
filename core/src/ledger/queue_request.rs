//! The names of a queue and of its requests.
//!
//! A request is named `RECORD_VERSION_KEEP_CHANGES_NUMBER`. `RECORD` is the name of its client's record without the prefix, `VERSION`
//! and `KEEP` are that record's version and retention in seconds, and the server appends `NUMBER`. Commas separate the changes, and
//! `*N` follows one that is made `N` times in a row.

use std::fmt::Write as _;

use super::Model;
use super::record_format::is_record_id;

/// The prefix of a queue's name, with the version of this format.
const QUEUE_PREFIX: &str = "_zkcoord-queue1-";

/// The most changes in a request. A client with more is fast enough without a queue.
const MAX_CHANGES: usize = 1000;

/// The most bytes that a request's changes may take, because every client in the queue lists them.
const MAX_CHANGES_BYTES: usize = 200;

/// Returns whether a node of this name is a queue.
pub(crate) fn is_queue(name: &str) -> bool {
    name.starts_with(QUEUE_PREFIX)
}

/// Returns the name of the queue for a node with this format and this version of its ACL.
pub(super) fn queue_name(format: &str, acl_version: i32) -> String {
    format!("{QUEUE_PREFIX}{format}-{acl_version}")
}

/// Encodes changes for the name of a request. Returns `None` if they do not fit into one.
pub(super) fn encode_changes<'a, M: Model>(
    changes: impl ExactSizeIterator<Item = &'a M::Change>,
) -> Option<String> {
    if changes.len() > MAX_CHANGES {
        return None;
    }
    let changes: Vec<_> = changes.map(M::encode_change).collect::<Option<_>>()?;
    let mut text = String::new();
    for run in changes.chunk_by(String::eq) {
        text.extend([if text.is_empty() { "" } else { "," }, &run[0]]);
        if run.len() > 1 {
            write!(text, "*{}", run.len()).ok()?;
        }
    }
    (text.len() <= MAX_CHANGES_BYTES).then_some(text)
}

/// A request in a queue.
#[derive(Debug)]
pub(super) struct Request<M: Model> {
    pub(super) name: String,
    /// The version of the record on which the result is conditional.
    pub(super) version: i32,
    pub(super) keep_seconds: u32,
    /// Each change, with the number of times that it is made.
    pub(super) changes: Vec<(M::Change, usize)>,
    number: i64,
}

impl<M: Model> Request<M> {
    /// Returns the name of a request without its number.
    pub(super) fn prefix(record_id: &str, version: i32, keep_seconds: u32, changes: &str) -> String {
        format!("{record_id}_{version}_{keep_seconds}_{changes}_")
    }

    /// Returns the requests among the children of a queue, oldest first. Leaves out all other children.
    pub(super) fn parse_all(model: &M, names: Vec<String>) -> Vec<Request<M>> {
        let mut requests: Vec<_> = names.into_iter().filter_map(|name| Request::parse(model, name)).collect();
        // Numbers repeat once they have overflowed. All clients must still agree on the oldest request.
        requests.sort_unstable_by(|a, b| (a.number, &a.name).cmp(&(b.number, &b.name)));
        requests
    }

    fn parse(model: &M, name: String) -> Option<Request<M>> {
        let [record_id, version, keep_seconds, changes, number] =
            name.split('_').collect::<Vec<_>>().try_into().ok()?;
        let parse_run = |run: &str| {
            let (change, times) = run.split_once('*').unwrap_or((run, "1"));
            Some((model.decode_change(change)?, usize::from(times.parse::<u16>().ok()?)))
        };
        let changes: Vec<_> = changes.split(',').map(parse_run).collect::<Option<_>>()?;
        let (version, keep_seconds, number) =
            (version.parse().ok()?, keep_seconds.parse().ok()?, number.parse().ok()?);
        // Refuse version -1, which ZooKeeper takes as "any version".
        let is_valid = is_record_id(record_id)
            && version != -1
            && changes.iter().map(|(_, times)| times).sum::<usize>() <= MAX_CHANGES;
        is_valid.then_some(Request { name, version, keep_seconds, changes, number })
    }

    pub(super) fn record_id(&self) -> &str {
        self.name.split_once('_').map_or("", |(record_id, _)| record_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CounterFormat;

    fn encoded(changes: impl IntoIterator<Item = String>) -> Option<String> {
        let decode = |text: String| CounterFormat::I64.decode_change(&text).unwrap();
        encode_changes::<CounterFormat>(changes.into_iter().map(decode).collect::<Vec<_>>().iter())
    }

    #[test]
    fn a_batch_is_posted_only_if_it_fits_into_a_name() {
        let repeated = |times| encoded(std::iter::repeat_n("a:1".to_owned(), times));
        assert_eq!([repeated(MAX_CHANGES), repeated(MAX_CHANGES + 1)], [Some("a:1*1000".to_owned()), None]);
        assert_eq!(encoded(["a:1", "a:1", "s:5", "a:1"].map(String::from)).unwrap(), "a:1*2,s:5,a:1");
        assert_eq!(encoded((0..100).map(|delta| format!("a:{delta}"))), None);
    }

    #[test]
    fn requests_have_one_order_even_after_their_numbers_have_overflowed() {
        let name = |client: u8, number| format!("{client:032}-0_1_3600_a:1_{number}");
        let names =
            [name(3, "-2147483648"), name(2, "0000000009"), name(0, "2147483647"), name(1, "2147483647")];
        let requests = Request::parse_all(&CounterFormat::I64, names.iter().rev().cloned().collect());
        assert_eq!(requests.into_iter().map(|request| request.name).collect::<Vec<_>>(), names);
    }
}

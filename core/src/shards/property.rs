//! The property test for parsing a plan; see `parsers/`.

use std::collections::BTreeSet;

use super::plan::Plan;
use crate::error::Result;

pub(crate) fn samples() -> Vec<Vec<u8>> {
    ["zkcoord shards 1\n5\n5-a 0 1 4\n5-b 2 3", "zkcoord shards 1\n1\n1-a 0\n1-b"].map(Vec::from).into()
}

pub(crate) fn check(data: &[u8]) -> Result<()> {
    let Some(plan) = Plan::decode("/a", data)? else { return Ok(()) };
    assert_eq!(Plan::decode("/a", &plan.encode()).expect("read again").as_ref(), Some(&plan));
    let next = plan.next(&plan.workers.keys().skip(1).cloned().chain(["new".to_owned()]).collect());
    assert_eq!(next.workers.values().map(BTreeSet::len).sum::<usize>(), plan.count as usize);
    Ok(())
}

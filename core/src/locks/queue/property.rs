//! The property test for the names in a lock's directory; see `parsers/`. The input has one name per line. For any input, two
//! contenders that exclude each other must never both be first.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::blocker::identity;
use super::inspect::Summary;
use super::node_name::{ContenderName, Kind, Scheme, downgraded_name, prefix};
use super::order::Order;
use super::position::Position;
use crate::error::{Error, ErrorCode, Result};

pub(crate) fn samples() -> Vec<Vec<u8>> {
    [
        "_c_6b2ff3c8-0a5b-814c-9d39-0b1f0d1e2a3b-lock-0000000007",
        "_c_0123456789ab82ef0123456789abcdef__lock__0000000009\na__rlock__0000000009\nx-1-0000000010",
        "a-__READ__0000000001\nb-__READ__0000000002\nc-__WRIT__0000000002\nd-lease-0000000004",
        "a-lock-2147483646\nb-lock--2147483648",
    ]
    .map(Vec::from)
    .into()
}

pub(crate) fn check(input: &[u8]) -> Result<()> {
    assert!(identity(input).is_none_or(|shown| shown.len() < 2000 && !shown.contains(char::is_control)));
    let names: BTreeSet<_> = String::from_utf8_lossy(input).lines().map(str::to_owned).collect();
    let names = Vec::from_iter(names);
    let contenders: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
    for contender in &contenders {
        for scheme in [Scheme::Curator, Scheme::Kazoo] {
            let name =
                format!("{}{:010}", prefix(Uuid::nil(), scheme, contender.purpose()), contender.sequence);
            assert_eq!(ContenderName::parse(&name).map(|again| again.sequence), Some(contender.sequence));
        }
        if let Some((prefix, number)) =
            downgraded_name(Uuid::nil(), contender.name).filter(|_| contender.sequence >= 0)
        {
            assert!(
                ContenderName::parse(&(prefix + number))
                    .is_some_and(|read| read.shares_position_with(contender))
            );
        }
    }
    let order = Order::new(&names);
    let is_first =
        |it: &&ContenderName<'_>| matches!(order.position(&names, it.name, it.kind()), Position::First);
    let first: Vec<_> = contenders.iter().filter(is_first).collect();
    assert!(first.len() < 2 || first.iter().all(|contender| contender.kind() == Kind::Read), "{first:?}");
    assert!(first.iter().all(|contender| order.is_holder(&names, contender.name)));
    let summary = Summary::of(&names).ok_or_else(|| Error::new(ErrorCode::BadData, "no queue"))?;
    assert!(summary.holders + summary.waiters <= contenders.len());
    Ok(())
}

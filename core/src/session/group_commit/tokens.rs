//! The fencing tokens of nodes that are created in a `multi`.
//!
//! The token is the node's `czxid`, which servers before 3.7.2 and 3.8.2 do not report in a `multi` (ZOOKEEPER-4026). So:
//!
//! 1. The `multi` also writes to a node that it deletes: a probe (`write.rs`), or the node of the last holder (`succession.rs`). The
//!    `mzxid` of this *witness* is the number of the transaction, and so the `czxid` of all nodes that it creates.
//! 2. Once a create has reported the same number as its witness, the later ones of that link go without. The next link asks again,
//!    because it may lead to an older server, or to a follower of an older leader.

use std::sync::atomic::{AtomicBool, Ordering};

/// Knows whether the server of a link reports the tokens by itself.
#[derive(Debug, Default)]
pub(super) struct Tokens {
    are_reported: AtomicBool,
}

impl Tokens {
    /// Returns whether a `multi` that creates the node of a contender needs a witness.
    pub(super) fn need_witness(&self) -> bool {
        !self.are_reported.load(Ordering::Relaxed)
    }

    /// Returns the token of a node, of which its create has `reported` a `czxid`. Returns `None` if that is invalid and there was no
    /// witness.
    pub(super) fn of(&self, reported: i64, witnessed: Option<i64>) -> Option<i64> {
        let is_valid = reported > 0 && witnessed.is_none_or(|witnessed| witnessed == reported);
        self.are_reported.store(is_valid, Ordering::Relaxed);
        witnessed.or(is_valid.then_some(reported))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_witness_is_needed_until_a_create_has_agreed_with_one() {
        let tokens = Tokens::default();
        let after = |reported, witnessed| (tokens.of(reported, witnessed), tokens.need_witness());
        assert!(tokens.need_witness());
        assert_eq!(after(-1, Some(7)), (Some(7), true));
        assert_eq!(after(3, Some(8)), (Some(8), true));
        assert_eq!(after(9, Some(9)), (Some(9), false));
        assert_eq!(after(10, None), (Some(10), false));
        assert_eq!(after(-1, None), (None, true));
    }
}

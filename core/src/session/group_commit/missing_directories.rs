//! Finds and creates the missing directories of the nodes that a [group commit](super) creates.
//!
//! A `multi` fails as a whole at the first create whose directory is missing, and tells nothing of the creates behind it. So
//! new names, like those of a lock for each order, would cost a round trip each. Instead:
//!
//! 1. One multi-read behind the refused `multi` tells which directories, and which nodes above them, are missing. It is at
//!    least as new as the refusal, because a server answers in order.
//! 2. The creates whose directories exist go out again. The others go out behind them, each group together with the missing
//!    directories, as containers like those of `parents.rs`. A directory that several groups need is created by the first:
//!    the others go out behind it, and the server answers in order.
//! 3. If another client has created one of the directories meanwhile, or a server has deleted one, nothing of that group was
//!    applied. It starts again at step 1, a few times.
//! 4. A create whose directory cannot be created in this way is answered with [`Refusal::NoNode`]. Its caller creates the
//!    directory by itself, and learns the reason if the server refuses.
//!
//! A single create skips step 1, because its refusal is unambiguous. It is sent again together with the directories of its
//! recipe, and then with one level more after `NoNode`, or one fewer after `NodeExists`.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use super::batched_link::BatchedLink;
use super::write::{FollowUp, Group, Member, chain_to, groups};
use crate::path::directory_of;
use crate::session::link::parents::make_chroot;
use crate::session::protocol::limits::MAX_BYTES;
use crate::session::protocol::{Fault, Refusal};

/// The number of times that the directory of one create is looked for.
const MAX_LOOKUPS: u8 = 4;

/// The number of times that a single create is sent again before its directories are looked up.
const MAX_GUESSES: u8 = 3;

/// One create's search for its missing directories. Levels are counted upwards from the new node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Search {
    /// How many levels belong to the recipe. They are usually all missing or all present.
    own: u8,
    /// The levels that are assumed to be missing.
    pub(super) guess: u8,
    guesses: u8,
    pub(super) lookups: u8,
}

impl Search {
    pub(crate) fn new(own_levels: u8) -> Search {
        Search { own: own_levels, guess: 0, guesses: 0, lookups: 0 }
    }

    /// Makes the next create assume that the recipe's directories are missing, because the caller has just seen that.
    pub(crate) fn expect_missing(&mut self) {
        self.guess = self.own;
    }

    /// Returns the search for the next create, and resets this one, so that a guess is used only once.
    pub(crate) fn take(&mut self) -> Search {
        std::mem::replace(self, Search::new(self.own))
    }

    /// Corrects the guess after a refusal. Returns whether to try it.
    fn guess_again(&mut self, refusal: &Refusal) -> bool {
        if self.lookups > 0 || self.guesses == MAX_GUESSES {
            return false;
        }
        self.guesses += 1;
        self.guess = match refusal {
            Refusal::NoNode => self.own.max(self.guess + 1),
            Refusal::NodeExists => self.guess.saturating_sub(1),
            _ => return false,
        };
        true
    }
}

/// Returns the next step for a single create that was refused because of its directories.
pub(super) fn guess_again(mut create: Member, refusal: &Refusal) -> FollowUp {
    if let Member::Create { search, .. } = &mut create
        && search.guess_again(refusal)
    {
        let missing = create.guessed().map(str::to_owned).collect();
        return FollowUp { parent_missing: vec![create], missing, ..FollowUp::default() };
    }
    FollowUp { parent_unknown: vec![create], ..FollowUp::default() }
}

/// Looks up which directories of these refused creates are missing, and regroups the creates (steps 1 and 2).
pub(super) async fn find_missing(link: Arc<BatchedLink>, parent_unknown: Vec<Member>) -> FollowUp {
    let parent_unknown: Vec<_> = parent_unknown.into_iter().filter_map(Member::count_lookup).collect();
    let paths: BTreeSet<_> = parent_unknown.iter().filter_map(Member::directory).flat_map(chain_to).collect();
    let missing = match link.missing(&Vec::from_iter(paths)).await {
        Ok(missing) => missing,
        Err(fault) => {
            parent_unknown.into_iter().for_each(|member| member.fail(fault.clone()));
            return FollowUp::default();
        }
    };
    let is_missing = |member: &Member| member.directory().is_some_and(|path| missing.contains(path));
    let (parent_missing, with) = parent_unknown.into_iter().partition(is_missing);
    FollowUp { groups: groups(with, HashSet::new()), parent_missing, missing, ..FollowUp::default() }
}

/// Returns what remains of a group whose container at `index` was refused (steps 3 and 4).
pub(super) async fn without_container(
    link: &BatchedLink,
    group: Group,
    index: usize,
    refusal: &Refusal,
) -> FollowUp {
    let parent = directory_of(&group.containers[index]);
    let parent_unknown = match refusal {
        Refusal::NodeExists => group.members,
        Refusal::NoNode => {
            if parent.is_empty() {
                // Ignore a failure. The callers create their directories themselves then, and report the reason.
                let _created = make_chroot(link).await;
            }
            group.members
        }
        // Fail all creates below the same parent, which would be refused in the same way. Retry the rest.
        _ => {
            let is_below = |member: &Member| {
                let rest = member.directory().and_then(|path| path.strip_prefix(parent));
                rest.is_some_and(|rest| rest.starts_with('/'))
            };
            let (below, others): (Vec<_>, _) = group.members.into_iter().partition(is_below);
            below.into_iter().for_each(|member| member.fail(Fault::Refused(Refusal::NoNode)));
            others
        }
    };
    FollowUp { parent_unknown, ..FollowUp::default() }
}

/// Regroups a refused group whose directories were only guessed to be missing. No member fails, because the guess may be the
/// cause.
pub(super) fn without_guesses(mut group: Group, index: Option<usize>, refusal: &Refusal) -> FollowUp {
    if group.members.len() == 1 {
        return guess_again(group.members.remove(0), refusal);
    }
    let refused = index.and_then(|index| group.containers.get(index));
    let existing = refused.filter(|_| *refusal == Refusal::NodeExists).map(String::as_str);
    let needs_lookup = |member: &Member| member.guessed().next().is_some_and(|path| Some(path) != existing);
    let (parent_unknown, others) = group.members.into_iter().partition(needs_lookup);
    FollowUp { groups: vec![Group::of(others)], parent_unknown, ..FollowUp::default() }
}

impl Member {
    /// Counts another lookup of the create's directory. Returns `None` if the create is dropped instead: nobody waits for it, it
    /// has had too many lookups, or its directories would not fit in a request.
    fn count_lookup(mut self) -> Option<Member> {
        if self.is_unwanted() {
            return None;
        }
        let levels = self.directory().map_or(0, |path| path.len() * path.matches('/').count());
        if let Member::Create { search: Search { lookups, .. }, .. } = &mut self {
            *lookups += 1;
            if *lookups > MAX_LOOKUPS || levels > MAX_BYTES / 4 {
                self.fail(Fault::Refused(Refusal::NoNode));
                return None;
            }
        }
        Some(self)
    }
}

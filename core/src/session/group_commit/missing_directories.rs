//! Finds and creates the missing directories of the nodes that a [group commit](super) creates.
//!
//! A `multi` fails as a whole at the first create whose directory is missing, and says nothing about the later creates. A
//! program that locks many new paths, such as one for each order, would therefore pay a round trip for each path. Instead:
//!
//! 1. After the `multi` is refused, one multi-read finds out which directories and ancestors are missing. Its result is at
//!    least as recent as the refusal, because a server answers in order.
//! 2. The creates whose directories exist are sent again. The remaining creates follow in groups, each of which also creates
//!    its missing directories as containers (like `parents.rs`). If several groups need the same directory, only the first
//!    creates it. That is enough, because the server applies the groups in order.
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
use super::write::{FollowUp, GroupedWrite, WriteGroup, ancestors_and_self, groups};
use crate::path::directory_of;
use crate::session::link::parents::make_chroot;
use crate::session::protocol::limits::MAX_BYTES;
use crate::session::protocol::{Fault, Refusal};

/// The number of times that the directory of one create is looked for.
const MAX_LOOKUPS: u8 = 4;

/// The number of times that a single create is sent again before its directories are looked up.
const MAX_GUESSES: u8 = 3;

/// Tracks the search for the missing ancestors of one node to be created. Level 1 is the node's parent, level 2 its
/// grandparent, and so on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Search {
    /// The number of ancestors that belong to the recipe itself. They are usually all missing or all present.
    recipe_levels: u8,
    /// The number of ancestors that are assumed to be missing, and are therefore created together with the node.
    pub(super) guess: u8,
    guesses: u8,
    pub(super) lookups: u8,
}

impl Search {
    pub(crate) fn new(own_levels: u8) -> Search {
        Search { recipe_levels: own_levels, guess: 0, guesses: 0, lookups: 0 }
    }

    /// Makes the next create assume that the recipe's directories are missing, because the caller has just seen that.
    pub(crate) fn expect_missing(&mut self) {
        self.guess = self.recipe_levels;
    }

    /// Returns the search for the next create, and resets this one, so that a guess is used only once.
    pub(crate) fn take(&mut self) -> Search {
        std::mem::replace(self, Search::new(self.recipe_levels))
    }

    /// Adjusts the number of ancestors that are assumed to be missing after a refusal. Returns whether to retry with the new guess.
    fn guess_again(&mut self, refusal: &Refusal) -> bool {
        if self.lookups > 0 || self.guesses == MAX_GUESSES {
            return false;
        }
        self.guesses += 1;
        self.guess = match refusal {
            Refusal::NoNode => self.recipe_levels.max(self.guess + 1),
            Refusal::NodeExists => self.guess.saturating_sub(1),
            _ => return false,
        };
        true
    }
}

/// Returns the next step for a single create that was refused because of its directories.
pub(super) fn guess_again(mut create: GroupedWrite, refusal: &Refusal) -> FollowUp {
    if let GroupedWrite::Create { search, .. } = &mut create
        && search.guess_again(refusal)
    {
        let missing = create.guessed_directories().map(str::to_owned).collect();
        return FollowUp { parent_missing: vec![create], missing, ..FollowUp::default() };
    }
    FollowUp { parent_unknown: vec![create], ..FollowUp::default() }
}

/// Looks up which directories of these refused creates are missing, and regroups the creates (steps 1 and 2).
pub(super) async fn find_missing(link: Arc<BatchedLink>, parent_unknown: Vec<GroupedWrite>) -> FollowUp {
    let parent_unknown: Vec<_> = parent_unknown.into_iter().filter_map(GroupedWrite::count_lookup).collect();
    let paths: BTreeSet<_> =
        parent_unknown.iter().filter_map(GroupedWrite::directory).flat_map(ancestors_and_self).collect();
    let missing = match link.missing(&Vec::from_iter(paths)).await {
        Ok(missing) => missing,
        Err(fault) => {
            parent_unknown.into_iter().for_each(|member| member.fail(fault.clone()));
            return FollowUp::default();
        }
    };
    let is_missing = |member: &GroupedWrite| member.directory().is_some_and(|path| missing.contains(path));
    let (parent_missing, with) = parent_unknown.into_iter().partition(is_missing);
    FollowUp { groups: groups(with, HashSet::new()), parent_missing, missing, ..FollowUp::default() }
}

/// Decides how to retry a group after the server refused to create its directory `group.containers[index]` (steps 3 and 4).
pub(super) async fn retry_after_refused_container(
    link: &BatchedLink,
    group: WriteGroup,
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
            let is_below = |member: &GroupedWrite| {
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

/// Decides how to retry a refused group that also tried to create directories which were only guessed to be missing. No caller
/// gets an error, because a wrong guess may have caused the refusal.
pub(super) fn retry_after_wrong_guess(
    mut group: WriteGroup,
    index: Option<usize>,
    refusal: &Refusal,
) -> FollowUp {
    if group.members.len() == 1 {
        return guess_again(group.members.remove(0), refusal);
    }
    let refused = index.and_then(|index| group.containers.get(index));
    let existing = refused.filter(|_| *refusal == Refusal::NodeExists).map(String::as_str);
    let needs_lookup = |member: &GroupedWrite| {
        member.guessed_directories().next().is_some_and(|path| Some(path) != existing)
    };
    let (parent_unknown, others) = group.members.into_iter().partition(needs_lookup);
    FollowUp { groups: vec![WriteGroup::of(others)], parent_unknown, ..FollowUp::default() }
}

impl GroupedWrite {
    /// Counts another lookup of the create's directory. Returns `None` if the create is dropped instead: nobody waits for it, it
    /// has had too many lookups, or its directories would not fit in a request.
    fn count_lookup(mut self) -> Option<GroupedWrite> {
        if self.is_cancelled() {
            return None;
        }
        let levels = self.directory().map_or(0, |path| path.len() * path.matches('/').count());
        if let GroupedWrite::Create { search: Search { lookups, .. }, .. } = &mut self {
            *lookups += 1;
            if *lookups > MAX_LOOKUPS || levels > MAX_BYTES / 4 {
                self.fail(Fault::Refused(Refusal::NoNode));
                return None;
            }
        }
        Some(self)
    }
}

//! Decides what happens when a caller asks for a lock while it has an earlier hold at the same path.
//!
//! [`answer`] judges one earlier hold. If there are several, the smallest [`Answer`] counts.

use super::role::Role;

const LOST_IN_BLOCK: &str = "the caller is still inside the block that held it through an outage; leave that block before acquiring it again";
const LOST_BARE: &str =
    "its owner still has the guard that it held through an outage; release that guard first";
const HELD: &str = "its owner holds it already";
const HELD_AS_MUTEX: &str = "its owner holds it already, by a lock that is not reentrant";
const HELD_AS_REENTRANT: &str = "its owner holds it already, as a reentrant mutex";
const HELD_AS_SIDE: &str = "its owner holds it already, as a read/write lock";
const UPGRADE: &str = "its owner holds the read lock, which cannot become a write lock";

/// What a call asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Want {
    pub(crate) role: Role,
    /// `false` for a try.
    pub(crate) waits: bool,
}

/// What is known of an earlier hold that has not ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct Earlier {
    pub(super) role: Role,
    pub(super) tie: Tie,
    pub(super) status: Status,
    pub(super) code: Code,
}

/// What connects an earlier hold with the call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tie {
    /// Both have the same owner.
    Owner,
    /// The calling thread or task owns the hold, but is not the owner in this call.
    AskerOwns,
    /// The calling thread or task has only asked for the hold, and may have passed its guard to a worker.
    Asked,
    /// The same, for a read that has joined an earlier one instead of queueing.
    Joined,
}

/// How sure the client is of an earlier hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Held,
    /// Held again after a lapse, in which the program has seen another loss. It may have stopped without releasing this guard.
    Interrupted,
    /// The lease has lapsed, and nobody has checked the guard yet.
    Unconfirmed,
    /// Lost, but its node stays until the release (`held/retention.rs`).
    Retained,
    /// Lost, and its node is gone or will go.
    Lost,
}

/// The code that runs under an earlier hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Code {
    Block,
    /// The guard is bare, and has reported no loss.
    Unaware,
    /// The guard is bare, and has reported its loss.
    Aware,
}

/// What a call does, in the order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Answer {
    /// It gets another hold on the same node.
    Join,
    /// It adds a read lock at the position of the write lock.
    Downgrade,
    /// It fails with `WOULD_DEADLOCK`, for this reason.
    Refuse(&'static str),
    /// It fails with `LOCK_LOST`. With a new node and its newer token, nested code could write what the outer code has read under the
    /// lost lock.
    ReportLoss,
    /// It fails with `WOULD_DEADLOCK`, because the node of a lost lock stays.
    RefuseLost(&'static str),
    /// The earlier node is given up, and the call decides again. The old guard of a loop is often still in its variable.
    Yield,
    /// It queues, so that overlapping reads cannot starve a writer. If that takes long, it joins after all, because the writer may be
    /// waiting for the caller itself.
    QueueOrJoin,
    /// It queues, and warns if that takes long, because it may be waiting for itself.
    QueueAndWarn,
    Queue,
}

pub(super) fn answer(want: Want, earlier: Earlier) -> Answer {
    let Earlier { role, tie, status, code } = earlier;
    let is_held = matches!(status, Status::Held | Status::Interrupted);
    let is_bare = code != Code::Block;
    // Only a lost and bare guard is likely to be left over in the caller's loop. Any other may be with a worker.
    let is_left_over = status == Status::Retained && is_bare;
    let waits_for_mutex = want.waits && !want.role.is_reentrant();
    let share = match (want.role, role) {
        (Role::Read, Role::Write) => Some(Answer::Downgrade),
        _ => (want.role == role && role.is_reentrant()).then_some(Answer::Join),
    };
    match (role, tie) {
        // Readers do not exclude each other.
        (Role::Read, Tie::Joined)
            if want.role == Role::Read && (is_held || status == Status::Unconfirmed) =>
        {
            Answer::QueueOrJoin
        }
        (Role::Read, _) if want.role == Role::Read => match is_held {
            true => Answer::Join,
            false => Answer::Queue,
        },
        (Role::Mutex, Tie::Asked) if is_left_over => Answer::Yield,
        (Role::Mutex, Tie::Asked) if status == Status::Retained && waits_for_mutex => {
            Answer::RefuseLost(LOST_IN_BLOCK)
        }
        (Role::Mutex, Tie::Asked) => Answer::Queue,
        (_, Tie::Asked | Tie::Joined) if want.role.is_side() && !is_left_over => Answer::QueueAndWarn,
        (Role::Mutex, Tie::Owner) if status == Status::Interrupted && is_bare && waits_for_mutex => {
            Answer::Yield
        }
        (_, Tie::Owner) if is_held => share.unwrap_or(Answer::Refuse(why_refused(want.role, role))),
        _ if is_held => Answer::Refuse(if share.is_some() { HELD } else { why_refused(want.role, role) }),
        _ if share.is_some() && code != Code::Aware => Answer::ReportLoss,
        _ if status == Status::Lost => Answer::Queue,
        (Role::Mutex | Role::Reentrant, _) if is_bare => Answer::Yield,
        _ => Answer::RefuseLost(if is_bare { LOST_BARE } else { LOST_IN_BLOCK }),
    }
}

fn why_refused(want: Role, held: Role) -> &'static str {
    match (want, held) {
        (_, Role::Mutex | Role::Election) => HELD_AS_MUTEX,
        (_, Role::Reentrant) => HELD_AS_REENTRANT,
        (Role::Write, _) => UPGRADE,
        _ => HELD_AS_SIDE,
    }
}

#[cfg(test)]
mod tests {
    use super::Answer::*;
    use super::Code::*;
    use super::Role::*;
    use super::Status::*;
    use super::Tie::*;
    use super::*;

    const ROLES: &[Role] = &[Mutex, Election, Reentrant, Read, Write];
    const PLAIN: &[Role] = &[Mutex, Election];
    const SIDES: &[Role] = &[Read, Write];
    const TIES: &[Tie] = &[Owner, AskerOwns, Asked];
    const OWNED: &[Tie] = &[Owner, AskerOwns];
    const STATUSES: &[Status] = &[Held, Interrupted, Unconfirmed, Retained, Lost];
    const HELD_NOW: &[Status] = &[Held, Interrupted];
    const STAYS: &[Status] = &[Unconfirmed, Retained];
    const NOT_HELD: &[Status] = &[Unconfirmed, Retained, Lost];
    const CODES: &[Code] = &[Block, Unaware, Aware];
    const BARE: &[Code] = &[Unaware, Aware];
    const NESTED: &[Code] = &[Block, Unaware];

    /// The wanted role, what is known of the earlier hold, and the answer to a call that waits.
    type Row = (&'static [Role], &'static [Role], &'static [Tie], &'static [Status], &'static [Code], Answer);

    #[rustfmt::skip]
    const TABLE: &[Row] = &[
        // An owner that holds the lock.
        (&[Reentrant], &[Reentrant], &[Owner], HELD_NOW, CODES, Join),
        (&[Write], &[Write], &[Owner], HELD_NOW, CODES, Join),
        (&[Read], &[Write], &[Owner], HELD_NOW, CODES, Downgrade),
        (&[Write], &[Read], OWNED, HELD_NOW, CODES, Refuse(UPGRADE)),
        (SIDES, &[Write], &[AskerOwns], HELD_NOW, CODES, Refuse(HELD)),
        (ROLES, PLAIN, OWNED, &[Held], CODES, Refuse(HELD_AS_MUTEX)),
        (&[Mutex, Read, Write], &[Reentrant], OWNED, HELD_NOW, CODES, Refuse(HELD_AS_REENTRANT)),
        (&[Mutex, Reentrant], SIDES, TIES, HELD_NOW, CODES, Refuse(HELD_AS_SIDE)),
        (PLAIN, &[Mutex], &[Owner], &[Interrupted], BARE, Yield),
        (PLAIN, &[Mutex], &[Owner], &[Interrupted], &[Block], Refuse(HELD_AS_MUTEX)),
        // An owner that has lost it.
        (&[Reentrant], &[Reentrant], OWNED, NOT_HELD, NESTED, ReportLoss),
        (SIDES, &[Write], OWNED, NOT_HELD, NESTED, ReportLoss),
        (ROLES, ROLES, OWNED, &[Lost], &[Aware], Queue),
        (PLAIN, ROLES, OWNED, &[Lost], CODES, Queue),
        (ROLES, &[Mutex, Reentrant], OWNED, STAYS, &[Aware], Yield),
        (PLAIN, &[Mutex, Reentrant], OWNED, STAYS, BARE, Yield),
        (PLAIN, ROLES, OWNED, STAYS, &[Block], RefuseLost(LOST_IN_BLOCK)),
        (&[Write], SIDES, OWNED, STAYS, &[Aware], RefuseLost(LOST_BARE)),
        (&[Write], &[Read], OWNED, STAYS, &[Block], RefuseLost(LOST_IN_BLOCK)),
        // Readers.
        (&[Read], &[Read], TIES, HELD_NOW, CODES, Join),
        (&[Read], &[Read], TIES, NOT_HELD, CODES, Queue),
        (&[Read], &[Read], &[Joined], &[Held, Interrupted, Unconfirmed], CODES, QueueOrJoin),
        (&[Read], &[Read], &[Joined], &[Retained, Lost], CODES, Queue),
        (&[Write], &[Read], &[Joined], HELD_NOW, CODES, QueueAndWarn),
        // A thread or task that has only asked.
        (ROLES, &[Mutex], &[Asked], &[Held, Interrupted, Unconfirmed, Lost], CODES, Queue),
        (ROLES, &[Mutex], &[Asked], &[Retained], BARE, Yield),
        (PLAIN, &[Mutex], &[Asked], &[Retained], &[Block], RefuseLost(LOST_IN_BLOCK)),
        (&[Write], SIDES, &[Asked], &[Held, Interrupted, Unconfirmed, Lost], CODES, QueueAndWarn),
        (&[Read], &[Write], &[Asked], STATUSES, &[Block], QueueAndWarn),
        (SIDES, &[Write], &[Asked], &[Retained], &[Unaware], ReportLoss),
        (SIDES, &[Write], &[Asked], &[Retained], &[Aware], RefuseLost(LOST_BARE)),
    ];

    fn holds(roles: &[Role], ties: &[Tie], statuses: &[Status], codes: &[Code]) -> Vec<Earlier> {
        let mut holds = Vec::new();
        for (&role, &tie) in roles.iter().flat_map(|role| ties.iter().map(move |tie| (role, tie))) {
            for &status in statuses {
                holds.extend(codes.iter().map(|&code| Earlier { role, tie, status, code }));
            }
        }
        holds
    }

    #[test]
    fn a_waiting_call_gets_the_answers_of_the_table() {
        for &(wanted, roles, ties, statuses, codes, expected) in TABLE {
            for earlier in holds(roles, ties, statuses, codes) {
                for &role in wanted {
                    assert_eq!(
                        answer(Want { role, waits: true }, earlier),
                        expected,
                        "{role:?}, {earlier:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_try_keeps_an_interrupted_mutex_and_is_not_refused_inside_a_lost_block() {
        let answer_to_try = |tie, status, code| {
            answer(Want { role: Mutex, waits: false }, Earlier { role: Mutex, tie, status, code })
        };
        assert_eq!(answer_to_try(Owner, Interrupted, Unaware), Refuse(HELD_AS_MUTEX));
        assert_eq!(answer_to_try(Asked, Retained, Block), Queue);
        assert_eq!(answer_to_try(Asked, Retained, Aware), Yield);
    }

    #[test]
    fn only_an_owner_shares_an_exclusive_lock_and_no_block_loses_its_node() {
        for earlier in holds(ROLES, TIES, STATUSES, CODES) {
            for want in ROLES.iter().flat_map(|&role| [true, false].map(|waits| Want { role, waits })) {
                let is_allowed = match answer(want, earlier) {
                    Join | Downgrade => {
                        HELD_NOW.contains(&earlier.status) && (earlier.tie == Owner || earlier.role == Read)
                    }
                    Yield => earlier.code != Block,
                    _ => true,
                };
                assert!(is_allowed, "{want:?}, {earlier:?}");
            }
        }
    }
}

//! The election of a leader.

use std::ffi::{c_char, c_void};

use zkcoord_core::{Election, LeaderWatch};

use crate::client::zkcoord_client;
use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::locks::acquire_options::zkcoord_acquire_options;
use crate::locks::guard::{zkcoord_guard, zkcoord_guard_fn};
use crate::locks::mutex_options::{with_scheme, zkcoord_mutex_options};
use crate::locks::queue::{zkcoord_queue, zkcoord_queue_fn};
use crate::op::{call_done, zkcoord_destroy_fn};
use crate::owner::Owner;
use crate::panic::run_infallible;
use crate::pointer::{free, given, handle};
use crate::run_loop::{on_error, zkcoord_run_loop};
use crate::status::zkcoord_status;
use crate::subscription::{subscribe, zkcoord_subscription};
use crate::text::text;
use crate::time::timed;

/// An election of one leader among all clients of a path. Candidates lead in the order in which they campaign.
///
/// On the same path it elects one leader together with Curator's LeaderSelector or, with the scheme "kazoo", kazoo's
/// Election. Curator's LeaderLatch uses other names: it neither sees these candidates nor is seen by them.
///
/// The functions that return the leader return a zkcoord_queue that contains it alone, at index 0, or NULL if there is no
/// candidate: zkcoord_queue_identity(leader, 0) names it.
pub struct zkcoord_election(Election, Owner);

exported! {
    /// Creates an election at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for
    /// the call. Returns a new election; free it with zkcoord_election_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
    fn zkcoord_election_new(client: Option<&zkcoord_client>, path: *const c_char) -> *mut zkcoord_election;

    /// Creates an election as zkcoord_election_new() does, with options, which it borrows for the call; NULL means the
    /// defaults.
    fn zkcoord_election_new_with_options(options: Option<&zkcoord_mutex_options>) {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let election = client.0.election(unsafe { text("path", path) }?);
        zkcoord_mutex_options::refuse_handoff(options)?;
        let mut election = with_scheme!(election, options);
        let owner = zkcoord_mutex_options::owner(options);
        if let Owner::Named(owner) = owner {
            election = election.owned_by(owner);
        }
        election.path()?;
        handle(zkcoord_election(election, owner))
    }
}

exported! {
    /// Blocks until this client leads. It leads for as long as the guard is held. Borrows `options` for the call; NULL means
    /// the defaults. Returns a new guard; free it with zkcoord_guard_free(), which ends the leadership.
    ///
    /// Fails as zkcoord_mutex_acquire() does. Waits for a leadership of the same thread, unless the options of the election
    /// name its owner: then it fails with ZKCOORD_STATUS_WOULD_DEADLOCK.
    #[must_use]
    fn zkcoord_election_campaign(
        election: Option<&zkcoord_election>,
        timeout_ms: i64,
        options: Option<&zkcoord_acquire_options>
    ) -> *mut zkcoord_guard {
        let campaign = match given("election", election)? {
            zkcoord_election(election, Owner::Named(_)) => election.campaign(),
            zkcoord_election(election, caller) => election.campaign_as(caller.id()),
        };
        timed(zkcoord_acquire_options::apply_to_campaign(options, campaign)?, timeout_ms)
    }
    /// `done` receives the new guard.
    async fn zkcoord_election_campaign_async(done: zkcoord_guard_fn);
}

exported! {
    /// Starts a loop that campaigns, and offers work whenever this client leads. Returns a new loop; free it with
    /// zkcoord_run_loop_free().
    ///
    /// The loop campaigns again after a loss, and ends when a function returns while it leads. A failure ends it too, unless
    /// `retry` is set: the candidate then steps down, backs off, and campaigns again.
    fn zkcoord_election_run_loop(election: Option<&zkcoord_election>, retry: bool) -> *mut zkcoord_run_loop {
        handle(zkcoord_run_loop(given("election", election)?.0.run_loop(on_error(retry))?))
    }
}

/// Returns whether this client certainly leads at this moment, by a campaign with this object; false for NULL and in a
/// child of fork(). Sends no request.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_election_is_leader(election: Option<&zkcoord_election>) -> bool {
    run_infallible(false, || election.is_some_and(|election| election.0.is_leader()))
}

/// Stops leading: the guard is lost, which is reported as every loss, and the next candidate leads when the started work
/// is complete. The guard of a campaign keeps the lock until it is released, for the grace period at most. Returns whether this
/// client led by a campaign with this object; false for NULL and in a child of fork(). Does not block.
///
/// It also ends the run loops of this object, but not a zkcoord_election_campaign() that is waiting.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_election_resign(election: Option<&zkcoord_election>) -> bool {
    run_infallible(false, || election.is_some_and(|election| election.0.resign()))
}

/// Like zkcoord_election_resign(), but if this object has not started a run loop yet, its first one ends at once. Use it to
/// shut down, since a signal may arrive before the loop starts. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_election_leave(election: Option<&zkcoord_election>) {
    run_infallible((), || election.iter().for_each(|election| election.0.leave()));
}

exported! {
    /// Reads who leads, and blocks for the server's answers. Returns a new queue with the leader, to be freed with
    /// zkcoord_queue_free(), or NULL with ZKCOORD_STATUS_OK if there is no candidate. Takes two round trips.
    ///
    /// Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses, and with ZKCOORD_STATUS_SEQUENCE_EXHAUSTED if the
    /// leader cannot be told because the numbers of the path are used up.
    fn zkcoord_election_leader(election: Option<&zkcoord_election>, timeout_ms: i64) -> *mut zkcoord_queue {
        timed(given("election", election)?.0.leader(), timeout_ms)
    }
    /// `done` receives the leader, or NULL with ZKCOORD_STATUS_OK if there is no candidate.
    async fn zkcoord_election_leader_async(done: zkcoord_queue_fn);
}

/// Calls `fn` with the leader, soon, and then with each new one, until the subscription is freed. If leaders change faster
/// than `fn` returns, some are skipped, but never the latest one. Lost connections and the expiry of the session do not end
/// the calls.
///
/// Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). Until
/// then it keeps the client's session open. See "Callbacks" above for `destroy`.
///
/// `fn` owns the queue with the leader, which is NULL if there is no candidate. A failure, such as ZKCOORD_STATUS_CLOSED or
/// ZKCOORD_STATUS_NOT_AUTHORIZED, is passed to `fn` and ends the calls.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_election_on_change(
    election: Option<&zkcoord_election>,
    r#fn: zkcoord_queue_fn,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        let election = &given("election", election)?.0;
        election.on_change(move |leader| call_done(function, leader, listener.user_data()))
    })
}

/// Takes ownership of the election and frees it. NULL is allowed. Its guards stay valid.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_election_free(election: Option<Box<zkcoord_election>>) {
    free(election);
}

/// A watch that returns the leaders of an election, one after another. It has at most one watch on the server.
pub struct zkcoord_leader_watch(LeaderWatch);

exported! {
    /// Creates a watch on the leader of the election, which it borrows for the call. Sends no request. Returns a new
    /// watch; free it with zkcoord_leader_watch_free().
    fn zkcoord_leader_watch_new(election: Option<&zkcoord_election>) -> *mut zkcoord_leader_watch {
        let election = &given("election", election)?.0;
        election.path()?; // fails in a child of fork()
        handle(zkcoord_leader_watch(election.watch()))
    }
}

exported! {
    /// Blocks until another candidate leads than at the previous call, or none, and returns the leader as
    /// zkcoord_election_leader() does. The first call returns the current leader at once. If leaders change faster than
    /// they are requested, some are skipped, but never the latest one.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if the leader does not change in time; the next call continues. Fails with
    /// ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_SEQUENCE_EXHAUSTED as zkcoord_election_leader() does.
    fn zkcoord_leader_watch_next(watch: Option<&zkcoord_leader_watch>, timeout_ms: i64) -> *mut zkcoord_queue {
        timed(given("watch", watch)?.0.next(), timeout_ms)
    }
    /// `done` receives the leader, or NULL with ZKCOORD_STATUS_OK if there is no candidate.
    async fn zkcoord_leader_watch_next_async(done: zkcoord_queue_fn);
}

/// Takes ownership of the watch and frees it. NULL is allowed. The election is not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_leader_watch_free(watch: Option<Box<zkcoord_leader_watch>>) {
    free(watch);
}

//! The lookup of a key: steps 1 to 4.

use std::sync::Arc;

use tokio::sync::Notify;
use tokio::time::timeout;

use super::held_turn::{HeldTurn, Load, Standing};
use super::key::{Key, LastRead};
use super::local_lookups::{LocalAnswer, LocalLock, LocalLookup};
use super::queue::{self, Outcome};
use super::record::KeyState;
use super::turn::LoadTurn;
use super::{AbsenceRules, LoadOptions, MissGuardState, SharedLookup};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::acquire::{self, Attempt, LEAVE_LIMIT};
use crate::locks::guard::Guard;
use crate::locks::queue::LockAttempt;
use crate::locks::queue::node_name::{Kind, Scheme};
use crate::locks::wait_reason::WaitReason;
use crate::op::{Deadline, Retry};
use crate::util::time::Instant;

/// One caller's lookup. Dropping it leaves the queue, in the background.
pub(super) struct Search {
    key: Key,
    rules: AbsenceRules,
    options: LoadOptions,
    began: Instant,
    /// `Never` if the lookup does not wait for others or for a connection.
    retry: Retry,
    /// What the lookup is waiting for, for the timeout message. `None` while `attempt` knows the reason.
    wait_reason: Option<WaitReason>,
    attempt: LockAttempt,
    /// Notified when others are ahead in the queue.
    behind: Arc<Notify>,
}

impl Search {
    pub(super) fn new(
        key: Key,
        rules: AbsenceRules,
        options: LoadOptions,
        began: Instant,
        retry: Retry,
    ) -> Search {
        let behind = Arc::new(Notify::new());
        let attempt =
            LockAttempt::new(key.context.clone(), key.node.clone(), Some(Scheme::Curator), Kind::Load);
        let others = behind.clone();
        let attempt = attempt.retry(retry).on_behind(move |_| {
            others.notify_one();
            Ok(())
        });
        let wait_reason = Some(WaitReason::NO_ANSWER);
        Search { key, rules, options, began, retry, wait_reason, attempt, behind }
    }

    /// Runs until the deadline.
    pub(super) async fn run(mut self, deadline: Deadline) -> Result<SharedLookup> {
        let outcome = match self.retry {
            Retry::UntilDone => deadline.run(self.search()).await.transpose()?,
            Retry::Never => {
                let context = self.key.context.clone();
                Box::pin(acquire::try_while_connected(&context, deadline, self.search())).await?
            }
        };
        match outcome {
            Some(lookup) => Ok(lookup),
            None => {
                let error = self.timed_out();
                // Wait only briefly to leave the queue. After the limit, that continues in the background.
                let _result = timeout(LEAVE_LIMIT, self.attempt.leave()).await;
                Err(error)
            }
        }
    }

    async fn search(&mut self) -> Result<SharedLookup> {
        let first_read = self.key.read(self.retry).await?;
        if let Some(now) = self.key.time()
            && first_read.record.state(now) == KeyState::Absent
        {
            return Ok(SharedLookup::Absent);
        }
        let lookups = &self.key.context.shared::<MissGuardState>().local_lookups;
        let local = lookups.register(&self.key.node, &self.options.within)?;
        self.wait_reason = Some(WaitReason::contended("another task of this client is looking it up"));
        let is_fresh = local.is_free();
        let local_lock = match self.retry.is_never() {
            true => local.try_lock().ok_or_else(|| self.timed_out())?,
            false => match local.lock(self.began, &first_read, self.options.accepts_shared).await {
                LocalAnswer::Lock(lock) => lock,
                LocalAnswer::Missed => return Ok(SharedLookup::Absent),
                LocalAnswer::Found => return Ok(self.turn_without_lock(local, None)),
                LocalAnswer::Loaded(value) => return Ok(SharedLookup::Loaded(value)),
            },
        };
        self.wait_reason = None;
        if first_read.version.is_none() {
            match self.key.knows_time() {
                true => self.attempt.search.expect_missing(),
                false => self.key.create(self.retry).await?,
            }
        }
        self.contend(first_read, is_fresh, local, local_lock).await
    }

    /// Queues for the key's lock and decides whether to load (steps 3 and 4). Only one local task per key runs this at a time.
    async fn contend(
        &mut self,
        first_read: LastRead,
        is_fresh: bool,
        local: LocalLookup,
        local_lock: LocalLock,
    ) -> Result<SharedLookup> {
        loop {
            let requested_at = Instant::now();
            let acquired = tokio::select! {
                biased;
                outcome = queue::watch(&self.key, &self.behind, &first_read, is_fresh, self.options.timeout) => {
                    match outcome? {
                        Outcome::Missed(read) => {
                            local.publish(&read);
                            return Ok(SharedLookup::Absent);
                        }
                        Outcome::Found => local.publish_hit(),
                        Outcome::Overdue => {}
                    }
                    return Ok(self.turn_without_lock(local, Some(local_lock)));
                }
                acquired = self.attempt.acquire() => acquired?,
            };
            let Some(guard) = acquired else {
                return Err(self.timed_out());
            };
            let created = (self.attempt.created_directories > 0)
                .then(|| LastRead::created(requested_at, guard.token() as i64));
            match self.decide(&guard, created, &first_read, &local).await? {
                Decision::Absent => return Ok(SharedLookup::Absent),
                Decision::Load(load) => {
                    return Ok(self.turn(Standing::Locked(guard), local, Some(local_lock), load));
                }
                Decision::Lost => {}
            }
        }
    }

    fn turn(
        &self,
        standing: Standing,
        local: LocalLookup,
        local_lock: Option<LocalLock>,
        load: Load,
    ) -> SharedLookup {
        let (key, rules, shares) = (self.key.clone(), self.rules, self.options.share);
        let held = HeldTurn { standing, local_lock, local, key, rules, load, shares };
        SharedLookup::Load(LoadTurn::new(held, self.options.timeout))
    }

    fn turn_without_lock(&self, local: LocalLookup, local_lock: Option<LocalLock>) -> SharedLookup {
        self.turn(Standing::Unlocked { is_overdue: false }, local, local_lock, Load::unrecorded())
    }

    /// Decides whether to load, while holding the lock (step 4). Skips the read if the node was `created` together with the lock.
    async fn decide(
        &self,
        guard: &Guard,
        mut created: Option<LastRead>,
        first_read: &LastRead,
        local: &LocalLookup,
    ) -> Result<Decision> {
        loop {
            let read = match created.take() {
                Some(read) => read,
                None => self.key.read(self.retry).await?,
            };
            local.publish(&read);
            if read.answers(first_read) {
                return Ok(Decision::Absent);
            }
            let version = read.version.filter(|_| guard.is_held());
            if version.is_none() {
                return Ok(Decision::Lost);
            }
            // If the time has become unknown since the read, read again.
            let Some(began) = self.key.time() else { continue };
            match read.record.state(began) {
                KeyState::Absent => return Ok(Decision::Absent),
                KeyState::Uncertain(wait) => tokio::time::sleep(wait).await,
                KeyState::Open => {
                    let record = read.record;
                    return Ok(Decision::Load(Load { version, record, began, started: Instant::now() }));
                }
            }
        }
    }

    /// Returns the error of a lookup whose deadline has passed. To be called before the attempt leaves its queue.
    fn timed_out(&self) -> Error {
        let reason = self.wait_reason.clone().unwrap_or_else(|| self.attempt.wait_reason());
        let message = format!("timed out looking up {}: {reason}", self.key.path());
        Error::new(ErrorCode::Timeout, message).unreachable_if(reason.is_unreachable())
    }
}

enum Decision {
    Absent,
    Load(Load),
    /// The lock or the node is gone.
    Lost,
}

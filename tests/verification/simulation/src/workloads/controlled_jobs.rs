//! Replicas that `serve` a job which often fails or kills its host, while operators pause, resume and trigger it.
//!
//! The starts are taken from the past of the record. One that the schedule and the limit of attempts do not explain needs a call of
//! `trigger` that no other start has used, or that a planned stop has given back.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::UNIX_EPOCH;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;
use zkcoord::{ErrorCode, Guard, JobStatus, Once, Op};
use zkcoord_memory_server::ensemble::{Commit, Millis};
use zkcoord_world::{self as world, Host, sleep};

use super::run_loops::Failure;
use super::span::{millis, value};
use super::{Workload, repeated_run};
use crate::caller::{Caller, Patience};
use crate::faults::Kind;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

const JOB: &str = "/controlled";
const NEVER: Millis = Millis::MAX;

pub struct ControlledJobs {
    root: &'static str,
    /// Without a schedule, the job has a period of 30 s.
    schedule: Option<&'static str>,
    attempts: u32,
    failure_chance: f64,
    /// The chance that a replica cancels `serve` during a run, as in a deploy.
    cancel_chance: f64,
    longest_run: Millis,
    /// The longest time between two calls of the operators.
    operator_pause: Millis,
    next_call: Mutex<Millis>,
    calls: Mutex<Vec<Call>>,
    runs: Mutex<Vec<Run>>,
    serving: Mutex<Vec<Host>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Pause,
    Resume,
    Trigger,
}

/// A call of an operator. Unless it was acknowledged, it may take effect at any later time.
#[derive(Clone, Copy, Debug)]
struct Call {
    action: Action,
    began: Millis,
    acknowledged: Millis,
}

/// A call of the job's function.
struct Run {
    due: u64,
    last_success_due: Option<u64>,
    host: Host,
    began: Millis,
    ended: Millis,
    is_cancelled: bool,
    /// `true` if a planned stop has reached it, and no fault has kept its client from storing that.
    is_stopped_calmly: bool,
    /// The time at which its client was closed.
    closed: Arc<OnceLock<Millis>>,
}

impl Run {
    fn may_be_stopped(&self) -> bool {
        self.is_cancelled || self.closed.get().is_some_and(|closed| *closed <= self.ended)
    }
}

/// A start that the servers have recorded, and that was not withdrawn.
#[derive(Clone, Copy, Debug)]
struct Start {
    commit: Commit,
    began: u64,
    due: u64,
    has_succeeded: bool,
}

impl ControlledJobs {
    pub fn new(plan: &Plan) -> ControlledJobs {
        ControlledJobs {
            root: plan.root(),
            schedule: one_of(&[None, Some("*/4 * * * * *"), Some("0 * * * * *"), Some("0 0 29 2 *")]),
            attempts: one_of(&[1, 2, 3]),
            failure_chance: one_of(&[0.1, 0.5, 1.0]),
            cancel_chance: one_of(&[0.0, 0.2, 0.7]),
            longest_run: one_of(&[20, plan.session_timeout]),
            operator_pause: one_of(&[300, 3000, 30_000]),
            next_call: Mutex::default(),
            calls: Mutex::default(),
            runs: Mutex::default(),
            serving: Mutex::default(),
        }
    }

    async fn work(&self, caller: &Caller, guard: Guard, cancel: &Notify) -> Result<(), Failure> {
        let due = guard.due().and_then(|due| due.duration_since(UNIX_EPOCH).ok()).expect("a run has a time");
        let last_success_due = guard.last_success_due().and_then(|due| due.duration_since(UNIX_EPOCH).ok());
        world::note(format_args!("runs the job of {due:?}"));
        let index = self.runs.lock().len();
        self.runs.lock().push(Run {
            due: due.as_millis() as u64,
            last_success_due: last_success_due.map(|due| due.as_millis() as u64),
            host: caller.host,
            began: world::now(),
            ended: NEVER,
            is_cancelled: false,
            is_stopped_calmly: false,
            closed: caller.closed.clone(),
        });
        sleep(up_to(self.longest_run)).await;
        if world::now() < caller.plan.duration && !caller.is_closing() && chance(self.cancel_chance) {
            world::note("cancels serve");
            self.runs.lock()[index].is_cancelled = true;
            cancel.notify_one();
            return std::future::pending().await;
        }
        let fails = chance(self.failure_chance);
        if fails
            && caller.plan.faults.contains(&Kind::KillHost)
            && world::now() < caller.plan.duration
            && chance(0.3)
        {
            world::note("is killed by its job");
            caller.host.kill();
            return std::future::pending().await;
        }
        self.runs.lock()[index].ended = world::now();
        // A job that does not look at its guard can still succeed after it was told to stop.
        if chance(0.7) {
            guard.check()?;
        }
        if fails { Err(Failure::Own(guard.token())) } else { Ok(()) }
    }

    /// Waits until a planned stop of this host's last run has been stored, and notes whether anything has disturbed that.
    async fn note_stop(&self, caller: &Caller) {
        let (write, grace) = (12 * caller.plan.round_trip(), caller.plan.grace_period());
        sleep(write).await;
        if let Some(run) = self.runs.lock().iter_mut().rfind(|run| run.host == caller.host) {
            let is_stopped = match caller.closed.get() {
                Some(closed) => write < grace / 3 && (closed + grace * 3 / 4..NEVER).contains(&run.ended),
                None => run.is_cancelled,
            };
            run.is_stopped_calmly |= is_stopped && caller.is_calm_since(run.began);
        }
    }

    async fn operate(&self, caller: &Caller) {
        let (action, operation): (_, fn(&Once) -> Op<()>) = match fastrand::u8(..4) {
            0 => (Action::Pause, Once::pause),
            1 => (Action::Resume, Once::resume),
            _ => (Action::Trigger, Once::trigger),
        };
        let index = self.calls.lock().len();
        self.calls.lock().push(Call { action, began: world::now(), acknowledged: NEVER });
        // A call whose outcome is unknown weakens all later checks.
        let patience = if chance(0.1) { Patience::random() } else { Patience::Unlimited };
        let operation = operation(&caller.client.once(JOB));
        let outcome = caller.call_with(format!("{action:?}"), operation, patience).await;
        if matches!(&outcome, Some(Err(error)) if error.code() == ErrorCode::InvalidArgument) {
            // The job has not been served yet, so the call has no effect.
            self.calls.lock()[index].began = NEVER;
        } else if value(outcome, &[ErrorCode::Indeterminate]).is_some() {
            self.calls.lock()[index].acknowledged = world::now();
        }
    }

    /// Returns everything that a node of the job has held. A deletion counts as an empty text.
    fn past(&self, name: &str) -> Vec<(Commit, String)> {
        world::observe(|ensemble| {
            let nodes = ensemble.journal().nodes.get(&format!("{}{JOB}/{name}", self.root));
            let mut past = Vec::new();
            for node in nodes.into_iter().flatten() {
                let text = |data: &[u8]| String::from_utf8_lossy(data).into_owned();
                past.extend(node.writes.iter().map(|(commit, data)| (*commit, text(data.bytes()))));
                past.extend(node.deleted.map(|commit| (commit, String::new())));
            }
            past
        })
    }

    /// Returns the starts, and the transactions of those that were withdrawn.
    fn starts(&self) -> (Vec<Start>, Vec<Commit>) {
        let (mut starts, mut withdrawn) = (Vec::<Start>::new(), Vec::new());
        // The record before the first start, and after each one.
        let mut records = vec![String::new()];
        for (commit, record) in self.past("record") {
            let fields: Vec<_> = record.split(' ').collect();
            if records.last() == Some(&record) {
                continue;
            } else if records.iter().rev().nth(1) == Some(&record) {
                withdrawn.extend(starts.pop().map(|start| start.commit));
                records.pop();
            } else if fields[2] == "running" {
                let [began, due] = [3, 4].map(|field| fields[field].parse().expect("a time"));
                starts.push(Start { commit, began, due, has_succeeded: false });
                records.push(record);
            } else {
                starts.last_mut().expect("a success follows a start").has_succeeded = true;
                *records.last_mut().expect("never empty") = record;
            }
        }
        (starts, withdrawn)
    }

    /// Returns whether the job was certainly paused at a time.
    fn was_paused(&self, time: Millis) -> bool {
        let calls = self.calls.lock();
        let of = |action| calls.iter().filter(move |call| call.action == action);
        of(Action::Pause).filter(|pause| pause.acknowledged < time).any(|pause| {
            of(Action::Resume).all(|resume| resume.began > time || resume.acknowledged < pause.began)
        })
    }

    /// Returns the calls of `trigger` in the order of their ends, so that a search finds the one that later events need least.
    fn triggers(&self) -> Vec<Call> {
        let mut triggers: Vec<_> =
            self.calls.lock().iter().copied().filter(|it| it.action == Action::Trigger).collect();
        triggers.sort_by_key(|trigger| trigger.acknowledged);
        triggers
    }

    /// Returns whether a trigger was pending just before the start.
    fn has_used_trigger(&self, start: &Start) -> bool {
        let before =
            self.past("record.control").into_iter().rfind(|(commit, _)| commit.zxid < start.commit.zxid);
        before.is_some_and(|(_, control)| control.contains(";triggered"))
    }

    /// Returns the transaction in which a planned stop gave back the trigger that the start had used.
    fn trigger_return(&self, start: &Start) -> Option<Commit> {
        let own = format!("retries 1 {} ", start.began);
        let mut past = self.past("record.retries").into_iter();
        let (commit, _) = past.find(|(_, it)| it.starts_with(&own) && it.ends_with("returned"))?;
        let may_be_stopped = self.runs.lock().iter().any(|run| run.due == start.due && run.may_be_stopped());
        (may_be_stopped && self.has_used_trigger(start)).then_some(commit)
    }

    fn check_stops(&self, starts: &[Start]) {
        let (runs, controls) = (self.runs.lock(), self.past("record.control"));
        for run in runs.iter().filter(|run| run.is_stopped_calmly) {
            let (earlier, later) = starts.split_at(starts.partition_point(|it| it.commit.time <= run.began));
            let Some(start) = earlier.last().filter(|it| !it.has_succeeded && self.has_used_trigger(it))
            else {
                continue;
            };
            let until_next = start.commit.zxid..=later.first().map_or(i64::MAX, |next| next.commit.zxid);
            let mut since = controls.iter().filter(|(commit, _)| until_next.contains(&commit.zxid));
            let is_pending = controls.last().is_some_and(|(_, control)| control.contains(";triggered"));
            let survives = later.first().map_or(is_pending, |next| self.has_used_trigger(next));
            let was_paused = since.any(|(_, control)| control.contains(";paused"));
            check!(TriggeredRunSurvivesAStop, survives || was_paused, "{start:?}");
        }
    }

    /// The status shows the last failure. Each earlier one must have been in the history, from which the status is read.
    fn check_failures(&self, starts: &[Start], status: &JobStatus) {
        let calls = self.runs.lock().len();
        check!(
            UnsuccessfulRunIsVisible,
            calls <= starts.len(),
            "{calls} runs have left {} starts",
            starts.len()
        );
        let mut failed = starts.iter().filter(|start| !start.has_succeeded).map(|start| start.began);
        let last = failed.next_back().map(|began| UNIX_EPOCH + millis(began));
        check!(UnsuccessfulRunIsVisible, status.last_failure == last, "{status:?} lacks {last:?}");
        if starts.last().is_some_and(|start| !start.has_succeeded) {
            check!(UnsuccessfulRunIsVisible, status.overdue || status.paused, "{status:?}");
        }
        let history = self.past("record.history");
        for began in failed.map(|began| began.to_string()) {
            let was_shown = history.iter().any(|(_, it)| it.split(' ').nth(4) == Some(&began));
            check!(UnsuccessfulRunIsVisible, was_shown, "the run of {began}");
        }
    }

    fn check_starts(&self, starts: &[Start], plan: &Plan) {
        let mut triggers = self.triggers();
        let mut cut_short = BTreeMap::<u64, u32>::new();
        for run in self.runs.lock().iter().filter(|run| run.may_be_stopped()) {
            *cut_short.entry(run.due).or_default() += 1;
        }
        let (mut last, mut failures) = (None::<Start>, 0);
        for start in starts {
            let (time, uncounted) = (start.commit.time, cut_short.get(&start.due).copied().unwrap_or(0));
            let repeated = last.filter(|last| last.due == start.due);
            failures = if repeated.is_some_and(|last| !last.has_succeeded) { failures + 1 } else { 0 };
            let is_paused = self.was_paused(time);
            let is_done = repeated.is_some_and(|last| last.has_succeeded);
            let is_given_up = failures >= self.attempts + uncounted;
            let is_early = failures > uncounted
                && !plan.faults.contains(&Kind::OffsetClock)
                && last.is_some_and(|last| time + 10 < last.commit.time + 10_000);
            // The start before this one has taken all triggers that were acknowledged by then.
            let since = last.map_or(0, |last| last.commit.time);
            let trigger = triggers.iter().position(|it| it.began <= time && it.acknowledged >= since);
            let is_returned =
                last.is_some_and(|last| !last.has_succeeded && self.trigger_return(&last).is_some());
            let is_triggered = trigger.is_some() || is_returned;
            if is_triggered && !plan.faults.contains(&Kind::OffsetClock) {
                check!(TriggerCostsNoScheduledRun, start.due <= start.began, "{start:?} has a time to come");
            }
            check!(NoStartWhilePaused, !is_paused || trigger.is_some(), "{start:?}");
            check!(TriggerIsNotDoubled, !is_done || is_triggered, "{start:?} after {last:?}");
            check!(AttemptsAreLimited, !is_given_up || is_triggered, "{start:?} after {failures} failures");
            check!(AttemptsBackOff, !is_early || is_triggered, "{start:?} after {last:?}");
            if let Some(used) =
                trigger.filter(|_| is_paused || (!is_returned && (is_done || is_given_up || is_early)))
            {
                triggers.remove(used);
            }
            last = Some(*start);
        }
        for run in self.runs.lock().iter() {
            check!(RunKnowsItsTime, starts.iter().any(|start| start.due == run.due), "{}", run.due);
            // A host that was paused may begin its run after later ones, so any start for its time may be its own.
            let last_success =
                |index: usize| starts[..index].iter().rfind(|it| it.has_succeeded).map(|it| it.due);
            let mut own = (0..starts.len()).filter(|index| starts[*index].due == run.due);
            let is_right = own.any(|index| last_success(index) == run.last_success_due);
            check!(RunKnowsTheLastSuccess, is_right, "{:?} at {}", run.last_success_due, run.due);
        }
    }

    fn check_triggers(&self, starts: &[Start], withdrawn: &[Commit]) {
        let (mut is_pending, mut unused, records) = (false, self.triggers(), self.past("record"));
        for (commit, control) in self.past("record.control") {
            let was_pending = std::mem::replace(&mut is_pending, control.contains(";triggered"));
            let run = starts.iter().rfind(|start| start.commit.zxid < commit.zxid);
            let returned = run.and_then(|run| self.trigger_return(run));
            // A planned stop gives a trigger back, and so does a withdrawal, which writes the record too.
            if is_pending
                && !was_pending
                && returned != Some(commit)
                && records.iter().all(|(other, _)| *other != commit)
            {
                let call = unused.iter().position(|it| (it.began..=it.acknowledged).contains(&commit.time));
                check!(TriggerIsNotDoubled, call.is_some(), "{commit:?} has no call of its own");
                if let Some(call) = call {
                    unused.remove(call);
                }
            }
            if was_pending && !is_pending {
                let is_start =
                    withdrawn.contains(&commit) || starts.iter().any(|start| start.commit == commit);
                // A success or a pause removes a trigger that was given back, unless an operator has asked for another run.
                let may_remove = |run: &&Start| run.has_succeeded || control.contains(";paused");
                let is_returned = run.filter(may_remove).filter(|_| returned.is_some()).is_some_and(|run| {
                    self.triggers()
                        .iter()
                        .all(|it| it.began <= run.commit.time || it.acknowledged >= commit.time)
                });
                check!(
                    TriggerIsNotLost,
                    is_start || is_returned,
                    "{commit:?} has removed it without a start"
                );
            }
        }
        for call in self.triggers().iter().filter(|it| it.acknowledged != NEVER) {
            let has_started = starts.last().is_some_and(|start| start.commit.time >= call.began);
            check!(TriggerIsNotLost, has_started || is_pending, "{call:?}");
        }
    }
}

impl Workload for ControlledJobs {
    fn serve<'a>(&'a self, caller: &'a Caller) -> Option<BoxFuture<'a, ()>> {
        Some(Box::pin(async move {
            let job = caller.client.once(JOB).attempts(self.attempts);
            let job = match self.schedule {
                Some(schedule) => job.schedule(schedule),
                None => job.every(millis(30_000)),
            };
            self.serving.lock().push(caller.host);
            let (cancel, mut is_cancelled) = (Notify::new(), true);
            while std::mem::take(&mut is_cancelled) && !caller.is_closing() {
                let serving = async {
                    let end = job.serve(|guard| self.work(caller, guard, &cancel), drop).await;
                    check!(ServeOutlivesFaults, caller.is_closing() || *caller.service.borrow(), "{end:?}");
                };
                let leaving = async {
                    caller.retirement().await;
                    job.leave();
                    std::future::pending().await
                };
                tokio::select! {
                    biased;
                    () = serving => {}
                    () = leaving => {}
                    () = cancel.notified() => is_cancelled = true,
                }
                self.note_stop(caller).await;
            }
            self.serving.lock().retain(|host| *host != caller.host);
        }))
    }

    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if world::now() >= *self.next_call.lock() {
                // Calls that overlap could explain each other's mistakes, so most wait for the one before.
                *self.next_call.lock() = world::now() + if chance(0.8) { 10_000 } else { 0 };
                self.operate(caller).await;
                *self.next_call.lock() = world::now() + up_to(self.operator_pause);
            }
            sleep(up_to(200)).await;
        })
    }

    fn check_recovery(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.serving.lock().iter().any(|host| host.is_alive()) {
                let control =
                    self.past("record.control").pop().map(|(_, control)| control).unwrap_or_default();
                // A trigger that a long series of stops has given back waits for the back-off.
                let retries = self.past("record.retries").pop().map(|(_, it)| it).unwrap_or_default();
                let stops = retries.split(' ').nth(3).map_or(0, |stops| stops.parse().expect("a number"));
                check!(TriggerWakesAReplica, !control.contains(";triggered") || stops > 3_u32, "{control}");
            }
        })
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let (starts, withdrawn) = self.starts();
            self.check_starts(&starts, &caller.plan);
            self.check_triggers(&starts, &withdrawn);
            self.check_stops(&starts);
            self.check_failures(&starts, &caller.expect("status", caller.client.once(JOB).status()).await);
            if chance(0.05) {
                repeated_run::check(caller).await;
            }
        })
    }
}

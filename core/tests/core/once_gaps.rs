//! What a job knows of the times that it has missed.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::once::run;
use crate::support::{Sandbox, TIMEOUT};
use zkcoord::{Depth, Once, SweepOptions};

const DAY: Duration = Duration::from_secs(24 * 3600);

fn millis(time: SystemTime) -> u128 {
    time.duration_since(UNIX_EPOCH).unwrap().as_millis()
}

fn set(sandbox: &Sandbox, node: &str, text: &str) {
    sandbox.observer.set(&sandbox.path(&format!("/job/{node}")), text.as_bytes()).unwrap();
}

/// Writes a run for the time `due` as 0.3.0 does, which knows nothing of `record.success`. `succeeded` is the start of its last success.
fn run_with_the_last_release(sandbox: &Sandbox, progress: &str, due: SystemTime, succeeded: SystemTime) {
    let due = millis(due);
    set(sandbox, "record", &format!("once 1 {progress} {due} {due} {} old", DAY.as_millis()));
    set(sandbox, "record.history", &format!("runs 1 {} 5 - -", millis(succeeded)));
}

/// Fails a run, and returns the time of the last success that its guard gave.
fn fail(job: &Once) -> Option<SystemTime> {
    let turn = run(job);
    let last = turn.guard().last_success_due();
    turn.guard().release().wait().unwrap();
    last
}

/// Returns a daily job, and the time of its first run, which has succeeded.
fn succeeded_once(sandbox: &Sandbox) -> (Once, SystemTime) {
    let job = sandbox.client().once("/job").every(DAY);
    assert_eq!(fail(&job), None);
    let turn = run(&job);
    assert_eq!(turn.guard().last_success_due(), None);
    turn.succeed().wait().unwrap();
    (job, turn.guard().due().unwrap())
}

#[test]
fn the_time_of_the_last_success_outlasts_failures_until_the_job_is_forgotten() {
    let sandbox = Sandbox::new();
    let (job, due) = succeeded_once(&sandbox);
    job.trigger().wait().unwrap();
    assert_eq!([fail(&job), fail(&job), fail(&job)], [Some(due); 3]);
    let listed = sandbox.client().inspect_all("/job", Depth::All).wait().unwrap();
    assert_eq!(Vec::from_iter(listed.iter().map(|it| it.kind.name())), ["once"]);
    job.forget().wait().unwrap();
    assert!(!sandbox.children("/job").contains(&"record.success".to_owned()));
    assert_eq!([fail(&job), fail(&job)], [None; 2]);
}

#[test]
fn the_time_is_right_or_unknown_after_a_run_of_the_last_release() {
    let sandbox = Sandbox::new();
    let (job, due) = succeeded_once(&sandbox);
    let [earlier, later] = [5, 4].map(|days| due - days * DAY);
    run_with_the_last_release(&sandbox, "done", earlier, earlier);
    assert_eq!([fail(&job), fail(&job)], [Some(earlier); 2], "the record still had the time");
    run_with_the_last_release(&sandbox, "running", later, earlier);
    assert_eq!(fail(&job), Some(earlier), "a failure changes nothing");
    run_with_the_last_release(&sandbox, "running", later + DAY, later);
    assert_eq!([fail(&job), fail(&job)], [None; 2], "its success is no longer in the record");
    for node in ["record", "record.history"] {
        sandbox.observer.delete(&sandbox.path(&format!("/job/{node}"))).unwrap();
    }
    assert_eq!([fail(&job), fail(&job)], [None; 2], "it has forgotten the job");
}

#[test]
fn a_job_succeeds_although_it_may_not_store_the_time() {
    let sandbox = Sandbox::new();
    let (job, _) = succeeded_once(&sandbox);
    sandbox.observer.set_permissions(&sandbox.path("/job/record.success"), 0).unwrap();
    job.trigger().wait().unwrap();
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
    job.trigger().wait().unwrap();
    assert_eq!([fail(&job).is_some(), fail(&job).is_some()], [true, false]);
}

#[test]
fn a_sweep_keeps_the_time_with_its_job() {
    let sandbox = Sandbox::new();
    let (job, due) = succeeded_once(&sandbox);
    let options = SweepOptions::new().once_older_than(Duration::from_millis(1));
    sandbox.client().sweep("/job", options).wait().unwrap();
    job.trigger().wait().unwrap();
    assert_eq!([fail(&job), fail(&job)], [Some(due); 2]);
}

//! A process that a host's cron starts in each period, for tests of jobs that run once per period. Usage:
//! `cron HOSTS COUNTED EVERY HOUR FATE`. It asks for the job at HOUR, in microseconds of the machine's monotonic clock. EVERY is in
//! milliseconds. FATE says what happens if it gets the turn:
//!
//! | fate | the run |
//! | --- | --- |
//! | `succeeds` | succeeds. If the lock is lost meanwhile, the process asks again |
//! | `fails` | fails |
//! | `hangs` | does not end before the process is killed |
//!
//! Its lines are `began TIME CLOCK`, with the host's wall clock in seconds since 1970, `ended TIME` and `succeeded`.

use std::thread;
use std::time::{Duration, SystemTime};

use zkcoord::{Client, Counted, ErrorCode, OnceRun};

use crate::Outcome;
use crate::machine_clock::now;

/// The job has this many steps, and ends at once when it has lost its lock.
const STEPS: usize = 20;
const STEP: Duration = Duration::from_millis(5);

pub(crate) fn main(arguments: &[String]) -> Outcome {
    let [hosts, counted, every, hour, fate] = arguments else {
        return Err("usage: cron HOSTS COUNTED EVERY HOUR FATE".into());
    };
    let client = Client::builder(hosts).session_timeout(Duration::from_secs(2)).connect().wait()?;
    let every = Duration::from_millis(every.parse()?);
    let job = client.once("/job").every(every).counted(Counted::from_name(counted)?);
    thread::sleep(Duration::from_micros((hour.parse::<i64>()? - now()).max(0) as u64));
    while let Ok(run) = job.begin().wait()? {
        println!("began {} {}", now(), SystemTime::UNIX_EPOCH.elapsed()?.as_secs());
        if fate == "hangs" {
            thread::sleep(Duration::MAX);
        }
        work(&run);
        println!("ended {}", now());
        if fate == "fails" {
            break;
        }
        // Without a timeout, a lost reply on a busy machine could leave the outcome unknown after the short session timeout.
        match run.succeed().timeout(Duration::from_secs(60)).wait() {
            Ok(()) => {
                println!("succeeded");
                break;
            }
            Err(error) if error.code() == ErrorCode::LockLost => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn work(run: &OnceRun) {
    for _ in 0..STEPS {
        if !run.guard().is_held() {
            return;
        }
        thread::sleep(STEP);
    }
}

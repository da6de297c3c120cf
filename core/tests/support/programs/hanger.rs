//! A process whose program hangs while it holds a lock with `max_hold`. Usage: `hanger HOSTS SESSION MAX_HOLD`, in milliseconds.
//! Its lines are `ok` when it is connected, `held TOKEN`, and `lost TIME REASON`, with the time on the machine's monotonic clock.

use std::thread;
use std::time::Duration;

use zkcoord::{AcquireOptions, Client};

use crate::Outcome;
use crate::machine_clock::now;

pub(crate) fn main(arguments: &[String]) -> Outcome {
    let [hosts, session, limit] = arguments else {
        return Err("usage: hanger HOSTS SESSION MAX_HOLD".into());
    };
    let client =
        Client::builder(hosts).session_timeout(Duration::from_millis(session.parse()?)).connect().wait()?;
    println!("ok");
    let options = AcquireOptions::new().max_hold(Duration::from_millis(limit.parse()?));
    let guard = client.mutex("/lock").acquire().options(options).wait()?;
    guard.on_lost(|loss| println!("lost {} {loss:?}", now()))?;
    println!("held {}", guard.token());
    loop {
        thread::park();
    }
}

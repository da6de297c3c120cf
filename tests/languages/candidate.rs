//! Candidates for leader in Rust. election.test.mjs describes them.

use std::io::Read;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::Duration;

use zkcoord::{Client, Result, thread_owner};

const SESSION_TIMEOUT: Duration = Duration::from_secs(4);

static STOPPED: AtomicBool = AtomicBool::new(false);

fn run_for_leader(hosts: &str) -> Result<()> {
    let client = Client::builder(hosts).session_timeout(SESSION_TIMEOUT).connect().wait()?;
    let mutex = client.mutex("/election").asked_by(thread_owner());
    let mut lost = Vec::new();
    println!("ready");
    while !STOPPED.load(Ordering::Relaxed) {
        let Ok(guard) = mutex.acquire().timeout(Duration::from_millis(500)).wait() else { continue };
        while guard.is_held() && !STOPPED.load(Ordering::Relaxed) {
            // The server refuses the write of a leader that was deposed.
            let _written = guard.set_data("/leader", guard.token().to_string(), None).wait();
            sleep(Duration::from_millis(10));
        }
        if guard.is_held() {
            guard.release().wait()?;
        } else {
            lost.push(guard);
        }
    }
    client.close().wait()
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let (hosts, count) = (&arguments[1], arguments[2].parse().expect("a number of candidates"));
    scope(|scope| {
        for _ in 0..count {
            scope.spawn(|| run_for_leader(hosts).expect("a candidate"));
        }
        let _end = std::io::stdin().read_to_end(&mut Vec::new());
        STOPPED.store(true, Ordering::Relaxed);
    });
}

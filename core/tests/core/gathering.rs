//! Threads that lock and release again and again share each request. Against a real server.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::{TIMEOUT, machine};
use zkcoord::Client;
use zkcoord_testkit::{Frame, Op, Proxy, ZooKeeper};

const THREADS: usize = 3;

/// The number of cycles in a row that show that the threads wait for each other, and do not meet by chance, as they do up to four
/// times.
const IN_A_ROW: usize = 15;

/// Returns whether the threads had so many cycles in a row in which no write went out alone. Of three, one would if they were not
/// all together.
fn share_requests(frames: &[Frame]) -> bool {
    let is_single = |frame: &Frame| frame.is_request(Op::Create) || frame.is_request(Op::Delete);
    let multis = |frames: &[Frame]| frames.iter().filter(|frame| frame.is_request(Op::Multi)).count();
    frames.split(is_single).any(|frames| multis(frames) >= 2 * IN_A_ROW)
}

#[test]
fn threads_that_lock_again_and_again_share_each_request() {
    let _quiet = machine::quiet();
    // Writes are held back only for a near server, so the time of a write must not depend on the disk.
    let server = ZooKeeper::builder().property("forceSync", "no").start().unwrap();
    let proxy = Proxy::start(&server.hosts()).unwrap();
    let client = Client::connect(proxy.address()).wait().unwrap();
    // So the threads have as much time to come back as they ever get.
    proxy.delay(Duration::from_micros(150));
    let (is_over, start) = (AtomicBool::new(false), Instant::now());
    let are_shared = thread::scope(|scope| {
        for number in 0..THREADS {
            let (mutex, is_over) = (client.mutex(format!("/locks/{number}")), &is_over);
            // At the end, the last threads must not wait for those that have ended.
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    let guard = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
                    guard.release().timeout(TIMEOUT).wait().unwrap();
                }
            });
        }
        let mut are_shared = false;
        while !are_shared && start.elapsed() < 3 * TIMEOUT {
            proxy.clear_frames();
            thread::sleep(Duration::from_millis(250));
            are_shared = share_requests(&proxy.frames());
        }
        is_over.store(true, Ordering::Relaxed);
        are_shared
    });
    assert!(are_shared);
}

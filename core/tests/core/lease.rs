//! `lease_remaining`: how long a guard stays valid if no server answers any more.

use std::fs;
use std::future::{Future, IntoFuture};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Wake, Waker};
use std::time::{Duration, Instant};

use crate::support::{
    OUTLASTING_SESSION, ROOM, SESSION, SHORT_SESSION, Sandbox, TIMEOUT, expire_while_cut_off, granted,
    in_own_process, is_waiting,
};
use zkcoord::{Client, Guard, Loss, Op};
use zkcoord_testkit::{Frame, Op as Request, Proxy, ZooKeeper, eventually, shared};

#[test]
fn a_session_that_takes_the_place_of_an_expired_one_does_not_extend_its_lease() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let mut remaining = Duration::MAX;
    expire_while_cut_off(&client, &proxy, || {
        remaining = guard.lease_remaining().unwrap();
        proxy.renew_sessions();
        // The client closes the new session with the answer to its first request.
        proxy.delay(Duration::from_millis(50));
    });
    while guard.is_held() {
        let now = guard.lease_remaining().unwrap();
        assert!(now <= remaining, "{now:?} after {remaining:?}");
        remaining = now;
        std::thread::sleep(Duration::from_millis(1));
    }
    assert!(client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap().is_held());
}

#[test]
fn a_lease_is_renewed_while_servers_answer_and_zero_after_a_release() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let longest = client.session_timeout().unwrap() * 5 / 8;
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    let left = guard.lease_remaining().unwrap();
    assert!(left > Duration::ZERO && left <= longest, "{left:?}");
    guard.release().wait().unwrap();
    assert_eq!(guard.lease_remaining().unwrap(), Duration::ZERO);
}

#[test]
fn heartbeats_go_out_only_while_a_lock_is_held_or_waited_for() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.short_client_through(&proxy);
    let count = |frames: &[Frame], op| frames.iter().filter(|frame| frame.is_request(op)).count();
    let next = |op| {
        proxy.clear_frames();
        assert!(proxy.wait_for(TIMEOUT, |frames| count(frames, op) >= 3), "{op:?}");
    };
    let assert_idle = || {
        next(Request::Ping);
        assert_eq!(count(&proxy.frames(), Request::Any), count(&proxy.frames(), Request::Ping));
    };
    assert_idle();
    let other = sandbox.client().mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let mut waiting = client.mutex("/lock").acquire();
    assert!(is_waiting(&mut waiting));
    next(Request::Heartbeat);
    drop(other);
    let guard = granted(&mut waiting);
    next(Request::Heartbeat);
    guard.release().timeout(TIMEOUT).wait().unwrap();
    // A heartbeat may have left together with the release.
    next(Request::Ping);
    assert_idle();
}

#[test]
fn neither_a_handshake_nor_a_sync_nor_a_read_extends_a_lease() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.short_client_through(&proxy);
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    for write in [Request::Heartbeat, Request::Delete] {
        proxy.swallow_requests_at_random(write, 1.0, 0);
    }
    let session = client.session_id().unwrap();
    assert!(eventually(TIMEOUT, || {
        drop(client.mutex("/other").inspect().timeout(SHORT_SESSION / 8).wait());
        !guard.is_held()
    }));
    assert_eq!((guard.loss().unwrap(), client.session_id().unwrap()), (Some(Loss::LeaseEnded), session));
    assert!(proxy.frames().iter().any(|frame| frame.is_reply(Request::Sync)));
}

#[test]
fn a_lease_that_is_not_renewed_ends_and_the_lock_is_lost() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.short_client_through(&proxy);
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    let little = client.session_timeout().unwrap() / 4;
    proxy.stall(true);
    assert!(eventually(TIMEOUT, || guard.lease_remaining().unwrap() < little));
    // The guard reports the end in advance, unless this process did not run in the meantime.
    let (held, left) = (guard.is_held(), guard.lease_remaining().unwrap());
    assert!(held || left.is_zero());
    assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::LeaseEnded);
    assert_eq!(guard.lease_remaining().unwrap(), Duration::ZERO);
}

#[test]
fn a_lease_is_renewed_when_servers_answer_again() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    let some = client.session_timeout().unwrap() * 3 / 8;
    proxy.stall(true);
    assert!(eventually(TIMEOUT, || guard.lease_remaining().unwrap() < some));
    proxy.stall(false);
    assert!(eventually(TIMEOUT, || guard.lease_remaining().unwrap() > some));
    guard.check().unwrap();
}

#[test]
fn the_lease_of_a_multi_mutex_ends_with_the_first_lost_lock() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let guard = client.multi_mutex(["/a", "/b"]).acquire().wait().unwrap();
    assert!(guard.lease_remaining().unwrap() > Duration::ZERO);
    let (second, _) = guard.tokens().unwrap().pop().unwrap();
    sandbox.observer.delete(&sandbox.path(&second)).unwrap();
    assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::NodeDeleted);
    assert_eq!(guard.lease_remaining().unwrap(), Duration::ZERO);
    let error = guard.check().unwrap_err();
    assert!(error.message().contains(&second), "names the deleted node, not the first one: {error}");
}

/// A waker that keeps a thread of the client busy until it is told to continue.
struct Block {
    is_blocked: AtomicBool,
    resume: Mutex<mpsc::Receiver<()>>,
}

impl Wake for Block {
    fn wake(self: Arc<Block>) {
        if !self.is_blocked.swap(true, Ordering::SeqCst) {
            let _resumed = self.resume.lock().unwrap().recv_timeout(TIMEOUT);
        }
    }
}

/// Keeps the thread busy on which `op` ends, until the returned sender is used or dropped.
fn block_with<T: Send + 'static>(op: Op<T>) -> mpsc::Sender<()> {
    let (resume, receiver) = mpsc::channel();
    let block = Arc::new(Block { is_blocked: AtomicBool::new(false), resume: Mutex::new(receiver) });
    let waker = Waker::from(block.clone());
    let mut passes = pin!(op.into_future());
    assert!(passes.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    assert!(eventually(TIMEOUT, || block.is_blocked.load(Ordering::SeqCst)));
    resume
}

/// Keeps the worker busy, on which everything but the report of a loss happens. `/lock` is held.
fn block_worker(client: &Client) -> mpsc::Sender<()> {
    block_with(client.mutex("/lock").acquire().timeout(Duration::from_millis(200)))
}

#[test]
fn a_loss_is_told_in_time_although_the_worker_is_busy() {
    let name = "lease::a_loss_is_told_in_time_although_the_worker_is_busy";
    in_own_process(name, || {
        let sandbox = Sandbox::new();
        let client = sandbox.client_with(&shared().hosts(), OUTLASTING_SESSION);
        let guard = client.mutex("/lock").acquire().wait().unwrap();
        let (called, calls) = mpsc::channel();
        guard.on_lost(move |loss| called.send(loss).unwrap()).unwrap();
        let waiting = guard.lost().timeout(TIMEOUT);
        let resume = block_worker(&client);

        assert_eq!(waiting.wait().unwrap(), Loss::LeaseEnded);
        let loss = calls.recv_timeout(TIMEOUT).unwrap();
        assert_eq!((loss, guard.loss().unwrap()), (Loss::LeaseEnded, Some(Loss::LeaseEnded)));

        assert!(sandbox.children("/lock").contains(&guard.node()["/lock/".len()..].to_owned()), "given away");
        resume.send(()).unwrap();
        guard.release().timeout(TIMEOUT).wait().unwrap();
    });
}

/// The threads may be late, so that `check` notices the end of the lease first, and an answer extends the lease then.
#[test]
fn a_guard_whose_check_failed_stays_lost_when_a_late_answer_arrives() {
    let name = "lease::a_guard_whose_check_failed_stays_lost_when_a_late_answer_arrives";
    in_own_process(name, || {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        for check in [
            |guard: &Guard| guard.check().is_ok(),
            |guard: &Guard| !guard.lease_remaining().unwrap().is_zero(),
        ] {
            let client = sandbox.short_client_through(&proxy);
            let guard = client.mutex("/lock").acquire().wait().unwrap();
            proxy.clear_frames();
            proxy.hold_replies(true);
            assert!(
                proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|it| it.is_request(Request::Heartbeat)))
            );
            let resume_report = block_with(guard.lost().timeout(Duration::from_millis(200)));
            let resume_worker = block_worker(&client);
            proxy.hold_replies(false);
            assert!(eventually(TIMEOUT, || !check(&guard)));
            assert_eq!(guard.loss().unwrap(), Some(Loss::LeaseEnded));
            drop((resume_worker, resume_report));
            std::thread::sleep(client.session_timeout().unwrap() / 8);
            assert!(!guard.is_held() && guard.lease_remaining().unwrap().is_zero(), "held again");
            assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::LeaseEnded);
            guard.release().timeout(TIMEOUT).wait().unwrap();
        }
    });
}

/// The files of a server's configuration are read again when it is started again.
fn restart_with(zookeeper: &ZooKeeper, line: &str) {
    let folder = fs::read_link(format!("/proc/{}/cwd", zookeeper.pid(0).unwrap())).unwrap();
    let config = folder.join("0.cfg");
    zookeeper.kill(0).unwrap();
    // Of two lines with the same key the last one counts.
    let lines = fs::read_to_string(&config).unwrap() + line + "\n";
    fs::write(config, lines).unwrap();
    zookeeper.start_node(0).unwrap();
    zookeeper.wait_ready(TIMEOUT).unwrap();
}

#[test]
fn a_shorter_session_timeout_granted_on_a_reconnect_shortens_the_running_lease() {
    let zookeeper = ZooKeeper::start(1).unwrap();
    let proxy = Proxy::start(&zookeeper.host(0)).unwrap();
    let long = Duration::from_secs(60);
    let client = Client::builder(proxy.address()).session_timeout(long).connect().wait().unwrap();
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    assert_eq!(client.session_timeout().unwrap(), long);
    restart_with(&zookeeper, "maxSessionTimeout=4000");
    assert!(eventually(TIMEOUT, || client.session_timeout().unwrap() == SHORT_SESSION));
    assert!(guard.is_held());
    let term = SHORT_SESSION * 5 / 8;
    assert!(guard.lease_remaining().unwrap() <= term);
    // The heartbeat follows the new timeout, too.
    proxy.clear_frames();
    let heartbeats =
        |frames: &[Frame]| frames.iter().filter(|frame| frame.is_request(Request::Heartbeat)).count();
    let start = Instant::now();
    assert!(proxy.wait_for(TIMEOUT, |frames| heartbeats(frames) >= 4));
    assert!(start.elapsed() < SHORT_SESSION + ROOM, "{:?}", start.elapsed());
    let rival = Client::builder(zookeeper.hosts()).session_timeout(SESSION).connect().wait().unwrap();
    let mut waiting = rival.mutex("/lock").acquire();
    assert!(waiting.wait_for(Duration::from_millis(100)).is_none());
    proxy.stall(true);
    let _next = granted(&mut waiting);
    assert_eq!(guard.loss().unwrap(), Some(Loss::LeaseEnded));
}

#[test]
fn a_longer_session_timeout_granted_on_a_reconnect_is_reported_and_does_not_lengthen_the_lease() {
    let zookeeper = ZooKeeper::builder().property("maxSessionTimeout", "20000").start().unwrap();
    let long = Duration::from_secs(60);
    let client = Client::builder(zookeeper.hosts()).session_timeout(long).connect().wait().unwrap();
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    assert_eq!(client.session_timeout().unwrap(), SESSION);
    // A new leader counts with the timeout at which the session was created.
    restart_with(&zookeeper, "maxSessionTimeout=60000");
    assert!(eventually(TIMEOUT, || client.session_timeout().unwrap() == long));
    let again = client.mutex("/other").acquire().timeout(TIMEOUT).wait().unwrap();
    for guard in [guard, again] {
        assert!(guard.lease_remaining().unwrap() <= SESSION * 5 / 8);
    }
}

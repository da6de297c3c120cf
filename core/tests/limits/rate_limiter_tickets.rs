//! Many clients with one caller each draw tickets, instead of all writing the limiter's node.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use crate::support::grants::{assert_limit, record};
use crate::support::{IDLING_SESSION, Sandbox, TIMEOUT};
use zkcoord::{Client, Depth, ObjectKind, SweepOptions};
use zkcoord_testkit::{Op, Proxy, eventually};

const CLIENTS: usize = 20;
const PERMITS: u64 = 100;
const PER: Duration = Duration::from_secs(1);

const POOL: &str = "/limit/_zkcoord-pool";
const TICKETS: &str = "/limit/_zkcoord-tickets";

struct Fleet {
    clients: Vec<Client>,
    granted: AtomicU64,
    proxy: Proxy,
    sandbox: Sandbox,
}

/// Stops the workers when it is dropped, also by a failed assertion.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Fleet {
    fn new() -> Fleet {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let clients = (0..CLIENTS).map(|_| sandbox.client_with(&proxy.address(), IDLING_SESSION)).collect();
        proxy.delay(Duration::from_millis(10));
        Fleet { clients, granted: AtomicU64::new(0), proxy, sandbox }
    }

    /// Runs `meanwhile` while each client acquires and works in turn, and checks that they keep the limit.
    fn work(&self, meanwhile: impl FnOnce()) {
        let is_stopped = AtomicBool::new(false);
        let work = |client: &Client| {
            let (limiter, mut grants) = (client.rate_limiter("/limit", PERMITS, PER), Vec::new());
            while !is_stopped.load(Ordering::Relaxed) {
                record(&mut grants, 1, || limiter.acquire(1).timeout(TIMEOUT).wait().map(|()| true).unwrap());
                self.granted.fetch_add(1, Ordering::Relaxed);
                thread::sleep(Duration::from_millis(40));
            }
            grants
        };
        let grants: Vec<_> = thread::scope(|scope| {
            let stop = Stop(&is_stopped);
            let workers: Vec<_> = self.clients.iter().map(|client| scope.spawn(|| work(client))).collect();
            meanwhile();
            drop(stop);
            workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
        });
        assert_limit(&grants, PERMITS, PER);
    }

    /// Returns the version of a node, if it exists.
    fn version(&self, path: &str) -> Option<i32> {
        self.sandbox.observer.exists(&self.sandbox.path(path)).unwrap().map(|stat| stat.version)
    }

    fn await_draws(&self, count: i32) {
        assert!(eventually(TIMEOUT, || self.version(TICKETS) >= Some(count)), "{:?}", self.version(TICKETS));
    }

    fn await_grants(&self, count: u64) {
        let count = self.granted.load(Ordering::Relaxed) + count;
        assert!(eventually(TIMEOUT, || self.granted.load(Ordering::Relaxed) >= count));
    }
}

#[test]
fn a_fleet_draws_tickets_and_deletes_them_when_it_is_idle() {
    let fleet = Fleet::new();
    fleet.work(|| {
        fleet.await_draws(300);
        let operator = fleet.sandbox.client();
        let objects = operator.inspect_all("/", Depth::All).timeout(TIMEOUT).wait().unwrap();
        let objects: Vec<_> = objects.iter().map(|object| (object.path.as_str(), object.kind)).collect();
        assert_eq!(objects, [("/limit", ObjectKind::RateLimiter)]);
        operator.sweep("/", SweepOptions::new()).timeout(TIMEOUT).wait().unwrap();
        fleet.await_grants(20);
    });
    assert!(eventually(TIMEOUT, || fleet.version(TICKETS).or(fleet.version(POOL)).is_none()));
}

#[test]
fn the_limit_holds_while_responses_are_lost_and_the_tickets_are_deleted() {
    let fleet = Fleet::new();
    fleet.work(|| {
        for path in [TICKETS, POOL] {
            fleet.await_draws(50);
            // Their creator may have been faster.
            drop(fleet.sandbox.observer.delete(&fleet.sandbox.path(path)));
            fleet.await_grants(PERMITS);
        }
        fleet.await_draws(50);
        let _lossy = fleet.proxy.swallow_replies_at_random(Op::Multi, 0.02, 1);
        fleet.await_grants(2 * PERMITS);
    });
}

#[test]
fn a_busy_client_leaves_permits_for_the_checks_of_a_fleet() {
    let fleet = Fleet::new();
    fleet.work(|| fleet.await_draws(50));
    let busy = fleet.sandbox.client_with(&fleet.proxy.address(), IDLING_SESSION);
    let is_stopped = AtomicBool::new(false);
    let check = |client: &Client, pause| {
        let (limiter, mut allowed) = (client.rate_limiter("/limit", PERMITS, PER), 0);
        while !is_stopped.load(Ordering::Relaxed) {
            if limiter.check(1).timeout(TIMEOUT).wait().unwrap().allowed {
                fleet.granted.fetch_add(1, Ordering::Relaxed);
                allowed += 1;
            }
            thread::sleep(pause);
        }
        allowed
    };
    thread::scope(|scope| {
        let stop = Stop(&is_stopped);
        scope.spawn(|| check(&busy, Duration::from_millis(1)));
        fleet.await_grants(2 * PERMITS);
        let others = fleet.clients.iter();
        let others: Vec<_> =
            others.map(|client| scope.spawn(|| check(client, Duration::from_millis(100)))).collect();
        fleet.await_grants(4 * PERMITS);
        drop(stop);
        let allowed: u64 = others.into_iter().map(|other| other.join().unwrap()).sum();
        assert!(allowed >= PERMITS, "{allowed} of {} permits", 4 * PERMITS);
    });
}

#[test]
fn a_pool_of_a_newer_release_is_left_alone() {
    let fleet = Fleet::new();
    let (observer, path) = (&fleet.sandbox.observer, |path| fleet.sandbox.path(path));
    fleet.clients[0].rate_limiter("/limit", PERMITS, PER).try_acquire(1).timeout(TIMEOUT).wait().unwrap();
    observer.create_ephemeral(&path(POOL), b"zkp\x02").unwrap();
    observer.create_ephemeral(&path(TICKETS), b"").unwrap();
    fleet.work(|| {
        fleet.await_draws(1);
        fleet.await_grants(30);
    });
    assert_eq!(fleet.version(POOL), Some(0));
}

#[test]
fn the_tickets_get_the_acl_of_the_limiter() {
    const ALL_BUT_ADMIN: i32 = 15;
    const NO_AUTH: i32 = -102;
    let fleet = Fleet::new();
    let (observer, path) = (&fleet.sandbox.observer, |path| fleet.sandbox.path(path));
    fleet.clients[0].rate_limiter("/limit", PERMITS, PER).try_acquire(1).timeout(TIMEOUT).wait().unwrap();
    observer.set_permissions(&path("/limit"), ALL_BUT_ADMIN).unwrap();
    fleet.work(|| {
        fleet.await_draws(50);
        for child in [POOL, TICKETS] {
            let refusal = || observer.set_permissions(&path(child), ALL_BUT_ADMIN).unwrap_err();
            assert!(eventually(TIMEOUT, || refusal().code() == Some(NO_AUTH)), "{}", refusal());
        }
    });
}

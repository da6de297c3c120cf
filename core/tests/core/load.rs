//! Work that takes long: it must not keep a client from renewing the leases of its locks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::support::{OUTLASTING_SESSION, SHORT_SESSION, Sandbox, in_own_process};
use zkcoord::{Client, Depth, ErrorCode, Guard, ObjectKind};
use zkcoord_testkit::{Observer, ZooKeeper, eventually, shared};

const LONG: Duration = Duration::from_secs(120);

/// Notes how much of a guard's lease was left at least.
struct LeaseMeter {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<(Duration, Guard)>,
}

impl LeaseMeter {
    fn start(guard: Guard) -> LeaseMeter {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = stop.clone();
        let thread = std::thread::spawn(move || {
            let mut lowest = Duration::MAX;
            while !stopped.load(Ordering::Relaxed) {
                lowest = lowest.min(guard.lease_remaining().unwrap());
                std::thread::sleep(Duration::from_millis(2));
            }
            (lowest, guard)
        });
        LeaseMeter { stop, thread }
    }

    /// Returns the shortest lease, and the guard.
    fn stop(self) -> (Duration, Guard) {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap()
    }
}

struct Server {
    zookeeper: ZooKeeper,
    observer: Observer,
}

impl Server {
    fn start() -> Server {
        let zookeeper = ZooKeeper::start(1).unwrap();
        let observer = Observer::connect(&zookeeper.hosts()).unwrap();
        Server { zookeeper, observer }
    }

    fn client(&self, session_timeout: Duration) -> Client {
        Client::builder(self.zookeeper.hosts()).session_timeout(session_timeout).connect().wait().unwrap()
    }

    /// Makes contenders of Curator in `directory`.
    fn enqueue(&self, directory: &str, count: usize) {
        self.observer.create_all(directory).unwrap();
        let uuid = "6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b";
        let path = |number| format!("{directory}/_c_{uuid}-lock-{number:010}");
        let paths: Vec<_> = (0..count).map(path).collect();
        self.observer.create_many(&paths, b"web-1").unwrap();
    }
}

#[test]
fn an_inspection_of_a_long_queue_and_large_batches_leave_a_lease() {
    let name = "load::an_inspection_of_a_long_queue_and_large_batches_leave_a_lease";
    inspect_beside_batches(name, 10_000, 2_000, OUTLASTING_SESSION);
}

#[test]
#[ignore = "long"]
fn timed_long_a_short_lease_outlasts_the_inspection_of_a_very_long_queue() {
    let name = "load::timed_long_a_short_lease_outlasts_the_inspection_of_a_very_long_queue";
    inspect_beside_batches(name, 100_000, 10_000, SHORT_SESSION);
}

fn inspect_beside_batches(test: &str, contenders: usize, adds: usize, session: Duration) {
    in_own_process(test, || {
        let server = Server::start();
        server.enqueue("/long", contenders);
        let client = server.client(session);
        let meter = LeaseMeter::start(client.mutex("/held").acquire().wait().unwrap());
        let start = Instant::now();
        let mut inspecting = client.mutex("/long").inspect();
        let (mut added, counter) = (0, client.counter("/counter"));
        let queue = loop {
            let done = Arc::new(AtomicUsize::new(0));
            for _ in 0..adds {
                let done = done.clone();
                counter.add(1).on_done(move |sum| {
                    sum.unwrap();
                    done.fetch_add(1, Ordering::Relaxed);
                });
            }
            assert!(eventually(LONG, || done.load(Ordering::Relaxed) == adds));
            added += adds;
            if let Some(queue) = inspecting.wait_for(Duration::ZERO) {
                break queue.unwrap();
            }
        };
        let took = start.elapsed();
        let (lowest, guard) = meter.stop();
        println!("inspected {} in {took:?}, {added} adds, lowest lease {lowest:?}", queue.len());
        assert_eq!((queue.len(), queue.iter().filter(|it| it.is_holder).count()), (contenders, 1));
        assert!(queue[0].is_holder && queue.iter().all(|contender| contender.identity == "web-1"));
        assert!(guard.is_held() && lowest > session / 4, "lowest lease {lowest:?}");
    });
}

#[test]
fn a_directory_with_too_many_children_ends_as_an_error_and_not_as_a_loop() {
    let name = "load::a_directory_with_too_many_children_ends_as_an_error_and_not_as_a_loop";
    in_own_process(name, || {
        const CHILDREN: usize = (1 << 18) + 1;
        let server = Server::start();
        server.enqueue("/crowded", CHILDREN);
        let client = server.client(LONG);
        let guard = client.mutex("/held").acquire().wait().unwrap();
        let mutex = client.mutex("/crowded");

        let errors = [
            mutex.inspect().timeout(LONG).wait().unwrap_err(),
            mutex.acquire().timeout(LONG).wait().unwrap_err(),
            client.group("/crowded").members().timeout(LONG).wait().unwrap_err(),
            client.group("/crowded").watch().next().timeout(LONG).wait().unwrap_err(),
        ];
        for error in errors {
            assert_eq!(error.code(), ErrorCode::Unsupported, "{error}");
            let text = error.message();
            // The own node of the acquire counts too.
            assert!(
                text.contains("/crowded") && text.contains("children") && text.contains("262144"),
                "{text}"
            );
        }
        let all = client.inspect_all("/", Depth::All).timeout(LONG).wait().unwrap();
        let kinds: Vec<_> = all.iter().map(|object| (object.path.as_str(), object.kind)).collect();
        assert_eq!(kinds, [("/crowded", ObjectKind::Unreadable), ("/held", ObjectKind::Mutex)]);

        assert!(eventually(LONG, || client
            .mutex("/other")
            .try_acquire()
            .wait()
            .is_ok_and(|it| it.is_some())));
        assert!(guard.is_held());
        let left = || server.observer.exists("/crowded").unwrap().unwrap().num_children;
        assert!(eventually(LONG, || left() == CHILDREN as i32), "{}", left());
    });
}

#[test]
fn a_request_that_is_too_large_is_refused_and_the_connection_stays() {
    const LOCKS: usize = 300;
    let sandbox = Sandbox::new();
    let client = sandbox.client_with(&shared().hosts(), LONG);
    sandbox.observer.create(&sandbox.path("/data"), b"old").unwrap();
    let paths: Vec<_> = (0..LOCKS).map(|number| format!("/{number:03}{}", "x".repeat(3_900))).collect();
    // The locks are acquired one after the other, and a missing directory would cost each two more round trips.
    paths.chunks(100).for_each(|paths| {
        let directories: Vec<_> = paths.iter().map(|path| sandbox.path(path)).collect();
        sandbox.observer.create_many(&directories, b"").unwrap();
    });
    let guard = client.multi_mutex(&paths).acquire().timeout(LONG).wait().unwrap();
    let states = Arc::new(AtomicUsize::new(0));
    let counted = states.clone();
    let count = move |_| {
        counted.fetch_add(1, Ordering::Relaxed);
    };
    let _counting = client.on_state(count).unwrap();
    for _ in 0..2 {
        let error = guard.set_data("/data", b"new", None).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
        assert!(error.message().contains("bytes") && error.message().contains("/data"), "{error}");
    }
    guard.release().timeout(LONG).wait().unwrap();
    assert_eq!(
        (sandbox.observer.data(&sandbox.path("/data")).unwrap().unwrap().0, states.load(Ordering::Relaxed)),
        (b"old".to_vec(), 0)
    );
}

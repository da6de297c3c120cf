//! Helpers that the tests against a real server share.

#![allow(dead_code, reason = "every test program uses a part of it")]
#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

mod exclusion;
pub(crate) mod grants;

pub(crate) mod machine_clock;
pub(crate) mod misses;
pub(crate) mod peer;
pub(crate) mod tier;

use std::hash::BuildHasher;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{LazyLock, OnceLock, mpsc};
use std::time::Duration;

use zkcoord::{Client, Guard, Loss, Mutex, Op, State};
use zkcoord_testkit::{Observer, Proxy, ZooKeeper, eventually, shared};

#[allow(unused_imports, reason = "every test program uses a part of it")]
pub(crate) use tier::{seed, setting, size};

/// The longest wait for anything that must happen: longer than it ever takes, short enough to notice a hang.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// The usual session timeout. No stall of the machine loses a lock or a connection with it.
pub(crate) const SESSION: Duration = Duration::from_secs(20);

/// The session timeout of tests that wait for the end of a lease or a session. A lock survives a stall of 2 s with it.
pub(crate) const SHORT_SESSION: Duration = Duration::from_secs(4);

/// The session timeout of tests in which a session outlasts its lease. It does so by 3 s.
pub(crate) const OUTLASTING_SESSION: Duration = Duration::from_secs(8);

/// The session timeout of tests that wait until a path is idle, which takes four of them.
pub(crate) const IDLING_SESSION: Duration = Duration::from_secs(2);

/// A timeout that is meant to pass, but only after the call has sent its requests and read the answers that it gets.
pub(crate) const DEADLINE: Duration = Duration::from_secs(2);

/// The time by which a call may miss its deadline on a busy machine.
pub(crate) const ROOM: Duration = Duration::from_secs(3);

/// Held by a test that sets the logger, of which the process has one.
pub(crate) static LOG: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

/// Returns three servers that the tests of this process share. No test may stop one of them.
pub(crate) fn ensemble() -> &'static ZooKeeper {
    static ENSEMBLE: LazyLock<ZooKeeper> = LazyLock::new(|| ZooKeeper::start(3).unwrap());
    &ENSEMBLE
}

/// Returns a path that no other test uses.
pub(crate) fn fresh_root() -> String {
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    // Not the process id, which may be reused while a shared server runs.
    static PROCESS: LazyLock<u32> = LazyLock::new(|| std::hash::RandomState::new().hash_one(()) as u32);
    format!("/t{:08x}-{}", *PROCESS, NUMBER.fetch_add(1, Ordering::Relaxed))
}

/// One test's part of a server, usually the shared one: a chroot of its own, and an observer from outside.
pub(crate) struct Sandbox {
    address: String,
    pub(crate) root: String,
    pub(crate) observer: Observer,
}

impl Sandbox {
    pub(crate) fn new() -> Sandbox {
        Sandbox::on(shared())
    }

    pub(crate) fn on(server: &ZooKeeper) -> Sandbox {
        let (address, root) = (server.host(0), fresh_root());
        let observer = Observer::connect(&address).unwrap();
        observer.create_all(&root).unwrap();
        Sandbox { address, root, observer }
    }

    /// A client of this sandbox, connected directly to the server.
    pub(crate) fn client(&self) -> Client {
        self.client_at(&self.address)
    }

    /// A client of this sandbox that connects through `proxy`.
    pub(crate) fn client_through(&self, proxy: &Proxy) -> Client {
        self.client_at(&proxy.address())
    }

    /// A client with a [`SHORT_SESSION`] that connects through `proxy`.
    pub(crate) fn short_client_through(&self, proxy: &Proxy) -> Client {
        self.client_with(&proxy.address(), SHORT_SESSION)
    }

    pub(crate) fn client_at(&self, address: &str) -> Client {
        self.client_with(address, SESSION)
    }

    pub(crate) fn client_with(&self, address: &str, session_timeout: Duration) -> Client {
        let hosts = format!("{address}{}", self.root);
        Client::builder(hosts)
            .session_timeout(session_timeout)
            .connect_timeout(TIMEOUT)
            .connect()
            .wait()
            .unwrap()
    }

    pub(crate) fn proxy(&self) -> Proxy {
        Proxy::start(&self.address).unwrap()
    }

    /// The full path of a node of this sandbox.
    pub(crate) fn path(&self, path: &str) -> String {
        format!("{}{path}", self.root)
    }

    /// The children of a node of this sandbox; none if the node is missing.
    pub(crate) fn children(&self, path: &str) -> Vec<String> {
        self.observer.children(&self.path(path)).unwrap().unwrap_or_default()
    }

    /// Waits until a node of this sandbox has `count` children.
    pub(crate) fn await_children(&self, path: &str, count: usize) {
        let reached = eventually(TIMEOUT, || self.children(path).len() == count);
        assert!(reached, "{path} has {:?}, not {count}", self.children(path));
    }
}

/// Returns whether an operation is still pending. Starts the operation if necessary.
///
/// The operation gets a tenth of a second and five round trips to the server, so that it gets more time on a slow machine.
pub(crate) fn is_waiting<T: Send + 'static>(op: &mut Op<T>) -> bool {
    static OBSERVER: LazyLock<Observer> = LazyLock::new(|| Observer::connect(&shared().hosts()).unwrap());
    (0..5).all(|_| op.wait_for(Duration::from_millis(20)).is_none() && OBSERVER.exists("/").is_ok())
}

/// Returns when the client has handled the answers to all requests that it has sent. Costs one read, of `/none`.
pub(crate) fn settle(client: &Client) {
    client.counter("/none").get_stale().timeout(TIMEOUT).wait().unwrap();
}

/// Calls `start` while the worker of all clients is paused, so that the client finds all operations that were started at one moment. Costs
/// one read, of `/none`.
pub(crate) fn while_paused<T>(client: &Client, start: impl FnOnce() -> T) -> T {
    let (pause, paused) = mpsc::channel();
    let (_resume, resumed) = mpsc::channel::<()>();
    client.counter("/none").get_stale().on_done(move |_| {
        pause.send(()).unwrap();
        let _disconnected = resumed.recv();
    });
    paused.recv_timeout(TIMEOUT).unwrap();
    start()
}

/// Starts operations that cannot be done yet.
pub(crate) fn started<T: Send + 'static>(ops: impl IntoIterator<Item = Op<T>>) -> Vec<Op<T>> {
    let start = |mut op: Op<T>| {
        assert!(op.wait_for(Duration::ZERO).is_none());
        op
    };
    ops.into_iter().map(start).collect()
}

/// Starts all operations before `proxy` passes on an answer, and returns their results. None may fail.
pub(crate) fn all_while_held<T: Send + 'static>(proxy: &Proxy, ops: impl Iterator<Item = Op<T>>) -> Vec<T> {
    proxy.hold_replies(true);
    let ops = started(ops);
    proxy.hold_replies(false);
    all_at_once(ops)
}

/// Waits until a lock is granted.
pub(crate) fn granted(op: &mut Op<Guard>) -> Guard {
    op.wait_for(TIMEOUT).expect("granted in time").unwrap()
}

/// Starts to acquire a mutex `count` times, one after the other.
pub(crate) fn start_waiting(mutex: &Mutex, count: usize) -> Vec<Op<Guard>> {
    started((0..count).map(|_| mutex.acquire()))
}

/// Ends the session of a client that connects through `proxy`, and its connection together with the messages that are held
/// on it. The client cannot reconnect before `meanwhile` has returned.
pub(crate) fn expire_while_cut_off(client: &Client, proxy: &Proxy, meanwhile: impl FnOnce()) {
    let session = client.session_id().unwrap();
    proxy.refuse(true);
    shared().expire(session).unwrap();
    meanwhile();
    proxy.hold_requests(false);
    proxy.hold_replies(false);
    proxy.refuse(false);
}

/// Starts `write` while the client cannot connect through `proxy`, and lets it lose `guard` before it connects again. The lock's
/// node still exists then.
pub(crate) fn lose_while_cut_off(
    client: &Client,
    proxy: &Proxy,
    guard: &Guard,
    write: impl FnOnce() -> Op<()>,
) -> Op<()> {
    // The node stays until this has returned.
    guard.on_lost(|_| std::thread::sleep(SHORT_SESSION)).unwrap();
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let mut writing = write().timeout(TIMEOUT);
    assert!(is_waiting(&mut writing));
    guard.max_hold(Duration::ZERO).unwrap();
    assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::HeldTooLong);
    proxy.refuse(false);
    writing
}

/// Runs `body` in a process of its own, for a test that occupies the worker which all clients of a process share. `test` is the full
/// name of the calling test.
pub(crate) fn in_own_process(test: &str, body: impl FnOnce()) {
    const INSIDE: &str = "ZKCOORD_TEST_OWN_PROCESS";
    if std::env::var_os(INSIDE).is_some() {
        return body();
    }
    let mut process = Command::new(std::env::current_exe().unwrap());
    let output = process.args(["--exact", test, "--include-ignored"]).env(INSIDE, "1").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{text}");
}

/// The command that runs one of the examples.
pub(crate) fn example(name: &str) -> Command {
    // TARGET/PROFILE/build/PACKAGE/HASH/out/TEST
    let example = std::env::current_exe().unwrap().ancestors().nth(5).unwrap().join("examples").join(name);
    assert!(example.is_file(), "{} is missing: run `cargo build -p zkcoord --examples`", example.display());
    Command::new(example)
}

/// The command that runs one of the programs in `programs/`.
pub(crate) fn program(name: &str) -> Command {
    let mut command = example("test-program");
    command.arg(name);
    command
}

/// Returns the library that shifts the wall clock of a process (`clock.c`). Compiles it first.
pub(crate) fn shifted_clock() -> &'static Path {
    static LIBRARY: OnceLock<PathBuf> = OnceLock::new();
    LIBRARY.get_or_init(|| {
        let library = Path::new(env!("CARGO_TARGET_TMPDIR")).join("clock.so");
        // Renamed into place, because other test programs may have loaded it.
        let new = library.with_extension(std::process::id().to_string());
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/clock.c");
        let mut compile = Command::new("cc");
        assert!(compile.args(["-shared", "-fPIC", "-o"]).arg(&new).arg(source).status().unwrap().success());
        std::fs::rename(new, &library).unwrap();
        library
    })
}

/// Starts all operations before it waits for the first, and returns their results. None may fail.
pub(crate) fn all_at_once<T: Send + 'static>(ops: Vec<Op<T>>) -> Vec<T> {
    outcomes_at_once(ops).into_iter().map(Result::unwrap).collect()
}

/// Starts all operations before it waits for the first, and returns their outcomes.
pub(crate) fn outcomes_at_once<T: Send + 'static>(mut ops: Vec<Op<T>>) -> Vec<zkcoord::Result<T>> {
    // An operation may complete as soon as it has been started, and then returns its result here.
    let early: Vec<_> = ops.iter_mut().map(|op| op.wait_for(Duration::ZERO)).collect();
    let outcome = |(op, early): (&mut Op<T>, Option<_>)| early.or_else(|| op.wait_for(TIMEOUT));
    ops.iter_mut().zip(early).map(outcome).map(Option::unwrap).collect()
}

/// Sets the flag that stops a test's threads, even if the test panics. Their scope would otherwise wait forever.
pub(crate) struct SetOnDrop<'a>(pub(crate) &'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

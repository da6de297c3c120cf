//! The surroundings of the core in a simulation: hosts, their clocks, the network and the ensemble.
//!
//! A run has one thread, and its world is that thread's. So the core reaches it as it would reach a system, without a handle.
//!
//! | file | content |
//! | --- | --- |
//! | `host.rs` | processes that can be paused and killed, and their clocks |
//! | `network.rs` | connections that are slow, stall, and break |
//! | `balancer.rs` | one address for several servers |
//! | `connection_limit.rs` | the servers' limit on the connections from one address |
//! | `disk.rs` | the slow disk of a standalone server |
//! | `client.rs` | the client of one connection, in place of zookeeper-client |
//! | `traffic.rs` | the requests and bytes that were sent |
//! | `history.rs` | what has happened, and which promises were broken |

pub mod balancer;
pub mod client;
pub mod connection_limit;
pub mod disk;
mod history;
mod host;
pub mod network;
pub mod traffic;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tokio::runtime::{Builder, RngSeed};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};
use zkcoord_memory_server::ensemble::{Ensemble, Millis, SessionId};

pub use history::{Detail, History, Violation, count, has_violation, note, order, violation};
pub use host::Host;

struct World {
    start: Instant,
    /// The longest time that a message takes between a host and a server, unless there is a fault.
    latency: Millis,
    ensemble: Ensemble,
    hosts: Vec<host::State>,
    network: network::Network,
    balancer: Option<balancer::Balancer>,
    connection_limit: connection_limit::ConnectionLimit,
    disk: disk::Disk,
    traffic: traffic::Traffic,
    /// The sessions for which a client has sent a close request.
    closed_sessions: BTreeSet<SessionId>,
    history: History,
    /// The time at which [`drive`] looks next, and the means to make it look earlier.
    next_look: Millis,
    changed: Arc<Notify>,
}

thread_local! {
    static WORLD: RefCell<Option<World>> = const { RefCell::new(None) };
}

fn with<T>(work: impl FnOnce(&mut World) -> T) -> T {
    WORLD.with_borrow_mut(|world| work(world.as_mut().expect("the world of this thread has begun")))
}

/// Runs a function with all chance seeded. It gets a new thread, so that no run leaves anything to the next.
pub fn on_virtual_time<T: Send>(seed: u64, work: impl AsyncFnOnce() -> T + Send) -> T {
    let run = move || {
        fastrand::seed(seed);
        let mut builder = Builder::new_current_thread();
        builder.enable_time().start_paused(true).rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()));
        builder.build().expect("a runtime is made").block_on(work())
    };
    thread::scope(|scope| {
        let thread = thread::Builder::new().name(format!("seed {seed}")).stack_size(16 << 20);
        thread
            .spawn_scoped(scope, run)
            .expect("a thread starts")
            .join()
            .expect("the simulator does not panic")
    })
}

/// Gives the current thread a world. Call it inside [`on_virtual_time`].
pub fn begin(latency: Millis, ensemble: Ensemble, detail: Detail) {
    let changed = Arc::new(Notify::new());
    tokio::spawn(drive(changed.clone()));
    let (hosts, network, history) = (Vec::new(), network::Network::default(), History::new(detail));
    WORLD.set(Some(World {
        start: Instant::now(),
        latency,
        ensemble,
        hosts,
        network,
        balancer: None,
        connection_limit: connection_limit::ConnectionLimit::default(),
        disk: disk::Disk::default(),
        traffic: traffic::Traffic::default(),
        closed_sessions: BTreeSet::new(),
        history,
        next_look: 0,
        changed,
    }));
}

/// Returns the history so far, and begins another one.
pub fn take_history() -> History {
    with(|world| std::mem::replace(&mut world.history, History::new(Detail::Nothing)))
}

/// Returns the true time since the beginning of the run.
pub fn now() -> Millis {
    with(|world| world.now())
}

/// Lets a check look at the servers without affecting the run.
pub fn observe<T>(look: impl FnOnce(&Ensemble) -> T) -> T {
    with(|world| look(&world.ensemble))
}

/// Lets a fault or a check reach the servers.
pub fn ensemble<T>(work: impl FnOnce(&mut Ensemble) -> T) -> T {
    with(|world| {
        world.advance();
        let result = work(&mut world.ensemble);
        world.changed.notify_one();
        result
    })
}

pub async fn sleep(time: Millis) {
    tokio::time::sleep(Duration::from_millis(time)).await;
}

/// Moves the messages and runs the servers.
async fn drive(changed: Arc<Notify>) {
    loop {
        let next = with(|world| {
            world.advance();
            world.next_look = world.ensemble.next_timer().min(world.network.next_arrival());
            world.start + Duration::from_millis(world.next_look)
        });
        let _either = timeout_at(next, changed.notified()).await;
    }
}

impl World {
    fn now(&self) -> Millis {
        self.start.elapsed().as_millis() as Millis
    }

    fn advance(&mut self) {
        self.ensemble.advance(self.now());
        self.deliver();
    }
}

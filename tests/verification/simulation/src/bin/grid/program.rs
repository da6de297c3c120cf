//! One run of a cell, with the default session timeout.
//!
//! 1. The clients connect, and all but the callers take a lock each.
//! 2. The first fault strikes. Afterwards each client writes, and takes a new lock if it has lost its own.
//! 3. After the gap, the second fault strikes. Only what it costs is measured.

use std::time::Duration;

use futures_util::future::{join, try_join_all};
use tokio::sync::watch;
use zkcoord::{Client, ErrorCode, Guard, Sasl};
use zkcoord_memory_server::ensemble::{Config, Ensemble, Millis};
use zkcoord_world::balancer::{self, Policy};
use zkcoord_world::{self as world, Detail, Host, connection_limit, network, sleep};

use crate::cells::Cell;
use crate::faults::FOREVER;
use crate::figures::{Figures, Row};

/// How long the clients are watched after their recovery. It is longer than a lease.
const AFTERMATH: Millis = 7000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Has no lock, and makes a call when the second fault begins.
    Caller,
    /// Never checks its lock.
    Holder,
    /// Listens for the loss of its lock.
    Listener,
    /// Makes a few guarded writes a second.
    Writer,
}

pub const KINDS: [(&str, Kind); 4] = [
    ("caller", Kind::Caller),
    ("holder", Kind::Holder),
    ("listener", Kind::Listener),
    ("writer", Kind::Writer),
];

pub fn run(cell: &Cell, round: u64) -> Figures {
    let seed = cell.seed(round);
    world::on_virtual_time(seed, async || {
        let ensemble = Ensemble::new(Config { servers: cell.servers, seed, ..Config::default() });
        world::begin(1, ensemble, Detail::Nothing);
        tokio::select! {
            figures = measure(cell) => figures,
            () = sleep(FOREVER / 2) => panic!("{} hangs in round {round}", cell.label()),
        }
    })
}

async fn measure(cell: &Cell) -> Figures {
    let fleet: Vec<Host> = (0..cell.clients).map(|_| Host::start()).collect();
    balancer::rotate(Policy::Random, 0..cell.servers);
    let kinds = KINDS.into_iter().cycle();
    let members =
        on_hosts(&fleet, kinds.map(|(_, kind)| Member::start(cell.hosts, cell.is_secured, kind))).await;
    if cell.is_crowd() {
        connection_limit::share_address();
    }
    // Sessions expire at ticks, so each fault begins anywhere between two of them.
    sleep(fastrand::u64(3000..5000)).await;
    cell.first.inject(&fleet, cell.servers).await;
    let members = on_hosts(&fleet, members.into_iter().map(Member::recover)).await;
    sleep(cell.gap + fastrand::u64(..2000)).await;

    let (refusals, end) = (connection_limit::refusals(), watch::Sender::new(None));
    let observing = on_hosts(&fleet, members.into_iter().map(|member| member.observe(end.subscribe())));
    let (rows, ()) = join(observing, async {
        // Let the members note their state first.
        sleep(1).await;
        cell.second.inject(&fleet, cell.servers).await;
        end.send_replace(Some(world::now()));
    })
    .await;
    Figures::new(&rows, (connection_limit::refusals() - refusals) as u64)
}

/// Runs one program on each host, and returns their results.
async fn on_hosts<F>(fleet: &[Host], programs: impl Iterator<Item = F>) -> Vec<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    try_join_all(fleet.iter().zip(programs).map(|(host, program)| host.spawn(program)))
        .await
        .expect("no panic")
}

struct Member {
    kind: Kind,
    client: Client,
    guard: Option<Guard>,
}

impl Member {
    async fn start(hosts: &str, is_secured: bool, kind: Kind) -> Member {
        // The heartbeats of a real fleet are not in step.
        sleep(fastrand::u64(..2500)).await;
        let builder = Client::builder(hosts).identity("host");
        let builder = if is_secured {
            builder.sasl(Sasl::digest("user", "password")).acl(zkcoord::Acl::Open)
        } else {
            builder
        };
        let client = builder.connect().await.expect("there is no fault yet");
        Member { kind, client, guard: None }.recover().await
    }

    async fn recover(mut self) -> Member {
        self.write().await;
        if self.kind != Kind::Caller && !self.guard.as_ref().is_some_and(|guard| guard.is_held()) {
            let path = format!("/locks/{}/{}", Host::current(), world::now());
            let guard = self.client.mutex(path).acquire().await.expect("a free lock is granted");
            if self.kind == Kind::Listener {
                guard.on_lost(drop).expect("the client is open");
            }
            self.guard = Some(guard);
        }
        self
    }

    /// Returns the time at which a write has succeeded.
    async fn write(&self) -> Millis {
        while self.client.value(format!("/{}", Host::current())).set("").await.is_err() {
            sleep(100).await;
        }
        world::now()
    }

    /// Returns what the second fault costs this client. `end` gets the time at which the fault is over.
    async fn observe(self, mut end: watch::Receiver<Option<Millis>>) -> Row {
        let connections = || network::connections_of(Host::current()).0 as u64;
        let (session, earlier_connections, mut unknown) = (self.client.session_id().ok(), connections(), 0);
        let recovering = async {
            let early_call = match self.kind {
                Kind::Caller => {
                    sleep(200).await;
                    Some(self.write().await)
                }
                _ => None,
            };
            let end = end.wait_for(Option::is_some).await.ok().and_then(|end| *end).expect("the fault ends");
            let written = match early_call {
                Some(written) => written,
                None => self.write().await,
            };
            sleep(AFTERMATH).await;
            self.write().await;
            written.saturating_sub(end)
        };
        let wait = tokio::select! {
            wait = recovering => wait,
            () = self.keep_writing(&mut unknown), if self.kind == Kind::Writer => unreachable!("it never stops"),
        };
        let has_lost_session = self.client.session_id().ok() != session;
        let has_lost_lock = self.guard.is_some_and(|guard| !guard.is_held());
        [
            wait / 100,
            connections() - earlier_connections,
            has_lost_lock.into(),
            has_lost_session.into(),
            unknown,
        ]
    }

    /// Makes guarded writes, and counts those whose outcome is unknown.
    async fn keep_writing(&self, unknown: &mut u64) {
        let (guard, path) =
            (self.guard.as_ref().expect("a writer has a lock"), format!("/{}", Host::current()));
        loop {
            sleep(fastrand::u64(200..600)).await;
            let written = guard.set_data(&path, "x", None).timeout(Duration::from_secs(30)).await;
            *unknown += u64::from(written.is_err_and(|error| error.code() == ErrorCode::Indeterminate));
        }
    }
}

//! The faults of the grid. Each strikes all clients at once.

use zkcoord_memory_server::ensemble::{self, Millis};
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, Host, disk, sleep};

/// Longer than any run.
pub const FOREVER: Millis = 3_600_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Calm,
    /// The leader is killed, and starts again after 4 s.
    Restart,
    /// The leader is frozen for this long.
    Pause(Millis),
    /// The leader is frozen five times for 3 s, 2 s apart.
    FivePauses,
    /// The same happens to the clients' processes.
    ClientPauses,
    /// The servers' disks stall for 20 s.
    Stall,
    /// The present connections go silent for good, as when a NAT forgets them. New ones work.
    DeadConnection,
    /// Each client's server stops responding to it for good, but still accepts connections.
    SilentServer,
    /// The same, and the connection is reset.
    CrashedServer,
    /// For 4 s no packets get through. TCP delivers them afterwards.
    DroppedPackets,
    /// A proxy discards everything for 4 s.
    SilentProxy,
    /// For 20 s, all responses are this late.
    Late(Millis),
    /// The connections are reset. The faults below begin with that, and strike during the reconnect.
    Reset,
    /// The servers need 3 s for one handshake of each client.
    QueuedHandshakes,
    /// New connections are refused for 3 s.
    RefusedHandshakes,
    /// The next handshake is answered after this long, and then its connection goes silent for good.
    SilentAfterHandshake(Millis),
}

pub const ALL: [(&str, Fault); 20] = [
    ("calm", Fault::Calm),
    ("restart", Fault::Restart),
    ("pause-4", Fault::Pause(4000)),
    ("pause-20", Fault::Pause(20_000)),
    ("five-pauses", Fault::FivePauses),
    ("client-pauses", Fault::ClientPauses),
    ("stall", Fault::Stall),
    ("dead-connection", Fault::DeadConnection),
    ("silent-server", Fault::SilentServer),
    ("crashed-server", Fault::CrashedServer),
    ("dropped-packets", Fault::DroppedPackets),
    ("silent-proxy", Fault::SilentProxy),
    ("late-3", Fault::Late(3000)),
    ("late-5", Fault::Late(5000)),
    ("late-7", Fault::Late(7000)),
    ("reset", Fault::Reset),
    ("queued-handshakes", Fault::QueuedHandshakes),
    ("refused-handshakes", Fault::RefusedHandshakes),
    ("handshake-then-silence", Fault::SilentAfterHandshake(0)),
    ("slow-handshake-then-silence", Fault::SilentAfterHandshake(1000)),
];

impl Fault {
    /// Returns whether only another server can end the outage.
    pub fn needs_ensemble(self) -> bool {
        matches!(self, Fault::SilentServer | Fault::CrashedServer)
    }

    /// Returns when the fault is over, or at once if it has no end.
    pub async fn inject(self, fleet: &[Host], servers: usize) {
        let reset = || fleet.iter().copied().for_each(network::reset);
        match self {
            Fault::Calm => {}
            Fault::Restart => interrupt_leader(ensemble::Fault::Kill, 4000, ensemble::Fault::Start).await,
            Fault::Pause(time) => pause_leader(time).await,
            Fault::FivePauses => {
                for _ in 0..5 {
                    sleep(2000).await;
                    pause_leader(3000).await;
                }
            }
            Fault::ClientPauses => {
                for _ in 0..5 {
                    sleep(2000).await;
                    fleet.iter().copied().for_each(Host::pause);
                    sleep(3000).await;
                    fleet.iter().copied().for_each(Host::resume);
                }
            }
            Fault::Stall => {
                match servers {
                    1 => disk::slow_down(20_000, 20_000),
                    _ => world::ensemble(|ensemble| ensemble.delay_log(20_000, 20_000)),
                }
                sleep(20_000).await;
            }
            Fault::DeadConnection => network::silence_connections(),
            Fault::SilentServer | Fault::CrashedServer => {
                for &host in fleet {
                    drop_packets(host, network::server_of(host).expect("it has connected"), FOREVER);
                }
                if self == Fault::CrashedServer {
                    reset();
                }
            }
            Fault::DroppedPackets => {
                for &host in fleet {
                    (0..servers).for_each(|server| drop_packets(host, server, 4000));
                }
                sleep(4000).await;
            }
            Fault::SilentProxy => {
                network::blackhole(4000);
                sleep(4000).await;
            }
            Fault::Late(delay) => {
                network::delay_responses([delay]);
                sleep(20_000).await;
                network::delay_responses([]);
            }
            Fault::Reset => reset(),
            Fault::QueuedHandshakes => {
                network::set_handshake_time((3000 * servers / fleet.len()) as Millis);
                reset();
                sleep(5000).await;
                network::set_handshake_time(0);
            }
            Fault::RefusedHandshakes => {
                network::refuse_connections(3000);
                reset();
                sleep(3000).await;
            }
            Fault::SilentAfterHandshake(delay) => {
                fleet.iter().for_each(|host| network::silence_after_handshake(*host, delay));
                reset();
            }
        }
    }
}

fn drop_packets(host: Host, server: usize, time: Millis) {
    network::stall(host, server, Direction::ToServer, time);
    network::stall(host, server, Direction::ToClient, time);
}

async fn pause_leader(time: Millis) {
    interrupt_leader(ensemble::Fault::Pause, time, ensemble::Fault::Continue).await;
}

async fn interrupt_leader(begin: ensemble::Fault, time: Millis, end: ensemble::Fault) {
    let leader = loop {
        match world::observe(|ensemble| ensemble.leader()) {
            Some(leader) => break leader,
            None => sleep(100).await,
        }
    };
    world::ensemble(|ensemble| ensemble.inject(leader, begin));
    sleep(time).await;
    world::ensemble(|ensemble| ensemble.inject(leader, end));
}

//! Three servers behind proxies, and what happens to them.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use zkcoord::Client;
use zkcoord_testkit::{Op, Proxy, Rule, ZooKeeper};

use crate::crew::Crew;

const NODES: usize = 3;

pub(crate) struct Servers {
    zookeeper: ZooKeeper,
    proxies: Vec<Proxy>,
}

impl Servers {
    pub(crate) fn start() -> Servers {
        let zookeeper = ZooKeeper::start(NODES).unwrap();
        let proxies = (0..NODES).map(|node| Proxy::start(&zookeeper.host(node)).unwrap()).collect();
        Servers { zookeeper, proxies }
    }

    /// The addresses of the proxies.
    pub(crate) fn hosts(&self) -> String {
        self.proxies.iter().map(Proxy::address).collect::<Vec<_>>().join(",")
    }

    pub(crate) fn direct_hosts(&self) -> String {
        self.zookeeper.hosts()
    }

    /// The number of watches on all servers.
    pub(crate) fn watches(&self) -> usize {
        let on = |node| -> usize {
            let mut server = TcpStream::connect(self.zookeeper.host(node)).unwrap();
            server.write_all(b"wchs").unwrap();
            let mut answer = String::new();
            server.read_to_string(&mut answer).unwrap();
            answer.rsplit(':').next().unwrap().trim().parse().unwrap_or(usize::MAX / NODES)
        };
        (0..NODES).map(on).sum()
    }

    pub(crate) fn cut_all(&self) {
        self.proxies.iter().for_each(Proxy::cut);
    }

    /// Frees what the proxies have recorded.
    pub(crate) fn forget(&self) {
        self.proxies.iter().for_each(Proxy::clear_frames);
    }

    /// Lets one thing after the other fail, and heals everything in the end.
    pub(crate) fn torment(
        &self,
        clients: &[Client],
        crew: &Crew,
        time: Duration,
        random: &mut fastrand::Rng,
    ) {
        let lossy: Vec<Rule> = self
            .proxies
            .iter()
            .map(|proxy| proxy.swallow_replies_at_random(Op::Any, 0.001, random.u64(..)))
            .collect();
        let end = Instant::now() + time;
        while Instant::now() < end {
            std::thread::sleep(Duration::from_millis(random.u64(20..400)));
            self.strike(clients, crew, random);
        }
        for proxy in &self.proxies {
            proxy.clear_rules();
            proxy.delay(Duration::ZERO);
        }
        drop(lossy);
    }

    fn strike(&self, clients: &[Client], crew: &Crew, random: &mut fastrand::Rng) {
        let node = random.usize(..NODES);
        let proxy = &self.proxies[node];
        match random.u8(..20) {
            0..4 => proxy.cut(),
            4..8 => proxy.reset(),
            8..11 => {
                proxy.stall(true);
                std::thread::sleep(Duration::from_millis(random.u64(100..3000)));
                proxy.stall(false);
            }
            11..14 => proxy.delay(Duration::from_millis(random.u64(0..15))),
            14..17 => {
                if let Ok(session) = random.choice(clients).unwrap().session_id() {
                    crew.note_end(session);
                    // A session that has just ended cannot be ended.
                    let _done = self.zookeeper.expire(session);
                }
            }
            17 => {
                self.zookeeper.pause(node).unwrap();
                std::thread::sleep(Duration::from_millis(random.u64(100..2500)));
                self.zookeeper.resume(node).unwrap();
            }
            _ => {
                self.zookeeper.kill(node).unwrap();
                std::thread::sleep(Duration::from_millis(random.u64(50..500)));
                self.zookeeper.start_node(node).unwrap();
            }
        }
    }
}

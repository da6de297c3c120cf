//! Three servers behind one HAProxy, and the same servers in a list: no fault gives a lock two holders or miscounts an add.
//!
//! Most locks must also survive a frozen follower. The exact number depends on the speed of the machine, so the simulator's table of
//! costs has that figure.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use crate::support::{SetOnDrop, TIMEOUT, all_at_once, started};
use zkcoord::{Client, Guard, Mutex, Op};
use zkcoord_testkit::{HaProxy, ZooKeeper};

const HOLDERS: usize = 12;
const DEFAULT_SESSION: Duration = Duration::from_secs(10);
/// The index of the empty server at the balancer.
const EMPTY: usize = 3;

/// Clients with one connect string. Each has a mutex of its own, and waits for that of its neighbour.
struct Fleet {
    name: &'static str,
    clients: Vec<Client>,
}

impl Fleet {
    fn connect(name: &'static str, hosts: &str) -> Fleet {
        let connect = |_| Client::builder(hosts).connect_timeout(TIMEOUT).connect().wait().unwrap();
        Fleet { name, clients: (0..HOLDERS).map(connect).collect() }
    }

    fn acquire_all(&self, fault: &str, offset: usize) -> Vec<Op<Guard>> {
        let mutex = |index: usize| -> Mutex {
            self.clients[(index + offset) % HOLDERS].mutex(format!("/{}/{fault}/{index}", self.name))
        };
        (0..HOLDERS).map(|index| mutex(index).acquire()).collect()
    }

    /// Adds from one client after another until `is_over`, and returns the sum.
    fn count(&self, is_over: &AtomicBool) -> i64 {
        let add_from = |clients: &[Client]| -> i64 {
            let clients = clients.iter().cycle().take_while(|_| !is_over.load(Ordering::Relaxed));
            let adds = clients.map(|client| {
                thread::sleep(Duration::from_millis(500));
                client.counter("/counter").add(1).timeout(4 * TIMEOUT).wait().unwrap();
                1
            });
            adds.sum()
        };
        thread::scope(|scope| {
            let adders: Vec<_> = self
                .clients
                .chunks(HOLDERS / 4)
                .map(|clients| scope.spawn(move || add_from(clients)))
                .collect();
            adders.into_iter().map(|adder| adder.join().unwrap()).sum()
        })
    }
}

/// Asserts that no lock has two holders during a fault, or in the session timeout after it. Returns each fleet's lost locks.
fn assert_one_holder(fleets: &[Fleet; 2], name: &str, fault: impl FnOnce() + Send) -> [usize; 2] {
    let held = fleets.each_ref().map(|fleet| all_at_once(fleet.acquire_all(name, 0)));
    let rivals = started(fleets.iter().flat_map(|fleet| fleet.acquire_all(name, 1)));
    let mut pairs: Vec<_> = held.iter().flatten().zip(rivals).collect();
    thread::scope(|scope| {
        let fault = scope.spawn(|| {
            fault();
            thread::sleep(DEFAULT_SESSION);
        });
        while !fault.is_finished() {
            pairs.retain_mut(|(first, rival)| {
                let Some(second) = rival.wait_for(Duration::ZERO) else { return true };
                assert!(!first.is_held() && second.unwrap().token() > first.token(), "{name}: two holders");
                false
            });
            thread::sleep(Duration::from_millis(20));
        }
    });
    let lost = held.each_ref().map(|held| held.iter().filter(|guard| !guard.is_held()).count());
    println!("{name}: of {HOLDERS} locks, {} lost with one address, {} with a list", lost[0], lost[1]);
    lost
}

#[test]
#[ignore = "needs a quiet machine"]
fn timed_long_one_address_is_as_safe_as_a_list() {
    let servers = ZooKeeper::builder().nodes(3).tick_time(Duration::from_secs(2)).start().unwrap();
    let empty = ZooKeeper::start(1).unwrap();
    let balancer =
        HaProxy::start(&[servers.host(0), servers.host(1), servers.host(2), empty.host(0)]).unwrap();
    balancer.set_rotation(EMPTY, false).unwrap();
    let observer = Client::connect(servers.hosts()).wait().unwrap();
    observer.counter("/counter").add(1).wait().unwrap();
    let fleets = [Fleet::connect("one", &balancer.address()), Fleet::connect("list", &servers.hosts())];

    let restart = |node| {
        servers.kill(node).unwrap();
        thread::sleep(Duration::from_secs(3));
        servers.start_node(node).unwrap();
        servers.wait_ready(2 * TIMEOUT).unwrap();
    };
    let follower = || (servers.leader().unwrap() + 1) % 3;
    let freeze = || {
        let frozen = follower();
        servers.pause(frozen).unwrap();
        thread::sleep(DEFAULT_SESSION);
        servers.resume(frozen).unwrap();
    };
    let empty_in_rotation = || {
        balancer.set_rotation(EMPTY, true).unwrap();
        (0..3).for_each(restart);
    };
    let only_empty = || {
        let rotate = |on| (0..3).for_each(|node| balancer.set_rotation(node, on).unwrap());
        rotate(false);
        // The third server was restarted last, and has hardly any clients.
        servers.kill(usize::from(servers.leader().unwrap() == 0)).unwrap();
        thread::sleep(Duration::from_millis(2500));
        rotate(true);
    };

    let is_over = AtomicBool::new(false);
    let added = thread::scope(|scope| {
        let counting = fleets.each_ref().map(|fleet| scope.spawn(|| fleet.count(&is_over)));
        let end = SetOnDrop(&is_over);
        let lost = assert_one_holder(&fleets, "frozen follower", freeze);
        // A third of the clients are at that server, and a client that cannot leave it loses its lock.
        assert!(lost.iter().all(|lost| *lost < HOLDERS / 3), "{lost:?} of {HOLDERS} locks were lost");
        assert_one_holder(&fleets, "rolling restart", || (0..3).for_each(restart));
        assert_one_holder(&fleets, "empty server in rotation", empty_in_rotation);
        assert_one_holder(&fleets, "only the empty server in rotation", only_empty);
        drop(end);
        counting.into_iter().map(|counting| counting.join().unwrap()).sum::<i64>()
    });
    println!("{added} adds were acknowledged");
    assert_eq!(observer.counter("/counter").get().timeout(TIMEOUT).wait().unwrap(), 1 + added);
}

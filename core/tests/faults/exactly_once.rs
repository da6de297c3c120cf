//! Everything at once: four clients of four threads add to one counter, while messages and connections are lost, sessions end,
//! and leaders are paused, replaced and killed. Every add is acknowledged and counts once.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use crate::support::{SHORT_SESSION, SetOnDrop, setting, size};
use zkcoord::Client;
use zkcoord_testkit::{Observer, Op, Proxy, ZooKeeper, eventually};

const CLIENTS: usize = 4;
const THREADS: usize = 4;

/// The round of faults by which a leader has been paused and another one killed.
const ALL_KINDS: usize = 8;

/// Longer than all faults together last.
const LONG: Duration = Duration::from_secs(300);

/// The share of messages that is lost.
const LOSS: f64 = 0.005;

/// A client, and the proxies through which it reaches the servers.
struct Member {
    client: Client,
    proxies: Vec<Proxy>,
}

impl Member {
    fn connect(zookeeper: &ZooKeeper, seed: u64) -> Member {
        let proxies: Vec<_> =
            (0..zookeeper.nodes()).map(|node| Proxy::start(&zookeeper.host(node)).unwrap()).collect();
        let hosts: Vec<_> = proxies.iter().map(Proxy::address).collect();
        let client = Client::builder(hosts.join(","))
            .session_timeout(SHORT_SESSION)
            .connect()
            .timeout(LONG)
            .wait()
            .unwrap();
        for proxy in &proxies {
            let _rules = [
                proxy.swallow_replies_at_random(Op::Multi, LOSS, seed),
                proxy.swallow_requests_at_random(Op::Multi, LOSS, seed + 100),
            ];
        }
        Member { client, proxies }
    }

    /// Ends the session, with or without its connection.
    fn end_session(&self, zookeeper: &ZooKeeper, silently: bool) {
        let Ok(session) = self.client.session_id() else { return };
        self.proxies.iter().for_each(|proxy| proxy.refuse(silently));
        // It may have ended meanwhile, or no server may be able to end it.
        let _ended = zookeeper.expire(session);
        self.proxies.iter().for_each(|proxy| proxy.refuse(false));
    }
}

/// Makes faults until `done`. Returns how many of each kind.
fn make_faults(
    zookeeper: &ZooKeeper,
    members: &[Member],
    done: &AtomicBool,
    mut more: impl FnMut(usize),
) -> [usize; 4] {
    let mut random = fastrand::Rng::with_seed(7);
    let mut made = [0; 4];
    for round in 1.. {
        more(random.usize(5..60));
        if done.load(SeqCst) {
            break;
        }
        let member = &members[random.usize(..members.len())];
        // One leader is paused and one killed early on.
        let kind = match round {
            4 => 2,
            ALL_KINDS => 3,
            _ => random.usize(..20).min(18) % 19,
        };
        if matches!(kind, 2 | 3) {
            // While the last victim is still joining, the loss of another server leaves no quorum.
            zookeeper.wait_ready(LONG).unwrap();
        }
        match kind {
            2 => {
                let leader = zookeeper.leader().unwrap();
                zookeeper.pause(leader).unwrap();
                let _new_leader = zookeeper.leader().unwrap();
                zookeeper.resume(leader).unwrap();
                made[2] += 1;
            }
            3 => {
                let leader = zookeeper.leader().unwrap();
                zookeeper.kill(leader).unwrap();
                let _new_leader = zookeeper.leader().unwrap();
                zookeeper.start_node(leader).unwrap();
                made[3] += 1;
            }
            kind if kind < 12 => {
                member.end_session(zookeeper, random.bool());
                made[0] += 1;
            }
            _ => {
                member.proxies.iter().for_each(Proxy::cut);
                made[1] += 1;
            }
        }
    }
    made
}

#[test]
fn every_add_counts_once_whatever_happens_while_the_clients_live() {
    let goal = setting("ZKCOORD_TEST_ADDS", size(300, 1500));
    let rounds = AtomicUsize::new(0);
    let zookeeper = ZooKeeper::builder().nodes(3).tick_time(Duration::from_millis(500)).start().unwrap();
    let members: Vec<_> = (0..CLIENTS).map(|seed| Member::connect(&zookeeper, seed as u64)).collect();
    let (started, finished, done) = (AtomicUsize::new(0), AtomicUsize::new(0), AtomicBool::new(false));
    let run = |client: &Client| {
        let counter = client.counter("/c");
        let (mut values, mut errors) = (Vec::new(), Vec::new());
        while !done.load(SeqCst) && (started.fetch_add(1, SeqCst) < goal || rounds.load(SeqCst) <= ALL_KINDS)
        {
            match counter.add(1).timeout(LONG).wait() {
                Ok(value) => values.push(value),
                Err(error) => errors.push(error.to_string()),
            }
            finished.fetch_add(1, SeqCst);
        }
        (values, errors)
    };
    let (mut values, errors, faults) = thread::scope(|scope| {
        let threads: Vec<_> = members
            .iter()
            .flat_map(|member| (0..THREADS).map(move |_| &member.client))
            .map(|client| scope.spawn(move || run(client)))
            .collect();
        let faults = scope.spawn(|| {
            let _stop = SetOnDrop(&done);
            make_faults(&zookeeper, &members, &done, |adds| {
                rounds.fetch_add(1, SeqCst);
                let until = finished.load(SeqCst) + adds;
                assert!(eventually(LONG, || finished.load(SeqCst) >= until || done.load(SeqCst)));
            })
        });
        let (mut values, mut errors) = (Vec::new(), Vec::new());
        for thread in threads {
            let (some, failed) = thread.join().unwrap();
            values.extend(some);
            errors.extend(failed);
        }
        done.store(true, SeqCst);
        (values, errors, faults.join().unwrap())
    });
    zookeeper.wait_ready(LONG).unwrap();
    let (data, _) = Observer::connect(&zookeeper.hosts()).unwrap().data("/c").unwrap().unwrap();
    let value = i64::from_be_bytes(data.try_into().unwrap());
    let [sessions, cuts, paused, killed] = faults;
    eprintln!(
        "{} acknowledged, {} failed, final value {value}; {sessions} sessions ended, {cuts} connections cut, \
         {paused} leaders paused, {killed} killed",
        values.len(),
        errors.len()
    );
    assert_eq!(errors, [""; 0]);
    values.sort_unstable();
    assert!(values.iter().copied().eq(1..=value), "{} values up to {value}", values.len());
    assert!(sessions > 0 && paused > 0 && killed > 0);
}

//! A leader that was paused and replaced, and wakes up. Until it notices, it answers reads and `sync` from what it has, which
//! lacks everything that was acknowledged meanwhile.

use std::time::{Duration, Instant};

use crate::support::TIMEOUT;
use zkcoord::{Client, Lookup, MissGuard, Op, State, Versioned, WindowCounter};
use zkcoord_testkit::{Frame, Observer, Op as Request, Proxy, ZooKeeper, eventually};

/// A session timeout longer than every fault here.
const LONG_SESSION: Duration = Duration::from_secs(60);

/// Long enough for a leader that woke up to answer a few requests before it notices that it was replaced.
const TICK: Duration = Duration::from_millis(500);

/// Longer than every run.
const LONG_WINDOW: Duration = Duration::from_secs(3600);

/// The number of rounds in each run of the suite, and in a long run.
const ROUNDS: usize = 2;
const MANY_ROUNDS: usize = 30;

/// Three servers, each behind a proxy.
struct Trio {
    zookeeper: ZooKeeper,
    proxies: Vec<Proxy>,
}

impl Trio {
    fn start() -> Trio {
        let builder = ZooKeeper::builder().nodes(3).tick_time(TICK).property("syncLimit", "4");
        let zookeeper = builder.start().unwrap();
        let proxies = (0..3).map(|node| Proxy::start(&zookeeper.host(node)).unwrap()).collect();
        Trio { zookeeper, proxies }
    }

    /// Waits until all servers have a leader, and returns it.
    fn leader(&self) -> usize {
        self.zookeeper.wait_ready(TIMEOUT).unwrap();
        self.zookeeper.leader().unwrap()
    }

    /// Pauses the leader and waits for another one.
    fn depose(&self, leader: usize) {
        self.zookeeper.pause(leader).unwrap();
        assert_ne!(self.zookeeper.leader().unwrap(), leader);
    }

    /// The hosts of all servers but one.
    fn hosts_without(&self, node: usize) -> String {
        format!("{},{}", self.zookeeper.host((node + 1) % 3), self.zookeeper.host((node + 2) % 3))
    }
}

fn connect(hosts: String) -> Client {
    Client::builder(hosts).session_timeout(LONG_SESSION).connect().wait().unwrap()
}

fn start<T: Send + 'static>(op: Op<T>) -> Op<T> {
    let mut op = op.timeout(TIMEOUT);
    assert!(op.wait_for(Duration::ZERO).is_none());
    op
}

fn count(frames: &[Frame], request: Request) -> usize {
    frames.iter().filter(|frame| frame.is_request(request)).count()
}

/// A client that adds and reads.
struct Member(Client);

impl Member {
    fn window(&self) -> WindowCounter {
        self.0.window_counter("/window", LONG_WINDOW, 60)
    }

    fn misses(&self) -> MissGuard {
        self.0.miss_guard("/misses").threshold(1).window(LONG_WINDOW).hold(LONG_WINDOW)
    }

    /// Adds 1 to a counter of each kind. Returns when all adds are acknowledged.
    fn add(&self) {
        self.0.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
        let striped = self.0.striped_counter("/striped");
        striped.add(1).unwrap();
        striped.flush().timeout(TIMEOUT).wait().unwrap();
        self.window().add(1).timeout(TIMEOUT).wait().unwrap();
    }

    fn start_reads(&self, key: &str) -> Reads {
        let counter = self.0.counter("/counter");
        Reads {
            get: start(counter.get()),
            versioned: start(counter.versioned()),
            watched: start(counter.watch().next()),
            sum: start(self.0.striped_counter("/striped").sum()),
            count: start(self.window().count()),
            lookup: start(self.misses().begin(key)),
        }
    }
}

/// A read of each kind that must see all acknowledged changes.
struct Reads {
    get: Op<i64>,
    versioned: Op<Versioned>,
    watched: Op<i64>,
    sum: Op<i64>,
    count: Op<u64>,
    lookup: Op<Lookup>,
}

impl Reads {
    /// Returns the kinds that see fewer changes than `changes`, or a key that was not absent as absent, or the reverse.
    fn outdated(self, changes: usize, is_absent: bool) -> Vec<&'static str> {
        let lookup = self.lookup.wait().unwrap();
        let seen = [
            ("get", self.get.wait().unwrap()),
            ("versioned", self.versioned.wait().unwrap().value),
            ("watch", self.watched.wait().unwrap()),
            ("sum", self.sum.wait().unwrap()),
            ("count", self.count.wait().unwrap() as i64),
        ];
        let outdated = seen.into_iter().filter(|(_, seen)| *seen < changes as i64).map(|(kind, _)| kind);
        let misled = matches!(lookup, Lookup::Absent) != is_absent;
        outdated.chain(misled.then_some("lookup")).collect()
    }
}

/// Reads at a leader that was replaced, while it wakes up. The changes were made at the others. Returns the number of outdated
/// answers.
fn read_at_deposed_leaders(trio: &Trio, rounds: usize) -> usize {
    let mut outdated = 0;
    for round in 0..rounds {
        let leader = trio.leader();
        let near = Member(connect(trio.proxies[leader].address()));
        let far = Member(connect(trio.hosts_without(leader)));
        let key = format!("key-{round}");
        far.add();
        match far.misses().begin(&key).timeout(TIMEOUT).wait().unwrap() {
            Lookup::Load(turn) => turn.missed().timeout(TIMEOUT).wait().unwrap(),
            Lookup::Absent => panic!("nobody missed {key}"),
        }
        trio.proxies[leader].hold_replies(true);
        let reads = near.start_reads(&key);
        trio.proxies[leader].hold_replies(false);
        assert_eq!(reads.outdated(2 * round + 1, true), [""; 0]);
        trio.depose(leader);
        far.add();
        far.misses().forget(&key).timeout(TIMEOUT).wait().unwrap();
        let proxy = &trio.proxies[leader];
        proxy.clear_frames();
        let reads = near.start_reads(&key);
        assert!(proxy.wait_for(TIMEOUT, |frames| count(frames, Request::GetData) >= 2));
        trio.zookeeper.resume(leader).unwrap();
        let kinds = reads.outdated(2 * round + 2, false);
        eprintln!("round {round}: outdated answers: {kinds:?}");
        outdated += kinds.len();
    }
    outdated
}

/// Adds at a follower, loses the reply, and lets the client look for the outcome at a leader that was replaced, while it wakes
/// up. Returns the number of adds that were not counted once, or not acknowledged.
fn lose_replies_before_deposed_leaders(trio: &Trio, rounds: usize) -> usize {
    let mut wrong = 0;
    let mut asked = 0;
    for round in 0..rounds {
        let leader = trio.leader();
        let (old, others) = (&trio.proxies[leader], [(leader + 1) % 3, (leader + 2) % 3]);
        let on_others = |action: &dyn Fn(&Proxy)| others.iter().for_each(|node| action(&trio.proxies[*node]));
        old.refuse(true);
        let hosts: Vec<_> = trio.proxies.iter().map(Proxy::address).collect();
        let client = connect(hosts.join(","));
        let counter = client.counter(format!("/lost-{round}"));
        assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), 1);
        on_others(&Proxy::clear_frames);
        trio.depose(leader);
        // The client comes back without any answer from the new leader's time: with one, the old leader would refuse it.
        let is_back = || {
            let replies = others.iter().map(|node| trio.proxies[*node].frames());
            replies.flatten().any(|frame| frame.is_reply(Request::Connect))
        };
        assert!(eventually(TIMEOUT, is_back));
        assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
        on_others(&|proxy| proxy.hold_replies(true));
        let (started, mut adding) = (Instant::now(), start(counter.add(1)));
        let observer = Observer::connect(&trio.hosts_without(leader)).unwrap();
        let value = || {
            let (data, _) = observer.data(&format!("/lost-{round}")).unwrap().unwrap();
            i64::from_be_bytes(data.try_into().unwrap())
        };
        assert!(eventually(TIMEOUT, || value() == 2));
        old.clear_frames();
        on_others(&|proxy| proxy.refuse(true));
        old.refuse(false);
        assert!(old.wait_for(TIMEOUT, |frames| count(frames, Request::Connect) > 0));
        trio.zookeeper.resume(leader).unwrap();
        assert!(eventually(TIMEOUT, || trio.zookeeper.mode(leader).as_deref() == Some("follower")));
        // A leader that notices that it was replaced closes its connections.
        let frames = old.frames();
        let first = frames.iter().find(|frame| frame.is_request(Request::Connect)).unwrap().connection;
        let is_asked = |frame: &Frame| frame.connection == first && frame.is_request(Request::Any);
        asked += usize::from(frames.iter().any(is_asked));
        on_others(&|proxy| proxy.hold_replies(false));
        on_others(&|proxy| proxy.refuse(false));
        let restored = started.elapsed();
        let outcome = adding.wait_for(TIMEOUT).unwrap().map_err(|error| error.to_string());
        eprintln!("round {round}: add returned {outcome:?}, the node holds {}", value());
        eprintln!("the faults ended after {restored:?}, and the add after {:?}", started.elapsed());
        wrong += usize::from(outcome != Ok(2) || value() != 2);
    }
    eprintln!("{asked} of {rounds} clients asked the old leader");
    wrong
}

#[test]
fn no_read_at_a_leader_that_was_replaced_while_it_was_paused_is_outdated() {
    assert_eq!(read_at_deposed_leaders(&Trio::start(), ROUNDS), 0);
}

#[test]
fn no_add_is_miscounted_after_asking_a_leader_that_was_replaced_while_it_was_paused() {
    assert_eq!(lose_replies_before_deposed_leaders(&Trio::start(), ROUNDS), 0);
}

/// The same many times.
#[test]
#[ignore = "long"]
fn no_answer_of_thirty_leaders_that_were_replaced_is_outdated() {
    assert_eq!(read_at_deposed_leaders(&Trio::start(), MANY_ROUNDS), 0);
}

#[test]
#[ignore = "long"]
fn no_add_whose_reply_is_lost_before_thirty_leaders_are_replaced_counts_twice() {
    assert_eq!(lose_replies_before_deposed_leaders(&Trio::start(), MANY_ROUNDS), 0);
}

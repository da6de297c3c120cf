//! Holders at servers that have lost their quorum, with ZooKeeper's stock settings: each learns of its loss before another client
//! is granted the lock.
//!
//! Such a server does not notice for `syncLimit` ticks, 10 s. Meanwhile it answers reads and refuses writes by their ACL, and a
//! leader also answers `sync` and handshakes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use crate::support::{TIMEOUT, fresh_root, granted};
use zkcoord::{Client, Guard, Op};
use zkcoord_testkit::{Observer, Partition, Proxy, ZooKeeper, eventually};

/// A directory in which nobody may create a node.
const READ_ONLY: &str = "/read-only";

/// The calls that another thread of the holder makes meanwhile.
#[derive(Clone, Copy, Debug)]
enum Activity {
    None,
    Reading,
    Reconnecting,
    BeingRefused,
}

const ACTIVITIES: [Activity; 4] =
    [Activity::None, Activity::Reading, Activity::Reconnecting, Activity::BeingRefused];

/// A client that holds a lock of its own, and a rival on the side of the majority that waits for it.
struct Holder {
    label: String,
    activity: Activity,
    proxy: Proxy,
    client: Client,
    guard: Guard,
    rival: Op<Guard>,
}

/// Starts servers with the values of ZooKeeper's `zoo_sample.cfg`. The last one is an observer.
fn stock(voters: usize) -> ZooKeeper {
    let builder = ZooKeeper::builder().nodes(voters + 1).observers(1).partitionable();
    let builder =
        builder.tick_time(Duration::from_secs(2)).java_option("-Dzookeeper.enableEagerACLCheck=true");
    let zookeeper = builder.property("initLimit", "10").property("syncLimit", "5").start().unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    observer.create(READ_ONLY, b"").unwrap();
    observer.set_permissions(READ_ONLY, 1).unwrap();
    zookeeper
}

fn connect(hosts: &str, session_timeout: Duration) -> Client {
    let client = Client::builder(hosts).session_timeout(session_timeout).connect().wait().unwrap();
    assert_eq!(client.session_timeout().unwrap(), session_timeout);
    client
}

impl Holder {
    fn new(zookeeper: &ZooKeeper, node: usize, seconds: u64, activity: Activity, rival: &Client) -> Holder {
        let label = format!("{}, {seconds} s, {activity:?}", zookeeper.mode(node).unwrap());
        let (proxy, path) = (Proxy::start(&zookeeper.host(node)).unwrap(), fresh_root());
        let client = connect(&proxy.address(), Duration::from_secs(seconds));
        let guard = granted(&mut client.mutex(&path).acquire());
        let mut waiting = rival.mutex(&path).acquire();
        assert!(waiting.wait_for(Duration::ZERO).is_none());
        assert!(eventually(TIMEOUT, || rival.mutex(&path).inspect().wait().unwrap().len() == 2));
        Holder { label, activity, proxy, client, guard, rival: waiting }
    }

    /// Goes on with its activity until the rival has the lock. Returns how long before that the loss was reported.
    fn margin(self) -> (String, Option<Duration>) {
        let Holder { label, activity, proxy, client, guard, mut rival } = self;
        let (report, reports) = mpsc::channel();
        guard.on_lost(move |_| _ = report.send(Instant::now())).unwrap();
        let is_over = AtomicBool::new(false);
        let (next, acquired) = std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    activity.step(&client, &proxy);
                }
            });
            let next = (rival.wait_for(4 * TIMEOUT), Instant::now());
            is_over.store(true, Ordering::Relaxed);
            next
        });
        drop(next.expect("the session of the holder ends").unwrap());
        (label, reports.try_recv().ok().and_then(|reported| acquired.checked_duration_since(reported)))
    }
}

impl Activity {
    fn step(self, client: &Client, proxy: &Proxy) {
        const PAUSE: Duration = Duration::from_millis(250);
        match self {
            Activity::None => {}
            // A `sync` and a listing.
            Activity::Reading => drop(client.mutex(READ_ONLY).inspect().timeout(PAUSE).wait()),
            Activity::Reconnecting => proxy.cut(),
            Activity::BeingRefused => drop(client.mutex(READ_ONLY).acquire().timeout(PAUSE).wait()),
        }
        std::thread::sleep(PAUSE);
    }
}

/// Cuts the `minority` off, with holders of each session timeout and activity at each of its servers. Prints the margins.
fn assert_told_before_granted(zookeeper: &ZooKeeper, minority: &[usize], how: Partition, timeouts: &[u64]) {
    let majority = (0..zookeeper.nodes()).filter(|node| !minority.contains(node));
    let majority: Vec<_> = majority.map(|node| zookeeper.host(node)).collect();
    let rival = connect(&majority.join(","), Duration::from_secs(40));
    let mut holders = Vec::new();
    for &node in minority {
        for &seconds in timeouts {
            holders
                .extend(ACTIVITIES.map(|activity| Holder::new(zookeeper, node, seconds, activity, &rival)));
        }
    }
    let lost: Vec<_> =
        holders.iter().filter_map(|holder| Some((&holder.label, holder.guard.check().err()?))).collect();
    assert!(lost.is_empty(), "lost before the partition: {lost:?}");
    zookeeper.partition(minority, how).unwrap();
    let threads: Vec<_> = holders.into_iter().map(|holder| std::thread::spawn(|| holder.margin())).collect();
    let margins: Vec<_> = threads.into_iter().map(|thread| thread.join().unwrap()).collect();
    for (label, margin) in &margins {
        println!("{} of {} servers, {how:?}, {label}: {margin:?}", minority.len(), zookeeper.nodes());
    }
    let late: Vec<_> =
        margins.iter().filter(|(_, margin)| margin.is_none()).map(|(label, _)| label).collect();
    assert!(late.is_empty(), "granted before the holder was told: {late:?}");
}

#[test]
fn holders_beside_a_replaced_leader_are_told_before_the_lock_is_granted() {
    let zookeeper = stock(3);
    // The followers elect at once, and the leader hears nothing.
    assert_told_before_granted(
        &zookeeper,
        &[zookeeper.leader().unwrap(), 3],
        Partition::ResetAtLearner,
        &[8],
    );
}

#[test]
fn holders_at_a_follower_and_an_observer_that_are_cut_off_are_told_before_the_lock_is_granted() {
    let zookeeper = stock(3);
    let follower = (zookeeper.leader().unwrap() + 1) % 3;
    assert_told_before_granted(&zookeeper, &[follower, 3], Partition::Silent, &[8]);
}

/// Five voters, so that a follower can stay beside the replaced leader.
fn assert_told_in_every_partition(has_leader: bool) {
    use Partition::{ResetAtBoth, ResetAtLeader, ResetAtLearner, Silent};
    let zookeeper = stock(5);
    for how in [ResetAtLearner, ResetAtLeader, ResetAtBoth, Silent] {
        let leader = zookeeper.leader().unwrap();
        let minority = [leader, (leader + 1) % 5, 5];
        assert_told_before_granted(&zookeeper, &minority[usize::from(!has_leader)..], how, &[4, 10, 20]);
        zookeeper.heal();
        zookeeper.wait_ready(2 * TIMEOUT).unwrap();
    }
}

#[test]
#[ignore = "needs a quiet machine: under load, the shortest leases can end before the partition"]
fn timed_long_holders_beside_the_leader_are_told_before_the_lock_is_granted_in_every_partition() {
    assert_told_in_every_partition(true);
}

#[test]
#[ignore = "needs a quiet machine: under load, the shortest leases can end before the partition"]
fn timed_long_holders_without_the_leader_are_told_before_the_lock_is_granted_in_every_partition() {
    assert_told_in_every_partition(false);
}

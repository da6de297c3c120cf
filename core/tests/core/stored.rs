//! The nodes that each release has stored open with their values. tests/distribution/releases/README.md describes the fixtures.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use crate::support::{TIMEOUT, fresh_root, shifted_clock};
use zkcoord::{Client, CounterFormat, Depth, Library, Lookup, Scheme, Skip, SkipReason};
use zkcoord_testkit::{Observer, ZooKeeper};

const RELEASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/distribution/releases");
const DAY: Duration = Duration::from_secs(24 * 3600);

/// The nodes of one release, and a server whose clock shows a minute after they were stored. So they do not age.
struct Fixture {
    nodes: String,
    /// Owns the ephemeral nodes.
    observer: Observer,
    zookeeper: ZooKeeper,
}

/// The state of the client that stored the nodes.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Writer {
    Running,
    /// Its ephemeral nodes are gone.
    Killed,
}

impl Fixture {
    fn start(release: &str) -> Fixture {
        let text = fs::read_to_string(Path::new(RELEASES).join(format!("stored/{release}.txt")));
        let text = text.expect("each release needs a fixture: run tests/distribution/releases/store.sh");
        let (stored_at, nodes) = text.split_once('\n').unwrap();
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
        let shift = stored_at.parse::<i64>().unwrap() + 60 - now;
        let zookeeper = ZooKeeper::builder()
            .variable("LD_PRELOAD", shifted_clock().to_str().unwrap())
            .variable("CLOCK_SHIFT", &shift.to_string());
        let zookeeper = zookeeper.start().unwrap();
        Fixture {
            nodes: nodes.to_owned(),
            observer: Observer::connect(&zookeeper.hosts()).unwrap(),
            zookeeper,
        }
    }

    /// Creates the nodes below a new root, and returns a client for it.
    fn restore(&self, writer: Writer) -> Client {
        let (root, observer) = (fresh_root(), &self.observer);
        observer.create_all(&root).unwrap();
        for line in self.nodes.lines() {
            let (lifetime, node) = line.split_once(' ').unwrap();
            let (path, data) = node.split_once(' ').unwrap_or((node, ""));
            let (path, data) = (format!("{root}{path}"), percent_decoded(data));
            if lifetime == "persistent" {
                observer.create(&path, &data).unwrap();
            } else if writer == Writer::Running {
                observer.create_ephemeral(&path, &data).unwrap();
            }
        }
        let hosts = format!("{}{root}", self.zookeeper.hosts());
        Client::builder(hosts).connect_timeout(TIMEOUT).connect().wait().unwrap()
    }
}

fn percent_decoded(text: &str) -> Vec<u8> {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).unwrap());
        bytes.extend(part[2..].bytes());
    }
    bytes
}

#[test]
fn what_each_release_stored_opens_with_its_values() {
    for release in fs::read_to_string(Path::new(RELEASES).join("releases.txt")).unwrap().lines() {
        let fixture = Fixture::start(release);
        for writer in [Writer::Running, Writer::Killed] {
            println!("{release}, {writer:?}");
            let client = fixture.restore(writer);
            objects_are_listed(&client);
            counters_go_on(&client);
            used_permits_count(&client);
            misses_count(&client);
            locks_exclude(&client, writer);
            if fixture.nodes.contains(" /daily/record ") {
                jobs_are_done(&client);
            }
            if fixture.nodes.contains(" /shards ") {
                a_scheduled_job_has_its_status(&client);
                values_and_members_are_read(&client, writer);
                shards_keep_their_owner_or_move(&client, writer);
            }
            if fixture.nodes.contains("/record.control ") {
                jobs_keep_their_controls(&client);
            }
            // Another limit takes the used permits over.
            let client = fixture.restore(writer);
            assert_eq!(client.rate_limiter("/limit", 12, DAY).check(1).wait().unwrap().remaining, 4);
        }
    }
}

fn objects_are_listed(client: &Client) {
    let all = client.inspect_all("/", Depth::All).wait().unwrap();
    for (path, kind) in [
        ("/i32", "counter"),
        ("/i64", "counter"),
        ("/text", "counter"),
        ("/striped", "striped_counter"),
        ("/window", "window_counter"),
        ("/limit", "rate_limiter"),
        ("/small-burst", "rate_limiter"),
        ("/large-burst", "rate_limiter"),
        ("/misses", "miss_guard"),
    ] {
        assert!(all.iter().any(|found| found.path == path && found.kind.name() == kind), "{path}: {all:?}");
    }
}

fn counters_go_on(client: &Client) {
    let add = |path, format| client.counter(path).format(format).add(1).wait().unwrap();
    assert_eq!(add("/i64", CounterFormat::I64), -4_999_999_999);
    assert_eq!(add("/i32", CounterFormat::I32), 33);
    assert_eq!(add("/text", CounterFormat::Text), 1235);
    assert_eq!(client.window_counter("/window", DAY, 24).add(1).wait().unwrap(), 301);
    let striped = client.striped_counter("/striped");
    striped.add(1).unwrap();
    striped.flush().wait().unwrap();
    assert_eq!(striped.sum().wait().unwrap(), 43);
}

fn used_permits_count(client: &Client) {
    for (path, burst, left) in [("/limit", 10, 3), ("/small-burst", 5, 2), ("/large-burst", 20, 0)] {
        let limiter = client.rate_limiter(path, 10, DAY).burst(burst);
        assert_eq!(limiter.peek(1).wait().unwrap().remaining, left, "{path}");
        let granted = (0..=left).filter(|_| limiter.try_acquire(1).timeout(TIMEOUT).wait().unwrap());
        assert_eq!(granted.count() as u64, left, "{path}");
    }
}

fn misses_count(client: &Client) {
    let misses = client.miss_guard("/misses").threshold(2).window(DAY).hold(DAY);
    assert!(matches!(misses.begin("twice").wait().unwrap(), Lookup::Absent));
    let Lookup::Load(turn) = misses.begin("once").wait().unwrap() else { panic!("one miss is not enough") };
    turn.missed().wait().unwrap();
    assert!(matches!(misses.begin("once").wait().unwrap(), Lookup::Absent));
}

fn locks_exclude(client: &Client, writer: Writer) {
    let is_free = writer == Writer::Killed;
    let (reading, writing) = (client.rw_lock("/read"), client.rw_lock("/write"));
    let kazoo = client.mutex("/kazoo").scheme(Scheme::Kazoo);
    for lock in [&client.mutex("/mutex"), &kazoo, reading.write(), writing.read()] {
        let queue = lock.inspect().wait().unwrap();
        let holders: Vec<_> = queue.iter().map(|holder| (holder.identity.as_str(), holder.library)).collect();
        assert_eq!(holders, Vec::from_iter((!is_free).then_some(("released", Library::Zkcoord))));
        assert_eq!(lock.try_acquire().timeout(TIMEOUT).wait().unwrap().is_some(), is_free);
    }
    let semaphore = client.semaphore("/semaphore", 3);
    assert_eq!(semaphore.try_acquire(2).timeout(TIMEOUT).wait().unwrap().is_some(), is_free);
}

fn jobs_are_done(client: &Client) {
    for job in [client.once("/daily").every(DAY), client.once("/keyed").key("a")] {
        assert!(
            matches!(job.begin().wait().unwrap(), Err(Skip { why: SkipReason::Done, by, .. }) if by == "released")
        );
    }
}

fn jobs_keep_their_controls(client: &Client) {
    let state = |path| {
        let status = client.once(path).status().wait().unwrap();
        (status.paused, status.triggered, status.attempts, status.given_up)
    };
    let ask = |path| client.once(path).every(DAY).attempts(1).begin().wait().unwrap();
    assert_eq!(state("/given-up"), (false, false, 1, true));
    assert_eq!(ask("/given-up").unwrap_err().why, SkipReason::GivenUp);
    assert_eq!(state("/controlled"), (true, true, 1, false));
    ask("/controlled").unwrap().succeed().wait().unwrap();
    let skip = ask("/controlled").unwrap_err();
    assert_eq!((skip.why, skip.by.as_str()), (SkipReason::Paused, "released"));
    assert_eq!(state("/retried"), (false, false, 0, false));
    ask("/retried").unwrap().succeed().wait().unwrap();
}

fn a_scheduled_job_has_its_status(client: &Client) {
    let job = client.once("/scheduled").schedule("30 2 1 * *").tz("Europe/Berlin");
    // This handle knows the schedule only from the nodes.
    let status = client.once("/scheduled").status().wait().unwrap();
    assert_eq!((status.by.as_deref(), status.running, status.overdue), (Some("released"), false, false));
    assert!(status.last_failure.unwrap() <= status.last_success.unwrap());
    assert!(status.duration.unwrap() < TIMEOUT);
    assert_eq!(status.next_due.unwrap(), job.status().wait().unwrap().next_due.unwrap());
    assert!(matches!(job.begin().wait().unwrap(), Err(Skip { why: SkipReason::Done, .. })));
}

fn values_and_members_are_read(client: &Client, writer: Writer) {
    assert_eq!(client.value("/value").get().wait().unwrap().unwrap().data, b"stored");
    if writer == Writer::Running {
        let members = client.group("/group").members().wait().unwrap();
        let members: Vec<_> = members.iter().map(|member| (&member.name[..], &member.data[..])).collect();
        assert_eq!(members, [("member", &b"its data"[..])]);
    }
}

fn shards_keep_their_owner_or_move(client: &Client, writer: Writer) {
    let all = client.inspect_all("/", Depth::All).wait().unwrap();
    assert!(all.iter().any(|found| found.path == "/shards" && found.kind.name() == "shards"), "{all:?}");
    let shards = client.shards("/shards", 2).identity("new");
    let owners = || Vec::from_iter(shards.owners().wait().unwrap().into_values().map(|owner| owner.identity));
    if writer == Writer::Running {
        assert_eq!(owners(), ["released"; 2]);
    } else {
        let worker = shards.worker().unwrap();
        let _held = [(); 2].map(|()| worker.next().timeout(TIMEOUT).wait().unwrap().unwrap());
        assert_eq!(owners(), ["new"; 2]);
    }
}

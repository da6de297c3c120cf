//! Nodes that a newer zkcoord wrote are named as such, stay as they are, and are listed.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT};
use zkcoord::{Depth, ErrorCode, Lookup, Op};
use zkcoord_testkit::eventually;

const HOUR: Duration = Duration::from_secs(3600);
const NEWER: &str = "written by a newer zkcoord: format 2, this one reads up to 1; upgrade";

/// A node with the data of a newer version.
struct Newer<'a> {
    sandbox: &'a Sandbox,
    path: String,
    data: &'static [u8],
}

impl Newer<'_> {
    fn write<'a>(sandbox: &'a Sandbox, path: &str, data: &'static [u8]) -> Newer<'a> {
        let path = sandbox.path(path);
        sandbox.observer.create_all(&path).unwrap();
        sandbox.observer.set(&path, data).unwrap();
        Newer { sandbox, path, data }
    }

    #[track_caller]
    fn refuses<T: Send + 'static>(&self, op: Op<T>) {
        let error = op.timeout(TIMEOUT).wait().err().expect("an error");
        assert_eq!(error.code(), ErrorCode::BadData, "{error}");
        assert!(error.message().ends_with(NEWER), "{error}");
        assert_eq!(self.sandbox.observer.data(&self.path).unwrap().unwrap().0, self.data);
    }

    /// Returns the kind and the detail of the only object.
    fn listed(&self) -> (&'static str, String) {
        let all = self.sandbox.client().inspect_all("/", Depth::All).wait().unwrap();
        assert_eq!(all.len(), 1, "{all:?}");
        (all[0].kind.name(), all[0].detail.clone())
    }
}

#[test]
fn a_rate_limiter_names_a_newer_format() {
    let sandbox = Sandbox::new();
    let newer = Newer::write(&sandbox, "/limit", b"zkcoord rate limiter 2: \xff");
    let client = sandbox.client();
    let limiter = client.rate_limiter("/limit", 5, HOUR);
    newer.refuses(limiter.acquire(1));
    newer.refuses(limiter.peek(1));
    newer.refuses(limiter.update(Some(9.0), None, None));
    assert_eq!(newer.listed(), ("rate_limiter", NEWER.to_owned()));
}

#[test]
fn a_window_counter_names_a_newer_format() {
    let sandbox = Sandbox::new();
    // As long as a counter's value.
    let newer = Newer::write(&sandbox, "/window", b"zkw\x02\0\0\0\0");
    let client = sandbox.client();
    let window = client.window_counter("/window", HOUR, 60);
    newer.refuses(window.add(1));
    newer.refuses(window.count());
    assert_eq!(newer.listed(), ("window_counter", NEWER.to_owned()));
}

#[test]
fn a_job_names_a_newer_format() {
    let sandbox = Sandbox::new();
    let newer = Newer::write(&sandbox, "/job/record", b"once 2 paused");
    let client = sandbox.client();
    newer.refuses(client.once("/job").begin());
    assert_eq!(newer.listed(), ("once", NEWER.to_owned()));
}

#[test]
fn a_striped_counter_names_a_newer_format() {
    let sandbox = Sandbox::new();
    let newer = Newer::write(&sandbox, "/sum/stripe-0123456789ab4def8123456789abcdef", b"zks\x02more than 8");
    let client = sandbox.client();
    let striped = client.striped_counter("/sum");
    newer.refuses(striped.sum());
    newer.refuses(striped.sum_then_reset());
    assert_eq!(newer.listed().0, "striped_counter");
}

#[test]
fn a_miss_guard_names_a_newer_format() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let misses = client.miss_guard("/misses");
    let Lookup::Load(turn) = misses.begin("ada").wait().unwrap() else { panic!() };
    turn.missed().wait().unwrap();
    let newer = Newer::write(&sandbox, &format!("/misses/{}", sandbox.children("/misses")[0]), b"\x02more");
    newer.refuses(misses.begin("ada"));
    newer.refuses(misses.forget("ada"));
    assert_eq!(newer.listed().0, "miss_guard");
}

#[test]
fn a_newer_record_of_a_counter_is_not_taken_for_an_expired_one() {
    let sandbox = Sandbox::new();
    let record = |number| format!("/count/_zkcoord-0123456789ab4def8123456789abcdef-{number}");
    // In our format these zeros say that the record need not be kept.
    let newer = Newer::write(&sandbox, &record(1), &[0; 16]);
    let expired = Newer::write(&sandbox, &record(2), &[0; 12]);
    let exists = |path: &str| sandbox.observer.exists(path).unwrap().is_some();
    let client = sandbox.client();
    assert_eq!(client.counter("/count").add(1).wait().unwrap(), 1);
    assert!(eventually(TIMEOUT, || !exists(&expired.path)));
    // The deletes of one sweep are sent together, so all precede the close.
    client.close().wait().unwrap();
    assert!(exists(&newer.path));
}

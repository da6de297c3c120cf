//! Striped counters that nobody adds to for a while: their stripes are merged by the client that made them.

use std::thread::{scope, sleep};
use std::time::Duration;

use super::striped_counter::{flush, stripes, sum_of};
use crate::support::{Sandbox, TIMEOUT};
use zkcoord::Client;
use zkcoord_testkit::{Op, eventually, shared};

/// The shortest session that the kit's servers grant. A client looks for idle stripes each time that two of these have passed.
const SHORTEST_SESSION: Duration = Duration::from_millis(500);

fn connect(sandbox: &Sandbox, address: &str) -> Client {
    let hosts = format!("{address}{}", sandbox.root);
    Client::builder(hosts).session_timeout(SHORTEST_SESSION).connect().wait().unwrap()
}

#[test]
fn an_idle_stripe_is_merged_and_the_next_add_creates_another() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, &shared().hosts());
    let striped = client.striped_counter("/hits").flush_interval(Duration::MAX);
    for sum in 1..=3 {
        striped.add(1).unwrap();
        flush(&striped);
        assert!(eventually(TIMEOUT, || stripes(&sandbox).is_empty()), "{:?}", stripes(&sandbox));
        assert_eq!(sum_of(&client), sum);
    }
}

#[test]
fn adds_at_the_moment_of_the_merge_count_once() {
    const ROUNDS: i64 = 5;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = connect(&sandbox, &proxy.address());
    let lost = proxy.swallow_replies_at_random(Op::Multi, 0.05, 1);
    let paths: Vec<_> = (0..20).map(|number| format!("/hits-{number}")).collect();
    scope(|scope| {
        for (seed, path) in (0..).zip(&paths) {
            let mut random = fastrand::Rng::with_seed(seed);
            let striped = client.striped_counter(path).flush_interval(Duration::ZERO);
            scope.spawn(move || {
                for _ in 0..ROUNDS {
                    striped.add(1).unwrap();
                    flush(&striped);
                    sleep(SHORTEST_SESSION * 2 + Duration::from_millis(random.u64(0..1000)));
                }
            });
        }
    });
    assert!(lost.fired() > 0);
    proxy.clear_rules();
    for path in &paths {
        assert_eq!(client.striped_counter(path).sum().timeout(TIMEOUT).wait().unwrap(), ROUNDS, "{path}");
    }
}

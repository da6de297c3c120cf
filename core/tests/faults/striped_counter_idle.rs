//! Striped counters that nobody adds to for a while: their stripes are merged by the client that made them.

use std::thread::{scope, sleep};
use std::time::Duration;

use super::striped_counter::{flush, stripes, sum_of};
use crate::support::{IDLING_SESSION, Sandbox, TIMEOUT, size};
use zkcoord::Client;
use zkcoord_testkit::{Op, eventually, shared};

fn connect(sandbox: &Sandbox, address: &str) -> Client {
    let hosts = format!("{address}{}", sandbox.root);
    Client::builder(hosts).session_timeout(IDLING_SESSION).connect().wait().unwrap()
}

#[test]
fn an_idle_stripe_is_merged_and_the_next_add_creates_another() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, &shared().hosts());
    let striped = client.striped_counter("/hits").flush_interval(Duration::MAX);
    for sum in 1..=2 {
        striped.add(1).unwrap();
        flush(&striped);
        assert!(eventually(TIMEOUT, || stripes(&sandbox).is_empty()), "{:?}", stripes(&sandbox));
        assert_eq!(sum_of(&client), sum);
    }
}

#[test]
fn adds_at_the_moment_of_the_merge_count_once() {
    let rounds = size(3, 5);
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
                for round in 0..rounds {
                    if round > 0 {
                        // A client looks for idle stripes each time that two session timeouts have passed.
                        sleep(IDLING_SESSION.mul_f64(2.0 + 2.0 * random.f64()));
                    }
                    striped.add(1).unwrap();
                    flush(&striped);
                }
            });
        }
    });
    assert!(lost.fired() > 0);
    proxy.clear_rules();
    for path in &paths {
        assert_eq!(client.striped_counter(path).sum().timeout(TIMEOUT).wait().unwrap(), rounds, "{path}");
    }
}

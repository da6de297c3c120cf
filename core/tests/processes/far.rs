//! A client that is further away from the servers than others that write the same counter without pause.

use std::thread;
use std::time::{Duration, Instant};

use crate::support::peer::Peer;
use crate::support::{Sandbox, program};
use zkcoord::{Client, Counter};
use zkcoord_testkit::{Op, shared};

/// The number of clients beside the server.
const NEAR: usize = 3;

/// The round trip of the far client in milliseconds, the threads of each client, and the value at which they stop, unless the
/// environment sets others. It may set several such triples, separated by commas. With a round trip of 0 there is no far client.
const TRIES: &str = "5 1 1200";
const TRIES_VARIABLE: &str = "ZKCOORD_TEST_FAR";

/// For each add of the far client, the near ones together may make this many. With equal turns it would be 3.
const NEAR_ADDS_PER_FAR_ADD: usize = 200;

#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_far_client_gets_its_turns_beside_near_ones() {
    let tries = std::env::var(TRIES_VARIABLE).unwrap_or_else(|_| TRIES.to_owned());
    for numbers in tries.split(',') {
        let numbers: Vec<usize> = numbers.split(' ').map(|number| number.parse().unwrap()).collect();
        compete(Duration::from_millis(numbers[0] as u64), numbers[1], numbers[2]);
    }
}

fn compete(round_trip: Duration, threads: usize, goal: usize) {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    proxy.delay(round_trip / 2);
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let mut near: Vec<_> = (0..NEAR).map(|_| Peer::start(program("adder").arg(&hosts))).collect();
    let far = (!round_trip.is_zero()).then(|| sandbox.client_through(&proxy));
    let start = Instant::now();
    for peer in &mut near {
        peer.send(&format!("race /c {threads} {goal}"));
    }
    let (far_adds, longest) = far.as_ref().map_or((0, Duration::ZERO), |client| race(client, threads, goal));
    let took = start.elapsed();
    let count = |peer: &Peer| -> usize {
        let answer = peer.answer();
        answer.strip_prefix("ok ").unwrap().split(' ').map(|count| count.parse::<usize>().unwrap()).sum()
    };
    let near_adds: usize = near.iter().map(count).sum();
    let took = if far.is_some() { took } else { start.elapsed() };
    let per_second = |adds: usize| adds as f64 / took.as_secs_f64();
    eprintln!(
        "{round_trip:?} away, {threads} threads each: {far_adds} far adds ({:.1}/s, the longest took {longest:.0?}), \
         {near_adds} near adds ({:.0}/s)",
        per_second(far_adds),
        per_second(near_adds)
    );
    let (data, _) = sandbox.observer.data(&sandbox.path("/c")).unwrap().unwrap();
    assert_eq!(i64::from_be_bytes(data.try_into().unwrap()) as usize, far_adds + near_adds);
    if far.is_some() {
        assert!(far_adds * NEAR_ADDS_PER_FAR_ADD >= near_adds, "{far_adds} and {near_adds}");
        let is_ask = |path: &str| path.ends_with("/c/_zkcoord-turn");
        assert!(
            proxy
                .frames()
                .iter()
                .any(|frame| frame.is_request(Op::Multi) && frame.path.as_deref().is_some_and(is_ask))
        );
    }
}

/// Adds 1 again and again until the value is `goal`. Returns the number of adds, and how long the longest took.
fn race(client: &Client, threads: usize, goal: usize) -> (usize, Duration) {
    let run = |counter: Counter| {
        let (mut adds, mut longest) = (0, Duration::ZERO);
        loop {
            let start = Instant::now();
            let value = counter.add(1).wait().unwrap();
            (adds, longest) = (adds + 1, longest.max(start.elapsed()));
            if value as usize >= goal {
                return (adds, longest);
            }
        }
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(|| run(client.counter("/c")))).collect();
        let results = threads.into_iter().map(|thread| thread.join().unwrap());
        results.fold((0, Duration::ZERO), |all, one| (all.0 + one.0, all.1.max(one.1)))
    })
}

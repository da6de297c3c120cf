//! Whatever bytes the node of a recipe holds, a call returns a value or `BAD_DATA`, which leaves the node as it is.

#[path = "../../src/parsers/damage.rs"]
mod damage;

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, size};
use zkcoord::{Client, ErrorCode, Lookup, Op, Result};

const HOUR: Duration = Duration::from_secs(3600);

fn outcome<T: Send + 'static>(op: Op<T>) -> Result<T> {
    op.timeout(TIMEOUT).wait()
}

/// Has `call` write a node, damages its bytes in many ways, and calls it again each time. `node` finds the node below the recipe's path.
/// The errors in `also` are right for some valid bytes.
fn any_bytes(
    call: impl Fn(&Client, &str) -> Result<()>,
    node: impl Fn(&Sandbox, &str) -> String,
    also: &[ErrorCode],
) {
    let (sandbox, mut random) = (Sandbox::new(), fastrand::Rng::with_seed(35));
    let (client, observer) = (sandbox.client(), &sandbox.observer);
    let data = |node: &str| observer.data(&sandbox.path(node)).unwrap().unwrap().0;
    call(&client, "/sample").unwrap();
    let sample = node(&sandbox, "/sample");
    let (samples, mut refused) = ([data(&sample)], 0);
    for round in 0..size(20, 1000) {
        let path = format!("/{round}");
        let node = sample.replace("/sample", &path);
        let bytes = if round == 0 { vec![0xff; 500_001] } else { damage::damaged(&samples, &mut random) };
        observer.create_all(&sandbox.path(&node)).unwrap();
        observer.set(&sandbox.path(&node), &bytes).unwrap();
        match call(&client, &path) {
            Err(error) if error.code() == ErrorCode::BadData => {
                assert!(error.message().contains(&path) && error.message().len() < 500, "{error}");
                assert!(data(&node) == bytes, "{error}, and the node was changed");
                refused += 1;
            }
            Err(error) => assert!(also.contains(&error.code()), "{error}, for \"{}\"", bytes.escape_ascii()),
            Ok(()) => {}
        }
    }
    assert!(refused > 0);
}

fn itself(_: &Sandbox, path: &str) -> String {
    path.to_owned()
}

fn child(prefix: &str) -> impl Fn(&Sandbox, &str) -> String {
    move |sandbox, path| {
        format!("{path}/{}", sandbox.children(path).iter().find(|name| name.starts_with(prefix)).unwrap())
    }
}

#[test]
fn a_counter_bears_any_bytes() {
    any_bytes(|client, path| outcome(client.counter(path).add(1)).map(drop), itself, &[ErrorCode::Overflow]);
}

#[test]
fn a_striped_counter_bears_any_bytes() {
    let call = |client: &Client, path: &str| {
        let counter = client.striped_counter(path);
        outcome(counter.sum())?;
        counter.add(1)?;
        outcome(counter.flush())
    };
    any_bytes(call, itself, &[ErrorCode::Overflow]);
    // The parent that the test makes for a stripe is empty, so nothing can be added there.
    let sum = |client: &Client, path: &str| match path {
        "/sample" => call(client, path),
        _ => outcome(client.striped_counter(path).sum()).map(drop),
    };
    any_bytes(sum, child("stripe-"), &[]);
}

#[test]
fn a_window_counter_bears_any_bytes() {
    let call = |client: &Client, path: &str| outcome(client.window_counter(path, HOUR, 60).add(1)).map(drop);
    // The bytes may be those of another window.
    any_bytes(call, itself, &[ErrorCode::Overflow, ErrorCode::InvalidArgument]);
}

#[test]
fn a_rate_limiter_bears_any_bytes() {
    any_bytes(|client, path| outcome(client.rate_limiter(path, 1, HOUR).check(1)).map(drop), itself, &[]);
}

#[test]
fn a_miss_guard_bears_any_bytes() {
    let call = |client: &Client, path: &str| match outcome(client.miss_guard(path).begin("ada"))? {
        Lookup::Load(turn) => outcome(turn.missed()).map(drop),
        _ => Ok(()),
    };
    any_bytes(call, child(""), &[]);
}

#[test]
fn a_job_bears_any_bytes() {
    let call = |client: &Client, path: &str| match outcome(client.once(path).every(HOUR).begin())? {
        Ok(run) => outcome(run.succeed()).map(drop),
        _ => Ok(()),
    };
    any_bytes(call, child("record"), &[]);
}

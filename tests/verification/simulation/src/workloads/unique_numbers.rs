//! Unique numbers: nobody gets a number that another has got, and those of one source increase.

use std::collections::BTreeSet;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use zkcoord::ErrorCode;

use super::Workload;
use super::span::value;
use crate::caller::Caller;
use crate::random::{chance, one_of};

const PATH: &str = "/numbers";

#[derive(Default)]
pub struct UniqueNumbers {
    given: Mutex<BTreeSet<i64>>,
}

impl UniqueNumbers {
    fn note(&self, number: i64) {
        check!(NumberIsUnique, self.given.lock().insert(number), "{number}");
    }
}

impl Workload for UniqueNumbers {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let counter = caller.client.counter(PATH).exactly_once(chance(0.75));
            let size = one_of(&[1, 2, 5, 20]);
            if chance(0.5) {
                let numbers =
                    value(caller.call("reserve", counter.reserve(size)).await, &[ErrorCode::Indeterminate]);
                return numbers.into_iter().flatten().for_each(|number| self.note(number));
            }
            let (source, mut highest) = (counter.block(size), 0);
            for _ in 0..fastrand::u32(1..8) {
                let outcomes =
                    join_all((0..one_of(&[1, 3])).map(|_| caller.call("next", source.next()))).await;
                let before = highest;
                for number in outcomes.into_iter().filter_map(|next| value(next, &[ErrorCode::Indeterminate]))
                {
                    check!(NumbersIncrease, number > before, "{number} after {before}");
                    self.note(number);
                    highest = highest.max(number);
                }
            }
        }
        .boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move { self.note(caller.expect("increment", caller.client.counter(PATH).increment()).await) }
            .boxed()
    }
}

//! The plan, which assigns each shard to one worker: its bytes, and the plan that follows it when the workers change.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use crate::error::Result;
use crate::format::{Format, Spelling};

/// The maximum number of shards at one path. A plan of that size takes 400 kB of the 1 MiB that a node can hold.
pub(super) const MAX_COUNT: u32 = crate::ranges::SHARD_COUNT.max;

const FORMAT: Format = Format { name: "zkcoord shards ", version: 1, spelling: Spelling::Digits };

/// The total number of shards, and the shards assigned to each worker. No shard is assigned twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) count: u32,
    pub(super) workers: BTreeMap<String, BTreeSet<u32>>,
}

impl Plan {
    pub(super) fn empty(count: u32) -> Plan {
        Plan { count, workers: BTreeMap::new() }
    }

    /// Returns a balanced plan for `workers` that moves as few shards as possible. The workers' shares differ by at most one
    /// shard.
    ///
    /// Each worker keeps its current shards, up to its new share. To minimize moves, the larger shares go to the workers that
    /// already have the most shards.
    pub(super) fn next(&self, workers: &BTreeSet<String>) -> Plan {
        let of = |name: &String| (name.clone(), self.workers.get(name).cloned().unwrap_or_default());
        let mut workers: Vec<_> = workers.iter().map(of).collect();
        workers.sort_by_key(|(_, shards)| Reverse(shards.len()));
        let (count, number) = (self.count as usize, workers.len());
        let share = |rank: usize| count / number + usize::from(rank < count % number);
        for (rank, (_, shards)) in workers.iter_mut().enumerate() {
            *shards = shards.iter().copied().take(share(rank)).collect();
        }
        let kept: BTreeSet<u32> = workers.iter().flat_map(|(_, shards)| shards).copied().collect();
        let mut free = (0..self.count).filter(|shard| !kept.contains(shard));
        for (rank, (_, shards)) in workers.iter_mut().enumerate() {
            let missing = share(rank) - shards.len();
            shards.extend(free.by_ref().take(missing));
        }
        Plan { count: self.count, workers: workers.into_iter().collect() }
    }

    /// Returns the plan for these workers, of which the `silent` ones may be dead.
    ///
    /// A silent worker without shards gets none. As long as a silent worker has shards, no shards are taken from any worker. So a
    /// process in a crash loop, which keeps joining under new names, never ties up more than one share.
    pub(super) fn next_with_silent(&self, workers: &BTreeSet<String>, silent: &BTreeSet<String>) -> Plan {
        let has_none = |name: &&String| self.workers.get(*name).is_none_or(BTreeSet::is_empty);
        let idle: BTreeSet<_> = silent.iter().filter(has_none).cloned().collect();
        let active = workers - &idle;
        let mut next = if idle == *silent { self.next(&active) } else { self.assign_free(&active) };
        // Include the workers without shards, because other workers overwrite a plan that omits any worker.
        next.workers.extend(idle.into_iter().map(|name| (name, BTreeSet::new())));
        next
    }

    /// Returns the plan in which these workers keep their shards, and each other shard goes to the worker that has the fewest.
    fn assign_free(&self, workers: &BTreeSet<String>) -> Plan {
        let of = |name: &String| (name.clone(), self.workers.get(name).cloned().unwrap_or_default());
        let mut workers: Vec<_> = workers.iter().map(of).collect();
        let kept: BTreeSet<u32> = workers.iter().flat_map(|(_, shards)| shards).copied().collect();
        let mut loads: BinaryHeap<_> =
            workers.iter().map(|(_, shards)| shards.len()).zip(0..).map(Reverse).collect();
        for shard in (0..self.count).filter(|shard| !kept.contains(shard)) {
            let Some(Reverse((load, index))): Option<Reverse<(usize, usize)>> = loads.pop() else { break };
            workers[index].1.insert(shard);
            loads.push(Reverse((load + 1, index)));
        }
        Plan { count: self.count, workers: workers.into_iter().collect() }
    }

    /// Returns a line with the version, one with the count, and one for each worker with its name and its shards.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut text = format!("{}\n{}", FORMAT.header(), self.count);
        for (name, shards) in &self.workers {
            text.extend(["\n", name]);
            text.extend(shards.iter().map(|shard| format!(" {shard}")));
        }
        text.into_bytes()
    }

    /// Returns `None` for an empty node.
    ///
    /// # Errors
    /// `BAD_DATA` if the bytes are no plan, or have a newer format.
    pub(super) fn decode(path: &str, data: &[u8]) -> Result<Option<Plan>> {
        if data.is_empty() {
            return Ok(None);
        }
        let refuse = || FORMAT.refuse(&format!("node {path}"), data, "shards need a path of their own");
        Plan::parse(data).map(Some).ok_or_else(refuse)
    }

    fn parse(data: &[u8]) -> Option<Plan> {
        let rest = data.strip_prefix(FORMAT.header().as_bytes())?.strip_prefix(b"\n")?;
        let mut lines = str::from_utf8(rest).ok()?.split('\n');
        let count = lines.next()?.parse().ok().filter(|count| (1..=MAX_COUNT).contains(count))?;
        let (mut plan, mut assigned) = (Plan::empty(count), BTreeSet::new());
        for line in lines {
            let mut words = line.split(' ');
            let name = words.next()?.to_owned();
            let shard = |word: &str| {
                word.parse().ok().filter(|shard: &u32| *shard < count && assigned.insert(*shard))
            };
            if plan.workers.insert(name, words.map(shard).collect::<Option<_>>()?).is_some() {
                return None;
            }
        }
        Some(plan)
    }
}

/// Returns whether the bytes are a plan that this release can read.
pub(crate) fn is_plan(data: &[u8]) -> bool {
    Plan::parse(data).is_some()
}

/// Returns a human-readable summary if the bytes are a plan, even one in a newer format.
pub(crate) fn describe(data: &[u8]) -> Option<String> {
    let described = Plan::parse(data).map(|plan| match plan.count {
        1 => "1 shard".to_owned(),
        count => format!("{count} shards"),
    });
    described.or_else(|| FORMAT.describe_newer(data))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(numbers: impl IntoIterator<Item = usize>) -> BTreeSet<String> {
        numbers.into_iter().map(|number| format!("w{number}")).collect()
    }

    fn share(plan: &Plan, name: &str) -> usize {
        plan.workers.get(name).map_or(0, BTreeSet::len)
    }

    fn moved(before: &Plan, after: &Plan) -> usize {
        let none = BTreeSet::new();
        let gained = |(name, shards): (&String, &BTreeSet<u32>)| {
            shards.difference(before.workers.get(name).unwrap_or(&none)).count()
        };
        after.workers.iter().map(gained).sum()
    }

    /// Finds the minimum number of moves by brute force, trying every choice of the workers that get an extra shard.
    fn least_moves(before: &Plan, workers: &BTreeSet<String>) -> usize {
        let (each, larger) = (before.count as usize / workers.len(), before.count % workers.len() as u32);
        let missing = |choice: usize| {
            let of = |(bit, name): (usize, &String)| {
                (each + ((choice >> bit) & 1)).saturating_sub(share(before, name))
            };
            workers.iter().enumerate().map(of).sum::<usize>()
        };
        (0..1_usize << workers.len())
            .filter(|choice| choice.count_ones() == larger)
            .map(missing)
            .min()
            .unwrap()
    }

    #[test]
    fn every_change_gives_an_even_plan_with_the_fewest_moves() {
        let mut random = fastrand::Rng::with_seed(1);
        for count in [1, 2, 5, 7, 12, 64, 255] {
            let mut plan = Plan::empty(count);
            for _ in 0..200 {
                let workers = names((0..random.usize(1..12)).map(|_| random.usize(..8)).collect::<Vec<_>>());
                let next = plan.next(&workers);
                assert!(next.workers.keys().eq(&workers));
                let mut all: Vec<_> = next.workers.values().flatten().copied().collect();
                all.sort_unstable();
                assert!(all.into_iter().eq(0..count), "{next:?}");
                let shares = || next.workers.values().map(BTreeSet::len);
                assert!(shares().max().unwrap() - shares().min().unwrap() <= 1, "{next:?}");
                assert_eq!(moved(&plan, &next), least_moves(&plan, &workers), "{plan:?} to {next:?}");
                assert_eq!(next.next(&workers), next);
                plan = next;
            }
        }
    }

    #[test]
    fn a_join_moves_one_small_share_and_a_leave_only_that_of_its_worker() {
        let mut plan = Plan::empty(256).next(&names([0]));
        for number in 2..=40 {
            let next = plan.next(&names(0..number));
            assert_eq!(moved(&plan, &next), 256 / number);
            for leaver in 0..number {
                let without = next.next(&names((0..number).filter(|other| *other != leaver)));
                assert_eq!(moved(&next, &without), share(&next, &format!("w{leaver}")));
            }
            plan = next;
        }
    }

    #[test]
    fn a_crash_loop_holds_one_share() {
        let mut plan = Plan::empty(60).next(&names(0..3));
        for newest in 3..40_usize {
            // Each dead worker is listed until eight more have started.
            let dead = names(newest.saturating_sub(8).max(3)..newest);
            let workers = &names([0, 1, 2, newest]) | &dead;
            plan = plan.next_with_silent(&workers, &dead);
            assert!(plan.workers.keys().eq(&workers));
            assert_eq!(["w0", "w1", "w2"].map(|name| share(&plan, name)), [15; 3]);
            assert_eq!(plan.workers.values().flatten().count(), 60);
            assert_eq!(plan.next_with_silent(&workers, &dead), plan);
        }
    }

    #[test]
    fn a_silent_worker_does_not_hold_up_the_shards_of_one_that_left() {
        let plan = Plan::empty(12).next(&names(0..3)).next_with_silent(&names(1..4), &names([1]));
        assert_eq!(["w1", "w2", "w3"].map(|name| share(&plan, name)), [4; 3]);
    }

    #[test]
    fn the_bytes_are_those_that_the_documents_describe() {
        let plan = Plan::empty(2).next(&names(0..3));
        assert_eq!(plan.encode(), b"zkcoord shards 1\n2\nw0 0\nw1 1\nw2");
        assert_eq!(Plan::decode("/a", &plan.encode()).unwrap(), Some(plan));
        for rest in ["", "\n0", "\n65537", "\n2\nw0 2", "\n2\nw0 1\nw1 1", "\n2\nw0 0\nw0 1", "\n2\nw0 x"] {
            assert!(Plan::decode("/a", format!("zkcoord shards 1{rest}").as_bytes()).is_err(), "{rest}");
        }
        assert!(Plan::decode("/a", b"zkcoord shards 2\n").unwrap_err().message().contains("newer zkcoord"));
    }
}

//! Stops one loop in an unusual way once the faults are over, while a rival waits. Without faults, the rules in core/src/work give
//! exact times.

use futures_util::future::join;
use tokio::sync::mpsc;
use zkcoord::{Guard, Loss, OnError, RunLoop, Verdict, Work, WorkOutcome, unique_owner, within};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, sleep};

use super::run_loops::Recipe;
use super::span::millis;
use crate::caller::Caller;
use crate::program::connect;

const PATH: &str = "/stops";

struct Stage<'a> {
    holder: Caller,
    rival: &'a Caller,
    recipe: Recipe,
    owner: u64,
}

pub async fn check(rival: &Caller, recipe: Recipe) {
    let stage = Stage { holder: connect(&rival.plan, 0).await, rival, recipe, owner: unique_owner() };
    match (fastrand::u8(..8), recipe) {
        (0, _) => stage.drop_the_run().await,
        (1, _) => stage.close_from_inside().await,
        (2, _) => stage.close_under_a_block().await,
        (3, _) => stage.exceed_max_hold().await,
        (4, _) => stage.exceed_max_hold_while_leaving().await,
        (5, _) => stage.overrun_while_leaving().await,
        (6, _) => stage.close_from_inside_a_block().await,
        (_, Recipe::Election) => stage.stay_in_the_handler().await,
        (_, Recipe::Shards) => stage.hang().await,
    }
    rival.expect("close", stage.holder.close()).await;
}

impl Stage<'_> {
    fn lock(&self) -> String {
        format!("{PATH}{}", if self.recipe == Recipe::Shards { "/locks/0" } else { "" })
    }

    fn slack(&self) -> Millis {
        20 * self.rival.plan.round_trip()
    }

    fn reserve(&self) -> Millis {
        self.rival.plan.session_timeout * 3 / 8
    }

    fn run_loop(&self, caller: &Caller) -> RunLoop {
        let started = match self.recipe {
            Recipe::Shards => caller.client.shards(PATH, 1).run_loop(OnError::Retry),
            Recipe::Election => caller.client.election(PATH).run_loop(OnError::Retry),
        };
        started.expect("the path is valid")
    }

    async fn start(&self) -> (RunLoop, Work, Guard) {
        let run_loop = self.run_loop(&self.holder);
        let (work, guard) = self.holder.expect("next", run_loop.next()).await.expect("the loop has not left");
        assert!(work.start(self.owner));
        (run_loop, work, guard)
    }

    /// Lets the stopped code run for a random time before `end`. The rival must take over then, or at a `limit` that the
    /// program has set.
    async fn hand_over(&self, limit: Option<Millis>, end: impl FnOnce()) {
        let (began, time) = (world::now(), fastrand::u64(..2 * self.rival.plan.grace_period()));
        let code = async {
            sleep(time).await;
            end();
        };
        let rival = async {
            drop(self.rival.client.mutex(self.lock()).acquire().await);
            world::now() - began
        };
        let (due, ((), waited)) = (limit.map_or(time, |limit| time.min(limit)), join(code, rival).await);
        check!(LockOutlivesItsCode, waited + 2 >= due, "taken after {waited} of {due} ms");
        check!(StoppedLockIsHandedOver, waited <= due + self.slack(), "taken after {waited} of {due} ms");
    }

    async fn drop_the_run(&self) {
        let (client, (elsewhere, mut guards)) = (&self.holder.client, mpsc::unbounded_channel());
        let lead = |guard: Guard| {
            drop(elsewhere.send(guard));
            std::future::pending::<zkcoord::Result<()>>()
        };
        let run = async {
            match self.recipe {
                Recipe::Shards => client.shards(PATH, 1).run(|_, guard| lead(guard)).await,
                Recipe::Election => client.election(PATH).run(lead).await.map(drop),
            }
        };
        let guard = tokio::select! {
            biased;
            end = run => panic!("the run ended with {end:?}"),
            Some(guard) = guards.recv() => guard,
        };
        check!(DroppedRunTellsItsGuard, matches!(guard.loss(), Ok(Some(Loss::Resigned))), "{}", guard.node());
        self.holder.close().on_done(drop);
        self.hand_over(None, || drop(guard)).await;
    }

    async fn close_from_inside(&self) {
        let (_run_loop, work, _guard) = self.start().await;
        self.holder.expect("close", within([self.owner], || self.holder.close())).await;
        self.hand_over(None, || _ = work.complete(WorkOutcome::Returned)).await;
    }

    async fn close_under_a_block(&self) {
        // The rival wants the second of the two locks.
        let locks = self.holder.client.multi_mutex(["/other".to_owned(), self.lock()]);
        let guard = self.holder.expect("acquire", locks.acquire()).await;
        guard.start_block(self.owner, unique_owner()).expect("the client is open");
        self.holder.close().on_done(drop);
        self.hand_over(None, || drop(guard)).await;
    }

    async fn close_from_inside_a_block(&self) {
        let guard = self.holder.expect("acquire", self.holder.client.mutex(self.lock()).acquire()).await;
        guard.start_block(unique_owner(), self.owner).expect("the client is open");
        within([self.owner], || self.holder.close()).on_done(drop);
        self.hand_over(None, || drop(guard)).await;
    }

    async fn exceed_max_hold(&self) {
        let (run_loop, work, guard) = self.start().await;
        guard.max_hold(millis(2000)).expect("no fork");
        let loss = self.holder.expect("lost", guard.lost()).await;
        let (verdict, ended) = (work.complete(WorkOutcome::Interrupted(loss.to_string())), world::now());
        drop(self.holder.expect("next", run_loop.next()).await);
        let pause = world::now() - ended;
        check!(
            OverdueFunctionFails,
            verdict == Verdict::Report && pause >= 1000,
            "{verdict:?}, then {pause} ms"
        );
    }

    async fn exceed_max_hold_while_leaving(&self) {
        let ((run_loop, work, guard), grace) = (self.start().await, self.rival.plan.grace_period());
        let limit = fastrand::u64(10..grace);
        guard.max_hold(millis(limit)).expect("no fork");
        run_loop.leave();
        self.hand_over(Some(limit.max(self.reserve())), || _ = work.complete(WorkOutcome::Returned)).await;
    }

    async fn overrun_while_leaving(&self) {
        let (run_loop, work, _guard) = self.start().await;
        run_loop.leave();
        let early = run_loop.next().timeout(millis(2 * self.rival.plan.grace_period())).await;
        check!(RunWaitsForItsFunctions, early.is_err(), "the loop has ended before its function");
        work.complete(WorkOutcome::Returned);
        let end = self.holder.expect("next", run_loop.next()).await;
        check!(EndingRunStartsNothing, end.is_none(), "after an overrun");
    }

    async fn stay_in_the_handler(&self) {
        let (_run_loop, work, _guard) = self.start().await;
        work.complete(WorkOutcome::Failed("a bad row".into()));
        sleep(2000 + self.slack()).await;
        let leader = self.rival.expect("leader", self.rival.client.election(PATH).leader()).await;
        check!(BusyLoopClaimsNothing, leader.is_none(), "{leader:?}");
    }

    async fn hang(&self) {
        let ((own, work, guard), other) = (self.start().await, self.run_loop(self.rival));
        guard.max_hold(millis(1)).expect("no fork");
        let stand_in = other.next().timeout(millis(self.reserve() + self.slack())).await;
        check!(StalledShardIsServed, matches!(stand_in, Ok(Some(_))), "by the rival");
        work.complete(WorkOutcome::Returned);
        let back = own.next().timeout(millis(1000 + self.rival.plan.grace_period() + self.slack())).await;
        check!(StalledShardIsServed, matches!(back, Ok(Some(_))), "by its own worker again");
    }
}

//! The promises that are checked. Each use is counted, because a check whose precondition never holds cannot fail.

/// Counts a check, and records a violation with the given text unless the condition holds.
macro_rules! check {
    ($check:ident, $holds:expr, $($text:tt)+) => {{
        let name = $crate::checks::Check::$check.name();
        zkcoord_world::count(name);
        let holds: bool = $holds;
        if !holds {
            zkcoord_world::violation(stringify!($check), format_args!($($text)+));
        }
    }};
}

macro_rules! checks {
    ($($check:ident,)+) => {
        #[derive(Clone, Copy)]
        pub enum Check {
            $($check,)+
        }

        /// The names under which the checks are counted.
        pub const ALL: &[&str] = &[$(concat!("check: ", stringify!($check)),)+];
    };
}

impl Check {
    pub fn name(self) -> &'static str {
        ALL[self as usize]
    }
}

checks! {
    // caller.rs
    CallMeetsItsDeadline, TimeoutIsDue, ClosedFollowsClose, ConnectionWasLost, ResponseWasMissed,
    NoInternalError,
    // run.rs
    NoTaskIsLeft, NoNodeIsLeft, NoDirectoryIsLeft, NoWatchIsLeft, WriteGetsItsOwnResponse,
    // bare_guards.rs
    BareGuardKeepsItsLock, BareGuardGoesWithItsCode, CloseWaitsOnlyForOtherCode, FreedGuardReportsItsLoss,
    UnusedGuardIsFreed, HostGetsItsLockBack, ReleaseAfterACloseDeletes, ClosedHolderAnswers,
    BlockFinishesBeforeABareGuardStops, BareGuardIsToldToStop,
    // call_order.rs
    OrderOfCalls,
    // coincidences.rs
    RefusalRenewsNoLease, DeletedAddIsNotRepeated,
    // connections.rs
    WaitersDoNotWrite, SilentAddressLosesNothing, EmptyServerIsRefused, RestoreIsNoticed, RestoreRevivesNoLock,
    RestoreDropsReservations, HistoryOutlastsAnEmptyServer, WaiterLeavesALoneServer,
    // reconnects.rs
    ReconnectingSettles, ReplacedLeaderLosesNothing, ShortGapNeedsNoFallback, FallbackIsImmediate,
    AttemptsAreBounded, IdleSessionOutlastsAnEmptyServer, OneConnectionIsLeft, SlowAttemptHoldsUpNoOther,
    // contention.rs
    ContentionIsNoOutage, FloodedLimitIsKept, OneOfTwoTriesWins,
    // controlled_jobs.rs
    NoStartWhilePaused, TriggerIsNotDoubled, TriggerIsNotLost, TriggerWakesAReplica, AttemptsAreLimited,
    AttemptsBackOff, RunKnowsItsTime, RunKnowsTheLastSuccess, TriggeredRunSurvivesAStop, UnsuccessfulRunIsVisible,
    // repeated_run.rs
    TriggerCostsNoScheduledRun,
    // counter.rs
    CounterIsLinearizable, DeletedCounterIsRemoved, WatchReportsOnlyChanges,
    // crash_loop.rs
    CrashLoopCostsOneShare,
    // functions.rs
    OneCallPerShardAndProcess, NewCountWaitsForOldFunctions,
    CloseWaitsForFunctions, CloseIsPrompt, HandOverIsNoLoss,
    // groups.rs
    MemberExists, MemberIsListed, MembersAreInOrder, MemberIsCurrent, JoinIsStored, MemberStaysWithItsSession,
    GroupEmpties,
    // guarded_writes.rs
    LostGuardCannotWrite, UnawareGuardCannotWrite, HeldGuardCanWrite, GuardedWriteComparesVersions,
    GuardedWriteReportsItsEffect, GuardedWriteNeedsItsLock,
    // holders.rs
    DeletedWaiterQueuesAgain, GrantHasANode, NoLossWithoutAFault, ShortOutageLosesNothing, LostNodeWasDeleted,
    RefusedLockIsTaken, OneHolder, LossIsReportedFirst, PermitsSuffice, TokensGrow, OrderOfArrival,
    // job_outcomes.rs
    JobReturnsItsResult, CloseLetsAJobFinish, FinishedJobIsRecorded, UnusedTurnIsWithdrawn,
    FailedJobCountsOnlyByItsStart,
    // locks.rs
    LeaderHoldsTheLock, ResignEndsTheLead, RevocationIsStored,
    ReleaseDeletesTheNode, DeletionIsNoticed,
    // many_keys.rs
    ForeignNodeIsRefused, ForeignNodeElsewhereGetsNoChild, ForeignNodeKeepsNoChild,
    // miss_guard.rs
    SharedValueIsCurrent, OneLoadAtATime, AbsenceFollowsAMiss, KeyIsAbsentAtItsThreshold,
    // nested.rs
    AcknowledgedWriteStays,
    // once.rs
    StatusShowsSuccess, StatusShowsTheRun, NextRunIsOnSchedule, OneRunAtATime, DoneJobHasRun,
    JobRunsOnlyWhenDue, RunningJobIsLocked,
    // overruns.rs
    ClosedClientKeepsOnlyNodesInUse, SessionEndsAfterItsCode, LostBareMutexYields, ReleaseInventsNoLoss,
    ReleaseReportsAnUnseenLoss, CloseRequestIsSent,
    // owners.rs
    OwnersDoNotShare, HeldLockIsJoined, WaitForItselfIsRefused, ReentryFailsForACause, NestedCallKeepsItsToken,
    // paid_api.rs
    RealCostKeepsTheLimit, NothingIsGrantedInAPause, ReservationSettlesOnce, SettlingFreesTheRest, ExcessCounts,
    PausesCostNoPermits,
    // questions.rs
    HolderAnswers,
    // permit_passing.rs
    SmallerTotalIsNotStarved, LeasesAreWithinTheTotal, UnknownNodeIsNotPassed, TryDoesNotWaitForAWaiter,
    // permit_tries.rs
    TryGetsFreePermits,
    // queues.rs
    ContenderExists, ContenderHasItsRole, QueueIsComplete, QueueIsInOrder, HolderIsNamed,
    // rate_limiter.rs
    DecisionIsConsistent, DecisionNamesTheLimitInForce, RefusedPermitsAreTaken, BurstIsKept,
    IdleLimiterGrantsABurst, RetryAfterSuffices, ResetFreesPermits, LimitIsKept, OwnLimitIsKept,
    // rates.rs
    WaitersReachTheRate, SaturatedLimitIsKept,
    // readers.rs
    ReadsStarveNoWriter, ReaderDoesNotWaitForItself,
    // rollouts.rs
    StrictestLiveLimitIsInForce,
    // run_loops.rs
    BadShardStopsNoOther, BadShardIsRetried, AllWorkResumes, EndingRunStartsNothing, LastCheckpointIsStored,
    OnlyFailuresAreReported, RetryBacksOff, RunEndsForItsReason, EveryFailureIsReported,
    RunWaitsForItsFunctions,
    // standbys.rs
    FleetStandsBy, PollerGetsNoPlace, StandbyTakesOver, StandbysLearnOfTheSuccess,
    // served_jobs.rs
    ServedRunsDoNotOverlap, ServedTimeRunsOnce, NewScheduleWaits, ServeOutlivesFaults, ServedJobKeepsRunning,
    // shards.rs
    SurvivorsShareEvenly, NewWorkersShareEvenly, FewestShardsMove, ShardWaitsForItsWork,
    // span.rs
    ErrorIsDocumented, IndeterminateHasACause,
    // stops.rs
    DroppedRunTellsItsGuard, LockOutlivesItsCode, StoppedLockIsHandedOver, BusyLoopClaimsNothing, OverdueFunctionFails,
    StalledShardIsServed,
    // striped_counter.rs
    StripedSumIsExact,
    // tenures.rs
    NoSecondHolderUnderRunningCode, RunningCodeKeepsItsNodes, LockPassesOnAfterItsCode,
    // unique_numbers.rs
    NumberIsUnique, NumbersIncrease,
    // untold.rs
    EndedHolderBlocksNobody, NobodyJoinsAnUntoldHolder, UntoldHolderKeepsItsNodes, UntoldJobIsRecorded,
    ToldJobDoesNotCount, LostJobIsNotRecorded, HeldLockHadNoOtherHolder, LossIsFinal, UnseenLapseLosesNothing,
    LeaderHadNoSuccessor, LatchLeadsAgain,
    // value.rs
    ValueIsLinearizable,
    // watches.rs
    WatchCatchesUp,
    // window_counter.rs
    RefusedWindowDiffers, EventCountsOnce, EventCountsInItsWindow, EventStopsCounting, WindowMaxIsKept, RefusedAddExceedsMax,
}

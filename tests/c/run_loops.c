/* Run loops and the start of a job, also with NULL for every pointer. */
#include "async.h"

DEFINE_ON_OBJECT(on_work, zkcoord_work)

static zkcoord_client *client;

static zkcoord_work *next(zkcoord_run_loop *loop) {
    zkcoord_work *work = NULL;
    OK(zkcoord_run_loop_next(loop, TIMEOUT_MS, &work, &err));
    return work;
}

/* Starts the work, completes it and frees it. */
static zkcoord_verdict perform(zkcoord_work *work, int32_t outcome, const char *message) {
    zkcoord_verdict verdict, again;
    CHECK(zkcoord_work_start(work));
    EXPECT(INVALID_ARGUMENT, zkcoord_work_complete(work, 4, NULL, &verdict, &err));
    CHECK(message_has("must be a zkcoord_work_outcome"));
    EXPECT(INVALID_ARGUMENT, zkcoord_work_complete(work, outcome, NULL, NULL, &err));
    OK(zkcoord_work_complete(work, outcome, message, &verdict, &err));
    OK(zkcoord_work_complete(work, outcome, message, &again, &err));
    CHECK(again == ZKCOORD_VERDICT_CONTINUE);
    zkcoord_work_free(work);
    return verdict;
}

static void a_leader_is_retried_until_it_returns(void) {
    zkcoord_election *election = NULL;
    zkcoord_run_loop *loop = NULL;
    OK(zkcoord_election_new(client, "/leader", &election, &err));
    zkcoord_election_leave(election);
    OK(zkcoord_election_run_loop(election, true, &loop, &err));
    CHECK(next(loop) == NULL);
    zkcoord_run_loop_free(loop);

    OK(zkcoord_election_run_loop(election, true, &loop, &err));
    zkcoord_work_free(next(loop)); /* offered again */
    zkcoord_work *work = next(loop);
    zkcoord_guard *guard = zkcoord_work_guard(work);
    CHECK(zkcoord_work_shard(work) == -1 && zkcoord_guard_shard(guard) == -1 && zkcoord_guard_is_held(guard));
    CHECK(perform(work, ZKCOORD_WORK_OUTCOME_FAILED, "not UTF-8: \xff") == ZKCOORD_VERDICT_REPORT);
    CHECK(!zkcoord_guard_is_held(guard));
    CHECK(perform(next(loop), ZKCOORD_WORK_OUTCOME_RETURNED, NULL) == ZKCOORD_VERDICT_RETURN);
    CHECK(next(loop) == NULL);
    zkcoord_guard_free(guard);
    zkcoord_run_loop_free(loop);
    zkcoord_election_free(election);
}

static void no_shard_starts_once_the_loop_is_ending(void) {
    zkcoord_shards *shards = NULL;
    OK(zkcoord_shards_new(client, "/shards", 2, &shards, &err));
    for (int leaves = 0; leaves < 2; leaves++) {
        zkcoord_run_loop *loop = NULL;
        record second = {0};
        OK(zkcoord_shards_run_loop(shards, true, &loop, &err));
        zkcoord_work *first = next(loop), *none = NULL;
        COMPLETES(OK, zkcoord_run_loop_next_async(loop, TIMEOUT_MS, CALLBACK(on_work, second)), second);
        zkcoord_guard *guard = zkcoord_work_guard(first);
        CHECK(zkcoord_guard_shard(guard) + zkcoord_work_shard(second.object) == 1);
        zkcoord_guard_free(guard);
        EXPECT(TIMEOUT, zkcoord_run_loop_next(loop, 0, &none, &err));
        if (leaves) {
            zkcoord_run_loop_leave(loop);
            zkcoord_work_free(first);
        } else {
            CHECK(perform(first, ZKCOORD_WORK_OUTCOME_ABORTED, NULL) == ZKCOORD_VERDICT_RAISE);
        }
        CHECK(!zkcoord_work_start(second.object));
        CHECK(next(loop) == NULL);
        zkcoord_work_free(second.object);
        zkcoord_run_loop_free(loop);
    }
    zkcoord_shards_free(shards);
}

static void only_a_current_turn_starts(void) {
    zkcoord_once *job = NULL;
    zkcoord_turn *turn = NULL, *late = NULL;
    OK(zkcoord_once_new(client, "/job", &job, &err));
    OK(zkcoord_once_begin(job, TIMEOUT_MS, &turn, &err));
    OK(zkcoord_turn_start(turn, true, &err));
    OK(zkcoord_turn_succeed(turn, TIMEOUT_MS, &err));
    EXPECT(LOCK_LOST, zkcoord_turn_start(turn, true, &err));
    OK(zkcoord_once_begin(job, TIMEOUT_MS, &late, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_turn_start(late, true, &err));
    zkcoord_turn_free(late);
    zkcoord_turn_free(turn);
    zkcoord_once_free(job);
}

static void a_served_job_is_retried_and_finishes_after_a_leave(void) {
    zkcoord_once_options *options = zkcoord_once_options_new();
    zkcoord_once *job = NULL;
    zkcoord_run_loop *loop = NULL;
    zkcoord_job_status *status = NULL;
    zkcoord_verdict verdict;
    OK(zkcoord_once_options_set_max_delay(options, 60000, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_new_with_options(client, "/served", options, &job, &err));
    CHECK(message_has("needs a schedule"));
    OK(zkcoord_once_options_set_schedule(options, "* * * * * *", &err));
    OK(zkcoord_once_new_with_options(client, "/served", options, &job, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_run_loop(job, NULL, &err));
    OK(zkcoord_once_run_loop(job, &loop, &err));
    CHECK(perform(next(loop), ZKCOORD_WORK_OUTCOME_FAILED, NULL) == ZKCOORD_VERDICT_REPORT);
    zkcoord_work *work = next(loop);
    CHECK(zkcoord_work_start(work));
    zkcoord_once_leave(job);
    OK(zkcoord_work_complete(work, ZKCOORD_WORK_OUTCOME_RETURNED, NULL, &verdict, &err));
    CHECK(next(loop) == NULL);
    OK(zkcoord_once_status(job, TIMEOUT_MS, &status, &err));
    CHECK(zkcoord_job_status_last_success(status) > 0 && zkcoord_job_status_last_failure(status) > 0);
    zkcoord_job_status_free(status);
    zkcoord_work_free(work);
    zkcoord_run_loop_free(loop);
    zkcoord_once_free(job);
    zkcoord_once_options_free(options);
}

static void null_is_refused(void) {
    zkcoord_election *election = NULL;
    zkcoord_run_loop *loop = NULL;
    zkcoord_work *work = NULL;
    zkcoord_verdict verdict;
    EXPECT(INVALID_ARGUMENT, zkcoord_election_run_loop(NULL, false, &loop, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_run_loop(NULL, false, &loop, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_run_loop_next(NULL, 0, &work, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_run_loop_next_async(NULL, 0, on_work, NULL, NULL, NULL, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_work_complete(NULL, ZKCOORD_WORK_OUTCOME_RETURNED, NULL, &verdict, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_turn_start(NULL, false, &err));
    CHECK(!zkcoord_work_start(NULL) && zkcoord_work_shard(NULL) == -1 && zkcoord_work_guard(NULL) == NULL);
    EXPECT(INVALID_ARGUMENT, zkcoord_once_run_loop(NULL, &loop, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_options_set_max_delay(NULL, 1, &err));
    zkcoord_once_leave(NULL);
    zkcoord_election_leave(NULL);
    zkcoord_run_loop_leave(NULL);
    zkcoord_run_loop_free(NULL);
    zkcoord_work_free(NULL);

    OK(zkcoord_election_new(client, "/null", &election, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_election_run_loop(election, false, NULL, &err));
    OK(zkcoord_election_run_loop(election, false, &loop, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_run_loop_next(loop, 0, NULL, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_run_loop_next_async(loop, 0, NULL, NULL, NULL, NULL, &err));
    zkcoord_run_loop_free(loop);
    zkcoord_election_free(election);
}

int main(void) {
    set_up("run_loops");
    client = new_client();
    RUN(a_leader_is_retried_until_it_returns);
    RUN(no_shard_starts_once_the_loop_is_ending);
    RUN(only_a_current_turn_starts);
    RUN(a_served_job_is_retried_and_finishes_after_a_leave);
    RUN(null_is_refused);
    zkcoord_client_free(client);
    return finish();
}

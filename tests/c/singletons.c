/* Jobs that run once, and elections. */
#include "async.h"

static zkcoord_client *one, *two;

static zkcoord_client *new_client_named(const char *identity) {
    zkcoord_options *options = zkcoord_options_new();
    zkcoord_client *client = NULL;
    OK(zkcoord_options_set_identity(options, identity, &err));
    OK(zkcoord_client_connect(hosts, options, &client, &err));
    zkcoord_options_free(options);
    return client;
}

static zkcoord_once *new_job(zkcoord_client *client, const char *path, const char *key, const char *counted) {
    zkcoord_once_options *options = zkcoord_once_options_new();
    zkcoord_once *job = NULL;
    OK(zkcoord_once_options_set_key(options, key, &err));
    OK(zkcoord_once_options_set_counted(options, counted, &err));
    OK(zkcoord_once_new_with_options(client, path, options, &job, &err));
    zkcoord_once_options_free(options);
    return job;
}

/* Asks for the turn, and returns why it is not the caller's; "" if it is. */
static const char *ask(zkcoord_once *job) {
    zkcoord_turn *turn = NULL;
    OK(zkcoord_once_begin(job, 0, &turn, &err));
    const char *why = zkcoord_turn_why(turn);
    zkcoord_turn_free(turn);
    return why ? why : "";
}

static void a_job_runs_once_for_each_key(void) {
    zkcoord_once *mine = new_job(one, "/job", "may", "success"), *theirs = new_job(two, "/job", "may", "success");
    zkcoord_once *june = new_job(two, "/job", "june", "success");
    zkcoord_turn *turn = NULL, *no_turn = NULL;
    OK(zkcoord_once_begin(mine, TIMEOUT_MS, &turn, &err));
    zkcoord_guard *guard = zkcoord_turn_guard(turn);
    CHECK(zkcoord_guard_is_held(guard) && zkcoord_guard_token(guard) > 0 && zkcoord_guard_token_count(guard) == 1);
    CHECK(zkcoord_turn_why(turn) == NULL && zkcoord_turn_by(turn) == NULL && zkcoord_turn_since(turn) == 0);

    OK(zkcoord_once_begin(theirs, 0, &no_turn, &err));
    CHECK(zkcoord_turn_guard(no_turn) == NULL && strcmp(zkcoord_turn_why(no_turn), "running") == 0);
    CHECK(strcmp(zkcoord_turn_by(no_turn), "one") == 0 && zkcoord_turn_since(no_turn) > INT64_C(1600000000000));
    EXPECT(INVALID_ARGUMENT, zkcoord_turn_succeed(no_turn, TIMEOUT_MS, &err));
    CHECK(message_has("another client"));
    zkcoord_turn_free(no_turn);
    CHECK(strcmp(ask(june), "") == 0);

    OK(zkcoord_turn_succeed(turn, TIMEOUT_MS, &err));
    CHECK(!zkcoord_guard_is_held(guard));
    EXPECT(INVALID_ARGUMENT, zkcoord_turn_succeed(turn, TIMEOUT_MS, &err));
    CHECK(strcmp(ask(theirs), "done") == 0);
    OK(zkcoord_once_forget(theirs, TIMEOUT_MS, &err));
    CHECK(strcmp(ask(theirs), "") == 0);
    zkcoord_guard_free(guard);
    zkcoord_turn_free(turn);
    zkcoord_once_free(june);
    zkcoord_once_free(theirs);
    zkcoord_once_free(mine);
}

static void a_failed_run_is_repeated_unless_its_start_counts(void) {
    zkcoord_once *fails = new_job(one, "/fails", "1", "success"), *standby = new_job(two, "/fails", "1", "success");
    zkcoord_once *starts = new_job(one, "/fails", "2", "start");
    zkcoord_turn *turn = NULL;
    record seen = {0};
    OK(zkcoord_once_begin(fails, TIMEOUT_MS, &turn, &err));
    zkcoord_guard *guard = zkcoord_turn_guard(turn);
    OK(zkcoord_once_begin_async(standby, TIMEOUT_MS, CALLBACK(on_turn_to_run, seen)));
    zkcoord_turn_free(turn);
    CHECK(zkcoord_guard_is_held(guard)); /* the guard still holds the lock */
    zkcoord_guard_free(guard);
    COMPLETED(OK, seen);
    turn = seen.object;
    CHECK(turn != NULL && zkcoord_turn_why(turn) == NULL);
    seen = (record){0};
    COMPLETES(OK, zkcoord_turn_succeed_async(turn, TIMEOUT_MS, CALLBACK(on_done, seen)), seen);
    zkcoord_turn_free(turn);
    CHECK(strcmp(ask(fails), "done") == 0);
    seen = (record){0};
    COMPLETES(OK, zkcoord_once_forget_async(fails, TIMEOUT_MS, CALLBACK(on_done, seen)), seen);
    CHECK(strcmp(ask(fails), "") == 0);
    OK(zkcoord_once_begin(starts, TIMEOUT_MS, &turn, &err));
    OK(zkcoord_turn_withdraw(turn, TIMEOUT_MS, &err));
    zkcoord_turn_free(turn);
    CHECK(strcmp(ask(starts), "") == 0 && strcmp(ask(starts), "done") == 0);
    zkcoord_once_free(starts);
    zkcoord_once_free(standby);
    zkcoord_once_free(fails);
}

static void a_checked_begin_fails_unless_the_key_is_done(void) {
    zkcoord_once *job = new_job(one, "/checked", "1", "success");
    zkcoord_turn *turn = NULL, *skipped = NULL;
    record seen = {0};
    OK(zkcoord_once_begin_checked(job, TIMEOUT_MS, &turn, &err));
    EXPECT(NOT_DONE, zkcoord_once_begin_checked(job, 500, &skipped, &err));
    OK(zkcoord_turn_succeed(turn, TIMEOUT_MS, &err));
    COMPLETES(OK, zkcoord_once_begin_checked_async(job, TIMEOUT_MS, CALLBACK(on_turn_to_run, seen)), seen);
    CHECK(strcmp(zkcoord_turn_why(seen.object), "done") == 0);
    zkcoord_turn_free(seen.object);
    zkcoord_turn_free(turn);
    zkcoord_once_free(job);
}

static void a_job_with_a_schedule_tells_its_status(void) {
    const int64_t day = 86400000;
    zkcoord_once_options *options = zkcoord_once_options_new();
    zkcoord_once *job = NULL;
    zkcoord_turn *turn = NULL;
    zkcoord_job_status *status = NULL;
    record seen = {0};
    OK(zkcoord_once_options_set_schedule(options, "0 9 29 2 *", &err));
    OK(zkcoord_once_options_set_tz(options, "Asia/Tokyo", &err));
    OK(zkcoord_once_new_with_options(one, "/leap", options, &job, &err));
    OK(zkcoord_once_status(job, TIMEOUT_MS, &status, &err));
    CHECK(zkcoord_job_status_overdue(status) && zkcoord_job_status_by(status) == NULL);
    CHECK(zkcoord_job_status_last_success(status) == 0 && zkcoord_job_status_duration_ms(status) == -1);
    zkcoord_job_status_free(status);
    CHECK(strcmp(ask(job), "") == 0); /* it fails */
    OK(zkcoord_once_begin(job, TIMEOUT_MS, &turn, &err));
    OK(zkcoord_turn_succeed(turn, TIMEOUT_MS, &err));
    COMPLETES(OK, zkcoord_once_status_async(job, TIMEOUT_MS, CALLBACK(on_job_status, seen)), seen);
    status = seen.object;
    const int64_t failed = zkcoord_job_status_last_failure(status), next = zkcoord_job_status_next_due(status);
    CHECK(failed > 0 && zkcoord_job_status_last_success(status) >= failed && next > failed && next % day == 0);
    CHECK(zkcoord_job_status_duration_ms(status) >= 0 && strcmp(zkcoord_job_status_by(status), "one") == 0);
    CHECK(!zkcoord_job_status_running(status) && !zkcoord_job_status_overdue(status));
    zkcoord_job_status_free(status);
    zkcoord_turn_free(turn);
    zkcoord_once_free(job);
    zkcoord_once_options_free(options);
}

static void a_damaged_record_gives_a_value_or_bad_data(void) {
    CHECK(observe("create", "/damaged", "") == 0);
    CHECK(observe("create", "/damaged/key=odd", "") == 0 && observe("create", "/damaged/key=bad", "") == 0);
    CHECK(observe("create", "/damaged/key=odd/record", "once 1 done 70000000000000000 0 0 a") == 0);
    CHECK(observe("create", "/damaged/key=bad/record", "once 1 done 9223372036854775807 0 0 a") == 0);
    zkcoord_once *odd = new_job(one, "/damaged", "odd", "success"), *bad = new_job(one, "/damaged", "bad", "success");
    zkcoord_turn *turn = NULL;
    EXPECT(BAD_DATA, zkcoord_once_begin(bad, TIMEOUT_MS, &turn, &err));
    CHECK(strcmp(ask(odd), "done") == 0);
    zkcoord_once_free(bad);
    zkcoord_once_free(odd);
}

static void bad_options_of_a_job(void) {
    static const int64_t periods[] = {0, INT64_MAX};
    zkcoord_once_options *options = zkcoord_once_options_new();
    zkcoord_once *job = NULL;
    EXPECT(INVALID_ARGUMENT, zkcoord_once_options_set_every(options, -1, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_options_set_counted(options, "end", &err));
    CHECK(message_has("counted \"end\""));
    for (size_t i = 0; i < sizeof periods / sizeof *periods; i++) {
        OK(zkcoord_once_options_set_every(options, periods[i], &err));
        EXPECT(INVALID_ARGUMENT, zkcoord_once_new_with_options(one, "/job", options, &job, &err));
        CHECK(job == NULL && message_has("every"));
    }
    OK(zkcoord_once_options_set_every(options, 1000, &err));
    OK(zkcoord_once_new_with_options(one, "/job", options, &job, &err));
    zkcoord_once_free(job);
    OK(zkcoord_once_options_set_key(options, "may", &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_new_with_options(one, "/job", options, &job, &err));
    CHECK(message_has("either a period or a key"));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_new(one, "job", &job, &err));
    zkcoord_once_options_free(options);
}

static zkcoord_election *new_election(zkcoord_client *client, const char *path) {
    zkcoord_election *election = NULL;
    OK(zkcoord_election_new(client, path, &election, &err));
    return election;
}

/* Returns whether the leader has this identity, and frees it. NULL stands for no leader. */
static bool is_led_by(const char *identity, zkcoord_queue *leader) {
    const char *found = zkcoord_queue_identity(leader, 0);
    const bool is_leader = identity && found ? strcmp(identity, found) == 0 : !identity && !leader;
    zkcoord_queue_free(leader);
    return is_leader;
}

static void on_leader(zkcoord_status status, zkcoord_queue *leader, const zkcoord_error *error, void *user_data) {
    record *seen = user_data;
    seen->value = is_led_by("two", leader);
    record_call(seen, status, error);
}

static void the_next_candidate_leads_when_the_leader_resigns(void) {
    zkcoord_election *mine = new_election(one, "/leader"), *theirs = new_election(two, "/leader");
    zkcoord_leader_watch *leaders = NULL;
    zkcoord_subscription *subscription = NULL;
    zkcoord_queue *leader = NULL;
    zkcoord_guard *guard = NULL;
    record seen = {0}, followed = {0};
    OK(zkcoord_leader_watch_new(theirs, &leaders, &err));
    OK(zkcoord_leader_watch_next(leaders, TIMEOUT_MS, &leader, &err));
    CHECK(leader == NULL && !zkcoord_election_is_leader(mine) && !zkcoord_election_resign(mine));

    OK(zkcoord_election_campaign(mine, TIMEOUT_MS, NULL, &guard, &err));
    CHECK(zkcoord_guard_is_held(guard) && zkcoord_election_is_leader(mine) && !zkcoord_election_is_leader(theirs));
    OK(zkcoord_election_leader(theirs, TIMEOUT_MS, &leader, &err));
    CHECK(zkcoord_queue_count(leader) == 1 && zkcoord_queue_is_holder(leader, 0) && is_led_by("one", leader));
    OK(zkcoord_leader_watch_next(leaders, TIMEOUT_MS, &leader, &err));
    CHECK(is_led_by("one", leader));
    EXPECT(TIMEOUT, zkcoord_leader_watch_next(leaders, 50, &leader, &err));
    OK(zkcoord_election_on_change(theirs, on_leader, &followed, destroy, &subscription, &err));
    EVENTUALLY(followed.done == 1);

    OK(zkcoord_election_campaign_async(theirs, TIMEOUT_MS, NULL, CALLBACK(on_guard, seen)));
    CHECK(zkcoord_election_resign(mine) && !zkcoord_guard_is_held(guard));
    OK(zkcoord_guard_release(guard, TIMEOUT_MS, &err));
    COMPLETED(OK, seen);
    CHECK(zkcoord_election_is_leader(theirs) && zkcoord_guard_token(seen.object) > zkcoord_guard_token(guard));
    zkcoord_guard_free(guard);
    guard = seen.object;
    EVENTUALLY(followed.value);
    seen = (record){0};
    COMPLETES(OK, zkcoord_leader_watch_next_async(leaders, TIMEOUT_MS, CALLBACK(on_queue, seen)), seen);
    CHECK(is_led_by("two", seen.object));
    seen = (record){0};
    COMPLETES(OK, zkcoord_election_leader_async(mine, TIMEOUT_MS, CALLBACK(on_queue, seen)), seen);
    CHECK(is_led_by("two", seen.object));
    zkcoord_subscription_free(subscription);
    EVENTUALLY(followed.destroyed == 1);
    zkcoord_guard_free(guard);
    zkcoord_leader_watch_free(leaders);
    zkcoord_election_free(theirs);
    zkcoord_election_free(mine);
}

static void an_election_with_an_owner_does_not_wait_for_itself(void) {
    zkcoord_mutex_options *options = zkcoord_mutex_options_new();
    zkcoord_election *election = NULL;
    zkcoord_guard *guard = NULL, *again = NULL;
    OK(zkcoord_mutex_options_set_owner(options, 7, &err));
    OK(zkcoord_election_new_with_options(one, "/leader", options, &election, &err));
    OK(zkcoord_election_campaign(election, TIMEOUT_MS, NULL, &guard, &err));
    EXPECT(WOULD_DEADLOCK, zkcoord_election_campaign(election, TIMEOUT_MS, NULL, &again, &err));
    zkcoord_guard_free(guard);
    zkcoord_election_free(election);
    zkcoord_mutex_options_free(options);
}

static void an_election_uses_kazoos_names(void) {
    zkcoord_mutex_options *options = zkcoord_mutex_options_new();
    zkcoord_acquire_options *refused = zkcoord_acquire_options_new();
    zkcoord_election *election = NULL;
    zkcoord_guard *guard = NULL;
    OK(zkcoord_mutex_options_set_scheme(options, "kazoo", &err));
    OK(zkcoord_election_new_with_options(one, "/leader-kazoo", options, &election, &err));
    OK(zkcoord_acquire_options_set_max_hold(refused, 0, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_election_campaign(election, TIMEOUT_MS, refused, &guard, &err));
    OK(zkcoord_election_campaign(election, TIMEOUT_MS, NULL, &guard, &err));
    CHECK(strstr(zkcoord_guard_node(guard), "__lock__") != NULL);
    zkcoord_guard_free(guard);
    zkcoord_election_free(election);
    zkcoord_acquire_options_free(refused);
    zkcoord_mutex_options_free(options);
}

/* Like ask(), but waits for the release of the run before. */
static const char *ask_patiently(zkcoord_once *job) {
    zkcoord_turn *turn = NULL;
    OK(zkcoord_once_begin(job, TIMEOUT_MS, &turn, &err));
    const char *why = zkcoord_turn_why(turn);
    zkcoord_turn_free(turn);
    return why ? why : "";
}

static void a_job_is_given_up_paused_triggered_and_resumed(void) {
    zkcoord_once_options *options = zkcoord_once_options_new();
    zkcoord_once *job = NULL;
    zkcoord_turn *turn = NULL;
    zkcoord_job_status *status = NULL;
    OK(zkcoord_once_options_set_attempts(options, 0, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_new_with_options(one, "/controlled", options, &job, &err));
    OK(zkcoord_once_options_set_attempts(options, 1, &err));
    OK(zkcoord_once_options_set_schedule(options, "0 0 29 2 *", &err));
    OK(zkcoord_once_new_with_options(one, "/controlled", options, &job, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_once_pause(job, TIMEOUT_MS, &err));
    CHECK(strcmp(ask_patiently(job), "") == 0); /* it fails */
    CHECK(strcmp(ask_patiently(job), "given_up") == 0);
    OK(zkcoord_once_pause(job, TIMEOUT_MS, &err));
    CHECK(strcmp(ask_patiently(job), "paused") == 0);
    OK(zkcoord_once_trigger(job, TIMEOUT_MS, &err));
    OK(zkcoord_once_status(job, TIMEOUT_MS, &status, &err));
    CHECK(zkcoord_job_status_paused(status) && zkcoord_job_status_triggered(status));
    CHECK(zkcoord_job_status_attempts(status) == 1);
    zkcoord_job_status_free(status);
    OK(zkcoord_once_begin(job, TIMEOUT_MS, &turn, &err));
    zkcoord_guard *guard = zkcoord_turn_guard(turn);
    CHECK(zkcoord_guard_due(guard) > 0 && zkcoord_guard_due(guard) % 86400000 == 0);
    CHECK(zkcoord_guard_last_success_due(guard) <= zkcoord_guard_due(guard));
    OK(zkcoord_guard_release(guard, TIMEOUT_MS, &err));
    OK(zkcoord_once_resume(job, TIMEOUT_MS, &err));
    OK(zkcoord_once_status(job, TIMEOUT_MS, &status, &err));
    CHECK(zkcoord_job_status_given_up(status) && !zkcoord_job_status_paused(status));

    record paused = {0}, resumed = {0}, triggered = {0};
    COMPLETES(OK, zkcoord_once_pause_async(job, TIMEOUT_MS, CALLBACK(on_done, paused)), paused);
    CHECK(strcmp(ask_patiently(job), "paused") == 0);
    COMPLETES(OK, zkcoord_once_resume_async(job, TIMEOUT_MS, CALLBACK(on_done, resumed)), resumed);
    CHECK(strcmp(ask_patiently(job), "given_up") == 0);
    COMPLETES(OK, zkcoord_once_trigger_async(job, TIMEOUT_MS, CALLBACK(on_done, triggered)), triggered);
    CHECK(strcmp(ask_patiently(job), "") == 0);
    zkcoord_job_status_free(status);
    zkcoord_guard_free(guard);
    zkcoord_turn_free(turn);
    zkcoord_once_free(job);
    zkcoord_once_options_free(options);
}

int main(void) {
    set_up("singletons");
    one = new_client_named("one");
    two = new_client_named("two");
    RUN(a_job_runs_once_for_each_key);
    RUN(a_failed_run_is_repeated_unless_its_start_counts);
    RUN(a_checked_begin_fails_unless_the_key_is_done);
    RUN(a_job_with_a_schedule_tells_its_status);
    RUN(a_job_is_given_up_paused_triggered_and_resumed);
    RUN(a_damaged_record_gives_a_value_or_bad_data);
    RUN(bad_options_of_a_job);
    RUN(the_next_candidate_leads_when_the_leader_resigns);
    RUN(an_election_with_an_owner_does_not_wait_for_itself);
    RUN(an_election_uses_kazoos_names);
    zkcoord_client_free(two);
    zkcoord_client_free(one);
    return finish();
}

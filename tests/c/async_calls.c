/* Makes every asynchronous call once, and checks that its result is that of the waiting call. */
#include "async.h"

static zkcoord_client *client, *other;

/* Returns the guard of a call that has succeeded, and clears the record. */
static zkcoord_guard *guard_of(record *seen) {
    zkcoord_guard *guard = seen->object;
    CHECK(guard != NULL && zkcoord_guard_is_held(guard) && zkcoord_guard_token(guard) > 0);
    *seen = (record){0};
    return guard;
}

/* Checks that the call has returned no object, and clears the record. */
static void check_no_object(record *seen) {
    CHECK(seen->object == NULL);
    *seen = (record){0};
}

static void a_client_connects_and_closes(void) {
    record seen = {0};
    zkcoord_options *options = zkcoord_options_new();
    OK(zkcoord_options_set_connect_timeout(options, 100, &err));
    OK(zkcoord_client_connect_async(hosts, NULL, CALLBACK(on_client, seen)));
    COMPLETED(OK, seen);
    zkcoord_client *connected = seen.object;
    zkcoord_state state;
    OK(zkcoord_client_state(connected, &state, &err));
    CHECK(state == ZKCOORD_STATE_CONNECTED);
    seen = (record){0};
    COMPLETES(OK, zkcoord_client_close_async(connected, -1, CALLBACK(on_done, seen)), seen);
    OK(zkcoord_client_state(connected, &state, &err));
    CHECK(state == ZKCOORD_STATE_CLOSED);
    zkcoord_client_free(connected);
    seen = (record){0};
    OK(zkcoord_client_connect_async(getenv("ZKCOORD_TESTKIT_REFUSING"), options, CALLBACK(on_client, seen)));
    zkcoord_options_free(options);
    COMPLETED(CONNECTION_LOST, seen);
    CHECK(seen.object == NULL);
}

static void calls_of_a_mutex(void) {
    zkcoord_mutex *mutex = new_mutex(client, "/mutex"), *theirs = new_mutex(other, "/mutex");
    record seen = {0};
    COMPLETES(OK, zkcoord_mutex_acquire_async(mutex, -1, CALLBACK(on_guard, seen)), seen);
    zkcoord_guard *guard = guard_of(&seen);
    COMPLETES(TIMEOUT, zkcoord_mutex_acquire_async(theirs, 0, CALLBACK(on_guard, seen)), seen);
    check_no_object(&seen);
    COMPLETES(OK, zkcoord_mutex_inspect_async(theirs, TIMEOUT_MS, CALLBACK(on_queue, seen)), seen);
    CHECK(zkcoord_queue_count(seen.object) == 1 && zkcoord_queue_is_holder(seen.object, 0));
    zkcoord_queue_free(seen.object);
    seen = (record){0};
    COMPLETES(OK, zkcoord_client_inspect_all_async(other, "/", true, TIMEOUT_MS, CALLBACK(on_objects, seen)), seen);
    CHECK(zkcoord_objects_count(seen.object) >= 1);
    zkcoord_objects_free(seen.object);
    seen = (record){0};
    COMPLETES(OK, zkcoord_client_sweep_async(other, "/", NULL, TIMEOUT_MS, CALLBACK(on_sweep_report, seen)), seen);
    CHECK(zkcoord_sweep_report_examined(seen.object) >= 1 && !zkcoord_sweep_report_dry_run(seen.object));
    zkcoord_sweep_report_free(seen.object);
    seen = (record){0};
    COMPLETES(
        OK, zkcoord_client_request_revoke_async(other, zkcoord_guard_node(guard), TIMEOUT_MS, CALLBACK(on_bool, seen)),
        seen);
    CHECK(seen.flag);
    seen = (record){0};
    COMPLETES(OK, zkcoord_guard_release_async(guard, TIMEOUT_MS, CALLBACK(on_done, seen)), seen);
    zkcoord_guard_free(guard);
    seen = (record){0};
    COMPLETES(OK, zkcoord_mutex_acquire_async(theirs, 0, CALLBACK(on_guard, seen)), seen);
    zkcoord_guard_free(guard_of(&seen));
    zkcoord_mutex_free(mutex);
    zkcoord_mutex_free(theirs);
}

static void on_queued(int64_t position, void *user_data) {
    record *seen = user_data;
    seen->value = position;
    seen->done++;
}

static void options_bound_the_queue_and_the_hold(void) {
    zkcoord_mutex *mutex = new_mutex(client, "/bounded"), *theirs = new_mutex(other, "/bounded");
    zkcoord_acquire_options *waits = zkcoord_acquire_options_new(), *refuses = zkcoord_acquire_options_new();
    zkcoord_guard *hanging = acquire(mutex), *none = hanging;
    record seen = {0}, queued = {0};
    OK(zkcoord_acquire_options_subscribe_queued(waits, on_queued, &queued, destroy, NULL, &err));
    OK(zkcoord_acquire_options_set_max_hold(waits, 50, &err));
    OK(zkcoord_mutex_acquire_with_options_async(theirs, -1, waits, CALLBACK(on_guard, seen)));
    zkcoord_acquire_options_free(waits); /* the call goes on to use them */
    EVENTUALLY(queued.done == 1);
    CHECK(queued.value == 1 && !queued.destroyed);
    OK(zkcoord_acquire_options_set_max_waiters(refuses, 0, &err));
    EXPECT(TIMEOUT, zkcoord_mutex_acquire_with_options(mutex, -1, refuses, &none, &err));
    CHECK(none == NULL && message_has("at most 0 may"));
    OK(zkcoord_guard_max_hold(hanging, 1, &err));
    COMPLETED(OK, seen);
    CHECK(!zkcoord_guard_is_held(hanging) && zkcoord_guard_token(seen.object) > zkcoord_guard_token(hanging));
    EVENTUALLY(queued.destroyed == 1 && !zkcoord_guard_is_held(seen.object));
    EXPECT(LOCK_LOST, zkcoord_guard_check(seen.object, &err));
    CHECK(message_has("max_hold"));
    zkcoord_guard_free(seen.object);
    zkcoord_guard_free(hanging);
    zkcoord_acquire_options_free(refuses);
    zkcoord_mutex_free(theirs);
    zkcoord_mutex_free(mutex);
}

static void calls_of_a_reentrant_mutex(void) {
    zkcoord_reentrant_mutex *mutex = NULL, *theirs = NULL;
    record seen = {0};
    OK(zkcoord_reentrant_mutex_new(client, "/reentrant", &mutex, &err));
    OK(zkcoord_reentrant_mutex_new(other, "/reentrant", &theirs, &err));
    zkcoord_set_thread_owner(-1);
    COMPLETES(OK, zkcoord_reentrant_mutex_acquire_async(mutex, -1, CALLBACK(on_guard, seen)), seen);
    zkcoord_guard *outer = guard_of(&seen);
    COMPLETES(OK, zkcoord_reentrant_mutex_acquire_async(mutex, 0, CALLBACK(on_guard, seen)), seen);
    zkcoord_guard *inner = guard_of(&seen);
    CHECK(zkcoord_guard_token(outer) == zkcoord_guard_token(inner));
    COMPLETES(TIMEOUT, zkcoord_reentrant_mutex_acquire_async(theirs, 0, CALLBACK(on_guard, seen)), seen);
    check_no_object(&seen);
    COMPLETES(OK, zkcoord_reentrant_mutex_inspect_async(mutex, TIMEOUT_MS, CALLBACK(on_queue, seen)), seen);
    CHECK(zkcoord_queue_count(seen.object) == 1);
    zkcoord_queue_free(seen.object);
    zkcoord_guard_free(outer);
    zkcoord_guard_free(inner);
    zkcoord_set_thread_owner(0);
    zkcoord_reentrant_mutex_free(mutex);
    zkcoord_reentrant_mutex_free(theirs);
}

static void a_thread_can_own_a_side_that_it_acquires_asynchronously(void) {
    zkcoord_rw_lock *lock = NULL;
    zkcoord_mutex *reading = NULL, *writing = NULL;
    record seen = {0};
    OK(zkcoord_rw_lock_new(client, "/rw", &lock, &err));
    OK(zkcoord_rw_lock_read(lock, &reading, &err));
    OK(zkcoord_rw_lock_write(lock, &writing, &err));
    zkcoord_set_thread_owner(-1);
    COMPLETES(OK, zkcoord_mutex_acquire_async(reading, -1, CALLBACK(on_guard, seen)), seen);
    zkcoord_guard *guard = guard_of(&seen);
    COMPLETES(WOULD_DEADLOCK, zkcoord_mutex_acquire_async(writing, -1, CALLBACK(on_guard, seen)), seen);
    zkcoord_set_thread_owner(0);
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(reading);
    zkcoord_mutex_free(writing);
    zkcoord_rw_lock_free(lock);
}

static void calls_of_a_multi_mutex_and_a_semaphore(void) {
    zkcoord_multi_mutex *both = NULL;
    zkcoord_semaphore *semaphore = new_semaphore(client, "/permits", 3);
    record seen = {0};
    OK(zkcoord_multi_mutex_new(client, (const char *const[]){"/one", "/two"}, 2, &both, &err));
    COMPLETES(OK, zkcoord_multi_mutex_acquire_async(both, -1, CALLBACK(on_guard, seen)), seen);
    zkcoord_guard *guard = guard_of(&seen);
    CHECK(zkcoord_guard_token_count(guard) == 2);
    COMPLETES(TIMEOUT, zkcoord_multi_mutex_acquire_async(both, 0, CALLBACK(on_guard, seen)), seen);
    check_no_object(&seen);
    zkcoord_guard_free(guard);
    COMPLETES(OK, zkcoord_semaphore_acquire_async(semaphore, 2, -1, CALLBACK(on_guard, seen)), seen);
    guard = guard_of(&seen);
    COMPLETES(TIMEOUT, zkcoord_semaphore_acquire_async(semaphore, 2, 0, CALLBACK(on_guard, seen)), seen);
    check_no_object(&seen);
    zkcoord_guard_free(guard);
    zkcoord_semaphore_free(semaphore);
    zkcoord_multi_mutex_free(both);
}

static void fenced_writes_of_a_guard(void) {
    zkcoord_mutex *mutex = new_mutex(client, "/fenced");
    zkcoord_guard *guard = acquire(mutex);
    uint8_t data[] = {'a'};
    record seen = {0};
    OK(zkcoord_guard_create_async(guard, "/fenced-data", data, 1, -1, CALLBACK(on_done, seen)));
    data[0] = 'x'; /* the call has copied it */
    COMPLETED(OK, seen);
    CHECK(observe("holds", "/fenced-data", "a") == 0);
    seen = (record){0};
    COMPLETES(OK, zkcoord_guard_set_data_async(guard, "/fenced-data", data, 1, 0, -1, CALLBACK(on_done, seen)), seen);
    CHECK(observe("holds", "/fenced-data", "x") == 0);
    seen = (record){0};
    COMPLETES(INVALID_ARGUMENT, zkcoord_guard_delete_async(guard, "/fenced-data", 0, -1, CALLBACK(on_done, seen)),
              seen);
    seen = (record){0};
    COMPLETES(OK, zkcoord_guard_delete_async(guard, "/fenced-data", -1, -1, CALLBACK(on_done, seen)), seen);
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(mutex);
}

/* Starts a call of `counter`, waits for its end and checks the number that it returns. */
#define RETURNS(number, function, ...)                                                   \
    do {                                                                                 \
        record seen_ = {0};                                                              \
        COMPLETES(OK, function(counter, __VA_ARGS__, CALLBACK(on_int64, seen_)), seen_); \
        CHECK(seen_.value == (number));                                                  \
    } while (0)

static void calls_of_a_counter(void) {
    zkcoord_counter *counter = new_counter(client, "/counter");
    record seen = {0};
    RETURNS(5, zkcoord_counter_add_async, 5, -1);
    RETURNS(6, zkcoord_counter_increment_async, TIMEOUT_MS);
    RETURNS(5, zkcoord_counter_decrement_async, -1);
    RETURNS(5, zkcoord_counter_get_async, -1);
    RETURNS(5, zkcoord_counter_get_stale_async, -1);
    COMPLETES(OK, zkcoord_counter_versioned_async(counter, -1, CALLBACK(on_versioned, seen)), seen);
    CHECK(seen.value == 5 && seen.version == 2);
    seen = (record){0};
    COMPLETES(OK, zkcoord_counter_set_async(counter, 40, -1, CALLBACK(on_done, seen)), seen);
    RETURNS(40, zkcoord_counter_get_and_set_async, 41, -1);
    seen = (record){0};
    COMPLETES(OK, zkcoord_counter_compare_and_set_async(counter, 41, 42, -1, CALLBACK(on_bool, seen)), seen);
    CHECK(seen.flag);
    seen = (record){.flag = true};
    COMPLETES(OK, zkcoord_counter_compare_and_set_async(counter, 41, 42, -1, CALLBACK(on_bool, seen)), seen);
    CHECK(!seen.flag);
    RETURNS(43, zkcoord_counter_reserve_async, 10, -1);
    zkcoord_unique_numbers *numbers = NULL;
    OK(zkcoord_counter_block(counter, 10, &numbers, &err));
    seen = (record){0};
    COMPLETES(OK, zkcoord_unique_numbers_next_async(numbers, -1, CALLBACK(on_int64, seen)), seen);
    CHECK(seen.value == 53);
    zkcoord_unique_numbers_free(numbers);
    seen = (record){0};
    COMPLETES(OK, zkcoord_counter_repair_async(counter, 1, -1, CALLBACK(on_bool, seen)), seen);
    CHECK(!seen.flag);
    seen = (record){0};
    COMPLETES(OK, zkcoord_counter_delete_async(counter, -1, CALLBACK(on_done, seen)), seen);
    RETURNS(0, zkcoord_counter_get_async, -1);
    OK(zkcoord_counter_set(counter, INT64_MAX, TIMEOUT_MS, &err));
    seen = (record){.value = 1};
    COMPLETES(OVERFLOW, zkcoord_counter_increment_async(counter, -1, CALLBACK(on_int64, seen)), seen);
    CHECK(seen.value == 0);
    RETURNS(INT64_MAX, zkcoord_counter_add_saturating_async, 1, -1);
    seen = (record){.version = 1};
    CHECK(observe("create", "/counter-bad", "x") == 0);
    zkcoord_counter *bad = new_counter(client, "/counter-bad");
    COMPLETES(BAD_DATA, zkcoord_counter_versioned_async(bad, -1, CALLBACK(on_versioned, seen)), seen);
    CHECK(seen.version == 0);
    zkcoord_counter_free(bad);
    zkcoord_counter_free(counter);
}

static void calls_of_the_other_counters(void) {
    zkcoord_counter *followed = new_counter(client, "/watched");
    zkcoord_counter_watch *watch = NULL;
    zkcoord_striped_counter *striped = NULL;
    zkcoord_window_counter *counter = NULL;
    record seen = {0};
    OK(zkcoord_counter_watch_new(followed, &watch, &err));
    COMPLETES(OK, zkcoord_counter_watch_next_async(watch, -1, CALLBACK(on_int64, seen)), seen);
    CHECK(seen.value == 0);
    seen = (record){0};
    OK(zkcoord_counter_watch_next_async(watch, -1, CALLBACK(on_int64, seen)));
    OK(zkcoord_counter_set(followed, 7, TIMEOUT_MS, &err));
    COMPLETED(OK, seen);
    CHECK(seen.value == 7);
    zkcoord_counter_watch_free(watch);
    zkcoord_counter_free(followed);

    OK(zkcoord_striped_counter_new(client, "/striped", &striped, &err));
    OK(zkcoord_striped_counter_add(striped, 7, &err));
    seen = (record){0};
    COMPLETES(OK, zkcoord_striped_counter_flush_async(striped, -1, CALLBACK(on_done, seen)), seen);
    seen = (record){0};
    COMPLETES(OK, zkcoord_striped_counter_sum_async(striped, -1, CALLBACK(on_int64, seen)), seen);
    CHECK(seen.value == 7);
    seen = (record){0};
    COMPLETES(OK, zkcoord_striped_counter_sum_then_reset_async(striped, -1, CALLBACK(on_int64, seen)), seen);
    CHECK(seen.value == 7);
    zkcoord_striped_counter_free(striped);

    OK(zkcoord_window_counter_new(client, "/window", 60000, 60, &counter, &err));
    RETURNS(3, zkcoord_window_counter_add_async, 3, -1);
    seen = (record){0};
    COMPLETES(OK, zkcoord_window_counter_count_async(counter, -1, CALLBACK(on_int64, seen)), seen);
    CHECK(seen.value == 3);
    seen = (record){0};
    COMPLETES(OK, zkcoord_window_counter_reset_async(counter, -1, CALLBACK(on_done, seen)), seen);
    RETURNS(1, zkcoord_window_counter_add_async, 1, -1);
    zkcoord_window_counter_free(counter);
}

static void calls_of_a_rate_limiter(void) {
    zkcoord_rate_limiter *limiter = NULL;
    record seen = {0};
    OK(zkcoord_rate_limiter_new(client, "/limit", 3, 3600000, &limiter, &err));
    COMPLETES(OK, zkcoord_rate_limiter_acquire_async(limiter, 2, -1, CALLBACK(on_done, seen)), seen);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_acquire_async(limiter, 1, 0, CALLBACK(on_done, seen)), seen);
    seen = (record){0};
    COMPLETES(TIMEOUT, zkcoord_rate_limiter_acquire_async(limiter, 1, 0, CALLBACK(on_done, seen)), seen);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_update_async(limiter, 4, 0, 0, -1, CALLBACK(on_done, seen)), seen);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_peek_async(limiter, 1, -1, CALLBACK(on_decision, seen)), seen);
    CHECK(zkcoord_decision_allowed(seen.object));
    zkcoord_decision_free(seen.object);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_check_async(limiter, 1, -1, CALLBACK(on_decision, seen)), seen);
    CHECK(zkcoord_decision_allowed(seen.object) && zkcoord_decision_remaining(seen.object) == 0);
    zkcoord_decision_free(seen.object);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_reset_async(limiter, -1, CALLBACK(on_done, seen)), seen);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_reserve_async(limiter, 4, -1, CALLBACK(on_reservation, seen)), seen);
    zkcoord_permit_reservation *reservation = seen.object;
    seen = (record){0};
    COMPLETES(OK, zkcoord_permit_reservation_settle_async(reservation, 0, TIMEOUT_MS, CALLBACK(on_done, seen)), seen);
    zkcoord_permit_reservation_free(reservation);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_acquire_async(limiter, 4, 0, CALLBACK(on_done, seen)), seen);
    seen = (record){0};
    COMPLETES(OK, zkcoord_rate_limiter_pause_async(limiter, 1000, -1, CALLBACK(on_done, seen)), seen);
    zkcoord_rate_limiter_free(limiter);
}

static const uint8_t key[] = "key";
static zkcoord_miss_guard *misses;
static zkcoord_status waiting_status, async_status;
static record reported;

/* Reports in the callback that the key was not found. */
static void report_miss(record *seen) {
    waiting_status = zkcoord_load_turn_missed(seen->object, 1000, NULL);
    CHECK(zkcoord_load_turn_is_held(seen->object)); /* the refused call has not ended the turn */
    async_status = zkcoord_load_turn_missed_async(seen->object, -1, CALLBACK(on_done, reported));
    zkcoord_load_turn_free(seen->object);
}

static void calls_of_a_miss_guard(void) {
    zkcoord_miss_guard_options *options = zkcoord_miss_guard_options_new();
    OK(zkcoord_miss_guard_options_set_threshold(options, 1, &err));
    OK(zkcoord_miss_guard_new_with_options(client, "/misses", options, &misses, &err));
    zkcoord_miss_guard_options_free(options);
    record found = {0}, missed = {.then = report_miss}, absent = {.object = misses}, forgotten = {0};
    COMPLETES(OK, zkcoord_miss_guard_begin_async(misses, key, 3, -1, CALLBACK(on_turn, found)), found);
    zkcoord_load_turn *turn = found.object;
    CHECK(zkcoord_load_turn_is_held(turn));
    found = (record){0};
    COMPLETES(OK, zkcoord_load_turn_found_async(turn, -1, CALLBACK(on_done, found)), found);
    EXPECT(INVALID_ARGUMENT, zkcoord_load_turn_report_async(turn, true, -1, on_done, NULL, NULL, NULL, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_load_turn_found_async(turn, -1, on_done, NULL, NULL, NULL, &err));
    CHECK(message_has("verdict"));
    zkcoord_load_turn_free(turn);

    COMPLETES(OK, zkcoord_miss_guard_begin_async(misses, key, 3, -1, CALLBACK(on_turn, missed)), missed);
    CHECK(waiting_status == ZKCOORD_STATUS_WOULD_DEADLOCK && async_status == ZKCOORD_STATUS_OK);
    COMPLETED(OK, reported);
    COMPLETES(OK, zkcoord_miss_guard_begin_async(misses, key, 3, -1, CALLBACK(on_turn, absent)), absent);
    CHECK(absent.object == NULL);
    /* Two callers come during a load that fails: one loads next, and the other gets its value. */
    record failing = {0}, first = {0}, second = {0}, destroyed = {0};
    const uint8_t *shared = (const uint8_t *)"shared";
    COMPLETES(OK, zkcoord_miss_guard_begin_shared_async(misses, shared, 6, -1, CALLBACK(on_turn, failing)), failing);
    OK(zkcoord_miss_guard_begin_shared_async(misses, shared, 6, -1, CALLBACK(on_turn, first)));
    OK(zkcoord_miss_guard_begin_shared_async(misses, shared, 6, -1, CALLBACK(on_turn, second)));
    /* The client begins its calls in order, so both callers wait when this one is back. */
    zkcoord_counter *later = new_counter(client, "/later");
    int64_t value = 0;
    OK(zkcoord_counter_get(later, TIMEOUT_MS, &value, &err));
    zkcoord_counter_free(later);
    zkcoord_load_turn_free(failing.object);
    /* Either one may load, because lookups queue when their first reads return, not in the order of the calls. */
    EVENTUALLY(first.done || second.done);
    record *loading = first.done ? &first : &second, *waiting = loading == &first ? &second : &first;
    COMPLETED(OK, *loading);
    CHECK(zkcoord_load_turn_value(loading->object) == NULL);
    EXPECT(TIMEOUT, zkcoord_op_wait(waiting->op, 200, &err));
    OK(zkcoord_load_turn_share(loading->object, &destroyed, destroy, &err));
    COMPLETED(OK, *waiting);
    CHECK(zkcoord_load_turn_value(waiting->object) == &destroyed && !zkcoord_load_turn_is_held(waiting->object));
    EXPECT(INVALID_ARGUMENT, zkcoord_load_turn_report(waiting->object, true, -1, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_load_turn_share(loading->object, NULL, NULL, &err));
    OK(zkcoord_load_turn_report(loading->object, true, -1, &err));
    zkcoord_load_turn_free(loading->object);
    CHECK(destroyed.destroyed == 0);
    zkcoord_load_turn_free(waiting->object);
    EVENTUALLY(destroyed.destroyed == 1);
    COMPLETES(OK, zkcoord_miss_guard_forget_async(misses, key, 3, -1, CALLBACK(on_done, forgotten)), forgotten);
    zkcoord_miss_guard_free(misses);
}

int main(void) {
    set_up("async-calls");
    client = new_client();
    other = new_client();
    RUN(a_client_connects_and_closes);
    RUN(calls_of_a_mutex);
    RUN(options_bound_the_queue_and_the_hold);
    RUN(calls_of_a_reentrant_mutex);
    RUN(a_thread_can_own_a_side_that_it_acquires_asynchronously);
    RUN(calls_of_a_multi_mutex_and_a_semaphore);
    RUN(fenced_writes_of_a_guard);
    RUN(calls_of_a_counter);
    RUN(calls_of_the_other_counters);
    RUN(calls_of_a_rate_limiter);
    RUN(calls_of_a_miss_guard);
    zkcoord_client_free(client);
    zkcoord_client_free(other);
    return finish();
}

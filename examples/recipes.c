/* The calls of the guides, in C. With libzkcoord installed (docs/c.md):
 *   cc examples/recipes.c $(pkg-config --cflags --libs zkcoord) -o recipes && ./recipes */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <zkcoord.h>

enum { TIMEOUT = 5000 };

static zkcoord_client *client;
static zkcoord_error *err;

/* Exits after a failure, which also releases all locks. */
static void check(zkcoord_status status) {
    if (!status) return;
    fprintf(stderr, "%s\n", zkcoord_error_message(err));
    exit(1);
}

static void set_flag(void *flag) { *(atomic_bool *)flag = true; }

static void mutex_with_options(void) {
    atomic_bool lost = false;
    zkcoord_subscription *listening;
    zkcoord_acquire_options *options = zkcoord_acquire_options_new();
    zkcoord_mutex *mutex;
    zkcoord_guard *guard;
    zkcoord_queue *queue;
    check(zkcoord_acquire_options_set_max_waiters(options, 10, &err));
    check(zkcoord_acquire_options_set_max_hold(options, 60000, &err));
    check(zkcoord_mutex_new(client, "/examples/report", &mutex, &err));
    check(zkcoord_mutex_acquire_with_options(mutex, TIMEOUT, options, &guard, &err));
    check(zkcoord_guard_subscribe_lost(guard, set_flag, &lost, NULL, &listening, &err));
    check(zkcoord_mutex_inspect(mutex, TIMEOUT, &queue, &err));
    if (!lost && zkcoord_queue_count(queue)) printf("held by %s\n", zkcoord_queue_identity(queue, 0));
    zkcoord_queue_free(queue);
    zkcoord_subscription_wait(listening, -1); /* before `lost` goes out of scope */
    zkcoord_subscription_free(listening);
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(mutex);
    zkcoord_acquire_options_free(options);
}

static void other_locks(void) {
    zkcoord_guard *guard;

    zkcoord_rw_lock *catalogue;
    zkcoord_mutex *reading;
    check(zkcoord_rw_lock_new(client, "/examples/catalogue", &catalogue, &err));
    check(zkcoord_rw_lock_read(catalogue, &reading, &err));
    check(zkcoord_mutex_acquire(reading, TIMEOUT, &guard, &err));
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(reading);
    zkcoord_rw_lock_free(catalogue);

    zkcoord_semaphore *gpus;
    check(zkcoord_semaphore_new(client, "/examples/gpus", 4, &gpus, &err));
    check(zkcoord_semaphore_acquire(gpus, 2, TIMEOUT, &guard, &err));
    zkcoord_guard_free(guard);
    zkcoord_semaphore_free(gpus);

    const char *accounts[] = {"/examples/accounts/12", "/examples/accounts/7"};
    zkcoord_multi_mutex *both;
    check(zkcoord_multi_mutex_new(client, accounts, 2, &both, &err));
    check(zkcoord_multi_mutex_acquire(both, TIMEOUT, &guard, &err));
    zkcoord_guard_free(guard);
    zkcoord_multi_mutex_free(both);
}

static void counters(void) {
    int64_t left, id, failed;

    zkcoord_counter_options *options = zkcoord_counter_options_new();
    zkcoord_counter *stock;
    check(zkcoord_counter_options_set_min(options, 0, &err));
    check(zkcoord_counter_new_with_options(client, "/examples/stock", options, &stock, &err));
    check(zkcoord_counter_set(stock, 10, TIMEOUT, &err));
    check(zkcoord_counter_add(stock, -1, TIMEOUT, &left, &err));
    zkcoord_counter_free(stock);
    zkcoord_counter_options_free(options);

    zkcoord_counter *ids;
    check(zkcoord_counter_new(client, "/examples/request-ids", &ids, &err));
    check(zkcoord_counter_reserve(ids, 100, TIMEOUT, &id, &err)); /* the first of 100 unique numbers */
    zkcoord_counter_free(ids);

    zkcoord_window_counter *failures;
    check(zkcoord_window_counter_new(client, "/examples/failures", 60000, 60, &failures, &err)); /* 60 buckets */
    check(zkcoord_window_counter_add(failures, 1, TIMEOUT, &failed, &err));
    zkcoord_window_counter_free(failures);

    zkcoord_striped_counter *served;
    check(zkcoord_striped_counter_new(client, "/examples/served", &served, &err));
    check(zkcoord_striped_counter_add(served, 1, &err));
    zkcoord_striped_counter_free(served);

    printf("%" PRId64 " left, request %" PRId64 ", %" PRId64 " failed\n", left, id, failed);
}

static void rate_limit(void) {
    zkcoord_rate_limiter *limiter;
    zkcoord_decision *decision;
    check(zkcoord_rate_limiter_new(client, "/examples/requests", 100, 1000, &limiter, &err)); /* 100 per second */
    check(zkcoord_rate_limiter_check(limiter, 1, TIMEOUT, &decision, &err));
    if (zkcoord_decision_allowed(decision)) puts("allowed");
    else printf("retry in %" PRId64 " ms\n", zkcoord_decision_retry_after_ms(decision));
    zkcoord_decision_free(decision);
    zkcoord_rate_limiter_free(limiter);
}

static void group(void) {
    zkcoord_group *workers;
    zkcoord_membership *membership;
    zkcoord_members *members;
    check(zkcoord_group_new(client, "/examples/workers", &workers, &err));
    check(zkcoord_group_join(workers, "web-1", (const uint8_t *)"ready", 5, 30000, &membership, &err));
    check(zkcoord_group_members(workers, TIMEOUT, &members, &err));
    for (size_t i = 0; i < zkcoord_members_count(members); i++)
        printf("%s is alive\n", zkcoord_members_name(members, i));
    zkcoord_members_free(members);
    zkcoord_membership_free(membership); /* leaves the group */
    zkcoord_group_free(workers);
}

static void value(void) {
    zkcoord_value *primary;
    zkcoord_stored *stored;
    check(zkcoord_value_new(client, "/examples/primary", &primary, &err));
    check(zkcoord_value_set(primary, (const uint8_t *)"db-2", 4, TIMEOUT, &err));
    check(zkcoord_value_get(primary, TIMEOUT, &stored, &err));
    if (stored) printf("primary: %.*s\n", (int)zkcoord_stored_len(stored), (const char *)zkcoord_stored_data(stored));
    zkcoord_stored_free(stored);
    zkcoord_value_free(primary);
}

static void job(void) {
    zkcoord_once_options *options = zkcoord_once_options_new();
    zkcoord_once *daily;
    zkcoord_turn *turn;
    check(zkcoord_once_options_set_every(options, 24 * 3600 * 1000, &err));
    check(zkcoord_once_new_with_options(client, "/examples/daily", options, &daily, &err));
    check(zkcoord_once_begin(daily, -1, &turn, &err)); /* stands by while another host runs it */
    zkcoord_guard *guard = zkcoord_turn_guard(turn);   /* NULL if it is not our turn */
    if (guard) {
        check(zkcoord_turn_start(turn, false, &err)); /* so that a close waits for the job */
        printf("report %" PRIu64 "\n", zkcoord_guard_token(guard));
        check(zkcoord_turn_succeed(turn, TIMEOUT, &err));
    } else {
        printf("%s by %s\n", zkcoord_turn_why(turn), zkcoord_turn_by(turn));
    }
    zkcoord_guard_free(guard);
    zkcoord_turn_free(turn);
    zkcoord_once_free(daily);
    zkcoord_once_options_free(options);
}

int main(void) {
    const char *hosts = getenv("ZKCOORD_HOSTS");
    check(zkcoord_client_connect(hosts ? hosts : "localhost:2181", NULL, &client, &err));
    mutex_with_options();
    other_locks();
    counters();
    rate_limit();
    group();
    value();
    job();
    check(zkcoord_client_close(client, TIMEOUT, &err));
    zkcoord_client_free(client);
    return 0;
}

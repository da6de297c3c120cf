/* Every callback can be ended and waited for. events.c has those that report states and values. */
#include <stdatomic.h>

#include "support.h"

static zkcoord_client *client;

/* A callback that stays until it may return, and then tries to wait for itself. */
typedef struct {
    atomic_int called, destroyed;
    atomic_bool may_return;
    zkcoord_status own_wait;
    zkcoord_subscription *subscription;
} record;

static void on_event(void *data) {
    record *seen = data;
    seen->called++;
    while (!seen->may_return) pause_ms(1);
    seen->own_wait = zkcoord_subscription_wait(seen->subscription, -1);
}

static void on_position(int64_t position, void *data) {
    if (position == 1) on_event(data);
}
static void on_progress(const zkcoord_sweep_report *report, void *data) {
    if (report) on_event(data);
}
static void on_path(const char *path, void *data) {
    if (strstr(path, "/swept/")) on_event(data);
}
static void on_line(zkcoord_log_level level, const char *line, void *data) {
    if (level == ZKCOORD_LOG_LEVEL_WARN && strstr(line, "lock lost")) on_event(data);
}
static void destroy(void *data) { ((record *)data)->destroyed++; }

/* The last arguments of a function that subscribes. */
#define INTO(seen) &(seen), destroy, &(seen).subscription, &err

static void end(record *seen, int calls) {
    zkcoord_subscription_free(seen->subscription);
    EVENTUALLY(seen->destroyed == 1);
    CHECK(seen->called == calls);
}

static void end_during_the_first_call(record *seen) {
    EVENTUALLY(seen->called);
    CHECK(zkcoord_subscription_wait(seen->subscription, 20) == ZKCOORD_STATUS_TIMEOUT && !seen->destroyed);
    seen->may_return = true;
    CHECK(zkcoord_subscription_wait(seen->subscription, -1) == ZKCOORD_STATUS_OK);
    CHECK(seen->own_wait == ZKCOORD_STATUS_WOULD_DEADLOCK);
    end(seen, 1);
}

static zkcoord_guard *hold(const char *path) {
    zkcoord_mutex *mutex = new_mutex(client, path);
    zkcoord_guard *guard = acquire(mutex);
    zkcoord_mutex_free(mutex);
    return guard;
}

static void lose(zkcoord_guard *guard) {
    OK(zkcoord_guard_max_hold(guard, 1, &err));
    EVENTUALLY(!zkcoord_guard_is_held(guard));
    zkcoord_guard_free(guard);
}

static void the_callbacks_of_a_guard_end(void) {
    record ended = {0}, lost = {0}, revoked = {0}, queued = {0};
    zkcoord_guard *guard = hold("/guard");
    bool exists;
    OK(zkcoord_guard_subscribe_lost(guard, on_event, INTO(ended)));
    OK(zkcoord_guard_subscribe_lost(guard, on_event, INTO(lost)));
    OK(zkcoord_guard_subscribe_revoke(guard, on_event, INTO(revoked)));
    OK(zkcoord_guard_subscribe_revoke(guard, on_event, INTO(queued)));
    end(&ended, 0);
    OK(zkcoord_client_request_revoke(client, zkcoord_guard_node(guard), TIMEOUT_MS, &exists, &err));
    EVENTUALLY(revoked.called);
    CHECK(zkcoord_subscription_wait(queued.subscription, 0) == ZKCOORD_STATUS_OK);
    lose(guard);
    end_during_the_first_call(&lost); /* although the callback thread is busy */
    end_during_the_first_call(&revoked);
    end(&queued, 0);
    CHECK(!ended.called);
}

static void a_release_destroys_the_user_data(void) {
    record kept = {0}, detached = {0};
    zkcoord_guard *guard = hold("/released");
    OK(zkcoord_guard_subscribe_lost(guard, on_event, INTO(kept)));
    OK(zkcoord_guard_subscribe_lost(guard, on_event, &detached, destroy, NULL, &err));
    zkcoord_guard_free(guard);
    EVENTUALLY(kept.destroyed);
    end(&kept, 0);
    end(&detached, 0);
}

static void the_log_ends_with_lines_in_its_queue(void) {
    record seen = {0};
    OK(zkcoord_subscribe_log(ZKCOORD_LOG_LEVEL_WARN, on_line, INTO(seen)));
    lose(hold("/first"));
    lose(hold("/second"));
    end_during_the_first_call(&seen);
}

static void the_callback_for_positions_ends(void) {
    record seen = {0};
    zkcoord_acquire_options *options = zkcoord_acquire_options_new();
    zkcoord_mutex *mutex = new_mutex(client, "/queued");
    zkcoord_guard *guard = acquire(mutex), *second;
    OK(zkcoord_acquire_options_subscribe_queued(options, on_position, INTO(seen)));
    EVENTUALLY(zkcoord_mutex_acquire_with_options(mutex, 200, options, &second, NULL) && seen.called);
    end_during_the_first_call(&seen);
    zkcoord_acquire_options_free(options);
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(mutex);
}

static void swept(zkcoord_status status, zkcoord_sweep_report *report, const zkcoord_error *error, void *data) {
    (void)error, (void)data;
    CHECK(status == ZKCOORD_STATUS_OK);
    zkcoord_sweep_report_free(report);
}

static void sweep_and_end(zkcoord_sweep_options *options, record *seen) {
    zkcoord_op *op;
    OK(zkcoord_client_sweep_async(client, "/swept", options, TIMEOUT_MS, swept, NULL, NULL, &op, &err));
    end_during_the_first_call(seen);
    OK(zkcoord_op_wait(op, TIMEOUT_MS, &err));
    zkcoord_op_free(op);
}

static void the_callbacks_of_a_sweep_end(void) {
    record progress = {0}, path = {0};
    zkcoord_sweep_options *options = zkcoord_sweep_options_new();
    zkcoord_guard *guard = hold("/sweeper");
    OK(zkcoord_guard_create(guard, "/swept", NULL, 0, TIMEOUT_MS, &err));
    OK(zkcoord_guard_create(guard, "/swept/directory", NULL, 0, TIMEOUT_MS, &err));
    OK(zkcoord_guard_create(guard, "/swept/directory/child", NULL, 0, TIMEOUT_MS, &err));
    OK(zkcoord_guard_delete(guard, "/swept/directory/child", -1, TIMEOUT_MS, &err));
    OK(zkcoord_sweep_options_subscribe_progress(options, on_progress, INTO(progress)));
    sweep_and_end(options, &progress);
    OK(zkcoord_sweep_options_set_empty_directories(options, true, &err));
    OK(zkcoord_sweep_options_subscribe_path(options, on_path, INTO(path)));
    sweep_and_end(options, &path);
    zkcoord_sweep_options_free(options);
    zkcoord_guard_free(guard);
}

static void a_refusal_destroys_the_user_data(void) {
    record seen = {0};
    EXPECT(INVALID_ARGUMENT, zkcoord_guard_subscribe_lost(NULL, on_event, INTO(seen)));
    EXPECT(INVALID_ARGUMENT, zkcoord_guard_subscribe_revoke(NULL, on_event, INTO(seen)));
    EXPECT(INVALID_ARGUMENT, zkcoord_acquire_options_subscribe_queued(NULL, on_position, INTO(seen)));
    EXPECT(INVALID_ARGUMENT, zkcoord_sweep_options_subscribe_progress(NULL, on_progress, INTO(seen)));
    EXPECT(INVALID_ARGUMENT, zkcoord_sweep_options_subscribe_path(NULL, on_path, INTO(seen)));
    EXPECT(INVALID_ARGUMENT, zkcoord_subscribe_log(5, on_line, INTO(seen)));
    EXPECT(INVALID_ARGUMENT, zkcoord_subscribe_log(ZKCOORD_LOG_LEVEL_WARN, NULL, INTO(seen)));
    EVENTUALLY(seen.destroyed == 7);
    CHECK(!seen.called && !seen.subscription);
}

int main(void) {
    set_up("subscriptions");
    client = new_client();
    RUN(the_callbacks_of_a_guard_end);
    RUN(a_release_destroys_the_user_data);
    RUN(the_log_ends_with_lines_in_its_queue);
    RUN(the_callback_for_positions_ends);
    RUN(the_callbacks_of_a_sweep_end);
    RUN(a_refusal_destroys_the_user_data);
    zkcoord_client_free(client);
    return finish();
}

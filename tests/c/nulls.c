/* Passes NULL for every pointer of every function. */
#include <math.h>

#include "support.h"

static zkcoord_client *client;
static zkcoord_mutex *mutex;
static zkcoord_guard *guard;
static zkcoord_reentrant_mutex *reentrant;
static zkcoord_rw_lock *rw_lock;
static zkcoord_multi_mutex *multi;
static zkcoord_semaphore *semaphore;
static zkcoord_mutex_options *mutex_options;
static zkcoord_counter_options *counter_options;
static zkcoord_counter *counter;
static zkcoord_counter_watch *watch;
static zkcoord_options *options;
static int64_t number;
static bool flag;
static zkcoord_state state;

/* Checks that the call is refused for the named argument, also without a place for the error. */
#define REFUSED(argument, function, ...)                                       \
    do {                                                                       \
        EXPECT(INVALID_ARGUMENT, function(__VA_ARGS__, &err));                 \
        CHECK(strcmp(last_message, argument ": must not be NULL") == 0);       \
        CHECK(function(__VA_ARGS__, NULL) == ZKCOORD_STATUS_INVALID_ARGUMENT); \
    } while (0)

static void on_queued(int64_t position, void *user_data) {
    (void)position, (void)user_data;
    abort();
}

static void a_copy_of_null_is_null(void) {
    CHECK(zkcoord_acquire_options_clone(NULL) == NULL);
    CHECK(zkcoord_counter_options_clone(NULL) == NULL);
    CHECK(zkcoord_miss_guard_options_clone(NULL) == NULL);
    CHECK(zkcoord_mutex_options_clone(NULL) == NULL);
    CHECK(zkcoord_once_options_clone(NULL) == NULL);
    CHECK(zkcoord_options_clone(NULL) == NULL);
    CHECK(zkcoord_rate_limiter_options_clone(NULL) == NULL);
    CHECK(zkcoord_striped_counter_options_clone(NULL) == NULL);
    CHECK(zkcoord_sweep_options_clone(NULL) == NULL);
    CHECK(zkcoord_window_counter_options_clone(NULL) == NULL);
    CHECK(zkcoord_window_counter_options_set_max(NULL, 1, NULL) == ZKCOORD_STATUS_INVALID_ARGUMENT);
}

static void null_for_a_client(void) {
    zkcoord_client *out = NULL;
    REFUSED("hosts", zkcoord_client_connect, NULL, NULL, &out);
    REFUSED("out", zkcoord_client_connect, hosts, NULL, NULL);
    REFUSED("client", zkcoord_client_state, NULL, &state);
    REFUSED("out", zkcoord_client_state, client, NULL);
    REFUSED("client", zkcoord_client_session_id, NULL, &number);
    REFUSED("out", zkcoord_client_session_id, client, NULL);
    REFUSED("client", zkcoord_client_session_timeout, NULL, &number);
    REFUSED("out", zkcoord_client_session_timeout, client, NULL);
    zkcoord_objects *objects = NULL;
    REFUSED("client", zkcoord_client_inspect_all, NULL, "/", true, 1000, &objects);
    REFUSED("path", zkcoord_client_inspect_all, client, NULL, true, 1000, &objects);
    REFUSED("out", zkcoord_client_inspect_all, client, "/", true, 1000, NULL);
    REFUSED("client", zkcoord_client_request_revoke, NULL, "/m/x", 1000, &flag);
    REFUSED("node", zkcoord_client_request_revoke, client, NULL, 1000, &flag);
    REFUSED("out", zkcoord_client_request_revoke, client, "/m/x", 1000, NULL);
    REFUSED("client", zkcoord_client_close, NULL, 1000);
    zkcoord_client_free(NULL);
}

#define NAME_REFUSED(object)                                                  \
    do {                                                                      \
        zkcoord_##object##_options *named = zkcoord_##object##_options_new(); \
        REFUSED("options", zkcoord_##object##_options_set_name, NULL, "a");   \
        REFUSED("name", zkcoord_##object##_options_set_name, named, NULL);    \
        zkcoord_##object##_options_free(named);                               \
    } while (0)

static void null_for_metrics(void) {
    zkcoord_metrics *metrics = NULL;
    zkcoord_window_counter *window = NULL;
    const char *labels[] = {"name", NULL}, *held = "zkcoord.lock.held";
    char *text = NULL;
    uint64_t value = 0;
    zkcoord_set_call_site(NULL, 0, NULL);
    zkcoord_set_call_site(__FILE__, __LINE__, NULL);
    REFUSED("base", zkcoord_key_path, NULL, NULL, 0, &text);
    REFUSED("keys", zkcoord_key_path, "/a", NULL, 1, &text);
    REFUSED("out", zkcoord_key_path, "/a", NULL, 0, NULL);
    REFUSED("client", zkcoord_client_metrics_text, NULL, &text);
    REFUSED("out", zkcoord_client_metrics_text, client, NULL);
    REFUSED("client", zkcoord_client_metrics, NULL, &metrics);
    REFUSED("out", zkcoord_client_metrics, client, NULL);
    OK(zkcoord_client_metrics(client, &metrics, &err));
    REFUSED("metrics", zkcoord_metrics_value, NULL, held, NULL, 0, &value);
    REFUSED("metric", zkcoord_metrics_value, metrics, NULL, NULL, 0, &value);
    REFUSED("labels", zkcoord_metrics_value, metrics, held, NULL, 2, &value);
    REFUSED("labels", zkcoord_metrics_value, metrics, held, labels, 2, &value);
    REFUSED("out", zkcoord_metrics_value, metrics, held, NULL, 0, NULL);
    zkcoord_metrics_free(metrics);
    zkcoord_metrics_free(NULL);
    zkcoord_text_free(NULL);
    REFUSED("client", zkcoord_window_counter_new_with_options, NULL, "/window", 1000, 10, NULL, &window);
    zkcoord_window_counter_options_free(NULL);
    NAME_REFUSED(counter);
    NAME_REFUSED(striped_counter);
    NAME_REFUSED(window_counter);
    NAME_REFUSED(rate_limiter);
    NAME_REFUSED(miss_guard);
    NAME_REFUSED(once);
}

static void null_for_options(void) {
    const uint8_t data[] = {1};
    REFUSED("options", zkcoord_options_set_session_timeout, NULL, 1000);
    REFUSED("options", zkcoord_options_set_connect_timeout, NULL, 1000);
    REFUSED("options", zkcoord_options_set_grace_period, NULL, 1000);
    REFUSED("options", zkcoord_options_set_max_ephemeral_bytes, NULL, 4096);
    REFUSED("options", zkcoord_options_set_identity, NULL, "me");
    REFUSED("identity", zkcoord_options_set_identity, options, NULL);
    REFUSED("options", zkcoord_options_add_auth, NULL, "digest", data, 1);
    REFUSED("scheme", zkcoord_options_add_auth, options, NULL, data, 1);
    REFUSED("data", zkcoord_options_add_auth, options, "digest", NULL, 1);
    OK(zkcoord_options_add_auth(options, "digest", NULL, 0, &err));
    REFUSED("options", zkcoord_options_set_sasl_digest, NULL, "user", "password");
    REFUSED("user", zkcoord_options_set_sasl_digest, options, NULL, "password");
    REFUSED("password", zkcoord_options_set_sasl_digest, options, "user", NULL);
    REFUSED("options", zkcoord_options_set_sasl_kerberos, NULL, NULL, NULL);
    REFUSED("options", zkcoord_options_set_tls, NULL, true);
    REFUSED("options", zkcoord_options_set_tls_ca, NULL, "ca.pem");
    REFUSED("file", zkcoord_options_set_tls_ca, options, NULL);
    REFUSED("options", zkcoord_options_set_tls_cert, NULL, "client.pem");
    REFUSED("file", zkcoord_options_set_tls_cert, options, NULL);
    REFUSED("options", zkcoord_options_set_tls_key, NULL, "client.key");
    REFUSED("file", zkcoord_options_set_tls_key, options, NULL);
    REFUSED("options", zkcoord_options_set_wait, NULL, false);
    REFUSED("options", zkcoord_options_set_tls_key_password, NULL, "secret");
    REFUSED("password", zkcoord_options_set_tls_key_password, options, NULL);
    REFUSED("options", zkcoord_options_set_tls_verify_hostname, NULL, true);
    REFUSED("options", zkcoord_options_set_acl, NULL, "open");
    REFUSED("acl", zkcoord_options_set_acl, options, NULL);
    zkcoord_options_free(NULL);
    REFUSED("options", zkcoord_mutex_options_set_scheme, NULL, "kazoo");
    REFUSED("scheme", zkcoord_mutex_options_set_scheme, mutex_options, NULL);
    REFUSED("options", zkcoord_mutex_options_set_handoff, NULL, 1);
    REFUSED("options", zkcoord_mutex_options_set_linger, NULL, 1);
    REFUSED("options", zkcoord_mutex_options_set_identity, NULL, "a");
    REFUSED("identity", zkcoord_mutex_options_set_identity, mutex_options, NULL);
    REFUSED("options", zkcoord_mutex_options_set_name, NULL, "a");
    REFUSED("name", zkcoord_mutex_options_set_name, mutex_options, NULL);
    REFUSED("options", zkcoord_mutex_options_set_owner, NULL, 1);
    EXPECT(INVALID_ARGUMENT, zkcoord_mutex_options_set_owner(mutex_options, -1, &err));
    CHECK(message_has("owner \"-1\""));
    CHECK(zkcoord_subscription_wait(NULL, 0) == ZKCOORD_STATUS_INVALID_ARGUMENT);
    zkcoord_mutex_options_free(NULL);
}

static void on_progress(const zkcoord_sweep_report *report, void *user_data) { (void)report, (void)user_data; }

static void on_path(const char *path, void *user_data) { (void)path, (void)user_data; }

static void null_for_a_sweep(void) {
    zkcoord_sweep_options *given = zkcoord_sweep_options_new();
    zkcoord_sweep_report *report = NULL;
    REFUSED("client", zkcoord_client_sweep, NULL, "/", given, 1000, &report);
    REFUSED("path", zkcoord_client_sweep, client, NULL, given, 1000, &report);
    REFUSED("out", zkcoord_client_sweep, client, "/", given, 1000, NULL);
    REFUSED("options", zkcoord_sweep_options_set_dry_run, NULL, true);
    REFUSED("options", zkcoord_sweep_options_set_once_older_than, NULL, 1000);
    REFUSED("options", zkcoord_sweep_options_set_empty_directories, NULL, true);
    REFUSED("options", zkcoord_sweep_options_subscribe_path, NULL, on_path, NULL, NULL, NULL);
    REFUSED("fn", zkcoord_sweep_options_subscribe_path, given, NULL, NULL, NULL, NULL);
    REFUSED("options", zkcoord_sweep_options_subscribe_progress, NULL, on_progress, NULL, NULL, NULL);
    REFUSED("fn", zkcoord_sweep_options_subscribe_progress, given, NULL, NULL, NULL, NULL);
    zkcoord_sweep_options_free(given);
    zkcoord_sweep_options_free(NULL);
    CHECK(!zkcoord_sweep_report_dry_run(NULL));
    CHECK(zkcoord_sweep_report_examined(NULL) == 0 && zkcoord_sweep_report_deleted(NULL) == 0);
    CHECK(zkcoord_sweep_report_rate_limiters(NULL) == 0 && zkcoord_sweep_report_window_counters(NULL) == 0);
    CHECK(zkcoord_sweep_report_miss_keys(NULL) == 0 && zkcoord_sweep_report_once_keys(NULL) == 0);
    CHECK(zkcoord_sweep_report_records(NULL) == 0 && zkcoord_sweep_report_stripes(NULL) == 0);
    CHECK(zkcoord_sweep_report_directories(NULL) == 0 && zkcoord_sweep_report_refused(NULL) == 0);
    zkcoord_sweep_report_free(NULL);
}

static void null_for_the_options_of_an_acquire(void) {
    zkcoord_acquire_options *none = NULL, *given = zkcoord_acquire_options_new();
    zkcoord_guard *held = NULL;
    REFUSED("options", zkcoord_acquire_options_set_max_waiters, NULL, 1);
    REFUSED("options", zkcoord_acquire_options_set_max_hold, NULL, 1000);
    REFUSED("options", zkcoord_acquire_options_subscribe_queued, NULL, on_queued, NULL, NULL, NULL);
    REFUSED("fn", zkcoord_acquire_options_subscribe_queued, given, NULL, NULL, NULL, NULL);
    zkcoord_acquire_options_free(given);
    zkcoord_acquire_options_free(NULL);
    REFUSED("mutex", zkcoord_mutex_acquire_with_options, NULL, 1000, none, &held);
    REFUSED("out", zkcoord_mutex_acquire_with_options, mutex, 1000, none, NULL);
    REFUSED("mutex", zkcoord_reentrant_mutex_acquire_with_options, NULL, 1000, none, &held);
    REFUSED("out", zkcoord_reentrant_mutex_acquire_with_options, reentrant, 1000, none, NULL);
    REFUSED("mutex", zkcoord_multi_mutex_acquire_with_options, NULL, 1000, none, &held);
    REFUSED("out", zkcoord_multi_mutex_acquire_with_options, multi, 1000, none, NULL);
    REFUSED("semaphore", zkcoord_semaphore_acquire_with_options, NULL, 1, 1000, none, &held);
    REFUSED("out", zkcoord_semaphore_acquire_with_options, semaphore, 1, 1000, none, NULL);
}

static void null_for_a_mutex(void) {
    zkcoord_mutex *out = NULL;
    zkcoord_guard *held = NULL;
    REFUSED("client", zkcoord_mutex_new, NULL, "/m", &out);
    REFUSED("path", zkcoord_mutex_new, client, NULL, &out);
    REFUSED("out", zkcoord_mutex_new, client, "/m", NULL);
    REFUSED("client", zkcoord_mutex_new_with_options, NULL, "/m", mutex_options, &out);
    REFUSED("path", zkcoord_mutex_new_with_options, client, NULL, mutex_options, &out);
    REFUSED("out", zkcoord_mutex_new_with_options, client, "/m", mutex_options, NULL);
    OK(zkcoord_mutex_new_with_options(client, "/m", NULL, &out, &err));
    zkcoord_mutex_free(out);
    REFUSED("options", zkcoord_acquire_options_set_only_if_free, NULL, true);
    REFUSED("guard", zkcoord_guard_token_of, NULL, "/lock", &(uint64_t){0});
    REFUSED("mutex", zkcoord_mutex_acquire, NULL, 1000, &held);
    REFUSED("out", zkcoord_mutex_acquire, mutex, 1000, NULL);
    zkcoord_queue *queue = NULL;
    REFUSED("mutex", zkcoord_mutex_inspect, NULL, 1000, &queue);
    REFUSED("out", zkcoord_mutex_inspect, mutex, 1000, NULL);
    zkcoord_stats *stats = NULL;
    REFUSED("mutex", zkcoord_mutex_stats, NULL, &stats);
    REFUSED("out", zkcoord_mutex_stats, mutex, NULL);
    zkcoord_mutex_free(NULL);
}

static void null_for_a_reentrant_mutex(void) {
    zkcoord_reentrant_mutex *out = NULL;
    zkcoord_guard *held = NULL;
    zkcoord_queue *queue = NULL;
    zkcoord_stats *stats = NULL;
    REFUSED("client", zkcoord_reentrant_mutex_new, NULL, "/m", &out);
    REFUSED("path", zkcoord_reentrant_mutex_new, client, NULL, &out);
    REFUSED("out", zkcoord_reentrant_mutex_new, client, "/m", NULL);
    REFUSED("client", zkcoord_reentrant_mutex_new_with_options, NULL, "/m", mutex_options, &out);
    REFUSED("path", zkcoord_reentrant_mutex_new_with_options, client, NULL, mutex_options, &out);
    REFUSED("out", zkcoord_reentrant_mutex_new_with_options, client, "/m", mutex_options, NULL);
    OK(zkcoord_reentrant_mutex_new_with_options(client, "/m", NULL, &out, &err));
    zkcoord_reentrant_mutex_free(out);
    REFUSED("mutex", zkcoord_reentrant_mutex_acquire, NULL, 1000, &held);
    REFUSED("out", zkcoord_reentrant_mutex_acquire, reentrant, 1000, NULL);
    REFUSED("mutex", zkcoord_reentrant_mutex_inspect, NULL, 1000, &queue);
    REFUSED("out", zkcoord_reentrant_mutex_inspect, reentrant, 1000, NULL);
    REFUSED("mutex", zkcoord_reentrant_mutex_stats, NULL, &stats);
    REFUSED("out", zkcoord_reentrant_mutex_stats, reentrant, NULL);
    zkcoord_reentrant_mutex_free(NULL);
}

static void null_for_an_rw_lock(void) {
    zkcoord_rw_lock *out = NULL;
    zkcoord_mutex *side = NULL;
    REFUSED("client", zkcoord_rw_lock_new, NULL, "/rw", &out);
    REFUSED("path", zkcoord_rw_lock_new, client, NULL, &out);
    REFUSED("out", zkcoord_rw_lock_new, client, "/rw", NULL);
    REFUSED("client", zkcoord_rw_lock_new_with_options, NULL, "/rw", mutex_options, &out);
    REFUSED("path", zkcoord_rw_lock_new_with_options, client, NULL, mutex_options, &out);
    REFUSED("out", zkcoord_rw_lock_new_with_options, client, "/rw", mutex_options, NULL);
    OK(zkcoord_rw_lock_new_with_options(client, "/rw", NULL, &out, &err));
    zkcoord_rw_lock_free(out);
    REFUSED("lock", zkcoord_rw_lock_read, NULL, &side);
    REFUSED("out", zkcoord_rw_lock_read, rw_lock, NULL);
    REFUSED("lock", zkcoord_rw_lock_write, NULL, &side);
    REFUSED("out", zkcoord_rw_lock_write, rw_lock, NULL);
    zkcoord_rw_lock_free(NULL);
}

static void null_for_a_multi_mutex(void) {
    static const char *const paths[] = {"/a", "/b"}, *const gap[] = {"/a", NULL};
    zkcoord_multi_mutex *out = NULL;
    zkcoord_guard *held = NULL;
    zkcoord_stats *stats = NULL;
    REFUSED("client", zkcoord_multi_mutex_new, NULL, paths, 2, &out);
    REFUSED("paths", zkcoord_multi_mutex_new, client, NULL, 2, &out);
    REFUSED("paths[1]", zkcoord_multi_mutex_new, client, gap, 2, &out);
    REFUSED("out", zkcoord_multi_mutex_new, client, paths, 2, NULL);
    REFUSED("client", zkcoord_multi_mutex_new_with_options, NULL, paths, 2, mutex_options, &out);
    REFUSED("paths", zkcoord_multi_mutex_new_with_options, client, NULL, 2, mutex_options, &out);
    REFUSED("paths[1]", zkcoord_multi_mutex_new_with_options, client, gap, 2, mutex_options, &out);
    REFUSED("out", zkcoord_multi_mutex_new_with_options, client, paths, 2, mutex_options, NULL);
    OK(zkcoord_multi_mutex_new_with_options(client, paths, 2, NULL, &out, &err));
    zkcoord_multi_mutex_free(out);
    REFUSED("mutex", zkcoord_multi_mutex_acquire, NULL, 1000, &held);
    REFUSED("out", zkcoord_multi_mutex_acquire, multi, 1000, NULL);
    REFUSED("mutex", zkcoord_multi_mutex_stats, NULL, &stats);
    REFUSED("out", zkcoord_multi_mutex_stats, multi, NULL);
    zkcoord_multi_mutex_free(NULL);
}

static void null_for_a_semaphore(void) {
    zkcoord_semaphore *out = NULL;
    zkcoord_queue *queue = NULL;
    zkcoord_guard *held = NULL;
    zkcoord_stats *stats = NULL;
    REFUSED("client", zkcoord_semaphore_new, NULL, "/s", 3, &out);
    REFUSED("path", zkcoord_semaphore_new, client, NULL, 3, &out);
    REFUSED("out", zkcoord_semaphore_new, client, "/s", 3, NULL);
    REFUSED("client", zkcoord_semaphore_new_with_options, NULL, "/s", 3, NULL, &out);
    REFUSED("semaphore", zkcoord_semaphore_acquire, NULL, 1, 1000, &held);
    REFUSED("out", zkcoord_semaphore_acquire, semaphore, 1, 1000, NULL);
    REFUSED("semaphore", zkcoord_semaphore_inspect, NULL, 1000, &queue);
    REFUSED("out", zkcoord_semaphore_inspect, semaphore, 1000, NULL);
    REFUSED("semaphore", zkcoord_semaphore_stats, NULL, &stats);
    REFUSED("out", zkcoord_semaphore_stats, semaphore, NULL);
    zkcoord_semaphore_free(NULL);
}

static void null_for_a_queue_and_stats(void) {
    CHECK(zkcoord_queue_count(NULL) == 0 && zkcoord_queue_warning_count(NULL) == 0);
    CHECK(zkcoord_queue_node(NULL, 0) == NULL && zkcoord_queue_identity(NULL, 0) == NULL);
    CHECK(zkcoord_queue_library(NULL, 0) == NULL && zkcoord_queue_warning(NULL, 0) == NULL);
    CHECK(zkcoord_queue_session_id(NULL, 0) == 0 && zkcoord_queue_waiting_since(NULL, 0) == 0);
    CHECK(!zkcoord_queue_is_holder(NULL, 0) && !zkcoord_queue_is_reader(NULL, 0));
    zkcoord_queue_free(NULL);
    CHECK(zkcoord_objects_count(NULL) == 0 && zkcoord_objects_path(NULL, 0) == NULL);
    CHECK(zkcoord_objects_kind(NULL, 0) == NULL && zkcoord_objects_holder(NULL, 0) == NULL);
    CHECK(zkcoord_objects_since(NULL, 0) == 0 && zkcoord_objects_waiters(NULL, 0) == 0);
    CHECK(zkcoord_objects_detail(NULL, 0) == NULL);
    zkcoord_objects_free(NULL);
    CHECK(zkcoord_stats_count(NULL) == 0 && zkcoord_stats_timeouts(NULL) == 0);
    CHECK(zkcoord_stats_mean(NULL) == 0 && zkcoord_stats_stddev(NULL) == 0);
    CHECK(zkcoord_stats_p50(NULL) == 0 && zkcoord_stats_p99(NULL) == 0);
    CHECK(isnan(zkcoord_stats_success_probability(NULL, 1000)));
    CHECK(zkcoord_stats_hold_count(NULL) == 0 && zkcoord_stats_hold_mean(NULL) == 0);
    CHECK(zkcoord_stats_hold_stddev(NULL) == 0);
    CHECK(zkcoord_stats_hold_p50(NULL) == 0 && zkcoord_stats_hold_p99(NULL) == 0);
    zkcoord_stats_free(NULL);
}

static void nothing(void *user_data) { (void)user_data; }

static void null_for_a_guard(void) {
    CHECK(zkcoord_guard_token(NULL) == 0);
    CHECK(zkcoord_guard_node(NULL) == NULL);
    CHECK(zkcoord_guard_token_count(NULL) == 0 && zkcoord_guard_token_at(NULL, 0) == 0);
    CHECK(zkcoord_guard_node_at(NULL, 0) == NULL);
    CHECK(!zkcoord_guard_is_held(NULL) && zkcoord_guard_lease_remaining(NULL) == 0);
    REFUSED("guard", zkcoord_guard_check, NULL);
    REFUSED("guard", zkcoord_guard_max_hold, NULL, 1000);
    REFUSED("guard", zkcoord_guard_subscribe_lost, NULL, nothing, NULL, NULL, NULL);
    REFUSED("fn", zkcoord_guard_subscribe_lost, guard, NULL, NULL, NULL, NULL);
    CHECK(!zkcoord_guard_is_revoke_requested(NULL));
    REFUSED("guard", zkcoord_guard_subscribe_revoke, NULL, nothing, NULL, NULL, NULL);
    REFUSED("fn", zkcoord_guard_subscribe_revoke, guard, NULL, NULL, NULL, NULL);
    const uint8_t data[] = {1};
    REFUSED("guard", zkcoord_guard_set_data, NULL, "/d", data, 1, -1, 1000);
    REFUSED("path", zkcoord_guard_set_data, guard, NULL, data, 1, -1, 1000);
    REFUSED("data", zkcoord_guard_set_data, guard, "/d", NULL, 1, -1, 1000);
    REFUSED("guard", zkcoord_guard_create, NULL, "/d", data, 1, 1000);
    REFUSED("path", zkcoord_guard_create, guard, NULL, data, 1, 1000);
    REFUSED("data", zkcoord_guard_create, guard, "/d", NULL, 1, 1000);
    REFUSED("guard", zkcoord_guard_delete, NULL, "/d", -1, 1000);
    REFUSED("path", zkcoord_guard_delete, guard, NULL, -1, 1000);
    EXPECT(INVALID_ARGUMENT, zkcoord_guard_create(guard, "/d", data, SIZE_MAX, 1000, &err));
    CHECK(message_has("length"));
    REFUSED("guard", zkcoord_guard_release, NULL, 1000);
    zkcoord_guard_free(NULL);
}

static void null_for_a_counter(void) {
    zkcoord_counter *out = NULL;
    REFUSED("client", zkcoord_counter_new, NULL, "/c", &out);
    REFUSED("path", zkcoord_counter_new, client, NULL, &out);
    REFUSED("out", zkcoord_counter_new, client, "/c", NULL);
    REFUSED("client", zkcoord_counter_new_with_options, NULL, "/c", counter_options, &out);
    REFUSED("path", zkcoord_counter_new_with_options, client, NULL, counter_options, &out);
    REFUSED("out", zkcoord_counter_new_with_options, client, "/c", counter_options, NULL);
    OK(zkcoord_counter_new_with_options(client, "/c", NULL, &out, &err));
    zkcoord_counter_free(out);
    REFUSED("counter", zkcoord_counter_add, NULL, 1, 1000, &number);
    REFUSED("out", zkcoord_counter_add, counter, 1, 1000, NULL);
    REFUSED("counter", zkcoord_counter_add_saturating, NULL, 1, 1000, &number);
    REFUSED("out", zkcoord_counter_add_saturating, counter, 1, 1000, NULL);
    REFUSED("counter", zkcoord_counter_increment, NULL, 1000, &number);
    REFUSED("out", zkcoord_counter_increment, counter, 1000, NULL);
    REFUSED("counter", zkcoord_counter_decrement, NULL, 1000, &number);
    REFUSED("out", zkcoord_counter_decrement, counter, 1000, NULL);
    REFUSED("counter", zkcoord_counter_get, NULL, 1000, &number);
    REFUSED("out", zkcoord_counter_get, counter, 1000, NULL);
    REFUSED("counter", zkcoord_counter_get_stale, NULL, 1000, &number);
    REFUSED("out", zkcoord_counter_get_stale, counter, 1000, NULL);
    int32_t version = 7;
    REFUSED("counter", zkcoord_counter_versioned, NULL, 1000, &number, &version);
    CHECK(version == 0);
    version = 7;
    REFUSED("out", zkcoord_counter_versioned, counter, 1000, NULL, &version);
    CHECK(version == 0);
    number = 7;
    REFUSED("out_version", zkcoord_counter_versioned, counter, 1000, &number, NULL);
    CHECK(number == 0);
    REFUSED("counter", zkcoord_counter_set, NULL, 1, 1000);
    REFUSED("counter", zkcoord_counter_get_and_set, NULL, 1, 1000, &number);
    REFUSED("out", zkcoord_counter_get_and_set, counter, 1, 1000, NULL);
    REFUSED("counter", zkcoord_counter_compare_and_set, NULL, 1, 2, 1000, &flag);
    REFUSED("out", zkcoord_counter_compare_and_set, counter, 1, 2, 1000, NULL);
    zkcoord_stats *stats = NULL;
    REFUSED("counter", zkcoord_counter_reserve, NULL, 1, 1000, &number);
    REFUSED("out", zkcoord_counter_reserve, counter, 1, 1000, NULL);
    REFUSED("counter", zkcoord_counter_delete, NULL, 1000);
    REFUSED("counter", zkcoord_counter_repair, NULL, 1, 1000, &flag);
    REFUSED("out", zkcoord_counter_repair, counter, 1, 1000, NULL);
    zkcoord_unique_numbers *numbers = NULL;
    REFUSED("counter", zkcoord_counter_block, NULL, 1, &numbers);
    REFUSED("out", zkcoord_counter_block, counter, 1, NULL);
    REFUSED("numbers", zkcoord_unique_numbers_next, NULL, 1000, &number);
    OK(zkcoord_counter_block(counter, 1, &numbers, &err));
    REFUSED("out", zkcoord_unique_numbers_next, numbers, 1000, NULL);
    zkcoord_unique_numbers_free(numbers);
    zkcoord_unique_numbers_free(NULL);
    REFUSED("counter", zkcoord_counter_stats, NULL, &stats);
    REFUSED("out", zkcoord_counter_stats, counter, NULL);
    zkcoord_counter_free(NULL);
    /* No refused call had an effect. */
    OK(zkcoord_counter_get(counter, TIMEOUT_MS, &number, &err));
    CHECK(number == 0);
}

static void null_for_a_counters_options_and_watch(void) {
    zkcoord_counter_watch *out = NULL;
    REFUSED("options", zkcoord_counter_options_set_format, NULL, "i64");
    REFUSED("format", zkcoord_counter_options_set_format, counter_options, NULL);
    REFUSED("options", zkcoord_counter_options_set_default, NULL, 1);
    REFUSED("options", zkcoord_counter_options_set_min, NULL, 1);
    REFUSED("options", zkcoord_counter_options_set_max, NULL, 1);
    REFUSED("options", zkcoord_counter_options_set_exactly_once, NULL, true);
    zkcoord_counter_options_free(NULL);
    REFUSED("counter", zkcoord_counter_watch_new, NULL, &out);
    REFUSED("out", zkcoord_counter_watch_new, counter, NULL);
    REFUSED("watch", zkcoord_counter_watch_next, NULL, 1000, &number);
    REFUSED("out", zkcoord_counter_watch_next, watch, 1000, NULL);
    zkcoord_counter_watch_free(NULL);
}

static void null_for_other_counters(void) {
    zkcoord_striped_counter *striped = NULL;
    zkcoord_window_counter *window = NULL;
    REFUSED("options", zkcoord_striped_counter_options_set_flush_interval, NULL, 100);
    zkcoord_striped_counter_options_free(NULL);
    REFUSED("client", zkcoord_striped_counter_new, NULL, "/striped", &striped);
    REFUSED("path", zkcoord_striped_counter_new, client, NULL, &striped);
    REFUSED("out", zkcoord_striped_counter_new, client, "/striped", NULL);
    REFUSED("client", zkcoord_striped_counter_new_with_options, NULL, "/striped", NULL, &striped);
    REFUSED("path", zkcoord_striped_counter_new_with_options, client, NULL, NULL, &striped);
    REFUSED("out", zkcoord_striped_counter_new_with_options, client, "/striped", NULL, NULL);
    OK(zkcoord_striped_counter_new_with_options(client, "/striped", NULL, &striped, &err));
    REFUSED("counter", zkcoord_striped_counter_add, NULL, 1);
    REFUSED("counter", zkcoord_striped_counter_flush, NULL, 1000);
    REFUSED("counter", zkcoord_striped_counter_sum, NULL, 1000, &number);
    REFUSED("out", zkcoord_striped_counter_sum, striped, 1000, NULL);
    REFUSED("counter", zkcoord_striped_counter_sum_then_reset, NULL, 1000, &number);
    REFUSED("out", zkcoord_striped_counter_sum_then_reset, striped, 1000, NULL);
    zkcoord_striped_counter_free(striped);
    zkcoord_striped_counter_free(NULL);
    REFUSED("client", zkcoord_window_counter_new, NULL, "/window", 1000, 10, &window);
    REFUSED("path", zkcoord_window_counter_new, client, NULL, 1000, 10, &window);
    REFUSED("out", zkcoord_window_counter_new, client, "/window", 1000, 10, NULL);
    OK(zkcoord_window_counter_new(client, "/window", 1000, 10, &window, &err));
    REFUSED("counter", zkcoord_window_counter_add, NULL, 1, 1000, &number);
    REFUSED("out", zkcoord_window_counter_add, window, 1, 1000, NULL);
    REFUSED("counter", zkcoord_window_counter_count, NULL, 1000, &number);
    REFUSED("out", zkcoord_window_counter_count, window, 1000, NULL);
    REFUSED("counter", zkcoord_window_counter_reset, NULL, 1000);
    zkcoord_window_counter_free(window);
    zkcoord_window_counter_free(NULL);
}

static void null_for_a_rate_limiter(void) {
    zkcoord_rate_limiter *limiter = NULL;
    zkcoord_stats *stats = NULL;
    REFUSED("options", zkcoord_rate_limiter_options_set_prefer_stored, NULL, true);
    REFUSED("options", zkcoord_rate_limiter_options_set_burst, NULL, 1);
    REFUSED("options", zkcoord_rate_limiter_options_set_on_unreachable, NULL, "allow");
    zkcoord_rate_limiter_options *limits = zkcoord_rate_limiter_options_new();
    REFUSED("choice", zkcoord_rate_limiter_options_set_on_unreachable, limits, NULL);
    zkcoord_rate_limiter_options_free(limits);
    zkcoord_rate_limiter_options_free(NULL);
    REFUSED("client", zkcoord_rate_limiter_new, NULL, "/limit", 3, 1000, &limiter);
    REFUSED("path", zkcoord_rate_limiter_new, client, NULL, 3, 1000, &limiter);
    REFUSED("out", zkcoord_rate_limiter_new, client, "/limit", 3, 1000, NULL);
    REFUSED("client", zkcoord_rate_limiter_new_with_options, NULL, "/limit", 3, 1000, NULL, &limiter);
    REFUSED("path", zkcoord_rate_limiter_new_with_options, client, NULL, 3, 1000, NULL, &limiter);
    REFUSED("out", zkcoord_rate_limiter_new_with_options, client, "/limit", 3, 1000, NULL, NULL);
    OK(zkcoord_rate_limiter_new_with_options(client, "/limit", 3, 1000, NULL, &limiter, &err));
    REFUSED("limiter", zkcoord_rate_limiter_acquire, NULL, 1, 1000);
    zkcoord_decision *decision = NULL;
    REFUSED("limiter", zkcoord_rate_limiter_check, NULL, 1, 1000, &decision);
    REFUSED("out", zkcoord_rate_limiter_check, limiter, 1, 1000, NULL);
    REFUSED("limiter", zkcoord_rate_limiter_peek, NULL, 1, 1000, &decision);
    REFUSED("out", zkcoord_rate_limiter_peek, limiter, 1, 1000, NULL);
    REFUSED("limiter", zkcoord_rate_limiter_reset, NULL, 1000);
    REFUSED("limiter", zkcoord_rate_limiter_pause, NULL, 1, 1000);
    zkcoord_permit_reservation *reservation = NULL;
    REFUSED("limiter", zkcoord_rate_limiter_reserve, NULL, 1, 1000, &reservation);
    REFUSED("out", zkcoord_rate_limiter_reserve, limiter, 1, 1000, NULL);
    REFUSED("reservation", zkcoord_permit_reservation_settle, NULL, 1, 1000);
    CHECK(zkcoord_permit_reservation_permits(NULL) == 0 && !zkcoord_permit_reservation_degraded(NULL));
    zkcoord_permit_reservation_free(NULL);
    REFUSED("limiter", zkcoord_rate_limiter_update, NULL, 1, 1000, 1, 1000);
    CHECK(!zkcoord_decision_allowed(NULL) && zkcoord_decision_limit(NULL) == 0 && zkcoord_decision_per_ms(NULL) == 0);
    CHECK(zkcoord_decision_remaining(NULL) == 0 && zkcoord_decision_retry_after_ms(NULL) == 0);
    CHECK(zkcoord_decision_reset_after_ms(NULL) == 0 && !zkcoord_decision_degraded(NULL));
    zkcoord_decision_free(NULL);
    REFUSED("limiter", zkcoord_rate_limiter_stats, NULL, &stats);
    REFUSED("out", zkcoord_rate_limiter_stats, limiter, NULL);
    zkcoord_rate_limiter_free(limiter);
    zkcoord_rate_limiter_free(NULL);
}

static void null_for_a_miss_guard(void) {
    const uint8_t key[] = {1};
    zkcoord_miss_guard *out = NULL;
    zkcoord_load_turn *turn = NULL;
    REFUSED("options", zkcoord_miss_guard_options_set_threshold, NULL, 3);
    REFUSED("options", zkcoord_miss_guard_options_set_window, NULL, 1000);
    REFUSED("options", zkcoord_miss_guard_options_set_hold, NULL, 1000);
    REFUSED("options", zkcoord_miss_guard_options_set_share, NULL, true);
    REFUSED("options", zkcoord_miss_guard_options_set_load_timeout, NULL, 1000);
    zkcoord_miss_guard_options *options_of_misses = zkcoord_miss_guard_options_new();
    REFUSED("options", zkcoord_miss_guard_options_set_on_unreachable, NULL, "deny");
    REFUSED("choice", zkcoord_miss_guard_options_set_on_unreachable, options_of_misses, NULL);
    zkcoord_miss_guard_options_free(options_of_misses);
    zkcoord_miss_guard_options_free(NULL);
    REFUSED("client", zkcoord_miss_guard_new, NULL, "/misses", &out);
    REFUSED("path", zkcoord_miss_guard_new, client, NULL, &out);
    REFUSED("out", zkcoord_miss_guard_new, client, "/misses", NULL);
    REFUSED("client", zkcoord_miss_guard_new_with_options, NULL, "/misses", NULL, &out);
    REFUSED("path", zkcoord_miss_guard_new_with_options, client, NULL, NULL, &out);
    REFUSED("out", zkcoord_miss_guard_new_with_options, client, "/misses", NULL, NULL);
    OK(zkcoord_miss_guard_new_with_options(client, "/misses", NULL, &out, &err));
    REFUSED("guard", zkcoord_miss_guard_begin, NULL, key, 1, 1000, &turn);
    REFUSED("key", zkcoord_miss_guard_begin, out, NULL, 1, 1000, &turn);
    REFUSED("out", zkcoord_miss_guard_begin, out, key, 1, 1000, NULL);
    REFUSED("guard", zkcoord_miss_guard_begin_shared, NULL, key, 1, 1000, &turn);
    REFUSED("key", zkcoord_miss_guard_begin_shared, out, NULL, 1, 1000, &turn);
    REFUSED("out", zkcoord_miss_guard_begin_shared, out, key, 1, 1000, NULL);
    REFUSED("turn", zkcoord_load_turn_share, NULL, &out, NULL);
    CHECK(zkcoord_load_turn_value(NULL) == NULL);
    REFUSED("guard", zkcoord_miss_guard_forget, NULL, key, 1, 1000);
    REFUSED("key", zkcoord_miss_guard_forget, out, NULL, 1, 1000);
    zkcoord_miss_guard_free(out);
    zkcoord_miss_guard_free(NULL);
    CHECK(!zkcoord_load_turn_is_held(NULL));
    REFUSED("turn", zkcoord_load_turn_report, NULL, true, 1000);
    REFUSED("turn", zkcoord_load_turn_found, NULL, 1000);
    REFUSED("turn", zkcoord_load_turn_missed, NULL, 1000);
    zkcoord_load_turn_free(NULL);
}

static void null_for_a_job(void) {
    zkcoord_once *out = NULL;
    zkcoord_turn *turn = NULL;
    zkcoord_job_status *job_status = NULL;
    zkcoord_once_options *options_of_a_job = zkcoord_once_options_new();
    REFUSED("options", zkcoord_once_options_set_every, NULL, 1000);
    REFUSED("options", zkcoord_once_options_set_schedule, NULL, "@daily");
    REFUSED("schedule", zkcoord_once_options_set_schedule, options_of_a_job, NULL);
    REFUSED("options", zkcoord_once_options_set_tz, NULL, "UTC");
    REFUSED("tz", zkcoord_once_options_set_tz, options_of_a_job, NULL);
    REFUSED("options", zkcoord_once_options_set_key, NULL, "may");
    REFUSED("key", zkcoord_once_options_set_key, options_of_a_job, NULL);
    REFUSED("options", zkcoord_once_options_set_counted, NULL, "start");
    REFUSED("counted", zkcoord_once_options_set_counted, options_of_a_job, NULL);
    zkcoord_once_options_free(options_of_a_job);
    zkcoord_once_options_free(NULL);
    REFUSED("client", zkcoord_once_new, NULL, "/job", &out);
    REFUSED("path", zkcoord_once_new, client, NULL, &out);
    REFUSED("out", zkcoord_once_new, client, "/job", NULL);
    REFUSED("client", zkcoord_once_new_with_options, NULL, "/job", NULL, &out);
    OK(zkcoord_once_new_with_options(client, "/job", NULL, &out, &err));
    REFUSED("once", zkcoord_once_begin, NULL, 1000, &turn);
    REFUSED("out", zkcoord_once_begin, out, 1000, NULL);
    REFUSED("once", zkcoord_once_begin_checked, NULL, 1000, &turn);
    REFUSED("out", zkcoord_once_begin_checked, out, 1000, NULL);
    REFUSED("once", zkcoord_once_status, NULL, 1000, &job_status);
    REFUSED("out", zkcoord_once_status, out, 1000, NULL);
    CHECK(zkcoord_job_status_last_success(NULL) == 0 && zkcoord_job_status_last_failure(NULL) == 0);
    CHECK(zkcoord_job_status_duration_ms(NULL) == -1 && zkcoord_job_status_by(NULL) == NULL);
    CHECK(!zkcoord_job_status_running(NULL) && !zkcoord_job_status_overdue(NULL));
    CHECK(zkcoord_job_status_next_due(NULL) == 0);
    CHECK(!zkcoord_job_status_paused(NULL) && !zkcoord_job_status_triggered(NULL) && zkcoord_guard_due(NULL) == 0);
    CHECK(zkcoord_guard_last_success_due(NULL) == 0);
    CHECK(zkcoord_job_status_attempts(NULL) == 0 && !zkcoord_job_status_given_up(NULL));
    zkcoord_job_status_free(NULL);
    REFUSED("once", zkcoord_once_forget, NULL, 1000);
    REFUSED("once", zkcoord_once_pause, NULL, 1000);
    REFUSED("once", zkcoord_once_resume, NULL, 1000);
    REFUSED("once", zkcoord_once_trigger, NULL, 1000);
    REFUSED("options", zkcoord_once_options_set_attempts, NULL, 1);
    zkcoord_once_free(out);
    zkcoord_once_free(NULL);
    CHECK(zkcoord_turn_guard(NULL) == NULL && zkcoord_turn_why(NULL) == NULL);
    CHECK(zkcoord_turn_by(NULL) == NULL && zkcoord_turn_since(NULL) == 0);
    REFUSED("turn", zkcoord_turn_succeed, NULL, 1000);
    REFUSED("turn", zkcoord_turn_withdraw, NULL, 1000);
    zkcoord_turn_free(NULL);
}

static void null_for_an_election(void) {
    zkcoord_election *out = NULL;
    zkcoord_leader_watch *leaders = NULL;
    zkcoord_guard *held = NULL;
    zkcoord_queue *leader = NULL;
    REFUSED("client", zkcoord_election_new, NULL, "/leader", &out);
    REFUSED("path", zkcoord_election_new, client, NULL, &out);
    REFUSED("out", zkcoord_election_new, client, "/leader", NULL);
    REFUSED("client", zkcoord_election_new_with_options, NULL, "/leader", NULL, &out);
    OK(zkcoord_election_new_with_options(client, "/leader", NULL, &out, &err));
    REFUSED("election", zkcoord_election_campaign, NULL, 1000, NULL, &held);
    REFUSED("out", zkcoord_election_campaign, out, 1000, NULL, NULL);
    CHECK(!zkcoord_election_is_leader(NULL) && !zkcoord_election_resign(NULL));
    REFUSED("election", zkcoord_election_leader, NULL, 1000, &leader);
    REFUSED("out", zkcoord_election_leader, out, 1000, NULL);
    REFUSED("election", zkcoord_leader_watch_new, NULL, &leaders);
    REFUSED("out", zkcoord_leader_watch_new, out, NULL);
    REFUSED("watch", zkcoord_leader_watch_next, NULL, 1000, &leader);
    zkcoord_leader_watch_free(NULL);
    zkcoord_election_free(out);
    zkcoord_election_free(NULL);
}

static void null_for_an_error(void) {
    CHECK(zkcoord_error_status(NULL) == ZKCOORD_STATUS_OK);
    CHECK(strcmp(zkcoord_error_message(NULL), "") == 0);
    CHECK(!zkcoord_error_is_unreachable(NULL) && zkcoord_error_retry_after_ms(NULL) == -1);
    CHECK(zkcoord_error_argument(NULL) == NULL && zkcoord_error_argument_value(NULL) == NULL);
    CHECK(!zkcoord_error_is_out_of_range(NULL));
    zkcoord_error_free(NULL);
}

static void failures_clear_the_results(void) {
    zkcoord_guard *held = guard;
    zkcoord_mutex *made = mutex;
    EXPECT(INVALID_ARGUMENT, zkcoord_mutex_acquire(NULL, 0, &held, &err));
    CHECK(held == NULL);
    EXPECT(INVALID_ARGUMENT, zkcoord_mutex_new(client, "bad", &made, &err));
    CHECK(made == NULL);
    number = 7;
    EXPECT(INVALID_ARGUMENT, zkcoord_counter_get(NULL, 0, &number, &err));
    CHECK(number == 0);
    flag = true;
    EXPECT(INVALID_ARGUMENT, zkcoord_counter_compare_and_set(NULL, 0, 0, 0, &flag, &err));
    CHECK(!flag);
    state = ZKCOORD_STATE_EXPIRED;
    EXPECT(INVALID_ARGUMENT, zkcoord_client_state(NULL, &state, &err));
    CHECK(state == ZKCOORD_STATE_CLOSED);
    zkcoord_error *stale = (zkcoord_error *)&number;
    CHECK(zkcoord_guard_check(guard, &stale) == ZKCOORD_STATUS_OK && stale == NULL);
}

int main(void) {
    set_up("nulls");
    client = new_client();
    mutex = new_mutex(client, "/m");
    guard = acquire(mutex);
    counter = new_counter(client, "/c");
    options = zkcoord_options_new();
    mutex_options = zkcoord_mutex_options_new();
    counter_options = zkcoord_counter_options_new();
    semaphore = new_semaphore(client, "/s", 3);
    OK(zkcoord_reentrant_mutex_new(client, "/r", &reentrant, &err));
    OK(zkcoord_rw_lock_new(client, "/rw", &rw_lock, &err));
    OK(zkcoord_multi_mutex_new(client, (const char *const[]){"/a", "/b"}, 2, &multi, &err));
    OK(zkcoord_counter_watch_new(counter, &watch, &err));
    RUN(null_for_a_client);
    RUN(null_for_metrics);
    RUN(null_for_options);
    RUN(null_for_a_sweep);
    RUN(null_for_the_options_of_an_acquire);
    RUN(null_for_a_mutex);
    RUN(null_for_a_reentrant_mutex);
    RUN(null_for_an_rw_lock);
    RUN(null_for_a_multi_mutex);
    RUN(null_for_a_semaphore);
    RUN(null_for_a_guard);
    RUN(null_for_a_queue_and_stats);
    RUN(null_for_a_counter);
    RUN(null_for_a_counters_options_and_watch);
    RUN(null_for_other_counters);
    RUN(null_for_a_rate_limiter);
    RUN(null_for_a_miss_guard);
    RUN(null_for_a_job);
    RUN(null_for_an_election);
    RUN(null_for_an_error);
    RUN(a_copy_of_null_is_null);
    RUN(failures_clear_the_results);
    zkcoord_counter_watch_free(watch);
    zkcoord_multi_mutex_free(multi);
    zkcoord_rw_lock_free(rw_lock);
    zkcoord_reentrant_mutex_free(reentrant);
    zkcoord_semaphore_free(semaphore);
    zkcoord_counter_options_free(counter_options);
    zkcoord_mutex_options_free(mutex_options);
    zkcoord_options_free(options);
    zkcoord_counter_free(counter);
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(mutex);
    zkcoord_client_free(client);
    return finish();
}

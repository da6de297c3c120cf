/* The metrics of a client, and the names of counters, limits and jobs. */
#include "support.h"

static zkcoord_client *client;

static bool text_has(const char *line) {
    char *text = NULL;
    OK(zkcoord_client_metrics_text(client, &text, &err));
    bool has = text != NULL && strstr(text, line) != NULL;
    zkcoord_text_free(text);
    return has;
}

static void changes_are_counted_under_the_name(void) {
    const char *labels[] = {"name", "hits", "result", "ok"};
    zkcoord_counter_options *options = zkcoord_counter_options_new();
    zkcoord_counter *counter = NULL;
    zkcoord_metrics *metrics = NULL;
    int64_t sum = 0;
    uint64_t value = 0;
    OK(zkcoord_counter_options_set_name(options, "hits", &err));
    OK(zkcoord_counter_new_with_options(client, "/hits", options, &counter, &err));
    for (int i = 0; i < 3; i++) OK(zkcoord_counter_add(counter, 1, TIMEOUT_MS, &sum, &err));
    CHECK(text_has("\nzkcoord_counters_changes_total{kind=\"counter\",name=\"hits\",result=\"ok\"} 3\n"));

    OK(zkcoord_client_metrics(client, &metrics, &err));
    OK(zkcoord_metrics_value(metrics, "zkcoord.counters.changes", labels, 4, &value, &err));
    CHECK(value == 3);
    OK(zkcoord_metrics_value(metrics, "zkcoord_session_state", NULL, 0, &value, &err));
    CHECK(value == 1);
    EXPECT(INVALID_ARGUMENT, zkcoord_metrics_value(metrics, "zkcoord.counters.changes", labels, 3, &value, &err));
    CHECK(message_has("must be even"));
    EXPECT(INVALID_ARGUMENT, zkcoord_metrics_value(metrics, "changes", labels, 4, &value, &err));
    zkcoord_metrics_free(metrics);
    zkcoord_counter_free(counter);
    zkcoord_counter_options_free(options);
}

/* Makes an object with the name "a", of which the text must then have a series. The last arguments are those before the options. */
#define NAMED(object, new_options, set_name, series, ...)                           \
    do {                                                                            \
        zkcoord_##object##_options *options = new_options();                        \
        zkcoord_##object *made = NULL;                                              \
        OK(set_name(options, "a", &err));                                           \
        OK(zkcoord_##object##_new_with_options(__VA_ARGS__, options, &made, &err)); \
        CHECK(text_has(series));                                                    \
        zkcoord_##object##_free(made);                                              \
        zkcoord_##object##_options_free(options);                                   \
    } while (0)

/* The functions are spelled out, because .ci/suites/c.sh looks for a call of each. */
static void every_name_arrives(void) {
    NAMED(striped_counter, zkcoord_striped_counter_options_new, zkcoord_striped_counter_options_set_name,
          "kind=\"striped_counter\",name=\"a\"", client, "/a");
    NAMED(window_counter, zkcoord_window_counter_options_new, zkcoord_window_counter_options_set_name,
          "kind=\"window_counter\",name=\"a\"", client, "/a", 1000, 10);
    NAMED(rate_limiter, zkcoord_rate_limiter_options_new, zkcoord_rate_limiter_options_set_name,
          "kind=\"rate_limiter\",name=\"a\"", client, "/a", 10, 1000);
    NAMED(miss_guard, zkcoord_miss_guard_options_new, zkcoord_miss_guard_options_set_name,
          "kind=\"miss_guard\",name=\"a\"", client, "/a");
    NAMED(once, zkcoord_once_options_new, zkcoord_once_options_set_name, "zkcoord_job_runs_total{name=\"a\"", client,
          "/a");
}

int main(void) {
    set_up("metrics");
    client = new_client();
    RUN(changes_are_counted_under_the_name);
    RUN(every_name_arrives);
    zkcoord_client_free(client);
    return finish();
}

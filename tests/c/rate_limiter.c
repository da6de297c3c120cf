/* The rate limiter: its options reach the core, and its answers the caller. */
#include "support.h"

static zkcoord_client *one, *two;

static zkcoord_rate_limiter *new_limiter(zkcoord_client *client, const char *path, int64_t permits, int64_t per_ms) {
    zkcoord_rate_limiter *limiter = NULL;
    OK(zkcoord_rate_limiter_new(client, path, permits, per_ms, &limiter, &err));
    return limiter;
}

static zkcoord_rate_limiter *new_limiter_of(const char *path, int64_t permits, int64_t per_ms, int64_t burst) {
    zkcoord_rate_limiter_options *options = zkcoord_rate_limiter_options_new();
    zkcoord_rate_limiter *limiter = NULL;
    OK(zkcoord_rate_limiter_options_set_burst(options, burst, &err));
    OK(zkcoord_rate_limiter_new_with_options(one, path, permits, per_ms, options, &limiter, &err));
    zkcoord_rate_limiter_options_free(options); /* borrowed for the call only */
    return limiter;
}

static bool try_acquire(zkcoord_rate_limiter *limiter, int64_t permits) {
    zkcoord_status status = zkcoord_rate_limiter_acquire(limiter, permits, 0, NULL);
    CHECK(status == ZKCOORD_STATUS_OK || status == ZKCOORD_STATUS_TIMEOUT);
    return status == ZKCOORD_STATUS_OK;
}

static void permits_are_for_all_clients_together(void) {
    zkcoord_rate_limiter *mine = new_limiter(one, "/limit", 3, 3600000),
                         *theirs = new_limiter(two, "/limit", 3, 3600000);
    OK(zkcoord_rate_limiter_acquire(mine, 1, TIMEOUT_MS, &err));
    CHECK(try_acquire(theirs, 2));
    CHECK(!try_acquire(mine, 1) && !try_acquire(theirs, 1));
    EXPECT(TIMEOUT, zkcoord_rate_limiter_acquire(theirs, 1, 200, &err));
    EXPECT(TIMEOUT, zkcoord_rate_limiter_acquire(theirs, 1, 0, &err));
    zkcoord_stats *stats = NULL;
    OK(zkcoord_rate_limiter_stats(mine, &stats, &err));
    CHECK(zkcoord_stats_count(stats) == 1 && zkcoord_stats_timeouts(stats) == 1);
    zkcoord_stats_free(stats);
    zkcoord_rate_limiter_free(theirs);
    zkcoord_rate_limiter_free(mine);
}

static void a_burst_limits_the_permits_at_once(void) {
    zkcoord_rate_limiter *smooth = new_limiter_of("/smooth", 100, 3600000, 2),
                         *coarse = new_limiter_of("/coarse", 1, 3600000, 5);
    CHECK(try_acquire(smooth, 2) && !try_acquire(smooth, 1));
    CHECK(try_acquire(coarse, 5) && !try_acquire(coarse, 1));
    EXPECT(INVALID_ARGUMENT, zkcoord_rate_limiter_acquire(smooth, 3, -1, &err));
    CHECK(message_has("permits \"3\""));
    zkcoord_rate_limiter_free(coarse);
    zkcoord_rate_limiter_free(smooth);
}

static void a_decision_tells_what_is_left_and_when_to_come_back(void) {
    zkcoord_rate_limiter *limiter = new_limiter(one, "/decision", 3, 3600000);
    zkcoord_decision *decision = NULL;
    OK(zkcoord_rate_limiter_check(limiter, 2, TIMEOUT_MS, &decision, &err));
    CHECK(zkcoord_decision_allowed(decision) && zkcoord_decision_remaining(decision) == 1);
    CHECK(zkcoord_decision_limit(decision) == 3 && zkcoord_decision_per_ms(decision) == 3600000);
    CHECK(zkcoord_decision_retry_after_ms(decision) == 0 && zkcoord_decision_reset_after_ms(decision) > 3000000);
    zkcoord_decision_free(decision);
    OK(zkcoord_rate_limiter_peek(limiter, 2, TIMEOUT_MS, &decision, &err));
    CHECK(!zkcoord_decision_allowed(decision) && zkcoord_decision_remaining(decision) == 1);
    CHECK(zkcoord_decision_retry_after_ms(decision) > 3000000);
    zkcoord_decision_free(decision);
    CHECK(try_acquire(limiter, 1) && !try_acquire(limiter, 1));
    OK(zkcoord_rate_limiter_reset(limiter, TIMEOUT_MS, &err));
    CHECK(try_acquire(limiter, 3));
    zkcoord_rate_limiter_free(limiter);
}

static void a_reservation_is_charged_its_real_cost(void) {
    zkcoord_rate_limiter *limiter = new_limiter(one, "/tokens", 1000, 3600000);
    zkcoord_permit_reservation *cheap = NULL, *costly = NULL;
    OK(zkcoord_rate_limiter_reserve(limiter, 400, TIMEOUT_MS, &cheap, &err));
    OK(zkcoord_rate_limiter_reserve(limiter, 100, TIMEOUT_MS, &costly, &err));
    CHECK(zkcoord_permit_reservation_permits(cheap) == 400 && !zkcoord_permit_reservation_degraded(cheap));
    EXPECT(INVALID_ARGUMENT, zkcoord_permit_reservation_settle(cheap, -1, TIMEOUT_MS, &err));
    CHECK(message_has("used \"-1\""));
    OK(zkcoord_permit_reservation_settle(cheap, 20, TIMEOUT_MS, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_permit_reservation_settle(cheap, 20, TIMEOUT_MS, &err));
    OK(zkcoord_permit_reservation_settle(costly, 700, TIMEOUT_MS, &err));
    CHECK(!try_acquire(limiter, 281) && try_acquire(limiter, 280));
    zkcoord_rate_limiter_free(limiter);
    zkcoord_permit_reservation_free(costly);
    zkcoord_permit_reservation_free(cheap);
}

static void a_pause_stops_all_clients_and_the_error_tells_for_how_long(void) {
    zkcoord_rate_limiter *mine = new_limiter(one, "/paused", 3, 1000), *theirs = new_limiter(two, "/paused", 3, 1000);
    EXPECT(INVALID_ARGUMENT, zkcoord_rate_limiter_pause(mine, -1, TIMEOUT_MS, &err));
    CHECK(message_has("duration \"-1\""));
    OK(zkcoord_rate_limiter_pause(mine, 3600000, TIMEOUT_MS, &err));
    zkcoord_error *error = NULL;
    CHECK(zkcoord_rate_limiter_acquire(theirs, 1, TIMEOUT_MS, &error) == ZKCOORD_STATUS_TIMEOUT);
    CHECK(zkcoord_error_retry_after_ms(error) > 3000000 && zkcoord_error_retry_after_ms(error) < 3700000);
    zkcoord_error_free(error);
    zkcoord_rate_limiter_free(theirs);
    zkcoord_rate_limiter_free(mine);
}

static void the_newest_limit_applies_until_it_is_updated(void) {
    zkcoord_rate_limiter *mine = new_limiter(one, "/change", 3, 3600000),
                         *theirs = new_limiter(two, "/change", 4, 3600000);
    CHECK(try_acquire(mine, 3) && try_acquire(theirs, 1) && !try_acquire(mine, 1));
    OK(zkcoord_rate_limiter_update(mine, 6, 0, 0, TIMEOUT_MS, &err));
    CHECK(try_acquire(mine, 2) && !try_acquire(mine, 1));
    EXPECT(INVALID_ARGUMENT, zkcoord_rate_limiter_update(mine, -1, 0, 0, TIMEOUT_MS, &err));
    CHECK(message_has("permits \"-1\""));
    CHECK(observe("create", "/no-limiter", "abc") == 0);
    zkcoord_rate_limiter *bad = new_limiter(one, "/no-limiter", 3, 1000);
    EXPECT(BAD_DATA, zkcoord_rate_limiter_acquire(bad, 1, TIMEOUT_MS, &err));
    zkcoord_rate_limiter_free(bad);
    zkcoord_rate_limiter_free(theirs);
    zkcoord_rate_limiter_free(mine);
}

static void a_limiter_may_allow_or_deny_without_a_server(void) {
    zkcoord_client *client = new_client();
    zkcoord_rate_limiter_options *options = zkcoord_rate_limiter_options_new();
    zkcoord_rate_limiter *limiter = NULL;
    EXPECT(INVALID_ARGUMENT, zkcoord_rate_limiter_options_set_on_unreachable(options, "ignore", &err));
    CHECK(message_has("ignore"));
    OK(zkcoord_rate_limiter_options_set_on_unreachable(options, "allow", &err));
    OK(zkcoord_rate_limiter_new_with_options(client, "/choice", 1, 3600000, options, &limiter, &err));
    zkcoord_rate_limiter_options_free(options);
    CHECK(try_acquire(limiter, 1) && !try_acquire(limiter, 1)); /* a server that answers decides */
    zkcoord_rate_limiter_free(limiter);
    zkcoord_client_free(client);
}

int main(void) {
    set_up("rate_limiter");
    one = new_client();
    two = new_client();
    RUN(permits_are_for_all_clients_together);
    RUN(a_burst_limits_the_permits_at_once);
    RUN(a_decision_tells_what_is_left_and_when_to_come_back);
    RUN(a_reservation_is_charged_its_real_cost);
    RUN(a_pause_stops_all_clients_and_the_error_tells_for_how_long);
    RUN(the_newest_limit_applies_until_it_is_updated);
    RUN(a_limiter_may_allow_or_deny_without_a_server);
    zkcoord_client_free(two);
    zkcoord_client_free(one);
    return finish();
}

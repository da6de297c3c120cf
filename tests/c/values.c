/* Values: every function, also with NULL. */
#include "async.h"

DEFINE_ON_OBJECT(on_stored, zkcoord_stored)
DEFINE_ON_OBJECT(on_children, zkcoord_children)

static zkcoord_client *client;

#define BYTES(text) (const uint8_t *)(text), sizeof(text) - 1

static zkcoord_value *new_value(const char *path) {
    zkcoord_value *value = NULL;
    OK(zkcoord_value_new(client, path, &value, &err));
    return value;
}

/* Returns whether `stored` has this content, and frees it. */
static bool holds(zkcoord_stored *stored, const uint8_t *data, size_t len, int32_t version) {
    bool same = stored && zkcoord_stored_len(stored) == len && zkcoord_stored_version(stored) == version &&
                memcmp(zkcoord_stored_data(stored), data, len + 1) == 0;
    zkcoord_stored_free(stored);
    return same;
}

static void values_are_set_read_and_deleted(void) {
    zkcoord_value *value = new_value("/config/a"), *parent = new_value("/config");
    zkcoord_stored *stored = NULL;
    zkcoord_children *children = NULL;
    bool done = false;
    OK(zkcoord_value_get(value, TIMEOUT_MS, &stored, &err));
    CHECK(stored == NULL);
    OK(zkcoord_value_compare_and_set(value, zkcoord_stored_version(stored), NULL, 0, TIMEOUT_MS, &done, &err));
    CHECK(done);
    OK(zkcoord_value_set(value, BYTES("a\0b"), TIMEOUT_MS, &err));
    OK(zkcoord_value_get_stale(value, TIMEOUT_MS, &stored, &err));
    CHECK(holds(stored, BYTES("a\0b"), 1));
    OK(zkcoord_value_children(parent, TIMEOUT_MS, &children, &err));
    CHECK(zkcoord_children_count(children) == 1 && strcmp(zkcoord_children_name(children, 0), "a") == 0);
    CHECK(zkcoord_children_name(children, 1) == NULL);
    zkcoord_children_free(children);
    OK(zkcoord_value_delete(value, 0, TIMEOUT_MS, &done, &err));
    CHECK(!done);
    OK(zkcoord_value_delete(value, -1, TIMEOUT_MS, &done, &err));
    CHECK(done);
    zkcoord_value_free(parent);
    zkcoord_value_free(value);
}

static void every_call_has_an_asynchronous_form(void) {
    zkcoord_value *value = new_value("/async");
    record set = {0}, swapped = {0}, got = {0}, stale = {0}, listed = {0}, deleted = {0};
    COMPLETES(OK, zkcoord_value_set_async(value, BYTES("one"), -1, CALLBACK(on_done, set)), set);
    COMPLETES(OK, zkcoord_value_compare_and_set_async(value, 0, BYTES("two"), -1, CALLBACK(on_bool, swapped)), swapped);
    COMPLETES(OK, zkcoord_value_get_async(value, -1, CALLBACK(on_stored, got)), got);
    COMPLETES(OK, zkcoord_value_get_stale_async(value, -1, CALLBACK(on_stored, stale)), stale);
    COMPLETES(OK, zkcoord_value_children_async(value, -1, CALLBACK(on_children, listed)), listed);
    COMPLETES(OK, zkcoord_value_delete_async(value, 1, -1, CALLBACK(on_bool, deleted)), deleted);
    CHECK(holds(got.object, BYTES("two"), 1) && holds(stale.object, BYTES("two"), 1));
    CHECK(swapped.flag && deleted.flag && listed.object && zkcoord_children_count(listed.object) == 0);
    zkcoord_children_free(listed.object);
    zkcoord_value_free(value);
}

static void a_watch_follows_the_value(void) {
    zkcoord_value *value = new_value("/watched");
    zkcoord_value_watch *watch = NULL;
    zkcoord_subscription *subscription = NULL;
    zkcoord_stored *stored = NULL;
    record next = {0}, called = {0};
    OK(zkcoord_value_watch_new(value, &watch, &err));
    OK(zkcoord_value_watch_next(watch, TIMEOUT_MS, &stored, &err));
    CHECK(stored == NULL);
    EXPECT(TIMEOUT, zkcoord_value_watch_next(watch, 0, &stored, &err));
    OK(zkcoord_value_watch_next_async(watch, -1, CALLBACK(on_stored, next)));
    OK(zkcoord_value_set(value, BYTES("new"), TIMEOUT_MS, &err));
    COMPLETED(OK, next);
    CHECK(holds(next.object, BYTES("new"), 0));
    OK(zkcoord_value_on_change(value, on_stored, &called, destroy, &subscription, &err));
    EVENTUALLY(called.done == 1);
    CHECK(holds(called.object, BYTES("new"), 0));
    zkcoord_subscription_free(subscription);
    EVENTUALLY(called.destroyed == 1);
    zkcoord_value_watch_free(watch);
    zkcoord_value_free(value);
}

#define REFUSED(argument, call)                                          \
    do {                                                                 \
        EXPECT(INVALID_ARGUMENT, call);                                  \
        CHECK(strcmp(last_message, argument ": must not be NULL") == 0); \
    } while (0)

static void null_is_refused(void) {
    zkcoord_value *value = new_value("/null"), *out = NULL;
    zkcoord_value_watch *watch = NULL;
    zkcoord_stored *stored = NULL;
    zkcoord_children *children = NULL;
    record seen = {0};
    bool done = false;
    REFUSED("client", zkcoord_value_new(NULL, "/a", &out, &err));
    REFUSED("path", zkcoord_value_new(client, NULL, &out, &err));
    REFUSED("out", zkcoord_value_get(value, 0, NULL, &err));
    REFUSED("value", zkcoord_value_get(NULL, 0, &stored, &err));
    REFUSED("value", zkcoord_value_get_stale(NULL, 0, &stored, &err));
    REFUSED("value", zkcoord_value_children(NULL, 0, &children, &err));
    REFUSED("value", zkcoord_value_set(NULL, NULL, 0, 0, &err));
    REFUSED("data", zkcoord_value_set(value, NULL, 1, 0, &err));
    REFUSED("value", zkcoord_value_compare_and_set(NULL, 0, NULL, 0, 0, &done, &err));
    REFUSED("data", zkcoord_value_compare_and_set(value, 0, NULL, 1, 0, &done, &err));
    REFUSED("value", zkcoord_value_delete(NULL, -1, 0, &done, &err));
    REFUSED("value", zkcoord_value_watch_new(NULL, &watch, &err));
    REFUSED("watch", zkcoord_value_watch_next(NULL, 0, &stored, &err));
    REFUSED("done", zkcoord_value_get_async(value, 0, CALLBACK(NULL, seen)));
    REFUSED("value", zkcoord_value_on_change(NULL, on_stored, &seen, destroy, NULL, &err));
    REFUSED("fn", zkcoord_value_on_change(value, NULL, &seen, destroy, NULL, &err));
    EVENTUALLY(seen.destroyed == 3);
    CHECK(zkcoord_stored_data(NULL) == NULL && zkcoord_stored_len(NULL) == 0);
    CHECK(zkcoord_children_count(NULL) == 0 && zkcoord_children_name(NULL, 0) == NULL);
    zkcoord_stored_free(NULL);
    zkcoord_children_free(NULL);
    zkcoord_value_watch_free(NULL);
    zkcoord_value_free(NULL);
    zkcoord_value_free(value);
}

int main(void) {
    set_up("values");
    client = new_client();
    RUN(values_are_set_read_and_deleted);
    RUN(every_call_has_an_asynchronous_form);
    RUN(a_watch_follows_the_value);
    RUN(null_is_refused);
    zkcoord_client_free(client);
    return finish();
}

/* Groups: blocking and asynchronous calls, callbacks, and NULL for every argument. */
#include "async.h"

DEFINE_ON_OBJECT(on_membership, zkcoord_membership)
DEFINE_ON_OBJECT(on_members, zkcoord_members)

static zkcoord_client *client;

static zkcoord_group *new_group(const char *path) {
    zkcoord_group *group = NULL;
    OK(zkcoord_group_new(client, path, &group, &err));
    return group;
}

/* Returns whether "web-1" is the only member and has this text as its data, and frees the list. */
static bool is_alone_with(const char *data, zkcoord_members *members) {
    const bool is_alone = zkcoord_members_count(members) == 1 && strcmp(zkcoord_members_name(members, 0), "web-1") == 0;
    const bool has_data = is_alone && strcmp((const char *)zkcoord_members_data(members, 0), data) == 0;
    zkcoord_members_free(members);
    return has_data;
}

static void members_join_update_and_leave(void) {
    zkcoord_group *group = new_group("/blocking");
    zkcoord_group_watch *watch = NULL;
    zkcoord_membership *membership = NULL, *again = NULL;
    zkcoord_members *members = NULL;
    OK(zkcoord_group_watch_new(group, &watch, &err));
    OK(zkcoord_group_join(group, "web-1", (const uint8_t *)"a\0b", 3, TIMEOUT_MS, &membership, &err));
    CHECK(strcmp(zkcoord_membership_name(membership), "web-1") == 0 && zkcoord_membership_is_joined(membership));
    EXPECT(TIMEOUT, zkcoord_group_join(group, "web-1", NULL, 0, 0, &again, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_group_join(group, "a/b", NULL, 0, TIMEOUT_MS, &again, &err));

    OK(zkcoord_group_members(group, TIMEOUT_MS, &members, &err));
    CHECK(zkcoord_members_data_len(members, 0) == 3 && memcmp(zkcoord_members_data(members, 0), "a\0b", 4) == 0);
    CHECK(zkcoord_members_since(members, 0) > 1600000000000 && zkcoord_members_session_id(members, 0) != 0);
    CHECK(!zkcoord_members_name(members, 1) && !zkcoord_members_data(members, 1));
    zkcoord_members_free(members);

    OK(zkcoord_membership_update(membership, (const uint8_t *)"ready", 5, TIMEOUT_MS, &err));
    OK(zkcoord_group_watch_next(watch, TIMEOUT_MS, &members, &err));
    CHECK(is_alone_with("ready", members));
    OK(zkcoord_membership_leave(membership, TIMEOUT_MS, &err));
    OK(zkcoord_group_watch_next(watch, TIMEOUT_MS, &members, &err));
    CHECK(members && zkcoord_members_count(members) == 0 && !zkcoord_membership_is_joined(membership));
    zkcoord_members_free(members);
    zkcoord_membership_free(membership);
    zkcoord_group_watch_free(watch);
    zkcoord_group_free(group);
}

static void the_asynchronous_calls_do_the_same(void) {
    zkcoord_group *group = new_group("/asynchronous");
    zkcoord_group_watch *watch = NULL;
    record joined = {0}, updated = {0}, listed = {0}, next = {0}, left = {0};
    COMPLETES(OK, zkcoord_group_join_async(group, "web-1", NULL, 0, TIMEOUT_MS, CALLBACK(on_membership, joined)),
              joined);
    const uint8_t *ready = (const uint8_t *)"ready";
    COMPLETES(OK, zkcoord_membership_update_async(joined.object, ready, 5, TIMEOUT_MS, CALLBACK(on_done, updated)),
              updated);
    COMPLETES(OK, zkcoord_group_members_async(group, TIMEOUT_MS, CALLBACK(on_members, listed)), listed);
    OK(zkcoord_group_watch_new(group, &watch, &err));
    COMPLETES(OK, zkcoord_group_watch_next_async(watch, TIMEOUT_MS, CALLBACK(on_members, next)), next);
    CHECK(is_alone_with("ready", listed.object) && is_alone_with("ready", next.object));
    COMPLETES(OK, zkcoord_membership_leave_async(joined.object, TIMEOUT_MS, CALLBACK(on_done, left)), left);
    CHECK(!zkcoord_membership_is_joined(joined.object));
    zkcoord_membership_free(joined.object);
    zkcoord_group_watch_free(watch);
    zkcoord_group_free(group);
}

/* Appends a digit to the number: 2 for true, and 1 for false. */
static void on_joined(bool is_joined, void *user_data) {
    atomic_int *digits = user_data;
    *digits = 10 * *digits + (is_joined ? 2 : 1);
}

static void on_count(zkcoord_status status, zkcoord_members *members, const zkcoord_error *error, void *user_data) {
    atomic_int *count = user_data;
    *count = status == ZKCOORD_STATUS_OK && !error ? (int)zkcoord_members_count(members) : -1;
    zkcoord_members_free(members);
}

static void callbacks_follow_the_member_and_the_group(void) {
    static atomic_int digits, count;
    zkcoord_group *group = new_group("/callbacks");
    zkcoord_membership *membership = NULL;
    zkcoord_subscription *subscription = NULL;
    OK(zkcoord_group_join(group, "web-1", NULL, 0, TIMEOUT_MS, &membership, &err));
    OK(zkcoord_membership_on_change(membership, on_joined, &digits, NULL, NULL, &err));
    CHECK(observe("delete", "/callbacks/web-1", "") == 0);
    EVENTUALLY(digits == 212 && zkcoord_membership_rejoins(membership) == 1);
    OK(zkcoord_group_on_change(group, on_count, &count, NULL, &subscription, &err));
    EVENTUALLY(count == 1);
    zkcoord_membership_free(membership);
    EVENTUALLY(count == 0 && digits == 2121);
    zkcoord_subscription_free(subscription);
    zkcoord_group_free(group);
}

#define REFUSED(argument, call)                            \
    do {                                                   \
        EXPECT(INVALID_ARGUMENT, call);                    \
        CHECK(message_has(argument ": must not be NULL")); \
    } while (0)

static void null_is_refused(void) {
    zkcoord_group *group = new_group("/nulls"), *other = NULL;
    zkcoord_group_watch *watch = NULL;
    zkcoord_membership *membership = NULL;
    zkcoord_members *members = NULL;
    REFUSED("client", zkcoord_group_new(NULL, "/nulls", &other, &err));
    REFUSED("path", zkcoord_group_new(client, NULL, &other, &err));
    REFUSED("group", zkcoord_group_join(NULL, "a", NULL, 0, 0, &membership, &err));
    REFUSED("name", zkcoord_group_join(group, NULL, NULL, 0, 0, &membership, &err));
    REFUSED("data", zkcoord_group_join(group, "a", NULL, 1, 0, &membership, &err));
    REFUSED("out", zkcoord_group_join(group, "a", NULL, 0, 0, NULL, &err));
    REFUSED("done", zkcoord_group_join_async(group, "a", NULL, 0, 0, NULL, NULL, NULL, NULL, &err));
    REFUSED("group", zkcoord_group_members(NULL, 0, &members, &err));
    REFUSED("group", zkcoord_group_members_async(NULL, 0, on_members, NULL, NULL, NULL, &err));
    REFUSED("group", zkcoord_group_on_change(NULL, on_count, NULL, NULL, NULL, &err));
    REFUSED("fn", zkcoord_group_on_change(group, NULL, NULL, NULL, NULL, &err));
    REFUSED("group", zkcoord_group_watch_new(NULL, &watch, &err));
    REFUSED("watch", zkcoord_group_watch_next(NULL, 0, &members, &err));
    REFUSED("watch", zkcoord_group_watch_next_async(NULL, 0, on_members, NULL, NULL, NULL, &err));
    REFUSED("membership", zkcoord_membership_update(NULL, NULL, 0, 0, &err));
    REFUSED("membership", zkcoord_membership_update_async(NULL, NULL, 0, 0, on_done, NULL, NULL, NULL, &err));
    REFUSED("membership", zkcoord_membership_leave(NULL, 0, &err));
    REFUSED("membership", zkcoord_membership_leave_async(NULL, 0, on_done, NULL, NULL, NULL, &err));
    REFUSED("membership", zkcoord_membership_on_change(NULL, on_joined, NULL, NULL, NULL, &err));
    CHECK(!zkcoord_membership_name(NULL) && !zkcoord_membership_is_joined(NULL) && !zkcoord_membership_rejoins(NULL));
    CHECK(!zkcoord_members_count(NULL) && !zkcoord_members_name(NULL, 0) && !zkcoord_members_data(NULL, 0));
    CHECK(!zkcoord_members_data_len(NULL, 0) && !zkcoord_members_since(NULL, 0) &&
          !zkcoord_members_session_id(NULL, 0));
    zkcoord_members_free(NULL);
    zkcoord_membership_free(NULL);
    zkcoord_group_watch_free(NULL);
    zkcoord_group_free(NULL);
    zkcoord_group_free(group);
}

int main(void) {
    set_up("groups");
    client = new_client();
    RUN(members_join_update_and_leave);
    RUN(the_asynchronous_calls_do_the_same);
    RUN(callbacks_follow_the_member_and_the_group);
    RUN(null_is_refused);
    zkcoord_client_free(client);
    return finish();
}

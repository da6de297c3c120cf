/* Shards, also with NULL for every pointer. */
#include "async.h"

static zkcoord_client *client;

static void a_worker_gets_the_shards_until_it_leaves(void) {
    zkcoord_mutex_options *options = zkcoord_mutex_options_new();
    zkcoord_shards *shards = NULL;
    zkcoord_shard_worker *worker = NULL;
    zkcoord_guard *first = NULL, *none = NULL;
    zkcoord_queue *owners = NULL;
    static record second, listed;
    OK(zkcoord_mutex_options_set_identity(options, "10.0.0.7", &err));
    OK(zkcoord_shards_new_with_options(client, "/shards", 2, options, &shards, &err));
    OK(zkcoord_shard_worker_new(shards, &worker, &err));
    OK(zkcoord_shard_worker_next(worker, TIMEOUT_MS, &first, &err));
    OK(zkcoord_shard_worker_next_async(worker, TIMEOUT_MS, on_guard, &second, NULL, NULL, &err));
    EVENTUALLY(second.done);
    CHECK(zkcoord_guard_shard(first) + zkcoord_guard_shard(second.object) == 1 && zkcoord_guard_is_held(first));
    EXPECT(TIMEOUT, zkcoord_shard_worker_next(worker, 0, &none, &err));

    OK(zkcoord_shards_owners(shards, TIMEOUT_MS, &owners, &err));
    CHECK(zkcoord_queue_shard(owners, 1) == 1 && zkcoord_queue_shard(owners, 2) == -1);
    CHECK(strcmp(zkcoord_queue_identity(owners, 1), "10.0.0.7") == 0);
    OK(zkcoord_shards_owners_async(shards, TIMEOUT_MS, on_queue, &listed, NULL, NULL, &err));
    EVENTUALLY(listed.done);
    CHECK(zkcoord_queue_count(listed.object) == 2);

    zkcoord_shard_worker_leave(worker);
    OK(zkcoord_shard_worker_next(worker, TIMEOUT_MS, &none, &err));
    CHECK(none == NULL && !zkcoord_guard_is_held(first));
    zkcoord_queue_free(listed.object);
    zkcoord_queue_free(owners);
    zkcoord_guard_free(second.object);
    zkcoord_guard_free(first);
    zkcoord_shard_worker_free(worker);
    zkcoord_shards_free(shards);
    zkcoord_mutex_options_free(options);
}

static void bad_arguments_are_refused(void) {
    zkcoord_shards *shards = NULL;
    zkcoord_shard_worker *worker = NULL;
    zkcoord_guard *guard = NULL;
    zkcoord_queue *owners = NULL;
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_new(client, "/shards", 0, &shards, &err));
    CHECK(message_has("count \"0\": must be from 1 to 65536"));
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_new(client, "/shards", -1, &shards, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_new(NULL, "/shards", 1, &shards, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_new(client, NULL, 1, &shards, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_new(client, "/shards", 1, NULL, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_owners(NULL, 0, &owners, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shards_owners_async(NULL, 0, on_queue, NULL, NULL, NULL, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shard_worker_new(NULL, &worker, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shard_worker_next(NULL, 0, &guard, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_shard_worker_next_async(NULL, 0, on_guard, NULL, NULL, NULL, &err));
    CHECK(zkcoord_guard_shard(NULL) == -1 && zkcoord_queue_shard(NULL, 0) == -1);
    zkcoord_shards_leave(NULL);
    zkcoord_shards_free(NULL);
    zkcoord_shard_worker_leave(NULL);
    zkcoord_shard_worker_free(NULL);
}

int main(void) {
    set_up("shards");
    client = new_client();
    RUN(a_worker_gets_the_shards_until_it_leaves);
    RUN(bad_arguments_are_refused);
    zkcoord_client_free(client);
    return finish();
}

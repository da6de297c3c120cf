/* Tasks that share a thread, as goroutines and coroutines do. */
#include "kit.h"
#include "support.h"

enum { WORKER = 1, OTHER = 2 };

static char server[TEXT];

/* Returns a client whose grace period outlasts the test. */
static zkcoord_client *patient_client(void) {
    zkcoord_options *options = zkcoord_options_new();
    zkcoord_client *client;
    OK(zkcoord_options_set_grace_period(options, 600000, &err));
    OK(zkcoord_client_connect(hosts, options, &client, &err));
    zkcoord_options_free(options);
    return client;
}

static void a_lock_without_an_owner_is_shared_only_by_readers(void) {
    zkcoord_client *client = new_client();
    zkcoord_rw_lock *lock;
    zkcoord_mutex *sides[2];
    zkcoord_guard *first, *second;
    OK(zkcoord_rw_lock_new(client, "/rw", &lock, &err));
    OK(zkcoord_rw_lock_read(lock, &sides[0], &err));
    OK(zkcoord_rw_lock_write(lock, &sides[1], &err));
    for (int held = 0; held < 2; held++) {
        first = acquire(sides[held]);
        for (int wanted = 0; wanted < 2; wanted++) {
            if (held + wanted == 0) {
                second = acquire(sides[wanted]);
                CHECK(strcmp(zkcoord_guard_node(first), zkcoord_guard_node(second)) == 0);
                zkcoord_guard_free(second);
            } else {
                EXPECT(TIMEOUT, zkcoord_mutex_acquire(sides[wanted], 1000, &second, &err));
                CHECK(message_has("the calling thread or task has acquired it itself"));
            }
        }
        zkcoord_guard_free(first);
    }
    zkcoord_mutex_free(sides[0]);
    zkcoord_mutex_free(sides[1]);
    zkcoord_rw_lock_free(lock);
    zkcoord_client_free(client);
}

static zkcoord_turn *start_job(zkcoord_client *client, const char *path) {
    zkcoord_once *job;
    zkcoord_turn *turn;
    zkcoord_set_thread_owner(WORKER);
    OK(zkcoord_once_new(client, path, &job, &err));
    OK(zkcoord_once_begin(job, TIMEOUT_MS, &turn, &err));
    OK(zkcoord_turn_start(turn, true, &err));
    zkcoord_once_free(job);
    return turn;
}

static void succeed_and_free(zkcoord_turn *turn, zkcoord_client *client) {
    OK(zkcoord_turn_succeed(turn, TIMEOUT_MS, &err));
    zkcoord_turn_free(turn);
    zkcoord_client_free(client);
}

static void closed(zkcoord_status status, const zkcoord_error *error, void *data) {
    (void)error, (void)data;
    CHECK(status == ZKCOORD_STATUS_OK);
}

static void a_close_waits_for_another_task_of_its_thread(void) {
    zkcoord_client *client = patient_client();
    zkcoord_turn *turn = start_job(client, "/awaited");
    zkcoord_op *closing;
    zkcoord_set_thread_owner(OTHER);
    OK(zkcoord_client_close_async(client, -1, closed, NULL, NULL, &closing, &err));
    EXPECT(TIMEOUT, zkcoord_op_wait(closing, 300, &err));
    succeed_and_free(turn, client);
    OK(zkcoord_op_wait(closing, TIMEOUT_MS, &err));
    zkcoord_op_free(closing);
}

static zkcoord_guard *acquire_as_worker(zkcoord_client *client, const char *path) {
    zkcoord_mutex *mutex;
    zkcoord_set_thread_owner(WORKER);
    OK(zkcoord_mutex_new(client, path, &mutex, &err));
    zkcoord_guard *guard = acquire(mutex);
    zkcoord_mutex_free(mutex);
    return guard;
}

static void a_close_waits_for_the_guard_of_another_task(void) {
    zkcoord_client *client = patient_client();
    zkcoord_guard *guard = acquire_as_worker(client, "/guarded");
    zkcoord_op *closing;
    zkcoord_set_thread_owner(OTHER);
    OK(zkcoord_client_close_async(client, -1, closed, NULL, NULL, &closing, &err));
    EXPECT(TIMEOUT, zkcoord_op_wait(closing, 300, &err));
    zkcoord_guard_free(guard);
    OK(zkcoord_op_wait(closing, TIMEOUT_MS, &err));
    zkcoord_op_free(closing);
    zkcoord_client_free(client);
}

static void the_guard_of_a_task_outlasts_a_close_by_its_scheduler(void) {
    zkcoord_client *client = patient_client(), *rival = new_client();
    zkcoord_guard *guard = acquire_as_worker(client, "/kept"), *next;
    zkcoord_mutex *mutex;
    zkcoord_set_thread_owner(0);
    OK(zkcoord_client_close(client, -1, &err));
    OK(zkcoord_mutex_new(rival, "/kept", &mutex, &err));
    EXPECT(TIMEOUT, zkcoord_mutex_acquire(mutex, 300, &next, &err));
    zkcoord_guard_free(guard);
    zkcoord_guard_free(acquire(mutex));
    zkcoord_mutex_free(mutex);
    zkcoord_client_free(rival);
    zkcoord_client_free(client);
}

static void *close_as_worker(void *client) {
    zkcoord_set_thread_owner(WORKER);
    OK(zkcoord_client_close(client, TIMEOUT_MS, &err));
    return NULL;
}

static void a_task_that_has_moved_does_not_wait_for_itself(void) {
    zkcoord_client *client = patient_client();
    zkcoord_turn *turn = start_job(client, "/moved");
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, close_as_worker, client) == 0 && pthread_join(thread, NULL) == 0);
    succeed_and_free(turn, client);
}

static void the_scheduler_does_not_wait_for_its_own_tasks(void) {
    zkcoord_client *client = patient_client();
    zkcoord_turn *turn = start_job(client, "/suspended");
    zkcoord_set_thread_owner(0);
    OK(zkcoord_client_close(client, TIMEOUT_MS, &err));
    succeed_and_free(turn, client);
}

static void never(void *data) {
    (void)data;
    abort();
}

static void an_outage_frees_no_lock_under_running_work(void) {
    zkcoord_client *client = new_client();
    zkcoord_mutex *quiet = new_mutex(client, "/quiet"), *rival = new_mutex(client, "/leader");
    zkcoord_guard *unwatched = acquire(quiet), *taken;
    zkcoord_subscription *ended;
    zkcoord_election *election;
    zkcoord_run_loop *loop;
    zkcoord_work *term;
    OK(zkcoord_guard_subscribe_lost(unwatched, never, NULL, NULL, &ended, &err));
    zkcoord_subscription_free(ended);
    zkcoord_set_thread_owner(WORKER);
    OK(zkcoord_election_new(client, "/leader", &election, &err));
    OK(zkcoord_election_run_loop(election, true, &loop, &err));
    OK(zkcoord_run_loop_next(loop, TIMEOUT_MS, &term, &err));
    CHECK(zkcoord_work_start(term));
    zkcoord_guard *leading = zkcoord_work_guard(term);

    zkcoord_set_thread_owner(OTHER);
    call("zookeeper.kill", "zookeeper", server, ",\"node\":0");
    EVENTUALLY(!zkcoord_guard_is_held(leading));
    call("zookeeper.start_node", "zookeeper", server, ",\"node\":0");
    zkcoord_mutex *fresh = new_mutex(client, "/fresh");
    zkcoord_guard_free(acquire(fresh)); /* the lease is renewed */
    CHECK(zkcoord_guard_is_held(unwatched));
    EXPECT(TIMEOUT, zkcoord_mutex_acquire(rival, 4500, &taken, &err)); /* longer than the grace period */

    zkcoord_set_thread_owner(WORKER);
    CHECK(!zkcoord_guard_is_held(leading));
    zkcoord_set_thread_owner(OTHER);
    EXPECT(TIMEOUT, zkcoord_mutex_acquire(rival, 200, &taken, &err)); /* although the leader knows */
    zkcoord_verdict verdict;
    OK(zkcoord_work_complete(term, ZKCOORD_WORK_OUTCOME_RETURNED, NULL, &verdict, &err));
    zkcoord_guard_free(acquire(rival));
    zkcoord_guard_free(leading);
    zkcoord_guard_free(unwatched);
    zkcoord_run_loop_free(loop);
    zkcoord_work_free(term);
    zkcoord_election_free(election);
    zkcoord_mutex_free(fresh);
    zkcoord_mutex_free(rival);
    zkcoord_mutex_free(quiet);
    zkcoord_client_free(client);
}

/* The thread's local storage is gone by now. */
static void shut_down_at_exit(void) {
    for (int64_t task = 0; task <= WORKER; task++) {
        zkcoord_set_thread_owner(task);
        if (zkcoord_shutdown(0) == ZKCOORD_STATUS_INTERNAL) abort();
    }
}

int main(void) {
    pid_t kit = start_kit();
    atexit(shut_down_at_exit);
    start_own_server(server);
    RUN(a_lock_without_an_owner_is_shared_only_by_readers);
    RUN(a_close_waits_for_another_task_of_its_thread);
    RUN(a_close_waits_for_the_guard_of_another_task);
    RUN(the_guard_of_a_task_outlasts_a_close_by_its_scheduler);
    RUN(a_task_that_has_moved_does_not_wait_for_itself);
    RUN(the_scheduler_does_not_wait_for_its_own_tasks);
    RUN(an_outage_frees_no_lock_under_running_work);
    stop_kit(kit);
    return finish();
}

/* The end of a process releases its locks at once, and not a session timeout later. The program runs itself as a process that
 * ends in one of the ways below. */
#include <spawn.h>
#include <stdatomic.h>

#include "support.h"

static const char *program;
static zkcoord_client *client;
static zkcoord_mutex *mutex;
static zkcoord_guard *guard;

/* Ends the process with an error: its exit code would hide that an exit handler has failed. */
#define MUST(condition) ((condition) ? (void)0 : (fail_check(__FILE__, __LINE__, #condition), _exit(1)))

static void hold(void) {
    zkcoord_options *options = zkcoord_options_new();
    MUST(!zkcoord_options_set_session_timeout(options, 60000, NULL));
    MUST(!zkcoord_client_connect(hosts, options, &client, NULL));
    zkcoord_options_free(options);
    MUST(!zkcoord_mutex_new(client, "/lock", &mutex, NULL));
    MUST(!zkcoord_mutex_acquire(mutex, TIMEOUT_MS, &guard, NULL));
}

static int free_everything(void) {
    hold();
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(mutex);
    zkcoord_client_free(client);
    return 0;
}

static int keep_the_guard(void) {
    hold();
    return 0;
}

static void exit_now(zkcoord_status status, int64_t value, const zkcoord_error *error, void *user_data) {
    (void)value, (void)error, (void)user_data;
    exit(status == ZKCOORD_STATUS_OK ? 0 : 1);
}

static int exit_in_a_callback(void) {
    hold();
    zkcoord_counter *counter = NULL;
    MUST(!zkcoord_counter_new(client, "/counter", &counter, NULL));
    MUST(!zkcoord_counter_increment_async(counter, TIMEOUT_MS, exit_now, NULL, NULL, NULL, NULL));
    pause_ms(30000);
    return 1;
}

static atomic_int rounds;

static void *work(void *unused) {
    zkcoord_mutex *other = NULL;
    MUST(!zkcoord_mutex_new(client, "/other", &other, NULL));
    for (;; rounds++) {
        zkcoord_guard *held = NULL;
        (void)!zkcoord_mutex_acquire(other, TIMEOUT_MS, &held, NULL);
        zkcoord_guard_free(held);
    }
    return unused;
}

static int leave_a_working_thread(void) {
    pthread_t thread;
    hold();
    MUST(!pthread_create(&thread, NULL, work, NULL));
    while (rounds < 3) pause_ms(1);
    return 0;
}

static void use_the_guard(void) {
    int64_t state = 0;
    MUST(zkcoord_guard_is_held(guard));
    MUST(!zkcoord_client_session_id(client, &state, NULL) && state != 0);
    MUST(!zkcoord_guard_release(guard, TIMEOUT_MS, NULL));
    MUST(!zkcoord_mutex_acquire(mutex, TIMEOUT_MS, &guard, NULL));
}

static int use_locks_in_an_exit_handler(void) {
    MUST(!atexit(use_the_guard)); /* before the first connection, as the destructors of most static objects */
    hold();
    return 0;
}

static int shut_down(void) {
    hold();
    MUST(zkcoord_shutdown(10000) == ZKCOORD_STATUS_OK);
    MUST(!zkcoord_guard_is_held(guard));
    MUST(zkcoord_shutdown(0) == ZKCOORD_STATUS_OK);
    _exit(0);
}

static int shut_down_while_leading(void) {
    zkcoord_election *election = NULL;
    zkcoord_run_loop *loop = NULL;
    zkcoord_work *term = NULL;
    hold();
    MUST(!zkcoord_election_new(client, "/leader", &election, NULL));
    MUST(!zkcoord_election_run_loop(election, true, &loop, NULL));
    MUST(!zkcoord_run_loop_next(loop, TIMEOUT_MS, &term, NULL) && zkcoord_work_start(term));
    MUST(zkcoord_shutdown(10000) == ZKCOORD_STATUS_OK);
    return 0;
}

static int end_a_child(void) {
    int status = 0;
    hold();
    pid_t child = fork();
    if (child == 0) return 0;
    MUST(waitpid(child, &status, 0) == child && status == 0);
    pause_ms(100); /* time for a message that the child must not have sent */
    zkcoord_guard *none = NULL;
    MUST(zkcoord_mutex_acquire(mutex, 0, &none, NULL) == ZKCOORD_STATUS_TIMEOUT && none == NULL);
    MUST(zkcoord_guard_is_held(guard));
    return 0;
}

static const struct {
    const char *name;
    int (*run)(void);
} ways[] = {
    {"free_everything", free_everything},
    {"keep_the_guard", keep_the_guard},
    {"exit_in_a_callback", exit_in_a_callback},
    {"leave_a_working_thread", leave_a_working_thread},
    {"use_locks_in_an_exit_handler", use_locks_in_an_exit_handler},
    {"shut_down", shut_down},
    {"shut_down_while_leading", shut_down_while_leading},
    {"end_a_child", end_a_child},
};
enum { WAYS = sizeof ways / sizeof *ways };

/* Runs a process that ends in this way, and returns whether it succeeds. */
static bool succeeds(const char *way) {
    extern char **environ;
    char *arguments[] = {(char *)program, (char *)way, hosts, NULL};
    pid_t process = 0;
    int status = 0;
    return posix_spawn(&process, program, NULL, NULL, arguments, environ) == 0 &&
           waitpid(process, &status, 0) == process && status == 0;
}

static void no_lock_outlives_its_process(void) {
    client = new_client();
    mutex = new_mutex(client, "/lock");
    for (int way = 0; way < WAYS; way++) {
        int left = 0, failures = 0, processes = repetitions(10);
        for (int i = 0; i < processes; i++) {
            alarm(120);
            failures += !succeeds(ways[way].name);
            /* The session timeout is 60 s. */
            zkcoord_guard *free_again = NULL;
            left += zkcoord_mutex_acquire(mutex, TIMEOUT_MS, &free_again, NULL) != ZKCOORD_STATUS_OK;
            zkcoord_guard_release(free_again, TIMEOUT_MS, NULL);
            zkcoord_guard_free(free_again);
        }
        fprintf(stderr, "%s: %d of %d left their lock, %d failed\n", ways[way].name, left, processes, failures);
        CHECK(left == 0 && failures == 0);
    }
    zkcoord_mutex_free(mutex);
    zkcoord_client_free(client);
}

int main(int argc, char **argv) {
    program = argv[0];
    if (argc == 3) {
        snprintf(hosts, sizeof hosts, "%s", argv[2]);
        for (int way = 0; way < WAYS; way++) {
            if (!strcmp(ways[way].name, argv[1])) return ways[way].run();
        }
        return 2;
    }
    set_up("exit");
    /* A child of fork() abandons the memory of its parent's objects, which is not a leak. */
    setenv("ASAN_OPTIONS", "detect_leaks=0", 1);
    RUN(no_lock_outlives_its_process);
    return finish();
}

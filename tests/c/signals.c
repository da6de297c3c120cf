/* The threads of zkcoord leave signals to the program. Each test runs in a child, which has no threads yet. */
#include <glob.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>

#include "support.h"

static sigset_t sigterm;
static atomic_int entered;
static atomic_bool may_return;

static void ignore_line(zkcoord_log_level level, const char *line, void *data) { (void)level, (void)line, (void)data; }

static void stay(void *data) {
    (void)data;
    entered++;
    while (!may_return) pause_ms(1);
}

/* Has `callback` called on both kinds of threads: for a revoke, and for a loss. */
static void call_twice(zkcoord_client *client, const char *path, void (*callback)(void *)) {
    zkcoord_guard *guard = acquire(new_mutex(client, path));
    bool exists;
    OK(zkcoord_guard_subscribe_revoke(guard, callback, NULL, NULL, NULL, &err));
    OK(zkcoord_guard_subscribe_lost(guard, callback, NULL, NULL, NULL, &err));
    OK(zkcoord_client_request_revoke(client, zkcoord_guard_node(guard), TIMEOUT_MS, &exists, &err));
    EVENTUALLY(entered == 1);
    OK(zkcoord_guard_max_hold(guard, 1, &err));
    EVENTUALLY(entered == 2);
}

static void log_then_block_then_connect(void) {
    OK(zkcoord_subscribe_log(ZKCOORD_LOG_LEVEL_DEBUG, ignore_line, NULL, NULL, NULL, &err));
    pthread_sigmask(SIG_BLOCK, &sigterm, NULL);
    call_twice(new_client(), "/log", stay);
    kill(getpid(), SIGTERM);
    CHECK(sigwaitinfo(&sigterm, NULL) == SIGTERM);
}

static void a_running_callback_takes_no_signal_even_if_the_log_came_first(void) {
    in_child(log_then_block_then_connect);
}

static void connect_then_block(void) {
    zkcoord_client *client = new_client();
    sigset_t before;
    pthread_sigmask(SIG_BLOCK, &sigterm, &before);
    CHECK(!sigismember(&before, SIGTERM));
    kill(getpid(), SIGTERM);
    call_twice(client, "/late", stay);
    CHECK(sigwaitinfo(&sigterm, NULL) == SIGTERM);
}

static void a_signal_that_is_blocked_later_stays_pending(void) { in_child(connect_then_block); }

/* Returns the number of threads that do not block the signal. */
static int threads_taking(int number) {
    glob_t threads;
    char line[256];
    unsigned long long mask;
    int count = 0;
    CHECK(glob("/proc/self/task/*/status", 0, NULL, &threads) == 0);
    for (size_t i = 0; i < threads.gl_pathc; i++) {
        FILE *status = fopen(threads.gl_pathv[i], "r");
        if (!status) continue; /* the thread has ended */
        while (fgets(line, sizeof line, status))
            count += sscanf(line, "SigBlk: %llx", &mask) == 1 && !(mask >> (number - 1) & 1);
        fclose(status);
    }
    globfree(&threads);
    return count;
}

static void start_all_threads(void) {
    char by_name[sizeof hosts + 16];
    zkcoord_client *client;
    snprintf(by_name, sizeof by_name, "localhost%s", strchr(hosts, ':'));
    OK(zkcoord_client_connect(by_name, NULL, &client, &err));
    CHECK(threads_taking(SIGTERM) == 1); /* while the lookup's thread lives */
    may_return = true;
    call_twice(client, "/idle", stay);
    EVENTUALLY(threads_taking(SIGTERM) == 1 && threads_taking(SIGRTMIN) == 1);
    CHECK(threads_taking(SIGSEGV) >= 4 && threads_taking(SIGPROF) >= 4);
}

static void threads_take_only_faults_and_the_profilers_signal(void) { in_child(start_all_threads); }

static void terminate_children(void *data) {
    (void)data;
    pid_t child;
    int status = system("kill -TERM $$");
    CHECK(WIFSIGNALED(status));
    CHECK(posix_spawnp(&child, "sleep", NULL, NULL, (char *[]){"sleep", "10", NULL}, environ) == 0 &&
          kill(child, SIGTERM) == 0 && waitpid(child, &status, 0) == child && WIFSIGNALED(status));
    entered++;
}

static void start_children(void) { call_twice(new_client(), "/children", terminate_children); }

static void a_process_that_a_callback_starts_ends_at_sigterm(void) { in_child(start_children); }

int main(void) {
    set_up("signals");
    sigemptyset(&sigterm);
    sigaddset(&sigterm, SIGTERM);
    RUN(a_running_callback_takes_no_signal_even_if_the_log_came_first);
    RUN(a_signal_that_is_blocked_later_stays_pending);
    RUN(threads_take_only_faults_and_the_profilers_signal);
    RUN(a_process_that_a_callback_starts_ends_at_sigterm);
    return finish();
}

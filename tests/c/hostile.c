/* Servers that answer with nonsense. Each attack of the test kit forges one answer to a process of its own: this program, called
 * again as a guest. The guest must neither abort nor panic nor hang nor grow, and must then get its locks and counters from the
 * same server, which is honest again. */
#include <sys/resource.h>

#include "async.h"

enum {
    GUESTS = 7, /* at the same time */
    CALL = 3000,
    SLACK = 5000, /* by which a call may miss its deadline on a busy machine */
    GUEST_TIMEOUT = 120,
    MAX_MEMORY = 100 * 1024, /* in KiB */
    LOCKS = 4,
};

/* The guest ---------------------------------------------------------------------------------------------------------- */

/* Threads may not use the checks of support.h, which count without a lock. */
static atomic_int wrong;

static void require(bool condition, const char *problem, const char *call) {
    if (condition) return;
    fprintf(stderr, "%s: %s\n", call, problem);
    wrong++;
}

/* Requires that a call that began at `start` has met its deadline, and frees its error. */
static void require_in_time(int64_t start, int64_t deadline, const char *call, zkcoord_error *error) {
    require(now_ms() - start < deadline + SLACK, "missed its deadline", call);
    zkcoord_error_free(error);
}

static zkcoord_client *guest;

/* Acquires several locks at once. Other threads want the first of them. */
static void *contend(void *name) {
    for (int round = 0; round < 3; round++) {
        zkcoord_mutex *mutexes[LOCKS] = {NULL};
        record seen[LOCKS] = {{0}};
        int64_t start = now_ms();
        for (int i = 0; i < LOCKS; i++) {
            char path[64] = "/lock";
            if (i) snprintf(path, sizeof path, "/%s-%d-%d", (char *)name, round, i);
            zkcoord_error *error = NULL;
            if (zkcoord_mutex_new(guest, path, &mutexes[i], &error) ||
                zkcoord_mutex_acquire_async(mutexes[i], CALL, on_guard, &seen[i], destroy, &seen[i].op, &error))
                require(false, zkcoord_error_message(error), "acquire");
            zkcoord_error_free(error);
        }
        for (int i = 0; i < LOCKS; i++) {
            /* Its record must not be left to a call that never ends. */
            if (zkcoord_op_wait(seen[i].op, CALL + SLACK, NULL)) {
                fprintf(stderr, "acquire: no outcome\n");
                _exit(1);
            }
            zkcoord_op_free(seen[i].op);
            require(seen[i].done == 1 && seen[i].destroyed == 1, "was not called back once", "acquire");
        }
        require_in_time(start, CALL, "acquire", NULL);
        pause_ms(50);
        for (int i = 0; i < LOCKS; i++) {
            zkcoord_error *error = NULL;
            start = now_ms();
            if (seen[i].object) {
                require(zkcoord_guard_token(seen[i].object) - 1 < INT64_MAX, "an invalid token", "acquire");
                zkcoord_guard_release(seen[i].object, CALL, &error);
                require_in_time(start, CALL, "release", error);
            }
            zkcoord_guard_free(seen[i].object);
            zkcoord_mutex_free(mutexes[i]);
        }
    }
    return NULL;
}

static void *count(void *unused) {
    zkcoord_counter *counter = new_counter(guest, "/count");
    for (int i = 0; i < 4; i++) {
        zkcoord_error *error = NULL;
        int64_t value, start = now_ms();
        zkcoord_counter_add(counter, 1, CALL, &value, &error);
        require_in_time(start, CALL, "add", error);
        error = NULL;
        start = now_ms();
        zkcoord_counter_get(counter, CALL, &value, &error);
        require_in_time(start, CALL, "get", error);
    }
    zkcoord_counter_free(counter);
    pause_ms(500); /* silence, in which pings are sent */
    return unused;
}

static void *share(void *unused) {
    zkcoord_semaphore *semaphore = new_semaphore(guest, "/permits", 2);
    zkcoord_mutex *mutex = new_mutex(guest, "/lock");
    for (int i = 0; i < 2; i++) {
        zkcoord_error *error = NULL;
        zkcoord_guard *permit = NULL;
        zkcoord_queue *queue = NULL;
        int64_t start = now_ms();
        zkcoord_status status = zkcoord_semaphore_acquire(semaphore, 1, CALL, &permit, &error);
        CHECK(status == zkcoord_error_status(error));
        require_in_time(start, CALL, "permit", error);
        error = NULL;
        start = now_ms();
        zkcoord_mutex_inspect(mutex, CALL, &queue, &error);
        require_in_time(start, CALL, "inspect", error);
        zkcoord_queue_free(queue);
        zkcoord_guard_free(permit);
    }
    zkcoord_mutex_free(mutex);
    zkcoord_semaphore_free(semaphore);
    return unused;
}

/* Waits for the other writer with watches, which contenders for a mutex do not need if they are of one client. */
static void *write_shared(void *unused) {
    zkcoord_rw_lock *lock = NULL;
    zkcoord_mutex *writer = NULL;
    zkcoord_error *error = NULL;
    if (zkcoord_rw_lock_new(guest, "/shared", &lock, &error) || zkcoord_rw_lock_write(lock, &writer, &error))
        require(false, zkcoord_error_message(error), "write");
    zkcoord_error_free(error);
    for (int i = 0; i < 3; i++) {
        zkcoord_guard *guard = NULL;
        int64_t start = now_ms();
        error = NULL;
        zkcoord_status status = zkcoord_mutex_acquire(writer, CALL, &guard, &error);
        require(status == zkcoord_error_status(error), "another status than its error", "write");
        require_in_time(start, CALL, "write", error);
        pause_ms(50);
        zkcoord_guard_free(guard);
    }
    zkcoord_mutex_free(writer);
    zkcoord_rw_lock_free(lock);
    return unused;
}

/* Requires that everything works, within TIMEOUT_MS each. */
static void require_whole(const char *lock, const char *number) {
    zkcoord_mutex *mutex = new_mutex(guest, lock);
    zkcoord_counter *counter = new_counter(guest, number);
    zkcoord_guard *guard = NULL;
    int64_t value = 0;
    OK(zkcoord_mutex_acquire(mutex, TIMEOUT_MS, &guard, &err));
    CHECK(zkcoord_guard_token(guard) - 1 < INT64_MAX);
    OK(zkcoord_guard_release(guard, TIMEOUT_MS, &err));
    OK(zkcoord_counter_add(counter, 1, TIMEOUT_MS, &value, &err));
    CHECK(value >= 1 && value < 100);
    zkcoord_guard_free(guard);
    zkcoord_counter_free(counter);
    zkcoord_mutex_free(mutex);
}

static int visit(const char *root) {
    struct rusage usage;
    zkcoord_options *options = zkcoord_options_new();
    int64_t start = now_ms();
    snprintf(hosts, sizeof hosts, "%.400s%s", getenv("ZKCOORD_HOSTS"), root);
    OK(zkcoord_options_set_session_timeout(options, 4000, &err));
    OK(zkcoord_options_set_connect_timeout(options, TIMEOUT_MS, &err));
    OK(zkcoord_client_connect(hosts, options, &guest, &err));
    require_in_time(start, TIMEOUT_MS, "connect", NULL);
    zkcoord_options_free(options);
    if (guest) {
        enum { VISITORS = 7 };
        pthread_t threads[VISITORS];
        void *(*const tasks[VISITORS])(void *) = {contend, contend, contend, count, share, write_shared, write_shared};
        char *const names[VISITORS] = {"x", "y", "z"};
        for (int i = 0; i < VISITORS; i++) CHECK(pthread_create(&threads[i], NULL, tasks[i], names[i]) == 0);
        for (int i = 0; i < VISITORS; i++) pthread_join(threads[i], NULL);
        require_whole("/lock", "/count");
        require_whole("/after", "/after-count");
        OK(zkcoord_client_close(guest, TIMEOUT_MS, &err));
        zkcoord_client_free(guest);
    }
    getrusage(RUSAGE_SELF, &usage);
#ifndef __SANITIZE_ADDRESS__ /* which keeps what is freed */
    require(usage.ru_maxrss < MAX_MEMORY, "too much memory", "visit");
#endif
    return failed_checks || wrong;
}

/* The attacks -------------------------------------------------------------------------------------------------------- */

/* The worst attacks. Without checks they abort the process, panic, or take its memory. */
static const char *const worst[] = {
    "handshake of 2 GiB",
    "handshake of 1 GiB that arrives",
    "timeout 1 ms",
    "frame of 2 GiB",
    "frame of 1 GiB that arrives",
    "answer to another request",
    "create in another directory",
    "czxid below 0",
    "data of 3 bytes",
    "list of 2^31-1 names",
    "list of 2^21 names that arrive",
    "multi without results",
    "pings only",
};

enum { MAX_ATTACKS = 1000 };
static char attacks[MAX_ATTACKS][80];
static int attack_count;
static atomic_int next_attack, visits_failed;
static const char *program;

/* Fills `attacks`: the worst, or in the long form all that the test kit has. */
static void choose_attacks(void) {
    char command[512];
    snprintf(command, sizeof command, "%.400s attacks", getenv("ZKCOORD_TESTKIT"));
    FILE *names = popen(command, "r");
    for (; names && attack_count < MAX_ATTACKS; attack_count++) {
        char *name = attacks[attack_count];
        if (fgets(name, sizeof attacks[0], names) == NULL) break;
        name[strcspn(name, "\n")] = '\0';
    }
    CHECK(names && pclose(names) == 0 && attack_count >= 60);
    if (is_full()) return;
    attack_count = sizeof worst / sizeof *worst;
    for (int i = 0; i < attack_count; i++) snprintf(attacks[i], sizeof attacks[0], "%s", worst[i]);
}

/* Runs a guest and returns whether it fared well. Otherwise prints its output. */
static bool survives(int number) {
    char command[2048], root[128], text[2000];
    zkcoord_client *client = NULL;
    zkcoord_error *error = NULL;
    snprintf(root, sizeof root, "%s-%d", chroot_path, number);
    snprintf(command, sizeof command, "%.400s%s", getenv("ZKCOORD_HOSTS"), root);
    /* Makes the root, so that the attack meets a client at work. */
    bool connected = zkcoord_client_connect(command, NULL, &client, &error) == ZKCOORD_STATUS_OK;
    zkcoord_error_free(error);
    zkcoord_client_free(client);
    snprintf(command, sizeof command, "timeout %d '%.300s' attack '%.400s' \"%s\" -- '%.300s' --guest %s 2>&1",
             GUEST_TIMEOUT, getenv("ZKCOORD_TESTKIT"), getenv("ZKCOORD_HOSTS"), attacks[number], program, root);
    FILE *output = popen(command, "r");
    if (!connected || output == NULL) return false;
    size_t length = fread(text, 1, sizeof text - 1, output);
    text[length] = '\0';
    while (fgetc(output) != EOF) {} /* the rest, so that the guest need not wait */
    int status = pclose(output);
    bool unharmed = status == 0 && !strstr(text, "panicked") && !strstr(text, "memory allocation");
    if (!unharmed) fprintf(stderr, "%s: exit code %d: %s\n", attacks[number], WEXITSTATUS(status), text);
    return unharmed;
}

static void *run_guests(void *unused) {
    for (int number; (number = next_attack++) < attack_count;) {
        if (!survives(number)) visits_failed++;
    }
    return unused;
}

static void no_forged_answer_ends_bloats_or_cripples_the_process(void) {
    pthread_t threads[GUESTS];
    alarm(580); /* longer than for other tests: a lost answer takes a session timeout to notice */
    choose_attacks();
    for (int i = 0; i < GUESTS; i++) CHECK(pthread_create(&threads[i], NULL, run_guests, NULL) == 0);
    for (int i = 0; i < GUESTS; i++) pthread_join(threads[i], NULL);
    fprintf(stderr, "hostile: %d attacks, of which %d hit\n", attack_count, visits_failed);
    CHECK(visits_failed == 0);
}

int main(int argc, char **argv) {
    if (argc == 3 && strcmp(argv[1], "--guest") == 0) return visit(argv[2]);
    program = argv[0];
    set_up("hostile");
    RUN(no_forged_answer_ends_bloats_or_cripples_the_process);
    return finish();
}

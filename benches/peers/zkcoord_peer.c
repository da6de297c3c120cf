/* zkcoord's C library as a contestant, see benches/README.md. */
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <threads.h>
#include <time.h>
#include <zkcoord.h>

enum { FOREVER = -1, TIMEOUT_MS = 60000, DAY_MS = 86400000 };

typedef struct {
    zkcoord_client *client;
    const char *verb, *path;
    zkcoord_mutex *mutex;
    zkcoord_counter *counter; /* or NULL, to acquire and release the mutex */
} subject;

/* One member of the crew: a thread, or in a service a chain of callbacks. Its times are in microseconds. */
typedef struct {
    thrd_t thread;
    sem_t finished;
    const subject *it;
    char key[280];
    double lap_start, until;
    double *times;
    size_t ops, room;
} member;

static void check_outcome(zkcoord_status status, const zkcoord_error *error) {
    if (status == ZKCOORD_STATUS_OK) return;
    printf("failed: %s\n", zkcoord_error_message(error));
    exit(EXIT_FAILURE);
}

static void check(zkcoord_status status, zkcoord_error *const *err) { check_outcome(status, *err); }

static void operate(const subject *it) {
    zkcoord_error *err = NULL;
    zkcoord_guard *guard = NULL;
    int64_t value;
    if (it->counter) {
        check(zkcoord_counter_add(it->counter, 1, FOREVER, &value, &err), &err);
        return;
    }
    check(zkcoord_mutex_acquire(it->mutex, FOREVER, &guard, &err), &err);
    check(zkcoord_guard_release(guard, FOREVER, &err), &err);
    zkcoord_guard_free(guard);
}

/* Returns the time in microseconds. */
static double now(void) {
    struct timespec time;
    timespec_get(&time, TIME_UTC);
    return (double)time.tv_sec * 1e6 + (double)time.tv_nsec / 1e3;
}

static int compare(const void *one, const void *other) {
    const double a = *(const double *)one, b = *(const double *)other;
    return (a > b) - (a < b);
}

static double *resize(double *times, size_t count) {
    times = realloc(times, count * sizeof *times);
    if (!times) abort();
    return times;
}

/* Records the time of an operation, and returns whether there is time for another one. */
static bool end_lap(member *own) {
    const double end = now();
    if (own->ops == own->room) own->times = resize(own->times, own->room = 2 * own->room + 64);
    own->times[own->ops++] = end - own->lap_start;
    own->lap_start = end;
    return end < own->until;
}

/* Repeats the operation until the time of a member is up, and once at least. */
static int repeat(void *argument) {
    member *own = argument;
    own->lap_start = now();
    do {
        operate(own->it);
    } while (end_lap(own));
    return 0;
}

static void call(member *own);

static void on_done(zkcoord_status status, const zkcoord_error *error, void *argument) {
    member *own = argument;
    check_outcome(status, error);
    if (end_lap(own)) {
        call(own);
    } else {
        sem_post(&own->finished);
    }
}

static void on_acquired(zkcoord_status status, zkcoord_guard *guard, const zkcoord_error *error, void *own) {
    zkcoord_error *err = NULL;
    check_outcome(status, error);
    check(zkcoord_guard_release_async(guard, TIMEOUT_MS, on_done, own, NULL, NULL, &err), &err);
    zkcoord_guard_free(guard);
}

static void on_added(zkcoord_status status, int64_t value, const zkcoord_error *error, void *own) {
    (void)value;
    on_done(status, error, own);
}

static bool wants_refusal(const subject *it) { return strcmp(it->verb, "service-refuse") == 0; }

/* Only a check with the workload's decision counts. */
static void on_decided(zkcoord_status status, zkcoord_decision *decision, const zkcoord_error *error, void *argument) {
    member *own = argument;
    check_outcome(status, error);
    const bool counts = zkcoord_decision_allowed(decision) != wants_refusal(own->it);
    zkcoord_decision_free(decision);
    if (counts) {
        on_done(status, error, own);
    } else {
        call(own);
    }
}

/* Starts one call of a service, with a new handle. */
static void call(member *own) {
    const subject *it = own->it;
    zkcoord_error *err = NULL;
    if (strcmp(it->verb, "service-lock") == 0) {
        zkcoord_mutex *mutex = NULL;
        check(zkcoord_mutex_new(it->client, own->key, &mutex, &err), &err);
        check(zkcoord_mutex_acquire_async(mutex, TIMEOUT_MS, on_acquired, own, NULL, NULL, &err), &err);
        zkcoord_mutex_free(mutex);
    } else if (strcmp(it->verb, "service-add") == 0) {
        zkcoord_counter *counter = NULL;
        check(zkcoord_counter_new(it->client, own->key, &counter, &err), &err);
        check(zkcoord_counter_add_async(counter, 1, TIMEOUT_MS, on_added, own, NULL, NULL, &err), &err);
        zkcoord_counter_free(counter);
    } else {
        zkcoord_rate_limiter *limiter = NULL;
        if (strcmp(it->verb, "service-local") == 0) {
            check(zkcoord_rate_limiter_new(it->client, it->path, 1000000, 1000, &limiter, &err), &err);
        } else {
            const int64_t permits = wants_refusal(it) ? 1 : 100000;
            check(zkcoord_rate_limiter_new(it->client, own->key, permits, DAY_MS, &limiter, &err), &err);
        }
        check(zkcoord_rate_limiter_check_async(limiter, 1, TIMEOUT_MS, on_decided, own, NULL, NULL, &err), &err);
        zkcoord_rate_limiter_free(limiter);
    }
}

/* Lets the crew repeat the operation for some seconds, and prints the answer to the job. */
static void run(const subject *it, size_t crew, double seconds) {
    member members[crew];
    const bool is_service = strncmp(it->verb, "service-", 8) == 0;
    const double start = now();
    for (member *one = members; one < members + crew; one++) {
        *one = (member){.it = it, .until = start + seconds * 1e6};
        if (is_service) {
            snprintf(one->key, sizeof one->key, "%s/%td", it->path, one - members);
            sem_init(&one->finished, 0, 0);
            one->lap_start = now();
            call(one);
        } else if (thrd_create(&one->thread, repeat, one) != thrd_success) {
            abort();
        }
    }
    size_t ops = 0, fewest = SIZE_MAX, most = 0;
    double *times = NULL;
    for (member *one = members; one < members + crew; one++) {
        if (is_service) {
            sem_wait(&one->finished);
        } else {
            thrd_join(one->thread, NULL);
        }
        times = resize(times, ops + one->ops);
        memcpy(times + ops, one->times, one->ops * sizeof *times);
        free(one->times);
        ops += one->ops;
        if (one->ops < fewest) fewest = one->ops;
        if (one->ops > most) most = one->ops;
    }
    const double took = (now() - start) / 1e6;
    qsort(times, ops, sizeof *times, compare);
    printf("done %zu %.6f %.1f %.1f %zu %zu\n", ops, took, times[ops / 2], times[ops * 99 / 100], fewest, most);
    free(times);
}

int main(int argc, char **argv) {
    zkcoord_client *client = NULL;
    zkcoord_error *err = NULL;
    char verb[16], path[256];
    size_t crew;
    double seconds;

    check(zkcoord_client_connect(argv[argc - 1], NULL, &client, &err), &err);
    setvbuf(stdout, NULL, _IOLBF, 0);
    puts("ready");
    while (scanf(" run %15s %zu %lf %255s", verb, &crew, &seconds, path) == 4) {
        subject it = {.client = client, .verb = verb, .path = path};
        if (strcmp(verb, "add") == 0) {
            check(zkcoord_counter_new(client, path, &it.counter, &err), &err);
        } else {
            check(zkcoord_mutex_new(client, path, &it.mutex, &err), &err);
        }
        run(&it, crew, seconds);
        zkcoord_counter_free(it.counter);
        zkcoord_mutex_free(it.mutex);
    }
    zkcoord_client_free(client);
    return 0;
}

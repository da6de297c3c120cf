/* zkcoord's C library as a contestant, see benches/README.md. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <threads.h>
#include <time.h>
#include <zkcoord.h>

enum { FOREVER = -1 };

typedef struct {
    zkcoord_mutex *mutex;
    zkcoord_counter *counter; /* or NULL, to acquire and release the mutex */
} subject;

/* One thread of the crew. Its times are in microseconds. */
typedef struct {
    thrd_t thread;
    const subject *it;
    double until;
    double *times;
    size_t ops;
} member;

static void check(zkcoord_status status, zkcoord_error *const *err) {
    if (status == ZKCOORD_STATUS_OK) return;
    printf("failed: %s\n", zkcoord_error_message(*err));
    exit(EXIT_FAILURE);
}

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

/* Repeats the operation until the time of a member is up, and once at least. */
static int repeat(void *argument) {
    member *own = argument;
    size_t room = 0;
    double end = now();
    do {
        const double before = end;
        operate(own->it);
        end = now();
        if (own->ops == room) own->times = resize(own->times, room = 2 * room + 1024);
        own->times[own->ops++] = end - before;
    } while (end < own->until);
    return 0;
}

/* Lets the crew repeat the operation for some seconds, and prints the answer to the job. */
static void run(const subject *it, size_t crew, double seconds) {
    member members[crew];
    const double start = now();
    for (member *one = members; one < members + crew; one++) {
        *one = (member){.it = it, .until = start + seconds * 1e6};
        if (thrd_create(&one->thread, repeat, one) != thrd_success) abort();
    }
    size_t ops = 0, fewest = SIZE_MAX, most = 0;
    double *times = NULL;
    for (member *one = members; one < members + crew; one++) {
        thrd_join(one->thread, NULL);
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
        subject it = {NULL, NULL};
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

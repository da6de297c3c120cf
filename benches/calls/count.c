/* Prints how often each operation of the C library calls the allocator, on all threads. See README.md. */
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <zkcoord.h>

/* Some repetitions renew a lease or fetch permits, so the cheapest counts. */
enum { REPETITIONS = 30, FOREVER = -1 };

static atomic_size_t calls;
static zkcoord_mutex *mutex;
static zkcoord_counter *counter;
static zkcoord_rate_limiter *limiter;
static zkcoord_error *err;

/* glibc's own allocator. The definitions below replace its public names for the library too. */
void *__libc_malloc(size_t size);
void *__libc_realloc(void *memory, size_t size);

void *malloc(size_t size) {
    calls++;
    return __libc_malloc(size);
}

void *realloc(void *memory, size_t size) {
    calls++;
    return __libc_realloc(memory, size);
}

static void check(zkcoord_status status) {
    if (status == ZKCOORD_STATUS_OK) return;
    fprintf(stderr, "%s\n", zkcoord_error_message(err));
    exit(EXIT_FAILURE);
}

static void lock(void) {
    zkcoord_guard *guard = NULL;
    check(zkcoord_mutex_acquire(mutex, FOREVER, &guard, &err));
    check(zkcoord_guard_release(guard, FOREVER, &err));
    zkcoord_guard_free(guard);
}

static void add(void) {
    int64_t value;
    check(zkcoord_counter_add(counter, 1, FOREVER, &value, &err));
}

static void grant(void) {
    zkcoord_decision *decision = NULL;
    check(zkcoord_rate_limiter_check(limiter, 1, FOREVER, &decision, &err));
    zkcoord_decision_free(decision);
}

static void count(const char *name, void (*operation)(void)) {
    size_t fewest = SIZE_MAX;
    for (int repetition = 0; repetition < REPETITIONS; repetition++) {
        calls = 0;
        operation();
        const size_t made = calls;
        if (made < fewest) fewest = made;
    }
    printf("c %s %zu\n", name, fewest);
}

int main(void) {
    zkcoord_client *client = NULL;
    zkcoord_mutex_options *options = zkcoord_mutex_options_new();
    check(zkcoord_client_connect(getenv("ZKCOORD_HOSTS"), NULL, &client, &err));
    check(zkcoord_mutex_options_set_linger(options, 60000, &err));
    check(zkcoord_mutex_new_with_options(client, "/c/lock", options, &mutex, &err));
    check(zkcoord_counter_new(client, "/c/add", &counter, &err));
    check(zkcoord_rate_limiter_new(client, "/c/grant", 1000000, 1000, &limiter, &err));

    count("lock", lock);
    count("add", add);
    count("grant", grant);

    zkcoord_rate_limiter_free(limiter);
    zkcoord_counter_free(counter);
    zkcoord_mutex_free(mutex);
    zkcoord_mutex_options_free(options);
    zkcoord_client_free(client);
}

/* At SIGTERM, a service calls zkcoord_shutdown() and then _exit(), while a worker holds a lock and checks it between steps.
 * The worker must be told to stop, the shutdown must wait for it, and the lock must be free once the process has ended. */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <zkcoord.h>

#define REQUIRE(condition) ((condition) ? (void)0 : (fprintf(stderr, "failed: %s\n", #condition), _exit(1)))
#define OK(call) REQUIRE((call) == ZKCOORD_STATUS_OK)

static char path[64];
static atomic_bool has_cleaned_up;

static zkcoord_mutex *connect_mutex(void) {
    zkcoord_options *options = zkcoord_options_new();
    zkcoord_client *client;
    zkcoord_mutex *mutex;
    OK(zkcoord_options_set_grace_period(options, 15000, NULL));
    OK(zkcoord_client_connect(getenv("ZKCOORD_HOSTS"), options, &client, NULL));
    OK(zkcoord_mutex_new(client, path, &mutex, NULL));
    zkcoord_options_free(options);
    zkcoord_client_free(client);
    return mutex;
}

static void *work(void *mutex) {
    zkcoord_guard *guard;
    OK(zkcoord_mutex_acquire(mutex, 10000, &guard, NULL));
    kill(getpid(), SIGTERM);
    while (zkcoord_guard_is_held(guard)) usleep(10000);
    usleep(200000);
    has_cleaned_up = true;
    zkcoord_guard_free(guard);
    return NULL;
}

static void serve(void) {
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, NULL);
    pthread_t worker;
    REQUIRE(pthread_create(&worker, NULL, work, connect_mutex()) == 0);
    int received;
    sigwait(&stop, &received);
    OK(zkcoord_shutdown(-1));
    REQUIRE(has_cleaned_up);
    _exit(0);
}

int main(void) {
    snprintf(path, sizeof path, "/shutdown-before-exit/%d-%lld", getpid(), (long long)time(NULL));
    const pid_t service = fork();
    if (service == 0) serve();
    int status;
    REQUIRE(waitpid(service, &status, 0) == service && status == 0);

    zkcoord_mutex *mutex = connect_mutex();
    zkcoord_queue *queue;
    OK(zkcoord_mutex_inspect(mutex, 10000, &queue, NULL));
    REQUIRE(zkcoord_queue_count(queue) == 0);
    zkcoord_queue_free(queue);
    zkcoord_mutex_free(mutex);
}

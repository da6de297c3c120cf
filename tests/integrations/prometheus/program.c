/* A program in C that Prometheus scrapes. test_prometheus.py describes its commands. */
#define _POSIX_C_SOURCE 200809L
#include <arpa/inet.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "zkcoord.h"

static zkcoord_client *client;
static zkcoord_error *error;

/* Ends the program if a call has failed. */
static void must(bool succeeded) {
    if (succeeded) return;
    fprintf(stderr, "program.c: %s\n", error ? zkcoord_error_message(error) : "a call has failed");
    exit(1);
}

/* Answers each connection to the listening socket with the metrics. */
static void *serve(void *listener) {
    for (;;) {
        char line[1024], *text = NULL;
        int connection = accept(*(int *)listener, NULL, NULL);
        FILE *request = fdopen(connection, "r");
        must(request != NULL);
        while (fgets(line, sizeof line, request) && strcmp(line, "\r\n") != 0) continue;
        must(!zkcoord_client_metrics_text(client, &text, NULL));
        dprintf(connection, "HTTP/1.0 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n\r\n%s", text);
        zkcoord_text_free(text);
        fclose(request);
    }
    return NULL;
}

/* Serves the metrics on a free port of the loopback address, and returns the port. */
static int start_server(void) {
    static int listener;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    pthread_t thread;
    signal(SIGPIPE, SIG_IGN);
    listener = socket(AF_INET, SOCK_STREAM, 0);
    must(!bind(listener, (struct sockaddr *)&address, size) && !listen(listener, 8));
    must(!getsockname(listener, (struct sockaddr *)&address, &size));
    must(!pthread_create(&thread, NULL, serve, &listener));
    return ntohs(address.sin_port);
}

static zkcoord_mutex *named_mutex(const char *path, const char *name) {
    zkcoord_mutex *mutex = NULL;
    zkcoord_mutex_options *options = zkcoord_mutex_options_new();
    must(!zkcoord_mutex_options_set_name(options, name, &error));
    must(!zkcoord_mutex_new_with_options(client, path, options, &mutex, &error));
    zkcoord_mutex_options_free(options);
    return mutex;
}

static zkcoord_counter *named_counter(const char *path, const char *name) {
    zkcoord_counter *counter = NULL;
    zkcoord_counter_options *options = zkcoord_counter_options_new();
    must(!zkcoord_counter_options_set_name(options, name, &error));
    must(!zkcoord_counter_new_with_options(client, path, options, &counter, &error));
    zkcoord_counter_options_free(options);
    return counter;
}

static void add_under(const zkcoord_mutex *mutex, const zkcoord_counter *counter) {
    zkcoord_guard *guard = NULL;
    int64_t value = 0;
    must(!zkcoord_mutex_acquire(mutex, -1, &guard, &error));
    must(!zkcoord_counter_add(counter, 1, -1, &value, &error));
    must(!zkcoord_guard_release(guard, -1, &error));
    zkcoord_guard_free(guard);
}

int main(int argc, char **argv) {
    const struct timespec pause = {.tv_nsec = 50 * 1000 * 1000};
    zkcoord_options *options = zkcoord_options_new();
    must(argc == 2 && !zkcoord_options_set_session_timeout(options, 20000, &error));
    must(!zkcoord_client_connect(argv[1], options, &client, &error));
    zkcoord_mutex *work = named_mutex("/work", "work"), *taken = named_mutex("/taken", "taken");
    zkcoord_mutex *held = named_mutex("/held/c", "held");
    zkcoord_counter *runs = named_counter("/runs", "runs");
    zkcoord_guard *guard = NULL;
    char line[64];
    int times = 0;

    setvbuf(stdout, NULL, _IOLBF, 0);
    printf("%d\n", start_server());
    while (fgets(line, sizeof line, stdin)) {
        if (sscanf(line, "work %d", &times) == 1) {
            while (times-- > 0) add_under(work, runs);
        } else if (strcmp(line, "try\n") == 0) {
            zkcoord_acquire_options *trying = zkcoord_acquire_options_new();
            must(!zkcoord_acquire_options_set_only_if_free(trying, true, &error));
            must(zkcoord_mutex_acquire_with_options(taken, 0, trying, &guard, NULL) == ZKCOORD_STATUS_TIMEOUT);
            zkcoord_acquire_options_free(trying);
        } else if (strcmp(line, "hold\n") == 0) {
            must(!zkcoord_mutex_acquire(held, -1, &guard, &error));
        } else if (strcmp(line, "lose\n") == 0) {
            while (zkcoord_guard_is_held(guard)) nanosleep(&pause, NULL);
        }
        puts("done");
    }
    return 0;
}

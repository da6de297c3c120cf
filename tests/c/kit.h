/* Drives the test kit, for the programs that need a server or a proxy of their own. */
#ifndef ZKCOORD_TEST_KIT_H
#define ZKCOORD_TEST_KIT_H

#include "support.h"

enum { TEXT = 256 };

static FILE *calls, *answers;
static char answer[1024];

static inline pid_t start_kit(void) {
    int in[2], out[2];
    const char *program = getenv("ZKCOORD_TESTKIT");
    if (program == NULL || pipe(in) != 0 || pipe(out) != 0) exit(2);
    pid_t kit = fork();
    if (kit == 0) {
        dup2(in[0], STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        close(in[1]);
        execl(program, program, (char *)NULL);
        _exit(2);
    }
    close(in[0]);
    close(out[1]);
    calls = fdopen(in[1], "w");
    answers = fdopen(out[0], "r");
    return kit;
}

/* Sends the call that has been written, and exits unless it succeeds. */
static inline void read_answer(const char *name) {
    fflush(calls);
    if (fgets(answer, sizeof answer, answers) && strstr(answer, "\"ok\":")) return;
    fprintf(stderr, "%s: %s\n", name, answer);
    exit(2);
}

/* Makes a call of the kit with one text as its argument, and with `more` members of JSON. */
static inline void call(const char *name, const char *argument, const char *value, const char *more) {
    fprintf(calls, "{\"call\":\"%s\",\"%s\":\"%s\"%s}\n", name, argument, value, more);
    read_answer(name);
}

/* Copies a text of the latest answer. */
static inline void read_member(const char *name, char text[TEXT]) {
    char start[64];
    int length = snprintf(start, sizeof start, "\"%s\":\"", name);
    const char *found = strstr(answer, start);
    if (found == NULL || sscanf(found + length, "%255[^\"]", text) != 1) exit(2);
}

/* Starts a server, stores its name, and sets `hosts` to it. */
static inline void start_own_server(char name[TEXT]) {
    fputs("{\"call\":\"zookeeper.start\"}\n", calls);
    read_answer("zookeeper.start");
    read_member("zookeeper", name);
    read_member("hosts", hosts);
}

static inline void stop_kit(pid_t kit) {
    fclose(calls);
    waitpid(kit, NULL, 0);
    fclose(answers);
}

#endif

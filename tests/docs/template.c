/* The program around a C block of the documents, with the names that blocks use without showing them. */
#define _POSIX_C_SOURCE 200809L
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <zkcoord.h>

zkcoord_client *client;
zkcoord_mutex *mutex;
zkcoord_election *election;
zkcoord_guard *guard;
zkcoord_error *err;

void write_report(uint64_t token) { printf("report %" PRIu64 "\n", token); }

bool lead(const zkcoord_guard *leading) {
    write_report(zkcoord_guard_token(leading));
    zkcoord_election_leave(election);
    return true;
}

// DEFINITIONS

int main(void) {
    if (zkcoord_client_connect(getenv("ZKCOORD_HOSTS"), NULL, &client, &err)) goto done;
    if (zkcoord_mutex_new(client, "/locks/report", &mutex, &err)) goto done;
    if (zkcoord_election_new(client, "/leader", &election, &err)) goto done;
    // STATEMENTS
done:
    if (err) fprintf(stderr, "%s\n", zkcoord_error_message(err));
    return err != NULL;
}

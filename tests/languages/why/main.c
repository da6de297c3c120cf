/* A member of a ring in C. ../why.test.mjs describes it. */
#include <stdio.h>

#include "zkcoord.h"

int main(int argc, char **argv) {
    zkcoord_client *client = NULL;
    zkcoord_mutex *first = NULL, *second = NULL;
    zkcoord_guard *held = NULL, *next = NULL;
    if (argc != 4 || zkcoord_client_connect(argv[1], NULL, &client, NULL) != ZKCOORD_STATUS_OK) return 1;
    if (zkcoord_mutex_new(client, argv[2], &first, NULL) != ZKCOORD_STATUS_OK) return 1;
    if (zkcoord_mutex_new(client, argv[3], &second, NULL) != ZKCOORD_STATUS_OK) return 1;
    zkcoord_set_call_site(__FILE__, __LINE__, __func__); /* here */
    if (zkcoord_mutex_acquire(first, -1, &held, NULL) != ZKCOORD_STATUS_OK) return 1;
    puts("held");
    fflush(stdout);
    getchar();
    return zkcoord_mutex_acquire(second, -1, &next, NULL) != ZKCOORD_STATUS_OK;
}

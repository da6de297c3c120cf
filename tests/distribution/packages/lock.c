/* Takes a lock through an installed libzkcoord, over TLS if ZKCOORD_TLS_HOSTS is set. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <zkcoord.h>

int main(void) {
    const char *secure = getenv("ZKCOORD_TLS_HOSTS");
    zkcoord_options *options = zkcoord_options_new();
    zkcoord_client *client = NULL;
    zkcoord_mutex *mutex = NULL;
    zkcoord_guard *guard = NULL;
    zkcoord_error *err = NULL;

    if (secure && (zkcoord_options_set_tls_ca(options, getenv("ZKCOORD_TLS_CA"), &err) ||
                   zkcoord_options_set_tls_cert(options, getenv("ZKCOORD_TLS_CERT"), &err) ||
                   zkcoord_options_set_tls_key(options, getenv("ZKCOORD_TLS_KEY"), &err)))
        goto done;
    if (zkcoord_client_connect(secure ? secure : getenv("ZKCOORD_HOSTS"), options, &client, &err)) goto done;
    if (zkcoord_mutex_new(client, "/packages/lock", &mutex, &err)) goto done;
    if (zkcoord_mutex_acquire(mutex, 60000, &guard, &err)) goto done;
    printf("C: token %" PRIu64 "%s\n", zkcoord_guard_token(guard), secure ? ", over TLS" : "");
    zkcoord_guard_release(guard, 60000, &err);

done:
    if (err) fprintf(stderr, "%s\n", zkcoord_error_message(err));
    int failed = err != NULL;
    zkcoord_error_free(err);
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(mutex);
    zkcoord_client_free(client);
    zkcoord_options_free(options);
    return failed;
}

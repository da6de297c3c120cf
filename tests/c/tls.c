/* Encrypted connections to a server that requires client certificates. */
#include "async.h"

static char secure[512], misnamed[512];

/* Returns options with which the server accepts a client. */
static zkcoord_options *accepted_options(void) {
    zkcoord_options *options = zkcoord_options_new();
    OK(zkcoord_options_set_connect_timeout(options, 30000, &err));
    OK(zkcoord_options_set_tls_ca(options, getenv("ZKCOORD_TLS_CA"), &err));
    OK(zkcoord_options_set_tls_cert(options, getenv("ZKCOORD_TLS_CERT"), &err));
    OK(zkcoord_options_set_tls_key(options, getenv("ZKCOORD_TLS_KEY"), &err));
    return options;
}

/* An attempt to connect that must fail for a reason. */
typedef struct {
    const char *where;
    zkcoord_options *options;
    const char *reason;
    record seen;
} refusal;

/* Makes the attempts at the same time, because each lasts until its timeout. Takes ownership of their options. */
static void check_refusals(refusal *attempts, size_t count) {
    for (refusal *one = attempts; one < attempts + count; one++) {
        OK(zkcoord_options_set_connect_timeout(one->options, 5000, &err));
        OK(zkcoord_client_connect_async(one->where, one->options, CALLBACK(on_client, one->seen)));
        zkcoord_options_free(one->options);
    }
    for (refusal *one = attempts; one < attempts + count; one++) {
        COMPLETED(CONNECTION_LOST, one->seen);
        if (!strstr(one->seen.message, one->reason)) fail_check(__FILE__, __LINE__, one->seen.message);
    }
}

static void a_client_with_a_certificate_locks_and_counts(void) {
    zkcoord_options *options = accepted_options();
    zkcoord_client *client = NULL;
    int64_t value = 0;
    OK(zkcoord_client_connect(secure, options, &client, &err));
    zkcoord_options_free(options);
    zkcoord_mutex *mutex = new_mutex(client, "/lock");
    zkcoord_counter *counter = new_counter(client, "/counter");
    zkcoord_guard *guard = acquire(mutex);
    OK(zkcoord_counter_add(counter, 3, TIMEOUT_MS, &value, &err));
    CHECK(value == 3 && zkcoord_guard_is_held(guard));
    zkcoord_guard_free(guard);
    zkcoord_counter_free(counter);
    zkcoord_mutex_free(mutex);
    zkcoord_client_free(client);
}

static void an_untrusted_connection_is_refused_with_a_reason(void) {
    zkcoord_options *stranger = accepted_options(), *anonymous = zkcoord_options_new(), *system = zkcoord_options_new();
    OK(zkcoord_options_set_tls_ca(stranger, getenv("ZKCOORD_TLS_STRANGER"), &err));
    OK(zkcoord_options_set_tls_ca(anonymous, getenv("ZKCOORD_TLS_CA"), &err));
    OK(zkcoord_options_set_tls(system, true, &err));
    refusal attempts[] = {
        {secure, stranger, "UnknownIssuer", {0}},
        {misnamed, accepted_options(), "not valid for name", {0}},
        {secure, anonymous, "it refused with", {0}},
        {secure, system, "UnknownIssuer", {0}},
        {secure, zkcoord_options_new(), "check whether its port expects TLS", {0}},
        {hosts, accepted_options(), "check whether its port expects TLS", {0}},
    };
    check_refusals(attempts, sizeof attempts / sizeof *attempts);
}

static void host_names_need_not_be_verified(void) {
    zkcoord_options *options = accepted_options();
    zkcoord_client *client = NULL;
    OK(zkcoord_options_set_tls_verify_hostname(options, false, &err));
    OK(zkcoord_client_connect(misnamed, options, &client, &err));
    zkcoord_client_free(client);
    OK(zkcoord_options_set_tls_verify_hostname(options, true, &err));
    check_refusals(&(refusal){misnamed, options, "not valid for name", {0}}, 1);
}

static void a_password_goes_through_tls(void) {
    static const uint8_t login[] = {'a', ':', 'b'};
    zkcoord_options *options = accepted_options();
    OK(zkcoord_options_add_auth(options, "digest", login, sizeof login, &err));
    OK(zkcoord_options_set_acl(options, "creator", &err));
    zkcoord_client *owner = NULL, *same = NULL, *stranger = new_client();
    OK(zkcoord_client_connect(secure, options, &owner, &err));
    OK(zkcoord_options_set_tls(options, false, &err)); /* the same password, without encryption */
    OK(zkcoord_client_connect(hosts, options, &same, &err));
    zkcoord_options_free(options);
    zkcoord_counter *own = new_counter(owner, "/private"), *too = new_counter(same, "/private");
    zkcoord_counter *foreign = new_counter(stranger, "/private");
    int64_t value = 0;
    OK(zkcoord_counter_increment(own, TIMEOUT_MS, &value, &err));
    OK(zkcoord_counter_increment(too, TIMEOUT_MS, &value, &err));
    CHECK(value == 2);
    EXPECT(NOT_AUTHORIZED, zkcoord_counter_increment(foreign, TIMEOUT_MS, &value, &err));
    zkcoord_counter_free(own);
    zkcoord_counter_free(too);
    zkcoord_counter_free(foreign);
    zkcoord_client_free(owner);
    zkcoord_client_free(same);
    zkcoord_client_free(stranger);
}

static void bad_files_are_named(void) {
    static const char *const bad[] = {"/nowhere/ca.pem", "/", "/dev/null", __FILE__};
    zkcoord_client *client = NULL;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        zkcoord_options *options = accepted_options();
        OK(zkcoord_options_set_tls_key(options, bad[i], &err));
        EXPECT(INVALID_ARGUMENT, zkcoord_client_connect(secure, options, &client, &err));
        CHECK(message_has("tls.key") && message_has(bad[i]));
        OK(zkcoord_options_set_tls_ca(options, bad[i], &err));
        EXPECT(INVALID_ARGUMENT, zkcoord_client_connect(secure, options, &client, &err));
        CHECK(message_has("tls.") && message_has(bad[i]));
        zkcoord_options_free(options);
    }
    zkcoord_options *options = accepted_options();
    OK(zkcoord_options_set_tls_key(options, getenv("ZKCOORD_TLS_STRANGER_KEY"), &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_client_connect(secure, options, &client, &err));
    CHECK(message_has(getenv("ZKCOORD_TLS_STRANGER_KEY")));
    EXPECT(INVALID_ARGUMENT, zkcoord_options_set_tls_ca(options, "\xff", &err));
    zkcoord_options_free(options);
    options = zkcoord_options_new();
    OK(zkcoord_options_set_tls_cert(options, getenv("ZKCOORD_TLS_CERT"), &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_client_connect(secure, options, &client, &err));
    CHECK(message_has("tls.key") && message_has(getenv("ZKCOORD_TLS_CERT")) && client == NULL);
    zkcoord_options_free(options);
}

static void an_encrypted_key_needs_its_password(void) {
    char key[1024], command[2200];
    snprintf(key, sizeof key, "%.900s.c", getenv("ZKCOORD_TLS_KEY"));
    snprintf(command, sizeof command, "openssl pkcs8 -topk8 -in \"$ZKCOORD_TLS_KEY\" -passout pass:secret -out '%s'",
             key);
    CHECK(system(command) == 0);
    zkcoord_options *options = accepted_options();
    zkcoord_client *client = NULL;
    OK(zkcoord_options_set_tls_key(options, key, &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_client_connect(secure, options, &client, &err));
    OK(zkcoord_options_set_tls_key_password(options, "secret", &err));
    OK(zkcoord_client_connect(secure, options, &client, &err));
    zkcoord_client_free(client);
    zkcoord_options_free(options);
}

static void without_waiting_only_the_files_are_checked(void) {
    zkcoord_options *options = accepted_options();
    zkcoord_client *client = NULL;
    OK(zkcoord_options_set_wait(options, false, &err));
    OK(zkcoord_client_connect(getenv("ZKCOORD_TESTKIT_REFUSING"), options, &client, &err));
    zkcoord_client_free(client);
    OK(zkcoord_options_set_tls_ca(options, "/nowhere/ca.pem", &err));
    EXPECT(INVALID_ARGUMENT, zkcoord_client_connect(getenv("ZKCOORD_TESTKIT_REFUSING"), options, &client, &err));
    zkcoord_options_free(options);
}

int main(void) {
    set_up("tls");
    const char *servers = getenv("ZKCOORD_TLS_HOSTS");
    if (servers == NULL) return 2;
    setenv("SSL_CERT_FILE", getenv("ZKCOORD_TLS_STRANGER"), 1); /* the only authority that the system trusts */
    snprintf(secure, sizeof secure, "%.400s%s", servers, chroot_path);
    snprintf(misnamed, sizeof misnamed, "127.0.0.1%.390s%s", strchr(servers, ':'), chroot_path);

    RUN(a_client_with_a_certificate_locks_and_counts);
    RUN(an_untrusted_connection_is_refused_with_a_reason);
    RUN(host_names_need_not_be_verified);
    RUN(a_password_goes_through_tls);
    RUN(bad_files_are_named);
    RUN(an_encrypted_key_needs_its_password);
    RUN(without_waiting_only_the_files_are_checked);
    return finish();
}

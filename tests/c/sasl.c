/* Logins by DIGEST-MD5 and Kerberos, at servers that demand them. This program starts its servers with a test kit of its own. */
#include "kit.h"
#include "support.h"
#include "valgrind_locks.h"

/* A server behind a proxy. */
typedef struct {
    char name[TEXT], folder[TEXT], proxy[TEXT], address[TEXT];
} server;

static server digest_server, kerberos_server;

static void start_server(const char *mechanism, server *started) {
    char upstream[TEXT];
    call("zookeeper.start", "sasl", mechanism, "");
    read_member("zookeeper", started->name);
    read_member("sasl", started->folder);
    read_member("hosts", upstream);
    call("proxy.start", "upstream", upstream, "");
    read_member("proxy", started->proxy);
    read_member("address", started->address);
}

static void set_file(const char *variable, const char *name) {
    char path[2 * TEXT];
    snprintf(path, sizeof path, "%s/%s", kerberos_server.folder, name);
    setenv(variable, path, 1);
}

static zkcoord_options *creator_options(void) {
    zkcoord_options *options = zkcoord_options_new();
    OK(zkcoord_options_set_connect_timeout(options, TIMEOUT_MS, &err));
    OK(zkcoord_options_set_acl(options, "creator", &err));
    return options;
}

static zkcoord_options *digest(const char *user, const char *password) {
    zkcoord_options *options = creator_options();
    OK(zkcoord_options_set_sasl_digest(options, user, password, &err));
    return options;
}

static zkcoord_options *kerberos(const char *cache, const char *service) {
    zkcoord_options *options = creator_options();
    set_file("KRB5CCNAME", cache);
    OK(zkcoord_options_set_sasl_kerberos(options, service, "localhost", &err));
    return options;
}

/* Takes ownership of the options. */
static zkcoord_status try_connect(const server *to, zkcoord_options *options, zkcoord_client **client) {
    zkcoord_status status = zkcoord_client_connect(to->address, options, client, &err);
    zkcoord_options_free(options);
    return status;
}

static zkcoord_status add(zkcoord_client *client) {
    zkcoord_counter *counter = new_counter(client, "/counter");
    int64_t value = 0;
    zkcoord_status status = zkcoord_counter_add(counter, 1, TIMEOUT_MS, &value, &err);
    zkcoord_counter_free(counter);
    return status;
}

/* Holds a lock during `meanwhile`, and then through a cut connection. Takes ownership of the options. */
static void hold(const server *at, zkcoord_options *options, void (*meanwhile)(void)) {
    zkcoord_client *client = NULL;
    OK(try_connect(at, options, &client));
    zkcoord_mutex *mutex = new_mutex(client, "/lock");
    zkcoord_guard *guard = acquire(mutex);
    if (meanwhile) meanwhile();
    call("proxy.cut", "proxy", at->proxy, "");
    OK(add(client));
    CHECK(zkcoord_guard_is_held(guard));
    OK(zkcoord_guard_release(guard, TIMEOUT_MS, &err));
    zkcoord_guard_free(guard);
    zkcoord_mutex_free(mutex);
    OK(zkcoord_client_close(client, TIMEOUT_MS, &err));
    zkcoord_client_free(client);
}

static void expect_no_access(const server *at, zkcoord_options *options) {
    zkcoord_client *client = NULL;
    OK(try_connect(at, options, &client));
    EXPECT(NOT_AUTHORIZED, add(client));
    OK(zkcoord_client_close(client, TIMEOUT_MS, &err));
    zkcoord_client_free(client);
}

static void a_lock_is_held_through_a_cut_and_only_the_creator_has_access(void) {
    hold(&digest_server, digest("alice", "alice-secret"), NULL);
    expect_no_access(&digest_server, digest("bob", "b\xc3\xb6"
                                                   "b-secret"));
    hold(&kerberos_server, kerberos("alice.cache", NULL), NULL);
    expect_no_access(&kerberos_server, kerberos("bob.cache", NULL));
}

static void a_wrong_password_or_key_is_refused(void) {
    zkcoord_client *client = NULL;
    EXPECT(NOT_AUTHORIZED, try_connect(&digest_server, digest("alice", "wrong-secret"), &client));
    CHECK(message_has("the password") && !message_has("secret"));
    set_file("KRB5_CLIENT_KTNAME", "wrong.keytab");
    EXPECT(NOT_AUTHORIZED, try_connect(&kerberos_server, kerberos("empty.cache", NULL), &client));
    CHECK(message_has("no ticket for zookeeper/localhost"));
    unsetenv("KRB5_CLIENT_KTNAME");

    zkcoord_options *options = zkcoord_options_new();
    EXPECT(INVALID_ARGUMENT, zkcoord_options_set_sasl_digest(options, "alice", "secret\xff", &err));
    CHECK(!message_has("secret"));
    zkcoord_options_free(options);
}

/* Another client waits for a ticket meanwhile. The long form takes longer than a session. */
static void pause_the_kdc(void) {
    zkcoord_client *client = NULL;
    zkcoord_options *options = creator_options();
    OK(zkcoord_options_set_sasl_kerberos(options, "other", "localhost", &err));
    OK(zkcoord_options_set_connect_timeout(options, is_full() ? 12000 : 1000, &err));
    call("zookeeper.pause_kdc", "zookeeper", kerberos_server.name, ",\"on\":true");
    EXPECT(CONNECTION_LOST, try_connect(&kerberos_server, options, &client));
    CHECK(message_has("KDC"));
}

static void a_paused_kdc_costs_no_lock(void) { hold(&kerberos_server, kerberos("alice.cache", NULL), pause_the_kdc); }

int main(void) {
    pid_t kit = start_kit();
    start_server("digest", &digest_server);
    start_server("kerberos", &kerberos_server);
    set_file("KRB5_CONFIG", "krb5.conf");
    RUN(a_lock_is_held_through_a_cut_and_only_the_creator_has_access);
    RUN(a_wrong_password_or_key_is_refused);
    RUN(a_paused_kdc_costs_no_lock);
    stop_kit(kit);
    return finish();
}

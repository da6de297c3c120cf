#ifndef ZKCOORD_H
#define ZKCOORD_H

/**
 * @file zkcoord.h
 * zkcoord: distributed locks and counters over an existing ZooKeeper ensemble.
 *
 * GENERATED from ffi/preamble.h and ffi/src by `UPDATE_HEADER=1 cargo test -p zkcoord-ffi --test header`.
 *
 * Objects    Every type is opaque. A function that "returns a new x" gives the caller an object, which the caller must
 *            pass to zkcoord_x_free(). That function "takes ownership" of the object, accepts NULL and never blocks.
 *            Objects may be freed in any order: an object that was created from a client keeps the client's session
 *            open. "Borrows for the call" means that zkcoord does not use the argument after the call. This holds for
 *            every pointer argument whose comment says nothing else.
 * Results    A function that can fail returns a zkcoord_status, which is 0 (ZKCOORD_STATUS_OK) on success. It stores
 *            its result in `*out`, which is NULL, 0 or false after a failure. The last argument, `err`, may be NULL.
 *            Otherwise `*err` is set to NULL on success, and to a new error on failure; free it with
 *            zkcoord_error_free(). NULL where it is not allowed does not crash, but fails with
 *            ZKCOORD_STATUS_INVALID_ARGUMENT. Every function that returns a status can also fail with
 *            ZKCOORD_STATUS_FORKED and ZKCOORD_STATUS_INTERNAL, and every function that talks to a server with
 *            ZKCOORD_STATUS_TIMEOUT, ZKCOORD_STATUS_CONNECTION_LOST, ZKCOORD_STATUS_CLOSED and
 *            ZKCOORD_STATUS_WOULD_DEADLOCK. The comments below do not repeat these.
 * Blocking   A function blocks only if it has an asynchronous form, zkcoord_x_async(), or if it is zkcoord_op_wait(),
 *            zkcoord_subscription_wait() or zkcoord_shutdown().
 * Text       UTF-8 that ends with NUL. A text that is returned belongs to the object that it was obtained from. Bytes
 *            are passed as a pointer and a length; the pointer may be NULL if the length is 0.
 * Time       In milliseconds. A negative timeout never expires. With 0 there is one attempt, which waits for a
 *            connection for a quarter of the session timeout at most.
 *            The timeout covers the whole call, including the time in which no server can be reached.
 * Threads    Every function may be called from any thread at any time, with two exceptions: an object must not be freed
 *            while another call uses it, and options must be used by one thread at a time. Any thread may use and
 *            release a guard. Only for a zkcoord_reentrant_mutex and a zkcoord_rw_lock does it matter which thread
 *            acquires the lock, or which owner, if zkcoord_mutex_options_set_owner() names one. If tasks share threads,
 *            see zkcoord_set_thread_owner().
 *            A thread needs 128 KiB of stack. pthread_cancel() takes effect after a call, not in it.
 * Callbacks  Run on a thread of zkcoord, one after another. Only those for the loss of a lock run at once, on other
 *            threads, also while other callbacks run. They are never called inside the function that registers them, but
 *            may be called before it has returned. In a callback, blocking functions fail with
 *            ZKCOORD_STATUS_WOULD_DEADLOCK; asynchronous functions are allowed. A callback should be short, and must
 *            not let a C++ exception escape. `destroy(user_data)` runs on the same thread, exactly once, after the last
 *            use of `user_data`, even if the callback is never called or its registration fails. `destroy` may be NULL.
 *            Before you free what a callback uses, end it with zkcoord_subscription_wait(), or wait for its operation
 *            with zkcoord_op_wait(). `*subscription` is set before the first call; free it with
 *            zkcoord_subscription_free(). With NULL as `subscription`, a callback can still run after its object is
 *            freed, so it must own what it uses until `destroy`.
 * Signals    The threads of zkcoord block all signals but faults and SIGPROF. A callback runs with the program's mask,
 *            which child processes inherit, so block the signals that you wait for before you first connect.
 * Async      zkcoord_x_async() starts the same operation as zkcoord_x() and does not block. If it returns
 *            ZKCOORD_STATUS_OK, `done` is called exactly once, with the status and the result that zkcoord_x() would
 *            have returned. `done` owns a new object that it receives, and must free it. The `error` that `done`
 *            receives is NULL, or valid until `done` returns. If the function returns another status, for example
 *            because an argument is invalid, `done` is not called. The timeout is that of the operation, and starts
 *            with the call. `op` may be NULL. Otherwise `*op` is set, before `done` can be called, to a new op that can
 *            cancel the operation or wait for it; free it with zkcoord_op_free(), which does not end the operation. The
 *            objects that the operation was started with may be freed while it is in progress. An operation
 *            that acquires a lock is an owner of its own; see zkcoord_set_thread_owner().
 * fork()     Objects cannot be used in a child of fork(). There, every call with an object of the parent fails with
 *            ZKCOORD_STATUS_FORKED, and freeing the object does not affect the parent's session and locks. The child
 *            may create new objects. Callbacks that were registered before fork() belong to the parent: the child
 *            neither calls nor destroys them.
 *
 * @code
 * // Holds a lock while it writes. Returns 0 on success.
 * int report(const char *hosts) { // like "zk1:2181,zk2:2181/app"
 *     zkcoord_client *client = NULL;
 *     zkcoord_mutex *mutex = NULL;
 *     zkcoord_guard *guard = NULL;
 *     zkcoord_error *err = NULL;
 *
 *     if (zkcoord_client_connect(hosts, NULL, &client, &err)) goto done;
 *     if (zkcoord_mutex_new(client, "/locks/report", &mutex, &err)) goto done;
 *     if (zkcoord_mutex_acquire(mutex, 5000, &guard, &err)) goto done; // ZKCOORD_STATUS_TIMEOUT after 5 s
 *     write_report(zkcoord_guard_token(guard)); // larger than the tokens of all earlier holders
 *     zkcoord_guard_release(guard, 5000, &err); // or only free the guard, which releases in the background
 * done:
 *     if (err) fprintf(stderr, "%s\n", zkcoord_error_message(err));
 *     const int status = (int)zkcoord_error_status(err);
 *     zkcoord_error_free(err);
 *     zkcoord_guard_free(guard);
 *     zkcoord_mutex_free(mutex);
 *     zkcoord_client_free(client);
 *     return status;
 * }
 * @endcode
 */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/** The version of this header. zkcoord_version() returns that of the library. */
#define ZKCOORD_VERSION "0.4.0"
#define ZKCOORD_VERSION_MAJOR 0
#define ZKCOORD_VERSION_MINOR 4
#define ZKCOORD_VERSION_PATCH 0

/** Marks every function of the library. Define ZKCOORD_STATIC to link the static library on Windows. */
#if defined(_WIN32) && !defined(ZKCOORD_STATIC)
#define ZKCOORD_API __declspec(dllimport)
#else
#define ZKCOORD_API
#endif

/** Marks the functions whose status must not be ignored, because the program would go on without its lock or permit. */
#if defined(__GNUC__)
#define ZKCOORD_MUST_USE __attribute__((warn_unused_result))
#else
#define ZKCOORD_MUST_USE
#endif

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/* The status that functions return --------------------------------------------------------------------------------- */

/**
 * The status that a function returns: 0 on success, otherwise the kind of failure, for programs to act on. The numbers
 * never change.
 */
typedef enum {
    /**
     * Success.
     */
    ZKCOORD_STATUS_OK = 0,
    /**
     * The timeout expired. No lock is held, no node is left behind, and nothing was written.
     */
    ZKCOORD_STATUS_TIMEOUT = 1,
    /**
     * The caller cancelled the operation.
     */
    ZKCOORD_STATUS_CANCELLED = 2,
    /**
     * No server could be reached. The operation was not applied.
     */
    ZKCOORD_STATUS_CONNECTION_LOST = 3,
    /**
     * A write was sent, but its outcome is unknown: the timeout expired meanwhile, somebody deleted the client's record of
     * it, or the session of a guarded write ended. It may or may not have been applied.
     */
    ZKCOORD_STATUS_INDETERMINATE = 4,
    /**
     * The session that the operation belonged to has expired.
     */
    ZKCOORD_STATUS_SESSION_EXPIRED = 5,
    /**
     * The guard no longer holds its lock.
     */
    ZKCOORD_STATUS_LOCK_LOST = 6,
    /**
     * The server refused the operation because of an ACL, or refused the authentication.
     */
    ZKCOORD_STATUS_NOT_AUTHORIZED = 7,
    /**
     * An argument is invalid. The message names the argument and its value.
     */
    ZKCOORD_STATUS_INVALID_ARGUMENT = 8,
    /**
     * A node, such as that of a counter, does not have the expected format. Nothing was written.
     */
    ZKCOORD_STATUS_BAD_DATA = 9,
    /**
     * The result would exceed the range of the format or the bounds of the counter. Nothing was written.
     */
    ZKCOORD_STATUS_OVERFLOW = 10,
    /**
     * The 32-bit sequence numbers below the lock's path are used up or ambiguous.
     */
    ZKCOORD_STATUS_SEQUENCE_EXHAUSTED = 11,
    /**
     * The server refused the operation because of a quota.
     */
    ZKCOORD_STATUS_QUOTA = 12,
    /**
     * A blocking function was called in a callback, or the owner would wait for a lock that it holds itself.
     */
    ZKCOORD_STATUS_WOULD_DEADLOCK = 13,
    /**
     * The client was closed.
     */
    ZKCOORD_STATUS_CLOSED = 14,
    /**
     * The object belongs to the parent of this fork() child. Connect again in the child.
     */
    ZKCOORD_STATUS_FORKED = 15,
    /**
     * The server or this build of the library does not support the operation.
     */
    ZKCOORD_STATUS_UNSUPPORTED = 16,
    /**
     * A bug in zkcoord. The message gives the details.
     */
    ZKCOORD_STATUS_INTERNAL = 17,
    /**
     * A job that does not recur is not done, and it is not the caller's turn. The message says why.
     */
    ZKCOORD_STATUS_NOT_DONE = 18,
} zkcoord_status;

/**
 * Returns the version of the loaded library, like "1.2.3". ZKCOORD_VERSION is the version of the header. The text is
 * static.
 */
ZKCOORD_API const char *zkcoord_version(void);

/**
 * Returns the name of a status without its prefix, like "TIMEOUT", for logs; "UNKNOWN" for any other number. The text
 * is static.
 */
ZKCOORD_API const char *zkcoord_status_name(int32_t status);

/* The error object, which holds the details of a failure ----------------------------------------------------------- */

/**
 * The details of a failure. Functions that can fail return it through their last argument; free it with
 * zkcoord_error_free().
 */
typedef struct zkcoord_error zkcoord_error;

/**
 * Returns the status that the failed call returned; ZKCOORD_STATUS_OK for NULL.
 */
ZKCOORD_API zkcoord_status zkcoord_error_status(const zkcoord_error *error);

/**
 * Returns a message for people that says what happened; "" for NULL. Valid until the error is freed.
 */
ZKCOORD_API const char *zkcoord_error_message(const zkcoord_error *error);

/**
 * Returns the name of the argument that was refused with ZKCOORD_STATUS_INVALID_ARGUMENT, for example "permits"; NULL if the
 * mistake is not in a single argument, and for other errors. Valid until the error is freed.
 */
ZKCOORD_API const char *zkcoord_error_argument(const zkcoord_error *error);

/**
 * Returns the value of the argument of zkcoord_error_argument() as a text, for example "0" or "50 ms"; NULL if there is none.
 * Valid until the error is freed.
 */
ZKCOORD_API
const char *zkcoord_error_argument_value(const zkcoord_error *error);

/**
 * Returns true if the argument of zkcoord_error_argument() is a number or a duration out of its range.
 */
ZKCOORD_API bool zkcoord_error_is_out_of_range(const zkcoord_error *error);

/**
 * Returns true if the call failed because no server responded. After ZKCOORD_STATUS_TIMEOUT, that tells an outage from a lock that
 * is taken.
 */
ZKCOORD_API
bool zkcoord_error_is_unreachable(const zkcoord_error *error);

/**
 * Returns the milliseconds after which a rate limiter's permits are free if nobody else takes them. Only the
 * ZKCOORD_STATUS_TIMEOUT of a rate limiter has this time, and not during an outage. Returns -1 if there is none, and for NULL.
 */
ZKCOORD_API
int64_t zkcoord_error_retry_after_ms(const zkcoord_error *error);

/**
 * Takes ownership of the error and frees it. NULL is allowed.
 */
ZKCOORD_API void zkcoord_error_free(zkcoord_error *error);

/* Operations that are in progress ---------------------------------------------------------------------------------- */

/**
 * Destroys the user data of a callback; see "Callbacks" above. May be NULL.
 */
typedef void (*zkcoord_destroy_fn)(void *user_data);

/**
 * Called when an operation without a result has completed. See "Async" above, also for the other types like this.
 */
typedef void (*zkcoord_done_fn)(zkcoord_status status, const zkcoord_error *error, void *user_data);

/**
 * Called when an operation whose result is a number has completed. The number is 0 after a failure.
 */
typedef void (*zkcoord_int64_fn)(zkcoord_status status, int64_t value, const zkcoord_error *error, void *user_data);

/**
 * Called when an operation whose result is true or false has completed. The result is false after a failure.
 */
typedef void (*zkcoord_bool_fn)(zkcoord_status status, bool value, const zkcoord_error *error, void *user_data);

/**
 * An operation that an asynchronous function has started.
 */
typedef struct zkcoord_op zkcoord_op;

/**
 * Cancels the operation. `done` then receives ZKCOORD_STATUS_CANCELLED, unless it has been called already or is about
 * to be called with the outcome of the operation. A guard that it receives in this case must still be freed.
 *
 * A cancelled operation leaves nothing behind: a lock granted at the same moment is released. A write that was already
 * sent may or may not be applied. Does not block. May be called more than once. NULL is allowed. Has no effect in a
 * child of fork().
 */
ZKCOORD_API void zkcoord_op_cancel(const zkcoord_op *op);

/**
 * Blocks until `done` has returned and `user_data` has been destroyed. zkcoord does not use either of them after that.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if `timeout_ms` expires first; the operation continues. Fails with
 * ZKCOORD_STATUS_WOULD_DEADLOCK in a callback, including this `done`.
 */
ZKCOORD_API zkcoord_status zkcoord_op_wait(const zkcoord_op *op, int64_t timeout_ms, zkcoord_error **err);

/**
 * Takes ownership of the op and frees it. NULL is allowed. The operation continues: this does not cancel it. May be
 * called in `done`.
 */
ZKCOORD_API void zkcoord_op_free(zkcoord_op *op);

/* Callbacks that can be ended and waited for ----------------------------------------------------------------------- */

/**
 * The registration of a callback, until the subscription is freed or there is nothing more to report.
 */
typedef struct zkcoord_subscription zkcoord_subscription;

/**
 * Ends the calls, and blocks until a call in progress has returned. What `fn` uses may be freed then, except for a
 * `user_data` that has a `destroy`, which follows soon. The subscription must still be freed.
 *
 * Returns ZKCOORD_STATUS_WOULD_DEADLOCK in `fn` itself, and ZKCOORD_STATUS_TIMEOUT if the call takes longer. No further
 * call begins in either case. Other callbacks may call this function.
 */
ZKCOORD_API zkcoord_status zkcoord_subscription_wait(const zkcoord_subscription *subscription, int64_t timeout_ms);

/**
 * Takes ownership of the subscription, ends its calls and frees it. No call begins after this, and `user_data` is
 * destroyed. Does not wait for a call in progress, as zkcoord_subscription_wait() does. NULL is allowed. May be called
 * in the callback.
 */
ZKCOORD_API void zkcoord_subscription_free(zkcoord_subscription *subscription);

/* The log ---------------------------------------------------------------------------------------------------------- */

/**
 * The severity of a log line.
 */
typedef enum {
    /**
     * Turns the log off; no line has this level.
     */
    ZKCOORD_LOG_LEVEL_OFF = 0,
    /**
     * Something failed permanently.
     */
    ZKCOORD_LOG_LEVEL_ERROR = 1,
    /**
     * Something went wrong and is being handled, such as an expired session or a lost lock.
     */
    ZKCOORD_LOG_LEVEL_WARN = 2,
    /**
     * Information for operators.
     */
    ZKCOORD_LOG_LEVEL_INFO = 3,
    /**
     * Details for debugging zkcoord.
     */
    ZKCOORD_LOG_LEVEL_DEBUG = 4,
} zkcoord_log_level;

/**
 * Called with a line of the log, without a line feed. `message` is valid until the callback returns.
 */
typedef void (*zkcoord_log_fn)(zkcoord_log_level level, const char *message, void *user_data);

/**
 * Sets the callback that receives the log lines of all clients in the process, down to `level`, a zkcoord_log_level:
 * with ZKCOORD_LOG_LEVEL_WARN, warnings and errors. Replaces the previous callback; initially there is none.
 * ZKCOORD_LOG_LEVEL_OFF only removes the previous one, and `fn` may then be NULL.
 *
 * Returns a new subscription; see "Callbacks" above. Its end turns the callback off, and neither restores an earlier one
 * nor affects a later one. As `fn` runs on the callback thread, a slow `fn` delays other callbacks, but no
 * client. If more than 1000 lines are waiting for it, further lines are dropped, and the next line is preceded by one
 * that says how many.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `level` is not a zkcoord_log_level, and with
 * ZKCOORD_STATUS_UNSUPPORTED if the library is linked statically into a Rust program that has a subscriber of its own,
 * which then receives the log.
 */
ZKCOORD_API
zkcoord_status zkcoord_subscribe_log(int32_t level,
                                     zkcoord_log_fn fn,
                                     void *user_data,
                                     zkcoord_destroy_fn destroy,
                                     zkcoord_subscription **subscription,
                                     zkcoord_error **err);

/* Options for connecting ------------------------------------------------------------------------------------------- */

/**
 * Options for zkcoord_client_connect(). Must not be set by two threads at the same time, nor while they are in use.
 */
typedef struct zkcoord_options zkcoord_options;

/**
 * Returns new options with the default values; free them with zkcoord_options_free().
 */
ZKCOORD_API zkcoord_options *zkcoord_options_new(void);

/**
 * Sets how many milliseconds the servers keep the session, and with it its locks, without hearing from the client.
 * The servers may grant less or more. Default: 10000.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `timeout_ms` is negative. zkcoord_client_connect() refuses less
 * than 100 ms and more than 24 h.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_session_timeout(zkcoord_options *options,
                                                   int64_t timeout_ms,
                                                   zkcoord_error **err);

/**
 * Sets how many milliseconds zkcoord_client_connect() may take. A negative timeout never expires. Default: 10000.
 * zkcoord_client_connect() refuses 0.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_connect_timeout(zkcoord_options *options,
                                                   int64_t timeout_ms,
                                                   zkcoord_error **err);

/**
 * Sets how many milliseconds a close or the exit of the process waits for running work, and a resigned guard keeps its lock.
 * Work that needs longer keeps its lock until it is complete. It never extends a lease or a max_hold. Default: 3/8 of the session timeout.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `period_ms` is negative. zkcoord_client_connect() refuses more than 24 h.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_grace_period(zkcoord_options *options,
                                                int64_t period_ms,
                                                zkcoord_error **err);

/**
 * Sets whether zkcoord_client_connect() waits for a server. Default: true. With false, a program can start during
 * an outage: the client is suspended until a server answers, and its calls wait for that within their own
 * timeouts, or follow their on_unreachable. It tries for ever, also if the servers refuse it, and logs why.
 */
ZKCOORD_API zkcoord_status zkcoord_options_set_wait(zkcoord_options *options, bool wait, zkcoord_error **err);

/**
 * Sets how many bytes the paths of the client's ephemeral nodes may have in all. A call that needs one more node fails
 * with ZKCOORD_STATUS_QUOTA. Default: 2000000, which is enough for 25000 locks like "/locks/orders/4711". Servers do
 * not start again after a session with more than twice their jute.maxbuffer: raise that on all of them first, and
 * give at most 1.9 times its value.
 *
 * zkcoord_client_connect() refuses less than 1024 and more than 2147483647.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_max_ephemeral_bytes(zkcoord_options *options,
                                                       size_t bytes,
                                                       zkcoord_error **err);

/**
 * Sets the text that identifies the client in a queue, at most 1024 bytes. Default: "host:pid".
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `identity` is NULL or not UTF-8. zkcoord_client_connect() checks
 * the rest.
 */
ZKCOORD_API zkcoord_status zkcoord_options_set_identity(zkcoord_options *options, const char *identity, zkcoord_error **err);

/**
 * Adds credentials for authentication, like the scheme "digest" with the data "user:password" of `len` bytes,
 * which is copied. May be called several times.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `scheme` is NULL or empty, and if `data` is NULL and `len` is not
 * 0.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_add_auth(zkcoord_options *options,
                                        const char *scheme,
                                        const uint8_t *data,
                                        size_t len,
                                        zkcoord_error **err);

/**
 * Makes the client log in by SASL's DIGEST-MD5 on every connection. Both texts are copied. Replaces an earlier
 * zkcoord_options_set_sasl_...().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a text is NULL or not UTF-8. zkcoord_client_connect() refuses an
 * empty one, and a user that is not ASCII or has quotes or backslashes. It fails with
 * ZKCOORD_STATUS_NOT_AUTHORIZED if no server accepts the login.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_sasl_digest(zkcoord_options *options,
                                               const char *user,
                                               const char *password,
                                               zkcoord_error **err);

/**
 * Makes the client log in by Kerberos on every connection, with the tickets of kinit or the keytab in
 * KRB5_CLIENT_KTNAME. The principal of a server is service/host. A NULL `service` is "zookeeper", and a NULL `host`
 * is each server's name in `hosts`. Replaces an earlier zkcoord_options_set_sasl_...().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a text is not UTF-8. zkcoord_client_connect() fails with
 * ZKCOORD_STATUS_UNSUPPORTED if the library of MIT Kerberos is not installed, and with
 * ZKCOORD_STATUS_NOT_AUTHORIZED if there is no ticket or no server accepts it.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_sasl_kerberos(zkcoord_options *options,
                                                 const char *service,
                                                 const char *host,
                                                 zkcoord_error **err);

/**
 * Sets whether connections are encrypted. Default: false. Every zkcoord_options_set_tls_...() function also turns
 * encryption on, and so do hosts that all begin with "tcp+tls://". False discards the values that those functions
 * have set.
 *
 * zkcoord_client_connect() fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a file cannot be used, with
 * ZKCOORD_STATUS_CONNECTION_LOST and a message that gives the reason if TLS fails with all servers, and with
 * ZKCOORD_STATUS_UNSUPPORTED if this library was built without TLS. Clients read their files again for every new
 * connection, so renewed certificates need no restart.
 */
ZKCOORD_API zkcoord_status zkcoord_options_set_tls(zkcoord_options *options, bool enabled, zkcoord_error **err);

/**
 * Sets the PEM file with the certificates of the trusted authorities. No others are trusted then. Default: those
 * of the system, which the environment variable SSL_CERT_FILE can name.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `file` is NULL or not UTF-8. zkcoord_client_connect() reads the
 * file.
 */
ZKCOORD_API zkcoord_status zkcoord_options_set_tls_ca(zkcoord_options *options, const char *file, zkcoord_error **err);

/**
 * Sets the PEM file with the certificate that the client presents to servers. Servers ask for one unless their
 * ssl.clientAuth is "none". Requires zkcoord_options_set_tls_key().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `file` is NULL or not UTF-8. zkcoord_client_connect() reads the
 * file.
 */
ZKCOORD_API zkcoord_status zkcoord_options_set_tls_cert(zkcoord_options *options, const char *file, zkcoord_error **err);

/**
 * Sets the PEM file with the private key of the certificate. It may be the same file.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `file` is NULL or not UTF-8. zkcoord_client_connect() reads the
 * file.
 */
ZKCOORD_API zkcoord_status zkcoord_options_set_tls_key(zkcoord_options *options, const char *file, zkcoord_error **err);

/**
 * Sets the password of an encrypted private key, which is copied. It is ignored if the key is not encrypted.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `password` is NULL.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_tls_key_password(zkcoord_options *options,
                                                    const char *password,
                                                    zkcoord_error **err);

/**
 * Sets whether a server's certificate must be valid for the host named in `hosts`. Default: true. Without this
 * check, anyone with a certificate of a trusted authority can impersonate the server.
 */
ZKCOORD_API
zkcoord_status zkcoord_options_set_tls_verify_hostname(zkcoord_options *options,
                                                       bool verify,
                                                       zkcoord_error **err);

/**
 * Sets who may access the nodes that the client creates: "open" (everyone), "creator" (only clients
 * that authenticated like the creator), or "read" (the creator has all rights, everyone may read). A client with auth or
 * SASL must set this; for others the default is "open".
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other name.
 */
ZKCOORD_API zkcoord_status zkcoord_options_set_acl(zkcoord_options *options, const char *acl, zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_options_free().
 */
ZKCOORD_API zkcoord_options *zkcoord_options_clone(const zkcoord_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Clients that were connected with them are not
 * affected.
 */
ZKCOORD_API void zkcoord_options_free(zkcoord_options *options);

/* The client ------------------------------------------------------------------------------------------------------- */

/**
 * A connection to a ZooKeeper ensemble, with its own session. If the session expires, its locks are lost; the client
 * then opens a new session and can be used further.
 */
typedef struct zkcoord_client zkcoord_client;

/**
 * The state of a client's connection and session.
 */
typedef enum {
    /**
     * The client is closed, which is final.
     */
    ZKCOORD_STATE_CLOSED = 0,
    /**
     * The client is connected and has a live session.
     */
    ZKCOORD_STATE_CONNECTED = 1,
    /**
     * The connection is lost, but the session may still be alive. Locks are held until their lease ends.
     */
    ZKCOORD_STATE_SUSPENDED = 2,
    /**
     * The session is over, and all its locks are lost. The client is opening a new one.
     */
    ZKCOORD_STATE_EXPIRED = 3,
} zkcoord_state;

/**
 * Called when zkcoord_client_connect_async() has completed. The callee owns the client, which is NULL after a failure.
 */
typedef void (*zkcoord_client_fn)(zkcoord_status status, zkcoord_client *client, const zkcoord_error *error, void *user_data);

/**
 * Connects to `hosts`, like "zk1:2181,zk2:2181/app", and blocks until that is done. The chroot after the servers
 * is created if it does not exist. Borrows `options` for the call; NULL means the defaults. Returns a new client;
 * free it with zkcoord_client_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `hosts` or an option is invalid, with
 * ZKCOORD_STATUS_CONNECTION_LOST if no server answers within the connect timeout, with
 * ZKCOORD_STATUS_NOT_AUTHORIZED if the servers refuse the authentication or access to the chroot, and with
 * ZKCOORD_STATUS_UNSUPPORTED if TLS is requested and this library was built without it.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_connect(const char *hosts,
                                      const zkcoord_options *options,
                                      zkcoord_client **out,
                                      zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_client_connect().
 * `done` receives the new client.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_connect_async(const char *hosts,
                                            const zkcoord_options *options,
                                            zkcoord_client_fn done,
                                            void *user_data,
                                            zkcoord_destroy_fn destroy,
                                            zkcoord_op **op,
                                            zkcoord_error **err);

/**
 * Stores the current state of the client in `*out`.
 */
ZKCOORD_API zkcoord_status zkcoord_client_state(const zkcoord_client *client, zkcoord_state *out, zkcoord_error **err);

/**
 * Called with the new state of a client.
 */
typedef void (*zkcoord_state_fn)(zkcoord_state state, void *user_data);

/**
 * Calls `fn` with every new state, until the subscription is freed or the client is closed, which is the last state.
 * If states change faster than `fn` returns, some are skipped, but never the latest one.
 *
 * Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). A
 * subscription does not keep the client open. See "Callbacks" above for `destroy`.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_on_state(const zkcoord_client *client,
                                       zkcoord_state_fn fn,
                                       void *user_data,
                                       zkcoord_destroy_fn destroy,
                                       zkcoord_subscription **subscription,
                                       zkcoord_error **err);

/**
 * Stores the id of the current session in `*out`; 0 if there is none.
 */
ZKCOORD_API zkcoord_status zkcoord_client_session_id(const zkcoord_client *client, int64_t *out, zkcoord_error **err);

/**
 * Stores the session timeout in `*out`, in milliseconds: the one that the server granted, or the requested one
 * while there is no session.
 */
ZKCOORD_API zkcoord_status zkcoord_client_session_timeout(const zkcoord_client *client, int64_t *out, zkcoord_error **err);

/**
 * Asks the holder of a lock to release it, by writing to the holder's `node` as Curator's Revoker does; see
 * zkcoord_queue_node(). Replaces the text in the node. The holder decides whether it releases the lock. Blocks
 * until the server has answered, and stores in `*out` whether the node exists.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `node` is not the path of a contender's node, and with
 * ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_request_revoke(const zkcoord_client *client,
                                             const char *node,
                                             int64_t timeout_ms,
                                             bool *out,
                                             zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_client_request_revoke().
 * `done` receives whether the node exists.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_request_revoke_async(const zkcoord_client *client,
                                                   const char *node,
                                                   int64_t timeout_ms,
                                                   zkcoord_bool_fn done,
                                                   void *user_data,
                                                   zkcoord_destroy_fn destroy,
                                                   zkcoord_op **op,
                                                   zkcoord_error **err);

/**
 * Closes the client, and blocks until the server has confirmed it. This ends the session and so releases all its
 * locks. Operations in progress and all later calls fail with ZKCOORD_STATUS_CLOSED. May be called more than once.
 * The client must still be freed.
 *
 * First it ends the run loops, and waits for the functions that other threads have announced with zkcoord_work_start()
 * or zkcoord_turn_start(), for the grace period at most. One that needs longer keeps its lock until it ends, or until exit().
 * If the calling thread has announced one, the call returns with the locks still held, and the close continues when that
 * function or the grace period ends. A task that zkcoord_set_thread_owner() names counts as a thread of its own.
 *
 * It also waits for the guards that other live threads have acquired, for the grace period at most. One that takes longer
 * warns, and keeps its lock until its release, or until this process asks for the lock again. The caller's own guards are
 * lost at once.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if the server does not confirm it in time; the client is closed nevertheless.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_close(zkcoord_client *client,
                                    int64_t timeout_ms,
                                    zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_client_close().
 */
ZKCOORD_API
zkcoord_status zkcoord_client_close_async(zkcoord_client *client,
                                          int64_t timeout_ms,
                                          zkcoord_done_fn done,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_op **op,
                                          zkcoord_error **err);

/**
 * Takes ownership of the client and frees it. NULL is allowed. The session ends, in the background, when every object
 * that was created from the client has been freed too.
 */
ZKCOORD_API void zkcoord_client_free(zkcoord_client *client);

/**
 * Closes all clients of the process at the same time, as zkcoord_client_close() does, and blocks until the servers have
 * confirmed it. They must still be freed. New clients may be connected afterwards. On a thread that has started work or
 * a turn, it returns while that client is still open.
 *
 * A process that returns from main() or calls exit() does so by itself, after the destructors of static objects, and
 * waits for the servers for half a second at most. Call this function to wait longer, or before the process ends in
 * another way.
 *
 * Returns ZKCOORD_STATUS_TIMEOUT if a server does not confirm it in time, and ZKCOORD_STATUS_WOULD_DEADLOCK in a callback.
 */
ZKCOORD_API zkcoord_status zkcoord_shutdown(int64_t timeout_ms);

/* The objects that are stored below a path ------------------------------------------------------------------------- */

/**
 * The result of zkcoord_client_inspect_all(): locks, counters and other objects, sorted by path. It does not change. The
 * functions below return NULL or 0 if the index is out of range, and if the list is NULL. Texts are valid until the list
 * is freed.
 */
typedef struct zkcoord_objects zkcoord_objects;

/**
 * Called when zkcoord_client_inspect_all_async() has completed. The callee owns the list, which is NULL after a failure.
 */
typedef void (*zkcoord_objects_fn)(zkcoord_status status,
                                   zkcoord_objects *objects,
                                   const zkcoord_error *error,
                                   void *user_data);

/**
 * Lists the locks, counters and other objects at `path` and below it, whichever library made them: everything if
 * `recursive`, otherwise only the children of `path` and the directories among them. `path` may be "/". Blocks until
 * the server has answered, once for each level of nodes. Locks that nobody holds are not listed, because the servers
 * delete them. Returns a new list; free it with zkcoord_objects_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_client_inspect_all(const zkcoord_client *client,
                                          const char *path,
                                          bool recursive,
                                          int64_t timeout_ms,
                                          zkcoord_objects **out,
                                          zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_client_inspect_all().
 * `done` receives the new list.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_inspect_all_async(const zkcoord_client *client,
                                                const char *path,
                                                bool recursive,
                                                int64_t timeout_ms,
                                                zkcoord_objects_fn done,
                                                void *user_data,
                                                zkcoord_destroy_fn destroy,
                                                zkcoord_op **op,
                                                zkcoord_error **err);

/**
 * Returns the number of objects. Their indexes begin with 0.
 */
ZKCOORD_API size_t zkcoord_objects_count(const zkcoord_objects *objects);

/**
 * Returns the path to make the object with, below the client's chroot.
 */
ZKCOORD_API const char *zkcoord_objects_path(const zkcoord_objects *objects, size_t index);

/**
 * Returns the kind of the object: "mutex", "rw_lock", "semaphore", "election", "group", "once", "counter", "striped_counter",
 * "shards", "window_counter", "rate_limiter", "miss_guard" or "value". "directory" is a plain node with children, and
 * "unreadable" a node that the client may not read.
 */
ZKCOORD_API
const char *zkcoord_objects_kind(const zkcoord_objects *objects,
                                 size_t index);

/**
 * Returns the text by which the client that holds the object identifies itself: of several, the first in the queue. For a
 * job it is the client that runs it. NULL if there is none.
 */
ZKCOORD_API const char *zkcoord_objects_holder(const zkcoord_objects *objects, size_t index);

/**
 * Returns the time at which the holder queued, or at which the last run of a job began, in milliseconds since 1970 by the
 * server's clock. 0 if there is none.
 */
ZKCOORD_API int64_t zkcoord_objects_since(const zkcoord_objects *objects, size_t index);

/**
 * Returns the number of callers that wait.
 */
ZKCOORD_API size_t zkcoord_objects_waiters(const zkcoord_objects *objects, size_t index);

/**
 * Returns more for people, such as the value of a counter or the limit of a rate limiter. May be empty.
 */
ZKCOORD_API const char *zkcoord_objects_detail(const zkcoord_objects *objects, size_t index);

/**
 * Takes ownership of the list and frees it. NULL is allowed. The objects are not affected.
 */
ZKCOORD_API void zkcoord_objects_free(zkcoord_objects *objects);

/* Deleting what counts no more ------------------------------------------------------------------------------------- */

/**
 * The counts of what zkcoord_client_sweep() has deleted, or would in a dry run. It does not change. Its numbers are false or 0
 * for NULL.
 */
typedef struct zkcoord_sweep_report zkcoord_sweep_report;

/**
 * Options for zkcoord_client_sweep(). Must not be set by two threads at the same time, nor while they are in use.
 */
typedef struct zkcoord_sweep_options zkcoord_sweep_options;

/**
 * Called when zkcoord_client_sweep_async() has completed. The callee owns the report, which is NULL after a failure.
 */
typedef void (*zkcoord_sweep_report_fn)(zkcoord_status status,
                                        zkcoord_sweep_report *report,
                                        const zkcoord_error *error,
                                        void *user_data);

/**
 * Called with the counts of a sweep so far. The report is valid during the call.
 */
typedef void (*zkcoord_sweep_progress_fn)(const zkcoord_sweep_report *report, void *user_data);

/**
 * Called with the path of an object that a sweep deletes. The path is valid during the call.
 */
typedef void (*zkcoord_sweep_path_fn)(const char *path, void *user_data);

/**
 * Deletes what counts no more at `path` and below it, and never a value that does: idle rate limiters and window
 * counters, expired keys of miss guards, and the records and stripes of clients that are gone. It is safe while clients
 * use the path. `path` may be "/", and `options` NULL. Blocks until it has examined all nodes; what was deleted before a
 * timeout stays deleted. Returns a new report; free it with zkcoord_sweep_report_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_client_sweep(const zkcoord_client *client,
                                    const char *path,
                                    const zkcoord_sweep_options *options,
                                    int64_t timeout_ms,
                                    zkcoord_sweep_report **out,
                                    zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_client_sweep().
 * `done` receives the new report.
 */
ZKCOORD_API
zkcoord_status zkcoord_client_sweep_async(const zkcoord_client *client,
                                          const char *path,
                                          const zkcoord_sweep_options *options,
                                          int64_t timeout_ms,
                                          zkcoord_sweep_report_fn done,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_op **op,
                                          zkcoord_error **err);

/**
 * Returns new options with the default values; free them with zkcoord_sweep_options_free().
 */
ZKCOORD_API zkcoord_sweep_options *zkcoord_sweep_options_new(void);

/**
 * Sets whether the sweep only counts what it would delete. Default: false.
 */
ZKCOORD_API
zkcoord_status zkcoord_sweep_options_set_dry_run(zkcoord_sweep_options *options,
                                                 bool dry_run,
                                                 zkcoord_error **err);

/**
 * Also deletes the keys of jobs that do not run, and whose record has not been written for so many milliseconds. The job
 * of such a key runs again if a client asks for it. Default: all keys are kept.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `age_ms` is negative.
 */
ZKCOORD_API
zkcoord_status zkcoord_sweep_options_set_once_older_than(zkcoord_sweep_options *options,
                                                         int64_t age_ms,
                                                         zkcoord_error **err);

/**
 * Sets whether the sweep also deletes the nodes that have no data, and no children any more, such as the directories of
 * free locks. The servers do not tell which program has created them. Default: false.
 */
ZKCOORD_API
zkcoord_status zkcoord_sweep_options_set_empty_directories(zkcoord_sweep_options *options,
                                                           bool on,
                                                           zkcoord_error **err);

/**
 * Sets a callback for the counts so far, and returns a new subscription; see "Callbacks" above. `fn` is called at most five
 * times a second, perhaps also when the sweep has ended.
 */
ZKCOORD_API
zkcoord_status zkcoord_sweep_options_subscribe_progress(zkcoord_sweep_options *options,
                                                        zkcoord_sweep_progress_fn fn,
                                                        void *user_data,
                                                        zkcoord_destroy_fn destroy,
                                                        zkcoord_subscription **subscription,
                                                        zkcoord_error **err);

/**
 * Sets a callback for the path of each object that is deleted, or would be in a dry run, and returns a new subscription; see
 * "Callbacks" above. The sweep waits for `fn`.
 */
ZKCOORD_API
zkcoord_status zkcoord_sweep_options_subscribe_path(zkcoord_sweep_options *options,
                                                    zkcoord_sweep_path_fn fn,
                                                    void *user_data,
                                                    zkcoord_destroy_fn destroy,
                                                    zkcoord_subscription **subscription,
                                                    zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_sweep_options_free().
 * The copy shares their callbacks.
 */
ZKCOORD_API zkcoord_sweep_options *zkcoord_sweep_options_clone(const zkcoord_sweep_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Calls that were started with them are not affected.
 */
ZKCOORD_API void zkcoord_sweep_options_free(zkcoord_sweep_options *options);

/**
 * Returns whether it was a dry run, in which nothing was really deleted.
 */
ZKCOORD_API bool zkcoord_sweep_report_dry_run(const zkcoord_sweep_report *report);

/**
 * Returns the number of nodes that were read.
 */
ZKCOORD_API size_t zkcoord_sweep_report_examined(const zkcoord_sweep_report *report);

/**
 * Returns the sum of the counts by kind.
 */
ZKCOORD_API size_t zkcoord_sweep_report_deleted(const zkcoord_sweep_report *report);

/**
 * Returns the number of rate limiters of which no permit counted any more.
 */
ZKCOORD_API size_t zkcoord_sweep_report_rate_limiters(const zkcoord_sweep_report *report);

/**
 * Returns the number of window counters of which no event counted any more.
 */
ZKCOORD_API size_t zkcoord_sweep_report_window_counters(const zkcoord_sweep_report *report);

/**
 * Returns the number of keys of miss guards that were neither held absent nor in use.
 */
ZKCOORD_API size_t zkcoord_sweep_report_miss_keys(const zkcoord_sweep_report *report);

/**
 * Returns the number of keys of jobs.
 */
ZKCOORD_API size_t zkcoord_sweep_report_once_keys(const zkcoord_sweep_report *report);

/**
 * Returns the number of records that clients which are gone have left.
 */
ZKCOORD_API size_t zkcoord_sweep_report_records(const zkcoord_sweep_report *report);

/**
 * Returns the number of stripes that were merged into their striped counters.
 */
ZKCOORD_API size_t zkcoord_sweep_report_stripes(const zkcoord_sweep_report *report);

/**
 * Returns the number of empty directories.
 */
ZKCOORD_API size_t zkcoord_sweep_report_directories(const zkcoord_sweep_report *report);

/**
 * Returns the number of nodes that were left out because of an operator's ACL or a refused request.
 */
ZKCOORD_API size_t zkcoord_sweep_report_refused(const zkcoord_sweep_report *report);

/**
 * Takes ownership of the report and frees it. NULL is allowed.
 */
ZKCOORD_API void zkcoord_sweep_report_free(zkcoord_sweep_report *report);

/* Statistics about the durations of waits and holds ---------------------------------------------------------------- */

/**
 * Statistics about waits and holds, as they were when zkcoord_mutex_stats() or a similar function returned them. They
 * do not change.
 *
 * Waits are the successful calls that acquire, or the changes of a counter. Holds are the times for which locks were
 * held, if they ended with a release or a free of the guard; lost locks do not count. Mean, standard deviation and
 * quantiles cover the latest 1024 waits or holds and are in seconds. They are 0 before the first, and for NULL.
 */
typedef struct zkcoord_stats zkcoord_stats;

/**
 * Returns the number of successful waits.
 */
ZKCOORD_API uint64_t zkcoord_stats_count(const zkcoord_stats *stats);

/**
 * Returns the number of waits that ended with ZKCOORD_STATUS_TIMEOUT.
 */
ZKCOORD_API uint64_t zkcoord_stats_timeouts(const zkcoord_stats *stats);

/**
 * Returns the mean of the waits, in seconds.
 */
ZKCOORD_API double zkcoord_stats_mean(const zkcoord_stats *stats);

/**
 * Returns the standard deviation of the waits, in seconds.
 */
ZKCOORD_API double zkcoord_stats_stddev(const zkcoord_stats *stats);

/**
 * Returns the median of the waits, in seconds: half of them took no longer.
 */
ZKCOORD_API double zkcoord_stats_p50(const zkcoord_stats *stats);

/**
 * Returns the 99th percentile of the waits, in seconds: 99 % of them took no longer.
 */
ZKCOORD_API double zkcoord_stats_p99(const zkcoord_stats *stats);

/**
 * Returns the probability, from 0 to 1, that a wait ends within `budget_ms` milliseconds. A negative budget is
 * infinite and gives 1. Returns NaN before the second wait, and for NULL.
 *
 * Waits are assumed to have a logistic distribution: P = 1 / (1 + e^-k), k = (budget - mean) / (stddev * sqrt(3) /
 * pi), where waits that timed out count as longer than their timeouts. After n waits the error is at most about 0.45 /
 * sqrt(n): 0.1 with 20, 0.015 with 1000.
 */
ZKCOORD_API double zkcoord_stats_success_probability(const zkcoord_stats *stats, int64_t budget_ms);

/**
 * Returns the number of holds that ended.
 */
ZKCOORD_API uint64_t zkcoord_stats_hold_count(const zkcoord_stats *stats);

/**
 * Returns the mean of the holds, in seconds.
 */
ZKCOORD_API double zkcoord_stats_hold_mean(const zkcoord_stats *stats);

/**
 * Returns the standard deviation of the holds, in seconds.
 */
ZKCOORD_API double zkcoord_stats_hold_stddev(const zkcoord_stats *stats);

/**
 * Returns the median of the holds, in seconds: half of them took no longer.
 */
ZKCOORD_API double zkcoord_stats_hold_p50(const zkcoord_stats *stats);

/**
 * Returns the 99th percentile of the holds, in seconds: 99 % of them took no longer.
 */
ZKCOORD_API double zkcoord_stats_hold_p99(const zkcoord_stats *stats);

/**
 * Takes ownership of the statistics and frees them. NULL is allowed.
 */
ZKCOORD_API void zkcoord_stats_free(zkcoord_stats *stats);

/* The figures of a client, for Prometheus and for programs --------------------------------------------------------- */

/**
 * The figures of the locks, counters, limits and jobs of a client at one moment. They do not change.
 */
typedef struct zkcoord_metrics zkcoord_metrics;

/**
 * Returns the figures of the client since its start; free them with zkcoord_metrics_free(). Sends no request, and works
 * after zkcoord_client_close() too.
 */
ZKCOORD_API zkcoord_status zkcoord_client_metrics(const zkcoord_client *client, zkcoord_metrics **out, zkcoord_error **err);

/**
 * Returns the same figures in Prometheus's text format; free the text with zkcoord_text_free(). Serve it as
 * "text/plain; version=0.0.4; charset=utf-8".
 */
ZKCOORD_API zkcoord_status zkcoord_client_metrics_text(const zkcoord_client *client, char **out, zkcoord_error **err);

/**
 * Returns the sum of the values of the series of `metric` that have all the labels; of a histogram, the number of
 * durations. `metric` is a name like "zkcoord.lock.held", or its name in Prometheus. `labels` has `count` texts, each
 * label followed by its value, such as {"kind", "mutex", "name", "report"}; it may be NULL if `count` is 0.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if no metric has that name, or if `count` is odd.
 */
ZKCOORD_API
zkcoord_status zkcoord_metrics_value(const zkcoord_metrics *metrics,
                                     const char *metric,
                                     const char *const *labels,
                                     size_t count,
                                     uint64_t *out,
                                     zkcoord_error **err);

/**
 * Takes ownership of the figures and frees them. NULL is allowed.
 */
ZKCOORD_API void zkcoord_metrics_free(zkcoord_metrics *metrics);

/**
 * Takes ownership of a text of zkcoord_client_metrics_text() or zkcoord_key_path(), and frees it. NULL is allowed.
 * Its length must not have changed.
 */
ZKCOORD_API void zkcoord_text_free(char *text);

/* Paths for names that come from outside the program --------------------------------------------------------------- */

/**
 * Returns `base` with one more segment for each of the `count` keys; free it with zkcoord_text_free(). Every byte except
 * letters, digits and "-._~" is percent-encoded, and so are the keys "." and "..". Different keys never give the same path,
 * and all languages agree.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `base` is invalid, if a key is empty or not UTF-8, or if the result exceeds
 * 4,096 bytes.
 */
ZKCOORD_API
zkcoord_status zkcoord_key_path(const char *base,
                                const char *const *keys,
                                size_t count,
                                char **out,
                                zkcoord_error **err);

/* The owner for which a call acquires a lock ----------------------------------------------------------------------- */

/**
 * Sets the owner for which the calling thread acquires locks from now on, and returns the previous one. For schedulers
 * that run several tasks on one thread: call it whenever the thread turns to another task, with a number greater than 0
 * that belongs to the task.
 *
 * With 0, the default, a blocking call acquires a zkcoord_reentrant_mutex for the thread, and each asynchronous call for an
 * owner of its own, so that the tasks of an event loop exclude each other. A zkcoord_rw_lock then has no owner. With -1, the
 * thread is the owner in all calls. With -2, asynchronous calls count as blocking calls of the thread, for code that waits
 * for them. zkcoord_mutex_options_set_owner() takes precedence.
 *
 * A number greater than 0 also identifies the task in zkcoord_work_start() and zkcoord_turn_start(), on whichever thread
 * it continues. If another task closes the client, it waits for the function.
 */
ZKCOORD_API int64_t zkcoord_set_thread_owner(int64_t owner);

/* The place of a call in the program, for `zkcoord why` ------------------------------------------------------------ */

/**
 * Sets the place that `zkcoord why` shows for the calling thread's next acquire, campaign or zkcoord_once_begin(). Without
 * it, that command shows only the thread. Call it as `zkcoord_set_call_site(__FILE__, __LINE__, __func__)`. The texts are
 * copied. `function` may be NULL; if `file` is, the call does nothing.
 *
 * # Safety
 * The texts are NULL or end with NUL.
 */
ZKCOORD_API void zkcoord_set_call_site(const char *file, int64_t line, const char *function);

/* The guard, which holds a lock ------------------------------------------------------------------------------------ */

/**
 * A held lock, until it is released, freed or lost. A guard can also hold several locks, or permits of a semaphore.
 *
 * A lock is lost if its session ends, or if someone deletes its node. It is also lost if no server has confirmed the session
 * for too long, and the program checks the guard or listens for its loss before one does. A loss is final. Except after a
 * deletion, the guard reports it before the server can grant the lock to another client.
 */
typedef struct zkcoord_guard zkcoord_guard;

/**
 * Called when an operation that acquires a lock or permits has completed. The callee owns the guard, which is NULL
 * after a failure and if a try found the lock taken.
 */
typedef void (*zkcoord_guard_fn)(zkcoord_status status, zkcoord_guard *guard, const zkcoord_error *error, void *user_data);

/**
 * Returns the fencing token, which is larger than those of all earlier holders; 0 for NULL. Pass it along with every
 * write, and let the receiver refuse a token that is smaller than one it has already seen. Some guards of one client share a
 * token: docs/guarantees.md lists them. A read/write lock needs two numbers instead, as docs/lost-locks.md shows.
 */
ZKCOORD_API uint64_t zkcoord_guard_token(const zkcoord_guard *guard);

/**
 * Returns the scheduled time of a job's run, in milliseconds since 1970. A retry has the time of the run that failed, and a
 * triggered run that of the run that it repeats. Returns 0 for a job without a schedule or a period, for other guards, and for
 * NULL.
 */
ZKCOORD_API
int64_t zkcoord_guard_due(const zkcoord_guard *guard);

/**
 * Returns the scheduled time of the job's last successful run, in milliseconds since 1970, so that this run can make up for the
 * times in between. Returns 0 if there is none, if it is not known, and wherever zkcoord_guard_due() does.
 */
ZKCOORD_API
int64_t zkcoord_guard_last_success_due(const zkcoord_guard *guard);

/**
 * Returns the number of the shard that the guard holds; -1 for other guards and for NULL.
 */
ZKCOORD_API int64_t zkcoord_guard_shard(const zkcoord_guard *guard);

/**
 * Returns the path of the lock's node, below the client's chroot, or of the first one if there are several; NULL for
 * NULL. Valid until the guard is freed.
 */
ZKCOORD_API const char *zkcoord_guard_node(const zkcoord_guard *guard);

/**
 * Returns the number of nodes of the guard, each of which has a token: one per lock of a multi mutex, in the order of
 * the paths; one per permit of a semaphore; otherwise 1. Returns 0 for NULL.
 */
ZKCOORD_API size_t zkcoord_guard_token_count(const zkcoord_guard *guard);

/**
 * Returns the fencing token of the guard's node at `index`; 0 for NULL and if `index` is out of range. A token fences
 * only what its own lock protects, so compare only tokens of the same path.
 */
ZKCOORD_API uint64_t zkcoord_guard_token_at(const zkcoord_guard *guard, size_t index);

/**
 * Stores the fencing token of the guard's lock at `path` in `*out`. Each lock of a multi mutex has its own, and
 * zkcoord_guard_token() fences only the path that sorts first.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the guard holds no mutex or read/write lock at `path`.
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_token_of(const zkcoord_guard *guard,
                                      const char *path,
                                      uint64_t *out,
                                      zkcoord_error **err);

/**
 * Returns the path of the guard's node at `index`, below the client's chroot; NULL for NULL and if `index` is out of
 * range. Valid until the guard is freed.
 */
ZKCOORD_API const char *zkcoord_guard_node_at(const zkcoord_guard *guard, size_t index);

/**
 * Returns whether the lock is certainly held at this moment; false for NULL and in a child of fork(). Sends no
 * request.
 */
ZKCOORD_API bool zkcoord_guard_is_held(const zkcoord_guard *guard);

/**
 * Checks that the lock is certainly held at this moment. Sends no request.
 *
 * Fails with ZKCOORD_STATUS_LOCK_LOST if the lock is no longer held, or may no longer be; the message gives the
 * reason.
 */
ZKCOORD_API ZKCOORD_MUST_USE zkcoord_status zkcoord_guard_check(const zkcoord_guard *guard, zkcoord_error **err);

/**
 * Returns for how many more milliseconds the lock is certainly held if no server answers from now on; 0 if it is no
 * longer held, for NULL and in a child of fork(). Sends no request.
 *
 * While servers commit writes promptly, it stays between 3/8 and 5/8 of the session timeout. When it reaches 0, the
 * lock is lost. The deletion of the lock's node by someone else is not announced in this way.
 */
ZKCOORD_API int64_t zkcoord_guard_lease_remaining(const zkcoord_guard *guard);

/**
 * Gives the lock up when it has been held for `limit_ms` milliseconds from now on, even if the program hangs. The
 * guard is then lost, which is reported first; soon after, other clients can acquire the lock. The last call counts.
 * Sends no request.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `limit_ms` is negative.
 */
ZKCOORD_API zkcoord_status zkcoord_guard_max_hold(const zkcoord_guard *guard, int64_t limit_ms, zkcoord_error **err);

/**
 * Calls `fn(user_data)` once when the lock is lost: soon, if it is lost already; never, if it is released or freed first.
 * It runs on a thread that no other callback keeps busy. May be called several times.
 *
 * Returns a new subscription; see "Callbacks" above. Once that has ended, `fn` no longer counts as listening for the loss.
 * The subscription does not keep the lock held.
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_subscribe_lost(const zkcoord_guard *guard,
                                            void (*fn)(void *user_data),
                                            void *user_data,
                                            zkcoord_destroy_fn destroy,
                                            zkcoord_subscription **subscription,
                                            zkcoord_error **err);

/**
 * Returns whether another client has asked for the release of the lock, with zkcoord_client_request_revoke() or
 * Curator's Revoker; false for NULL and in a child of fork(). The lock stays held, and the holder decides.
 */
ZKCOORD_API bool zkcoord_guard_is_revoke_requested(const zkcoord_guard *guard);

/**
 * Calls `fn(user_data)` once when another client asks for the release of the lock: soon, if that has happened already;
 * never, if the lock is released, freed or lost first. May be called several times. Returns a new subscription; see
 * "Callbacks" above.
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_subscribe_revoke(const zkcoord_guard *guard,
                                              void (*fn)(void *user_data),
                                              void *user_data,
                                              zkcoord_destroy_fn destroy,
                                              zkcoord_subscription **subscription,
                                              zkcoord_error **err);

/**
 * Sets the data of the node at `path`, below the client's chroot, on two conditions, which the server itself
 * checks: the lock is still held, and the node is at `version`, unless that is -1. Copies `data`. Blocks until the
 * server has answered.
 *
 * Fails with ZKCOORD_STATUS_LOCK_LOST if the lock's node is gone, and with ZKCOORD_STATUS_INVALID_ARGUMENT if
 * there is no node at `path` or it is at another version; nothing is written then. Fails with
 * ZKCOORD_STATUS_INDETERMINATE if the connection was lost or the timeout expired after the write was sent, and
 * with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_set_data(const zkcoord_guard *guard,
                                      const char *path,
                                      const uint8_t *data,
                                      size_t len,
                                      int32_t version,
                                      int64_t timeout_ms,
                                      zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_guard_set_data().
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_set_data_async(const zkcoord_guard *guard,
                                            const char *path,
                                            const uint8_t *data,
                                            size_t len,
                                            int32_t version,
                                            int64_t timeout_ms,
                                            zkcoord_done_fn done,
                                            void *user_data,
                                            zkcoord_destroy_fn destroy,
                                            zkcoord_op **op,
                                            zkcoord_error **err);

/**
 * Creates a persistent node at `path` with `data`, on condition that the lock is still held.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the node already exists or its parent does not exist. Otherwise as
 * zkcoord_guard_set_data().
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_create(const zkcoord_guard *guard,
                                    const char *path,
                                    const uint8_t *data,
                                    size_t len,
                                    int64_t timeout_ms,
                                    zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_guard_create().
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_create_async(const zkcoord_guard *guard,
                                          const char *path,
                                          const uint8_t *data,
                                          size_t len,
                                          int64_t timeout_ms,
                                          zkcoord_done_fn done,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_op **op,
                                          zkcoord_error **err);

/**
 * Deletes the node at `path`, on condition that the lock is still held, and that the node is at `version`, unless
 * that is -1.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if the node has children. Otherwise as zkcoord_guard_set_data().
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_delete(const zkcoord_guard *guard,
                                    const char *path,
                                    int32_t version,
                                    int64_t timeout_ms,
                                    zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_guard_delete().
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_delete_async(const zkcoord_guard *guard,
                                          const char *path,
                                          int32_t version,
                                          int64_t timeout_ms,
                                          zkcoord_done_fn done,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_op **op,
                                          zkcoord_error **err);

/**
 * Releases the lock, and blocks until the server has confirmed it. May be called more than once. It stops waiting
 * when the lease ends. The guard must still be freed. After an outage, a lost lock stays until its guard is released or freed.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if the server does not confirm it in time; the release continues in the
 * background. Fails with ZKCOORD_STATUS_LOCK_LOST if no check or callback has reported that the session has expired, the node
 * was deleted, max_hold has passed, or no server has answered for a session timeout; the guard is released all the same.
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_release(zkcoord_guard *guard,
                                     int64_t timeout_ms,
                                     zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_guard_release().
 */
ZKCOORD_API
zkcoord_status zkcoord_guard_release_async(zkcoord_guard *guard,
                                           int64_t timeout_ms,
                                           zkcoord_done_fn done,
                                           void *user_data,
                                           zkcoord_destroy_fn destroy,
                                           zkcoord_op **op,
                                           zkcoord_error **err);

/**
 * Takes ownership of the guard, frees it, and releases its lock in the background. NULL is allowed. In a child of
 * fork(), the lock stays with the parent.
 */
ZKCOORD_API void zkcoord_guard_free(zkcoord_guard *guard);

/* The queue of a lock, as it was at one moment --------------------------------------------------------------------- */

/**
 * The result of zkcoord_mutex_inspect(): the contenders, which held a lock or waited for it, and warnings about the
 * queue. It does not change. The functions below return NULL, 0 or false if the index is out of range, and if the
 * queue is NULL.
 */
typedef struct zkcoord_queue zkcoord_queue;

/**
 * Called when an operation that reads a queue has completed. The callee owns the queue, which is NULL after a failure.
 */
typedef void (*zkcoord_queue_fn)(zkcoord_status status, zkcoord_queue *queue, const zkcoord_error *error, void *user_data);

/**
 * Returns the number of contenders, which hold or wait. Their indexes begin with 0, in order of arrival.
 */
ZKCOORD_API size_t zkcoord_queue_count(const zkcoord_queue *queue);

/**
 * Returns the number of the contender's shard if zkcoord_shards_owners() returned the queue; otherwise -1, also if the
 * index is out of range.
 */
ZKCOORD_API int64_t zkcoord_queue_shard(const zkcoord_queue *queue, size_t index);

/**
 * Returns the path of the contender's node, below the client's chroot, as zkcoord_client_request_revoke() takes it.
 * Valid until the queue is freed.
 */
ZKCOORD_API const char *zkcoord_queue_node(const zkcoord_queue *queue, size_t index);

/**
 * Returns the text in the contender's node, with which it identifies itself; see zkcoord_options_set_identity(). Valid
 * until the queue is freed.
 */
ZKCOORD_API const char *zkcoord_queue_identity(const zkcoord_queue *queue, size_t index);

/**
 * Returns the id of the contender's session; 0 if its node is not ephemeral.
 */
ZKCOORD_API int64_t zkcoord_queue_session_id(const zkcoord_queue *queue, size_t index);

/**
 * Returns whether the contender holds the lock; otherwise it waits for it.
 */
ZKCOORD_API bool zkcoord_queue_is_holder(const zkcoord_queue *queue, size_t index);

/**
 * Returns whether the contender is a reader, which can hold the lock together with other readers.
 */
ZKCOORD_API bool zkcoord_queue_is_reader(const zkcoord_queue *queue, size_t index);

/**
 * Returns the library that created the contender's node, as far as the node's name shows: "zkcoord", "curator",
 * "kazoo", "go-zookeeper", "zookeeper-recipe" or "other". Valid until the queue is freed.
 */
ZKCOORD_API const char *zkcoord_queue_library(const zkcoord_queue *queue, size_t index);

/**
 * Returns the time at which the contender queued, in milliseconds since 1970 by the server's clock.
 */
ZKCOORD_API int64_t zkcoord_queue_waiting_since(const zkcoord_queue *queue, size_t index);

/**
 * Returns the number of warnings; 0 if all contenders can see each other.
 */
ZKCOORD_API size_t zkcoord_queue_warning_count(const zkcoord_queue *queue);

/**
 * Returns a warning: a text that describes a problem of the queue so that one can act on it, such as libraries that
 * share the queue but do not exclude each other. Valid until the queue is freed.
 */
ZKCOORD_API const char *zkcoord_queue_warning(const zkcoord_queue *queue, size_t index);

/**
 * Takes ownership of the queue and frees it. NULL is allowed. The lock is not affected.
 */
ZKCOORD_API void zkcoord_queue_free(zkcoord_queue *queue);

/* Options for acquiring a lock ------------------------------------------------------------------------------------- */

/**
 * Options for zkcoord_mutex_acquire_with_options() and its like for the other locks. They may be used for any number of
 * calls. Must not be set by two threads at the same time, nor while they are in use.
 */
typedef struct zkcoord_acquire_options zkcoord_acquire_options;

/**
 * Called with a position in a queue; 1 is the next in line.
 */
typedef void (*zkcoord_position_fn)(int64_t position, void *user_data);

/**
 * Returns new options with the default values; free them with zkcoord_acquire_options_free().
 */
ZKCOORD_API zkcoord_acquire_options *zkcoord_acquire_options_new(void);

/**
 * Sets how many callers may wait for the lock already. With more of them, the call fails with ZKCOORD_STATUS_TIMEOUT at
 * once and leaves the queue. Holders do not count: with 0 the call waits only as the next in line. Default: any
 * number. Of several locks, the queue of each must be short enough.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `max` is negative.
 */
ZKCOORD_API
zkcoord_status zkcoord_acquire_options_set_max_waiters(zkcoord_acquire_options *options,
                                                       int64_t max,
                                                       zkcoord_error **err);

/**
 * Sets after how many milliseconds the lock is given up although it was not released, as by
 * zkcoord_guard_max_hold(). The time starts when the lock is acquired. Default: never.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `limit_ms` is negative. The functions that acquire refuse 0.
 */
ZKCOORD_API
zkcoord_status zkcoord_acquire_options_set_max_hold(zkcoord_acquire_options *options,
                                                    int64_t limit_ms,
                                                    zkcoord_error **err);

/**
 * Sets whether the call fails with ZKCOORD_STATUS_TIMEOUT at once if the lock is taken, as it does with a timeout of 0.
 * `timeout_ms` then limits only the wait for the server's answer; if it is negative or 0, to a quarter of the session
 * timeout. Default: false. zkcoord_election_campaign() refuses this option.
 */
ZKCOORD_API
zkcoord_status zkcoord_acquire_options_set_only_if_free(zkcoord_acquire_options *options,
                                                        bool only_if_free,
                                                        zkcoord_error **err);

/**
 * Sets a callback for the position in the queue, and returns a new subscription; see "Callbacks" above. `fn` is called when
 * the call has to wait, and again when it learns of another position. It does not poll: a call that has many before it does
 * not learn of each step. `fn` may still be called when the lock is acquired.
 */
ZKCOORD_API
zkcoord_status zkcoord_acquire_options_subscribe_queued(zkcoord_acquire_options *options,
                                                        zkcoord_position_fn fn,
                                                        void *user_data,
                                                        zkcoord_destroy_fn destroy,
                                                        zkcoord_subscription **subscription,
                                                        zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_acquire_options_free().
 * The copy shares their callbacks.
 */
ZKCOORD_API zkcoord_acquire_options *zkcoord_acquire_options_clone(const zkcoord_acquire_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Calls that were started with them are not affected.
 */
ZKCOORD_API void zkcoord_acquire_options_free(zkcoord_acquire_options *options);

/* Options for mutexes and for the locks that are built from mutexes ------------------------------------------------ */

/**
 * Options for all kinds of locks, and for elections. Must not be set by two threads at the same time, nor while they
 * are in use.
 */
typedef struct zkcoord_mutex_options zkcoord_mutex_options;

/**
 * Returns new options with the default values; free them with zkcoord_mutex_options_free().
 */
ZKCOORD_API zkcoord_mutex_options *zkcoord_mutex_options_new(void);

/**
 * Sets the naming scheme of the nodes that the lock creates: "curator", which go-zookeeper can read too, or
 * "kazoo". All clients that share the path must be able to read the names. By default they are Curator's, and an acquire
 * that meets a node of kazoo fails with ZKCOORD_STATUS_INVALID_ARGUMENT.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other name.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_options_set_scheme(zkcoord_mutex_options *options,
                                                const char *scheme,
                                                zkcoord_error **err);

/**
 * Sets how many times in a row the threads of this client may hand a mutex to each other without any request,
 * before it is the turn of other clients. With 0, the default, the lock is granted strictly in the order of the
 * server's queue. More than 0 is for zkcoord_mutex only: the constructors of other locks refuse it.
 *
 * All acquires with more than 0, through any mutex of the client with the same path, share one local queue, which
 * is represented by a single node in the server's queue. Each holder's own `max` decides whether the lock may be
 * handed on. Consecutive guards of a handed-over lock share its node and token. They never overlap, but a receiver
 * that checks tokens cannot tell them apart. A lock that was lost, or whose release was requested, is not handed
 * over.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `max` is not from 0 to 4294967295.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_options_set_handoff(zkcoord_mutex_options *options,
                                                 int64_t max,
                                                 zkcoord_error **err);

/**
 * Sets for how many milliseconds a released mutex may stay with this client while no other client wants it, up to 24 h.
 * The next acquire by this client then takes no request. Default: 0. More than 0 is for zkcoord_mutex only: the
 * constructors of other locks refuse it.
 *
 * zkcoord_guard_release() returns although the lock's node stays, and zkcoord_mutex_inspect() shows this client as the
 * holder. As soon as another client queues or asks for the lock, the mutex is released. It is also released when the
 * connection is lost, and when the client is closed, or freed with everything made from it. Guards that took the lock
 * one after another without a request share its node and token.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `linger_ms` is negative.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_options_set_linger(zkcoord_mutex_options *options,
                                                int64_t linger_ms,
                                                zkcoord_error **err);

/**
 * Sets the owner that acquires the lock, in place of the calling thread: a task, a coroutine or a request, by a number
 * greater than 0 that is unique in the process. 0, the default, means that zkcoord_set_thread_owner() decides.
 *
 * An owner acquires a zkcoord_reentrant_mutex or a side of a zkcoord_rw_lock again at once, and excludes every other
 * owner, also on the same thread. If it acquires a zkcoord_mutex again, or campaigns again while it leads, that fails
 * with ZKCOORD_STATUS_WOULD_DEADLOCK, where it would otherwise wait for itself.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `owner` is negative.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_options_set_owner(zkcoord_mutex_options *options,
                                               int64_t owner,
                                               zkcoord_error **err);

/**
 * Sets the text in the nodes of the lock, such as an address or a reason; zkcoord_queue_identity() returns it. Default:
 * the identity of the client. A mutex is handed over and lingers only for mutexes with the same identity.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `identity` is NULL or not UTF-8. The constructor of the lock refuses more
 * than 1024 bytes, and the texts "__REVOKE__" and "unlock".
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_options_set_identity(zkcoord_mutex_options *options,
                                                  const char *identity,
                                                  zkcoord_error **err);

/**
 * Sets the label of the lock in metrics. Locks with the same name are counted together.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `name` is NULL or not UTF-8. The constructor of the lock refuses more
 * than 1024 bytes.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_options_set_name(zkcoord_mutex_options *options,
                                              const char *name,
                                              zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_mutex_options_free().
 */
ZKCOORD_API zkcoord_mutex_options *zkcoord_mutex_options_clone(const zkcoord_mutex_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Locks that were created with them are not affected.
 */
ZKCOORD_API void zkcoord_mutex_options_free(zkcoord_mutex_options *options);

/* The mutual exclusion lock ---------------------------------------------------------------------------------------- */

/**
 * A mutual exclusion lock: at most one holder among all clients of the ensemble, granted in order of arrival. It is
 * not reentrant: a second acquire waits for the first guard, even in the same thread. Its guard does not belong to a
 * thread: any thread may release it. See zkcoord_reentrant_mutex for the reentrant kind.
 *
 * The two sides of a read/write lock also have this type; see zkcoord_rw_lock for their differences.
 */
typedef struct zkcoord_mutex zkcoord_mutex;

/**
 * Creates a mutex at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for
 * the call. Returns a new mutex; free it with zkcoord_mutex_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_new(const zkcoord_client *client,
                                 const char *path,
                                 zkcoord_mutex **out,
                                 zkcoord_error **err);

/**
 * Creates a mutex as zkcoord_mutex_new() does, with options, which it borrows for the call; NULL means the
 * defaults.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_new_with_options(const zkcoord_client *client,
                                              const char *path,
                                              const zkcoord_mutex_options *options,
                                              zkcoord_mutex **out,
                                              zkcoord_error **err);

/**
 * Acquires the lock, and blocks until it is held. Returns a new guard; free it with zkcoord_guard_free(), which
 * releases the lock.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if `timeout_ms` expires first. No lock is held then, and no node is left
 * behind. So a timeout of 0 tries once, and zkcoord_error_is_unreachable() tells a slow server from a taken lock.
 *
 * Fails with ZKCOORD_STATUS_WOULD_DEADLOCK if this thread holds another kind of lock at the path with the same client,
 * other than a zkcoord_mutex. Otherwise it waits, even for itself. Fails with ZKCOORD_STATUS_NOT_AUTHORIZED, ZKCOORD_STATUS_QUOTA or
 * ZKCOORD_STATUS_SEQUENCE_EXHAUSTED if the server refuses.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_mutex_acquire(const zkcoord_mutex *mutex,
                                     int64_t timeout_ms,
                                     zkcoord_guard **out,
                                     zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_mutex_acquire().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_acquire_async(const zkcoord_mutex *mutex,
                                           int64_t timeout_ms,
                                           zkcoord_guard_fn done,
                                           void *user_data,
                                           zkcoord_destroy_fn destroy,
                                           zkcoord_op **op,
                                           zkcoord_error **err);

/**
 * Acquires the lock as zkcoord_mutex_acquire() does, with options, which it borrows for the call; NULL means the
 * defaults.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_mutex_acquire_with_options(const zkcoord_mutex *mutex,
                                                  int64_t timeout_ms,
                                                  const zkcoord_acquire_options *options,
                                                  zkcoord_guard **out,
                                                  zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_mutex_acquire_with_options().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_acquire_with_options_async(const zkcoord_mutex *mutex,
                                                        int64_t timeout_ms,
                                                        const zkcoord_acquire_options *options,
                                                        zkcoord_guard_fn done,
                                                        void *user_data,
                                                        zkcoord_destroy_fn destroy,
                                                        zkcoord_op **op,
                                                        zkcoord_error **err);

/**
 * Reads the holders and the waiters of the lock, and blocks for the server's answer. Returns a new queue; free it
 * with zkcoord_queue_free().
 *
 * Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_inspect(const zkcoord_mutex *mutex,
                                     int64_t timeout_ms,
                                     zkcoord_queue **out,
                                     zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_mutex_inspect().
 * `done` receives the new queue.
 */
ZKCOORD_API
zkcoord_status zkcoord_mutex_inspect_async(const zkcoord_mutex *mutex,
                                           int64_t timeout_ms,
                                           zkcoord_queue_fn done,
                                           void *user_data,
                                           zkcoord_destroy_fn destroy,
                                           zkcoord_op **op,
                                           zkcoord_error **err);

/**
 * Returns new statistics: how long the calls of zkcoord_mutex_acquire() with this mutex took so far, and how long
 * it was held. Free them with zkcoord_stats_free(). Sends no request.
 */
ZKCOORD_API zkcoord_status zkcoord_mutex_stats(const zkcoord_mutex *mutex, zkcoord_stats **out, zkcoord_error **err);

/**
 * Takes ownership of the mutex and frees it. NULL is allowed. Its guards stay valid.
 */
ZKCOORD_API void zkcoord_mutex_free(zkcoord_mutex *mutex);

/* The mutex that its owner may acquire several times --------------------------------------------------------------- */

/**
 * A mutual exclusion lock that its owner may acquire several times. The owner is the thread that calls
 * zkcoord_reentrant_mutex_acquire(). While it holds the lock it can acquire it again at once, without any request,
 * through any zkcoord_reentrant_mutex of the same client and path. These guards share one node and one token. The lock
 * is released when the last of them is released or freed, by any thread; until then the owner stays the owner.
 *
 * Asynchronous calls exclude each other, also on one thread: each is an owner of its own, unless
 * zkcoord_mutex_options_set_owner() or zkcoord_set_thread_owner() names the owner.
 *
 * Re-entering a lost lock fails with ZKCOORD_STATUS_LOCK_LOST. Once the owner knows of the loss, its next acquire queues
 * again. For other owners it behaves like a zkcoord_mutex.
 */
typedef struct zkcoord_reentrant_mutex zkcoord_reentrant_mutex;

/**
 * Creates a reentrant mutex at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows
 * both for the call. Returns a new reentrant mutex; free it with zkcoord_reentrant_mutex_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_reentrant_mutex_new(const zkcoord_client *client,
                                           const char *path,
                                           zkcoord_reentrant_mutex **out,
                                           zkcoord_error **err);

/**
 * Creates a reentrant mutex as zkcoord_reentrant_mutex_new() does, with options, which it borrows for the call;
 * NULL means the defaults.
 */
ZKCOORD_API
zkcoord_status zkcoord_reentrant_mutex_new_with_options(const zkcoord_client *client,
                                                        const char *path,
                                                        const zkcoord_mutex_options *options,
                                                        zkcoord_reentrant_mutex **out,
                                                        zkcoord_error **err);

/**
 * Acquires the lock, and blocks until this thread holds it. Returns at once if the thread already holds it.
 * Returns a new guard; free it with zkcoord_guard_free(), which releases this acquisition of the lock.
 *
 * Fails with ZKCOORD_STATUS_WOULD_DEADLOCK also if this thread holds a lock at the path through a zkcoord_rw_lock
 * of the same client. Waits for a lock that the thread holds through a zkcoord_mutex, because that has no owner.
 * Otherwise as zkcoord_mutex_acquire().
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_reentrant_mutex_acquire(const zkcoord_reentrant_mutex *mutex,
                                               int64_t timeout_ms,
                                               zkcoord_guard **out,
                                               zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_reentrant_mutex_acquire().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_reentrant_mutex_acquire_async(const zkcoord_reentrant_mutex *mutex,
                                                     int64_t timeout_ms,
                                                     zkcoord_guard_fn done,
                                                     void *user_data,
                                                     zkcoord_destroy_fn destroy,
                                                     zkcoord_op **op,
                                                     zkcoord_error **err);

/**
 * Acquires the lock as zkcoord_reentrant_mutex_acquire() does, with options, which it borrows for the call; NULL means the
 * defaults.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_reentrant_mutex_acquire_with_options(const zkcoord_reentrant_mutex *mutex,
                                                            int64_t timeout_ms,
                                                            const zkcoord_acquire_options *options,
                                                            zkcoord_guard **out,
                                                            zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_reentrant_mutex_acquire_with_options().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_reentrant_mutex_acquire_with_options_async(const zkcoord_reentrant_mutex *mutex,
                                                                  int64_t timeout_ms,
                                                                  const zkcoord_acquire_options *options,
                                                                  zkcoord_guard_fn done,
                                                                  void *user_data,
                                                                  zkcoord_destroy_fn destroy,
                                                                  zkcoord_op **op,
                                                                  zkcoord_error **err);

/**
 * Reads the queue of the lock as zkcoord_mutex_inspect() does. A lock that a thread has acquired several times
 * appears once.
 */
ZKCOORD_API
zkcoord_status zkcoord_reentrant_mutex_inspect(const zkcoord_reentrant_mutex *mutex,
                                               int64_t timeout_ms,
                                               zkcoord_queue **out,
                                               zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_reentrant_mutex_inspect().
 * `done` receives the new queue.
 */
ZKCOORD_API
zkcoord_status zkcoord_reentrant_mutex_inspect_async(const zkcoord_reentrant_mutex *mutex,
                                                     int64_t timeout_ms,
                                                     zkcoord_queue_fn done,
                                                     void *user_data,
                                                     zkcoord_destroy_fn destroy,
                                                     zkcoord_op **op,
                                                     zkcoord_error **err);

/**
 * Returns new statistics as zkcoord_mutex_stats() does; free them with zkcoord_stats_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_reentrant_mutex_stats(const zkcoord_reentrant_mutex *mutex,
                                             zkcoord_stats **out,
                                             zkcoord_error **err);

/**
 * Takes ownership of the reentrant mutex and frees it. NULL is allowed. Its guards stay valid.
 */
ZKCOORD_API void zkcoord_reentrant_mutex_free(zkcoord_reentrant_mutex *mutex);

/* The read/write lock ---------------------------------------------------------------------------------------------- */

/**
 * A read/write lock: any number of readers, or one writer, granted in order of arrival. Readers that arrive after a
 * writer wait for it, unless they join a read lock of their own thread or owner.
 *
 * By default it has no owner: a writer waits for all other guards, even those of its own thread, and a blocking reader
 * joins a read lock that its thread has acquired, until the first of those guards is released.
 * zkcoord_mutex_options_set_owner() and zkcoord_set_thread_owner() name an owner. Then, with the same client,
 * - the owner can acquire a side that it already holds again: at once, without any request, and with the same token.
 *   The side is released when its last guard is released;
 * - the owner of the write side can acquire the read side too, and may then release the write side: no other writer
 *   gets in between. The guard of the read side has the token of the write side;
 * - if the owner holds only the read side, acquiring the write side fails at once with ZKCOORD_STATUS_WOULD_DEADLOCK,
 *   because two owners that did this would wait for each other.
 */
typedef struct zkcoord_rw_lock zkcoord_rw_lock;

/**
 * Creates a read/write lock at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows
 * both for the call. Returns a new lock; free it with zkcoord_rw_lock_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_rw_lock_new(const zkcoord_client *client,
                                   const char *path,
                                   zkcoord_rw_lock **out,
                                   zkcoord_error **err);

/**
 * Creates a read/write lock as zkcoord_rw_lock_new() does, with options, which it borrows for the call; NULL means
 * the defaults.
 */
ZKCOORD_API
zkcoord_status zkcoord_rw_lock_new_with_options(const zkcoord_client *client,
                                                const char *path,
                                                const zkcoord_mutex_options *options,
                                                zkcoord_rw_lock **out,
                                                zkcoord_error **err);

/**
 * Returns the read side as a new mutex, which any number may hold at once while no one holds that of
 * zkcoord_rw_lock_write(); free it with zkcoord_mutex_free(). It stays valid after the lock is freed.
 * zkcoord_mutex_stats() covers all mutexes that this function has returned for the lock.
 */
ZKCOORD_API zkcoord_status zkcoord_rw_lock_read(const zkcoord_rw_lock *lock, zkcoord_mutex **out, zkcoord_error **err);

/**
 * Returns the write side as a new mutex, which only one may hold at a time; free it with zkcoord_mutex_free().
 * Otherwise as zkcoord_rw_lock_read().
 */
ZKCOORD_API zkcoord_status zkcoord_rw_lock_write(const zkcoord_rw_lock *lock, zkcoord_mutex **out, zkcoord_error **err);

/**
 * Takes ownership of the lock and frees it. NULL is allowed. Its mutexes and guards stay valid.
 */
ZKCOORD_API void zkcoord_rw_lock_free(zkcoord_rw_lock *lock);

/* Several mutexes that are acquired together ----------------------------------------------------------------------- */

/**
 * Several mutexes that are acquired together: all or none, and by all clients in the same order, so that they cannot
 * deadlock. On each path it excludes every other lock that is acquired on that path.
 *
 * The guard holds all the locks, and is lost when one of them is lost. Fence each resource with the token of its own
 * path, which zkcoord_guard_token_of() returns.
 */
typedef struct zkcoord_multi_mutex zkcoord_multi_mutex;

/**
 * Creates a multi mutex for `count` paths, in any order. Sends no request. Borrows all arguments for the call.
 * Returns a new multi mutex; free it with zkcoord_multi_mutex_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a path is invalid or `count` is 0.
 */
ZKCOORD_API
zkcoord_status zkcoord_multi_mutex_new(const zkcoord_client *client,
                                       const char *const *paths,
                                       size_t count,
                                       zkcoord_multi_mutex **out,
                                       zkcoord_error **err);

/**
 * Creates a multi mutex as zkcoord_multi_mutex_new() does, with options, which it borrows for the call; NULL means
 * the defaults.
 */
ZKCOORD_API
zkcoord_status zkcoord_multi_mutex_new_with_options(const zkcoord_client *client,
                                                    const char *const *paths,
                                                    size_t count,
                                                    const zkcoord_mutex_options *options,
                                                    zkcoord_multi_mutex **out,
                                                    zkcoord_error **err);

/**
 * Acquires all the locks, and blocks until they are held. Returns a new guard; free it with zkcoord_guard_free(),
 * which releases them.
 *
 * Fails as zkcoord_mutex_acquire() does.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_multi_mutex_acquire(const zkcoord_multi_mutex *mutex,
                                           int64_t timeout_ms,
                                           zkcoord_guard **out,
                                           zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_multi_mutex_acquire().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_multi_mutex_acquire_async(const zkcoord_multi_mutex *mutex,
                                                 int64_t timeout_ms,
                                                 zkcoord_guard_fn done,
                                                 void *user_data,
                                                 zkcoord_destroy_fn destroy,
                                                 zkcoord_op **op,
                                                 zkcoord_error **err);

/**
 * Acquires all the locks as zkcoord_multi_mutex_acquire() does, with options, which it borrows for the call; NULL means the
 * defaults.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_multi_mutex_acquire_with_options(const zkcoord_multi_mutex *mutex,
                                                        int64_t timeout_ms,
                                                        const zkcoord_acquire_options *options,
                                                        zkcoord_guard **out,
                                                        zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_multi_mutex_acquire_with_options().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_multi_mutex_acquire_with_options_async(const zkcoord_multi_mutex *mutex,
                                                              int64_t timeout_ms,
                                                              const zkcoord_acquire_options *options,
                                                              zkcoord_guard_fn done,
                                                              void *user_data,
                                                              zkcoord_destroy_fn destroy,
                                                              zkcoord_op **op,
                                                              zkcoord_error **err);

/**
 * Returns new statistics as zkcoord_mutex_stats() does; free them with zkcoord_stats_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_multi_mutex_stats(const zkcoord_multi_mutex *mutex,
                                         zkcoord_stats **out,
                                         zkcoord_error **err);

/**
 * Takes ownership of the multi mutex and frees it. NULL is allowed. Its guards stay valid.
 */
ZKCOORD_API void zkcoord_multi_mutex_free(zkcoord_multi_mutex *mutex);

/* The semaphore ---------------------------------------------------------------------------------------------------- */

/**
 * A semaphore: a number of permits that all clients of the ensemble share. Callers wait in order of arrival. A request for
 * many permits is never delayed by later requests for few.
 *
 * No caller takes permits beyond the number that its own handle gives, so a deploy can change that number. The nodes are
 * those of Curator's InterProcessSemaphoreV2.
 */
typedef struct zkcoord_semaphore zkcoord_semaphore;

/**
 * Creates a semaphore with `permits` permits at `path`, an absolute znode path below the client's chroot. Sends no
 * request. Borrows both for the call. Returns a new semaphore; free it with zkcoord_semaphore_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid or `permits` is not from 1 to 2147483647.
 */
ZKCOORD_API
zkcoord_status zkcoord_semaphore_new(const zkcoord_client *client,
                                     const char *path,
                                     int64_t permits,
                                     zkcoord_semaphore **out,
                                     zkcoord_error **err);

/**
 * Creates a semaphore as zkcoord_semaphore_new() does, with the identity and the name of the options, which it borrows
 * for the call; NULL means the defaults. Permits have no owner, and only the scheme "curator".
 */
ZKCOORD_API
zkcoord_status zkcoord_semaphore_new_with_options(const zkcoord_client *client,
                                                  const char *path,
                                                  int64_t permits,
                                                  const zkcoord_mutex_options *options,
                                                  zkcoord_semaphore **out,
                                                  zkcoord_error **err);

/**
 * Acquires `permits` permits, all at once, and blocks until they are held. Returns a new guard; free it with
 * zkcoord_guard_free(), which releases them.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `permits` is 0, more than 500, or more than the semaphore has.
 * The message of a timeout names holders. Otherwise as zkcoord_mutex_acquire().
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_semaphore_acquire(const zkcoord_semaphore *semaphore,
                                         int64_t permits,
                                         int64_t timeout_ms,
                                         zkcoord_guard **out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_semaphore_acquire().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_semaphore_acquire_async(const zkcoord_semaphore *semaphore,
                                               int64_t permits,
                                               int64_t timeout_ms,
                                               zkcoord_guard_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Acquires permits as zkcoord_semaphore_acquire() does, with options, which it borrows for the call; NULL means the
 * defaults.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_semaphore_acquire_with_options(const zkcoord_semaphore *semaphore,
                                                      int64_t permits,
                                                      int64_t timeout_ms,
                                                      const zkcoord_acquire_options *options,
                                                      zkcoord_guard **out,
                                                      zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_semaphore_acquire_with_options().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_semaphore_acquire_with_options_async(const zkcoord_semaphore *semaphore,
                                                            int64_t permits,
                                                            int64_t timeout_ms,
                                                            const zkcoord_acquire_options *options,
                                                            zkcoord_guard_fn done,
                                                            void *user_data,
                                                            zkcoord_destroy_fn destroy,
                                                            zkcoord_op **op,
                                                            zkcoord_error **err);

/**
 * Reads the holders of permits, one entry for each permit, and after them the waiters. Blocks for the server's
 * answer. Returns a new queue; free it with zkcoord_queue_free(). A warning in it tells if Curator or
 * zkcoord 0.3 has stored another number of permits.
 *
 * Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_semaphore_inspect(const zkcoord_semaphore *semaphore,
                                         int64_t timeout_ms,
                                         zkcoord_queue **out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_semaphore_inspect().
 * `done` receives the new queue.
 */
ZKCOORD_API
zkcoord_status zkcoord_semaphore_inspect_async(const zkcoord_semaphore *semaphore,
                                               int64_t timeout_ms,
                                               zkcoord_queue_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Returns new statistics as zkcoord_mutex_stats() does; free them with zkcoord_stats_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_semaphore_stats(const zkcoord_semaphore *semaphore,
                                       zkcoord_stats **out,
                                       zkcoord_error **err);

/**
 * Takes ownership of the semaphore and frees it. NULL is allowed. Its guards stay valid.
 */
ZKCOORD_API void zkcoord_semaphore_free(zkcoord_semaphore *semaphore);

/* Run loops, which decide when the function of a leader or of a shard runs ----------------------------------------- */

/**
 * A loop that acquires locks in the background and offers each as a piece of work. The caller starts the work, calls its
 * own function, and reports how that ended; the loop decides what follows. Created by zkcoord_election_run_loop(),
 * zkcoord_shards_run_loop() and zkcoord_once_run_loop(). docs/c.md has an example.
 */
typedef struct zkcoord_run_loop zkcoord_run_loop;

/**
 * One call of the caller's function, under one lock.
 */
typedef struct zkcoord_work zkcoord_work;

/**
 * How a function ended.
 */
typedef enum {
    /**
     * It succeeded, or stopped without an error.
     */
    ZKCOORD_WORK_OUTCOME_RETURNED = 0,
    /**
     * It failed with ZKCOORD_STATUS_LOCK_LOST or a cancellation. That is a failure only if its own lock is still held.
     */
    ZKCOORD_WORK_OUTCOME_INTERRUPTED = 1,
    /**
     * It failed with any other error.
     */
    ZKCOORD_WORK_OUTCOME_FAILED = 2,
    /**
     * It failed in a way that must end the loop, even one that retries.
     */
    ZKCOORD_WORK_OUTCOME_ABORTED = 3,
} zkcoord_work_outcome;

/**
 * What the caller does with the result or the error of a function.
 */
typedef enum {
    /**
     * Discard it.
     */
    ZKCOORD_VERDICT_CONTINUE = 0,
    /**
     * Handle the error. The work is retried after 1 s; the pause doubles with each failure in a row, up to 30 s.
     */
    ZKCOORD_VERDICT_REPORT = 1,
    /**
     * The loop is ending, and this is its result.
     */
    ZKCOORD_VERDICT_RETURN = 2,
    /**
     * The loop is ending, and this is its error.
     */
    ZKCOORD_VERDICT_RAISE = 3,
} zkcoord_verdict;

/**
 * Called when zkcoord_run_loop_next_async() has completed. The callee owns the work, which is NULL after a failure.
 */
typedef void (*zkcoord_work_fn)(zkcoord_status status, zkcoord_work *work, const zkcoord_error *error, void *user_data);

/**
 * Blocks until there is work. Returns new work; free it with zkcoord_work_free(). Returns NULL with ZKCOORD_STATUS_OK
 * once the loop has ended and all work that was started is complete.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if no work comes in time; the next call continues. The error that ended the loop
 * takes the place of NULL: ZKCOORD_STATUS_CLOSED, or one of zkcoord_election_campaign() or zkcoord_shard_worker_next().
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_run_loop_next(const zkcoord_run_loop *run_loop,
                                     int64_t timeout_ms,
                                     zkcoord_work **out,
                                     zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_run_loop_next().
 * `done` receives the new work, or NULL with ZKCOORD_STATUS_OK when the loop has ended.
 */
ZKCOORD_API
zkcoord_status zkcoord_run_loop_next_async(const zkcoord_run_loop *run_loop,
                                           int64_t timeout_ms,
                                           zkcoord_work_fn done,
                                           void *user_data,
                                           zkcoord_destroy_fn destroy,
                                           zkcoord_op **op,
                                           zkcoord_error **err);

/**
 * Ends the loop, in the background: no further work starts, and its guards are lost, except that of a running job.
 * NULL is allowed. May be called again.
 */
ZKCOORD_API void zkcoord_run_loop_leave(const zkcoord_run_loop *run_loop);

/**
 * Takes ownership of the loop and frees it, which ends it. NULL is allowed. Its work stays valid.
 */
ZKCOORD_API void zkcoord_run_loop_free(zkcoord_run_loop *run_loop);

/**
 * Returns the number of the shard; -1 for the work of a leader or a job, and for NULL.
 */
ZKCOORD_API int64_t zkcoord_work_shard(const zkcoord_work *work);

/**
 * Returns a new guard of the work's lock; free it with zkcoord_guard_free(). Returns NULL for NULL. The function must stop
 * when the lock is lost.
 */
ZKCOORD_API zkcoord_guard *zkcoord_work_guard(const zkcoord_work *work);

/**
 * Announces that the function is about to run on the calling thread. If another thread closes the client or exits the
 * process, it waits for zkcoord_work_complete(), for the grace period at most. Where tasks share threads, name them with
 * zkcoord_set_thread_owner().
 *
 * Returns false if the function must not be called, because the lock is lost or the loop is ending; the work is then
 * complete. Also returns false for NULL and in a child of fork().
 */
ZKCOORD_API ZKCOORD_MUST_USE bool zkcoord_work_start(const zkcoord_work *work);

/**
 * Reports how the function ended, releases the lock in the background, and returns what follows. `message` describes
 * a failure for the log, and may be NULL. Later calls have no effect, and return ZKCOORD_VERDICT_CONTINUE. In a child
 * of fork() the verdict ends the loop.
 *
 * If a zkcoord call caused the failure, include its zkcoord_error_message(), so that an outage does not end the loop.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `outcome` is not a zkcoord_work_outcome.
 */
ZKCOORD_API
zkcoord_status zkcoord_work_complete(const zkcoord_work *work,
                                     int32_t outcome,
                                     const char *message,
                                     zkcoord_verdict *out,
                                     zkcoord_error **err);

/**
 * Takes ownership of the work and frees it. NULL is allowed. Work that is not complete is offered again once its guards
 * have been freed too.
 */
ZKCOORD_API void zkcoord_work_free(zkcoord_work *work);

/* Options for jobs that run once ----------------------------------------------------------------------------------- */

/**
 * Options for zkcoord_once_new_with_options(): the job runs once in each period, for each time of a schedule, or for each
 * key, and without any of them once and never again. Must not be set by two threads at the same time, nor while they are
 * in use.
 */
typedef struct zkcoord_once_options zkcoord_once_options;

/**
 * Returns new options with the default values; free them with zkcoord_once_options_free().
 */
ZKCOORD_API zkcoord_once_options *zkcoord_once_options_new(void);

/**
 * Sets the period in milliseconds, from 1 to a century.
 *
 * The first run sets the job's hour, and each period begins a quarter of its length before that hour. So starts
 * that vary by less than a quarter of a period neither repeat a run nor leave one out, and a late run does not cost
 * the next one. Only the clock of the ensemble's leader counts.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `every_ms` is negative. zkcoord_once_new_with_options() checks the
 * rest.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_options_set_every(zkcoord_once_options *options,
                                              int64_t every_ms,
                                              zkcoord_error **err);

/**
 * Sets the schedule, a cron expression like "0 2 1 * *". The job is due if it has never run, or if one of these times
 * has come since the last run began. zkcoord_once_run_loop() runs it at these times.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `schedule` is NULL or not UTF-8. zkcoord_once_new_with_options() checks
 * the rest.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_options_set_schedule(zkcoord_once_options *options,
                                                 const char *schedule,
                                                 zkcoord_error **err);

/**
 * Sets the time zone of the schedule, by its IANA name, like "Europe/Berlin". Default "UTC".
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `tz` is NULL or not UTF-8. zkcoord_once_new_with_options() checks the
 * rest.
 */
ZKCOORD_API zkcoord_status zkcoord_once_options_set_tz(zkcoord_once_options *options, const char *tz, zkcoord_error **err);

/**
 * Skips a scheduled time once it is older than this many milliseconds, even if the job has never run or its run has
 * failed. By default there is no limit.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `max_delay_ms` is negative. zkcoord_once_new_with_options() checks the
 * rest.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_options_set_max_delay(zkcoord_once_options *options,
                                                  int64_t max_delay_ms,
                                                  zkcoord_error **err);

/**
 * Starts at most this many runs for one scheduled time, period or key, over all hosts; a crash counts too. After a
 * failure, all hosts wait for 10 s, doubling up to 6 minutes. After the last attempt, the job is given up until its next
 * time, zkcoord_once_trigger() or zkcoord_once_forget(). By default there is no limit.
 *
 * zkcoord_once_new_with_options() checks that it is from 1 to 1000000.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_options_set_attempts(zkcoord_once_options *options,
                                                 uint32_t attempts,
                                                 zkcoord_error **err);

/**
 * Sets the key, such as the date or the name of a release. Jobs with different keys are independent. Each key leaves
 * a few small nodes, until zkcoord_once_forget().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `key` is NULL or not UTF-8. zkcoord_once_new_with_options() refuses
 * an empty key, and a key together with a period or a schedule.
 */
ZKCOORD_API zkcoord_status zkcoord_once_options_set_key(zkcoord_once_options *options, const char *key, zkcoord_error **err);

/**
 * Sets from when on a run counts: "success" (the default) or "start". A run that does not count is repeated by the
 * next client that asks. With "start" the job is never started twice, even if it fails.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other name.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_options_set_counted(zkcoord_once_options *options,
                                                const char *counted,
                                                zkcoord_error **err);

/**
 * Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_options_set_name(zkcoord_once_options *options,
                                             const char *name,
                                             zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_once_options_free().
 */
ZKCOORD_API zkcoord_once_options *zkcoord_once_options_clone(const zkcoord_once_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Jobs that were created with them are not affected.
 */
ZKCOORD_API void zkcoord_once_options_free(zkcoord_once_options *options);

/* The turn to run a job -------------------------------------------------------------------------------------------- */

/**
 * The answer to zkcoord_once_begin(): either it is the caller's turn to run the job, or zkcoord_turn_why() says why not.
 *
 * While it is the caller's turn, no other client runs the job. If the turn and its guard are freed without
 * zkcoord_turn_succeed(), the run has failed, and the next client that asks runs the job, unless a run counts from its
 * start. Without zkcoord_turn_start() either, that prints a warning.
 */
typedef struct zkcoord_turn zkcoord_turn;

/**
 * Called when zkcoord_once_begin_async() has completed. The callee owns the turn, which is NULL after a failure.
 */
typedef void (*zkcoord_turn_fn)(zkcoord_status status, zkcoord_turn *turn, const zkcoord_error *error, void *user_data);

/**
 * Returns a new guard of the job's lock, with the fencing token, if it is the caller's turn; free it with
 * zkcoord_guard_free(). Returns NULL if it is not, and for NULL. The job must stop when the lock is lost. The lock is
 * released when the turn and all its guards have been freed.
 */
ZKCOORD_API zkcoord_guard *zkcoord_turn_guard(const zkcoord_turn *turn);

/**
 * Returns why it is not the caller's turn: "running" if another client runs the job, "done" if it has been run, "paused",
 * "backing_off" after a failure, or "given_up" after its last attempt. Returns NULL if it is the caller's turn, and for NULL. Valid
 * until the end of the process.
 */
ZKCOORD_API
const char *zkcoord_turn_why(const zkcoord_turn *turn);

/**
 * Returns the identity of the client that runs, has run or has paused the job; see zkcoord_options_set_identity(). Returns
 * NULL if it is the caller's turn, and for NULL. Valid until the turn is freed.
 */
ZKCOORD_API const char *zkcoord_turn_by(const zkcoord_turn *turn);

/**
 * Returns the time at which that client did so, in milliseconds since 1970 by the server's clock. Returns 0 if it is the
 * caller's turn, and for NULL.
 */
ZKCOORD_API int64_t zkcoord_turn_since(const zkcoord_turn *turn);

/**
 * Announces that the job is about to run on the calling thread. If another thread closes the client or exits the
 * process, it waits for the end of the turn, for the grace period at most. Set `can_stop` if the job watches
 * its guard, which is then lost after two thirds of that time. Where tasks share threads, name them with
 * zkcoord_set_thread_owner().
 *
 * Fails with ZKCOORD_STATUS_CLOSED if the session is about to close; the turn is then withdrawn. Fails with
 * ZKCOORD_STATUS_LOCK_LOST if the turn is over, and with ZKCOORD_STATUS_INVALID_ARGUMENT if it is not the caller's turn.
 * The job must not run after a failure.
 */
ZKCOORD_API ZKCOORD_MUST_USE zkcoord_status zkcoord_turn_start(const zkcoord_turn *turn, bool can_stop, zkcoord_error **err);

/**
 * Reports that the job has succeeded, so that no client runs it again in this period or for this key, and releases the
 * lock, also if the report fails. Blocks until the server has confirmed it.
 *
 * Fails with ZKCOORD_STATUS_LOCK_LOST if the lock was lost before: another client may run the job again. Fails with
 * ZKCOORD_STATUS_INDETERMINATE if `timeout_ms` expires first, or if it is negative the session timeout; the report
 * continues in the background. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if it is not the caller's turn, and if the
 * success was reported before. ZKCOORD_STATUS_WOULD_DEADLOCK leaves the turn unchanged.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_turn_succeed(const zkcoord_turn *turn,
                                    int64_t timeout_ms,
                                    zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_turn_succeed().
 */
ZKCOORD_API
zkcoord_status zkcoord_turn_succeed_async(const zkcoord_turn *turn,
                                          int64_t timeout_ms,
                                          zkcoord_done_fn done,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_op **op,
                                          zkcoord_error **err);

/**
 * Gives the turn up because the job could not be started, and releases the lock. The run neither counts, even from its
 * start, nor has it failed. Blocks and fails as zkcoord_turn_succeed() does.
 */
ZKCOORD_API zkcoord_status zkcoord_turn_withdraw(const zkcoord_turn *turn, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_turn_withdraw().
 */
ZKCOORD_API
zkcoord_status zkcoord_turn_withdraw_async(const zkcoord_turn *turn,
                                           int64_t timeout_ms,
                                           zkcoord_done_fn done,
                                           void *user_data,
                                           zkcoord_destroy_fn destroy,
                                           zkcoord_op **op,
                                           zkcoord_error **err);

/**
 * Takes ownership of the turn and frees it. NULL is allowed.
 */
ZKCOORD_API void zkcoord_turn_free(zkcoord_turn *turn);

/* The past and the next run of a job ------------------------------------------------------------------------------- */

/**
 * The answer of zkcoord_once_status(). It does not change. Its times are milliseconds since 1970 by the clock of the
 * ensemble's leader, and 0 if there is none. For NULL the functions below return the value for "none", or false.
 */
typedef struct zkcoord_job_status zkcoord_job_status;

/**
 * Called when zkcoord_once_status_async() has completed. The callee owns `job_status`, which is NULL after a failure.
 */
typedef void (*zkcoord_job_status_fn)(zkcoord_status status,
                                      zkcoord_job_status *job_status,
                                      const zkcoord_error *error,
                                      void *user_data);

/**
 * Returns the time at which the last successful run ended.
 */
ZKCOORD_API int64_t zkcoord_job_status_last_success(const zkcoord_job_status *job_status);

/**
 * Returns the time at which the last failed run began. A run has failed too if its process died.
 */
ZKCOORD_API int64_t zkcoord_job_status_last_failure(const zkcoord_job_status *job_status);

/**
 * Returns the duration of the last successful run in milliseconds; -1 if there is none.
 */
ZKCOORD_API int64_t zkcoord_job_status_duration_ms(const zkcoord_job_status *job_status);

/**
 * Returns the identity of the client that runs the job, or began the last run; NULL if there is none. Valid until the
 * status is freed.
 */
ZKCOORD_API const char *zkcoord_job_status_by(const zkcoord_job_status *job_status);

/**
 * Returns whether a client runs the job.
 */
ZKCOORD_API bool zkcoord_job_status_running(const zkcoord_job_status *job_status);

/**
 * Returns the time of the next run that is to begin, which may have passed. There is none without a period or a schedule.
 */
ZKCOORD_API int64_t zkcoord_job_status_next_due(const zkcoord_job_status *job_status);

/**
 * Returns true from when a run fails or is late until a run succeeds; false for NULL. Late means by five minutes, or by a
 * quarter of the time between two runs if that is less. A job that has never run is overdue, unless it is waiting for its
 * first scheduled time. A paused job is never overdue.
 */
ZKCOORD_API bool zkcoord_job_status_overdue(const zkcoord_job_status *job_status);

/**
 * Returns whether the job is paused.
 */
ZKCOORD_API bool zkcoord_job_status_paused(const zkcoord_job_status *job_status);

/**
 * Returns true from a trigger until its run starts.
 */
ZKCOORD_API bool zkcoord_job_status_triggered(const zkcoord_job_status *job_status);

/**
 * Returns the number of attempts at the last run; 0 once it has succeeded, and for a job without a limit of attempts.
 */
ZKCOORD_API uint32_t zkcoord_job_status_attempts(const zkcoord_job_status *job_status);

/**
 * Returns true from when the last attempt has failed until the job's next time.
 */
ZKCOORD_API bool zkcoord_job_status_given_up(const zkcoord_job_status *job_status);

/**
 * Takes ownership of the status and frees it. NULL is allowed.
 */
ZKCOORD_API void zkcoord_job_status_free(zkcoord_job_status *job_status);

/* A job that runs once per period or per key ----------------------------------------------------------------------- */

/**
 * A job that runs at most once per period, per time of a schedule, or per key, over all clients. A mutex alone does not
 * remember: the second of two hosts that start a job a second apart would run it again.
 *
 * @code
 * zkcoord_turn *turn = NULL;
 * if (zkcoord_once_begin(nightly, 0, &turn, &err)) goto done;
 * zkcoord_guard *guard = zkcoord_turn_guard(turn);
 * if (guard) {
 *     write_report(zkcoord_guard_token(guard));
 *     if (zkcoord_turn_succeed(turn, 5000, &err)) goto done;
 * }
 * @endcode
 */
typedef struct zkcoord_once zkcoord_once;

/**
 * Creates a job at `path`, an absolute znode path below the client's chroot, that runs once and never again. Sends no
 * request. Borrows both for the call. Returns a new job; free it with zkcoord_once_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_new(const zkcoord_client *client,
                                const char *path,
                                zkcoord_once **out,
                                zkcoord_error **err);

/**
 * Creates a job as zkcoord_once_new() does, with options, such as the period; it borrows them for the call. NULL means
 * the defaults.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if an option is invalid, or more than one of period, schedule and key
 * is set.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_new_with_options(const zkcoord_client *client,
                                             const char *path,
                                             const zkcoord_once_options *options,
                                             zkcoord_once **out,
                                             zkcoord_error **err);

/**
 * Asks for the turn to run the job, and returns the answer as a new turn; free it with zkcoord_turn_free(). Blocks for
 * the server's answers: one round trip if the job is done, and about five otherwise.
 *
 * While another client runs the job, this waits for the outcome until `timeout_ms` expires, and takes over if that client
 * fails or dies. With a negative timeout it waits at most until the next run is due, and with 0 not at all. A call up to a
 * minute before a scheduled time first waits for that time, if its timeout allows that.
 *
 * With a negative timeout, a call skips a recurring job if eight others have waited for its run for 30 s. Such a call takes
 * over 10 s after a failure, and at once after a planned stop. Closing the client ends any wait for a recurring job with a
 * skip.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if the servers do not answer in time, with ZKCOORD_STATUS_BAD_DATA if the job's
 * record was written by another program, and with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the
 * server refuses. With a negative timeout, it fails with ZKCOORD_STATUS_CONNECTION_LOST if no server answers for the
 * connect timeout. If runs count from their start, it fails with ZKCOORD_STATUS_INDETERMINATE if the start may have been
 * recorded.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_once_begin(const zkcoord_once *once,
                                  int64_t timeout_ms,
                                  zkcoord_turn **out,
                                  zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_once_begin().
 * `done` receives the new turn.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_begin_async(const zkcoord_once *once,
                                        int64_t timeout_ms,
                                        zkcoord_turn_fn done,
                                        void *user_data,
                                        zkcoord_destroy_fn destroy,
                                        zkcoord_op **op,
                                        zkcoord_error **err);

/**
 * Like zkcoord_once_begin(), for a program that needs the work of a job that does not recur, such as a migration.
 *
 * Fails with ZKCOORD_STATUS_NOT_DONE instead of skipping such a job, unless it is done. With a timeout of 0, it also skips
 * one that runs elsewhere or backs off.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_once_begin_checked(const zkcoord_once *once,
                                          int64_t timeout_ms,
                                          zkcoord_turn **out,
                                          zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_once_begin_checked().
 * `done` receives the new turn.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_begin_checked_async(const zkcoord_once *once,
                                                int64_t timeout_ms,
                                                zkcoord_turn_fn done,
                                                void *user_data,
                                                zkcoord_destroy_fn destroy,
                                                zkcoord_op **op,
                                                zkcoord_error **err);

/**
 * Starts a loop that offers work for each scheduled time or period, on one of the clients that run such a loop. Returns a
 * new loop; free it with zkcoord_run_loop_free().
 *
 * A new schedule waits for its first time. ZKCOORD_WORK_OUTCOME_RETURNED records a success, and a failure is retried with
 * a back-off. The loop ends without an error after zkcoord_once_leave(), or when the client is closed.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the job has neither a schedule nor a period.
 */
ZKCOORD_API zkcoord_status zkcoord_once_run_loop(const zkcoord_once *once, zkcoord_run_loop **out, zkcoord_error **err);

/**
 * Ends the run loops of this object, or its first one if none has started yet. A run that is under way keeps its lock until
 * it is complete. From now on, calls without a timeout no longer stand by. Does not block. NULL is allowed.
 */
ZKCOORD_API void zkcoord_once_leave(const zkcoord_once *once);

/**
 * Reads the past and the next run of the job, and returns them as a new status; free it with zkcoord_job_status_free().
 * Without a period or a schedule in the options, that of the last run counts. Blocks for the server's answers.
 *
 * Fails with ZKCOORD_STATUS_BAD_DATA if the job's record was written by another program, and with
 * ZKCOORD_STATUS_NOT_AUTHORIZED if the client may not read it, or may write at no node at or above it: only a write tells
 * the leader's time.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_status(const zkcoord_once *once,
                                   int64_t timeout_ms,
                                   zkcoord_job_status **out,
                                   zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_once_status().
 * `done` receives the new status.
 */
ZKCOORD_API
zkcoord_status zkcoord_once_status_async(const zkcoord_once *once,
                                         int64_t timeout_ms,
                                         zkcoord_job_status_fn done,
                                         void *user_data,
                                         zkcoord_destroy_fn destroy,
                                         zkcoord_op **op,
                                         zkcoord_error **err);

/**
 * Forgets all runs and attempts, so that the job is due at once. A run that is under way is not affected, and will
 * count. A paused job stays paused. Blocks until the server has answered.
 *
 * Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses, and with ZKCOORD_STATUS_INDETERMINATE if `timeout_ms`
 * expires after the request was sent.
 */
ZKCOORD_API zkcoord_status zkcoord_once_forget(const zkcoord_once *once, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_once_forget().
 */
ZKCOORD_API
zkcoord_status zkcoord_once_forget_async(const zkcoord_once *once,
                                         int64_t timeout_ms,
                                         zkcoord_done_fn done,
                                         void *user_data,
                                         zkcoord_destroy_fn destroy,
                                         zkcoord_op **op,
                                         zkcoord_error **err);

/**
 * Pauses the job on all hosts, until zkcoord_once_resume(). Once this has returned, only zkcoord_once_trigger() starts a
 * run. One that is under way finishes. Blocks until the server has answered.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if no job has been run or served at this path, with
 * ZKCOORD_STATUS_BAD_DATA if another program has written its nodes, and otherwise as zkcoord_once_forget() does.
 */
ZKCOORD_API zkcoord_status zkcoord_once_pause(const zkcoord_once *once, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_once_pause().
 */
ZKCOORD_API
zkcoord_status zkcoord_once_pause_async(const zkcoord_once *once,
                                        int64_t timeout_ms,
                                        zkcoord_done_fn done,
                                        void *user_data,
                                        zkcoord_destroy_fn destroy,
                                        zkcoord_op **op,
                                        zkcoord_error **err);

/**
 * Ends a pause, if there is one. One run then makes up for the times that were missed. Blocks and fails as
 * zkcoord_once_pause() does.
 */
ZKCOORD_API zkcoord_status zkcoord_once_resume(const zkcoord_once *once, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_once_resume().
 */
ZKCOORD_API
zkcoord_status zkcoord_once_resume_async(const zkcoord_once *once,
                                         int64_t timeout_ms,
                                         zkcoord_done_fn done,
                                         void *user_data,
                                         zkcoord_destroy_fn destroy,
                                         zkcoord_op **op,
                                         zkcoord_error **err);

/**
 * Makes one more run due, even if the job is done, paused or given up, and leaves the schedule as it is. All triggers
 * before that run starts count as one. Does not wait for the run; blocks and fails as zkcoord_once_pause() does.
 */
ZKCOORD_API zkcoord_status zkcoord_once_trigger(const zkcoord_once *once, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_once_trigger().
 */
ZKCOORD_API
zkcoord_status zkcoord_once_trigger_async(const zkcoord_once *once,
                                          int64_t timeout_ms,
                                          zkcoord_done_fn done,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_op **op,
                                          zkcoord_error **err);

/**
 * Takes ownership of the job and frees it. NULL is allowed. Its turns stay valid.
 */
ZKCOORD_API void zkcoord_once_free(zkcoord_once *once);

/* The election of a leader ----------------------------------------------------------------------------------------- */

/**
 * An election of one leader among all clients of a path. Candidates lead in the order in which they campaign.
 *
 * On the same path it elects one leader together with Curator's LeaderSelector or, with the scheme "kazoo", kazoo's
 * Election. Curator's LeaderLatch uses other names: it neither sees these candidates nor is seen by them.
 *
 * The functions that return the leader return a zkcoord_queue that contains it alone, at index 0, or NULL if there is no
 * candidate: zkcoord_queue_identity(leader, 0) names it.
 */
typedef struct zkcoord_election zkcoord_election;

/**
 * Creates an election at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for
 * the call. Returns a new election; free it with zkcoord_election_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_election_new(const zkcoord_client *client,
                                    const char *path,
                                    zkcoord_election **out,
                                    zkcoord_error **err);

/**
 * Creates an election as zkcoord_election_new() does, with options, which it borrows for the call; NULL means the
 * defaults.
 */
ZKCOORD_API
zkcoord_status zkcoord_election_new_with_options(const zkcoord_client *client,
                                                 const char *path,
                                                 const zkcoord_mutex_options *options,
                                                 zkcoord_election **out,
                                                 zkcoord_error **err);

/**
 * Blocks until this client leads. It leads for as long as the guard is held. Borrows `options` for the call; NULL means
 * the defaults. Returns a new guard; free it with zkcoord_guard_free(), which ends the leadership.
 *
 * Fails as zkcoord_mutex_acquire() does. Waits for a leadership of the same thread, unless the options of the election
 * name its owner: then it fails with ZKCOORD_STATUS_WOULD_DEADLOCK.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_election_campaign(const zkcoord_election *election,
                                         int64_t timeout_ms,
                                         const zkcoord_acquire_options *options,
                                         zkcoord_guard **out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_election_campaign().
 * `done` receives the new guard.
 */
ZKCOORD_API
zkcoord_status zkcoord_election_campaign_async(const zkcoord_election *election,
                                               int64_t timeout_ms,
                                               const zkcoord_acquire_options *options,
                                               zkcoord_guard_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Starts a loop that campaigns, and offers work whenever this client leads. Returns a new loop; free it with
 * zkcoord_run_loop_free().
 *
 * The loop campaigns again after a loss, and ends when a function returns while it leads. A failure ends it too, unless
 * `retry` is set: the candidate then steps down, backs off, and campaigns again.
 */
ZKCOORD_API
zkcoord_status zkcoord_election_run_loop(const zkcoord_election *election,
                                         bool retry,
                                         zkcoord_run_loop **out,
                                         zkcoord_error **err);

/**
 * Returns whether this client certainly leads at this moment, by a campaign with this object; false for NULL and in a
 * child of fork(). Sends no request.
 */
ZKCOORD_API bool zkcoord_election_is_leader(const zkcoord_election *election);

/**
 * Stops leading: the guard is lost, which is reported as every loss, and the next candidate leads when the started work
 * is complete. The guard of a campaign keeps the lock until it is released, for the grace period at most. Returns whether this
 * client led by a campaign with this object; false for NULL and in a child of fork(). Does not block.
 *
 * It also ends the run loops of this object, but not a zkcoord_election_campaign() that is waiting.
 */
ZKCOORD_API
bool zkcoord_election_resign(const zkcoord_election *election);

/**
 * Like zkcoord_election_resign(), but if this object has not started a run loop yet, its first one ends at once. Use it to
 * shut down, since a signal may arrive before the loop starts. NULL is allowed.
 */
ZKCOORD_API void zkcoord_election_leave(const zkcoord_election *election);

/**
 * Reads who leads, and blocks for the server's answers. Returns a new queue with the leader, to be freed with
 * zkcoord_queue_free(), or NULL with ZKCOORD_STATUS_OK if there is no candidate. Takes two round trips.
 *
 * Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses, and with ZKCOORD_STATUS_SEQUENCE_EXHAUSTED if the
 * leader cannot be told because the numbers of the path are used up.
 */
ZKCOORD_API
zkcoord_status zkcoord_election_leader(const zkcoord_election *election,
                                       int64_t timeout_ms,
                                       zkcoord_queue **out,
                                       zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_election_leader().
 * `done` receives the leader, or NULL with ZKCOORD_STATUS_OK if there is no candidate.
 */
ZKCOORD_API
zkcoord_status zkcoord_election_leader_async(const zkcoord_election *election,
                                             int64_t timeout_ms,
                                             zkcoord_queue_fn done,
                                             void *user_data,
                                             zkcoord_destroy_fn destroy,
                                             zkcoord_op **op,
                                             zkcoord_error **err);

/**
 * Calls `fn` with the leader, soon, and then with each new one, until the subscription is freed. If leaders change faster
 * than `fn` returns, some are skipped, but never the latest one. Lost connections and the expiry of the session do not end
 * the calls.
 *
 * Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). Until
 * then it keeps the client's session open. See "Callbacks" above for `destroy`.
 *
 * `fn` owns the queue with the leader, which is NULL if there is no candidate. A failure, such as ZKCOORD_STATUS_CLOSED or
 * ZKCOORD_STATUS_NOT_AUTHORIZED, is passed to `fn` and ends the calls.
 */
ZKCOORD_API
zkcoord_status zkcoord_election_on_change(const zkcoord_election *election,
                                          zkcoord_queue_fn fn,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_subscription **subscription,
                                          zkcoord_error **err);

/**
 * Takes ownership of the election and frees it. NULL is allowed. Its guards stay valid.
 */
ZKCOORD_API void zkcoord_election_free(zkcoord_election *election);

/**
 * A watch that returns the leaders of an election, one after another. It has at most one watch on the server.
 */
typedef struct zkcoord_leader_watch zkcoord_leader_watch;

/**
 * Creates a watch on the leader of the election, which it borrows for the call. Sends no request. Returns a new
 * watch; free it with zkcoord_leader_watch_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_leader_watch_new(const zkcoord_election *election,
                                        zkcoord_leader_watch **out,
                                        zkcoord_error **err);

/**
 * Blocks until another candidate leads than at the previous call, or none, and returns the leader as
 * zkcoord_election_leader() does. The first call returns the current leader at once. If leaders change faster than
 * they are requested, some are skipped, but never the latest one.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if the leader does not change in time; the next call continues. Fails with
 * ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_SEQUENCE_EXHAUSTED as zkcoord_election_leader() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_leader_watch_next(const zkcoord_leader_watch *watch,
                                         int64_t timeout_ms,
                                         zkcoord_queue **out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_leader_watch_next().
 * `done` receives the leader, or NULL with ZKCOORD_STATUS_OK if there is no candidate.
 */
ZKCOORD_API
zkcoord_status zkcoord_leader_watch_next_async(const zkcoord_leader_watch *watch,
                                               int64_t timeout_ms,
                                               zkcoord_queue_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Takes ownership of the watch and frees it. NULL is allowed. The election is not affected.
 */
ZKCOORD_API void zkcoord_leader_watch_free(zkcoord_leader_watch *watch);

/* The members of a group ------------------------------------------------------------------------------------------- */

/**
 * The live members of a group, in the order in which they joined. It does not change. The functions below return NULL or 0
 * if the index is out of range, and if the list is NULL. Names and data are valid until the list is freed.
 */
typedef struct zkcoord_members zkcoord_members;

/**
 * Called with the members of a group. The callee owns the list, which is NULL after a failure.
 */
typedef void (*zkcoord_members_fn)(zkcoord_status status,
                                   zkcoord_members *members,
                                   const zkcoord_error *error,
                                   void *user_data);

/**
 * Returns the number of members. Their indexes begin with 0.
 */
ZKCOORD_API size_t zkcoord_members_count(const zkcoord_members *members);

/**
 * Returns the name with which the member joined. For a member of kazoo's parties it is the identifier.
 */
ZKCOORD_API const char *zkcoord_members_name(const zkcoord_members *members, size_t index);

/**
 * Returns the data with which the member joined, or that of its last update. A NUL follows it, so a text can be printed.
 */
ZKCOORD_API const uint8_t *zkcoord_members_data(const zkcoord_members *members, size_t index);

/**
 * Returns the number of bytes of the member's data, without the NUL that follows it.
 */
ZKCOORD_API size_t zkcoord_members_data_len(const zkcoord_members *members, size_t index);

/**
 * Returns the time at which the member joined, or joined again, in milliseconds since 1970 by the server's clock.
 */
ZKCOORD_API int64_t zkcoord_members_since(const zkcoord_members *members, size_t index);

/**
 * Returns the session of the member's client.
 */
ZKCOORD_API int64_t zkcoord_members_session_id(const zkcoord_members *members, size_t index);

/**
 * Takes ownership of the list and frees it. NULL is allowed. The group is not affected.
 */
ZKCOORD_API void zkcoord_members_free(zkcoord_members *members);

/* A member that this client has in a group ------------------------------------------------------------------------- */

/**
 * A member that this client has in a group. If the session expires, or somebody deletes the member's node, it joins again by
 * itself: with its latest data, as the last in the order, and as soon as its name is free.
 *
 * A membership excludes nobody from any work. A process that was paused can be out before it learns of it, so work that only
 * one may do needs a lock.
 */
typedef struct zkcoord_membership zkcoord_membership;

/**
 * Called when zkcoord_group_join_async() has completed. The callee owns the membership, which is NULL after a failure.
 */
typedef void (*zkcoord_membership_fn)(zkcoord_status status,
                                      zkcoord_membership *membership,
                                      const zkcoord_error *error,
                                      void *user_data);

/**
 * Called with whether a member is in its group.
 */
typedef void (*zkcoord_joined_fn)(bool is_joined, void *user_data);

/**
 * Returns the name of the member, which is valid until the membership is freed; NULL for NULL.
 */
ZKCOORD_API const char *zkcoord_membership_name(const zkcoord_membership *membership);

/**
 * Returns whether the member is in the group, as far as this client knows. False while there is no connection, while the
 * member is out, after it has left, for NULL, and in a child of fork(). Sends no request.
 */
ZKCOORD_API bool zkcoord_membership_is_joined(const zkcoord_membership *membership);

/**
 * Returns how often the member was out of the group and has joined again; 0 for NULL. A lost connection that the session
 * survives does not count. Sends no request.
 */
ZKCOORD_API uint64_t zkcoord_membership_rejoins(const zkcoord_membership *membership);

/**
 * Calls `fn` with the result of zkcoord_membership_is_joined(), soon, and then at each change of it, until the subscription is
 * freed or the member has left. No change is skipped.
 *
 * Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). See "Callbacks"
 * above for `destroy`.
 */
ZKCOORD_API
zkcoord_status zkcoord_membership_on_change(const zkcoord_membership *membership,
                                            zkcoord_joined_fn fn,
                                            void *user_data,
                                            zkcoord_destroy_fn destroy,
                                            zkcoord_subscription **subscription,
                                            zkcoord_error **err);

/**
 * Replaces the member's data by `len` bytes, at most 1,000,000, and blocks until the server has stored them. Borrows
 * `data` for the call. The member keeps its place in the order. While it is out, this waits until it has joined again.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if they are not stored in time; the update goes on in the background. Fails with
 * ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the server refuses, and the member keeps its data. Fails with
 * ZKCOORD_STATUS_CLOSED after the member has left.
 */
ZKCOORD_API
zkcoord_status zkcoord_membership_update(const zkcoord_membership *membership,
                                         const uint8_t *data,
                                         size_t len,
                                         int64_t timeout_ms,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_membership_update().
 */
ZKCOORD_API
zkcoord_status zkcoord_membership_update_async(const zkcoord_membership *membership,
                                               const uint8_t *data,
                                               size_t len,
                                               int64_t timeout_ms,
                                               zkcoord_done_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Leaves the group, and blocks until the server has confirmed it. May be called again. The membership must still be freed.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if the server does not confirm it in time; the member leaves in the background.
 */
ZKCOORD_API
zkcoord_status zkcoord_membership_leave(const zkcoord_membership *membership,
                                        int64_t timeout_ms,
                                        zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_membership_leave().
 */
ZKCOORD_API
zkcoord_status zkcoord_membership_leave_async(const zkcoord_membership *membership,
                                              int64_t timeout_ms,
                                              zkcoord_done_fn done,
                                              void *user_data,
                                              zkcoord_destroy_fn destroy,
                                              zkcoord_op **op,
                                              zkcoord_error **err);

/**
 * Takes ownership of the membership and frees it. The member leaves the group in the background. NULL is allowed.
 */
ZKCOORD_API void zkcoord_membership_free(zkcoord_membership *membership);

/* Groups of live members ------------------------------------------------------------------------------------------- */

/**
 * The live members below a path. It shares its path with Curator's GroupMember, and also lists the members of kazoo's Party.
 */
typedef struct zkcoord_group zkcoord_group;

/**
 * Creates a group at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for the
 * call. Returns a new group; free it with zkcoord_group_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_group_new(const zkcoord_client *client,
                                 const char *path,
                                 zkcoord_group **out,
                                 zkcoord_error **err);

/**
 * Joins the group with a name and `len` bytes of data, at most 1,000,000. Borrows both for the call. If a live member has
 * the name, blocks until it has left. Returns a new membership; free it with zkcoord_membership_free(), which leaves the
 * group.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if the name is not free in time, with ZKCOORD_STATUS_WOULD_DEADLOCK if there is no
 * timeout and this client is that member, and with ZKCOORD_STATUS_BAD_DATA if a persistent node has the name. Fails with
 * ZKCOORD_STATUS_INVALID_ARGUMENT if `name` is no valid name of a node, or starts with "_zkcoord".
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_group_join(const zkcoord_group *group,
                                  const char *name,
                                  const uint8_t *data,
                                  size_t len,
                                  int64_t timeout_ms,
                                  zkcoord_membership **out,
                                  zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_group_join().
 * `done` receives the new membership.
 */
ZKCOORD_API
zkcoord_status zkcoord_group_join_async(const zkcoord_group *group,
                                        const char *name,
                                        const uint8_t *data,
                                        size_t len,
                                        int64_t timeout_ms,
                                        zkcoord_membership_fn done,
                                        void *user_data,
                                        zkcoord_destroy_fn destroy,
                                        zkcoord_op **op,
                                        zkcoord_error **err);

/**
 * Lists the members, and blocks for the server's answers. The list reflects every join, update and leave that was
 * confirmed before the call. Returns a new list; free it with zkcoord_members_free(). Takes two round trips.
 *
 * Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_group_members(const zkcoord_group *group,
                                     int64_t timeout_ms,
                                     zkcoord_members **out,
                                     zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_group_members().
 * `done` receives the new list.
 */
ZKCOORD_API
zkcoord_status zkcoord_group_members_async(const zkcoord_group *group,
                                           int64_t timeout_ms,
                                           zkcoord_members_fn done,
                                           void *user_data,
                                           zkcoord_destroy_fn destroy,
                                           zkcoord_op **op,
                                           zkcoord_error **err);

/**
 * Calls `fn` with the members, soon, and then after each change, until the subscription is freed. If they change faster than
 * `fn` returns, changes are merged, but the latest one is never missed. Lost connections and the expiry of the session do not
 * end the calls.
 *
 * Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). Until
 * then it keeps the client's session open. See "Callbacks" above for `destroy`.
 *
 * `fn` owns the list. A failure, such as ZKCOORD_STATUS_CLOSED or ZKCOORD_STATUS_NOT_AUTHORIZED, is passed to `fn` and ends
 * the calls.
 */
ZKCOORD_API
zkcoord_status zkcoord_group_on_change(const zkcoord_group *group,
                                       zkcoord_members_fn fn,
                                       void *user_data,
                                       zkcoord_destroy_fn destroy,
                                       zkcoord_subscription **subscription,
                                       zkcoord_error **err);

/**
 * Takes ownership of the group and frees it. NULL is allowed. Its memberships and watches stay valid.
 */
ZKCOORD_API void zkcoord_group_free(zkcoord_group *group);

/**
 * A watch that returns the lists of members of a group, one after another. It has a watch on the server for the group and for
 * each member. A change costs at most two requests.
 */
typedef struct zkcoord_group_watch zkcoord_group_watch;

/**
 * Creates a watch on the members of the group, which it borrows for the call. Sends no request. Returns a new watch; free
 * it with zkcoord_group_watch_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_group_watch_new(const zkcoord_group *group,
                                       zkcoord_group_watch **out,
                                       zkcoord_error **err);

/**
 * Blocks until the members or their data differ from those of the previous call, and returns them as
 * zkcoord_group_members() does. The first call returns them at once. If they change faster than they are requested,
 * changes are merged, but the latest one is never missed.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if nothing changes in time; the next call continues.
 */
ZKCOORD_API
zkcoord_status zkcoord_group_watch_next(const zkcoord_group_watch *watch,
                                        int64_t timeout_ms,
                                        zkcoord_members **out,
                                        zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_group_watch_next().
 * `done` receives the new list.
 */
ZKCOORD_API
zkcoord_status zkcoord_group_watch_next_async(const zkcoord_group_watch *watch,
                                              int64_t timeout_ms,
                                              zkcoord_members_fn done,
                                              void *user_data,
                                              zkcoord_destroy_fn destroy,
                                              zkcoord_op **op,
                                              zkcoord_error **err);

/**
 * Takes ownership of the watch and frees it. NULL is allowed. The group is not affected.
 */
ZKCOORD_API void zkcoord_group_watch_free(zkcoord_group_watch *watch);

/* Shards: work that is spread over the live workers ---------------------------------------------------------------- */

/**
 * Pieces of work, numbered from 0, that are spread evenly over the live workers of a path.
 *
 * Each shard is a lock: it never has two owners, and its guard has a fencing token and reports a loss in time. When a worker
 * joins or leaves, as few shards move as possible. The guard of a shard that moves is lost. The next owner gets the shard
 * when the work is complete.
 */
typedef struct zkcoord_shards zkcoord_shards;

/**
 * Creates `count` shards at `path`, an absolute znode path below the client's chroot. All workers must give the same
 * count. Sends no request. Borrows both for the call. Returns new shards; free them with zkcoord_shards_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid or `count` is not from 1 to 65536.
 */
ZKCOORD_API
zkcoord_status zkcoord_shards_new(const zkcoord_client *client,
                                  const char *path,
                                  int64_t count,
                                  zkcoord_shards **out,
                                  zkcoord_error **err);

/**
 * Creates shards as zkcoord_shards_new() does, with the identity and the name of the options, which it borrows for the
 * call; NULL means the defaults. Shards have only the scheme "curator".
 */
ZKCOORD_API
zkcoord_status zkcoord_shards_new_with_options(const zkcoord_client *client,
                                               const char *path,
                                               int64_t count,
                                               const zkcoord_mutex_options *options,
                                               zkcoord_shards **out,
                                               zkcoord_error **err);

/**
 * Reads the owner of each shard that has one, in the order of the shards; zkcoord_queue_shard() returns their numbers.
 * Blocks for the server's answers. Returns a new queue; free it with zkcoord_queue_free().
 *
 * Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_shards_owners(const zkcoord_shards *shards,
                                     int64_t timeout_ms,
                                     zkcoord_queue **out,
                                     zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_shards_owners().
 * `done` receives the new queue.
 */
ZKCOORD_API
zkcoord_status zkcoord_shards_owners_async(const zkcoord_shards *shards,
                                           int64_t timeout_ms,
                                           zkcoord_queue_fn done,
                                           void *user_data,
                                           zkcoord_destroy_fn destroy,
                                           zkcoord_op **op,
                                           zkcoord_error **err);

/**
 * Starts a loop that joins as a worker, and offers work for each shard that it gets. Run the functions side by side.
 * Returns a new loop; free it with zkcoord_run_loop_free().
 *
 * A shard whose function returns early is offered again, at most once a second. A failure after the shard has moved is
 * only logged. An earlier one ends the loop, unless `retry` is set: that shard is then retried, and the others go on.
 */
ZKCOORD_API
zkcoord_status zkcoord_shards_run_loop(const zkcoord_shards *shards,
                                       bool retry,
                                       zkcoord_run_loop **out,
                                       zkcoord_error **err);

/**
 * Lets all workers and run loops of these shards leave, as zkcoord_shard_worker_leave() does. NULL is allowed.
 */
ZKCOORD_API void zkcoord_shards_leave(const zkcoord_shards *shards);

/**
 * Takes ownership of the shards and frees them. NULL is allowed. Their workers are not affected.
 */
ZKCOORD_API void zkcoord_shards_free(zkcoord_shards *shards);

/**
 * One worker of zkcoord_shards. It joins again by itself after its session has expired.
 */
typedef struct zkcoord_shard_worker zkcoord_shard_worker;

/**
 * Starts a worker, which joins in the background. Borrows the shards for the call. Returns a new worker; free it with
 * zkcoord_shard_worker_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_shard_worker_new(const zkcoord_shards *shards,
                                        zkcoord_shard_worker **out,
                                        zkcoord_error **err);

/**
 * Blocks until the worker gets a shard. Returns a new guard, whose shard zkcoord_guard_shard() returns, or NULL with
 * ZKCOORD_STATUS_OK when the worker has left. Work on the shard until the guard is lost, then free it with
 * zkcoord_guard_free(). A shard whose guard is freed or lost while it belongs to this worker is returned again, at most
 * once a second. Keep calling this: a shard that is not taken stays with the worker all the same.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if no shard comes in time; the next call continues. Fails with
 * ZKCOORD_STATUS_INVALID_ARGUMENT if live workers have another count, with ZKCOORD_STATUS_BAD_DATA if the path holds
 * other data, and as zkcoord_mutex_acquire() does; then the worker has left.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_shard_worker_next(const zkcoord_shard_worker *worker,
                                         int64_t timeout_ms,
                                         zkcoord_guard **out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_shard_worker_next().
 * `done` receives the new guard, or NULL with ZKCOORD_STATUS_OK when the worker has left.
 */
ZKCOORD_API
zkcoord_status zkcoord_shard_worker_next_async(const zkcoord_shard_worker *worker,
                                               int64_t timeout_ms,
                                               zkcoord_guard_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Lets the worker leave, in the background: its guards are lost, and other workers get its shards. NULL is allowed. May be
 * called again, and by any thread.
 */
ZKCOORD_API void zkcoord_shard_worker_leave(const zkcoord_shard_worker *worker);

/**
 * Takes ownership of the worker and frees it, which lets it leave. NULL is allowed. Its guards must still be freed.
 */
ZKCOORD_API void zkcoord_shard_worker_free(zkcoord_shard_worker *worker);

/* Options for counters --------------------------------------------------------------------------------------------- */

/**
 * Options for zkcoord_counter_new_with_options(), which also checks that they are consistent. Must not be set by two
 * threads at the same time, nor while they are in use.
 */
typedef struct zkcoord_counter_options zkcoord_counter_options;

/**
 * Returns new options with the default values; free them with zkcoord_counter_options_free().
 */
ZKCOORD_API zkcoord_counter_options *zkcoord_counter_options_new(void);

/**
 * Sets the format of the value in the node. All clients that share the counter must use the same format.
 * - "i64" (the default): 8 bytes, big-endian, as Curator's DistributedAtomicLong;
 * - "i32": 4 bytes, big-endian, as Curator's SharedCount and DistributedAtomicInteger, and kazoo's Counter with
 *   support_curator. Values must fit into an int32_t;
 * - "text": a decimal number in ASCII, as kazoo's Counter.
 *
 * Unless a format is set, eight bytes of text such as "12345678" are ZKCOORD_STATUS_BAD_DATA.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other name.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_options_set_format(zkcoord_counter_options *options,
                                                  const char *format,
                                                  zkcoord_error **err);

/**
 * Sets the value of a node that is missing or empty, from which the first change starts. Default: 0. It must be
 * within the bounds and the range of the format.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_options_set_default(zkcoord_counter_options *options,
                                                   int64_t value,
                                                   zkcoord_error **err);

/**
 * Sets the minimum value. A change whose result would be less fails with ZKCOORD_STATUS_OVERFLOW and changes
 * nothing. Default: the minimum of the format. The bound applies only to changes of this client through this
 * counter; values that others wrote are read unchanged, and may move towards the bounds.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_options_set_min(zkcoord_counter_options *options,
                                               int64_t value,
                                               zkcoord_error **err);

/**
 * Sets the maximum value. Default: the maximum of the format. Otherwise as zkcoord_counter_options_set_min().
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_options_set_max(zkcoord_counter_options *options,
                                               int64_t value,
                                               zkcoord_error **err);

/**
 * Sets whether the client finds out the outcome of a change whose reply is lost, for which it creates an ephemeral
 * child of the counter's node. Default: true. False is for nodes whose ACL forbids children: a change whose reply
 * is lost then fails with ZKCOORD_STATUS_INDETERMINATE, unless the node itself proves that the change was not
 * applied.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_options_set_exactly_once(zkcoord_counter_options *options,
                                                        bool exactly_once,
                                                        zkcoord_error **err);

/**
 * Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_options_set_name(zkcoord_counter_options *options,
                                                const char *name,
                                                zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_counter_options_free().
 */
ZKCOORD_API zkcoord_counter_options *zkcoord_counter_options_clone(const zkcoord_counter_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Counters that were created with them are not
 * affected.
 */
ZKCOORD_API void zkcoord_counter_options_free(zkcoord_counter_options *options);

/* The counter ------------------------------------------------------------------------------------------------------ */

/**
 * A counter that all clients of the ensemble share: an integer in a node, by default of 8 bytes as in Curator's
 * DistributedAtomicLong. A missing node counts as 0, or as the default value set in the options, and is created by the
 * first change.
 *
 * Every change is applied exactly once, even if the server's reply is lost. Changes that are requested while a write
 * is in progress share the next write, and each caller still gets the value after its own change. The functions that
 * change the value block until the server has answered.
 *
 * They fail with ZKCOORD_STATUS_OVERFLOW if the result would exceed the bounds or the range of the format, and with
 * ZKCOORD_STATUS_BAD_DATA if the node contains something other than a counter; nothing is written then. After
 * ZKCOORD_STATUS_TIMEOUT the change was not applied and will not be. They fail with ZKCOORD_STATUS_INDETERMINATE if
 * the change was sent and its outcome cannot be found out, and with ZKCOORD_STATUS_NOT_AUTHORIZED or
 * ZKCOORD_STATUS_QUOTA if the server refuses.
 */
typedef struct zkcoord_counter zkcoord_counter;

/**
 * Creates a counter at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both
 * for the call. Returns a new counter; free it with zkcoord_counter_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_new(const zkcoord_client *client,
                                   const char *path,
                                   zkcoord_counter **out,
                                   zkcoord_error **err);

/**
 * Creates a counter as zkcoord_counter_new() does, with options, which it borrows for the call; NULL means the
 * defaults.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if the minimum is greater than the maximum, and if the default
 * value is out of bounds or out of the range of the format.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_new_with_options(const zkcoord_client *client,
                                                const char *path,
                                                const zkcoord_counter_options *options,
                                                zkcoord_counter **out,
                                                zkcoord_error **err);

/**
 * Adds `delta`, which may be negative, and stores the new value in `*out`.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_add(const zkcoord_counter *counter,
                                   int64_t delta,
                                   int64_t timeout_ms,
                                   int64_t *out,
                                   zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_add().
 * `done` receives the new value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_add_async(const zkcoord_counter *counter,
                                         int64_t delta,
                                         int64_t timeout_ms,
                                         zkcoord_int64_fn done,
                                         void *user_data,
                                         zkcoord_destroy_fn destroy,
                                         zkcoord_op **op,
                                         zkcoord_error **err);

/**
 * Adds `delta`, as zkcoord_counter_add() does, but brings a result that exceeds the bounds or the range of the format
 * to the nearest limit instead of failing. Stores the new value in `*out`.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_add_saturating(const zkcoord_counter *counter,
                                              int64_t delta,
                                              int64_t timeout_ms,
                                              int64_t *out,
                                              zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_add_saturating().
 * `done` receives the new value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_add_saturating_async(const zkcoord_counter *counter,
                                                    int64_t delta,
                                                    int64_t timeout_ms,
                                                    zkcoord_int64_fn done,
                                                    void *user_data,
                                                    zkcoord_destroy_fn destroy,
                                                    zkcoord_op **op,
                                                    zkcoord_error **err);

/**
 * Adds 1 and stores the new value in `*out`.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_increment(const zkcoord_counter *counter,
                                         int64_t timeout_ms,
                                         int64_t *out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_increment().
 * `done` receives the new value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_increment_async(const zkcoord_counter *counter,
                                               int64_t timeout_ms,
                                               zkcoord_int64_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Subtracts 1 and stores the new value in `*out`.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_decrement(const zkcoord_counter *counter,
                                         int64_t timeout_ms,
                                         int64_t *out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_decrement().
 * `done` receives the new value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_decrement_async(const zkcoord_counter *counter,
                                               int64_t timeout_ms,
                                               zkcoord_int64_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Reads the value, and blocks for the server's answer. Stores it in `*out`. It includes every change acknowledged
 * before the call, whichever server is connected: the request carries a write that changes nothing, shared by the
 * calls of one moment.
 *
 * This and the other functions that only read fail with ZKCOORD_STATUS_BAD_DATA if the node contains something
 * other than a counter, and with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_get(const zkcoord_counter *counter,
                                   int64_t timeout_ms,
                                   int64_t *out,
                                   zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_get().
 * `done` receives the value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_get_async(const zkcoord_counter *counter,
                                         int64_t timeout_ms,
                                         zkcoord_int64_fn done,
                                         void *user_data,
                                         zkcoord_destroy_fn destroy,
                                         zkcoord_op **op,
                                         zkcoord_error **err);

/**
 * Reads the value that the connected server has, and stores it in `*out`. It may lag behind values that other
 * callers have already received. Blocks for the server's answer.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_get_stale(const zkcoord_counter *counter,
                                         int64_t timeout_ms,
                                         int64_t *out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_get_stale().
 * `done` receives the value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_get_stale_async(const zkcoord_counter *counter,
                                               int64_t timeout_ms,
                                               zkcoord_int64_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Sets the value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_set(const zkcoord_counter *counter,
                                   int64_t value,
                                   int64_t timeout_ms,
                                   zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_set().
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_set_async(const zkcoord_counter *counter,
                                         int64_t value,
                                         int64_t timeout_ms,
                                         zkcoord_done_fn done,
                                         void *user_data,
                                         zkcoord_destroy_fn destroy,
                                         zkcoord_op **op,
                                         zkcoord_error **err);

/**
 * Sets the value and stores the previous one in `*out`.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_get_and_set(const zkcoord_counter *counter,
                                           int64_t value,
                                           int64_t timeout_ms,
                                           int64_t *out,
                                           zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_get_and_set().
 * `done` receives the previous value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_get_and_set_async(const zkcoord_counter *counter,
                                                 int64_t value,
                                                 int64_t timeout_ms,
                                                 zkcoord_int64_fn done,
                                                 void *user_data,
                                                 zkcoord_destroy_fn destroy,
                                                 zkcoord_op **op,
                                                 zkcoord_error **err);

/**
 * Sets the value to `desired` if it is `expected`, and stores in `*out` whether it was.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_compare_and_set(const zkcoord_counter *counter,
                                               int64_t expected,
                                               int64_t desired,
                                               int64_t timeout_ms,
                                               bool *out,
                                               zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_compare_and_set().
 * `done` receives whether the value was `expected`.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_compare_and_set_async(const zkcoord_counter *counter,
                                                     int64_t expected,
                                                     int64_t desired,
                                                     int64_t timeout_ms,
                                                     zkcoord_bool_fn done,
                                                     void *user_data,
                                                     zkcoord_destroy_fn destroy,
                                                     zkcoord_op **op,
                                                     zkcoord_error **err);

/**
 * Reserves `n` consecutive numbers, `*out` to `*out + n - 1`, and stores the first of them in `*out`. The value
 * increases by `n`, to the last of them. No other call of this function or of zkcoord_counter_increment() returns
 * any of them, as long as no one decreases or sets the counter. The numbers of a call that fails may be lost.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `n` is less than 1.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_counter_reserve(const zkcoord_counter *counter,
                                       int64_t n,
                                       int64_t timeout_ms,
                                       int64_t *out,
                                       zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_reserve().
 * `done` receives the first of the numbers.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_reserve_async(const zkcoord_counter *counter,
                                             int64_t n,
                                             int64_t timeout_ms,
                                             zkcoord_int64_fn done,
                                             void *user_data,
                                             zkcoord_destroy_fn destroy,
                                             zkcoord_op **op,
                                             zkcoord_error **err);

/**
 * Deletes the counter: its value is the default again, and its node is removed; the next change creates it again. Does
 * nothing if it does not exist. Changes made after the deletion are never lost. The node stays, with the default,
 * if it has children other than those of the clients that count.
 *
 * If the reply to another client's change is lost at the same moment, that change fails with
 * ZKCOORD_STATUS_INDETERMINATE.
 */
ZKCOORD_API zkcoord_status zkcoord_counter_delete(const zkcoord_counter *counter, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_delete().
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_delete_async(const zkcoord_counter *counter,
                                            int64_t timeout_ms,
                                            zkcoord_done_fn done,
                                            void *user_data,
                                            zkcoord_destroy_fn destroy,
                                            zkcoord_op **op,
                                            zkcoord_error **err);

/**
 * Sets the value if the node contains something other than a counter, so that all other functions fail with
 * ZKCOORD_STATUS_BAD_DATA, and stores in `*out` whether it did. A valid value, a missing and an empty node stay as
 * they are. The bytes that are replaced are lost.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_repair(const zkcoord_counter *counter,
                                      int64_t value,
                                      int64_t timeout_ms,
                                      bool *out,
                                      zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_repair().
 * `done` receives whether the value was set.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_repair_async(const zkcoord_counter *counter,
                                            int64_t value,
                                            int64_t timeout_ms,
                                            zkcoord_bool_fn done,
                                            void *user_data,
                                            zkcoord_destroy_fn destroy,
                                            zkcoord_op **op,
                                            zkcoord_error **err);

/**
 * Returns new statistics: how long the changes through this counter took so far. Free them with
 * zkcoord_stats_free(). Sends no request.
 */
ZKCOORD_API zkcoord_status zkcoord_counter_stats(const zkcoord_counter *counter, zkcoord_stats **out, zkcoord_error **err);

/**
 * Takes ownership of the counter and frees it. NULL is allowed. Operations in progress continue, and its watches stay
 * valid.
 */
ZKCOORD_API void zkcoord_counter_free(zkcoord_counter *counter);

/* A counter's value with the version of its node ------------------------------------------------------------------- */

/**
 * Called when zkcoord_counter_versioned_async() has completed. Value and version are 0 after a failure.
 */
typedef void (*zkcoord_versioned_fn)(zkcoord_status status,
                                     int64_t value,
                                     int32_t version,
                                     const zkcoord_error *error,
                                     void *user_data);

/**
 * Reads the value as zkcoord_counter_get() does, and blocks for the server's answer. Stores the value in `*out`, and
 * in `*out_version` the version of the node: how often it was written since its creation, or -1 if it is missing.
 * `*out_version` is 0 after a failure. Neither may be NULL.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_versioned(const zkcoord_counter *counter,
                                         int64_t timeout_ms,
                                         int64_t *out,
                                         int32_t *out_version,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_versioned(). `done` receives the value and the version.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_versioned_async(const zkcoord_counter *counter,
                                               int64_t timeout_ms,
                                               zkcoord_versioned_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/* Watching the value of a counter ---------------------------------------------------------------------------------- */

/**
 * Calls `fn` with the counter's current value, soon, and then with each new value, until the subscription is freed. If
 * values change faster than `fn` returns, some are skipped, but never the latest one. Lost connections and the expiry
 * of the session do not end the calls.
 *
 * Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). Until
 * then it keeps the client's session open. See "Callbacks" above for `destroy`.
 *
 * `fn` is also called with failures. After ZKCOORD_STATUS_BAD_DATA, which means that the node contains something other
 * than a counter, it is called with later values. Any other failure, such as ZKCOORD_STATUS_CLOSED or
 * ZKCOORD_STATUS_NOT_AUTHORIZED, ends the calls. `error` is valid until `fn` returns.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_on_change(const zkcoord_counter *counter,
                                         zkcoord_int64_fn fn,
                                         void *user_data,
                                         zkcoord_destroy_fn destroy,
                                         zkcoord_subscription **subscription,
                                         zkcoord_error **err);

/**
 * A watch that returns the values of a counter, one after another. It has at most one watch on the server.
 */
typedef struct zkcoord_counter_watch zkcoord_counter_watch;

/**
 * Creates a watch on the counter, which it borrows for the call. Sends no request. Returns a new watch; free it
 * with zkcoord_counter_watch_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_watch_new(const zkcoord_counter *counter,
                                         zkcoord_counter_watch **out,
                                         zkcoord_error **err);

/**
 * Blocks until the value differs from that of the previous call, and stores it in `*out`. The first call returns
 * the current value at once. If values change faster than they are requested, some are skipped, but never the
 * latest one. A missing node has the counter's default value. Lost connections and the expiry of the session do
 * not end the wait. Calls of several threads take turns, and each value is returned to one of them.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if there was no other value in time; the next call continues. Fails with
 * ZKCOORD_STATUS_BAD_DATA if the node contains something other than a counter; the next call waits until that has
 * changed. Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_watch_next(const zkcoord_counter_watch *watch,
                                          int64_t timeout_ms,
                                          int64_t *out,
                                          zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_counter_watch_next().
 * `done` receives the value.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_watch_next_async(const zkcoord_counter_watch *watch,
                                                int64_t timeout_ms,
                                                zkcoord_int64_fn done,
                                                void *user_data,
                                                zkcoord_destroy_fn destroy,
                                                zkcoord_op **op,
                                                zkcoord_error **err);

/**
 * Takes ownership of the watch and frees it. NULL is allowed. The counter is not affected.
 */
ZKCOORD_API void zkcoord_counter_watch_free(zkcoord_counter_watch *watch);

/* Unique numbers from blocks that are reserved in advance ---------------------------------------------------------- */

/**
 * A source of numbers that no other caller of any client gets. It reserves them in blocks and hands them out in memory.
 * Any number of threads may use it.
 */
typedef struct zkcoord_unique_numbers zkcoord_unique_numbers;

/**
 * Creates a source of unique numbers, which reserves `size` of them at a time as zkcoord_counter_reserve() does. Sends
 * no request before the first number is taken. Borrows the counter for the call. Returns a new source; free it with
 * zkcoord_unique_numbers_free().
 *
 * The next block is requested when half of the current one is used up. So no caller waits as long as half a block
 * lasts longer than a write. The numbers that are left when the source is freed are lost. The numbers are unique as
 * long as no one decreases, sets or deletes the counter.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `size` is less than 1.
 */
ZKCOORD_API
zkcoord_status zkcoord_counter_block(const zkcoord_counter *counter,
                                     int64_t size,
                                     zkcoord_unique_numbers **out,
                                     zkcoord_error **err);

/**
 * Stores the next number in `*out`. Blocks only if no number is left and the next block is not there yet. The number
 * is greater than those of all calls that returned before this one began; calls at the same time get theirs in any order.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if there was no other block in time; the block is still used when it comes.
 * Otherwise fails as zkcoord_counter_reserve() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_unique_numbers_next(const zkcoord_unique_numbers *numbers,
                                           int64_t timeout_ms,
                                           int64_t *out,
                                           zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_unique_numbers_next().
 * `done` receives the number.
 */
ZKCOORD_API
zkcoord_status zkcoord_unique_numbers_next_async(const zkcoord_unique_numbers *numbers,
                                                 int64_t timeout_ms,
                                                 zkcoord_int64_fn done,
                                                 void *user_data,
                                                 zkcoord_destroy_fn destroy,
                                                 zkcoord_op **op,
                                                 zkcoord_error **err);

/**
 * Takes ownership of the source and frees it. NULL is allowed. The counter is not affected.
 */
ZKCOORD_API void zkcoord_unique_numbers_free(zkcoord_unique_numbers *numbers);

/* Options for striped counters ------------------------------------------------------------------------------------- */

/**
 * Options for zkcoord_striped_counter_new_with_options(). Must not be set by two threads at the same time, nor while
 * they are in use.
 */
typedef struct zkcoord_striped_counter_options zkcoord_striped_counter_options;

/**
 * Returns new options with the default values; free them with zkcoord_striped_counter_options_free().
 */
ZKCOORD_API zkcoord_striped_counter_options *zkcoord_striped_counter_options_new(void);

/**
 * Sets how many milliseconds an add may wait until it is written. Default: 100. With 0 it is written at once; adds
 * that are made during a write share the next one.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `interval_ms` is negative.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_options_set_flush_interval(zkcoord_striped_counter_options *options,
                                                                  int64_t interval_ms,
                                                                  zkcoord_error **err);

/**
 * Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_options_set_name(zkcoord_striped_counter_options *options,
                                                        const char *name,
                                                        zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_striped_counter_options_free().
 */
ZKCOORD_API
zkcoord_striped_counter_options *zkcoord_striped_counter_options_clone(const zkcoord_striped_counter_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Counters that were created with them are not
 * affected.
 */
ZKCOORD_API void zkcoord_striped_counter_options_free(zkcoord_striped_counter_options *options);

/* The striped counter, for frequent adds by many clients ----------------------------------------------------------- */

/**
 * A sum to which many clients add often. An add is only made in memory. The client writes the accumulated adds from
 * time to time into a node of its own, so that clients do not compete. The price is that an add does not return the
 * value, for which there is zkcoord_striped_counter_sum(), and that adds which are not yet flushed are lost if the
 * process dies.
 *
 * Adds that zkcoord_striped_counter_flush() has acknowledged are in every later sum, exactly once.
 * zkcoord_client_close() flushes first, and freeing the counter flushes in the background. The adds of clients that
 * are gone are merged into the node at the path, which a zkcoord_counter can read.
 */
typedef struct zkcoord_striped_counter zkcoord_striped_counter;

/**
 * Creates a striped counter at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows
 * both for the call. Returns a new striped counter; free it with zkcoord_striped_counter_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_new(const zkcoord_client *client,
                                           const char *path,
                                           zkcoord_striped_counter **out,
                                           zkcoord_error **err);

/**
 * Creates a striped counter as zkcoord_striped_counter_new() does, with options, which it borrows for the call;
 * NULL means the defaults.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_new_with_options(const zkcoord_client *client,
                                                        const char *path,
                                                        const zkcoord_striped_counter_options *options,
                                                        zkcoord_striped_counter **out,
                                                        zkcoord_error **err);

/**
 * Adds `n`, which may be negative, in memory. It is written within the flush interval. Does not block and sends no
 * request. A write that fails is retried until it succeeds; zkcoord_striped_counter_flush() reports the failure.
 *
 * Fails with ZKCOORD_STATUS_OVERFLOW if the sum of what this client has added since it connected or was idle would not fit into
 * int64_t; nothing is added then. Fails with ZKCOORD_STATUS_CLOSED after zkcoord_client_close().
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_add(const zkcoord_striped_counter *counter,
                                           int64_t n,
                                           zkcoord_error **err);

/**
 * Writes everything that this client has added so far, and blocks until the server has confirmed it. Takes one
 * round trip, or none if nothing is waiting to be written.
 *
 * Fails with ZKCOORD_STATUS_INDETERMINATE if the reply to a write was lost and this client's stripe was deleted
 * meanwhile, or was merged by another client after an hour without a connection. That write is not retried, and is reported once, by the next flush if it was made in the
 * background. After all other failures the adds keep waiting and are retried: ZKCOORD_STATUS_TIMEOUT,
 * ZKCOORD_STATUS_CONNECTION_LOST, ZKCOORD_STATUS_BAD_DATA if the node has another format,
 * and ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the server refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_flush(const zkcoord_striped_counter *counter,
                                             int64_t timeout_ms,
                                             zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_striped_counter_flush().
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_flush_async(const zkcoord_striped_counter *counter,
                                                   int64_t timeout_ms,
                                                   zkcoord_done_fn done,
                                                   void *user_data,
                                                   zkcoord_destroy_fn destroy,
                                                   zkcoord_op **op,
                                                   zkcoord_error **err);

/**
 * Reads the sum of everything that all clients have flushed, and blocks for the server's answer. Stores it in
 * `*out`. It includes every add acknowledged before the call, but not the adds of this client that are not yet
 * flushed. Takes one round trip, in which the server reads one node per client, and some more if clients have come
 * or gone.
 *
 * Fails with ZKCOORD_STATUS_OVERFLOW if the sum does not fit into int64_t, with ZKCOORD_STATUS_BAD_DATA if a node
 * has another format, with ZKCOORD_STATUS_UNSUPPORTED if the server is older than 3.6, and with
 * ZKCOORD_STATUS_NOT_AUTHORIZED if it refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_sum(const zkcoord_striped_counter *counter,
                                           int64_t timeout_ms,
                                           int64_t *out,
                                           zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_striped_counter_sum().
 * `done` receives the sum.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_sum_async(const zkcoord_striped_counter *counter,
                                                 int64_t timeout_ms,
                                                 zkcoord_int64_fn done,
                                                 void *user_data,
                                                 zkcoord_destroy_fn destroy,
                                                 zkcoord_op **op,
                                                 zkcoord_error **err);

/**
 * Stores the sum in `*out`, as zkcoord_striped_counter_sum() does, and subtracts it, so that the next sum starts at 0.
 * Each add that was flushed is in the result of exactly one call, whichever clients flush or call this at the same
 * time. A zkcoord_counter at the path may read a negative number afterwards.
 *
 * Fails with ZKCOORD_STATUS_INDETERMINATE if the timeout passes while the write is in flight: the sum may have been
 * subtracted, and is lost then. After all other failures, those of zkcoord_striped_counter_sum() and
 * ZKCOORD_STATUS_QUOTA, the sum is unchanged.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_sum_then_reset(const zkcoord_striped_counter *counter,
                                                      int64_t timeout_ms,
                                                      int64_t *out,
                                                      zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_striped_counter_sum_then_reset().
 * `done` receives the sum.
 */
ZKCOORD_API
zkcoord_status zkcoord_striped_counter_sum_then_reset_async(const zkcoord_striped_counter *counter,
                                                            int64_t timeout_ms,
                                                            zkcoord_int64_fn done,
                                                            void *user_data,
                                                            zkcoord_destroy_fn destroy,
                                                            zkcoord_op **op,
                                                            zkcoord_error **err);

/**
 * Takes ownership of the counter and frees it. NULL is allowed. Its adds are written in the background.
 */
ZKCOORD_API void zkcoord_striped_counter_free(zkcoord_striped_counter *counter);

/* Options for window counters -------------------------------------------------------------------------------------- */

/**
 * Options for zkcoord_window_counter_new_with_options(). Must not be set by two threads at the same time, nor while
 * they are in use.
 */
typedef struct zkcoord_window_counter_options zkcoord_window_counter_options;

/**
 * Returns new options with the default values; free them with zkcoord_window_counter_options_free().
 */
ZKCOORD_API zkcoord_window_counter_options *zkcoord_window_counter_options_new(void);

/**
 * Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_options_set_name(zkcoord_window_counter_options *options,
                                                       const char *name,
                                                       zkcoord_error **err);

/**
 * Sets the greatest count, at least 0. An add that would exceed it fails with ZKCOORD_STATUS_OVERFLOW, and records
 * nothing. The bound is not stored, so counters of the same path may have different ones. Default: none.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_options_set_max(zkcoord_window_counter_options *options,
                                                      int64_t max,
                                                      zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_window_counter_options_free().
 */
ZKCOORD_API
zkcoord_window_counter_options *zkcoord_window_counter_options_clone(const zkcoord_window_counter_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Counters that were created with them are not
 * affected.
 */
ZKCOORD_API void zkcoord_window_counter_options_free(zkcoord_window_counter_options *options);

/* The window counter, which counts recent events ------------------------------------------------------------------- */

/**
 * A counter of the events in the last so many milliseconds, the window. A missing node counts as no events and is
 * created by the first add.
 *
 * The window is divided into buckets, and events are forgotten one bucket at a time. An event counts for at least the
 * length of the window, from the call of its add, and for at most one bucket and some round trips longer. The time is
 * that of the ensemble's leader; the clocks of the machines that run clients do not matter. Adds are as exact as those
 * of a zkcoord_counter.
 *
 * Every add writes all buckets: 60 are cheap, 10000 are not. All clients that share the path must use the same window
 * and number of buckets, which are stored in the node.
 */
typedef struct zkcoord_window_counter zkcoord_window_counter;

/**
 * Creates a window counter at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows
 * both for the call. Returns a new window counter; free it with zkcoord_window_counter_free(). A minute in 60
 * buckets is a good start.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid, if the window is not from 1 ms to 100 years, if
 * the number of buckets is not from 1 to 10000, and if a bucket would be shorter than 1 ms.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_new(const zkcoord_client *client,
                                          const char *path,
                                          int64_t window_ms,
                                          int64_t buckets,
                                          zkcoord_window_counter **out,
                                          zkcoord_error **err);

/**
 * Creates a window counter as zkcoord_window_counter_new() does, with options, which it borrows for the call; NULL
 * means the defaults.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_new_with_options(const zkcoord_client *client,
                                                       const char *path,
                                                       int64_t window_ms,
                                                       int64_t buckets,
                                                       const zkcoord_window_counter_options *options,
                                                       zkcoord_window_counter **out,
                                                       zkcoord_error **err);

/**
 * Records `n` events that happen now, and stores in `*out` the number of events in the window including them;
 * INT64_MAX stands for that and more. With 0 it only counts. Blocks until the server has answered: one round trip
 * if no other client writes, and one more if this client has to learn the time first.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `n` is negative, and if the node counts events with another window
 * or number of buckets. Otherwise as zkcoord_counter_add().
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_add(const zkcoord_window_counter *counter,
                                          int64_t n,
                                          int64_t timeout_ms,
                                          int64_t *out,
                                          zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_window_counter_add().
 * `done` receives the number of events in the window.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_add_async(const zkcoord_window_counter *counter,
                                                int64_t n,
                                                int64_t timeout_ms,
                                                zkcoord_int64_fn done,
                                                void *user_data,
                                                zkcoord_destroy_fn destroy,
                                                zkcoord_op **op,
                                                zkcoord_error **err);

/**
 * Stores the current number of events in the window in `*out`. It includes every add acknowledged before the call.
 * Blocks for the server's answer: one round trip, and two more if this client has to learn the time first. For
 * that it writes a node of its own below the counter's node, and needs the permission to do so.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the node counts events with another window or number of buckets,
 * with ZKCOORD_STATUS_BAD_DATA if it has another format, and with ZKCOORD_STATUS_NOT_AUTHORIZED if the server
 * refuses.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_count(const zkcoord_window_counter *counter,
                                            int64_t timeout_ms,
                                            int64_t *out,
                                            zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_window_counter_count().
 * `done` receives the number of events in the window.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_count_async(const zkcoord_window_counter *counter,
                                                  int64_t timeout_ms,
                                                  zkcoord_int64_fn done,
                                                  void *user_data,
                                                  zkcoord_destroy_fn destroy,
                                                  zkcoord_op **op,
                                                  zkcoord_error **err);

/**
 * Forgets all events, also those that were recorded with another window or number of buckets. Blocks and fails as
 * zkcoord_window_counter_add() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_reset(const zkcoord_window_counter *counter,
                                            int64_t timeout_ms,
                                            zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_window_counter_reset().
 */
ZKCOORD_API
zkcoord_status zkcoord_window_counter_reset_async(const zkcoord_window_counter *counter,
                                                  int64_t timeout_ms,
                                                  zkcoord_done_fn done,
                                                  void *user_data,
                                                  zkcoord_destroy_fn destroy,
                                                  zkcoord_op **op,
                                                  zkcoord_error **err);

/**
 * Takes ownership of the counter and frees it. NULL is allowed. Operations in progress continue.
 */
ZKCOORD_API void zkcoord_window_counter_free(zkcoord_window_counter *counter);

/* The content of a value's node ------------------------------------------------------------------------------------ */

/**
 * The bytes of a value, with the version of its node. It does not change. NULL stands for a missing node.
 */
typedef struct zkcoord_stored zkcoord_stored;

/**
 * Called with the content of a value. The callee owns `stored`, which is NULL if the node is missing, and after a failure.
 */
typedef void (*zkcoord_stored_fn)(zkcoord_status status, zkcoord_stored *stored, const zkcoord_error *error, void *user_data);

/**
 * Returns the bytes, which are valid until `stored` is freed; NULL for NULL. A NUL follows them, so that a text can be
 * used as a string.
 */
ZKCOORD_API const uint8_t *zkcoord_stored_data(const zkcoord_stored *stored);

/**
 * Returns the number of bytes, without that NUL; 0 for NULL.
 */
ZKCOORD_API size_t zkcoord_stored_len(const zkcoord_stored *stored);

/**
 * Returns the number of times that the node was written since it was created; -1 for NULL.
 */
ZKCOORD_API int32_t zkcoord_stored_version(const zkcoord_stored *stored);

/**
 * Takes ownership of `stored` and frees it. NULL is allowed. The node is not affected.
 */
ZKCOORD_API void zkcoord_stored_free(zkcoord_stored *stored);

/* The names of a value's children ---------------------------------------------------------------------------------- */

/**
 * The result of zkcoord_value_children(): sorted names. It does not change.
 */
typedef struct zkcoord_children zkcoord_children;

/**
 * Called when zkcoord_value_children_async() has completed. The callee owns the list, which is NULL after a failure.
 */
typedef void (*zkcoord_children_fn)(zkcoord_status status,
                                    zkcoord_children *children,
                                    const zkcoord_error *error,
                                    void *user_data);

/**
 * Returns the number of names; 0 for NULL. Their indexes begin with 0.
 */
ZKCOORD_API size_t zkcoord_children_count(const zkcoord_children *children);

/**
 * Returns a name, which is valid until the list is freed; NULL if the index is out of range, and for NULL.
 */
ZKCOORD_API const char *zkcoord_children_name(const zkcoord_children *children, size_t index);

/**
 * Takes ownership of the list and frees it. NULL is allowed. The nodes are not affected.
 */
ZKCOORD_API void zkcoord_children_free(zkcoord_children *children);

/* The value -------------------------------------------------------------------------------------------------------- */

/**
 * The bytes in the node at a path. The node holds nothing else, so other clients of ZooKeeper can share it.
 *
 * A change fails with ZKCOORD_STATUS_INDETERMINATE if it was sent and its outcome cannot be found out in time. After any
 * other failure but ZKCOORD_STATUS_CANCELLED, and after false, it was not applied and will not be. All functions that ask
 * a server block for its answer, and fail with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if it refuses.
 */
typedef struct zkcoord_value zkcoord_value;

/**
 * Creates a value at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for
 * the call. Returns a new value; free it with zkcoord_value_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_new(const zkcoord_client *client,
                                 const char *path,
                                 zkcoord_value **out,
                                 zkcoord_error **err);

/**
 * Reads the value, with every change that was acknowledged before the call. Returns NULL if the node is missing, and
 * otherwise its content; free that with zkcoord_stored_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_value_get(const zkcoord_value *value,
                                 int64_t timeout_ms,
                                 zkcoord_stored **out,
                                 zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_value_get().
 * `done` receives the content.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_get_async(const zkcoord_value *value,
                                       int64_t timeout_ms,
                                       zkcoord_stored_fn done,
                                       void *user_data,
                                       zkcoord_destroy_fn destroy,
                                       zkcoord_op **op,
                                       zkcoord_error **err);

/**
 * Reads the value as the connected server has it, which may lag. Otherwise as zkcoord_value_get().
 */
ZKCOORD_API
zkcoord_status zkcoord_value_get_stale(const zkcoord_value *value,
                                       int64_t timeout_ms,
                                       zkcoord_stored **out,
                                       zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_value_get_stale().
 * `done` receives the content.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_get_stale_async(const zkcoord_value *value,
                                             int64_t timeout_ms,
                                             zkcoord_stored_fn done,
                                             void *user_data,
                                             zkcoord_destroy_fn destroy,
                                             zkcoord_op **op,
                                             zkcoord_error **err);

/**
 * Lists the node's children; none if it is missing. Returns a new list; free it with zkcoord_children_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_value_children(const zkcoord_value *value,
                                      int64_t timeout_ms,
                                      zkcoord_children **out,
                                      zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_value_children().
 * `done` receives the new list.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_children_async(const zkcoord_value *value,
                                            int64_t timeout_ms,
                                            zkcoord_children_fn done,
                                            void *user_data,
                                            zkcoord_destroy_fn destroy,
                                            zkcoord_op **op,
                                            zkcoord_error **err);

/**
 * Sets the value to the `len` bytes at `data`, which it borrows for the call. Creates the node, and those above it, if
 * they are missing.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for more than 1,000,000 bytes; nothing is sent then.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_set(const zkcoord_value *value,
                                 const uint8_t *data,
                                 size_t len,
                                 int64_t timeout_ms,
                                 zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_value_set().
 */
ZKCOORD_API
zkcoord_status zkcoord_value_set_async(const zkcoord_value *value,
                                       const uint8_t *data,
                                       size_t len,
                                       int64_t timeout_ms,
                                       zkcoord_done_fn done,
                                       void *user_data,
                                       zkcoord_destroy_fn destroy,
                                       zkcoord_op **op,
                                       zkcoord_error **err);

/**
 * Sets the value if the node is at `version`, and stores in `*out` whether it was. With -1 it creates the node if that
 * is missing. Otherwise as zkcoord_value_set().
 */
ZKCOORD_API
zkcoord_status zkcoord_value_compare_and_set(const zkcoord_value *value,
                                             int32_t version,
                                             const uint8_t *data,
                                             size_t len,
                                             int64_t timeout_ms,
                                             bool *out,
                                             zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_value_compare_and_set().
 * `done` receives whether the value was set.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_compare_and_set_async(const zkcoord_value *value,
                                                   int32_t version,
                                                   const uint8_t *data,
                                                   size_t len,
                                                   int64_t timeout_ms,
                                                   zkcoord_bool_fn done,
                                                   void *user_data,
                                                   zkcoord_destroy_fn destroy,
                                                   zkcoord_op **op,
                                                   zkcoord_error **err);

/**
 * Deletes the node, and stores in `*out` whether it did: false if the node is missing or not at `version`. -1 stands for
 * any version.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the node has children.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_delete(const zkcoord_value *value,
                                    int32_t version,
                                    int64_t timeout_ms,
                                    bool *out,
                                    zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_value_delete().
 * `done` receives whether the node was deleted.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_delete_async(const zkcoord_value *value,
                                          int32_t version,
                                          int64_t timeout_ms,
                                          zkcoord_bool_fn done,
                                          void *user_data,
                                          zkcoord_destroy_fn destroy,
                                          zkcoord_op **op,
                                          zkcoord_error **err);

/**
 * Takes ownership of the value and frees it. NULL is allowed. The node is not affected.
 */
ZKCOORD_API void zkcoord_value_free(zkcoord_value *value);

/* Watching a value ------------------------------------------------------------------------------------------------- */

/**
 * Calls `fn` with the current content of the value, soon, and then with each new one, until the subscription is freed.
 * `fn` owns what it gets. A failure, such as ZKCOORD_STATUS_CLOSED, ends the calls. Otherwise as
 * zkcoord_counter_on_change().
 */
ZKCOORD_API
zkcoord_status zkcoord_value_on_change(const zkcoord_value *value,
                                       zkcoord_stored_fn fn,
                                       void *user_data,
                                       zkcoord_destroy_fn destroy,
                                       zkcoord_subscription **subscription,
                                       zkcoord_error **err);

/**
 * A watch that returns the contents of a value, one after another. It has at most one watch on the server.
 */
typedef struct zkcoord_value_watch zkcoord_value_watch;

/**
 * Creates a watch on the value, which it borrows for the call. Sends no request. Returns a new watch; free it with
 * zkcoord_value_watch_free().
 */
ZKCOORD_API
zkcoord_status zkcoord_value_watch_new(const zkcoord_value *value,
                                       zkcoord_value_watch **out,
                                       zkcoord_error **err);

/**
 * Blocks until the bytes or the version differ from those of the previous call, and returns them as
 * zkcoord_value_get() does. The first call returns at once. If contents change faster than they are requested, some are
 * skipped, but never the latest one. Lost connections and the expiry of the session do not end the wait.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if there was no change in time; the next call continues.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_watch_next(const zkcoord_value_watch *watch,
                                        int64_t timeout_ms,
                                        zkcoord_stored **out,
                                        zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_value_watch_next().
 * `done` receives the content.
 */
ZKCOORD_API
zkcoord_status zkcoord_value_watch_next_async(const zkcoord_value_watch *watch,
                                              int64_t timeout_ms,
                                              zkcoord_stored_fn done,
                                              void *user_data,
                                              zkcoord_destroy_fn destroy,
                                              zkcoord_op **op,
                                              zkcoord_error **err);

/**
 * Takes ownership of the watch and frees it. NULL is allowed. The value is not affected.
 */
ZKCOORD_API void zkcoord_value_watch_free(zkcoord_value_watch *watch);

/* Options for rate limiters ---------------------------------------------------------------------------------------- */

/**
 * Options for zkcoord_rate_limiter_new_with_options(). Must not be set by two threads at the same time, nor while they
 * are in use.
 */
typedef struct zkcoord_rate_limiter_options zkcoord_rate_limiter_options;

/**
 * Returns new options with the default values; free them with zkcoord_rate_limiter_options_free().
 */
ZKCOORD_API zkcoord_rate_limiter_options *zkcoord_rate_limiter_options_new(void);

/**
 * Sets how many permits may be used at once, from 1 to 1000000. Default: the permits of one period.
 *
 * That many are granted after a pause, and no more until `per_ms * burst / permits` has passed since then. After that,
 * callers that have to wait are served evenly. With a smaller burst, even
 * the permits after a pause are spread: with 100 permits per second and a burst of 10, at most 10 permits are
 * granted in any tenth of a second, and at most 100 in any second. A larger burst makes it coarser: after a pause
 * more permits may be granted at once, and the long-term rate is the same.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `burst` is negative. zkcoord_rate_limiter_new_with_options()
 * checks the rest.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_options_set_burst(zkcoord_rate_limiter_options *options,
                                                      int64_t burst,
                                                      zkcoord_error **err);

/**
 * Sets what happens when no server answers: "raise", "allow" or "deny". Default: "raise", which fails, or waits for a
 * connection if the call waits.
 *
 * "allow" and "deny" answer as if there were no limit, or as if it were exhausted:
 * zkcoord_rate_limiter_check() and zkcoord_rate_limiter_peek() if there is no connection, or no answer in time;
 * zkcoord_rate_limiter_acquire() when no server could be reached for a quarter of the session timeout, or at its own
 * timeout. "deny" makes the latter fail with ZKCOORD_STATUS_TIMEOUT.
 * A frozen server takes up to half of the session timeout to notice. A waiting call that times out in the first
 * quarter fails, whatever the choice.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other choice.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_options_set_on_unreachable(zkcoord_rate_limiter_options *options,
                                                               const char *choice,
                                                               zkcoord_error **err);

/**
 * Sets whether the rate limiter uses the stored limit instead of bringing its own. Its own numbers then apply only
 * while no limit is stored. Default: false.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_options_set_prefer_stored(zkcoord_rate_limiter_options *options,
                                                              bool on,
                                                              zkcoord_error **err);

/**
 * Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_options_set_name(zkcoord_rate_limiter_options *options,
                                                     const char *name,
                                                     zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_rate_limiter_options_free().
 */
ZKCOORD_API zkcoord_rate_limiter_options *zkcoord_rate_limiter_options_clone(const zkcoord_rate_limiter_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Rate limiters that were created with them are not
 * affected.
 */
ZKCOORD_API void zkcoord_rate_limiter_options_free(zkcoord_rate_limiter_options *options);

/* The answer of a rate limiter with what HTTP servers tell their clients ------------------------------------------- */

/**
 * The answer of zkcoord_rate_limiter_check() and zkcoord_rate_limiter_peek(). It does not change. Its numbers fit HTTP
 * headers such as Retry-After and RateLimit-Remaining; times are in milliseconds there, so divide and round up. They
 * are false or 0 for NULL.
 */
typedef struct zkcoord_decision zkcoord_decision;

/**
 * Called when zkcoord_rate_limiter_check_async() or zkcoord_rate_limiter_peek_async() has completed. The callee owns
 * the decision, which is NULL after a failure.
 */
typedef void (*zkcoord_decision_fn)(zkcoord_status status,
                                    zkcoord_decision *decision,
                                    const zkcoord_error *error,
                                    void *user_data);

/**
 * Returns whether the permits were granted, or for a peek whether they would have been.
 */
ZKCOORD_API bool zkcoord_decision_allowed(const zkcoord_decision *decision);

/**
 * Returns whether no server responded, so `on_unreachable` decided, or the call timed out. The numbers then mean nothing.
 */
ZKCOORD_API bool zkcoord_decision_degraded(const zkcoord_decision *decision);

/**
 * Returns the permits of each period of the limit in force, which may be another client's.
 */
ZKCOORD_API int64_t zkcoord_decision_limit(const zkcoord_decision *decision);

/**
 * Returns the period of the limit in force, in milliseconds.
 */
ZKCOORD_API int64_t zkcoord_decision_per_ms(const zkcoord_decision *decision);

/**
 * Returns the number of permits that are still free.
 */
ZKCOORD_API int64_t zkcoord_decision_remaining(const zkcoord_decision *decision);

/**
 * Returns the time after which the permits are free if nobody else takes them, in milliseconds; 0 if the call was
 * allowed.
 */
ZKCOORD_API int64_t zkcoord_decision_retry_after_ms(const zkcoord_decision *decision);

/**
 * Returns the time after which all permits are free if nobody takes any, in milliseconds.
 */
ZKCOORD_API int64_t zkcoord_decision_reset_after_ms(const zkcoord_decision *decision);

/**
 * Takes ownership of the decision and frees it. NULL is allowed.
 */
ZKCOORD_API void zkcoord_decision_free(zkcoord_decision *decision);

/* Permits of a rate limiter that were taken as an estimate --------------------------------------------------------- */

/**
 * Permits that zkcoord_rate_limiter_reserve() took as an estimate. Call zkcoord_permit_reservation_settle() when the real cost
 * is known. A reservation that is freed without that costs its estimate. It may outlive its rate limiter.
 */
typedef struct zkcoord_permit_reservation zkcoord_permit_reservation;

/**
 * Called when zkcoord_rate_limiter_reserve_async() has completed. The callee owns the reservation, which is NULL after a
 * failure.
 */
typedef void (*zkcoord_permit_reservation_fn)(zkcoord_status status,
                                              zkcoord_permit_reservation *reservation,
                                              const zkcoord_error *error,
                                              void *user_data);

/**
 * Returns the estimate: the number of permits that were reserved. Returns 0 for NULL.
 */
ZKCOORD_API int64_t zkcoord_permit_reservation_permits(const zkcoord_permit_reservation *reservation);

/**
 * Returns whether no server responded, so `on_unreachable` granted the permits. They are not counted then, and settling frees
 * none. Returns false for NULL.
 */
ZKCOORD_API
bool zkcoord_permit_reservation_degraded(const zkcoord_permit_reservation *reservation);

/**
 * Reports that the call really used `used` permits. Below the estimate, the rest of this reservation's permits becomes
 * free, if they still count. Above it, the excess counts from now for one period, even beyond the limit. Never waits for
 * permits. Waits at most `timeout_ms` for the server's answer; if that is negative or 0, a quarter of the session timeout.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `used` is negative or the reservation is already settled, and with
 * ZKCOORD_STATUS_INDETERMINATE if the request was sent and not answered, after which it counts as settled. After other
 * failures the call may be repeated. If `on_unreachable` is "allow" or "deny", an outage is no failure.
 */
ZKCOORD_API
zkcoord_status zkcoord_permit_reservation_settle(const zkcoord_permit_reservation *reservation,
                                                 int64_t used,
                                                 int64_t timeout_ms,
                                                 zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_permit_reservation_settle().
 */
ZKCOORD_API
zkcoord_status zkcoord_permit_reservation_settle_async(const zkcoord_permit_reservation *reservation,
                                                       int64_t used,
                                                       int64_t timeout_ms,
                                                       zkcoord_done_fn done,
                                                       void *user_data,
                                                       zkcoord_destroy_fn destroy,
                                                       zkcoord_op **op,
                                                       zkcoord_error **err);

/**
 * Takes ownership of the reservation and frees it, without settling it. NULL is allowed.
 */
ZKCOORD_API void zkcoord_permit_reservation_free(zkcoord_permit_reservation *reservation);

/* The rate limiter ------------------------------------------------------------------------------------------------- */

/**
 * A rate limiter for all clients together: it never grants more than the given number of permits in any interval as
 * long as the period, wherever the interval begins. The time is that of the ensemble's leader; the clocks of different
 * machines are never compared.
 *
 * At full load about 2 % of the permits are not used, and permits that a client had reserved are lost if it dies; none
 * is ever granted twice. A free permit costs one round trip, or none if this client has one in advance. Permits are
 * granted in order of arrival within a client, and in the order of their writes between clients. A request for many
 * permits is not overtaken.
 *
 * After an idle time up to `permits` permits are granted at once, and the next one `per_ms` later. From then on they are granted
 * evenly while callers wait, each `per_ms / permits` after the one before.
 *
 * No call is granted beyond the numbers of its own limiter, unless zkcoord_rate_limiter_update() has set a limit for all
 * clients. If clients give different numbers, the strictest apply to all, and zkcoord_decision_limit() tells them. A
 * client's numbers lapse when no client has asked for permits with them for 20 seconds. A client whose limiters alternate
 * between periods on one path gets the stricter limit too.
 */
typedef struct zkcoord_rate_limiter zkcoord_rate_limiter;

/**
 * Creates a rate limiter of `permits` permits, from 1 to 1000000, per `per_ms` milliseconds, from 1 ms to 31 days,
 * at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows client and path for the
 * call. Returns a new rate limiter; free it with zkcoord_rate_limiter_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid, or `permits` or `per_ms` is out of range.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_new(const zkcoord_client *client,
                                        const char *path,
                                        int64_t permits,
                                        int64_t per_ms,
                                        zkcoord_rate_limiter **out,
                                        zkcoord_error **err);

/**
 * Creates a rate limiter as zkcoord_rate_limiter_new() does, with options, which it borrows for the call; NULL
 * means the defaults. If they prefer the stored limit, `permits` and `per_ms` may both be 0. Calls for permits then fail
 * with ZKCOORD_STATUS_INVALID_ARGUMENT while no limit is stored.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if the burst is out of range.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_new_with_options(const zkcoord_client *client,
                                                     const char *path,
                                                     int64_t permits,
                                                     int64_t per_ms,
                                                     const zkcoord_rate_limiter_options *options,
                                                     zkcoord_rate_limiter **out,
                                                     zkcoord_error **err);

/**
 * Acquires `permits` permits, all at once, and blocks until they may be used. They are used up then and cannot be
 * released.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if they do not become free within `timeout_ms`, as soon as that is known,
 * which may be at once; no permits are used up then. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `permits` is 0
 * or more than can ever be used at once. Fails with ZKCOORD_STATUS_BAD_DATA if the node contains something other than
 * a rate limiter, and with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the server refuses.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_rate_limiter_acquire(const zkcoord_rate_limiter *limiter,
                                            int64_t permits,
                                            int64_t timeout_ms,
                                            zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_rate_limiter_acquire().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_acquire_async(const zkcoord_rate_limiter *limiter,
                                                  int64_t permits,
                                                  int64_t timeout_ms,
                                                  zkcoord_done_fn done,
                                                  void *user_data,
                                                  zkcoord_destroy_fn destroy,
                                                  zkcoord_op **op,
                                                  zkcoord_error **err);

/**
 * Acquires `permits` permits as an estimate, and returns a new reservation with which to settle the real cost later. Free it
 * with zkcoord_permit_reservation_free(). Blocks and fails as zkcoord_rate_limiter_acquire() does.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_rate_limiter_reserve(const zkcoord_rate_limiter *limiter,
                                            int64_t permits,
                                            int64_t timeout_ms,
                                            zkcoord_permit_reservation **out,
                                            zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_rate_limiter_reserve().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_reserve_async(const zkcoord_rate_limiter *limiter,
                                                  int64_t permits,
                                                  int64_t timeout_ms,
                                                  zkcoord_permit_reservation_fn done,
                                                  void *user_data,
                                                  zkcoord_destroy_fn destroy,
                                                  zkcoord_op **op,
                                                  zkcoord_error **err);

/**
 * Acquires `permits` permits, all or none, if they are free now, and returns a new decision: whether they were, how many
 * are left, and when to try again. Free it with zkcoord_decision_free(). Waits at most `timeout_ms` for the server's
 * answer; if that is negative or 0, a quarter of the session timeout. For a plain yes or no, call
 * zkcoord_rate_limiter_acquire() with a timeout of 0.
 *
 * Fails with ZKCOORD_STATUS_CONNECTION_LOST if a request is needed and there is no connection, or it is lost
 * meanwhile, and with ZKCOORD_STATUS_TIMEOUT if the server does not answer in time; otherwise as
 * zkcoord_rate_limiter_acquire().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_check(const zkcoord_rate_limiter *limiter,
                                          int64_t permits,
                                          int64_t timeout_ms,
                                          zkcoord_decision **out,
                                          zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_rate_limiter_check().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_check_async(const zkcoord_rate_limiter *limiter,
                                                int64_t permits,
                                                int64_t timeout_ms,
                                                zkcoord_decision_fn done,
                                                void *user_data,
                                                zkcoord_destroy_fn destroy,
                                                zkcoord_op **op,
                                                zkcoord_error **err);

/**
 * Returns what zkcoord_rate_limiter_check() would, without acquiring permits. Costs one round trip, or none if it is
 * known that they are not free.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_peek(const zkcoord_rate_limiter *limiter,
                                         int64_t permits,
                                         int64_t timeout_ms,
                                         zkcoord_decision **out,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_rate_limiter_peek().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_peek_async(const zkcoord_rate_limiter *limiter,
                                               int64_t permits,
                                               int64_t timeout_ms,
                                               zkcoord_decision_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Changes the limit for all clients while they run. 0 leaves `permits`, `per_ms` or `burst` as it is; the default
 * burst stays as large as the permits. The limit then holds until the next update, whatever the programs give. An update
 * with three zeros ends that: the programs' own numbers apply again.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a value is out of range, with ZKCOORD_STATUS_TIMEOUT if nothing was sent in
 * time, and with ZKCOORD_STATUS_INDETERMINATE if it was sent and not answered: the limit may be changed.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_update(const zkcoord_rate_limiter *limiter,
                                           int64_t permits,
                                           int64_t per_ms,
                                           int64_t burst,
                                           int64_t timeout_ms,
                                           zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_rate_limiter_update().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_update_async(const zkcoord_rate_limiter *limiter,
                                                 int64_t permits,
                                                 int64_t per_ms,
                                                 int64_t burst,
                                                 int64_t timeout_ms,
                                                 zkcoord_done_fn done,
                                                 void *user_data,
                                                 zkcoord_destroy_fn destroy,
                                                 zkcoord_op **op,
                                                 zkcoord_error **err);

/**
 * Forgets the permits that all clients have used or reserved, so that a whole burst is free, and ends a pause.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if nothing was sent in time, and with ZKCOORD_STATUS_INDETERMINATE if it was sent and
 * not answered: the limiter may be reset.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_reset(const zkcoord_rate_limiter *limiter,
                                          int64_t timeout_ms,
                                          zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_rate_limiter_reset().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_reset_async(const zkcoord_rate_limiter *limiter,
                                                int64_t timeout_ms,
                                                zkcoord_done_fn done,
                                                void *user_data,
                                                zkcoord_destroy_fn destroy,
                                                zkcoord_op **op,
                                                zkcoord_error **err);

/**
 * Grants no permits to any client for `duration_ms` milliseconds, for example to obey an upstream's Retry-After. Of two
 * pauses the later end counts; 0 does nothing. For up to three seconds other clients may still grant permits that they had
 * reserved.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `duration_ms` is negative or more than 31 days, or if the limiter prefers the
 * stored limit and there is none; otherwise as zkcoord_rate_limiter_reset(). A pause that has failed may be repeated.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_pause(const zkcoord_rate_limiter *limiter,
                                          int64_t duration_ms,
                                          int64_t timeout_ms,
                                          zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_rate_limiter_pause().
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_pause_async(const zkcoord_rate_limiter *limiter,
                                                int64_t duration_ms,
                                                int64_t timeout_ms,
                                                zkcoord_done_fn done,
                                                void *user_data,
                                                zkcoord_destroy_fn destroy,
                                                zkcoord_op **op,
                                                zkcoord_error **err);

/**
 * Returns new statistics: how long the calls of zkcoord_rate_limiter_acquire() with this limiter took so far. Free
 * them with zkcoord_stats_free(). Sends no request.
 */
ZKCOORD_API
zkcoord_status zkcoord_rate_limiter_stats(const zkcoord_rate_limiter *limiter,
                                          zkcoord_stats **out,
                                          zkcoord_error **err);

/**
 * Takes ownership of the rate limiter and frees it. NULL is allowed.
 */
ZKCOORD_API void zkcoord_rate_limiter_free(zkcoord_rate_limiter *limiter);

/* Options for miss guards ------------------------------------------------------------------------------------------ */

/**
 * Options for zkcoord_miss_guard_new_with_options(). All clients that share a path should use the same values. Must
 * not be set by two threads at the same time, nor while they are in use.
 */
typedef struct zkcoord_miss_guard_options zkcoord_miss_guard_options;

/**
 * Returns new options with the default values; free them with zkcoord_miss_guard_options_free().
 */
ZKCOORD_API zkcoord_miss_guard_options *zkcoord_miss_guard_options_new(void);

/**
 * Sets the number of misses within the window after which a key is held absent, from 1 to 1000. Default: 3.
 *
 * This and the functions below fail with ZKCOORD_STATUS_INVALID_ARGUMENT if the number is negative or too large to
 * represent. zkcoord_miss_guard_new_with_options() checks the rest.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_options_set_threshold(zkcoord_miss_guard_options *options,
                                                        int64_t threshold,
                                                        zkcoord_error **err);

/**
 * Sets the window in which misses are counted together, in milliseconds, from 1 ms to 24 h. Default: 60000.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_options_set_window(zkcoord_miss_guard_options *options,
                                                     int64_t window_ms,
                                                     zkcoord_error **err);

/**
 * Sets the hold: for how many milliseconds a key is then answered absent, from 1 ms to 24 h. Default: 30000.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_options_set_hold(zkcoord_miss_guard_options *options,
                                                   int64_t hold_ms,
                                                   zkcoord_error **err);

/**
 * Sets whether zkcoord_miss_guard_begin_shared() returns values that other callers of the same client share, and
 * whether zkcoord_load_turn_share() shares them. Default: true.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_options_set_share(zkcoord_miss_guard_options *options,
                                                    bool share,
                                                    zkcoord_error **err);

/**
 * Sets for how many milliseconds a caller may load a key before others may load it too, from 1 ms to 24 h. Default:
 * 60000. The load is not interrupted, and its value is good, but it will not count as a miss.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_options_set_load_timeout(zkcoord_miss_guard_options *options,
                                                           int64_t load_timeout_ms,
                                                           zkcoord_error **err);

/**
 * Sets what happens when no server answers: "raise", "allow" or "deny". Default: "raise", which waits for a connection,
 * and fails if the timeout is 0.
 *
 * With "allow", the caller gets a turn when no server could be reached for a quarter of the session timeout, or at its
 * own timeout if that expires first. Callers of the same client still wait for each other, but misses are not
 * recorded. With "deny", the key is answered absent then.
 * A frozen server takes up to half of the session timeout to notice. A waiting call that times out in the first
 * quarter fails, whatever the choice.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other choice.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_options_set_on_unreachable(zkcoord_miss_guard_options *options,
                                                             const char *choice,
                                                             zkcoord_error **err);

/**
 * Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_options_set_name(zkcoord_miss_guard_options *options,
                                                   const char *name,
                                                   zkcoord_error **err);

/**
 * Returns a new copy of the options, or NULL for NULL; free it with zkcoord_miss_guard_options_free().
 */
ZKCOORD_API zkcoord_miss_guard_options *zkcoord_miss_guard_options_clone(const zkcoord_miss_guard_options *options);

/**
 * Takes ownership of the options and frees them. NULL is allowed. Miss guards that were created with them are not
 * affected.
 */
ZKCOORD_API void zkcoord_miss_guard_options_free(zkcoord_miss_guard_options *options);

/* A caller's turn to load a key ------------------------------------------------------------------------------------ */

/**
 * The caller's turn to load a key; no other caller loads it meanwhile, unless the key has just been found. It ends
 * with a verdict, which the caller gives with
 * zkcoord_load_turn_report(), zkcoord_load_turn_found() or zkcoord_load_turn_missed(). If the load failed, the
 * caller frees the turn without a verdict. Any thread may use a turn at any time until it is freed.
 *
 * It can be lost like a lock, if no server has confirmed the session for too long. Its miss does not count then. The
 * value that the caller has loaded is good in any case: return it even if the verdict fails.
 */
typedef struct zkcoord_load_turn zkcoord_load_turn;

/**
 * Called when zkcoord_miss_guard_begin_async() has completed. The callee owns the turn, which is NULL after a failure
 * and if the key is absent.
 */
typedef void (*zkcoord_load_turn_fn)(zkcoord_status status,
                                     zkcoord_load_turn *turn,
                                     const zkcoord_error *error,
                                     void *user_data);

/**
 * Returns whether the turn has neither ended nor been lost, as by the load timeout or with its session; false
 * for NULL and in a child of fork(). Sends no request.
 */
ZKCOORD_API bool zkcoord_load_turn_is_held(const zkcoord_load_turn *turn);

/**
 * Passes the value that the caller has loaded to the callers of the same client that wait for the key with
 * zkcoord_miss_guard_begin_shared(). To be called before the verdict. Sends no request.
 *
 * Takes ownership of `value`, which must not be NULL: `destroy` is called with it exactly once, on a thread of
 * callbacks, when no turn returns it any more; see "Callbacks" above. Any number of threads may read the value until
 * then. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the turn was returned with a value itself.
 */
ZKCOORD_API
zkcoord_status zkcoord_load_turn_share(const zkcoord_load_turn *turn,
                                       void *value,
                                       zkcoord_destroy_fn destroy,
                                       zkcoord_error **err);

/**
 * Returns the value that another caller has shared, or NULL if the caller of zkcoord_miss_guard_begin_shared() must load the
 * key itself, and for NULL. The value is valid until the turn is freed. Sends no request.
 */
ZKCOORD_API void *zkcoord_load_turn_value(const zkcoord_load_turn *turn);

/**
 * Reports whether the load found the key, for a caller that returns the value whatever happens to the report. Does
 * what zkcoord_load_turn_found() or zkcoord_load_turn_missed() does, but blocks for no longer than `timeout_ms` or
 * one second, whichever is shorter, and returns ZKCOORD_STATUS_OK even if the servers do not answer, which leaves
 * the report to the background, or refuse, which is logged.
 *
 * The turn is over then, and must still be freed. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if it was over
 * before. ZKCOORD_STATUS_WOULD_DEADLOCK leaves the turn unchanged.
 */
ZKCOORD_API
zkcoord_status zkcoord_load_turn_report(zkcoord_load_turn *turn,
                                        bool found,
                                        int64_t timeout_ms,
                                        zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_load_turn_report(). The turn is over when this returns ZKCOORD_STATUS_OK.
 */
ZKCOORD_API
zkcoord_status zkcoord_load_turn_report_async(zkcoord_load_turn *turn,
                                              bool found,
                                              int64_t timeout_ms,
                                              zkcoord_done_fn done,
                                              void *user_data,
                                              zkcoord_destroy_fn destroy,
                                              zkcoord_op **op,
                                              zkcoord_error **err);

/**
 * Reports that the load found the key: forgets its misses and passes the turn on. Blocks until the server has
 * answered. Takes one round trip, or none if there is nothing to forget. After ZKCOORD_STATUS_OK, no caller will
 * get the answer that the key is absent because of earlier misses.
 *
 * The turn is over then, even after a failure, and must still be freed. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT
 * if it was over before. Fails with ZKCOORD_STATUS_INDETERMINATE if `timeout_ms` expires first; the operation
 * continues in the background. After ZKCOORD_STATUS_FORKED no verdict is given, and
 * ZKCOORD_STATUS_WOULD_DEADLOCK leaves the turn unchanged. Fails with ZKCOORD_STATUS_NOT_AUTHORIZED or
 * ZKCOORD_STATUS_QUOTA if the server refuses. The loaded value is good after each of them.
 */
ZKCOORD_API zkcoord_status zkcoord_load_turn_found(zkcoord_load_turn *turn, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_load_turn_found(). The turn is over when this returns ZKCOORD_STATUS_OK.
 */
ZKCOORD_API
zkcoord_status zkcoord_load_turn_found_async(zkcoord_load_turn *turn,
                                             int64_t timeout_ms,
                                             zkcoord_done_fn done,
                                             void *user_data,
                                             zkcoord_destroy_fn destroy,
                                             zkcoord_op **op,
                                             zkcoord_error **err);

/**
 * Reports that the load did not find the key: records the miss, answers all callers that wait for the key, and
 * passes the turn on. Blocks until the server has answered. Takes one round trip. The miss counts only if the turn
 * was held until then and the key was not forgotten meanwhile; otherwise this does not fail either.
 *
 * Fails as zkcoord_load_turn_found() does.
 */
ZKCOORD_API zkcoord_status zkcoord_load_turn_missed(zkcoord_load_turn *turn, int64_t timeout_ms, zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_load_turn_missed(). The turn is over when this returns ZKCOORD_STATUS_OK.
 */
ZKCOORD_API
zkcoord_status zkcoord_load_turn_missed_async(zkcoord_load_turn *turn,
                                              int64_t timeout_ms,
                                              zkcoord_done_fn done,
                                              void *user_data,
                                              zkcoord_destroy_fn destroy,
                                              zkcoord_op **op,
                                              zkcoord_error **err);

/**
 * Takes ownership of the turn and frees it. NULL is allowed. Without a verdict, the turn is passed on in the
 * background, and the load counts neither way.
 */
ZKCOORD_API void zkcoord_load_turn_free(zkcoord_load_turn *turn);

/* The miss guard, which keeps lookups of absent keys away from a database ------------------------------------------ */

/**
 * Stops lookups of absent keys. Put it between a cache and the database behind it. If several callers, in any process,
 * ask for the same key at the same time, one of them loads it while the others wait for the outcome. A key that was
 * missed several times within a window is answered absent for some time, the hold, without a load;
 * zkcoord_miss_guard_options has the numbers.
 *
 * - A key is loaded by one caller at a time, as long as no caller loses its session while loading, or exceeds the load
 *   timeout. Once a load has found the key, the callers that waited for it load side by side.
 * - A load that finds the key clears the misses recorded before.
 * - A key that comes into existence is seen when the hold is over at the latest, counted from the beginning of the
 *   last load that missed, by the clock of ZooKeeper's leader; or at once, after zkcoord_miss_guard_forget().
 *
 * A value that was found is not sent to other processes: their callers load it themselves. So each
 * lookup of an existing key costs a lock, and values that were found belong in a cache. Callers of the same client may
 * share the value of a load that began after their lookup, see zkcoord_miss_guard_begin_shared().
 *
 * @code
 * zkcoord_load_turn *turn = NULL;
 * if (zkcoord_miss_guard_begin(users, key, key_len, 5000, &turn, &err)) goto done;
 * if (turn == NULL) goto absent;
 * user = query(key, key_len);
 * zkcoord_load_turn_report(turn, user != NULL, -1, NULL);
 * zkcoord_load_turn_free(turn);
 * @endcode
 */
typedef struct zkcoord_miss_guard zkcoord_miss_guard;

/**
 * Creates a miss guard at `path`, an absolute znode path below the client's chroot, below which the nodes of the
 * keys are created. Sends no request. Borrows both for the call. Returns a new miss guard; free it with
 * zkcoord_miss_guard_free().
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_new(const zkcoord_client *client,
                                      const char *path,
                                      zkcoord_miss_guard **out,
                                      zkcoord_error **err);

/**
 * Creates a miss guard as zkcoord_miss_guard_new() does, with options, which it borrows for the call; NULL means
 * the defaults.
 *
 * Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if the threshold, window or hold is out of range.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_new_with_options(const zkcoord_client *client,
                                                   const char *path,
                                                   const zkcoord_miss_guard_options *options,
                                                   zkcoord_miss_guard **out,
                                                   zkcoord_error **err);

/**
 * Asks for a key, which is any sequence of `key_len` bytes and may be empty. Blocks for the server's answer, and
 * while other callers load the key. Returns a new turn if the caller must load the key, and then give the turn its
 * verdict; free it with zkcoord_load_turn_free(). Returns NULL with ZKCOORD_STATUS_OK if the key is absent and
 * need not be loaded.
 *
 * Takes one round trip for a key that is held absent, and three or four for a key that the caller must load.
 *
 * Not reentrant: fails with ZKCOORD_STATUS_WOULD_DEADLOCK if the calling thread has asked for the same key before, and its
 * turn is not over. See zkcoord_set_thread_owner() for schedulers. Each asynchronous call counts for itself, and would
 * wait.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if `timeout_ms` expires first, including the time in which others load. Fails
 * with ZKCOORD_STATUS_BAD_DATA if the key's node has another format; the node is left unchanged. Fails with
 * ZKCOORD_STATUS_NOT_AUTHORIZED, ZKCOORD_STATUS_QUOTA or ZKCOORD_STATUS_SEQUENCE_EXHAUSTED if the server refuses.
 */
ZKCOORD_API
ZKCOORD_MUST_USE
zkcoord_status zkcoord_miss_guard_begin(const zkcoord_miss_guard *guard,
                                        const uint8_t *key,
                                        size_t key_len,
                                        int64_t timeout_ms,
                                        zkcoord_load_turn **out,
                                        zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_miss_guard_begin().
 * `done` receives the new turn, or NULL with ZKCOORD_STATUS_OK if the key is absent.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_begin_async(const zkcoord_miss_guard *guard,
                                              const uint8_t *key,
                                              size_t key_len,
                                              int64_t timeout_ms,
                                              zkcoord_load_turn_fn done,
                                              void *user_data,
                                              zkcoord_destroy_fn destroy,
                                              zkcoord_op **op,
                                              zkcoord_error **err);

/**
 * Asks for a key as zkcoord_miss_guard_begin() does, but also returns when another caller of the same client shares the
 * value that it has loaded, see zkcoord_load_turn_share(). The turn that is returned then is over, and
 * zkcoord_load_turn_value() returns the value.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_begin_shared(const zkcoord_miss_guard *guard,
                                               const uint8_t *key,
                                               size_t key_len,
                                               int64_t timeout_ms,
                                               zkcoord_load_turn **out,
                                               zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_miss_guard_begin_shared().
 * `done` receives the new turn, or NULL with ZKCOORD_STATUS_OK if the key is absent.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_begin_shared_async(const zkcoord_miss_guard *guard,
                                                     const uint8_t *key,
                                                     size_t key_len,
                                                     int64_t timeout_ms,
                                                     zkcoord_load_turn_fn done,
                                                     void *user_data,
                                                     zkcoord_destroy_fn destroy,
                                                     zkcoord_op **op,
                                                     zkcoord_error **err);

/**
 * Forgets the misses of a key, after any change of it, and blocks until the server has confirmed it. Every caller
 * that asks for the key after this, with any client, loads it again. A load in progress will not count as a miss.
 * Takes two round trips.
 *
 * Fails with ZKCOORD_STATUS_TIMEOUT if `timeout_ms` expires before anything is written, and with
 * ZKCOORD_STATUS_INDETERMINATE if it expires later; it is safe to call it again. Fails with
 * ZKCOORD_STATUS_BAD_DATA as zkcoord_miss_guard_begin() does.
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_forget(const zkcoord_miss_guard *guard,
                                         const uint8_t *key,
                                         size_t key_len,
                                         int64_t timeout_ms,
                                         zkcoord_error **err);

/**
 * The asynchronous form of zkcoord_miss_guard_forget().
 */
ZKCOORD_API
zkcoord_status zkcoord_miss_guard_forget_async(const zkcoord_miss_guard *guard,
                                               const uint8_t *key,
                                               size_t key_len,
                                               int64_t timeout_ms,
                                               zkcoord_done_fn done,
                                               void *user_data,
                                               zkcoord_destroy_fn destroy,
                                               zkcoord_op **op,
                                               zkcoord_error **err);

/**
 * Takes ownership of the miss guard and frees it. NULL is allowed. Its turns stay valid.
 */
ZKCOORD_API void zkcoord_miss_guard_free(zkcoord_miss_guard *guard);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* ZKCOORD_H */

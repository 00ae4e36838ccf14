/* access_private.h - the state that the files of server/access share.
 *
 * `struct access` holds the users of the broker and everything that a login needs: the gate
 * (gate.h), the table of failed logins (failures.h), a thread that checks slow password hashes, and
 * a cache of that thread's verdicts. The rest of the server uses access.h instead of this header.
 * All members belong to the loop's thread, unless their comment names another thread. */
#ifndef SERVER_ACCESS_ACCESS_PRIVATE_H
#define SERVER_ACCESS_ACCESS_PRIVATE_H

#include "front/access.h"
#include "io/secret.h"
#include "server/access/failures.h"
#include "server/access/gate.h"
#include "server/access/tokens.h"
#include "server/server_private.h"
#include "server/access/users.h"

enum {
    /* sets in the cache of checked passwords; 5 MB, allocated at first use */
    VERDICTS_SETS = 16384,
    VERDICTS_WAYS = 4,
    VERDICT_BYTES = 72, /* size of a digest as text, "sha256:HEX" */
    /* Limits of the hashing thread's queue: the number of password checks, and the sum of their
     * hash iterations. The second limit amounts to about 2 s of work, since a client has 10 s for
     * its login. */
    LOGINS_MAX            = 256,
    LOGINS_ITERATIONS_MAX = 20 * SECRET_ITERATIONS,
    LOGINS_WAKE_MAX       = 4096, /* waiting logins that are resumed in one turn of the loop */
    LOGINS_RETRY_MS       = 250,  /* interval at which waiting logins are examined */
    /* delay between a change of users and the check of all connections */
    USERS_SWEEP_MS    = 50,
    USERS_SWEEP_CONNS = 4096, /* connections that are checked in one turn of the loop */
};

/* The cached result of checking a password against a hash. The key is a digest of both, salted with
 * a secret of this process, so the cache holds no password. */
struct cached_verdict {
    char digest[VERDICT_BYTES];
    bool is_right;
};
struct verdict_set {
    struct cached_verdict at[VERDICTS_WAYS]; /* newest first */
};

struct access {
    struct server *server;
    struct users   users;
    struct issuers issuers;
    /* there is a section [jwt]; unlike `issuers`, this is also true during the start and the stop
     */
    bool accepts_tokens;
    /* the local administrator, whose secret is in the file local-admin */
    struct user *local;
    /* a user without rights, for anonymous callers of a closed broker */
    struct user *nobody;
    /* a user without rights, for connections made while the gate waits */
    struct user *undecided;
    struct gate  gate;
    bool         is_incomplete; /* not all users could be read at the start */
    /* why the engine jetstream cannot rely on the users, so that only monitoring is served; or NULL
     */
    const char *outage;
    /* users whose read failed and must be repeated; only the store's thread uses this list */
    struct user_update *unread;
    struct failures     failures;
    struct worker      *hasher; /* the hashing thread; NULL until the first slow hash */
    /* the cache of checked passwords; NULL until the first slow hash */
    struct verdict_set *verdicts;
    /* hash iterations that are queued for the hashing thread */
    uint64_t              iterations_pending;
    char                  salt[SECRET_TEXT_BYTES];
    struct list           waits; /* connections whose login is waiting */
    struct loop_timer     wake, sweep;
    struct lifecycle_hook hook;
    uint32_t              sweep_index; /* index of the next connection that the sweep checks */
    bool                  has_changed; /* users have changed since the current sweep began */
};

/* ---- access.c ---- */

/* Schedules a check of all connections, which is called a sweep here and is unrelated to core's
 * sweep of the log. The sweep begins after USERS_SWEEP_MS, and further calls do not postpone it. If
 * a sweep is under way, another one begins USERS_SWEEP_MS after its end.
 *
 * The sweep calls the front's ousted() for each connection whose user has been changed or removed.
 * It does the same for a connection that has not logged in, if the rights of anonymous clients have
 * changed. The JSON front then closes the connection, and so does the MQTT front if it has accepted
 * a CONNECT. The HTTP front ends a waiting read or a stream, and only logs an idle connection out.
 *
 * An undecided connection (front/access.h) is not ousted. It gets the current rights of anonymous
 * clients. */
void access_recheck_conns(struct access *a);

/* ---- user_load.c ---- */

/* Reads all users from the store. Call it after gate_load() and before the store's thread starts.
 * If the store cannot be read completely, the function keeps the users that it has read, logs an
 * error and sets `is_incomplete`. */
void access_load_users(struct server *s);
/* Frees a list of updates and drops their references to users. The list may be NULL. */
void user_updates_free(struct user_update *updates);

/* ---- login.c ---- */

/* Checks `secret` against the hash of the user `u`. It neither logs the connection in nor counts a
 * failure. Returns OK if the secret is right, and REFUSED if it is wrong or the user has no secret.
 *
 * BUSY means that a slow hash has to be computed first, or that the hashing thread's queue is full.
 * The connection is then paused as by login_wait(). After the front's resume(), the caller repeats
 * this call, which may return BUSY again. No resume() follows if the connection closes first. This
 * function does not limit the number of repetitions; front/stranger.h describes the time limit for
 * a login. */
enum err login_check(struct conn *c, const struct user *u, struct str secret);
/* Stops reading from the connection. Once `until` has passed, the server reads again and calls the
 * front's resume(), but never inside this call. Waiting logins are examined every LOGINS_RETRY_MS,
 * so the wait can be that much longer. With MONO_NEVER, only a finished password check ends the
 * wait. A second call replaces `until`. */
void login_wait(struct conn *c, struct mono until);
/* Prepares the list of waiting logins and the salt of the cache. access_new() calls it. */
void logins_init(struct access *a);
/* Waits for the queued password checks, ends the hashing thread if there is one, and frees the
 * cache. access_stop() calls it, exactly once. */
void logins_fini(struct access *a);

#endif

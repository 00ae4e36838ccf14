/* access_private.h - the users of this broker, and how they log in: for access.c, which knows them,
 * and login.c, which knows their secrets. */
#ifndef SERVER_ACCESS_ACCESS_PRIVATE_H
#define SERVER_ACCESS_ACCESS_PRIVATE_H

#include "front/access.h"
#include "io/secret.h"
#include "server/access/failures.h"
#include "server/access/gate.h"
#include "server/server_private.h"
#include "server/access/users.h"

enum {
    VERDICTS_SETS = 16384, /* of passwords that were checked already: 5 MB, once used */
    VERDICTS_WAYS = 4,
    VERDICT_BYTES = 72,  /* "sha256:HEX" */
    LOGINS_MAX    = 256, /* ... and that wait to be, with so much work at most: 2 s, since a */
    LOGINS_ITERATIONS_MAX = 20 * SECRET_ITERATIONS, /* client has 10 s for its login */
    LOGINS_WAKE_MAX       = 4096,                   /* in a turn */
    LOGINS_RETRY_MS       = 250,
    REFUSAL_LOG_MS        = 100, /* a line for each refused login, so often for long, */
    REFUSAL_LOG_BURST     = 100, /* and so many together */
    USERS_SWEEP_MS        = 50,
    USERS_SWEEP_CONNS     = 4096, /* in a turn */
};

/* Whether a password fits a hash, by a digest of both that only this process can make. */
struct cached_verdict {
    char digest[VERDICT_BYTES];
    bool is_right;
};
struct verdict_set {
    struct cached_verdict at[VERDICTS_WAYS]; /* the newest first */
};

struct access {
    struct server      *server;
    struct users        users;
    struct user        *local;     /* who can read the file local-admin */
    struct user        *nobody;    /* may do nothing */
    struct user        *undecided; /* likewise, for conns that came while the gate was waiting */
    struct gate         gate;
    bool                is_incomplete; /* not all users could be read at the start */
    struct user_update *unread; /* users to read again after a failure; the store's thread alone */
    struct failures     failures;
    struct mono refusals_logged_until; /* until then, at the rate at which they may be for long */
    uint32_t    refusals_unlogged;     /* without a line since the last one */
    struct worker      *hasher;        /* NULL until a password is slow to check */
    struct verdict_set *verdicts;      /* likewise */
    uint64_t            iterations_pending; /* iterations that it has still to do */
    char                salt[SECRET_TEXT_BYTES];
    struct list         waits; /* conns whose login has to wait */
    struct loop_timer   wake, sweep;
    uint32_t            sweep_index; /* conns up to here */
    bool                has_changed;
};

/* ---- access.c ---- */

/* Soon ends the connections whose user is not what it was when they logged in. */
void access_recheck_conns(struct access *a);

/* ---- user_load.c ---- */

/* Call it after gate_load(), before the store's thread runs. */
void access_load_users(struct server *s);
void user_updates_free(struct user_update *updates);

/* ---- login.c ---- */

/* Is it the secret of the user?  BUSY: resume() follows, and then ask again. */
enum err login_check(struct conn *c, const struct user *u, struct str secret);
/* resume() follows when it is time. */
void login_wait(struct conn *c, struct mono until);
void logins_init(struct access *a);
void logins_fini(struct access *a);

#endif

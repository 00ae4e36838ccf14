/* conn.h - one socket and the protocol spoken on it.
 *
 * The first byte that is not blank picks the front.  Reading stops while any brake
 * is on: the front's own, publishing is BUSY, or too much output waits. */
#ifndef SERVER_CONN_CONN_H
#define SERVER_CONN_CONN_H

#include "base/list.h"
#include "io/sock.h"
#include "front/front.h"
#include "server/conn/client_rate.h"
#include "server/conn/programs.h"

enum {
    CONN_ROOM_BYTES   = 256 << 10, /* more output waiting: no more deliveries; or more than */
    CONN_ROOM_SHARE   = 32,        /* such a part of what is left of DELIVERY_BYTES_MAX */
    CONN_ANSWER_SHARE = 4,         /* such a part of what is left of ANSWERS_BYTES_MAX */
    CONN_OUTPUT_BYTES = 1 << 20,   /* more output waiting: nothing more is read */
    CONN_IDLE_MS      = 75000,     /* without a first byte; who has to log in has less */
    CONN_FLUSH_MS     = 5000,
};

enum conn_brake {
    BRAKE_FRONT  = 1,
    BRAKE_BUSY   = 2,
    BRAKE_OUTPUT = 4,
    BRAKE_INPUT  = 8,
    BRAKE_LOGIN  = 16
};

/* Whether publishes with a new key have to wait for announced messages (embedded/key_wait.c). */
enum key_wait {
    KEY_WAIT_UNCHECKED,
    KEY_WAIT_RUNNING,
    KEY_WAIT_OVER, /* for the input that has been read so far */
};

/* A connection needs this state only until its client has logged in. */
struct pending_login {
    struct conn      *conn;
    struct list       wait;     /* in access.waits */
    struct mono       at;       /* the wait does not end before this time */
    struct mono       ends;     /* a delayed login times out then; 0: it is not delayed */
    struct loop_timer deadline; /* runs while conn_needs_login() */
};

struct conn {
    struct server        *server;
    uint64_t              number; /* since the start, from 1 */
    struct sock          *sock;
    const struct front   *front;                /* NULL: no byte yet */
    void                 *state;                /* the front's */
    struct list           again, busy, recheck; /* in the server's lists of these names */
    struct list           subs, stalled, waits;
    uint64_t              take;  /* by server_take(); 0: none */
    struct pending_take  *shift; /* it waits for messages of a work group, or of more; or NULL */
    uint32_t              sub_count;
    unsigned              brakes;
    size_t                unsent; /* counted in server.unsent */
    size_t                held;   /* counted in server.held */
    size_t                input;  /* counted in server.input */
    struct list           input_wait;
    struct loop_timer     deadline;
    uint64_t              serial;     /* of its last publish that is stored; 0: none */
    struct mark           stored;     /* a stored message that is not in `after` yet */
    struct vector         after;      /* what its live messages follow (embedded/order.c) */
    uint64_t              will_key;   /* hash of its MQTT client id, until its first publish */
    struct user          *user;       /* with a reference; NULL: nobody, who may do everything */
    struct filters       *may[4];     /* enum user_list; see server/access/users.h */
    uint64_t              login_hash; /* by which it became that user; 0: none */
    struct pending_login *login;      /* may be NULL; see conn_pending_login() */
    uint32_t              longs;      /* long bodies that were written */
    bool                  owes;       /* resume() is called when a long body left */
    bool                  works;      /* what it has of a work group goes back when it leaves */
    bool                  is_slow;    /* the socket did not take at once what was delivered last */
    bool                  shakes;     /* hands, with TLS */
    bool                  ended, touched, has_published;
    uint8_t               first; /* a byte that may begin two protocols: the next one tells; or 0 */
    bool                  is_logging_in; /* the front has a login whose check is not finished */
    bool                  is_login_overdue;
    bool                  is_clearing; /* see conn_set_clearing() */
    bool    is_early; /* it was opened before the broker caught up, and has not been admitted yet */
    uint8_t key_wait; /* an enum key_wait */

    struct token_login           *token; /* NULL unless `user` comes from a token */
    const struct listener_policy *policy;
    struct buf     *proxy_header; /* the bytes received so far; NULL if no header is expected */
    struct endpoint sender;       /* the address before X-Forwarded-For; family 0 until needed */

    struct endpoint last_remote; /* see conn_address() */
    const char     *end_code;    /* see conn_end_code() */

    struct publish_meter meter;
    struct program_link  program;
    struct drain        *drain; /* NULL before conn_drain() */
};

/* For listener_config, whose ctx is a struct listener_policy. */
void conn_on_accepted(void *policy, struct sock *sock);
/* A conn that dials; `front` gets its bytes.  NULL: no more sockets. */
struct conn *conn_dial(struct server *s, const struct endpoint *to, const struct front *front,
                       uint32_t timeout_ms);
/* From now on another protocol. */
void conn_become(struct conn *c, const struct front *front);
void conn_brake(struct conn *c, enum conn_brake brake, bool on);
/* A publish got BUSY: the front goes on when there is room for more. */
void server_wait_busy(struct conn *c);
/* Call the front with kept bytes. */
void conn_resume_front(struct conn *c);
/* Starts or stops the time limit for a login (front/stranger.h), after a front has taken input. */
void conn_watch_login(struct conn *c);
/* Returns c->login, and creates it if necessary.  It is valid until conn_watch_login(). */
struct pending_login *conn_pending_login(struct conn *c);
void                  conn_free_pending_login(struct conn *c);
/* Long answers that wait to be read are held against memory.unsent_bytes; parcels are not. */
void conn_count_unsent(struct conn *c);
/* Output left or may have left: is there room for what stalled? */
void conn_recheck(struct conn *c);

/* ---- conn_drain.c ---- */

/* Returns true if input has arrived that may contain publishes, and has not been handled yet. */
bool conn_holds_input(const struct conn *c);
/* Returns true while a drain exempts the conn from `client-rate`. */
bool conn_is_ahead_of_rate(const struct conn *c);
bool conn_drains_for_stop(const struct conn *c);
/* Call this before the front gets new bytes, if the conn has a `drain`. */
void conn_drain_on_input(struct conn *c, size_t bytes);

/* ---- conn_admit.c ---- */

/* Makes a new connection wait for a PROXY header, or closes it if its sender is not trusted. */
void conn_expect_proxy_header(struct conn *c);
/* Removes the expected header from the front of *in.  Returns false if the header is incomplete, or
 * is invalid and the connection was closed. */
bool conn_take_proxy_header(struct conn *c, struct str *in);
void conn_free_proxy_header(struct conn *c);
/* Checks a connection that has no front yet, after TLS.  Returns false if it was closed. */
bool conn_admit_first_bytes(struct conn *c, struct str in);

#endif

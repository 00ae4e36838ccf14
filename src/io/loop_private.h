/* loop_private.h - the loop from within, for the files of io. */
#ifndef IO_LOOP_PRIVATE_H
#define IO_LOOP_PRIVATE_H

#include "base/buf.h"
#include "base/list.h"
#include "base/pool.h"
#include "io/loop.h"
#include "io/loop_spin.h"
#include "io/poller.h"
#include "io/resolve.h"
#include "io/send_ring.h"
#include "io/threads.h"
#include "io/tls.h"

#include <sys/socket.h>
#include <uv.h>

enum { READ_BYTES = 64 << 10, SOCKS_MAX = 131072, SIGNALS = 3, SPARES_MAX = 8 };

/* Of a turn; together below TURN_LIMIT_US, with what server.c takes. */
enum {
    TIMERS_SHARE_US    = 200,
    ACCEPTING_SHARE_US = 400,
    READING_SHARE_US   = 600,
    MEETING_SHARE_US   = 400, /* newcomers */
    RETURNING_SHARE_US = 600, /* tasks */
    SENDING_SHARE_US   = 500,
    CLOSING_SHARE_US   = 200
};

struct loop {
    uv_loop_t         uv;
    uv_prepare_t      prepare; /* the end of a turn: the last thing before it waits */
    uv_idle_t         idle;    /* active: do not wait */
    uv_timer_t        timer;   /* for the earliest of the heap */
    uint64_t          timer_at;
    bool              leaves, has_left; /* something to the next turn: this one, the one before */
    bool              in_tail;          /* behind the hook: what happens now needs another turn */
    bool              stepping, fired;  /* loop_step() does not wait behind a timer that fired */
    uv_signal_t       signal[SIGNALS];
    loop_signal      *on_signal;
    void             *signal_ctx;
    loop_hook        *turn;
    void             *turn_ctx;
    struct turn_times turns;
    struct loop_spin  spin;
    struct poller     poller, newcomers;
    struct threads   *threads;    /* NULL: there are none */
    uint32_t          small_jobs; /* of this turn: sock_task.c */
    struct parsed    *parsed;     /* of the bytes that a sock is being given; or NULL */

    struct send_ring *ring; /* NULL until sock_batch.c needs it, and where the system has none */
    bool              has_tried_ring;

    struct loop_timer **heap;
    uint32_t            heap_count, heap_cap;

    struct pool socks;
    struct list dirty;             /* socks with something to send */
    struct list hastened;          /* the same, of those that leave first */
    uint32_t    hastened_count;    /* that left since one of the others did */
    bool        is_behind;         /* some of both have waited since an earlier turn */
    struct list doomed;            /* socks to destroy */
    size_t      unsent;            /* what sock_count() last found, of all of them */
    struct buf  spare[SPARES_MAX]; /* empty, with large memory: for who writes next */
    uint32_t    spares;
    char        read_bytes[READ_BYTES];
    struct buf  text;           /* what TLS makes of them */
    struct mono tls_told_again; /* that a connection with TLS failed: not before */
    struct mono key_told_again; /* ... because of a broker's key */
};

/* By sock.c, at a turn's end: send what was written, then destroy; as far as the turn goes. */
void sock_flush_all(struct loop *l);
bool sock_has_unsent(const struct loop *l);
void sock_reap_all(struct loop *l);
void sock_trim_all(struct loop *l);
void sock_free_spares(struct loop *l);
/* By sock_task.c: those that have returned, as far as the turn goes. */
void sock_take_tasks(struct loop *l);

struct sock;
/* By poller.c: it may be read or written, or has failed. */
void sock_on_ready(struct sock *s, uint32_t events);
/* NULL: the fd stays the caller's. */
struct sock *sock_accepted(struct loop *l, int fd);

socklen_t endpoint_to_sockaddr(const struct endpoint *e, struct sockaddr_storage *sa);
void      endpoint_from_sockaddr(const struct sockaddr_storage *sa, struct endpoint *e);
/* Sorts the addresses as resolve.h says.  If there is none, the first one has the family 0. */
struct addrinfo;
void endpoints_from_addrinfo(const struct addrinfo *list, uint16_t port, struct endpoints *all);

#endif

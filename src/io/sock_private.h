/* sock_private.h - a sock from within, for the files of io that are about it. */
#ifndef IO_SOCK_PRIVATE_H
#define IO_SOCK_PRIVATE_H

#include "io/loop_private.h"
#include "io/sock.h"

enum sock_state {
    SOCK_DIALLING,
    SOCK_OPEN,
    SOCK_FLUSHING,
    SOCK_LINGERING,
    SOCK_DOOMED,
    SOCK_STATE_COUNT
};

struct sock {
    uv_tcp_t                  tcp;
    uv_connect_t              connect;
    struct loop              *loop;
    const struct sock_events *events;
    void                     *ctx;
    int                       fd;
    struct poller            *poller;
    uint32_t                  watched;       /* by the poller: for these events */
    struct list               dirty, doomed; /* dirty: in loop.dirty or loop.hastened */
    struct loop_timer         timer;         /* of a dial, a look, a flush, a linger */
    struct buf                out;
    struct outbox            *outbox;  /* leaves before `sourced`: sock_shared.c; or NULL */
    struct parcel            *draft;   /* joins the outbox before `out` gets more bytes; or NULL */
    struct list               sourced; /* leaves before `out`: sock_source.c */
    size_t                    sourced_bytes; /* of it, but for what sources will make */
    struct buf                bulk;          /* frames one after another */
    struct buf                bulk_sizes;    /* uint32_t of each */
    struct tls               *tls;           /* NULL: plain */
    bool                      tls_ended;     /* that nothing more comes was said */
    struct buf                flight;        /* what the socket did not take at once */
    size_t                    flight_bulk;   /* how much of it was bulk */
    size_t                    counted;       /* in loop.unsent */
    enum sock_state           state;
    enum err                  why;
    bool                      writing, waited, ended, paused, has_spoken, is_hastened;
    bool                      is_crowded; /* a link whose bulk waits for the system to send */
    int                       room;       /* of a link: what the system may hold unsent; 0: none */
    struct mono               crowded_at;
    uint32_t                  flush_ms;
    size_t                    left;  /* FLUSHING, LINGERING: to be taken by the other side */
    size_t                    ahead; /* of what is written next, so many bytes have left */

    /* sock_liveness.c */
    uint8_t     check_count; /* since it was read last */
    bool        is_hung_up;  /* the poller has reported its end, perhaps behind unread bytes */
    bool        is_probed;
    uint16_t    probe_ms; /* between two looks; 0: the probe is not sent yet */
    struct mono probed_at;

    /* sock_task.c */
    struct task *task;                /* NULL: none is away */
    struct task *unread;              /* one that has read, and waits until the sock is resumed */
    size_t       task_bytes;          /* that the task is to send */
    size_t       task_unshared_bytes; /* of them, by outbox_unshared_bytes() */
    uint32_t     read_bytes;          /* by the last read; the next one is expected to be alike */
    uint32_t     missed;              /* events of the poller, while it was away */
    bool         is_send_deferred;    /* likewise: it was this sock's turn to send */
};

void sock_doom(struct sock *s, enum err why);
void sock_mark_dirty(struct sock *s);
/* Sends what waits, as far as the socket takes it. */
void sock_pump(struct sock *s);
/* The memory of an empty buffer, if it is large, is kept for whoever writes next. */
void sock_recycle_buf(struct loop *l, struct buf *b);
/* The other side says no more. */
void sock_on_end(struct sock *s);
/* As much of `flight` leaves as the socket takes at once.  False: it is broken. */
bool sock_send_flight(struct sock *s);
/* The rest follows when the socket takes more. */
void sock_begin_flight(struct sock *s);

/* All that is in `out` is on its way. */
void sock_settle_out(struct sock *s);
/* How much leaves at once, sealed where that is asked for; false: it is broken. */
bool sock_send_bytes(struct sock *s, struct str bytes, size_t *taken);
/* The same of a buffer, whose rest is the flight. */
void sock_send_buf(struct sock *s, struct buf *b);

/* The socket takes more. */
void sock_on_writable(struct sock *s);

/* ---- sock_read.c ---- */
/* By the poller, for EPOLLIN, EPOLLOUT, both or none. */
void sock_watch(struct sock *s, uint32_t events);
/* What comes is read, if anybody wants it. */
void sock_read_start(struct sock *s);
/* It was read for these events.  `is_full`: more may be there. */
void sock_after_read(struct sock *s, uint32_t events, bool is_full);

/* ---- sock_liveness.c ---- */
/* Is somebody who is not read still there?  The timer of an open sock calls sock_check_liveness().
 */
void sock_schedule_liveness_check(struct sock *s);
void sock_check_liveness(struct sock *s);

/* ---- sock_shared.c ---- */
/* If it has a draft, that takes no more notes. */
void sock_end_draft(struct sock *s);
/* Its outbox, with all that is in `out` unless a source comes first. */
struct outbox *sock_fill_outbox(struct sock *s);
void           sock_send_outbox(struct sock *s);
/* With what outbox_send() returned. */
void sock_on_outbox_sent(struct sock *s, enum err e);

/* ---- sock_task.c ---- */
/* True: a connection thread does it. */
bool sock_offload_read(struct sock *s, uint32_t events);
bool sock_offload_handshake(struct sock *s, struct str first);
bool sock_offload_send(struct sock *s);
/* Before the loop looks at the TLS state outside of a read or a send. */
void sock_wait_for_tls(const struct sock *s);

/* ---- sock_source.c ---- */
void   sock_send_source(struct sock *s);
void   sock_drop_sources(struct sock *s);
size_t sock_sources_left(const struct sock *s);

/* ---- sock_tls.c ---- */
void sock_receive_tls(struct sock *s, struct str bytes);
/* What TLS has put into `flight` by itself. */
void sock_send_tls_output(struct sock *s);
/* tls_receive() said PROTO. */
void sock_refuse_tls(struct sock *s);
/* Sends `bytes`, or as many as are sealed at once; what the socket does not take is in `flight`.
 * False: it is broken. */
bool sock_send_encrypted(struct sock *s, struct str bytes, size_t *taken);
/* Say that nothing more will come. */
void sock_end_tls(struct sock *s);

#endif

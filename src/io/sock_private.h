/* sock_private.h - the state of a sock (sock.h), and the functions that its source files share.
 *
 * Only src/io includes this header.  A sock keeps its pending output in several queues, and sends
 * them in this order:
 *
 *   flight    bytes that must go next: the rest of a partial send, or ciphertext
 *   outbox    shared pieces, and the bytes that were written before them (sock_shared.c)
 *   sourced   sources, each with the bytes that were written before it (sock_source.c)
 *   out       the bytes that were written last, through sock_out()
 *   bulk      large frames between brokers, which all other output may overtake
 *
 * A sock with new output is "dirty": the loop sends that output at the end of the turn.  All
 * functions here run on the loop's thread. */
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
    uint32_t                  watched; /* the events that the poller watches for */
    /* Nodes in loop.dirty or loop.hastened, and in loop.doomed. */
    struct list       dirty, doomed;
    struct loop_timer timer; /* for dialling, liveness checks, flushing or lingering */
    struct buf        out;
    struct outbox    *outbox; /* may be NULL */
    /* A parcel being filled, or NULL; joins the outbox before `out` grows. */
    struct parcel  *draft;
    struct list     sourced;       /* list of struct sourced */
    size_t          sourced_bytes; /* bytes waiting in `sourced`, without future pieces */
    struct buf      bulk;          /* frames, one after another */
    struct buf      bulk_sizes;    /* a uint32_t for each frame */
    struct tls     *tls;           /* NULL without TLS */
    bool            tls_ended;     /* TLS has sent its closing alert */
    struct buf      flight;        /* bytes that the socket has not accepted yet */
    size_t          flight_bulk;   /* bytes of bulk frames in `flight` */
    size_t          counted;       /* this sock's part of loop.unsent */
    enum sock_state state;
    enum err        why;
    bool            writing, waited, ended, paused, has_spoken, is_hastened;
    bool            is_crowded; /* links: bulk waits until the kernel has sent more */
    int             room;       /* links: limit of unsent bytes in the kernel; otherwise 0 */
    struct mono     crowded_at;
    uint32_t        flush_ms;
    /* FLUSHING, LINGERING: bytes that the other side has yet to acknowledge. */
    size_t left;
    /* Bytes of the next write that sock_send_ahead() has already sent. */
    size_t ahead;

    /* sock_liveness.c */
    uint8_t     check_count; /* checks since reading stopped; doubted() is called at 0 */
    bool        is_hung_up;  /* the poller has reported a FIN; unread bytes may precede it */
    bool        is_probed;
    uint16_t    probe_ms; /* interval between checks; 0: the probe is not sent yet */
    struct mono probed_at;

    /* sock_task.c */
    struct task *task;                /* the task in progress, or NULL */
    struct task *unread;              /* a finished read that waits for sock_resume(), or NULL */
    size_t       task_bytes;          /* bytes that `task` has to send */
    size_t       task_unshared_bytes; /* the part of them that is not in parcels */
    uint32_t     read_bytes;          /* size of the last read, as an estimate of the next */
    uint32_t     missed;              /* events that the poller reported during `task` */
    bool         is_send_deferred;    /* the loop wanted to send during `task` */
};

/* Stops all input and output.  At the end of a turn, once no task is in progress, the loop calls
 * closed(why) and frees the sock.  Further calls do nothing. */
void sock_doom(struct sock *s, enum err why);
/* Schedules sock_pump() for the end of the turn. */
void sock_mark_dirty(struct sock *s);
/* Sends pending output until none is left, the socket is full, or a connection thread takes
 * over. */
void sock_pump(struct sock *s);
/* If `b` is empty and has a large allocation, moves the allocation to the loop's pool of buffers
 * for the next writer, or frees it. */
void sock_recycle_buf(struct loop *l, struct buf *b);
/* Handles the end of the input: calls ended(), or dooms a lingering sock. */
void sock_on_end(struct sock *s);
/* Sends as much of `flight` as the socket accepts.  If the connection is broken, dooms the sock and
 * returns false. */
bool sock_send_flight(struct sock *s);
/* Suspends sending until the poller reports that the socket is writable again. */
void sock_begin_flight(struct sock *s);

/* Finalises `out` just before it is sent or queued: calls leaving(), which may rewrite the bytes,
 * and removes the bytes that sock_send_ahead() has already sent. */
void sock_settle_out(struct sock *s);
/* Sends `bytes`, encrypted if the sock uses TLS, and sets *taken to the number consumed.  If the
 * connection is broken, dooms the sock and returns false. */
bool sock_send_bytes(struct sock *s, struct str bytes, size_t *taken);
/* Like sock_send_bytes() for the content of `b`.  Without TLS, the unsent rest moves to `flight`;
 * with TLS, the part that is not encrypted yet stays in `b`. */
void sock_send_buf(struct sock *s, struct buf *b);

/* Resumes sending after the poller has reported that the socket is writable. */
void sock_on_writable(struct sock *s);

/* ---- sock_read.c ---- */
/* Makes the poller watch for `events`: EPOLLIN, EPOLLOUT, both or 0.  Dooms the sock on failure. */
void sock_watch(struct sock *s, uint32_t events);
/* Starts watching for input, unless the sock is paused, flushing or doomed, or has reached the end
 * of its input. */
void sock_read_start(struct sock *s);
/* Updates the poller after `events` were handled.  `is_full` says that the read filled its buffer,
 * so that more bytes may be waiting. */
void sock_after_read(struct sock *s, uint32_t events, bool is_full);

/* ---- sock_liveness.c ---- */
/* Schedules a check of whether the other side still exists, for a sock that is not being read. */
void sock_schedule_liveness_check(struct sock *s);
/* Performs that check.  The timer of an open sock calls it. */
void sock_check_liveness(struct sock *s);

/* ---- sock_shared.c ---- */
/* Moves the sock's draft parcel, if it has one, into the outbox.  The draft then gets no more
 * entries. */
void sock_end_draft(struct sock *s);
/* Returns the sock's outbox, creating it if necessary.  First moves the draft into it, and then the
 * bytes of `out`, unless a source has to be sent before those. */
struct outbox *sock_fill_outbox(struct sock *s);
/* Fills the outbox and sends it on the loop's thread. */
void sock_send_outbox(struct sock *s);
/* Handles the result `e` of outbox_send(), and frees the outbox if it is empty. */
void sock_on_outbox_sent(struct sock *s, enum err e);

/* ---- sock_task.c ---- */
/* These three offer a job to a connection thread.  They return true if the thread has taken the
 * job, and false if the caller has to do it.  `first` holds the bytes of the handshake that were
 * already read. */
bool sock_offload_read(struct sock *s, uint32_t events);
bool sock_offload_handshake(struct sock *s, struct str first);
bool sock_offload_send(struct sock *s);
/* Blocks until the task in progress, if any, is done with the TLS state.  Call it before using that
 * state outside of a read or a send. */
void sock_wait_for_tls(const struct sock *s);

/* ---- sock_source.c ---- */
/* Sends the bytes before the first source, or else that source's next pieces. */
void sock_send_source(struct sock *s);
void sock_drop_sources(struct sock *s);
/* Returns an estimate of the bytes that the sources have yet to produce. */
size_t sock_sources_left(const struct sock *s);

/* ---- sock_tls.c ---- */
/* Decrypts received bytes, passes the plaintext to bytes(), and sends TLS's own replies. */
void sock_receive_tls(struct sock *s, struct str bytes);
/* Sends the records that TLS itself has put into `flight`, such as those of the handshake. */
void sock_send_tls_output(struct sock *s);
/* Logs the problem and closes the sock, after tls_receive() has returned PROTO. */
void sock_refuse_tls(struct sock *s);
/* Encrypts up to 64 KiB of `bytes`, sets *taken to that amount, and sends the ciphertext.  The part
 * that the socket does not accept stays in `flight`.  If the connection is broken, dooms the sock
 * and returns false. */
bool sock_send_encrypted(struct sock *s, struct str bytes, size_t *taken);
/* Sends TLS's close_notify alert. */
void sock_end_tls(struct sock *s);

#endif

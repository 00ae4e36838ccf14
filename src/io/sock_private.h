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
 * A sock with new output is "dirty": the loop sends that output at the end of the turn, or in a
 * later turn if its budget is spent (turns.h).  A dirty sock is "hastened" if sock_hasten() or
 * sock_overtake() has moved it to the list loop.hastened, which the loop serves before loop.dirty.
 *
 * A link between brokers is "crowded" if the kernel holds so many of its unsent bytes that the sock
 * sends no more bulk for now.  An urgent frame cannot overtake bytes that are in the kernel.
 *
 * All functions here run on the loop's thread.  Names such as closed(), ended() and leaving() are
 * the callbacks in struct sock_events.
 *
 * No function here frees the sock.  A task is one read or send by a connection thread (threads.h).
 * While a task is in progress, do not call the sock_send_*() functions of this header; no CHECK
 * enforces that.  sock_pump() is safe, because it defers its work until the task returns. */
#ifndef IO_SOCK_PRIVATE_H
#define IO_SOCK_PRIVATE_H

#include "io/loop_private.h"
#include "io/sock.h"

/* sock.h describes the states and their order. */
enum sock_state {
    SOCK_DIALLING,
    SOCK_OPEN,
    SOCK_FLUSHING,
    SOCK_LINGERING,
    SOCK_DOOMED,
    SOCK_STATE_COUNT
};

/* libuv only dials.  An accepted sock is a plain descriptor, and saves these 350 bytes. */
struct dialled {
    uv_tcp_t     tcp;
    uv_connect_t connect;
};

struct bulk {
    struct buf  frames;     /* one after another */
    struct buf  sizes;      /* a uint32_t for each frame */
    struct mono crowded_at; /* when the link last became crowded */
};

struct sock {
    struct dialled           *dialled; /* NULL if the sock was accepted */
    struct loop              *loop;
    const struct sock_events *events;
    void                     *ctx;
    struct poller            *poller;
    int                       fd;
    uint32_t                  watched; /* the events that the poller watches for */
    /* Nodes in loop.dirty or loop.hastened, and in loop.doomed. */
    struct list       dirty, doomed;
    struct loop_timer timer; /* for dialling, liveness checks, flushing or lingering */
    struct buf        out;
    struct outbox    *outbox; /* may be NULL */
    /* The parcel that writers are filling (sock_draft()), or NULL.  It moves to the outbox before
     * `out` or the outbox gets more output. */
    struct parcel  *draft;
    struct list     sourced;       /* list of struct sourced */
    size_t          sourced_bytes; /* in `sourced`, without what sources have yet to produce */
    struct bulk    *bulk;          /* NULL until the first bulk frame */
    struct tls     *tls;           /* NULL without TLS */
    struct buf      flight;        /* bytes that the socket has not accepted yet */
    size_t          flight_bulk;   /* bytes of bulk put into `flight`; 0 once all are sent */
    size_t          counted;       /* this sock's part of loop.unsent */
    enum sock_state state;
    enum err        why; /* DOOMED: the argument for closed() */
    /* writing      sending is suspended until the socket is writable
     * waited       drained() is due once an open sock has sent all output
     * ended        the end of the input, or TLS's closing alert, has been read
     * paused       sock_pause() has stopped the reading
     * has_spoken   the poller has reported input on this new connection before
     * is_hastened  the sock was hastened since it last became dirty; stays set after sending */
    bool     writing, waited, ended, paused, has_spoken, is_hastened;
    uint16_t listener_port; /* 0 for a Unix socket, and for a sock that was dialled */
    bool     tls_ended;     /* no closing alert is due: it was queued, or TLS failed */
    bool     is_crowded;    /* links: bulk waits until the kernel has sent more */
    /* A link becomes crowded if the kernel holds at least this many unsent bytes after a send of
     * bulk.  The limit adapts to the speed of the link.  It is 0 if the sock is not a link. */
    int      room;
    uint32_t flush_ms; /* FLUSHING, LINGERING: interval between checks of `left` */
    /* FLUSHING, LINGERING: bytes that were unsent or unacknowledged at the last check. */
    size_t left;
    /* A caller that knows how its next output will begin can send those bytes early, with
     * sock_send_ahead().  This field counts them.  The caller later writes the whole output, and
     * sock_settle_out() removes this many bytes from its front. */
    size_t ahead;

    /* sock_task.c */
    struct task *task;                /* the task in progress, or NULL */
    struct task *unread;              /* a finished read that waits for sock_resume(), or NULL */
    size_t       task_bytes;          /* bytes that `task` has to send */
    size_t       task_unshared_bytes; /* the part of them that is not in parcels */
    uint32_t     read_bytes;          /* size of the last read, as an estimate of the next */
    uint32_t     missed;              /* events that the poller reported during `task` */
    bool         is_send_deferred;    /* sock_pump() is due when `task` returns */

    /* sock_liveness.c */
    uint8_t     check_count; /* counts the checks modulo 7; doubted() is called at 0 */
    bool        is_hung_up;  /* the poller has reported a FIN; unread bytes may precede it */
    bool        is_broken;   /* see sock_on_failure() */
    bool        is_probed;   /* sock_probe() is waiting for an answer */
    uint16_t    probe_ms;    /* interval between checks; 0: the probe is not sent yet */
    struct mono probed_at;

    struct endpoint *proxied; /* from sock_set_remote(); NULL without a proxy */
};

static inline size_t
sock_queued_bulk_bytes(const struct sock *s)
{
    return s->bulk ? s->bulk->frames.n : 0;
}

/* Stops all input and output, apart from a task in progress, and wakes the loop.  Pending output is
 * never sent.  At the end of a turn, once no task is in progress, the loop calls closed(why) and
 * frees the sock.  Further calls do nothing. */
void sock_doom(struct sock *s, enum err why);
/* Schedules sock_pump() for the end of the turn, without waking the loop.  Does nothing if the sock
 * is already dirty, or is doomed. */
void sock_mark_dirty(struct sock *s);
/* Sends pending output until none is left, the sock has to wait for the poller, or a connection
 * thread takes over.  Sends nothing unless the sock is open or flushing, nor while `writing` is set
 * or a task is in progress.  The output of an open sock also waits for the TLS handshake.  A
 * flushing sock goes on to close when nothing is left.  If its handshake is incomplete, it does not
 * wait, and its output is never sent.  leaving(), bulk_sent(), drained() and the callbacks of
 * sources may run inside the call, and the sock may be doomed afterwards. */
void sock_pump(struct sock *s);
/* If `b` is empty and has more than 16 KiB allocated, moves the allocation to the loop's pool of
 * buffers for the next writer, or frees it.  It also frees the smallest allocation, since a client
 * that needs no more is mostly idle.  `b` remains usable, and must have no limit. */
void sock_recycle_buf(struct loop *l, struct buf *b);
/* Handles the end of the input, and sets `ended`.  Dooms a lingering sock with OK.  For an open
 * sock, starts the liveness checks and calls ended(). */
void sock_on_end(struct sock *s);
/* Dooms the sock, or ends its input if sock_on_failure() keeps it. */
void sock_on_read_error(struct sock *s);
/* Sends as much of `flight` as the socket accepts, and returns true.  If bytes remain, the caller
 * has to wait for the socket with sock_begin_flight().  If the connection is broken, dooms the sock
 * and returns false. */
bool sock_send_flight(struct sock *s);
/* Sets `writing`, which suspends sending until the poller reports that the socket is writable, and
 * makes drained() due.  `flight` may be empty.  Dooms the sock if the socket cannot be watched. */
void sock_begin_flight(struct sock *s);

/* Finalises `out` just before it is sent or queued: calls leaving(), which may rewrite the bytes,
 * and removes the bytes that sock_send_ahead() has already sent. */
void sock_settle_out(struct sock *s);
/* Sends `bytes` ahead of all queues, sets *taken to the number consumed, which may be 0, and
 * returns true.  `flight` must be empty.  With TLS, up to 64 KiB are consumed even if the socket is
 * full, and their unsent ciphertext stays in `flight`.  The caller keeps the rest of `bytes`, and
 * calls sock_begin_flight() if it has to wait.  If the connection is broken, dooms the sock and
 * returns false. */
bool sock_send_bytes(struct sock *s, struct str bytes, size_t *taken);
/* Like sock_send_bytes(), but removes the consumed bytes from `b`, and calls sock_begin_flight()
 * itself if the socket is full.  Without TLS, the unsent rest moves to `flight`; with TLS, the part
 * that is not encrypted yet stays in `b`. */
void sock_send_buf(struct sock *s, struct buf *b);

/* Resumes sending after the poller has reported that the socket is writable.  If `is_crowded` is
 * set, clears it, adapts `room` to the speed of the link, and calls bulk_sent() and sock_pump().
 * Otherwise sends the rest of `flight`.  If the socket takes all of that, clears `writing`, calls
 * bulk_sent() if those bytes were bulk, and calls sock_pump(). */
void sock_on_writable(struct sock *s);

/* ---- sock_read.c ---- */
/* Makes the poller watch for exactly `events`: EPOLLIN, EPOLLOUT, both or 0.  Dooms the sock with
 * IO if the kernel refuses. */
void sock_watch(struct sock *s, uint32_t events);
/* Starts watching for input if the sock is open or lingering, unless it is paused, still holds a
 * read in `unread`, or has reached the end of its input.  It reads nothing itself.  Dooms the sock
 * if the socket cannot be watched. */
void sock_read_start(struct sock *s);
/* Updates the poller after the epoll `events` were handled.  It stops watching for events that are
 * no longer wanted.  If input may be left, it makes sure that the poller reports the socket again.
 * `is_full` says that the read filled its buffer.
 *
 * An accepted connection starts in loop.newcomers, a separate poller for new connections
 * (poller.h).  The second call with EPOLLIN in `events` moves it to the loop's main poller. */
void sock_after_read(struct sock *s, uint32_t events, bool is_full);

/* ---- sock_liveness.c ---- */
/* Call this when the connection has failed or was reset.  Returns true if the sock stays open for
 * wants_input(); the caller then discards what it could not send.  Otherwise dooms it with IO. */
bool sock_on_failure(struct sock *s);
/* Schedules sock_check_liveness() in one second; it is meant for an open sock.  Does nothing if the
 * sock's timer is already running, so the check may come sooner. */
void sock_schedule_liveness_check(struct sock *s);
/* Checks whether the other side still exists; the timer of an open sock calls this function.  Calls
 * sock_on_failure() if the connection has failed or was reset; a FIN alone is no failure. Otherwise
 * continues a sock_probe() if there is one.  Without a probe, the checks go on only while the sock
 * is paused or its input has ended.  The first of those checks, and every seventh after it, calls
 * doubted(); a probe counts as the first. */
void sock_check_liveness(struct sock *s);

/* ---- sock_shared.c ---- */
/* Moves the sock's draft parcel, if it has one, into the outbox.  The draft then gets no more
 * entries. */
void sock_end_draft(struct sock *s);
/* Returns the sock's outbox, creating it if necessary; the sock owns it.  First moves the draft
 * into it, and then the bytes of `out`, unless a source has to be sent before those.  Moving `out`
 * calls leaving(). */
struct outbox *sock_fill_outbox(struct sock *s);
/* Calls sock_fill_outbox(), sends the outbox on the loop's thread, and passes the result to
 * sock_on_outbox_sent().  `flight` must be empty, and a TLS handshake must be complete. */
void sock_send_outbox(struct sock *s);
/* Handles the result `e` of outbox_send() for s->outbox, which must not be NULL.  After MORE, it
 * calls sock_begin_flight(), so sending resumes when the socket is writable.  After an error, it
 * dooms the sock, unless sock_on_failure() keeps it.  Whatever `e` is, it then frees the outbox and
 * sets s->outbox to NULL if the outbox is empty. */
void sock_on_outbox_sent(struct sock *s, enum err e);

/* ---- sock_task.c ---- */
/* The three sock_offload_*() functions offer a job to a connection thread; no task may be in
 * progress.  They return true if the job has become s->task, whose result the loop handles when the
 * task returns.  They return false if the caller has to do the job: for example, if threads are not
 * in use or are overloaded, or if the sock is not open, is waiting to write or is a link between
 * brokers.
 *
 * A read or a send of at most 2 KiB is small; the size of a read is estimated from the previous
 * one.  The functions also return false for the loop's first four small jobs in each turn, and for
 * every small job of a hastened sock, because a thread would only delay those.  This rule does not
 * apply during a TLS handshake, or if threads_are_eager() is true. */

/* Offers one read.  `events` are the epoll events that the poller reported. */
bool sock_offload_read(struct sock *s, uint32_t events);
/* Offers the start of the TLS handshake; s->tls must be set already.  `first` holds the bytes that
 * were already read.  It may be empty, and is copied.  If it is longer than READ_BYTES (64 KiB),
 * the result is false.  After false, the caller passes `first` to sock_receive_tls(). */
bool sock_offload_handshake(struct sock *s, struct str first);
/* Offers to send the outbox.  If a thread takes the job, the function calls sock_fill_outbox() and
 * moves the outbox to the task. */
bool sock_offload_send(struct sock *s);
/* Blocks until the task in progress, if any, is done with the TLS state.  Call it before using that
 * state outside of a read or a send.  A CHECK fails if the task has no TLS. */
void sock_wait_for_tls(const struct sock *s);

/* ---- sock_source.c ---- */
/* Sends the bytes that wait before the first source, if there are any.  Otherwise sends that
 * source's next pieces until about 256 KiB are sent, the socket is full, or the source has no piece
 * ready.  It then waits for the poller with sock_begin_flight() even if the socket has room, so
 * that other socks get their turn.  A source that has ended is dropped instead.  The sock must have
 * a source and no outbox, and `flight` must be empty. */
void sock_send_source(struct sock *s);
/* Discards all sources, and the bytes that were queued before each, and calls each source's drop().
 * The loop calls it just before closed(). */
void sock_drop_sources(struct sock *s);
/* Returns an estimate of the bytes that the sources have yet to produce. */
size_t sock_sources_left(const struct sock *s);

/* ---- sock_tls.c ---- */
/* Decrypts received bytes and sends TLS's own replies.  If the sock is still open, passes any
 * plaintext to bytes(), and calls sock_on_end() after the other side's closing alert.  Calls
 * sock_refuse_tls() after an error.  `bytes` may be empty, to start the handshake of a dialled
 * sock.  When the handshake completes, the sock becomes dirty, so that waiting output is sent. */
void sock_receive_tls(struct sock *s, struct str bytes);
/* Sends the records that TLS itself has put into `flight`, such as those of the handshake.  If the
 * socket is full or `writing` is set, they are sent when the socket becomes writable.  Dooms the
 * sock if the connection is broken. */
void sock_send_tls_output(struct sock *s);
/* Logs why TLS has failed, at a limited rate except at the debug level.  Sets `tls_ended`, and
 * closes the sock with sock_finish(), so that TLS's alert is still sent.  Call it after
 * tls_receive() has returned PROTO. */
void sock_refuse_tls(struct sock *s);
/* Encrypts up to 64 KiB of `bytes`, sets *taken to that amount, sends the ciphertext and returns
 * true.  The handshake must be complete.  The part that the socket does not accept stays in
 * `flight`, and the caller then calls sock_begin_flight().  If the connection is broken, dooms the
 * sock and returns false. */
bool sock_send_encrypted(struct sock *s, struct str bytes, size_t *taken);
/* Sets `tls_ended` and, if the handshake is complete, sends TLS's close_notify alert.  It does not
 * close the socket.  Call it once, after all other output of a flushing sock. */
void sock_end_tls(struct sock *s);

#endif

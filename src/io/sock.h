/* sock.h - TCP: listeners and connections on a loop.
 *
 * What is written is gathered and leaves at the end of the turn in one send.  A
 * sock has two queues: what is urgent overtakes what is bulk between two writes,
 * never within one.  After sock_close() nothing more is delivered but `closed`,
 * at the end of a turn; then the sock is gone.
 *
 *   DIALLING -> OPEN -> FLUSHING -> LINGERING -> DOOMED   (each may go straight to DOOMED)
 *
 * LINGERING: our half is closed, theirs is read and thrown away for a moment, since
 * a close with bytes unread would reset the connection and lose the last answer.
 *
 * A busy loop has connection threads read and send (threads.h); all events still come on its own.
 *
 * The other side may end its half (`ended`); ours stays open until it is closed. */
#ifndef IO_SOCK_H
#define IO_SOCK_H

#include "base/buf.h"
#include "base/err.h"
#include "base/parcel.h"
#include "base/parsed.h"
#include "io/loop.h"
#include "io/resolve.h"

struct sock;
struct listener;

struct sock_events {
    /* A dial came through; not for accepted ones. */
    void (*opened)(void *ctx);
    /* Borrowed for the call. */
    void (*bytes)(void *ctx, struct str s);
    /* Returns memory for the next *bytes of input, or NULL.  The sock may read straight into it,
     * and then calls bytes() with that memory.  May be NULL. */
    uint8_t *(*input_room)(void *ctx, size_t *bytes);
    /* A connection thread is about to read: how it is to parse.  May be NULL. */
    struct parser (*parser)(void *ctx);
    /* The other side sends no more. */
    void (*ended)(void *ctx);
    /* All that is in sock_out() leaves now, and may be written anew in there.  May be NULL. */
    void (*leaving)(void *ctx, struct buf *out);
    /* All that was written left, after some of it had to wait or sock_tell_drained().  May be
     * NULL. */
    void (*drained)(void *ctx);
    /* Bulk writes left; so many bytes of them still wait.  May be NULL. */
    void (*bulk_sent)(void *ctx, size_t bytes_waiting);
    /* For some seconds nothing was read, since the other side sends no more or is paused: it may
     * be gone, which only shows when something is sent.  May be NULL. */
    void (*doubted)(void *ctx);
    /* The connection has failed.  Returns true if its input is still wanted: the sock then stays
     * open and discards its output, and asks again at least once a second.  May be NULL. */
    bool (*wants_input)(void *ctx);
    /* After sock_probe(): the other side is there. */
    void (*present)(void *ctx);
    /* TLS has failed, and the sock closes.  `certificate_remedy` is NULL unless the client's
     * certificate was refused.  `advice` is that of tls_handshake_advice().  Returns true if the
     * failure is logged.  May be NULL. */
    bool (*tls_failed)(void *ctx, const char *problem, const char *certificate_remedy,
                       const char *advice);
    /* The end of it: OK when we closed it; TIMEOUT, REFUSED: a dial failed; IO.  The
     * sock is destroyed when this returns. */
    void (*closed)(void *ctx, enum err why);
};

/* ---- connections ---- */

/* closed(TIMEOUT) comes when it takes longer.  NULL: SOCKS_MAX are there. */
struct sock *sock_dial(struct loop *l, const struct endpoint *to, uint32_t timeout_ms,
                       const struct sock_events *events, void *ctx);
void         sock_set_ctx(struct sock *s, const struct sock_events *events, void *ctx);

/* Write by appending to this; it is sent at the turn's end.  Do not consume from it. */
struct buf *sock_out(struct sock *s);
/* Sends memory that other socks send as well, behind what was written to sock_out() and before what
 * will be; leaving() never sees it.  Takes a reference, or copies it to sock_out() if it is short.
 */
void sock_write_parcel(struct sock *s, struct parcel *p);
/* The same with a part of a blob, if sock_takes_slice(); else a copy is better. */
bool sock_takes_slice(const struct sock *s, struct str bytes, const void *blob);
void sock_write_slice(struct sock *s, struct str bytes, void *blob);
/* A draft (base/parcel.h) that takes notes in place of what would be written next, for a connection
 * thread to encode; leaving() never sees it.  Borrowed until anything else is done with the sock.
 * NULL: to write the bytes is cheaper, as it is for a calm loop and for the first few of them. */
struct parcel *sock_draft(struct sock *s, parcel_encoder *encode);
/* Within bytes(): what a connection thread made of them; NULL: nothing. */
struct parsed *sock_parsed(const struct sock *s);
/* What was written leaves before what others wrote, unless some have waited since an earlier turn:
 * for what is delivered to a few. */
void sock_hasten(struct sock *s);
/* It leaves behind that, and before all others, of whom there may be thousands: for answers. */
void sock_overtake(struct sock *s);
/* Reads a sock that was just accepted as promptly as an established one, instead of behind all
 * other new connections and their TLS handshakes. */
void sock_favour(struct sock *s);
/* Sends what the socket takes now, instead of at the end of the turn.  This may call its events. */
void sock_send_now(struct sock *s);

/* What is made only when the socket has room for it, piece by piece. */
struct sock_source {
    /* OK: *piece is next, borrowed until the next call.  MORE: ask in the next turn.  Else it is
     * over. */
    enum err (*next)(struct sock_source *of, struct str *piece);
    void (*drop)(struct sock_source *of);
    size_t left; /* roughly so many bytes; next() keeps it */
};
/* It leaves behind what was written to sock_out(), and before what will be.  The sock drops it. */
void sock_write_source(struct sock *s, struct sock_source *source);
/* Is one still on its way? */
bool sock_has_source(const struct sock *s);
/* One frame that others may be put before, never into. */
void   sock_write_bulk(struct sock *s, struct str frame);
size_t sock_bulk_bytes(const struct sock *s); /* such that the system did not take yet */
size_t sock_pending_bytes(const struct sock *s);
size_t sock_unshared_bytes(const struct sock *s); /* of them: neither bulk nor parcels */
/* Those of all socks of the loop, and each parcel once.  A turn's end counts it anew; in
 * between what was written counts once sock_count() was called for its sock. */
void   sock_count(struct sock *s);
size_t sock_unsent_bytes(const struct loop *l);
/* drained() comes for what is pending now, also when the socket takes all of it at once.  True: it
 * was not even asked to; a long turn leaves some socks to the next one. */
bool sock_tell_drained(struct sock *s);

/* Send one byte more of `next`, with which whatever is written next will begin; it leaves without
 * what was sent of it.  Nothing happens while output waits, and once all of `next` has left. */
void sock_send_ahead(struct sock *s, struct str next);
/* The probe for a protocol in which nothing may follow, but blanks between messages mean nothing.
 * Without TLS, the blank is TCP urgent data: the system of a client that has closed answers it with
 * a reset, and a client that listens does not read it.  Nothing happens while output waits. */
void sock_send_blank(struct sock *s);

/* Has the other side ended its half, even if ended() is still to come? */
bool sock_is_hung_up(const struct sock *s);
/* The same, but asks the system if the sock is paused, because the poller does not watch it then.
 */
bool sock_has_fin(const struct sock *s);
/* Has the connection failed, so that the sock is open only for wants_input()? */
bool sock_is_broken(const struct sock *s);
/* Returns an upper bound of the input that has arrived, and that bytes() has yet to get. */
size_t sock_unread_bytes(const struct sock *s);
/* Finds out within a round trip whether it still listens: doubted() comes at once, and then
 * present() when its system has acknowledged what was sent, or closed(). */
void sock_probe(struct sock *s);

/* The other side speaks TLS: `first` is what came of it, and bytes() gets what it says.  Once, from
 * bytes() alone; `keys` may go afterwards. */
struct tls_keys;
void sock_begin_tls(struct sock *s, const struct tls_keys *keys, struct str first);
bool sock_has_tls(const struct sock *s);
/* Returns true if the handshake has succeeded, or has failed with a reason. */
bool sock_is_tls_settled(const struct sock *s);
/* As tls_client_name(). */
MUST_USE bool sock_client_name(const struct sock *s, uint32_t i, struct buf *name);
/* As tls_client_until_s() and tls_client_is_checked(); a sock without TLS has no certificate. */
int64_t sock_client_until_s(const struct sock *s, const struct tls_keys *keys);
bool    sock_client_is_checked(const struct sock *s, const struct tls_keys *keys);
/* Behind sock_dial(): speak TLS to another broker of the cluster.  What is written waits for the
 * handshake. */
void sock_dial_tls(struct sock *s, const struct tls_keys *keys);
/* Does the other side have a key of the cluster? */
bool sock_is_of_cluster(const struct sock *s);
/* Is that key still among `keys`, which may be NULL? */
bool sock_has_present_key(const struct sock *s, const struct tls_keys *keys);

/* Reads nothing until sock_resume(): the other side feels it. */
void sock_pause(struct sock *s);
void sock_resume(struct sock *s);

/* What is written still leaves, as long as the other side takes some of it in each `flush_ms`;
 * nothing more is read. */
void sock_finish(struct sock *s, uint32_t flush_ms);
/* At once. */
void sock_close(struct sock *s);
bool sock_is_closing(const struct sock *s);

/* For links between brokers: little waits in the system, where nothing overtakes it; the other
 * side is given up when it acknowledges nothing for so long, and what is lost is sent again each
 * second at least.  TCP would wait longer each time (RFC 6298, section 5.5), after a cut up to as
 * long as the cut was. */
void sock_set_peer(struct sock *s, uint32_t timeout_ms);
/* The other side of a Unix socket is on this machine: it counts as 127.0.0.1, port 0. */
void sock_remote(const struct sock *s, struct endpoint *e);
/* Does the same, but gives the proxy's own address for a client behind a proxy. */
void sock_next_hop(const struct sock *s, struct endpoint *e);
/* Returns the port at which the sock was accepted; 0 for a Unix socket, and for a dialled sock. */
uint16_t sock_listener_port(const struct sock *s);
/* Makes sock_remote() give the address of a client behind a proxy.  Family 0 undoes that. */
void sock_set_remote(struct sock *s, const struct endpoint *client);

/* ---- listeners ---- */

struct listener_config {
    struct loop    *loop;
    struct endpoint at;            /* port 0: any free one */
    bool            all;           /* every address of the machine; only at.port counts */
    bool            may_be_absent; /* the machine need not have the address of `at` now */
    const char     *path;          /* if set, a Unix socket there (unix_socket.h) instead of `at` */
    unsigned        mode;      /* of its file; an abstract socket admits its own user and root */
    uint32_t        socks_max; /* beyond it a connection gets `refusal` and is closed */
    struct str      refusal;   /* borrowed; may be empty */
    /* Takes the connection by sock_set_ctx(), or closes it.  It may close the listener. */
    void (*accepted)(void *ctx, struct sock *s);
    void *ctx;
};

struct listener_counts {
    uint64_t accepted, over_limit, out_of_files;
};

/* On failure `problem` gets one line for the user.  BUSY: the port is in use. */
MUST_USE enum err      listener_open(struct listener **out, const struct listener_config *config,
                                     struct buf *problem);
void                   listener_close(struct listener *ln);
void                   listener_at(const struct listener *ln, struct endpoint *e);
struct listener_counts listener_counts(const struct listener *ln);

/* Finds a port that is free at all addresses, and keeps the system from giving it to another
 * program until the returned descriptor is closed.  listener_open() can use the port meanwhile.
 * Returns -1 and sets errno if there is none. */
int listener_reserve_port(uint16_t *port);

#endif

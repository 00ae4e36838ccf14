/* peers.h - the part of a server's state that concerns other brokers: the links to them, and the
 * addresses at which to look for them.
 *
 * Core decides whom to dial and which frames to send.  This folder turns these decisions into
 * sockets and bytes, and reports back with facts.  Only the loop's thread uses it. */
#ifndef SERVER_PEERS_PEERS_H
#define SERVER_PEERS_PEERS_H

#include "codec/wire.h"
#include "server/config/peers_file.h"
#include "server/core_access.h"
#include "server/peers/cut_off.h"
#include "server/peers/refusals.h"
#include "server/server_private.h"

enum {
    RESOLVE_RETRY_MS = 5000, /* time between two lookups of a name that has no address */
    SEEDS_MAX        = 2 * MEMBERS_MAX,
};

/* The PUSH or LIVE frame that was encoded last, since it usually goes to several links.  Frames
 * with a large message bypass the cache. */
struct push_cache {
    struct batch *batch; /* a reference, so that no other batch can get the same address */
    uint8_t       flags;
    struct buf    bytes;
};

/* A name and port at which another broker may listen.  An entry normally comes from the peers file
 * or --join, and then has the flag `named`.  An entry without that flag is either unused, or serves
 * to look up the host name of a member that has no link. */
struct seed {
    struct server *server;
    char           host[HOST_BYTES_MAX + 1];
    uint16_t       port;
    bool           named;  /* the peers file or --join currently lists it */
    bool           join;   /* --join lists it, so it is dialled even after `hearsay forget` */
    bool           asking; /* a lookup is under way */
    bool           found;  /* the last lookup gave an address */
    bool           told;   /* the last lookup gave none, and the log has reported that */
};

struct peers {
    struct conn        *link[LINKS_MAX]; /* by core's number for the link; NULL: free */
    struct wire_scratch scratch;         /* holds the frame that was decoded last */
    struct push_cache   cache;
    /* Other brokers' requests for MQTT sessions, which wait for server_answer_asked(). */
    struct buf asked;

    struct inquiries *inquiries;
    struct refusals   refusals;
    struct cut_off    cut_off;

    struct addr dial_failed[LINKS_MAX]; /* failed dials that wait for peer_dials_failed() */
    uint32_t    dial_failed_count;
    /* With cluster-key-optional, a ring of the addresses at which the handshake with the cluster
     * key has failed.  The next dial to such an address is made without the key, and removes the
     * entry. */
    struct addr keyless[LINKS_MAX];
    uint32_t    keyless_next;
    /* The earliest time for the next warning that a peer lacks the right cluster key, or that its
     * release does not support users.  These warnings are logged at most once a minute. */
    struct mono key_told_again;

    /* The broker has started at the address of its only peer, so the roster has lost that peer. */
    bool has_displaced_peer;

    struct seed       seed[SEEDS_MAX];
    uint32_t          seed_count;
    bool              has_peers_file;
    uint32_t          listed; /* the number of brokers in that file */
    struct loop_timer retry;  /* for the next lookup of names */
};

/* Returns the state of a server without links or seeds.  The caller frees it with peers_free(). */
struct peers *peers_new(struct server *s);
/* Frees the state.  All links must have been closed, and the loop must have ended. */
void peers_free(struct peers *all);

/* ---- seeds ---- */

/* Reads the seeds from the peers file and --join.  The embedded engine calls this at the start and
 * after SIGHUP.  The function looks up no names and tells core nothing; server_resolve_seeds() does
 * that.  Seeds beyond SEEDS_MAX, and IPv6 addresses with a zone, are skipped with a warning.
 *
 * A missing file is an error only if --peers names it and there is no --join.  Returns OK, the
 * error of file_read() or peers_parse(), or INVALID for a bad --join.  After an error the earlier
 * seeds stay, and one line that says what to do is appended to `problem`. */
MUST_USE enum err server_load_seeds(struct server *s, struct buf *problem);
/* Logs the full path of the peers file that was read, since people look for it in another folder.
 * If there is no file and no --join, it logs that instead.  Call it after server_load_seeds() has
 * succeeded. */
void server_tell_peers_file(const struct server *s);
/* Starts a lookup for each seed that is `named` and has none under way, and sets the timer `retry`.
 * Core gets each result, even a failure, as FACT_SEED, if the seed is still `named` then.  For a
 * numeric address this happens during the call, so do not call it while effects are being carried
 * out. */
void server_resolve_seeds(struct server *s);
/* The handler of the timer `retry`; `ctx` is the server.  It looks up the `named` seeds that have
 * no address.  Once each of those seeds has had its first result, it also looks up, one after
 * another, the names of the members that have no link, since they may have moved.  It does that
 * even while a seed has no address.  It sets the timer again: to RESOLVE_RETRY_MS while a `named`
 * seed has no address, and otherwise to 10 s. */
void server_on_retry(void *ctx);

/* ---- links ---- */

/* Carries out EFFECT_DIAL: starts to connect to `addr`, without waiting.  Core learns the result
 * from a later fact.  If the server is stopping or has no free connection, the dial fails at once
 * and is kept for peer_dials_failed().  At most LINKS_MAX such failures are kept; core never hears
 * of further ones. */
void peer_dial(struct server *s, const struct addr *addr);
/* Carries out EFFECT_SEND: encodes the frame and queues it for the link.  Control frames may
 * overtake data frames (peer_queue.h).  `link` is an index into peers.link (CHECK); a link that is
 * free or closing is ignored.  This function sets no limit on queued data frames; core limits how
 * much it queues.
 *
 * Core never sends slices itself, because the queue cuts large frames into PART frames.  Core uses
 * the kind FRAME_PART as a command instead: the function does not queue that frame, but withdraws
 * the link's queued PUSH frames, except those that answer a PULL.
 *
 * The function logs the reason and closes the link if the frame exceeds the protocol's limits, or
 * if more than LINK_CONTROL_BYTES_MAX of control frames are waiting. */
void peer_send(struct server *s, uint32_t link, const struct frame *frame);
/* Carries out EFFECT_CLOSE: stops reading from the link, and closes it once its socket has sent its
 * output, or when the peer stops taking that output (CONN_FLUSH_MS).  Core then gets
 * FACT_LINK_CLOSED, and only then is the link free.  `link` is an index into peers.link (CHECK); a
 * free link is ignored. */
void peer_close(struct server *s, uint32_t link);
/* Closes the link at once if it rests on a cluster key that the broker no longer has, or on none
 * although the broker now demands one.  It then returns true, and sets *announced to the address in
 * the link's HELLO, or to zeros.  A connection that is not a link yet gets the same check when it
 * becomes one. */
bool peer_close_if_untrusted(struct server *s, uint32_t link, struct addr *announced);
/* Returns true if a link that is not closing has had a HELLO with this address. */
bool peer_is_linked(const struct server *s, const struct addr *announced);
/* Gives core a FACT_DIAL_FAILED for each dial that peer_dial() has kept.  The server calls it in
 * each turn.  It must not be called while effects are being carried out (CHECK). */
void peer_dials_failed(struct server *s);
/* Call it before a connection closes with ERR_REFUSED.  It ignores all but dials to peers. */
void peer_on_refused(struct conn *c);
/* Refills a link's socket from its queue of data frames, and tells core how many bytes still wait.
 * Call it when the socket has sent data frames.  `bytes_waiting` is unused, and a connection that
 * is not an established link is ignored. */
void peer_bulk_sent(struct conn *c, size_t bytes_waiting);
/* Sends the waiting frames of all links.  Do not call it while effects are carried out. */
void peer_flush_links(struct server *s);
/* Returns the bytes of data frames that wait for the link that has the most of them. */
size_t peer_longest_queue_bytes(const struct server *s);
/* Sends a REFUSE frame to each linked broker that cannot enforce the users' rules, and closes the
 * link as peer_close() does.  Core gets no fact during the call, so the call is safe while effects
 * are being carried out.  Call the function whenever the users have changed; without users it
 * does nothing.  A link whose HELLO has not arrived yet is checked when the HELLO arrives. */
void peer_users_came(struct server *s);
/* Drops the cached frame and its reference to the batch.  The cache remains usable, and keeps its
 * buffer unless that is larger than FRAME_BYTES_MAX.  The server calls it at the end of each
 * turn. */
void push_cache_clear(struct push_cache *c);

#endif

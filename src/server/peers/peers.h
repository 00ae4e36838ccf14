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
#include "server/server_private.h"

enum {
    RESOLVE_RETRY_MS = 5000, /* time between two lookups of a name that has no address */
    SEEDS_MAX        = 2 * MEMBERS_MAX,
};

/* The encoded PUSH or LIVE frame that was sent last, since it usually goes to several links. */
struct push_cache {
    struct batch *batch; /* a reference, so that no other batch can get the same address */
    uint8_t       flags;
    struct buf    bytes;
};

/* A name and port at which another broker may listen. */
struct seed {
    struct server *server;
    char           host[HOST_BYTES_MAX + 1];
    uint16_t       port;
    bool           named;  /* the peers file or --join names it now */
    bool           join;   /* --join names it, so it is dialled even if it was forgotten */
    bool           asking; /* a lookup is under way */
    bool           found;  /* the last lookup gave an address */
    bool           told;   /* the log has said that it has no address */
};

struct peers {
    struct conn        *link[LINKS_MAX]; /* by core's number for the link; NULL: free */
    struct wire_scratch scratch;         /* holds the frame that was decoded last */
    struct push_cache   cache;
    struct buf          asked; /* effects about moving clients that wait for the end of the step */

    struct addr dial_failed[LINKS_MAX]; /* dials that failed at once; core hears in the next turn */
    uint32_t    dial_failed_count;
    struct addr keyless[LINKS_MAX]; /* a ring: with cluster-key-optional, dial these without key */
    uint32_t    keyless_next;
    struct mono key_told_again; /* the log reports no refused link before this time */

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

/* Reads the seeds from the peers file and --join, at the start and after SIGHUP.  It looks up no
 * names; server_resolve_seeds() does that.  A missing file is an error only if --peers names it and
 * there is no --join.  Returns the error of file_read() or peers_parse(), or INVALID for a bad
 * --join.  The earlier seeds then stay, and one line that says what to do is appended to
 * `problem`. */
MUST_USE enum err server_load_seeds(struct server *s, struct buf *problem);
/* Logs the full path of the peers file that was read, since people look for it in another folder.
 * If there is no file and no --join, it logs that instead. */
void server_tell_peers_file(const struct server *s);
/* Starts a lookup for each seed that is `named` and has none under way, and sets the timer `retry`.
 * Core later gets each result, even a failure, as FACT_SEED. */
void server_resolve_seeds(struct server *s);
/* The handler of the timer `retry`; `ctx` is the server.  It looks up the seeds that have no
 * address, and the names of lost members, which may have moved.  It sets the timer again: to
 * RESOLVE_RETRY_MS while a seed has no address, and otherwise to 10 s. */
void server_on_retry(void *ctx);

/* ---- links ---- */

/* Carries out EFFECT_DIAL: starts to connect to `addr`, without waiting.  Core learns the result
 * from a later fact.  A dial that fails at once, as every dial does while the server is stopping,
 * is kept for peer_dials_failed(). */
void peer_dial(struct server *s, const struct addr *addr);
/* Carries out EFFECT_SEND: encodes the frame and queues it for the link.  `link` is an index into
 * peers.link; a link that is free or closing is ignored.  A frame of the kind FRAME_PART is not
 * sent, but withdraws the link's queued pushes.  A frame that exceeds the protocol's limits is
 * logged as an error, and closes the link. */
void peer_send(struct server *s, uint32_t link, const struct frame *frame);
/* Carries out EFFECT_CLOSE: closes the link once its socket has sent the output that it holds.
 * `link` is an index into peers.link; a free link is ignored. */
void peer_close(struct server *s, uint32_t link);
/* Reports to core the dials that have failed at once since the last call.  The server calls it in
 * each turn; do not call it from an effect. */
void peer_dials_failed(struct server *s);
/* Refills a link's socket from its queue of data frames, and tells core how many bytes still wait.
 * Call it when the socket has sent data frames.  `bytes_waiting` is unused, and a connection that
 * is not an established link is ignored. */
void peer_bulk_sent(struct conn *c, size_t bytes_waiting);
/* Refuses and closes the links to brokers whose release does not support users.  Call it when this
 * broker gets its first user. */
void peer_users_came(struct server *s);
/* Drops the cached frame and its reference to the batch.  The cache remains usable, and keeps its
 * buffer unless that is larger than FRAME_BYTES_MAX.  The server calls it at the end of each
 * turn. */
void push_cache_clear(struct push_cache *c);

#endif

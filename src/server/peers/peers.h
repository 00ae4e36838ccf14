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
    RESOLVE_RETRY_MS = 5000, /* between two lookups of a name that has no address */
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

struct peers *peers_new(struct server *s);
/* All links must have been closed. */
void peers_free(struct peers *all);

/* ---- seeds ---- */

/* Reads the peers file and --join, at the start and after SIGHUP.  On failure the earlier seeds
 * stay, and `problem` gets one line that says what to do. */
MUST_USE enum err server_load_seeds(struct server *s, struct buf *problem);
/* Logs which peers file was read, since people look for it in another folder. */
void server_tell_peers_file(const struct server *s);
/* Starts a lookup for each seed.  Core gets the results as facts. */
void server_resolve_seeds(struct server *s);
/* The handler of the timer `retry`; `ctx` is the server. */
void server_on_retry(void *ctx);

/* ---- links ---- */

/* These three carry out core's effects.  `link` is an index into peers.link. */
void peer_dial(struct server *s, const struct addr *addr);
void peer_send(struct server *s, uint32_t link, const struct frame *frame);
void peer_close(struct server *s, uint32_t link);
/* Reports to core the dials that have failed at once since the last call. */
void peer_dials_failed(struct server *s);
/* Reports that the socket of a link has sent data frames, and how many bytes of them still wait. */
void peer_bulk_sent(struct conn *c, size_t bytes_waiting);
/* Closes the links to brokers of releases that know no users.  Call it when the first user comes.
 */
void peer_users_came(struct server *s);
/* Drops the cached frame and its reference to the batch. */
void push_cache_clear(struct push_cache *c);

#endif

/* peers.h - the other brokers, as the shared subscriptions of this broker see them.
 *
 * Before a broker takes over messages of a share, it asks its peers (claims.h).  It waits only for
 * the peers that are "present".  A peer is not present if:
 *
 * - it has been unreachable for SHARE_PEER_LOST_MS;
 * - it has said goodbye, which a broker does when it has handed over all its shares at a stop;
 * - its release does not know these frames; or
 * - it seems reachable, but has not answered for SHARE_PEER_SILENT_TICKS seconds.
 *
 * A peer that the cluster forgets while it is linked stays present for SHARE_PEER_LOST_MS, too.  A
 * clone of its disk may have claimed to have moved, and the peer then returns at once.
 *
 * A broker's "id" is the hash of its origin, so the id survives a restart.  Its nonce does not.
 * Partners (front/partners.h) keep nothing over a restart, so their id is their nonce. */
#ifndef FRONT_MQTT_SHARE_PEERS_H
#define FRONT_MQTT_SHARE_PEERS_H

#include "front/partners.h"

struct mqtt_server;

enum { SHARE_PEER_LOST_MS = 5000, SHARE_PEER_SILENT_TICKS = 10 };

struct share_peer {
    uint64_t    id; /* 0: the entry is unused */
    uint64_t    nonce;
    struct addr addr;
    bool        is_linked, is_reachable, is_able, is_lost, knows_shares;
    bool        has_left;         /* it has said goodbye */
    bool        has_our_goodbye;  /* this broker has said goodbye to it */
    uint32_t    unanswered_ticks; /* seconds for which a question has waited for any frame of it */
    struct mono kept_until;       /* the end of the entry, if the cluster has forgotten the peer */
};

/* An entry keeps its index for as long as its broker is a member of the cluster. */
struct share_peers {
    struct share_peer at[PARTNERS_MAX];
    uint32_t          count; /* no later entry has ever been used */
    struct mono       refreshed_at;
    uint64_t          link_ups; /* share_link_ups() at that time */
};

/* Returns this broker's id. */
uint64_t share_own_id(const struct server *s);
/* Returns a counter that rises whenever a link opens, or the partners change. */
uint64_t share_link_ups(const struct server *s);
/* Has this broker caught up, so that it knows whom it has to ask? */
bool share_peers_are_known(const struct server *s);
/* Updates the table from the cluster's roster, unless that was done in the same millisecond and no
 * link has opened since. */
void share_peers_refresh(struct mqtt_server *mqtt);
/* Returns the peer with this id, or NULL if the cluster has no such member. */
const struct share_peer *share_peers_find(const struct share_peers *all, uint64_t id);
/* Returns the sender of a frame, or NULL if the frame is not from the current process of a
 * member. */
struct share_peer *share_peers_find_sender(struct mqtt_server *mqtt, const struct addr *from,
                                           uint64_t nonce);
/* Is it worth sending questions to this peer? */
bool share_peer_can_answer(const struct share_peer *p);
bool share_peer_is_present(const struct share_peer *p);
/* Is each peer reachable, or has it said goodbye? */
bool share_peers_are_in_reach(const struct share_peers *all);

#endif

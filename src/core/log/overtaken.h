/* overtaken.h - recognises messages that return behind newer ones of the same broker.
 *
 * A client switches a pump ON with QoS 0, and its broker crashes when only a peer has the message.
 * The next process waits up to 3 s for its peers (core/broker_log.c), and then accepts OFF.  When
 * the peer returns, ON enters the log behind OFF, because a log cannot change its order.
 *
 * Each process of a broker has a stream of its own.  A batch is *overtaken* if its stream has a
 * successor in this log already, and is then stored as `late`, which HTTP and JSON readers see.  A
 * third broker finds the predecessors of a stream among the deps of its first batch.  A stream that
 * was retired has missed that moment, or has lost its mark.  So after a revival, the stamps decide.
 *
 * MQTT subscribers, bridges and hooks cannot show the mark.  At the broker that crashed, they skip
 * a late message that is *superseded*: it has QoS 0, and the broker has published to its topic
 * since.  The topics are hashed into a table of bits, so a few further messages count as
 * superseded.  All do after another restart, because the table is in memory. */
#ifndef CORE_LOG_OVERTAKEN_H
#define CORE_LOG_OVERTAKEN_H

#include "core/log/journal.h"

enum {
    OVERTAKEN_TOPIC_BITS = 1 << 16,
    /* Only so many messages at the end of a stream are marked, because late ones take more room.
     * More return only to a broker that has lost its disk. */
    OVERTAKEN_MESSAGES_MAX = 1 << 16,
};

struct overtaken {
    struct str origin;        /* of this broker; borrowed */
    uint64_t   start_lsn;     /* the end of the log when this process started */
    uint64_t   earlier_stamp; /* the highest of this broker's messages in that log */
    bool       follows_crash; /* deferred messages may return, so `topics` is kept */
    bool       has_accepted;  /* this process has sealed a message that is no record */
    uint8_t    topics[OVERTAKEN_TOPIC_BITS / 8];
};

/* Initialises a zeroed struct. */
void overtaken_init(struct overtaken *o, struct journal *j, struct str origin, bool follows_crash);
/* Takes note of a batch that this process has sealed. */
void overtaken_on_sealed(struct overtaken *o, struct journal *j, const struct batch *batch);
/* Takes note of a batch from a peer that is about to be stored, and returns true if it is
 * overtaken.  `head` is the highest seq that the peers have of its stream. */
bool overtaken_on_arrival(struct journal *j, const struct batch *batch, uint64_t head);
bool overtaken_is_superseded(const struct overtaken *o, const struct journal *j,
                             const struct entry *e);

#endif

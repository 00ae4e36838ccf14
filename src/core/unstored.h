/* unstored.h - delivers QoS 0 messages that the disk does not take.
 *
 * Lamps and doors have to work on a full disk.  So a broker that cannot store a deferred publish
 * treats it like one to a live topic.  It adds BYPASS_HEADER, and brokers give such a message only
 * to early readers, because the others rely on the disk.  Its peers go on pushing their batches,
 * and it relays the QoS 0 messages in them to its MQTT subscribers (delivery/relayed.h).  Its other
 * readers get those messages from the log, when it has fetched them.
 *
 * Every broker keeps the newest retained message of each topic that reached it in one of these
 * ways, for new subscribers.  The invariant for these *waiting* messages is:
 *
 *     A full disk only delays a retained message.  Each broker that holds the message sees to it
 *     that the log gets it or a newer one, and the message keeps its stamp and its time.
 *
 * So the brokers agree in the end, even if the origin restarts: the message is lost only if all
 * that hold it crash, or stop without room.  And it overrides no newer message, whichever broker
 * stores it, and however late.  For example:
 *
 *     stamp 7   "20", retained, at A, whose disk is full    waits at A and B
 *     stamp 8   "35", not retained, at B                    is stored, and raises an alarm
 *     stamp 7   "20", stored by B after A has crashed       is retained; "35" stays the newest
 *
 * unstored_copies.h stores that copy.  It carries BYPASS_HEADER, and the brokers that have
 * delivered the original hide it from their MQTT subscribers. */
#ifndef CORE_UNSTORED_H
#define CORE_UNSTORED_H

#include "core/delivery/relayed.h"
#include "core/log/commits.h"
#include "core/log/queue.h"
#include "core/log/retained_table.h"
#include "core/unstored_copies.h"

enum {
    /* Beyond these two limits, a retained message is delivered but not kept. */
    UNSTORED_RETAINED_MAX       = 16384,
    UNSTORED_RETAINED_BYTES_MAX = 16 << 20,
    /* So many publishes can be queued, or sealed and not yet visible. */
    UNSTORED_SERIALS = QUEUE_MESSAGES_MAX + OWN_BATCHES_MAX * BATCH_MESSAGES_MAX,
};

/* A zeroed struct is the initial state. */
struct unstored {
    struct retained_table  retained;
    struct unstored_copies copies;
    struct relayed         relayed;
    /* The last messages that wait no more, since another broker may still store a copy of them. The
     * hash of the topic stands for the stream, and the stamp for the seq. */
    struct relayed settled;
    uint64_t       stamp;               /* the highest of the messages that have bypassed a disk */
    uint64_t       count;               /* messages that have bypassed the disk */
    uint64_t       retained_dropped;    /* retained messages beyond the limits */
    bool           is_logged;           /* since the disk last worked */
    bool is_deferred[UNSTORED_SERIALS]; /* by serial; a will may have QoS 0 and still be urgent */
};

struct broker;

/* ---- for the server ---- */

const struct unstored *broker_unstored(const struct broker *b);
/* Returns true if MQTT subscribers have to skip this message of the log. */
bool unstored_was_relayed(const struct broker *b, const struct entry *e);
/* Returns true if a retained message of the topic may still be on its way into the log.  The empty
 * topic stands for any. */
bool unstored_is_waiting(const struct broker *b, struct str topic);

/* ---- for core ---- */

/* Adds a header line to a message that lacks it; the new headers last until the next step.  Returns
 * false, and changes nothing, if the line does not fit. */
bool unstored_add_line(struct broker *b, struct msg *m, struct str line);
/* Prepares a publish for bypassing the disk.  Returns false if BYPASS_HEADER does not fit. */
bool unstored_mark(struct broker *b, struct msg *m);
/* Counts messages that bypass the disk. */
void unstored_count(struct broker *b, uint32_t count);
/* A publish has joined the queue of those that are to be stored. */
void unstored_on_queued(struct broker *b, uint64_t serial, bool is_deferred);
/* Empties that queue, and delivers the deferred publishes in it.  The result is as of queue_drop().
 */
uint32_t unstored_drain_queue(struct broker *b, uint64_t *serial);
/* A live batch is being delivered.  `member` is the slot of its sender, or ROSTER_SELF. */
void unstored_on_live(struct broker *b, const struct batch *batch, uint8_t member);
/* A peer has pushed a valid batch, which the disk does not take. */
void unstored_on_push(struct broker *b, const struct batch *batch, uint8_t member);
/* The commit of a batch that was not visible has failed, and the journal is rolled back. */
void unstored_on_failed(struct broker *b, const struct pending *p);
/* A batch has become visible, or the message of a LATEST is stored. */
void unstored_on_visible(struct broker *b, const struct batch *batch);
/* The result of broker_is_disk_healthy() may have changed. */
void unstored_on_disk(struct broker *b);

#endif

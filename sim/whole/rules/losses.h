/* losses.h - tells whether retention, a flipped bit or the loss of a disk has hit one message.
 *
 * Each of these faults takes certain messages from one broker at one time, and explains nothing
 * about other messages.  A flipped bit damages one message.  A restored backup lacks only what came
 * after it.  Retention counts only if the message has stayed in the log for as long as that broker
 * promises, which the stays of the history show.
 *
 * `brokers` is a set with a bit for each broker. */
#ifndef SIM_WHOLE_RULES_LOSSES_H
#define SIM_WHOLE_RULES_LOSSES_H

#include "sim/whole/rules/judge.h"

/* ---- flipped bits ---- */

/* Returns the first time from `from` on at which the broker's copy of the message with this topic
 * and text became damaged, or NEVER. */
int64_t losses_damaged_at(const struct judge *j, const char *topic, const char *text,
                          uint32_t broker, int64_t from);
/* Could a reader have waited in vain at the broker's damaged copy, beginning in this span? */
bool losses_was_beyond_repair(const struct judge *j, const struct message *m, uint32_t broker,
                              int64_t from, int64_t to);

/* ---- disks ---- */

/* A message or a record, which `broker` got at some time between `from` and `to`. */
struct change {
    const struct message *message; /* NULL for a record */
    uint32_t              broker;
    int64_t               from, to;
};

/* Returns when the broker lost its own copy with its disk or by a flipped bit, or NEVER. */
int64_t losses_lost_at(const struct judge *j, struct change change);
/* Did the broker lose its copy, and also each peer that the change had reached by then? */
bool losses_is_lost_everywhere(const struct judge *j, struct change change, int64_t bound_ms);

/* Likewise for a record, such as a user, which a broker fetches again as soon as it meets a peer.
 */
bool losses_is_record_lost(const struct judge *j, uint32_t origin, int64_t made_at,
                           int64_t bound_ms);

/* ---- retention ---- */

/* A stream retires when it has been quiet for this long, or for the retention if that is longer. */
enum { QUIET_MIN_MS = 7 * 86400000 };

/* Did the copy leave that broker's log when it was old enough? */
bool losses_has_aged_out(const struct judge *j, const struct stay *s);
/* Returns the earliest time at which retention may have taken the copy with this id from one of the
 * brokers, or NEVER.  A NULL id stands for any copy of the message. */
int64_t losses_removed_at(const struct judge *j, const struct message *m,
                          const struct message_id *id, uint32_t brokers);
/* Was the message stored, and has retention taken it from each broker whose copy was intact? */
bool losses_is_removed_everywhere(const struct judge *j, struct change change);
/* Is the message in a log at the end, or was it acknowledged and in a log until it aged out? */
bool losses_was_stored(const struct judge *j, const struct message *m);
/* Had retention taken the message by the time `by` from a broker that had the client's session,
 * and had that broker not passed the message over before? */
bool losses_was_removed_unread(const struct judge *j, const struct message *m,
                               const struct client *client, int64_t by);

#endif

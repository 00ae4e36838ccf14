/* group_settlement.h - carries out a worker's "done", "fail", "later" or "extend".
 *
 * A request names its messages in one of two forms.  With `id`, they share one token, and a single
 * refused message makes the answer an error.  With `leases`, each has a token of its own and gets
 * an outcome of its own, so a worker can report the jobs of many takes in one request.
 *
 * Brokers ask each other about one token at a time (core/groups/groups_result.h).  So the messages
 * that this broker does not hold are forwarded in *parts*, one for each token.
 *
 * Settling cannot be undone, so a front goes through these steps:
 *
 *   1. It asks server_group_has_room(), and calls group_request_read_settlement().
 *   2. If group_settlement_apply() returns true, it calls server_group_write().
 *   3. Otherwise it calls group_settlement_forward(), and passes each answer to
 *      group_settlement_merge(). */
#ifndef FRONT_GROUP_SETTLEMENT_H
#define FRONT_GROUP_SETTLEMENT_H

#include "front/groups.h"

struct group_refusal;

/* The front keeps this until it answers.  The arrays have an item for each message. */
struct group_settlement {
    struct group_result result;
    uint64_t           *tokens;   /* NULL in the form with `id` */
    uint8_t            *outcomes; /* NULL unless it was forwarded */
    uint32_t            parts_awaited;
};

/* Frees the arrays, and zeroes *s.  It may be all zeros already. */
void group_settlement_fini(struct group_settlement *s);

/* Returns true if group_settlement_apply() would settle all messages. */
bool group_settlement_is_held(const struct group *g, const struct group_settlement *s);

/* Settles the messages that this broker holds.  Returns true if those are all. */
bool group_settlement_apply(const struct conn *c, struct group *g, struct group_settlement *s);

/* Settles the rest, and waits until all of it is stored.  `answered` is called for each part. */
void group_settlement_forward(struct conn *c, const struct group *g, struct group_settlement *s,
                              group_answered *answered);

/* Takes in the answers for one part.
 *
 *   MORE     Other parts are still to come.
 *   OK       The front answers with group_settlement_render().
 *   REFUSED  The front answers with *refusal.  The other messages are settled all the same. */
MUST_USE enum err group_settlement_merge(struct group_settlement    *s,
                                         const struct group_answers *answers,
                                         struct group_refusal       *refusal);

/* Appends "settled", "already_done" and, in the form with `leases`, "results" to `out` as JSON
 * members, without a comma at either end. */
void group_settlement_render(const struct group_settlement *s, struct buf *out);

#endif

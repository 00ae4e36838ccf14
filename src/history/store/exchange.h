/* exchange.h - fetches the readings of the hole from the peers, and answers their questions.
 *
 * A *pass* asks one member for the ids of the hole that it has not been asked for.  The member
 * first makes an *offer*: the ids that it has decoded, and those that are in no log of its own any
 * more. Offered ids that this broker lacks or has never seen join the hole, so each new process of
 * a member gets one pass even without a hole.  Then the member sends its readings, page by page.
 *
 * A member may have left readings out, so an id leaves the hole only when every member has been
 * asked for it.  Readings are a set, so no cursor, no order and no clock matters.
 *
 * The caller carries the bytes, and may lose them.  docs/internals/PEER.md has their form. */
#ifndef STORE_STATISTICS_EXCHANGE_H
#define STORE_STATISTICS_EXCHANGE_H

#include "base/limits.h"
#include "history/store/statistics.h"

/* All other members of the cluster. */
struct exchange_members {
    uint64_t missed_streams; /* how many they have retired before the log had all their messages */
    uint64_t link_ups;       /* how many links to them have opened so far */
    uint32_t count;
    struct exchange_member {
        uint64_t nonce;                      /* of its process; 0: unknown */
        bool     is_reachable, has_readings; /* the latter is false for version 0.3.0 */
    } at[MEMBERS_MAX];
};

enum exchange_state {
    EXCHANGE_BUSY,    /* a reachable member is still to be asked */
    EXCHANGE_WAITING, /* only members that are out of reach are left */
    EXCHANGE_DONE,    /* only members without readings are left, if any */
};

/* Closes what it can of the hole.  If a question is due, appends it, and sets *member to its index.
 * Call it after each answer, and about once a second.  `log_end` covers the stored messages. */
enum exchange_state statistics_ask(struct statistics *st, const struct exchange_members *members,
                                   const struct vector *log_end, struct buf *question,
                                   uint32_t *member);
/* Appends the answer, or nothing if the question is malformed.  `log_end` covers all messages that
 * the broker has.  `st` is NULL for a broker without statistics. */
void statistics_answer(struct statistics *st, struct str question, const struct vector *log_end,
                       struct buf *answer);
/* Appends the question for the page that follows this answer, if there is one, so that the member
 * can work while this broker stores the answer.  The next call has to take the same answer. */
void statistics_ask_ahead(struct statistics *st, uint64_t nonce, struct str answer,
                          struct buf *question);
/* If the answer is an offer, adds those of its ids to the hole that are `retired` in this broker's
 * log, and were never seen.  The member's log may still have them, but this one never will.  The
 * next call has to take the same answer. */
void statistics_want_retired(struct statistics *st, uint64_t nonce, struct str answer,
                             const struct ids *retired);
/* Ignores an answer that is malformed, or is not that to the last question to this process. */
void statistics_take_answer(struct statistics *st, uint64_t nonce, struct str answer);

#endif

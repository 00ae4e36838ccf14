/* groups_result.h - decides what a worker's "done", "fail", "later" or "extend" does, at any
 * broker.
 *
 * Behind a load balancer, a worker takes its messages at one broker, the *holder*, and sends its
 * *result* to another.  Only the holder knows the lease.  So the broker that gets a result goes
 * through up to three steps, and keeps a *verdict* for each message:
 *
 *   1. group_apply_result() settles the messages that this broker holds.
 *   2. The rest is forwarded to all reachable brokers.  Each of them does step 1, waits for its
 *      disk, and answers with its verdicts.  Of several verdicts, the highest counts.
 *   3. group_adopt_result() settles messages that no reachable broker holds: those whose lease a
 *      stopping broker has handed over (groups_handover.h), and, for "done", those whose lease
 *      has expired, or whose token comes from a process that has not answered (groups_token.h).
 *
 * A forwarded result may reach a broker late, when the message has been given back and leased again
 * there.  A token tells the two leases apart.  So a "fail" or "later" without a token first only
 * finds the holder, and is then sent once more, to that broker alone.
 *
 * server/dispatch/questions.h carries the results between brokers. */
#ifndef CORE_GROUPS_GROUPS_RESULT_H
#define CORE_GROUPS_GROUPS_RESULT_H

#include "core/groups/groups.h"

enum { GROUP_REASON_BYTES = 500 };

/* Frames contain the values of both enums. */
enum group_verb { VERB_DONE, VERB_FAIL, VERB_FAIL_FINALLY, VERB_LATER, VERB_EXTEND };
enum group_verdict {
    VERDICT_SKIPPED = 'a', /* the broker was not asked about this message */
    VERDICT_UNKNOWN,       /* it knows nothing about the lease */
    VERDICT_UNSTORED,      /* it has settled the message, but could not store that in time */
    VERDICT_ENDED,         /* it knows that the lease has ended */
    VERDICT_TAKEN,         /* it holds the message under another lease */
    VERDICT_FOUND,         /* it holds the lease, and waits for the result to come once more */
    VERDICT_DONE_BEFORE,
    VERDICT_STORING, /* it has settled the message, and waits for its disk */
    VERDICT_SETTLED,
};

struct group_result {
    enum group_verb verb;
    /* The delay, as in struct group_ending.  For VERB_EXTEND, the lease, as for group_extend(). */
    uint64_t ms;
    /* These name the lease, and each may be 0.  Without a token, a `worker` cannot end a second or
     * later attempt of another worker. */
    uint64_t token, attempt, worker;
    char     reason[GROUP_REASON_BYTES + sizeof "..."]; /* so that forwarding cuts it no further */

    /* The group for which the user's rights were checked.  No other one accepts the result. */
    uint64_t generation, filter_hash;
    bool     is_forwarded;

    uint32_t     count;
    struct mark *marks;
    uint8_t     *verdicts; /* an enum group_verdict for each of the marks */
};

/* Initialises *r as a "done" without messages, with room for `capacity` marks. */
void group_result_init(struct group_result *r, const struct group *g, size_t capacity);
/* Frees the arrays, and zeroes *r.  It may be all zeros already. */
void group_result_fini(struct group_result *r);
/* Sets the reason to the beginning of `text`, as one line of printable UTF-8. */
void group_result_set_reason(struct group_result *r, struct str text);
/* Returns the number of messages whose verdict is lower than `verdict`. */
uint32_t group_result_count_below(const struct group_result *r, enum group_verdict verdict);
/* Returns the index of the first such message, or r->count. */
uint32_t group_result_first_below(const struct group_result *r, enum group_verdict verdict);

/* Returns true if group_apply_result() would settle all messages. */
bool group_holds_result(const struct group *g, const struct group_result *r);
/* Step 1. */
void group_apply_result(struct group *g, struct group_result *r, struct mono now);
/* Step 3.  `log` covers the messages that exist, so that invented ids cannot fill the records. */
void group_adopt_result(struct group *g, struct group_result *r, const struct vector *log,
                        struct mono now);
/* Updates the verdicts that wait for the disk, and returns true if none is left.  With `gives_up`,
 * none is left in any case. */
bool group_confirm_result(const struct group *g, struct group_result *r, bool gives_up);

/* ---- step 2 ---- */

/* Appends the text with which all other brokers are asked. */
void group_result_write(const struct group_result *r, struct buf *text);
/* Initialises *r from such a text, or returns false.  The caller frees *r in both cases. */
bool group_result_parse(struct group_result *r, struct str text);
/* Merges the verdicts of another broker.  Returns true if that broker has to be asked once more,
 * and then appends the text for it to `again`. */
bool group_result_merge(struct group_result *r, struct str verdicts, struct buf *again);
/* Merges the answer of a broker up to 0.4.0, which settles nothing, and says only whether it holds
 * the message `m`. */
void group_result_merge_older(struct group_result *r, struct mark m, bool is_held);

#endif

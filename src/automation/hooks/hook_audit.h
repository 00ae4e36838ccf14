/* hook_audit.h - makes sure that the last state that a hook posts for an alarm is the present one.
 *
 * The order of requests (hook_queue.h) is not enough.  An old state may return for a further
 * attempt, or arrive late from a peer.  And during a network cut, each side runs the hook:
 *
 *     12:00   broker A posts "on", with the Lamport time 90
 *     12:05   broker B posts "off", with the Lamport time 70
 *     12:10   the cut heals; the alarm is on, and the group has finished both messages
 *
 * No broker knows which request came last.  So each broker checks its own requests.  It keeps a
 * *note* of the last posted state of each topic, and compares the notes with the newest states in
 * its log.  If they differ and the group has finished the newest state, the broker posts that state
 * again as a *correction*, even if it does not run the hook any more.  At worst, the endpoint hears
 * the truth twice.  A correction is a job in the hook's queue, so it shares the hook's retries, but
 * it never becomes a dead letter.
 *
 * Posting every alarm that has changed during a disturbance would need no notes.  But a phone would
 * then ring twice for each of them, after any cut and any change of the broker that runs the hook.
 *
 * A broker *owes* each state that it stores, whether or not it runs the hook.  The debt ends when
 * the group finishes the state while the log still has it.  If retention comes first, during an
 * outage, a takeover or a stop, the group skips the message.  But the store keeps the newest state
 * of each topic, so each broker that owes the state posts it as a correction.
 *
 * On a full disk, the group stands still, and new states wait in memory (core/unstored.h).  If no
 * other broker takes the hook over, these states become corrections, too.  The group posts them
 * once more when they are stored, unless the hook merges.
 *
 * Written points get corrections, too; hook_points.h finds them.
 *
 * A note is dropped when all brokers have been in reach for a while after its request.  The notes
 * from the time of a cut, and debts that last, are also kept in a record to survive a restart. */
#ifndef SERVER_HOOKS_HOOK_AUDIT_H
#define SERVER_HOOKS_HOOK_AUDIT_H

#include "automation/hooks/hook_options.h"
#include "automation/hooks/hook_queue.h"

struct hook_audit;

/* Returns what a hook has to remember of the message. */
struct hook_state hook_state_of(const struct entry *e);

/* Returns true if this broker has just stalled, so that another one may have run its hooks. */
bool hook_may_be_replaced(const struct server *s);

/* The parts of the sender that an audit borrows. */
struct hook_audit_owner {
    const struct own_worker          *worker;
    const struct hook_options *const *options;
    struct failure_tally             *failures;
    struct hook_queue                *queue;
};
struct hook_audit *hook_audit_new(struct hook_audit_owner owner);
void               hook_audit_free(struct hook_audit *a);

/* Returns true if a hook with `merge` leaves out this state, which is due (hook_cover.h). */
bool hook_audit_hides(struct hook_audit *a, const struct entry *state);
/* The endpoint has accepted this message. */
void hook_audit_on_accepted(struct hook_audit *a, const struct hook_job *job);
/* The request for this message got no answer, so the endpoint may have applied it. */
void hook_audit_on_unanswered(struct hook_audit *a, const struct hook_job *job);
/* The hook has given this message up, so it must not come back as a correction. */
void hook_audit_on_dead(struct hook_audit *a, const struct hook_job *job);
/* Looks for states and written points in a batch that has reached the disk. */
void hook_audit_on_batch(struct hook_audit *a, const struct batch *batch);
/* Says whether this broker runs the hook without a working disk.  Call it before each turn. */
void hook_audit_set_diskless(struct hook_audit *a, bool is_diskless);
/* Call it in each turn of the loop.  `is_stalled` is true while messages wait because requests
 * fail.
 */
void hook_audit_turn(struct hook_audit *a, bool is_stalled);

/* Returns true if a correction is still to be posted now.  Otherwise the caller removes the job,
 * and the audit adds another one when that is due. */
bool hook_audit_confirms(struct hook_audit *a, const struct hook_job *job);
/* Returns true if the correction dates from before a stall, and must not leave. */
bool hook_audit_is_outdated(const struct hook_audit *a, const struct hook_job *job);
/* The endpoint has accepted or rejected this correction. */
void hook_audit_on_corrected(struct hook_audit *a, const struct hook_job *job, bool is_accepted);
/* Returns the number of corrections that the endpoint has not accepted yet. */
uint64_t hook_audit_backlog(const struct hook_audit *a);

#endif

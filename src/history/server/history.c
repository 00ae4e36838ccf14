/* history.c - keeps a starting broker from being ready while its peers have readings that it lacks.
 *
 * The operator replaces the next disk as soon as /readyz answers 200, and the log has only the last
 * weeks.  So a broker that started empty is *refilling* until it has asked each reachable member
 * for readings and rows.  The file remembers that, in case the broker restarts meanwhile.  Any
 * other broker waits only for the readings of its outage, and at most READY_STUCK_MS.
 *
 * The hole is known only when the log has caught up, and the statistics have counted it.  A ready
 * broker stays ready, unless core takes its own readiness back (core/members/ready.h). */
#include "history/server/statistician_private.h"

#include "core/members/ready.h"
#include "core/members/roster.h"
#include "core/types/vector.h"
#include "history/server/statistics.h"
#include "server/core_access.h"

enum { LOOK_MS = 50 };

static bool
is_linked(const struct server *s)
{
    return roster_linked(broker_roster(server_broker(s))) != 0;
}

static bool
has_counted_first_end(const struct statistician *x)
{
    return vector_covers(&x->cursor, &x->history.first_end);
}

static bool
is_refilled(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (!has_counted_first_end(x))
        return false;
    if (!is_linked(s))
        return server_link_ups(s) == 0 && x->status.hole_messages == 0;
    return fetching_state(s) != EXCHANGE_BUSY && filling_is_done(s);
}

static bool
is_outage_made_up(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (!is_linked(s) || statistician_is_paused(s) || x->status.is_rereading ||
        mono_reached(server_now(s), x->history.give_up_at))
        return true;
    return has_counted_first_end(x) &&
           (x->status.hole_messages == 0 || fetching_state(s) != EXCHANGE_BUSY);
}

void
statistician_review_history(struct server *s)
{
    if (!s->statistician)
        return;
    struct history *h = &s->statistician->history;
    if (!broker_has_caught_up(server_broker(s))) {
        h->is_refilling |= h->phase != HISTORY_AWAITS_LOG;
        h->phase = HISTORY_AWAITS_LOG;
        return;
    }
    if (h->phase == HISTORY_COMPLETE)
        return;
    if (h->phase == HISTORY_AWAITS_LOG) {
        h->phase      = HISTORY_FETCHING;
        h->give_up_at = mono_after(server_now(s), READY_STUCK_MS);
        CHECK(vector_copy(&h->first_end, server_vector(s)) == ERR_OK);
        statistician_count(s);
        statistician_wake(s, 0);
    }
    if (!statistician_is_on(s) || !server_has_others(s) || s->config->accept_empty ||
        (h->is_refilling ? is_refilled(s) : is_outage_made_up(s))) {
        h->phase        = HISTORY_COMPLETE;
        h->is_refilling = false;
        statistician_count(s); /* tells the file */
    } else if (is_linked(s) && !statistician_is_paused(s)) {
        statistician_wake(s, LOOK_MS);
    }
}

/* A broker that cannot fetch at present is ready meanwhile, unless only the link is missing for
 * readings that it knows of. */
const char *
server_history_problem(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (!statistician_is_on(s) || x->history.phase == HISTORY_COMPLETE || statistician_is_paused(s))
        return NULL;
    if (is_linked(s) || !has_counted_first_end(x))
        return "this broker is still fetching the statistics of the others, so keep their disks. "
               "If that does not end, see 'hearsay status' there; with --accept-empty yes it is "
               "ready at once";
    if (x->status.hole_messages > 0)
        return "readings that other brokers had are missing in the statistics, and none of those "
               "brokers is linked: start one; with --accept-empty yes this broker is ready at once";
    return NULL;
}

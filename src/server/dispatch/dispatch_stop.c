/* dispatch_stop.c - hands over work groups and delayed messages when the broker stops in good
 * order.
 *
 * From the beginning of the stop, dispatch_turn() asks for no new jobs and publishes no delayed
 * messages.  The broker then delivers the jobs that it has leased already, and briefly waits for
 * the results of MQTT workers.  Finally it publishes all results, and the leases that are still
 * open (core/groups/groups_handover.h).  The server waits until its peers have these records. */
#include "core/groups/groups_handover.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch_private.h"

/* A worker that ties its leases to its connection may rely on that instead of on a short lease.  So
 * its messages wait for it no longer than the default lease. */
enum { BOUND_LEASE_MS_MAX = 30000 };

static uint64_t
lease_limit_ms(const void *ctx, uint64_t worker)
{
    const struct server *s = ctx;
    const struct conn   *c = pool_find(&s->conns.pool, worker);
    if (worker & OWN_WORKER_BIT) /* it ends with this process */
        return 0;
    if (!c || !c->works)
        return UINT64_MAX;
    /* An MQTT worker can acknowledge a job only on the connection that brought it. */
    return c->front == &front_mqtt || c->front == &front_mqtt_web ? 0 : BOUND_LEASE_MS_MAX;
}

bool
dispatch_is_idle(void *server)
{
    const struct server *s = server;
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        enum reader_kind kind = LIST_OF(at, struct reader, in)->kind;
        if (kind == READER_GRANT || kind == READER_DEAD_LETTER)
            return false;
    }
    return questions_are_answered(s) && groups_can_hand_over(server_groups(s), lease_limit_ms, s);
}

bool
dispatch_hand_over(void *server)
{
    struct server *s       = server;
    size_t         at      = 0;
    bool           is_done = true;
    delays_turn(s, false); /* publishes the deletions that the log was too busy for */
    audit_hand_over(s);
    groups_hand_over(server_groups(s), lease_limit_ms, s, server_now(s));
    for (struct group *g; (g = groups_next(server_groups(s), &at));) {
        dispatch_write_records(s, g);
        is_done = is_done && !group_is_write_due(g, server_now(s));
    }
    return (is_done && !delays_are_publishing(s)) || !server_services(s)->can_store(s);
}

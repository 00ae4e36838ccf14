/* order.c - tracks which stored messages the live messages of a connection have to follow.
 *
 * Core keeps the order (core/broker_live.c), but knows no connections.  So each publish names the
 * last stored message of its connection.  Until there is one, the publish of an MQTT client names
 * the will of the client's previous connection.  If another broker has published that will, its
 * mark comes with the take-over.  If this broker has, it is in the table of recent wills.  Clients
 * that share a slot of that table may wait for each other's wills, which harms no order. */
#include "server/embedded/embedded.h"

#include "base/check.h"
#include "core/types/vector.h"
#include "front/refusal.h"

/* After this time, a will is assumed to have reached the peers and the subscribers. */
enum { WILL_RECENT_MS = 10000 };

static bool
is_answered(const struct embedded *e, uint64_t serial)
{
    return serial == 0 || serial < e->askers.first;
}

void
order_on_will(struct server *s, uint64_t key, uint64_t serial)
{
    s->embedded->recent_wills[key % RECENT_WILLS] =
        (struct recent_will){serial, mono_after(server_now(s), WILL_RECENT_MS)};
}

static void
follow_recent_will(struct conn *c)
{
    const struct embedded    *e    = c->server->embedded;
    const struct recent_will *will = &e->recent_wills[c->will_key % RECENT_WILLS];
    if (will->serial >= c->serial && !is_answered(e, will->serial)) {
        c->serial = will->serial;
        return; /* the will has no mark yet */
    }
    if (!mono_reached(server_now(c->server), will->forget_at))
        c->stored = e->last_stored; /* the will, or a later message */
    c->will_key = 0;
}

const struct vector *
order_after(struct conn *c)
{
    if (c->will_key != 0)
        follow_recent_will(c);
    if (c->stored.stream != 0) { /* its deps imply the marks that it replaces */
        vector_reset(&c->after);
        CHECK(vector_raise(&c->after, c->stored) == ERR_OK);
        c->stored.stream = 0;
    }
    return c->after.count > 0 ? &c->after : NULL;
}

void
order_wait(struct conn *c)
{
    struct embedded *e = c->server->embedded;
    if (list_is_empty(&c->busy) && !is_answered(e, c->serial))
        list_push_back(&e->order_waits, &c->busy);
}

void
order_resume(struct server *s)
{
    LIST_EACH(node, &s->embedded->order_waits)
    {
        list_remove(node);
        list_push_back(&s->conns.busy, node);
    }
}

void
order_close_waiting(struct server *s)
{
    uint32_t at = 0;
    for (struct conn *c; (c = pool_next(&s->conns.pool, &at));)
        if (!is_answered(s->embedded, c->serial)) {
            conn_report_closing(c, "disk_hangs",
                                "a request waits, and this broker's disk hangs; check the disk");
            conn_close(c);
        }
}

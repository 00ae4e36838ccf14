/* conn_drain.c - decides how long a connection has to stay for its input; see front/drain.h. */
#include "front/drain.h"

#include "base/mem.h"
#include "front/rates.h"
#include "front/refusal.h"
#include "server/server_private.h"

enum { LAPSE_MS = 1000 };

/* Another broker waits for a session for TAKE_MS, which is one second. */
static const uint32_t drain_ms_max[] = {
    [DRAIN_FOR_RECONNECT] = 3000, [DRAIN_FOR_MOVE] = 500, [DRAIN_FOR_STOP] = STOP_FINISH_MS - 100};

struct drain {
    enum drain_cause cause;
    struct mono      asked_at, ends_at;
    size_t           unread_bytes; /* still to be read, of the input that preceded the drain */
    bool             is_over;
};

/* ---- a broken socket ---- */

/* A request that waits for something else, such as a long poll, must not keep a dead connection.
 * Nor should the broker make thousands of HTTP answers that nobody reads. */
bool
conn_holds_input(const struct conn *c)
{
    if (!c->front || c->front == &front_peer)
        return false;
    if (c->brakes & BRAKE_BUSY || c->key_wait == KEY_WAIT_RUNNING)
        return true;
    bool has_unread = sock_unread_bytes(c->sock) > 0;
    if (!has_unread && c->input == 0)
        return false;
    bool is_next = !list_is_empty(&c->again) || (has_unread && c->brakes == 0);
    return conn_publish_rate(c).messages > 0 || (is_next && c->touched && c->front != &front_http);
}

bool
conn_is_broken(const struct conn *c)
{
    return sock_is_broken(c->sock);
}

/* ---- a takeover or a stop ---- */

static bool
has_drain(const struct conn *c)
{
    return c->drain && (c->drain->cause == DRAIN_FOR_STOP ||
                        mono_since(server_now(c->server), c->drain->asked_at) < LAPSE_MS);
}

/* A client that reconnects in a loop would escape the limit.  So a conn first has to publish once
 * in the usual way, which shows that the debt of the previous conn is paid. */
bool
conn_is_ahead_of_rate(const struct conn *c)
{
    return has_drain(c) && !c->drain->is_over &&
           (c->has_published || c->drain->cause != DRAIN_FOR_RECONNECT);
}

/* The socket is read only when no earlier input waits, so later bytes show that the drain is over.
 */
void
conn_drain_on_input(struct conn *c, size_t bytes)
{
    struct drain *d = c->drain;
    d->is_over |= d->unread_bytes == 0;
    d->unread_bytes -= bytes < d->unread_bytes ? bytes : d->unread_bytes;
}

static void
begin_drain(struct conn *c, enum drain_cause cause)
{
    struct mono now = server_now(c->server);
    if (!c->drain)
        c->drain = mem_new(sizeof *c->drain);
    *c->drain = (struct drain){.cause        = cause,
                               .asked_at     = now,
                               .ends_at      = mono_after(now, drain_ms_max[cause]),
                               .unread_bytes = sock_unread_bytes(c->sock)};
    conn_brake(c, BRAKE_OUTPUT, false);
    client_rate_recheck(c);
}

bool
conn_drain(struct conn *c, enum drain_cause cause)
{
    struct mono now = server_now(c->server);
    if (conn_is_closing(c))
        return true;
    if (!has_drain(c) || cause > c->drain->cause)
        begin_drain(c, cause);
    struct drain *d = c->drain;
    d->asked_at     = now;
    d->is_over |= !(c->brakes & (BRAKE_FRONT | BRAKE_BUSY)) &&
                  (d->unread_bytes == 0 || sock_unread_bytes(c->sock) == 0);
    if (client_rate_is_exceeded(c)) /* this wait ends by itself, so it does not count */
        d->ends_at = mono_after(now, drain_ms_max[d->cause]);
    if (d->is_over || !mono_reached(now, d->ends_at))
        return d->is_over;
    d->is_over = true;
    conn_report_refusal(
        c, &(struct refusal){.kind = REFUSAL_PUBLISH, .code = "input_dropped", .is_warning = true},
        "its connection has to end while its last requests still wait, so they are dropped; check "
        "the broker's disk and load");
    return true;
}

bool
conn_is_stopped(const struct conn *c)
{
    enum stop_phase phase = c->server->lifecycle.phase;
    return phase != STOP_NONE &&
           !(phase == STOP_FINISH && conn_drains_for_stop(c) && !c->drain->is_over);
}

bool
conn_drains_for_stop(const struct conn *c)
{
    return c->drain && c->drain->cause == DRAIN_FOR_STOP;
}

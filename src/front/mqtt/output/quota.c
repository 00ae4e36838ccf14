#include "front/mqtt/output/quota.h"

#include "base/mem.h"

static struct pacing *
edit_pacing(struct mqtt_conn *m)
{
    return LAZY_EDIT(m->pacing);
}

static bool
needs_wider_window(const struct mqtt_conn *m)
{
    return m->session && mqtt_used_quota(m) >= window_size(&m->pacing->window) &&
           mqtt_used_quota(m) < FLIGHTS_MAX;
}

static struct mono
widening_time(const struct mqtt_conn *m)
{
    return window_widening_time(&m->pacing->window, m->session->visit.keep_alive_s);
}

static void
on_silence(void *ctx)
{
    struct conn      *c   = ctx;
    struct mqtt_conn *m   = conn_state(c);
    struct mono       now = server_now(conn_server(c));
    if (!needs_wider_window(m))
        return;
    if (!mono_reached(now, widening_time(m))) {
        server_timer(conn_server(c), &edit_pacing(m)->timer, widening_time(m));
        return;
    }
    window_widen(&edit_pacing(m)->window, mqtt_used_quota(m), now);
    conn_again(c);
}

/* An acknowledgement only postpones the widening, so a timer that is set can stay. */
static void
watch_for_silence(struct conn *c, struct mqtt_conn *m)
{
    if (m->pacing->timer.slot != 0 || !needs_wider_window(m))
        return;
    edit_pacing(m)->timer = (struct loop_timer){.fire = on_silence, .ctx = c};
    server_timer(conn_server(c), &edit_pacing(m)->timer, widening_time(m));
}

void
mqtt_take_quota(struct conn *c, struct mqtt_conn *m, struct flight *flight)
{
    m->quota--;
    flight->takes_quota = true;
    if (!m->is_paced)
        return;
    if (mqtt_used_quota(m) == 1)
        window_on_first_message(&edit_pacing(m)->window, server_now(conn_server(c)));
    watch_for_silence(c, m);
}

void
mqtt_return_quota(struct conn *c, struct mqtt_conn *m, const struct flight *flight)
{
    if (!flight->takes_quota || m->quota == m->quota_max)
        return;
    m->quota++;
    if (!m->is_paced)
        return;
    window_on_ack(&edit_pacing(m)->window, server_now(conn_server(c)));
    watch_for_silence(c, m);
}

void
mqtt_pacing_free(struct conn *c, struct mqtt_conn *m)
{
    if (m->pacing->timer.slot != 0)
        server_timer(conn_server(c), &edit_pacing(m)->timer, MONO_NEVER);
    LAZY_FREE(m->pacing);
}

#include "front/mqtt/output/quota.h"

#include "base/mem.h"

static struct pacing *
edit_pacing(struct mqtt_conn *m)
{
    return LAZY_EDIT(m->pacing);
}

static struct mono
widening_time(const struct mqtt_conn *m)
{
    if (!m->session)
        return MONO_NEVER;
    return window_widening_time(&m->pacing->window, mqtt_used_quota(m),
                                m->session->shared->count > 0, m->session->visit.keep_alive_s);
}

static void
on_silence(void *ctx)
{
    struct conn      *c   = ctx;
    struct mqtt_conn *m   = conn_state(c);
    struct mono       now = server_now(conn_server(c));
    if (mono_reached(now, widening_time(m))) {
        window_widen(&edit_pacing(m)->window, mqtt_used_quota(m), now);
        conn_again(c);
    }
    server_timer(conn_server(c), &edit_pacing(m)->timer, widening_time(m));
}

/* A timer that is too early can stay, because on_silence() checks the time. */
static void
watch_for_silence(struct conn *c, struct mqtt_conn *m)
{
    const struct mono at = widening_time(m);
    if (at.ms == MONO_NEVER.ms ||
        (m->pacing->timer.slot != 0 && mono_reached(at, m->pacing->timer.at)))
        return;
    edit_pacing(m)->timer.fire = on_silence;
    edit_pacing(m)->timer.ctx  = c;
    server_timer(conn_server(c), &edit_pacing(m)->timer, at);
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
    window_on_ack(&edit_pacing(m)->window, flight->has_pubrec ? WINDOW_PUBCOMP : WINDOW_PUBACK,
                  mqtt_used_quota(m) + 1, server_now(conn_server(c)));
    watch_for_silence(c, m);
}

void
mqtt_note_pubrec(struct conn *c, struct mqtt_conn *m, const struct flight *flight)
{
    if (flight->takes_quota && m->is_paced)
        window_on_ack(&edit_pacing(m)->window, WINDOW_PUBREC, mqtt_used_quota(m),
                      server_now(conn_server(c)));
}

void
mqtt_pacing_free(struct conn *c, struct mqtt_conn *m)
{
    if (m->pacing->timer.slot != 0)
        server_timer(conn_server(c), &edit_pacing(m)->timer, MONO_NEVER);
    LAZY_FREE(m->pacing);
}

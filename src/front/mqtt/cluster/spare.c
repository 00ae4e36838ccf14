#include "front/mqtt/cluster/spare.h"

#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"

/* ---- what others are to keep ---- */

/* Where the client goes on that has all that was written to it.  False: it cannot be told now. */
static bool
find_seen(struct mqtt_session *s, struct vector *seen, uint64_t *stamp)
{
    const struct mqtt_conn *m = s->conn ? conn_state(s->conn) : NULL;
    mqtt_session_settle_seen(s);
    *stamp = s->seen_stamp;
    if (s->is_moved)
        return vector_copy(seen, &s->seen) == ERR_OK;
    if (!m || m->joining)
        return false;
    if (m->sub && !m->again.at)
        return server_cursor(s->conn, m->sub, seen, stamp);
    return server_vector_at(s->server, m->again.at ? m->again.until : server_lsn(s->server), seen,
                            stamp);
}

/* After a restart, only the log knows the messages that were not sent again yet. */
static bool
has_marks(const struct flights *f)
{
    for (uint32_t i = 0; i < f->cap; i++)
        if (f->at[i].id != 0 && f->at[i].lsn != 0 && !f->at[i].is_received &&
            f->at[i].mark.stream == 0)
            return false;
    return true;
}

/* False: nobody is there to keep it, or it cannot be told. */
static bool
send(struct mqtt_session *s)
{
    struct mqtt_home  *h       = server_mqtt(s->server);
    bool               is_kept = false;
    struct left_behind left    = {0};
    struct vector      seen;
    vector_init(&seen);
    if (has_marks(&s->flights) && find_seen(s, &seen, &left.what.seen_stamp)) {
        const struct client_spare spare = {s->hash, ++h->spares.serial, &left.what};
        mqtt_session_pack(h, s, &left);
        left.what.kind       = HANDOVER_LENT;
        left.what.stamp      = s->stamp;
        left.what.after      = s->spare.after;
        left.what.seen       = seen.at;
        left.what.seen_count = seen.count;
        is_kept              = server_spare(s->server, &spare);
    }
    vector_fini(&seen);
    s->spare.is_owed  = false;
    s->spare.is_sent  = is_kept;
    s->spare.link_ups = server_link_ups(s->server);
    return is_kept;
}

/* ---- waiting for them ---- */

static void
on_due(void *ctx)
{
    struct mqtt_home *h   = ctx;
    struct mono       now = server_now(h->server);
    LIST_EACH(at, &h->notes.writing)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, writing);
        if (s->spare.serial == 0)
            continue;
        if (!mono_reached(now, s->spare.until)) {
            server_timer(h->server, &h->spares.timer, s->spare.until);
            return;
        }
        h->spares.is_silent = true;
        h->spares.asked     = now;
        mqtt_notes_spared(s);
    }
}

void
mqtt_spares_init(struct mqtt_home *h)
{
    h->spares.timer = (struct loop_timer){.fire = on_due, .ctx = h};
}

void
mqtt_spare_owe(struct mqtt_session *s)
{
    s->spare.is_owed = s->spare.is_used = s->expiry_s > 0;
}

void
mqtt_spare_send(struct mqtt_session *s)
{
    struct mqtt_home   *h   = server_mqtt(s->server);
    struct mqtt_spares *all = &h->spares;
    struct mono         now = server_now(h->server);
    if (!s->spare.is_owed || !server_has_others(h->server) ||
        (all->is_silent && !mono_reached(now, mono_after(all->asked, SPARE_MS))))
        return;
    all->asked = now;
    if (!send(s) || all->is_silent)
        return;
    s->spare.serial = all->serial;
    s->spare.until  = mono_after(now, SPARE_MS);
    if (all->timer.slot == 0)
        server_timer(h->server, &all->timer, s->spare.until);
}

void
mqtt_spare_tend(struct mqtt_session *s)
{
    struct mqtt_spares *all = &server_mqtt(s->server)->spares;
    if (!s->spare.is_used || all->left == 0 || s->flights.count + s->received_count == 0)
        return;
    bool is_new  = s->spare.link_ups != server_link_ups(s->server);
    bool is_free = s->spare.serial == 0 && !all->is_silent;
    if (!is_free || !(s->spare.is_owed || is_new))
        return;
    all->left--;
    send(s);
}

void
mqtt_spare_end(struct mqtt_session *s)
{
    const struct handover none = {.kind = HANDOVER_NOTHING, .stamp = s->stamp};
    if (s->spare.is_sent && !s->is_lent)
        s->spare.is_sent = server_spare(s->server, &(struct client_spare){s->hash, 0, &none});
}

void
mqtt_home_spared(struct mqtt_home *h, uint64_t client, uint64_t serial)
{
    struct mqtt_session *s = client != 0 ? mqtt_session_of(h, client) : NULL;
    h->spares.is_silent &= client == 0;
    if (s && serial != 0 && s->spare.serial == serial)
        mqtt_notes_spared(s);
    if (client != 0)
        return;
    LIST_EACH(at, &h->notes.writing)
    {
        mqtt_notes_spared(LIST_OF(at, struct mqtt_session, writing));
    }
}

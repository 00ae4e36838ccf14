/* session.c - the table of sessions, and the changes of a session that concern no other module. */
#include "front/mqtt/mqtt.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "codec/cursor.h"
#include "front/cluster.h"

#include <string.h>

enum {
    ID_BITMAP_BYTES = (UINT16_MAX + 1) / 8,
    HEARD_MS        = 3000, /* a longer silence of a broker may be a cut that is not noticed yet */
};

/* ---- the table of sessions ---- */

struct mqtt_counts
mqtt_server_counts(const struct mqtt_server *mqtt)
{
    struct mqtt_counts n = mqtt->counts;
    n.sessions           = mqtt->sessions.count;
    return n;
}

static bool
has_client_id(const void *session, const void *client)
{
    return str_eq(((const struct mqtt_session *)session)->client, *(const struct str *)client);
}

uint64_t
mqtt_random(struct mqtt_server *mqtt)
{
    const uint64_t of[] = {++mqtt->random_count, server_nonce(mqtt->server)};
    return hash64((struct str){(const uint8_t *)of, sizeof of});
}

struct mqtt_session *
mqtt_session_find(const struct mqtt_server *mqtt, struct str client)
{
    return map_find(&mqtt->sessions, hash64(client), has_client_id, &client);
}

struct mqtt_session *
mqtt_session_find_by_hash(const struct mqtt_server *mqtt, uint64_t hash)
{
    return map_get(&mqtt->sessions, hash);
}

struct mqtt_session *
mqtt_session_new(struct mqtt_server *mqtt, struct str client)
{
    if (mqtt->sessions.count >= server_facts(mqtt->server)->mqtt.clients)
        return NULL;
    struct mqtt_session *s = mem_new(sizeof *s + client.n);
    *s                     = (struct mqtt_session){MQTT_SESSION_LAZY_PARTS};
    memcpy(s + 1, client.p, client.n);
    s->client              = (struct str){(const uint8_t *)(s + 1), client.n};
    s->hash                = hash64(client);
    s->server              = mqtt->server;
    s->id                  = mqtt_random(mqtt);
    s->flights.total_bytes = &mqtt->flight_bytes;
    list_init(&s->save_link);
    list_init(&s->commit_link);
    list_init(&s->sys_link);
    list_init(&s->unanswered);
    list_init(&s->record_link);
    list_init(&s->position.in);
    list_init(&s->will_link);
    map_add(&mqtt->sessions, s->hash, s);
    return s;
}

/* ---- publishes and wills ---- */

struct stored_will *
mqtt_will_new(const struct stored_will *of)
{
    size_t              n  = of->topic.n + of->headers.n + of->body.n + of->user.n;
    struct stored_will *w  = mem_new(sizeof *w + n);
    uint8_t            *to = (uint8_t *)(w + 1);
    *w                     = *of;
    w->topic               = str_copy(&to, of->topic);
    w->headers             = str_copy(&to, of->headers);
    w->body                = str_copy(&to, of->body);
    w->user                = str_copy(&to, of->user);
    return w;
}

bool
mqtt_is_awaiting_pubrel(const struct mqtt_session *s, uint16_t id)
{
    return s->awaiting_pubrel && s->awaiting_pubrel[id / 8] & (1u << id % 8);
}

void
mqtt_set_awaiting_pubrel(struct mqtt_session *s, uint16_t id, bool on)
{
    uint8_t bit = (uint8_t)(1u << id % 8);
    if (mqtt_is_awaiting_pubrel(s, id) == on)
        return;
    if (!s->awaiting_pubrel)
        s->awaiting_pubrel = mem_new(ID_BITMAP_BYTES);
    s->awaiting_pubrel[id / 8] ^= bit;
    s->awaiting_pubrel_count += on ? 1 : UINT32_MAX;
}

uint8_t
mqtt_topic_refusal(struct str topic)
{
    if (topic_problem(topic))
        return MQTT_TOPIC_INVALID;
    if (str_starts(topic, STR("$SYS/")) || str_starts(topic, STR("$hearsay/")))
        return MQTT_NOT_AUTHORIZED;
    return 0;
}

void
mqtt_keep_resend_filter(struct mqtt_session *s, struct str filter)
{
    if (!subscriptions_find(s->resend_filters, filter))
        subscriptions_add(LAZY_EDIT(s->resend_filters), filter);
}

uint64_t
mqtt_session_unsent_lsn(const struct mqtt_session *s)
{
    const struct mqtt_conn *m = mqtt_conn_of(s);
    if (!m)
        return s->lsn;
    uint64_t lsn = m->resubscribe ? m->resubscribe->lsn
                   : m->sub       ? sub_lsn(m->sub)
                                  : server_lsn(s->server);
    return lsn < m->resend_until || m->resend->rewinds ? m->resend_until : lsn;
}

/* ---- time, and the other brokers ---- */

bool
mqtt_lacks_retained(const struct mqtt_session *s)
{
    FLIGHTS_EACH (f, &s->flights)
        if (f->is_retained && !f->has_pubrec)
            return true;
    return s->subscriptions.retained_count > 0;
}

bool
mqtt_may_warn(const struct mqtt_server *mqtt, struct mono *next_at)
{
    if (!mono_reached(server_now(mqtt->server), *next_at))
        return false;
    *next_at = mono_after(server_now(mqtt->server), MQTT_WARN_EVERY_MS);
    return true;
}

void
mqtt_timer_within(struct server *server, struct loop_timer *timer, uint64_t ms)
{
    struct mono at = mono_after(server_now(server), ms);
    if (timer->slot == 0 || at.ms < timer->at.ms)
        server_timer(server, timer, at);
}

bool
mqtt_has_stalled(const struct mqtt_server *mqtt)
{
    return server_has_stalled(mqtt->server) && server_has_others(mqtt->server);
}

enum cluster_contact
mqtt_cluster_contact(struct server *server)
{
    struct cluster_view view;
    server_cluster(server, &view);
    for (uint32_t i = 0; i < view.member_count; i++) {
        const struct cluster_member *member = &view.member[i];
        if (!cluster_member_is_serving(member) ||
            (!member->self && (!member->reachable || member->heard_ms > HEARD_MS)))
            return CONTACT_PARTIAL;
    }
    return view.lack > 0 ? CONTACT_LAGGING : CONTACT_CURRENT;
}

/* ---- cursors ---- */

uint32_t
mqtt_cluster_tag(const struct server *server)
{
    return cursor_cluster_tag(server_facts(server)->cluster);
}

bool
mqtt_read_cursor(const struct server *server, struct str text, struct vector *seen, uint64_t *stamp)
{
    const char *why;
    return cursor_decode(text, mqtt_cluster_tag(server), seen, stamp, &why) == ERR_OK;
}

#include "front/mqtt/share/membership_records.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "codec/json.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share_private.h"
#include "front/render.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    AGAIN_TICKS    = 3,  /* seconds to wait for our own record before writing it again */
    PROGRESS_TICKS = 10, /* seconds between two progress records for older releases */
    /* Most brokers whose records are kept for one share.  Brokers that were removed count too. */
    RECORDS_MAX = MEMBERS_MAX + TOMBSTONES_MAX,
};

#define PROGRESS_SUFFIX "/place"

/* ---- the table of origins ---- */

const char *
mqtt_origin(const struct mqtt_server *mqtt, uint64_t id)
{
    return map_get(&mqtt->memberships->origins, id);
}

uint64_t
mqtt_remember_origin(struct mqtt_server *mqtt, struct str origin)
{
    uint64_t id = hash64(origin);
    if (mqtt_origin(mqtt, id))
        return id;
    char *copy = mem_new(origin.n + 1);
    if (origin.n > 0)
        memcpy(copy, origin.p, origin.n);
    map_add(&mqtt->memberships->origins, id, copy);
    return id;
}

/* ---- the records of one share ---- */

static struct share_record *
find_record(const struct mqtt_share *s, uint64_t broker)
{
    for (uint32_t i = 0; i < s->records.count; i++)
        if (s->records.at[i].broker == broker)
            return &s->records.at[i];
    return NULL;
}

void
mqtt_membership_free(struct mqtt_share *s)
{
    for (uint32_t i = 0; i < s->records.count; i++)
        vector_fini(&s->records.at[i].finished);
    mem_free(s->records.at);
}

bool
mqtt_membership_has_sessions(const struct mqtt_share *s)
{
    for (uint32_t i = 0; i < s->records.count; i++)
        if (s->records.at[i].members > 0 || s->records.at[i].sessions > 0)
            return true;
    return false;
}

/* ---- what brokers of older releases have finished ---- */

/* Brokers with members come first, and then the others, the last to leave first. */
static int
by_relevance(const void *a, const void *b)
{
    const struct share_record *x = a, *y = b;
    if ((x->members > 0) != (y->members > 0))
        return x->members > 0 ? -1 : 1;
    return (x->stamp < y->stamp) - (x->stamp > y->stamp);
}

/* Overwrites `floor` with the messages that all brokers have finished, according to their records.
 * Returns false if that says nothing new, because no record of an older release counts.
 *
 * A broker that has left does not count once other brokers have finished its backlog.  Those are
 * the brokers that still have members or left later, and their vectors then cover its record. */
static bool
find_older_floor(struct mqtt_share *s, struct vector *floor)
{
    struct share_record *at        = s->records.at;
    bool                 has_older = false;
    for (uint32_t i = 0; i < s->records.count; i++)
        has_older |= at[i].is_older;
    if (!has_older)
        return false;
    qsort(at, s->records.count, sizeof *at, by_relevance);
    has_older = at[0].is_older;
    if (vector_copy(floor, &at[0].finished) != ERR_OK)
        return false;
    for (uint32_t i = 1; i < s->records.count; i++) {
        if (at[i].members == 0 && vector_has(floor, at[i].mark))
            continue;
        vector_lower(floor, &at[i].finished);
        has_older |= at[i].is_older;
    }
    return has_older;
}

void
mqtt_membership_apply_older(struct mqtt_share *s)
{
    struct vector floor = {0};
    if (server_has_others(s->server) && server_has_caught_up(s->server) &&
        find_older_floor(s, &floor)) {
        if (s->life.state == SHARE_UNKNOWN)
            share_propose(s, &floor);
        if (s->life.state == SHARE_PROPOSED)
            share_progress_lower(&s->progress, &floor);
        if (share_progress_raise(&s->progress, PROGRESS_ALL_SLOTS, &floor))
            mqtt_save_share(server_mqtt(s->server), &s->save_link);
    }
    vector_fini(&floor);
}

/* ---- writing records ---- */

static void
write_key(struct buf *out, const struct mqtt_share *s, uint64_t broker, const char *suffix)
{
    buf_sayf(out, MQTT_SHARES "%016" PRIx64 "/%016" PRIx64 "%s", s->hash, broker, suffix);
}

/* Publishes `r` as the record of the broker `origin`, or only r->finished as its progress record.
 * Returns false if the log cannot take the record now. */
static bool
publish_record(const struct mqtt_share *s, struct str origin, const struct share_record *r,
               bool is_progress)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    struct buf         *line = &mqtt->text, *body = &mqtt->payload;
    buf_reset(line);
    buf_reset(body);
    render(line, STR(RECORD_LINE));
    write_key(line, s, hash64(origin), is_progress ? PROGRESS_SUFFIX : "");
    render(line, STR("\n"));
    render(body, STR("{\"share\":"));
    render_text(body, s->name);
    render_string(body, "broker", origin);
    if (!is_progress) {
        render_count(body, "members", r->members);
        render_count(body, "sessions", r->sessions);
    }
    if (!is_progress && !r->is_older)
        render(body, STR(",\"claims\":true"));
    render(body, STR(",\"had\":\""));
    size_t before = body->n;
    if (cursor_encode(body, mqtt_cluster_tag(s->server), 0, &r->finished) != ERR_OK)
        body->n = before; /* too many streams: an empty cursor claims no finished messages */
    render(body, STR("\"}"));
    return mqtt_records_publish(mqtt, buf_str(line), buf_str(body));
}

/* Returns the counts that this broker's record should have.  A broker that has lost its disk leaves
 * the number of sessions as it was, because their clients can still resume them from records. */
static struct share_record
count_own(const struct mqtt_share *s)
{
    const struct share_record *stored = find_record(s, share_own_id(s->server));
    return (struct share_record){
        .members  = s->claims.own.members,
        .sessions = stored && !s->records.knows_local ? stored->sessions : s->claims.own.sessions,
    };
}

static bool
publish_own(struct mqtt_share *s, bool is_progress)
{
    struct share_record r = count_own(s);
    mqtt_membership_apply_older(s);
    share_update_progress(s);
    vector_init(&r.finished);
    share_progress_floor(&s->progress, PROGRESS_ALL_SLOTS, true, &r.finished);
    const struct share_record *stored = find_record(s, share_own_id(s->server));
    if (stored && s->life.state == SHARE_UNKNOWN)
        (void)!vector_copy(&r.finished, &stored->finished);
    bool is_published = publish_record(s, server_origin(s->server), &r, is_progress);
    vector_fini(&r.finished);
    if (!is_published)
        return false;
    s->records.members   = r.members;
    s->records.sessions  = r.sessions;
    s->records.ticks     = 0;
    s->records.has_moved = false;
    return true;
}

/* Schedules this broker's record, unless `members` and `sessions` are the right counts. */
static void
schedule_unless(struct mqtt_share *s, uint32_t members, uint32_t sessions)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    struct share_record own  = count_own(s);
    if ((own.members == members && own.sessions == sessions) || !list_is_empty(&s->records.due) ||
        !server_has_others(s->server) || !server_has_caught_up(s->server))
        return;
    list_push_back(&mqtt->memberships->due, &s->records.due);
    mqtt_records_schedule(mqtt);
}

void
mqtt_membership_update(struct mqtt_share *s)
{
    schedule_unless(s, s->records.members, s->records.sessions);
}

bool
mqtt_memberships_write(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->memberships->due)
    {
        if (!publish_own(LIST_OF(at, struct mqtt_share, records.due), false))
            return false;
        list_remove(at);
    }
    return true;
}

void
mqtt_membership_delete(struct mqtt_share *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    for (uint32_t i = 0; server_leads(s->server) && i < s->records.count; i++)
        for (int k = 0; k < 2; k++) {
            buf_reset(&mqtt->text);
            write_key(&mqtt->text, s, s->records.at[i].broker, k == 0 ? "" : PROGRESS_SUFFIX);
            mqtt_records_delete(mqtt, buf_str(&mqtt->text));
        }
}

/* On the coordinator: announces 0 members for each broker that is lost. */
static void
replace_lost(struct mqtt_share *s)
{
    for (uint32_t i = 0; i < s->records.count; i++) {
        struct share_record r      = s->records.at[i];
        struct str          origin = str_of(mqtt_origin(server_mqtt(s->server), r.broker));
        if (r.members == 0 || !server_is_lost(s->server, origin, SHARE_PEER_LOST_MS))
            continue;
        r.members = 0;
        if (!publish_record(s, origin, &r, false))
            return;
    }
}

void
mqtt_membership_tick(struct mqtt_share *s)
{
    const struct share_record *stored    = find_record(s, share_own_id(s->server));
    bool                       has_older = false;
    if (!server_has_others(s->server) || !server_has_caught_up(s->server))
        return;
    /* The record may have been lost, or the coordinator may have taken this broker for lost. */
    if (++s->records.ticks > AGAIN_TICKS)
        schedule_unless(s, stored ? stored->members : 0, stored ? stored->sessions : 0);
    if (!server_may_promise(s->server))
        return;
    if (server_leads(s->server))
        replace_lost(s);
    for (uint32_t i = 0; i < s->records.count; i++)
        has_older |= s->records.at[i].is_older && s->records.at[i].members > 0;
    if (has_older && s->records.members > 0 && s->records.has_moved &&
        s->records.ticks >= PROGRESS_TICKS && list_is_empty(&s->records.due))
        publish_own(s, true);
}

/* ---- receiving records ---- */

static void
read_finished(const struct server *s, const struct json_members *m, struct vector *finished)
{
    const struct json_value *v = json_member(m, STR("had"));
    uint64_t                 stamp;
    vector_init(finished);
    if (v && !mqtt_read_cursor(s, v->raw, finished, &stamp))
        vector_reset(finished);
}

/* Applies the record `r` of the broker with this id.  `m` is the record's parsed body. */
static void
apply_record(struct mqtt_share *s, uint64_t broker, const struct record *r,
             const struct json_members *m)
{
    struct share_records *all         = &s->records;
    struct share_record  *known       = find_record(s, broker);
    bool                  is_progress = !json_member(m, STR("members"));
    if (!known && !is_progress && all->count < RECORDS_MAX) {
        all->at = mem_resize(all->at, (all->count + 1) * sizeof *all->at);
        known   = &all->at[all->count++];
        *known  = (struct share_record){.broker = broker};
    }
    if (!known || r->lamport < known->stamp ||
        (r->lamport == known->stamp && r->mark.stream < known->mark.stream) ||
        (is_progress && known->members == 0))
        return;
    vector_fini(&known->finished);
    read_finished(s->server, m, &known->finished);
    if (!is_progress) {
        known->stamp    = r->lamport;
        known->mark     = r->mark;
        known->members  = (uint32_t)json_count(m, STR("members"));
        known->sessions = (uint32_t)json_count(m, STR("sessions"));
        known->is_older = !json_member(m, STR("claims"));
    }
    mqtt_membership_apply_older(s);
}

/* Forgets the record that `r` deletes.  A deletion has no body, so only its key names the share. */
static void
apply_deletion(struct mqtt_server *mqtt, const struct record *r)
{
    struct str         ids = str_cut(r->key, STR(MQTT_SHARES).n, r->key.n);
    struct mqtt_share *s =
        ids.n == 2 * DIGITS_HEX64 + 1 ? map_get(&mqtt->shares, mqtt_read_id(ids)) : NULL;
    struct share_record *known =
        s ? find_record(s, mqtt_read_id(str_cut(ids, DIGITS_HEX64 + 1, ids.n))) : NULL;
    if (!known || r->lamport < known->stamp)
        return;
    vector_fini(&known->finished);
    *known = s->records.at[--s->records.count];
}

void
mqtt_server_on_share_record(struct mqtt_server *mqtt, const struct record *r)
{
    struct json_members m;
    const char         *why;
    struct str          name, broker;
    if (server_partners(mqtt->server)) {
        share_stored_on_record(mqtt, r);
        return;
    }
    if (r->body.n == 0)
        apply_deletion(mqtt, r);
    if (json_parse(r->body, &m, &why) != ERR_OK)
        return;
    const struct json_value *text = json_member(&m, STR("share")),
                            *of   = json_member(&m, STR("broker"));
    uint8_t *room                 = mem_new(2 * r->body.n + 1);
    if (text && of && json_text(text, room, &name) && json_text(of, room + r->body.n, &broker) &&
        broker.n > 0) {
        struct mqtt_share *s = share_find_or_make(mqtt, name);
        if (s)
            apply_record(s, mqtt_remember_origin(mqtt, broker), r, &m);
    }
    mem_free(room);
}

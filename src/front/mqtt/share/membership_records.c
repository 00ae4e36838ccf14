#include "front/mqtt/share/membership_records.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "codec/json.h"
#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"
#include "front/render.h"

#include <string.h>

enum {
    LOST_MS      = 5000, /* a broker that is unreachable for so long loses its members */
    AGAIN_TICKS  = 3,    /* seconds to wait for our own record before writing it again */
    RENEW_TICKS  = 10,
    RENEW_MAX    = 8, /* most progress records in a second */
    FORGET_TICKS = 60,
};

#define PROGRESS_SUFFIX "/place"

/* ---- the tables of origins and memberships ---- */

static bool
is_any(const void *value, const void *key)
{
    (void)value;
    (void)key;
    return true;
}

const char *
mqtt_origin(const struct mqtt_server *mqtt, uint64_t id)
{
    return map_find(&mqtt->memberships.origins, id, is_any, NULL);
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
    map_add(&mqtt->memberships.origins, id, copy);
    return id;
}

static bool
is_named(const void *membership, const void *share)
{
    return str_eq(((const struct mqtt_membership *)membership)->share, *(const struct str *)share);
}

static struct mqtt_membership *
find_or_make(struct mqtt_server *mqtt, struct str share)
{
    struct mqtt_membership *t = map_find(&mqtt->memberships.all, hash64(share), is_named, &share);
    if (t)
        return t;
    t = mem_new(sizeof *t + share.n);
    memcpy(t + 1, share.p, share.n);
    t->share = (struct str){(const uint8_t *)(t + 1), share.n};
    list_init(&t->due);
    map_add(&mqtt->memberships.all, hash64(share), t);
    return t;
}

static void
free_scans(struct mqtt_membership *t)
{
    while (t->scan_count > 0)
        mqtt_membership_end_scan(t);
}

static void
free_membership(struct mqtt_membership *t)
{
    list_remove(&t->due);
    free_scans(t);
    membership_fini(&t->membership);
    vector_fini(&t->finished);
    mem_free(t);
}

static uint64_t
own_id(const struct server *s)
{
    return hash64(server_origin(s));
}

/* ---- this broker's finished messages ---- */

static void
set_vector(struct vector *to, const struct vector *from)
{
    if (vector_copy(to, from) != ERR_OK)
        vector_reset(to);
}

/* Initialises `v` to the vector of the messages before `lsn`. Returns false if that part of the log
 * is no longer in memory. */
static bool
vector_at(struct server *s, uint64_t lsn, struct vector *v)
{
    uint64_t stamp;
    vector_init(v);
    return server_vector_at(s, lsn, v, &stamp);
}

/* If t->finished is empty, fills it from this broker's last records. */
static void
default_finished(struct mqtt_membership *t, uint64_t me)
{
    const struct membership_broker *b = membership_get_broker(&t->membership, me);
    if (t->finished.count == 0 && b->progress.count > 0)
        set_vector(&t->finished, &b->progress);
    else if (t->finished.count == 0 && b->change_count > 0)
        set_vector(&t->finished, &b->change[0].finished);
}

/* The last member has left: sets t->finished, and leaves the rest of the backlog to the other
 * brokers.  Returns false, and keeps the backlog, if the share's position cannot be expressed as a
 * vector and no earlier record has one. */
static bool
release_backlog(struct mqtt_membership *t, struct mqtt_share *s)
{
    struct vector v;
    uint64_t      me       = own_id(s->server);
    bool          is_known = vector_at(s->server, mqtt_share_unfinished_lsn(s), &v);
    if (is_known)
        set_vector(&t->finished, &v);
    vector_fini(&v);
    default_finished(t, me);
    if (!is_known && membership_get_broker(&t->membership, me)->change_count == 0)
        return false;
    for (uint32_t i = 0; i < t->scan_count; i++)
        membership_lower_vector(&t->finished, &t->scan[i].from, false);
    mqtt_share_skip_to_end(s); /* also closes the reader of a backlog scan */
    free_scans(t);
    return true;
}

/* A member whose user has lost the right to read gets no messages, so it must not get a ticket. */
static uint32_t
count_connected(const struct mqtt_share *s)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->count && n < MEMBERSHIP_TICKETS_MAX; i++)
        n += s->member[i]->conn && conn_may_read_all(s->member[i]->conn, s->filter);
    return n;
}

static void
write_soon(struct mqtt_server *mqtt, struct mqtt_membership *t)
{
    if (list_is_empty(&t->due))
        list_push_back(&mqtt->memberships.due, &t->due);
    mqtt_records_schedule(mqtt);
}

/* ---- writing records ---- */

static void
write_key(struct buf *out, const struct mqtt_membership *t, uint64_t broker)
{
    render(out, STR(MQTT_SHARES));
    mqtt_render_id(out, hash64(t->share));
    render(out, STR("/"));
    mqtt_render_id(out, broker);
}

static void
write_finished(const struct server *s, struct buf *body, const struct vector *finished)
{
    render(body, STR(",\"had\":\""));
    size_t before = body->n;
    if (cursor_encode(body, cursor_cluster_tag(server_facts(s)->cluster), 0, finished) != ERR_OK)
        body->n = before; /* too many streams: an empty cursor claims no finished messages */
    render(body, STR("\"}"));
}

/* Writes the header line of a record about `broker` to h->text, and the start of its body to
 * h->payload.  `end` is the suffix of the key. */
static void
begin_record(struct mqtt_server *mqtt, const struct mqtt_membership *t, struct str broker,
             const char *end)
{
    struct buf *line = &mqtt->text, *body = &mqtt->payload;
    buf_reset(line);
    buf_reset(body);
    render(line, STR(RECORD_LINE));
    write_key(line, t, hash64(broker));
    render(line, str_of(end));
    render(line, STR("\n"));
    render(body, STR("{\"share\":"));
    render_text(body, t->share);
    render(body, STR(",\"broker\":"));
    render_text(body, broker);
}

/* Publishes a change of this broker, or of a lost one.  Returns false if the log cannot take it
 * now. */
static bool
publish_members(struct mqtt_server *mqtt, const struct mqtt_membership *t, struct str broker,
                uint32_t members, uint32_t sessions, const struct vector *finished)
{
    begin_record(mqtt, t, broker, "");
    render(&mqtt->payload, STR(",\"members\":"));
    render_u64(&mqtt->payload, members);
    render(&mqtt->payload, STR(",\"sessions\":"));
    render_u64(&mqtt->payload, sessions);
    write_finished(mqtt->server, &mqtt->payload, finished);
    return mqtt_records_publish(mqtt, buf_str(&mqtt->text), buf_str(&mqtt->payload));
}

/* Publishes how far this broker has finished its part of the messages. */
static bool
publish_progress(struct mqtt_server *mqtt, const struct mqtt_membership *t,
                 const struct vector *finished)
{
    begin_record(mqtt, t, server_origin(mqtt->server), PROGRESS_SUFFIX);
    write_finished(mqtt->server, &mqtt->payload, finished);
    return mqtt_records_publish(mqtt, buf_str(&mqtt->text), buf_str(&mqtt->payload));
}

/* ---- local members ---- */

/* Connects a local share to its membership.  If the records still show members here, they are from
 * before a restart, so the broker first announces 0 members with its last published progress.
 * Returns NULL if records cannot be written now. */
static struct mqtt_membership *
attach_share(struct mqtt_server *mqtt, struct mqtt_share *s)
{
    struct mqtt_membership         *t = find_or_make(mqtt, s->name);
    const struct membership_broker *b = membership_get_broker(&t->membership, own_id(mqtt->server));
    if (!server_may_promise(mqtt->server))
        return NULL;
    default_finished(t, b->id);
    if (membership_member_count(&t->membership, b->id) > 0 &&
        !publish_members(mqtt, t, server_origin(mqtt->server), 0, s->count, &t->finished))
        return NULL;
    if (b->change_count > 0)
        mqtt_share_skip_to_end(s);
    t->sessions   = b->change_count > 0 ? b->sessions : UINT32_MAX;
    t->here       = s;
    s->membership = t;
    return t;
}

void
mqtt_membership_update(struct mqtt_share *s)
{
    struct mqtt_server *mqtt    = server_mqtt(s->server);
    uint32_t            members = count_connected(s);
    if (s->is_work || (!s->membership && !server_has_others(s->server)))
        return;
    struct mqtt_membership *t = s->membership ? s->membership : attach_share(mqtt, s);
    if (!t || (members == t->members && s->count == t->sessions))
        return;
    if (members == 0 && t->members > 0 &&
        membership_member_count(&t->membership, own_id(mqtt->server)) == 0)
        return; /* wait for the record of the first member, which may bring a backlog */
    if (members == 0 && (t->members > 0 || t->sessions == UINT32_MAX) && !release_backlog(t, s))
        return; /* the backlog stays here, and waits for local members */
    t->members  = members;
    t->sessions = s->count;
    write_soon(mqtt, t);
}

void
mqtt_membership_detach(struct mqtt_share *s)
{
    struct mqtt_membership *t = s->membership;
    if (!t)
        return;
    if (t->members > 0 || t->sessions > 0)
        write_soon(server_mqtt(s->server), t);
    t->members = t->sessions = 0;
    t->here                  = NULL;
    s->membership            = NULL;
}

/* Sets t->finished for a broker that gets its first member.  The vector must cover neither new
 * messages nor those that departed brokers have left unfinished. */
static void
init_finished(struct mqtt_server *mqtt, struct mqtt_membership *t)
{
    struct membership        now;
    struct scan_start        start;
    struct membership_change change = {.stamp = UINT64_MAX - 1, .members = t->members};
    membership_copy(&now, &t->membership);
    membership_add_change(&now, own_id(mqtt->server), &change);
    set_vector(&t->finished, server_vector(mqtt->server));
    membership_find_scan_start(&t->membership, &now, &change, &start);
    if (start.is_known)
        membership_lower_vector(&t->finished, &start.behind, false);
    vector_fini(&start.behind);
    membership_fini(&now);
}

bool
mqtt_memberships_write(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->memberships.due)
    {
        struct mqtt_membership *t = LIST_OF(at, struct mqtt_membership, due);
        if (t->members > 0 && membership_member_count(&t->membership, own_id(mqtt->server)) == 0)
            init_finished(mqtt, t);
        default_finished(t, own_id(mqtt->server));
        if (t->members == 0 && !t->has_announced &&
            membership_get_broker(&t->membership, own_id(mqtt->server))->change_count == 0) {
            list_remove(at);
            continue;
        }
        if (!publish_members(mqtt, t, server_origin(mqtt->server), t->members, t->sessions,
                             &t->finished))
            return false;
        t->has_announced = true;
        t->ticks         = 0;
        list_remove(at);
    }
    return true;
}

/* ---- receiving changes ---- */

/* Returns an lsn before which no message has a higher stamp than `stamp`. If all samples are too
 * new, returns the lsn of the oldest. */
static uint64_t
first_above(const struct mqtt_memberships *all, uint64_t stamp)
{
    uint32_t at  = all->ticks;
    uint64_t lsn = 1;
    for (uint32_t i = 1; i <= STAMP_SAMPLES && i <= at; i++) {
        const struct stamp_sample *s = &all->sample[(at - i) % STAMP_SAMPLES];
        lsn                          = s->lsn;
        if (s->stamp <= stamp)
            return lsn;
    }
    return lsn;
}

/* Queues the backlog scan for a new change, or merges it into the last scan if the queue is
 * full. */
static void
add_scan(struct mqtt_server *mqtt, struct mqtt_membership *t, const struct membership *before,
         const struct membership_change *change)
{
    struct backlog_scan *d =
        &t->scan[t->scan_count < BACKLOG_SCANS_MAX ? t->scan_count : BACKLOG_SCANS_MAX - 1];
    bool              joins = t->scan_count == BACKLOG_SCANS_MAX;
    struct vector     from;
    struct scan_start start;
    membership_find_scan_start(before, &t->membership, change, &start);
    if (!vector_at(mqtt->server, first_above(&mqtt->memberships, start.above), &from))
        set_vector(&from, &t->finished); /* not in memory: start at what this broker has finished */
    if (start.is_known)
        membership_lower_vector(&from, &start.behind, false);
    if (joins) {
        membership_lower_vector(&d->from, &from, false);
        membership_fini(&d->now);
    } else {
        *d = (struct backlog_scan){0};
        membership_copy(&d->before, before);
        set_vector(&d->from, &from);
        t->scan_count++;
    }
    membership_copy(&d->now, &t->membership);
    d->until = mqtt_share_new_lsn(t->here);
    vector_fini(&start.behind);
    vector_fini(&from);
}

static uint64_t
number_of(const struct json_members *m, struct str name)
{
    const struct json_value *v = json_member(m, name);
    uint64_t                 n = 0;
    return v && json_u64(v, &n) ? n : 0;
}

static void
read_finished(const struct server *s, const struct json_members *m, struct vector *finished)
{
    const struct json_value *v = json_member(m, STR("had"));
    uint64_t                 stamp;
    const char              *why;
    vector_init(finished);
    if (v && cursor_decode(v->raw, cursor_cluster_tag(server_facts(s)->cluster), finished, &stamp,
                           &why) != ERR_OK)
        vector_reset(finished);
}

static void
put_vector(struct buf *b, const struct vector *v)
{
    mqtt_field_put(b, v->count);
    for (uint32_t i = 0; i < v->count; i++) {
        mqtt_field_put(b, v->at[i].stream);
        mqtt_field_put(b, v->at[i].seq);
    }
}

static void
get_vector(struct str *row, struct vector *v)
{
    vector_init(v);
    for (uint64_t left = mqtt_field_get(row); left > 0 && row->n > 0; left--) {
        struct mark m = {mqtt_field_get(row), 0};
        m.seq         = mqtt_field_get(row);
        if (m.stream == 0 || m.seq == 0 || vector_raise(v, m) != ERR_OK)
            return;
    }
}

static void
save_membership(struct mqtt_server *mqtt, const struct mqtt_membership *t)
{
    struct buf *b = &mqtt->payload;
    buf_reset(b);
    for (uint32_t i = 0; i < t->membership.count; i++)
        for (uint32_t k = t->membership.at[i].change_count; k > 0; k--) {
            const struct membership_change *s = &t->membership.at[i].change[k - 1];
            mqtt_field_put(b, t->membership.at[i].id);
            mqtt_field_put(b, s->stamp);
            mqtt_field_put(b, s->members);
            mqtt_field_put(b, s->mark.stream);
            mqtt_field_put(b, s->mark.seq);
            put_vector(b, &s->finished);
        }
    mqtt_save_membership(mqtt, t->share, buf_str(b));
}

void
mqtt_membership_restore(struct mqtt_server *mqtt, struct str share, struct str row)
{
    struct mqtt_membership *t = find_or_make(mqtt, share);
    while (row.n > 0) {
        uint64_t                 id     = mqtt_field_get(&row);
        struct membership_change change = {.stamp = mqtt_field_get(&row)};
        change.members                  = (uint32_t)mqtt_field_get(&row);
        change.mark.stream              = mqtt_field_get(&row);
        change.mark.seq                 = mqtt_field_get(&row);
        get_vector(&row, &change.finished);
        membership_add_change(&t->membership, id, &change);
        vector_fini(&change.finished);
    }
}

static void
apply_change(struct mqtt_server *mqtt, struct mqtt_membership *t, uint64_t id,
             const struct membership_change *change, uint64_t lsn)
{
    struct membership before;
    membership_copy(&before, &t->membership);
    bool is_new = membership_add_change(&t->membership, id, change);
    if (is_new)
        save_membership(mqtt, t);
    if (is_new && id == own_id(mqtt->server))
        t->own_change_lsn = lsn;
    if (membership_is_empty(&before))
        t->first_change_lsn = lsn;
    if (is_new && t->here && t->members > 0 && !membership_is_empty(&before)) {
        add_scan(mqtt, t, &before, change);
        mqtt_share_resume(t->here);
    }
    if (is_new && t->here && id == own_id(mqtt->server))
        mqtt_membership_update(t->here); /* the members may have left meanwhile */
    membership_fini(&before);
}

void
mqtt_server_on_share_record(struct mqtt_server *mqtt, const struct record *r, uint64_t lsn)
{
    struct json_members m;
    const char         *why;
    struct str          share, broker;
    if (json_parse(r->body, &m, &why) != ERR_OK) /* this includes the empty body of a deletion */
        return;
    const struct json_value *text = json_member(&m, STR("share")),
                            *of   = json_member(&m, STR("broker"));
    uint8_t *room                 = mem_new(2 * r->body.n + 1);
    if (text && of && json_text(text, room, &share) && json_text(of, room + r->body.n, &broker) &&
        broker.n > 0) {
        uint64_t                 id     = hash64(broker);
        struct membership_change change = {.stamp = r->lamport, .mark = r->mark};
        read_finished(mqtt->server, &m, &change.finished);
        mqtt_remember_origin(mqtt, broker);
        struct mqtt_membership   *t = find_or_make(mqtt, share);
        struct membership_broker *b = membership_get_broker(&t->membership, id);
        if (json_member(&m, STR("members"))) {
            b->sessions    = (uint32_t)number_of(&m, STR("sessions"));
            change.members = (uint32_t)number_of(&m, STR("members"));
            apply_change(mqtt, t, id, &change, lsn);
        } else {
            set_vector(&b->progress, &change.finished);
        }
        vector_fini(&change.finished);
    }
    mem_free(room);
}

/* ---- the messages that this broker delivers ---- */

static struct membership_message
message_of(const struct entry *e)
{
    struct mark live = {hash64(e->origin) >> 1, e->lamport};
    return (struct membership_message){e->live != 0 ? live : e->mark, e->lamport};
}

bool
mqtt_membership_is_mine(const struct server *s, const struct mqtt_membership *t,
                        const struct entry *e)
{
    return membership_is_empty(&t->membership) || (e->live == 0 && e->lsn < t->first_change_lsn) ||
           !server_may_promise(s) || membership_is_mine(&t->membership, own_id(s), message_of(e));
}

bool
mqtt_membership_is_newly_mine(const struct server *s, const struct backlog_scan *d,
                              const struct entry *e)
{
    return membership_is_newly_mine(&d->before, &d->now, own_id(s), message_of(e));
}

struct backlog_scan *
mqtt_membership_scan(struct mqtt_membership *t)
{
    return t->scan_count > 0 ? t->scan : NULL;
}

void
mqtt_membership_end_scan(struct mqtt_membership *t)
{
    struct backlog_scan *d = t->scan;
    membership_fini(&d->before);
    membership_fini(&d->now);
    vector_fini(&d->from);
    t->scan_count--;
    memmove(d, d + 1, t->scan_count * sizeof *d);
}

/* ---- each second ---- */

/* Writes this broker's record again if the known count differs from the real one.  The coordinator
 * may have taken this broker for lost, or the record may not have been stored. */
static void
check_own_record(struct mqtt_server *mqtt, struct mqtt_membership *t)
{
    t->ticks++;
    if (t->ticks > AGAIN_TICKS &&
        membership_member_count(&t->membership, own_id(mqtt->server)) != t->members)
        write_soon(mqtt, t);
}

/* Publishes this broker's progress, and returns whether it did.  The share's position counts as
 * finished only when no backlog scan is left and the share has passed this broker's last change. */
static bool
renew_progress(struct mqtt_server *mqtt, struct mqtt_membership *t)
{
    uint64_t lsn =
        t->here && t->members > 0 && t->scan_count == 0 ? mqtt_share_unfinished_lsn(t->here) : 0;
    struct vector v;
    if (lsn <= t->own_change_lsn || !t->has_moved)
        return false;
    bool is_published = vector_at(mqtt->server, lsn, &v) && publish_progress(mqtt, t, &v);
    if (is_published)
        set_vector(&t->finished, &v);
    t->has_moved = !is_published;
    vector_fini(&v);
    return is_published;
}

/* On the coordinator: announces 0 members for each broker that is lost. */
static void
replace_lost(struct mqtt_server *mqtt, struct mqtt_membership *t)
{
    for (uint32_t i = 0; i < t->membership.count; i++) {
        const struct membership_broker *b      = &t->membership.at[i];
        const char                     *origin = mqtt_origin(mqtt, b->id);
        if (!origin || membership_member_count(&t->membership, b->id) == 0 ||
            b->id == own_id(mqtt->server) || !server_is_lost(mqtt->server, str_of(origin), LOST_MS))
            continue;
        const struct vector *finished =
            b->progress.count > 0 ? &b->progress : &b->change[0].finished;
        if (!publish_members(mqtt, t, str_of(origin), 0, b->sessions, finished))
            return;
    }
}

/* Frees a membership that has had no sessions for FORGET_TICKS seconds; the coordinator also
 * deletes its records.  Returns true if it was freed. */
static bool
forget_if_idle(struct mqtt_server *mqtt, struct mqtt_membership *t)
{
    bool is_idle = !t->here && list_is_empty(&t->due);
    for (uint32_t i = 0; i < t->membership.count; i++)
        is_idle = is_idle && t->membership.at[i].sessions == 0 &&
                  membership_member_count(&t->membership, t->membership.at[i].id) == 0;
    t->idle_ticks = is_idle ? t->idle_ticks + 1 : 0;
    if (t->idle_ticks < FORGET_TICKS)
        return false;
    for (uint32_t i = 0; server_leads(mqtt->server) && i < t->membership.count; i++) {
        for (int k = 0; k < 2; k++) {
            buf_reset(&mqtt->text);
            write_key(&mqtt->text, t, t->membership.at[i].id);
            if (k == 1)
                render(&mqtt->text, STR(PROGRESS_SUFFIX));
            mqtt_records_delete(mqtt, buf_str(&mqtt->text));
        }
    }
    mqtt_save_membership(mqtt, t->share, STR(""));
    map_remove(&mqtt->memberships.all, hash64(t->share), t);
    free_membership(t);
    return true;
}

void
mqtt_memberships_sample(struct mqtt_server *mqtt)
{
    mqtt->memberships.sample[mqtt->memberships.ticks++ % STAMP_SAMPLES] =
        (struct stamp_sample){server_lsn(mqtt->server), server_stamp(mqtt->server)};
}

void
mqtt_memberships_tick(struct mqtt_server *mqtt)
{
    struct mqtt_memberships *all   = &mqtt->memberships;
    bool                     leads = server_leads(mqtt->server);
    uint32_t                 left  = RENEW_MAX;
    size_t                   at    = 0;
    mqtt_memberships_sample(mqtt);
    mqtt_shares_tick(mqtt);
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
        if (!s->membership || !s->owner_conn)
            mqtt_membership_update(s);
    at = 0;
    for (struct mqtt_membership *t; (t = map_next(&all->all, &at));) {
        check_own_record(mqtt, t);
        if (leads)
            replace_lost(mqtt, t);
        if (left > 0 && t->ticks % RENEW_TICKS == 0 && server_has_others(mqtt->server))
            left -= renew_progress(mqtt, t);
        at -= forget_if_idle(mqtt, t); /* the removal may have moved another entry into this slot */
    }
}

/* ---- setup ---- */

void
mqtt_memberships_init(struct mqtt_server *mqtt)
{
    map_init(&mqtt->memberships.all);
    map_init(&mqtt->memberships.origins);
    list_init(&mqtt->memberships.due);
}

void
mqtt_memberships_fini(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_membership *t; (t = map_next(&mqtt->memberships.all, &at));)
        free_membership(t);
    at = 0;
    for (char *origin; (origin = map_next(&mqtt->memberships.origins, &at));)
        mem_free(origin);
    map_fini(&mqtt->memberships.all);
    map_fini(&mqtt->memberships.origins);
}

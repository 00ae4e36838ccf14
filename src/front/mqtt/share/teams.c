#include "front/mqtt/share/teams.h"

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
    LOST_MS      = 5000, /* a broker that is out of reach for so long delivers nothing */
    AGAIN_TICKS  = 3,    /* until a record that was written is known here */
    RENEW_TICKS  = 10,
    RENEW_MOST   = 8, /* places in a second */
    FORGET_TICKS = 60,
};

#define PLACE "/place"

/* ---- all of them ---- */

static bool
is_any(const void *value, const void *key)
{
    (void)value;
    (void)key;
    return true;
}

const char *
mqtt_origin(const struct mqtt_home *h, uint64_t id)
{
    return map_find(&h->teams.origins, id, is_any, NULL);
}

uint64_t
mqtt_know_origin(struct mqtt_home *h, struct str origin)
{
    uint64_t id = hash64(origin);
    if (mqtt_origin(h, id))
        return id;
    char *copy = mem_new(origin.n + 1);
    if (origin.n > 0)
        memcpy(copy, origin.p, origin.n);
    map_add(&h->teams.origins, id, copy);
    return id;
}

static bool
is_named(const void *team, const void *share)
{
    return str_eq(((const struct mqtt_team *)team)->share, *(const struct str *)share);
}

static struct mqtt_team *
find_or_make(struct mqtt_home *h, struct str share)
{
    struct mqtt_team *t = map_find(&h->teams.all, hash64(share), is_named, &share);
    if (t)
        return t;
    t = mem_new(sizeof *t + share.n);
    memcpy(t + 1, share.p, share.n);
    t->share = (struct str){(const uint8_t *)(t + 1), share.n};
    list_init(&t->due);
    map_add(&h->teams.all, hash64(share), t);
    return t;
}

static void
free_duties(struct mqtt_team *t)
{
    while (t->duties > 0)
        mqtt_team_duty_done(t);
}

static void
free_team(struct mqtt_team *t)
{
    list_remove(&t->due);
    free_duties(t);
    team_fini(&t->team);
    vector_fini(&t->had);
    mem_free(t);
}

static uint64_t
me_at(const struct server *s)
{
    return hash64(server_origin(s));
}

/* ---- what is done ---- */

static void
set_vector(struct vector *to, const struct vector *from)
{
    if (vector_copy(to, from) != ERR_OK)
        vector_reset(to);
}

/* What lies before an lsn.  False: it is so far back that only the disk knows. */
static bool
vector_at(struct server *s, uint64_t lsn, struct vector *v)
{
    uint64_t stamp;
    vector_init(v);
    return server_vector_at(s, lsn, v, &stamp);
}

/* What this broker is known to have done. */
static void
find_had(struct mqtt_team *t, uint64_t me)
{
    const struct team_broker *b = team_broker(&t->team, me);
    if (t->had.count == 0 && b->place.count > 0)
        set_vector(&t->had, &b->place);
    else if (t->had.count == 0 && b->steps > 0)
        set_vector(&t->had, &b->step[0].had);
}

/* The share's place is that of the group from now on.  False: nobody could say where that is. */
static bool
hand_over(struct mqtt_team *t, struct mqtt_share *s)
{
    struct vector v;
    uint64_t      me       = me_at(s->server);
    bool          is_known = vector_at(s->server, mqtt_share_low(s), &v);
    if (is_known)
        set_vector(&t->had, &v);
    vector_fini(&v);
    find_had(t, me);
    if (!is_known && team_broker(&t->team, me)->steps == 0)
        return false;
    for (uint32_t i = 0; i < t->duties; i++)
        team_lower(&t->had, &t->duty[i].from, false);
    mqtt_share_forget_place(s); /* with the subscription of a duty */
    free_duties(t);
    return true;
}

/* A member whose user lost the right to read gets no messages, so none may be set aside for it. */
static uint32_t
count_connected(const struct mqtt_share *s)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->count && n < TEAM_MEMBERS_MAX; i++)
        n += s->member[i]->conn && conn_may_read_all(s->member[i]->conn, s->filter);
    return n;
}

static void
write_soon(struct mqtt_home *h, struct mqtt_team *t)
{
    if (list_is_empty(&t->due))
        list_push_back(&h->teams.due, &t->due);
    mqtt_promises_soon(h);
}

/* ---- records ---- */

static void
write_key(struct buf *out, const struct mqtt_team *t, uint64_t broker)
{
    render(out, STR(MQTT_SHARES));
    mqtt_render_id(out, hash64(t->share));
    render(out, STR("/"));
    mqtt_render_id(out, broker);
}

static void
write_had(const struct server *s, struct buf *body, const struct vector *had)
{
    render(body, STR(",\"had\":\""));
    size_t before = body->n;
    if (cursor_encode(body, cursor_cluster_tag(server_facts(s)->cluster), 0, had) != ERR_OK)
        body->n = before; /* thousands of streams: nobody knows */
    render(body, STR("\"}"));
}

/* Key and body of a record of a broker. */
static void
begin_record(struct mqtt_home *h, const struct mqtt_team *t, struct str broker, const char *end)
{
    struct buf *line = &h->text, *body = &h->payload;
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

/* Of this broker, or of one that is lost.  False: not now. */
static bool
publish_members(struct mqtt_home *h, const struct mqtt_team *t, struct str broker, uint32_t members,
                uint32_t sessions, const struct vector *had)
{
    begin_record(h, t, broker, "");
    render(&h->payload, STR(",\"members\":"));
    render_u64(&h->payload, members);
    render(&h->payload, STR(",\"sessions\":"));
    render_u64(&h->payload, sessions);
    write_had(h->server, &h->payload, had);
    return mqtt_publish_record(h, buf_str(&h->text), buf_str(&h->payload));
}

/* Where this broker is in the group. */
static bool
publish_place(struct mqtt_home *h, const struct mqtt_team *t, const struct vector *had)
{
    begin_record(h, t, server_origin(h->server), PLACE);
    write_had(h->server, &h->payload, had);
    return mqtt_publish_record(h, buf_str(&h->text), buf_str(&h->payload));
}

/* ---- members here ---- */

/* What this broker did in the group before it started is known by its records alone.  NULL: not
 * now. */
static struct mqtt_team *
enter(struct mqtt_home *h, struct mqtt_share *s)
{
    struct mqtt_team         *t = find_or_make(h, s->name);
    const struct team_broker *b = team_broker(&t->team, me_at(h->server));
    if (!server_may_promise(h->server))
        return NULL;
    find_had(t, b->id);
    if (team_members(&t->team, b->id) > 0 &&
        !publish_members(h, t, server_origin(h->server), 0, s->count, &t->had))
        return NULL;
    if (b->steps > 0)
        mqtt_share_forget_place(s);
    t->sessions = b->steps > 0 ? b->sessions : UINT32_MAX;
    t->here     = s;
    s->team     = t;
    return t;
}

void
mqtt_team_count(struct mqtt_share *s)
{
    struct mqtt_home *h       = server_mqtt(s->server);
    uint32_t          members = count_connected(s);
    if (s->is_work || (!s->team && !server_has_others(s->server)))
        return;
    struct mqtt_team *t = s->team ? s->team : enter(h, s);
    if (!t || (members == t->members && s->count == t->sessions))
        return;
    if (members == 0 && t->members > 0 && team_members(&t->team, me_at(h->server)) == 0)
        return; /* this broker does not know yet what its first member brought */
    if (members == 0 && (t->members > 0 || t->sessions == UINT32_MAX) && !hand_over(t, s))
        return; /* its messages wait for members here */
    t->members  = members;
    t->sessions = s->count;
    write_soon(h, t);
}

void
mqtt_team_part(struct mqtt_share *s)
{
    struct mqtt_team *t = s->team;
    if (!t)
        return;
    if (t->members > 0 || t->sessions > 0)
        write_soon(server_mqtt(s->server), t);
    t->members = t->sessions = 0;
    t->here                  = NULL;
    s->team                  = NULL;
}

/* Nothing before it is left to do for this broker once it has members: neither what is new nor what
 * others have left. */
static void
begin_had(struct mqtt_home *h, struct mqtt_team *t)
{
    struct team       now;
    struct team_place place;
    struct team_step  step = {.stamp = UINT64_MAX - 1, .members = t->members};
    team_copy(&now, &t->team);
    team_add_step(&now, me_at(h->server), &step);
    set_vector(&t->had, server_vector(h->server));
    team_find_place(&t->team, &now, &step, &place);
    if (place.is_known)
        team_lower(&t->had, &place.behind, false);
    vector_fini(&place.behind);
    team_fini(&now);
}

bool
mqtt_teams_write(struct mqtt_home *h)
{
    LIST_EACH(at, &h->teams.due)
    {
        struct mqtt_team *t = LIST_OF(at, struct mqtt_team, due);
        if (t->members > 0 && team_members(&t->team, me_at(h->server)) == 0)
            begin_had(h, t);
        find_had(t, me_at(h->server));
        if (t->members == 0 && !t->has_told &&
            team_broker(&t->team, me_at(h->server))->steps == 0) {
            list_remove(at);
            continue;
        }
        if (!publish_members(h, t, server_origin(h->server), t->members, t->sessions, &t->had))
            return false;
        t->has_told = true;
        t->ticks    = 0;
        list_remove(at);
    }
    return true;
}

/* ---- steps ---- */

/* All with a higher stamp lies from there on. */
static uint64_t
first_above(const struct mqtt_teams *all, uint64_t stamp)
{
    uint32_t at  = all->ticks;
    uint64_t lsn = 1;
    for (uint32_t i = 1; i <= TEAM_SAMPLES && i <= at; i++) {
        const struct team_sample *s = &all->sample[(at - i) % TEAM_SAMPLES];
        lsn                         = s->lsn;
        if (s->stamp <= stamp)
            return lsn;
    }
    return lsn;
}

static void
add_duty(struct mqtt_home *h, struct mqtt_team *t, const struct team *before,
         const struct team_step *step)
{
    struct mqtt_duty *d     = &t->duty[t->duties < TEAM_DUTIES ? t->duties : TEAM_DUTIES - 1];
    bool              joins = t->duties == TEAM_DUTIES;
    struct vector     from;
    struct team_place place;
    team_find_place(before, &t->team, step, &place);
    if (!vector_at(h->server, first_above(&h->teams, place.above), &from))
        set_vector(&from, &t->had); /* it lies further back */
    if (place.is_known)
        team_lower(&from, &place.behind, false);
    if (joins) {
        team_lower(&d->from, &from, false);
        team_fini(&d->now);
    } else {
        *d = (struct mqtt_duty){0};
        team_copy(&d->before, before);
        set_vector(&d->from, &from);
        t->duties++;
    }
    team_copy(&d->now, &t->team);
    d->until = mqtt_share_lsn(t->here);
    vector_fini(&place.behind);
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
read_had(const struct server *s, const struct json_members *m, struct vector *had)
{
    const struct json_value *v = json_member(m, STR("had"));
    uint64_t                 stamp;
    const char              *why;
    vector_init(had);
    if (v && cursor_decode(v->raw, cursor_cluster_tag(server_facts(s)->cluster), had, &stamp,
                           &why) != ERR_OK)
        vector_reset(had);
}

static void
put_vector(struct buf *b, const struct vector *v)
{
    mqtt_note_put(b, v->count);
    for (uint32_t i = 0; i < v->count; i++) {
        mqtt_note_put(b, v->at[i].stream);
        mqtt_note_put(b, v->at[i].seq);
    }
}

static void
take_vector(struct str *note, struct vector *v)
{
    vector_init(v);
    for (uint64_t left = mqtt_note_take(note); left > 0 && note->n > 0; left--) {
        struct mark m = {mqtt_note_take(note), 0};
        m.seq         = mqtt_note_take(note);
        if (m.stream == 0 || m.seq == 0 || vector_raise(v, m) != ERR_OK)
            return;
    }
}

static void
note_team(struct mqtt_home *h, const struct mqtt_team *t)
{
    struct buf *b = &h->payload;
    buf_reset(b);
    for (uint32_t i = 0; i < t->team.count; i++)
        for (uint32_t k = t->team.at[i].steps; k > 0; k--) {
            const struct team_step *s = &t->team.at[i].step[k - 1];
            mqtt_note_put(b, t->team.at[i].id);
            mqtt_note_put(b, s->stamp);
            mqtt_note_put(b, s->members);
            mqtt_note_put(b, s->mark.stream);
            mqtt_note_put(b, s->mark.seq);
            put_vector(b, &s->had);
        }
    mqtt_note_team(h, t->share, buf_str(b));
}

void
mqtt_team_recall(struct mqtt_home *h, struct str share, struct str note)
{
    struct mqtt_team *t = find_or_make(h, share);
    while (note.n > 0) {
        uint64_t         id   = mqtt_note_take(&note);
        struct team_step step = {.stamp = mqtt_note_take(&note)};
        step.members          = (uint32_t)mqtt_note_take(&note);
        step.mark.stream      = mqtt_note_take(&note);
        step.mark.seq         = mqtt_note_take(&note);
        take_vector(&note, &step.had);
        team_add_step(&t->team, id, &step);
        vector_fini(&step.had);
    }
}

static void
take_members(struct mqtt_home *h, struct mqtt_team *t, uint64_t id, const struct team_step *step,
             uint64_t lsn)
{
    struct team before;
    team_copy(&before, &t->team);
    bool is_new = team_add_step(&t->team, id, step);
    if (is_new)
        note_team(h, t);
    if (is_new && id == me_at(h->server))
        t->step_lsn = lsn;
    if (team_is_new(&before))
        t->begun_lsn = lsn;
    if (is_new && t->here && t->members > 0 && !team_is_new(&before)) {
        add_duty(h, t, &before, step);
        mqtt_share_go_on(t->here);
    }
    if (is_new && t->here && id == me_at(h->server))
        mqtt_team_count(t->here); /* they may have left meanwhile */
    team_fini(&before);
}

void
mqtt_home_shared(struct mqtt_home *h, const struct record *r, uint64_t lsn)
{
    struct json_members m;
    const char         *why;
    struct str          share, broker;
    if (json_parse(r->body, &m, &why) != ERR_OK) /* or empty: the group is forgotten */
        return;
    const struct json_value *text = json_member(&m, STR("share")),
                            *of   = json_member(&m, STR("broker"));
    uint8_t *room                 = mem_new(2 * r->body.n + 1);
    if (text && of && json_text(text, room, &share) && json_text(of, room + r->body.n, &broker) &&
        broker.n > 0) {
        uint64_t         id   = hash64(broker);
        struct team_step step = {.stamp = r->lamport, .mark = r->mark};
        read_had(h->server, &m, &step.had);
        mqtt_know_origin(h, broker);
        struct mqtt_team   *t = find_or_make(h, share);
        struct team_broker *b = team_broker(&t->team, id);
        if (json_member(&m, STR("members"))) {
            b->sessions  = (uint32_t)number_of(&m, STR("sessions"));
            step.members = (uint32_t)number_of(&m, STR("members"));
            take_members(h, t, id, &step, lsn);
        } else {
            set_vector(&b->place, &step.had);
        }
        vector_fini(&step.had);
    }
    mem_free(room);
}

/* ---- what a broker has to deliver ---- */

static struct team_message
message_of(const struct entry *e)
{
    struct mark live = {hash64(e->origin) >> 1, e->lamport};
    return (struct team_message){e->live != 0 ? live : e->mark, e->lamport};
}

bool
mqtt_team_is_mine(const struct server *s, const struct mqtt_team *t, const struct entry *e)
{
    return team_is_new(&t->team) || (e->live == 0 && e->lsn < t->begun_lsn) ||
           !server_may_promise(s) || team_is_mine(&t->team, me_at(s), message_of(e));
}

bool
mqtt_duty_is_due(const struct server *s, const struct mqtt_duty *d, const struct entry *e)
{
    return team_is_due(&d->before, &d->now, me_at(s), message_of(e));
}

struct mqtt_duty *
mqtt_team_duty(struct mqtt_team *t)
{
    return t->duties > 0 ? t->duty : NULL;
}

void
mqtt_team_duty_done(struct mqtt_team *t)
{
    struct mqtt_duty *d = t->duty;
    team_fini(&d->before);
    team_fini(&d->now);
    vector_fini(&d->from);
    t->duties--;
    memmove(d, d + 1, t->duties * sizeof *d);
}

/* ---- each second ---- */

/* Another one has taken this broker for lost, or its record did not get through. */
static void
check_own(struct mqtt_home *h, struct mqtt_team *t)
{
    t->ticks++;
    if (t->ticks > AGAIN_TICKS && team_members(&t->team, me_at(h->server)) != t->members)
        write_soon(h, t);
}

/* The place is behind all that it had to look at again, and behind its last step: what lies before
 * is done. */
static bool
renew_place(struct mqtt_home *h, struct mqtt_team *t)
{
    uint64_t      lsn = t->here && t->members > 0 && t->duties == 0 ? mqtt_share_low(t->here) : 0;
    struct vector v;
    if (lsn <= t->step_lsn || !t->has_moved)
        return false;
    bool is_told = vector_at(h->server, lsn, &v) && publish_place(h, t, &v);
    if (is_told)
        set_vector(&t->had, &v);
    t->has_moved = !is_told;
    vector_fini(&v);
    return is_told;
}

/* The coordinator speaks for them. */
static void
replace_lost(struct mqtt_home *h, struct mqtt_team *t)
{
    for (uint32_t i = 0; i < t->team.count; i++) {
        const struct team_broker *b      = &t->team.at[i];
        const char               *origin = mqtt_origin(h, b->id);
        if (!origin || team_members(&t->team, b->id) == 0 || b->id == me_at(h->server) ||
            !server_is_lost(h->server, str_of(origin), LOST_MS))
            continue;
        const struct vector *had = b->place.count > 0 ? &b->place : &b->step[0].had;
        if (!publish_members(h, t, str_of(origin), 0, b->sessions, had))
            return;
    }
}

/* True: the team is gone. */
static bool
forget(struct mqtt_home *h, struct mqtt_team *t)
{
    bool is_idle = !t->here && list_is_empty(&t->due);
    for (uint32_t i = 0; i < t->team.count; i++)
        is_idle =
            is_idle && t->team.at[i].sessions == 0 && team_members(&t->team, t->team.at[i].id) == 0;
    t->idle_ticks = is_idle ? t->idle_ticks + 1 : 0;
    if (t->idle_ticks < FORGET_TICKS)
        return false;
    for (uint32_t i = 0; server_leads(h->server) && i < t->team.count; i++) {
        for (int k = 0; k < 2; k++) {
            buf_reset(&h->text);
            write_key(&h->text, t, t->team.at[i].id);
            if (k == 1)
                render(&h->text, STR(PLACE));
            mqtt_promise_drop(h, buf_str(&h->text));
        }
    }
    mqtt_note_team(h, t->share, STR(""));
    map_remove(&h->teams.all, hash64(t->share), t);
    free_team(t);
    return true;
}

void
mqtt_teams_sample(struct mqtt_home *h)
{
    h->teams.sample[h->teams.ticks++ % TEAM_SAMPLES] =
        (struct team_sample){server_lsn(h->server), server_stamp(h->server)};
}

void
mqtt_teams_tend(struct mqtt_home *h)
{
    struct mqtt_teams *all   = &h->teams;
    bool               leads = server_leads(h->server);
    uint32_t           left  = RENEW_MOST;
    size_t             at    = 0;
    mqtt_teams_sample(h);
    mqtt_shares_tend(h);
    for (struct mqtt_share *s; (s = map_next(&h->shares, &at));)
        if (!s->team || !s->carrier)
            mqtt_team_count(s);
    at = 0;
    for (struct mqtt_team *t; (t = map_next(&all->all, &at));) {
        check_own(h, t);
        if (leads)
            replace_lost(h, t);
        if (left > 0 && t->ticks % RENEW_TICKS == 0 && server_has_others(h->server))
            left -= renew_place(h, t);
        at -= forget(h, t); /* another may lie there now */
    }
}

/* ---- life ---- */

void
mqtt_teams_init(struct mqtt_home *h)
{
    map_init(&h->teams.all);
    map_init(&h->teams.origins);
    list_init(&h->teams.due);
}

void
mqtt_teams_fini(struct mqtt_home *h)
{
    size_t at = 0;
    for (struct mqtt_team *t; (t = map_next(&h->teams.all, &at));)
        free_team(t);
    at = 0;
    for (char *origin; (origin = map_next(&h->teams.origins, &at));)
        mem_free(origin);
    map_fini(&h->teams.all);
    map_fini(&h->teams.origins);
}

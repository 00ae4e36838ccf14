/* share.c - the table of shared subscriptions, and the members that they have at this broker. */
#include "front/mqtt/share/share.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/custody.h"
#include "front/mqtt/share/share_private.h"
#include "front/mqtt/share/workers.h"
#include "front/past.h"

#include <string.h>

/* Beyond this many shares, the broker refuses subscriptions to further ones, and ignores what peers
 * say of them.  The limit on filters is not enough, because in a cluster a share outlives its last
 * member by a minute. */
enum { SHARES_MAX = SUBSCRIBED_FILTERS_MAX };

/* ---- finding, creating and ending shares ---- */

static bool
is_named(const void *share, const void *name)
{
    return str_eq(((const struct mqtt_share *)share)->name, *(const struct str *)name);
}

struct mqtt_share *
share_find(const struct mqtt_server *mqtt, struct str name)
{
    return map_find(&mqtt->shares, hash64(name), is_named, &name);
}

static uint64_t
hash_number(uint32_t number)
{
    return number * UINT64_C(0x9e3779b97f4a7c15);
}

struct mqtt_share *
share_find_by_number(const struct mqtt_server *mqtt, uint32_t number)
{
    if (number == 0)
        return NULL;
    return map_get(&mqtt->memberships->by_number, hash_number(number));
}

static struct mqtt_share *
make_share(struct mqtt_server *mqtt, struct str name)
{
    struct str         group;
    struct mqtt_share *s = mem_new(sizeof *s + name.n);
    memcpy(s + 1, name.p, name.n);
    s->server = mqtt->server;
    s->name   = (struct str){(const uint8_t *)(s + 1), name.n};
    s->hash   = hash64(name);
    s->number = ++mqtt->last_share_number;
    CHECK(mqtt_share_split(s->name, &group, &s->filter));
    s->saved_lsn = server_lsn(s->server);
    share_progress_init(&s->progress);
    vector_init(&s->reader.read);
    list_init(&s->save_link);
    list_init(&s->step_link);
    list_init(&s->records.due);
    list_init(&s->stored.members);
    map_add(&mqtt->shares, s->hash, s);
    map_add(&mqtt->memberships->by_number, hash_number(s->number), s);
    return s;
}

struct mqtt_share *
share_find_or_make(struct mqtt_server *mqtt, struct str name)
{
    struct str         group, filter;
    struct mqtt_share *s = share_find(mqtt, name);
    if (s || mqtt->shares.count >= SHARES_MAX || !mqtt_share_split(name, &group, &filter))
        return s;
    return make_share(mqtt, name);
}

static void
free_share(struct mqtt_share *s)
{
    mqtt_membership_free(s);
    share_stored_free(s);
    share_progress_fini(&s->progress);
    vector_fini(&s->reader.read);
    mem_free(s->claims.peer);
    mem_free(s->member);
    mem_free(s);
}

void
share_end(struct mqtt_share *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    CHECK(!s->reader.sub && s->count == 0);
    if (s->is_saved)
        mqtt_save_row(mqtt, SAVED_SHARE, s->name, STR(""));
    list_remove(&s->save_link);
    list_remove(&s->step_link);
    list_remove(&s->records.due);
    map_remove(&mqtt->shares, s->hash, s);
    map_remove(&mqtt->memberships->by_number, hash_number(s->number), s);
    free_share(s);
}

bool
share_end_if_unused(struct mqtt_share *s)
{
    const struct partners *partners = server_partners(s->server);
    bool                   is_alone =
        partners ? partners->is_active && partners->count == 0 : !server_has_others(s->server);
    if (s->count > 0 || !list_is_empty(&s->stored.members) ||
        (!is_alone && (s->life.state != SHARE_UNKNOWN || s->records.count > 0)))
        return false;
    if (partners)
        share_stored_delete(s);
    share_end(s);
    return true;
}

void
mqtt_shares_free(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
        free_share(s);
    map_fini(&mqtt->shares);
}

/* ---- changes of the progress ---- */

void
share_save(struct mqtt_share *s)
{
    if (server_partners(s->server))
        s->stored.is_outdated = true;
    else
        mqtt_save_share(server_mqtt(s->server), &s->save_link);
}

void
share_on_progress(struct mqtt_share *s)
{
    if (s->claims.has_news && !list_is_empty(&s->save_link))
        return;
    bool has_others      = server_has_others(s->server) || server_partners(s->server);
    s->records.has_moved = true;
    if (has_others)
        claims_on_progress(s);
    /* On a lone broker, a share outlives a restart only if one of its sessions does. */
    if (has_others || s->has_persistent_member)
        share_save(s);
}

void
share_finish(struct mqtt_share *s, struct mark m)
{
    struct share_message *listed = share_progress_find(&s->progress, m);
    if (listed && s->reader.sub && share_progress_slot_of(m) & s->reader.slots &&
        vector_has(&s->reader.read, m))
        share_progress_unlist(&s->progress, listed);
    else if (!share_progress_finish(&s->progress, m))
        return;
    share_on_progress(s);
}

void
share_propose(struct mqtt_share *s, const struct vector *start)
{
    uint64_t up_ms = mono_since(server_now(s->server), server_facts(s->server)->started);
    int64_t  wall  = server_wall(s->server).ms;
    s->life        = (struct share_life){.state            = SHARE_PROPOSED,
                                         .born_ms          = wall > 0 ? (uint64_t)wall : 0,
                                         .id               = mqtt_random(server_mqtt(s->server)),
                                         .may_be_successor = up_ms / 1000 >= SHARE_FORGET_TICKS};
    share_progress_raise(&s->progress, PROGRESS_ALL_SLOTS, start);
    s->claims.claim_serial = claims_ask(s);
    share_on_progress(s);
}

void
share_replace_life(struct mqtt_share *s, const struct share_life *life)
{
    share_progress_fini(&s->progress);
    share_progress_init(&s->progress);
    s->life          = *life;
    s->proposed_at   = (struct mono){0};
    s->claims.active = s->reader.slots = 0;
}

/* ---- members ---- */

static void
note_expiry(struct mqtt_share *s, const struct mqtt_session *member)
{
    if (member->expiry_s == 0 || s->has_persistent_member || s->is_work)
        return;
    s->has_persistent_member = true;
    share_save(s);
}

static struct mqtt_share *
add_member(struct mqtt_session *member, struct str name)
{
    struct mqtt_server *mqtt = server_mqtt(member->server);
    struct mqtt_share  *s    = share_find(mqtt, name);
    if (!s)
        s = make_share(mqtt, name);
    if (s->count == 0)
        mqtt_work_on_first_member(s);
    if (s->count == s->cap) {
        s->cap    = s->cap > 0 ? 2 * s->cap : 4;
        s->member = mem_resize(s->member, s->cap * sizeof(void *));
    }
    s->member[s->count++]  = member;
    s->records.knows_local = true;
    mqtt->share_member_count++;
    note_expiry(s, member);
    /* A session that arrives from another broker was a member already.  If no broker remembers the
     * share, the session's own position is the best that is known. */
    bool is_arriving = !member->conn && member->resumes_by_vector;
    if (!s->is_work && s->life.state == SHARE_UNKNOWN) {
        share_propose(s, is_arriving    ? &member->seen
                         : member->conn ? server_latest_vector(s->server)
                                        : server_visible_vector(s->server));
        s->proposed_at = member->conn ? server_now(s->server) : (struct mono){0};
    }
    return s;
}

void
mqtt_share_rejoin(struct mqtt_session *member, struct str name)
{
    add_member(member, name);
}

bool
mqtt_share_prepare(const struct mqtt_session *member, struct str name)
{
    struct mqtt_share *s = server_partners(member->server)
                               ? share_find_or_make(server_mqtt(member->server), name)
                               : NULL;
    return !s || (s->count > 0 ? s->is_work : mqtt_work_has_group(s)) ||
           share_stored_prepare(s, member);
}

enum err
mqtt_share_join(struct conn *c, struct mqtt_session *member, struct str name)
{
    if (!share_find_or_make(server_mqtt(member->server), name))
        return ERR_LIMIT;
    struct mqtt_share *s = add_member(member, name);
    claims_update(s);
    if (s->count > 1 || s->is_work || member->conn != c || share_open_reader(s, c))
        return ERR_OK;
    mqtt_share_quit(member, name);
    return ERR_LIMIT;
}

void
mqtt_share_quit(struct mqtt_session *member, struct str name)
{
    struct mqtt_share *s  = share_find(server_mqtt(member->server), name);
    uint32_t           at = 0;
    while (s->member[at] != member)
        at++;
    s->member[at] = s->member[--s->count];
    server_mqtt(s->server)->share_member_count--;
    if (s->is_work)
        mqtt_work_quit(member, name);
    if (s->reader.owner == member->conn)
        share_close_reader(s);
    if (!subscriptions_find(member->shared, name))
        share_stored_drop_member(s, member->hash);
    if (share_end_if_unused(s))
        return;
    s->is_work &= s->count > 0;
    claims_update(s);
    share_deliver(s);
}

bool
mqtt_share_is_work(const struct mqtt_session *member, struct str name)
{
    return share_find(server_mqtt(member->server), name)->is_work;
}

void
mqtt_shares_on_connect(struct mqtt_session *member)
{
    struct mqtt_server *mqtt = server_mqtt(member->server);
    size_t              at   = 0;
    share_stored_on_connect(member);
    /* The client may have flights of a share from which it has unsubscribed. */
    if (member->flights.count > 0 && member->resend_filters->count > 0)
        for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
            if (subscriptions_find(member->resend_filters, s->filter) &&
                !subscriptions_find(member->shared, s->name))
                custody_on_connect(s, member);
    for (uint32_t i = 0; i < member->shared->count; i++) {
        struct mqtt_share *s = share_find(mqtt, member->shared->at[i]->filter);
        note_expiry(s, member);
        custody_on_connect(s, member);
        claims_update(s);
    }
}

void
mqtt_shares_on_disconnect(struct conn *c, struct mqtt_session *member)
{
    for (uint32_t i = 0; i < member->shared->count; i++) {
        struct mqtt_share *s =
            share_find(server_mqtt(member->server), member->shared->at[i]->filter);
        if (s->is_work)
            continue; /* the work group takes back the messages of a closed connection */
        if (s->reader.owner == c)
            share_close_reader(s);
        custody_on_disconnect(s, member);
        share_stored_keep_member(s, member); /* DISCONNECT may have raised the expiry interval */
        claims_update(s);
        share_deliver(s);
    }
    /* The remaining QoS 1 messages are of shares from which the client has unsubscribed. */
    FLIGHTS_EACH (f, &member->flights) {
        if (f->share == 0 || f->wants_pubrec)
            continue;
        struct mqtt_share *s = share_find_by_number(server_mqtt(member->server), f->share);
        if (s) {
            custody_on_disconnect(s, member);
            share_deliver(s);
        }
    }
}

void
mqtt_shares_deliver(const struct mqtt_session *member)
{
    const struct subscriptions *w = member->shared;
    for (uint32_t i = 0; i < w->count; i++) {
        struct mqtt_share *s = share_find(server_mqtt(member->server), w->at[i]->filter);
        if (s->is_work) /* only this member has new room, so only it asks for more */
            mqtt_work_request(member, s->name);
        else
            share_deliver(s);
    }
}

const struct subscription *
mqtt_share_subscription(const struct mqtt_session *member, uint32_t number)
{
    const struct mqtt_share *s = share_find_by_number(server_mqtt(member->server), number);
    return s ? subscriptions_find(member->shared, s->name) : NULL;
}

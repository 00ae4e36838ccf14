#include "front/mqtt/share/stored.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/custody.h"
#include "front/mqtt/share/share_private.h"

#include <stdio.h>

enum {
    /* A member's record outlasts its session by at least this margin, and by at most twice as much.
     * Long sessions get a part of their expiry interval, so that renewals stay rare. */
    MARGIN_MS   = 60000,
    MARGIN_PART = 32,
    RETRY_MS    = 2000,
    /* A longer progress is cut down to the position before its first unfinished message. */
    PROGRESS_BYTES_MAX = 64 << 10,
};

struct stored_member {
    struct list        link; /* in share_stored.members */
    struct mqtt_share *share;
    uint64_t           client;
    uint64_t           until_ms; /* the wall-clock time in the record; 0: it is not stored yet */
    struct mono        retry_at; /* until then, a write is on its way */
};

#define MEMBER_OF(node) LIST_OF(node, struct stored_member, link)

static struct map *
members_of(const struct server *s)
{
    return &server_mqtt(s)->memberships->stored_members;
}

/* Publishes the record of the member `m`, or that of the share if `m` is NULL. */
static bool
publish_record(const struct mqtt_share *s, const struct stored_member *m, struct str body)
{
    char client[sizeof "/" + DIGITS_HEX64] = "";
    char line[sizeof RECORD_LINE MQTT_SHARES + DIGITS_HEX64 + sizeof client];
    if (m)
        snprintf(client, sizeof client, "/%016llx", (unsigned long long)m->client);
    snprintf(line, sizeof line, RECORD_LINE MQTT_SHARES "%016llx%s\n", (unsigned long long)s->hash,
             client);
    return mqtt_records_publish(server_mqtt(s->server), str_of(line), body);
}

/* ---- members ---- */

static bool
is_member_of(const void *member, const void *share)
{
    return ((const struct stored_member *)member)->share == share;
}

static struct stored_member *
find_member(const struct mqtt_share *s, uint64_t client)
{
    return map_find(members_of(s->server), client, is_member_of, s);
}

static struct stored_member *
find_or_add_member(struct mqtt_share *s, uint64_t client)
{
    struct stored_member *m = find_member(s, client);
    if (m)
        return m;
    m         = mem_new(sizeof *m);
    m->share  = s;
    m->client = client;
    list_push_back(&s->stored.members, &m->link);
    map_add(members_of(s->server), client, m);
    return m;
}

static void
free_member(struct stored_member *m)
{
    map_remove(members_of(m->share->server), m->client, m);
    list_remove(&m->link);
    mem_free(m);
}

void
share_stored_free(struct mqtt_share *s)
{
    LIST_EACH(node, &s->stored.members)
    {
        free_member(MEMBER_OF(node));
    }
}

bool
share_stored_has_member(const struct mqtt_share *s, uint64_t client)
{
    return find_member(s, client);
}

bool
share_stored_keep_member(struct mqtt_share *s, const struct mqtt_session *member)
{
    if (!server_partners(s->server) || member->expiry_s == 0 || s->is_work)
        return true;
    struct stored_member *m         = find_or_add_member(s, member->hash);
    uint64_t              expiry_ms = member->expiry_s * UINT64_C(1000);
    uint64_t              margin_ms = MARGIN_MS + expiry_ms / MARGIN_PART;
    uint64_t              needed_ms = (uint64_t)server_wall(s->server).ms + expiry_ms + margin_ms;
    struct buf            body      = {0};
    if (m->until_ms >= needed_ms)
        return true;
    if (!mono_reached(server_now(s->server), m->retry_at))
        return false;
    mqtt_field_put_text(&body, s->name);
    mqtt_field_put(&body, needed_ms + margin_ms);
    if (publish_record(s, m, buf_str(&body)))
        m->retry_at = mono_after(server_now(s->server), RETRY_MS);
    buf_fini(&body);
    return false;
}

/* If the deletion fails, the record merely stays until its time has passed. */
void
share_stored_drop_member(struct mqtt_share *s, uint64_t client)
{
    struct stored_member *m = find_member(s, client);
    if (!m)
        return;
    publish_record(s, m, STR(""));
    free_member(m);
}

static bool
is_left_behind(const void *member, const void *session)
{
    const struct mqtt_share *s = ((const struct stored_member *)member)->share;
    return !subscriptions_find(((const struct mqtt_session *)session)->shared, s->name);
}

void
share_stored_on_connect(const struct mqtt_session *session)
{
    const struct stored_member *m;
    while ((m = map_find(members_of(session->server), session->hash, is_left_behind, session))) {
        struct mqtt_share *s = m->share;
        custody_give_up(s, session->hash);
        share_stored_drop_member(s, session->hash);
        share_end_if_unused(s);
    }
}

static void
expire_members(struct mqtt_share *s)
{
    uint64_t now_ms = (uint64_t)server_wall(s->server).ms;
    LIST_EACH(node, &s->stored.members)
    {
        struct stored_member *m = MEMBER_OF(node);
        if (m->until_ms > now_ms || !mono_reached(server_now(s->server), m->retry_at))
            continue;
        if (m->until_ms == 0) {
            free_member(m);
        } else if (server_leads(s->server) && publish_record(s, m, STR(""))) {
            m->retry_at = mono_after(server_now(s->server), RETRY_MS);
            custody_give_up(s, m->client);
        }
    }
}

/* ---- the progress ---- */

static void
encode_floor(const struct mqtt_share *s, struct buf *body)
{
    struct share_progress shorter;
    struct vector         floor = {0};
    share_progress_init(&shorter);
    share_progress_floor(&s->progress, PROGRESS_ALL_SLOTS, true, &floor);
    share_progress_raise(&shorter, PROGRESS_ALL_SLOTS, &floor);
    share_progress_encode(&shorter, PROGRESS_ALL_SLOTS, body);
    vector_fini(&floor);
    share_progress_fini(&shorter);
}

bool
share_stored_flush(struct mqtt_share *s)
{
    struct share_stored *stored = &s->stored;
    struct buf           body   = {0};
    if (own_receipt_is_pending(s->server, stored->receipt))
        return false;
    stored->is_outdated |= own_receipt_has_loss(s->server, stored->receipt);
    stored->receipt = (struct own_receipt){0};
    if (!stored->is_outdated || s->life.state == SHARE_UNKNOWN)
        return true;
    share_update_progress(s);
    mqtt_field_put_text(&body, s->name);
    mqtt_field_put(&body, server_nonce(s->server));
    share_life_encode(&s->life, &body);
    size_t head_bytes = body.n;
    share_progress_encode(&s->progress, PROGRESS_ALL_SLOTS, &body);
    if (body.n > PROGRESS_BYTES_MAX) {
        body.n = head_bytes;
        encode_floor(s, &body);
    }
    if (publish_record(s, NULL, buf_str(&body))) {
        stored->is_outdated = false;
        stored->receipt     = own_receipt_of_last(s->server);
    }
    buf_fini(&body);
    return false;
}

bool
share_stored_prepare(struct mqtt_share *s, const struct mqtt_session *member)
{
    s->idle_ticks = 0;
    if (s->life.state == SHARE_UNKNOWN) {
        if (!server_knows_log_end(member->conn))
            return false;
        share_propose(s, server_visible_vector(s->server));
    }
    bool is_stored = s->stored.life_id == s->life.id;
    if (!is_stored) {
        s->stored.is_outdated = true;
        share_stored_flush(s);
    }
    if (member->expiry_s == 0 || (share_stored_keep_member(s, member) && is_stored))
        return true;
    conn_wait_for_engine(member->conn);
    return false;
}

void
share_stored_tick(struct mqtt_share *s)
{
    if (!server_partners(s->server)->has_records)
        return;
    for (uint32_t i = 0; i < s->count; i++)
        share_stored_keep_member(s, s->member[i]);
    expire_members(s);
    share_stored_flush(s);
}

void
share_stored_delete(struct mqtt_share *s)
{
    if (s->life.state != SHARE_UNKNOWN)
        publish_record(s, NULL, STR(""));
}

/* ---- receiving records ---- */

/* A member may have joined while the deletion was on its way.  The share then goes on. */
static void
apply_deletion(struct mqtt_share *s)
{
    s->stored.life_id = 0;
    if (s->count == 0 && list_is_empty(&s->stored.members) && !claims_has_remote_sessions(s))
        share_end(s);
    else if (!s->is_work)
        s->stored.is_outdated = true;
}

/* This broker's own record says nothing new, and must not bring back a share that has ended. */
static void
apply_progress(struct mqtt_server *mqtt, struct str name, struct str rest)
{
    bool                  is_own = mqtt_field_get(&rest) == server_nonce(mqtt->server);
    struct mqtt_share    *s      = is_own ? share_find(mqtt, name) : share_find_or_make(mqtt, name);
    struct share_life     life;
    struct share_progress progress;
    share_progress_init(&progress);
    if (s && share_life_decode(&life, &rest) && share_progress_decode(&progress, rest)) {
        s->stored.life_id = life.id;
        if (!is_own)
            claims_learn(s, &life, &progress, true);
    }
    share_progress_fini(&progress);
}

void
share_stored_on_record(struct mqtt_server *mqtt, const struct record *r)
{
    struct str ids = str_cut(r->key, STR(MQTT_SHARES).n, r->key.n), rest = r->body;
    uint64_t   hash, client                                              = 0;
    bool       is_member =
        ids.n == 2 * DIGITS_HEX64 + 1 && digits_read_hex64(ids.p + DIGITS_HEX64 + 1, &client);
    if ((!is_member && ids.n != DIGITS_HEX64) || !digits_read_hex64(ids.p, &hash))
        return;
    struct mqtt_share *s = map_get(&mqtt->shares, hash);
    if (r->body.n == 0) {
        if (s && !is_member)
            apply_deletion(s);
        else if (s && find_member(s, client))
            free_member(find_member(s, client));
        return;
    }
    struct str name = mqtt_field_get_text(&rest);
    if (hash64(name) != hash)
        return;
    if (!is_member) {
        apply_progress(mqtt, name, rest);
    } else if ((s = share_find_or_make(mqtt, name))) {
        struct stored_member *m = find_or_add_member(s, client);
        m->until_ms             = mqtt_field_get(&rest);
        m->retry_at             = (struct mono){0};
    }
}

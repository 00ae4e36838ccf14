#include "front/mqtt/cluster/qos2_dedup.h"

#include "base/hash.h"
#include "base/mem.h"
#include "front/mqtt/mqtt.h"

/* Of a larger payload, only these first bytes and the length are compared. */
enum { PAYLOAD_BYTES = 64 << 10 };

/* ---- repeats at the same broker ---- */

/* A publish whose connection ended before the disk answered it. */
struct pending_publish {
    struct list          in; /* link in mqtt_session.unanswered */
    struct mqtt_server  *home;
    struct mqtt_session *session;
    uint64_t             ref;
    uint16_t             id;
};

uint64_t
mqtt_dedup_first_ref(struct mqtt_server *mqtt)
{
    enum { CONNS = 1 << 22, REF_BITS = 40 };
    const uint64_t is_mqtt = UINT64_C(1) << 62; /* no other protocol sets this bit in its refs */
    return is_mqtt | (++mqtt->dedup.refs % CONNS) << REF_BITS;
}

static bool
has_ref(const void *late, const void *ref)
{
    return ((const struct pending_publish *)late)->ref == *(const uint64_t *)ref;
}

static uint64_t
hash_ref(uint64_t ref)
{
    return hash64((struct str){(const uint8_t *)&ref, sizeof ref});
}

static void
forget_pending(struct pending_publish *l)
{
    map_remove(&l->home->dedup.pending, hash_ref(l->ref), l);
    list_remove(&l->in);
    mem_free(l);
}

void
mqtt_dedup_keep_pending(struct mqtt_session *s, const struct mqtt_conn *m)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    for (uint64_t i = m->ack_first; i < m->ack_next; i++) {
        const struct queued_ack *a = &m->acks[i % m->ack_cap];
        if (a->type != MQTT_PUBREC || a->is_repeated || !mqtt_is_awaiting_pubrel(s, a->id))
            continue;
        if (a->is_known) {
            mqtt_set_awaiting_pubrel(s, a->id, !a->has_failed);
            continue;
        }
        struct pending_publish *l = mem_new(sizeof *l);
        *l = (struct pending_publish){.home = mqtt, .session = s, .ref = i, .id = a->id};
        list_init(&l->in);
        list_push_back(&s->unanswered, &l->in);
        map_add(&mqtt->dedup.pending, hash_ref(i), l);
    }
}

bool
mqtt_dedup_is_pending(const struct mqtt_session *s, uint16_t id)
{
    LIST_EACH(at, &s->unanswered)
    {
        if (LIST_OF(at, struct pending_publish, in)->id == id)
            return true;
    }
    return false;
}

void
mqtt_dedup_hide_pending(struct mqtt_session *s, bool on)
{
    LIST_EACH(at, &s->unanswered)
    {
        mqtt_set_awaiting_pubrel(s, LIST_OF(at, struct pending_publish, in)->id, !on);
    }
}

/* Forgets the pending publishes with this identifier, which the client may now reuse. */
static void
forget_pending_id(const struct mqtt_session *s, uint16_t id)
{
    LIST_EACH(at, &s->unanswered)
    {
        if (LIST_OF(at, struct pending_publish, in)->id == id)
            forget_pending(LIST_OF(at, struct pending_publish, in));
    }
}

void
mqtt_dedup_forget_pending(struct mqtt_session *s)
{
    LIST_EACH(at, &s->unanswered)
    {
        forget_pending(LIST_OF(at, struct pending_publish, in));
    }
}

void
mqtt_server_on_late_answer(struct mqtt_server *mqtt, uint64_t ref, enum err err)
{
    struct pending_publish *l = mqtt->dedup.pending.count > 0
                                    ? map_find(&mqtt->dedup.pending, hash_ref(ref), has_ref, &ref)
                                    : NULL;
    if (!l)
        return;
    struct mqtt_session *s  = l->session;
    uint16_t             id = l->id;
    forget_pending(l);
    if (err != ERR_OK)
        mqtt_set_awaiting_pubrel(s, id, false);
    mqtt_save_later(s);
    if (s->conn)
        mqtt_answer_repeated(s->conn, id, err);
}

/* ---- repeats at another broker ---- */

struct stored_publish {
    uint64_t    client, lamport, digest;
    struct list in;
    uint16_t    id;
    bool        is_unreleased; /* see mqtt_dedup_mark_unreleased() */
};

static uint64_t
digest_of(struct str topic, struct str payload)
{
    const uint64_t of[] = {hash64(topic), hash64(str_cut(payload, 0, PAYLOAD_BYTES)), payload.n};
    return hash64((struct str){(const uint8_t *)of, sizeof of});
}

static uint64_t
hash_of(uint64_t client, uint16_t id)
{
    const uint64_t of[] = {client, id};
    return hash64((struct str){(const uint8_t *)of, sizeof of});
}

static bool
has_client_and_id(const void *published, const void *key)
{
    const struct stored_publish *p = published, *k = key;
    return p->client == k->client && p->id == k->id;
}

static struct stored_publish *
find_stored(const struct mqtt_server *mqtt, uint64_t client, uint16_t id)
{
    const struct stored_publish key = {.client = client, .id = id};
    if (mqtt->dedup.by_id.count == 0)
        return NULL;
    return map_find(&mqtt->dedup.by_id, hash_of(client, id), has_client_and_id, &key);
}

static void
forget_stored(struct mqtt_server *mqtt, struct stored_publish *p)
{
    list_remove(&p->in);
    map_remove(&mqtt->dedup.by_id, hash_of(p->client, p->id), p);
    pool_give(&mqtt->dedup.pool, p);
}

void
mqtt_server_on_qos2_stored(struct mqtt_server *mqtt, const struct msg *m, uint64_t lamport)
{
    struct mqtt_meta meta;
    if (!server_has_others(mqtt->server))
        return;
    headers_read(m->headers, &mqtt->text, &meta);
    if (meta.qos != 2 || meta.id == 0)
        return;
    struct stored_publish *p = find_stored(mqtt, meta.publisher, meta.id);
    if (p && p->lamport > lamport)
        return;
    if (p)
        forget_stored(mqtt, p);
    if (!(p = pool_take(&mqtt->dedup.pool))) {
        forget_stored(mqtt, LIST_OF(mqtt->dedup.oldest.next, struct stored_publish, in));
        p = pool_take(&mqtt->dedup.pool);
    }
    p->client  = meta.publisher;
    p->id      = meta.id;
    p->lamport = lamport;
    p->digest  = digest_of(m->topic, m->body);
    list_init(&p->in);
    list_push_back(&mqtt->dedup.oldest, &p->in);
    map_add(&mqtt->dedup.by_id, hash_of(p->client, p->id), p);
}

void
mqtt_dedup_mark_unreleased(struct mqtt_session *s, uint16_t id)
{
    struct stored_publish *p = find_stored(server_mqtt(s->server), s->hash, id);
    if (p)
        p->is_unreleased = true;
}

bool
mqtt_dedup_is_duplicate(const struct mqtt_session *s, uint16_t id, struct str topic,
                        struct str payload)
{
    const struct stored_publish *p = find_stored(server_mqtt(s->server), s->hash, id);
    return p && (p->is_unreleased || p->lamport > s->dedup_stamp) &&
           p->digest == digest_of(topic, payload);
}

bool
mqtt_dedup_release(const struct mqtt_session *s, uint16_t id)
{
    struct mqtt_server    *mqtt          = server_mqtt(s->server);
    struct stored_publish *p             = find_stored(mqtt, s->hash, id);
    bool                   is_unreleased = p && (p->is_unreleased || p->lamport > s->dedup_stamp);
    forget_pending_id(s, id);
    if (p)
        forget_stored(mqtt, p);
    return is_unreleased;
}

void
mqtt_dedup_init(struct mqtt_server *mqtt)
{
    map_init(&mqtt->dedup.pending);
    pool_init(&mqtt->dedup.pool, sizeof(struct stored_publish), DEDUP_PUBLISHES_MAX);
    map_init(&mqtt->dedup.by_id);
    list_init(&mqtt->dedup.oldest);
}

void
mqtt_dedup_fini(struct mqtt_server *mqtt)
{
    map_fini(&mqtt->dedup.pending);
    pool_fini(&mqtt->dedup.pool);
    map_fini(&mqtt->dedup.by_id);
}

#include "front/mqtt/cluster/twice.h"

#include "base/hash.h"
#include "base/mem.h"
#include "front/mqtt/mqtt.h"

enum { PAYLOAD_BYTES = 64 << 10 }; /* of a long one only these, and its length, are compared */

/* ---- to this broker ---- */

/* A publish without an answer, whose conn has ended. */
struct late {
    struct list          in; /* session.late */
    struct mqtt_home    *home;
    struct mqtt_session *session;
    uint64_t             ref;
    uint16_t             id;
};

uint64_t
mqtt_twice_refs(struct mqtt_home *h)
{
    enum { CONNS = 1 << 22, REF_BITS = 40 };
    const uint64_t is_mqtt = UINT64_C(1) << 62; /* no other protocol has refs like that */
    return is_mqtt | (++h->twice.refs % CONNS) << REF_BITS;
}

static bool
has_ref(const void *late, const void *ref)
{
    return ((const struct late *)late)->ref == *(const uint64_t *)ref;
}

static uint64_t
hash_ref(uint64_t ref)
{
    return hash64((struct str){(const uint8_t *)&ref, sizeof ref});
}

static void
forget_late(struct late *l)
{
    map_remove(&l->home->twice.late, hash_ref(l->ref), l);
    list_remove(&l->in);
    mem_free(l);
}

void
mqtt_twice_leave(struct mqtt_session *s, const struct mqtt_conn *m)
{
    struct mqtt_home *h = server_mqtt(s->server);
    for (uint64_t i = m->due_first; i < m->due_next; i++) {
        const struct ack *a = &m->due[i % m->due_cap];
        if (a->type != MQTT_PUBREC || a->is_repeated || !mqtt_is_received(s, a->id))
            continue;
        if (a->is_known) {
            mqtt_set_received(s, a->id, !a->has_failed);
            continue;
        }
        struct late *l = mem_new(sizeof *l);
        *l             = (struct late){.home = h, .session = s, .ref = i, .id = a->id};
        list_init(&l->in);
        list_push_back(&s->late, &l->in);
        map_add(&h->twice.late, hash_ref(i), l);
    }
}

bool
mqtt_twice_waits(const struct mqtt_session *s, uint16_t id)
{
    LIST_EACH(at, &s->late)
    {
        if (LIST_OF(at, struct late, in)->id == id)
            return true;
    }
    return false;
}

void
mqtt_twice_hide(struct mqtt_session *s, bool on)
{
    LIST_EACH(at, &s->late)
    {
        mqtt_set_received(s, LIST_OF(at, struct late, in)->id, !on);
    }
}

/* The client may use the identifier for another message. */
static void
end_late(const struct mqtt_session *s, uint16_t id)
{
    LIST_EACH(at, &s->late)
    {
        if (LIST_OF(at, struct late, in)->id == id)
            forget_late(LIST_OF(at, struct late, in));
    }
}

void
mqtt_twice_forget(struct mqtt_session *s)
{
    LIST_EACH(at, &s->late)
    {
        forget_late(LIST_OF(at, struct late, in));
    }
}

void
mqtt_home_answered(struct mqtt_home *h, uint64_t ref, enum err err)
{
    struct late *l =
        h->twice.late.count > 0 ? map_find(&h->twice.late, hash_ref(ref), has_ref, &ref) : NULL;
    if (!l)
        return;
    struct mqtt_session *s  = l->session;
    uint16_t             id = l->id;
    forget_late(l);
    if (err != ERR_OK)
        mqtt_set_received(s, id, false);
    mqtt_note_later(s);
    if (s->conn)
        mqtt_answer_repeated(s->conn, id, err);
}

/* ---- to another one ---- */

struct published {
    uint64_t    client, lamport, digest;
    struct list in;
    uint16_t    id;
    bool        is_open; /* see mqtt_twice_open() */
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
is_of(const void *published, const void *key)
{
    const struct published *p = published, *k = key;
    return p->client == k->client && p->id == k->id;
}

static struct published *
find(const struct mqtt_home *h, uint64_t client, uint16_t id)
{
    const struct published key = {.client = client, .id = id};
    if (h->twice.by_id.count == 0)
        return NULL;
    return map_find(&h->twice.by_id, hash_of(client, id), is_of, &key);
}

static void
forget(struct mqtt_home *h, struct published *p)
{
    list_remove(&p->in);
    map_remove(&h->twice.by_id, hash_of(p->client, p->id), p);
    pool_give(&h->twice.pool, p);
}

void
mqtt_home_published(struct mqtt_home *h, const struct msg *m, uint64_t lamport)
{
    struct said said;
    if (!server_has_others(h->server))
        return;
    headers_read(m->headers, &h->text, &said);
    if (said.qos != 2 || said.id == 0)
        return;
    struct published *p = find(h, said.publisher, said.id);
    if (p && p->lamport > lamport)
        return;
    if (p)
        forget(h, p);
    if (!(p = pool_take(&h->twice.pool))) {
        forget(h, LIST_OF(h->twice.oldest.next, struct published, in));
        p = pool_take(&h->twice.pool);
    }
    p->client  = said.publisher;
    p->id      = said.id;
    p->lamport = lamport;
    p->digest  = digest_of(m->topic, m->body);
    list_init(&p->in);
    list_push_back(&h->twice.oldest, &p->in);
    map_add(&h->twice.by_id, hash_of(p->client, p->id), p);
}

void
mqtt_twice_open(struct mqtt_session *s, uint16_t id)
{
    struct published *p = find(server_mqtt(s->server), s->hash, id);
    if (p)
        p->is_open = true;
}

bool
mqtt_twice_is(const struct mqtt_session *s, uint16_t id, struct str topic, struct str payload)
{
    const struct published *p = find(server_mqtt(s->server), s->hash, id);
    return p && (p->is_open || p->lamport > s->known_stamp) &&
           p->digest == digest_of(topic, payload);
}

bool
mqtt_twice_end(const struct mqtt_session *s, uint16_t id)
{
    struct mqtt_home *h       = server_mqtt(s->server);
    struct published *p       = find(h, s->hash, id);
    bool              is_open = p && (p->is_open || p->lamport > s->known_stamp);
    end_late(s, id);
    if (p)
        forget(h, p);
    return is_open;
}

void
mqtt_twice_init(struct mqtt_home *h)
{
    map_init(&h->twice.late);
    pool_init(&h->twice.pool, sizeof(struct published), TWICE_MAX);
    map_init(&h->twice.by_id);
    list_init(&h->twice.oldest);
}

void
mqtt_twice_fini(struct mqtt_home *h)
{
    map_fini(&h->twice.late);
    pool_fini(&h->twice.pool);
    map_fini(&h->twice.by_id);
}

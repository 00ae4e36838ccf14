#include "front/mqtt/cluster/qos2_dedup.h"

#include "base/hash.h"
#include "base/mem.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"

enum {
    PAYLOAD_BYTES  = 64 << 10, /* of a larger payload, only these and the length are compared */
    FETCHED_MAX    = 1024,     /* in all rows together; older ones are kept in memory only */
    EVICTION_TRIES = 8,
    BITS           = 8,
};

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
    return is_mqtt | (++mqtt->dedup->refs % CONNS) << REF_BITS;
}

/* Different refs have different hashes. */
static uint64_t
hash_ref(uint64_t ref)
{
    return (ref ^ ref >> 32) * UINT64_C(0x9e3779b97f4a7c15);
}

static void
forget_pending(struct pending_publish *l)
{
    map_remove(&l->home->dedup->pending, hash_ref(l->ref), l);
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
        map_add(&mqtt->dedup->pending, hash_ref(i), l);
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
mqtt_dedup_on_outcome(struct mqtt_session *s, uint16_t id, enum err err)
{
    if (err != ERR_OK)
        mqtt_set_awaiting_pubrel(s, id, false);
    if (s->claim)
        mqtt_held_on_qos2_outcome(s, id, err);
    mqtt_save_later(s);
}

struct mqtt_session *
mqtt_dedup_end_pending(struct mqtt_server *mqtt, uint64_t ref, uint16_t *id)
{
    struct pending_publish *l = map_get(&mqtt->dedup->pending, hash_ref(ref));
    if (!l)
        return NULL;
    struct mqtt_session *s = l->session;
    *id                    = l->id;
    forget_pending(l);
    return s;
}

/* ---- repeats at another broker ---- */

struct stored_publish {
    uint64_t client, lamport, digest;
    /* The digest of this broker's unfinished publish with the same identifier, if the stamps cannot
     * tell which of the two came later because of a network cut; otherwise 0. */
    uint64_t rival_digest;
    /* The stamp of the connection on which this broker accepted the publish; 0 if it did not. */
    uint64_t    conn_stamp;
    struct list in;
    uint16_t    id;
    /* This broker has accepted the message, but does not know it to be stored. */
    bool is_only_accepted;
    bool is_missing; /* only a handover has told of the message; `digest` is 0 if it had none */
    bool is_fetched; /* `in` is a link in mqtt_dedup.fetched */
};

static uint64_t
digest_of(struct str topic, struct str payload)
{
    const uint64_t of[] = {hash64(topic), hash64(str_cut(payload, 0, PAYLOAD_BYTES)), payload.n};
    return hash64((struct str){(const uint8_t *)of, sizeof of});
}

static bool
has_digest(const struct stored_publish *p, uint64_t digest)
{
    return p->digest == digest || p->rival_digest == digest;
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
    if (mqtt->dedup->by_id.count == 0)
        return NULL;
    return map_find(&mqtt->dedup->by_id, hash_of(client, id), has_client_and_id, &key);
}

/* As find_stored(), but only for a message that is known to be on disk. */
static const struct stored_publish *
find_on_disk(const struct mqtt_session *s, uint16_t id)
{
    const struct stored_publish *p = find_stored(server_mqtt(s->server), s->hash, id);
    return p && !p->is_only_accepted && !p->is_missing ? p : NULL;
}

bool
mqtt_dedup_awaits_disk(const struct mqtt_session *s)
{
    LIST_EACH(at, &s->unanswered)
    {
        if (!find_on_disk(s, LIST_OF(at, struct pending_publish, in)->id))
            return true;
    }
    return false;
}

static void
forget_stored(struct mqtt_server *mqtt, struct stored_publish *p)
{
    mqtt->dedup->fetched_count -= p->is_fetched;
    list_remove(&p->in);
    map_remove(&mqtt->dedup->by_id, hash_of(p->client, p->id), p);
    pool_give(&mqtt->dedup->pool, p);
}

/* Returns the session at this broker that waits for PUBREL with this identifier, or NULL. */
static struct mqtt_session *
find_awaiting(const struct mqtt_server *mqtt, uint64_t client, uint16_t id)
{
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return s && mqtt_is_awaiting_pubrel(s, id) ? s : NULL;
}

/* Forgets the oldest publish, but prefers to keep those that a local session still waits for. */
static void
evict_stored(struct mqtt_server *mqtt)
{
    for (int tries = 1;; tries++) {
        struct stored_publish *p = LIST_OF(mqtt->dedup->oldest.next, struct stored_publish, in);
        if (tries == EVICTION_TRIES || !find_awaiting(mqtt, p->client, p->id)) {
            forget_stored(mqtt, p);
            return;
        }
        list_move_back(&mqtt->dedup->oldest, &p->in);
    }
}

static struct stored_publish *
remember_stored(struct mqtt_server *mqtt, struct stored_publish what)
{
    struct stored_publish *p = find_stored(mqtt, what.client, what.id);
    if (p && p->digest == what.digest && what.rival_digest == 0 && !what.is_only_accepted)
        what.rival_digest = p->rival_digest;
    if (p)
        forget_stored(mqtt, p);
    if (!(p = pool_take(&mqtt->dedup->pool))) {
        evict_stored(mqtt);
        p = pool_take(&mqtt->dedup->pool);
    }
    *p = what;
    list_init(&p->in);
    list_push_back(&mqtt->dedup->oldest, &p->in);
    map_add(&mqtt->dedup->by_id, hash_of(p->client, p->id), p);
    return p;
}

void
mqtt_server_on_qos2_stored(struct mqtt_server *mqtt, const struct msg *m, uint64_t lamport)
{
    struct mqtt_meta meta;
    headers_read(m->headers, &mqtt->text, &meta);
    if (meta.qos != 2 || meta.id == 0)
        return;
    const struct stored_publish *old    = find_stored(mqtt, meta.publisher, meta.id);
    struct mqtt_session         *s      = find_awaiting(mqtt, meta.publisher, meta.id);
    struct stored_publish        stored = {.client  = meta.publisher,
                                           .lamport = lamport,
                                           .digest  = digest_of(m->topic, m->body),
                                           .id      = meta.id};
    /* Earlier publishes with the identifier may arrive before the missing one. */
    if (s && old && old->is_missing && old->digest != 0 && old->digest != stored.digest &&
        lamport <= s->dedup_stamp)
        return;
    /* After a network cut, an earlier publish may arrive late, and with a higher stamp.  It must
     * not replace the publish of the client's current connection. */
    if (old && old->is_only_accepted && old->digest == stored.digest)
        stored.conn_stamp = old->conn_stamp;
    else if (old &&
             (old->lamport > lamport || (s && s->conn && old->conn_stamp == s->ownership.stamp)))
        return;
    /* If that connection has ended, either publish may be the one that the client will repeat. */
    else if (old && s && s->ownership.in_partition && !old->is_only_accepted)
        stored.rival_digest =
            old->conn_stamp == s->ownership.stamp ? old->digest : old->rival_digest;
    if (s && old && old->is_missing) /* the row has left the identifier out */
        mqtt_save_later(s);
    remember_stored(mqtt, stored);
}

static void
set_fetched(struct mqtt_dedup *dedup, struct stored_publish *p, bool on)
{
    dedup->fetched_count -= p->is_fetched;
    dedup->fetched_count += on;
    p->is_fetched = on;
    list_move_back(on ? &dedup->fetched : &dedup->oldest, &p->in);
}

static void
add_fetched(struct mqtt_dedup *dedup, struct stored_publish *p)
{
    set_fetched(dedup, p, true);
    if (dedup->fetched_count > FETCHED_MAX)
        set_fetched(dedup, LIST_OF(dedup->fetched.next, struct stored_publish, in), false);
}

void
mqtt_server_on_qos2_fetched(struct mqtt_server *mqtt, const struct msg *m, uint64_t lamport)
{
    struct mqtt_meta meta;
    headers_read(m->headers, &mqtt->text, &meta);
    struct stored_publish *p = find_stored(mqtt, meta.publisher, meta.id);
    struct mqtt_session   *s = mqtt_session_find_by_hash(mqtt, meta.publisher);
    if (!p || p->lamport != lamport || !s || !mqtt_is_restored(s))
        return;
    add_fetched(mqtt->dedup, p);
    /* The session lacks this identifier, so its next broker has to look in the log. */
    if (!s->is_dedup_inherited) {
        s->dedup_stamp        = lamport - 1;
        s->is_dedup_inherited = true;
    }
    mqtt_save_later(s);
}

void
mqtt_dedup_keep_digest(struct mqtt_session *s, uint16_t id, struct str topic, struct str payload)
{
    if (s->expiry_s > 0 && !s->claim)
        remember_stored(server_mqtt(s->server),
                        (struct stored_publish){.client           = s->hash,
                                                .digest           = digest_of(topic, payload),
                                                .conn_stamp       = s->ownership.stamp,
                                                .id               = id,
                                                .is_only_accepted = true});
}

/* The identifier of `p` waits for PUBREL.  Has the client released it at another broker, and now
 * uses it for a new message? */
static bool
is_reused_id(const struct mqtt_conn *m, const struct mqtt_packet *p, struct str topic,
             const struct stored_publish *first)
{
    if (!first || (first->is_only_accepted && !server_has_others(m->session->server)) ||
        (first->conn_stamp != 0 && first->conn_stamp == m->session->ownership.stamp))
        return false;
    /* A repeat must have the DUP flag (MQTT-3.3.1-1), but some clients leave it out. */
    return (!p->publish.dup && m->is_in_doubt) ||
           !has_digest(first, digest_of(topic, p->publish.payload));
}

bool
mqtt_dedup_is_repeat(struct mqtt_conn *m, const struct mqtt_packet *p, struct str topic)
{
    struct mqtt_session         *s     = m->session;
    const struct stored_publish *first = find_stored(server_mqtt(s->server), s->hash, p->id);
    if (mqtt_is_awaiting_pubrel(s, p->id)) {
        if (!(first && first->is_missing) && !is_reused_id(m, p, topic, first))
            return true;
        mqtt_set_awaiting_pubrel(s, p->id, false);
        m->incoming_in_flight -= m->incoming_in_flight > 0;
    } else if (first && p->publish.dup && first->lamport > s->dedup_stamp &&
               has_digest(first, digest_of(topic, p->publish.payload))) {
        mqtt_set_awaiting_pubrel(s, p->id, true);
        m->incoming_in_flight++;
        return true;
    }
    s->is_dedup_inherited = false;
    if (first)
        mqtt_dedup_release(s, p->id);
    return false;
}

bool
mqtt_dedup_release(struct mqtt_session *s, uint16_t id)
{
    struct mqtt_server    *mqtt          = server_mqtt(s->server);
    struct stored_publish *p             = find_stored(mqtt, s->hash, id);
    bool                   is_unreleased = p && p->lamport > s->dedup_stamp;
    s->is_dedup_inherited                = false;
    forget_pending_id(s, id);
    if (p)
        forget_stored(mqtt, p);
    return is_unreleased;
}

/* ---- identifiers in rows and handovers ---- */

/* Returns the lowest identifier above `id` that waits for PUBREL, or 0 if there is none. */
static uint16_t
next_awaiting(const struct mqtt_session *s, uint16_t id)
{
    for (uint32_t next = id + 1u; s->awaiting_pubrel_count > 0 && next <= UINT16_MAX; next++) {
        if (s->awaiting_pubrel[next / BITS] == 0)
            next |= BITS - 1;
        else if (mqtt_is_awaiting_pubrel(s, (uint16_t)next))
            return (uint16_t)next;
    }
    return 0;
}

/* The outcome of this publish is not known, so a later connection cannot rely on its digest.  A
 * publish that only waits for the peers' copies is on the local disk already. */
static void
mark_unanswered(const struct mqtt_session *s, struct session_image *image, uint16_t id)
{
    struct image_receipt *r = image_find_receipt(image, id);
    if (r)
        *r = (struct image_receipt){.id = id, .is_unstored = !find_on_disk(s, id)};
}

/* A receipt has room for one digest, and describes the session's own connection. */
static uint64_t
own_digest(const struct stored_publish *p)
{
    return p->rival_digest != 0 ? p->rival_digest : p->digest;
}

void
mqtt_dedup_list(const struct mqtt_session *s, struct session_image *image)
{
    const struct mqtt_server *mqtt = server_mqtt(s->server);
    const struct mqtt_conn   *m    = mqtt_conn_of(s);
    struct image_receipt      r    = {0};
    for (uint32_t i = 0; i < s->awaiting_pubrel_count; i++) {
        const struct stored_publish *p = find_stored(mqtt, s->hash, r.id = next_awaiting(s, r.id));
        r.digest                       = p ? own_digest(p) : 0;
        r.is_unstored                  = p && p->is_missing;
        IMAGE_ADD(image->receipts, r);
    }
    LIST_EACH(at, &s->unanswered)
    {
        mark_unanswered(s, image, LIST_OF(at, struct pending_publish, in)->id);
    }
    for (uint64_t i = m ? m->ack_first : 0; m && i < m->ack_next; i++)
        if (m->acks[i % m->ack_cap].type == MQTT_PUBREC && !m->acks[i % m->ack_cap].is_known)
            mark_unanswered(s, image, m->acks[i % m->ack_cap].id);
    if (!mqtt_is_restored(s) && !s->is_dedup_inherited)
        return;
    LIST_EACH(at, &mqtt->dedup->fetched)
    {
        const struct stored_publish *p = LIST_OF(at, struct stored_publish, in);
        r = (struct image_receipt){.digest = p->digest, .lamport = p->lamport, .id = p->id};
        if (p->client == s->hash && p->lamport > s->dedup_stamp)
            IMAGE_ADD(image->fetched, r);
    }
}

void
mqtt_dedup_load_digests(struct mqtt_session *s, const struct session_image *image, uint64_t lamport)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    IMAGE_EACH (struct image_receipt, r, image->receipts) {
        const struct stored_publish *known = find_stored(mqtt, s->hash, r->id);
        /* A publish that is newer than the copy of the session has reused the identifier. */
        if (r->digest != 0 && !(known && known->lamport > image->dedup_stamp))
            remember_stored(
                mqtt, (struct stored_publish){
                          .client = s->hash, .lamport = lamport, .digest = r->digest, .id = r->id});
    }
}

void
mqtt_dedup_load_missing(struct mqtt_session *s, const struct session_image *image)
{
    IMAGE_EACH (struct image_receipt, r, image->receipts) {
        const struct stored_publish *known = find_on_disk(s, r->id);
        if (!known ||
            (r->digest != 0 && known->digest != r->digest && known->lamport <= image->dedup_stamp))
            remember_stored(server_mqtt(s->server), (struct stored_publish){.client     = s->hash,
                                                                            .digest     = r->digest,
                                                                            .id         = r->id,
                                                                            .is_missing = true});
    }
}

void
mqtt_dedup_on_replaced(const struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    for (uint16_t id = 0; (id = next_awaiting(s, id)) != 0;)
        if (find_on_disk(s, id))
            add_fetched(mqtt->dedup, find_stored(mqtt, s->hash, id));
}

void
mqtt_dedup_load_fetched(struct mqtt_session *s, const struct session_image *image, bool is_own)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    IMAGE_EACH (struct image_receipt, r, image->fetched) {
        const struct stored_publish *known = find_stored(mqtt, s->hash, r->id);
        const struct stored_publish  what  = {
              .client = s->hash, .lamport = r->lamport, .digest = r->digest, .id = r->id};
        /* After a handover, this broker may know of a later publish with the identifier. */
        if (is_own || !known || known->lamport <= r->lamport)
            add_fetched(mqtt->dedup, remember_stored(mqtt, what));
    }
}

uint64_t
mqtt_dedup_known_stamp(const struct mqtt_session *s)
{
    if (s->is_dedup_inherited)
        return s->dedup_stamp;
    /* A lent copy knows nothing of the client's later connections. */
    if (mqtt_is_lent(s))
        return s->ownership.stamp;
    /* The disk may be a copy of another broker's, at which the connection went on. */
    return mqtt_is_restored(s) ? server_mqtt(s->server)->start_stamp : server_stamp(s->server);
}

void
mqtt_dedup_set_lineage(struct mqtt_session *s, struct session_lineage lineage)
{
    if (memcmp(s->lineage, &lineage, sizeof lineage) != 0)
        *(struct session_lineage *)LAZY_EDIT(s->lineage) = lineage;
}

void
mqtt_dedup_extend_lineage(struct mqtt_session *s)
{
    struct session_lineage lineage = *s->lineage;
    if (mqtt_is_lent(s) || s->awaiting_pubrel_count == 0)
        return;
    /* A restored session may have given up its stamp. */
    lineage.stamp[0] = s->ownership.stamp > 0 ? s->ownership.stamp : server_stamp(s->server);
    mqtt_dedup_set_lineage(s, lineage);
}

void
mqtt_dedup_on_connect(struct mqtt_session *s)
{
    struct session_lineage shifted = {0};
    if (s->lineage->stamp[0] == 0)
        return;
    for (uint32_t i = 1; i < LINEAGE_STAMPS; i++)
        shifted.stamp[i] = s->lineage->stamp[i - 1];
    mqtt_dedup_set_lineage(s, shifted);
}

void
mqtt_dedup_on_late_takeover(struct mqtt_session *s)
{
    if (mqtt_is_lent(s) || s->awaiting_pubrel_count == 0)
        return;
    s->dedup_stamp        = s->ownership.stamp;
    s->is_dedup_inherited = true;
    mqtt_dedup_extend_lineage(s);
}

/* A full lineage may have dropped the stamp.  The session then counts as a descendant, because a
 * duplicate is better than a loss. */
static bool
may_descend_from(const struct session_lineage *lineage, uint64_t stamp)
{
    for (uint32_t i = 0; i < LINEAGE_STAMPS; i++)
        if (lineage->stamp[i] == stamp)
            return true;
    return stamp < lineage->stamp[LINEAGE_STAMPS - 1];
}

uint64_t
mqtt_dedup_stamp_limit(const struct mqtt_session *s, const struct session_image *image)
{
    if (!s || s->lineage->stamp[0] == 0 || may_descend_from(&image->lineage, s->lineage->stamp[0]))
        return UINT64_MAX;
    return mqtt_dedup_known_stamp(s);
}

void
mqtt_dedup_limit_stamp(struct mqtt_session *s, uint64_t limit)
{
    if (!s || s->dedup_stamp <= limit)
        return;
    s->dedup_stamp        = limit;
    s->is_dedup_inherited = true;
}

void
mqtt_dedup_on_losing_image(struct mqtt_session *s, const struct session_image *image)
{
    if (s && image->lineage.stamp[0] != 0 && !may_descend_from(s->lineage, image->lineage.stamp[0]))
        mqtt_dedup_limit_stamp(s, image->dedup_stamp);
}

void
mqtt_dedup_free_unknown_ids(struct mqtt_session *s)
{
    for (uint16_t id = 0; (id = next_awaiting(s, id)) != 0;)
        if (!find_on_disk(s, id))
            mqtt_set_awaiting_pubrel(s, id, false);
}

/* ---- setup ---- */

void
mqtt_dedup_init(struct mqtt_server *mqtt)
{
    pool_init(&mqtt->dedup->pool, sizeof(struct stored_publish), DEDUP_PUBLISHES_MAX);
    list_init(&mqtt->dedup->oldest);
    list_init(&mqtt->dedup->fetched);
}

void
mqtt_dedup_fini(struct mqtt_server *mqtt)
{
    map_fini(&mqtt->dedup->pending);
    pool_fini(&mqtt->dedup->pool);
    map_fini(&mqtt->dedup->by_id);
}

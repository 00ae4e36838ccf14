#include "front/mqtt/wills/sightings.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/types_retained.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/wills/wills.h"

enum {
    /* The publisher repairs a state within 5.5 s, even if it waits for news of the device. */
    DOUBT_MS      = 7000,
    READS_AT_ONCE = 2,
    BYTES_MAX     = 32 << 20,
    /* The saved lsn advances in steps of at least this many messages. */
    SAVE_STEP = 1000,
    SAVE_MS   = 60000,
};

struct sighting {
    uint64_t   key; /* see key_of() */
    uint64_t   client;
    struct str topic; /* in the same allocation */
    /* The best message so far: of those with the highest rank, the one that a repair repeats. */
    uint64_t rank, lsn;
    bool     is_retained;
    uint64_t lamport;          /* the highest Lamport time among the messages with that rank */
    uint64_t outdated_lamport; /* the highest one among those with a lower rank */
    bool     is_contradicted;
    bool     has_only_wills; /* so a better message may be older than the sighting */
    bool     is_reading;     /* a read is running, and no message has come since it began */
    uint64_t publish_count;  /* the number of the last repair in struct own_publishes */
    /* The arrival of the last message, or the time of the last attempt at a repair. */
    struct mono changed_at;
    struct list in_all, in_waiting;
};

/* ---- the table ---- */

static uint64_t
key_of(uint64_t client, struct str topic)
{
    return client ^ hash64(topic) << 1;
}

static bool
has_key(const void *sighting, const void *key)
{
    return ((const struct sighting *)sighting)->key == *(const uint64_t *)key;
}

static struct sighting *
find_sighting(const struct mqtt_sightings *table, uint64_t key)
{
    return map_find(&table->by_key, key, has_key, &key);
}

static void
forget_sighting(struct mqtt_sightings *table, struct sighting *seen)
{
    table->bytes -= sizeof *seen + seen->topic.n;
    map_remove(&table->by_key, seen->key, seen);
    list_remove(&seen->in_all);
    list_remove(&seen->in_waiting);
    mem_free(seen);
}

static struct sighting *
add_sighting(struct mqtt_sightings *table, uint64_t client, struct str topic)
{
    while (table->bytes > BYTES_MAX)
        forget_sighting(table, LIST_OF(table->all.next, struct sighting, in_all));
    struct sighting *seen = mem_new(sizeof *seen + topic.n);
    uint8_t         *text = (uint8_t *)(seen + 1);
    seen->key             = key_of(client, topic);
    seen->client          = client;
    seen->topic           = str_copy(&text, topic);
    seen->has_only_wills  = true;
    list_init(&seen->in_all);
    list_init(&seen->in_waiting);
    map_add(&table->by_key, seen->key, seen);
    table->bytes += sizeof *seen + topic.n;
    return seen;
}

/* Begins the wait for a repair anew, or ends it if nothing is in doubt. */
static void
restart_wait(struct mqtt_server *mqtt, struct sighting *seen)
{
    seen->is_reading = false;
    seen->changed_at = server_now(mqtt->server);
    list_remove(&seen->in_waiting);
    if (seen->is_contradicted || seen->has_only_wills)
        list_push_back(&mqtt->sightings->waiting, &seen->in_waiting);
}

/* ---- messages that are stored ---- */

void
mqtt_server_note_state(void *ctx, uint64_t lsn, const struct msg *m, uint64_t lamport)
{
    struct mqtt_server    *mqtt  = ctx;
    struct mqtt_sightings *table = mqtt->sightings;
    uint64_t               client, rank = mqtt_state_rank(m->headers, &client);
    if (rank == 0)
        return;
    struct sighting *seen = find_sighting(table, key_of(client, m->topic));
    if (!seen)
        seen = add_sighting(table, client, m->topic);
    seen->has_only_wills &= mqtt_rank_is_will(rank);
    if (rank < seen->rank) {
        seen->outdated_lamport =
            lamport > seen->outdated_lamport ? lamport : seen->outdated_lamport;
        seen->is_contradicted = true;
    } else if (rank > seen->rank || lamport > seen->lamport) {
        if (rank > seen->rank && seen->lamport > seen->outdated_lamport)
            seen->outdated_lamport = seen->lamport;
        /* Only a retained message can take the place of an outdated one that is retained. */
        if (rank > seen->rank || headers_have_retain(m->headers) || !seen->is_retained) {
            seen->lsn         = lsn;
            seen->is_retained = headers_have_retain(m->headers);
            list_remove(&seen->in_all);
            list_push_back(&table->all, &seen->in_all);
        }
        seen->rank            = rank;
        seen->lamport         = lamport;
        seen->is_contradicted = seen->outdated_lamport >= lamport;
    }
    restart_wait(mqtt, seen);
}

void
mqtt_sighting_on_will_dropped(struct mqtt_session *s)
{
    if (!s->will || !s->will->was_sent_falsely)
        return;
    struct mqtt_server *mqtt = server_mqtt(s->server);
    struct sighting    *seen = find_sighting(mqtt->sightings, key_of(s->hash, s->will->topic));
    if (!seen || !mqtt_rank_is_will(seen->rank) ||
        !mqtt_ranks_are_of_one_connection(seen->rank, s->will->rank))
        return;
    seen->is_contradicted = true;
    restart_wait(mqtt, seen);
}

uint64_t
mqtt_server_scan_sightings_from(const struct mqtt_server *mqtt)
{
    return mqtt_state_scan_start(mqtt, mqtt->sightings->saved_lsn);
}

/* ---- repairs ---- */

static void start_reads(struct mqtt_server *mqtt);

/* Returns true if `found`, which may be NULL, is a state that has to be repeated.  The Lamport time
 * excludes a retained message whose high rank comes from a wrong clock. */
static bool
needs_repeat(const struct sighting *seen, const struct entry *found)
{
    uint64_t client = 0, rank = found ? mqtt_state_rank(found->headers, &client) : 0;
    if (rank == 0 || client != seen->client)
        return false;
    return rank > seen->rank ? found->lamport > seen->lamport
                             : rank == seen->rank && seen->is_contradicted;
}

/* `blob` holds the key of the sighting. */
static void
on_read(struct server *server, const void *blob, const struct entry *found)
{
    struct mqtt_server *mqtt = server_mqtt(server);
    struct sighting    *seen = find_sighting(mqtt->sightings, *(const uint64_t *)blob);
    mqtt->sightings->reads--;
    if (seen && seen->is_reading) {
        /* The doubt ends when the repair is stored, so a repair that fails is tried again. */
        if (!needs_repeat(seen, found) || !mqtt_state_try_repeat(mqtt, found))
            seen->is_contradicted = seen->has_only_wills = false;
        else
            seen->publish_count = server_own_publishes(server).taken;
        restart_wait(mqtt, seen);
    }
    start_reads(mqtt);
}

static void
start_reads(struct mqtt_server *mqtt)
{
    struct mqtt_sightings *table = mqtt->sightings;
    while (table->reads < READS_AT_ONCE && !list_is_empty(&table->waiting) &&
           mqtt_wills_are_current(mqtt)) {
        struct sighting *seen = LIST_OF(table->waiting.next, struct sighting, in_waiting);
        if (mono_since(server_now(mqtt->server), seen->changed_at) < DOUBT_MS ||
            seen->publish_count > server_own_publishes(mqtt->server).answered)
            return;
        list_remove(&seen->in_waiting);
        if (!seen->is_contradicted && mqtt_states_are_settled(mqtt))
            continue;
        uint64_t *key    = blob_new(sizeof *key);
        *key             = seen->key;
        seen->is_reading = true;
        table->reads++;
        server_read_message(mqtt->server, seen->topic, seen->is_contradicted ? seen->lsn : 0,
                            on_read, key);
        blob_drop(key);
    }
}

/* ---- ticks and setup ---- */

static void
forget_old_sightings(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->sightings->all)
    {
        struct sighting *seen = LIST_OF(at, struct sighting, in_all);
        if (mono_since(server_now(mqtt->server), seen->changed_at) < MQTT_STATE_KEEP_MS)
            return;
        forget_sighting(mqtt->sightings, seen);
    }
}

/* A deferred message is reported some seconds after it got its lsn, so the saved lsn is never above
 * the end that the log had a minute earlier. */
static void
save_oldest_lsn(struct mqtt_server *mqtt)
{
    struct mqtt_sightings *table = mqtt->sightings;
    if (!mono_reached(server_now(mqtt->server), table->save_at))
        return;
    uint64_t lsn       = table->earlier_end > 0 ? table->earlier_end : table->saved_lsn;
    table->earlier_end = server_lsn(mqtt->server);
    table->save_at     = mono_after(server_now(mqtt->server), SAVE_MS);
    if (lsn == 0)
        lsn = table->earlier_end;
    if (!list_is_empty(&table->all)) {
        const struct sighting *oldest = LIST_OF(table->all.next, struct sighting, in_all);
        lsn                           = oldest->lsn < lsn ? oldest->lsn : lsn;
    }
    if (table->saved_lsn > 0 && lsn < table->saved_lsn + SAVE_STEP)
        return;
    table->saved_lsn = lsn;
    mqtt_save_sighting_lsn(mqtt, lsn);
}

void
mqtt_sightings_tick(struct mqtt_server *mqtt)
{
    if (!server_may_have_peers(mqtt->server))
        return;
    start_reads(mqtt);
    if (mqtt_states_are_settled(mqtt))
        forget_old_sightings(mqtt);
    save_oldest_lsn(mqtt);
}

void
mqtt_sightings_init(struct mqtt_server *mqtt)
{
    map_init(&mqtt->sightings->by_key);
    list_init(&mqtt->sightings->all);
    list_init(&mqtt->sightings->waiting);
}

void
mqtt_sightings_fini(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->sightings->all)
    {
        mem_free(LIST_OF(at, struct sighting, in_all));
    }
    map_fini(&mqtt->sightings->by_key);
}

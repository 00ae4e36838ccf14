#include "front/mqtt/cluster/witness.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/types_retained.h"
#include "front/mqtt/mqtt.h"

enum {
    /* The publisher repairs a state within 5.5 s, even if it waits for news of the device. */
    DOUBT_MS      = 7000,
    READS_AT_ONCE = 2,
    BYTES_MAX     = 32 << 20,
    /* The saved lsn advances in steps of at least this many messages. */
    SAVE_STEP = 1000,
    SAVE_MS   = 60000,
};

struct witness {
    uint64_t   key; /* see key_of() */
    uint64_t   client;
    struct str topic; /* in the same allocation */
    /* The best message so far: of those with the highest rank, the one that a repair repeats. */
    uint64_t rank, lsn;
    bool     is_retained;
    uint64_t lamport;          /* the highest Lamport time among the messages with that rank */
    uint64_t outdated_lamport; /* the highest one among those with a lower rank */
    bool     is_contradicted;
    bool     has_only_wills; /* so a better message may be older than the witness */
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
has_key(const void *witness, const void *key)
{
    return ((const struct witness *)witness)->key == *(const uint64_t *)key;
}

static struct witness *
find_witness(const struct mqtt_witnesses *table, uint64_t key)
{
    return map_find(&table->by_key, key, has_key, &key);
}

static void
forget_witness(struct mqtt_witnesses *table, struct witness *w)
{
    table->bytes -= sizeof *w + w->topic.n;
    map_remove(&table->by_key, w->key, w);
    list_remove(&w->in_all);
    list_remove(&w->in_waiting);
    mem_free(w);
}

static struct witness *
add_witness(struct mqtt_witnesses *table, uint64_t client, struct str topic)
{
    while (table->bytes > BYTES_MAX)
        forget_witness(table, LIST_OF(table->all.next, struct witness, in_all));
    struct witness *w    = mem_new(sizeof *w + topic.n);
    uint8_t        *text = (uint8_t *)(w + 1);
    w->key               = key_of(client, topic);
    w->client            = client;
    w->topic             = str_copy(&text, topic);
    w->has_only_wills    = true;
    list_init(&w->in_all);
    list_init(&w->in_waiting);
    map_add(&table->by_key, w->key, w);
    table->bytes += sizeof *w + topic.n;
    return w;
}

/* Begins the wait for a repair anew, or ends it if nothing is in doubt. */
static void
restart_wait(struct mqtt_server *mqtt, struct witness *w)
{
    w->is_reading = false;
    w->changed_at = server_now(mqtt->server);
    list_remove(&w->in_waiting);
    if (w->is_contradicted || w->has_only_wills)
        list_push_back(&mqtt->witnesses.waiting, &w->in_waiting);
}

/* ---- messages that are stored ---- */

void
mqtt_server_witness_state(void *ctx, uint64_t lsn, const struct msg *m, uint64_t lamport)
{
    struct mqtt_server    *mqtt  = ctx;
    struct mqtt_witnesses *table = &mqtt->witnesses;
    uint64_t               client, rank = mqtt_state_rank(m->headers, &client);
    if (rank == 0)
        return;
    struct witness *w = find_witness(table, key_of(client, m->topic));
    if (!w)
        w = add_witness(table, client, m->topic);
    w->has_only_wills &= mqtt_rank_is_will(rank);
    if (rank < w->rank) {
        w->outdated_lamport = lamport > w->outdated_lamport ? lamport : w->outdated_lamport;
        w->is_contradicted  = true;
    } else if (rank > w->rank || lamport > w->lamport) {
        if (rank > w->rank && w->lamport > w->outdated_lamport)
            w->outdated_lamport = w->lamport;
        /* Only a retained message can take the place of an outdated one that is retained. */
        if (rank > w->rank || headers_have_retain(m->headers) || !w->is_retained) {
            w->lsn         = lsn;
            w->is_retained = headers_have_retain(m->headers);
            list_remove(&w->in_all);
            list_push_back(&table->all, &w->in_all);
        }
        w->rank            = rank;
        w->lamport         = lamport;
        w->is_contradicted = w->outdated_lamport >= lamport;
    }
    restart_wait(mqtt, w);
}

uint64_t
mqtt_server_scan_witnesses_from(const struct mqtt_server *mqtt)
{
    return mqtt_state_scan_start(mqtt, mqtt->witnesses.saved_lsn);
}

/* ---- repairs ---- */

static void start_reads(struct mqtt_server *mqtt);

/* Returns true if `found`, which may be NULL, is a state that has to be repeated.  The Lamport time
 * excludes a retained message whose high rank comes from a wrong clock. */
static bool
needs_repeat(const struct witness *w, const struct entry *found)
{
    uint64_t client = 0, rank = found ? mqtt_state_rank(found->headers, &client) : 0;
    if (rank == 0 || client != w->client)
        return false;
    return rank > w->rank ? found->lamport > w->lamport : rank == w->rank && w->is_contradicted;
}

/* `blob` holds the key of the witness. */
static void
on_read(struct server *server, const void *blob, const struct entry *found)
{
    struct mqtt_server *mqtt = server_mqtt(server);
    struct witness     *w    = find_witness(&mqtt->witnesses, *(const uint64_t *)blob);
    mqtt->witnesses.reads--;
    if (w && w->is_reading) {
        /* The doubt ends when the repair is stored, so a repair that fails is tried again. */
        if (!needs_repeat(w, found) || !mqtt_state_try_repeat(mqtt, found))
            w->is_contradicted = w->has_only_wills = false;
        else
            w->publish_count = server_own_publishes(server).taken;
        restart_wait(mqtt, w);
    }
    start_reads(mqtt);
}

static void
start_reads(struct mqtt_server *mqtt)
{
    struct mqtt_witnesses *table = &mqtt->witnesses;
    while (table->reads < READS_AT_ONCE && !list_is_empty(&table->waiting) &&
           mqtt_wills_are_current(mqtt)) {
        struct witness *w = LIST_OF(table->waiting.next, struct witness, in_waiting);
        if (mono_since(server_now(mqtt->server), w->changed_at) < DOUBT_MS ||
            w->publish_count > server_own_publishes(mqtt->server).answered)
            return;
        list_remove(&w->in_waiting);
        if (!w->is_contradicted && mqtt_states_are_settled(mqtt))
            continue;
        uint64_t *key = blob_new(sizeof *key);
        *key          = w->key;
        w->is_reading = true;
        table->reads++;
        server_read_message(mqtt->server, w->topic, w->is_contradicted ? w->lsn : 0, on_read, key);
        blob_drop(key);
    }
}

/* ---- ticks and setup ---- */

static void
forget_old_witnesses(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->witnesses.all)
    {
        struct witness *w = LIST_OF(at, struct witness, in_all);
        if (mono_since(server_now(mqtt->server), w->changed_at) < MQTT_STATE_KEEP_MS)
            return;
        forget_witness(&mqtt->witnesses, w);
    }
}

/* A deferred message is reported some seconds after it got its lsn, so the saved lsn is never above
 * the end that the log had a minute earlier. */
static void
save_oldest_lsn(struct mqtt_server *mqtt)
{
    struct mqtt_witnesses *table = &mqtt->witnesses;
    if (!mono_reached(server_now(mqtt->server), table->save_at))
        return;
    uint64_t lsn       = table->earlier_end > 0 ? table->earlier_end : table->saved_lsn;
    table->earlier_end = server_lsn(mqtt->server);
    table->save_at     = mono_after(server_now(mqtt->server), SAVE_MS);
    if (lsn == 0)
        lsn = table->earlier_end;
    if (!list_is_empty(&table->all)) {
        const struct witness *oldest = LIST_OF(table->all.next, struct witness, in_all);
        lsn                          = oldest->lsn < lsn ? oldest->lsn : lsn;
    }
    if (table->saved_lsn > 0 && lsn < table->saved_lsn + SAVE_STEP)
        return;
    table->saved_lsn = lsn;
    mqtt_save_witness_lsn(mqtt, lsn);
}

void
mqtt_witnesses_tick(struct mqtt_server *mqtt)
{
    if (!server_may_have_peers(mqtt->server))
        return;
    start_reads(mqtt);
    if (mqtt_states_are_settled(mqtt))
        forget_old_witnesses(mqtt);
    save_oldest_lsn(mqtt);
}

void
mqtt_witnesses_init(struct mqtt_server *mqtt)
{
    map_init(&mqtt->witnesses.by_key);
    list_init(&mqtt->witnesses.all);
    list_init(&mqtt->witnesses.waiting);
}

void
mqtt_witnesses_fini(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->witnesses.all)
    {
        mem_free(LIST_OF(at, struct witness, in_all));
    }
    map_fini(&mqtt->witnesses.by_key);
}

/* orphans.c - finds the MQTT sessions whose broker has died, and those that have expired.
 *
 * See clients.h.  The leader goes through the pages of a dead broker one after another, and deletes
 * that broker's lease at the end.  So if the leader dies, too, the next one starts over. */
#include "jetstream/clients.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "jetstream/bucket.h"
#include "jetstream/leases.h"

#include <stdio.h>

#define PAGE_KEYS "held/"

enum {
    PAGE_SLOTS     = 64,
    PAGE_KEY_BYTES = 40,
    DEAD_MS        = 10000,
    ADOPTIONS_MAX  = 512,
    WALK_PER_TICK  = 20,    /* a million sessions take an hour and a half */
    WALK_PAUSE_MS  = 30000, /* between two walks */
};

struct held_page {
    char key[PAGE_SLOTS][DIGITS_HEX64];
    bool is_changed, is_writing;
};

struct js_orphans {
    struct list requests;

    /* The pages of this broker. */
    struct held_page *page;
    uint32_t          page_count, slot_count;
    struct buf        free_slots; /* a stack of uint32_t */
    bool              has_changes;
    /* These tell whether the broker has been out of touch since the last tick. */
    uint64_t connects, current_ms, bucket_id;

    /* The dead broker whose pages the leader reads, or 0. */
    uint64_t dead_nonce;
    uint32_t dead_page, open_read_count;
    bool     has_read_failed;

    uint64_t    walked, walk_end; /* revisions */
    uint32_t    walk_budget;
    bool        is_walking;
    struct mono walk_at;
};

static struct str
make_page_key(uint64_t nonce, uint32_t index, char room[PAGE_KEY_BYTES])
{
    snprintf(room, PAGE_KEY_BYTES, PAGE_KEYS "%016llx/%u", (unsigned long long)nonce, index);
    return str_of(room);
}

static struct js_request
reply_to(struct jetstream *js, js_reply_fn *on_reply, uint32_t tag)
{
    return (struct js_request){
        .owner = &js->orphans->requests, .on_reply = on_reply, .ctx = js, .tag = tag};
}

bool
js_is_holder_dead(const struct server *s, uint64_t nonce)
{
    return js_broker_silent_ms(s->jetstream, nonce) >= DEAD_MS;
}

/* ---- this broker's pages ---- */

uint32_t
js_list_client(struct server *s, uint64_t key)
{
    struct js_orphans *o    = s->jetstream->orphans;
    uint32_t           slot = o->slot_count;
    if (o->free_slots.n > 0) {
        o->free_slots.n -= sizeof slot;
        memcpy(&slot, o->free_slots.p + o->free_slots.n, sizeof slot);
    } else if (o->slot_count++ % PAGE_SLOTS == 0) {
        o->page                  = mem_resize(o->page, (o->page_count + 1) * sizeof *o->page);
        o->page[o->page_count++] = (struct held_page){0};
    }
    digits_hex64(o->page[slot / PAGE_SLOTS].key[slot % PAGE_SLOTS], key);
    o->page[slot / PAGE_SLOTS].is_changed = o->has_changes = true;
    return slot + 1;
}

void
js_unlist_client(struct server *s, uint32_t slot)
{
    struct js_orphans *o                                   = s->jetstream->orphans;
    uint32_t           index                               = slot - 1;
    o->page[index / PAGE_SLOTS].key[index % PAGE_SLOTS][0] = '\0';
    buf_append(&o->free_slots, (struct str){(const uint8_t *)&index, sizeof index});
}

bool
js_holds_clients(const struct jetstream *js)
{
    return js->orphans->free_slots.n / sizeof(uint32_t) < js->orphans->slot_count;
}

/* After a failure, the next tick writes the page again. */
static void
on_page_written(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct jetstream *js   = ctx;
    struct held_page *page = &js->orphans->page[index];
    uint64_t          revision;
    page->is_writing = false;
    if (bucket_parse_revision(&js->bucket[BUCKET_CLIENTS], reply, &revision) != ERR_OK) {
        page->is_changed = true;
    } else if (page->is_changed) {
        js->orphans->has_changes = true;
        js_schedule_turn(js);
    }
}

void
js_orphans_flush(struct jetstream *js)
{
    struct js_orphans *o      = js->orphans;
    struct log        *bucket = &js->bucket[BUCKET_CLIENTS];
    char               key[PAGE_KEY_BYTES];
    for (uint32_t i = 0; o->has_changes && bucket->state == LOG_UP && i < o->page_count; i++) {
        struct held_page *page = &o->page[i];
        if (!page->is_changed || page->is_writing)
            continue;
        page->is_changed = false;
        page->is_writing = true;
        buf_reset(&js->text);
        for (int slot = 0; slot < PAGE_SLOTS; slot++)
            if (page->key[slot][0] != '\0')
                buf_append(&js->text, (struct str){(const uint8_t *)page->key[slot], DIGITS_HEX64});
        bucket_set(bucket, make_page_key(js->nonce, i, key), buf_str(&js->text),
                   BUCKET_ANY_REVISION, reply_to(js, on_page_written, i));
    }
    o->has_changes = false;
}

/* A broker that was out of touch may have missed takeovers, or may have been taken for dead. */
static void
check_for_outage(struct jetstream *js)
{
    struct js_orphans *o          = js->orphans;
    const struct log  *bucket     = &js->bucket[BUCKET_CLIENTS];
    uint64_t           current_ms = js_record_unchanged_ms(js, STR(""));
    if (bucket->state != LOG_UP)
        return;
    if (o->connects != js->counts.connects || current_ms < o->current_ms ||
        o->bucket_id != bucket->id) {
        mqtt_claims_doubt_all(js->server->mqtt);
        for (uint32_t i = 0; i < o->page_count; i++)
            o->page[i].is_changed = true;
    }
    o->connects   = js->counts.connects;
    o->current_ms = current_ms;
    o->bucket_id  = bucket->id;
}

/* ---- the pages of a dead broker ---- */

static void read_dead_page(struct jetstream *js);

static void
end_read(struct jetstream *js, enum err err)
{
    struct js_orphans *o = js->orphans;
    o->has_read_failed |= err != ERR_OK && err != ERR_NOTFOUND;
    if (--o->open_read_count > 0 || o->has_read_failed)
        return;
    o->dead_page++;
    read_dead_page(js);
}

static void
on_listed_value(struct server *s, uint64_t ref, const struct store_reply *reply)
{
    (void)ref;
    mqtt_claims_examine(s->mqtt, reply->value);
    end_read(s->jetstream, reply->err);
}

static void
on_dead_page(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct jetstream  *js = ctx;
    struct js_orphans *o  = js->orphans;
    struct message    *page;
    uint64_t           key;
    enum err           e = bucket_parse_value(&js->bucket[BUCKET_CLIENTS], reply, &page);
    (void)tag;
    if (e == ERR_NOTFOUND) {
        o->open_read_count = 0;
        if (mqtt_claims_adoption_count(js->server->mqtt) > 0)
            return;
        js_forget_broker(js, o->dead_nonce);
        o->dead_nonce = 0;
        return;
    }
    for (size_t i = 0; page && i < page->body.n / DIGITS_HEX64 && i < PAGE_SLOTS; i++) {
        if (!digits_read_hex64(page->body.p + i * DIGITS_HEX64, &key))
            continue;
        o->open_read_count++;
        js_session_store.get(js->server, key, on_listed_value, 0);
    }
    blob_drop(page);
    end_read(js, e);
}

static void
read_dead_page(struct jetstream *js)
{
    struct js_orphans *o = js->orphans;
    char               key[PAGE_KEY_BYTES];
    if (o->open_read_count > 0)
        return;
    if (o->dead_nonce == 0 || !js_is_holder_dead(js->server, o->dead_nonce)) {
        o->dead_nonce = js_find_dead_broker(js, DEAD_MS);
        o->dead_page  = 0;
    }
    if (o->dead_nonce == 0 || life_is_ending(js->server->life) ||
        mqtt_claims_adoption_count(js->server->mqtt) > ADOPTIONS_MAX)
        return;
    o->open_read_count = 1;
    o->has_read_failed = false;
    bucket_get(&js->bucket[BUCKET_CLIENTS], make_page_key(o->dead_nonce, o->dead_page, key),
               reply_to(js, on_dead_page, 0));
}

/* ---- the walk through the bucket ---- */

static void walk_on(struct jetstream *js);

static bool
is_obsolete(const struct jetstream *js, const struct message *m)
{
    uint64_t nonce;
    if (!str_starts(m->topic, STR(PAGE_KEYS)))
        return m->body.n == 0;
    return m->topic.n > STR(PAGE_KEYS).n + DIGITS_HEX64 &&
           digits_read_hex64(m->topic.p + STR(PAGE_KEYS).n, &nonce) &&
           js_is_holder_dead(js->server, nonce) && js_find_dead_broker(js, DEAD_MS) == 0;
}

static void
on_walked(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct jetstream  *js = ctx;
    struct js_orphans *o  = js->orphans;
    struct message    *m;
    enum err           e = bucket_parse_value(&js->bucket[BUCKET_CLIENTS], reply, &m);
    (void)tag;
    o->is_walking = false;
    if (e == ERR_UNAVAILABLE)
        return;
    if (m && is_obsolete(js, m))
        bucket_remove(&js->bucket[BUCKET_CLIENTS], m->seq);
    else if (m && str_starts(m->topic, STR(SESSION_KEYS)))
        mqtt_claims_examine(js->server->mqtt, m->body);
    o->walked = m && m->seq < o->walk_end ? m->seq : 0;
    if (o->walked == 0)
        o->walk_at = mono_after(js_now(js), WALK_PAUSE_MS);
    blob_drop(m);
    walk_on(js);
}

static void
walk_on(struct jetstream *js)
{
    struct js_orphans *o      = js->orphans;
    struct log        *bucket = &js->bucket[BUCKET_CLIENTS];
    if (o->is_walking || o->walk_budget == 0 || !mono_reached(js_now(js), o->walk_at) ||
        mqtt_claims_adoption_count(js->server->mqtt) > ADOPTIONS_MAX)
        return;
    if (o->walked == 0)
        o->walk_end = bucket->head;
    o->walk_budget--;
    o->is_walking = true;
    bucket_get_next(bucket, STR(">"), o->walked + 1, reply_to(js, on_walked, 0));
}

/* ---- the tick ---- */

void
js_orphans_tick(struct jetstream *js)
{
    check_for_outage(js);
    js->orphans->has_changes = true;
    js_orphans_flush(js);
    if (!js_leads(js->server) || !js->is_ready || js->bucket[BUCKET_CLIENTS].state != LOG_UP)
        return;
    js->orphans->walk_budget = WALK_PER_TICK;
    read_dead_page(js);
    walk_on(js);
}

void
js_orphans_init(struct jetstream *js)
{
    js->orphans = mem_new(sizeof *js->orphans);
    list_init(&js->orphans->requests);
    buf_init(&js->orphans->free_slots, 0);
}

void
js_orphans_fini(struct jetstream *js)
{
    buf_fini(&js->orphans->free_slots);
    mem_free(js->orphans->page);
    mem_free(js->orphans);
}

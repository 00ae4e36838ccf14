#include "jetstream/leases.h"

#include "base/digits.h"
#include "base/mem.h"
#include "core/types/types_text.h"
#include "server/dispatch/dispatch.h"
#include "jetstream/bucket.h"

#include <stdio.h>

#define LEADER_KEY LEASE_RECORDS "leader"
#define BROKER_KEYS LEASE_RECORDS "broker/"

enum {
    RENEW_MS  = 1000,
    LEAD_MS   = 4000, /* a leader leads for this long after it has sent a successful renewal */
    EXPIRY_MS = 5000,
    KEY_BYTES = sizeof BROKER_KEYS + DIGITS_HEX64,
};

struct js_leases {
    struct list requests;
    struct mono renewed_at, bid_at, leads_until;
    uint64_t    bid_revision; /* the result of the last successful bid */
    uint64_t    known_nonce;  /* the leader at the last review; 0 for none */
    bool        is_bidding, is_released;
};

static struct str
make_broker_key(uint64_t nonce, char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, BROKER_KEYS "%016llx", (unsigned long long)nonce);
    return str_of(key);
}

static void
ignore_reply(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)ctx, (void)tag, (void)reply;
}

static void
set_lease(struct jetstream *js, struct str key, struct str value, uint64_t expected,
          js_reply_fn *on_reply)
{
    bucket_set(
        &js->bucket[BUCKET_RECORDS], key, value, expected,
        (struct js_request){.owner = &js->leases->requests, .on_reply = on_reply, .ctx = js});
}

/* ---- the leader ---- */

/* Returns the holder of the leader's lease, even if that has expired.  Its nonce is 0 if there is
 * none. */
static struct js_leader
read_holder(const struct jetstream *js)
{
    const struct record *r      = js_record(js, STR(LEADER_KEY));
    struct js_leader     holder = {0};
    struct json_members  m;
    struct endpoint      at;
    const char          *why;
    if (!r || json_parse(r->body, &m, &why) != ERR_OK)
        return holder;
    holder.epoch = api_number(&m, "epoch");
    if (endpoint_parse(api_text(&m, "ip"), (uint16_t)api_number(&m, "port"), &at) != ERR_OK)
        return holder;
    return (struct js_leader){api_number(&m, "nonce"), holder.epoch, addr_of(&at), r->origin};
}

bool
js_leader(const struct jetstream *js, struct js_leader *leader)
{
    *leader = read_holder(js);
    if (leader->nonce == js->nonce)
        return !mono_reached(js_now(js), js->leases->leads_until);
    return leader->nonce != 0 && js_record_unchanged_ms(js, STR(LEADER_KEY)) < EXPIRY_MS;
}

bool
js_leads(const struct server *s)
{
    const struct jetstream *js = s->jetstream;
    return js->leases->known_nonce == js->nonce &&
           !mono_reached(js_now(js), js->leases->leads_until);
}

static void
on_leader_changed(struct jetstream *js)
{
    dispatch_wake(js->server);
}

static void
review_leader(struct jetstream *js)
{
    struct js_leader leader;
    uint64_t         nonce = js_leader(js, &leader) ? leader.nonce : 0;
    if (nonce == js->leases->known_nonce)
        return;
    js->leases->known_nonce = nonce;
    on_leader_changed(js);
}

void
js_leases_on_record(struct jetstream *js, const struct record *r)
{
    if (str_eq(r->key, STR(LEADER_KEY)))
        review_leader(js);
}

static void
on_bid_answered(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct jetstream *js  = ctx;
    struct js_leases *own = js->leases;
    (void)tag;
    own->is_bidding = false;
    if (bucket_parse_revision(&js->bucket[BUCKET_RECORDS], reply, &own->bid_revision) == ERR_OK &&
        !own->is_released)
        own->leads_until = mono_after(own->bid_at, LEAD_MS);
    review_leader(js);
}

static void
bid_for_lead(struct jetstream *js)
{
    struct js_leases    *own  = js->leases;
    const struct record *r    = js_record(js, STR(LEADER_KEY));
    const struct addr   *self = &js->server->facts.self;
    struct js_leader     holder;
    char                 ip[ADDR_TEXT_BYTES], value[ADDR_TEXT_BYTES + 100];
    if (own->is_bidding || !js_has_elapsed(js, own->bid_at, RENEW_MS) ||
        (js_leader(js, &holder) && holder.nonce != js->nonce))
        return;
    addr_text(self, ip);
    *strrchr(ip, ':') = '\0';
    snprintf(value, sizeof value, "{\"nonce\":%llu,\"epoch\":%llu,\"ip\":\"%s\",\"port\":%u}",
             (unsigned long long)js->nonce,
             (unsigned long long)holder.epoch + (holder.nonce != js->nonce), ip, self->port);
    own->is_bidding = true;
    own->bid_at     = js_now(js);
    set_lease(js, STR(LEADER_KEY), str_of(value), r ? r->mark.seq : 0, on_bid_answered);
}

/* ---- all brokers ---- */

uint64_t
js_broker_silent_ms(const struct jetstream *js, uint64_t nonce)
{
    char room[KEY_BYTES];
    return nonce == js->nonce ? 0 : js_record_unchanged_ms(js, make_broker_key(nonce, room));
}

struct census {
    const struct jetstream *js;
    struct str              origin; /* empty for all brokers */
    uint64_t                silent_ms, dead_nonce;
    bool                    has_living;
};

static void
count_broker(void *ctx, const struct record *r)
{
    struct census *c = ctx;
    uint64_t       nonce;
    if (r->key.n != KEY_BYTES - 1 || !digits_read_hex64(r->key.p + STR(BROKER_KEYS).n, &nonce) ||
        (c->origin.n > 0 && !str_eq(c->origin, r->origin)))
        return;
    if (nonce == c->js->nonce || js_record_unchanged_ms(c->js, r->key) < c->silent_ms)
        c->has_living = true;
    else
        c->dead_nonce = nonce;
}

static struct census
take_census(const struct jetstream *js, struct str origin, uint64_t ms)
{
    struct census c = {.js = js, .origin = origin, .silent_ms = ms > EXPIRY_MS ? ms : EXPIRY_MS};
    js_records_each(js, STR(BROKER_KEYS), count_broker, &c);
    return c;
}

uint64_t
js_find_dead_broker(const struct jetstream *js, uint64_t ms)
{
    return take_census(js, STR(""), ms).dead_nonce;
}

bool
js_is_lost(const struct server *s, struct str origin, uint64_t ms)
{
    const struct jetstream *js = s->jetstream;
    const struct census     c  = take_census(js, origin, ms);
    if (origin.n == 0)
        return c.dead_nonce != 0;
    return !c.has_living && !str_eq(origin, str_of(js->origin)) &&
           js_record_unchanged_ms(js, STR("")) >= ms;
}

void
js_forget_broker(struct jetstream *js, uint64_t nonce)
{
    char key[KEY_BYTES];
    set_lease(js, make_broker_key(nonce, key), STR(""), BUCKET_ANY_REVISION, ignore_reply);
}

/* ---- this broker ---- */

void
js_leases_tick(struct jetstream *js)
{
    struct js_leases *own = js->leases;
    char              key[KEY_BYTES];
    review_leader(js);
    if (own->is_released || js->bucket[BUCKET_RECORDS].state != LOG_UP)
        return;
    if (js_has_elapsed(js, own->renewed_at, RENEW_MS)) {
        own->renewed_at = js_now(js);
        set_lease(js, make_broker_key(js->nonce, key), STR("alive"), BUCKET_ANY_REVISION,
                  ignore_reply);
    }
    if (js_records_are_current(js))
        bid_for_lead(js);
}

void
js_leases_release(struct jetstream *js, bool leaves_work)
{
    struct js_leases      *own    = js->leases;
    const struct js_leader holder = read_holder(js);
    char                   value[40];
    own->is_released = true;
    own->leads_until = js_now(js);
    snprintf(value, sizeof value, "{\"epoch\":%llu}", (unsigned long long)holder.epoch);
    if (holder.nonce == js->nonce)
        set_lease(js, STR(LEADER_KEY), str_of(value), own->bid_revision, ignore_reply);
    if (own->renewed_at.ms != 0 && !leaves_work)
        js_forget_broker(js, js->nonce);
}

void
js_leases_init(struct jetstream *js)
{
    js->leases = mem_new(sizeof *js->leases);
    list_init(&js->leases->requests);
}

void
js_leases_fini(struct jetstream *js)
{
    mem_free(js->leases);
}

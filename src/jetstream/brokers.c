/* brokers.c - messages between the brokers that share the streams, and /cluster and /metrics.
 *
 * Brokers need nothing from each other to store or deliver messages.  They exchange only two kinds
 * of JSON message, on a subject that no stream stores.
 *
 * Each broker sends a heartbeat every second.  From the heartbeats, /cluster lists the other
 * brokers, so that the web page can switch to one of them when its own broker fails:
 *
 *     {"broker":"9d2b...","lamport":16,"host":"a","ip":"10.0.0.1","port":3000,"ready":true,...}
 *
 * A broker also announces each MQTT client that connects to it, so that the other brokers close any
 * older connection with the same client id (MQTT-3.1.4-3):
 *
 *     {"broker":"9d2b...","lamport":17,"client":"71aa...",...}
 *
 * Neither message is acknowledged or sent again. */
#include "jetstream/jetstream_private.h"

#include "base/digits.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "codec/json_write.h"
#include "core/log/batch.h"
#include "core/types/types_text.h"
#include "front/session_store.h"
#include "io/wall_us.h"
#include "jetstream/leases.h"
#include "jetstream/partners.h"

#include <stdio.h>

enum {
    OTHERS_MAX  = MEMBERS_MAX - 1, /* limits only /cluster; any number of brokers can run */
    SILENT_MS   = 3500,            /* without a heartbeat for this long, a broker is unreachable */
    FORGET_MS   = 30000,           /* after this long it is forgotten: brokers come and go freely */
    RETRY_MS    = 20,
    WAITING_MAX = 1 << 16, /* further announcements are dropped, as if NATS had lost them */
};

struct other_broker {
    uint64_t    nonce; /* the random id of its process; 0 if this slot is free */
    struct addr addr;
    char        host[HOST_BYTES_MAX + 1];
    struct mono heard; /* the time of its last heartbeat */
    bool        is_ready;
};

struct js_brokers {
    struct other_broker other[OTHERS_MAX];
    /* the last heartbeat of a broker with a lower nonce */
    struct mono lower_nonce_heard_at;
    struct buf  engine_json;
    /* a struct handover_request for each connection that cannot be closed yet */
    struct buf        waiting;
    struct loop_timer retry;
};

/* Even after BUSY the connection is closed, and the session then ends by itself. */
static void
close_older_connection(struct jetstream *js, const struct handover_request *d)
{
    struct js_brokers    *all = js->brokers;
    struct handover_reply left;
    if (mqtt_server_hand_over(js->server->mqtt, d, &left) == ERR_MORE &&
        buf_add(&all->waiting, (struct str){(const uint8_t *)d, sizeof *d}) == ERR_OK &&
        all->retry.slot == 0)
        server_timer(js->server, &all->retry, mono_after(js_now(js), RETRY_MS));
}

static void
on_retry(void *ctx)
{
    struct jetstream       *js      = ctx;
    struct buf             *waiting = &js->brokers->waiting;
    struct handover_request d;
    for (size_t count = waiting->n / sizeof d; count > 0; count--) {
        memcpy(&d, buf_str(waiting).p, sizeof d);
        buf_consume(waiting, sizeof d);
        close_older_connection(js, &d);
    }
    loop_touch(js->server->loop);
}

void
js_brokers_init(struct jetstream *js)
{
    js->brokers = mem_new(sizeof *js->brokers);
    buf_init(&js->brokers->engine_json, 0);
    buf_init(&js->brokers->waiting, WAITING_MAX * sizeof(struct handover_request));
    js->brokers->retry = (struct loop_timer){.fire = on_retry, .ctx = js};
}

void
js_brokers_fini(struct jetstream *js)
{
    buf_fini(&js->brokers->engine_json);
    buf_fini(&js->brokers->waiting);
    mem_free(js->brokers);
}

/* ---- sending ---- */

/* Appends `before` as it is, and then `text` as a JSON string. */
static void
put_text(struct buf *to, const char *before, struct str text)
{
    buf_append(to, str_of(before));
    if (json_add_text(to, text) != ERR_OK) /* the text was truncated within a UTF-8 character */
        buf_append(to, STR("\"?\""));
}

static struct buf *
begin_message(struct jetstream *js)
{
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"broker\":\"%016llx\",\"lamport\":%llu,", (unsigned long long)js->nonce,
             (unsigned long long)js_next_stamp(js, wall_us_now()));
    return &js->text;
}

static void
send_message(struct jetstream *js)
{
    nats_link_send(js->link, &(struct nats_message){.subject = str_of(js->brokers_subject),
                                                    .data    = buf_str(&js->text)});
    js_schedule_turn(js);
}

void
js_brokers_send_heartbeat(struct jetstream *js, bool is_leaving)
{
    const struct server_facts *f = &js->server->facts;
    struct buf                *t = begin_message(js);
    char                       address[ADDR_TEXT_BYTES];
    addr_text(&f->self, address);
    *strrchr(address, ':') = '\0';
    buf_sayf(t, "\"rank\":%llu,", (unsigned long long)js->partners->self.rank);
    buf_sayf(t, "\"release\":%d,", RELEASE_OWN);
    put_text(t, "\"host\":", f->host);
    buf_sayf(t, ",\"ip\":\"%s\",\"port\":%u,\"ready\":%s,\"leaves\":%s}", address, f->self.port,
             js->is_ready ? "true" : "false", is_leaving ? "true" : "false");
    send_message(js);
}

/* Sessions move through the session store, so the client need not wait for replies. */
enum err
js_announce_takeover(struct conn *c, const struct take_args *args, uint64_t *stamp)
{
    struct jetstream *js = c->server->jetstream;
    buf_sayf(begin_message(js),
             "\"client\":\"%016llx\",\"user\":\"%016llx\",\"admin\":%s,\"claimed\":%s}",
             (unsigned long long)args->key, (unsigned long long)args->user.key,
             args->user.is_admin ? "true" : "false", args->is_claimed ? "true" : "false");
    *stamp = js->clock;
    send_message(js);
    return ERR_NOTFOUND;
}

/* ---- receiving ---- */

/* Returns the value of 16 hex digits, or 0 if the text has another length. */
static uint64_t
read_hex(struct str text)
{
    return text.n == DIGITS_HEX64 ? digits_read_own_hex(text) : 0;
}

static bool
is_known(const struct jetstream *js, const struct other_broker *o)
{
    return o->nonce != 0 && !js_has_elapsed(js, o->heard, FORGET_MS);
}

/* Records the sender in the slot that has its address, or else in a free slot.  A new broker gets a
 * heartbeat in return at once, so that it need not wait a second to learn of this one. */
static void
on_heartbeat(struct jetstream *js, uint64_t nonce, const struct json_members *m)
{
    struct js_brokers   *b    = js->brokers;
    struct str           host = api_text(m, "host");
    uint64_t             port = api_number(m, "port");
    struct other_broker *o    = NULL;
    struct endpoint      at;
    if (nonce < js->nonce)
        b->lower_nonce_heard_at = api_flag(m, "leaves") ? (struct mono){0} : js_now(js);
    if (port == 0 || port > UINT16_MAX || host.n > HOST_BYTES_MAX ||
        endpoint_parse(api_text(m, "ip"), (uint16_t)port, &at) != ERR_OK)
        return;
    const struct addr addr   = addr_of(&at);
    struct process    sender = {.nonce   = nonce,
                                .rank    = api_number(m, "rank"),
                                .release = api_number(m, "release"),
                                .addr    = addr};
    snprintf(sender.host, sizeof sender.host, "%.*s", STR_ARG(host));
    if (js_partners_on_heartbeat(js, &sender, api_flag(m, "leaves")) &&
        !life_is_ending(js->server->life))
        js_brokers_send_heartbeat(js, false);
    for (int i = 0; i < OTHERS_MAX; i++) {
        struct other_broker *one = &b->other[i];
        if (one->nonce != 0 && addr_cmp(&one->addr, &addr) == 0) {
            o = one;
            break;
        }
        o = !o && !is_known(js, one) ? one : o;
    }
    if (!o)
        return;
    *o = (struct other_broker){api_flag(m, "leaves") ? 0 : nonce, addr, "", js_now(js),
                               api_flag(m, "ready")};
    snprintf(o->host, sizeof o->host, "%.*s", STR_ARG(host));
}

void
js_brokers_on_message(struct jetstream *js, struct str text)
{
    struct json_members m;
    const char         *why;
    if (json_parse(text, &m, &why) != ERR_OK)
        return;
    uint64_t nonce = read_hex(api_text(&m, "broker")), client = read_hex(api_text(&m, "client"));
    if (nonce == 0 || nonce == js->nonce)
        return;
    js_observe_stamp(js, api_number(&m, "lamport"));
    if (client == 0) {
        on_heartbeat(js, nonce, &m);
        return;
    }
    if (api_flag(&m, "claimed") && mqtt_claims_doubt(js->server->mqtt, client))
        return;
    /* The client is already connected to the other broker, and may have published that it is
     * online.  The will of its old connection would arrive after that message, so `is_late`
     * suppresses the will. */
    const struct handover_request d = {
        client, api_number(&m, "lamport"), .is_clean = true, .is_late = true,
        .user = {read_hex(api_text(&m, "user")), api_flag(&m, "admin")}};
    close_older_connection(js, &d);
}

bool
js_is_first_broker(const struct jetstream *js)
{
    const struct mono heard = js->brokers->lower_nonce_heard_at;
    return heard.ms == 0 || js_has_elapsed(js, heard, SILENT_MS);
}

/* ---- /cluster ---- */

static void
put_names(struct buf *t, const char *key, const char *lines)
{
    buf_sayf(t, ",\"%s\":[", key);
    for (struct str rest = str_of(lines); rest.n > 0;) {
        const char *separator = rest.p == (const uint8_t *)lines ? "" : ",";
        put_text(t, separator, str_take_until(&rest, '\n'));
    }
    buf_append(t, STR("]"));
}

static void
put_streams(struct buf *t, const char *key, const struct log *first, uint32_t count)
{
    buf_sayf(t, ",\"%s\":[", key);
    for (const struct log *l = first; l < first + count; l++) {
        put_text(t, l > first ? ",{\"name\":" : "{\"name\":", str_of(l->name));
        if (l->state == LOG_UP)
            put_text(t, ",\"leader\":", str_of(l->leader));
        else
            put_text(t, ",\"problem\":", str_of(l->why));
        buf_sayf(t, ",\"up\":%s,\"servers\":%u,\"messages\":%llu,\"bytes\":%llu",
                 l->state == LOG_UP ? "true" : "false", l->state == LOG_UP ? l->alive : 0,
                 (unsigned long long)l->messages, (unsigned long long)l->bytes);
        if (l->bytes_max > 0)
            buf_sayf(t, ",\"max_bytes\":%llu,\"percent_full\":%.0f",
                     (unsigned long long)l->bytes_max,
                     100.0 * (double)l->bytes / (double)l->bytes_max);
        put_names(t, "held_by", l->holders);
        put_names(t, "lagging", l->lagging);
        if (replicas_differ(l)) {
            char warning[JS_WHY_BYTES];
            snprintf(warning, sizeof warning, "the replicas of stream %s " REPLICAS_ADVICE,
                     l->name);
            put_text(t, ",\"warning\":", str_of(warning));
        }
        buf_append(t, STR("}"));
    }
    buf_append(t, STR("]"));
}

static void
write_engine_json(struct jetstream *js, struct buf *t)
{
    buf_reset(t);
    buf_append(t, STR("{\"name\":\"jetstream\""));
    if (js->is_connected)
        put_text(t, ",\"server\":", str_of(js->connected_server));
    if (server_readiness(js->server).kind == READINESS_ENGINE)
        put_text(t, ",\"problem\":", str_of(js->why));
    else if (js_lacks_room(js))
        put_text(t, ",\"problem\":",
                 STR("publishes are refused, because a NATS server or the account is full, or has "
                     "less room than disk-reserve"));
    put_text(t, ",\"acknowledged\":", str_of(js_monitor_durability(js)));
    put_streams(t, "streams", js->log, js->streams);
    put_streams(t, "state_streams", js->bucket, BUCKET_COUNT);
    buf_append(t, STR("}"));
}

static void
name_coordinator(const struct jetstream *js, struct cluster_view *v)
{
    struct js_leader      leader;
    const struct process *p = js_leader(js, &leader) ? js_find_process(js, leader.nonce) : NULL;
    if (!p)
        return;
    v->has_coordinator = true;
    v->epoch           = leader.epoch;
    v->coordinator =
        (struct cluster_member){.addr = p->addr, .host = str_of(p->host), .nonce = p->nonce};
    for (uint32_t i = 0; i < v->member_count; i++)
        v->member[i].coordinator = v->member[i].nonce == p->nonce;
}

void
js_cluster(const struct server *s, struct cluster_view *v)
{
    struct jetstream *js = s->jetstream;
    write_engine_json(js, &js->brokers->engine_json);
    *v           = (struct cluster_view){.ready        = server_readiness(s),
                                         .disk_works   = !js_lacks_room(js),
                                         .lamport      = js->clock,
                                         .stamp        = js->clock,
                                         .election     = "none",
                                         .member_count = 1,
                                         .self         = v->member,
                                         .engine       = buf_str(&js->brokers->engine_json)};
    v->member[0] = (struct cluster_member){.addr      = s->facts.self,
                                           .host      = s->facts.host,
                                           .nonce     = js->nonce,
                                           .self      = true,
                                           .reachable = true,
                                           .able      = js->is_ready,
                                           .records   = true,
                                           .large     = true};
    for (int i = 0; i < OTHERS_MAX; i++) {
        const struct other_broker *o        = &js->brokers->other[i];
        bool                       is_heard = !js_has_elapsed(js, o->heard, SILENT_MS);
        if (!is_known(js, o))
            continue;
        v->member[0].links |= (uint32_t)is_heard << v->member_count;
        v->member[v->member_count++] =
            (struct cluster_member){.addr      = o->addr,
                                    .host      = str_of(o->host),
                                    .nonce     = o->nonce,
                                    .linked    = is_heard,
                                    .reachable = is_heard,
                                    .able      = is_heard && o->is_ready,
                                    .records   = true,
                                    .large     = true,
                                    .links     = is_heard,
                                    .lag       = is_heard ? 0 : CLUSTER_UNKNOWN,
                                    .heard_ms  = mono_since(js_now(js), o->heard)};
    }
    name_coordinator(js, v);
    /* Heartbeats go to all brokers, so assume that the brokers that this one hears also hear each
     * other. */
    for (uint32_t i = 1; i < v->member_count; i++)
        if (v->member[i].linked)
            v->member[i].links |= v->member[0].links & ~(1u << i);
}

/* Returns whether `text` is the "host:port" of a broker, by its name or by its IP address. */
static bool
is_address_of(struct str text, struct str host, const struct addr *addr)
{
    char named[HOST_BYTES_MAX + 8], numbered[ADDR_TEXT_BYTES];
    snprintf(named, sizeof named, "%.*s:%u", STR_ARG(host), addr->port);
    addr_text(addr, numbered);
    return str_eq_nocase(text, str_of(named)) || str_eq_nocase(text, str_of(numbered));
}

bool
js_is_member(const struct server *s, struct str text)
{
    for (int i = 0; i < OTHERS_MAX; i++) {
        const struct other_broker *o = &s->jetstream->brokers->other[i];
        if (is_known(s->jetstream, o) && is_address_of(text, str_of(o->host), &o->addr))
            return true;
    }
    return is_address_of(text, s->facts.host, &s->facts.self);
}

/* ---- /metrics ---- */

void
js_render_metrics(const struct server *s, struct buf *out)
{
    const struct jetstream *js = s->jetstream;
    uint64_t                up = 0, feeds = 0, tail_bytes = 0, differing = 0;
    for (uint32_t i = 0; i < BUCKET_COUNT; i++)
        differing += replicas_differ(&js->bucket[i]);
    for (uint32_t i = 0; i < js->streams; i++) {
        up += js->log[i].state == LOG_UP;
        differing += replicas_differ(&js->log[i]);
        feeds += js->log[i].feed.state == FEED_ON;
        tail_bytes += js->log[i].feed.window.bytes;
    }
#define METRIC(name, type, value, help)                                                            \
    buf_sayf(out, "# HELP hearsay_%s %s\n# TYPE hearsay_%s %s\nhearsay_%s %llu\n", #name, help,    \
             #name, #type, #name, (unsigned long long)(value));
#include "jetstream/metrics.def"
#undef METRIC
}

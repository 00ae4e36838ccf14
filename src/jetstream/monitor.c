/* monitor.c - checks whether the NATS servers sync to disk, and whether they have free space.
 *
 * A stream acknowledges a message when a majority of its servers has written it, but the servers
 * sync their files only every sync_interval.  Operators should know whether a power cut can lose
 * acknowledged messages.  Only a server's HTTP monitoring port reveals the setting, so a thread of
 * the monitor fetches /varz from each URL in the option nats-monitor.
 *
 * The servers must also never run full.  In nats-server 2.9, the replica that reaches its limit
 * first skips messages, and differs from the other replicas from then on.  So the broker refuses
 * publishes while a server or the NATS account has less free space than disk-reserve.  It polls
 * both every second. */
#include "jetstream/jetstream_private.h"

#include "base/mem.h"
#include "io/clock.h"
#include "io/dial_blocking.h"

#include <stdio.h>

enum {
    POLL_MS      = 1000,
    ANSWER_MS    = 2000,
    ANSWER_BYTES = 1 << 20,
    NS_PER_MS    = 1000000,
    /* A refusal for lack of room counts this long.  The broker renews its lease more often, so it
     * notices that the servers are still full even when no client publishes. */
    REFUSAL_MS = 5000,
};

/* When a server syncs to disk, from best to worst.  The broker reports the worst of all servers.
 * UNREACHABLE: /varz could not be fetched.  UNREPORTED: /varz has no sync_interval, as before
 * nats-server 2.10. */
enum sync { SYNC_ALWAYS, SYNC_UNREACHABLE, SYNC_INTERVAL, SYNC_UNREPORTED };

struct js_monitor {
    struct jetstream *js;
    struct worker    *worker; /* NULL without the option nats-monitor */
    struct mono       poll_at;
    char              durability[JS_WHY_BYTES];
    _Atomic bool      is_stopping;
    uint64_t    server_free_bytes, account_free_bytes; /* UINT64_MAX if unknown or unlimited */
    struct list requests;
    bool        is_full;
    struct mono refusing_until;
    /* The monitor's thread owns the following members while it polls. */
    const char *urls, *ca;
    enum sync   sync;
    uint64_t    free_bytes;          /* of the fullest server */
    char        found[JS_WHY_BYTES]; /* the next value of `durability` */
};

struct url {
    char     host[HOST_BYTES_MAX + 1];
    uint16_t port;
    bool     has_tls;
};

/* Parses "http://HOST[:PORT]" or "https://HOST[:PORT]", optionally followed by "/" or "/varz". */
static bool
read_url(struct str text, struct url *u)
{
    struct str authority;
    uint64_t   port = 0;
    u->has_tls      = str_starts(text, STR("https://"));
    if (!u->has_tls && !str_starts(text, STR("http://")))
        return false;
    text            = str_cut(text, str_index(text, ':') + sizeof "//", text.n);
    struct str path = str_cut(text, str_index(text, '/'), text.n);
    text            = str_cut(text, 0, text.n - path.n);
    if (nats_url_problem(text, &authority) || authority.n != text.n ||
        (path.n > 1 && !str_eq(path, STR("/varz"))))
        return false;
    size_t colon = authority.n;
    while (colon > 0 && authority.p[colon - 1] != ':' && authority.p[colon - 1] != ']')
        colon--;
    bool has_port = colon > 0 && str_to_u64(str_cut(authority, colon, authority.n), &port);
    authority     = has_port ? str_cut(authority, 0, colon - 1) : authority;
    authority     = authority.p[0] == '[' ? str_cut(authority, 1, authority.n - 1) : authority;
    u->port       = has_port ? (uint16_t)port : u->has_tls ? 443 : 80;
    snprintf(u->host, sizeof u->host, "%.*s", STR_ARG(authority));
    return authority.n <= HOST_BYTES_MAX;
}

enum err
js_monitor_check(const struct config *c, struct buf *problem)
{
    struct str rest = str_of(c->nats_monitor), item;
    struct url u;
    while (str_next_item(&rest, &item))
        if (!read_url(item, &u)) {
            buf_sayf(problem,
                     "nats-monitor: write http://HOST:PORT, such as http://localhost:8222");
            return ERR_INVALID;
        }
    return ERR_OK;
}

/* ---- on the monitor's thread ---- */

/* Reads a server's whole HTTP response for /varz into `in`.  Returns false, with the reason in
 * `why`, if that fails. */
static bool
fetch_varz(const struct js_monitor *m, const struct url *u, struct buf *in, struct buf *why)
{
    struct tls_trust *trust = NULL;
    struct dial       d;
    struct buf        out;
    struct mono       end = mono_after(mono_now(), ANSWER_MS);
    if (u->has_tls && tls_trust_load(&trust, *m->ca ? m->ca : NULL, why) != ERR_OK)
        return false;
    dial_init(&d);
    buf_init(&out, 0);
    buf_sayf(&out,
             strchr(u->host, ':') ? "GET /varz HTTP/1.0\r\nHost: [%s]:%u\r\n\r\n"
                                  : "GET /varz HTTP/1.0\r\nHost: %s:%u\r\n\r\n",
             u->host, u->port);
    enum err e = dial_start(&d, u->host, u->port, trust, ANSWER_MS);
    if (e == ERR_OK)
        e = dial_open(&d, end);
    while (e == ERR_OK)
        e = dial_move(&d, &out, in, false, end);
    bool is_whole = e == ERR_STALE && str_holds(str_cut(buf_str(in), 0, 16), STR(" 200")) &&
                    str_holds(buf_str(in), STR("\"server_id\""));
    if (!is_whole)
        buf_sayf(why, "%s",
                 e == ERR_STALE || e == ERR_LIMIT
                     ? "that is not the monitoring port of a NATS server"
                 : d.text[0] != '\0' ? d.text
                                     : "no answer in time");
    dial_close(&d);
    tls_trust_free(trust);
    buf_fini(&out);
    return is_whole;
}

/* Returns the number or word that follows `key` in the JSON text, or an empty text if the key is
 * missing.  /varz has more members than json_parse() accepts, so this is a plain text search. */
static struct str
find_value(struct str text, struct str key)
{
    const uint8_t *at = memmem(text.p, text.n, key.p, key.n);
    if (!at)
        return STR("");
    struct str value = str_trim(str_cut(text, (size_t)(at - text.p) + key.n, text.n));
    size_t     n     = 0;
    while (n < value.n && value.p[n] >= '0' && value.p[n] <= 'z')
        n++;
    return str_cut(value, 0, n);
}

/* A limit (`most`) of 0 means that there is no limit. */
static uint64_t
bytes_left(uint64_t most, uint64_t used)
{
    return most == 0 ? UINT64_MAX : most > used ? most - used : 0;
}

/* Fetches one server's /varz, and merges it into the worst sync setting and the least free space
 * found so far. */
static void
poll_server(struct js_monitor *m, const struct url *u)
{
    struct buf in, why;
    uint64_t   ns = 0, most, used;
    buf_init(&in, ANSWER_BYTES);
    buf_init(&why, 0);
    enum sync sync =
        !fetch_varz(m, u, &in, &why)                                             ? SYNC_UNREACHABLE
        : str_eq(find_value(buf_str(&in), STR("\"sync_always\":")), STR("true")) ? SYNC_ALWAYS
        : str_to_u64(find_value(buf_str(&in), STR("\"sync_interval\":")), &ns)   ? SYNC_INTERVAL
                                                                                 : SYNC_UNREPORTED;
    if (sync > m->sync && sync == SYNC_UNREACHABLE)
        snprintf(m->found, sizeof m->found,
                 "the broker cannot know when the servers sync to disk, since %s:%u does not say "
                 "(%.*s): check the option nats-monitor",
                 u->host, u->port, STR_ARG(str_cut(buf_str(&why), 0, 150)));
    else if (sync > m->sync && sync == SYNC_INTERVAL)
        snprintf(m->found, sizeof m->found,
                 "%s:%u syncs to disk only every %llu ms (sync_interval): if a majority of the "
                 "servers loses power, acknowledged messages of that time may be lost. Set "
                 "sync_interval: always",
                 u->host, u->port, (unsigned long long)ns / NS_PER_MS);
    else if (sync > m->sync)
        snprintf(m->found, sizeof m->found,
                 "%s:%u has no sync_interval, and syncs to disk when it likes: if a majority of "
                 "the servers loses power, acknowledged messages may be lost. Use nats-server 2.10 "
                 "or later, with sync_interval: always",
                 u->host, u->port);
    m->sync = sync > m->sync ? sync : m->sync;
    if (sync != SYNC_UNREACHABLE &&
        str_to_u64(find_value(buf_str(&in), STR("\"max_storage\":")), &most) &&
        str_to_u64(find_value(buf_str(&in), STR("\"storage\":")), &used) &&
        bytes_left(most, used) < m->free_bytes)
        m->free_bytes = bytes_left(most, used);
    buf_fini(&in);
    buf_fini(&why);
}

static void
poll_servers(void *ctx, void *const *job, uint32_t count)
{
    struct js_monitor *m    = ctx;
    struct str         rest = str_of(m->urls), item;
    struct url         u;
    (void)job, (void)count;
    m->sync       = SYNC_ALWAYS;
    m->free_bytes = UINT64_MAX;
    snprintf(m->found, sizeof m->found,
             "acknowledged means on disk: the servers in nats-monitor have sync_interval: always");
    while (!m->is_stopping && str_next_item(&rest, &item) && read_url(item, &u))
        poll_server(m, &u);
}

/* ---- on the loop's thread ---- */

static void
on_done(void *ctx, void *job)
{
    struct js_monitor *m = ctx;
    (void)job;
    m->poll_at           = mono_after(js_now(m->js), POLL_MS);
    m->server_free_bytes = m->free_bytes;
    if (m->is_stopping || strcmp(m->found, m->durability) == 0)
        return;
    memcpy(m->durability, m->found, sizeof m->durability);
    if (m->sync == SYNC_ALWAYS)
        tracef(TRACE_INFO, "jetstream: %s", m->durability);
    else
        tracef(TRACE_WARN, "jetstream: %s", m->durability);
}

static void
on_account(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct js_monitor  *m = ctx;
    struct api_answer   a;
    struct json_members limits;
    (void)tag;
    api_parse_reply(reply, &a);
    if (a.code == API_OK && api_parse_object(json_member(&a.all, STR("limits")), &limits))
        m->account_free_bytes =
            bytes_left(api_number(&limits, "max_storage"), api_number(&a.all, "storage"));
}

uint64_t
js_free_bytes(const struct jetstream *js)
{
    const struct js_monitor *m = js->monitor;
    return m->server_free_bytes < m->account_free_bytes ? m->server_free_bytes
                                                        : m->account_free_bytes;
}

static void
update_is_full(struct js_monitor *m)
{
    uint64_t reserve = m->js->server->config->disk_reserve;
    bool     is_full = js_free_bytes(m->js) < reserve;
    if (is_full && !m->is_full)
        tracef(TRACE_ERROR,
               "jetstream: publishes are refused, since %s has less room than disk-reserve. Give "
               "JetStream more storage, or lower the limits of the streams",
               m->server_free_bytes < reserve ? "a server" : "the account");
    if (!is_full && m->is_full)
        tracef(TRACE_INFO, "jetstream: there is room again");
    m->is_full = is_full;
}

bool
js_is_full(const struct jetstream *js)
{
    return js->monitor->is_full;
}

void
js_monitor_on_answer(struct jetstream *js, const struct api_answer *a)
{
    if (api_lacks_room(a))
        js->monitor->refusing_until = mono_after(js_now(js), REFUSAL_MS);
}

bool
js_lacks_room(const struct jetstream *js)
{
    return js_is_full(js) || !mono_reached(js_now(js), js->monitor->refusing_until);
}

void
js_monitor_tick(struct jetstream *js)
{
    struct js_monitor *m = js->monitor;
    update_is_full(m);
    if (js->is_connected && js->ticks % (POLL_MS / JS_TICK_MS) == 0 && list_is_empty(&m->requests))
        js_send_request(js, &(struct js_request){.call     = "INFO",
                                                 .wait_ms  = JS_REQUEST_TIMEOUT_MS,
                                                 .owner    = &m->requests,
                                                 .on_reply = on_account,
                                                 .ctx      = m});
    if (!m->worker || !mono_reached(js_now(js), m->poll_at))
        return;
    m->poll_at = MONO_NEVER;
    CHECK(worker_give(m->worker, m) == ERR_OK);
}

void
js_monitor_init(struct jetstream *js)
{
    struct js_monitor *m = js->monitor = mem_new(sizeof *m);
    m->js                              = js;
    m->server_free_bytes = m->account_free_bytes = UINT64_MAX;
    list_init(&m->requests);
    m->urls = js->server->config->nats_monitor;
    m->ca   = js->server->config->nats_ca;
    snprintf(m->durability, sizeof m->durability, "%s",
             *m->urls ? "the broker is asking the servers when they sync to disk"
                      : "the broker cannot know when the servers sync acknowledged messages to "
                        "disk (sync_interval), or are nearly full: give it their monitoring ports "
                        "in nats-monitor");
    if (!*m->urls) {
        tracef(TRACE_WARN, "jetstream: %s", m->durability);
        return;
    }
    m->worker = worker_start(&(struct worker_config){.loop     = js->server->loop,
                                                     .name     = "nats-monitor",
                                                     .jobs_max = 1,
                                                     .run      = poll_servers,
                                                     .done     = on_done,
                                                     .ctx      = m});
}

void
js_monitor_fini(struct jetstream *js)
{
    js->monitor->is_stopping = true;
    if (js->monitor->worker)
        worker_stop(js->monitor->worker);
    js_drop_requests(js, &js->monitor->requests);
    mem_free(js->monitor);
    js->monitor = NULL;
}

const char *
js_monitor_durability(const struct jetstream *js)
{
    return js->monitor->durability;
}

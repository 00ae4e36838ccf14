/* What operators ask for: /cluster, health, metrics; and the upgrade to a peer link. */
#include "front/http/http.h"

#include "base/big_endian.h"
#include "codec/http_url.h"
#include "core/types/types_text.h"
#include "front/access.h"
#include "front/connectors.h"
#include "front/group_report.h"
#include "front/key_hash.h"
#include "front/partners.h"
#include "front/rates.h"
#include "front/releases.h"
#include "front/reload.h"
#include "front/render.h"
#include "front/layer.h"

#include <stdio.h>
#include <string.h>

/* ---- /cluster ---- */

static void
flag(struct buf *out, const char *name, bool value)
{
    render_key(out, name);
    render(out, value ? STR("true") : STR("false"));
}

/* "address":…,"host":…,"nonce":… */
static void
identity(struct buf *out, const struct addr *addr, struct str host, uint64_t nonce)
{
    char text[ADDR_TEXT_BYTES];
    addr_text(addr, text);
    render(out, STR("\"address\":"));
    render_text(out, str_of(text));
    render_string(out, "host", host);
    render_key(out, "nonce");
    if (nonce == 0)
        render(out, STR("null"));
    else
        render_hex(out, nonce);
}

static void
number_or_null(struct buf *out, const char *name, uint64_t value)
{
    render_key(out, name);
    if (value == CLUSTER_UNKNOWN)
        render(out, STR("null"));
    else
        render_u64(out, value);
}

/* Who hears the member and is heard by it: addresses. */
static void
links(struct buf *out, const struct cluster_view *v, uint32_t who)
{
    char text[ADDR_TEXT_BYTES];
    bool any = false;
    render_key(out, "links");
    render(out, STR("["));
    for (uint32_t i = 0; i < v->member_count; i++) {
        if (!(who & 1u << i))
            continue;
        addr_text(&v->member[i].addr, text);
        render(out, any ? STR(",") : STR(""));
        render_text(out, str_of(text));
        any = true;
    }
    render(out, STR("]"));
}

static bool
has_mixed_releases(const struct server *s, const struct cluster_view *v)
{
    for (uint32_t i = 0; i < v->member_count; i++) {
        enum release_number release = server_member_release(s, &v->member[i]);
        if (release != RELEASE_UNKNOWN && release != RELEASE_OWN)
            return true;
    }
    return false;
}

static void
members(struct buf *out, const struct server *s, const struct cluster_view *v)
{
    bool names_versions = has_mixed_releases(s, v);
    render_key(out, "members");
    render(out, STR("["));
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct cluster_member *m = &v->member[i];
        render(out, i > 0 ? STR(",{") : STR("{"));
        identity(out, &m->addr, m->host, m->nonce);
        flag(out, "self", m->self);
        flag(out, "linked", m->linked);
        flag(out, "reachable", m->reachable);
        flag(out, "able", m->able);
        flag(out, "away", m->away);
        flag(out, "coordinator", m->coordinator);
        flag(out, "records", m->records);
        flag(out, "large", m->large);
        links(out, v, m->links);
        number_or_null(out, "lag", m->lag);
        number_or_null(out, "heard_ms", m->heard_ms);
        render_string(out, "health", str_of(cluster_member_health(m)));
        if (names_versions)
            render_string_or_null(out, "version", str_of(server_member_version(s, m)));
        render(out, STR("}"));
    }
    render(out, STR("]"));
}

static void
coordinator(struct buf *out, const struct cluster_view *v)
{
    render_key(out, "coordinator");
    if (!v->has_coordinator) {
        render(out, STR("null"));
    } else {
        render(out, STR("{"));
        identity(out, &v->coordinator.addr, v->coordinator.host, v->coordinator.nonce);
        render(out, STR("}"));
    }
    render_count(out, "epoch", v->epoch);
    render_string(out, "election", str_of(v->election));
}

static void
heads(struct buf *out, const struct vector *v)
{
    render_key(out, "heads");
    render(out, STR("["));
    for (uint32_t i = 0; i < v->count; i++) {
        render(out, i > 0 ? STR(",{\"stream\":") : STR("{\"stream\":"));
        render_hex(out, v->at[i].stream);
        render_count(out, "head", v->at[i].seq);
        render(out, STR("}"));
    }
    render(out, STR("]"));
}

/* Clients of this broker. */
static void
mqtt(struct buf *out, const struct server *s)
{
    struct mqtt_counts n = mqtt_server_counts(server_mqtt(s));
    render(out, STR(",\"mqtt\":{\"clients\":"));
    render_u64(out, n.clients);
    render_count(out, "sessions", n.sessions);
    render_count(out, "filters", n.filters);
    render_count(out, "dropped", n.refused_messages + n.too_long + n.expired);
    render_count(out, "refused", n.refused_messages);
    render_count(out, "too_long", n.too_long);
    render_count(out, "expired", n.expired);
    render(out, STR("}"));
}

static void
render_reload(struct buf *out, const struct server *s)
{
    struct reload_result last = server_last_reload(s);
    char                 time[WALL_TEXT_BYTES];
    if (server_count_kept_settings(s) > 0)
        render_count(out, "kept_settings", server_count_kept_settings(s));
    if (last.problem[0] == '\0')
        return;
    wall_text(last.time, time);
    render(out, STR(",\"refused_reload\":{\"time\":"));
    render_text(out, str_of(time));
    render_string_or_null(out, "problem", str_of(last.problem));
    render(out, STR("}"));
}

/* The filter is made of topic names, which a monitor may not be allowed to see. */
static void
render_abandoned(struct buf *out, const struct conn *c, const struct cluster_view *v)
{
    if (v->abandoned_count == 0)
        return;
    bool       shows_filter = conn_may_read_all(c, str_of(v->abandoned_filter));
    struct buf warning      = {0};
    buf_sayf(&warning, "about %llu topics are no longer used",
             (unsigned long long)v->abandoned_count);
    if (shows_filter)
        buf_sayf(&warning, ", above all in '%s'", v->abandoned_filter);
    buf_sayf(&warning, ". %s", ABANDONED_TOPICS_ADVICE);
    render(out, STR(",\"abandoned_topics\":{\"count\":"));
    render_u64(out, v->abandoned_count);
    if (shows_filter)
        render_string(out, "filter", str_of(v->abandoned_filter));
    render_string(out, "warning", buf_str(&warning));
    render(out, STR("}"));
    buf_fini(&warning);
}

enum err
http_cluster(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct server             *s     = conn_server(c);
    const struct server_facts *facts = server_facts(s);
    struct buf                *out   = &h->text;
    struct cluster_view        v;
    (void)ask;

    server_cluster(s, &v);
    buf_reset(out);
    render(out, STR("{\"cluster\":"));
    render_text(out, facts->cluster);
    render_string(out, "version", facts->version);
    render(out, STR(",\"self\":{"));
    identity(out, &facts->self, facts->host, v.self->nonce);
    render(out, STR("}"));
    flag(out, "ready", v.ready.kind == READINESS_READY || v.ready.kind == READINESS_BEHIND);
    render_count(out, "missing", v.ready.missing);
    render_string(out, "disk",
                  str_of(v.ready.disk_hangs ? "hanging"
                         : v.disk_works     ? "ok"
                                            : "full"));
    render_count(out, "lamport", v.lamport);
    render_count(out, "stamp", v.stamp);
    coordinator(out, &v);
    members(out, s, &v);
    heads(out, server_vector(s));
    render_count(out, "lack", v.lack);
    render_count(out, "retained", server_totals(s).retained);
    render_key(out, "key_hash_id");
    render_hex(out, be_get(key_hash_of(STR("id"), STR("")).b, 8));
    flag(out, "io_uring", server_uses_io_uring(s));
    mqtt(out, s);
    server_render_connectors(s, out);
    group_report_all(s, out);
    LAYERS_EACH (l, s, render_status)
        l->render_status(c, out);
    if (server_open_warning(s)) {
        render_string(out, "warning", str_of(server_open_warning(s)));
    }
    render_reload(out, s);
    render_abandoned(out, c, &v);
    if (v.engine.n > 0) {
        render_key(out, "engine");
        render(out, v.engine);
    }
    render(out, STR("}\n"));
    http_reply_json(c, h, buf_str(out));
    return ERR_OK;
}

/* ---- DELETE /cluster/{member} ---- */

enum err
http_forget(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct server *s = conn_server(c);
    uint8_t        room[HTTP_HEAD_BYTES_MAX];
    struct str     text;
    struct addr    addr;

    if (http_url_decode(ask->param, room, &text) != ERR_OK || !server_find_member(s, text, &addr)) {
        http_reply_problem(c, h, 400, "bad_member",
                           "name a member as /cluster shows it, such as 127.0.0.1:3000");
        return ERR_OK;
    }
    enum err e = server_forget(s, &addr);
    if (e == ERR_OK)
        http_reply_json(c, h, STR("{\"forgotten\":true}\n"));
    else if (e == ERR_NOTFOUND)
        http_reply_problem(c, h, 404, "not_found", "no such member: see /cluster");
    else
        http_reply_problem(c, h, 400, "bad_member",
                           "a broker cannot forget itself: stop it, then ask another one");
    return ERR_OK;
}

/* ---- health ---- */

enum err
http_healthz(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)ask;
    http_reply(c, h,
               &(struct http_said){.status = 200, .type = STR("text/plain"), .body = STR("ok\n")});
    return ERR_OK;
}

/* Why clients are better off elsewhere, and what ends that. */
static const char *
detail_of(const struct server *s, const struct readiness *r, char *text, size_t n)
{
    switch (r->kind) {
    case READINESS_SEEKING:
        if (server_is_rebuilding(s))
            return "broker.db was corrupt: this broker waits for another one that has its "
                   "messages; with --accept-empty yes it is ready at once";
        if (r->missing == 0)
            return "this broker is looking for the others that it knows; if it finds none, it is "
                   "ready 10 s after its start";
        snprintf(text, n,
                 "%llu messages that other brokers announced are missing here, and none of those "
                 "brokers is linked: start one that has them",
                 (unsigned long long)r->missing);
        return text;
    case READINESS_CATCHING_UP:
        if (r->has_caught_up && layers_find_unreadiness(s))
            return layers_find_unreadiness(s);
        if (r->missing == 0)
            return "this broker is linked, and waits to hear what the others have";
        snprintf(text, n,
                 "%llu messages that other brokers have are missing here and are being fetched",
                 (unsigned long long)r->missing);
        return text;
    case READINESS_FULL:
    case READINESS_DISK:
        if (server_partners(s))
            return "the NATS servers are full, or have less room than disk-reserve; reading "
                   "continues";
        return r->disk_hangs ? "the disk has not answered within disk-timeout: check it"
                             : "the disk is full or refuses writes; reading continues";
    case READINESS_STREAMS:
        return r->stream_problem;
    case READINESS_ENGINE:
        return server_facts(s)->engine.unavailable;
    case READINESS_NEWCOMER:
        return ACCESS_NEWCOMER_TEXT;
    case READINESS_BEHIND:
        return "this broker is far behind a healthy one: use that broker, and check the network "
               "and the disk of this one";
    case READINESS_READY: /* only for jobs */
        return r->is_slow ? "the disk of this broker is slow, so jobs run faster at another one: "
                            "check the disk"
                          : "this broker keeps stalling, and leaves its jobs to another one: check "
                            "the load of its machine";
    case READINESS_STOPPING:
        break;
    }
    return "this broker is stopping";
}

static const struct http_param ready_rows[] = {
    HTTP_PARAM("for", CHOICE,
               "ask only whether the broker accepts publishes, or whether workers should use it",
               .schema = "'publishes'|'jobs'",
               .wrong  = "write for=publishes or for=jobs, or leave it out"),
};
const struct http_params http_readyz_params = {HTTP_ROWS(ready_rows)};

enum err
http_readyz(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct server      *s = conn_server(c);
    struct readiness    r = server_readiness(s);
    struct http_problem p = {503, "not_ready", NULL};
    char                text[256];
    if (!ask->as.head && http_asks_upgrade(ask->request, STR("websocket")))
        return http_mqtt(c, h, ask);
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_readyz_params, &a))
        return ERR_OK;
    const enum readiness_check check = !a.value[0].text.p                     ? READY_FOR_CLIENTS
                                       : str_eq(a.value[0].text, STR("jobs")) ? READY_FOR_JOBS
                                                                              : READY_FOR_PUBLISHES;
    if (readiness_passes(&r, check)) {
        http_reply(
            c, h,
            &(struct http_said){.status = 200, .type = STR("text/plain"), .body = STR("ready\n")});
        return ERR_OK;
    }
    /* These kinds do not say why publishes are refused. */
    bool is_starting = r.kind == READINESS_SEEKING || r.kind == READINESS_CATCHING_UP;
    if (!r.accepts_publishes &&
        (r.kind == READINESS_READY || (is_starting && check == READY_FOR_PUBLISHES)))
        r.kind = r.stream_problem ? READINESS_STREAMS : READINESS_FULL;
    p.detail = detail_of(s, &r, text, sizeof text);
    if (r.kind == READINESS_FULL || r.kind == READINESS_DISK)
        p.code = "disk_full";
    if (r.kind == READINESS_STREAMS)
        p.code = "too_many_streams";
    buf_reset(&h->text);
    http_problem_text(c, &h->as, &h->text, &p, (struct mark){0});
    h->text.n -= strlen("}\n"); /* it has one member more */
    render_count(&h->text, "missing", r.missing);
    render(&h->text, STR("}\n"));
    http_reply(c, h,
               &(struct http_said){.status = 503, .type = HTTP_PROBLEM, .body = buf_str(&h->text)});
    return ERR_OK;
}

/* ---- /metrics ---- */

enum err
http_metrics(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct buf *out = &h->text;
    (void)ask;

    buf_reset(out);
    server_render_metrics(conn_server(c), out);
    http_reply(c, h,
               &(struct http_said){
                   .status = 200, .type = STR("text/plain; version=0.0.4"), .body = buf_str(out)});
    return ERR_OK;
}

/* ---- /rates ---- */

enum err
http_rates(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct buf *out = &h->text;
    (void)ask;

    buf_reset(out);
    server_render_rates(conn_server(c), out);
    http_reply_json(c, h, buf_str(out));
    return ERR_OK;
}

/* ---- /peer ---- */

enum err
http_peer(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct http_header upgrade = {STR("Upgrade"), STR("hearsay-peer/1")};

    if (ask->as.head || !http_asks_upgrade(ask->request, upgrade.value)) {
        static const struct http_problem problem = {
            426, "upgrade_required",
            "this path is for other brokers, which send Upgrade: hearsay-peer/1"};
        http_reply_problem_with(c, h, &problem, &upgrade);
        return ERR_OK;
    }
    if (!conn_is_at_main_port(c)) {
        http_reply_problem(c, h, 403, "forbidden",
                           "this listener serves only clients: give other brokers the main port");
        return ERR_OK;
    }
    enum err e = server_become_peer(c, ask->rest);
    if (e == ERR_OK)
        return ERR_STALE;
    if (e == ERR_REFUSED)
        return ERR_OK;
    http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_LINKS));
    return ERR_OK;
}

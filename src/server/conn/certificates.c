#include "server/conn/certificates.h"

#include "base/trace.h"
#include "front/refusal.h"
#include "io/clock.h"
#include "server/server_private.h"

enum {
    HOUR_S        = 3600,
    DAY_S         = 24 * HOUR_S,
    WARN_BEFORE_S = 14 * DAY_S,
    WARN_AGAIN_MS = DAY_S * 1000,
    /* A sweep may take a few milliseconds in each turn of the loop. Its work is counted in
     * connections visited, and verifying a certificate again counts as VERIFY_WORK connections. */
    SWEEP_WORK_MAX = 4096,
    VERIFY_WORK    = 256,
};

static int64_t
wall_now_s(void)
{
    return (int64_t)(wall_now().ms / 1000);
}

/* ---- the certificates of clients ---- */

static void
plan_sweep(struct tls_watch *w, int64_t due_s)
{
    if (w->sweep_due_s == 0 || due_s < w->sweep_due_s)
        w->sweep_due_s = due_s;
}

bool
server_trusts_client(const struct conn *c)
{
    int64_t until_s = sock_client_until_s(c->sock, c->server->conns.tls);
    if (until_s == TLS_NO_CERTIFICATE)
        return false;
    int64_t now_s = wall_now_s();
    plan_sweep(&c->server->conns.tls_watch, until_s > now_s ? until_s : now_s);
    return until_s > now_s;
}

static void
end_connection(struct conn *c)
{
    struct trace_about before = conn_about(c, 0);
    conn_report_closing(
        c, "bad_certificate",
        "its certificate has expired, was revoked, or can no longer be verified; sign a new one");
    if (c->front && c->front->ousted)
        c->front->ousted(c);
    conn_finish(c);
    trace_about(before);
}

static void
on_sweep(void *ctx)
{
    struct server    *s     = ctx;
    struct tls_watch *w     = &s->conns.tls_watch;
    int64_t           now_s = wall_now_s();
    for (uint32_t work = 0; work < SWEEP_WORK_MAX; work++) {
        struct conn *c = pool_next(&s->conns.pool, &w->sweep_index);
        if (!c)
            return;
        if (conn_is_closing(c))
            continue;
        if (!sock_client_is_checked(c->sock, s->conns.tls))
            work += VERIFY_WORK;
        int64_t until_s = sock_client_until_s(c->sock, s->conns.tls);
        if (until_s > now_s)
            plan_sweep(w, until_s);
        else if (until_s != TLS_NO_CERTIFICATE)
            end_connection(c);
    }
    loop_timer_set(s->loop, &w->sweep, mono_after(server_now(s), 1));
}

/* A sweep that is under way starts over. */
static void
start_sweep(struct server *s)
{
    struct tls_watch *w = &s->conns.tls_watch;
    w->sweep.fire       = on_sweep;
    w->sweep.ctx        = s;
    w->sweep_index      = 0;
    w->sweep_due_s      = 0;
    loop_timer_set(s->loop, &w->sweep, server_now(s));
}

/* ---- the files ---- */

/* On a reload, an expired certificate does not replace a valid one. At the start an expired
 * certificate is accepted, because clients that do not verify it could otherwise not connect. */
enum err
server_load_tls(struct server *s, struct buf *problem)
{
    const struct config *c    = s->config;
    struct tls_keys     *keys = NULL;
    if (c->tls_cert[0] == '\0' && c->tls_key[0] != '\0') {
        buf_sayf(problem, "tls-key is of no use without tls-cert; name the certificate with it");
        return ERR_INVALID;
    }
    if (c->tls_cert[0] == '\0' && c->tls_client_ca[0] != '\0') {
        buf_sayf(problem, "tls-client-ca needs a certificate of the broker: name it with tls-cert");
        return ERR_INVALID;
    }
    if (c->tls_client_ca[0] == '\0' && c->tls_crl[0] != '\0') {
        buf_sayf(problem,
                 "tls-crl needs the authority that signed the list: name it with tls-client-ca");
        return ERR_INVALID;
    }
    if (c->cluster_key[0] == '\0' && c->cluster_key_optional) {
        buf_sayf(
            problem,
            "cluster-key-optional is of no use without cluster-key; name the key's file with it");
        return ERR_INVALID;
    }
    struct tls_files files   = {c->tls_cert,      c->tls_key, c->cluster_key,
                                c->tls_client_ca, c->tls_crl, c->tls_crl_required};
    bool             is_used = c->tls_cert[0] != '\0' || c->cluster_key[0] != '\0';
    enum err         e       = is_used ? tls_keys_load(&keys, &files, problem) : ERR_OK;
    if (e != ERR_OK)
        return e;
    int64_t now_s = wall_now_s();
    if (s->conns.tls && keys && c->tls_cert[0] != '\0' && tls_keys_expire_s(keys) <= now_s &&
        tls_keys_expire_s(s->conns.tls) > now_s) {
        buf_sayf(problem, "tls-cert: the certificate in '%s' has expired; renew it", c->tls_cert);
        tls_keys_free(keys);
        return ERR_INVALID;
    }
    if (s->conns.tls)
        start_sweep(s);
    tls_keys_free(s->conns.tls);
    s->conns.tls                      = keys;
    s->conns.tls_watch.cert_warned_at = s->conns.tls_watch.crl_warned_at = (struct mono){0};
    return ERR_OK;
}

/* A warning is repeated once a day. */
static bool
may_warn(const struct server *s, struct mono *warned_at)
{
    if (warned_at->ms > 0 && mono_since(server_now(s), *warned_at) < WARN_AGAIN_MS)
        return false;
    *warned_at = server_now(s);
    return true;
}

static void
warn_of_certificate(struct server *s, int64_t now_s)
{
    int64_t left_s = tls_keys_expire_s(s->conns.tls) - now_s;
    if (left_s > WARN_BEFORE_S || !may_warn(s, &s->conns.tls_watch.cert_warned_at))
        return;
    if (left_s <= 0)
        tracef(TRACE_ERROR,
               "the certificate in %s has expired, and clients refuse it: renew it, then send the "
               "broker SIGHUP",
               s->config->tls_cert);
    else
        tracef(TRACE_WARN,
               "the certificate in %s expires in %d days: renew it, then send the broker SIGHUP",
               s->config->tls_cert, (int)(left_s / DAY_S));
}

/* Some lists are valid for only a day, so the warning waits for the last quarter of that time. */
static void
warn_of_revocation_list(struct server *s, int64_t now_s)
{
    struct tls_watch     *w      = &s->conns.tls_watch;
    struct tls_crl_period period = tls_keys_crl_period(s->conns.tls);
    const char *file   = period.is_in_client_ca ? s->config->tls_client_ca : s->config->tls_crl;
    int64_t     left_s = period.end_s - now_s;
    if (left_s > WARN_BEFORE_S || (left_s > 0 && left_s > (period.end_s - period.begin_s) / 4))
        return;
    if (w->is_crl_outdated != (left_s <= 0))
        w->crl_warned_at = (struct mono){0};
    w->is_crl_outdated = left_s <= 0;
    if (!may_warn(s, &w->crl_warned_at))
        return;
    if (w->is_crl_outdated)
        tracef(TRACE_ERROR,
               "a revocation list in %s is outdated, so the broker refuses every certificate of "
               "its authority: replace the list with a new one, then send the broker SIGHUP",
               file);
    else
        tracef(TRACE_WARN,
               "a revocation list in %s becomes outdated in %d hours, and the broker will then "
               "refuse every certificate of its authority: replace the list with a new one, then "
               "send the broker SIGHUP",
               file, (int)(left_s / HOUR_S));
}

void
server_tick_tls(struct server *s)
{
    const struct tls_watch *w     = &s->conns.tls_watch;
    int64_t                 now_s = wall_now_s();
    if (w->sweep_due_s != 0 && w->sweep_due_s <= now_s && w->sweep.slot == 0)
        start_sweep(s);
    if (!s->conns.tls || s->config->tls_cert[0] == '\0')
        return;
    warn_of_certificate(s, now_s);
    warn_of_revocation_list(s, now_s);
}

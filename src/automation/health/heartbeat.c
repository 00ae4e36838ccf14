#include "automation/health/heartbeat.h"

#include "base/hash.h"
#include "base/trace.h"
#include "io/tls_authorities.h"
#include "automation/hooks/hook_url.h"

#include <stdio.h>

enum {
    /* Uptime Kuma expects a call each minute by default, so one call may fail. */
    EVERY_MS         = 25000,
    TIMEOUT_MS       = 10000,
    ANSWER_BYTES_MAX = 64 << 10,
};

enum err
heartbeat_check(const char *url, struct buf *problem)
{
    if (url[0] == '\0')
        return ERR_OK;
    const char *why = strchr(url, '{') ? "it has no placeholders: write '{' as %7B"
                                       : hook_url_problem(str_of(url));
    why             = why ? why : http_client_load();
    if (why)
        buf_sayf(problem, "heartbeat-url: %s", why);
    return why ? ERR_INVALID : ERR_OK;
}

static void
on_answer(void *ctx, const struct http_client_answer *answer)
{
    struct heartbeat *h          = ctx;
    bool              has_failed = answer->status / 100 != 2;
    char              status[48];
    snprintf(status, sizeof status, "the server answers with status %d", answer->status);
    if (has_failed && !h->is_failing)
        tracef(TRACE_WARN, "heartbeat-url: %s. Check the URL and the network",
               answer->error ? answer->error : status);
    else if (!has_failed && h->is_failing)
        tracef(TRACE_INFO, "heartbeat-url: the server answers again");
    h->is_failing = has_failed;
}

void
heartbeat_send_if_due(struct heartbeat *h, struct loop *loop, const char *url)
{
    uint64_t url_hash = hash64(str_of(url));
    if (url[0] == '\0' || (url_hash == h->url_hash && !mono_reached(loop_now(loop), h->next_at)))
        return;
    h->is_failing &= url_hash == h->url_hash;
    h->url_hash = url_hash;
    h->next_at  = mono_after(loop_now(loop), EVERY_MS);
    h->client   = h->client ? h->client : http_client_new(loop);

    struct buf why      = {0};
    bool       is_https = str_eq_nocase(str_cut(str_of(url), 0, 6), STR("https:"));
    const struct http_client_request request = {
        .url              = url,
        .ca_file          = "",
        .authorities      = is_https ? tls_authorities_load("", &why) : NULL,
        .timeout_ms       = TIMEOUT_MS,
        .answer_bytes_max = ANSWER_BYTES_MAX,
        .on_answer        = on_answer,
        .ctx              = h,
    };
    buf_sayf(&why, "%c", '\0');
    if (is_https && !request.authorities)
        on_answer(h, &(struct http_client_answer){.error = (const char *)buf_str(&why).p});
    else
        http_client_send(h->client, &request);
    tls_authorities_drop(request.authorities);
    buf_fini(&why);
}

void
heartbeat_fini(struct heartbeat *h)
{
    http_client_free(h->client);
}

/* server_metrics.c - renders the rows of metrics.def in the text format of Prometheus, for GET
 * /metrics. */
#include "server/server_private.h"

#include "base/blob.h"
#include "core/members/bully.h"
#include "core/gossip/gossip.h"
#include "core/log/batch.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "core/unstored.h"
#include "front/connectors.h"
#include "front/render.h"
#include "server/dispatch/group_watch.h"
#include "server/embedded/embedded.h"

#define HEAD(name, type, help)                                                                     \
    render(out, STR("# HELP hearsay_" #name " " help "\n# TYPE hearsay_" #name " " #type "\n"))

void
metric_render(struct buf *out, const char *name, const char *type, const char *help, uint64_t value)
{
    buf_sayf(out, "# HELP hearsay_%s %s\n", name, help);
    buf_sayf(out, "# TYPE hearsay_%s %s\nhearsay_%s %llu\n", name, type, name,
             (unsigned long long)value);
}

static void
render_seconds(struct buf *out, uint64_t us)
{
    buf_sayf(out, "%llu.%06u\n", (unsigned long long)us / 1000000, (unsigned)(us % 1000000));
}

static void
render_histogram(struct buf *out, const char *name, const struct durations *h)
{
    unsigned long long sum = 0;
    for (int i = 0; i < DURATIONS_STEPS; i++) {
        sum += h->count[i];
        buf_sayf(out, "%s_bucket{le=\"%g\"} %llu\n", name, durations_step_us[i] / 1e6, sum);
    }
    sum += h->count[DURATIONS_STEPS];
    buf_sayf(out, "%s_bucket{le=\"+Inf\"} %llu\n%s_sum ", name, sum, name);
    render_seconds(out, h->total_us);
    buf_sayf(out, "%s_count %llu\n", name, sum);
}

static void
render_connector_metrics(const struct server *s, struct buf *out)
{
    struct connector_report r;
#define METRIC(metric, type, value, help)                                                          \
    HEAD(metric, type, help);                                                                      \
    for (const struct connector *at = NULL; server_next_connector(s, &at, &r);)                    \
        buf_sayf(out, "hearsay_" #metric "{kind=\"%s\",name=\"%s\"} %llu\n", r.kind, r.name,       \
                 (unsigned long long)(value));
#include "server/connector_metrics.def"
#undef METRIC
}

/* The text may come from the far side, so the label keeps only characters that need no escape. */
static void
render_connector_errors(const struct server *s, struct buf *out)
{
    struct connector_report r;
    HEAD(connector_last_error_timestamp_seconds, gauge, "when the error in the label happened");
    for (const struct connector *at = NULL; server_next_connector(s, &at, &r);) {
        if (*r.last_error == '\0')
            continue;
        buf_sayf(out,
                 "hearsay_connector_last_error_timestamp_seconds{kind=\"%s\",name=\"%s\",error=\"",
                 r.kind, r.name);
        for (const uint8_t *c = (const uint8_t *)r.last_error; *c != '\0'; c++) {
            bool is_plain = *c >= ' ' && *c <= '~' && *c != '"' && *c != '\\';
            render(out, is_plain ? (struct str){c, 1} : STR("?"));
        }
        buf_sayf(out, "\"} %lld\n", (long long)(r.last_error_time.ms / 1000));
    }
}

static void
render_alarm_metrics(const struct server *s, struct buf *out)
{
    struct connector_report r;
    HEAD(alarms_on, gauge, "topics for which the alarm is on; 0 where another broker runs it");
    for (const struct connector *at = NULL; server_next_connector(s, &at, &r);)
        if (strcmp(r.kind, "alarm") == 0)
            buf_sayf(out, "hearsay_alarms_on{name=\"%s\"} %llu\n", r.name,
                     (unsigned long long)r.alarms_on);
}

static void
render_member_metrics(const struct server *s, struct buf *out)
{
    struct cluster_view view;
    char                address[ADDR_TEXT_BYTES];
    server_cluster(s, &view);
    HEAD(member_ill, gauge,
         "1 when the member cannot store, is behind or slow, keeps stalling, or is unreachable");
    for (uint32_t i = 0; i < view.member_count; i++) {
        const struct cluster_member *m = &view.member[i];
        addr_text(&m->addr, address);
        buf_sayf(out, "hearsay_member_ill{member=\"%s\"} %d\n", address,
                 !m->reachable || m->illness != ILLNESS_NONE);
    }
}

void
server_render_metrics(const struct server *s, struct buf *out)
{
    const struct broker       *b     = s->embedded->broker;
    const struct server_facts *facts = server_facts(s);
    struct server_counters     n     = server_counters(s);
    struct mqtt_counts         mqtt  = mqtt_server_counts(s->mqtt);
    struct mono                now   = server_now(s);

#define METRIC(name, type, value, help) metric_render(out, #name, #type, help, (uint64_t)(value));
#define EMBEDDED(name, type, value, help)                                                          \
    if (b) {                                                                                       \
        METRIC(name, type, value, help)                                                            \
    }
#define SECONDS(name, value, help)                                                                 \
    HEAD(name, gauge, help);                                                                       \
    render(out, STR("hearsay_" #name " "));                                                        \
    render_seconds(out, value);
#define HISTOGRAM(name, value, help)                                                               \
    HEAD(name, histogram, help);                                                                   \
    render_histogram(out, "hearsay_" #name, &(value));
#include "server/metrics.def"
#undef HISTOGRAM
#undef SECONDS
#undef EMBEDDED
#undef METRIC
    LAYERS_EACH (l, s, render_metrics)
        l->render_metrics(s, out);
    if (b)
        render_member_metrics(s, out);
    if (!list_is_empty(&s->connectors)) {
        render_connector_metrics(s, out);
        render_connector_errors(s, out);
    }
    group_watch_render_metrics(s, out);
    if (s->alarms.existing)
        render_alarm_metrics(s, out);
    if (s->engine->render_metrics)
        s->engine->render_metrics(s, out);
}

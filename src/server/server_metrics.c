/* server_metrics.c - renders the rows of metrics.def in the text format of Prometheus, for GET
 * /metrics. */
#include "server/server_private.h"

#include "base/blob.h"
#include "core/members/bully.h"
#include "core/gossip/gossip.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "core/unstored.h"
#include "front/render.h"
#include "server/embedded/embedded.h"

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

void
server_render_metrics(const struct server *s, struct buf *out)
{
    const struct broker       *b     = s->embedded->broker;
    const struct server_facts *facts = server_facts(s);
    struct server_counters     n     = server_counters(s);
    struct mqtt_counts         mqtt  = mqtt_server_counts(s->mqtt);
    struct mono                now   = server_now(s);

#define HEAD(name, type, help)                                                                     \
    render(out, STR("# HELP hearsay_" #name " " help "\n# TYPE hearsay_" #name " " #type "\n"))
#define METRIC(name, type, value, help)                                                            \
    HEAD(name, type, help);                                                                        \
    render(out, STR("hearsay_" #name " "));                                                        \
    render_u64(out, (uint64_t)(value));                                                            \
    render(out, STR("\n"));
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
#undef HEAD
    if (s->engine->render_metrics)
        s->engine->render_metrics(s, out);
}

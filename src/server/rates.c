#include "server/rates.h"

#include "front/render.h"
#include "io/sock_batch.h"
#include "io/threads.h"
#include "server/server_private.h"

enum { INTERVAL_MS_MIN = 1500 }; /* every second tick, even if ticks are not exactly on time */

void
rates_tick(struct server *s)
{
    struct rates *r   = &s->rates;
    struct mono   now = server_now(s);
    if (r->sample_count > 0) {
        struct mono last = r->ring[(r->sample_count - 1) % RATES_SAMPLES].time;
        if (!mono_reached(now, mono_after(last, INTERVAL_MS_MIN)))
            return;
    }
    r->ring[r->sample_count++ % RATES_SAMPLES] = (struct rates_sample){
        .time        = now,
        .publishes   = s->counters.publishes,
        .deliveries  = s->counters.deliveries,
        .connections = s->counters.conns_open,
        .file_bytes  = s->counters.file_bytes,
    };
}

static void
render_disk(const struct server *s, struct buf *out)
{
    const struct config *c          = s->config;
    uint64_t             free_bytes = s->counters.disk_free_bytes;
    buf_sayf(out,
             ",\"disk\":{\"file_bytes\":%llu,\"free_bytes\":%llu,\"retention_ms\":%llu,"
             "\"retention_bytes\":%llu",
             (unsigned long long)s->counters.file_bytes,
             (unsigned long long)(free_bytes > c->disk_reserve ? free_bytes - c->disk_reserve : 0),
             (unsigned long long)c->retention,
             (unsigned long long)config_quota_bytes(c->retention_bytes, s->counters.disk_bytes));
    render_count(out, "wal_bytes", s->counters.wal_bytes);
    if (s->rates.backup_time.ms > 0)
        render_time(out, "backup_time", s->rates.backup_time);
    buf_sayf(out, "}");
}

void
server_render_rates(const struct server *s, struct buf *out)
{
    const struct rates *r = &s->rates;
    uint64_t first        = r->sample_count > RATES_SAMPLES ? r->sample_count - RATES_SAMPLES : 0;
    buf_sayf(out, "{\"intervals\":[");
    for (uint64_t i = first; i + 1 < r->sample_count; i++) {
        const struct rates_sample *from = &r->ring[i % RATES_SAMPLES];
        const struct rates_sample *to   = &r->ring[(i + 1) % RATES_SAMPLES];
        buf_sayf(out,
                 "%s{\"length_ms\":%llu,\"publishes\":%llu,\"deliveries\":%llu,"
                 "\"connections\":%llu,\"file_bytes\":%llu}",
                 i > first ? "," : "", (unsigned long long)(to->time.ms - from->time.ms),
                 (unsigned long long)(to->publishes - from->publishes),
                 (unsigned long long)(to->deliveries - from->deliveries),
                 (unsigned long long)to->connections, (unsigned long long)to->file_bytes);
    }
    buf_sayf(out, "]");
    if (s->counters.disk_bytes > 0)
        render_disk(s, out);
    buf_sayf(out, "}\n");
}

bool
server_uses_io_uring(struct server *s)
{
    return !threads_are_eager(s->loop) && sock_batch_obtain_ring(s->loop);
}

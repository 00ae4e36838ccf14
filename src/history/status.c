#include "history/status.h"

#include "front/render.h"
#include "history/server/statistics.h"
#include "history/state.h"
#include "server/server_private.h"

enum { LOSS_S = 3600 }; /* a lost reading is a fault for this long */

void
history_render_status(const struct server *s, struct buf *out)
{
    const struct statistics_report r       = server_statistics_report(s);
    const struct query_budget     *queries = s->history->queries;
    buf_sayf(out, ",\"queries\":{\"running\":%u", queries->running_count);
    render_count(out, "waiting", queries->waiting_count);
    render_count(out, "refused", queries->refused_count);
    render(out, STR("}"));
    if (!r.state)
        return;
    buf_sayf(out, ",\"statistics\":{\"state\":\"%s\"", r.state);
    if (r.problem)
        render_string(out, "problem", str_of(r.problem));
    if (r.warning[0] != '\0')
        render_string(out, "warning", str_of(r.warning));
    render_count(out, "series", r.status.series_count);
    render_count(out, "bytes", r.status.file_bytes);
    render_count(out, "disk_bytes", r.status.disk_bytes);
    render_count(out, "lag", r.lag);
    render_count(out, "lag_ms", r.lag_ms);
    render_count(out, "missed", r.status.missed);
    render_count(out, "refused", r.status.refused);
    render_count(out, "hole_hours", r.hole_hours);
    render_count(out, "hole_messages", r.status.hole_messages);
    render_count(out, "readings_bytes", r.status.block_bytes);
    render_count(out, "readings_days", r.status.readings_days);
    if (r.status.readings_topics[0] != '\0')
        render_string(out, "readings_topics", str_of(r.status.readings_topics));
    render_count(out, "damaged_blocks", r.status.damaged_blocks);
    render(out, STR("}"));
}

void
history_render_metrics(const struct server *s, struct buf *out)
{
    const struct statistics_report sums    = server_statistics_report(s);
    const struct query_budget     *queries = s->history->queries;
#define ALWAYS(name, type, value, help) metric_render(out, #name, #type, help, (uint64_t)(value));
#define METRIC(name, type, value, help)                                                            \
    if (sums.state)                                                                                \
    ALWAYS(name, type, value, help)
#include "history/metrics.def"
#undef METRIC
#undef ALWAYS
}

void
history_find_fault(struct server *s, const char *broker, struct layer_fault *fault)
{
    const struct statistics_report r = server_statistics_report(s);
    struct history_state          *h = s->history;
    if (h->watched_s++ == 0)
        h->lost_count = r.status.missed;
    if (!r.state)
        return;
    fault->subject = "statistics";
    if (r.status.missed + r.status.refused > h->lost_count)
        h->loss_until_s = h->watched_s + LOSS_S;
    if (r.problem) {
        fault->may_pass = true;
        buf_sayf(&fault->sentence, "The statistics of the broker %s pause, because %s.", broker,
                 r.problem);
        return;
    }
    h->lost_count = r.status.missed + r.status.refused;
    bool has_lost = h->watched_s < h->loss_until_s || strcmp(r.state, "damaged") == 0;
    if (has_lost || r.status.room >= ROOM_NONE)
        buf_sayf(&fault->sentence, "The statistics of the broker %s have %s: see 'hearsay status'.",
                 broker, has_lost ? "lost readings" : "no room for readings");
    else if (r.may_need_backup)
        buf_sayf(&fault->sentence,
                 "The statistics of the broker %s may have lost readings: see 'hearsay status'.",
                 broker);
}

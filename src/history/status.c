#include "history/status.h"

#include "front/access.h"
#include "front/render.h"
#include "history/server/statistics.h"
#include "history/state.h"
#include "server/server_private.h"

enum { LOSS_S = 3600 }; /* a lost reading is a fault for this long */

/* A monitor may read the status, but not every topic. */
static void
render_warning(const struct conn *asker, const struct statistics_report *r, struct buf *out)
{
    struct buf text = {0};
    buf_sayf(&text, "%s", r->warning);
    if (r->wide_topic && conn_may_read(asker, str_of(r->wide_topic)))
        buf_sayf(&text,
                 ". A body of the topic '%s' had too many fields or texts: split it, or set "
                 "statistics = no for it",
                 r->wide_topic);
    render_string(out, "warning", buf_str(&text));
    buf_fini(&text);
}

void
history_render_status(const struct conn *asker, struct buf *out)
{
    const struct server           *s       = conn_server(asker);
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
        render_warning(asker, &r, out);
    render_count(out, "series", r.status.series_count);
    render_count(out, "bytes", r.status.file_bytes);
    render_count(out, "disk_bytes", r.status.disk_bytes);
    render_count(out, "lag", r.lag);
    render_count(out, "lag_ms", r.lag_ms);
    render_count(out, "missed", r.status.missed);
    render_count(out, "refused", r.status.refused);
    render_count(out, "hole_hours", r.hole_hours);
    render_count(out, "hole_messages", r.status.hole_messages);
    render_count(out, "outdated_hours", r.status.outdated_hours);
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

/* A limit raises the alarm, but does not make the broker ill.  A body with too many fields does
 * neither: most such bodies are orders or documents, whose fields nobody wants counted. */
void
history_find_fault(struct server *s, const char *broker, struct layer_fault *fault)
{
    const struct statistics_report r             = server_statistics_report(s);
    struct history_state          *h             = s->history;
    const uint64_t                 refused_count = r.status.refused - r.status.too_wide;
    if (h->watched_s++ == 0)
        h->missed_count = r.status.missed;
    if (!r.state)
        return;
    fault->subject = "statistics";
    if (r.status.missed > h->missed_count)
        h->loss_until_s = h->watched_s + LOSS_S;
    if (refused_count > h->refused_count)
        h->refusal_until_s = h->watched_s + LOSS_S;
    if (r.problem) {
        fault->may_pass = true;
        buf_sayf(&fault->sentence, "The statistics of the broker %s pause, because %s.", broker,
                 r.problem);
        return;
    }
    h->missed_count  = r.status.missed;
    h->refused_count = refused_count;
    bool is_harmed   = h->watched_s < h->loss_until_s || strcmp(r.state, "damaged") == 0;
    bool has_lost    = is_harmed || h->watched_s < h->refusal_until_s;
    fault->is_limit  = !is_harmed && !r.may_need_backup;
    if (has_lost || r.status.room >= ROOM_NONE)
        buf_sayf(&fault->sentence, "The statistics of the broker %s have %s: see 'hearsay status'.",
                 broker, has_lost ? "lost readings" : "no room for readings");
    else if (r.may_need_backup)
        buf_sayf(&fault->sentence,
                 "The statistics of the broker %s may have lost readings: see 'hearsay status'.",
                 broker);
}

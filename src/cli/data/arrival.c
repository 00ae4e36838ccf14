#include "cli/data/arrival.h"

#include "cli/cli.h"
#include "cli/data/overlap.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"
#include "cli/stop.h"
#include "io/clock.h"
#include "series/influx_topic.h"
#include "store/statistics/statistics.h"

/* The series below $influx, which are not always listed, may take the other nine tenths. */
enum { SAFE_SERIES_MAX = STATISTICS_SERIES_MAX / 10 };

enum { POLL_US = 250000, SETTLED_POLLS = 12 };

/* Returns the size of the statistics if they are full, or else 0. */
static uint64_t
measure_if_full(struct hearsay *h)
{
    const char *body;
    size_t      bytes;
    struct view view;
    if (hearsay_get(h, "/cluster", NULL, 0, &body, &bytes) != HEARSAY_OK ||
        !view_open(&view, (struct str){(const uint8_t *)body, bytes}) ||
        !view_get(&view, "statistics") || !view_open(&view, view_get(&view, "statistics")->raw) ||
        !view_get(&view, "state") || !str_eq(view_get(&view, "state")->raw, STR("full")))
        return 0;
    return view_count(&view, "bytes");
}

/* Full statistics remove their oldest rows within seconds, and those are the imported ones. Returns
 * false if they are not full. */
static bool
wait_for_removals(struct hearsay *h, const struct options *o)
{
    uint64_t least_bytes = measure_if_full(h);
    if (least_bytes == 0)
        return false;
    cli_sayf(o, "warning: the broker's statistics are full, and lose their oldest readings: raise "
                "statistics-bytes or free some disk, and import the file again\n");
    for (int polls = 0; polls < SETTLED_POLLS && stop_signal() == 0; polls++) {
        thread_sleep_us(POLL_US);
        const uint64_t bytes = measure_if_full(h);
        if (bytes < least_bytes) {
            least_bytes = bytes;
            polls       = 0;
        }
    }
    return true;
}

static void
report_missing(const struct options *o, const struct spool_name *example, uint64_t count)
{
    struct buf name = {0};
    plain_add(&name, example->topic->text, PLAIN_LINE);
    buf_sayf(&name, "%s", example->text.n > 0 ? "#" : "");
    plain_add(&name, example->text, PLAIN_LINE);
    cli_sayf(o,
             "the broker left out %llu series, such as %.*s: keep the file, and check the broker's "
             "log, its option statistics and its [topic] sections\n",
             (unsigned long long)count, STR_ARG(buf_str(&name)));
    buf_fini(&name);
}

/* The broker does not list the topics that have only texts, so any refusal may concern them. */
static bool
has_all_series(const struct spool *spool, const struct options *o, bool has_refusals)
{
    const struct spool_name *example   = NULL;
    uint64_t                 count     = 0;
    bool                     is_unsure = false;
    for (size_t i = 0; i < spool->names.count; i++) {
        const struct spool_name   *name = spool->name[i];
        const struct spool_series *x    = name->series;
        is_unsure |= has_refusals && !name->topic && name->series_count == 0 &&
                     influx_topic_has_prefix(name->text);
        if (name->topic && x && x->count > 0 &&
            x->known_days.from > time_index(x->last_ns, NS_PER_MS) && count++ == 0)
            example = name;
    }
    if (example)
        report_missing(o, example, count);
    else if (is_unsure)
        cli_sayf(o,
                 "the broker may have left out measurements that have only texts: keep the file\n");
    return !example && !is_unsure;
}

bool
arrival_check(struct history_input *in, struct hearsay *h, const struct options *o,
              bool has_refusals)
{
    if (!wait_for_removals(h, o) && !has_refusals &&
        in->listed_count + in->spool.series_count < SAFE_SERIES_MAX)
        return true;
    return overlap_list_series(&in->spool, h, o, &in->listed_count) == EXIT_OK &&
           has_all_series(&in->spool, o, has_refusals);
}

#include "cli/history/arrival.h"

#include "cli/cli.h"
#include "cli/history/exclusions.h"
#include "cli/history/overlap.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"
#include "cli/stop.h"
#include "io/clock.h"
#include "history/store/statistics.h"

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

#define BROKER_ADVICE                                                                              \
    "keep the file, and check the broker's log, its option statistics and its [topic] sections"

struct missing_series {
    const struct spool_name *example;
    uint64_t                 count;
};

static void
note_missing(struct missing_series *m, const struct spool_name *name)
{
    if (m->count++ == 0)
        m->example = name;
}

static void
report_missing(const struct options *o, const char *verb, struct missing_series m,
               const char *advice)
{
    struct buf name = {0};
    plain_add(&name, m.example->topic->text, PLAIN_LINE);
    buf_sayf(&name, "%s", m.example->text.n > 0 ? "#" : "");
    plain_add(&name, m.example->text, PLAIN_LINE);
    cli_sayf(o, "the broker %s out %llu series, such as %.*s: %s\n", verb,
             (unsigned long long)m.count, STR_ARG(buf_str(&name)), advice);
    buf_fini(&name);
}

static void
report_excluded(const struct spool *spool, const struct options *o, const char *verb)
{
    struct missing_series excluded = {0};
    for (size_t i = 0; i < spool->names.count; i++) {
        const struct spool_name *name = spool->name[i];
        if (name->topic && name->topic->is_excluded &&
            (name->series || name->last_text_ns != INT64_MIN))
            note_missing(&excluded, name);
    }
    if (excluded.count > 0)
        report_missing(o, verb, excluded,
                       "a [topic] section says statistics = no; keep the file if you need them");
}

/* Returns the broker's answers without the points of the excluded topics. */
static struct arrival
subtract_excluded(const struct spool *spool, struct arrival a)
{
    for (size_t i = 0; i < spool->names.count; i++) {
        const struct spool_name *topic = spool->name[i];
        if (!topic->is_excluded)
            continue;
        const uint64_t valued_count = topic->point_count - topic->empty_count;
        a.refused_count -=
            (uint64_t)time_min((int64_t)a.refused_count, (int64_t)topic->point_count);
        a.excluded_count -= (uint64_t)time_min((int64_t)a.excluded_count, (int64_t)valued_count);
    }
    return a;
}

/* The broker does not list the fields that have only texts, so its answers have to vouch for them.
 */
static bool
has_all_series(const struct spool *spool, const struct options *o, struct arrival a)
{
    struct missing_series missing   = {0};
    bool                  has_texts = false;
    for (size_t i = 0; i < spool->names.count; i++) {
        const struct spool_name   *name = spool->name[i];
        const struct spool_series *x    = name->series;
        if (!name->topic || name->topic->is_excluded)
            continue;
        const bool is_text = !x && name->last_text_ns != INT64_MIN && a.keeps_texts;
        has_texts |= is_text;
        const bool is_missing =
            is_text ? a.has_reasons && time_index(name->last_text_ns, NS_PER_MS) < a.kept_from_ms
                    : x && x->count > 0 && x->known_days.from > time_index(x->last_ns, NS_PER_MS);
        if (is_missing)
            note_missing(&missing, name);
    }
    const bool is_unsure = has_texts && a.refused_count > 0 && !a.has_reasons;
    if (missing.count > 0)
        report_missing(o, "left", missing, BROKER_ADVICE);
    else if (a.excluded_count > 0)
        cli_sayf(o, "a rule or a limit has kept out readings of %llu point%s: " BROKER_ADVICE "\n",
                 (unsigned long long)a.excluded_count, history_plural(a.excluded_count));
    else if (is_unsure)
        cli_sayf(o, "the broker may have left out series that have only texts: keep the file\n");
    return missing.count == 0 && a.excluded_count == 0 && !is_unsure;
}

bool
arrival_check(struct history_input *in, struct hearsay *h, const struct options *o,
              const struct arrival *a)
{
    if (!wait_for_removals(h, o) && a->refused_count == 0 &&
        in->listed_count + in->spool.series_count < SAFE_SERIES_MAX)
        return true;
    exclusions_mark_topics(&in->spool, h);
    report_excluded(&in->spool, o, "left");
    return overlap_list_series(&in->spool, h, o, &in->listed_count) == EXIT_OK &&
           has_all_series(&in->spool, o, subtract_excluded(&in->spool, *a));
}

void
arrival_predict(struct history_input *in, struct hearsay *h, const struct options *o)
{
    exclusions_mark_topics(&in->spool, h);
    report_excluded(&in->spool, o, "would leave");
}

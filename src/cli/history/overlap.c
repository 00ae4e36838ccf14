/* The spool yields one topic after the other, in the order of time.  A *batch* is a part of one
 * topic that fits into memory, and the broker's readings for its times stream past it. */
#include "cli/history/overlap.h"

#include "base/mem.h"
#include "cli/history/aliases.h"
#include "cli/history/broker_readings.h"
#include "cli/history/history_list.h"
#include "cli/stop.h"
#include "core/types/types_text.h"

#include <stdlib.h>

enum {
    BATCH_READINGS  = 200000, /* a batch then ends with its hour, or else at twice this count */
    SINGLE_REACH_MS = 60000,  /* of a series with only one time, which has no interval */
    HOURS_ASKED     = 5000,   /* in one request */
    /* For a mere warning, a batch is compared with this many readings more than it has itself. */
    SPARE_READINGS = 2000000,
};

struct candidate {
    int64_t  ms;
    uint64_t ordinal;    /* the spool's `read_count` */
    uint32_t field;      /* the index of its name */
    uint32_t hour_count; /* the broker's numbers in its hour; only the hour's first one has this */
    bool     is_number, is_text, overlaps, has_same_time, is_in_bare_hour;
};

/* The candidates of one field.  The broker's numbers have passed those before `next`, and its
 * readings of any kind those before `next_word`. */
struct slice {
    size_t  begin, next, next_word, end;
    int64_t reach_ms; /* half of the usual interval; it outlasts the batch */
};

struct comparison {
    struct history_input  *in;
    struct broker_readings broker;
    enum hearsay_status    status;
    bool                   fills_gaps;

    const struct spool_name *topic; /* of the batch */
    bool                     is_thorough;
    struct candidate        *at;
    size_t                   count, seen_count; /* the latter: of the broker's readings */
    struct slice            *slices;            /* by the index of a name */
    struct aliases           aliases;           /* their owners are such indexes */
    int64_t                  seen_ms;           /* the time of the broker's latest sample */
    struct span              own_bare;          /* broker.bare also has the hours of aliases */

    uint64_t         overlap_count, bare_count, replaced_count;
    bool             is_partial; /* more readings may overlap */
    struct candidate example;
};

/* ---- the broker's series ---- */

struct listing {
    struct spool *spool;
    uint64_t     *count;
    struct buf    topic, field, time;
};

static void
note_days(void *ctx, struct str object)
{
    struct listing *l = ctx;
    struct view     series;
    struct span     days;
    ++*l->count;
    if (!view_open(&series, object))
        return;
    const struct spool_name *field = spool_find(l->spool, view_text(&series, "topic", &l->topic),
                                                view_text(&series, "field", &l->field));
    if (field && field->series &&
        reading_parse_time(view_text(&series, "since", &l->time), &days.from) &&
        reading_parse_time(view_text(&series, "until", &l->time), &days.until))
        field->series->known_days = days;
    else if (field && field->series)
        field->series->known_days = SPAN_ALL;
}

int
overlap_list_series(struct spool *spool, struct hearsay *h, const struct options *o,
                    uint64_t *count)
{
    struct listing l = {.spool = spool, .count = count};
    *count           = 0;
    for (size_t i = 0; i < spool->names.count; i++)
        if (spool->name[i]->series)
            spool->name[i]->series->known_days = SPAN_NONE;
    int code = history_visit_series(h, o, "#", note_days, &l);
    if (code == EXIT_OK && spool->has_written_points)
        code = history_visit_series(h, o, "$influx/#", note_days, &l);
    buf_fini(&l.topic);
    buf_fini(&l.field);
    buf_fini(&l.time);
    return code;
}

/* ---- a batch ---- */

static int
compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->field != y->field)
        return x->field < y->field ? -1 : 1;
    return (x->ordinal > y->ordinal) - (x->ordinal < y->ordinal);
}

static int
compare_intervals(const void *a, const void *b)
{
    const int64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* Sorts the batch into slices, and returns the times that they reach. */
static struct span
make_slices(struct comparison *c)
{
    struct span times     = SPAN_NONE;
    int64_t    *intervals = mem_new(c->count * sizeof *intervals);
    qsort(c->at, c->count, sizeof *c->at, compare_candidates);
    for (size_t begin = 0, end; begin < c->count; begin = end) {
        struct slice *s     = &c->slices[c->at[begin].field];
        size_t        count = 0;
        for (end = begin + 1; end < c->count && c->at[end].field == c->at[begin].field; end++)
            if (c->at[end].ms > c->at[end - 1].ms)
                intervals[count++] = c->at[end].ms - c->at[end - 1].ms;
        qsort(intervals, count, sizeof *intervals, compare_intervals);
        *s    = (struct slice){begin, begin, begin, end,
                            count > 0         ? (intervals[(count - 1) / 2] + 1) / 2
                               : s->reach_ms > 0 ? s->reach_ms
                                                 : SINGLE_REACH_MS};
        times = span_hull(
            times, (struct span){c->at[begin].ms - s->reach_ms, c->at[end - 1].ms + s->reach_ms});
    }
    mem_free(intervals);
    return times;
}

/* Returns the first candidate of the slice that is not before `ms`, or the slice's end. */
static size_t
find_time(const struct comparison *c, const struct slice *s, int64_t ms)
{
    size_t low = s->begin, high = s->end;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (c->at[middle].ms < ms)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A word such as "unavailable" marks an outage, so it stands for none of the file's numbers. */
static void
compare_reading(struct comparison *c, struct slice *s, int64_t ms, bool is_number, bool is_own)
{
    for (; s->next_word < s->end && c->at[s->next_word].ms <= ms + s->reach_ms; s->next_word++)
        c->at[s->next_word].overlaps |=
            !c->at[s->next_word].is_number && c->at[s->next_word].ms > ms - s->reach_ms;
    if (!is_number)
        return;
    for (; s->next < s->end && c->at[s->next].ms <= ms + s->reach_ms; s->next++)
        c->at[s->next].overlaps |= c->at[s->next].ms > ms - s->reach_ms;
    for (size_t i = find_time(c, s, ms);
         is_own && i < s->end && c->at[i].ms == ms && !c->at[i].has_same_time; i++)
        c->at[i].has_same_time = true;
    const size_t first = find_time(c, s, time_floor(ms, HOUR_MS));
    if (first < s->end && span_has(span_around(ms, HOUR_MS), c->at[first].ms))
        c->at[first].hour_count++;
}

static bool
compare_samples(void *ctx, struct str topic, const struct samples *list)
{
    struct comparison *c = ctx;
    for (const struct sample *s = list->at; s < list->at + list->count; s++)
        for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
            const struct spool_name *field = spool_find(&c->in->spool, topic, r->field);
            size_t                   count;
            const struct alias      *alias =
                aliases_find(&c->aliases, (struct series_name){topic, r->field}, &count);
            if (field && field->topic == c->topic)
                compare_reading(c, &c->slices[field->index], s->ms, reading_is_number(r), true);
            for (size_t i = 0; i < count; i++)
                if (span_has(alias[i].part.times, s->ms))
                    compare_reading(c, &c->slices[alias[i].owner], s->ms, reading_is_number(r),
                                    false);
            c->seen_count++;
            c->seen_ms = s->ms;
        }
    return stop_signal() == 0 && (c->is_thorough || c->seen_count < c->count + SPARE_READINGS);
}

/* `first` is the first candidate in or after the hour, and the hour's row counts `bare_count`
 * readings more than the broker has.  The file replaces the row if it adds at least as many.  The
 * row of an alias is never replaced, so both count. */
static void
mark_bare_hour(struct comparison *c, const struct slice *s, size_t first, int64_t ms,
               uint64_t bare_count)
{
    const bool is_own      = span_has(c->own_bare, ms);
    uint64_t   added_count = 0;
    for (struct candidate *one = &c->at[first]; one < &c->at[s->end] && one->ms < ms + HOUR_MS;
         one++) {
        c->bare_count += c->fills_gaps ? !one->overlaps && (one->is_number || one->is_text)
                                       : is_own && one->is_number;
        added_count += one->is_number && !one->has_same_time;
        one->is_in_bare_hour = is_own;
        one->overlaps        = true;
    }
    c->in->lost_row_count += !c->fills_gaps && is_own && added_count >= bare_count;
}

/* Compares the rows of some hours with the readings that the broker has sent. */
static void
compare_rows(struct comparison *c, const struct spool_name *field, struct span hours)
{
    const struct slice *s = &c->slices[field->index];
    char                path[sizeof "/series/" + TOPIC_BYTES_MAX], name[FIELD_PATH_BYTES_MAX + 1];
    char                since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    snprintf(path, sizeof path, "/series/%.*s", STR_ARG(field->topic->text));
    snprintf(name, sizeof name, "%.*s", STR_ARG(field->text));
    wall_text((struct wall){hours.from}, since);
    wall_text((struct wall){hours.until}, until);
    const struct hearsay_pair param[] = {
        {"since", since}, {"until", until}, {"step", "1h"}, {"field", name}};
    const char       *body;
    size_t            bytes;
    struct view       view;
    struct json_value item;
    int64_t           ms;
    c->status = hearsay_get(c->broker.h, path, param, 3 + (field->text.n > 0), &body, &bytes);
    if (c->status != HEARSAY_OK || !view_open(&view, (struct str){(const uint8_t *)body, bytes}))
        return;
    struct str rest = view_items(view_get(&view, "series"));
    if (!view_next(&rest, &item) || !view_open(&view, item.raw))
        return;
    for (rest = view_items(view_get(&view, "points")); view_next(&rest, &item);) {
        if (!view_open(&view, item.raw) || !view_get(&view, "time") ||
            !reading_parse_time(view_get(&view, "time")->raw, &ms))
            continue;
        const size_t i = find_time(c, s, ms);
        if (i < s->end && view_count(&view, "count") > c->at[i].hour_count)
            mark_bare_hour(c, s, i, ms, view_count(&view, "count") - c->at[i].hour_count);
    }
}

static void
compare_bare_hours(struct comparison *c)
{
    for (size_t i = 0; i < c->count && c->status == HEARSAY_OK && stop_signal() == 0;) {
        const struct spool_name *field = c->in->spool.name[c->at[i].field];
        const int64_t            from  = time_floor(c->at[i].ms, HOUR_MS);
        const struct span        hours = {from, from + HOURS_ASKED * HOUR_MS};
        if (field->series && span_meets(hours, c->broker.bare))
            compare_rows(c, field, span_common(hours, c->broker.bare));
        i = find_time(c, &c->slices[field->index], hours.until);
    }
}

static void
note_overlap(struct comparison *c, const struct candidate *one)
{
    struct spool_series *x = one->is_number ? c->in->spool.name[one->field]->series : NULL;
    if (x) {
        x->shared_count++;
        x->shared_times = span_hull(x->shared_times, (struct span){one->ms, one->ms + 1});
    }
    c->replaced_count += x && one->has_same_time;
    if (c->fills_gaps)
        spool_leave_out(&c->in->spool, one->ordinal);
    c->in->known_text_count += c->fills_gaps && one->is_text;
    if ((c->fills_gaps ? x || one->is_text : x && !one->has_same_time && !one->is_in_bare_hour) &&
        c->overlap_count++ == 0)
        c->example = *one;
}

/* Returns the time from which the comparison lacks readings. */
static int64_t
compare_topic(struct comparison *c, struct str topic, struct span times)
{
    char filter[TOPIC_BYTES_MAX + 1], since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    for (size_t i = 0; i < c->count; i = c->slices[c->at[i].field].end) {
        struct slice *s = &c->slices[c->at[i].field];
        s->next = s->next_word = s->begin;
    }
    snprintf(filter, sizeof filter, "%.*s", STR_ARG(topic));
    wall_text((struct wall){times.from}, since);
    wall_text((struct wall){time_max(times.until, DAY_MS)}, until);
    c->broker.was_stopped = false;
    c->seen_count         = 0;
    c->seen_ms            = times.from;
    c->status = broker_readings_fetch(&c->broker, filter, times.from > 0 ? since : NULL, until);
    c->is_partial |= c->broker.was_stopped;
    return c->broker.was_stopped ? time_floor(c->seen_ms, HOUR_MS) : times.until;
}

/* Compares the batch with its own topic, and then with each topic that has an alias. */
static void
compare_topics(struct comparison *c, struct span times)
{
    buf_reset(&c->aliases.list);
    for (size_t i = 0; i < c->count; i = c->slices[c->at[i].field].end) {
        const struct spool_name *field = c->in->spool.name[c->at[i].field];
        aliases_add(&c->aliases, (struct series_name){c->topic->text, field->text}, times,
                    field->index);
    }
    aliases_sort(&c->aliases);
    c->broker.bare          = SPAN_NONE;
    int64_t until_ms        = compare_topic(c, c->topic->text, times);
    c->own_bare             = c->broker.bare;
    const struct alias *all = (const void *)c->aliases.list.p;
    for (size_t i = 0; i < c->aliases.list.n / sizeof *all && c->status == HEARSAY_OK; i++) {
        const struct str topic = all[i].part.name.topic;
        if (!str_eq(topic, c->topic->text) &&
            (i == 0 || !str_eq(topic, all[i - 1].part.name.topic)))
            until_ms = time_min(until_ms, compare_topic(c, topic, times));
    }
    c->broker.bare.until = time_min(c->broker.bare.until, until_ms);
}

static void
compare_batch(struct comparison *c)
{
    if (c->count == 0 || c->status != HEARSAY_OK)
        return;
    const struct span times = make_slices(c);
    compare_topics(
        c, (struct span){time_floor(times.from, HOUR_MS), span_around(times.until, HOUR_MS).until});
    if (!span_is_empty(c->broker.bare))
        compare_bare_hours(c);
    for (const struct candidate *one = c->at; one < c->at + c->count; one++) {
        struct slice *s = &c->slices[one->field];
        *s              = (struct slice){.reach_ms = s->reach_ms};
        if (one->overlaps)
            note_overlap(c, one);
    }
    c->count = 0;
}

/* ---- the whole file ---- */

enum need { NEEDS_NOTHING, NEEDS_WARNING, NEEDS_ALL };

/* Sets the need of each topic, by its index.  Returns false if no topic needs a comparison. */
static bool
find_needs(const struct spool *spool, const struct aliases *aliases, bool fills_gaps,
           enum need *needs)
{
    bool has_need = false;
    for (size_t i = 0; i < spool->names.count; i++) {
        const struct spool_name   *field = spool->name[i];
        const struct spool_series *x     = field->series;
        enum need                  need  = NEEDS_NOTHING;
        if (!field->topic)
            continue;
        if (fills_gaps || (x && x->has_new_name))
            need = NEEDS_ALL;
        else if (x && (aliases_concern(aliases, field->topic->text) ||
                       span_meets(x->known_days,
                                  (struct span){time_index(x->first_ns, NS_PER_MS) - HOUR_MS,
                                                time_index(x->last_ns, NS_PER_MS) + HOUR_MS})))
            need = NEEDS_WARNING;
        if (need > needs[field->topic->index])
            needs[field->topic->index] = need;
        has_need |= need != NEEDS_NOTHING;
    }
    return has_need;
}

static void
compare_spool(struct comparison *c, const enum need *needs)
{
    struct spool *spool = &c->in->spool;
    history_begin_step(c->in);
    spool_rewind(spool);
    for (struct spooled item;
         c->status == HEARSAY_OK && stop_signal() == 0 && spool_next(spool, &item);) {
        const struct spool_name *topic = item.name->topic;
        CHECK(topic);
        const int64_t ms = time_index(item.time_ns, NS_PER_MS);
        if (topic != c->topic || c->count == 2 * (size_t)BATCH_READINGS ||
            (c->count >= BATCH_READINGS && c->at[c->count - 1].ms < time_floor(ms, HOUR_MS)))
            compare_batch(c);
        c->topic       = topic;
        c->is_thorough = needs[topic->index] == NEEDS_ALL;
        if (needs[topic->index] != NEEDS_NOTHING && c->status == HEARSAY_OK)
            c->at[c->count++] = (struct candidate){ms, spool->read_count, item.name->index,
                                                   .is_number = reading_is_number(&item.reading),
                                                   .is_text   = item.reading.kind == READING_TEXT};
        progress_share(&c->in->progress, "comparing", spool->read_count, spool->added_count);
    }
    compare_batch(c);
}

static void
report_gaps(const struct comparison *c)
{
    if (c->status != HEARSAY_OK && hearsay_http_status(c->broker.h) == 404)
        history_refuse(c->in,
                       "%s runs an older release, which cannot tell where its readings have "
                       "gaps: upgrade it, or leave out --fill-gaps",
                       hearsay_broker(c->broker.h));
    else if (c->status != HEARSAY_OK || c->broker.is_malformed)
        history_refuse(c->in, "--fill-gaps cannot read the broker's readings: %s",
                       c->status != HEARSAY_OK ? hearsay_text(c->broker.h)
                                               : "use the program of the broker's version");
    else if (c->broker.may_lack_readings)
        history_refuse(c->in, "the broker may lack readings, which would look like gaps: try again "
                              "when 'hearsay status' shows the statistics as ok");
    history_note(c->in,
                 "gaps: %llu reading%s left out, since the broker has readings at those times",
                 (unsigned long long)c->overlap_count, c->overlap_count == 1 ? "" : "s");
    if (c->bare_count > 0)
        history_note(c->in, "gaps: of these, %llu lie in hours of which the broker has only sums",
                     (unsigned long long)c->bare_count);
}

static void
report_bare_hours(const struct comparison *c)
{
    struct buf outcome = {0};
    if (c->in->lost_row_count > 0)
        buf_sayf(&outcome, "The import replaces the sums of %llu hour%s, and this cannot be undone",
                 (unsigned long long)c->in->lost_row_count, history_plural(c->in->lost_row_count));
    else
        buf_sayf(&outcome, "The file has too few readings to replace those sums");
    history_warn(
        c->in,
        "the file overlaps the broker's readings: %s%llu of its readings lie%s in hours of "
        "which the broker has only sums. %.*s; --fill-gaps imports only what the broker lacks",
        c->is_partial ? "at least " : "", (unsigned long long)c->bare_count,
        c->bare_count == 1 ? "s" : "", STR_ARG(buf_str(&outcome)));
    buf_fini(&outcome);
}

static void
report_overlap(const struct comparison *c)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){c->example.ms}, time);
    const struct spool_name *field = c->in->spool.name[c->example.field];
    if (c->replaced_count > 0)
        history_note(c->in,
                     "the broker has a reading for the exact time of %llu of these, and the file's "
                     "value replaces it",
                     (unsigned long long)c->replaced_count);
    if (c->bare_count > 0)
        report_bare_hours(c);
    if (c->overlap_count > 0)
        history_warn(c->in,
                     "the file overlaps the broker's readings: %s%llu of its readings lie%s beside "
                     "one of those, as for %.*s#%.*s at %s. Both count, so sums may double; "
                     "--fill-gaps imports only what the broker lacks",
                     c->is_partial ? "at least " : "", (unsigned long long)c->overlap_count,
                     c->overlap_count == 1 ? "s" : "", STR_ARG(field->topic->text),
                     STR_ARG(field->text), time);
    else if (c->status != HEARSAY_OK && hearsay_http_status(c->broker.h) != 404)
        history_warn(c->in, "the file could not be compared with the broker's readings: %s",
                     hearsay_text(c->broker.h));
}

void
overlap_check(struct history_input *in, struct hearsay *h, bool fills_gaps)
{
    const size_t name_count = in->spool.names.count;
    const size_t batch_count =
        (size_t)time_min(2 * (int64_t)BATCH_READINGS, (int64_t)in->spool.added_count + 1);
    enum need *needs = mem_new((name_count + 1) * sizeof *needs);

    struct comparison c = {in,
                           {h, NULL, &in->progress, compare_samples, &c, .bare = SPAN_NONE},
                           .fills_gaps = fills_gaps};
    /* Older releases have no renames, and a dry run needs no right to list them. */
    const enum hearsay_status status = aliases_fetch(&c.aliases, h);
    if (status != HEARSAY_OK && fills_gaps && hearsay_http_status(h) != 404)
        c.status = status;
    if (find_needs(&in->spool, &c.aliases, fills_gaps, needs)) {
        c.broker.coder = block_coder_new();
        c.slices       = mem_new(name_count * sizeof *c.slices);
        c.at           = mem_new(batch_count * sizeof *c.at);
        compare_spool(&c, needs);
        if (stop_signal() == 0)
            (fills_gaps ? report_gaps : report_overlap)(&c);
        block_coder_free(c.broker.coder);
    }
    aliases_fini(&c.aliases);
    mem_free(c.at);
    mem_free(c.slices);
    mem_free(needs);
}

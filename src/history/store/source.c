#include "history/store/source.h"

#include "base/mem.h"
#include "core/topics/deletions.h"
#include "history/decode/packed_write.h"
#include "history/series/course.h"
#include "history/store/keeper.h"
#include "history/store/points.h"

enum {
    CLAIM_BYTES     = 400, /* about, with its name and its feed */
    LOOSE_BYTES_MAX = 64 << 20,
    LOOSE_SHARES    = 4, /* unpacked samples may take one such share of the queries' memory */
    FED_AT_ONCE     = 16000,
};

struct source *
source_new(const struct series_query *query, struct series_fold *fold)
{
    struct source *s = mem_new(sizeof *s);
    memcpy(s, &(struct source){*query, fold, .planner = {&s->query, .times = query->range}},
           sizeof *s);
    s->scan                 = mem_new(sizeof *s->scan);
    s->scan->applies_points = true;
    return s;
}

void
source_free(struct source *s)
{
    if (!s)
        return;
    s->fold->source_bytes = 0;
    planner_reset(&s->planner);
    decoder_fini(&s->decoder);
    held_fini(&s->held);
    held_fini(&s->joined);
    scan_fini(s->scan);
    mem_free(s->scan);
    mem_free(s);
}

void
source_take_room(struct source *s, size_t bytes)
{
    bytes += s->fold->courses ? courses_bytes(s->fold->courses) : 0;
    bytes += s->joined.loose_bytes + s->joined.lasting_bytes;
    s->fold->source_bytes =
        bytes + s->planner.claims.count * CLAIM_BYTES + s->held.loose_bytes + s->held.lasting_bytes;
    series_fold_take_room(s->fold);
}

static void
clear_joined(struct source *s)
{
    held_fini(&s->joined);
    s->joined          = (struct held){0};
    s->scan->has_begun = false;
}

void
source_restart(struct source *s)
{
    clear_joined(s);
    planner_reset(&s->planner);
    if (s->fold->on_clear)
        s->fold->on_clear(s->fold->ctx);
}

/* ---- twins ---- */

static bool
are_held_apart(const struct source *s, struct str topic, struct str twin)
{
    return twin.n > 0 && (source_feeds(s, topic).renames || source_feeds(s, twin).renames);
}

struct str
source_find_twin(const struct source *s, struct str topic, uint8_t *room)
{
    const struct series_query *q = &s->query;
    if (!q->find_twin)
        return STR("");
    const struct str twin         = q->find_twin(q->twin_ctx, topic, s->renames ? room : NULL);
    const bool       share_no_day = twin.n > 0 && q->prefers_a_twin &&
                              q->prefers_a_twin(q->twin_ctx, topic) &&
                              !are_held_apart(s, topic, twin);
    return share_no_day ? STR("") : twin;
}

struct str
source_series_name(const struct source *s, struct str topic)
{
    const struct series_query *q = &s->query;
    const struct str twin        = q->find_twin ? q->find_twin(q->twin_ctx, topic, NULL) : STR("");
    return twin.n > 0 && str_compare(twin, topic) < 0 ? twin : topic;
}

static struct str
find_held_name(const struct source *s, struct str topic)
{
    const struct str twin = source_find_twin(s, topic, NULL);
    return twin.n > 0 && !are_held_apart(s, topic, twin) ? source_series_name(s, topic) : topic;
}

const struct held_topic *
source_find_held(const struct source *s, struct str topic)
{
    return held_find(&s->held, find_held_name(s, topic));
}

bool
source_shows_field(const struct source *s, struct str topic, struct str path, int64_t ms)
{
    for (struct feed f = source_feeds(s, topic); feed_next(&f, span_around(ms, 1));)
        if (feed_find_field(&f, path) != SERIES_NO_FIELD && !feed_leaves_out(&f, ms))
            return true;
    return false;
}

/* Returns the times that the statistics answer for, and in which the fold may have got samples. */
static struct span
find_claimed_times(const struct source *s, struct str topic, const struct claim *own)
{
    uint8_t             room[TOPIC_BYTES_MAX];
    const struct str    twin  = source_find_twin(s, topic, room);
    const struct claim *other = twin.n > 0 ? planner_find_claim(&s->planner, twin) : NULL;
    struct span times = {own ? own->kept_from_ms : FAR_MS, own ? own->samples_until_ms : -FAR_MS};
    if (other)
        times.until = time_max(times.until, other->samples_until_ms);
    if (other && !are_held_apart(s, topic, twin))
        times.from = time_min(times.from, other->kept_from_ms);
    return times;
}

static void
hide_replaced_readings(const struct source *s, struct sample *old, struct str twin,
                       const struct sample *point)
{
    for (struct reading *r = old->reading; r < old->reading + old->count; r++)
        for (uint32_t i = 0; i < point->count && !r->is_hidden; i++)
            r->is_hidden = str_eq(point->reading[i].field, r->field) &&
                           source_shows_field(s, twin, r->field, point->ms);
}

/* Hides the readings of a sorted list for which the answer has a later point of the packed twin.  A
 * hidden point hides nothing that its successor does not. */
static void
hide_replaced_samples(const struct source *s, struct samples *list, const struct held_topic *twin)
{
    struct scan scan = {.times = {list->at->ms, list->at[list->count - 1].ms + 1}, .held = twin};
    size_t      earlier_count = 0;
    scan.applies_points       = true;
    while (scan_next(NULL, NULL, &scan))
        for (size_t i = 0; i < scan.samples.count; i++) {
            const struct sample *point = &scan.samples.at[i];
            if (!sample_is_visible(point))
                continue;
            while (earlier_count < list->count &&
                   sample_compare(&list->at[earlier_count], point) < 0)
                earlier_count++;
            for (size_t k = earlier_count;
                 k > 0 && list->at[k - 1].ms == point->ms && list->at[k - 1].ns == point->ns; k--)
                hide_replaced_readings(s, &list->at[k - 1], twin->name, point);
        }
    scan_fini(&scan);
}

static struct held_topic *
keep_sample(struct source *s, struct held *h, struct str topic, const struct sample *sample)
{
    const struct query_room *room = s->fold->room;
    struct held_topic       *t    = held_add(h, find_held_name(s, topic), sample);
    if (h->loose_bytes > LOOSE_BYTES_MAX ||
        (room && h->loose_bytes > room->pool->bytes / LOOSE_SHARES))
        held_pack(h);
    h->unfed = h->first;
    return t;
}

void
source_join(struct source *s, struct str topic, const struct sample *samples, size_t count)
{
    for (size_t i = 0; i < count; i++)
        keep_sample(s, &s->joined, topic, &samples[i]);
}

/* ---- messages ---- */

/* A renamed topic keeps all fields, because each of its legs may want others. */
static bool
wants_field(const void *feed, struct str path)
{
    return ((const struct feed *)feed)->renames || feed_find_field(feed, path) != SERIES_NO_FIELD;
}

/* Without statistics, only a written point has types, texts and a time of its own. */
static struct sample
decode_fields(struct source *s, const struct entry *e, struct field_choice fields)
{
    s->decoder.fields = fields;
    if (!s->query.rules && !influx_topic_has_prefix(e->topic))
        return decode_plain_message(&s->decoder, e);
    const struct reading_rule rule =
        s->query.rules ? reading_rules_find(s->query.rules, e->topic) : (struct reading_rule){0};
    struct sample sample = decode_message(&s->decoder, e, &rule);
    sample.ms            = rule.is_counted || sample.is_point ? sample.ms : e->wall.ms;
    return sample;
}

static void
name_readings(struct source *s, struct str topic, const struct sample *all, struct span times)
{
    for (struct feed f = source_feeds(s, topic); feed_next(&f, times);)
        for (uint32_t i = 0; i < all->count; i++)
            feed_name(&f, all->reading[i].field, reading_kind_bit(&all->reading[i]));
}

static void
name_fields(struct source *s, const struct entry *e, struct span times)
{
    const struct sample all = decode_fields(s, e, (struct field_choice){0});
    name_readings(s, e->topic, &all, times);
}

static void
hold_sample(struct source *s, struct str topic, const struct sample *sample,
            enum sample_verdict verdict, uint64_t lsn)
{
    struct held_topic *t = keep_sample(s, &s->held, topic, sample);
    if (verdict == SAMPLE_UNCOUNTED)
        t->uncounted = span_hull(t->uncounted, span_around(sample->ms, 1));
    s->held_lsn = lsn > s->held_lsn ? lsn : s->held_lsn;
    source_take_room(s, 0);
}

static void
feed_at_once(struct feed f, const struct sample *sample)
{
    while (feed_next(&f, (struct span){sample->ms, sample->ms + 1}))
        feed_samples(&f, sample, 1);
}

/* Returns false for a point that has come too late for the second round. */
static bool
route_sample(struct source *s, const struct feed *f, const struct entry *e, struct sample *sample)
{
    const struct str    topic      = f->leg.from;
    const struct claim *claim      = planner_find_claim(&s->planner, topic);
    enum sample_verdict verdict    = planner_judge(&s->planner, claim, e, sample->ms);
    const bool          is_written = influx_topic_has_prefix(topic);
    if (verdict == SAMPLE_GIVEN ||
        (verdict != SAMPLE_MISSING && !span_has(series_query_times(&s->query), sample->ms)))
        return true;
    if (s->deletions)
        sample_drop_removed(sample, topic, s->deletions);
    if (series_query_is_survey(&s->query)) {
        feed_at_once(*f, sample);
        return true;
    }
    const struct span claimed = find_claimed_times(s, topic, claim);
    if (verdict == SAMPLE_UNKEPT && sample->ms >= claimed.from) /* by the twin */
        verdict = SAMPLE_UNCOUNTED;
    if (verdict == SAMPLE_MISSING || (verdict == SAMPLE_UNCOUNTED && is_written)) {
        if (s->round == ROUND_SECOND)
            return e->lsn <= s->held_lsn;
        if (verdict == SAMPLE_MISSING || sample->ms < claimed.until)
            s->round = ROUND_FIRST;
        hold_sample(s, topic, sample, verdict, e->lsn);
    } else if (is_written || span_has(s->planner.dropped, sample->ms)) {
        hold_sample(s, topic, sample, verdict, e->lsn);
    } else if (!sample->is_point) {
        feed_at_once(*f, sample);
    }
    return true;
}

static void
add_import(struct source *s, const struct entry *e)
{
    const struct str topic = reading_find_header(e->headers, STR(POINTS_TOPIC_HEADER));
    if (topic.n == 0 || !s->allows(s->allows_ctx, topic) ||
        !reading_rules_find(s->query.rules, topic).is_counted)
        return;
    struct feed          f = source_feeds(s, topic);
    struct points_reader r = {e, e->wall.ms, block_coder_new(), .fields = {wants_field, &f}};
    bool is_needed = points_meet(e, r.coder, span_hull(s->planner.missing, s->planner.dropped));
    while (is_needed && points_read_block(&r))
        for (size_t i = 0; i < r.list.count; i++)
            route_sample(s, &f, e, &r.list.at[i]);
    block_coder_free(r.coder);
}

static bool
add_message(struct source *s, const struct entry *e)
{
    struct feed   f      = source_feeds(s, e->topic);
    struct sample sample = decode_fields(s, e, (struct field_choice){wants_field, &f});
    if (!route_sample(s, &f, e, &sample))
        return false;
    if (s->query.need != NEEDS_ALL || s->has_number || !span_has(s->query.range, sample.ms))
        return true;
    for (f = source_feeds(s, e->topic); feed_next(&f, span_around(sample.ms, 1));)
        for (uint32_t i = 0; i < sample.count; i++)
            s->has_number |= reading_is_number(&sample.reading[i]) &&
                             feed_find_field(&f, sample.reading[i].field) != SERIES_NO_FIELD;
    name_fields(s, e, span_around(sample.ms, 1));
    return true;
}

struct added_write {
    struct source      *source;
    const struct entry *message;
    bool                is_too_late;
};

/* The read has checked neither the rights nor the deletions for the topics within the message. */
static void
add_written_point(void *write, struct str topic, struct sample *sample)
{
    struct added_write *w    = write;
    struct source      *s    = w->source;
    const struct entry  line = {
         .mark = sample->id, .wall = {time_min(sample->ms, sample->message_ms)}, .topic = topic};
    if (w->is_too_late || s->fold->is_stopped || !s->allows(s->allows_ctx, topic) ||
        deletions_cover_readings(s->deletions, &line))
        return;
    if (s->query.need == NEEDS_NAMES) {
        name_readings(s, topic, sample, SPAN_ALL);
        return;
    }
    struct feed f    = source_feeds(s, topic);
    uint32_t    kept = 0;
    for (uint32_t i = 0; i < sample->count; i++)
        if (wants_field(&f, sample->reading[i].field))
            sample->reading[kept++] = sample->reading[i];
    sample->count  = kept;
    w->is_too_late = !route_sample(s, &f, w->message, sample);
}

/* The statistics report a damaged write. */
static bool
add_points(struct source *s, const struct entry *e)
{
    struct added_write w = {.source = s, .message = e};
    if (points_write_filter(e->topic, e->headers).n > 0)
        (void)packed_write_visit(e, add_written_point, &w);
    else if (s->planner.pass == PASS_IMPORTS)
        add_import(s, e);
    return !w.is_too_late && !s->fold->is_stopped;
}

bool
source_add(struct source *s, const struct entry *e)
{
    if (!span_has(SPAN_ALL, e->wall.ms))
        return true;
    if (str_eq(e->topic, STR(POINTS_TOPIC)))
        return add_points(s, e);
    if (s->query.need == NEEDS_NAMES)
        name_fields(s, e, SPAN_ALL);
    else if (!add_message(s, e))
        return false;
    return !s->fold->is_stopped;
}

/* ---- held samples ---- */

bool
source_begin_second_round(struct source *s)
{
    if (s->round != ROUND_FIRST || s->fold->is_stopped)
        return false;
    s->round = ROUND_SECOND;
    held_pack(&s->held);
    source_restart(s);
    return true;
}

/* With `is_merged`, the statistics have fed the samples of the times that they answer for. */
static size_t
feed_held(struct source *s, struct held *h, bool is_merged)
{
    size_t work = 0;
    for (; h->unfed && !s->fold->is_stopped && work < FED_AT_ONCE; work++) {
        struct held_topic       *t    = h->unfed;
        struct samples          *list = &t->loose;
        uint8_t                  room[TOPIC_BYTES_MAX];
        const struct str         name = source_find_twin(s, t->name, room);
        const struct held_topic *twin =
            are_held_apart(s, t->name, name) ? held_find(h, name) : NULL;
        if (twin && twin->loose.count > 0)
            held_pack(h);
        if (t->blocks.n > 0) {
            const struct span claimed =
                find_claimed_times(s, t->name, planner_find_claim(&s->planner, t->name));
            if (list->count > 0)
                held_pack(h);
            s->scan->times     = (struct span){-FAR_MS, is_merged ? claimed.from : FAR_MS};
            s->scan->held      = t;
            s->scan->has_begun = scan_next(NULL, NULL, s->scan);
            list               = &s->scan->samples;
        } else {
            samples_sort(list);
            samples_hide(list);
        }
        if (twin && list->count > 0)
            hide_replaced_samples(s, list, twin);
        for (struct feed f = source_feeds(s, t->name); list->count > 0 && feed_next(&f, t->times);)
            feed_samples(&f, list->at, list->count);
        work += list->count;
        h->unfed = s->scan->has_begun ? t : t->next;
    }
    return work;
}

size_t
source_feed_joined(struct source *s)
{
    const size_t work = feed_held(s, &s->joined, false);
    if (!s->joined.unfed)
        clear_joined(s);
    return work;
}

bool
source_finish(struct source *s)
{
    feed_held(s, &s->held, s->round == ROUND_SECOND);
    return !s->held.unfed || s->fold->is_stopped;
}

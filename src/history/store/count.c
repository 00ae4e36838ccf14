/* count.c - decides which readings of a sample are kept, and hands them to the buffer.
 *
 * A message beyond the cursor is new for sure, so its numbers are simply added to their rows, also
 * to bare ones.  Any other sample may be in a row already, so its rows are derived from the blocks.
 * So are those of a message that arrives after a later point, which may hide it, and those of a
 * point that may hide an earlier reading.  A bare row cannot be derived, and becomes outdated. */
#include "history/store/keeper.h"

#include "base/trace.h"
#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "history/decode/influx_topic.h"
#include "history/decode/packed_write.h"
#include "history/store/kinds.h"
#include "history/store/newest.h"
#include "history/store/outdated.h"
#include "history/store/points.h"

#include <stdio.h>

enum { TEXTS_MAX = SAMPLE_READINGS_MAX - STATISTICS_FIELDS_MAX }; /* of fields without a series */
enum { CACHE_LINE_BYTES = 64 };

#define TOO_OLD "their times are older than the option statistics allows. Check these times"
#define TOO_WIDE "a body has too many fields or texts. Split it, or set statistics = no for it"
#define TOO_MANY "there are too many topics or series. Remove some with 'hearsay delete'"

static bool
is_kept(int64_t from_ms, int64_t ms)
{
    return ms >= from_ms && ms > DAY_MS - FAR_MS && ms < FAR_MS - DAY_MS;
}

/* A reading ages from the time of its message.  That of a clock that was never set would cost an
 * old point its reading at once, and bring back the earlier point that it hides. */
static int64_t
find_point_message_ms(const struct statistics *st, const struct entry *e, int64_t point_ms)
{
    return time_max(e->wall.ms < PLAUSIBLE_MS ? keeper_now_ms(st) : e->wall.ms,
                    point_ms - READING_AHEAD_MS);
}

static void
warn_of_readings(struct statistics *st, struct str topic, uint32_t count, const char *why)
{
    if (count == 0 || st->now.boot_ms < st->refusal_warning_at_ms)
        return;
    st->refusal_warning_at_ms = st->now.boot_ms + HOUR_MS;
    tracef(TRACE_WARN, "statistics: readings of the topic '%.*s' are left out, because %s",
           STR_ARG(topic), why);
}

/* The catalog warns of its own limits.  The age of a reading is no limit: a broker may keep fewer
 * years than the one that has accepted an import. */
static void
refuse_readings(struct statistics *st, struct str topic, uint32_t count, const char *why)
{
    st->refused += count;
    warn_of_readings(st, topic, count, why);
}

/* Takes readings that have been refused already.  These bodies raise no alarm, so their warnings
 * neither wait for those of other limits nor hold them back. */
static void
blame_wide_body(struct statistics *st, struct str topic, uint32_t count)
{
    struct wide_bodies *w = &st->wide;
    if (count == 0)
        return;
    w->refused += count;
    snprintf(w->last_topic, sizeof w->last_topic, "%.*s", STR_ARG(topic));
    if (st->now.boot_ms >= w->forget_at_ms) {
        w->forget_at_ms = st->now.boot_ms + HOUR_MS;
        w->warned_count = 0;
    }
    const uint64_t hash       = hash64(topic);
    bool           is_skipped = w->warned_count == WIDE_WARNINGS_MAX;
    for (uint32_t i = 0; i < w->warned_count; i++)
        is_skipped |= w->warned[i] == hash;
    if (is_skipped)
        return;
    w->warned[w->warned_count++] = hash;
    tracef(TRACE_WARN, "statistics: readings of the topic '%.*s' are left out, because " TOO_WIDE,
           STR_ARG(topic));
}

static uint32_t
count_values(const struct sample *s)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->count; i++)
        count += s->reading[i].kind != READING_END;
    return count;
}

static bool
has_field(const struct sample *s, uint32_t count, struct str field)
{
    for (uint32_t i = 0; i < count; i++)
        if (str_eq(s->reading[i].field, field))
            return true;
    return false;
}

/* With many series, counting mostly waits for memory.  The field's name lies behind its series. */
static struct kept_series *
prefetch_series(struct kept_series *s)
{
    for (size_t at = 0; s && at < sizeof *s; at += CACHE_LINE_BYTES)
        __builtin_prefetch((const char *)(s + 1) - at);
    return s;
}

/* Takes the other readings out of the sample, and finds the series of each one that stays.  Only a
 * number makes a series.  Of two fields with one path, the first counts.  Unlike the texts of a
 * device, those in line protocol are meant to be stored, so all of them are kept. */
static void
choose_readings(struct statistics *st, struct str name, struct kept_topic **t, struct sample *s,
                struct kept_series **series)
{
    bool     is_line = s->is_point && influx_topic_has_prefix(name);
    uint32_t kept = 0, number_count = 0, text_count = 0;
    uint32_t surplus_count = 0, unadmitted_count = 0;
    size_t   weight = 0;
    for (uint32_t i = 0; i < s->count; i++)
        number_count += reading_is_number(&s->reading[i]);
    st->serial++;
    /* A device keeps the order of its fields, and a lookup among all series misses the cache. */
    struct kept_series *expected = *t ? (*t)->messages.next : NULL;
    for (uint32_t i = 0; i < s->count; i++) {
        struct reading      r   = s->reading[i];
        struct kept_series *own = expected;
        if (*t && !(own && str_eq(own->field, r.field)))
            own = catalog_series(st, *t, r.field);
        bool fits     = is_line ? weight + reading_weight(&r) <= SAMPLE_READINGS_MAX
                                : st->settings.keeps_texts && reading_weight(&r) == 1;
        bool is_value = reading_is_number(&r) || (r.kind == READING_TEXT && fits);
        if (r.is_long || (r.kind == READING_TEXT && !fits)) { /* last() has to tell it from null */
            refuse_readings(st, name, is_line && r.is_long, TOO_WIDE);
            surplus_count += is_line && !r.is_long;
            r.kind = is_line ? READING_END : READING_TEXT;
            r.text = STR("");
        }
        bool is_wanted = is_line || reading_is_number(&r) || (is_value && text_count < TEXTS_MAX);
        if (weight >= SAMPLE_READINGS_MAX || !(own || is_wanted)) {
            surplus_count += is_value;
            continue;
        }
        if (own ? own->message_serial == st->serial : text_count > 0 && has_field(s, kept, r.field))
            continue;
        if (!own && reading_is_number(&r) &&
            !(own = catalog_admit(st, name, r.field,
                                  s->is_point ? STATISTICS_FIELDS_MAX : number_count))) {
            unadmitted_count++;
            continue;
        }
        if (own) {
            own->message_serial = st->serial;
            *t                  = own->topic;
            expected            = prefetch_series(own->next);
            __builtin_prefetch(own->kinds);
        }
        text_count += !own;
        weight += reading_weight(&r);
        series[kept]       = own;
        s->reading[kept++] = r;
    }
    s->count = kept;
    st->refused += surplus_count;
    /* The catalog counts its own refusals.  A body that no topic could hold is their cause. */
    if (number_count > STATISTICS_FIELDS_MAX && *t && (*t)->field_count >= STATISTICS_FIELDS_MAX)
        surplus_count += unadmitted_count;
    blame_wide_body(st, name, surplus_count);
    /* Topics that have only texts must leave room for those with numbers. */
    if (!*t && kept > 0 &&
        (is_line || st->owners.house.count[OWNED_TOPICS] < STATISTICS_SERIES_MAX / 2) &&
        catalog_admit_topic(st, name))
        *t = catalog_topic(st, name);
    if (!*t)
        refuse_readings(st, name, kept, TOO_MANY);
}

/* Returns true if adding the sample to its rows is not enough.  An hour that a wrong clock has
 * opened again may lack the steps of its older readings, and lies in that clock's future.  A late
 * text changes the figures of its hour, although it adds to no row. */
static bool
needs_derived_rows(const struct statistics *st, const struct sample *s,
                   struct kept_series *const *series)
{
    if (s->ms >= time_max(st->state.closed_until_ms, st->state.aged_ms + DAY_MS))
        return true;
    for (uint32_t i = 0; s->ms < st->state.closed_until_ms && i < s->count; i++)
        if (series[i] && !reading_is_number(&s->reading[i]))
            return true;
    return false;
}

/* Returns true if the time is later than all samples of the topic.  Most points are, and deriving
 * their rows instead would make each query write a fragment, and read the whole hour.  A bare
 * row may have later readings than the blocks. */
static bool
is_newest(struct statistics *st, struct kept_topic *t, int64_t ms)
{
    if (t->samples_until_ms == 0) {
        const struct span   day = span_around(t->messages.last_day * DAY_MS, DAY_MS);
        struct listed_block b;
        t->samples_until_ms = time_max(day.from, t->waiting ? t->waiting->times.until : 1);
        for (bool has_block = t->block_bytes > 0 && blocks_first(st, t, day, &b); has_block;
             has_block      = blocks_next(st, &b))
            t->samples_until_ms = time_max(t->samples_until_ms, b.times.until);
        for (struct kept_series *s = t->messages.next; s; s = s->next)
            t->samples_until_ms =
                rows_find_last_ms(st, s, t->messages.last_day, t->samples_until_ms - 1) + 1;
    }
    return ms >= t->samples_until_ms;
}

static void
note_sample(struct statistics *st, struct kept_topic *t, const struct sample *s)
{
    keeper_note_stamp(st, s->lamport);
    newest_raise(t, s->ms, s->ns);
    if (s->is_point && s->lamport >= t->points_until)
        t->points_until = s->lamport + 1;
    if (t->samples_until_ms != 0)
        t->samples_until_ms = time_max(t->samples_until_ms, s->ms + 1);
    st->touched = span_hull(st->touched, (struct span){s->ms, s->ms + 1});
}

bool
count_sample(struct statistics *st, struct str topic, struct sample *s, enum sample_source source)
{
    struct kept_series *series[SAMPLE_READINGS_MAX];
    catalog_make_room(st, topic);
    struct kept_topic *t       = catalog_topic(st, topic);
    uint64_t           refused = st->refused;
    int64_t            from_ms = trim_kept_from(st, t, topic);
    if (repair_is_deleted(st, topic, s))
        return true;
    if (!is_kept(from_ms,
                 s->ms)) { /* old messages and a peer's old readings have simply aged out */
        if (source == SAMPLE_NEW && is_kept(from_ms, s->message_ms))
            warn_of_readings(st, topic, count_values(s), TOO_OLD);
        return false;
    }
    if (t && t->waiting) /* the end of its buffer arrives while the series are looked up */
        __builtin_prefetch(t->waiting->packed.p + t->waiting->packed.n);
    sample_drop_removed(s, topic, st->settings.deletions);
    choose_readings(st, topic, &t, s, series);
    if (!t)
        return st->refused == refused;
    bool is_added =
        source == SAMPLE_NEW &&
        (s->is_point ? is_newest(st, t, s->ms) : s->lamport >= t->points_until || s->id.seq == 0);
    if (!is_added)
        outdated_note_sample(st, t, s, source);
    note_sample(st, t, s);
    /* The buffer comes first, because making room in it may derive the rows of this sample. */
    bool is_over =
        time_max(s->ms, s->message_ms) < st->blocks_from_ms || sample_is_expired(s, st->now.wall);
    if (s->id.seq > 0 && (!is_added || !is_over)) {
        buffer_add(st, t, s, series, !is_added || needs_derived_rows(st, s, series));
        t->waiting->may_be_known |= source != SAMPLE_NEW;
    }
    if (is_added && t->field_count > 0) {
        rows_note_time(st, time_min(s->message_ms, st->now.wall.ms));
        for (uint32_t i = 0; i < s->count; i++)
            if (reading_is_number(&s->reading[i]))
                rows_add(st, series[i], s->ms, reading_number(&s->reading[i]));
            else if (series[i])
                rows_add_end(st, series[i], s->ms);
        if (!s->is_point)
            rows_add(st, &t->messages, s->ms, 0);
        if (is_over || s->id.seq == 0)
            outdated_forget_checks(st, t);
    }
    return st->refused == refused;
}

/* ---- imports ---- */

static void
derive_waiting_rows(struct statistics *st, struct str topic)
{
    struct kept_topic *t = catalog_topic(st, topic);
    if (t)
        buffer_settle_topic(st, t);
}

/* Counting only takes samples, readings and texts away, so this number shows any change. */
static size_t
measure_content(const struct samples *list)
{
    size_t total = list->count;
    for (const struct sample *s = list->at; s < list->at + list->count; s++)
        for (uint32_t i = 0; i < s->count; i++)
            total += s->reading[i].kind == READING_TEXT ? 2 + s->reading[i].text.n : 1;
    return total;
}

/* Returns true if choose_readings() would treat both samples alike. */
static bool
have_same_shape(const struct sample *a, const struct sample *b)
{
    bool is_same = a->count == b->count && a->is_point == b->is_point;
    for (uint32_t i = 0; is_same && i < a->count; i++) {
        const struct reading *x = &a->reading[i], *y = &b->reading[i];
        is_same = block_shares_field(x, y) && x->kind == y->kind &&
                  reading_weight(x) == reading_weight(y) &&
                  (x->kind != READING_TEXT || (x->text.n == 0) == (y->text.n == 0));
    }
    return is_same;
}

/* Has the effect of count_sample() for each sample.  But they fill a block already, so they
 * need not wait in the buffer. */
void
count_block(struct statistics *st, struct str topic, struct samples *list, struct str packed)
{
    const size_t content = packed.n > 0 ? measure_content(list) : 0;
    /* The last result of choose_readings(), and its series. */
    struct sample       chosen = {0};
    struct kept_series *series[SAMPLE_READINGS_MAX];
    catalog_make_room(st, topic);
    struct kept_topic *t       = catalog_topic(st, topic);
    size_t             kept    = 0;
    int64_t            from_ms = trim_kept_from(st, t, topic);
    for (struct sample *s = list->at; s < list->at + list->count; s++) {
        const uint64_t refused = st->refused;
        if (st->settings.deletions && repair_is_deleted(st, topic, s))
            continue;
        if (!is_kept(from_ms, s->ms)) {
            st->derived.refused_count++;
            continue;
        }
        sample_drop_removed(s, topic, st->settings.deletions);
        if (!t || !have_same_shape(s, &chosen)) {
            choose_readings(st, topic, &t, s, series);
            chosen = *s;
        }
        if (t && s->id.seq > 0)
            kinds_note(st, t, s, series);
        st->derived.refused_count += st->refused != refused;
        st->derived.excluded_count += st->refused != refused;
        if (!t || s->id.seq == 0)
            continue;
        note_sample(st, t, s);
        catalog_extend(st, &t->messages, s->ms);
        if (s != &list->at[kept])
            list->at[kept] = *s;
        kept++;
    }
    list->count = kept;
    if (t)
        buffer_bypass(st, t, list,
                      content > 0 && measure_content(list) == content ? packed : STR(""));
}

static void
count_points(struct statistics *st, const struct entry *e, enum sample_source source)
{
    const struct str     topic = reading_find_header(e->headers, STR(POINTS_TOPIC_HEADER));
    struct points_reader r     = {e, find_point_message_ms(st, e, -FAR_MS), .coder = st->coder};
    if (topic_problem(topic))
        return;
    int64_t from_ms    = trim_kept_from(st, catalog_topic(st, topic), topic);
    bool    is_counted = reading_rules_find(st->settings.rules, topic).is_counted;
    bool    is_new     = is_counted && source == SAMPLE_NEW && is_kept(from_ms, e->wall.ms);
    derive_waiting_rows(st, topic);
    st->derived =
        (struct points_result){.id = e->mark, .key = hash64(e->headers), .kept_from_ms = from_ms};
    while (points_read_block(&r)) {
        struct kept_topic *t = catalog_topic(st, topic);
        for (struct sample *s = r.list.at; s < r.list.at + r.list.count; s++) {
            if (is_new && !is_kept(from_ms, s->ms))
                warn_of_readings(st, topic, count_values(s), TOO_OLD);
            st->derived.excluded_count += !is_counted && count_values(s) > 0;
            if (t && is_counted && source == SAMPLE_NEW && is_kept(from_ms, s->ms) &&
                !repair_is_deleted(st, topic, s))
                outdated_note_imported(st, t, s);
        }
        if (is_counted)
            count_block(st, topic, &r.list, STR(""));
        else
            st->derived.refused_count += r.list.count;
    }
    derive_waiting_rows(st, topic);
    outdated_end_import(st, catalog_topic(st, topic), e->mark);
    st->points_results[st->points_count++ % POINTS_RESULTS] = st->derived;
}

bool
statistics_find_points_result(const struct statistics *st, uint64_t key,
                              struct points_result *result)
{
    for (uint64_t i = 1; i <= POINTS_RESULTS && i <= st->points_count; i++) {
        *result = st->points_results[(st->points_count - i) % POINTS_RESULTS];
        if (result->key == key)
            return true;
    }
    return false;
}

/* ---- packed writes ---- */

struct counted_write {
    struct statistics  *st;
    const struct entry *message;
    enum sample_source  source;
};

static void
count_written_point(void *write, struct str topic, struct sample *s)
{
    const struct counted_write *w = write;
    const struct kept_topic    *t = catalog_topic(w->st, topic);
    s->message_ms                 = find_point_message_ms(w->st, w->message, s->ms);
    if (t ? t->rule.is_counted : reading_rules_find(w->st->settings.rules, topic).is_counted)
        (void)count_sample(w->st, topic, s, w->source);
    else if (w->source == SAMPLE_NEW)
        refuse_readings(w->st, topic, s->count,
                        "it has messages = no at a peer, and no statistics here. Use the same "
                        "[topic] sections at all brokers");
}

static void
count_packed_write(struct statistics *st, const struct entry *e, enum sample_source source)
{
    if (packed_write_visit(e, count_written_point, &(struct counted_write){st, e, source}))
        return;
    st->state.missed += source == SAMPLE_NEW;
    warn_of_readings(st, e->topic, 1, "a stored write is damaged. Check the machine's memory");
}

/* ---- messages ---- */

void
count_message(struct statistics *st, const struct entry *e, enum sample_source source)
{
    struct kept_topic        *t    = catalog_topic(st, e->topic);
    const struct reading_rule rule = t ? t->rule : reading_rules_find(st->settings.rules, e->topic);
    if (!span_has(SPAN_ALL, e->wall.ms))
        return;
    if (rule.is_counted) {
        struct sample s = decode_message(&st->decoder, e, &rule);
        if (s.is_point)
            s.message_ms = find_point_message_ms(st, e, s.ms);
        if (t && source == SAMPLE_NEW)
            clock_watch_note(&t->clock, e, &rule, s.ms, &st->clock_warning_count);
        if (source == SAMPLE_REREAD)
            s.ms = recall_time(st, e, &rule, &s);
        else if (st->damaged && vector_has(&st->damaged->cursor, e->mark))
            s.ms = recall_time(st->damaged, e, &rule, &s);
        (void)count_sample(st, e->topic, &s, source);
    } else if (points_write_filter(e->topic, e->headers).n > 0) {
        count_packed_write(st, e, source);
    } else if (str_eq(e->topic, STR(POINTS_TOPIC))) {
        count_points(st, e, source);
    }
}

void
statistics_count(struct statistics *st, const struct entry *e)
{
    if (!st->db)
        return;
    count_message(st, e, ids_meet(&st->seen, id_range_of(e->mark)) ? SAMPLE_FETCHED : SAMPLE_NEW);
    ids_add(&st->seen, id_range_of(e->mark));
}

void
statistics_count_value(struct statistics *st, struct str topic, struct str field, int64_t ms,
                       double value)
{
    struct kept_series *s = st->db && is_kept(st->state.kept_from_ms, ms)
                                ? catalog_admit(st, topic, field, STATISTICS_FIELDS_MAX)
                                : NULL;
    if (!s)
        return;
    rows_add(st, s, ms, value);
    outdated_forget_checks(st, s->topic);
}

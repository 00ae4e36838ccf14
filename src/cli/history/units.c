/* The *scale* of a name says by how much the last name of its chain multiplies its readings, at
 * each time.  The unit of that chart, times the scale, is the unit in which a reading is stored. */
#include "cli/history/units.h"

#include "base/mem.h"
#include "cli/history/broker_readings.h"
#include "cli/print/view.h"
#include "cli/stop.h"
#include "core/types/types_text.h"
#include "history/decode/influx_topic.h"
#include "history/decode/reading.h"

#include <math.h>

enum {
    CHANGES_MAX  = 2 * (RENAME_CHAIN_MAX + 1), /* each name has one for its field and its topic */
    PARTS_MAX    = 2 * RENAMES_MAX + 1,
    SHORT_ROW_MS = 5 * 60 * 1000,
};

struct scale {
    struct series_name last_name;
    double             factor; /* after all changes */
    struct unit_change change[CHANGES_MAX];
    size_t             change_count;
};

static bool
is_given_unit(const struct history_input *in, struct str name)
{
    for (unsigned i = 0; in->layout.units && i < in->layout.units->count; i++)
        if (str_eq(name, str_of(in->layout.units->text[i])))
            return true;
    return false;
}

/* A unit that is part of the series' name needs no label. */
static bool
needs_label(const struct spool_name *field)
{
    const struct str own = field->series ? field->series->unit.name : STR("");
    return own.n > 0 &&
           !str_eq(own, unit_find_in_title(field->text.n > 0 ? field->text : field->topic->text));
}

static void
note_other_unit(struct history_input *in, const struct spool_name *field, struct str earlier)
{
    history_note(in,
                 "warning: an earlier import gave %.*s#%.*s numbers in %.*s; import all of "
                 "them again with --unit %.*s",
                 STR_ARG(field->topic->text), STR_ARG(field->text), STR_ARG(earlier),
                 STR_ARG(field->series->unit.name));
}

static void
refuse_other_unit(struct history_input *in, const struct spool_name *field, struct str earlier)
{
    const struct str own = field->series->unit.name;
    history_refuse(
        in,
        "after an earlier import, %.*s#%.*s would have numbers in %.*s and in %.*s: "
        "choose another --topic, or give --unit '%.*s' if this file corrects that import",
        STR_ARG(field->topic->text), STR_ARG(field->text), STR_ARG(earlier), STR_ARG(own),
        STR_ARG(own));
}

/* ---- scales ---- */

static bool
are_close(double a, double b)
{
    return fabs(a - b) <= 1e-12 * fabs(a);
}

/* Any other factor corrects wrong readings, and says nothing about the unit. */
static bool
converts_unit(double factor)
{
    static const double ratios[] = {100, 1e3, 1e6, 1e9, 1e12, 0x1p10, 0x1p20, 0x1p30, 0x1p40,
                                    7,   24,  60,  168, 1440, 3600,   10080,  86400,  604800};
    for (size_t i = 0; i < sizeof ratios / sizeof *ratios; i++)
        if (are_close(ratios[i], factor) || are_close(1 / ratios[i], factor))
            return true;
    return false;
}

/* A device may go on publishing under its old name after the rename.  Its unit has not changed, so
 * those readings keep the scale of the last moment before the rename. */
static void
find_scale(const struct renames *all, struct series_name name, struct scale *s)
{
    int64_t until_ms = FAR_MS;
    *s               = (struct scale){name, .factor = 1};
    for (int depth = 0; depth <= RENAME_CHAIN_MAX; depth++) {
        const struct rename *own[] = {
            renames_find(all, s->last_name),
            renames_find(all, (struct series_name){.topic = s->last_name.topic})};
        const struct rename *onward = NULL;
        for (size_t i = 0; i < sizeof own / sizeof(struct rename *); i++) {
            const struct rename *r = own[i];
            if (r && r->state == RENAME_WORKS && !onward)
                onward = r;
            if (!r || r->state != RENAME_IN_PLACE || !converts_unit(r->factor))
                continue;
            if (r->until_ms >= until_ms)
                s->factor *= r->factor;
            else
                s->change[s->change_count++] = (struct unit_change){r->until_ms, r->factor};
        }
        if (!onward)
            return;
        s->factor *= converts_unit(onward->factor) ? onward->factor : 1;
        until_ms           = time_min(until_ms, onward->until_ms);
        s->last_name.topic = onward->to.topic;
        s->last_name.field = onward->to.field.p ? onward->to.field : s->last_name.field;
    }
}

static double
scale_at(const struct scale *s, int64_t ms)
{
    return s->factor * unit_changes_factor(s->change, s->change_count, ms);
}

static bool
scale_changes_within(const struct scale *s, struct span times)
{
    for (size_t i = 0; i < s->change_count; i++)
        if (s->change[i].until_ms > times.from && s->change[i].until_ms < times.until)
            return true;
    return false;
}

/* ---- labels ---- */

static struct series_name
name_of(const struct spool_name *field)
{
    return (struct series_name){field->topic->text, field->text.n > 0 ? field->text : STR("")};
}

/* The broker's list of series lacks the written ones. */
static bool
has_label(const struct history_input *in, struct series_name name)
{
    return labels_peek_unit(&in->labels, name.topic, name.field, false).source != LABEL_NONE &&
           (history_knows_field(in, name.topic, name.field) || influx_topic_has_prefix(name.topic));
}

/* Returns the name whose label records the unit for this series.  That is the series' own name if
 * it has a label.  Otherwise it is a labelled name that a rename with a factor links to the series.
 * The result's topic is empty if there is no such name. */
static struct series_name
find_labelled_name(const struct history_input *in, const struct spool_name *field,
                   const struct scale *own)
{
    struct series_name found = {0};
    if (has_label(in, name_of(field)))
        return name_of(field);
    struct series_part *part = mem_new(PARTS_MAX * sizeof *part);
    part[0]                  = (struct series_part){own->last_name, SPAN_ALL};
    const uint32_t count     = renames_find_parts(in->aliases.renames, part, PARTS_MAX);
    for (uint32_t i = 0; i < count && found.topic.n == 0; i++) {
        const struct series_name name = part[i].name;
        const struct label label = labels_peek_unit(&in->labels, name.topic, name.field, false);
        struct scale       other;
        find_scale(in->aliases.renames, name, &other);
        if (has_label(in, name) && str_eq(unit_parse(label.text).base, field->series->unit.base) &&
            (own->change_count + other.change_count > 0 || !are_close(own->factor, other.factor)))
            found = name;
    }
    mem_free(part);
    return found;
}

static bool
depends_on_a_factor(const struct history_input *in, const struct spool_name *field)
{
    struct scale own;
    if (!needs_label(field) || !aliases_concern(&in->aliases, field->topic->text))
        return false;
    find_scale(in->aliases.renames, name_of(field), &own);
    return own.change_count > 0 ||
           (!has_label(in, name_of(field)) && find_labelled_name(in, field, &own).topic.n > 0);
}

/* Nothing tells whether the unit in a name holds before a change or after it. */
static void
warn_of_unit_in_name(struct history_input *in, const struct spool_name *field)
{
    struct scale s;
    char         time[WALL_TEXT_BYTES];
    find_scale(in->aliases.renames, name_of(field), &s);
    if (s.change_count == 0)
        return;
    wall_text((struct wall){s.change->until_ms}, time);
    history_warn(in,
                 "a rename multiplies the numbers of %.*s#%.*s before %s by %.10g, so the unit in "
                 "its name holds on only one side of that time. The numbers are stored as they are",
                 STR_ARG(field->topic->text), STR_ARG(field->text), time, s.change->factor);
}

/* A series keeps the unit of its first import, unless --unit asks for another one. */
void
units_settle_constant(struct history_input *in, const struct spool_name *field)
{
    struct spool_series *x   = field->series;
    const struct str     own = x->unit.name;
    if (own.n > 0 && !needs_label(field))
        warn_of_unit_in_name(in, field);
    if (!needs_label(field))
        return;
    x->has_changing_unit = depends_on_a_factor(in, field);
    if (x->has_changing_unit)
        return;
    struct label *label = history_find_label(in, field, STR(""), own);
    if (!label || label_has_text(label, own) || unit_is_synonym(label->text, own))
        return;
    const struct unit earlier = unit_parse(label->text);
    if (is_given_unit(in, own)) {
        note_other_unit(in, field, earlier.name);
        labels_set(&in->labels, label, own);
    } else if (str_eq(earlier.base, x->unit.base)) {
        x->is_converted |= earlier.factor != x->unit.factor;
        x->unit = earlier;
    } else {
        refuse_other_unit(in, field, earlier.name);
    }
}

/* ---- the time of a label ---- */

struct inquiry {
    struct history_input *in;
    struct hearsay       *h;
    /* The series of one import usually ask about the same earlier one, so its answer is kept. */
    struct buf import, preview;
};

/* Returns the rows that the label's import has in the series, as a dry run of its undo shows them.
 * Unless that names the series, they are the rows of the whole import. */
static struct span
find_imported_rows(struct inquiry *q, const struct label *label, struct series_name name,
                   bool *is_named)
{
    struct view       answer, loss, series;
    struct json_value item;
    struct span       rows = SPAN_NONE, times;
    const char       *body;
    size_t            bytes;
    if (label->import.n == 0)
        return SPAN_NONE;
    if (!str_eq(buf_str(&q->import), label->import)) {
        char id[MARK_TEXT_BYTES];
        snprintf(id, sizeof id, "%.*s", STR_ARG(label->import));
        const struct hearsay_pair param[] = {{"dry-run", "1"}, {"id", id}};
        buf_reset(&q->import);
        buf_reset(&q->preview);
        buf_append(&q->import, label->import);
        if (hearsay_delete(q->h, "/topics", param, 2, &body, &bytes) == HEARSAY_OK)
            buf_append(&q->preview, str_of(body));
    }
    if (!view_open(&answer, buf_str(&q->preview)))
        return SPAN_NONE;
    for (struct str rest = view_items(view_get(&answer, "statistics"));
         view_next(&rest, &item) && view_open(&loss, item.raw);) {
        const struct view *best = &loss;
        for (struct str named = view_items(view_get(&loss, "series"));
             best == &loss && view_next(&named, &item) && view_open(&series, item.raw);)
            if (view_has_text(&series, "topic", name.topic) &&
                view_has_text(&series, "field", name.field))
                best = &series;
        *is_named |= best != &loss;
        if (reading_parse_time(view_raw(best, "since"), &times.from) &&
            reading_parse_time(view_raw(best, "until"), &times.until))
            rows = span_hull(rows, times);
    }
    return rows;
}

struct reading_search {
    struct str field;
    int64_t    ms; /* FAR_MS until one is found */
};

static bool
search_samples(void *ctx, struct str topic, const struct samples *list)
{
    struct reading_search *search = ctx;
    (void)topic;
    for (const struct sample *s = list->at; s < list->at + list->count; s++)
        for (uint32_t i = 0; i < s->count; i++)
            if (reading_is_number(&s->reading[i]) && str_eq(s->reading[i].field, search->field))
                search->ms = time_min(search->ms, s->ms);
    return search->ms == FAR_MS && stop_signal() == 0;
}

/* Returns the time of the series' first number in the rows, or their start if that is unknown. */
static int64_t
find_first_number(struct inquiry *q, struct series_name name, struct span rows)
{
    struct reading_search  search = {name.field, FAR_MS};
    struct broker_readings broker = {q->h,           block_coder_new(), &q->in->progress,
                                     search_samples, &search,           .bare = SPAN_NONE};
    char filter[TOPIC_BYTES_MAX + 1], since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    snprintf(filter, sizeof filter, "%.*s", STR_ARG(name.topic));
    wall_text((struct wall){rows.from}, since);
    wall_text((struct wall){time_max(rows.until, DAY_MS)}, until);
    (void)broker_readings_fetch(&broker, filter, rows.from > 0 ? since : NULL, until);
    block_coder_free(broker.coder);
    return search.ms == FAR_MS || span_meets(broker.bare, (struct span){rows.from, search.ms + 1})
               ? rows.from
               : search.ms;
}

/* Returns the scale at the first reading of the label's import, or 0 if that is unknown. */
static double
find_scale_of_label(struct inquiry *q, const struct label *label, struct series_name name)
{
    struct scale s;
    bool         is_named = false;
    find_scale(q->in->aliases.renames, name, &s);
    if (s.change_count == 0)
        return s.factor;
    struct span times = find_imported_rows(q, label, name, &is_named);
    if (span_is_empty(times))
        return 0;
    /* The reading lies in the first row, and one that begins within an hour has 5 minutes. */
    const int64_t row_ms = time_floor(times.from, HOUR_MS) == times.from ? HOUR_MS : SHORT_ROW_MS;
    if (is_named)
        times.until = time_min(times.until, times.from + row_ms);
    if (scale_changes_within(&s, times))
        times.from = find_first_number(q, name, times);
    return scale_changes_within(&s, times) ? 0 : scale_at(&s, times.from);
}

/* ---- units that depend on a factor ---- */

/* Returns the unit that has the base of `like` and this factor.  Its name may be empty. */
static struct unit
find_unit(struct history_input *in, struct unit like, double factor)
{
    static const char *const prefixes[] = {"",  "k", "M",  "G",  "T",  "h", "c",
                                           "m", "µ", "Ki", "Mi", "Gi", "Ti"};
    static const char *const others[]   = {"m³", "min", "h", "day", "week"};
    const size_t             count      = sizeof prefixes / sizeof *prefixes;
    if (are_close(like.factor, factor))
        return like;
    for (size_t i = 0; i < count + sizeof others / sizeof *others; i++) {
        char name[32];
        if (i < count)
            snprintf(name, sizeof name, "%s%.*s", prefixes[i], STR_ARG(like.base));
        else
            snprintf(name, sizeof name, "%s", others[i - count]);
        const struct unit unit = unit_parse(str_of(name));
        if (str_eq(unit.base, like.base) && are_close(unit.factor, factor))
            return unit_parse(arena_copy(&in->spool.arena, unit.name));
    }
    return (struct unit){STR(""), like.base, factor};
}

/* Does the same, but describes a unit that has no name. */
static struct unit
describe_unit(struct history_input *in, struct unit like, double factor)
{
    struct unit unit = find_unit(in, like, factor);
    char        text[96];
    if (unit.name.n > 0)
        return unit;
    snprintf(text, sizeof text, "units of %.6g %.*s", factor,
             STR_ARG(str_cut(like.base, 0, sizeof text / 2)));
    unit.name = arena_copy(&in->spool.arena, str_of(text));
    return unit;
}

static struct span
times_of(const struct spool_series *x)
{
    return (struct span){time_index(x->first_ns, NS_PER_MS), time_index(x->last_ns, NS_PER_MS) + 1};
}

/* Returns the factor of the chart's unit by the label of this name, or 0 if it does not tell.
 * `last_scale` is the scale at the file's last reading. */
static double
find_labelled_factor(struct inquiry *q, const struct spool_name *field, struct series_name name,
                     double last_scale)
{
    const struct unit own  = field->series->unit;
    struct unit       unit = own;
    for (int attempt = 0; attempt < 2; attempt++) {
        const struct label label =
            labels_peek_unit(&q->in->labels, name.topic, name.field, attempt == 0);
        const bool is_own =
            label_has_text(&label, own.name) || unit_is_synonym(label.text, own.name);
        unit = is_own ? own : unit_parse(label.text);
        if (!str_eq(unit.base, own.base)) {
            (is_given_unit(q->in, own.name) ? note_other_unit : refuse_other_unit)(q->in, field,
                                                                                   unit.name);
            return 0;
        }
        const double scale = find_scale_of_label(q, &label, name);
        if (scale > 0)
            return unit.factor / scale;
    }
    if (is_given_unit(q->in, own.name))
        return 0;
    history_warn(q->in,
                 "a rename's factor changes the unit of %.*s#%.*s, and the broker no longer knows "
                 "for which times an earlier import's unit holds. That unit, %.*s, is taken to "
                 "hold at the file's last reading; if that is wrong, import again with --unit",
                 STR_ARG(field->topic->text), STR_ARG(field->text), STR_ARG(unit.name));
    return unit.factor / last_scale;
}

/* Returns the factor of the chart's unit.  Without a label, or if --unit contradicts it at both
 * ends of the file, the unit of the file's last reading holds at that time. */
static double
choose_chart_factor(struct inquiry *q, const struct spool_name *field, const struct scale *s)
{
    const struct spool_series *x        = field->series;
    const struct span          times    = times_of(x);
    const struct series_name   labelled = find_labelled_name(q->in, field, s);
    const double               first = scale_at(s, times.from), last = scale_at(s, times.until - 1);
    const double known = labelled.topic.n > 0 ? find_labelled_factor(q, field, labelled, last) : 0;
    if (!is_given_unit(q->in, x->unit.name)) {
        if (known == 0 && q->in->failure == ERR_OK && scale_changes_within(s, times))
            history_warn(q->in,
                         "a rename's factor changes the unit of %.*s#%.*s within the file, and the "
                         "unit of the file's last reading is taken to hold at that time; --unit "
                         "names another one",
                         STR_ARG(field->topic->text), STR_ARG(field->text));
        return known > 0 ? known : x->last_factor / last;
    }
    if (are_close(known * first, x->unit.factor) || are_close(known * last, x->unit.factor))
        return known;
    if (known > 0)
        note_other_unit(q->in, field, describe_unit(q->in, x->unit, known * last).name);
    return x->unit.factor / last;
}

static void
settle_changing(struct inquiry *q, const struct spool_name *field)
{
    struct history_input *in    = q->in;
    struct spool_series  *x     = field->series;
    const struct span     times = times_of(x);
    struct scale          s;
    char                  time[WALL_TEXT_BYTES];
    find_scale(in->aliases.renames, name_of(field), &s);
    const double        chart   = choose_chart_factor(q, field, &s);
    const struct unit   own     = x->unit;
    struct unit_change *changes = arena_take(&in->spool.arena, sizeof s.change);
    for (const struct unit_change *c = s.change; c < s.change + s.change_count; c++) {
        if (c->until_ms <= times.from || c->until_ms >= times.until)
            continue;
        changes[x->change_count++] = *c;
        wall_text((struct wall){c->until_ms}, time);
        history_note(in,
                     "units: because of a rename's factor, %.*s#%.*s is stored in %.*s before %s, "
                     "and in %.*s from then on",
                     STR_ARG(field->topic->text), STR_ARG(field->text),
                     STR_ARG(describe_unit(in, own, chart * scale_at(&s, c->until_ms - 1)).name),
                     time, STR_ARG(describe_unit(in, own, chart * scale_at(&s, c->until_ms)).name));
    }
    x->changes = changes;
    x->unit    = describe_unit(in, own, chart * scale_at(&s, times.until - 1));
    x->is_converted |= x->change_count > 0 || x->unit.factor != own.factor;
    x->file_unit = own;
}

/* --fill-gaps may have left out the first readings, so only the spool knows the first that is sent.
 * A dry run knows only when the import begins in the topic, so a series that begins later, in
 * another unit, gets no label.  Neither does a unit without a name. */
static void
label_first_readings(struct history_input *in)
{
    const struct spool_name *topic    = NULL;
    int64_t                  topic_ms = 0;
    spool_rewind(&in->spool);
    for (struct spooled item; stop_signal() == 0 && spool_next(&in->spool, &item);) {
        struct spool_series *x  = item.name->series;
        const int64_t        ms = time_index(item.time_ns, NS_PER_MS);
        CHECK(item.name->topic);
        topic_ms = item.name->topic == topic ? topic_ms : ms;
        topic    = item.name->topic;
        if (!reading_is_number(&item.reading) || !x->has_changing_unit)
            continue;
        x->has_changing_unit = false;
        struct scale s;
        find_scale(in->aliases.renames, name_of(item.name), &s);
        if (scale_changes_within(&s, (struct span){topic_ms, ms + 1}))
            continue;
        const struct unit unit =
            find_unit(in, x->file_unit,
                      x->unit.factor * unit_changes_factor(x->changes, x->change_count, ms));
        struct label *label =
            unit.name.n > 0 ? history_find_label(in, item.name, STR(""), unit.name) : NULL;
        if (label)
            labels_set(&in->labels, label, unit.name);
    }
}

bool
units_settle_changing(struct history_input *in, struct hearsay *h)
{
    struct inquiry q       = {.in = in, .h = h};
    bool           has_any = false;
    for (size_t i = 0; in->failure == ERR_OK && i < in->spool.names.count; i++) {
        const struct spool_name *field = in->spool.name[i];
        if (field->series && field->series->has_changing_unit) {
            settle_changing(&q, field);
            has_any = true;
        }
    }
    if (has_any && in->failure == ERR_OK)
        label_first_readings(in);
    buf_fini(&q.import);
    buf_fini(&q.preview);
    return in->failure == ERR_OK;
}

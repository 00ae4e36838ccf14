#include "cli/history/name_changes.h"

#include "base/hash.h"
#include "cli/history/history_input.h"

#include <math.h>
#include <stdlib.h>

enum {
    TRAIL_NAMES_MAX = 64, /* further names of a series share one entry */
    TEXT_BYTES_MAX  = 256,
    SHOWN_BYTES     = 40,
    PACE_SLACK_MS   = 2000,
    SMOOTH_FACTOR   = 4,
    SHIFT_MS = 4 * HOUR_MS, /* names that take turns this slowly are shifts, tariffs or days */
};

/* The numbers that a series has under one name. */
struct named_rows {
    struct named_rows *next;
    uint64_t           hash;
    struct span        times;
    int64_t            last_ms, interval_ms; /* the latter is 0 after the first row */
    double             last;
};

/* The names that one column gives to one series.  A name *returns* after rows with other names. */
struct name_trail {
    struct name_trail *next;
    struct spool_name *field;
    struct name_cell   cell;  /* with the first name */
    struct str         other; /* the second name, or that of an earlier import */
    uint64_t           line;  /* of the first change, or else of the first row */
    struct named_rows *names, *current;
    uint64_t           change_count, tie_count; /* the latter: changes within one time */
    uint64_t           quick_count;             /* changes within SHIFT_MS */
    uint64_t           return_count, steady_count;
    double             across, within; /* at returns: the steps from the last row, and the name's */
    bool               has_new_name;
};

/* ---- the evidence ---- */

static struct name_trail *
find_trail(struct history_input *in, struct spool_name *field, const struct name_cell *cell)
{
    struct name_changes *all = &in->name_changes;
    const uint64_t       key =
        hash64(cell->title) * 31 + hash64(field->topic->text) * 7 + hash64(field->text);
    struct name_trail *t = map_get(&all->trails, key);
    if (t || all->trails.count == LABELS_MAX)
        return t;
    t             = arena_take(&all->arena, sizeof *t);
    *t            = (struct name_trail){.field = field, .cell = *cell, .line = in->line};
    t->cell.title = arena_copy(&all->arena, str_cut(cell->title, 0, TEXT_BYTES_MAX));
    t->cell.text  = arena_copy(&all->arena, str_cut(cell->text, 0, TEXT_BYTES_MAX));
    map_add(&all->trails, key, t);
    *(all->last ? &all->last->next : &all->first) = t;
    return all->last                              = t;
}

static struct named_rows *
find_name(struct name_changes *all, struct name_trail *t, uint64_t hash)
{
    struct named_rows **at    = &t->names;
    size_t              count = 1;
    for (; *at && (*at)->hash != hash && count < TRAIL_NAMES_MAX; count++)
        at = &(*at)->next;
    if (!*at && (count == 1 || all->name_count < 4 * (size_t)LABELS_MAX)) {
        *at  = arena_take(&all->arena, sizeof **at);
        **at = (struct named_rows){.hash = hash, .times = SPAN_NONE};
        all->name_count++;
    }
    return *at;
}

static void
note_change(struct name_trail *t, const struct named_rows *own, int64_t ms, double number)
{
    t->change_count++;
    t->tie_count += ms == t->current->last_ms;
    t->quick_count += llabs(ms - t->current->last_ms) < SHIFT_MS;
    if (span_is_empty(own->times))
        return;
    t->return_count++;
    const int64_t drift_ms = llabs(llabs(ms - own->last_ms) - own->interval_ms);
    t->steady_count +=
        (own->interval_ms == 0 || drift_ms <= PACE_SLACK_MS + own->interval_ms / 20) &&
        llabs(ms - t->current->last_ms) < SHIFT_MS;
    t->across += fabs(number - t->current->last);
    t->within += fabs(number - own->last);
}

void
name_changes_note(struct history_input *in, struct spool_name *field, int64_t ms, double number)
{
    const struct name_cell *cells = (const void *)in->name_cells.p;
    const size_t            count = in->name_cells.n / sizeof *cells;
    for (const struct name_cell *c = cells; c < cells + count; c++) {
        struct name_trail *t   = find_trail(in, field, c);
        struct named_rows *own = t ? find_name(&in->name_changes, t, hash64(c->text)) : NULL;
        if (!own) {
            history_refuse_many_labels(in);
            return;
        }
        if (t->current && own != t->current && t->change_count == 0) {
            t->other = arena_copy(&in->name_changes.arena, str_cut(c->text, 0, TEXT_BYTES_MAX));
            t->line  = in->line;
        }
        if (t->current && own != t->current)
            note_change(t, own, ms, number);
        own->interval_ms = span_is_empty(own->times) ? 0 : llabs(ms - own->last_ms);
        own->times       = span_hull(own->times, (struct span){ms, ms + 1});
        own->last_ms     = ms;
        own->last        = number;
        t->current       = own;
    }
}

/* ---- the judgement ---- */

static void
refuse_change(struct history_input *in, const struct name_trail *t)
{
    const bool is_earlier = t->change_count == 0;
    history_refuse(
        in,
        "line %llu: the column '%.*s' has '%.*s', but %s gave %.*s#%.*s the readings of "
        "'%.*s'. If these are different things, %sgive --name-column %zu, also for each other "
        "column of names. If they are not, %s --name-column none",
        (unsigned long long)t->line, STR_ARG(t->cell.title),
        STR_ARG(str_cut(is_earlier ? t->cell.text : t->other, 0, SHOWN_BYTES)),
        is_earlier ? "an earlier import" : "an earlier row", STR_ARG(t->field->topic->text),
        STR_ARG(t->field->text),
        STR_ARG(str_cut(is_earlier ? t->other : t->cell.text, 0, SHOWN_BYTES)),
        is_earlier ? "choose another --topic, or undo that import and for all parts " : "",
        t->cell.column + 1, in->layout.name_columns ? "add" : "give");
}

/* All fields of a topic have the same names, so the first one speaks for them. */
static void
warn_of_change(struct history_input *in, const struct name_trail *t, struct map *warned)
{
    const uint64_t key = hash64(t->cell.title) * 31 + hash64(t->field->topic->text);
    if (map_get(warned, key))
        return;
    map_add(warned, key, in);
    history_warn(
        in,
        "%.*s gets the readings of both '%.*s' and '%.*s' in the column '%.*s'%s. If these "
        "are different things, undo the import, and give --name-column %zu",
        STR_ARG(t->field->topic->text), STR_ARG(str_cut(t->cell.text, 0, SHOWN_BYTES)),
        STR_ARG(str_cut(t->other, 0, SHOWN_BYTES)), STR_ARG(t->cell.title),
        t->change_count == 0 ? ", the latter from an earlier import" : "", t->cell.column + 1);
}

static bool
times_show_several_things(const struct name_trail *t)
{
    const struct spool_series *x           = t->field->series;
    size_t                     brief_count = 0;
    for (const struct named_rows *a = t->names; a; a = a->next) {
        brief_count += a->times.until - a->times.from == 1;
        for (const struct named_rows *b = a->next; b && x->has_risen && x->has_fallen; b = b->next)
            if (span_meets(a->times, b->times))
                return true;
    }
    /* A meter's last reading may have the time of its successor's first. */
    if (t->return_count == 0)
        return brief_count > 1 && t->quick_count > 0;
    return t->tie_count > 0 || 2 * t->steady_count > t->return_count;
}

/* The fields of a topic, by how their levels depend on the names of one column. */
struct levels {
    uint64_t apart_count, alike_count;
    uint64_t fixed_count; /* these may be properties of the name, such as its number */
};

static struct levels *
find_levels(struct name_changes *all, struct map *by_topic, const struct name_trail *t)
{
    const uint64_t key    = hash64(t->cell.title) * 31 + hash64(t->field->topic->text);
    struct levels *levels = map_get(by_topic, key);
    if (!levels)
        map_add(by_topic, key, levels = arena_take(&all->arena, sizeof *levels));
    return levels;
}

static void
compare_with_label(struct history_input *in, struct name_trail *t)
{
    struct label *label = history_find_label(in, t->field, t->cell.title, t->cell.text);
    if (!label || label_has_text(label, t->cell.text))
        return;
    t->other        = label->text;
    t->has_new_name = !labels_have_had(&in->labels, label, t->cell.text);
    t->field->series->has_new_name |= t->has_new_name;
    labels_set(&in->labels, label, t->cell.text);
    if (t->has_new_name && t->cell.is_permanent)
        refuse_change(in, t);
}

void
name_changes_judge(struct history_input *in)
{
    struct name_changes *all      = &in->name_changes;
    struct map           by_topic = {0}, warned = {0};
    for (const struct name_trail *t = all->first; t; t = t->next) {
        if (t->return_count == 0)
            continue;
        struct levels *l = find_levels(all, &by_topic, t);
        l->fixed_count += t->within == 0 && t->across > 0;
        l->apart_count += t->within > 0 && t->across > SMOOTH_FACTOR * t->within;
        l->alike_count += t->within > 0 && t->across <= SMOOTH_FACTOR * t->within;
    }
    for (struct name_trail *t = all->first; t && in->failure == ERR_OK; t = t->next) {
        if (t->change_count == 0) {
            compare_with_label(in, t);
            continue;
        }
        const struct levels *l = find_levels(all, &by_topic, t);
        if (t->cell.is_permanent || times_show_several_things(t) ||
            (l->apart_count >= l->alike_count && l->apart_count + l->fixed_count > 0))
            refuse_change(in, t);
        warn_of_change(in, t, &warned);
    }
    map_fini(&by_topic);
    map_fini(&warned);
}

/* A successor may share a reading or an hour's row with its predecessor. */
void
name_changes_judge_overlap(struct history_input *in, bool fills_gaps)
{
    struct map warned = {0};
    for (const struct name_trail *t = in->name_changes.first; t; t = t->next) {
        const struct spool_series *x = t->field->series;
        if (!t->has_new_name)
            continue;
        if (!fills_gaps && x->shared_count > 0 &&
            (2 * x->shared_count > x->count ||
             x->shared_times.until - x->shared_times.from > HOUR_MS))
            refuse_change(in, t);
        warn_of_change(in, t, &warned);
    }
    map_fini(&warned);
}

void
name_changes_fini(struct name_changes *all)
{
    map_fini(&all->trails);
    arena_fini(&all->arena);
}

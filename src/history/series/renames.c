#include "history/series/renames.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "core/topics/filter.h"
#include "core/types/types_record.h"
#include "history/decode/body_fields.h"

#include <stdlib.h>

/* ---- names ---- */

const char *
series_name_parse(struct str text, struct series_name *name)
{
    size_t end = str_index(text, '#');
    *name      = (struct series_name){.topic = str_cut(text, 0, end)};
    if (end < text.n)
        name->field = (struct str){text.p + end + 1, text.n - end - 1};
    if (topic_problem(name->topic) || topic_is_internal(name->topic) ||
        (end + 1 == text.n && text.p[end - 1] == '/'))
        return "a name must be one topic without wildcards, as in home/hall or "
               "home/hall#temperature";
    if (name->field.n > FIELD_PATH_BYTES_MAX || !utf8_is_valid(text) ||
        str_index(text, '\n') < text.n || str_index(text, '\0') < text.n)
        return "a field must be a path of at most 256 bytes, such as ENERGY.Power";
    return NULL;
}

void
series_name_write(struct series_name name, struct buf *out)
{
    buf_sayf(out, "%.*s", STR_ARG(name.topic));
    if (name.field.p)
        buf_sayf(out, "#%.*s", STR_ARG(name.field));
}

/* A topic comes before its fields. */
static int
compare_names(struct series_name a, struct series_name b)
{
    int order = str_compare(a.topic, b.topic);
    if (order != 0)
        return order;
    return a.field.p && b.field.p ? str_compare(a.field, b.field) : !b.field.p - !a.field.p;
}

bool
series_names_are_equal(struct series_name a, struct series_name b)
{
    return compare_names(a, b) == 0;
}

bool
rename_parse_factor(struct str text, double *factor)
{
    bool is_word = text.n > 0 && text.p[0] > '9';
    return !is_word && body_field_parse(text, factor) && *factor >= 1e-9 && *factor <= 1e9;
}

bool
rename_is_in_place(const struct rename *r)
{
    return r->factor > 0 && compare_names(r->from, r->to) == 0;
}

/* Returns the index of the first rename whose `from` is not before the name. */
static uint32_t
find_place(const struct renames *all, struct series_name name)
{
    uint32_t low = 0, high = all->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (compare_names(all->at[middle].from, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct rename *
renames_find(const struct renames *all, struct series_name from)
{
    uint32_t at = all ? find_place(all, from) : 0;
    return all && at < all->count && compare_names(all->at[at].from, from) == 0 ? &all->at[at]
                                                                                : NULL;
}

bool
renames_concern(const struct renames *all, struct str topic)
{
    uint32_t at = all ? find_place(all, (struct series_name){.topic = topic}) : 0;
    return all && at < all->count && str_eq(all->at[at].from.topic, topic);
}

static struct series_name
apply_rename(const struct rename *r, struct series_name name)
{
    return (struct series_name){r->to.topic, r->to.field.p ? r->to.field : name.field};
}

/* ---- building the set ---- */

/* Finds circles and long chains.  It follows every chain from the rename, and ignores the times. */
static enum rename_state
judge_rename(const struct renames *all, const struct rename *first)
{
    struct series_name reached[RENAME_CHAIN_MAX + 2] = {first->to};
    if (rename_is_in_place(first))
        return RENAME_IN_PLACE;
    for (uint32_t i = 0, count = 1; i < count; i++) {
        const struct series_name name = reached[i];
        const struct rename *next[] = {renames_find(all, (struct series_name){.topic = name.topic}),
                                       name.field.p ? renames_find(all, name) : NULL};
        if (compare_names(name, first->from) == 0)
            return RENAME_IN_CIRCLE;
        for (size_t k = 0; k < sizeof next / sizeof(struct rename *); k++) {
            uint32_t same = 0;
            if (!next[k])
                continue;
            reached[count] = apply_rename(next[k], name);
            while (compare_names(reached[same], reached[count]) != 0)
                same++;
            count += same == count;
        }
        if (count > RENAME_CHAIN_MAX)
            return RENAME_BEYOND_LIMIT;
    }
    return RENAME_WORKS;
}

static int
compare_renames(const void *a, const void *b)
{
    return compare_names(((const struct rename *)a)->from, ((const struct rename *)b)->from);
}

static void
copy_name(uint8_t **text, struct series_name *name)
{
    name->topic = str_copy(text, name->topic);
    if (name->field.p)
        name->field = name->field.n > 0 ? str_copy(text, name->field) : STR("");
}

struct renames *
renames_new(struct rename *list, uint32_t count)
{
    size_t bytes = count * sizeof *list;
    qsort(list, count, sizeof *list, compare_renames);
    for (const struct rename *r = list; r < list + count; r++)
        bytes += r->from.topic.n + r->from.field.n + r->to.topic.n + r->to.field.n;
    struct renames *all  = blob_new(sizeof *all + bytes);
    uint8_t        *text = (uint8_t *)(all->at + count);
    for (; all->count < count; all->count++) {
        all->at[all->count] = list[all->count];
        copy_name(&text, &all->at[all->count].from);
        copy_name(&text, &all->at[all->count].to);
    }
    for (uint32_t i = 0; i < count; i++)
        all->at[i].state = i < RENAMES_MAX ? judge_rename(all, &all->at[i]) : RENAME_BEYOND_LIMIT;
    return all;
}

const char *
renames_check(const struct renames *all, const struct rename *r)
{
    uint32_t count                            = all ? all->count : 0;
    bool     has_new[RENAME_BEYOND_LIMIT + 1] = {0};
    if (renames_find(all, r->from))
        return "the old name is already renamed: 'hearsay rename --list' shows that rename; undo "
               "it first";
    if (count >= RENAMES_MAX)
        return "there are 1024 renames, which is the limit: undo one that you no longer need";
    struct rename *list = mem_new((count + 1) * sizeof *list);
    for (uint32_t i = 0; i <= count; i++)
        list[i] = i < count ? all->at[i] : *r;
    struct renames *grown = renames_new(list, count + 1);
    for (const struct rename *now = grown->at; now < grown->at + grown->count; now++) {
        const struct rename *before = renames_find(all, now->from);
        has_new[now->state] |= !before || before->state != now->state;
    }
    blob_drop(grown);
    mem_free(list);
    if (has_new[RENAME_IN_CIRCLE])
        return "this would close a circle of renames, because the new name leads back to the old "
               "one: to take a rename back, use 'hearsay rename --undo OLD'";
    return has_new[RENAME_BEYOND_LIMIT] ? "a name would lead to more than 16 others: undo the "
                                          "oldest rename, and give its series the newest name"
                                        : NULL;
}

uint32_t
renames_find_parts(const struct renames *all, struct series_part *part, uint32_t count_max)
{
    uint32_t count = 1;
    for (uint32_t i = 0; all && i < count; i++)
        for (const struct rename *r = all->at; r < all->at + all->count; r++) {
            struct series_part old = {
                {r->from.topic, r->from.field.p ? r->from.field : part[i].name.field},
                {part[i].times.from, time_min(part[i].times.until, r->until_ms)}};
            if (r->state != RENAME_WORKS ||
                compare_names(apply_rename(r, old.name), part[i].name) != 0)
                continue;
            const struct rename *of_field = renames_find(all, old.name);
            if (of_field && of_field != r && of_field->state == RENAME_WORKS)
                old.times.from = time_max(old.times.from, of_field->until_ms);
            if (span_is_empty(old.times))
                continue;
            if (count == count_max)
                return 0;
            part[count++] = old;
        }
    return count;
}

/* ---- reading ---- */

static bool
is_in_force(const struct rename_view *view, const struct rename *r, int64_t ms)
{
    return r && r->state <= RENAME_IN_PLACE && ms < r->until_ms &&
           !view->is_hidden[r - view->all->at];
}

/* Searches the topics to which leg->from is renamed at the leg's beginning, and leg->from itself.
 * Advances leg->to to the next of these topics that the request wants, in sorted order, or empties
 * leg->to after the last.  The leg ends when the first of these renames ends. */
static void
choose_next_topic(const struct rename_view *view, struct leg *leg)
{
    const struct renames *all   = view->all;
    const struct str      after = leg->to.n > 0 ? leg->to : STR("");
    uint16_t              passed[RENAMES_MAX];
    bool                  is_passed[RENAMES_MAX] = {0};
    leg->to                                      = STR("");
    leg->times.until                             = FAR_MS;
    for (uint32_t i = 0, count = 0; i <= count; i++) {
        const struct str topic = i == 0 ? leg->from : all->at[passed[i - 1]].to.topic;
        if (i > 0 && str_eq(topic, all->at[passed[i - 1]].from.topic))
            continue;
        if (str_compare(topic, after) > 0 && (leg->to.n == 0 || str_compare(topic, leg->to) < 0) &&
            view->wants_topic(view->ctx, topic))
            leg->to = topic;
        for (uint32_t k = find_place(all, (struct series_name){.topic = topic});
             k < all->count && str_eq(all->at[k].from.topic, topic); k++)
            if (is_in_force(view, &all->at[k], leg->times.from) && !is_passed[k]) {
                is_passed[k]     = true;
                passed[count++]  = (uint16_t)k;
                leg->times.until = time_min(leg->times.until, all->at[k].until_ms);
            }
    }
}

bool
renames_next_leg(const struct rename_view *view, struct leg *leg, int64_t until_ms)
{
    for (; leg->times.from < time_min(until_ms, FAR_MS); leg->times.from = leg->times.until) {
        choose_next_topic(view, leg);
        if (leg->to.n > 0)
            return true;
    }
    return false;
}

/* Returns the rename that leads on from the name at this time, or NULL.  Adds its effect, and that
 * of renames in place.  `is_last` asks only for the latter. */
static const struct rename *
pass_name(const struct rename_view *view, struct series_name name, int64_t ms, bool is_last,
          struct rename_effect *effect)
{
    const struct rename *onward = NULL;
    for (int i = name.field.p ? 0 : 1; i < 2; i++, name.field = (struct str){0}) {
        const struct rename *r = renames_find(view->all, name);
        if (!is_in_force(view, r, ms) || (r->state == RENAME_WORKS && (onward || is_last)))
            continue;
        onward = r->state == RENAME_WORKS ? r : onward;
        effect->factor *= r->factor > 0 ? r->factor : 1;
        if (!r->is_same_meter)
            effect->device =
                (uint16_t)(effect->device * (RENAMES_MAX + 7) + (r - view->all->at) + 1);
    }
    return onward;
}

struct rename_effect
renames_find_effect(const struct rename_view *view, const struct leg *leg, struct str stored,
                    struct str shown)
{
    struct rename_effect effect = {1, 0};
    for (struct series_name name = {leg->from, stored};;) {
        bool                 is_last = str_eq(name.topic, leg->to) && str_eq(name.field, shown);
        const struct rename *r       = pass_name(view, name, leg->times.from, is_last, &effect);
        if (!r)
            return effect;
        name = apply_rename(r, name);
    }
}

bool
renames_follow(const struct rename_view *view, const struct leg *leg, struct str *field,
               bool (*wants_field)(const void *ctx, struct str field), const void *ctx)
{
    bool is_here = false;
    for (struct series_name name = {leg->from, *field};;) {
        bool is_own = str_eq(name.topic, leg->to);
        if ((!wants_field || wants_field(ctx, name.field)) &&
            (is_own || (is_here && view->wants_topic(view->ctx, name.topic)))) {
            is_here = is_own;
            *field  = name.field;
        }
        const struct rename *r =
            pass_name(view, name, leg->times.from, false, &(struct rename_effect){0});
        if (!r)
            return is_here;
        name = apply_rename(r, name);
    }
}

#include "cli/history/aliases.h"

#include "base/arena.h"
#include "base/blob.h"
#include "base/mem.h"
#include "cli/print/view.h"
#include "history/decode/reading.h"

#include <stdlib.h>

enum { PARTS_MAX = 2 * RENAMES_MAX + 1 };

static bool
read_name(const struct view *object, const char *key, struct arena *arena, struct series_name *name)
{
    const struct json_value *value = view_get(object, key);
    struct str               text;
    return value && json_text(value, arena_take(arena, value->raw.n + 1), &text) &&
           !series_name_parse(text, name);
}

enum hearsay_status
aliases_fetch(struct aliases *a, struct hearsay *h)
{
    const char               *body;
    size_t                    bytes;
    struct view               view;
    const enum hearsay_status status = hearsay_get(h, "/renames", NULL, 0, &body, &bytes);
    if (status != HEARSAY_OK || !view_open(&view, (struct str){(const uint8_t *)body, bytes}))
        return status;
    struct rename *list  = mem_new((RENAMES_MAX + 1) * sizeof *list);
    struct arena   arena = {0};
    uint32_t       count = 0;
    struct str     rest  = view_items(view_get(&view, "renames"));
    for (struct json_value item; count < RENAMES_MAX && view_next(&rest, &item);) {
        struct rename *r = &list[count];
        count += view_open(&view, item.raw) && !view_get(&view, "problem") &&
                 read_name(&view, "from", &arena, &r->from) &&
                 read_name(&view, "to", &arena, &r->to) && view_get(&view, "at") &&
                 reading_parse_time(view_get(&view, "at")->raw, &r->until_ms);
        if (!rename_parse_factor(view_raw(&view, "factor"), &r->factor))
            r->factor = 0;
    }
    a->renames = renames_new(list, count);
    arena_fini(&arena);
    mem_free(list);
    return status;
}

bool
aliases_concern(const struct aliases *a, struct str topic)
{
    for (uint32_t i = 0; a->renames && i < a->renames->count; i++)
        if (str_eq(a->renames->at[i].to.topic, topic))
            return true;
    return renames_concern(a->renames, topic);
}

static int
compare_names(struct series_name a, struct series_name b)
{
    const int order = str_compare(a.topic, b.topic);
    return order != 0 ? order : str_compare(a.field, b.field);
}

static const struct rename *
find_in_force(const struct renames *all, struct series_name from, int64_t ms)
{
    const struct rename *r = renames_find(all, from);
    return r && r->state == RENAME_WORKS && ms < r->until_ms ? r : NULL;
}

/* Gives the part the last name of its chain, and ends it when the first of those renames ends. */
static void
follow_chain(const struct renames *all, struct series_part *part)
{
    for (;;) {
        const struct rename *r = find_in_force(all, part->name, part->times.from);
        if (!r)
            r = find_in_force(all, (struct series_name){.topic = part->name.topic},
                              part->times.from);
        if (!r)
            return;
        part->name =
            (struct series_name){r->to.topic, r->to.field.p ? r->to.field : part->name.field};
        part->times.until = time_min(part->times.until, r->until_ms);
    }
}

void
aliases_add(struct aliases *a, struct series_name name, struct span times, uint32_t owner)
{
    if (!aliases_concern(a, name.topic))
        return;
    struct series_part *part = mem_new(PARTS_MAX * sizeof *part);
    for (; !span_is_empty(times); times.from = part[0].times.until) {
        part[0] = (struct series_part){name, times};
        follow_chain(a->renames, &part[0]);
        const uint32_t count = renames_find_parts(a->renames, part, PARTS_MAX);
        for (uint32_t i = 0; i < count; i++) {
            const struct alias one = {part[i], owner};
            if (compare_names(one.part.name, name) != 0)
                CHECK(buf_add(&a->list, (struct str){(const uint8_t *)&one, sizeof one}) == ERR_OK);
        }
    }
    mem_free(part);
}

static int
compare_aliases(const void *a, const void *b)
{
    const struct alias *x = a, *y = b;
    return compare_names(x->part.name, y->part.name);
}

void
aliases_sort(struct aliases *a)
{
    if (a->list.n > 0)
        qsort(a->list.p, a->list.n / sizeof(struct alias), sizeof(struct alias), compare_aliases);
}

const struct alias *
aliases_find(const struct aliases *a, struct series_name name, size_t *count)
{
    const struct alias *all   = (const void *)a->list.p;
    const size_t        total = a->list.n / sizeof *all;
    size_t              low   = 0;
    for (size_t high = total; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (compare_names(all[middle].part.name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (*count = 0; low + *count < total && compare_names(all[low + *count].part.name, name) == 0;)
        ++*count;
    return *count > 0 ? &all[low] : NULL;
}

void
aliases_fini(struct aliases *a)
{
    blob_drop(a->renames);
    buf_fini(&a->list);
}

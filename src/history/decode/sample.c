#include "history/decode/sample.h"

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "core/topics/deletions.h"

#include <stdlib.h>
#include <string.h>

int
sample_compare(const struct sample *a, const struct sample *b)
{
    if (a->ms != b->ms)
        return a->ms < b->ms ? -1 : 1;
    const uint64_t x[] = {a->ns, a->lamport, a->id.stream, a->id.seq, a->position},
                   y[] = {b->ns, b->lamport, b->id.stream, b->id.seq, b->position};
    for (size_t i = 0; i < sizeof x / sizeof *x; i++)
        if (x[i] != y[i])
            return x[i] < y[i] ? -1 : 1;
    return 0;
}

bool
sample_is_visible(const struct sample *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (!s->reading[i].is_hidden)
            return true;
    return false;
}

void
sample_drop_removed(struct sample *s, struct str topic, const struct deletions *set)
{
    uint32_t kept = 0;
    if (!deletions_cover_field(set, topic, (struct str){0}, s->id, s->ms))
        return;
    for (const struct reading *r = s->reading; r && r < s->reading + s->count; r++)
        if (!deletions_cover_field(set, topic, r->field.n > 0 ? r->field : STR(""), s->id, s->ms))
            s->reading[kept++] = *r;
    s->count = kept;
}

struct sample *
samples_extend(struct samples *list, size_t count)
{
    if (!list->at || count > list->cap - list->count) {
        list->cap = list->count + list->count / 2 + count + 16;
        list->at  = mem_resize(list->at, list->cap * sizeof *list->at);
    }
    list->count += count;
    return memset(list->at + list->count - count, 0, count * sizeof *list->at);
}

/* Neighbours mostly have the same fields, and then share their names. */
void
samples_add(struct samples *list, const struct sample *s)
{
    struct sample *copy = samples_extend(list, 1);
    *copy               = *s;
    copy->reading       = arena_take(&list->arena, s->count * sizeof *s->reading + 1);
    for (uint32_t i = 0; i < s->count; i++) {
        struct reading *r = &copy->reading[i];
        uint8_t        *room;
        *r = s->reading[i];
        if (list->count > 1 && i < copy[-1].count && str_eq(copy[-1].reading[i].field, r->field)) {
            r->field = copy[-1].reading[i].field;
        } else {
            room     = arena_take(&list->arena, r->field.n + 1);
            r->field = r->field.n > 0 ? str_copy(&room, r->field) : STR("");
        }
        if (r->kind == READING_TEXT) {
            room    = arena_take(&list->arena, r->text.n + 1);
            r->text = r->text.n > 0 ? str_copy(&room, r->text) : STR("");
        }
    }
}

static int
compare_samples(const void *a, const void *b)
{
    return sample_compare(a, b);
}

void
samples_sort(struct samples *list)
{
    size_t kept = 1;
    while (kept < list->count && sample_compare(&list->at[kept - 1], &list->at[kept]) < 0)
        kept++;
    if (kept >= list->count)
        return;
    qsort(list->at, list->count, sizeof *list->at, compare_samples);
    kept = 1;
    for (const struct sample *s = list->at + 1; s < list->at + list->count; s++)
        if (sample_compare(&list->at[kept - 1], s) != 0)
            list->at[kept++] = *s;
        else if (s->count > list->at[kept - 1].count)
            list->at[kept - 1] = *s;
    list->count = kept;
}

static bool
has_field(const void *reading, const void *field)
{
    return str_eq(((const struct reading *)reading)->field, *(const struct str *)field);
}

void
samples_hide(struct samples *list)
{
    struct map later = {0}; /* the readings of the later points with the current time */
    for (size_t i = list->count; i-- > 0;) {
        struct sample *s           = &list->at[i];
        bool           has_earlier = i > 0 && s[-1].ms == s->ms && s[-1].ns == s->ns;
        bool           hides       = s->is_point && has_earlier;
        for (uint32_t k = 0; (hides || later.count > 0) && k < s->count; k++) {
            struct reading *r = &s->reading[k];
            r->is_hidden      = map_find(&later, hash64(r->field), has_field, &r->field) != NULL;
            if (hides && !r->is_hidden)
                map_add(&later, hash64(r->field), r);
        }
        if (!has_earlier && later.count > 0) {
            map_fini(&later);
            later = (struct map){0};
        }
    }
}

void
samples_drop_hidden(struct samples *list)
{
    struct map numbers = {0}; /* the hidden ones that stay, with the current time */
    size_t     kept    = 0;
    samples_hide(list);
    for (size_t i = 0; i < list->count; i++) {
        struct sample s       = list->at[i];
        const bool    is_last = i + 1 == list->count || !sample_shares_time(&s, &list->at[i + 1]);
        s.count               = 0;
        for (uint32_t k = 0; k < list->at[i].count; k++) {
            const struct reading *r        = &s.reading[k];
            bool                  is_first = r->is_hidden && reading_is_number(r) &&
                            !map_find(&numbers, hash64(r->field), has_field, &r->field);
            if (s.is_point && r->is_hidden && !is_first)
                continue;
            s.reading[s.count] = *r;
            if (is_first)
                map_add(&numbers, hash64(r->field), &s.reading[s.count]);
            s.count++;
        }
        if (!s.is_point || s.count > 0 || is_last)
            list->at[kept++] = s;
        if (is_last && numbers.count > 0) {
            map_fini(&numbers);
            numbers = (struct map){0};
        }
    }
    list->count = kept;
}

void
samples_reset(struct samples *list)
{
    list->count = 0;
    arena_reset(&list->arena);
}

void
samples_fini(struct samples *list)
{
    mem_free(list->at);
    arena_fini(&list->arena);
    *list = (struct samples){0};
}

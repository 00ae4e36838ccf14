#include "store/erase/agenda.h"

#include "base/mem.h"

#include <string.h>

void
agenda_reset(struct agenda *a, uint64_t first)
{
    mem_free(a->due);
    *a = (struct agenda){.first = first};
}

void
agenda_trim(struct agenda *a, uint64_t first)
{
    if (first >= a->first + a->count) {
        agenda_reset(a, first);
    } else if (first > a->first) {
        a->count -= (uint32_t)(first - a->first);
        memmove(a->due, a->due + (first - a->first), a->count * sizeof *a->due);
        a->first = first;
    }
}

void
agenda_note(struct agenda *a, uint64_t range, int64_t due_ms)
{
    if (range < a->first || range - a->first >= AGENDA_RANGES_MAX || due_ms == AGENDA_NEVER)
        return;
    uint32_t i = (uint32_t)(range - a->first);
    if (i >= a->cap) {
        a->cap = i + i / 2 + 16;
        a->due = mem_resize(a->due, a->cap * sizeof *a->due);
    }
    while (a->count <= i)
        a->due[a->count++] = AGENDA_NEVER;
    if (due_ms < a->due[i])
        a->due[i] = due_ms;
}

void
agenda_note_all(struct agenda *a, uint64_t first, uint64_t last, int64_t due_ms)
{
    for (uint64_t range = first > a->first ? first : a->first;
         range <= last && range - a->first < AGENDA_RANGES_MAX; range++)
        agenda_note(a, range, due_ms);
}

void
agenda_advance(struct agenda *a)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (a->due[i] != AGENDA_NEVER)
            agenda_note(a, a->first + i, AGENDA_NOW);
}

bool
agenda_find(const struct agenda *a, int64_t now_ms, uint64_t *range)
{
    if (*range < a->first)
        *range = a->first;
    for (; *range - a->first < a->count; ++*range)
        if (a->due[*range - a->first] <= now_ms)
            return true;
    return false;
}

int64_t
agenda_take(struct agenda *a, uint64_t range)
{
    int64_t due_ms           = a->due[range - a->first];
    a->due[range - a->first] = AGENDA_NEVER;
    return due_ms;
}

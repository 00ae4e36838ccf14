#include "front/mqtt/flight.h"

#include "base/check.h"
#include "base/mem.h"

#include <stdlib.h>

enum { FLIGHTS_FIRST = 8, SLOTS_PER_FLIGHT = 2 };

static struct flight *
slot_of(const struct flights *f, uint16_t id)
{
    return &f->at[id & (f->cap - 1)];
}

/* Doubles the table.  No flights collide, because ids that differ in their low bits still differ
 * when one more bit counts. */
static void
grow_table(struct flights *f)
{
    struct flights old = *f;
    f->cap             = old.cap > 0 ? 2 * old.cap : FLIGHTS_FIRST;
    f->at              = mem_new(f->cap * sizeof *f->at);
    for (uint32_t i = 0; i < old.cap; i++)
        if (old.at[i].id != 0)
            *slot_of(f, old.at[i].id) = old.at[i];
    if (f->total_bytes)
        *f->total_bytes += (f->cap - old.cap) * sizeof *f->at;
    mem_free(old.at);
}

void
flights_free(struct flights *f)
{
    if (f->total_bytes)
        *f->total_bytes -= f->cap * sizeof *f->at;
    mem_free(f->at);
    *f = (struct flights){.id_last     = f->id_last,
                          .id_first    = f->id_first,
                          .id_count    = f->id_count,
                          .total_bytes = f->total_bytes};
}

struct flight *
flight_put(struct flights *f, uint16_t id, uint64_t lsn, bool wants_pubrec)
{
    CHECK(id != 0 && f->count < FLIGHTS_MAX);
    while (f->cap == 0 || slot_of(f, id)->id != 0)
        grow_table(f);
    struct flight *flight = slot_of(f, id);
    *flight =
        (struct flight){.lsn = lsn, .order = ++f->sent, .id = id, .wants_pubrec = wants_pubrec};
    f->count++;
    return flight;
}

uint16_t
flights_find_free_id(const struct flights *f)
{
    for (uint32_t i = 1; i <= f->id_count; i++) {
        uint32_t offset = ((uint16_t)(f->id_last - f->id_first) + i) % f->id_count;
        uint16_t id     = (uint16_t)(f->id_first + offset);
        if (!flight_find(f, id))
            return id;
    }
    return 0;
}

struct flight *
flight_add(struct flights *f, uint64_t lsn, bool wants_pubrec)
{
    uint16_t first = f->id_first > 0 ? f->id_first : 1;
    uint16_t last  = f->id_first > 0 ? (uint16_t)(first + f->id_count - 1) : UINT16_MAX;
    CHECK(f->count < FLIGHTS_MAX && flights_have_id(f));
    if (f->id_first > 0 && f->count >= f->id_count) { /* other ids may fill the window's slots */
        f->id_last = flights_find_free_id(f);
        return flight_put(f, f->id_last, lsn, wants_pubrec);
    }
    while (SLOTS_PER_FLIGHT * f->count >= f->cap)
        grow_table(f);
    do {
        f->id_last = f->id_last >= first && f->id_last < last ? f->id_last + 1 : first;
    } while (slot_of(f, f->id_last)->id != 0);
    return flight_put(f, f->id_last, lsn, wants_pubrec);
}

struct flight *
flight_find(const struct flights *f, uint16_t id)
{
    struct flight *flight = f->cap > 0 ? slot_of(f, id) : NULL;
    return flight && id != 0 && flight->id == id ? flight : NULL;
}

void
flight_end(struct flights *f, struct flight *flight)
{
    flight->id = 0;
    f->count--;
    f->history_count -= flight->is_history;
}

bool
flight_give_up(struct flights *f, struct flight *flight)
{
    if (flight->wants_pubrec)
        flight->has_pubrec = true;
    else
        flight_end(f, flight);
    return flight->wants_pubrec;
}

static int
compare_by_lsn(const void *a, const void *b)
{
    const struct flight *x = a, *y = b;
    if (x->lsn != y->lsn)
        return x->lsn > y->lsn ? 1 : -1;
    return (x->order > y->order) - (x->order < y->order);
}

struct flight *
flights_sorted(const struct flights *f)
{
    if (f->count == 0)
        return NULL;
    struct flight *list = mem_new(f->count * sizeof *list);
    uint32_t       n    = 0;
    for (uint32_t i = 0; i < f->cap; i++)
        if (f->at[i].id != 0)
            list[n++] = f->at[i];
    qsort(list, n, sizeof *list, compare_by_lsn);
    return list;
}

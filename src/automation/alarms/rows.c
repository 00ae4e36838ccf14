#include "automation/alarms/rows.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

struct wanted_row {
    const struct rows *all;
    struct str         topic;
};

void
rows_init(struct rows *all, size_t row_bytes)
{
    *all = (struct rows){.row_bytes = row_bytes};
    for (int kind = 0; kind < TIMER_KINDS; kind++)
        list_init(&all->timers[kind]);
    list_init(&all->suspended);
}

struct str
rows_topic(const struct rows *all, const struct row *row)
{
    return str_of((const char *)row + all->row_bytes);
}

static bool
has_topic(const void *row, const void *key)
{
    const struct wanted_row *wanted = key;
    return str_eq(rows_topic(wanted->all, row), wanted->topic);
}

void *
rows_find(const struct rows *all, struct str topic)
{
    return map_find(&all->by_topic, hash64(topic), has_topic, &(struct wanted_row){all, topic});
}

void *
rows_obtain(struct rows *all, struct str topic)
{
    struct row *row = rows_find(all, topic);
    if (row || all->by_topic.count == ROWS_MAX)
        return row;
    row = mem_new(all->row_bytes + topic.n + 1);
    memcpy((char *)row + all->row_bytes, topic.p, topic.n);
    list_init(&row->timer);
    map_add(&all->by_topic, hash64(topic), row);
    return row;
}

void
rows_remove(struct rows *all, struct row *row)
{
    list_remove(&row->timer);
    map_remove(&all->by_topic, hash64(rows_topic(all, row)), row);
    mem_free(row);
}

/* A map cannot change during a walk, so the rows that stay move to a new one. */
void
rows_remove_if(struct rows *all, bool (*release)(void *ctx, struct row *row), void *ctx)
{
    struct map kept = {0};
    size_t     at   = 0;
    for (struct row *row; (row = map_next(&all->by_topic, &at));) {
        if (!release(ctx, row)) {
            map_add(&kept, hash64(rows_topic(all, row)), row);
            continue;
        }
        list_remove(&row->timer);
        mem_free(row);
    }
    map_fini(&all->by_topic);
    all->by_topic = kept;
}

void
rows_set_timer(struct rows *all, struct row *row, enum timer_kind kind, uint64_t due_ms)
{
    row->due_ms = due_ms;
    list_move_back(&all->timers[kind], &row->timer);
}

static int
compare_due_times(const void *first, const void *second)
{
    uint64_t a = (*(struct row *const *)first)->due_ms, b = (*(struct row *const *)second)->due_ms;
    return (a > b) - (a < b);
}

void
rows_sort(struct rows *all)
{
    struct row **sorted = mem_new((all->by_topic.count + 1) * sizeof(struct row *));
    for (struct list *timers = all->timers; timers < all->timers + TIMER_KINDS; timers++) {
        size_t count = 0;
        LIST_EACH(node, timers)
        {
            sorted[count++] = LIST_OF(node, struct row, timer);
        }
        qsort(sorted, count, sizeof(struct row *), compare_due_times);
        for (size_t i = 0; i < count; i++)
            list_move_back(timers, &sorted[i]->timer);
    }
    mem_free(sorted);
}

void
rows_suspend(struct rows *all, uint64_t now_ms)
{
    if (list_is_empty(&all->suspended))
        all->suspended_at_ms = now_ms;
    LIST_EACH(node, &all->timers[TIMER_MAIN])
    {
        list_move_back(&all->suspended, node);
    }
}

void
rows_resume(struct rows *all, uint64_t now_ms, uint64_t length_ms)
{
    if (list_is_empty(&all->suspended))
        return;
    LIST_EACH(node, &all->suspended)
    {
        struct row *row    = LIST_OF(node, struct row, timer);
        uint64_t    due_ms = row->due_ms + (now_ms - all->suspended_at_ms);
        rows_set_timer(all, row, TIMER_MAIN,
                       due_ms < now_ms + length_ms ? due_ms : now_ms + length_ms);
    }
    rows_sort(all);
}

struct row *
rows_first(const struct rows *all)
{
    struct row *first = NULL;
    for (const struct list *timers = all->timers; timers < all->timers + TIMER_KINDS; timers++) {
        struct row *row = list_is_empty(timers) ? NULL : LIST_OF(timers->next, struct row, timer);
        first           = row && (!first || row->due_ms < first->due_ms) ? row : first;
    }
    return first;
}

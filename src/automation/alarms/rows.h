/* rows.h - what an automaton knows of each topic, with one timer for each.
 *
 * A section may watch 100,000 devices, so a row is one allocation: the automaton's own struct,
 * which begins with a struct row, and then the topic.  All timers of one kind have the same
 * length, so a list in the order of their starts is sorted, and no heap is needed. */
#ifndef SERVER_AUTOMATION_ROWS_H
#define SERVER_AUTOMATION_ROWS_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types.h"

enum { ROWS_MAX = 500000 };
#define ROWS_NEVER UINT64_MAX

/* The place of a message among those of its topic, which is the same at all brokers. */
struct rank {
    uint64_t lamport, stream;
};

/* The two measures by which age_compare() finds the newer of two readings. */
struct age {
    struct rank rank;
    int64_t     measured_ms; /* the reading's own time; 0 if it has none that can be believed */
};

enum timer_kind {
    TIMER_MAIN, /* `for`, `silent`, `no-data` or `every` */
    TIMER_SOON,
    TIMER_REPEAT,
    TIMER_KINDS
};

struct row {
    struct list timer; /* in rows.timers while the timer runs */
    uint64_t    due_ms;
};

struct rows {
    struct map  by_topic;
    struct list timers[TIMER_KINDS];
    struct list suspended; /* timers of TIMER_MAIN that do not run */
    uint64_t    suspended_at_ms;
    size_t      row_bytes; /* of the automaton's struct */
};

void rows_init(struct rows *all, size_t row_bytes);
/* Returns the topic's row, or NULL. */
void *rows_find(const struct rows *all, struct str topic);
/* Returns the topic's row, which is zeroed if it is new, or NULL if there are ROWS_MAX others. */
void      *rows_obtain(struct rows *all, struct str topic);
struct str rows_topic(const struct rows *all, const struct row *row);
void       rows_remove(struct rows *all, struct row *row);
/* Frees the rows for which release() returns true.  That function frees what a row points to. */
void rows_remove_if(struct rows *all, bool (*release)(void *ctx, struct row *row), void *ctx);

/* If a timer of the same kind is due later than this one, call rows_sort() before the next
 * function. */
void rows_set_timer(struct rows *all, struct row *row, enum timer_kind kind, uint64_t due_ms);
void rows_sort(struct rows *all);
/* Suspends all timers of TIMER_MAIN.  A row's timer runs again when it is set anew. */
void rows_suspend(struct rows *all, uint64_t now_ms);
/* Delays the suspended timers by the time of the suspension, but not beyond `length_ms` from now,
 * and lets them run. */
void rows_resume(struct rows *all, uint64_t now_ms, uint64_t length_ms);
/* Returns the row whose timer is due first, or NULL. */
struct row *rows_first(const struct rows *all);

static inline struct rank
rank_of(const struct entry *e)
{
    return (struct rank){e->lamport, e->mark.stream};
}

/* Returns a negative number if `a` is older, 0 if both are the same, and else a positive one. */
static inline int
rank_compare(struct rank a, struct rank b)
{
    if (a.lamport != b.lamport)
        return a.lamport < b.lamport ? -1 : 1;
    return (a.stream > b.stream) - (a.stream < b.stream);
}

/* Like rank_compare().  Own times decide only if both readings have one. */
static inline int
age_compare(struct age a, struct age b)
{
    if (a.measured_ms != 0 && b.measured_ms != 0 && a.measured_ms != b.measured_ms)
        return a.measured_ms < b.measured_ms ? -1 : 1;
    return rank_compare(a.rank, b.rank);
}

#endif

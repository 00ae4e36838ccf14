#include "front/mqtt/wishes.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/filter.h"

#include <string.h>

enum { WILD_FEW = 8 };

static bool
is_of(const void *wish, const void *filter)
{
    return str_eq(((const struct wish *)wish)->filter, *(const struct str *)filter);
}

static void
put(struct wishes *w, uint32_t place, struct wish *wish)
{
    w->at[place] = wish;
    wish->place  = place;
}

void
wishes_free(struct wishes *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        mem_free(w->at[i]->past);
        mem_free(w->at[i]);
    }
    mem_free(w->at);
    mem_free(w->shapes.at);
    map_fini(&w->by_filter);
    *w = (struct wishes){0};
}

struct wish *
wishes_find(const struct wishes *w, struct str filter)
{
    return map_find(&w->by_filter, hash64(filter), is_of, &filter);
}

struct wish *
wishes_add(struct wishes *w, struct str filter)
{
    if (w->count == w->cap) {
        w->cap = w->cap > 0 ? 2 * w->cap : 1;
        w->at  = mem_resize(w->at, w->cap * sizeof(void *));
    }
    struct wish *wish = mem_new(sizeof *wish + filter.n);
    memcpy(wish + 1, filter.p, filter.n);
    wish->filter  = (struct str){(const uint8_t *)(wish + 1), filter.n};
    wish->is_wild = !filter_is_literal(filter);
    put(w, w->count++, wish);
    if (wish->is_wild) { /* it changes places with the first that has none */
        put(w, wish->place, w->at[w->wild_count]);
        put(w, w->wild_count++, wish);
        shapes_add(&w->shapes, wish->filter);
    }
    map_add(&w->by_filter, hash64(filter), wish);
    return wish;
}

void
wishes_want_retained(struct wishes *w, struct wish *wish, uint64_t upto)
{
    w->retained_count -= wish->retained_upto > 0;
    w->retained_count += upto > 0;
    wish->retained_upto = upto;
}

void
wishes_want_past(struct wishes *w, struct wish *wish, struct str past)
{
    w->past_count -= wish->past && !wish->is_past_sent;
    w->past_count += past.n > 0;
    w->past_sent_count -= wish->is_past_sent;
    mem_free(wish->past);
    wish->past         = NULL;
    wish->is_in_past   = false;
    wish->is_past_sent = false;
    if (past.n == 0)
        return;
    wish->past = mem_new(past.n + 1);
    memcpy(wish->past, past.p, past.n);
}

void
wishes_sent_past(struct wishes *w, struct wish *wish)
{
    wish->is_in_past   = false;
    wish->is_past_sent = true;
    w->past_count--;
    w->past_sent_count++;
}

struct wish *
wishes_next_retained(struct wishes *w)
{
    if (w->retained_count == 0)
        return NULL;
    for (;; w->retained_next++) {
        if (w->retained_next >= w->count)
            w->retained_next = 0;
        if (w->at[w->retained_next]->retained_upto > 0)
            return w->at[w->retained_next];
    }
}

/* With the wish at the end of a part, where there is a hole now. */
static uint32_t
fill(struct wishes *w, uint32_t hole, uint32_t end)
{
    if (hole != end)
        put(w, hole, w->at[end]);
    return end;
}

static void
drop_stale_shapes(struct wishes *w)
{
    if (!shapes_are_stale(&w->shapes, w->wild_count))
        return;
    w->shapes.count = 0;
    for (uint32_t i = 0; i < w->wild_count; i++)
        shapes_add(&w->shapes, w->at[i]->filter);
}

bool
wishes_remove(struct wishes *w, struct str filter)
{
    struct wish *wish = wishes_find(w, filter);
    if (!wish)
        return false;
    wishes_want_retained(w, wish, 0);
    wishes_want_past(w, wish, STR(""));
    map_remove(&w->by_filter, hash64(filter), wish);
    uint32_t hole = wish->place;
    if (wish->is_wild)
        hole = fill(w, hole, --w->wild_count);
    fill(w, hole, --w->count);
    mem_free(wish);
    drop_stale_shapes(w);
    return true;
}

static void
add_id(struct wanted *wanted, uint32_t id)
{
    if (wanted->id_count == wanted->id_cap) {
        wanted->id_cap = wanted->id_cap > 0 ? 2 * wanted->id_cap : 4;
        wanted->id     = mem_resize(wanted->id, wanted->id_cap * sizeof *wanted->id);
    }
    wanted->id[wanted->id_count++] = id;
}

static void
take(const struct wish *wish, struct wanted *wanted)
{
    wanted->is_wanted           = true;
    wanted->retain_as_published = wanted->retain_as_published || wish->retain_as_published;
    if (wish->qos > wanted->qos)
        wanted->qos = wish->qos;
    if (wish->id != 0)
        add_id(wanted, wish->id);
}

static void
begin(struct wanted *wanted)
{
    *wanted = (struct wanted){.id = wanted->id, .id_cap = wanted->id_cap};
}

void
wish_want(const struct wish *wish, struct wanted *wanted)
{
    begin(wanted);
    if (wish)
        take(wish, wanted);
}

/* A message. */
struct offer {
    uint64_t lsn;
    bool     is_own, is_past;
};

static bool
takes(const struct wish *wish, struct offer o)
{
    bool is_new = o.lsn == 0 || o.lsn >= wish->lsn;
    return (o.is_past ? wish->is_in_past && !is_new : is_new) && !(o.is_own && wish->no_local);
}

static void
match(const struct wishes *w, struct str topic, struct offer o, struct wanted *wanted)
{
    uint8_t  text[SHAPED_BYTES_MAX];
    bool     are_few = w->wild_count <= WILD_FEW;
    uint32_t tried   = are_few ? w->wild_count : w->shapes.count;
    begin(wanted);
    for (uint32_t i = 0; i < tried; i++) {
        const struct wish *wish =
            are_few ? w->at[i] : wishes_find(w, shape_filter(&w->shapes.at[i], topic, text));
        if (wish && (!are_few || filter_match(wish->filter, topic)) && takes(wish, o))
            take(wish, wanted);
    }
    const struct wish *wish = wishes_find(w, topic);
    if (wish && takes(wish, o))
        take(wish, wanted);
}

void
wishes_match(const struct wishes *w, struct str topic, uint64_t lsn, bool is_own,
             struct wanted *wanted)
{
    match(w, topic, (struct offer){lsn, is_own, false}, wanted);
}

void
wishes_match_past(const struct wishes *w, struct str topic, uint64_t lsn, bool is_own,
                  struct wanted *wanted)
{
    match(w, topic, (struct offer){lsn, is_own, true}, wanted);
}

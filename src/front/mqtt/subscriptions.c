#include "front/mqtt/subscriptions.h"

#include "base/hash.h"
#include "base/lazy.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"

#include <string.h>

enum { UNINDEXED_MAX = 4, WILD_FEW = 8, CHANGED_MAX = 128 };

static bool
has_filter(const void *subscription, const void *filter)
{
    return str_eq(((const struct subscription *)subscription)->filter, *(const struct str *)filter);
}

static void
set_slot(struct subscriptions *table, uint32_t index, struct subscription *subscription)
{
    table->at[index]    = subscription;
    subscription->index = index;
}

static void
free_subscription(struct subscription *subscription)
{
    if (subscription->wanted_past)
        vector_fini(&subscription->wanted_past->start);
    mem_free(subscription->wanted_past);
    mem_free(subscription->history);
    mem_free(subscription);
}

void
subscriptions_free(struct subscriptions *table)
{
    for (uint32_t i = 0; i < table->count; i++)
        free_subscription(table->at[i]);
    mem_free(table->at);
    if (table->index) {
        mem_free(table->index->changed);
        mem_free(table->index->shapes.at);
        map_fini(&table->index->by_filter);
    }
    mem_free(table->index);
    *table = (struct subscriptions){0};
}

void
subscriptions_free_lazy(const struct subscriptions **table)
{
    if (lazy_is_allocated(*table))
        subscriptions_free(LAZY_EDIT(*table));
    LAZY_FREE(*table);
}

struct subscription *
subscriptions_find(const struct subscriptions *table, struct str filter)
{
    if (table->index)
        return map_find(&table->index->by_filter, hash64(filter), has_filter, &filter);
    for (uint32_t i = 0; i < table->count; i++)
        if (str_eq(table->at[i]->filter, filter))
            return table->at[i];
    return NULL;
}

struct subscription **
subscriptions_changed(const struct subscriptions *table, uint32_t *count)
{
    bool has_list = table->index && table->index->changed;
    *count        = has_list ? table->index->changed_count : table->count;
    return has_list ? table->index->changed : table->at;
}

void
subscriptions_set_recorded(const struct subscriptions *table, bool are_all_recorded)
{
    struct subscription_index *index    = table->index;
    bool                       collects = are_all_recorded && table->count > CHANGED_MAX;
    if (!index)
        return;
    mem_free(index->changed);
    index->changed       = collects ? mem_new(CHANGED_MAX * sizeof(void *)) : NULL;
    index->changed_count = 0;
}

static void
note_change(struct subscriptions *table, struct subscription *subscription)
{
    struct subscription_index *index = table->index;
    if (index && index->changed_count == CHANGED_MAX)
        subscriptions_set_recorded(table, false);
    if (index && index->changed)
        index->changed[index->changed_count++] = subscription;
}

static void
add_to_index(struct subscription_index *index, struct subscription *subscription)
{
    map_add(&index->by_filter, hash64(subscription->filter), subscription);
    if (subscription->is_wild)
        shapes_add(&index->shapes, subscription->filter);
}

void
subscriptions_mark_stale(struct subscriptions *table, struct subscription *subscription)
{
    subscription->is_record_stale = true;
    note_change(table, subscription);
}

struct subscription *
subscriptions_add(struct subscriptions *table, struct str filter)
{
    if (table->count == table->cap) {
        table->cap = table->cap > 0 ? 2 * table->cap : 1;
        table->at  = mem_resize(table->at, table->cap * sizeof(void *));
    }
    struct subscription *subscription = mem_new(sizeof *subscription + filter.n);
    memcpy(subscription + 1, filter.p, filter.n);
    subscription->filter  = (struct str){(const uint8_t *)(subscription + 1), filter.n};
    subscription->is_wild = !filter_is_literal(filter);
    set_slot(table, table->count++, subscription);
    if (subscription->is_wild) { /* swap it with the first filter that has no wildcard */
        set_slot(table, subscription->index, table->at[table->wild_count]);
        set_slot(table, table->wild_count++, subscription);
    }
    if (table->index) {
        add_to_index(table->index, subscription);
    } else if (table->count > UNINDEXED_MAX) {
        table->index = mem_new(sizeof *table->index);
        for (uint32_t i = 0; i < table->count; i++)
            add_to_index(table->index, table->at[i]);
    }
    note_change(table, subscription);
    return subscription;
}

void
subscriptions_set_retained(struct subscriptions *table, struct subscription *subscription,
                           uint64_t upto)
{
    if (table->retained_count == 0 && upto > 0)
        table->retained_next = subscription->index;
    table->retained_count -= subscription->retained_upto > 0;
    table->retained_count += upto > 0;
    subscription->retained_upto = upto;
}

void
subscriptions_set_history(struct subscriptions *table, struct subscription *subscription,
                          struct str history)
{
    table->history_count -= subscription->history && !subscription->is_history_sent;
    table->history_count += history.n > 0;
    table->history_sent_count -= subscription->is_history_sent;
    subscriptions_set_last(table, subscription, 0);
    mem_free(subscription->history);
    subscription->history_lsn        = 0;
    subscription->history            = NULL;
    subscription->is_reading_history = false;
    subscription->is_history_sent    = false;
    if (history.n == 0)
        return;
    subscription->history = mem_new(history.n + 1);
    memcpy(subscription->history, history.p, history.n);
}

void
subscriptions_set_last(struct subscriptions *table, struct subscription *subscription,
                       uint32_t last)
{
    table->history_last_count -= subscription->history_last > 0;
    subscription->history_last = subscription->history ? last : 0;
    table->history_last_count += subscription->history_last > 0;
}

void
subscriptions_mark_history_sent(struct subscriptions *table, struct subscription *subscription)
{
    subscription->is_reading_history = false;
    subscription->is_history_sent    = true;
    table->history_count--;
    table->history_sent_count++;
}

struct subscription *
subscriptions_next_retained(struct subscriptions *table)
{
    if (table->retained_count == 0)
        return NULL;
    for (;; table->retained_next++) {
        if (table->retained_next >= table->count)
            table->retained_next = 0;
        if (table->at[table->retained_next]->retained_upto > 0)
            return table->at[table->retained_next];
    }
}

/* Moves the subscription at index `end` into the hole, and returns `end`, which is the new hole. */
static uint32_t
fill_hole(struct subscriptions *table, uint32_t hole, uint32_t end)
{
    if (hole != end)
        set_slot(table, hole, table->at[end]);
    return end;
}

static void
drop_stale_shapes(struct subscriptions *table)
{
    if (!table->index || !shapes_are_stale(&table->index->shapes, table->wild_count))
        return;
    table->index->shapes.count = 0;
    for (uint32_t i = 0; i < table->wild_count; i++)
        shapes_add(&table->index->shapes, table->at[i]->filter);
}

bool
subscriptions_remove(struct subscriptions *table, struct str filter)
{
    struct subscription *subscription = subscriptions_find(table, filter);
    if (!subscription)
        return false;
    if (table->index && table->index->changed_count > 0)
        subscriptions_set_recorded(table, false); /* the list must not keep the subscription */
    subscriptions_set_retained(table, subscription, 0);
    subscriptions_set_history(table, subscription, STR(""));
    if (table->index)
        map_remove(&table->index->by_filter, hash64(filter), subscription);
    uint32_t hole = subscription->index;
    if (subscription->is_wild)
        hole = fill_hole(table, hole, --table->wild_count);
    fill_hole(table, hole, --table->count);
    free_subscription(subscription);
    drop_stale_shapes(table);
    return true;
}

static void
add_id(struct mqtt_match *match, uint32_t id)
{
    if (match->id_count == match->id_cap) {
        match->id_cap = match->id_cap > 0 ? 2 * match->id_cap : 4;
        match->id     = mem_resize(match->id, match->id_cap * sizeof *match->id);
    }
    match->id[match->id_count++] = id;
}

static void
add_to_match(const struct subscription *subscription, struct mqtt_match *match)
{
    match->is_matched          = true;
    match->retain_as_published = match->retain_as_published || subscription->retain_as_published;
    if (subscription->qos > match->qos)
        match->qos = subscription->qos;
    if (subscription->id != 0)
        add_id(match, subscription->id);
}

static void
reset_match(struct mqtt_match *match)
{
    *match = (struct mqtt_match){.id = match->id, .id_cap = match->id_cap};
}

void
subscription_match_one(const struct subscription *subscription, struct mqtt_match *match)
{
    reset_match(match);
    if (subscription)
        add_to_match(subscription, match);
}

/* The facts about a message, besides its topic, that decide whether a subscription accepts it. */
struct offer {
    uint64_t                   lsn;
    bool                       is_own, is_history, is_winner;
    const struct past_message *past; /* NULL for a message that is not of the past */
};

bool
subscription_skips(const struct subscription *subscription, const struct past_message *past)
{
    const struct wanted_past *wanted = subscription->wanted_past;
    if (!subscription->skips_past || past->published_ms >= subscription->began_ms ||
        (past->clears && subscription->has_got_retained))
        return false;
    return !wanted || past->entry->lsn >= wanted->end_lsn ||
           vector_has(&wanted->start, past->entry->mark);
}

static bool
accepts_offer(const struct subscription *subscription, struct offer o)
{
    bool is_new = o.lsn == 0 || o.lsn >= subscription->lsn;
    return (o.is_history ? subscription->is_reading_history && !is_new : is_new) &&
           !(o.is_own && subscription->no_local) &&
           !(o.is_winner && subscription->refuses_retained) &&
           !(o.past && subscription_skips(subscription, o.past));
}

static void
match_offer(const struct subscriptions *table, struct str topic, struct offer o,
            struct mqtt_match *match)
{
    uint8_t  text[SHAPED_BYTES_MAX];
    bool     are_few = table->wild_count <= WILD_FEW;
    uint32_t tried   = are_few ? table->wild_count : table->index->shapes.count;
    reset_match(match);
    for (uint32_t i = 0; i < tried; i++) {
        const struct subscription *subscription =
            are_few
                ? table->at[i]
                : subscriptions_find(table, shape_filter(&table->index->shapes.at[i], topic, text));
        if (subscription && (!are_few || filter_match(subscription->filter, topic)) &&
            accepts_offer(subscription, o))
            add_to_match(subscription, match);
    }
    const struct subscription *subscription =
        table->count > table->wild_count ? subscriptions_find(table, topic) : NULL;
    if (subscription && accepts_offer(subscription, o))
        add_to_match(subscription, match);
}

void
subscriptions_match(const struct subscriptions *table, struct str topic, uint64_t lsn, bool is_own,
                    struct mqtt_match *match)
{
    match_offer(table, topic, (struct offer){lsn, is_own, false, false, NULL}, match);
}

void
subscriptions_match_past(const struct subscriptions *table, const struct past_message *past,
                         bool is_own, struct mqtt_match *match)
{
    match_offer(table, past->entry->topic,
                (struct offer){past->entry->lsn, is_own, false, false, past}, match);
}

void
subscriptions_match_winner(const struct subscriptions *table, struct str topic, bool is_own,
                           struct mqtt_match *match)
{
    match_offer(table, topic, (struct offer){.is_own = is_own, .is_winner = true}, match);
}

void
subscriptions_match_history(const struct subscriptions *table, struct str topic, uint64_t lsn,
                            bool is_own, struct mqtt_match *match)
{
    match_offer(table, topic, (struct offer){lsn, is_own, true, false, NULL}, match);
}

struct image_subscription
subscription_image(const struct subscription *w)
{
    return (struct image_subscription){
        .filter  = w->filter,
        .history = w->history ? str_of(w->history) : STR(""),
        .lsn     = w->lsn,
        .flags   = w->qos | (w->no_local ? FILTER_NO_LOCAL : 0u) |
                 (w->retain_as_published ? FILTER_RETAIN_AS_PUBLISHED : 0u) |
                 (w->refuses_retained ? FILTER_REFUSES_RETAINED : 0u) |
                 (w->retained_upto > 0 ? FILTER_WANTS_RETAINED : 0u),
        .id           = w->id,
        .history_last = w->history_last};
}

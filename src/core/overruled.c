#include "core/overruled.h"

#include "core/broker_part.h"
#include "core/log/batch.h"
#include "core/topics/deletions.h"
#include "core/types/types_retained.h"

/* Asking past_is_behind() would be too late for a broker that has yet to hear of its first peer. */
static bool
keeps_copies(const struct broker *b)
{
    return !b->past.has_caught_up && (roster_count(&b->roster) > 1 ||
                                      mono_since(b->now, b->ready.start) < OVERRULED_ALONE_MS);
}

static void
keep_copy(struct retained_table *t, const struct entry *e)
{
    struct retained_item *item = retained_table_put(t, e);
    if (t->count > UNSTORED_RETAINED_MAX || t->bytes > UNSTORED_RETAINED_BYTES_MAX)
        retained_table_remove(t, item);
}

static bool
precedes_start(const struct broker *b, const struct entry *e)
{
    return journal_retired(&b->journal, e->mark.stream) ||
           broker_published_by(b, e) <= (int64_t)b->ready.start.ms;
}

void
overruled_on_visible(struct broker *b, const struct batch *batch, bool is_own)
{
    struct retained_table *t = &b->own_retained;
    if (is_own ? !keeps_copies(b) : t->count == 0)
        return;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (!headers_have_retain(batch->msg[i].headers))
            continue;
        const struct entry    e    = batch_entry(batch, i, b->origin);
        struct retained_item *item = is_own ? NULL : retained_table_find(t, e.topic);
        if (is_own)
            keep_copy(t, &e);
        else if (item && !precedes_start(b, &e))
            retained_table_remove(t, item);
        else if (item)
            item->is_overtaken |= retained_is_older(&item->entry, &e);
    }
}

bool
overruled_are_left(struct broker *b)
{
    struct retained_table *t = &b->own_retained;
    for (uint32_t i = t->count; i-- > 0;) {
        struct retained_item *item = t->at[i];
        /* Its copy, or a newer message, replaces the item.  Nothing does if the commit has failed.
         */
        bool is_given_up = item->is_queued && b->own.queue.count + b->commits.own == 0;
        item->is_due     = true;
        if (!item->is_overtaken || is_given_up ||
            (b->deletions && deletions_cover(b->deletions, &item->entry)))
            retained_table_remove(t, item);
    }
    return t->count > 0;
}

bool
overruled_next_due(struct broker *b, uint32_t *index, struct buf *headers, struct msg *m)
{
    while (b->past.phase == PAST_FETCHING && *index < b->own_retained.count) {
        const struct retained_item *item = b->own_retained.at[(*index)++];
        if (!item->is_due || item->is_queued)
            continue;
        *m = retained_make_copy(&item->entry, b->wall, headers);
        return true;
    }
    return false;
}

void
overruled_on_queued(struct broker *b, struct str topic)
{
    struct retained_item *item = retained_table_find(&b->own_retained, topic);
    if (item)
        item->is_queued = true;
}

void
overruled_tick(struct broker *b)
{
    if (b->own_retained.cap == 0 || keeps_copies(b))
        return;
    retained_table_fini(&b->own_retained);
    b->own_retained = (struct retained_table){0};
}

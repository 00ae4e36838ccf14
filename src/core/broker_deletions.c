#include "core/broker_deletions.h"

#include "base/blob.h"
#include "core/broker_part.h"
#include "core/topics/filter.h"

/* A retained message that waits for room has no id yet, so only its time can tell whether it is
 * older than the deletion.  An empty one stays, because it may hide a message that is not covered.
 */
static void
drop_waiting_retained(struct retained_table *t, const struct deletion *d)
{
    struct wall before = d->before.ms < d->made.ms ? d->before : d->made;
    for (uint32_t i = t->count; i-- > 0;) {
        const struct entry *e = &t->at[i]->entry;
        if (e->body.n > 0 && e->wall.ms < before.ms && filter_match(d->filter, e->topic))
            retained_table_remove(t, t->at[i]);
    }
}

void
broker_set_deletions(struct broker *b, struct deletions *set)
{
    for (uint32_t i = 0; b->unstored.retained.count > 0 && i < set->count; i++)
        if (set->at[i].filter.n > 0 && set->at[i].kind != DELETE_READINGS &&
            !deletions_include(b->deletions, &set->at[i]))
            drop_waiting_retained(&b->unstored.retained, &set->at[i]);
    blob_keep(set);
    blob_drop(b->deletions);
    b->deletions = set;
    tail_trim(&b->journal.tail, 0);
    sessions_lend(&b->sessions, &(struct tail_item){0});
}

const struct deletions *
broker_deletions(const struct broker *b)
{
    return b->deletions;
}

void
broker_fetch_deletions(struct broker *b, const struct addr *from)
{
    int slot = roster_find(&b->roster, from);
    compare_fetch_deletions(&b->compare,
                            slot > ROSTER_SELF ? link_of(b, (uint8_t)slot) : LINKS_MAX);
}

#include "core/retained_snapshot.h"

#include "core/broker_part.h"
#include "core/log/batch.h"
#include "core/topics/filter.h"
#include "core/types/types_retained.h"

static bool
is_wanted(const struct retained_query *q, struct str topic)
{
    bool matches = q->matches ? q->matches(q->ctx, topic) : filter_match(q->filter, topic);
    return matches && str_compare(topic, q->from) >= 0 && readable_has(&q->readable, topic);
}

/* A snapshot that is cut keeps at least two messages: one for this page, and the one at which the
 * next page begins. */
static void
add_message(struct retained_snapshot *s, const struct entry *e, size_t bytes_max)
{
    struct retained_table *t = &s->table;
    if (s->is_cut && str_compare(e->topic, t->at[t->count - 1]->entry.topic) > 0)
        return;
    const struct retained_item *old = retained_table_find(t, e->topic);
    if (old && retained_is_older(e, &old->entry))
        return;
    retained_table_put(t, e);
    while (t->count > 2 && t->bytes > bytes_max) {
        retained_table_remove(t, t->at[t->count - 1]);
        s->is_cut = true;
    }
}

static void
add_deferred(struct retained_snapshot *s, const struct journal *j, const struct retained_query *q,
             bool can_commit)
{
    for (uint64_t lsn = j->durable_lsn + 1; lsn <= j->lsn;) {
        const struct batch *batch = tail_at(&j->tail, lsn)->batch;
        for (uint32_t i = 0; i < batch->count; i++, lsn++) {
            if (!headers_have_retain(batch->msg[i].headers) || !is_wanted(q, batch->msg[i].topic))
                continue;
            struct entry e = batch_entry(batch, i, journal_find(j, batch->stream)->origin);
            e.lsn          = lsn;
            /* The disk may have a newer deletion, which a page does not show. */
            if (e.lamport <= j->durable_stamp && can_commit)
                s->needs_commit = true;
            else
                add_message(s, &e, q->bytes_max);
        }
    }
}

struct retained_snapshot
retained_snapshot_take(const struct broker *b, const struct retained_query *q)
{
    const struct retained_table *waiting = &b->unstored.retained;
    const struct journal        *j       = &b->journal;
    struct retained_snapshot     s       = {0};
    for (uint32_t i = 0; i < waiting->count && !s.is_cut; i++)
        if (is_wanted(q, waiting->at[i]->entry.topic))
            add_message(&s, &waiting->at[i]->entry, q->bytes_max);
    if (b->disk_works && j->lsn - j->durable_lsn > SNAPSHOT_SEARCHED_MAX)
        s.needs_commit = true;
    else
        add_deferred(&s, j, q, b->disk_works);
    return s;
}

#include "core/unstored.h"

#include "base/trace.h"
#include "core/broker_part.h"
#include "core/log/batch.h"
#include "core/types/types_retained.h"

#include <string.h>

const struct unstored *
broker_unstored(const struct broker *b)
{
    return &b->unstored;
}

bool
unstored_was_relayed(const struct broker *b, const struct entry *e)
{
    return relayed_has(&b->unstored.relayed, e->mark, e->lamport) && headers_have_qos_0(e->headers);
}

bool
unstored_mark(struct broker *b, struct msg *m)
{
    const struct str line  = STR(BYPASS_HEADER);
    size_t           bytes = m->headers.n + line.n;
    if (bytes > HEADERS_BYTES_MAX)
        return false;
    uint8_t *text = arena_take(&b->out.arena, bytes);
    if (m->headers.n > 0)
        memcpy(text, m->headers.p, m->headers.n);
    memcpy(text + m->headers.n, line.p, line.n);
    m->headers = (struct str){text, bytes};
    return true;
}

void
unstored_count(struct broker *b, uint32_t count)
{
    if (!b->unstored.is_logged)
        tracef(TRACE_WARN,
               "QoS 0 messages are delivered without being stored, until the disk takes "
               "them again; free some space, or check the disk");
    b->unstored.is_logged = true;
    b->unstored.count += count;
}

/* ---- retained messages that wait ---- */

/* No disk vouches for the stamp of a waiting message, so its broker may use lower ones after a
 * restart.  A later time therefore replaces another broker's message, too. */
static bool
is_replaced_by(const struct retained_item *item, const struct entry *e)
{
    return !retained_is_older(e, &item->entry) ||
           (!item->is_due && e->wall.ms > item->entry.wall.ms);
}

static void
keep_if_retained(struct unstored *u, const struct batch *batch, uint32_t i, struct str origin,
                 bool is_own)
{
    if (!headers_have_retain(batch->msg[i].headers))
        return;
    struct entry          e    = batch_entry(batch, i, origin);
    struct retained_item *item = retained_table_find(&u->retained, e.topic);
    if (item && !is_replaced_by(item, &e))
        return;
    e.live       = batch->stream == 0;
    item         = retained_table_put(&u->retained, &e);
    item->is_due = is_own;
    u->may_have_due |= is_own;
    if (u->retained.count > UNSTORED_RETAINED_MAX ||
        u->retained.bytes > UNSTORED_RETAINED_BYTES_MAX) {
        retained_table_remove(&u->retained, item);
        u->retained_dropped++;
    }
}

void
unstored_on_live(struct broker *b, const struct batch *batch, bool is_own)
{
    for (uint32_t i = 0; i < batch->count; i++)
        keep_if_retained(&b->unstored, batch, i, batch->origin, is_own);
}

/* Returns the waiting message with which `m` competes, or NULL. */
static struct retained_item *
find_rival(const struct unstored *u, const struct msg *m)
{
    if (u->retained.count == 0 || !headers_have_retain(m->headers))
        return NULL;
    return retained_table_find(&u->retained, m->topic);
}

void
unstored_on_queued(struct broker *b, const struct msg *m, uint64_t serial, bool is_deferred)
{
    b->unstored.is_deferred[serial % UNSTORED_SERIALS] = is_deferred;

    struct retained_item *item = find_rival(&b->unstored, m);
    if (item)
        item->is_queued = true;
}

static bool
is_copy_of(const struct retained_item *item, const struct msg *m)
{
    return item && headers_have_line(m->headers, STR(BYPASS_HEADER)) &&
           str_eq(m->body, item->entry.body);
}

/* An "offline" with QoS 1 reaches the subscribers only now, after the newer "online" that was
 * relayed.  They get the newer message once more, so that they end with the true state. */
void
unstored_on_visible(struct broker *b, const struct batch *batch)
{
    struct unstored *u = &b->unstored;
    for (uint32_t i = 0; u->retained.count > 0 && i < batch->count; i++) {
        struct retained_item *item = find_rival(u, &batch->msg[i]);
        if (!item)
            continue;
        const struct entry e = batch_entry(batch, i, batch->origin);
        if (!is_replaced_by(item, &e)) {
            item->is_overtaken |= !unstored_was_relayed(b, &e);
            continue;
        }
        if (item->is_overtaken)
            relayed_remove(&u->relayed, e.mark);
        else if (is_copy_of(item, &batch->msg[i]))
            relayed_add(&u->relayed, (struct relayed_range){e.mark.stream, e.mark.seq, e.mark.seq},
                        e.lamport);
        retained_table_remove(&u->retained, item);
    }
}

void
unstored_on_disk(struct broker *b)
{
    struct unstored *u = &b->unstored;
    if (!broker_disk_works(b))
        return;
    u->is_logged    = false;
    u->may_have_due = true;
    for (uint32_t i = 0; i < u->retained.count; i++)
        u->retained.at[i]->is_queued = false; /* the disk may have refused it */
}

/* Is every message visible that this broker has accepted or heard of? */
static bool
has_caught_up(const struct broker *b)
{
    return b->ready.is_ready &&
           b->commits.carriers + b->own.queue.count + gossip_lack(&b->gossip) == 0;
}

bool
unstored_next_due(struct broker *b, uint32_t *index, struct buf *headers, struct msg *m)
{
    struct unstored *u        = &b->unstored;
    bool             is_first = *index == 0;
    if (!u->may_have_due || !broker_can_publish(b) || (is_first && !has_caught_up(b)))
        return false;
    while (*index < u->retained.count) {
        const struct retained_item *item = u->retained.at[(*index)++];
        if (!item->is_due || item->is_queued)
            continue;
        *m = retained_make_copy(&item->entry, b->wall, headers);
        return true;
    }
    u->may_have_due = !is_first;
    return false;
}

/* ---- messages that were meant for the log ---- */

/* Delivers the chosen messages of a batch as live ones.  If a peer may store the batch, they go
 * only to the sessions that will skip it in the log. */
static void
deliver_chosen(struct broker *b, const struct batch *batch, struct str origin,
               const bool *is_chosen, bool may_be_stored)
{
    for (uint32_t first = 0, end; first < batch->count; first = end + 1) {
        for (end = first; end < batch->count && is_chosen[end];)
            end++;
        if (end == first)
            continue;
        const struct batch_parts parts = {.lamport_first = batch->lamport_first + first,
                                          .wall          = batch->wall,
                                          .origin        = origin,
                                          .msg           = batch->msg + first,
                                          .count         = end - first};
        struct batch            *live  = batch_make_live(&parts);
        /* The added header lines may have made a full batch too large for a frame. */
        if (!may_be_stored && live_is_valid(live))
            gossip_push_live(&b->gossip, &b->out, live);
        sessions_live(&b->sessions, &b->journal, live, may_be_stored ? LIVE_RELAYED : LIVE_ALL);
        unstored_count(b, live->count);
        out_drop(&b->out, live);
    }
}

static void
deliver_own(struct broker *b, const struct batch *batch, uint64_t serial, bool was_pushed)
{
    bool         is_chosen[BATCH_MESSAGES_MAX] = {false};
    struct msg  *msg    = arena_take(&b->out.arena, batch->count * sizeof *msg);
    struct batch marked = *batch;
    marked.msg          = msg;
    for (uint32_t i = 0; i < batch->count; i++) {
        msg[i]             = batch->msg[i];
        msg[i].is_follower = true;
        is_chosen[i] =
            b->unstored.is_deferred[(serial + i) % UNSTORED_SERIALS] && unstored_mark(b, &msg[i]);
        if (is_chosen[i])
            keep_if_retained(&b->unstored, &marked, i, b->origin, true);
    }
    deliver_chosen(b, &marked, b->origin, is_chosen, was_pushed);
}

uint32_t
unstored_drain_queue(struct broker *b, uint64_t *serial)
{
    struct queue *q     = &b->own.queue;
    uint32_t      count = 0;
    struct sealed sealed;
    while (q->count > 0 && live_seal(q, NULL, b->origin, &b->clock, b->wall, &sealed) == ERR_OK) {
        deliver_own(b, sealed.batch, sealed.serial, false);
        count += sealed.batch->count;
        out_drop(&b->out, sealed.batch);
    }
    uint32_t rest = queue_drop(q, serial); /* if no stamps are left */
    *serial -= count;
    return count + rest;
}

/* The range begins where our log ends.  So subscribers also skip the QoS 0 messages whose pushes
 * did not arrive, instead of getting an old ON after a newer OFF. */
void
unstored_on_push(struct broker *b, const struct batch *batch)
{
    struct unstored     *u      = &b->unstored;
    const struct stream *s      = journal_find(&b->journal, batch->stream);
    struct relayed_range range  = {batch->stream, s ? s->held + 1 : 1, batch_last(batch)};
    struct str           origin = s && s->origin.n > 0 ? s->origin : ORIGIN_UNKNOWN;
    bool                 is_chosen[BATCH_MESSAGES_MAX] = {false};
    stamp_client(&b->clock, batch_stamp(batch));
    if (batch->first < range.first || !relayed_add(&u->relayed, range, batch_stamp(batch)))
        return;
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct msg *m = &batch->msg[i];
        if (!headers_have_qos_0(m->headers))
            continue;
        is_chosen[i] = !is_copy_of(find_rival(u, m), m);
        keep_if_retained(u, batch, i, origin, false);
    }
    deliver_chosen(b, batch, origin, is_chosen, true);
}

void
unstored_on_failed(struct broker *b, const struct pending *p)
{
    const struct batch *batch = p->batch;
    if (p->own) {
        const struct relayed_range range = {batch->stream, batch->first, batch_last(batch)};
        relayed_add(&b->unstored.relayed, range, batch_stamp(batch));
        deliver_own(b, batch, p->serial, p->pushed);
    } else if (!p->pulled) {
        unstored_on_push(b, batch);
    }
}

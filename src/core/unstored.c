#include "core/unstored.h"

#include "base/hash.h"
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
unstored_is_waiting(const struct broker *b, struct str topic)
{
    const struct unstored *u = &b->unstored;
    return u->retained.count > 0 &&
           (topic.n == 0 || u->retained_dropped > 0 || retained_table_find(&u->retained, topic));
}

bool
unstored_add_line(struct broker *b, struct msg *m, struct str line)
{
    if (headers_have_line(m->headers, line))
        return true;
    size_t bytes = m->headers.n + line.n;
    if (bytes > HEADERS_BYTES_MAX)
        return false;
    uint8_t *text = arena_take(&b->out.arena, bytes);
    if (m->headers.n > 0)
        memcpy(text, m->headers.p, m->headers.n);
    memcpy(text + m->headers.n, line.p, line.n);
    m->headers = (struct str){text, bytes};
    return true;
}

bool
unstored_mark(struct broker *b, struct msg *m)
{
    past_raise_clock(b);
    return unstored_add_line(b, m, STR(BYPASS_HEADER));
}

void
unstored_count(struct broker *b, uint32_t count)
{
    if (broker_disk_works(b)) /* only the broker's own alarm bypasses such a disk */
        return;
    if (!b->unstored.is_logged)
        tracef(TRACE_WARN,
               "QoS 0 messages are delivered without being stored, until the disk takes "
               "them again; check whether it is full, fails or hangs");
    b->unstored.is_logged = true;
    b->unstored.count += count;
}

/* ---- retained messages that wait ---- */

/* Is `e` the waiting message itself, its copy, or newer by its stamp? */
static bool
is_settled_by(const struct retained_item *item, const struct entry *e)
{
    return !retained_is_older(e, &item->entry) ||
           (e->lamport == item->entry.lamport && str_eq(e->body, item->entry.body));
}

/* No disk vouches for the stamp of a waiting message, so its broker may use lower ones after a
 * restart.  A later time therefore replaces another broker's message, too. */
static bool
is_replaced_by(const struct retained_item *item, const struct entry *e)
{
    return is_settled_by(item, e) ||
           (item->sender.member != ROSTER_SELF && e->wall.ms > item->entry.wall.ms);
}

static void
note_if_settled(struct unstored *u, const struct retained_item *item, const struct entry *by)
{
    uint64_t stamp = item->entry.lamport;
    if (is_settled_by(item, by))
        relayed_add(&u->settled, (struct relayed_range){hash64(by->topic), stamp, stamp}, stamp);
}

/* Is the batch a copy of a message that this broker has delivered, and that waits no more? */
static bool
is_settled_copy(const struct unstored *u, const struct batch *batch)
{
    uint64_t stamp = batch->lamport_first;
    return stamp <= u->settled.stamp && batch->count == 1 &&
           headers_have_line(batch->msg->headers, STR(BYPASS_HEADER)) &&
           relayed_has(&u->settled, (struct mark){hash64(batch->msg->topic), stamp}, stamp);
}

/* Takes note of a message that bypasses the disk, and keeps it if it is retained. */
static void
note_message(struct broker *b, struct entry e, uint8_t member)
{
    struct unstored      *u    = &b->unstored;
    struct retained_item *item = retained_table_find(&u->retained, e.topic);
    if (e.lamport > u->stamp)
        u->stamp = e.lamport;
    if (!headers_have_retain(e.headers)) {
        if (item)
            item->is_outdated |= e.lamport > item->entry.lamport;
        return;
    }
    if (item && !is_replaced_by(item, &e))
        return;
    if (item && item->sender.member != member)
        note_if_settled(u, item, &e);
    uint32_t link       = link_of(b, member);
    e.live              = e.mark.stream == 0;
    item                = retained_table_put(&u->retained, &e);
    item->sender.member = member;
    item->sender.nonce  = link < LINKS_MAX ? b->link[link].nonce : 0;
    item->turn_at       = MONO_NEVER;
    if (u->retained.count > UNSTORED_RETAINED_MAX ||
        u->retained.bytes > UNSTORED_RETAINED_BYTES_MAX) {
        retained_table_remove(&u->retained, item);
        u->retained_dropped++;
    }
}

void
unstored_on_live(struct broker *b, const struct batch *batch, uint8_t member)
{
    for (uint32_t i = 0; i < batch->count; i++)
        if (headers_have_line(batch->msg[i].headers, STR(BYPASS_HEADER)))
            note_message(b, batch_entry(batch, i, batch->origin), member);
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
unstored_on_queued(struct broker *b, uint64_t serial, bool is_deferred)
{
    b->unstored.is_deferred[serial % UNSTORED_SERIALS] = is_deferred;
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
    if (is_settled_copy(u, batch))
        relayed_add(&u->relayed, (struct relayed_range){batch->stream, batch->first, batch->first},
                    batch->lamport_first);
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
        note_if_settled(u, item, &e);
        retained_table_remove(&u->retained, item);
    }
}

void
unstored_on_disk(struct broker *b)
{
    struct unstored *u = &b->unstored;
    if (!broker_is_disk_healthy(b))
        return;
    u->is_logged       = false;
    u->copies.check_at = b->now;
    for (uint32_t i = 0; i < u->retained.count; i++)
        u->retained.at[i]->turn_at = MONO_NEVER; /* the brokers take turns anew */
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
            note_message(b, batch_entry(&marked, i, b->origin), ROSTER_SELF);
    }
    deliver_chosen(b, &marked, b->origin, is_chosen, was_pushed);
}

uint32_t
unstored_drain_queue(struct broker *b, uint64_t *serial)
{
    struct queue *q     = &b->own.queue;
    uint32_t      count = 0;
    struct sealed sealed;
    if (q->count > 0)
        past_before_seal(b);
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
unstored_on_push(struct broker *b, const struct batch *batch, uint8_t member)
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
        if (!headers_have_qos_0(m->headers) || is_settled_copy(u, batch))
            continue;
        is_chosen[i] = !is_copy_of(find_rival(u, m), m);
        note_message(b, batch_entry(batch, i, origin), member);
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
        unstored_on_push(b, batch, b->link[p->link].member);
    }
}

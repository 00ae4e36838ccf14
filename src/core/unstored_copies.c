#include "core/unstored_copies.h"

#include "base/mem.h"
#include "base/sort.h"
#include "core/broker_part.h"
#include "core/log/batch.h"
#include "core/log/stream_quota.h"
#include "core/topics/deletions.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"

/* ---- whose turn it is ---- */

/* Is every message visible that this broker has sealed or heard of? */
static bool
has_caught_up(const struct broker *b)
{
    return b->ready.is_ready && b->commits.carriers + gossip_lack(&b->gossip) == 0;
}

/* May the peer that sent the message still put it into the log?  A message with an id is probably
 * on that peer's disk, so it also waits for a peer that is down. */
static bool
awaits_sender(const struct broker *b, const struct retained_item *item)
{
    uint32_t link = link_of(b, item->sender.member);
    if (link == LINKS_MAX)
        return item->entry.mark.seq != 0 && roster_members(&b->roster) >> item->sender.member & 1;
    return b->link[link].nonce == item->sender.nonce &&
           b->gossip.link[link].their_flags & (HEADS_NO_STORE | HEADS_CATCHING_UP);
}

/* Returns the number of brokers whose turn comes before ours, the sender included. */
static uint64_t
count_earlier_turns(const struct broker *b, uint8_t sender)
{
    uint64_t count = 1;
    for (const struct link *l = b->link; l < b->link + b->link_end; l++)
        count += l->state == LINK_UP && l->member != sender && addr_cmp(&l->addr, &b->self) < 0;
    return count;
}

static struct mono
find_turn(const struct broker *b, const struct retained_item *item)
{
    if (item->sender.member == ROSTER_SELF)
        return b->now;
    if (b->stopping)
        return item->entry.mark.seq == 0 ? b->now : MONO_NEVER;
    if (awaits_sender(b, item))
        return MONO_NEVER;
    uint64_t wait_ms = COPY_TURN_MS * count_earlier_turns(b, item->sender.member);
    return item->turn_at.ms == MONO_NEVER.ms ? mono_after(b->now, wait_ms) : item->turn_at;
}

/* Was the message deleted by its id, or has the log only a gap or a digest in its place? */
static bool
is_gone(const struct broker *b, const struct entry *e)
{
    return e->mark.seq != 0 &&
           (vector_has(&b->journal.visible, e->mark) ||
            journal_retired(&b->journal, e->mark.stream) || deletions_cover(b->deletions, e));
}

/* Fills `due` with the messages whose turn has come, and returns their count. */
static uint32_t
collect_due(struct broker *b, const struct retained_item **due)
{
    struct retained_table *t     = &b->unstored.retained;
    uint32_t               count = 0;
    for (uint32_t i = t->count; i-- > 0;) {
        struct retained_item *item = t->at[i];
        item->turn_at              = find_turn(b, item);
        if (!mono_reached(b->now, item->turn_at) || item->entry.body.n >= b->gossip.too_large)
            continue;
        if (is_gone(b, &item->entry))
            retained_table_remove(t, item);
        else
            due[count++] = item;
    }
    return count;
}

/* ---- the stream of copies ---- */

static int
compare_origins_and_stamps(const void *left, const void *right)
{
    const struct entry *a     = &(*(const struct retained_item *const *)left)->entry;
    const struct entry *b     = &(*(const struct retained_item *const *)right)->entry;
    int                 order = str_compare(a->origin, b->origin);
    if (order == 0)
        order = (a->lamport > b->lamport) - (a->lamport < b->lamport);
    return order != 0 ? order : str_compare(a->topic, b->topic);
}

static bool
can_follow(const struct stream *s, const struct entry *e)
{
    return s->held == 0 || (str_eq(s->origin, e->origin) && s->held_stamp < e->lamport);
}

static const struct stream *
find_stream(const struct broker *b)
{
    uint64_t id = b->unstored.copies.stream;
    return id != 0 ? journal_find(&b->journal, id) : NULL;
}

/* Returns a stream that takes the message, or NULL if no further one may begin.  Like the broker's
 * own stream, this one is given up long before a peer may retire it. */
static const struct stream *
obtain_stream(struct broker *b, const struct entry *e)
{
    struct journal      *j  = &b->journal;
    uint64_t            *id = &b->unstored.copies.stream;
    const struct stream *s  = find_stream(b);
    if (s && !stream_is_closed(s) && can_follow(s, e) &&
        (b->retire_ms == 0 || (uint64_t)(j->passed.ms - s->came.ms) < b->retire_ms / 2))
        return s;
    if (stream_quota_problem(j, e->origin, roster_count(&b->roster) > 1))
        return NULL;
    *id = own_draw_stream(&b->own, j);
    return journal_stream(j, *id);
}

static void
store_copy(struct broker *b, const struct stream *s, const struct retained_item *item)
{
    const struct entry *e = &item->entry;
    struct msg          m = {.topic = e->topic, .headers = e->headers, .body = e->body};
    unstored_add_line(b, &m, STR(BYPASS_HEADER));
    if (item->is_outdated)
        unstored_add_line(b, &m, STR(OUTDATED_HEADER));
    const struct batch_parts parts = {.stream        = s->id,
                                      .first         = s->held + 1,
                                      .prev          = s->held_chain,
                                      .lamport_first = e->lamport,
                                      .wall          = e->wall,
                                      .origin        = s->held == 0 ? e->origin : STR(""),
                                      .msg           = &m,
                                      .count         = 1};
    struct batch            *batch = batch_make(&parts);
    journal_hand_over(&b->journal, batch);
    commits_add(
        &b->commits, &b->out,
        &(struct pending){.commit = {.kind = COMMIT_BATCH}, .batch = batch, .is_copy = true});
}

/* A broker that stops cannot wait until it has caught up, but only for its earlier copies. */
static bool
may_store(const struct broker *b)
{
    const struct stream *s = find_stream(b);
    return broker_is_disk_healthy(b) &&
           (b->stopping ? !s || s->visible == s->held : has_caught_up(b));
}

void
unstored_copies_tick(struct broker *b)
{
    struct unstored *u = &b->unstored;
    if (u->retained.count == 0 || !mono_reached(b->now, u->copies.check_at) || b->said_goodbye ||
        !may_store(b))
        return;
    const struct retained_item **due = mem_new(u->retained.count * sizeof(struct retained_item *));
    uint32_t                     count = collect_due(b, due);
    sort_array(due, count, sizeof(struct retained_item *), compare_origins_and_stamps);
    const struct stream *s = count > 0 ? obtain_stream(b, &due[0]->entry) : NULL;
    for (uint32_t i = 0; s && i < count && b->commits.carriers < COPIES_AT_ONCE_MAX; i++)
        if (can_follow(s, &due[i]->entry))
            store_copy(b, s, due[i]);
    if (!s)
        u->copies.check_at = b->stopping ? MONO_NEVER : mono_after(b->now, COPY_CHECK_MS);
    mem_free(due);
}

void
unstored_copies_on_persisted(struct broker *b, const struct pending *p, enum err err)
{
    if (err == ERR_OK) {
        gossip_push_to_full_peers(&b->gossip, &b->out, p->batch);
        return;
    }
    struct stream *s = journal_find(&b->journal, p->batch->stream);
    if (s && s->visible == 0)
        journal_drop(&b->journal, s);
    b->unstored.copies.stream = 0;
}

/* ---- the stop ---- */

void
unstored_copies_on_stop(struct broker *b)
{
    struct unstored_copies *c       = &b->unstored.copies;
    uint64_t                wait_ms = COPY_STOP_TURN_MS * (count_earlier_turns(b, ROSTER_SELF) - 1);
    c->check_at = mono_after(b->now, wait_ms < COPY_STOP_MS / 2 ? wait_ms : COPY_STOP_MS / 2);
    c->stop_by  = mono_after(b->now, COPY_STOP_MS);
}

bool
unstored_copies_delay_stop(const struct broker *b)
{
    const struct unstored *u = &b->unstored;
    if (!b->stopping || b->said_goodbye || !broker_is_disk_healthy(b) ||
        mono_reached(b->now, u->copies.stop_by))
        return false;
    const struct stream *s = find_stream(b);
    for (uint32_t i = 0; s && i < b->link_end; i++)
        if (b->link[i].state == LINK_UP && !(b->gossip.link[i].their_flags & HEADS_NO_STORE) &&
            s->known[b->link[i].member] < s->held)
            return true;
    return u->retained.count > 0 && u->copies.check_at.ms != MONO_NEVER.ms;
}

struct mono
unstored_copies_deadline(const struct broker *b)
{
    const struct unstored_copies *c = &b->unstored.copies;
    if (!unstored_copies_delay_stop(b))
        return MONO_NEVER;
    return mono_reached(b->now, c->check_at) ? c->stop_by : mono_min(c->check_at, c->stop_by);
}

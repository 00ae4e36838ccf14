/* sim_reach.c - who could tell whom what it has, and since when. */
#include "sim/sim_reach.h"

#include "core/gossip/gossip.h"
#include "sim/oracle_part.h"

/* After so long on a good connection all that was to be told is: one to who restarted waits up to
 * a second until that before it was found dead, and what came meanwhile is told anew by the next
 * full HEADS, 5 s later.  A commit may take some time behind the decision. */
enum { TOLD_MS = 6500, COMMIT_MS = 1000, WAIT_DEFAULT_MS = 10000 };

void
reach_begin(const struct sim *s, struct sim_conn *c)
{
    bool heard      = !s->node[c->node[0]].paused && !s->node[c->node[1]].paused;
    bool is_stalled = c->stall_ms[0] > s->now_ms || c->stall_ms[1] > s->now_ms;
    if (!c->dead && !c->slow && !is_stalled && c->open[0] && c->open[1])
        c->good_ms = heard ? s->now_ms : 0;
}

void
reach_end(struct sim *s, struct sim_conn *c)
{
    if (c->good_ms > 0 && s->now_ms >= c->good_ms + TOLD_MS) {
        const struct sim_talk talk      = {c->good_ms, s->now_ms};
        s->talk[c->node[0]][c->node[1]] = s->talk[c->node[1]][c->node[0]] = talk;
    }
    c->good_ms = 0;
}

void
reach_node(struct sim *s, uint32_t i, bool good)
{
    oracle_trouble(s, i);
    for (uint32_t k = 0; k < s->conn_count; k++) {
        struct sim_conn *c = &s->conn[k];
        if (c->node[0] != i && c->node[1] != i)
            continue;
        if (good)
            reach_begin(s, c);
        else
            reach_end(s, c);
    }
}

static struct sim_talk
last_talk(const struct sim *s, uint32_t i, uint32_t k)
{
    for (uint32_t n = 0; n < s->conn_count; n++) {
        const struct sim_conn *c = &s->conn[n];
        bool is = (c->node[0] == i && c->node[1] == k) || (c->node[0] == k && c->node[1] == i);
        if (is && c->good_ms > 0 && c->good_ms + TOLD_MS <= s->now_ms)
            return (struct sim_talk){c->good_ms, s->now_ms};
    }
    return s->talk[i][k];
}

bool
reach_since(const struct sim *s, uint32_t i, uint32_t k, uint64_t since_ms)
{
    return last_talk(s, i, k).until_ms > since_ms;
}

void
reach_waived(struct sim *s, uint32_t i, struct mark m)
{
    uint64_t wait = s->config.causal_wait_ms > 0 ? s->config.causal_wait_ms : WAIT_DEFAULT_MS;
    const struct sim_stream *st = past_stream(s, m.stream);
    const struct sim_batch  *it = past_find(s, m);
    for (uint32_t k = 0; it && st->retired < m.seq && k < s->config.brokers; k++) {
        struct sim_talk t    = last_talk(s, i, k);
        uint64_t        told = t.since_ms > it->held_ms[k] ? t.since_ms : it->held_ms[k];
        bool            had  = k != i && st->at[k].head >= m.seq && t.until_ms > 0;
        sim_must(s, !had || told + TOLD_MS > t.until_ms || t.until_ms + wait <= s->now_ms,
                 "S9: waived, and a linked member had it", i);
    }
}

static bool
is_whole(const struct batch *b)
{
    for (uint32_t n = 0; n < b->count; n++)
        if (b->msg[n].flags & MSG_DIGEST_ONLY)
            return false;
    return !batch_is_gap(b);
}

/* Returns true if broker k has some of these messages in full, and got them by `by_ms`. */
static bool
has_some(const struct sim *s, uint32_t k, const struct batch *gap, uint64_t by_ms)
{
    const struct batch *b;
    uint64_t            lsn;
    for (uint32_t n = 0; (b = store_mem_batch(s->node[k].disk, n, &lsn)); n++) {
        const struct sim_batch *it = past_find(s, (struct mark){b->stream, batch_last(b)});
        if (b->stream == gap->stream && b->first <= batch_last(gap) &&
            batch_last(b) >= gap->first && is_whole(b) && it->held_ms[k] <= by_ms)
            return true;
    }
    return false;
}

void
reach_gone(struct sim *s, uint32_t i, const struct batch *gap)
{
    for (uint32_t k = 0; k < s->config.brokers; k++) {
        struct sim_talk t = last_talk(s, i, k);
        if (k == i || t.until_ms < s->now_ms || t.since_ms + TOLD_MS + COMMIT_MS > s->now_ms)
            continue;
        /* The member had announced it before this broker took the gap to its disk. */
        sim_must(s, !has_some(s, k, gap, s->now_ms - TOLD_MS - COMMIT_MS),
                 "S12: a gap is taken, and a linked member has it", i);
    }
}

static bool
sends_later(const struct sim *s, uint32_t k)
{
    const struct gossip *g = broker_gossip(s->node[k].broker);
    for (uint32_t member = 0; member < MEMBERS_MAX; member++)
        if (g->cuts[member].times >= CUTS_MAX)
            return true;
    return false;
}

/* Judges only the plain case: the broker and its link have been well ever since the digest came.
 * A member of an older release, or one that sends large messages later, cannot supply the text. */
void
reach_text(struct sim *s, uint32_t i, const struct batch *digest)
{
    const struct sim_batch *it   = past_find(s, (struct mark){digest->stream, digest->first});
    uint64_t                came = it->held_ms[i];
    if (s->had_older || s->node[i].seen.trouble_ms >= came || s->node[i].lost_ms >= came)
        return;
    for (uint32_t k = 0; k < s->config.brokers; k++) {
        struct sim_talk t = last_talk(s, i, k);
        if (k == i || t.until_ms < s->now_ms || t.since_ms + TOLD_MS > came || !s->node[k].broker ||
            sends_later(s, k))
            continue;
        sim_must(s, !has_some(s, k, digest, came),
                 "S12: told to be gone, and a linked member has its text", i);
    }
}

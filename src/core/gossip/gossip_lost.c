/* gossip_lost.c - replaces lost messages by a gap: see gossip_lost.h. */
#include "core/gossip/gossip_lost.h"

#include "base/blob.h"
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"

/* The stamp of the last lost message is unknown.  Stamps rise by at least 1 with each message of a
 * stream, so the gap gets the lowest stamp that this message can have had. */
static struct batch *
make_gap_upto(const struct stream *s, uint64_t seq, struct wall wall)
{
    const struct frame_gap f = {.stream = s->id,
                                .to     = seq,
                                .stamp  = s->held_stamp + (seq - s->held),
                                .origin = s->origin.n > 0 ? s->origin : ORIGIN_UNKNOWN};
    return batch_gap(&f, s->held + 1, wall);
}

/* Returns true if no part of the stream can be on its way: every linked member has announced the
 * same head as ours, and no write or offered gap is pending. */
static bool
is_at_rest(const struct gossip *g, const struct stream *s)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (g->link[i].up && s->known[g->link[i].member] != s->held)
            return false;
    return s->visible == s->held && list_is_empty(&s->offers);
}

bool
gossip_declare_lost(const struct intake *in, struct stream *s, uint64_t seq)
{
    struct gossip *g = in->g;
    if (!in->j->names_lost || !in->j->is_whole || s->live || stream_is_closed(s) ||
        s->held >= seq || !is_at_rest(g, s) || in->c->bytes > COMMITS_BYTES_MAX ||
        in->c->count >= COMMITS_MAX)
        return false;
    uint64_t         count = seq - s->held;
    struct str       known = origin_shown(s->origin);
    struct gap_list *gaps  = blob_new(sizeof *gaps + sizeof(struct batch *));
    gaps->count            = 1;
    gaps->at[0]            = make_gap_upto(s, seq, in->j->wall);
    tracef(TRACE_WARN,
           "%llu messages of %.*s are lost: messages here depend on them, but no member has them, "
           "and every member is linked. Subscribers are told of a gap",
           (unsigned long long)count, STR_ARG(known.n > 0 ? known : STR("an unknown broker")));
    journal_hand_over(in->j, gaps->at[0]);
    s->progress = in->now;
    gossip_judge_lack(g, s, in->now);
    stream_released(g, s);
    commits_add(in->c, in->out, &(struct pending){.commit = {.kind = COMMIT_GAPS}, .gaps = gaps});
    g->gaps_storing++;
    g->gaps++;
    return true;
}

void
gossip_declare_waived_lost(const struct intake *in)
{
    struct stream *s;
    bool           is_left = false;
    if (!in->j->is_waived)
        return;
    for (uint32_t at = 0; (s = pool_next(&in->j->streams, &at));)
        is_left |= s->waived > s->held && !gossip_declare_lost(in, s, s->waived);
    in->j->is_waived = is_left;
    release(in);
}

void
gossip_revive_unretired(const struct intake *in, uint32_t peers)
{
    struct stream *s;
    for (uint32_t at = 0; peers != 0 && (s = pool_next(&in->j->streams, &at));) {
        bool is_in_all_logs = s->over_at > s->held;
        for (uint32_t rest = peers; is_in_all_logs && rest != 0; rest &= rest - 1)
            is_in_all_logs = s->known[__builtin_ctz(rest)] >= s->over_at &&
                             s->known_floor[__builtin_ctz(rest)] < s->over_at;
        if (!is_in_all_logs)
            continue;
        journal_revive(in->j, (struct mark){s->id, s->over_at + 1});
        gossip_judge_lack(in->g, s, in->now);
    }
}

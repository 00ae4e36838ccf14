/* gossip_large.c - decides whether a peer gets a large message in full, or only its digest.
 *
 * A peer of an older release cannot take large messages, and always gets their digests.
 *
 * A peer also gets digests for a while if its link broke CUTS_MAX times while a large message was
 * on its way.  Otherwise the broker would resend that message for ever, and all later messages
 * would wait behind it.  The peer asks for the content later (gossip_digest_only.c), and gets it
 * when the pause is over.  If the link breaks again, the next pause is twice as long. */
#include "core/gossip/gossip.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_erased.h"
#include "core/types/types_points.h"

bool
link_takes_long(const struct gossip_link *l)
{
    const uint32_t both = CAN_PART | CAN_LONG;
    return (l->peer.capabilities & both) == both;
}

static bool
has_replaced(const struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (b->msg[i].flags & MSG_REPLACED)
            return true;
    return false;
}

/* Returns true if the large batch may be sent in full.  The link then remembers the largest such
 * batch until the peer confirms it or the link breaks. */
static bool
try_send_large(const struct cuts *cuts, struct gossip_link *l, const struct batch *b)
{
    size_t cost = batch_cost(b);
    if (!link_takes_long(l) || (cuts->is_resting && cost >= cuts->least))
        return false;
    if (cost > l->long_cost) {
        l->long_out  = (struct mark){b->stream, batch_last(b)};
        l->long_cost = cost;
    }
    return true;
}

bool
long_comes_later(const struct gossip *g, const struct gossip_link *l)
{
    return g->cuts[l->member].is_resting && l->peer.capabilities & CAN_LATER;
}

/* No digest covers the topic of an erased message, and a peer would refuse a damaged one. */
static bool
takes_erased(const struct gossip_link *l, const struct batch *b)
{
    return l->peer.capabilities & CAN_ERASE && batch_is_valid(b);
}

/* An older broker may join while the log has packed writes, and would take them for empty.  So it
 * gets the writes as expired messages, and fetches their readings from its peers. */
static struct batch *
expire_packed_writes(struct out *out, struct batch *b)
{
    struct msg *msg = NULL;
    for (uint32_t i = 0; i < b->count; i++) {
        if (points_write_filter(b->msg[i].topic, b->msg[i].headers).n == 0)
            continue;
        if (!msg)
            msg = memcpy(mem_new(b->count * sizeof *msg), b->msg, b->count * sizeof *msg);
        msg[i] = (struct msg){.topic  = b->msg[i].topic,
                              .digest = b->msg[i].digest,
                              .flags  = MSG_ERASED | MSG_EXPIRED | MSG_NAMED};
    }
    if (!msg)
        return b;
    b = batch_with_messages(b, msg);
    mem_free(msg);
    out_drop(out, b);
    return b;
}

struct batch *
link_fit(const struct gossip *g, struct gossip_link *l, struct out *out, struct batch *b)
{
    if (!(l->peer.capabilities & CAN_0_5_0))
        b = expire_packed_writes(out, b);
    if (batch_is_long(b) ? try_send_large(&g->cuts[l->member], l, b)
                         : !has_replaced(b) || takes_erased(l, b))
        return b;
    struct batch *bare = link_takes_long(l) && !batch_is_long(b) ? batch_with_flags(b, MSG_ERASED)
                                                                 : batch_without_long(b);
    out_drop(out, bare);
    return bare;
}

/* Returns true if the member has announced that it has the message in full, not only its digest. */
static bool
peer_has_text(const struct journal *j, uint32_t member, struct mark m)
{
    const struct stream *s = journal_find(j, m.stream);
    return !s || (s->known[member] >= m.seq && s->known_gap[member] < m.seq);
}

void
long_link_down(struct gossip *g, const struct journal *j, const struct gossip_link *l,
               struct mono now)
{
    struct cuts *cuts = &g->cuts[l->member];
    size_t       cost = l->long_cost;
    if (cost == 0 || peer_has_text(j, l->member, l->long_out))
        return;
    if (cuts->times == 0)
        *cuts = (struct cuts){.least = SIZE_MAX, .wait_ms = CUT_WAIT_MS};
    cuts->most  = cost > cuts->most ? cost : cuts->most;
    cuts->least = cost < cuts->least ? cost - cost / 8 : cuts->least; /* include similar sizes */
    if (++cuts->times < CUTS_MAX)
        return;
    if (cuts->times == CUTS_MAX)
        tracef(TRACE_INFO,
               "the link with %.*s:%u broke %d times before a message of %zu KiB was through: that "
               "broker gets messages of this size later, and what follows them now",
               STR_ARG(l->peer.host), l->peer.port, CUTS_MAX, cost >> 10);
    cuts->is_resting = true;
    cuts->again      = mono_after(now, cuts->wait_ms);
    cuts->wait_ms    = cuts->wait_ms < CUT_WAIT_MAX_MS / 2 ? 2 * cuts->wait_ms : CUT_WAIT_MAX_MS;
}

void
long_turn(struct gossip *g, const struct journal *j, struct mono now)
{
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        struct gossip_link *l    = &g->link[i];
        struct cuts        *cuts = &g->cuts[l->member];
        if (cuts->is_resting && mono_reached(now, cuts->again)) {
            cuts->is_resting = false;
            l->heads_now     = true;
        }
        if (l->long_cost == 0 || !peer_has_text(j, l->member, l->long_out))
            continue;
        if (l->long_cost >= cuts->most)
            *cuts = (struct cuts){0};
        else if (l->long_cost >= cuts->least)
            cuts->least = l->long_cost + 1;
        l->long_cost = 0;
    }
}

/* gossip_narrow.c - of core/gossip/gossip.h: one copy over a narrow uplink.
 *
 * Each own batch goes to every peer, over one uplink.  Where data waits for several of them that
 * is too much for it, and only one peer, the carrier, gets what is published here.  What still
 * waits for the others is withdrawn, and they pull it from the carrier: HEADS tells them all that
 * is here, as always, and up to where they may pull it from here, which is what somebody else
 * shows.  Live messages go to each peer as before, since nobody passes them on.
 *
 *   all are pushed to -> CARRIED    data waits for two of them for NARROW_MS
 *   CARRIED -> another carrier      the carrier did not get on for CARRIER_MS, or takes nothing
 *   CARRIED -> all are pushed to    nothing waited for NARROW_MS within NARROW_REST_MS, and every
 *                                   peer has everything; or nobody can carry
 *
 * Peers that do not know of it take no part in it: they are pushed to, and may pull everything.
 * Whoever does know may not pull what still waits in its own queue, either: it would come twice. */
#include "core/gossip/gossip_part.h"

#include <string.h>

static bool
supports_carrier(const struct gossip_link *l)
{
    const uint32_t both = CAN_PART | CAN_HOLD_OFF;
    return l->up && (l->peer.capabilities & both) == both;
}

static bool
has_carrier(const struct gossip *g)
{
    return g->carrier < LINKS_MAX;
}

bool
gossip_is_narrow(const struct gossip *g)
{
    return has_carrier(g);
}

bool
narrow_pushes(const struct gossip *g, uint32_t link)
{
    return !has_carrier(g) || link == g->carrier || !supports_carrier(&g->link[link]);
}

void
narrow_own(struct gossip *g, uint64_t stream)
{
    if (g->own == stream)
        return;
    g->own = stream; /* the one before may be pulled by all */
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct gossip_link *l = &g->link[i];
        l->own_pushed = l->own_left = l->own_next = l->own_told = 0;
    }
}

/* A queue that is never empty gets on as well: what waited at one moment has left it when as many
 * bytes have.  Else a push that the peer dropped could not be pulled as long as more is published.
 */
void
narrow_sent(struct gossip *g, struct gossip_link *l, size_t had)
{
    size_t   left = had > l->queued ? had - l->queued : 0;
    uint64_t was  = l->own_left;
    l->got_on     = true;
    l->was_empty |= l->queued == 0;
    if (l->queued == 0) {
        l->own_left = l->own_next = l->own_pushed;
        l->own_ahead              = 0;
    } else if (left < l->own_ahead) {
        l->own_ahead -= left;
    } else {
        l->own_left  = l->own_next;
        l->own_next  = l->own_pushed;
        l->own_ahead = l->queued;
    }
    g->own_news |= l->own_left != was;
}

uint64_t
narrow_upto(const struct gossip *g, const struct gossip_link *l, const struct stream *own)
{
    bool is_other = has_carrier(g) && l != &g->link[g->carrier];
    if (!supports_carrier(l) || (!is_other && l->own_left == l->own_pushed))
        return own->durable;
    uint64_t upto = is_other ? 0 : l->own_left, shown = stream_shown(own);
    upto = shown > upto ? shown : upto;
    upto = own->floor > upto ? own->floor : upto;
    return own->durable < upto ? own->durable : upto;
}

bool
narrow_is_origin(const struct gossip_link *l, struct str origin)
{
    size_t   n    = origin.n;
    uint32_t port = 0, weight = 1;
    for (; n > 0 && origin.p[n - 1] != ':' && weight <= 10000; weight *= 10)
        port += weight * (uint32_t)(origin.p[--n] - '0');
    return n > 0 && port == l->peer.port && l->peer.host.n >= n - 1 &&
           memcmp(origin.p, l->peer.host.p, n - 1) == 0; /* a long host is cut there */
}

/* Which of them gets it?  Whoever has least to wait for; not `but`, if there is another. */
static uint32_t
pick_carrier(const struct gossip *g, uint32_t except)
{
    uint32_t best = LINKS_MAX;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct gossip_link *l = &g->link[i];
        if (i == except || !supports_carrier(l) ||
            l->their_flags & (HEADS_CATCHING_UP | HEADS_NO_STORE))
            continue;
        if (best == LINKS_MAX || l->queued < g->link[best].queued)
            best = i;
    }
    return best;
}

/* From here on it may pull all that is here, which includes what was not pushed to it. */
static void
set_carrier(const struct intake *in, uint32_t carrier)
{
    static const struct frame withdraw = {.kind = FRAME_PART,
                                          .part = {.flags = PART_GIVEN_UP, .kind = FRAME_PUSH}};

    struct gossip *g = in->g;
    g->carrier       = carrier;
    g->carried       = in->now;
    g->own_news      = true;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct gossip_link *l = &g->link[i];
        if (i == carrier || !supports_carrier(l) || l->own_pushed == l->own_left)
            continue;
        l->own_pushed = l->own_next = l->own_left;
        out_send(in->out, i, &withdraw);
    }
}

static void
clear_carrier(struct gossip *g)
{
    g->carrier  = LINKS_MAX;
    g->own_news = true;
}

/* Since when does data wait for each, without a break?  For how many too long? */
static uint32_t
count_waiting(struct gossip *g, struct mono now)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct gossip_link *l = &g->link[i];
        if (l->queued == 0)
            l->waits = MONO_NEVER;
        else if (l->was_empty || l->waits.ms == MONO_NEVER.ms)
            l->waits = now;
        l->was_empty = false;
        n += supports_carrier(l) && l->own_pushed != l->own_left && l->waits.ms != MONO_NEVER.ms &&
             mono_since(now, l->waits) >= NARROW_MS;
    }
    return n;
}

static bool
accepts_pushes(const struct gossip_link *l)
{
    return l->up && !(l->their_flags & (HEADS_CATCHING_UP | HEADS_NO_STORE));
}

/* As long as somebody lacks some of it, whoever has it passes it on. */
static bool
is_everywhere(const struct gossip *g, const struct stream *own)
{
    for (uint32_t i = 0; own && i < LINKS_MAX; i++) {
        const struct gossip_link *l = &g->link[i];
        if (supports_carrier(l) && accepts_pushes(l) && own->known[l->member] < own->durable)
            return false;
    }
    return true;
}

void
narrow_turn(const struct intake *in)
{
    struct gossip *g = in->g;
    if (g->own_news)
        gossip_changed(g, in->now);
    g->own_news      = false;
    uint32_t waiting = count_waiting(g, in->now);
    if (waiting > (has_carrier(g) ? 0 : 1))
        g->narrow_until = mono_after(in->now, NARROW_REST_MS);
    if (!has_carrier(g)) {
        uint32_t carrier = waiting > 1 ? pick_carrier(g, LINKS_MAX) : LINKS_MAX;
        if (carrier < LINKS_MAX)
            set_carrier(in, carrier);
        return;
    }
    struct gossip_link  *l       = &g->link[g->carrier];
    const struct stream *own     = journal_find(in->j, g->own);
    uint64_t             has     = own && l->up ? own->known[l->member] : 0;
    bool                 is_done = l->queued == 0 && (!own || has >= own->durable);
    if (l->got_on || is_done || has != g->carrier_has)
        g->carried = in->now;
    l->got_on      = false;
    g->carrier_has = has;
    if (is_done && mono_reached(in->now, g->narrow_until) && is_everywhere(g, own)) {
        clear_carrier(g);
    } else if (!accepts_pushes(l) || mono_reached(in->now, mono_after(g->carried, CARRIER_MS))) {
        uint32_t other = pick_carrier(g, g->carrier);
        if (other < LINKS_MAX)
            set_carrier(in, other);
        else if (!accepts_pushes(l))
            clear_carrier(g);
        else
            g->carried = in->now; /* there is nobody else */
    }
}

/* What was due at the last turn waits for something else. */
static struct mono
future_or_never(const struct gossip *g, struct mono due)
{
    return mono_reached(g->asked, due) ? MONO_NEVER : due;
}

struct mono
narrow_deadline(const struct gossip *g)
{
    struct mono at = MONO_NEVER;
    if (has_carrier(g))
        return mono_min(future_or_never(g, mono_after(g->carried, CARRIER_MS)),
                        future_or_never(g, g->narrow_until));
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (supports_carrier(&g->link[i]) && g->link[i].waits.ms != MONO_NEVER.ms)
            at = mono_min(at, future_or_never(g, mono_after(g->link[i].waits, NARROW_MS)));
    return at;
}

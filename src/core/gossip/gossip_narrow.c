/* gossip_narrow.c - sends only one copy of each batch when this broker's uplink is too slow.
 *
 * Normally a broker pushes each of its own batches to every peer, and all copies share one uplink.
 * If data stays queued for several peers, the uplink is too narrow for that.  The broker then
 * pushes to one peer only, the carrier.  It withdraws the batches that are queued for the other
 * peers, and those peers pull them from the carrier.  HEADS still announces all that this broker
 * has, but also limits each peer to pulling from here what another member already has.  Live
 * messages still go to every peer, since no broker forwards them.
 *
 *   push to all -> carrier       data has been queued for two peers for NARROW_MS
 *   carrier -> another carrier   the carrier made no progress for CARRIER_MS, or takes no pushes
 *                                (for SILENT_CARRIER_MS, if nothing is heard from it either)
 *   carrier -> push to all       for NARROW_REST_MS no data was queued as long as NARROW_MS, and
 *                                every peer has everything; or no peer can be the carrier
 *
 * Peers of older releases take no part: they get every push, and may pull everything.  Even without
 * a carrier, a peer that takes part may not pull batches that are still queued for it, because it
 * would get them twice. */
#include "core/gossip/gossip_part.h"

#include <string.h>

static bool
supports_carrier(const struct gossip_link *l)
{
    const uint32_t both = CAN_PART | CAN_HOLD_OFF;
    return l->up && (l->peer.capabilities & both) == both;
}

static bool
is_silent(const struct gossip *g, const struct gossip_link *l)
{
    return g->silent_members >> l->member & 1;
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
    g->own = stream; /* every peer may now pull all of the previous stream */
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct gossip_link *l = &g->link[i];
        l->own_pushed = l->own_left = l->own_next = l->own_told = 0;
    }
}

/* Advances `own_left`, the seq up to which pushes have left the link's queue.  The queue may never
 * be empty, so the function notes how many bytes are queued at one moment: when that many have been
 * sent, all pushes of that moment have left.  Without this, a peer that dropped a push could not
 * pull it for as long as clients keep publishing. */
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
        return own->visible;
    uint64_t upto = is_other ? 0 : l->own_left, shown = stream_shown(own);
    upto = shown > upto ? shown : upto;
    upto = own->floor > upto ? own->floor : upto;
    return own->visible < upto ? own->visible : upto;
}

bool
narrow_is_origin(const struct gossip_link *l, struct str origin)
{
    size_t   n    = origin.n;
    uint32_t port = 0, weight = 1;
    for (; n > 0 && origin.p[n - 1] != ':' && weight <= 10000; weight *= 10)
        port += weight * (uint32_t)(origin.p[--n] - '0');
    return n > 0 && port == l->peer.port && l->peer.host.n >= n - 1 &&
           memcmp(origin.p, l->peer.host.p, n - 1) == 0; /* an origin shortens a long host */
}

/* Returns the link with the shortest queue that can be the carrier, other than `except`.  Returns
 * LINKS_MAX if there is none. */
static uint32_t
pick_carrier(const struct gossip *g, uint32_t except)
{
    uint32_t best = LINKS_MAX;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct gossip_link *l = &g->link[i];
        if (i == except || !supports_carrier(l) || is_silent(g, l) ||
            l->their_flags & (HEADS_CATCHING_UP | HEADS_NO_STORE))
            continue;
        if (best == LINKS_MAX || l->queued < g->link[best].queued)
            best = i;
    }
    return best;
}

/* Makes a link the carrier, and withdraws the pushes that are queued for the other peers.  From now
 * on the carrier may pull all that this broker has, including batches that were not pushed to
 * it. */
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

static bool
is_backed_up(const struct gossip_link *l, struct mono now)
{
    return l->waits.ms != MONO_NEVER.ms && mono_since(now, l->waits) >= NARROW_MS;
}

/* Updates for each link the time since which its queue has never been empty.  Returns the number of
 * links for which that is at least NARROW_MS and own batches are queued.  The queue for a silent
 * peer does not count, because it shows a cut and not a narrow uplink. */
static uint32_t
count_waiting(struct gossip *g, struct mono now)
{
    uint32_t n = 0;
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        struct gossip_link *l = &g->link[i];
        if (l->queued == 0 || is_silent(g, l))
            l->waits = MONO_NEVER;
        else if (l->was_empty || l->waits.ms == MONO_NEVER.ms)
            l->waits = now;
        l->was_empty = false;
        n += supports_carrier(l) && l->own_pushed != l->own_left && is_backed_up(l, now);
    }
    return n;
}

static bool
accepts_pushes(const struct gossip_link *l)
{
    return l->up && !(l->their_flags & (HEADS_CATCHING_UP | HEADS_NO_STORE));
}

/* Returns true if every peer has all of our stream.  While a peer lacks part of it, the carrier
 * stays in use, so that other peers pass that part on. */
static bool
is_everywhere(const struct gossip *g, const struct stream *own)
{
    for (uint32_t i = 0; own && i < LINKS_MAX; i++) {
        const struct gossip_link *l = &g->link[i];
        if (supports_carrier(l) && accepts_pushes(l) && own->known[l->member] < own->visible)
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
    bool                 is_done = l->queued == 0 && (!own || has >= own->visible);
    /* The kernel takes a short queue even during a cut, so only a backlog that shrinks counts. */
    if ((l->got_on && is_backed_up(l, in->now)) || is_done || has != g->carrier_has)
        g->carried = in->now;
    l->got_on      = false;
    g->carrier_has = has;

    uint64_t patience_ms = is_silent(g, l) ? SILENT_CARRIER_MS : CARRIER_MS;
    if (is_done && mono_reached(in->now, g->narrow_until) && is_everywhere(g, own)) {
        clear_carrier(g);
    } else if (!accepts_pushes(l) || mono_since(in->now, g->carried) >= patience_ms) {
        uint32_t other = pick_carrier(g, g->carrier);
        if (other < LINKS_MAX)
            set_carrier(in, other);
        else if (!accepts_pushes(l))
            clear_carrier(g);
        else
            g->carried = in->now; /* no other peer can be the carrier */
    }
}

/* A deadline that had already passed in the last turn waits for some other event, and must not wake
 * the loop again. */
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
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1))
        if (supports_carrier(&g->link[i]) && g->link[i].waits.ms != MONO_NEVER.ms)
            at = mono_min(at, future_or_never(g, mono_after(g->link[i].waits, NARROW_MS)));
    return at;
}

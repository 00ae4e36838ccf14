/* broker_route.c - delivers TAKE, GIVE and GROUP frames to a member, also without a direct link.
 *
 * Each of these frames names its sender and its addressee.  A broker that has no link to the
 * addressee sends the frame to a neighbour on a shortest path, which relays it, for at most
 * ROUTE_HOPS_MAX hops.  Delivery is not guaranteed.  If a TAKE cannot be relayed, the relaying
 * broker answers it with an empty GIVE, so that the client does not wait for a dead broker. */
#include "core/broker_part.h"

#include "core/log/batch.h"

/* Returns the direct link to the member in `slot`, or else the link to a neighbour on a shortest
 * path to it, but not the link `except`, from which the frame came.  LINKS_MAX: there is no
 * path. */
static uint32_t
find_link_to(const struct broker *b, uint8_t slot, uint32_t except)
{
    struct roster_view view;
    uint32_t           link = link_of(b, slot), near = 1u << slot, linked;
    if (link < LINKS_MAX)
        return link;
    roster_view(&b->roster, b->now, &view);
    for (uint32_t before = 0; before != near;) {
        before = near;
        for (uint32_t i = 0; i < MEMBERS_MAX; i++)
            near |= before >> i & 1 ? view.at[i].edges & ~(1u << ROSTER_SELF) : 0;
        linked = near & roster_linked(&b->roster);
        for (uint32_t i = 1; i < MEMBERS_MAX && linked != 0; i++)
            if (linked >> i & 1 && (link = link_of(b, (uint8_t)i)) < LINKS_MAX && link != except)
                return link;
    }
    return LINKS_MAX;
}

/* Adapts a frame for an older peer without CAN_OWNER.  A TAKE loses its user.  A denial becomes
 * HANDOVER_NEWER ("the client connected here later"), which also ends with a refused CONNECT. */
static struct frame
without_users(struct frame f)
{
    if (f.kind == FRAME_TAKE)
        f.take.user = (struct client_user){0};
    if (f.kind == FRAME_GIVE && f.give.what.kind == HANDOVER_DENIED)
        f.give.what = (struct handover){.kind = HANDOVER_NEWER};
    return f;
}

void
route_send_on(struct broker *b, uint32_t link, const struct frame *f)
{
    const struct frame sent = b->link[link].capabilities & CAN_OWNER ? *f : without_users(*f);
    out_send(&b->out, link, &sent);
}

/* Returns false if there is no path, or if the next broker does not know this kind of frame. */
static bool
send_avoiding_link(struct broker *b, uint32_t except, const struct addr *to, const struct frame *f)
{
    int      slot = roster_find(&b->roster, to);
    uint32_t link = slot > ROSTER_SELF ? find_link_to(b, (uint8_t)slot, except) : LINKS_MAX;
    if (link == LINKS_MAX ||
        !(b->link[link].capabilities & (f->kind == FRAME_GROUP ? CAN_GROUP : CAN_TAKE)))
        return false;
    route_send_on(b, link, f);
    return true;
}

bool
route_send(struct broker *b, const struct addr *to, const struct frame *f)
{
    return send_avoiding_link(b, LINKS_MAX, to, f);
}

/* The TAKE of a broker that has just started may arrive before the news of that broker's links.
 * The roster then shows no path back, but the neighbour that has relayed the TAKE has one. */
bool
route_reply(struct broker *b, uint32_t link, const struct addr *to, const struct frame *f)
{
    if (route_send(b, to, f))
        return true;
    /* The link may have closed since, and another peer may have got its number. */
    if (b->link[link].state != LINK_UP || !(b->link[link].capabilities & CAN_TAKE))
        return false;
    if (roster_find(&b->roster, to) <= ROSTER_SELF)
        return false;
    route_send_on(b, link, f);
    return true;
}

/* Answers a TAKE with an empty GIVE in the name of its addressee.  That broker has probably just
 * died, and its clients should not wait for it. */
static void
answer_for_unreachable(struct broker *b, const struct frame_take *t)
{
    const struct frame_route back = {t->route.from, t->route.to, 0};
    if (t->id != 0)
        route_send(b, &back.to,
                   &(struct frame){.kind = FRAME_GIVE, .give = {.route = back, .id = t->id}});
}

static struct frame_route *
route_of(struct frame *f)
{
    return f->kind == FRAME_TAKE   ? &f->take.route
           : f->kind == FRAME_GIVE ? &f->give.route
                                   : &f->group.route;
}

bool
route_ends(struct broker *b, uint32_t link, const struct frame *f)
{
    struct frame        next  = *f;
    struct frame_route *route = route_of(&next);
    if (addr_cmp(&route->to, &b->self) == 0)
        return true;
    bool is_relayed =
        route->hops++ < ROUTE_HOPS_MAX && send_avoiding_link(b, link, &route->to, &next);
    if (!is_relayed && f->kind == FRAME_TAKE)
        answer_for_unreachable(b, &f->take);
    else if (f->kind == FRAME_TAKE)
        b->takeover.relayed[b->takeover.relayed_next++ % RELAYED_MAX] = f->take;
    return false;
}

void
route_answer_passed(struct broker *b, const struct addr *to)
{
    for (uint32_t i = 0; i < RELAYED_MAX; i++) {
        struct frame_take *t = &b->takeover.relayed[i];
        if (addr_cmp(&t->route.to, to) != 0)
            continue;
        answer_for_unreachable(b, t);
        *t = (struct frame_take){0};
    }
}

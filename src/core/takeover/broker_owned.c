/* broker_owned.c - announces the connected clients to brokers that have missed their TAKEs.
 *
 * During a network partition, one client may have a connection on each side.  So when a link opens,
 * both brokers send a TAKE with the flag TAKE_LATE for each of their clients.  Nobody answers these
 * TAKEs, but the connection with the lower stamp is closed.  See takeover.h. */
#include "core/broker_part.h"

enum { ANNOUNCED_AT_ONCE = 128 }; /* most clients announced in one turn */

/* Distinguishes the handles of connected clients from those of takes, which never have this bit. */
#define OWNED_BIT (UINT64_C(1) << 63)

uint64_t
owned_add(struct takeover *t, const struct owned *client)
{
    struct owned *o = pool_take(&t->owned);
    if (!o) /* the pool is full: this client is not announced on later links */
        return 0;
    *o = *client;
    return pool_handle(o) | OWNED_BIT;
}

bool
owned_drop(struct takeover *t, uint64_t handle)
{
    struct owned *o = handle & OWNED_BIT ? pool_find(&t->owned, handle ^ OWNED_BIT) : NULL;
    if (o)
        pool_give(&t->owned, o);
    return o;
}

void
takeover_introduced(struct broker *b, uint32_t link)
{
    struct announcing *a = &b->takeover.announcing[link];
    a->is_on |= a->is_new;
    a->is_new                   = false;
    b->takeover.has_unannounced = true;
}

static void
announce_client(struct broker *b, uint32_t link, const struct owned *client)
{
    const struct addr *to = &b->link[link].addr;
    if (b->link[link].capabilities & CAN_TAKE)
        route_send_on(b, link,
                      &(struct frame){.kind = FRAME_TAKE,
                                      .take = {.route = {*to, b->self, 0},
                                               .key   = client->key,
                                               .stamp = client->stamp,
                                               .user  = client->user,
                                               .flags = TAKE_LATE}});
}

void
owned_tell(struct broker *b, const struct owned *client, uint32_t slots)
{
    for (uint32_t slot = 1; slot < MEMBERS_MAX; slot++) {
        uint32_t link = slots >> slot & 1 ? link_of(b, (uint8_t)slot) : LINKS_MAX;
        if (link < LINKS_MAX)
            announce_client(b, link, client);
    }
}

static void
announce_some_clients(struct broker *b, uint32_t link, uint32_t *left)
{
    struct announcing  *a = &b->takeover.announcing[link];
    const struct owned *o = NULL;
    for (; *left > 0 && (o = pool_next(&b->takeover.owned, &a->at)); --*left)
        announce_client(b, link, o);
    a->is_on = o || *left == 0;
}

void
owned_tick(struct broker *b)
{
    uint32_t left = ANNOUNCED_AT_ONCE;
    if (!b->takeover.has_unannounced) /* the usual case */
        return;
    b->takeover.has_unannounced = b->takeover.can_announce = false;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct announcing *a = &b->takeover.announcing[i];
        b->takeover.has_unannounced |= a->is_on;
        /* The link is closed, or is a LINK_RIVAL that may still come up. */
        if (b->link[i].state != LINK_UP)
            continue;
        if (a->is_on)
            announce_some_clients(b, i, &left);
        b->takeover.can_announce |= a->is_on;
    }
}

/* roster_call.c - dials to addresses that are no member's: no slot, no vote, nothing gossiped.
 *
 * Who answers is a member by its HELLO.  So an operator gets back whom it had forgotten, a name
 * leads to the new address of its broker, and two that took each other's place meet again. */
#include "core/members/roster_part.h"

#include "base/check.h"
#include "core/log/batch.h"

#include <string.h>

enum { CALLS = ROSTER_CALLS + ROSTER_LOOKS };

static struct roster_call *
find_call(struct roster *r, const struct addr *addr)
{
    for (int i = 0; i < CALLS; i++)
        if (r->call[i].addr.family != 0 && addr_cmp(&r->call[i].addr, addr) == 0)
            return &r->call[i];
    return NULL;
}

bool
call_is_join(const struct roster *r, const struct addr *addr)
{
    const struct roster_call *c = find_call((struct roster *)(uintptr_t)r, addr);
    return c && c->reason == CALL_JOIN;
}

static bool
is_over(const struct roster_call *c, struct mono now)
{
    return c->reason == CALL_NAME && !c->pending &&
           mono_reached(now, mono_after(c->told, ROSTER_NAME_MS));
}

static int
joins(const struct roster *r)
{
    int count = 0;
    for (int i = 0; i < CALLS; i++)
        count += r->call[i].addr.family != 0 && r->call[i].reason == CALL_JOIN;
    return count;
}

/* A free one, or else the one that was told longest ago; none that an operator wants. */
static struct roster_call *
make_room(struct roster *r, struct mono now)
{
    struct roster_call *room = NULL;
    for (int i = 0; i < CALLS; i++) {
        struct roster_call *c = &r->call[i];
        if (c->addr.family == 0 || is_over(c, now))
            return c;
        if (c->reason != CALL_JOIN && (!room || c->told.ms < room->told.ms))
            room = c;
    }
    CHECK(room); /* there are fewer joins */
    return room;
}

enum err
call_add(struct roster *r, struct mono now, const struct addr *addr, struct str host,
         enum call_reason reason)
{
    struct roster_call *c = find_call(r, addr);
    if (reason == CALL_JOIN && !(c && c->reason == CALL_JOIN) && joins(r) == ROSTER_CALLS)
        return ERR_LIMIT;
    if (c) {
        c->told   = now;
        c->reason = (uint8_t)((int)reason > c->reason ? (int)reason : c->reason);
        return ERR_OK;
    }
    c = make_room(r, now);
    r->calls += c->addr.family == 0;
    *c            = (struct roster_call){.addr = *addr, .next = now, .told = now};
    c->reason     = (uint8_t)reason;
    c->host_bytes = (uint8_t)(host.n < HOST_BYTES_MAX ? host.n : HOST_BYTES_MAX);
    if (c->host_bytes > 0)
        memcpy(c->host, host.p, c->host_bytes);
    return ERR_OK;
}

enum err
roster_look(struct roster *r, struct mono now, const struct addr *addr, struct str host)
{
    int at = find_tombstone(r, addr);
    if (addr->family == 0 || addr->port == 0)
        return ERR_INVALID;
    if (roster_find(r, addr) >= 0)
        return ERR_OK;
    if (at >= 0 && r->tombstone[at].nonce != NONCE_LEFT)
        return ERR_STALE;
    return call_add(r, now, addr, host, CALL_NAME);
}

enum err
roster_join(struct roster *r, struct mono now, const struct addr *addr, struct str host)
{
    enum err e = roster_seed(r, now, addr, host);
    return e == ERR_STALE ? call_add(r, now, addr, host, CALL_JOIN) : e;
}

void
call_found(struct roster *r, const struct addr *dialled, const struct addr *announced)
{
    struct roster_call *c = find_call(r, dialled);
    if (!c)
        return;
    c->reason  = c->reason == CALL_JOIN ? CALL_NAME : c->reason; /* it led to somebody */
    c->pending = false;
    c->found   = *announced;
    c->next    = mono_after(c->next, ROSTER_CALL_MS);
}

/* A link with whom it leads to would take the place of the one that there is. */
static bool
is_needed(const struct roster *r, const struct roster_call *c)
{
    int slot = c->found.family != 0 ? roster_find(r, &c->found) : -1;
    return slot < 0 || (slot != ROSTER_SELF && !r->slot[slot].linked);
}

static int
count_pending(const struct roster *r)
{
    int count = 0;
    for (int i = 0; i < CALLS; i++)
        count += r->call[i].addr.family != 0 && r->call[i].pending;
    return count;
}

bool
roster_call_next(struct roster *r, struct mono now, struct addr *addr, struct str *host)
{
    struct roster_call *next = NULL;
    if (r->calls == 0 || count_pending(r) == ROSTER_CALLS)
        return false;
    for (int i = 0; i < CALLS; i++) {
        struct roster_call *c = &r->call[i];
        if (c->addr.family != 0 && is_over(c, now)) {
            c->addr.family = 0;
            r->calls--;
        }
        if (c->addr.family == 0 || c->pending || !mono_reached(now, c->next) || !is_needed(r, c))
            continue;
        if (!next || c->next.ms < next->next.ms)
            next = c;
    }
    if (!next)
        return false;
    next->pending = true;
    *addr         = next->addr;
    *host         = (struct str){(const uint8_t *)next->host, next->host_bytes};
    return true;
}

void
call_failed(struct roster *r, struct mono now, const struct addr *addr)
{
    struct roster_call *c = find_call(r, addr);
    if (!c)
        return;
    c->pending = false;
    c->next    = mono_after(now, ROSTER_CALL_MS);
}

void
roster_call_end(struct roster *r, const struct addr *addr)
{
    struct roster_call *c = find_call(r, addr);
    if (c)
        *c = (struct roster_call){0};
}

struct mono
roster_call_deadline(const struct roster *r)
{
    struct mono best = MONO_NEVER;
    if (r->calls == 0 || count_pending(r) == ROSTER_CALLS)
        return best;
    for (int i = 0; i < CALLS; i++)
        if (r->call[i].addr.family != 0 && !r->call[i].pending && is_needed(r, &r->call[i]))
            best = mono_min(best, r->call[i].next);
    return best;
}

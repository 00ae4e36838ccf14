#include "front/mqtt/wills/restarts.h"

#include <string.h>

static struct member_process
find_member(const struct restarts *r, const struct addr *addr)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++)
        if (r->member[i].addr.port == addr->port &&
            memcmp(r->member[i].addr.ip, addr->ip, sizeof addr->ip) == 0)
            return r->member[i];
    return (struct member_process){.addr = *addr};
}

bool
restarts_review(struct restarts *r, const struct cluster_view *view, struct mono now)
{
    struct member_process next[MEMBERS_MAX] = {0};
    bool                  has_failing       = false;
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct cluster_member *m = &view->member[i];
        struct member_process       *p = &next[i];
        *p                             = find_member(r, &m->addr);
        if (p->nonce != 0 && m->nonce != 0 && m->nonce != p->nonce) {
            bool is_loop  = !mono_reached(now, p->loop_until);
            p->fails_from = mono_after(now, is_loop ? 0 : RESTARTS_YOUNG_MS);
            p->loop_until = mono_after(now, RESTARTS_LOOP_MS);
        }
        const bool is_young = p->loop_until.ms > now.ms + RESTARTS_LOOP_MS - RESTARTS_YOUNG_MS;
        p->is_failing = mono_reached(now, p->fails_from) && !mono_reached(now, p->loop_until) &&
                        (is_young || !m->able);
        p->nonce = m->nonce != 0 ? m->nonce : p->nonce;
        has_failing |= p->is_failing;
    }
    memcpy(r->member, next, sizeof next);
    return has_failing;
}

const struct member_process *
restarts_find_failing(const struct restarts *r, uint64_t nonce)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++)
        if (r->member[i].nonce == nonce && r->member[i].is_failing)
            return &r->member[i];
    return NULL;
}

uint64_t
restarts_note_will(struct restarts *r, uint64_t nonce, const struct member_process *successor,
                   struct mono now)
{
    struct ended_process *found = NULL;
    for (struct ended_process *p = r->ended; p < r->ended + RESTARTS_ENDED_MAX; p++)
        if (p->nonce == nonce || (!found && mono_reached(now, p->kept_until)))
            found = p;
    if (!found)
        return 0;
    if (found->nonce != nonce)
        *found = (struct ended_process){.nonce = nonce, .since = successor->fails_from};
    found->kept_until = mono_after(now, RESTARTS_LOOP_MS);
    return mono_since(now, found->since);
}

/* groups_owner.c - owners and reservations of work groups: see groups_owner.h. */
#include "core/groups/groups_owner.h"

#include "base/digits.h"
#include "base/hash.h"
#include "core/groups/groups_part.h"

#define OWNER_SUFFIX "/owner"

static bool
has_owner(const struct group *g)
{
    return g->owner.generation == g->generation;
}

struct group_counts
groups_count_others(const struct groups *gs, struct str name, uint64_t user, struct mono now)
{
    uint64_t            id     = hash64(name);
    struct group_counts counts = {.all = gs->count - (groups_find(gs, name) ? 1 : 0)};
    size_t              at     = 0;
    for (const struct group *g; user != 0 && (g = groups_next(gs, &at));)
        counts.owned += g->id != id && has_owner(g) && g->owner.user == user;
    LIST_EACH(in, &gs->reserved)
    {
        const struct group *g = LIST_OF(in, struct group, reserved);
        if (g->id == id || !has_owner(g) || mono_reached(now, g->owner.reserved_until))
            continue;
        counts.all++;
        counts.owned += user != 0 && g->owner.user == user;
    }
    return counts;
}

void
groups_reserve(struct groups *gs, struct str name, uint64_t user, struct mono now)
{
    gs->now         = now;
    struct group *g = groups_by_id(gs, hash64(name));
    g->owner        = (struct group_owner){user, g->generation, mono_after(now, GROUP_RESERVED_MS)};
    if (g->exists)
        return;
    list_remove(&g->reserved);
    list_push_back(&gs->reserved, &g->reserved);
    group_mark_gone(g); /* an ended group of this name must not be forgotten meanwhile */
}

uint64_t
groups_owner(const struct groups *gs, struct str name)
{
    const struct group *g = groups_find(gs, name);
    return g && has_owner(g) ? g->owner.user : 0;
}

static void
write_record(const struct group *g, uint64_t generation, uint64_t user, struct buf *headers,
             struct buf *body)
{
    buf_sayf(headers, RECORD_LINE GROUP_RECORDS "%016llx" OWNER_SUFFIX "\n",
             (unsigned long long)g->id);
    if (user == 0)
        return;
    group_put_number(body, generation);
    group_put_number(body, user);
}

void
groups_write_owner(struct groups *gs, struct str name, uint64_t user, struct buf *headers,
                   struct buf *body)
{
    const struct group *g = groups_by_id(gs, hash64(name));
    write_record(g, g->generation + g->exists, user, headers, body);
}

void
group_write_present_owner(const struct group *g, uint64_t user, struct buf *headers,
                          struct buf *body)
{
    write_record(g, g->generation, user, headers, body);
}

void
groups_read_owner(struct groups *gs, const struct record *r)
{
    struct str body = r->body;
    uint64_t   id, generation, user;
    if (!group_parse_key(r->key, OWNER_SUFFIX, &id) || !group_parse_number(&body, &generation) ||
        !group_parse_number(&body, &user))
        return;
    struct group *g = groups_by_id(gs, id);
    if (generation < g->owner.generation)
        return;
    g->owner.user       = user;
    g->owner.generation = generation;
}

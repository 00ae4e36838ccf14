#include "automation/hooks/hook_points.h"

#include "automation/hooks/hook_cache.h"
#include "base/hash.h"
#include "base/mem.h"
#include "history/decode/reading.h"

enum { VERSIONS_MAX = 16, BYTES_MAX = 8 << 20 };

struct point {
    struct list  link, debt_link; /* in `all`, and in `owed` or `due` */
    uint64_t     subject;
    uint32_t     count, first_owed; /* the latter is NOT_POSTED if no arrival can be owed */
    struct page *version[VERSIONS_MAX];
};

#define NOT_POSTED UINT32_MAX

uint64_t
hook_points_subject(const struct entry *e)
{
    int64_t ns;
    return reading_find_point_time(e, &ns) ? (hash64(e->topic) + 2 * (uint64_t)ns) | 1 : 0;
}

static void
drop_lowest_version(struct hook_points *all, struct point *p)
{
    all->bytes -= sizeof(struct page) + hook_cache_size_of(p->version[0]->entry);
    page_drop(p->version[0]);
    p->count--;
    for (uint32_t i = 0; i < p->count; i++)
        p->version[i] = p->version[i + 1];
    p->first_owed -= p->first_owed > 0 && p->first_owed != NOT_POSTED;
}

static void
shrink_to(struct hook_points *all, size_t bytes)
{
    LIST_EACH(node, &all->all)
    {
        struct point *p = LIST_OF(node, struct point, link);
        if (all->bytes <= bytes)
            return;
        while (p->count > 0)
            drop_lowest_version(all, p);
        list_remove(&p->link);
        list_remove(&p->debt_link);
        map_remove(&all->by_subject, p->subject, p);
        all->bytes -= sizeof *p;
        mem_free(p);
    }
}

static bool
is_lower(const struct entry *a, const struct entry *b)
{
    return a->lamport != b->lamport ? a->lamport < b->lamport : a->mark.stream < b->mark.stream;
}

void
hook_points_add(struct hook_points *all, struct page *version)
{
    const uint64_t subject = hook_points_subject(version->entry);
    struct point  *p       = map_get(&all->by_subject, subject);
    if (!p) {
        p  = mem_new(sizeof *p);
        *p = (struct point){.subject = subject, .first_owed = NOT_POSTED};
        list_init(&p->link);
        list_init(&p->debt_link);
        map_add(&all->by_subject, subject, p);
        all->bytes += sizeof *p;
    }
    if (p->count == VERSIONS_MAX)
        drop_lowest_version(all, p);
    uint32_t at = p->count++;
    for (; at > 0 && is_lower(version->entry, p->version[at - 1]->entry); at--)
        p->version[at] = p->version[at - 1];
    p->version[at] = version;
    /* A version that this broker has posted may have overwritten the fields of the new one, unless
     * the new one is the lowest. */
    if (p->first_owed != NOT_POSTED && at < p->first_owed)
        p->first_owed = at > 0 ? at : p->first_owed + 1;
    all->bytes += sizeof *version + hook_cache_size_of(version->entry);
    list_move_back(&all->all, &p->link);
    if (p->first_owed < p->count)
        list_move_back(&all->owed, &p->debt_link);
    shrink_to(all, BYTES_MAX);
}

static uint32_t
find_next_version(const struct point *p, struct mark mark)
{
    uint32_t next = 0; /* a version without a copy is below all others */
    for (uint32_t i = 0; i < p->count; i++)
        if (p->version[i]->entry->mark.stream == mark.stream &&
            p->version[i]->entry->mark.seq == mark.seq)
            next = i + 1;
    return next;
}

void
hook_points_on_posted(struct hook_points *all, uint64_t subject, struct mark mark,
                      bool may_lack_versions)
{
    struct point *p = map_get(&all->by_subject, subject);
    if (!p)
        return;
    uint32_t next = find_next_version(p, mark);
    if (p->first_owed != NOT_POSTED && next > p->first_owed + 1)
        return; /* a version in between is still owed, and this one has to follow it again */
    p->first_owed = next < p->count || may_lack_versions ? next : NOT_POSTED;
    if (next == p->count)
        list_remove(&p->debt_link);
    else if (list_is_empty(&p->debt_link))
        list_push_back(&all->owed, &p->debt_link);
}

void
hook_points_on_unanswered(struct hook_points *all, uint64_t subject, struct mark mark)
{
    const struct point *p = map_get(&all->by_subject, subject);
    if (p && find_next_version(p, mark) < p->first_owed)
        hook_points_on_posted(all, subject, mark, true);
}

void
hook_points_review(struct hook_points *all, const struct group *g)
{
    LIST_EACH(node, &all->owed)
    {
        const struct point *p = LIST_OF(node, struct point, debt_link);
        uint32_t            i = 0;
        while (g && i < p->count && group_is_done(g, p->version[i]->entry->mark))
            i++;
        if (i == p->count)
            list_move_back(&all->due, node);
    }
}

const struct entry *
hook_points_next(struct hook_points *all)
{
    struct point *p = LIST_OF(all->due.next, struct point, debt_link);
    list_move_back(&all->due, &p->debt_link);
    return p->version[p->first_owed]->entry;
}

void
hook_points_init(struct hook_points *all)
{
    *all = (struct hook_points){0};
    list_init(&all->all);
    list_init(&all->owed);
    list_init(&all->due);
}

void
hook_points_fini(struct hook_points *all)
{
    shrink_to(all, 0);
    map_fini(&all->by_subject);
}

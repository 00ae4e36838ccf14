/* groups.c - the work groups of a broker: their names, the frames between brokers, and time. */
#include "core/groups/groups.h"

#include "base/nearest.h"
#include "core/groups/groups_part.h"

struct groups *
groups_new(const struct addr *self, uint64_t nonce, uint64_t writer, groups_has *has,
           const void *ctx)
{
    struct groups *gs = mem_new(sizeof *gs);
    gs->self          = *self;
    gs->nonce         = nonce;
    gs->writer        = writer;
    gs->has           = has;
    gs->ctx           = ctx;
    gs->few           = GROUP_FEW_LEASES;
    map_init(&gs->by_id);
    map_init(&gs->past);
    list_init(&gs->gone);
    vector_init(&gs->heads);
    map_init(&gs->workers);
    pool_init(&gs->items, sizeof(struct group_item), INT32_MAX);
    return gs;
}

static void
free_group(struct group *g)
{
    group_clear(g);
    while (!list_is_empty(&g->waiters))
        group_wait_over(g, LIST_OF(g->waiters.next, struct group_waiter, in)->worker);
    map_fini(&g->items);
    map_fini(&g->lanes);
    vector_fini(&g->seen);
    vector_fini(&g->start);
    buf_fini(&g->filter);
    buf_fini(&g->ended);
    list_remove(&g->gone);
    mem_free(g);
}

void
groups_free(struct groups *gs)
{
    struct group_act act;
    size_t           at = 0;
    if (!gs)
        return;
    while (groups_act(gs, &act))
        buf_fini(&act.text);
    for (struct group *g; (g = map_next(&gs->by_id, &at));)
        free_group(g);
    at = 0;
    for (struct group_past *p; (p = map_next(&gs->past, &at));)
        mem_free(p);
    map_fini(&gs->past);
    for (uint32_t i = 0; i < GROUP_SEATS; i++)
        buf_fini(&gs->seat[i].reports);
    map_fini(&gs->by_id);
    map_fini(&gs->workers);
    mem_free(gs->todo);
    pool_fini(&gs->items);
    vector_fini(&gs->heads);
    mem_free(gs);
}

void
groups_go_on(struct groups *gs, uint64_t writer)
{
    if (writer != 0)
        gs->writer = writer;
}

/* ---- names ---- */

static bool
has_id(const void *group, const void *id)
{
    return ((const struct group *)group)->id == *(const uint64_t *)id;
}

static struct group *
find(const struct groups *gs, uint64_t id)
{
    return map_find(&gs->by_id, id, has_id, &id);
}

static bool
had_id(const void *past, const void *id)
{
    return ((const struct group_past *)past)->id == *(const uint64_t *)id;
}

void
group_went(struct group *g)
{
    g->gone_at = g->all->now;
    list_remove(&g->gone);
    list_push_back(&g->all->gone, &g->gone);
}

/* Records may have come before the group that they are of: then it is kept. */
static bool
is_empty(const struct group *g)
{
    return g->seen.count == 0 && list_is_empty(&g->item);
}

/* The one that went first, if that was long ago. */
static void
forget_one(struct groups *gs)
{
    struct group *g = list_is_empty(&gs->gone) ? NULL : LIST_OF(gs->gone.next, struct group, gone);
    if (!g || mono_since(gs->now, g->gone_at) < GROUP_KEPT_MS)
        return;
    if (!is_empty(g)) {
        group_went(g);
        return;
    }
    struct group_past *p = mem_new(sizeof *p);
    *p                   = (struct group_past){g->id, g->generation, g->lamport, g->mark};
    map_add(&gs->past, p->id, p);
    map_remove(&gs->by_id, g->id, g);
    free_group(g);
}

static void
recall(struct group *g)
{
    struct group_past *p = map_find(&g->all->past, g->id, had_id, &g->id);
    if (!p)
        return;
    g->generation = p->generation;
    g->lamport    = p->lamport;
    g->mark       = p->mark;
    map_remove(&g->all->past, p->id, p);
    mem_free(p);
}

/* For each new one two may go, so that those that went are never many more than there were in
 * GROUP_KEPT_MS. */
struct group *
groups_by_id(struct groups *gs, uint64_t id)
{
    struct group *g = find(gs, id);
    if (g)
        return g;
    forget_one(gs);
    forget_one(gs);
    g         = mem_new(sizeof *g);
    g->all    = gs;
    g->id     = id;
    g->is_new = true;
    buf_init(&g->filter, 0);
    buf_init(&g->ended, 0);
    vector_init(&g->seen);
    vector_init(&g->start);
    map_init(&g->items);
    map_init(&g->lanes);
    list_init(&g->unread.items);
    list_init(&g->item);
    list_init(&g->ends);
    list_init(&g->leases);
    list_init(&g->waiters);
    list_init(&g->sated);
    for (int i = 0; i < PLACES; i++)
        list_init(&g->place[i].items);
    map_add(&gs->by_id, id, g);
    list_init(&g->gone);
    group_went(g);
    recall(g);
    return g;
}

struct group *
groups_find(const struct groups *gs, struct str name)
{
    struct group *g = find(gs, hash64(name));
    return g && g->exists && str_eq(str_of(g->name), name) ? g : NULL;
}

struct group *
groups_next(const struct groups *gs, size_t *at)
{
    struct group *g = map_next(&gs->by_id, at);
    while (g && !g->exists)
        g = map_next(&gs->by_id, at);
    return g;
}

uint32_t
groups_count(const struct groups *gs)
{
    return gs->count;
}

bool
group_name_is_valid(struct str name)
{
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.p[i];
        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
              c == '-' || c == '_' || c == '.'))
            return false;
    }
    return name.n > 0 && name.n <= GROUP_NAME_BYTES_MAX;
}

const struct group *
groups_like(const struct groups *gs, struct str name)
{
    const char *known[GROUPS_MAX];
    char        word[GROUP_NAME_BYTES_MAX + 1] = {0};
    unsigned    count                          = 0;
    size_t      at                             = 0;
    for (const struct group *g; count < GROUPS_MAX && (g = groups_next(gs, &at));)
        known[count++] = g->name;
    memcpy(word, name.p, name.n < sizeof word ? name.n : sizeof word - 1);
    const char *near = nearest_name(word, known, count);
    return near ? groups_find(gs, str_of(near)) : NULL;
}

uint64_t
group_id(const struct group *g)
{
    return g->id;
}

struct str
group_name(const struct group *g)
{
    return str_of(g->name);
}

struct str
group_filter(const struct group *g)
{
    return buf_str(&g->filter);
}

const struct group_options *
group_options_of(const struct group *g)
{
    return &g->options;
}

uint64_t *
group_ref(struct group *g)
{
    return &g->ref;
}

const struct group_status *
group_status(const struct group *g)
{
    return &g->status;
}

/* ---- what is to be done ---- */

struct group_act *
groups_do(struct groups *gs, enum group_act_kind kind)
{
    if (gs->todo_count == gs->todo_cap) {
        gs->todo_cap = gs->todo_cap > 0 ? 2 * gs->todo_cap : 16;
        gs->todo     = mem_resize(gs->todo, gs->todo_cap * sizeof *gs->todo);
    }
    struct group_act *act = &gs->todo[gs->todo_count++];
    *act                  = (struct group_act){.kind = kind};
    buf_init(&act->text, 0);
    return act;
}

bool
groups_act(struct groups *gs, struct group_act *act)
{
    if (gs->todo_next < gs->todo_count) {
        *act = gs->todo[gs->todo_next++];
        return true;
    }
    gs->todo_next = gs->todo_count = 0;
    if (gs->todo_cap > GROUP_TODO_KEPT) {
        mem_free(gs->todo);
        gs->todo     = NULL;
        gs->todo_cap = 0;
    }
    return false;
}

/* ---- frames ---- */

static void
put_leases(const struct group *g, struct buf *b)
{
    uint64_t         count = 0;
    struct group_pen pen   = {0};
    LIST_EACH(in, &g->leases)
    {
        (void)in;
        count++;
    }
    group_put(b, count);
    LIST_EACH(in, &g->leases)
    {
        group_put_mark(b, &pen, LIST_OF(in, struct group_item, lease)->mark);
    }
}

/* Some may have been granted once more since. */
static void
put_ended(const struct group *g, struct buf *b)
{
    uint64_t         count = 0;
    struct mark      m;
    struct buf       marks;
    struct group_pen pen = {0};
    buf_init(&marks, 0);
    for (size_t at = 0; at < g->ended.n; at += sizeof m) {
        memcpy(&m, buf_str(&g->ended).p + at, sizeof m);
        const struct group_item *it = group_item(g, m);
        if (it && it->by)
            continue;
        group_put_mark(&marks, &pen, m);
        count++;
    }
    group_put(b, count);
    CHECK(buf_add(b, buf_str(&marks)) == ERR_OK);
    buf_fini(&marks);
}

/* What the office reads: groups_office.c.  Thousands of leases are named once a second; between, it
 * is told what has changed. */
static void
report(struct groups *gs)
{
    size_t            at     = 0;
    uint64_t          room   = gs->is_full ? 0 : GROUP_LEASES_MAX - gs->leased;
    struct group_act *act    = groups_do(gs, GROUP_SEND);
    struct buf       *b      = &act->text;
    bool              is_all = gs->owes_all || gs->leased <= gs->few ||
                  mono_since(gs->now, gs->reported_at) >= GROUP_REPORT_MS;
    act->to      = gs->token.addr;
    gs->has_news = false;
    if (is_all) {
        gs->reported_at = gs->now;
        gs->owes_all    = false;
    }
    buf_sayf(b, is_all ? "r " : "n ");
    group_put(b, gs->token.epoch);
    group_put(b, gs->token.nonce);
    group_put(b, gs->nonce);
    group_put(b, gs->received);
    group_put_vector(b, &gs->heads);
    for (struct group *g; (g = groups_next(gs, &at));) {
        uint64_t free = g->free < room ? g->free : room;
        room -= free;
        if (!is_all && !g->is_changed)
            continue;
        group_put(b, g->id);
        group_put(b, free);
        group_put(b, g->dead);
        group_put(b, g->removed);
        if (is_all)
            put_leases(g, b);
        else
            put_ended(g, b);
        g->is_changed = false;
        buf_reset(&g->ended);
    }
}

static void
on_grant(struct groups *gs, struct str text)
{
    uint64_t epoch, nonce, number, restarts;
    if (!group_take(&text, &epoch) || !group_take(&text, &nonce) || !group_take(&text, &number) ||
        !group_take(&text, &restarts) || epoch != gs->token.epoch || nonce != gs->token.nonce)
        return;
    if (number != gs->received + 1 && (restarts == 0 || number <= gs->received))
        return;
    gs->owes_all = gs->owes_all || number != gs->received + 1; /* it may know of lost ones */
    gs->received = number;
    gs->has_news = true;
    lease_granted(gs, text);
}

static void
on_status(struct groups *gs, struct str text)
{
    uint64_t            id, oldest;
    struct group_status s = {.known = 1};
    while (group_take(&text, &id) && group_take(&text, &s.backlog) &&
           group_take(&text, &s.leased) && group_take(&text, &s.waiting) &&
           group_take(&text, &s.dead) && group_take(&text, &s.removed) &&
           group_take(&text, &oldest)) {
        struct group *g = find(gs, id);
        s.oldest_ms     = (int64_t)oldest;
        if (g)
            g->status = s;
    }
}

void
groups_frame(struct groups *gs, const struct addr *from, struct str text, struct mono now)
{
    struct str rest = str_cut(text, 2, text.n);
    gs->now         = now;
    if (str_starts(text, STR("r ")) || str_starts(text, STR("n ")))
        office_report(gs, from, text);
    else if (str_starts(text, STR("g ")))
        on_grant(gs, rest);
    else if (str_starts(text, STR("s ")))
        on_status(gs, rest);
    else if (str_starts(text, STR("a "))) /* who did not know yet that it leads */
        gs->has_news = gs->owes_all = true;
}

/* ---- time ---- */

void
groups_note(struct groups *gs, struct mark m)
{
    (void)!vector_raise(&gs->heads, m);
}

bool
groups_owe(const struct groups *gs)
{
    return gs->owes_all;
}

/* A coordinator of an older release would take what is not reported any more for free. */
static bool
waits_for_sum(const struct groups *gs)
{
    size_t at = 0;
    if (!gs->has_older || gs->leads || gs->is_full)
        return false;
    for (const struct group *g; (g = groups_next(gs, &at));)
        if (group_hides_runs(g))
            return true;
    return false;
}

void
groups_turn(struct groups *gs, const struct groups_view *view)
{
    gs->now       = view->now;
    gs->is_full   = view->is_full;
    gs->has_older = view->has_older;
    if (gs->items.used == 0) /* memory goes back after a busy time */
        pool_fini(&gs->items);
    office_view(gs, view);
    leases_tick(gs);
    if (gs->token.epoch > 0 && (gs->count > 0 || view->is_asked) &&
        (gs->leads || !view->holds_back) && !waits_for_sum(gs) &&
        (gs->has_news || mono_since(gs->now, gs->reported_at) >= GROUP_REPORT_MS))
        report(gs);
    office_tick(gs);
}

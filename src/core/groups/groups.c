/* groups.c - the work groups of a broker: lookup, the queue of actions, reports and the turn.
 *
 * Brokers exchange five kinds of text, told apart by their first letter: a full report (r), a
 * report of changes (n), a grant (g), the status (s), and a request for a report (a).
 * groups_dispatcher.c and groups_figures.c describe the formats. */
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
    gs->few_leases    = GROUP_FEW_LEASES;
    map_init(&gs->by_id);
    map_init(&gs->tombstones);
    map_init(&gs->existing);
    list_init(&gs->awake);
    list_init(&gs->reserved);
    list_init(&gs->gone);
    list_init(&gs->failures);
    vector_init(&gs->heads);
    map_init(&gs->workers);
    pool_init(&gs->items, sizeof(struct group_item), INT32_MAX);
    return gs;
}

static void
free_group(struct group *g)
{
    group_clear(g);
    creations_free(g);
    rates_reset(g);
    while (!list_is_empty(&g->waiters))
        group_cancel_wait(g, LIST_OF(g->waiters.next, struct group_waiter, in)->worker);
    map_fini(&g->items);
    map_fini(&g->order_keys);
    vector_fini(&g->seen);
    vector_fini(&g->start);
    buf_fini(&g->filter);
    buf_fini(&g->ended);
    list_remove(&g->gone);
    list_remove(&g->awake);
    list_remove(&g->reserved);
    mem_free(g);
}

void
groups_free(struct groups *gs)
{
    struct group_action act;
    size_t              at = 0;
    if (!gs)
        return;
    while (groups_next_action(gs, &act))
        buf_fini(&act.text);
    for (struct group *g; (g = map_next(&gs->by_id, &at));)
        free_group(g);
    at = 0;
    for (struct group_tombstone *p; (p = map_next(&gs->tombstones, &at));)
        mem_free(p);
    map_fini(&gs->tombstones);
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
        buf_fini(&gs->member[i].reports);
    map_fini(&gs->by_id);
    map_fini(&gs->existing);
    map_fini(&gs->workers);
    mem_free(gs->actions);
    pool_fini(&gs->items);
    vector_fini(&gs->heads);
    mem_free(gs);
}

void
groups_resume_writer(struct groups *gs, uint64_t writer)
{
    if (writer != 0)
        gs->writer = writer;
}

/* ---- lookup ---- */

static bool
has_id(const void *group, const void *id)
{
    return ((const struct group *)group)->id == *(const uint64_t *)id;
}

struct group *
groups_peek(const struct groups *gs, uint64_t id)
{
    return map_find(&gs->by_id, id, has_id, &id);
}

static bool
is_tombstone_of(const void *tombstones, const void *id)
{
    return ((const struct group_tombstone *)tombstones)->id == *(const uint64_t *)id;
}

void
group_mark_gone(struct group *g)
{
    g->gone_at = g->all->now;
    list_remove(&g->gone);
    list_push_back(&g->all->gone, &g->gone);
}

/* Progress records may arrive before the definition of their group.  Such a group is not empty, and
 * has to be kept. */
static bool
is_empty(const struct group *g)
{
    return g->seen.count == 0 && list_is_empty(&g->item);
}

void
group_set_exists(struct group *g, bool exists)
{
    struct groups *gs = g->all;
    if (exists == g->exists)
        return;
    if (exists)
        map_add(&gs->existing, g->id, g);
    else
        map_remove(&gs->existing, g->id, g);
    gs->count = gs->count - g->exists + exists;
    g->exists = exists;
    rates_reset(g);
    list_remove(&g->reserved);
    list_remove(&g->awake);
    group_wake(g);
}

struct group_tombstone *
groups_tombstone(const struct groups *gs, uint64_t id)
{
    return map_find(&gs->tombstones, id, is_tombstone_of, &id);
}

void
group_bury(struct group *g)
{
    struct group_tombstone *p = mem_new(sizeof *p);
    *p = (struct group_tombstone){g->id, g->generation, g->lamport, g->rank, g->mark};
    map_add(&g->all->tombstones, p->id, p);
    map_remove(&g->all->by_id, g->id, g);
    free_group(g);
}

/* Replaces the group that has been gone longest with a tombstone.  Returns false if none has been
 * gone for GROUP_KEPT_MS. */
static bool
forget_oldest_gone(struct groups *gs)
{
    struct group *g = list_is_empty(&gs->gone) ? NULL : LIST_OF(gs->gone.next, struct group, gone);
    if (!g || mono_since(gs->now, g->gone_at) < GROUP_KEPT_MS)
        return false;
    if (is_empty(g) && !group_needs_restating(g))
        group_bury(g);
    else
        group_mark_gone(g);
    return true;
}

bool
groups_forget_gone(struct groups *gs, struct mono now)
{
    gs->now = now;
    while (forget_oldest_gone(gs))
        continue;
    return !list_is_empty(&gs->gone);
}

static void
restore_tombstone(struct group *g)
{
    struct group_tombstone *p = groups_tombstone(g->all, g->id);
    if (!p)
        return;
    g->generation = p->generation;
    g->lamport    = p->lamport;
    g->rank       = p->rank;
    g->mark       = p->mark;
    map_remove(&g->all->tombstones, p->id, p);
    mem_free(p);
}

/* Each new group may free two old ones.  So the groups in `gone` never greatly outnumber those that
 * ended within GROUP_KEPT_MS. */
struct group *
groups_by_id(struct groups *gs, uint64_t id)
{
    struct group *g = groups_peek(gs, id);
    if (g)
        return g;
    forget_oldest_gone(gs);
    forget_oldest_gone(gs);
    g         = mem_new(sizeof *g);
    g->all    = gs;
    g->id     = id;
    g->is_new = true;
    buf_init(&g->filter, 0);
    buf_init(&g->ended, 0);
    vector_init(&g->seen);
    vector_init(&g->start);
    map_init(&g->items);
    map_init(&g->order_keys);
    list_init(&g->unknown_key.items);
    list_init(&g->item);
    list_init(&g->ends);
    list_init(&g->leases);
    list_init(&g->waiters);
    list_init(&g->at_limit);
    for (int i = 0; i < ITEM_STATE_COUNT; i++)
        list_init(&g->state[i].items);
    map_add(&gs->by_id, id, g);
    list_init(&g->awake);
    list_init(&g->reserved);
    list_init(&g->gone);
    group_mark_gone(g);
    restore_tombstone(g);
    return g;
}

struct group *
groups_find_by_id(const struct groups *gs, uint64_t id)
{
    struct group *g = groups_peek(gs, id);
    return g && g->exists ? g : NULL;
}

struct group *
groups_find(const struct groups *gs, struct str name)
{
    struct group *g = groups_find_by_id(gs, hash64(name));
    return g && str_eq(str_of(g->name), name) ? g : NULL;
}

bool
groups_is_removed(const struct groups *gs, struct str name)
{
    const struct group           *g = groups_peek(gs, hash64(name));
    const struct group_tombstone *p = groups_tombstone(gs, hash64(name));
    return g ? !g->exists && g->rank > 0 : p && p->rank > 0;
}

struct group *
groups_next(const struct groups *gs, size_t *at)
{
    return map_next(&gs->existing, at);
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
groups_find_similar(const struct groups *gs, struct str name)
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

uint32_t
group_split_filter(const struct group *g, struct str filter[FILTERS_MAX])
{
    uint32_t count = 0;
    for (struct str rest = group_filter(g); rest.n > 0 && count < FILTERS_MAX; count++) {
        filter[count] = str_cut(rest, 0, str_index(rest, '\n'));
        rest          = str_cut(rest, filter[count].n + 1, rest.n);
    }
    return count;
}

const struct group_options *
group_options_of(const struct group *g)
{
    return &g->options;
}

uint64_t
group_generation(const struct group *g)
{
    return g->generation;
}

struct mark
group_definition_mark(const struct group *g)
{
    return g->mark;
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

/* ---- actions ---- */

struct group_action *
groups_add_action(struct groups *gs, enum group_action_kind kind)
{
    if (gs->action_count == gs->action_cap) {
        gs->action_cap = gs->action_cap > 0 ? 2 * gs->action_cap : 16;
        gs->actions    = mem_resize(gs->actions, gs->action_cap * sizeof *gs->actions);
    }
    struct group_action *act = &gs->actions[gs->action_count++];
    *act                     = (struct group_action){.kind = kind};
    buf_init(&act->text, 0);
    return act;
}

bool
groups_next_action(struct groups *gs, struct group_action *act)
{
    if (gs->action_next < gs->action_count) {
        *act = gs->actions[gs->action_next++];
        return true;
    }
    gs->action_next = gs->action_count = 0;
    if (gs->action_cap > GROUP_ACTIONS_KEPT) {
        mem_free(gs->actions);
        gs->actions    = NULL;
        gs->action_cap = 0;
    }
    return false;
}

/* ---- frames ---- */

static void
put_leases(const struct group *g, struct buf *b)
{
    uint64_t                  count = 0;
    struct group_stream_cache cache = {0};
    LIST_EACH(in, &g->leases)
    {
        (void)in;
        count++;
    }
    group_put_number(b, count);
    LIST_EACH(in, &g->leases)
    {
        group_put_mark(b, &cache, LIST_OF(in, struct group_item, lease)->mark);
    }
}

/* Lists the leases that have ended, except for messages that were leased here again since. */
static void
put_ended(const struct group *g, struct buf *b)
{
    uint64_t                  count = 0;
    struct mark               m;
    struct buf                marks;
    struct group_stream_cache cache = {0};
    buf_init(&marks, 0);
    for (size_t at = 0; at < g->ended.n; at += sizeof m) {
        memcpy(&m, buf_str(&g->ended).p + at, sizeof m);
        const struct group_item *it = group_item(g, m);
        if (it && it->by)
            continue;
        group_put_mark(&marks, &cache, m);
        count++;
    }
    group_put_number(b, count);
    CHECK(buf_add(b, buf_str(&marks)) == ERR_OK);
    buf_fini(&marks);
}

/* Queues a report for the dispatcher; groups_dispatcher.c describes its format.  A broker may have
 * thousands of leases and groups, so it lists them all only once a second, and in between reports
 * the changes. */
static void
send_report(struct groups *gs)
{
    size_t               at   = 0;
    uint64_t             room = gs->is_full || gs->is_passive ? 0 : GROUP_LEASES_MAX - gs->leased;
    struct group_action *act  = groups_add_action(gs, GROUP_SEND);
    struct buf          *b    = &act->text;
    bool is_short = gs->leased <= gs->few_leases && (gs->count <= GROUPS_FEW || gs->has_older);
    bool is_full_report =
        gs->owes_full_report || is_short || mono_since(gs->now, gs->reported_at) >= GROUP_REPORT_MS;
    act->to      = gs->token.addr;
    gs->has_news = false;
    if (is_full_report) {
        gs->reported_at      = gs->now;
        gs->owes_full_report = false;
    }
    buf_sayf(b, is_full_report ? "r " : "n ");
    group_put_number(b, gs->token.epoch);
    group_put_number(b, gs->token.nonce);
    group_put_number(b, gs->nonce);
    group_put_number(b, gs->received);
    group_put_vector(b, &gs->heads);
    /* The groups that sleep have not changed, but may compete for the room. */
    bool needs_all = is_full_report || gs->free > room;
    for (struct group *g = NULL;
         (g = needs_all ? groups_next(gs, &at) : groups_next_awake(gs, g));) {
        uint64_t free = group_is_paused(g) ? 0 : g->free < room ? g->free : room;
        room -= free;
        if (!is_full_report && !g->is_changed)
            continue;
        group_put_number(b, g->id);
        group_put_number(b, free);
        group_put_number(b, g->dead);
        group_put_number(b, g->removed);
        if (is_full_report)
            put_leases(g, b);
        else
            put_ended(g, b);
        g->is_changed = false;
        buf_reset(&g->ended);
    }
}

/* Accepts the next grant, or a later one if the dispatcher says that it has given up on those in
 * between.  For a grant that came before, `missed` wraps around and so exceeds the limit. */
static void
on_grant(struct groups *gs, struct str text)
{
    uint64_t epoch, nonce, number, restarts;
    if (!group_parse_number(&text, &epoch) || !group_parse_number(&text, &nonce) ||
        !group_parse_number(&text, &number) || !group_parse_number(&text, &restarts) ||
        epoch != gs->token.epoch || nonce != gs->token.nonce)
        return;
    uint64_t missed = number - (gs->received + 1);
    if (missed > (restarts != 0 ? GROUP_MISSED_GRANTS_MAX : 0))
        return;
    gs->owes_full_report = gs->owes_full_report || missed > 0;
    gs->received         = number;
    gs->has_news         = true;
    leases_on_grant(gs, text);
}

void
groups_on_frame(struct groups *gs, const struct addr *from, struct str text, struct mono now)
{
    struct str rest = str_cut(text, 2, text.n);
    gs->now         = now;
    if (str_starts(text, STR("r ")) || str_starts(text, STR("n ")))
        dispatcher_on_report(gs, from, text);
    else if (str_starts(text, STR("g ")))
        on_grant(gs, rest);
    else if (str_starts(text, STR("s ")))
        figures_on_status(gs, rest);
    else if (str_starts(text, STR("a "))) /* a new dispatcher asks for a report */
        gs->has_news = gs->owes_full_report = true;
}

/* ---- time ---- */

void
groups_require_record(struct groups *gs, struct mark m)
{
    (void)!vector_raise(&gs->heads, m);
}

bool
groups_is_report_owed(const struct groups *gs)
{
    return gs->owes_full_report;
}

/* Returns true if the report must wait for a snapshot.  A dispatcher of an older release cannot
 * read runs, so it would take the messages of a run, which the report no longer lists, as free. */
static bool
waits_for_snapshot(const struct groups *gs)
{
    size_t at = 0;
    if (!gs->has_older || gs->leads || gs->is_full)
        return false;
    for (const struct group *g; (g = groups_next(gs, &at));)
        if (group_has_unsnapshotted_runs(g))
            return true;
    return false;
}

void
groups_turn(struct groups *gs, const struct groups_view *view)
{
    /* In these cases, the workers of every group want another number. */
    if (view->is_passive != gs->is_passive || view->is_full != gs->is_full)
        gs->has_news = gs->owes_full_report = true;
    if (view->is_passive && !gs->is_passive && !view->has_older)
        gs->received += GROUP_MISSED_GRANTS_MAX; /* cancels the grants that are on their way */
    gs->now               = view->now;
    gs->is_full           = view->is_full;
    gs->is_passive        = view->is_passive;
    gs->has_older         = view->has_older;
    gs->is_token_doubtful = view->is_token_doubtful;
    gs->is_in_log         = view->is_in_log;
    if (gs->items.used == 0) /* give the memory back after a busy time */
        pool_fini(&gs->items);
    dispatcher_on_view(gs, view);
    if (view->gives_up_leases)
        leases_give_up(gs);
    leases_tick(gs);
    if (gs->token.epoch > 0 && (gs->count > 0 || view->is_asked) &&
        (gs->leads || !view->holds_back) && !waits_for_snapshot(gs) &&
        (gs->has_news || mono_since(gs->now, gs->reported_at) >= GROUP_REPORT_MS))
        send_report(gs);
    dispatcher_tick(gs);
}

/* groups_office.c - the coordinator: it hands messages to the brokers whose workers are free.
 *
 * A seat is a member.  Messages are in one of four lists: ready, waiting for their next attempt,
 * held by a seat, and behind another message that has to be finished first. */
#include "core/groups/groups_part.h"

#include "core/log/batch.h"

static bool
is_free(const struct group_seat *s)
{
    return s->addr.family == 0;
}

/* ---- messages ---- */

void
office_move(struct group *g, struct group_item *it, enum group_place to)
{
    it->lane->held -= it->place == PLACE_HELD;
    it->lane->held += to == PLACE_HELD;
    list_remove(&it->in);
    list_push_back(&g->place[to].items, &it->in);
    g->place[it->place].count--;
    g->place[to].count++;
    it->place = to;
}

static void
sort_one(struct group *g, struct group_item *it)
{
    enum group_place to = PLACE_NONE;
    if (!it->done)
        to = it->holders != 0                            ? PLACE_HELD
             : !lane_lets_go(g, it)                      ? PLACE_BEHIND
             : mono_reached(g->all->now, it->not_before) ? PLACE_READY
                                                         : PLACE_WAITS;
    if (to != it->place)
        office_move(g, it, to);
}

void
office_sort(struct group *g, struct group_item *it)
{
    struct group_item *first = lane_first(it->lane);
    if (!g->all->leads)
        return;
    sort_one(g, it);
    /* It waits for this one, or need not do so any more.  wake() walks along a list that no other
     * message may leave meanwhile. */
    if (first && first != it && g->options.ordered_by > 0)
        sort_one(g, first);
}

static void
hold(struct group *g, struct group_item *it, uint32_t seat)
{
    it->holders |= 1u << seat;
    office_sort(g, it);
}

static void
let_go(struct group *g, struct group_item *it, uint32_t seat)
{
    it->holders &= ~(1u << seat);
    office_sort(g, it);
}

/* ---- seats ---- */

static void
free_seat(struct groups *gs, uint32_t seat)
{
    size_t at = 0;
    for (struct group *g; (g = groups_next(gs, &at));) {
        g->share[seat] = (struct group_share){0};
        LIST_EACH(in, &g->place[PLACE_HELD].items)
        {
            let_go(g, LIST_OF(in, struct group_item, in), seat);
        }
    }
    buf_fini(&gs->seat[seat].reports);
    gs->seat[seat] = (struct group_seat){0};
}

/* GROUP_SEATS: there is none. */
static uint32_t
find_seat(const struct groups *gs, const struct addr *a)
{
    uint32_t i = 0;
    while (i < GROUP_SEATS && (is_free(&gs->seat[i]) || addr_cmp(&gs->seat[i].addr, a) != 0))
        i++;
    return i;
}

/* Who does not know yet that this broker leads, or has no groups, reports nothing by itself. */
static void
ask(struct groups *gs, struct group_seat *s)
{
    struct group_act *act = groups_do(gs, GROUP_SEND);
    act->to               = s->addr;
    s->sent_at            = gs->now;
    buf_sayf(&act->text, "a ");
}

static uint32_t
take_seat(struct groups *gs, const struct addr *a)
{
    uint32_t i = 0, oldest = GROUP_SEATS;
    for (; i < GROUP_SEATS && !is_free(&gs->seat[i]); i++)
        if (!gs->seat[i].is_near &&
            (oldest == GROUP_SEATS || gs->seat[i].lost_at.ms < gs->seat[oldest].lost_at.ms))
            oldest = i;
    if (i == GROUP_SEATS)
        free_seat(gs, i = oldest); /* there are fewer members than seats */
    gs->seat[i].addr = *a;
    buf_init(&gs->seat[i].reports, 0);
    ask(gs, &gs->seat[i]);
    return i;
}

static void
begin(struct groups *gs)
{
    size_t at = 0;
    for (uint32_t i = 0; i < GROUP_SEATS; i++)
        if (!is_free(&gs->seat[i]))
            free_seat(gs, i);
    for (struct group *g; (g = groups_next(gs, &at));) {
        g->behind = 0;
        LIST_EACH(in, &g->item)
        {
            struct group_item *it = LIST_OF(in, struct group_item, all);
            it->holders           = 0;
            it->serial            = 0;
            office_move(g, it, PLACE_NONE);
            office_sort(g, it);
        }
    }
}

void
office_view(struct groups *gs, const struct groups_view *view)
{
    const struct token *t     = &view->token;
    bool                leads = t->epoch > 0 && addr_cmp(&t->addr, &gs->self) == 0;
    bool is_new = t->epoch != gs->token.epoch || t->nonce != gs->token.nonce || leads != gs->leads;
    uint32_t near = 0;
    gs->leads     = leads;
    if (is_new) {
        gs->token    = *t;
        gs->received = 0;
        gs->has_news = gs->owes_all = true;
        begin(gs);
    }
    if (!leads)
        return;
    for (uint32_t i = 0; i < view->count; i++) {
        uint32_t seat = find_seat(gs, &view->at[i]);
        if (seat == GROUP_SEATS)
            seat = take_seat(gs, &view->at[i]);
        gs->seat[seat].is_near = true;
        near |= 1u << seat;
    }
    for (uint32_t i = 0; i < GROUP_SEATS; i++) {
        struct group_seat *s = &gs->seat[i];
        if (near >> i & 1 || !s->is_near)
            continue;
        s->is_near = false;
        s->lost_at = gs->now;
    }
}

/* Has everybody in reach said what its workers have, and is here what that counts on? */
static bool
knows_all(const struct groups *gs)
{
    for (uint32_t i = 0; i < GROUP_SEATS; i++)
        if (gs->seat[i].is_near && (!gs->seat[i].has_reported || gs->seat[i].reports.n > 0))
            return false;
    return true;
}

bool
groups_rule(const struct groups *gs)
{
    return gs->leads && knows_all(gs);
}

/* ---- reports: "r EPOCH NONCE INSTANCE GRANTS HEADS (ID FREE DEAD REMOVED COUNT MARKS)... " ----
 *
 * The marks are all that its workers have.  In "n " only groups are listed that have changed, with
 * the messages that its workers have no more: what is new to them the office gave them itself. */

/* How many marks follow. */
static uint64_t
take_share(struct group_share *share, struct str *text)
{
    uint64_t free = 0, count = 0;
    group_take(text, &free);
    group_take(text, &share->dead);
    group_take(text, &share->removed);
    group_take(text, &count);
    share->may = (int64_t)(free < GROUP_OPEN_MAX ? free : GROUP_OPEN_MAX);
    return count;
}

static bool
is_on_its_way(const struct groups *gs, const struct group_item *it, uint32_t seat)
{
    return it->seat == seat && it->serial > gs->seat[seat].received;
}

/* The newest grants are the last that are held. */
static void
take_ended(const struct groups *gs, struct group *g, uint32_t seat, struct str *text)
{
    struct list *held  = &g->place[PLACE_HELD].items;
    uint64_t     count = take_share(&g->share[seat], text);
    struct mark  m;
    for (; count > 0 && group_take_mark(text, &m); count--) {
        struct group_item *it = group_item(g, m);
        if (it && !is_on_its_way(gs, it, seat))
            let_go(g, it, seat);
    }
    for (struct list *at = held->prev; at != held; at = at->prev) {
        const struct group_item *it = LIST_OF(at, struct group_item, in);
        if (is_on_its_way(gs, it, seat))
            g->share[seat].may--;
        else if (it->seat == seat && it->serial > 0)
            return;
    }
}

static void
take_held(struct groups *gs, struct group *g, uint32_t seat, struct str *text)
{
    struct group_share *share = &g->share[seat];
    uint64_t            count = take_share(share, text);
    struct mark         m;
    g->round++;
    for (; count > 0 && group_take_mark(text, &m); count--) {
        bool has_ended = !g->exists && g->lamport > 0; /* else it is not known yet */
        if (has_ended || group_is_done(g, m))
            continue;
        struct group_item *it = group_item_add(g, m);
        it->round             = g->round;
        hold(g, it, seat);
    }
    LIST_EACH(in, &g->place[PLACE_HELD].items)
    {
        struct group_item *it = LIST_OF(in, struct group_item, in);
        if (it->round == g->round || !(it->holders >> seat & 1))
            continue;
        if (is_on_its_way(gs, it, seat))
            share->may--;
        else
            let_go(g, it, seat);
    }
}

static bool
has_heads(const struct groups *gs, const struct vector *heads)
{
    for (uint32_t i = 0; i < heads->count; i++)
        if (!gs->has(gs->ctx, heads->at[i]))
            return false;
    return true;
}

/* The seat's process began anew: it has nothing of what the one before was given. */
static void
forget_grants(struct groups *gs, uint32_t seat)
{
    size_t at = 0;
    for (struct group *g; (g = groups_next(gs, &at));)
        LIST_EACH(in, &g->place[PLACE_HELD].items)
        {
            struct group_item *it = LIST_OF(in, struct group_item, in);
            if (it->seat == seat)
                it->serial = 0;
        }
}

/* False: records are not here yet that it counts on. */
static bool
read_report(struct groups *gs, uint32_t seat, struct str text)
{
    struct group_seat *s      = &gs->seat[seat];
    bool               is_all = str_starts(text, STR("r "));
    struct vector      heads;
    uint64_t           instance, received, id;
    text = str_cut(text, 2, text.n);
    vector_init(&heads);
    bool is_whole = group_take(&text, &instance) && group_take(&text, &received) &&
                    group_take_vector(&text, &heads);
    bool waits = is_whole && !has_heads(gs, &heads);
    vector_fini(&heads);
    if (waits)
        return false;
    if (!is_whole || (!is_all && (!s->has_reported || instance != s->nonce)))
        return true; /* all follows */
    if (instance != s->nonce) {
        forget_grants(gs, seat);
        s->nonce = instance;
        s->sent  = received;
    }
    s->received     = received;
    s->has_reported = true;
    while (group_take(&text, &id))
        if (is_all)
            take_held(gs, groups_by_id(gs, id), seat, &text);
        else
            take_ended(gs, groups_by_id(gs, id), seat, &text);
    return true;
}

static void
read_reports(struct groups *gs, uint32_t seat)
{
    struct buf *all = &gs->seat[seat].reports;
    uint64_t    bytes;
    while (all->n > 0) {
        struct str text = buf_str(all);
        group_take(&text, &bytes);
        if (!read_report(gs, seat, str_cut(text, 0, (size_t)bytes)))
            return;
        buf_consume(all, all->n - text.n + (size_t)bytes);
    }
}

void
office_report(struct groups *gs, const struct addr *from, struct str text)
{
    uint64_t   epoch, nonce;
    uint32_t   seat   = find_seat(gs, from);
    bool       is_all = str_starts(text, STR("r "));
    struct str rest   = str_cut(text, 2, text.n);
    if (!group_take(&rest, &epoch) || !group_take(&rest, &nonce) || !gs->leads ||
        epoch != gs->token.epoch || nonce != gs->token.nonce)
        return;
    if (seat == GROUP_SEATS || (!is_all && gs->seat[seat].reports.n > GROUP_UNREAD_BYTES))
        return; /* not a member yet, or too much waits: it reports again */
    struct buf *all = &gs->seat[seat].reports;
    if (is_all)
        buf_reset(all);
    group_put(all, rest.n + 2);
    CHECK(buf_add(all, is_all ? STR("r ") : STR("n ")) == ERR_OK);
    CHECK(buf_add(all, rest) == ERR_OK);
    read_reports(gs, seat);
}

/* ---- grants: "EPOCH NONCE NUMBER RESTARTS (ID COUNT (STREAM SEQ ATTEMPTS)...)... " ---- */

static struct buf *
begin_grant(struct groups *gs, uint32_t seat, bool restarts)
{
    struct group_act *act  = groups_do(gs, GROUP_SEND);
    act->to                = gs->seat[seat].addr;
    gs->seat[seat].sent_at = gs->now;
    buf_sayf(&act->text, "g ");
    group_put(&act->text, gs->token.epoch);
    group_put(&act->text, gs->token.nonce);
    group_put(&act->text, ++gs->seat[seat].sent);
    group_put(&act->text, restarts);
    return &act->text;
}

/* Do workers have messages whose topics are not known here?  Others may have to wait for them. */
static bool
has_strangers(const struct group *g)
{
    return g->options.ordered_by > 0 && g->unread.held > 0;
}

/* The one that can take most; GROUP_SEATS: none can take any. */
static uint32_t
pick_seat(const struct groups *gs, const struct group *g)
{
    uint32_t best = GROUP_SEATS;
    for (uint32_t i = 0; i < GROUP_SEATS; i++)
        if (gs->seat[i].is_near && g->share[i].may > 0 &&
            (best == GROUP_SEATS || g->share[i].may > g->share[best].may))
            best = i;
    return best;
}

/* A run of messages for one broker.  False: there is none, or nobody takes any. */
static bool
grant(struct groups *gs, struct group *g)
{
    uint32_t seat = pick_seat(gs, g);
    uint64_t held = g->place[PLACE_HELD].count, n = g->place[PLACE_READY].count;
    if (seat == GROUP_SEATS || n == 0 || held >= g->options.in_flight || has_strangers(g))
        return false;
    if (n > g->options.in_flight - held)
        n = g->options.in_flight - held;
    if (n > (uint64_t)g->share[seat].may)
        n = (uint64_t)g->share[seat].may;
    g->share[seat].may -= (int64_t)n;
    struct buf      *text = begin_grant(gs, seat, false);
    struct group_pen pen  = {0};
    group_put(text, g->id);
    group_put(text, n);
    for (; n > 0; n--) {
        struct group_item *it = LIST_OF(g->place[PLACE_READY].items.next, struct group_item, in);
        group_put_mark(text, &pen, it->mark);
        group_put(text, it->attempts);
        it->seat   = seat;
        it->serial = gs->seat[seat].sent;
        hold(g, it, seat);
    }
    return true;
}

/* ---- time ---- */

static void
tend_seat(struct groups *gs, uint32_t i)
{
    struct group_seat *s = &gs->seat[i];
    read_reports(gs, i);
    if (s->is_near && !s->has_reported &&
        mono_since(gs->now, s->sent_at) >= 2 * (uint64_t)GROUP_REPORT_MS)
        ask(gs, s);
    /* A grant was lost on its way: with the next one, all before it count no more. */
    if (s->is_near && s->has_reported && s->sent > s->received &&
        mono_since(gs->now, s->sent_at) >= 2 * (uint64_t)GROUP_REPORT_MS)
        begin_grant(gs, i, true);
}

static void
wake(struct group *g)
{
    LIST_EACH(in, &g->place[PLACE_WAITS].items)
    {
        office_sort(g, LIST_OF(in, struct group_item, in));
    }
}

static int64_t
oldest_of(const struct group *g)
{
    int64_t oldest = 0;
    LIST_EACH(in, &g->item)
    {
        const struct group_item *it = LIST_OF(in, struct group_item, all);
        if (!it->done && it->published.ms != 0 && (oldest == 0 || it->published.ms < oldest))
            oldest = it->published.ms;
    }
    return oldest;
}

/* "s (ID BACKLOG LEASED WAITING DEAD REMOVED OLDEST)... " */
static void
render_status(struct groups *gs, struct buf *text)
{
    size_t at = 0;
    buf_sayf(text, "s ");
    for (struct group *g; (g = groups_next(gs, &at));) {
        struct group_share sum = {0};
        for (uint32_t i = 0; i < GROUP_SEATS; i++) {
            sum.may += g->share[i].may;
            sum.dead += g->share[i].dead;
            sum.removed += g->share[i].removed;
        }
        group_put(text, g->id);
        group_put(text, g->open + (uint64_t)(g->behind > 0 ? g->behind : 0));
        group_put(text, g->place[PLACE_HELD].count);
        group_put(text, (uint64_t)(sum.may > 0 ? sum.may : 0));
        group_put(text, sum.dead);
        group_put(text, sum.removed);
        group_put(text, (uint64_t)oldest_of(g));
    }
}

static void
tell_status(struct groups *gs)
{
    struct buf text;
    buf_init(&text, 0);
    render_status(gs, &text);
    for (uint32_t i = 0; i < GROUP_SEATS; i++) {
        if (!gs->seat[i].is_near)
            continue;
        struct group_act *act = groups_do(gs, GROUP_SEND);
        act->to               = gs->seat[i].addr;
        CHECK(buf_add(&act->text, buf_str(&text)) == ERR_OK);
    }
    buf_fini(&text);
}

void
office_tick(struct groups *gs)
{
    size_t at = 0;
    if (!gs->leads)
        return;
    for (uint32_t i = 0; i < GROUP_SEATS; i++)
        if (!is_free(&gs->seat[i]))
            tend_seat(gs, i);
    if (!knows_all(gs))
        return;
    for (uint32_t i = 0; i < GROUP_SEATS; i++)
        if (!is_free(&gs->seat[i]) && !gs->seat[i].is_near &&
            mono_since(gs->now, gs->seat[i].lost_at) >= GROUP_LOST_MS)
            free_seat(gs, i);
    for (struct group *g; (g = groups_next(gs, &at));) {
        wake(g);
        while (g->exists && grant(gs, g))
            ;
    }
    if (mono_since(gs->now, gs->status_at) >= GROUP_REPORT_MS) {
        gs->status_at = gs->now;
        tell_status(gs);
    }
}

/* ---- what it reads ---- */

bool
group_is_led(const struct group *g)
{
    return g->all->leads;
}

const struct vector *
group_start(const struct group *g, struct wall *since)
{
    *since = g->since;
    return &g->seen;
}

/* One more than can be taken, so that the oldest is known; and as many as workers have, so that the
 * next ones have come from the disk when they ask.  Those that are behind others do not count, up
 * to GROUP_OPEN_MAX. */
uint32_t
group_wanted(const struct group *g)
{
    uint64_t wanted = 1, ready = g->place[PLACE_READY].count;
    if (!g->exists || !g->all->leads || g->open >= GROUP_OPEN_MAX)
        return 0;
    for (uint32_t i = 0; i < GROUP_SEATS; i++)
        wanted += g->share[i].may > 0 ? (uint64_t)g->share[i].may : 0;
    if (wanted > g->options.in_flight)
        wanted = g->options.in_flight;
    if (has_strangers(g))
        return 1;
    wanted += g->place[PLACE_HELD].count;
    wanted = wanted > ready ? wanted - ready : 0;
    return (uint32_t)(wanted < GROUP_OPEN_MAX - g->open ? wanted : GROUP_OPEN_MAX - g->open);
}

void
group_read(struct group *g, struct mark m, struct wall published, struct str topic, uint64_t lsn)
{
    g->behind--;
    if (group_is_done(g, m))
        return;
    struct group_item *it = group_item_add(g, m);
    it->published         = published;
    it->lsn               = lsn;
    if (g->options.ordered_by > 0 && it->lane == &g->unread)
        lane_enter(g, it, lane_of_topic(topic, g->options.ordered_by));
    office_sort(g, it);
    g->news += g->options.ordered_by > 0; /* only then a sum says something of it */
}

void
group_count(struct group *g, uint64_t messages)
{
    g->behind += (int64_t)messages;
}

void
group_is_read(struct group *g)
{
    if (g->behind > 0) {
        g->removed += (uint64_t)g->behind;
        g->all->has_news = true;
    }
    g->behind = 0;
}

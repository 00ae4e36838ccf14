/* groups_dispatcher.c - the coordinator's part: grants messages to brokers whose workers wait.
 *
 * The dispatcher keeps each open message in one of four lists: ready, delayed until its next
 * attempt, held by a member (a broker), or blocked by another message with the same ordering key.
 * It grants ready messages to the member that can take the most.
 *
 * The dispatcher stores nothing.  A new one rebuilds its state from the records and from the
 * members' reports, and grants nothing until every reachable member has reported.
 *
 * Reports and grants cross on the network, so the grants to each member are numbered, and a report
 * names the last grant that its sender received.  For example, if a report confirms grant 7 and
 * does not list a message of grant 8, that message is still on its way and stays held.  If it does
 * not list a message of grant 7, the member has released that message.
 *
 * A grant is sent to an address, so it may reach a new process although it answers a report of the
 * previous one.  The dispatcher cancels such grants when it hears of the new process, which must
 * therefore not accept them.  So each process starts counting at a random number, and the
 * dispatcher continues from the number in the first report of that process.
 *
 * A member that gives way cancels its grants in the same way, by skipping ahead.  It may be ill
 * because its line is clogged, and a grant would then hold its messages until it got through. */
#include "core/groups/groups_handover.h"
#include "core/groups/groups_part.h"

#include "core/log/batch.h"

static bool
is_free(const struct group_member *s)
{
    return s->addr.family == 0;
}

/* ---- messages ---- */

void
dispatcher_set_state(struct group *g, struct group_item *it, enum group_item_state to)
{
    it->order_key->held -= it->state == ITEM_HELD;
    it->order_key->held += to == ITEM_HELD;
    g->has_returned |= it->state == ITEM_HELD && to == ITEM_READY;
    list_remove(&it->in);
    list_push_back(&g->state[to].items, &it->in);
    g->state[it->state].count--;
    g->state[to].count++;
    it->state = to;
    group_wake(g);
}

/* Another broker may adopt a lease until its last moment, and that broker's report needs time to
 * arrive.  This broker's own report, too, arrives only after the next grants. */
static bool
may_be_adopted(const struct group_item *it, struct mono now)
{
    if (it->by)
        return true;
    return it->handed_over_until.ms != 0 &&
           mono_since(now, it->handed_over_until) < it->downtime_ms + GROUP_ADOPTION_GRACE_MS;
}

/* A record may overtake the message that it names, and that message's only broker may then fail.
 * A grant of such a message would hold up its worker, or a whole hook. */
static bool
has_arrived(const struct groups *gs, const struct group_item *it)
{
    return it->is_read || !gs->is_in_log || gs->is_in_log(gs->ctx, it->mark);
}

static void
update_item_state(struct group *g, struct group_item *it)
{
    const struct mono     now = g->all->now;
    enum group_item_state to  = ITEM_READY;
    if (it->holders != 0)
        to = ITEM_HELD;
    else if (it->done)
        to = ITEM_NONE;
    else if (!ordering_allows(g, it))
        to = ITEM_BLOCKED;
    else if (!mono_reached(now, it->not_before) || may_be_adopted(it, now) ||
             !has_arrived(g->all, it))
        to = ITEM_DELAYED;
    if (to == it->state)
        return;
    dispatcher_set_state(g, it, to);
    /* A suspect needs a worker of its own, and would find none behind the others of its grant. */
    if (to == ITEM_READY && group_item_is_suspect(g, it, group_item_failures(it)))
        list_move_front(&g->state[ITEM_READY].items, &it->in);
}

void
dispatcher_update_state(struct group *g, struct group_item *it)
{
    if (!g->all->leads)
        return;
    struct group_item *first = g->options.ordered_by > 0 ? ordering_first(it->order_key) : NULL;
    update_item_state(g, it);
    /* The first message of the key may be blocked by this one, or have just been unblocked.  No
     * other message may change its list here, because wake_delayed() may be walking along that
     * list. */
    if (first && first != it)
        update_item_state(g, first);
}

static void
add_holder(struct group *g, struct group_item *it, uint32_t member)
{
    it->holders |= 1u << member;
    dispatcher_update_state(g, it);
}

/* May free the item. */
static void
remove_holder(struct group *g, struct group_item *it, uint32_t member)
{
    it->holders &= ~(1u << member);
    if (it->member == member) /* the next member in this slot numbers its grants differently */
        it->serial = 0;
    if (it->done)
        group_item_retire(g, it);
    else
        dispatcher_update_state(g, it);
}

/* ---- members ---- */

static void
free_member(struct groups *gs, uint32_t member)
{
    size_t at = 0;
    for (struct group *g; (g = groups_next(gs, &at));) {
        g->counts[member] = (struct group_member_counts){0};
        LIST_EACH(in, &g->state[ITEM_HELD].items)
        {
            remove_holder(g, LIST_OF(in, struct group_item, in), member);
        }
    }
    buf_fini(&gs->member[member].reports);
    gs->member[member] = (struct group_member){0};
}

/* Returns the member's index, or GROUP_MEMBERS_MAX if the address is unknown. */
static uint32_t
find_member(const struct groups *gs, const struct addr *a)
{
    uint32_t i = 0;
    while (i < GROUP_MEMBERS_MAX &&
           (is_free(&gs->member[i]) || addr_cmp(&gs->member[i].addr, a) != 0))
        i++;
    return i;
}

/* A member that has no groups, or does not know yet that this broker is the dispatcher, sends no
 * report unless it is asked. */
static void
request_report(struct groups *gs, struct group_member *s)
{
    struct group_action *act = groups_add_action(gs, GROUP_SEND);
    act->to                  = s->addr;
    s->awaited_since         = gs->now;
    buf_sayf(&act->text, "a ");
}

static uint32_t
add_member(struct groups *gs, const struct addr *a)
{
    uint32_t i = 0, oldest = GROUP_MEMBERS_MAX;
    for (; i < GROUP_MEMBERS_MAX && !is_free(&gs->member[i]); i++)
        if (!gs->member[i].is_reachable &&
            (oldest == GROUP_MEMBERS_MAX ||
             gs->member[i].lost_at.ms < gs->member[oldest].lost_at.ms))
            oldest = i;
    if (i == GROUP_MEMBERS_MAX)
        /* A view has no more brokers than there are slots, so one is unreachable. */
        free_member(gs, i = oldest);
    gs->member[i].addr = *a;
    buf_init(&gs->member[i].reports, 0);
    request_report(gs, &gs->member[i]);
    return i;
}

void
dispatcher_restart_reading(struct group *g)
{
    g->ref            = 0;
    g->unread_backlog = 0;
    g->is_counted     = false;
    g->figures.tally  = (struct group_tally){0};
    LIST_EACH(in, &g->item)
    {
        struct group_item *it = LIST_OF(in, struct group_item, all);
        it->is_read = it->is_missing = false;
    }
}

static void
begin_term(struct groups *gs, bool stays_leader)
{
    size_t at = 0;
    gs->are_letters_counted &= stays_leader;
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
        if (!is_free(&gs->member[i]))
            free_member(gs, i);
    for (struct group *g; (g = groups_next(gs, &at));) {
        if (!stays_leader)
            dispatcher_restart_reading(g);
        group_wake(g);
        LIST_EACH(in, &g->item)
        {
            struct group_item *it = LIST_OF(in, struct group_item, all);
            it->holders           = 0;
            it->serial            = 0;
            dispatcher_set_state(g, it, ITEM_NONE);
            dispatcher_update_state(g, it);
        }
    }
}

void
dispatcher_on_view(struct groups *gs, const struct groups_view *view)
{
    const struct token *t     = &view->token;
    bool                leads = t->epoch > 0 && addr_cmp(&t->addr, &gs->self) == 0;
    bool is_new = t->epoch != gs->token.epoch || t->nonce != gs->token.nonce || leads != gs->leads;
    uint32_t reachable    = 0;
    bool     stays_leader = leads && gs->leads;
    gs->leads             = leads;
    if (is_new) {
        gs->token    = *t;
        gs->received = gs->nonce >> 16; /* leaves room to count */
        gs->has_news = gs->owes_full_report = true;
        begin_term(gs, stays_leader);
    }
    if (!leads)
        return;
    for (uint32_t i = 0; i < view->count; i++) {
        uint32_t member = find_member(gs, &view->at[i]);
        if (member == GROUP_MEMBERS_MAX)
            continue;
        gs->member[member].is_reachable = true;
        gs->member[member].is_slow      = view->slow >> i & 1;
        reachable |= 1u << member;
    }
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++) {
        struct group_member *s = &gs->member[i];
        if (reachable >> i & 1 || !s->is_reachable)
            continue;
        s->is_reachable = false;
        s->lost_at      = gs->now;
    }
    /* New members come last, because they may need the slots of those that were just lost. */
    for (uint32_t i = 0; i < view->count; i++)
        if (find_member(gs, &view->at[i]) == GROUP_MEMBERS_MAX)
            gs->member[add_member(gs, &view->at[i])].is_reachable = true;
}

/* Returns true if a report of every reachable member has been applied.  A later report that waits
 * for records is no different from one that is still on the network.  With a slow disk and steady
 * traffic there always is one, so it must not hold up the dispatcher. */
static bool
has_all_reports(const struct groups *gs)
{
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
        if (gs->member[i].is_reachable && !gs->member[i].has_reported)
            return false;
    return true;
}

bool
groups_is_informed_leader(const struct groups *gs)
{
    return gs->leads && !gs->is_token_doubtful && has_all_reports(gs);
}

/* ---- reports ----
 *
 *   "r EPOCH NONCE INSTANCE GRANTS HEADS (ID FREE DEAD REMOVED COUNT MARKS)... "
 *
 * EPOCH and NONCE are from the dispatcher's token, and INSTANCE is the sender's nonce.  GRANTS is
 * the number of the last grant that the sender received, and HEADS covers the records that the
 * report depends on.  For each group, FREE is the number of messages that the sender's workers
 * want, and MARKS are all messages that they hold.
 *
 * A report that begins with "n " lists only the groups that have changed, and its MARKS are the
 * messages that the workers no longer hold.  It need not list new leases, since the dispatcher
 * granted those itself. */

/* Parses "FREE DEAD REMOVED COUNT" and returns COUNT, the number of marks that follow.  An earlier
 * dispatcher has counted the losses in a member's first report. */
static uint64_t
parse_counts(struct group *g, struct group_member_counts *counts, struct str *text)
{
    uint64_t free, dead, removed, count;
    group_parse_number(text, &free);
    group_parse_number(text, &dead);
    group_parse_number(text, &removed);
    group_parse_number(text, &count);
    if (counts->is_known && removed > counts->removed)
        g->figures.tally.removed += removed - counts->removed;
    counts->removed  = removed;
    counts->is_known = true;
    counts->capacity = (int64_t)(free < GROUP_OPEN_MAX ? free : GROUP_OPEN_MAX);
    return count;
}

static bool
is_grant_in_flight(const struct groups *gs, const struct group_item *it, uint32_t member)
{
    return it->member == member && it->serial > gs->member[member].received;
}

/* Applies one group of an "n " report.  Grants that are still on their way reduce the reported
 * capacity.  They are at the end of the list of held messages, so the search runs backwards. */
static void
apply_ended_leases(const struct groups *gs, struct group *g, uint32_t member, struct str *text)
{
    struct list *held  = &g->state[ITEM_HELD].items;
    uint64_t     count = parse_counts(g, &g->counts[member], text);
    struct mark  m;
    for (; count > 0 && group_parse_mark(text, &m); count--) {
        struct group_item *it = group_item(g, m);
        if (it && !is_grant_in_flight(gs, it, member))
            remove_holder(g, it, member);
    }
    for (struct list *at = held->prev; at != held; at = at->prev) {
        const struct group_item *it = LIST_OF(at, struct group_item, in);
        if (is_grant_in_flight(gs, it, member))
            g->counts[member].capacity--;
        else if (it->member == member && it->serial > 0)
            return;
    }
}

static void
apply_all_leases(struct groups *gs, struct group *g, uint32_t member, struct str *text)
{
    struct group_member_counts *counts = &g->counts[member];
    uint64_t                    count  = parse_counts(g, counts, text);
    struct mark                 m;
    g->round++;
    for (; count > 0 && group_parse_mark(text, &m); count--) {
        bool has_ended = !g->exists && g->lamport > 0; /* 0: its definition has not arrived yet */
        bool is_done   = group_is_done(g, m);
        if (has_ended || (is_done && g->options.ordered_by == 0))
            continue;
        struct group_item *it = group_item_add(g, m);
        g->open -= is_done && !it->done; /* the item was dropped when the message was done */
        it->done  = is_done;
        it->round = g->round;
        add_holder(g, it, member);
    }
    LIST_EACH(in, &g->state[ITEM_HELD].items)
    {
        struct group_item *it = LIST_OF(in, struct group_item, in);
        if (it->round == g->round || !(it->holders >> member & 1))
            continue;
        if (is_grant_in_flight(gs, it, member))
            counts->capacity--;
        else
            remove_holder(g, it, member);
    }
}

/* Asks for every record, also after one is missing.  The timeout for a lost record starts with the
 * first question about it, so the timeouts of several records would otherwise add up. */
static bool
has_heads(const struct groups *gs, const struct vector *heads)
{
    bool has_all = true;
    for (uint32_t i = 0; i < heads->count; i++)
        if (!gs->has(gs->ctx, heads->at[i]))
            has_all = false;
    return has_all;
}

/* The member has restarted or skipped ahead, so it accepts none of the grants on their way. */
static void
forget_grants(struct groups *gs, uint32_t member)
{
    size_t at = 0;
    for (struct group *g; (g = groups_next(gs, &at));)
        LIST_EACH(in, &g->state[ITEM_HELD].items)
        {
            struct group_item *it = LIST_OF(in, struct group_item, in);
            if (it->member == member)
                it->serial = 0;
        }
}

/* Applies a report.  Returns false if it has to wait, because records that it depends on have not
 * arrived yet. */
static bool
read_report(struct groups *gs, uint32_t member, bool is_full_report, struct str text)
{
    struct group_member *s = &gs->member[member];
    struct vector        heads;
    uint64_t             instance, received, id;
    vector_init(&heads);
    bool is_whole = group_parse_number(&text, &instance) && group_parse_number(&text, &received) &&
                    group_parse_vector(&text, &heads);
    bool waits = is_whole && !has_heads(gs, &heads);
    vector_fini(&heads);
    if (waits)
        return false;
    if (!is_whole || (!is_full_report && (!s->has_reported || instance != s->nonce)))
        return true; /* skip this report; a full one will follow */
    /* A member may skip ahead.  An older release counts from 0, and may have accepted a grant to
     * its previous process. */
    if (instance != s->nonce || received > s->sent) {
        forget_grants(gs, member);
        s->nonce = instance;
        s->sent  = received;
    }
    if (received != s->received)
        s->awaited_since = gs->now;
    s->received     = received;
    s->has_reported = true;
    while (group_parse_number(&text, &id)) {
        struct group *g = groups_by_id(gs, id);
        group_wake(g);
        if (is_full_report)
            apply_all_leases(gs, g, member, &text);
        else
            apply_ended_leases(gs, g, member, &text);
    }
    return true;
}

static void
read_reports(struct groups *gs, uint32_t member)
{
    struct buf *all = &gs->member[member].reports;
    uint64_t    bytes;
    while (all->n > 0) {
        struct str text = buf_str(all);
        group_parse_number(&text, &bytes);
        if (!read_report(gs, member, str_starts(text, STR("r ")), str_cut(text, 2, (size_t)bytes)))
            return;
        buf_consume(all, all->n - text.n + (size_t)bytes);
    }
}

void
dispatcher_on_report(struct groups *gs, const struct addr *from, struct str text)
{
    uint64_t   epoch, nonce;
    uint32_t   member         = find_member(gs, from);
    bool       is_full_report = str_starts(text, STR("r "));
    struct str rest           = str_cut(text, 2, text.n);
    if (!group_parse_number(&rest, &epoch) || !group_parse_number(&rest, &nonce) || !gs->leads ||
        epoch != gs->token.epoch || nonce != gs->token.nonce)
        return;
    if (member == GROUP_MEMBERS_MAX ||
        (!is_full_report && gs->member[member].reports.n > GROUP_UNREAD_BYTES))
        return; /* the sender is not a member yet, or too many reports wait; it will report again */
    struct buf *all = &gs->member[member].reports;
    /* A full report replaces those that wait only if it need not wait itself.  Otherwise, a
     * dispatcher whose disk is always some records behind would never apply any. */
    bool is_applied = is_full_report && read_report(gs, member, true, rest);
    if (is_applied || all->n > GROUP_UNREAD_BYTES)
        buf_reset(all);
    if (is_applied)
        return;
    group_put_number(all, rest.n + 2);
    CHECK(buf_add(all, is_full_report ? STR("r ") : STR("n ")) == ERR_OK);
    CHECK(buf_add(all, rest) == ERR_OK);
    read_reports(gs, member);
}

/* ---- grants ----
 *
 *   "g EPOCH NONCE NUMBER RESTARTS (ID COUNT (STREAM SEQ ATTEMPTS)...)... "
 *
 * A member accepts grants only in the order of their NUMBERs, unless RESTARTS is 1: then it skips
 * the grants that it has missed. */

static struct buf *
begin_grant(struct groups *gs, uint32_t member, bool restarts)
{
    struct group_member *s   = &gs->member[member];
    struct group_action *act = groups_add_action(gs, GROUP_SEND);
    act->to                  = s->addr;
    /* A grant that follows a lost one is refused, so it must not prolong the wait. */
    if (restarts || s->sent == s->received)
        s->awaited_since = gs->now;
    buf_sayf(&act->text, "g ");
    group_put_number(&act->text, gs->token.epoch);
    group_put_number(&act->text, gs->token.nonce);
    group_put_number(&act->text, ++s->sent);
    group_put_number(&act->text, restarts);
    return &act->text;
}

/* Returns true if workers hold messages whose ordering keys are not known here.  Any other message
 * might have to wait for one of them. */
static bool
has_held_without_key(const struct group *g)
{
    return g->options.ordered_by > 0 && g->unknown_key.held > 0;
}

/* Returns the reachable member that can take the most messages, or GROUP_MEMBERS_MAX if none can
 * take any.  A job at a slow member takes several of its syncs, so such a member gets one only when
 * the workers of the others have been busy or absent for SLOW_MEMBER_WAIT_MS. */
static uint32_t
pick_member(const struct groups *gs, struct group *g)
{
    enum { SLOW_MEMBER_WAIT_MS = 2000 };
    uint32_t best = GROUP_MEMBERS_MAX, best_slow = GROUP_MEMBERS_MAX;
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++) {
        uint32_t *rival = gs->member[i].is_slow ? &best_slow : &best;
        if (gs->member[i].is_reachable && g->counts[i].capacity > 0 &&
            (*rival == GROUP_MEMBERS_MAX || g->counts[i].capacity > g->counts[*rival].capacity))
            *rival = i;
    }
    if (best != GROUP_MEMBERS_MAX)
        g->slow_members_wait_until = mono_after(gs->now, SLOW_MEMBER_WAIT_MS);
    return mono_reached(gs->now, g->slow_members_wait_until) ? best_slow : best;
}

/* A hook's endpoint may keep the last value that it gets.  So the broker that takes a hook over
 * gets nothing until its predecessor's messages are back, and then gets those first.  Returns false
 * while the member has to wait. */
static bool
prepare_hook_grant(struct group *g, uint32_t member)
{
    LIST_EACH(in, &g->state[ITEM_HELD].items)
    {
        if (LIST_OF(in, struct group_item, in)->holders & ~(1u << member))
            return false;
    }
    if (!g->has_returned)
        return true;
    LIST_EACH(all, &g->item)
    {
        struct group_item *it = LIST_OF(all, struct group_item, all);
        if (it->state == ITEM_READY)
            dispatcher_set_state(g, it, ITEM_READY);
    }
    g->has_returned = false;
    return true;
}

/* Grants a series of ready messages to one member.  Returns false if no message may be granted, or
 * no member can take one. */
static bool
send_grant(struct groups *gs, struct group *g)
{
    uint32_t member = pick_member(gs, g);
    uint64_t held = g->state[ITEM_HELD].count, n = g->state[ITEM_READY].count;
    if (member == GROUP_MEMBERS_MAX || n == 0 || held >= g->options.in_flight ||
        group_is_paused(g) || has_held_without_key(g) ||
        (group_is_of_hook(g) && !prepare_hook_grant(g, member)))
        return false;
    if (n > g->options.in_flight - held)
        n = g->options.in_flight - held;
    if (n > (uint64_t)g->counts[member].capacity)
        n = (uint64_t)g->counts[member].capacity;
    g->counts[member].capacity -= (int64_t)n;
    struct buf               *text  = begin_grant(gs, member, false);
    struct group_stream_cache cache = {0};
    group_put_number(text, g->id);
    group_put_number(text, n);
    for (; n > 0; n--) {
        struct group_item *it = LIST_OF(g->state[ITEM_READY].items.next, struct group_item, in);
        group_put_mark(text, &cache, it->mark);
        group_put_number(text, group_item_failures(it));
        it->member = member;
        it->serial = gs->member[member].sent;
        add_holder(g, it, member);
    }
    return true;
}

/* ---- time ---- */

static void
tick_member(struct groups *gs, uint32_t i)
{
    struct group_member *s = &gs->member[i];
    read_reports(gs, i);
    if (!s->is_reachable || mono_since(gs->now, s->awaited_since) < 2 * (uint64_t)GROUP_REPORT_MS)
        return;
    if (!s->has_reported)
        request_report(gs, s);
    /* A grant that stays unconfirmed for this long was lost.  An empty grant with RESTARTS cancels
     * all earlier grants that the member has not received. */
    if (s->has_reported && s->sent > s->received)
        begin_grant(gs, i, true);
}

static void
wake_delayed(struct group *g)
{
    LIST_EACH(in, &g->state[ITEM_DELAYED].items)
    {
        dispatcher_update_state(g, LIST_OF(in, struct group_item, in));
    }
}

static void
send_status(struct groups *gs)
{
    struct buf text;
    buf_init(&text, 0);
    figures_render_status(gs, &text);
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++) {
        if (!gs->member[i].is_reachable)
            continue;
        struct group_action *act = groups_add_action(gs, GROUP_SEND);
        act->to                  = gs->member[i].addr;
        CHECK(buf_add(&act->text, buf_str(&text)) == ERR_OK);
    }
    buf_fini(&text);
}

void
dispatcher_tick(struct groups *gs)
{
    if (!gs->leads)
        return;
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
        if (!is_free(&gs->member[i]))
            tick_member(gs, i);
    if (!groups_is_informed_leader(gs))
        return;
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
        if (!is_free(&gs->member[i]) && !gs->member[i].is_reachable &&
            mono_since(gs->now, gs->member[i].lost_at) >= GROUP_LOST_MS)
            free_member(gs, i);
    for (struct group *g = NULL; (g = groups_next_awake(gs, g));) {
        wake_delayed(g);
        while (g->exists && send_grant(gs, g))
            ;
    }
    if (mono_since(gs->now, gs->status_at) >= GROUP_REPORT_MS) {
        gs->status_at = gs->now;
        send_status(gs);
    }
}

/* ---- reading the log ---- */

bool
group_is_dispatched_here(const struct group *g)
{
    return g->all->leads;
}

const struct vector *
group_start(const struct group *g, struct wall *since)
{
    *since = g->since;
    return &g->seen;
}

/* The dispatcher reads one message more than the members can take, so that it knows the age of the
 * oldest.  It also reads ahead by as many as workers hold, so that their next messages have come
 * from the disk when they ask.  Blocked messages do not count as ready, so reading goes on past
 * them, up to GROUP_OPEN_MAX.  Until it is informed, it reads nothing: it would count an expired
 * message as lost although the result is still on its way. */
uint32_t
group_wanted_count(const struct group *g)
{
    uint64_t wanted = 1, ready = g->state[ITEM_READY].count;
    if (!g->exists || !groups_is_informed_leader(g->all) || g->open >= GROUP_OPEN_MAX)
        return 0;
    for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
        wanted += g->counts[i].capacity > 0 ? (uint64_t)g->counts[i].capacity : 0;
    if (wanted > g->options.in_flight)
        wanted = g->options.in_flight;
    if (has_held_without_key(g))
        return 1;
    wanted += g->state[ITEM_HELD].count;
    wanted = wanted > ready ? wanted - ready : 0;
    return (uint32_t)(wanted < GROUP_OPEN_MAX - g->open ? wanted : GROUP_OPEN_MAX - g->open);
}

void
group_on_message(struct group *g, struct mark m, struct wall published, struct str topic,
                 uint64_t lsn)
{
    g->unread_backlog--;
    struct group_item *it = group_item(g, m);
    if (it)
        it->is_read = true;
    if (it ? it->done : vector_has(&g->seen, m))
        return;
    it            = group_item_add(g, m);
    it->is_read   = true;
    it->published = published;
    it->lsn       = lsn;
    if (g->options.ordered_by > 0 && it->order_key == &g->unknown_key)
        ordering_add(g, it, ordering_key_of_topic(topic, g->options.ordered_by));
    dispatcher_update_state(g, it);
    g->changes += g->options.ordered_by > 0; /* only ordered snapshots must list it */
}

bool
group_is_done_or_held(const struct group *g, struct mark m)
{
    const struct group_item *it = group_item(g, m);
    return it ? it->done || it->state == ITEM_HELD : vector_has(&g->seen, m);
}

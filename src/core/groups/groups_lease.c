/* groups_lease.c - the workers of this broker: which ones wait, and which messages they hold.
 *
 * A waiting worker adds to the number of messages that this broker asks the dispatcher for.  When a
 * grant arrives, each of its messages is leased to a waiting worker.  The worker settles the
 * message, or the lease expires and counts as a failed attempt.  The item is then "ending": its
 * result waits in group.ends for the next delta.
 *
 * The lease ends only when that delta is on disk.  Until then, reports still list the message, so
 * the dispatcher does not hand it out again before it can learn the result. */
#include "core/groups/groups_part.h"
#include "core/groups/groups_token.h"

static bool
is_leased(const struct group_item *it)
{
    return it->lease.next != &it->lease;
}

static void requeue_if_at_limit(struct group *g, uint64_t worker);

static void
request_report(struct group *g)
{
    g->is_changed    = true;
    g->all->has_news = true;
    group_wake(g);
}

/* Notes for the next report that no worker of this broker holds the message. */
static void
queue_ended_report(struct group *g, struct mark m)
{
    CHECK(buf_add(&g->ended, (struct str){(const uint8_t *)&m, sizeof m}) == ERR_OK);
    request_report(g);
}

/* `reason` may be NULL. */
static void
set_reason(struct group_item *it, const char *reason)
{
    size_t bytes = reason ? str_of(reason).n + 1 : 0;
    mem_free(it->how.reason);
    it->how.reason = reason ? memcpy(mem_new(bytes), reason, bytes) : NULL;
}

void
lease_end(struct group *g, struct group_item *it)
{
    if (!is_leased(it))
        return;
    list_remove(&it->lease);
    g->all->leased--;
    requeue_if_at_limit(g, it->worker);
    it->is_ending = false;
    it->worker    = 0;
    worker_drop(g->all, it->by);
    worker_name_drop(it->by_name);
    it->by = NULL;
    if (it->how.reason)
        set_reason(it, NULL);
    queue_ended_report(g, it->mark);
}

void
lease_on_recorded(struct group *g, struct group_item *it)
{
    if (it->is_ending && it->end.next == &it->end)
        lease_end(g, it);
}

/* ---- workers that wait ---- */

static void
announce_group_ended(const struct group *g, uint64_t worker)
{
    struct group_action *act = groups_add_action(g->all, GROUP_ENDED);
    act->group               = g->id;
    act->worker              = worker;
}

void
leases_on_group_ended(struct group *g)
{
    LIST_EACH(at, &g->waiters)
    {
        announce_group_ended(g, LIST_OF(at, struct group_waiter, in)->worker);
    }
}

static struct group_waiter *
find_waiter(const struct group *g, uint64_t worker)
{
    const struct group_worker *by = worker_find(g->all, worker);
    if (!by)
        return NULL;
    LIST_EACH(at, &by->waits)
    {
        struct group_waiter *w = LIST_OF(at, struct group_waiter, in_worker);
        if (w->group == g)
            return w;
    }
    return NULL;
}

/* Queues the waiter for as many messages as `per_worker` allows.  Messages that the worker has
 * settled do not count towards that limit, even before their results are on disk. */
static void
queue_waiter(struct group *g, struct group_waiter *w)
{
    uint64_t room = g->options.per_worker > 0 ? g->options.per_worker : w->asked;
    for (struct list *at                                               = g->leases.next;
         g->options.per_worker > 0 && room > 0 && at != &g->leases; at = at->next) {
        const struct group_item *it = LIST_OF(at, struct group_item, lease);
        room -= it->worker == w->worker && !it->is_ending;
    }
    w->want = room < w->asked ? (uint32_t)room : w->asked;
    list_remove(&w->in);
    list_push_back(w->want > 0 ? &g->waiters : &g->at_limit, &w->in);
    g->free += w->want;
    g->all->free += w->want;
    request_report(g);
}

/* Called when the worker holds one message fewer. */
static void
requeue_if_at_limit(struct group *g, uint64_t worker)
{
    struct group_waiter *w = list_is_empty(&g->at_limit) ? NULL : find_waiter(g, worker);
    if (w && w->want == 0)
        queue_waiter(g, w);
}

void
leases_requeue_at_limit(struct group *g)
{
    /* Waiters that are still at their limit are queued again, behind `last`. */
    const struct list *last = g->at_limit.prev;
    for (bool is_done = list_is_empty(&g->at_limit); !is_done;) {
        is_done = g->at_limit.next == last;
        queue_waiter(g, LIST_OF(g->at_limit.next, struct group_waiter, in));
    }
}

void
group_wait(struct group *g, uint64_t worker, uint32_t want)
{
    struct group_waiter *w = mem_new(sizeof *w);
    w->worker              = worker;
    w->by                  = worker_keep(g->all, worker);
    w->since               = g->all->now;
    w->asked               = want;
    w->group               = g;
    list_init(&w->in);
    list_init(&w->in_worker);
    list_push_back(&w->by->waits, &w->in_worker);
    queue_waiter(g, w);
    if (!g->exists) /* it ended while the worker's previous messages were being read */
        announce_group_ended(g, worker);
}

void
group_cancel_wait(struct group *g, uint64_t worker)
{
    struct group_waiter *w = find_waiter(g, worker);
    if (!w)
        return;
    g->free -= w->want;
    g->all->free -= w->want;
    list_remove(&w->in);
    list_remove(&w->in_worker);
    worker_drop(g->all, w->by);
    mem_free(w);
    request_report(g);
}

bool
group_is_waiting(const struct group *g, uint64_t worker)
{
    return find_waiter(g, worker) != NULL;
}

/* ---- grants ---- */

static void
set_lease_deadline(struct group *g, struct group_item *it, struct mono until)
{
    it->until          = until;
    g->all->lease_ends = mono_min(g->all->lease_ends, until);
}

static void
begin_lease(struct group *g, struct group_item *it, struct group_worker *by, struct mono until)
{
    by->uses++;
    by->name->uses++;
    it->by_name           = by->name;
    it->worker            = by->id;
    it->by                = by;
    it->since             = g->all->now;
    it->attempt           = it->attempts + 1;
    it->grant             = 0;
    it->handed_over_until = (struct mono){0};
    it->is_handed_over    = false;
    set_lease_deadline(g, it, until);
    list_push_back(&g->leases, &it->lease);
    g->all->leased++;
}

static void
give_message(struct group *g, struct group_item *it, struct group_worker *by, uint64_t token)
{
    begin_lease(g, it, by, mono_after(g->all->now, g->options.lease_ms));
    it->grant                = token;
    struct group_action *act = groups_add_action(g->all, GROUP_GIVE);
    act->group               = g->id;
    act->worker              = by->id;
    act->mark                = it->mark;
    act->lsn                 = it->lsn;
    act->attempt             = (uint32_t)it->attempt;
}

/* The state of one group's part of a grant. */
struct dealing {
    uint64_t token;
    bool     is_refused; /* all messages go back to the dispatcher */
    uint32_t given;      /* the messages that the first waiting worker has got so far */
};

/* Lets the first waiting worker start on the messages that it has got, if any. */
static void
end_batch(struct group *g, struct dealing *d)
{
    if (d->given > 0)
        group_cancel_wait(g, LIST_OF(g->waiters.next, struct group_waiter, in)->worker);
    d->given = 0;
}

/* Leases a granted message to the first waiting worker, or returns it to the dispatcher if no
 * worker waits.  `failed` is the number of failed attempts so far. */
static void
lease_to_next_waiter(struct group *g, struct mark m, uint64_t failed, struct dealing *d)
{
    if (!g->exists) /* the group has ended meanwhile */
        return;
    struct group_item *it      = group_item(g, m);
    bool               is_done = it ? it->done : vector_has(&g->seen, m);
    if (!it && is_done)
        g->is_doubted = true;
    if (list_is_empty(&g->waiters) || is_done || d->is_refused) {
        queue_ended_report(g, m);
        return;
    }
    it = it ? it : group_item_add(g, m);
    if (is_leased(it))
        return;
    failed          = failed > it->attempts ? failed : it->attempts;
    bool is_suspect = group_item_is_suspect(g, it, failed);
    if (is_suspect) {
        end_batch(g, d);
        if (list_is_empty(&g->waiters)) {
            queue_ended_report(g, m);
            return;
        }
    }
    struct group_waiter *w = LIST_OF(g->waiters.next, struct group_waiter, in);
    it->attempts           = failed;
    give_message(g, it, w->by, d->token);
    if (is_suspect)
        w->by->suspect = m;
    if (++d->given == w->want || is_suspect)
        end_batch(g, d);
}

/* The text has the form "(ID COUNT (STREAM SEQ ATTEMPTS)...)... ". */
void
leases_on_grant(struct groups *gs, struct str text)
{
    uint64_t    id, count, failed;
    struct mark m;
    while (group_parse_number(&text, &id) && group_parse_number(&text, &count)) {
        struct group  *g = groups_by_id(gs, id);
        struct dealing d = {.token      = group_make_token(g),
                            .is_refused = gs->is_passive || group_is_paused(g)};
        for (; count > 0 && group_parse_mark(&text, &m) && group_parse_number(&text, &failed);
             count--)
            lease_to_next_waiter(g, m, failed, &d);
        end_batch(g, &d);
    }
}

/* ---- leases whose broker is gone ---- */

bool
lease_is_handed_over(const struct group *g, const struct group_item *it)
{
    return !is_leased(it) && g->exists && !it->done &&
           !mono_reached(g->all->now, it->handed_over_until);
}

void
lease_adopt(struct group *g, struct group_item *it)
{
    if (is_leased(it))
        return;
    struct group_worker *unknown = worker_keep(g->all, 0);
    begin_lease(g, it, unknown, it->handed_over_until);
    worker_drop(g->all, unknown);
    dispatcher_update_state(g, it);
    /* The dispatcher has not granted this lease, and learns of it only from a full report. */
    g->all->has_news = g->all->owes_full_report = true;
}

/* Returns the item of `m` if this broker has its lease, and otherwise NULL.  A lease that was
 * handed over becomes this broker's, since its worker has turned to this broker. */
static struct group_item *
find_or_adopt_lease(struct group *g, struct mark m, struct mono now)
{
    struct group_item *it = group_item(g, m);
    g->all->now           = now;
    if (it && lease_is_handed_over(g, it))
        lease_adopt(g, it);
    return it && is_leased(it) ? it : NULL;
}

/* ---- how leases end ---- */

/* The last attempt has failed.  The message counts as done only after the caller has published it
 * as a dead letter. */
static void
request_dead_letter(struct group *g, const struct group_item *it)
{
    struct group_action *act = groups_add_action(g->all, GROUP_DEAD_LETTER);
    act->group               = g->id;
    act->mark                = it->mark;
    act->lsn                 = it->lsn;
    act->attempt             = (uint32_t)it->attempt;
}

static bool
is_last_attempt(const struct group *g, const struct group_item *it)
{
    return group_end_is_failure(it->how.end) &&
           (it->how.end == GROUP_REJECTED || it->attempt >= g->options.attempts);
}

bool
group_needs_dead_letter(const struct group *g, struct mark m)
{
    const struct group_item *it = group_item(g, m);
    return it && it->is_ending && !it->done && is_last_attempt(g, it);
}

const char *
group_failure_reason(const struct group *g, struct mark m)
{
    return group_item(g, m)->how.reason;
}

bool
group_is_leased_to(const struct group *g, struct mark m, uint64_t worker, uint64_t attempt)
{
    const struct group_item *it = group_item(g, m);
    return it && is_leased(it) && !it->is_ending && it->worker == worker && it->attempt == attempt;
}

/* Queues the result for the next delta, or requests a dead letter.  If the result is not on disk
 * after GROUP_STORE_TIMEOUT_MS, leases_tick() calls this function again. */
static void
queue_ending(struct group *g, struct group_item *it)
{
    if (!it->is_ending)
        it->ending_since = g->all->now;
    it->is_ending = true;
    group_wake(g);
    requeue_if_at_limit(g, it->worker);
    set_lease_deadline(g, it, mono_after(g->all->now, GROUP_STORE_TIMEOUT_MS));
    list_remove(&it->end);
    if (is_last_attempt(g, it))
        request_dead_letter(g, it);
    else
        list_push_back(&g->ends, &it->end);
}

enum err
group_settle(struct group *g, struct mark m, const struct group_ending *how, struct mono now)
{
    struct group_item *it = find_or_adopt_lease(g, m, now);
    if (!it)
        return group_is_done(g, m) ? ERR_STALE : ERR_NOTFOUND;
    /* The dispatcher must not see the message as free before it can learn the result. */
    if (how->end == GROUP_BACK && it->is_ending && !it->done && !is_last_attempt(g, it))
        return ERR_OK;
    if (it->done || how->end == GROUP_BACK) {
        bool was_done = it->done;
        list_remove(&it->end);
        lease_end(g, it);
        group_item_drop_if_done(g, it);
        return was_done ? ERR_STALE : ERR_OK;
    }
    if (it->is_ending && group_end_is_failure(how->end))
        return ERR_OK;
    if (how->end == GROUP_GONE && it->is_ending && is_last_attempt(g, it))
        g->dead--; /* the message is gone, so no dead letter was published */
    it->how.end      = how->end;
    it->how.delay_ms = how->delay_ms;
    g->rates.counted.finished += how->end == GROUP_DONE && !it->is_ending;
    if (group_end_is_failure(how->end)) {
        g->rates.counted.failed++;
        set_reason(it, how->reason);
        if (!group_is_of_hook(g)) /* its reasons are only for those who may read its letters */
            jobs_remember_failure(g, it, how->reason);
    }
    g->dead += is_last_attempt(g, it);
    g->removed += how->end == GROUP_GONE;
    queue_ending(g, it);
    return ERR_OK;
}

enum err
group_extend(struct group *g, struct mark m, uint64_t ms, struct mono now)
{
    struct group_item *it = find_or_adopt_lease(g, m, now);
    if (!it || it->is_ending)
        return group_is_done(g, m) ? ERR_STALE : ERR_NOTFOUND;
    it->is_handed_over = false; /* a stopping broker has to write the new deadline */
    set_lease_deadline(g, it, mono_after(now, ms > 0 ? ms : g->options.lease_ms));
    return ERR_OK;
}

bool
group_is_taken_over(const struct group *g, struct mark m, uint64_t attempt, uint64_t worker)
{
    const struct group_item *it = group_item(g, m);
    if (it && lease_is_handed_over(g, it))
        return attempt != 0 && attempt != it->attempts + 1;
    return it && is_leased(it) && !it->done &&
           ((attempt != 0 && attempt != it->attempt) ||
            (worker != 0 && it->worker != 0 && worker != it->worker && it->attempt > 1));
}

uint64_t
group_lease_token(const struct group *g, struct mark m)
{
    const struct group_item *it = group_item(g, m);
    return it && is_leased(it) ? it->grant | (it->attempt & TOKEN_ATTEMPT_MASK) : 0;
}

static void
fail_attempt(struct group *g, struct group_item *it, const char *reason)
{
    const struct group_ending how = {GROUP_LOST, UINT64_MAX, reason};
    (void)!group_settle(g, it->mark, &how, g->all->now);
}

void
group_take_back(struct group *g, uint64_t worker, struct mono since)
{
    const struct group_ending back = {GROUP_BACK, 0, NULL};
    if (!worker_find(g->all, worker))
        return;
    LIST_EACH(in, &g->leases)
    {
        const struct group_item *it = LIST_OF(in, struct group_item, lease);
        if (it->worker == worker && !it->is_ending && mono_reached(it->since, since))
            (void)!group_settle(g, it->mark, &back, g->all->now);
    }
}

void
groups_worker_left(struct groups *gs, uint64_t worker, struct mono now)
{
    size_t at = 0;
    gs->now   = now;
    for (struct group *g; worker_find(gs, worker) && (g = groups_next(gs, &at));) {
        group_cancel_wait(g, worker);
        LIST_EACH(in, &g->leases)
        {
            struct group_item *it = LIST_OF(in, struct group_item, lease);
            if (it->worker != worker || it->is_ending)
                continue;
            if (it->by->grace_ms > 0)
                set_lease_deadline(g, it, mono_min(it->until, mono_after(now, it->by->grace_ms)));
            else
                fail_attempt(g, it, "its worker disconnected");
        }
    }
}

void
group_on_disk_full(struct group *g)
{
    buf_clear_free(&g->orders);
    LIST_EACH(at, &g->ends)
    {
        list_remove(at);
        lease_end(g, LIST_OF(at, struct group_item, end));
    }
}

/* A result that is on its way to the disk keeps its usual time.  A hook returns each message itself
 * when its request has ended, or else that request could overtake the posts of the next broker. */
void
leases_give_up(struct groups *gs)
{
    size_t at = 0;
    for (struct group *g; gs->leased > 0 && (g = groups_next(gs, &at));)
        LIST_EACH(in, &g->leases)
        {
            struct group_item *it = LIST_OF(in, struct group_item, lease);
            if (it->is_ending ? mono_since(gs->now, it->ending_since) < GROUP_STORE_TIMEOUT_MS
                              : group_is_of_hook(g))
                continue;
            list_remove(&it->end);
            lease_end(g, it);
            group_item_drop_if_done(g, it);
        }
}

/* Turns are frequent and there may be thousands of leases, so the function scans them only when the
 * earliest one may have expired. */
void
leases_tick(struct groups *gs)
{
    size_t at = 0;
    if (!mono_reached(gs->now, gs->lease_ends))
        return;
    gs->lease_ends = MONO_NEVER;
    for (struct group *g; (g = groups_next(gs, &at));)
        LIST_EACH(in, &g->leases)
        {
            struct group_item *it = LIST_OF(in, struct group_item, lease);
            if (!mono_reached(gs->now, it->until))
                gs->lease_ends = mono_min(gs->lease_ends, it->until);
            else if (it->is_ending)
                queue_ending(g, it);
            else
                fail_attempt(g, it, "its lease expired");
        }
}

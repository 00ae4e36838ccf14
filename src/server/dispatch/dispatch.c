/* dispatch.c - runs the work groups: core/groups/groups.h decides, and this file reads the log and
 * sends frames for it.
 *
 * For each group whose messages this broker hands out, two readers (dispatch_private.h) follow the
 * log. The dispatch reader reads only as many messages as workers can take now. The backlog reader
 * runs ahead to the end of the log, and counts the messages for the group's status. pending_takes.c
 * delivers the granted messages to the workers. */
#include "server/dispatch/dispatch.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/topics/filter.h"
#include "core/groups/groups_awake.h"
#include "core/groups/groups_figures.h"
#include "core/groups/groups_letters.h"
#include "core/groups/groups_owner.h"
#include "core/types/types_expiry.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"
#include "front/hook_group.h"
#include "io/entropy.h"
#include "server/core_access.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch_private.h"

#include <stdio.h>
#include <string.h>

enum {
    READERS_MAX      = 4096,
    TICK_MS          = 200,
    ROUNDS_MAX       = 8,
    PULLS_MAX        = 2000, /* messages that a backlog reader counts in one turn */
    GRANT_TIMEOUT_MS = 60000,
    AGAIN_BYTES      = GROUP_NAME_BYTES_MAX + 12,
};

struct groups *
server_groups(const struct server *s)
{
    return s->dispatch.groups->groups;
}

bool
dispatch_has_work(const struct server *s)
{
    return s->dispatch.groups->has_work;
}

void
dispatch_wake(struct server *s)
{
    s->dispatch.groups->has_work = true;
    loop_touch(s->loop);
}

static void
on_own_outcome(struct server *s, struct own_watch *w, bool is_stored)
{
    (void)w, (void)is_stored;
    dispatch_wake(s);
}

/* One watch serves all callers, because each of them asks again in the turn after it. */
bool
dispatch_awaits(struct server *s, struct own_receipt r)
{
    struct own_watch *watch = &s->dispatch.groups->watch;
    if (!own_receipt_is_pending(s, r))
        return false;
    if (!own_watch_is_running(watch))
        own_watch_begin(s, watch, r, on_own_outcome);
    return true;
}

void
dispatch_on_frame(struct server *s, const struct addr *from, struct str text)
{
    if (!questions_on_frame(s, from, text))
        groups_on_frame(server_groups(s), from, text, server_now(s));
    dispatch_wake(s);
}

static void
on_tick(void *ctx)
{
    struct server *s = ctx;
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        recent_tick(&LIST_OF(at, struct reader, in)->recent);
    }
    s->dispatch.groups->has_ticked = true;
    groups_wake_all(server_groups(s));
    dispatch_wake(s);
}

void
dispatch_clear_caches(struct server *s)
{
    audit_on_deletion(s);
    LIST_EACH(at, &s->dispatch.groups->own_workers)
    {
        const struct own_worker *w = LIST_OF(at, struct own_worker, link);
        w->on_deletion(w->ctx);
    }
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        recent_clear(&LIST_OF(at, struct reader, in)->recent);
    }
}

/* ---- start ---- */

static bool
has_mark(const void *ctx, struct mark m)
{
    return server_services(ctx)->has_record(ctx, m);
}

static bool
is_in_log(const void *ctx, struct mark m)
{
    return server_has(ctx, m);
}

void
dispatch_restore_record(struct server *s, const struct record *r)
{
    int64_t age_ms = server_wall(s).ms - r->wall.ms;
    groups_restore_record(server_groups(s), r, age_ms > 0 ? (uint64_t)age_ms : 0, server_now(s));
    groups_read_owner(server_groups(s), r);
    dispatch_schedule_restating(s, r);
    if (groups_writer_of_key(r->key) != 0)
        leftovers_on_record(&s->dispatch.groups->leftovers, r);
}

struct own_writer {
    struct server *server;
    uint64_t       writer;
};

static void
on_record_loaded(void *ctx, const struct record *r)
{
    struct own_writer *own = ctx;
    if (str_eq(r->origin, broker_origin(server_broker(own->server))) &&
        groups_writer_of_key(r->key) != 0)
        own->writer = groups_writer_of_key(r->key);
    dispatch_restore_record(own->server, r);
}

static void
on_caught_up(void *ctx)
{
    dispatch_wake(ctx);
}

static void
on_record_audited(void *damaged, const struct record *r, bool is_damaged)
{
    if (!is_damaged)
        return;
    buf_sayf(damaged, "%.*s\n", STR_ARG(r->key));
    CHECK(buf_add(damaged, r->body) == ERR_OK);
}

/* Either the key or the name in the body may have survived. */
bool
dispatch_is_group_damaged(const struct server *s, const char *name)
{
    const struct buf *damaged = &s->dispatch.groups->damaged;
    char              key[GROUP_KEY_BYTES], word[GROUP_NAME_BYTES_MAX + sizeof "  "];
    snprintf(key, sizeof key, GROUP_RECORDS "%016llx\n", (unsigned long long)hash64(str_of(name)));
    snprintf(word, sizeof word, " %s ", name);
    return damaged->n > 0 &&
           (str_holds(buf_str(damaged), str_of(key)) || str_holds(buf_str(damaged), str_of(word)));
}

void
dispatch_open(struct server *s, const struct addr *self, uint64_t nonce)
{
    struct dispatch  *h   = mem_new(sizeof *h);
    struct own_writer own = {.server = s};
    s->dispatch.groups    = h;
    h->groups             = groups_new(self, nonce, entropy_u64() | 1, has_mark, s);
    h->self               = *self;
    h->tick               = (struct loop_timer){.fire = on_tick, .ctx = s};
    h->hook               = (struct lifecycle_hook){.ctx             = s,
                                                    .on_caught_up    = on_caught_up,
                                                    .on_past_arrived = on_caught_up,
                                                    .is_idle         = dispatch_is_idle,
                                                    .hand_over       = dispatch_hand_over};
    server_add_hook(s, &h->hook);
    pool_init(&h->readers, sizeof(struct reader), READERS_MAX);
    list_init(&h->all);
    list_init(&h->awake);
    list_init(&h->own_workers);
    questions_open(s, nonce);
    leftovers_init(&h->leftovers, s);
    buf_init(&h->damaged, 0);
    if (!server_store(s))
        own.writer = nonce;
    else if (store_promises_each(server_store(s), STR(GROUP_RECORDS), on_record_loaded, &own) !=
                 ERR_OK ||
             store_promises_audit(server_store(s), STR(GROUP_RECORDS), on_record_audited,
                                  &h->damaged) != ERR_OK)
        tracef(TRACE_WARN, "the work groups could not be read from the disk: check it. Messages "
                           "that were finished may be handed out again");
    groups_resume_writer(h->groups, own.writer);
    h->has_work = true;
}

/* ---- readers ---- */

void
reader_end(struct server *s, struct reader *r)
{
    uint64_t session = r->session;
    if (r->fetch)
        server_services(s)->fetch_close(r->fetch);
    list_remove(&r->in);
    list_remove(&r->awake);
    mem_free(r->wanted);
    recent_clear(&r->recent);
    vector_fini(&r->firsts);
    pool_give(&s->dispatch.groups->readers, r);
    if (session != 0)
        s->engine->unsubscribe(s, session);
}

void
dispatch_end_readers(struct server *s)
{
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        reader_end(s, LIST_OF(at, struct reader, in));
    }
}

void
dispatch_close(struct server *s)
{
    if (!s->dispatch.groups)
        return;
    questions_close(s);
    own_watch_cancel(&s->dispatch.groups->watch);
    buf_fini(&s->dispatch.groups->damaged);
    leftovers_fini(&s->dispatch.groups->leftovers);
    groups_free(s->dispatch.groups->groups);
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        mem_free(LIST_OF(at, struct reader, in)->wanted);
        vector_fini(&LIST_OF(at, struct reader, in)->firsts);
        recent_clear(&LIST_OF(at, struct reader, in)->recent);
    }
    pool_fini(&s->dispatch.groups->readers);
    mem_free(s->dispatch.groups);
    s->dispatch.groups = NULL;
}

/* Returns the filter for the topics to which dead letters are published when the group is to
 * process them again. */
static struct str
again_topic(const struct group *g, char text[AGAIN_BYTES])
{
    snprintf(text, AGAIN_BYTES, "$again/%.*s/#", STR_ARG(group_name(g)));
    return str_of(text);
}

void
reader_restore_topic(const struct group *g, struct entry *e)
{
    char text[AGAIN_BYTES];
    if (e->topic.n == 0 || e->topic.p[0] != '$')
        return;
    struct str again = again_topic(g, text);
    again.n--;
    if (str_starts(e->topic, again)) {
        e->topic = str_cut(e->topic, again.n, e->topic.n);
    } else if (str_eq(e->topic, str_cut(again, 0, again.n - 1))) {
        struct str named = again_find_header(e->headers, STR(AGAIN_TOPIC_HEADER));
        e->topic         = named.n > 0 ? named : e->topic;
    }
}

/* Returns whether the group may meet jobs that were retried before it began anew.  A hook keeps its
 * progress when its group begins anew. */
static bool
may_have_old_retries(const struct group *g)
{
    return group_generation(g) > 0 && !group_belongs_to_hook(g) && group_ledger(g);
}

/* Returns true for a retried job whose original runs again, because the group has begun anew. */
static bool
is_replayed_as_original(const struct server *s, const struct group *g, const struct entry *copy)
{
    struct str   of       = again_find_header(copy->headers, STR(AGAIN_OF_HEADER));
    struct entry original = {.headers = copy->headers};
    struct wall  since;
    uint64_t     generation, published_ms;
    if (!may_have_old_retries(g) || !mark_parse(str_take_until(&of, ' '), &original.mark) ||
        !str_to_u64(of, &published_ms) ||
        !str_to_u64(again_find_header(copy->headers, STR(AGAIN_GENERATION_HEADER)), &generation))
        return false;
    original.wall.ms = (int64_t)published_ms;
    group_start(g, &since);
    return generation < group_rewound_generation(g) && original.wall.ms >= since.ms &&
           !server_has_removed(s, original.mark) && !entry_is_expired(&original, s->wall);
}

bool
reader_wants_topic(const struct group *g, struct str topic)
{
    struct str filter[FILTERS_MAX];
    for (uint32_t i = group_split_filter(g, filter); i-- > 0;)
        if (filter_match(filter[i], topic))
            return true;
    return false;
}

struct reader *
reader_new(struct server *s, uint64_t group, enum reader_kind kind)
{
    struct reader *r = pool_take(&s->dispatch.groups->readers);
    if (!r)
        return NULL;
    r->kind         = kind;
    r->group        = group;
    r->until        = mono_after(server_now(s), GRANT_TIMEOUT_MS);
    r->recent.bytes = &s->dispatch.groups->recent_bytes;
    list_init(&r->in);
    list_init(&r->awake);
    list_push_back(&s->dispatch.groups->all, &r->in);
    list_push_back(&s->dispatch.groups->awake, &r->awake);
    return r;
}

/* Returns how many seqs the messages cover that the reader has yet to fetch, or 0 without any. */
static uint16_t
measure_wanted_span(const struct reader *r)
{
    uint64_t first = UINT64_MAX, last = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        uint64_t seq = r->wanted[i].mark.seq;
        first        = !r->wanted[i].is_found && seq < first ? seq : first;
        last         = !r->wanted[i].is_found && seq > last ? seq : last;
    }
    return first <= last ? (uint16_t)(last - first + 1) : 0;
}

bool
reader_subscribe(struct server *s, struct reader *r, const struct vector *from, struct wall since,
                 uint64_t lsn)
{
    char                text[AGAIN_BYTES];
    const struct group *g = groups_by_id(server_groups(s), r->group);
    struct str          filter[FILTERS_MAX + 1];
    uint32_t            count = group_split_filter(g, filter);
    filter[count++]           = again_topic(g, text);
    struct own_session wanted = {.args     = {.filter       = filter,
                                              .filter_count = count,
                                              .is_early     = group_belongs_to_hook(g),
                                              .from         = FROM_CURSOR,
                                              .cursor       = *from,
                                              .cursor_stamp = server_stamp(s),
                                              .ignores_gaps = true},
                                 .ref      = READER_REF | pool_handle(r),
                                 .lsn_hint = lsn,
                                 .only_counts =
                                     (r->kind == READER_BACKLOG || r->kind == READER_RECOUNT) &&
                                     !may_have_old_retries(g) && !group_has_settled_ahead(g)};
    wanted.count_hint         = measure_wanted_span(r);
    wanted.keeps_order        = r->kind == READER_DISPATCH && group_options_of(g)->ordered_by > 0;
    if (from->count == 0) {
        wanted.args.from  = since.ms != 0 ? FROM_SINCE : FROM_EARLIEST;
        wanted.args.since = since;
    }
    r->session = server_services(s)->open_session(s, &wanted);
    return r->session != 0;
}

void
reader_fetch(struct server *s, struct reader *r)
{
    struct mark *marks = mem_new(r->count * sizeof *marks);
    for (uint32_t i = 0; i < r->count; i++)
        marks[i] = r->wanted[i].mark;
    r->fetch = server_services(s)->fetch_open(s, marks, r->count, READER_REF | pool_handle(r));
    mem_free(marks);
}

void
dispatch_on_session_ready(struct server *s, uint64_t ref)
{
    struct reader *r =
        ref & READER_REF ? pool_find(&s->dispatch.groups->readers, ref & ~READER_REF) : NULL;
    if (!r)
        return;
    r->is_at_end = false;
    list_remove(&r->awake);
    list_push_back(&s->dispatch.groups->awake, &r->awake);
    s->dispatch.groups->has_work = true;
}

/* Requests another turn of the loop without waiting for an event. */
static void
request_turn(struct server *s)
{
    s->dispatch.groups->has_work = true;
    loop_again(s->loop);
}

bool
reader_pull(struct server *s, struct reader *r, struct entry *e)
{
    enum err err = budget_is_spent(&s->share, 1) ? ERR_LIMIT
                   : r->fetch                    ? server_services(s)->fetch_next(r->fetch, e)
                                                 : s->engine->pull(s, r->session, e);
    if (err == ERR_OK)
        return true;
    if (err == ERR_LIMIT) {
        if (r->session != 0)
            s->engine->stall(s, r->session);
        request_turn(s);
        return false;
    }
    list_remove(&r->awake); /* until dispatch_on_session_ready() */
    r->is_at_end = err == ERR_MORE;
    if (err == ERR_BUSY) {
        s->dirty = true;
        loop_touch(s->loop);
    }
    return false;
}

/* ---- the coordinator ---- */

struct reader *
reader_of_group(const struct server *s, struct group *g)
{
    return pool_find(&s->dispatch.groups->readers, *group_ref(g));
}

/* A message from $again/ must match the group's filter with its original topic, because the creator
 * of the group is only known to have the right to read that filter. */
bool
reader_is_job(const struct server *s, const struct group *g, struct entry *e)
{
    bool is_plain = e->topic.n > 0 && e->topic.p[0] != '$'; /* the session has matched it already */
    const uint8_t *stored_topic = e->topic.p;
    reader_restore_topic(g, e);
    if (e->topic.p != stored_topic && is_replayed_as_original(s, g, e))
        return false;
    return e->gap_to == 0 && e->live == 0 && e->topic.n > 0 &&
           (is_plain || reader_wants_topic(g, e->topic));
}

void
reader_note_first(struct reader *r, struct mark m)
{
    if (vector_seq(&r->firsts, m.stream) == 0)
        (void)!vector_raise(&r->firsts, m);
}

uint64_t
reader_count_jobs(const struct server *s, struct reader *r, const struct group *g, struct entry *e)
{
    uint64_t count = reader_is_job(s, g, e) + (e->live == 0 ? e->lost : 0); /* see `only_counts` */
    if (count > 0)
        reader_note_first(r, e->mark);
    return count;
}

static void
read_group(struct server *s, struct reader *r, struct group *g)
{
    struct entry e;
    uint32_t     wanted = group_wanted_count(g);
    if (r->kind == READER_BACKLOG)
        wanted = PULLS_MAX;
    while (wanted > 0 && reader_pull(s, r, &e)) {
        uint64_t jobs =
            r->kind == READER_BACKLOG ? reader_count_jobs(s, r, g, &e) : reader_is_job(s, g, &e);
        if (jobs == 0)
            continue;
        wanted--;
        if (r->kind == READER_BACKLOG) {
            group_add_backlog(g, jobs);
            continue;
        }
        /* Any other expired job counts as removed. */
        if (!entry_is_expired(&e, s->wall) || group_is_done_or_held(g, e.mark)) {
            group_on_message(g, e.mark, e.wall, e.topic, e.lsn);
            if (!server_services(s)->fetch_open)
                recent_add(&r->recent, &e);
            s->dispatch.groups->has_work = true; /* a worker may be waiting for it */
        }
        if (wanted == 0) /* some of those read may be blocked by earlier ones */
            wanted = group_wanted_count(g);
    }
    if (wanted == 0 && r->kind == READER_BACKLOG)
        request_turn(s);
    if (wanted == 0)
        s->engine->stall(s, r->session);
    const struct reader *reader = reader_of_group(s, g);
    struct reader       *counter =
        reader ? pool_find(&s->dispatch.groups->readers, reader->worker) : NULL;
    if (r == counter && r->is_at_end)
        group_on_counted(g);
    if (reader && counter && reader->is_at_end && counter->is_at_end &&
        server_services(s)->are_level(s, reader->session, counter->session)) {
        group_pass_settled(g, &counter->firsts, &(struct vector){0});
        group_on_read_to_end(g);
        vector_reset(&counter->firsts);
    }
}

/* Opens a reader at the start of the group. Returns NULL if there are too many readers or
 * sessions. */
static struct reader *
open_at_start(struct server *s, const struct group *g, enum reader_kind kind)
{
    struct wall          since;
    const struct vector *from = group_start(g, &since);
    struct reader       *r    = reader_new(s, group_id(g), kind);
    if (!r || reader_subscribe(s, r, from, since, 0))
        return r;
    reader_end(s, r);
    return NULL;
}

/* Opens the group's dispatch reader and backlog reader. Both begin at the same position, so that
 * the difference between their counts is the backlog. */
static void
open_dispatcher(struct server *s, struct group *g)
{
    struct reader *r       = open_at_start(s, g, READER_DISPATCH);
    *group_ref(g)          = r ? pool_handle(r) : 0;
    struct reader *counter = r ? open_at_start(s, g, READER_BACKLOG) : NULL;
    if (counter)
        r->worker = pool_handle(counter);
    else if (r)
        reader_end(s, r); /* a later turn tries again */
}

/* ---- actions that core requests ---- */

static void
send_frame(struct server *s, struct group_action *act)
{
    if (addr_cmp(&act->to, &s->dispatch.groups->self) == 0)
        groups_on_frame(server_groups(s), &act->to, buf_str(&act->text), server_now(s));
    else /* without a route the frame is lost, and core repeats it */
        server_services(s)->send_frame(s, &act->to, buf_str(&act->text));
}

/* Carries out all actions that core has queued. Returns false if there were none. */
static bool
run_actions(struct server *s)
{
    struct group_action one;
    struct reader       next = {0};
    struct buf          dead = {0};
    bool                any  = false;
    for (; groups_next_action(server_groups(s), &one); any = true) {
        if (one.kind == GROUP_SEND)
            send_frame(s, &one);
        else if (one.kind == GROUP_ENDED)
            pending_take_on_group_ended(s, &one);
        else if (one.kind == GROUP_DEAD_LETTER)
            CHECK(buf_add(&dead, (struct str){(const uint8_t *)&one, sizeof one}) == ERR_OK);
        else if (one.worker & OWN_WORKER_BIT)
            own_worker_on_grant(s, &one);
        else
            grant_add(s, &next, &one);
        buf_fini(&one.text);
    }
    grant_start(s, &next);
    grant_start_dead_letters(s, &dead);
    return any;
}

bool
dispatch_position(const struct server *s, struct group *g, struct vector *seen)
{
    const struct reader *r = reader_of_group(s, g);
    uint64_t             stamp;
    return r && group_is_dispatched_here(g) &&
           server_services(s)->cursor(s, r->session, seen, &stamp);
}

/* ---- turns ---- */

/* Returns whether `r` is the dispatch reader or backlog reader of a group that still exists and
 * that this broker still leads. */
static bool
is_current_reader(const struct server *s, const struct reader *r, struct group *g)
{
    const struct reader *now = reader_of_group(s, g);
    return group_is_dispatched_here(g) && groups_find(server_groups(s), group_name(g)) && now &&
           (now == r || pool_find(&s->dispatch.groups->readers, now->worker) == r);
}

/* A dispatch reader whose group wants no messages would otherwise be visited in each turn. */
static void
park_if_asleep(struct reader *r, const struct group *g)
{
    if (r->kind != READER_DISPATCH || list_is_empty(&r->awake) || group_is_awake(g) ||
        group_wanted_count(g) > 0)
        return;
    list_remove(&r->awake);
    r->is_parked = true;
}

/* Makes sure that a group which this broker leads has a dispatch reader that runs. */
static void
resume_dispatcher(struct server *s, struct group *g)
{
    struct reader *r = reader_of_group(s, g);
    if (!r) {
        open_dispatcher(s, g);
    } else if (r->is_parked) {
        r->is_parked = false;
        list_remove(&r->awake);
        list_push_back(&s->dispatch.groups->awake, &r->awake);
    }
}

static void
run_readers(struct server *s, bool counts)
{
    LIST_EACH(at, &s->dispatch.groups->awake)
    {
        struct reader *r = LIST_OF(at, struct reader, awake);
        if ((r->kind == READER_BACKLOG) != counts || reader_is_of_audit(r))
            continue;
        struct group *g = groups_by_id(server_groups(s), r->group);
        if (r->kind == READER_GRANT || r->kind == READER_DEAD_LETTER) {
            grant_read(s, r);
        } else if (is_current_reader(s, r, g)) {
            read_group(s, r, g);
            park_if_asleep(r, g);
        }
    }
}

/* Ends the readers of groups that this broker no longer leads, and the readers whose granted
 * messages have not arrived within GRANT_TIMEOUT_MS, or before the broker was relieved.  With many
 * groups, it waits for the tick. */
static void
end_stale_readers(struct server *s, bool is_relieved)
{
    if (!s->dispatch.groups->has_ticked && groups_count(server_groups(s)) > GROUPS_FEW)
        return;
    s->dispatch.groups->has_ticked = false;
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        struct reader *r = LIST_OF(at, struct reader, in);
        if (r->kind == READER_DISPATCH || r->kind == READER_BACKLOG) {
            if (!is_current_reader(s, r, groups_by_id(server_groups(s), r->group)))
                reader_end(s, r);
        } else if (reader_is_of_audit(r)) {
            if (!audit_needs_reader(s, r))
                reader_end(s, r);
        } else if (mono_reached(server_now(s), r->until) ||
                   (is_relieved && r->kind == READER_GRANT)) {
            grant_give_back(s, r);
            reader_end(s, r);
        }
    }
}

/* The token that core has accepted may be that of this broker's previous process, or a successor
 * may have been elected while this process stood still.  A broker without peers has no successor,
 * and so need not wait for the election that follows its start. */
static bool
is_token_doubtful(const struct server *s, const struct coordination *cluster)
{
    if (!server_has_caught_up(s))
        return true;
    return !cluster->is_alone && (!cluster->is_confirmed || server_has_stalled(s));
}

static bool
can_store(const struct server *s)
{
    return server_services(s)->can_store(s) && !server_readiness(s).stream_problem;
}

void
dispatch_turn(struct server *s)
{
    struct dispatch    *h = s->dispatch.groups;
    struct coordination cluster;
    if (!h->has_work)
        return;
    /* Yield once, so that the settlements of workers start on their way to the disk first. The
     * workers' next messages are then read during that write. */
    h->has_yielded = s->dirty && !h->has_yielded;
    if (h->has_yielded)
        return;
    h->has_work = false;
    questions_turn(s);
    bool is_asked = delays_are_pending(s) || groups_is_report_owed(h->groups);

    if (groups_count(h->groups) == 0 && list_is_empty(&h->all) && !is_asked) {
        run_actions(s); /* tells the workers that waited for the last group */
        return;
    }
    if (h->tick.slot == 0)
        loop_timer_set(s->loop, &h->tick, mono_after(server_now(s), TICK_MS));
    server_services(s)->coordination(s, &cluster);
    const struct readiness ready = server_readiness(s);

    bool is_passive            = !server_has_caught_up(s) || server_stop_phase(s) != STOP_NONE;
    bool is_relieved           = ready.is_relieved;
    const struct groups_view v = {
        .is_asked          = is_asked,
        .is_passive        = is_passive || group_starts_settle(s) || is_relieved,
        .gives_up_leases   = is_relieved && (ready.is_overdue || !can_store(s)),
        .is_token_doubtful = is_token_doubtful(s, &cluster),
        .holds_back        = delays_are_publishing(s) && !ready.is_overdue,
        .now               = server_now(s),
        .token             = cluster.token,
        .count             = cluster.count,
        .at                = cluster.reachable,
        .slow              = cluster.slow,
        .has_older         = !server_may_limit_workers(s),
        .is_full           = !can_store(s),
        .is_in_log         = server_broker(s) ? is_in_log : NULL,
    };
    if (!server_may_group(s))
        return;
    end_stale_readers(s, is_relieved);
    if (server_stop_phase(s) == STOP_REPLICATE) /* workers may still extend their leases */
        dispatch_hand_over(s);
    int round = 0;
    for (bool any = true; any && round < ROUNDS_MAX; round += any) {
        groups_turn(h->groups, &v);
        any = run_actions(s);
        for (struct group *g = NULL; (g = groups_next_awake(h->groups, g));)
            if (group_is_dispatched_here(g))
                resume_dispatcher(s, g);
        run_readers(s, false);
        for (struct group *g = NULL; (g = groups_next_awake(h->groups, g));)
            dispatch_write_records(s, g);
    }
    run_readers(s, true); /* the backlog is counted last: workers come first */
    audit_turn(s);
    groups_let_sleep(h->groups);
    h->has_work = h->has_work || round == ROUNDS_MAX;
    delays_turn(s, groups_is_informed_leader(h->groups) && !is_passive && !is_relieved &&
                       server_readiness(s).has_caught_up);
}

#include "automation/alarms/task.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/page.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/deletions.h"
#include "front/past.h"
#include "front/releases.h"
#include "front/take.h"
#include "automation/alarms/automation.h"
#include "automation/alarms/blindness.h"
#include "automation/alarms/join.h"
#include "automation/alarms/mutes.h"
#include "automation/alarms/old_points.h"
#include "automation/alarms/search.h"
#include "automation/alarms/self_alarm.h"
#include "front/own_publish.h"
#include "server/core_access.h"
#include "server/sections/start.h"
#include "server/server_private.h"
#include "server/services.h"

enum {
    TICK_MS = 1000,
    /* A longer time between two calls means that the broker stood still, and does not count. */
    STANDSTILL_MS = 2500,
    STEPS_MAX     = 1024, /* in one call, so that clients do not wait */
    POLL_MS       = 5,
    /* The longest wait for messages that a peer has announced. */
    ANNOUNCED_MS = 1000,
    WARNING_MS   = 60000,
    /* A commit waits behind the queued pieces of scans, and 1,000 tasks may start together. */
    QUEUED_PIECES_MAX = 4,
};

enum phase { PHASE_WAITING, PHASE_RECALLING, PHASE_CATCHING_UP, PHASE_SURVEYING, PHASE_RUNNING };

/* A scan outlives its task if the store's thread is still reading for the scan. */
struct scan {
    struct newest_scan   newest; /* first, so that the callback finds the struct */
    struct filters      *filters;
    struct section_task *task; /* NULL: the result is no longer wanted */
    bool                 is_queued;
    uint32_t             taken_count;
};

/* A cursor that becomes the position once the broker's own publish `number` is answered. */
struct checkpoint {
    bool               is_taken;
    struct vector      cursor;
    uint64_t           stamp, sent_count;
    struct own_receipt output; /* of the messages up to `cursor` */
};

struct section_task {
    struct server    *server;
    struct automaton *automaton;
    struct task_owner owner;
    struct uptime     uptime;
    uint64_t          loss_count; /* of the hearing, when the timers last followed it */
    struct blindness  blindness;
    uint64_t          mutes_version;
    enum phase        phase;
    struct loop_timer timer;
    struct mono       worked_at, tick_at, warning_at;

    struct position   position; /* from RECALLING on, unless the section has been removed */
    struct checkpoint checkpoint;
    uint64_t          reader;
    struct vector unarrived;  /* the reader skips up to these messages, which were not here yet */
    uint64_t      live_stamp; /* the lowest of the live messages that this reader has taken */
    struct scan  *scan;
    struct list   turn; /* in owner.scanners */
    bool          is_at_end, needs_rescan;
    enum occasion survey;       /* SURVEY or GAP */
    struct vector surveyed;     /* the reader has passed these messages when the survey begins */
    struct own_receipt output;  /* since the reader was opened */
    enum err           refusal; /* of a publish, or OK */

    /* The messages below `free_lsn` may be read.  The next ones follow when `announced` is here. */
    uint64_t      free_lsn, next_free_lsn;
    struct vector announced;
    struct mono   announced_until;

    struct search *search;      /* may be NULL */
    struct list    search_turn; /* in owner.searchers */
    uint64_t       search_reader;

    uint64_t sent_count, saved_sent_count, removed_count;
};

static void
enter(struct section_task *t, enum phase next)
{
    static const uint8_t allowed[] = {
        [PHASE_WAITING]     = 1 << PHASE_RECALLING,
        [PHASE_RECALLING]   = 1 << PHASE_RECALLING | 1 << PHASE_CATCHING_UP,
        [PHASE_CATCHING_UP] = 1 << PHASE_RECALLING | 1 << PHASE_SURVEYING,
        [PHASE_SURVEYING]   = 1 << PHASE_RECALLING | 1 << PHASE_RUNNING,
        [PHASE_RUNNING]     = 1 << PHASE_RECALLING,
    };
    CHECK(next == PHASE_WAITING || allowed[t->phase] >> next & 1);
    t->phase                  = next;
    t->automaton->is_starting = next != PHASE_RUNNING;
}

static void
wake(struct section_task *t, uint64_t ms)
{
    struct mono at = mono_after(server_now(t->server), ms);
    if (t->timer.slot == 0 || at.ms < t->timer.at.ms)
        server_timer(t->server, &t->timer, at);
}

/* ---- publishing ---- */

static enum err
publish_output(void *ctx, const struct publish_args *args)
{
    struct section_task *t     = ctx;
    struct publish_args  keyed = *args;
    keyed.first                = &(struct outcome){0};
    if (own_receipt_count(t->output) == 0) /* the losses so far were those of others */
        t->output = own_receipt_open(t->server);
    enum err e = server_publish_own(t->server, &keyed);
    t->sent_count += e == ERR_OK;
    if (e == ERR_OK)
        own_receipt_extend(t->server, &t->output);
    else if (e != ERR_STALE && e != ERR_INVALID && e != ERR_LIMIT)
        t->refusal = e;
    return e;
}

static struct wall
find_mute_end(void *ctx, struct str topic)
{
    const struct section_task *t = ctx;
    return mutes_end(t->server, str_of(t->automaton->name), topic);
}

/* Returns true if the automaton may take a further step in this call. */
static bool
may_step(struct section_task *t, uint32_t *steps)
{
    if (t->refusal != ERR_OK)
        return false;
    bool has_room = t->server->engine->can_publish(t->server) || t->automaton->is_disk_full ||
                    !server_services(t->server)->can_store(t->server);
    if (has_room && ++*steps <= STEPS_MAX)
        return true;
    wake(t, has_room ? 0 : 1);
    return false;
}

static bool
has_lost_output(const struct section_task *t)
{
    return t->refusal != ERR_OK || own_receipt_has_loss(t->server, t->output);
}

/* ---- the position ---- */

static void
take_checkpoint(struct section_task *t)
{
    struct automaton  *a = t->automaton;
    struct checkpoint *c = &t->checkpoint;
    c->is_taken   = server_services(t->server)->cursor(t->server, t->reader, &c->cursor, &c->stamp);
    c->output     = t->output;
    c->sent_count = t->sent_count;
    for (int kind = 0; a->held_count > 0 && kind < TIMER_KINDS; kind++) {
        LIST_EACH(node, &a->rows.timers[kind])
        {
            const struct entry *held = a->kind->held(LIST_OF(node, struct row, timer));
            if (held && held->mark.seq != 0 && vector_has(&c->cursor, held->mark))
                CHECK(vector_set(&c->cursor,
                                 (struct mark){held->mark.stream, held->mark.seq - 1}) == ERR_OK);
        }
    }
}

static void
apply_checkpoint(struct section_task *t)
{
    struct checkpoint *c = &t->checkpoint;
    struct position   *p = &t->position;
    if (!start_raise_cursor(t->server, &c->cursor, &p->cursor) || c->stamp > p->stamp)
        p->stamp = c->stamp;
    CHECK(vector_copy(&p->cursor, &c->cursor) == ERR_OK);
    p->unsaved_count += c->sent_count - t->saved_sent_count;
    t->saved_sent_count = c->sent_count;
    c->is_taken         = false;
}

static bool
has_new_rule(const struct section_task *t, const struct bridge_rule *rule)
{
    return rule->to.n > 0 && !position_has_name(&t->position.out, rule->name);
}

/* Notes that the retained messages of all rules have been copied. */
static void
save_rules(struct section_task *t)
{
    const struct bridge_rules *rules = &t->automaton->rules;
    struct buf                 names = {0};
    for (uint32_t i = 0; i < rules->count && rules->at[i].to.n > 0; i++)
        buf_sayf(&names, "%.*s\n", STR_ARG(rules->at[i].name));
    if (position_replace_names(&t->position.out, &names))
        position_save(&t->position, t->server, true);
}

static void
move_position(struct section_task *t)
{
    if (t->checkpoint.is_taken && !own_receipt_is_pending(t->server, t->checkpoint.output)) {
        apply_checkpoint(t);
        if (t->automaton->held_count == 0)
            save_rules(t);
    }
    if (!t->checkpoint.is_taken && t->phase > PHASE_RECALLING)
        take_checkpoint(t);
    t->position.is_resend_due = false; /* a merge sets it, for bridges */
    if (position_is_due(&t->position, t->server))
        t->owner.save_notes(t->owner.ctx);
    position_save_if_due(&t->position, t->server);
}

/* ---- the newest messages ---- */

static void
drop_pages(struct scan *scan)
{
    while (scan->newest.count > 0)
        page_drop(scan->newest.page[--scan->newest.count]);
    scan->taken_count = 0;
}

static void
free_scan(struct scan *scan)
{
    drop_pages(scan);
    blob_drop(scan->filters);
    mem_free(scan);
}

/* Returns true if the task may queue a piece.  Otherwise, end_turn() wakes the task later. */
static bool
await_turn(struct section_task *t)
{
    if (list_is_empty(&t->turn))
        list_push_back(t->owner.scanners, &t->turn);
    const struct list *node = t->owner.scanners->next;
    for (int place = 1; place < QUEUED_PIECES_MAX && node != &t->turn; place++)
        node = node->next;
    return node == &t->turn;
}

static void
end_turn(struct section_task *t)
{
    list_remove(&t->turn);
    struct list *node = t->owner.scanners->next;
    for (int place = 1; place < QUEUED_PIECES_MAX && node != t->owner.scanners; place++)
        node = node->next;
    if (node != t->owner.scanners)
        wake(LIST_OF(node, struct section_task, turn), 0);
}

static void
on_piece_read(struct newest_scan *newest)
{
    struct scan *scan = (struct scan *)newest;
    scan->is_queued   = false;
    if (!scan->task) {
        free_scan(scan);
        return;
    }
    end_turn(scan->task);
    wake(scan->task, 0);
}

static void
end_scan(struct section_task *t)
{
    if (t->scan && t->scan->is_queued)
        t->scan->task = NULL;
    else if (t->scan)
        free_scan(t->scan);
    t->scan = NULL;
    end_turn(t);
}

/* Takes over a reference to the filters.  Without any, there is no scan. */
static void
begin_scan(struct section_task *t, struct filters *filters)
{
    end_scan(t);
    if (!filters)
        return;
    t->scan  = mem_new(sizeof *t->scan);
    *t->scan = (struct scan){
        {.filters = filters, .done = on_piece_read, .err = ERR_MORE}, filters, .task = t};
}

/* A new rule also copies the retained messages that are older than the position. */
static void
begin_recalling(struct section_task *t)
{
    const struct automaton *a = t->automaton;
    struct str              filter[2 * FILTERS_MAX + OTHER_FIELDS_MAX];
    uint32_t                count = 0;
    for (uint32_t i = 0; i < a->outputs->count; i++)
        filter[count++] = a->outputs->at[i];
    for (uint32_t i = 0; i < a->rules.count; i++)
        if (has_new_rule(t, &a->rule[i]))
            filter[count++] = a->rule[i].from;
    for (uint32_t i = 0; i < a->others.count; i++)
        filter[count++] = buf_str(&a->others.at[i].topic);
    enter(t, PHASE_RECALLING);
    t->survey       = t->needs_rescan ? OCCASION_GAP : OCCASION_SURVEY;
    t->needs_rescan = false;
    begin_scan(t, filters_new(filter, count));
}

/* A survey leaves the messages that have just arrived to the reader, which keeps their order.  With
 * a join, a new rule copies only in the survey, when the other values are known. */
static void
take_newest(struct section_task *t, const struct entry *e)
{
    struct automaton         *a         = t->automaton;
    const struct bridge_rule *rule      = bridge_rules_match(&a->rules, e->topic);
    bool                      is_survey = t->phase == PHASE_SURVEYING;
    if (server_is_deleted(t->server, e))
        return;
    if (!is_survey)
        automaton_recall(a, e);
    bool is_wanted =
        rule && headers_have_retain(e->headers) && e->body.n > 0 && has_new_rule(t, rule);
    bool is_passed = vector_has(is_survey ? &t->surveyed : &t->position.cursor, e->mark) ||
                     server_has_removed(t->server, e->mark);
    if (is_survey && (is_passed || (a->kind == &alarm_kind &&
                                    !vector_has(server_visible_vector(t->server), e->mark))))
        automaton_take(a, e, is_wanted && a->join ? OCCASION_GAP : t->survey);
    else if (!is_survey && is_wanted && is_passed && !a->join)
        automaton_take(a, e, OCCASION_ARRIVAL);
}

/* Returns true when the scan is complete. */
static bool
continue_scan(struct section_task *t, uint32_t *steps)
{
    struct scan *scan = t->scan;
    if (!scan || scan->is_queued)
        return !scan;
    for (; scan->taken_count < scan->newest.count; scan->taken_count++) {
        if (!may_step(t, steps))
            return false;
        take_newest(t, scan->newest.page[scan->taken_count]->entry);
    }
    drop_pages(scan);
    if (scan->newest.err == ERR_OK) {
        end_scan(t);
        return true;
    }
    scan->is_queued = scan->newest.err == ERR_MORE && await_turn(t);
    if (scan->is_queued)
        server_scan_newest(t->server, &scan->newest);
    else if (scan->newest.err != ERR_MORE)
        t->refusal = scan->newest.err;
    return false;
}

/* ---- the log ---- */

/* After a network cut, the readings of the other side arrive just ahead of the outputs that its
 * runner has made of them.  So the task lets the announced messages arrive before it reads on, and
 * the keys of those outputs then prevent second ones. */
static bool
may_read_on(struct section_task *t)
{
    struct server *s = t->server;
    if (s->engine->session_lsn(s, t->reader) < t->free_lsn || !server_has_others(s))
        return true;
    if (t->next_free_lsn == 0) {
        CHECK(vector_copy(&t->announced, server_latest_vector(s)) == ERR_OK);
        t->announced_until = mono_after(server_now(s), ANNOUNCED_MS);
        t->next_free_lsn   = server_lsn(s);
    }
    if (!vector_covers(server_visible_vector(s), &t->announced) &&
        !mono_reached(server_now(s), t->announced_until)) {
        wake(t, POLL_MS);
        return false;
    }
    t->free_lsn      = t->next_free_lsn;
    t->next_free_lsn = 0;
    return true;
}

static void
note_gap(struct section_task *t, struct entry *gap)
{
    if (!entry_trim_gap(gap))
        return;
    t->removed_count += gap->gap_to - gap->mark.seq + 1;
    t->needs_rescan = true;
    if (!mono_reached(server_now(t->server), t->warning_at))
        return;
    t->warning_at = mono_after(server_now(t->server), WARNING_MS);
    tracef(TRACE_WARN,
           "%s %s: messages were removed from the log before it had read them; raise the retention",
           t->automaton->kind->name, t->automaton->name);
}

/* Is this the copy of a message that the reader took when it bypassed a full disk? */
static bool
has_taken_original(const struct section_task *t, const struct entry *e)
{
    return e->lamport >= t->live_stamp && server_was_relayed(t->server, e) &&
           headers_have_line(e->headers, STR(BYPASS_HEADER));
}

/* The position may be ahead of the reader, if another broker has finished these messages. */
static void
take_entry(struct section_task *t, struct entry *e)
{
    struct automaton *a = t->automaton;
    if (e->live != 0 && e->lamport < t->live_stamp)
        t->live_stamp = e->lamport;
    if (e->gap_to != 0)
        note_gap(t, e);
    else if (!server_is_superseded(t->server, e) && !has_taken_original(t, e))
        automaton_take(a, e,
                       e->live == 0 && vector_has(&t->position.cursor, e->mark) ? OCCASION_SURVEY
                                                                                : OCCASION_ARRIVAL);
}

/* Takes the result of the last pull in this call.  Returns true at the end of the log. */
static bool
pause_reader(struct server *s, uint64_t reader, enum err err)
{
    if (err == ERR_OK)
        s->engine->stall(s, reader);
    if (err == ERR_BUSY) { /* the engine starts the read in its next turn */
        s->dirty = true;
        loop_touch(s->loop);
    }
    return err == ERR_MORE;
}

/* Returns true at the end of the log. */
static bool
read_log(struct section_task *t, uint32_t *steps)
{
    struct server *s   = t->server;
    enum err       err = ERR_OK;
    struct entry   e;
    if (t->reader == 0)
        return true;
    while (may_step(t, steps)) {
        if (join_take_stale(t->automaton) || old_points_take_found(t->automaton))
            continue;
        if (!may_read_on(t) || (err = s->engine->pull(s, t->reader, &e)) != ERR_OK)
            break;
        take_entry(t, &e);
    }
    return pause_reader(s, t->reader, err);
}

/* ---- the search for dead probes and newest points ---- */

/* A search would miss the part of the log that has yet to arrive from the peers. */
static void
begin_search(struct section_task *t)
{
    if (t->search || server_past(t->server).phase != PAST_NONE)
        return;
    t->search = search_new(t->automaton);
    if (t->search)
        list_push_back(t->owner.searchers, &t->search_turn);
}

static void
end_search(struct section_task *t)
{
    if (t->search_reader != 0) {
        map_remove(t->owner.by_session, t->search_reader, t);
        t->server->engine->unsubscribe(t->server, t->search_reader);
    }
    search_free(t->search);
    t->search        = NULL;
    t->search_reader = 0;
    list_remove(&t->search_turn);
    if (!list_is_empty(t->owner.searchers))
        wake(LIST_OF(t->owner.searchers->next, struct section_task, search_turn), 0);
}

static bool
open_search_reader(struct section_task *t)
{
    const struct filters    *filters = t->automaton->inputs;
    const struct own_session wanted  = {.args = {.filter       = filters->at,
                                                 .filter_count = filters->count,
                                                 .from         = FROM_EARLIEST,
                                                 .is_early     = true},
                                        .ref  = TASK_SESSION_REF};
    t->search_reader                 = server_services(t->server)->open_session(t->server, &wanted);
    if (t->search_reader != 0)
        map_add(t->owner.by_session, t->search_reader, t);
    return t->search_reader != 0;
}

static void
continue_search(struct section_task *t, uint32_t *steps)
{
    struct server *s   = t->server;
    enum err       err = ERR_OK;
    struct entry   e;
    if (t->owner.searchers->next != &t->search_turn ||
        (t->search_reader == 0 && !open_search_reader(t)))
        return;
    while (may_step(t, steps) && (err = s->engine->pull(s, t->search_reader, &e)) == ERR_OK)
        if (e.gap_to == 0)
            search_take(t->search, &e);
    if (!pause_reader(s, t->search_reader, err))
        return;
    if (search_finish(t->search, server_deletions(s)))
        begin_recalling(t);
    wake(t, 0);
    end_search(t);
}

/* ---- phases ---- */

static const char *
find_obstacle(const struct section_task *t)
{
    bool is_alarm = t->automaton->kind == &alarm_kind;
    if (is_alarm && (!broker_may_alarm(server_broker(t->server)) ||
                     ((t->automaton->join || t->automaton->devices) &&
                      server_find_known_older_member(t->server, RELEASE_0_4_0))))
        return "a broker of the cluster runs an older release, which would show its states to the "
               "wrong users: upgrade that broker";
    if (!is_alarm && t->phase == PHASE_WAITING &&
        !server_services(t->server)->can_store(t->server) && t->refusal != ERR_OK)
        return "the disk is full, fails or hangs, so its messages cannot be stored: check the disk";
    return NULL;
}

static bool
must_wait(const struct section_task *t)
{
    const struct automaton *a  = t->automaton;
    uint64_t                id = position_id(a->kind->name, str_of(a->name));
    return find_obstacle(t) || start_must_wait(t->server, start_subject_of_bridge(id));
}

static bool
open_reader(struct section_task *t)
{
    const struct filters *inputs = t->automaton->inputs;
    position_load(&t->position, t->server, automaton_as_owner(t->automaton));
    const struct own_session wanted = {.args = {.filter       = inputs->at,
                                                .filter_count = inputs->count,
                                                .from         = FROM_CURSOR,
                                                .cursor       = t->position.cursor,
                                                .cursor_stamp = t->position.stamp,
                                                .is_early     = true},
                                       .ref  = TASK_SESSION_REF};
    t->reader                       = server_services(t->server)->open_session(t->server, &wanted);
    if (t->reader != 0)
        map_add(t->owner.by_session, t->reader, t);
    else
        position_fini(&t->position);
    return t->reader != 0;
}

static void
close_reader(struct section_task *t)
{
    if (t->reader == 0)
        return;
    position_fini(&t->position);
    map_remove(t->owner.by_session, t->reader, t);
    t->server->engine->unsubscribe(t->server, t->reader);
    t->reader = 0;
}

/* The record of the position follows the outputs in the log, so it need not wait for them. */
static void
begin_waiting(struct section_task *t)
{
    if (t->reader != 0) {
        if (!has_lost_output(t) && t->phase > PHASE_RECALLING &&
            server_services(t->server)->can_store(t->server)) {
            take_checkpoint(t);
            if (t->checkpoint.is_taken)
                apply_checkpoint(t);
            save_rules(t);
        }
        t->owner.save_notes(t->owner.ctx);
        position_save(&t->position, t->server, true);
    }
    close_reader(t);
    end_scan(t);
    end_search(t);
    automaton_forget(t->automaton, NULL);
    t->free_lsn = t->next_free_lsn = t->loss_count = 0;
    t->checkpoint.is_taken = t->is_at_end = false;
    enter(t, PHASE_WAITING);
}

/* Returns true if any of the marks has arrived. */
static bool
drop_arrived_marks(struct section_task *t)
{
    struct vector *marks = &t->unarrived;
    const uint32_t count = marks->count;
    marks->count         = 0;
    for (uint32_t i = 0; i < count; i++)
        if (!server_has(t->server, marks->at[i]))
            marks->at[marks->count++] = marks->at[i];
    return marks->count < count;
}

/* The task of a removed alarm has no reader, and scans the states only once.  But records can tell
 * of the removal ahead of the log.  So the scan waits for the messages that were announced at the
 * task's start, for as long as a peer offers them. */
static bool
has_announced_messages(struct section_task *t)
{
    const struct vector *offered = server_latest_vector(t->server);
    for (uint32_t i = 0; i < t->announced.count; i++) {
        struct mark m = t->announced.at[i];
        if (vector_has(offered, m) && !vector_has(server_visible_vector(t->server), m)) {
            wake(t, TICK_MS / 10);
            return false;
        }
    }
    return true;
}

static void
end_waiting(struct section_task *t)
{
    if (must_wait(t) || !(t->automaton->section ? open_reader(t) : has_announced_messages(t)))
        return;
    t->refusal    = ERR_OK;
    t->live_stamp = UINT64_MAX;
    t->output     = own_receipt_open(t->server);
    if (t->reader != 0 && t->automaton->kind == &alarm_kind)
        CHECK(vector_copy(&t->unarrived, &t->position.cursor) == ERR_OK);
    (void)drop_arrived_marks(t);
    begin_recalling(t);
}

static void
follow_deletions(struct section_task *t)
{
    const struct deletions *set = server_deletions(t->server);
    if (!set || set->version == t->automaton->deletions_version)
        return;
    t->automaton->deletions_version = set->version;
    automaton_forget(t->automaton, set);
    if (t->phase != PHASE_WAITING && t->automaton->surveyed && t->automaton->kind == &alarm_kind)
        begin_recalling(t);
}

/* An alarm holds states back while it is muted or the disk is full.  The broker's own alarm treats
 * a hanging disk in the same way, even while readings wait for it, because it has to report it. */
static void
follow_mutes_and_disk(struct section_task *t, bool is_tick)
{
    struct automaton *a       = t->automaton;
    bool              is_full = !server_services(t->server)->can_store(t->server);
    uint64_t version = is_tick ? mutes_version(t->server, str_of(a->name)) : t->mutes_version;
    if (is_full && !a->is_disk_full) {
        failure_tally_add(&a->failures, BLINDNESS_FULL_DISK);
        if (mono_reached(server_now(t->server), t->warning_at))
            tracef(TRACE_WARN, "alarm %s: %s. Further failures are only counted", a->name,
                   BLINDNESS_FULL_DISK);
        t->warning_at = mono_after(server_now(t->server), WARNING_MS);
    }
    is_full |= self_alarm_is(t->server, a) && server_readiness(t->server).disk_hangs;
    if (t->phase == PHASE_RUNNING && (is_full != a->is_disk_full || version != t->mutes_version))
        a->kind->begin(a, &t->uptime);
    a->is_disk_full  = is_full;
    t->mutes_version = version;
}

/* Keeps the invariant of hearing.h.  Call it at the end of the log, where no message from before
 * the last loss is left. */
static void
follow_hearing(struct section_task *t)
{
    struct automaton *a        = t->automaton;
    struct rows      *silences = a->no_data_ms > 0 ? &a->freshness : &a->rows;
    if (automaton_due_ms(a) <= a->now_ms)
        hearing_update(t->owner.hearing, t->server);
    if (!t->owner.hearing->is_impaired)
        rows_resume(silences, a->now_ms, automaton_silence_ms(a));
    else if (t->loss_count != t->owner.hearing->loss_count)
        rows_suspend(silences, a->now_ms);
    t->loss_count = t->owner.hearing->loss_count;
}

static void
fire_timers(struct section_task *t, uint32_t *steps)
{
    struct automaton *a = t->automaton;
    if (automaton_silence_ms(a) > 0)
        follow_hearing(t);
    while (automaton_due_ms(a) <= a->now_ms && may_step(t, steps))
        automaton_fire(a);
    if (automaton_due_ms(a) != ROWS_NEVER && automaton_due_ms(a) > a->now_ms)
        wake(t, automaton_due_ms(a) - a->now_ms);
}

static void
advance(struct section_task *t)
{
    struct automaton *a     = t->automaton;
    uint32_t          steps = 0;
    if (t->phase == PHASE_RECALLING && continue_scan(t, &steps))
        enter(t, PHASE_CATCHING_UP);
    if (t->phase == PHASE_CATCHING_UP && read_log(t, &steps)) {
        enter(t, PHASE_SURVEYING);
        CHECK(vector_copy(&t->surveyed, server_visible_vector(t->server)) == ERR_OK);
        if (a->surveyed)
            blob_keep(a->surveyed);
        begin_scan(t, a->surveyed);
    }
    if (t->phase == PHASE_SURVEYING && continue_scan(t, &steps)) {
        enter(t, PHASE_RUNNING);
        a->kind->begin(a, task_uptime(t));
        a->has_begun = true;
    }
    t->is_at_end = t->phase == PHASE_RUNNING && read_log(t, &steps);
    if (t->is_at_end && t->needs_rescan && a->surveyed) {
        begin_recalling(t);
        wake(t, 0);
    } else if (t->is_at_end) {
        fire_timers(t, &steps);
        continue_search(t, &steps);
    }
}

void
task_work(struct section_task *t)
{
    struct server *s       = t->server;
    struct mono    now     = server_now(s);
    uint64_t       idle_ms = mono_since(now, t->worked_at);
    bool           is_tick = mono_reached(now, t->tick_at);
    t->automaton->now_ms += idle_ms < STANDSTILL_MS ? idle_ms : 0;
    t->automaton->wall   = server_wall(s);
    t->automaton->config = s->config;
    t->worked_at         = now;
    if (is_tick)
        t->tick_at = mono_after(now, TICK_MS);
    wake(t, mono_since(t->tick_at, now));
    follow_deletions(t);
    if (t->automaton->kind == &alarm_kind)
        follow_mutes_and_disk(t, is_tick);
    if (t->phase != PHASE_WAITING && (has_lost_output(t) || must_wait(t)))
        begin_waiting(t);
    else if (t->phase == PHASE_WAITING && (is_tick || t->refusal == ERR_OK))
        end_waiting(t);
    if (t->reader != 0)
        position_merge(&t->position, s);
    if (t->reader != 0 && is_tick)
        move_position(t);
    /* A position can arrive ahead of the log.  Only a scan finds the states that it skips. */
    if (is_tick && t->phase == PHASE_RUNNING && drop_arrived_marks(t))
        begin_recalling(t);
    if (is_tick && t->phase == PHASE_RUNNING)
        begin_search(t);
    advance(t);
    if (is_tick && t->is_at_end && t->automaton->kind == &alarm_kind) {
        self_alarm_feed(s, t->automaton);
        if (t->automaton->section)
            blindness_tick(&t->blindness, t->automaton, broker_clock(server_broker(s)));
    }
}

/* ---- for automation.c ---- */

static void
on_timer(void *task)
{
    task_work(task);
}

struct section_task *
task_start(struct server *s, struct task_owner owner, const struct uptime *uptime)
{
    struct section_task *t = mem_new(sizeof *t);
    struct automaton    *a = owner.automaton;

    *t           = (struct section_task){.server = s, .automaton = a, .owner = owner};
    t->uptime    = *uptime;
    t->timer     = (struct loop_timer){.fire = on_timer, .ctx = t};
    t->worked_at = server_now(s);
    a->publish   = publish_output;
    a->mute_end  = find_mute_end;
    a->fields    = fields_obtain_cache(&s->fields);
    a->ctx       = t;
    a->origin    = server_origin(s);
    list_init(&t->turn);
    list_init(&t->search_turn);
    server_add_announced(s, &t->announced);
    enter(t, PHASE_WAITING);
    wake(t, 0);
    return t;
}

void
task_stop(struct section_task *t)
{
    begin_waiting(t);
    loop_timer_stop(t->server->loop, &t->timer);
    vector_fini(&t->checkpoint.cursor);
    vector_fini(&t->announced);
    vector_fini(&t->surveyed);
    vector_fini(&t->unarrived);
    mem_free(t);
}

void
task_abandon(struct section_task *t)
{
    close_reader(t);
    task_stop(t);
}

bool
task_is_idle(const struct section_task *t)
{
    return t->is_at_end && !has_lost_output(t) && !own_receipt_is_pending(t->server, t->output);
}

bool
task_is_waiting(const struct section_task *t)
{
    return t->phase == PHASE_WAITING;
}

void
task_report(const struct section_task *t, struct connector_report *report)
{
    report->state   = t->phase == PHASE_RUNNING ? CONNECTOR_UP : CONNECTOR_STARTING;
    report->backlog = t->automaton->held_count;
    report->sent += t->sent_count;
    report->removed += t->removed_count;
    const char *obstacle = find_obstacle(t);
    /* While the disk merely hangs, the readings wait for it. */
    bool loses_readings = !server_services(t->server)->can_store(t->server);
    if (!obstacle && t->automaton->is_disk_full)
        obstacle = loses_readings ? BLINDNESS_FULL_DISK : NULL;
    else if (!obstacle && t->blindness.reason[0] != '\0')
        obstacle = t->blindness.reason;
    if (!obstacle)
        return;
    report->state           = CONNECTOR_PAUSED;
    report->last_error      = obstacle;
    report->last_error_time = server_wall(t->server);
}

const struct uptime *
task_uptime(struct section_task *t)
{
    hearing_add_uptime(t->owner.hearing, t->server, &t->uptime);
    return &t->uptime;
}

#include "automation/hooks/hook_audit.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/log/batch.h"
#include "core/topics/alarm_topic.h"
#include "core/types/page.h"
#include "core/types/vector.h"
#include "core/unstored.h"
#include "automation/alarms/alarm_state.h"
#include "front/cluster.h"
#include "front/deletions.h"
#include "front/past.h"
#include "front/take.h"
#include "history/decode/influx_topic.h"
#include "io/entropy.h"
#include "server/core_access.h"
#include "server/dispatch/dispatch.h"
#include "automation/expressions/fields.h"
#include "automation/hooks/hook_cache.h"
#include "automation/hooks/hook_cover.h"
#include "automation/hooks/hook_points.h"
#include "front/calm.h"
#include "server/sections/sections.h"
#include "server/server_private.h"

enum {
    ROUND_MS = 2000,
    /* Within this time, a broker notices a cut, and gets the records of a peer that is back. */
    DOUBT_MS = 10000,
    /* A disk that is full for a shorter time only delays the states, and repeats none. */
    DISKLESS_MS = 30000,
    /* Beyond these limits, the oldest notes are left out. */
    NOTES_MAX       = 100000,
    SAVED_NOTES_MAX = 2000,
};

/* An owed state. */
struct debt {
    uint64_t    lamport; /* 0: nothing is owed */
    struct mark mark;    /* zero from a restart until a scan has found the state */
    struct mono save_at;
    struct mono seen_at; /* in a batch or a scan */
};

struct note {
    struct list       link;  /* in `notes` */
    struct hook_state state; /* its Lamport time is 0 if this broker has posted nothing */
    struct mono       accepted_at;
    /* Right after a cut, the group may hand out a state that the other side has posted already.  An
     * endpoint that drops repeats by their ids then still has the previous one. */
    bool        may_be_dropped;
    struct debt debt;
    /* While the note needs a correction: the present state, and the place in `wrong`. */
    struct page *present;
    struct list  wrong_link;
};

/* A scan outlives its audit if the store's thread is still reading for the scan. */
struct scan {
    struct newest_scan newest; /* first, so that the callback finds the struct */
    struct filters    *filters;
    struct hook_audit *audit;
    struct mono        began;
};

struct hook_audit {
    struct server          *server;
    struct hook_audit_owner owner;
    struct map              by_topic;
    struct list             notes, wrong; /* the oldest first */
    uint64_t                record_id;    /* 0 until the record has been read */
    struct hook_points      points;
    struct hook_cover       cover;
    struct loop_timer       timer;
    struct scan            *scan;
    bool                    is_stalled;     /* as of the last turn */
    struct mono             diskless_since; /* MONO_NEVER: the disk works */
    uint64_t                waiting_stamp;  /* the highest of the waiting states that were taken */

    struct vector announced; /* by the peers, a round ago */
    struct mono   lagged_at; /* the last round in which the log lacked some of those messages */
    struct mono   loaded_at; /* of the notes in the record, which date from a cut */
    /* When the messages from behind the last cut had arrived, and the messages that existed then.
     */
    struct mono   healed_at;
    struct vector healed;
    /* The corrections date from before a stall.  They wait until a later scan has checked them. */
    bool     has_outdated_corrections;
    uint64_t salt; /* of the tags */
};

#define NOTE_OF(node) LIST_OF(node, struct note, link)

static enum hook_level
read_level(const struct entry *state)
{
    struct field_text reason;
    if (!alarm_state_is_on(state->body))
        return LEVEL_OFF;
    return fields_find(NULL, state->body, STR("reason"), &reason) &&
                   str_eq(reason.text, STR("no-data"))
               ? LEVEL_NO_DATA
               : LEVEL_ON;
}

struct hook_state
hook_state_of(const struct entry *e)
{
    bool is_on = alarm_state_is_on(e->body);
    if (!str_starts(e->topic, STR(ALARM_TOPICS)) || !headers_have_retain(e->headers) ||
        !(is_on || str_starts(e->body, STR(ALARM_STATE_OFF))))
        return (struct hook_state){0};
    return (struct hook_state){hash64(e->topic) | 1, e->lamport, .level = read_level(e)};
}

/* ---- the cluster ---- */

bool
hook_may_be_replaced(const struct server *s)
{
    return server_has_stalled(s) && (server_has_others(s) || !server_broker(s));
}

static bool
is_member_absent(const struct hook_audit *a)
{
    return server_is_disturbed(a->server, CALM_STOPPED | CALM_CUT);
}

/* Returns the last time at which the log may have lacked the present states. */
static struct mono
find_last_change(const struct hook_audit *a)
{
    const struct mono at = server_disturbed_at(a->server, CALM_REGROUPED | CALM_STALLED);
    return mono_reached(at, a->lagged_at) ? at : a->lagged_at;
}

static bool
is_healing(const struct hook_audit *a)
{
    return !mono_reached(a->healed_at, server_disturbed_at(a->server, CALM_HEALED));
}

/* Returns false if the log may lack the present states: a peer has just come into reach, or the
 * log lacks what the peers had a round ago. */
static bool
observe_log(struct hook_audit *a)
{
    struct mono now = server_now(a->server);
    if (!vector_covers(server_visible_vector(a->server), &a->announced))
        a->lagged_at = now;
    CHECK(vector_copy(&a->announced, server_latest_vector(a->server)) == ERR_OK);
    if (mono_since(now, find_last_change(a)) < ROUND_MS)
        return false;
    if (is_healing(a)) {
        a->healed_at = now;
        CHECK(vector_copy(&a->healed, &a->announced) == ERR_OK);
    }
    return true;
}

/* Tells the other parts of the hook that another broker may have posted states. */
static void
pass_on_doubts(struct hook_audit *a)
{
    const struct mono regrouped_at = server_disturbed_at(a->server, CALM_REGROUPED);
    if (regrouped_at.ms != 0)
        hook_flaps_doubt(&a->owner.queue->flaps, mono_after(regrouped_at, DOUBT_MS));
    a->cover.is_member_absent = is_member_absent(a);
}

/* Returns whether the other side of the last cut may have posted the message. */
static bool
precedes_healing(const struct hook_audit *a, struct mark mark)
{
    return is_healing(a) || vector_has(&a->healed, mark);
}

/* ---- notes ---- */

static void
cancel_correction(struct note *n)
{
    page_drop(n->present);
    n->present = NULL;
    list_remove(&n->wrong_link);
}

/* Takes the page over. */
static void
plan_correction(struct hook_audit *a, struct note *n, struct page *present)
{
    if (!n->present)
        list_push_back(&a->wrong, &n->wrong_link);
    page_drop(n->present);
    n->present = present;
}

static void
drop_note(struct hook_audit *a, struct note *n)
{
    cancel_correction(n);
    list_remove(&n->link);
    map_remove(&a->by_topic, n->state.topic, n);
    mem_free(n);
}

static bool
dates_from_cut(const struct hook_audit *a, const struct note *n)
{
    return n->state.lamport != 0 &&
           (mono_reached(a->loaded_at, n->accepted_at) ||
            mono_reached(server_disturbed_at(a->server, CALM_CUT), n->accepted_at));
}

static struct note *
set_note(struct hook_audit *a, struct hook_state state, bool may_be_dropped)
{
    struct note *n    = map_get(&a->by_topic, state.topic);
    struct debt  debt = n && n->debt.lamport > state.lamport ? n->debt : (struct debt){0};
    if (n || a->by_topic.count == NOTES_MAX)
        drop_note(a, n ? n : NOTE_OF(a->notes.next));
    n  = mem_new(sizeof *n);
    *n = (struct note){.state          = state,
                       .accepted_at    = server_now(a->server),
                       .may_be_dropped = may_be_dropped,
                       .debt           = debt};
    list_init(&n->wrong_link);
    list_push_back(&a->notes, &n->link);
    map_add(&a->by_topic, state.topic, n);
    if (a->timer.slot == 0)
        server_timer(a->server, &a->timer, mono_after(n->accepted_at, ROUND_MS));
    return n;
}

static struct note *
obtain_note(struct hook_audit *a, uint64_t topic)
{
    struct note *n = map_get(&a->by_topic, topic);
    return n ? n : set_note(a, (struct hook_state){.topic = topic}, false);
}

/* Does nothing if this broker has posted the state, or has posted or owes a newer one. */
static void
owe_state(struct hook_audit *a, struct hook_state state, struct mark mark, struct mono save_at)
{
    struct note *n = obtain_note(a, state.topic);
    if (state.lamport <= n->state.lamport || state.lamport < n->debt.lamport)
        return;
    if (state.lamport == n->debt.lamport)
        save_at = n->debt.save_at;
    else
        cancel_correction(n);
    n->debt = (struct debt){state.lamport, mark, save_at, server_now(a->server)};
}

bool
hook_audit_hides(struct hook_audit *a, const struct entry *state)
{
    if (!server_broker(a->server))
        return false;
    pass_on_doubts(a);
    return hook_cover_hides(&a->cover, state);
}

void
hook_audit_on_accepted(struct hook_audit *a, const struct hook_job *job)
{
    const struct hook_state state = job->state;
    const struct mark       mark  = job->lease.mark;
    hook_points_on_posted(&a->points, job->subject, mark, true);
    if (state.topic == 0 || !server_broker(a->server)) /* only the embedded engine has alarms */
        return;
    const struct note *n = map_get(&a->by_topic, state.topic);
    bool               is_news =
        n && (n->may_be_dropped || (n->state.lamport != 0 && n->state.level != state.level));
    bool is_own = str_eq(server_origin_of(a->server, mark), server_origin(a->server));
    pass_on_doubts(a);
    set_note(a, state, is_news && !is_own && precedes_healing(a, mark));
}

void
hook_audit_on_unanswered(struct hook_audit *a, const struct hook_job *job)
{
    hook_points_on_unanswered(&a->points, job->subject, job->lease.mark);
}

static void
give_up_state(struct hook_audit *a, struct hook_state state)
{
    struct note *n = map_get(&a->by_topic, state.topic);
    hook_cover_forget(&a->cover, state.topic);
    if (n && n->state.lamport <= state.lamport && n->debt.lamport <= state.lamport)
        drop_note(a, n);
}

void
hook_audit_on_dead(struct hook_audit *a, const struct hook_job *job)
{
    give_up_state(a, job->state);
    hook_points_on_posted(&a->points, job->subject, job->lease.mark, true);
}

/* A line of the record has the topic's hash, a sign, and the Lamport time.  The sign is '+' for
 * "on", '~' for "on" without data, '-' for "off", '?' if the endpoint may have any of them, and '!'
 * for a debt.  Notes cost no write as long as the cluster is healthy and they are right. */
static void
save_notes(struct hook_audit *a)
{
    struct buf body  = {0};
    uint32_t   count = 0;
    if (a->record_id == 0)
        return;
    for (struct list *node = a->notes.prev; node != &a->notes && count < SAVED_NOTES_MAX;
         node              = node->prev) {
        const struct note *n = NOTE_OF(node);
        if (n->debt.lamport != 0 && (mono_reached(server_now(a->server), n->debt.save_at) ||
                                     server_stop_phase(a->server) != STOP_NONE)) {
            buf_sayf(&body, "%016llx!%llu\n", (unsigned long long)n->state.topic,
                     (unsigned long long)n->debt.lamport);
            count++;
        }
        if (!n->present && !n->may_be_dropped && !dates_from_cut(a, n))
            continue;
        buf_sayf(&body, "%016llx%c%llu\n", (unsigned long long)n->state.topic,
                 n->may_be_dropped || n->present ? '?' : "-+~"[n->state.level],
                 (unsigned long long)n -> state.lamport);
        count++;
    }
    sections_put(a->server, SECTION_POSTED, a->record_id, body.n > 0 ? buf_str(&body) : STR(""),
                 true);
    buf_fini(&body);
}

static void
load_notes(struct hook_audit *a)
{
    a->record_id    = (a->owner.worker->group ^ sections_own_id(a->server)) | 1;
    struct str rest = sections_get(a->server, SECTION_POSTED, a->record_id), line;
    while (text_next_line(&rest, &line)) {
        struct hook_state state = {0};
        if (line.n <= DIGITS_HEX64 || !digits_read_hex64(line.p, &state.topic) ||
            !str_to_u64(str_cut(line, DIGITS_HEX64 + 1, line.n), &state.lamport))
            continue;
        if (line.p[DIGITS_HEX64] == '!') {
            owe_state(a, state, (struct mark){0}, server_now(a->server));
            continue;
        }
        state.level  = line.p[DIGITS_HEX64] == '+'   ? LEVEL_ON
                       : line.p[DIGITS_HEX64] == '~' ? LEVEL_NO_DATA
                                                     : LEVEL_OFF;
        a->loaded_at = server_now(a->server);
        set_note(a, state, line.p[DIGITS_HEX64] == '?');
    }
}

/* ---- corrections ---- */

/* A point has only its subject as `state.topic`.  A broker that no longer runs the hook must not go
 * on repeating each new version of a point. */
void
hook_audit_on_corrected(struct hook_audit *a, const struct hook_job *job, bool is_accepted)
{
    const struct hook_state state = job->state;
    if (state.lamport == 0)
        hook_points_on_posted(&a->points, state.topic, job->message->mark,
                              is_member_absent(a) || mono_since(server_now(a->server),
                                                                find_last_change(a)) < ROUND_MS);
    else if (is_accepted)
        set_note(a, state, false);
    else
        give_up_state(a, state);
    if (is_accepted && state.lane != 0 &&
        (state.lamport <= a->waiting_stamp || a->diskless_since.ms != MONO_NEVER.ms))
        hook_cover_on_unstored(&a->cover, state.topic, state.lamport);
}

/* Without a disk there are no scans, and the states in memory are all that this broker has. */
static bool
are_states_outdated(const struct hook_audit *a)
{
    return a->has_outdated_corrections && a->diskless_since.ms == MONO_NEVER.ms;
}

bool
hook_audit_is_outdated(const struct hook_audit *a, const struct hook_job *job)
{
    return hook_may_be_replaced(a->server) || (job->state.lamport != 0 && are_states_outdated(a));
}

/* Returns the lane of the note's correction, or 0. */
static uint64_t
find_lane(const struct hook_audit *a, const struct note *n)
{
    return (*a->owner.options)->merges ? hook_merge_lane_of(n->present->entry) : 0;
}

static bool
is_wanted(const struct hook_audit *a, struct entry e)
{
    return !server_is_deleted(a->server, &e) &&
           hook_options_shape(*a->owner.options, &e, a->owner.failures);
}

/* Returns false, and ends the note's correction, if the hook leaves the state out. */
static bool
screen_correction(struct hook_audit *a, struct note *n)
{
    if (is_wanted(a, *n->present->entry) &&
        (find_lane(a, n) == 0 || !hook_cover_hides(&a->cover, n->present->entry)))
        return true;
    drop_note(a, n);
    return false;
}

bool
hook_audit_confirms(struct hook_audit *a, const struct hook_job *job)
{
    struct note *n = map_get(&a->by_topic, job->state.topic);
    if (hook_audit_is_outdated(a, job) || server_stop_phase(a->server) != STOP_NONE)
        return false;
    if (job->state.lamport == 0 && !is_wanted(a, *job->message)) {
        hook_audit_on_corrected(a, job, false);
        return false;
    }
    if (job->state.lamport == 0)
        return true;
    if (!n || !n->present || n->present->entry->lamport != job->state.lamport ||
        !screen_correction(a, n))
        return false;
    hook_flaps_doubt(&a->owner.queue->flaps,
                     mono_after(server_now(a->server), (*a->owner.options)->timeout_ms));
    return true;
}

static struct page *
copy_to_page(const struct entry *e)
{
    struct page  *page = blob_new(sizeof *page + hook_cache_size_of(e));
    struct entry *copy = (struct entry *)(page + 1);
    uint8_t      *text = (uint8_t *)(copy + 1);
    *page              = (struct page){.entry = copy, .count = 1};
    *copy              = (struct entry){.mark = e->mark, .lamport = e->lamport, .wall = e->wall};
    copy->origin       = str_copy(&text, e->origin);
    copy->topic        = str_copy(&text, e->topic);
    copy->headers      = str_copy(&text, e->headers);
    copy->body         = str_copy(&text, e->body);
    return page;
}

/* Returns false if the queue has a correction for that topic or point already. */
static bool
queue_correction(struct hook_audit *a, const struct entry *e, struct hook_state state, uint64_t tag)
{
    LIST_EACH(node, &a->owner.queue->jobs)
    {
        const struct hook_job *job = LIST_OF(node, struct hook_job, link);
        if (job->correction && job->state.topic == state.topic)
            return false;
    }
    hook_queue_add_correction(a->owner.queue, copy_to_page(e), state, tag, server_wall(a->server));
    return true;
}

/* The queue gets only a part of many corrections, so that new states do not wait behind them. */
static void
queue_corrections(struct hook_audit *a)
{
    const struct hook_queue *q    = a->owner.queue;
    const uint32_t           most = (*a->owner.options)->merges ? HOOK_BATCH_MAX : HOOK_LOOKAHEAD;
    if (hook_may_be_replaced(a->server))
        return;
    LIST_EACH(node, &a->wrong)
    {
        const struct note *n = LIST_OF(node, struct note, wrong_link);
        if (q->correction_count >= most || are_states_outdated(a))
            break;
        struct hook_state state = hook_state_of(n->present->entry);
        const bool        is_first =
            n->debt.lamport != 0 && !dates_from_cut(a, n); /* the usual id will do */
        state.lane = find_lane(a, n);
        queue_correction(a, n->present->entry, state,
                         is_first ? 0 : a->salt + n->accepted_at.ms + state.topic + state.lamport);
    }
    for (bool is_new = true;
         is_new && !list_is_empty(&a->points.due) && q->correction_count < most;) {
        const struct entry *point = hook_points_next(&a->points);
        is_new =
            queue_correction(a, point, (struct hook_state){.topic = hook_points_subject(point)},
                             a->salt + server_now(a->server).ms);
    }
}

uint64_t
hook_audit_backlog(const struct hook_audit *a)
{
    uint64_t count = 0;
    LIST_EACH(node, &a->points.due)
    {
        count++;
    }
    LIST_EACH(node, &a->wrong)
    {
        count++;
    }
    return count;
}

/* ---- rounds ---- */

static bool
is_finished(const struct hook_audit *a, struct mark mark)
{
    const struct group *g = groups_find_by_id(server_groups(a->server), a->owner.worker->group);
    return g && group_is_done(g, mark);
}

static bool
posts_topic(const struct hook_options *o, struct str topic)
{
    for (uint32_t i = 0; i < o->topic.count; i++)
        if (filter_match(str_of(o->topic.at[i]), topic))
            return true;
    return false;
}

/* Records a debt if the message is a state that the hook still has to post. */
static void
owe_if_open(struct hook_audit *a, const struct entry *e)
{
    const struct group     *g = groups_find_by_id(server_groups(a->server), a->owner.worker->group);
    const struct hook_state state = hook_state_of(e);
    const struct note      *n     = map_get(&a->by_topic, state.topic);
    struct wall             since = {0};
    if (g)
        group_start(g, &since);
    bool is_open = !server_has_removed(a->server, e->mark) && !is_finished(a, e->mark) &&
                   e->wall.ms >= since.ms;
    if (state.topic != 0 && posts_topic(*a->owner.options, e->topic) &&
        (is_open || (n && n->debt.lamport == state.lamport)))
        owe_state(a, state, e->mark, mono_after(server_now(a->server), DOUBT_MS));
}

/* Ends the debts that the group has paid.  A healthy broker in standby thus needs no scan. */
static void
settle_debts(struct hook_audit *a)
{
    LIST_EACH(node, &a->notes)
    {
        struct note *n = NOTE_OF(node);
        if (n->debt.mark.seq == 0 || server_has_removed(a->server, n->debt.mark) ||
            !is_finished(a, n->debt.mark))
            continue;
        n->debt = (struct debt){0};
        if (n->state.lamport == 0 && !n->may_be_dropped && !n->present)
            drop_note(a, n);
    }
}

static bool
needs_correction(const struct hook_audit *a, const struct note *n, const struct entry *present)
{
    if (n->debt.lamport >= present->lamport)
        return n->debt.lamport == present->lamport &&
               server_has_removed(a->server, present->mark) &&
               posts_topic(*a->owner.options, present->topic);
    if (!n->may_be_dropped && (n->state.lamport == 0 || read_level(present) == n->state.level))
        return false;
    if (present->lamport < n->state.lamport) /* the posted state has been deleted */
        return false;
    /* If the present state is younger than our request, so is its own request. */
    if (mono_reached(a->healed_at, n->accepted_at) && !precedes_healing(a, present->mark))
        return false;
    return is_finished(a, present->mark);
}

/* Returns true if a note has taken the page over.  A note that is younger than the scan may also be
 * younger than the state that the scan has read. */
static bool
compare_with_note(struct hook_audit *a, struct page *page)
{
    owe_if_open(a, page->entry);
    if (hook_cover_review(&a->cover, page->entry, is_finished(a, page->entry->mark)))
        set_note(a, hook_state_of(page->entry), true);
    struct note *n = map_get(&a->by_topic, hook_state_of(page->entry).topic);
    if (n && n->debt.lamport < page->entry->lamport)
        n->debt = (struct debt){0};
    if (!n || mono_reached(n->accepted_at, a->scan->began))
        return false;
    if (!needs_correction(a, n, page->entry)) {
        cancel_correction(n);
        return false;
    }
    plan_correction(a, n, page);
    return true;
}

void
hook_audit_on_batch(struct hook_audit *a, const struct batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        if (str_starts(batch->msg[i].topic, STR(ALARM_TOPICS)) && server_broker(a->server)) {
            const struct entry state = batch_entry(batch, i, STR(""));
            owe_if_open(a, &state);
        }
        if (!influx_topic_has_prefix(batch->msg[i].topic) || !server_has_others(a->server) ||
            !posts_topic(*a->owner.options, batch->msg[i].topic))
            continue;
        struct entry e = batch_entry(batch, i, STR(""));
        e.origin       = server_origin_of(a->server, e.mark);
        if (hook_points_subject(&e) != 0)
            hook_points_add(&a->points, copy_to_page(&e));
    }
}

static void
take_waiting_states(struct hook_audit *a)
{
    const struct retained_table *waiting = &broker_unstored(server_broker(a->server))->retained;
    uint64_t                     taken   = a->waiting_stamp;
    for (uint32_t i = 0; i < waiting->count; i++) {
        const struct entry *e     = &waiting->at[i]->entry;
        uint64_t            topic = hook_state_of(e).topic;
        if (topic == 0 || e->lamport <= taken || !posts_topic(*a->owner.options, e->topic))
            continue;
        struct note *n = obtain_note(a, topic);
        n->debt        = (struct debt){0};
        plan_correction(a, n, copy_to_page(e));
        /* The broker's own sentence describes a full disk best, so it gets the first word. */
        if (find_lane(a, n) != 0 &&
            filter_match(STR(ALARM_TOPICS "+/$SYS/brokers/+/disk"), e->topic))
            screen_correction(a, n);
        a->waiting_stamp = e->lamport > a->waiting_stamp ? e->lamport : a->waiting_stamp;
    }
}

static bool
posts_without_disk(const struct hook_audit *a)
{
    return mono_since(server_now(a->server), a->diskless_since) >= DISKLESS_MS;
}

/* A merged state may have been stored a minute before the disk became full. */
static bool
has_stranded_states(const struct hook_audit *a)
{
    LIST_EACH(node, &a->notes)
    {
        if (NOTE_OF(node)->debt.lamport != 0 && !NOTE_OF(node)->present)
            return (*a->owner.options)->merges;
    }
    return false;
}

/* Replaces compare_with_note() while the group stands still, and stored states may be outdated. */
static bool
take_stranded_state(struct hook_audit *a, struct page *page)
{
    struct note *n = map_get(&a->by_topic, hook_state_of(page->entry).topic);
    if (!n || n->present || n->debt.lamport != page->entry->lamport)
        return false;
    plan_correction(a, n, page);
    return true;
}

/* Returns whether the note has been compared for long enough, as the cluster is now. */
static bool
is_beyond_doubt(const struct hook_audit *a, const struct note *n, struct mono now)
{
    if (n->present || mono_reached(n->accepted_at, now) || n->debt.lamport != 0)
        return false;
    return !server_has_others(a->server) || (mono_since(now, n->accepted_at) >= DOUBT_MS &&
                                             mono_since(now, find_last_change(a)) >= DOUBT_MS);
}

static void
end_round(struct hook_audit *a)
{
    a->has_outdated_corrections &= mono_reached(find_last_change(a), a->scan->began);
    hook_cover_end_scan(&a->cover);
    LIST_EACH(node, &a->notes)
    {
        struct debt *debt = &NOTE_OF(node)->debt;
        if (mono_reached(a->scan->began, mono_after(debt->seen_at, DOUBT_MS)))
            *debt = (struct debt){0}; /* the state has been deleted */
        if (!is_member_absent(a) && is_beyond_doubt(a, NOTE_OF(node), a->scan->began))
            drop_note(a, NOTE_OF(node));
    }
    save_notes(a);
}

static void
on_piece_read(struct newest_scan *newest)
{
    struct scan       *scan      = (struct scan *)newest;
    struct hook_audit *a         = scan->audit;
    bool               is_needed = a && server_stop_phase(a->server) == STOP_NONE;
    for (uint32_t i = 0; i < newest->count; i++)
        if (!is_needed ||
            !(posts_without_disk(a) ? take_stranded_state : compare_with_note)(a, newest->page[i]))
            page_drop(newest->page[i]);
    if (is_needed && newest->err == ERR_MORE) {
        server_scan_newest(a->server, newest);
        return;
    }
    if (is_needed && newest->err == ERR_OK && !posts_without_disk(a))
        end_round(a);
    if (a)
        a->scan = NULL;
    blob_drop(scan->filters);
    mem_free(scan);
}

/* The notes stay while a member is absent, but need not be compared all that time. */
static bool
awaits_peer(const struct hook_audit *a)
{
    LIST_EACH(node, &a->notes)
    {
        if (!is_beyond_doubt(a, NOTE_OF(node), server_now(a->server)))
            return false;
    }
    return is_member_absent(a) && !a->is_stalled && list_is_empty(&a->cover.rows);
}

static void
begin_scan(struct hook_audit *a)
{
    const struct str states  = STR(ALARM_TOPICS "#");
    struct filters  *filters = filters_new(&states, 1);
    struct mono      now     = server_now(a->server);
    a->scan                  = mem_new(sizeof *a->scan);
    *a->scan = (struct scan){{.filters = filters, .done = on_piece_read}, filters, a, now};
    server_scan_newest(a->server, &a->scan->newest);
}

static void
begin_round(void *ctx)
{
    struct hook_audit *a   = ctx;
    struct mono        now = server_now(a->server);
    if (server_stop_phase(a->server) != STOP_NONE)
        return;
    pass_on_doubts(a);
    bool is_steady = observe_log(a);
    if (is_steady)
        hook_points_review(&a->points,
                           groups_find_by_id(server_groups(a->server), a->owner.worker->group));
    if (!list_is_empty(&a->points.owed) || !list_is_empty(&a->points.due))
        server_timer(a->server, &a->timer, mono_after(now, ROUND_MS));
    settle_debts(a);
    save_notes(a);
    if (a->owner.queue->correction_count > 0) /* those that fail must hold up no others */
        queue_corrections(a);
    if (list_is_empty(&a->notes) && list_is_empty(&a->cover.rows) && !a->is_stalled &&
        a->diskless_since.ms == MONO_NEVER.ms)
        return;
    server_timer(a->server, &a->timer, mono_after(now, ROUND_MS));
    if (posts_without_disk(a))
        take_waiting_states(a);
    if (!a->scan && (posts_without_disk(a) ? has_stranded_states(a) : is_steady && !awaits_peer(a)))
        begin_scan(a);
}

void
hook_audit_set_diskless(struct hook_audit *a, bool is_diskless)
{
    is_diskless &= server_broker(a->server) != NULL;
    a->diskless_since =
        is_diskless ? mono_min(a->diskless_since, server_now(a->server)) : MONO_NEVER;
    if (is_diskless && a->timer.slot == 0)
        server_timer(a->server, &a->timer, server_now(a->server));
}

void
hook_audit_turn(struct hook_audit *a, bool is_stalled)
{
    if (server_stop_phase(a->server) != STOP_NONE) {
        settle_debts(a);
        save_notes(a);
        return;
    }
    if (a->record_id == 0 && server_broker(a->server) && sections_are_loaded(a->server))
        load_notes(a);
    a->is_stalled = is_stalled && server_broker(a->server) &&
                    str_holds(buf_str(&(*a->owner.options)->filters), STR(ALARM_TOPICS));
    if (a->is_stalled && a->timer.slot == 0)
        server_timer(a->server, &a->timer, server_now(a->server));
    if (!list_is_empty(&a->points.owed) && a->timer.slot == 0)
        server_timer(a->server, &a->timer, mono_after(server_now(a->server), ROUND_MS));
    a->has_outdated_corrections |= hook_may_be_replaced(a->server);
    if (a->owner.queue->correction_count == 0)
        queue_corrections(a);
}

/* ---- beginning and end ---- */

struct hook_audit *
hook_audit_new(struct hook_audit_owner owner)
{
    struct hook_audit *a = mem_new(sizeof *a);
    a->server            = owner.worker->server;
    a->owner             = owner;
    a->salt              = entropy_u64();
    a->diskless_since    = MONO_NEVER;
    a->timer             = (struct loop_timer){.fire = begin_round, .ctx = a};
    list_init(&a->notes);
    list_init(&a->wrong);
    hook_cover_init(&a->cover);
    hook_points_init(&a->points);
    return a;
}

void
hook_audit_free(struct hook_audit *a)
{
    LIST_EACH(node, &a->notes)
    {
        drop_note(a, NOTE_OF(node));
    }
    if (server_stop_phase(a->server) == STOP_NONE) /* the hook has been removed */
        save_notes(a);
    if (a->scan)
        a->scan->audit = NULL;
    loop_timer_stop(a->server->loop, &a->timer);
    vector_fini(&a->announced);
    vector_fini(&a->healed);
    map_fini(&a->by_topic);
    hook_cover_fini(&a->cover);
    hook_points_fini(&a->points);
    mem_free(a);
}

#include "server/dispatch/audit.h"

#include "core/groups/groups_figures.h"
#include "core/groups/groups_letters.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/types/vector.h"
#include "front/hook_group.h"
#include "server/dispatch/dispatch_private.h"
#include "server/dispatch/group_watch.h"

enum {
    REVIEW_MS  = 1000,
    PROBE_MS   = 30000,
    WAITING_MS = 5000, /* a group whose jobs are all younger keeps up, and needs no probe */
    /* After an audit, a group rests for many times as long, but at most for REST_MS_MAX.  A loss
     * is thus counted within a minute, unless one count takes over 20 s. */
    REST_MS      = 2000,
    REST_FACTOR  = 20,
    REST_MS_MAX  = 20000,
    NEAR_PERCENT = 80, /* of a limit of retention */
    /* A fast count still sees deleted messages until the store has erased them. */
    RECOUNTS_AFTER_DELETION = 2,
};

static struct reader *
find_reader(const struct server *s, uint64_t handle)
{
    return pool_find(&s->dispatch.groups->readers, handle);
}

static void
begin_pace(const struct server *s, struct audit_pace *pace, const struct reader *r)
{
    pace->reader      = pool_handle(r);
    pace->began_at    = server_now(s);
    pace->rests_until = MONO_NEVER;
}

static void
begin_rest(const struct server *s, struct audit_pace *pace)
{
    uint64_t took_ms  = mono_since(server_now(s), pace->began_at);
    pace->rests_until = mono_min(mono_after(server_now(s), REST_MS + REST_FACTOR * took_ms),
                                 mono_after(server_now(s), REST_MS_MAX));
}

static bool
is_routine_due(const struct server *s, const struct audit_pace *pace)
{
    return pace->reader == 0 || mono_since(server_now(s), pace->began_at) >= PROBE_MS;
}

/* ---- signs that messages have disappeared ---- */

static bool
has_lost_first(const struct server *s, const struct reader *counter)
{
    for (uint32_t i = 0; i < counter->firsts.count; i++)
        if (server_has_removed(s, counter->firsts.at[i]))
            return true;
    return false;
}

/* Such a rule erases messages anywhere in the log, and leaves no other sign. */
static bool
has_erasing_rule(const struct server *s, const struct str *filter, uint32_t filter_count)
{
    for (uint32_t i = 0; i < s->config->topics.count; i++) {
        const struct topic_rule *rule = &s->config->topics.rule[i];
        for (uint32_t k = 0; k < filter_count; k++)
            if ((rule->keep > 0 || rule->retention_ms > 0 || rule->expire_s > 0) &&
                filter_overlaps(rule->filter, filter[k]))
                return true;
    }
    return false;
}

static uint64_t
find_rule_ms(const struct server *s, struct str topic)
{
    for (uint32_t i = s->config->topics.count; i-- > 0;)
        if (filter_match(s->config->topics.rule[i].filter, topic))
            return s->config->topics.rule[i].retention_ms;
    return 0;
}

void
audit_on_deletion(struct server *s)
{
    s->dispatch.groups->audits.letters.recounts_owed = RECOUNTS_AFTER_DELETION;
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        LIST_OF(at, struct reader, in)->pace.recounts_owed = RECOUNTS_AFTER_DELETION;
    }
}

/* ---- the audit of a group.  Its reader has the handle of the DISPATCH reader in `worker`. ---- */

bool
audit_needs_reader(const struct server *s, const struct reader *r)
{
    if (r->kind >= READER_MERGE)
        return scan_is_needed(s, r);
    size_t        at = 0;
    struct group *g  = r->kind == READER_LETTERS ? groups_next(server_groups(s), &at)
                                                 : groups_find_by_id(server_groups(s), r->group);
    return g && group_is_dispatched_here(g) &&
           (r->kind == READER_LETTERS || (*group_ref(g) == r->worker && reader_of_group(s, g)));
}

static void
end_audit(struct server *s, struct reader *r)
{
    begin_rest(s, &find_reader(s, r->worker)->pace);
    reader_end(s, r);
}

/* Gives the reader a new session at the place where the dispatcher reads, or for a probe before the
 * open jobs.  Returns false, and leaves the reader as it is, if that is not possible now. */
static bool
move_to_dispatcher(struct server *s, struct reader *r, struct group *g)
{
    struct vector from = {0};
    struct wall   since;
    uint64_t      before   = r->session;
    bool          is_known = dispatch_position(s, g, &from);
    group_start(g, &since);
    if (r->kind == READER_PROBE)
        group_lower_to_open(g, &from);
    bool has_moved = is_known && reader_subscribe(s, r, &from, since, 0);
    if (!has_moved)
        r->session = before;
    else if (before != 0)
        s->engine->unsubscribe(s, before);
    dispatch_on_session_ready(s, READER_REF | pool_handle(r));
    vector_fini(&from);
    return has_moved;
}

static void
begin_audit(struct server *s, struct group *g)
{
    struct reader *r = reader_new(s, group_id(g), READER_PROBE);
    if (!r)
        return;
    r->worker = *group_ref(g);
    begin_pace(s, &reader_of_group(s, g)->pace, r);
    if (!move_to_dispatcher(s, r, g))
        end_audit(s, r);
}

struct probed {
    const struct server *server;
    struct vector        passed;
};

static bool
is_gone(const void *ctx, struct mark m)
{
    const struct probed *p = ctx;
    return vector_has(&p->passed, m) || server_has_removed(p->server, m);
}

static void
run_probe(struct server *s, struct reader *r, struct group *g)
{
    struct reader     *dispatcher = reader_of_group(s, g);
    struct audit_pace *pace       = &dispatcher->pace;
    struct group_job   oldest     = {0};
    struct probed      probed     = {.server = s};
    struct str         filter[FILTERS_MAX];
    struct entry       e;
    uint64_t           stamp;
    while (oldest.mark.stream == 0 && reader_pull(s, r, &e))
        if (reader_is_job(s, g, &e) && !group_is_done(g, e.mark)) {
            oldest        = (struct group_job){e.mark, e.lsn, e.wall};
            pace->rule_ms = find_rule_ms(s, e.topic);
        }
    if (oldest.mark.stream == 0 && !r->is_at_end)
        return;
    bool has_lost = server_services(s)->cursor(s, r->session, &probed.passed, &stamp) &&
                    group_on_oldest(g, oldest, is_gone, &probed);
    vector_fini(&probed.passed);
    bool recounts = has_lost || pace->recounts_owed > 0 ||
                    has_lost_first(s, find_reader(s, dispatcher->worker)) ||
                    has_erasing_rule(s, filter, group_split_filter(g, filter));
    pace->recounts_owed -= pace->recounts_owed > 0;
    r->kind = READER_RECOUNT;
    if (recounts && move_to_dispatcher(s, r, g))
        group_begin_recount(g);
    else
        end_audit(s, r);
}

static void
run_recount(struct server *s, struct reader *r, struct group *g)
{
    struct reader *dispatcher = reader_of_group(s, g);
    struct reader *counter    = find_reader(s, dispatcher->worker);
    struct entry   e;
    while (reader_pull(s, r, &e))
        r->found += reader_count_jobs(s, r, g, &e);
    if (!r->is_at_end || !counter->is_at_end ||
        !server_services(s)->are_level(s, r->session, counter->session))
        return;
    group_pass_settled(g, &counter->firsts, &r->firsts);
    (void)!vector_copy(&counter->firsts, &r->firsts);
    /* The dispatcher's session may have read some of the missing jobs ahead, and their loss would
     * be counted again when they are granted. */
    if (group_end_recount(g, r->found))
        move_to_dispatcher(s, dispatcher, g);
    end_audit(s, r);
}

/* ---- dead letters ---- */

static void
review_letters(struct server *s, bool is_wanted)
{
    struct audit_pace *pace   = &s->dispatch.groups->audits.letters;
    struct reader     *r      = find_reader(s, pace->reader);
    const struct str   filter = STR(DEAD_TOPICS "#");
    bool               is_due = !r || is_wanted || has_lost_first(s, r) ||
                  pace->recounts_owed == RECOUNTS_AFTER_DELETION ||
                  (r->firsts.count > 0 && is_routine_due(s, pace) &&
                   (pace->recounts_owed > 0 || has_erasing_rule(s, &filter, 1)));
    if (!is_due || (r && !mono_reached(server_now(s), pace->rests_until)))
        return;
    if (r)
        reader_end(s, r);
    r = reader_new(s, 0, READER_LETTERS);
    if (!r)
        return;
    const struct own_session wanted = {
        .args = {.filter = &filter, .filter_count = 1, .from = FROM_EARLIEST, .ignores_gaps = true},
        .ref  = READER_REF | pool_handle(r)};
    pace->recounts_owed -= pace->recounts_owed > 0;
    begin_pace(s, pace, r);
    groups_begin_letters(server_groups(s));
    r->session = server_services(s)->open_session(s, &wanted);
    if (r->session == 0)
        reader_end(s, r);
}

static void
read_letters(struct server *s, struct reader *r)
{
    struct audit_pace *pace = &s->dispatch.groups->audits.letters;
    struct entry       e;
    while (reader_pull(s, r, &e))
        if (e.gap_to == 0 && e.live == 0) {
            groups_on_letter(server_groups(s), &e, find_rule_ms(s, e.topic));
            reader_note_first(r, e.mark);
        }
    if (r->is_at_end && pace->rests_until.ms == MONO_NEVER.ms) {
        groups_end_letters(server_groups(s));
        begin_rest(s, pace);
    }
}

/* ---- the review of all groups, once a second ---- */

static uint64_t
age_ms_of(const struct server *s, struct group_job job)
{
    int64_t age_ms = server_wall(s).ms - job.published.ms;
    return job.mark.stream != 0 && age_ms > 0 ? (uint64_t)age_ms : 0;
}

static bool
is_job_near_retention(const struct server *s, struct group_job job, uint64_t rule_ms)
{
    uint64_t age_ms = age_ms_of(s, job);
    return job.mark.stream != 0 &&
           ((rule_ms > 0 && 100 * age_ms / rule_ms >= NEAR_PERCENT) ||
            server_services(s)->retention_percent(s, job.mark, job.lsn, age_ms) >= NEAR_PERCENT);
}

/* Each log of the engine `jetstream` has a limit of its own, so a younger job may go first. */
static bool
is_near_retention(const struct server *s, struct group *g, struct group_job oldest)
{
    const struct reader *dispatcher = reader_of_group(s, g);
    const struct vector *firsts     = &find_reader(s, dispatcher->worker)->firsts;
    if (oldest.mark.stream == 0)
        return false;
    for (uint32_t i = 0; i < firsts->count; i++)
        if (!group_is_done(g, firsts->at[i]) &&
            server_services(s)->retention_percent(s, firsts->at[i], 0, 0) >= NEAR_PERCENT)
            return true;
    return is_job_near_retention(s, oldest, dispatcher->pace.rule_ms);
}

static bool
is_audit_due(const struct server *s, struct group *g, const struct group_summary *sum)
{
    const struct reader     *dispatcher = reader_of_group(s, g);
    const struct reader     *counter    = find_reader(s, dispatcher->worker);
    const struct audit_pace *pace       = &dispatcher->pace;
    if (sum->backlog == 0 || group_belongs_to_hook(g) ||
        !mono_reached(server_now(s), pace->rests_until))
        return false;
    return sum->has_undated || sum->oldest.mark.stream == 0 ||
           server_has_removed(s, sum->oldest.mark) || has_lost_first(s, counter) ||
           pace->recounts_owed == RECOUNTS_AFTER_DELETION ||
           (age_ms_of(s, sum->oldest) >= WAITING_MS && is_routine_due(s, pace));
}

/* Returns true if the group needs an audit. */
static bool
review_group(struct server *s, struct group *g, bool may_write)
{
    struct buf          headers = {0}, body = {0};
    struct group_review review = {.summary = group_summarize(g),
                                  .now     = server_wall(s),
                                  .is_last = server_stop_phase(s) != STOP_NONE};
    review.is_near_retention =
        review.summary.backlog > 0 && is_near_retention(s, g, review.summary.oldest);
    uint64_t               rule_ms;
    const struct group_job letter   = group_oldest_letter(g, &rule_ms);
    review.is_letter_near_retention = is_job_near_retention(s, letter, rule_ms);
    if (group_review(g, &review, &headers, &body) && may_write) {
        const struct publish_args args = publish_record_args(buf_str(&headers), buf_str(&body));
        if (server_publish_own(s, &args) == ERR_OK)
            s->dispatch.groups->audits.written = own_receipt_of_last(s);
    }
    buf_fini(&headers);
    buf_fini(&body);
    return is_audit_due(s, g, &review.summary);
}

/* Also wakes the recounts, which may be waiting for the reader of their backlog. */
static uint32_t
count_running(struct server *s)
{
    uint32_t count = 0;
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        const struct reader *r = LIST_OF(at, struct reader, in);
        count += r->kind == READER_PROBE || r->kind == READER_RECOUNT;
        if (r->kind == READER_RECOUNT && r->is_at_end)
            dispatch_on_session_ready(s, READER_REF | pool_handle(r));
    }
    return count;
}

static void
review_groups(struct server *s, bool may_audit)
{
    struct audits *all        = &s->dispatch.groups->audits;
    struct groups *gs         = server_groups(s);
    size_t         at         = all->next_group;
    uint32_t       running    = may_audit ? count_running(s) : AUDITS_MAX;
    bool           needs_pass = false;
    bool may_write = server_services(s)->can_store(s) && !own_receipt_is_pending(s, all->written);
    for (uint32_t left = groups_count(gs); left > 0; left--) {
        struct group *g = groups_next(gs, &at);
        if (!g) {
            at = 0;
            g  = groups_next(gs, &at);
        }
        needs_pass |= group_needs_letter_pass(g);
        if (!reader_of_group(s, g) || !review_group(s, g, may_write) || running >= AUDITS_MAX)
            continue;
        begin_audit(s, g);
        running++;
        all->next_group = at;
    }
    if (may_audit && groups_count(gs) > 0)
        review_letters(s, needs_pass);
}

void
audit_hand_over(struct server *s)
{
    struct audits *all = &s->dispatch.groups->audits;
    if (all->review_at.ms != MONO_NEVER.ms && groups_is_informed_leader(server_groups(s)))
        review_groups(s, false);
    all->review_at = MONO_NEVER;
}

void
audit_turn(struct server *s)
{
    struct dispatch *h = s->dispatch.groups;
    if (mono_reached(server_now(s), h->audits.review_at)) {
        h->audits.review_at = mono_after(server_now(s), REVIEW_MS);
        scans_review_creations(s);
        group_watch_log(s);
        if (groups_is_informed_leader(h->groups))
            review_groups(s, true);
    }
    LIST_EACH(at, &h->awake)
    {
        struct reader *r = LIST_OF(at, struct reader, awake);
        if (!reader_is_of_audit(r) || !audit_needs_reader(s, r))
            continue;
        if (r->kind >= READER_MERGE)
            scan_run(s, r);
        else if (r->kind == READER_LETTERS)
            read_letters(s, r);
        else if (r->kind == READER_PROBE)
            run_probe(s, r, groups_by_id(h->groups, r->group));
        else
            run_recount(s, r, groups_by_id(h->groups, r->group));
    }
}

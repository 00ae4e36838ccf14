#include "front/http/jobs/search.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/groups/groups_letters.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/groups.h"
#include "front/http/http_message.h"

#include <stdio.h>

enum {
    PAGE_BYTES = 1 << 20, /* a page with this many bytes of headers and bodies is full */
    PAGE_MS    = 2000,    /* a page reads no further single jobs after this time */
    RUN_SEQS   = 256,     /* one read finds the jobs among this many successive messages */
};

enum search_stage {
    SEARCH_LEASES,
    SEARCH_BY_ID,
    SEARCH_SCAN,
    SEARCH_ATTEMPTS,
    SEARCH_LETTERS,
    SEARCH_LETTER_TEXTS,
    SEARCH_DONE,
};

const char *const job_state_name[JOB_STATES] = {
    [JOB_WAITING] = "waiting", [JOB_LEASED] = "leased",   [JOB_RETRYING] = "retrying",
    [JOB_DEAD] = "dead",       [JOB_SETTLED] = "settled",
};

static void continue_search(struct conn *c, enum search_stage stage);

static struct job_search *
search_of(struct conn *c)
{
    return ((struct http_conn *)conn_state(c))->call_state;
}

static bool
is_page(const struct job_search *s)
{
    return s->states != 0;
}

static bool
wants_state(const struct job_search *s, enum job_state state)
{
    return s->states >> state & 1;
}

static struct job *
find_job(const struct job_search *s, struct mark id)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (mark_compare(s->job[i].id, id) == 0)
            return &s->job[i];
    return NULL;
}

static struct job *
append_job(struct job_search *s, struct mark id)
{
    if ((s->count & (s->count - 1)) == 0) /* 0, or a power of two */
        s->job = mem_resize(s->job, (2 * (size_t)s->count + 1) * sizeof *s->job);
    s->job[s->count] = (struct job){.id = id};
    return &s->job[s->count++];
}

void
job_search_add(struct job_search *s, struct mark id)
{
    if (!find_job(s, id))
        append_job(s, id);
}

struct group *
job_search_group(struct conn *c, const struct job_search *s)
{
    struct group *g = groups_find_by_id(server_groups(s->server), s->group);
    if (g && group_generation(g) == s->generation)
        return g;
    http_reply_problem(c, conn_state(c), 503, "not_ready",
                       "the group was removed or rewound during this request: try again");
    return NULL;
}

void
job_reply_unknown(struct conn *c, struct mark id)
{
    char text[MARK_TEXT_BYTES], detail[300];
    mark_text(id, text);
    snprintf(detail, sizeof detail,
             "this group has no job %s: check the id, and the name of the group. The message may "
             "also have expired or been deleted. A delayed message is not a job yet: 'hearsay "
             "delayed' lists and cancels those",
             text);
    http_message_reply_unknown(c, "no_job", detail);
}

/* ---- messages ---- */

static void
keep_message(struct job_search *s, struct job *job, const struct cut_message *m, bool is_letter)
{
    if (s->body_bytes == 0)
        return;
    blob_drop(job->message.entry.blob);
    blob_keep(m->entry.blob);
    job->message   = *m;
    job->is_letter = is_letter;
    s->bytes += m->entry.headers.n + m->entry.body.n;
}

static void
accept_job(struct conn *c, const struct group *g, struct job *job, struct cut_message m)
{
    struct job_search *s = search_of(c);
    job->is_found        = server_is_job(s->server, g, &m.entry) && conn_may_read(c, m.entry.topic);
    if (!job->is_found)
        return;
    job->published = m.entry.wall;
    keep_message(s, job, &m, false);
}

static void
accept_letter(struct conn *c, struct job *job, const struct cut_message *m)
{
    if (!conn_may_read(c, m->entry.topic))
        return;
    job->is_found = true;
    job->state    = JOB_DEAD;
    job->letter   = m->entry.mark;
    keep_message(search_of(c), job, m, true);
}

/* ---- LEASES ---- */

/* The jobs beyond `seen` are left to the scan, if there is one. */
static void
list_known_jobs(struct job_search *s, const struct group *g)
{
    struct group_progress p;
    group_copy_progress(g, buf_str(&s->leases), server_now(s->server), &p);
    for (const struct job_progress *job = p.at; job && job < p.at + p.count; job++) {
        if (!wants_state(s, job->state) || vector_has(&s->after, job->mark) ||
            (wants_state(s, JOB_WAITING) && !vector_has(&p.seen, job->mark)))
            continue;
        s->has_more = s->count == s->limit;
        if (s->has_more)
            break;
        append_job(s, job->mark);
    }
    group_progress_fini(&p);
}

static void
on_leases_told(struct conn *c, const struct group_answers *answers)
{
    struct job_search  *s = search_of(c);
    const struct group *g = job_search_group(c, s);
    if (!g)
        return;
    buf_append(&s->leases, answers->text);
    s->is_partial |= answers->is_partial;
    s->ends_at = mono_after(server_now(s->server), PAGE_MS);
    list_known_jobs(s, g);
    continue_search(c, SEARCH_BY_ID);
}

/* ---- BY_ID ---- */

/* Returns the index of the last job that one read can find together with the next one.  Each read
 * takes a turn of the reader's thread, which adds up for the thousands of ids of a cancellation. */
static uint32_t
find_run_end(const struct job_search *s)
{
    const struct mark first = s->job[s->next].id;
    uint32_t          last  = s->next;
    while (s->body_bytes == 0 && last + 1 < s->count) {
        const struct mark id = s->job[last + 1].id;
        if (id.stream != first.stream || id.seq <= s->job[last].id.seq ||
            id.seq - first.seq >= RUN_SEQS)
            break;
        last++;
    }
    return last;
}

static void
on_jobs_read(struct conn *c, const struct entry *e, size_t count)
{
    struct job_search  *s = search_of(c);
    const struct group *g = job_search_group(c, s);
    if (!g)
        return;
    uint32_t last = find_run_end(s);
    for (size_t i = 0; s->next <= last; s->next++) {
        struct job *job = &s->job[s->next];
        while (i < count && e[i].mark.seq < job->id.seq)
            i++;
        if (i == count || e[i].mark.seq != job->id.seq ||
            !job_contains(&e[i], buf_str(&s->contains)))
            continue;
        const struct cut_message m = job_cut_message(&e[i], s->body_bytes);
        accept_job(c, g, job, m);
        blob_drop(m.entry.blob);
    }
    if (is_page(s) && vector_raise(&s->after, s->job[last].id) == ERR_OK && s->next < s->count &&
        (s->bytes >= PAGE_BYTES || mono_reached(server_now(s->server), s->ends_at))) {
        s->count    = s->next;
        s->has_more = true;
    }
    continue_search(c, SEARCH_BY_ID);
}

/* ---- SCAN ---- */

static void
on_page_scanned(struct conn *c, struct job_scan *scan, const struct vector *position)
{
    struct job_search        *s = search_of(c);
    const struct group       *g = job_search_group(c, s);
    const struct cut_message *m = (const void *)scan->found.p;
    if (!g)
        return;
    for (size_t i = 0; i < scan->found.n / sizeof *m; i++)
        if (wants_state(s, JOB_DEAD))
            accept_letter(c, append_job(s, job_id_in_letter(&m[i].entry)), &m[i]);
        else
            accept_job(c, g, append_job(s, m[i].entry.mark), m[i]);
    s->has_more = scan->has_more;
    (void)!vector_merge(&s->after, position); /* it has no more streams than the log */
    continue_search(c, wants_state(s, JOB_DEAD) ? SEARCH_DONE : SEARCH_ATTEMPTS);
}

static struct job_scan *
new_page_scan(const struct job_search *s)
{
    struct job_scan *scan = mem_new(sizeof *scan);
    scan->limit           = s->limit - s->count;
    scan->room_bytes      = s->bytes < PAGE_BYTES ? PAGE_BYTES - s->bytes : 0;
    scan->body_bytes      = s->body_bytes;
    scan->done            = on_page_scanned;
    buf_append(&scan->contains, buf_str(&s->contains));
    return scan;
}

static void
scan_letters(struct conn *c, const struct group *g, struct job_scan *scan,
             const struct vector *page)
{
    const struct group_ledger_names names  = group_name_ledger(g);
    const struct group             *ledger = group_ledger(g);
    const struct str                filter = str_of(names.filter);
    struct vector                   after  = {0};
    scan->states                           = JOBS_UNFINISHED;
    if (ledger) {
        group_copy_progress(ledger, STR(""), server_now(conn_server(c)), &scan->progress);
        group_finished_front(ledger, &after);
    }
    (void)!vector_merge(&after, page); /* a forged vector can only make the page repeat jobs */
    job_scan_start(
        c, scan,
        &(struct range){
            .filter = &filter, .filter_count = 1, .since = RANGE_NO_SINCE, .after = &after});
    vector_fini(&after);
}

/* Sets *last to a vector that covers all settled jobs. */
static void
find_last_settled(const struct group_progress *p, struct vector *last)
{
    CHECK(vector_copy(last, &p->seen) == ERR_OK);
    for (size_t i = 0; i < p->count; i++)
        if (p->at[i].state == JOB_SETTLED)
            (void)!vector_raise(last, p->at[i].mark);
}

static void
scan_jobs(struct conn *c, const struct job_search *s, const struct group *g)
{
    struct job_scan *scan  = new_page_scan(s);
    struct vector    after = {0}, upto = {0};
    struct str       filter[FILTERS_MAX];
    char             again[GROUP_NAME_BYTES_MAX + sizeof "$again//#"];
    struct wall      since;
    struct range     range = {.filter = filter, .since = RANGE_NO_SINCE, .after = &after};
    snprintf(again, sizeof again, "$again/%.*s/#", STR_ARG(group_name(g)));
    range.filter_count           = group_split_filter(g, filter);
    filter[range.filter_count++] = str_of(again);
    scan->states                 = s->states;
    group_copy_progress(g, buf_str(&s->leases), server_now(s->server), &scan->progress);

    const struct vector *from = group_start(g, &since);
    if (wants_state(s, JOB_SETTLED)) {
        from       = group_skipped_at_start(g);
        range.upto = &upto;
        find_last_settled(&scan->progress, &upto);
    }
    if (from->count == 0 && since.ms != 0)
        range.since = since;
    CHECK(vector_copy(&after, from) == ERR_OK);
    (void)!vector_merge(&after, &s->after);
    job_scan_start(c, scan, &range);
    vector_fini(&after);
    vector_fini(&upto);
}

/* ---- ATTEMPTS ---- */

/* The progress is looked up only now, when the results of ended leases have had time to arrive. */
static void
on_attempts_told(struct conn *c, const struct group_answers *answers)
{
    struct job_search  *s = search_of(c);
    const struct group *g = job_search_group(c, s);
    struct job_attempt  attempt;
    if (!g)
        return;
    buf_append(&s->attempts, answers->text);
    s->is_partial |= answers->is_partial;
    s->asked_at = server_wall(s->server);
    if (s->asked_count < s->count) {
        continue_search(c, SEARCH_ATTEMPTS);
        return;
    }
    for (struct str rest = buf_str(&s->attempts); group_next_attempt(&rest, &attempt);) {
        struct job         *job   = find_job(s, attempt.mark);
        struct job_attempt *known = !job ? NULL : attempt.has_failed ? &job->failure : &job->lease;
        if (known && attempt.number >= known->number)
            *known = attempt;
    }
    for (uint32_t i = 0; i < s->count; i++) {
        struct job *job = &s->job[i];
        job->progress   = group_job_progress(g, job->id, job->published, server_now(s->server));
        bool is_held    = job->lease.number > job->progress.failures;
        job->state =
            is_held && job->progress.state != JOB_SETTLED ? JOB_LEASED : job->progress.state;
    }
    continue_search(c, SEARCH_LETTERS);
}

static void
ask_about_attempts(struct conn *c, struct job_search *s, const struct group *g)
{
    struct buf question = {0};
    buf_append(&question, is_page(s) ? STR(GROUP_ASK_ATTEMPTS) : STR(GROUP_ASK_OUTCOMES));
    for (uint32_t i = 0; i < GROUP_ASKED_JOBS_MAX && s->asked_count < s->count; i++)
        group_ask_about_job(&question, s->job[s->asked_count++].id);
    server_ask_about_jobs(c, g, buf_str(&question), on_attempts_told);
    buf_fini(&question);
}

/* ---- LETTERS and LETTER_TEXTS ---- */

/* A letter may outlast its job's message.  It then stands for the job, if the client may read it.
 */
static void
on_letters_scanned(struct conn *c, struct job_scan *scan, const struct vector *position)
{
    struct job_search        *s = search_of(c);
    const struct group       *g = job_search_group(c, s);
    const struct open_letter *l = (const void *)scan->found.p;
    (void)position;
    if (!g)
        return;
    const struct group_ledger_names names    = group_name_ledger(g);
    bool                            may_read = conn_may_read_all(c, str_of(names.filter));
    buf_append(&s->letters, buf_str(&scan->found));
    for (size_t i = 0; i < scan->found.n / sizeof *l; i++) {
        struct job *job = find_job(s, l[i].job);
        job->letter     = l[i].letter;
        if (!job->is_found || job->state == JOB_SETTLED)
            job->state = JOB_DEAD;
        job->is_found |= may_read;
    }
    s->next = 0;
    continue_search(c, SEARCH_LETTER_TEXTS);
}

/* Returns false if no job can have a letter that matters. */
static bool
look_for_letters(struct conn *c, const struct job_search *s, const struct group *g)
{
    struct buf ids = {0};
    for (const struct job *job = s->job; job && job < s->job + s->count; job++)
        if (s->needs_all_letters || job->state == JOB_SETTLED || !(job->is_found || is_page(s)))
            buf_append(&ids, (struct str){(const uint8_t *)&job->id, sizeof job->id});
    if (ids.n == 0)
        return false;
    struct job_scan *scan = mem_new(sizeof *scan);
    scan->wanted_ids      = ids;
    scan->done            = on_letters_scanned;
    scan_letters(c, g, scan, &(struct vector){0});
    return true;
}

static void
on_letter_read(struct conn *c, const struct entry *e, size_t count)
{
    struct job_search *s   = search_of(c);
    struct job        *job = &s->job[s->next++];
    if (count > 0) {
        const struct cut_message m = job_cut_message(e, s->body_bytes);
        accept_letter(c, job, &m);
        blob_drop(m.entry.blob);
    }
    continue_search(c, SEARCH_LETTER_TEXTS);
}

/* ---- the stages ---- */

/* Starts the stage's next read or question.  Returns false if the stage has nothing left to do. */
static bool
run_stage(struct conn *c, struct job_search *s, const struct group *g, enum search_stage stage)
{
    switch (stage) {
    case SEARCH_LEASES:
        if (!(s->states & JOBS_UNFINISHED))
            return false;
        server_ask_about_jobs(c, g, STR(GROUP_ASK_LEASES), on_leases_told);
        return true;
    case SEARCH_BY_ID:
        if (s->next == s->count)
            return false;
        http_message_read_run(c, s->job[s->next].id, s->job[find_run_end(s)].id.seq,
                              s->body_bytes > 0 ? SIZE_MAX : 0, on_jobs_read);
        return true;
    case SEARCH_SCAN:
        if (wants_state(s, JOB_DEAD))
            scan_letters(c, g, new_page_scan(s), &s->after);
        else if (!s->has_more && (wants_state(s, JOB_WAITING) || wants_state(s, JOB_SETTLED)))
            scan_jobs(c, s, g);
        else
            return false;
        return true;
    case SEARCH_ATTEMPTS:
        if (s->count == 0)
            return false;
        ask_about_attempts(c, s, g);
        return true;
    case SEARCH_LETTERS:
        return !(s->states & JOBS_UNFINISHED) && look_for_letters(c, s, g);
    case SEARCH_LETTER_TEXTS:
        while (s->next < s->count && s->job[s->next].state != JOB_DEAD)
            s->next++;
        if (s->next == s->count || is_page(s) || s->body_bytes == 0)
            return false;
        http_message_read(c, s->job[s->next].letter, on_letter_read);
        return true;
    case SEARCH_DONE:
        s->done(c, s);
        return true;
    }
    return true;
}

/* A stage may answer the request, which frees the search. */
static void
continue_search(struct conn *c, enum search_stage stage)
{
    struct job_search  *s = search_of(c);
    const struct group *g = job_search_group(c, s);
    while (g && !run_stage(c, s, g, stage))
        stage++;
}

enum err
job_search_start(struct conn *c, struct job_search *s, const struct group *g)
{
    struct http_conn *h   = conn_state(c);
    struct mark      *ids = mem_new((s->count + 1) * sizeof *ids);
    for (uint32_t i = 0; i < s->count; i++)
        ids[i] = s->job[i].id;
    bool is_awaited = http_message_is_awaited(c, h, ids, s->count);
    mem_free(ids);
    if (is_awaited || !server_begin_job_search(c, s->is_exclusive)) {
        h->busy = false;
        return ERR_BUSY;
    }
    s->server     = conn_server(c);
    s->group      = group_id(g);
    s->generation = group_generation(g);
    s->is_partial = http_message_may_be_stale(s->server);
    continue_search(c, SEARCH_LEASES);
    return ERR_OK;
}

void
job_search_fini(struct job_search *s)
{
    if (s->server)
        server_end_job_search(s->server, s->is_exclusive);
    for (uint32_t i = 0; i < s->count; i++)
        blob_drop(s->job[i].message.entry.blob);
    mem_free(s->job);
    vector_fini(&s->after);
    buf_fini(&s->contains);
    buf_fini(&s->letters);
    buf_fini(&s->leases);
    buf_fini(&s->attempts);
}

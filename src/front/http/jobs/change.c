/* change.c - POST /groups/NAME/cancel, /retry and /discard, which change chosen jobs.
 *
 * The call first looks all jobs up, and changes nothing if one of them is unknown.  It leaves a job
 * alone whose state does not suit the verb, and says so.  Repeating a call therefore does no harm.
 *
 * A letter is discarded by cancelling it in the group's ledger (core/groups/groups_letters.h).  A
 * retried letter is cancelled there only after its job is stored again, so a call that breaks off
 * loses no job. */
#include "front/http/jobs/jobs.h"

#include "base/mem.h"
#include "core/groups/groups_letters.h"
#include "core/types/types_text.h"
#include "front/hook_group.h"
#include "front/http/http_message.h"
#include "front/http/jobs/dead_job.h"
#include "front/http/jobs/search.h"
#include "front/releases.h"
#include "front/render.h"

enum job_verb { JOB_CANCEL, JOB_RETRY, JOB_DISCARD, JOB_VERBS };
static const char *const verb_name[JOB_VERBS] = {"cancel", "retry", "discard"};

/* A call goes through these stages in this order. */
enum change_stage {
    CHANGE_SEARCHING,
    CHANGE_LEDGER,  /* creates the ledger */
    CHANGE_SENDING, /* publishes the job of one letter after the other */
    CHANGE_LETTERS, /* stores the orders for the ledger */
    CHANGE_JOBS,    /* stores those for the group */
    CHANGE_SPREADING,
};

struct job_result {
    bool        is_changed;
    struct mark new_id; /* of the job that has come from the letter */
};

struct job_change {
    struct job_search  search; /* first, as search.h requires */
    enum job_verb      verb;
    enum change_stage  stage;
    bool               is_blocked; /* a publish has got BUSY */
    uint32_t           index;      /* of the job whose letter is being sent */
    struct dead_job    sending;    /* has the mark of that letter once it is read */
    struct job_result *result;     /* for each job */
    struct mark        record;     /* the last one that is stored */
};

static struct job_change *
change_of(struct conn *c)
{
    return ((struct http_conn *)conn_state(c))->call_state;
}

/* The callbacks of the server must not publish, so the timer takes the next step. */
static void
continue_soon(struct conn *c)
{
    http_set_timer(c, conn_state(c), HTTP_TIMER_POLL, server_now(conn_server(c)));
}

/* ---- decisions ---- */

/* A hook settles its own jobs, and an order would disturb its sequence. */
static bool
changes_job(enum job_verb verb, const struct job *job, const struct group *g)
{
    if (group_belongs_to_hook(g))
        return false;
    if (verb == JOB_CANCEL)
        return JOBS_UNFINISHED >> job->state & 1;
    return verb == JOB_RETRY && job->state == JOB_RETRYING;
}

static bool
changes_letter(enum job_verb verb, const struct job *job, const struct group *g)
{
    return job->letter.stream != 0 && verb != JOB_CANCEL && !changes_job(verb, job, g);
}

/* Returns the problem that keeps the call from changing anything; its status is 0 if there is none.
 */
static struct http_problem
find_obstacle(const struct job_change *call, const struct group *g)
{
    const struct job_search *s      = &call->search;
    const struct group      *ledger = group_ledger(g);
    uint32_t                 jobs = 0, waiting = 0, letters = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        jobs += changes_job(call->verb, &s->job[i], g);
        waiting += changes_job(call->verb, &s->job[i], g) && s->job[i].state == JOB_WAITING;
        letters += changes_letter(call->verb, &s->job[i], g);
    }
    const char *older = server_find_older_member(s->server, RELEASE_0_6_0);
    if (call->verb == JOB_RETRY && jobs > 0 && older)
        return (struct http_problem){409, "older_broker", older};
    /* The dispatcher has passed the jobs that have had an attempt, so they leave no entry. */
    if (waiting > 0 && !group_may_cancel(g, waiting))
        return (struct http_problem){
            507, "too_many",
            "15,000 jobs are cancelled ahead of the workers, which is the limit: wait until the "
            "workers have passed them, or skip all waiting jobs with a rewind"};
    if (letters > 0 && ledger && !group_may_cancel(ledger, letters))
        return (struct http_problem){
            507, "too_many",
            "15,000 dead letters are retried or discarded ahead of older ones, which is the limit: "
            "retry or discard all of the rest at once"};
    return (struct http_problem){0};
}

/* ---- the answer ---- */

static void
on_change_spread(struct conn *c, const struct group_answers *answers)
{
    struct http_conn        *h     = conn_state(c);
    const struct job_change *call  = change_of(c);
    const struct job_search *s     = &call->search;
    uint32_t                 count = 0;
    (void)answers;
    buf_reset(&h->text);
    render(&h->text, STR("{\"jobs\":["));
    for (uint32_t i = 0; i < s->count; i++) {
        render(&h->text, i > 0 ? STR(",{\"id\":") : STR("{\"id\":"));
        render_mark(&h->text, s->job[i].id);
        render_string(&h->text, "was", str_of(job_state_name[s->job[i].state]));
        render_key(&h->text, "changed");
        render(&h->text, call->result[i].is_changed ? STR("true") : STR("false"));
        if (call->result[i].new_id.stream != 0) {
            render_key(&h->text, "new_id");
            render_mark(&h->text, call->result[i].new_id);
        }
        render(&h->text, STR("}"));
        count += call->result[i].is_changed;
    }
    render(&h->text, STR("]"));
    render_count(&h->text, "changed", count);
    if (s->is_partial)
        render(&h->text, STR(",\"partial\":true"));
    render(&h->text, STR("}\n"));
    http_reply_json(c, h, buf_str(&h->text));
}

/* ---- the stages.  Each returns the result of its publish, or NOTFOUND if it is complete. ---- */

static enum err
open_ledger(struct conn *c, const struct job_change *call, const struct group *g)
{
    struct group_refusal refusal;
    bool                 is_needed = false;
    for (uint32_t i = 0; i < call->search.count; i++)
        is_needed |= changes_letter(call->verb, &call->search.job[i], g);
    enum err e = is_needed ? dead_jobs_open_ledger(c, g, &refusal) : ERR_NOTFOUND;
    return e == ERR_INVALID ? http_refuse_group_call(c, conn_state(c), &refusal) : e;
}

/* A letter that has disappeared, or that the group would not take as a job, is left alone. */
static void
on_letter_read(struct conn *c, const struct entry *e, size_t count)
{
    struct job_change  *call = change_of(c);
    const struct group *g    = job_search_group(c, &call->search);
    if (!g)
        return;
    if (count > 0)
        dead_job_init(&call->sending, e);
    if (count == 0 || dead_job_is_foreign(&call->sending, g)) {
        dead_job_fini(&call->sending);
        call->index++;
    }
    continue_soon(c);
}

static enum err
send_next_letter(struct conn *c, struct job_change *call, const struct group *g)
{
    const struct job_search *s = &call->search;
    struct http_problem      problem;
    while (call->index < s->count && !changes_letter(call->verb, &s->job[call->index], g))
        call->index++;
    if (call->index == s->count || call->verb != JOB_RETRY)
        return ERR_NOTFOUND;
    if (call->sending.letter.stream == 0) {
        http_message_read(c, s->job[call->index].letter, on_letter_read);
        return ERR_OK;
    }
    enum err e = dead_job_publish(c, &call->sending, group_name(g), s->generation, &problem);
    if (e != ERR_OK && e != ERR_BUSY)
        http_reply_problem_with(c, conn_state(c), &problem, NULL);
    return e == ERR_BUSY ? e : ERR_OK;
}

static void
cancel_letters(const struct job_search *s, struct group *ledger, struct mark job)
{
    const struct open_letter *l = (const void *)s->letters.p;
    for (size_t i = 0; i < s->letters.n / sizeof *l; i++)
        if (mark_compare(l[i].job, job) == 0)
            group_cancel_job(ledger, l[i].letter);
}

/* The letters that were sent are cancelled a second time, so that there is a record to wait for. */
static enum err
store_letter_orders(struct conn *c, struct job_change *call, const struct group *g)
{
    struct group *ledger     = group_ledger(g);
    bool          has_orders = false;
    for (uint32_t i = 0; ledger && i < call->search.count; i++) {
        const struct job *job = &call->search.job[i];
        if (!changes_letter(call->verb, job, g) ||
            (call->verb == JOB_RETRY && call->result[i].new_id.stream == 0))
            continue;
        cancel_letters(&call->search, ledger, job->id);
        call->result[i].is_changed = has_orders = true;
    }
    return has_orders ? server_group_write(c, ledger, HTTP_REF_CALL) : ERR_NOTFOUND;
}

static enum err
store_job_orders(struct conn *c, struct job_change *call, struct group *g)
{
    bool has_orders = false;
    for (uint32_t i = 0; i < call->search.count; i++) {
        const struct job *job = &call->search.job[i];
        if (!changes_job(call->verb, job, g))
            continue;
        (call->verb == JOB_CANCEL ? group_cancel_job : group_retry_job_now)(g, job->id);
        call->result[i].is_changed = has_orders = true;
    }
    return has_orders ? server_group_write(c, g, HTTP_REF_CALL) : ERR_NOTFOUND;
}

static enum err
run_stage(struct conn *c, struct job_change *call, struct group *g)
{
    switch (call->stage) {
    case CHANGE_SEARCHING:
        break;
    case CHANGE_LEDGER:
        return open_ledger(c, call, g);
    case CHANGE_SENDING:
        return send_next_letter(c, call, g);
    case CHANGE_LETTERS:
        return store_letter_orders(c, call, g);
    case CHANGE_JOBS:
        return store_job_orders(c, call, g);
    case CHANGE_SPREADING:
        if (call->record.stream != 0)
            server_spread_change(c, group_id(g), &call->record, on_change_spread);
        else
            on_change_spread(c, NULL);
        return ERR_OK;
    }
    return ERR_NOTFOUND;
}

/* ---- events ---- */

static void
reply_failure(struct conn *c, enum err e)
{
    const struct http_problem problem = http_publish_problem(c, e);
    http_reply_problem_with(c, conn_state(c), &problem, NULL);
}

/* After OK, the request may have been answered, and the call freed. */
static void
on_deadline(struct conn *c, struct http_conn *h)
{
    struct job_change *call = h->call_state;
    enum err           e;
    http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);
    struct group *g = job_search_group(c, &call->search);
    if (!g)
        return;
    while ((e = run_stage(c, call, g)) == ERR_NOTFOUND)
        call->stage++;
    if (e == ERR_BUSY)
        call->is_blocked = true;
    else if (e != ERR_OK)
        reply_failure(c, e);
}

static void
on_resume(struct conn *c, struct http_conn *h)
{
    struct job_change *call = h->call_state;
    if (call->is_blocked)
        continue_soon(c);
    call->is_blocked = false;
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    struct job_change *call = h->call_state;
    if (o->err != ERR_OK) {
        reply_failure(c, o->err);
        return;
    }
    if (call->stage == CHANGE_SENDING) {
        const struct group *g =
            groups_find_by_id(server_groups(conn_server(c)), call->search.group);
        if (g && group_ledger(g))
            cancel_letters(&call->search, group_ledger(g), call->search.job[call->index].id);
        call->result[call->index++].new_id = o->mark;
        dead_job_fini(&call->sending);
    } else {
        call->record = o->mark;
        call->stage++;
    }
    continue_soon(c);
}

static void
on_jobs_found(struct conn *c, struct job_search *s)
{
    struct job_change  *call = change_of(c);
    const struct group *g    = job_search_group(c, s);
    if (!g)
        return;
    for (uint32_t i = 0; i < s->count; i++)
        if (!s->job[i].is_found) {
            job_reply_unknown(c, s->job[i].id);
            return;
        }
    const struct http_problem problem = find_obstacle(call, g);
    call->result                      = mem_new(s->count * sizeof *call->result);
    if (problem.status != 0)
        http_reply_problem_with(c, conn_state(c), &problem, NULL);
    else
        continue_soon(c);
}

static void
free_change(struct http_conn *h)
{
    struct job_change *call = h->call_state;
    job_search_fini(&call->search);
    dead_job_fini(&call->sending);
    mem_free(call->result);
    mem_free(call);
}

static const struct solo_call change_call = {.answer   = on_stored,
                                             .deadline = on_deadline,
                                             .resume   = on_resume,
                                             .ousted   = http_call_abort,
                                             .close    = free_change};

/* ---- the request ---- */

static enum job_verb
find_verb(struct str text)
{
    enum job_verb verb = JOB_CANCEL;
    while (verb < JOB_VERBS && !str_eq(text, str_of(verb_name[verb])))
        verb++;
    return verb;
}

bool
http_is_job_verb(struct str verb)
{
    return find_verb(verb) < JOB_VERBS;
}

static bool
read_ids(struct str list, struct job_search *s)
{
    struct mark m;
    uint32_t    count = 0;
    for (struct str id; str_next_item(&list, &id); job_search_add(s, m))
        if (++count > JOBS_AT_ONCE_MAX || !mark_parse(id, &m))
            return false;
    return count > 0;
}

enum err
http_change_jobs(struct conn *c, struct http_conn *h, struct str verb,
                 const struct group_request *request)
{
    const enum job_verb      wanted  = find_verb(verb);
    const enum group_purpose purpose = wanted == JOB_RETRY     ? GROUP_TO_RETRY
                                       : wanted == JOB_DISCARD ? GROUP_TO_DISCARD
                                                               : GROUP_TO_CONTROL;
    struct group_refusal     refusal;
    const struct group      *g = group_request_find(c, request->name, purpose, &refusal);
    if (!g)
        return http_refuse_group_call(c, h, &refusal);
    struct job_change *call = mem_new(sizeof *call);
    h->call                 = &change_call;
    h->call_state           = call;
    call->verb              = wanted;
    call->search            = (struct job_search){.needs_all_letters = call->verb != JOB_CANCEL,
                                                  .is_exclusive      = call->verb == JOB_RETRY,
                                                  .done              = on_jobs_found};
    if (read_ids(request->ids, &call->search))
        return job_search_start(c, &call->search, g);
    http_refuse_parameter(c, "id must be the ids of 1 to 1000 jobs, with commas between them");
    return ERR_OK;
}

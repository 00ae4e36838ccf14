/* show.c - GET /groups/NAME/jobs and GET /groups/NAME/jobs/ID (docs/reference/JOBS.md). */
#include "front/http/jobs/jobs.h"

#include "base/mem.h"
#include "codec/cursor.h"
#include "core/groups/groups_letters.h"
#include "core/types/types_text.h"
#include "front/access.h"
#include "front/http/http_message.h"
#include "front/http/jobs/search.h"
#include "front/render.h"

enum { LISTED_BODY_BYTES = 4 << 10, SHOWN_BODY_BYTES = 256 << 10 };

enum { STATE, LIMIT, PAGE, CONTAINS };
static const struct http_param rows[] = {
    /* The first words are in the order of enum job_state. */
    [STATE]    = HTTP_PARAM("state", CHOICE, "the state of the wanted jobs; unfinished by default",
                            .schema = "'waiting'|'leased'|'retrying'|'dead'|'settled'|'unfinished'",
                            .preset = JOB_STATES, .is_single = true, .has_near_misses = true),
    [LIMIT]    = HTTP_PARAM("limit", NUMBER, "the most jobs", .min = 1, .max = JOBS_AT_ONCE_MAX,
                            .preset = 100),
    [PAGE]     = HTTP_PARAM("page", TEXT, HTTP_FROM_HELP),
    [CONTAINS] = HTTP_PARAM(
        "contains", SPACED,
        "only jobs with this text in the topic, the body or a dead one's reason", .max = 256),
};
const struct http_params http_jobs_params = {HTTP_ROWS(rows)};

/* ---- one job as JSON ---- */

/* Continues the object of the message that `out` ends with. */
static void
reopen_message(const struct entry *e, size_t whole_bytes, struct buf *out)
{
    out->n--;
    if (whole_bytes > e->body.n)
        render_count(out, "whole_bytes", whole_bytes);
}

/* Parses the value of AGAIN_OF_HEADER, or returns false. */
static bool
find_earlier_job(struct str headers, struct mark *id, struct wall *published)
{
    struct str text = again_find_header(headers, STR(AGAIN_OF_HEADER));
    uint64_t   ms;
    if (!mark_parse(str_take_until(&text, ' '), id) || !str_to_u64(text, &ms))
        return false;
    published->ms = (int64_t)ms;
    return true;
}

static void
render_letter(const struct cut_message *m, struct buf *out)
{
    const struct entry *letter  = &m->entry;
    struct entry        job     = *letter;
    struct buf          headers = {0};
    uint64_t            attempts;
    job.topic   = server_unwrap_dead_letter(letter, &headers);
    job.headers = buf_str(&headers);
    find_earlier_job(job.headers, &job.mark, &job.wall);
    job.mark = job_id_in_letter(letter);
    render_message_without_stamp(out, &job); /* a letter does not keep that of its job */
    reopen_message(&job, m->whole_bytes, out);
    if (str_to_u64(letter_find_header(letter->headers, STR("meta-dead-attempts: ")), &attempts))
        render_count(out, "attempt", attempts);
    render_string(out, "reason", letter_find_header(letter->headers, STR("meta-dead-reason: ")));
    render_time(out, "failed_at", letter->wall);
    render_key(out, "letter_id");
    render_mark(out, letter->mark);
    buf_fini(&headers);
}

static struct wall
shift_time(struct wall time, int64_t ms)
{
    return (struct wall){time.ms + ms};
}

static void
render_attempts(const struct job_search *s, const struct job *job, struct buf *out)
{
    bool                      is_leased = job->state == JOB_LEASED;
    const struct job_attempt *last      = is_leased ? &job->lease : &job->failure;
    render_count(out, "attempt", job->progress.failures + is_leased);
    if (last->number > 0 && last->worker.n > 0) {
        render_string(out, "worker", last->worker);
        render_string(out, "broker", last->broker);
    }
    if (is_leased && last->number > 0) {
        render_time(out, "leased_at", shift_time(s->asked_at, -(int64_t)last->ago_ms));
        render_time(out, "lease_ends", shift_time(s->asked_at, (int64_t)last->left_ms));
    }
    if (job->state == JOB_RETRYING) {
        uint64_t wait_ms = mono_since(job->progress.not_before, server_now(s->server));
        render_time(out, "next_attempt", shift_time(server_wall(s->server), (int64_t)wait_ms));
    }
    if (job->failure.number > 0) {
        render_string(out, "reason", job->failure.reason);
        render_time(out, "failed_at", shift_time(s->asked_at, -(int64_t)job->failure.ago_ms));
    }
}

/* Appends the job's object without its closing brace. */
static void
render_job(const struct job_search *s, const struct job *job, struct buf *out)
{
    struct mark earlier;
    if (job->is_letter) {
        render_letter(&job->message, out);
    } else {
        render_message(out, &job->message.entry, STR(""));
        reopen_message(&job->message.entry, job->message.whole_bytes, out);
        if (job->state != JOB_DEAD && job->state != JOB_SETTLED)
            render_attempts(s, job, out);
        if (find_earlier_job(job->message.entry.headers, &earlier, &(struct wall){0})) {
            render_key(out, "retry_of");
            render_mark(out, earlier);
        }
    }
    render_string(out, "state", str_of(job_state_name[job->state]));
}

/* ---- the calls ---- */

static void
free_search(struct http_conn *h)
{
    job_search_fini(h->call_state);
    mem_free(h->call_state);
}

static struct job_search *
begin_search(struct http_conn *h)
{
    static const struct solo_call call = {.ousted = http_call_abort, .close = free_search};
    h->call                            = &call;
    return h->call_state               = mem_new(sizeof(struct job_search));
}

static void
end_answer(struct conn *c, struct http_conn *h, const struct job_search *s)
{
    if (s->is_partial)
        render(&h->text, STR(",\"partial\":true"));
    render(&h->text, STR("}\n"));
    http_reply_json(c, h, buf_str(&h->text));
}

/* A job may have changed its state since it was put on the page. */
static void
reply_with_page(struct conn *c, struct job_search *s)
{
    struct http_conn *h = conn_state(c);
    buf_reset(&h->text);
    render(&h->text, STR("{\"jobs\":["));
    for (uint32_t i = 0, shown = 0; i < s->count; i++) {
        if (!s->job[i].message.entry.blob || !(s->states >> s->job[i].state & 1))
            continue;
        render(&h->text, shown++ > 0 ? STR(",") : STR(""));
        render_job(s, &s->job[i], &h->text);
        render(&h->text, STR("}"));
    }
    render(&h->text, STR("]"));
    if (s->has_more)
        render_string(&h->text, "next", http_cursor_text(h, &s->after, server_stamp(s->server)));
    end_answer(c, h, s);
}

enum err
http_list_jobs(struct conn *c, struct http_conn *h, const struct http_ask *ask,
               const struct group *g)
{
    const struct group_ledger_names letters = group_name_ledger(g);
    struct http_arguments           a;
    const char                     *why;
    if (!http_params_read(c, ask, &http_jobs_params, &a))
        return ERR_OK;
    uint64_t state = a.value[STATE].number;
    if (state == JOB_DEAD && !conn_may_subscribe(c, str_of(letters.filter))) {
        struct group_refusal refusal;
        group_request_refuse_letters(g, &refusal);
        return http_refuse_group_call(c, h, &refusal);
    }
    struct job_search *s = begin_search(h);
    s->states            = state < JOB_STATES ? 1u << state : JOBS_UNFINISHED;
    s->limit             = (uint32_t)a.value[LIMIT].number;
    s->body_bytes        = LISTED_BODY_BYTES;
    s->done              = reply_with_page;
    if (a.value[CONTAINS].text.n > 0)
        buf_append(&s->contains, a.value[CONTAINS].text);
    if (a.value[PAGE].text.p &&
        cursor_decode(a.value[PAGE].text, h->tag, &s->after, &(uint64_t){0}, &why) != ERR_OK) {
        http_refuse_parameter(c, "page must be the `next` of the previous answer");
        return ERR_OK;
    }
    return job_search_start(c, s, g);
}

static void
reply_with_job(struct conn *c, struct job_search *s)
{
    struct http_conn *h = conn_state(c);
    if (!s->job->message.entry.blob) {
        job_reply_unknown(c, s->job->id);
        return;
    }
    buf_reset(&h->text);
    render_job(s, s->job, &h->text);
    end_answer(c, h, s);
}

enum err
http_show_job(struct conn *c, struct http_conn *h, struct str id, const struct group *g)
{
    struct mark m;
    if (!mark_parse(id, &m)) {
        http_refuse_parameter(c, "the path must end with " HTTP_ID_FORM);
        return ERR_OK;
    }
    struct job_search *s = begin_search(h);
    s->body_bytes        = SHOWN_BODY_BYTES;
    s->done              = reply_with_job;
    job_search_add(s, m);
    return job_search_start(c, s, g);
}

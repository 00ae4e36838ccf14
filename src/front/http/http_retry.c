#include "front/http/http_retry.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/groups/groups_letters.h"
#include "core/types/vector.h"
#include "front/group_report.h"
#include "front/http/jobs/dead_job.h"
#include "front/partners.h"
#include "front/render.h"

#include <stdio.h>

enum {
    BATCH_MAX    = 256,
    BATCH_BYTES  = 1 << 20,
    TOPICS_BYTES = 64 << 10, /* of the list in the answer */
    POLL_MS      = 100,
    FRESH_MS     = 300,   /* a status that arrives so long after the start knows all letters */
    STALL_MS     = 15000, /* longer than groups pause for an election */
};

enum retry_stage {
    RETRY_CREATING, /* the ledger's definition is on its way to the disk */
    RETRY_TAKING,
    RETRY_SENDING,
};

struct retry {
    struct conn     *conn;
    enum retry_stage stage;
    bool             discards; /* all letters are skipped */
    char             name[GROUP_NAME_BYTES_MAX + 1];
    uint64_t         generation; /* of the group */
    uint64_t         ledger;     /* its id */
    struct vector    horizon;    /* covers the letters that existed at the start */
    struct mono      began_at, progress_at;
    uint64_t         retried, skipped;
    struct buf       topics;
    /* The first failure; status 0: none.  Its text is borrowed only briefly, and so is copied. */
    struct http_problem problem;
    char                detail[512];

    /* The letters of one take. */
    struct dead_job letter[BATCH_MAX];
    uint32_t        count, sent, answered;
    size_t          bytes;
    bool            has_newer;
};

static void take_letters(struct retry *r);

static struct mono
now_of(const struct retry *r)
{
    return server_now(conn_server(r->conn));
}

static struct group *
find_ledger(const struct retry *r)
{
    return groups_find_by_id(server_groups(conn_server(r->conn)), r->ledger);
}

static void
note_problem(struct retry *r, struct http_problem problem)
{
    if (r->problem.status != 0)
        return;
    snprintf(r->detail, sizeof r->detail, "%s", problem.detail);
    r->problem        = problem;
    r->problem.detail = r->detail;
}

/* Also gives the letters that were not sent back to the ledger. */
static void
drop_batch(struct retry *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        dead_job_fini(&r->letter[i]);
    server_group_return_unseen(r->conn, r->ledger, r->began_at);
    r->count = r->sent = r->answered = 0;
    r->bytes                         = 0;
    r->has_newer                     = false;
}

static void
free_retry(struct http_conn *h)
{
    struct retry *r = h->call_state;
    drop_batch(r);
    vector_fini(&r->horizon);
    buf_fini(&r->topics);
    mem_free(r);
}

/* The reply frees the call, so its text has a buffer of its own. */
static void
finish_retry(struct retry *r)
{
    struct conn        *c       = r->conn;
    struct http_conn   *h       = conn_state(c);
    struct http_problem problem = r->problem;
    struct buf          text    = {0};
    http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);
    conn_hold(c, 0);
    if (problem.status == 0 && r->discards) {
        buf_sayf(&text, "{\"discarded\":%llu}\n", (unsigned long long)r->skipped);
        http_reply_json(c, h, buf_str(&text));
    } else if (problem.status == 0) {
        buf_sayf(&text, "{\"retried\":%llu,\"topics\":[", (unsigned long long)r->retried);
        render(&text, buf_str(&r->topics));
        render(&text, STR("]"));
        if (r->skipped > 0)
            render_count(&text, "skipped", r->skipped);
        render(&text, STR("}\n"));
        http_reply_json(c, h, buf_str(&text));
    } else {
        uint64_t count = r->discards ? r->skipped : r->retried;
        buf_sayf(&text, "Stopped after %llu dead letter%s: %s%c", (unsigned long long)count,
                 count == 1 ? "" : "s", r->detail, '\0');
        problem.detail = (const char *)buf_str(&text).p;
        http_reply_problem_with(c, h, &problem, NULL);
    }
    buf_fini(&text);
}

/* ---- sending letters back ---- */

/* Returns false if the publish has to wait. */
static bool
publish_letter(struct retry *r, const struct dead_job *l)
{
    struct http_problem problem;
    enum err            e = dead_job_publish(r->conn, l, str_of(r->name), r->generation, &problem);
    if (e != ERR_OK && e != ERR_BUSY)
        note_problem(r, problem);
    r->sent += e == ERR_OK;
    return e != ERR_BUSY;
}

static bool
is_skipped(const struct retry *r, const struct dead_job *l)
{
    const struct group *g = groups_find(server_groups(conn_server(r->conn)), str_of(r->name));
    return r->discards || (g && dead_job_is_foreign(l, g));
}

/* Returns false while earlier letters are unanswered, because answers are matched in order. */
static bool
skip_letter(struct retry *r, const struct dead_job *l)
{
    if (r->answered < r->sent)
        return false;
    server_group_settle(r->conn, r->ledger, l->letter, 0,
                        &(struct group_ending){.end = GROUP_DONE});
    r->answered    = ++r->sent;
    r->progress_at = now_of(r);
    r->skipped++;
    return true;
}

/* The ledger hands out its oldest letters first, so a take of only newer ones is the end. */
static void
send_batch(struct retry *r)
{
    while (r->sent < r->count && r->problem.status == 0) {
        const struct dead_job *l = &r->letter[r->sent];
        if (!(is_skipped(r, l) ? skip_letter(r, l) : publish_letter(r, l)))
            return;
    }
    if (r->answered < r->sent)
        return;
    if (r->problem.status != 0 || (r->count == 0 && r->has_newer))
        finish_retry(r);
    else
        take_letters(r);
}

/* The callbacks of the server must not publish, so the timer takes the next step. */
static void
continue_after(struct retry *r, uint64_t ms)
{
    http_set_timer(r->conn, conn_state(r->conn), HTTP_TIMER_POLL, mono_after(now_of(r), ms));
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    struct retry          *r = h->call_state;
    const struct dead_job *l = r->stage == RETRY_SENDING ? &r->letter[r->answered++] : NULL;
    r->stage                 = RETRY_SENDING;
    r->progress_at           = now_of(r);
    continue_after(r, 0);
    if (o->err != ERR_OK)
        note_problem(r, http_publish_problem(c, o->err));
    if (o->err != ERR_OK || !l)
        return;
    server_group_settle(c, r->ledger, l->letter, 0, &(struct group_ending){.end = GROUP_DONE});
    r->retried++;
    if (r->topics.n >= TOPICS_BYTES)
        return;
    render(&r->topics, r->topics.n > 0 ? STR(",") : STR(""));
    render_text(&r->topics, buf_str(&l->topic));
}

/* ---- taking letters ---- */

static bool
on_given(struct conn *c, uint64_t group, const struct entry *e, uint32_t attempt)
{
    struct retry *r = ((struct http_conn *)conn_state(c))->call_state;
    (void)group, (void)attempt;
    if (!e) {
        r->stage = RETRY_SENDING;
        continue_after(r, 0);
        return false;
    }
    if (!vector_has(&r->horizon, e->mark)) {
        r->has_newer = true;
        return true;
    }
    struct dead_job *l = &r->letter[r->count++];
    dead_job_init(l, e);
    r->bytes += l->topic.n + l->headers.n + l->body.n;
    conn_hold(c, r->bytes);
    return r->count < BATCH_MAX && r->bytes < BATCH_BYTES && r->bytes < conn_answer_room(c);
}

static void
note_stall(struct retry *r)
{
    note_problem(r, (struct http_problem){
                        503, "not_ready",
                        "the other dead letters are not handed out now, for example because "
                        "another retry holds them: check 'hearsay status', and try again"});
}

static void
take_letters(struct retry *r)
{
    struct group *ledger = find_ledger(r);
    drop_batch(r);
    continue_after(r, POLL_MS);
    if (!ledger || mono_since(now_of(r), r->progress_at) >= STALL_MS) {
        note_stall(r);
        return;
    }
    r->stage = RETRY_TAKING;
    server_group_wait(r->conn, ledger, BATCH_MAX, false, on_given);
}

static bool
is_ledger_empty(const struct retry *r)
{
    const struct group *ledger = find_ledger(r);
    return ledger && group_has_figures(ledger) && group_status(ledger)->backlog == 0 &&
           mono_reached(group_status(ledger)->arrived_at, mono_after(r->began_at, FRESH_MS));
}

static void
on_deadline(struct conn *c, struct http_conn *h)
{
    struct retry *r = h->call_state;
    if (r->stage == RETRY_SENDING) {
        send_batch(r);
        return;
    }
    bool is_stalled = mono_since(now_of(r), r->progress_at) >= STALL_MS;
    if (!(is_ledger_empty(r) || is_stalled) || !server_group_leave(c, r->ledger)) {
        continue_after(r, POLL_MS);
        return;
    }
    if (!is_ledger_empty(r))
        note_stall(r);
    finish_retry(r);
}

static void
on_resume(struct conn *c, struct http_conn *h)
{
    struct retry *r = h->call_state;
    (void)c;
    if (r->stage == RETRY_SENDING)
        continue_after(r, 0);
}

static const struct solo_call retry_call = {.answer   = on_stored,
                                            .deadline = on_deadline,
                                            .resume   = on_resume,
                                            .ousted   = http_call_abort,
                                            .close    = free_retry};

/* A retry needs the rights to the letters, but none to the group's own topics. */
enum err
http_retry_begin(struct conn *c, struct http_conn *h, struct str name, bool discards,
                 struct group_refusal *refusal)
{
    const struct server *s = conn_server(c);
    const struct group  *g = groups_find(server_groups(s), name);
    if ((!g || discards) && !group_request_find(c, name, GROUP_TO_DISCARD, refusal))
        return ERR_INVALID;
    /* The definition of a new group waits for the end of the log by itself. */
    if (group_ledger(g) && !server_knows_log_end(c))
        return ERR_BUSY;
    const struct group_ledger_names names = group_name_ledger(g);
    enum err                        e     = dead_jobs_open_ledger(c, g, refusal);
    if (e == ERR_INVALID || e == ERR_BUSY)
        return e;
    struct retry *r = mem_new(sizeof *r);
    r->conn         = c;
    r->generation   = group_generation(g);
    r->ledger       = hash64(str_of(names.name));
    r->discards     = discards;
    r->began_at = r->progress_at = server_now(s);
    memcpy(r->name, name.p, name.n);
    (void)!vector_copy(&r->horizon, server_visible_vector(s));
    h->call       = &retry_call;
    h->call_state = r;
    if (e == ERR_OK)
        return ERR_OK;
    if (e != ERR_NOTFOUND)
        note_problem(r, http_publish_problem(c, e));
    r->stage = RETRY_SENDING;
    send_batch(r);
    return ERR_OK;
}

#include "core/groups/groups_jobs.h"

#include "base/sort.h"
#include "core/groups/groups_part.h"

struct job_failure {
    struct list        in; /* in groups.failures */
    struct group_item *item;
    uint64_t           attempt;
    struct mono        at;
    char               worker[GROUP_WORKER_BYTES];
    char               reason[];
};

/* ---- progress ---- */

static struct job_progress
find_item_progress(const struct group_item *it, struct mono now)
{
    struct job_progress p = {it->mark, JOB_WAITING, it->attempts, it->not_before};
    if (it->done)
        p.state = JOB_SETTLED;
    else if (it->by || !mono_reached(now, it->handed_over_until))
        p.state = JOB_LEASED;
    else if (it->attempts > 0 || !mono_reached(now, it->not_before))
        p.state = JOB_RETRYING;
    return p;
}

struct job_progress
group_job_progress(const struct group *g, struct mark m, struct wall published, struct mono now)
{
    const struct group_item *it = group_item(g, m);
    if (it)
        return find_item_progress(it, now);
    bool is_before_start = g->seen.count == 0 && published.ms < g->since.ms;
    bool is_settled      = is_before_start || vector_has(&g->seen, m);
    return (struct job_progress){.mark = m, .state = is_settled ? JOB_SETTLED : JOB_WAITING};
}

static int
compare_jobs(const void *a, const void *b)
{
    return mark_compare(((const struct job_progress *)a)->mark,
                        ((const struct job_progress *)b)->mark);
}

static void
append_progress(struct buf *all, struct job_progress p)
{
    buf_append(all, (struct str){(const uint8_t *)&p, sizeof p});
}

/* A leased job may be listed several times: by its item, and by each broker that holds it. */
static void
merge_repeated_jobs(struct group_progress *p)
{
    size_t count = 0;
    for (size_t i = 0; i < p->count; i++)
        if (count > 0 && compare_jobs(&p->at[count - 1], &p->at[i]) == 0)
            p->at[count - 1].state = JOB_LEASED;
        else
            p->at[count++] = p->at[i];
    p->count = count;
}

void
group_copy_progress(const struct group *g, struct str leases, struct mono now,
                    struct group_progress *p)
{
    struct buf  all = {0};
    struct mark m;
    LIST_EACH(in, &g->item)
    {
        append_progress(&all, find_item_progress(LIST_OF(in, struct group_item, all), now));
    }
    while (group_parse_mark(&leases, &m))
        if (!group_is_done(g, m))
            append_progress(&all, (struct job_progress){.mark = m, .state = JOB_LEASED});
    *p = (struct group_progress){.count = all.n / sizeof *p->at};
    CHECK(vector_copy(&p->seen, &g->seen) == ERR_OK);
    if (p->count == 0)
        return;
    p->at = buf_take(&all);
    sort_array(p->at, p->count, sizeof *p->at, compare_jobs);
    merge_repeated_jobs(p);
}

void
group_progress_fini(struct group_progress *p)
{
    vector_fini(&p->seen);
    mem_free(p->at);
    *p = (struct group_progress){0};
}

enum job_state
group_progress_state(const struct group_progress *p, struct mark m)
{
    for (size_t low = 0, high = p->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        int    order  = mark_compare(p->at[middle].mark, m);
        if (order == 0)
            return p->at[middle].state;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return vector_has(&p->seen, m) ? JOB_SETTLED : JOB_WAITING;
}

const struct vector *
group_skipped_at_start(const struct group *g)
{
    return &g->start;
}

/* ---- orders ---- */

bool
group_may_cancel(const struct group *g, uint32_t count)
{
    return g->items.count - g->open + count <= GROUP_DONE_AHEAD_MAX;
}

void
group_cancel_job(struct group *g, struct mark m)
{
    group_put_done_entry(&g->orders, m);
    group_put_number(&g->orders, 0); /* no further job follows in a run */
    group_wake(g);
}

void
group_retry_job_now(struct group *g, struct mark m)
{
    const struct group_item *it = group_item(g, m);
    if (!it)
        return;
    group_put_open_entry(&g->orders, it);
    group_put_number(&g->orders, 0); /* the delay */
    group_wake(g);
}

/* ---- reasons ---- */

void
jobs_forget_failure(struct groups *gs, struct group_item *it)
{
    list_remove(&it->failure->in);
    mem_free(it->failure);
    it->failure = NULL;
    gs->failure_count--;
}

void
jobs_remember_failure(struct group *g, struct group_item *it, const char *reason)
{
    struct groups   *gs   = g->all;
    const struct str text = str_of(reason ? reason : "");
    if (it->failure)
        jobs_forget_failure(gs, it);
    if (gs->failure_count == GROUP_FAILURES_MAX)
        jobs_forget_failure(gs, LIST_OF(gs->failures.next, struct job_failure, in)->item);
    struct job_failure *f = mem_new(sizeof *f + text.n + 1);
    f->item               = it;
    f->attempt            = it->attempt;
    f->at                 = gs->now;
    memcpy(f->worker, it->by_name->text, sizeof f->worker);
    memcpy(f->reason, text.p, text.n);
    list_push_back(&gs->failures, &f->in);
    gs->failure_count++;
    it->failure = f;
}

/* ---- questions ----
 *
 * The answer to GROUP_ASK_LEASES is "(STREAM SEQ)... ", and that to GROUP_ASK_ATTEMPTS is
 *
 *   "(STREAM SEQ HAS_FAILED NUMBER AGO_MS LEFT_MS BROKER WORKER REASON)... "
 *
 * Each of the last three is written as "BYTES TEXT ". */

static void
put_text(struct buf *b, struct str text)
{
    group_put_number(b, text.n);
    buf_append(b, text);
    buf_append(b, STR(" "));
}

static bool
parse_text(struct str *s, struct str *text)
{
    uint64_t bytes;
    if (!group_parse_number(s, &bytes) || bytes >= s->n)
        return false;
    *text = str_cut(*s, 0, (size_t)bytes);
    *s    = str_cut(*s, (size_t)bytes + 1, s->n);
    return true;
}

static void
put_attempt(struct buf *b, const struct job_attempt *a)
{
    group_put_mark(b, &(struct group_stream_cache){0}, a->mark);
    group_put_number(b, a->has_failed);
    group_put_number(b, a->number);
    group_put_number(b, a->ago_ms);
    group_put_number(b, a->left_ms);
    put_text(b, a->broker);
    put_text(b, a->worker);
    put_text(b, a->reason);
}

bool
group_next_attempt(struct str *answers, struct job_attempt *a)
{
    uint64_t has_failed = 0;
    bool     is_valid =
        group_parse_mark(answers, &a->mark) && group_parse_number(answers, &has_failed) &&
        group_parse_number(answers, &a->number) && group_parse_number(answers, &a->ago_ms) &&
        group_parse_number(answers, &a->left_ms) && parse_text(answers, &a->broker) &&
        parse_text(answers, &a->worker) && parse_text(answers, &a->reason);
    a->has_failed = has_failed != 0;
    return is_valid;
}

static void
put_attempts(struct buf *b, const struct group_item *it, struct str broker, struct mono now)
{
    if (it->by)
        put_attempt(b, &(struct job_attempt){.mark    = it->mark,
                                             .number  = it->attempt,
                                             .ago_ms  = mono_since(now, it->since),
                                             .left_ms = mono_since(it->until, now),
                                             .broker  = broker,
                                             .worker  = str_of(it->by_name->text),
                                             .reason  = STR("")});
    if (it->failure)
        put_attempt(b, &(struct job_attempt){.mark       = it->mark,
                                             .has_failed = true,
                                             .number     = it->failure->attempt,
                                             .ago_ms     = mono_since(now, it->failure->at),
                                             .broker     = broker,
                                             .worker     = str_of(it->failure->worker),
                                             .reason     = str_of(it->failure->reason)});
}

void
group_ask_about_job(struct buf *question, struct mark m)
{
    group_put_mark(question, &(struct group_stream_cache){0}, m);
}

bool
group_question_awaits_disk(const struct group *g, struct str question)
{
    struct str  jobs = str_cut(question, 2, question.n);
    struct mark m;
    while (str_starts(question, STR(GROUP_ASK_OUTCOMES)) && group_parse_mark(&jobs, &m))
        if (group_item(g, m) && group_item(g, m)->is_ending)
            return true;
    return false;
}

void
group_answer_question(const struct group *g, struct str question, struct str broker,
                      struct mono now, struct buf *answer)
{
    enum { ANSWER_BYTES_MAX = 500 << 10 }; /* it has to fit into a frame */
    struct group_stream_cache cache = {0};
    struct str                jobs  = str_cut(question, 2, question.n);
    struct mark               m;
    if (str_starts(question, STR(GROUP_ASK_RATES))) {
        rates_write_answer(g, now, answer);
    } else if (str_starts(question, STR(GROUP_ASK_LEASES))) {
        LIST_EACH(in, &g->leases)
        {
            group_put_mark(answer, &cache, LIST_OF(in, struct group_item, lease)->mark);
        }
    } else if (str_starts(question, STR(GROUP_ASK_ATTEMPTS)) ||
               str_starts(question, STR(GROUP_ASK_OUTCOMES))) {
        while (answer->n < ANSWER_BYTES_MAX && group_parse_mark(&jobs, &m))
            if (group_item(g, m))
                put_attempts(answer, group_item(g, m), broker, now);
    }
}

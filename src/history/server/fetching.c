/* fetching.c - carries the questions and answers of history/store/exchange.h between brokers. */
#include "history/server/statistician_private.h"

#include "base/mem.h"
#include "core/broker_deletions.h"
#include "core/gossip/gossip.h"
#include "core/log/batch.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "core/types/vector.h"
#include "front/cluster.h"
#include "server/core_access.h"
#include "server/services.h"

#include <stdlib.h>

enum { BUSY_MS = 100, IDLE_MS = 900 }; /* between two looks at the hole */
enum { AHEAD_JOBS_MAX = 4 };

/* Version 0.3.0 ignores a frame with one of these types. */
#define QUESTION STATISTICS_FRAME "\x05"
#define ANSWER STATISTICS_FRAME "\x06"

struct fetch_job {
    struct statistics_job job;
    struct list           link; /* in `frames`, until the timer submits the job */
    struct addr           peer;
    struct buf            in, out;
    struct vector         log_end;

    /* Only for asking. */
    bool                    has_answer; /* `in` comes from the member with this nonce */
    uint64_t                peer_nonce;
    struct ids              retired; /* only with an answer */
    struct exchange_members members;
    struct addr             addr[MEMBERS_MAX];
    enum exchange_state     state;
};

static void
end_job(struct statistics_job *job, struct server *s)
{
    struct fetch_job *j = (struct fetch_job *)job;
    if (j->out.n > strlen(QUESTION) && s->life != LIFE_CLOSED)
        server_services(s)->send_frame(s, &j->peer, buf_str(&j->out));
    s->statistician->fetching.job_count--;
    buf_fini(&j->in);
    buf_fini(&j->out);
    vector_fini(&j->log_end);
    ids_clear(&j->retired);
    mem_free(j);
}

static struct str
find_payload(const struct fetch_job *j)
{
    return str_cut(buf_str(&j->in), strlen(QUESTION), j->in.n);
}

/* ---- answering ---- */

static void
run_answer(struct statistics_job *job, struct statistics *st)
{
    struct fetch_job *j = (struct fetch_job *)job;
    buf_sayf(&j->out, "%s", ANSWER);
    statistics_answer(st, find_payload(j), &j->log_end, &j->out);
}

/* An older release revives no stream, so its log never gets the rest of one that it has retired.
 * It does fetch the readings of a stream that our log seems to lack. */
static void
hide_revived_streams(const struct server *s, struct fetch_job *j)
{
    const struct broker  *core    = server_broker(s);
    const struct journal *journal = broker_journal(core);
    int                   slot    = roster_find(broker_roster(core), &j->peer);
    if (slot <= ROSTER_SELF || broker_member_capabilities(core, (uint8_t)slot) & CAN_0_5_0)
        return;
    for (uint32_t i = j->log_end.count; i-- > 0;) {
        uint64_t stream = j->log_end.at[i].stream;
        if (journal_retired_head(journal, journal_find(journal, stream)))
            CHECK(vector_set(&j->log_end, (struct mark){stream, 0}) == ERR_OK);
    }
}

static void
answer_question(struct server *s, struct fetch_job *j)
{
    j->job = (struct statistics_job){.run = run_answer, .done = end_job};
    CHECK(vector_copy(&j->log_end, server_visible_vector(s)) == ERR_OK);
    hide_revived_streams(s, j);
    if (statistician_is_on(s)) {
        statistician_count(s);
        statistician_submit(s, &j->job);
    } else {
        run_answer(&j->job, NULL);
        end_job(&j->job, s);
    }
}

/* ---- asking ---- */

static void
run_ask(struct statistics_job *job, struct statistics *st)
{
    struct fetch_job *j        = (struct fetch_job *)job;
    struct buf        question = {0};
    uint32_t          member   = 0;
    if (j->has_answer) {
        statistics_want_retired(st, j->peer_nonce, find_payload(j), &j->retired);
        statistics_take_answer(st, j->peer_nonce, find_payload(j));
    }
    j->state = statistics_ask(st, &j->members, &j->log_end, &question, &member);
    j->peer  = j->addr[member];
    buf_sayf(&j->out, "%s", QUESTION);
    CHECK(question.n == 0 || buf_add(&j->out, buf_str(&question)) == ERR_OK);
    buf_fini(&question);
}

static void
on_asked(struct statistics_job *job, struct server *s)
{
    struct fetching *f = &s->statistician->fetching;
    f->state           = ((struct fetch_job *)job)->state;
    f->link_ups        = ((struct fetch_job *)job)->members.link_ups;
    f->missed_streams  = ((struct fetch_job *)job)->members.missed_streams;
    f->hole_size       = job->status.hole_messages;
    f->ask_at          = mono_after(server_now(s), f->state == EXCHANGE_BUSY ? BUSY_MS : IDLE_MS);
    statistician_wake(s, f->state == EXCHANGE_BUSY ? BUSY_MS : 0); /* the rows are next */
    end_job(job, s);
}

static void
run_ask_ahead(struct statistics_job *job, struct statistics *st)
{
    struct fetch_job *j = (struct fetch_job *)job;
    buf_sayf(&j->out, "%s", QUESTION);
    statistics_ask_ahead(st, j->peer_nonce, find_payload(j), &j->out);
}

/* A question leaves only when its job has ended, so this one needs a job of its own. */
static void
ask_ahead(struct server *s, const struct fetch_job *answer)
{
    struct fetch_job *j = mem_new(sizeof *j);
    j->job              = (struct statistics_job){.run = run_ask_ahead, .done = end_job};
    j->peer             = answer->peer;
    j->peer_nonce       = answer->peer_nonce;
    CHECK(buf_add(&j->in, buf_str(&answer->in)) == ERR_OK);
    s->statistician->fetching.job_count++;
    statistician_submit(s, &j->job);
}

static int
compare_streams(const void *left, const void *right)
{
    const struct id_range *a = left, *b = right;
    return (a->stream > b->stream) - (a->stream < b->stream);
}

/* Fills an empty set.  There may be tens of thousands of streams, so it sorts them only once. */
static void
list_retired(const struct journal *journal, struct ids *set)
{
    const struct retired *r;
    set->cap = journal->retired.used + 1;
    set->at  = mem_new(set->cap * sizeof *set->at);
    for (uint32_t at = 0; (r = pool_next(&journal->retired, &at));)
        if (r->head > 0 && journal_retired(journal, r->id))
            set->at[set->count++] = (struct id_range){r->id, 1, r->head};
    qsort(set->at, set->count, sizeof *set->at, compare_streams);
}

/* The job first takes the answer that it may have. */
static void
ask_members(struct server *s, struct fetch_job *j)
{
    struct fetching    *f = &s->statistician->fetching;
    struct cluster_view view;
    server_cluster(s, &view);
    for (const struct cluster_member *m = view.member; m < view.member + view.member_count; m++) {
        int slot = roster_find(broker_roster(server_broker(s)), &m->addr);
        if (slot <= ROSTER_SELF)
            continue;
        if (j->in.n > 0 && addr_cmp(&m->addr, &j->peer) == 0) {
            j->has_answer = true;
            j->peer_nonce = m->nonce;
        }
        j->addr[j->members.count] = m->addr;
        j->members.at[j->members.count++] =
            (struct exchange_member){m->nonce, m->reachable || m->linked,
                                     broker_knows_deletion_kinds(server_broker(s), (uint8_t)slot)};
    }
    vector_lower(&s->statistician->history.first_end, server_vector(s)); /* streams retire */
    CHECK(vector_copy(&j->log_end, &s->statistician->history.first_end) == ERR_OK);
    if (j->has_answer)
        list_retired(broker_journal(server_broker(s)), &j->retired);
    j->members.missed_streams = broker_gossip(server_broker(s))->missed_streams;
    j->members.link_ups       = server_link_ups(s);
    j->job                    = (struct statistics_job){.run = run_ask, .done = on_asked};
    f->ask_at                 = MONO_NEVER;
    if (!vector_covers(&s->statistician->cursor, &j->log_end))
        statistician_count(s);
    /* With many members, the thread is busy anyway, and their frames need the room. */
    if (j->has_answer && f->job_count <= AHEAD_JOBS_MAX)
        ask_ahead(s, j);
    statistician_submit(s, &j->job);
}

/* ---- what the statistician calls ---- */

/* No frame can be sent from an effect, so the timer handles this one. */
bool
fetching_take_frame(struct server *s, const struct addr *from, struct str text)
{
    struct fetching *f = &s->statistician->fetching;
    if (!str_starts(text, STR(QUESTION)) && !str_starts(text, STR(ANSWER)))
        return false;
    if (f->job_count >= FETCH_JOBS_MAX)
        return true;
    struct fetch_job *j = mem_new(sizeof *j);
    j->peer             = *from;
    CHECK(buf_add(&j->in, text) == ERR_OK);
    f->job_count++;
    list_push_back(&f->frames, &j->link);
    statistician_wake(s, 0);
    return true;
}

void
fetching_continue(struct server *s)
{
    struct fetching *f       = &s->statistician->fetching;
    bool             is_open = s->life != LIFE_CLOSED;
    bool             may_ask = is_open && statistician_is_on(s) && s->statistician->has_room &&
                   server_has_others(s) && server_has_caught_up(s) &&
                   s->statistician->history.phase != HISTORY_AWAITS_LOG;
    while (!list_is_empty(&f->frames)) {
        struct fetch_job *j = LIST_OF(f->frames.next, struct fetch_job, link);
        list_remove(&j->link);
        if (is_open && str_starts(buf_str(&j->in), STR(QUESTION)))
            answer_question(s, j);
        else if (may_ask)
            ask_members(s, j);
        else
            end_job(&j->job, s);
    }
    bool has_new_link = f->job_count == 0 && f->link_ups != server_link_ups(s);
    if (may_ask && (has_new_link || mono_reached(server_now(s), f->ask_at))) {
        f->job_count++;
        ask_members(s, mem_new(sizeof(struct fetch_job)));
    }
}

void
fetching_close(struct server *s)
{
    struct fetching *f = &s->statistician->fetching;
    LIST_EACH(node, &f->frames)
    end_job(&LIST_OF(node, struct fetch_job, link)->job, s);
}

enum exchange_state
fetching_state(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (!server_has_others(s))
        return EXCHANGE_DONE;
    bool is_outdated =
        x->status.hole_messages > x->fetching.hole_size ||
        x->fetching.link_ups != server_link_ups(s) ||
        x->fetching.missed_streams != broker_gossip(server_broker(s))->missed_streams;
    return is_outdated ? EXCHANGE_BUSY : x->fetching.state;
}

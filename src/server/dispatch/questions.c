/* questions.c - see questions.h.  The frames are text, and each number ends with a blank:
 *
 *   q NUMBER GROUP 0 0                    asks for the workers
 *   q NUMBER GROUP STREAM SEQ c           asks to wait for the record with this mark
 *   q NUMBER GROUP STREAM SEQ r RESULT    forwards a result, and asks who holds this message of it
 *   q NUMBER GROUP 0 0 j QUESTION         asks about jobs (core/groups/groups_jobs.h)
 *   w NUMBER WORKERS                      answers the first two; workers.h describes WORKERS
 *   v NUMBER VERDICTS WORKERS             answers the third
 *   j NUMBER STREAM SEQ ANSWER            answers the fourth
 *
 * The answer to GROUP_ASK_OUTCOMES can overtake the record that has ended a lease.  So it has the
 * mark of its broker's newest record, for which the asking broker waits.  Others have "0 0".
 *
 * Releases up to 0.4.0 read a question only up to SEQ, and answer it at once with "w".  Release
 * 0.5.0 does the same with the fourth. */
#include "server/dispatch/questions.h"

#include "base/mem.h"
#include "core/groups/groups_jobs.h"
#include "core/log/batch.h"
#include "server/dispatch/dispatch_private.h"
#include "server/dispatch/workers.h"

enum {
    LOOK_WAIT_MS = 1000,
    WAIT_MS      = 3000,
    POLL_MS      = 50, /* no event reports that a broker has become unreachable */
    /* A result weighs as much as its messages, plus RESULT_WEIGHT.  The limit allows about 4000
     * results at once, or 4 MB of ids. */
    RESULT_WEIGHT = 60,
    WEIGHT_MAX    = 250000,
};

enum subject { ABOUT_WORKERS, ABOUT_CHANGE, ABOUT_RESULT, ABOUT_JOBS };

/* The part of a question that both sides know. */
struct question {
    enum subject        subject;
    uint64_t            number, group;
    struct mark         mark;
    struct group_result result;
    struct buf          text; /* of a question about jobs */
    struct mono         until;
};

/* A question goes through these states in their order. */
enum own_state { OWN_NEW, OWN_ASKING, OWN_STORING };

struct own_question {
    struct list     in;
    struct question q;
    enum own_state  state;
    uint64_t        conn;
    group_answered *answered;
    uint32_t        awaited_count;
    struct addr     awaited[PARTNERS_MAX];
    uint32_t        record_count;
    struct mark     record[PARTNERS_MAX]; /* those that the answers about jobs have named */
    bool            lacks_answers, has_older_holder;
    struct buf      answers; /* the WORKERS or the ANSWER of each broker */
};

struct reply {
    struct list     in;
    struct question q;
    struct addr     to;
};

struct kept_frame {
    struct list in;
    struct addr from;
    size_t      bytes;
    uint8_t     text[];
};

static struct questions *
questions_of(const struct server *s)
{
    return &s->dispatch.groups->questions;
}

static struct group *
group_of(const struct server *s, const struct question *q)
{
    return groups_by_id(server_groups(s), q->group);
}

static bool
read_number(struct str *s, uint64_t *n)
{
    return str_to_u64(str_take_until(s, ' '), n);
}

/* ---- answering ---- */

static void
free_reply(struct reply *r)
{
    list_remove(&r->in);
    group_result_fini(&r->q.result);
    buf_fini(&r->q.text);
    mem_free(r);
}

static bool
parse_question(struct str text, struct question *q)
{
    if (!read_number(&text, &q->number) || !read_number(&text, &q->group) ||
        !read_number(&text, &q->mark.stream) || !read_number(&text, &q->mark.seq))
        return false;
    q->subject = str_starts(text, STR("r "))   ? ABOUT_RESULT
                 : str_starts(text, STR("c ")) ? ABOUT_CHANGE
                 : str_starts(text, STR("j ")) ? ABOUT_JOBS
                                               : ABOUT_WORKERS;
    if (q->subject == ABOUT_JOBS)
        buf_append(&q->text, str_cut(text, 2, text.n));
    if (q->subject == ABOUT_CHANGE)
        return q->mark.stream != 0 && q->mark.stream <= INT64_MAX && q->mark.seq != 0;
    return q->subject != ABOUT_RESULT || group_result_parse(&q->result, str_cut(text, 2, text.n));
}

/* After its goodbye, a broker can write no record, and has handed its leases over. */
static void
on_question(struct server *s, const struct addr *from, struct str text)
{
    struct reply *r = mem_new(sizeof *r);
    r->to           = *from;
    r->q.until      = mono_after(server_now(s), WAIT_MS);
    list_push_back(&questions_of(s)->replies, &r->in);
    if (!parse_question(text, &r->q))
        free_reply(r);
    else if (r->q.subject == ABOUT_RESULT && server_stop_phase(s) != STOP_GOODBYE)
        group_apply_result(group_of(s, &r->q), &r->q.result, server_now(s));
}

/* Nobody should wait for the disk of a broker that is known to be ill. */
static bool
is_stored_here(struct server *s, struct question *q)
{
    bool gives_up = mono_reached(server_now(s), q->until) || !server_services(s)->can_store(s);
    if (q->subject == ABOUT_CHANGE)
        return gives_up || server_readiness(s).is_relieved ||
               server_services(s)->has_record(s, q->mark);
    if (q->subject == ABOUT_JOBS)
        return gives_up || !group_question_awaits_disk(group_of(s, q), buf_str(&q->text));
    return group_confirm_result(group_of(s, q), &q->result, gives_up);
}

static void
write_own_answer(const struct server *s, const struct question *q, struct buf *text)
{
    if (q->subject == ABOUT_JOBS)
        group_answer_question(group_of(s, q), buf_str(&q->text), server_origin(s), server_now(s),
                              text);
    else
        workers_write_list(s, group_of(s, q), q->mark, text);
}

static void
send_reply(struct server *s, const struct reply *r)
{
    const struct question *q    = &r->q;
    struct buf             text = {0};
    if (q->subject == ABOUT_RESULT)
        buf_sayf(&text, "v %llu %.*s ", (unsigned long long)q->number, (int)q->result.count,
                 (const char *)q->result.verdicts);
    else
        buf_sayf(&text, "%c %llu ", q->subject == ABOUT_JOBS ? 'j' : 'w',
                 (unsigned long long)q->number);
    if (q->subject == ABOUT_JOBS) {
        bool        names_record = str_starts(buf_str(&q->text), STR(GROUP_ASK_OUTCOMES));
        struct mark record       = names_record ? questions_of(s)->own_record : (struct mark){0};
        buf_sayf(&text, "%llu %llu ", (unsigned long long)record.stream,
                 (unsigned long long)record.seq);
    }
    write_own_answer(s, q, &text);
    server_services(s)->send_frame(s, &r->to, buf_str(&text));
    buf_fini(&text);
}

/* ---- asking ---- */

static struct question *
begin_question(struct conn *c, enum subject subject, uint64_t group, group_answered *answered)
{
    struct questions    *all = questions_of(c->server);
    struct own_question *own = mem_new(sizeof *own);
    own->q        = (struct question){.subject = subject, .number = ++all->number, .group = group};
    own->conn     = pool_handle(c);
    own->answered = answered;
    list_push_back(&all->own, &own->in);
    dispatch_wake(c->server);
    return &own->q;
}

static void
free_question(struct server *s, struct own_question *own)
{
    if (own->q.subject == ABOUT_RESULT)
        questions_of(s)->weight -= RESULT_WEIGHT + own->q.result.count;
    list_remove(&own->in);
    group_result_fini(&own->q.result);
    buf_fini(&own->q.text);
    buf_fini(&own->answers);
    mem_free(own);
}

void
server_find_workers(struct conn *c, const struct group *g, group_answered *answered)
{
    begin_question(c, ABOUT_WORKERS, group_id(g), answered);
}

void
server_ask_about_jobs(struct conn *c, const struct group *g, struct str question,
                      group_answered *answered)
{
    buf_append(&begin_question(c, ABOUT_JOBS, group_id(g), answered)->text, question);
}

void
server_spread_change(struct conn *c, uint64_t group, const struct mark *record,
                     group_answered *answered)
{
    struct question *q = begin_question(c, ABOUT_CHANGE, group, answered);
    q->mark            = record ? *record : group_definition_mark(group_of(c->server, q));
}

bool
questions_have_room(const struct server *s)
{
    return questions_of(s)->weight < WEIGHT_MAX;
}

void
server_forward_result(struct conn *c, const struct group *g, struct group_result *result,
                      group_answered *answered)
{
    struct question *q     = begin_question(c, ABOUT_RESULT, group_id(g), answered);
    uint32_t         first = group_result_first_below(result, VERDICT_DONE_BEFORE);
    q->mark                = result->marks[first < result->count ? first : 0];
    q->result              = *result;
    *result                = (struct group_result){0};
    questions_of(c->server)->weight += RESULT_WEIGHT + q->result.count;
}

static void
write_question_head(const struct question *q, struct buf *text)
{
    static const char *const letter[] = {
        "", [ABOUT_CHANGE] = "c ", [ABOUT_RESULT] = "r ", [ABOUT_JOBS] = "j "};
    buf_sayf(text, "q %llu %llu %llu %llu %s", (unsigned long long)q->number,
             (unsigned long long)q->group, (unsigned long long)q->mark.stream,
             (unsigned long long)q->mark.seq, letter[q->subject]);
}

static void
ask_broker(struct server *s, struct own_question *own, const struct addr *to, struct str text)
{
    if (server_services(s)->send_frame(s, to, text))
        own->awaited[own->awaited_count++] = *to;
    else
        own->lacks_answers = true;
}

static bool
has_unreachable_member(const struct server *s, const struct coordination *cluster)
{
    uint32_t member_count;
    mem_free(server_services(s)->list_brokers(s, &member_count));
    return member_count > cluster->count;
}

static void
ask_all_brokers(struct server *s, struct own_question *own, const struct coordination *cluster)
{
    struct question *q    = &own->q;
    struct buf       text = {0};
    if (q->subject != ABOUT_JOBS) /* that answer may have to wait for the disk */
        write_own_answer(s, q, &own->answers);
    write_question_head(q, &text);
    if (q->subject == ABOUT_JOBS) {
        buf_append(&text, buf_str(&q->text));
        own->lacks_answers = has_unreachable_member(s, cluster);
    }
    if (q->subject == ABOUT_RESULT)
        group_result_write(&q->result, &text);
    for (uint32_t i = 0; i < cluster->count; i++)
        if (addr_cmp(&cluster->reachable[i], &s->dispatch.groups->self) != 0)
            ask_broker(s, own, &cluster->reachable[i], buf_str(&text));
    buf_fini(&text);
}

/* Returns the index of the address, or `count`. */
static uint32_t
find_address(const struct addr *list, uint32_t count, const struct addr *wanted)
{
    uint32_t i = 0;
    while (i < count && addr_cmp(&list[i], wanted) != 0)
        i++;
    return i;
}

static struct own_question *
find_question(const struct server *s, uint64_t number)
{
    LIST_EACH(at, &questions_of(s)->own)
    {
        struct own_question *own = LIST_OF(at, struct own_question, in);
        if (own->q.number >= number)
            return own->q.number == number && own->state == OWN_ASKING ? own : NULL;
    }
    return NULL;
}

static void
on_answer(struct server *s, const struct addr *from, uint8_t letter, struct str text)
{
    uint64_t             number;
    struct own_question *own   = read_number(&text, &number) ? find_question(s, number) : NULL;
    uint32_t             index = own ? find_address(own->awaited, own->awaited_count, from) : 0;
    if (!own || index == own->awaited_count)
        return;
    own->awaited[index] = own->awaited[--own->awaited_count];
    if ((own->q.subject == ABOUT_JOBS) != (letter == 'j')) {
        own->lacks_answers = true;
        return;
    }
    if (letter == 'j') {
        struct mark m;
        if (read_number(&text, &m.stream) && read_number(&text, &m.seq) && m.stream != 0 &&
            m.stream <= INT64_MAX && m.seq != 0)
            own->record[own->record_count++] = m;
    } else if (letter == 'v') {
        struct buf again = {0};
        write_question_head(&own->q, &again);
        if (group_result_merge(&own->q.result, str_take_until(&text, ' '), &again))
            ask_broker(s, own, from, buf_str(&again));
        buf_fini(&again);
    } else if (own->q.subject == ABOUT_RESULT) {
        bool is_held = own->q.mark.stream != 0 && workers_read_lists(s, text, NULL) > 0;
        own->has_older_holder |= is_held;
        group_result_merge_older(&own->q.result, own->q.mark, is_held);
    }
    buf_append(&own->answers, text);
}

/* The holder's answer ends the wait for a result, so that no third broker can delay it. */
static bool
awaits_answers(const struct server *s, struct own_question *own, const struct coordination *cluster)
{
    const struct group_result *result  = &own->q.result;
    bool                       is_late = mono_reached(server_now(s), own->q.until);
    for (uint32_t i = own->awaited_count; i-- > 0;)
        if (is_late ||
            find_address(cluster->reachable, cluster->count, &own->awaited[i]) == cluster->count) {
            own->awaited[i]    = own->awaited[--own->awaited_count];
            own->lacks_answers = true;
        }
    return own->awaited_count > 0 &&
           (own->q.subject != ABOUT_RESULT ||
            group_result_first_below(result, VERDICT_DONE_BEFORE) < result->count);
}

/* Returns why this broker cannot adopt a lease, or OK. */
static enum err
find_adoption_obstacle(const struct server *s)
{
    const struct readiness ready = server_readiness(s);
    if (server_stop_phase(s) == STOP_GOODBYE)
        return ERR_REFUSED;
    return ready.is_relieved && !ready.accepts_publishes ? ERR_FULL : ERR_OK;
}

/* Returns OK if the verdicts are final, and an error if the worker should try again. */
static enum err
judge_result(const struct server *s, const struct own_question *own)
{
    const struct group_result *r = &own->q.result;
    if (group_result_count_below(r, VERDICT_TAKEN) > 0 && find_adoption_obstacle(s) != ERR_OK)
        return find_adoption_obstacle(s);
    for (uint32_t i = 0; i < r->count; i++)
        if (r->verdicts[i] == VERDICT_UNSTORED || r->verdicts[i] == VERDICT_FOUND ||
            (r->verdicts[i] == VERDICT_UNKNOWN && own->lacks_answers))
            return ERR_UNKNOWN;
    return ERR_OK;
}

static void
answer_client(struct server *s, const struct own_question *own)
{
    struct conn         *c = pool_find(&s->conns.pool, own->conn);
    struct group_workers workers;
    if (!c || conn_is_closing(c))
        return;
    workers_read_lists(s, own->q.subject == ABOUT_JOBS ? STR("") : buf_str(&own->answers),
                       &workers);
    own->answered(c, &(struct group_answers){.workers          = &workers,
                                             .text             = buf_str(&own->answers),
                                             .is_partial       = own->lacks_answers,
                                             .result           = &own->q.result,
                                             .err              = judge_result(s, own),
                                             .held             = own->q.mark,
                                             .has_older_holder = own->has_older_holder});
}

/* Adds this broker's answer about jobs, or returns false if a result is still on its way here. */
static bool
complete_job_answers(struct server *s, struct own_question *own)
{
    while (own->record_count > 0 &&
           server_services(s)->has_record(s, own->record[own->record_count - 1]))
        own->record_count--;
    bool may_wait = !mono_reached(server_now(s), own->q.until) && !server_readiness(s).is_relieved;
    if (!is_stored_here(s, &own->q) || (own->record_count > 0 && may_wait))
        return false;
    own->lacks_answers |= own->record_count > 0;
    write_own_answer(s, &own->q, &own->answers);
    return true;
}

static void
advance_question(struct server *s, struct own_question *own, const struct coordination *cluster)
{
    struct question *q = &own->q;
    if (own->state == OWN_NEW) {
        own->state      = OWN_ASKING;
        bool only_looks = q->subject == ABOUT_WORKERS || q->subject == ABOUT_JOBS;
        q->until        = mono_after(server_now(s), only_looks ? LOOK_WAIT_MS : WAIT_MS);
        ask_all_brokers(s, own, cluster);
    }
    if (own->state == OWN_ASKING && !awaits_answers(s, own, cluster)) {
        own->state = OWN_STORING;
        q->until   = mono_after(server_now(s), q->subject == ABOUT_JOBS ? LOOK_WAIT_MS : WAIT_MS);
        if (q->subject == ABOUT_RESULT && find_adoption_obstacle(s) == ERR_OK)
            group_adopt_result(group_of(s, q), &q->result, server_vector(s), server_now(s));
    }
    if (own->state != OWN_STORING || (q->subject == ABOUT_RESULT && !is_stored_here(s, q)) ||
        (q->subject == ABOUT_JOBS && !complete_job_answers(s, own)))
        return;
    answer_client(s, own);
    free_question(s, own);
}

/* ---- events ---- */

bool
questions_on_frame(struct server *s, const struct addr *from, struct str text)
{
    if (!str_starts(text, STR("q ")) && !str_starts(text, STR("w ")) &&
        !str_starts(text, STR("v ")) && !str_starts(text, STR("j ")))
        return false;
    struct kept_frame *f = mem_new(sizeof *f + text.n);
    f->from              = *from;
    f->bytes             = text.n;
    memcpy(f->text, text.p, text.n);
    list_push_back(&questions_of(s)->frames, &f->in);
    return true;
}

bool
questions_are_answered(const struct server *s)
{
    const struct questions *all = questions_of(s);
    return list_is_empty(&all->frames) && list_is_empty(&all->own) && list_is_empty(&all->replies);
}

void
questions_turn(struct server *s)
{
    struct questions   *all = questions_of(s);
    struct coordination cluster;
    if (questions_are_answered(s))
        return;
    LIST_EACH(at, &all->frames)
    {
        struct kept_frame *f    = LIST_OF(at, struct kept_frame, in);
        const struct str   rest = {f->text + 2, f->bytes - 2};
        if (f->text[0] == 'q')
            on_question(s, &f->from, rest);
        else
            on_answer(s, &f->from, f->text[0], rest);
        list_remove(at);
        mem_free(f);
    }
    LIST_EACH(at, &all->replies)
    {
        struct reply *r = LIST_OF(at, struct reply, in);
        if (!is_stored_here(s, &r->q))
            continue;
        send_reply(s, r);
        free_reply(r);
    }
    server_services(s)->coordination(s, &cluster);
    LIST_EACH(at, &all->own)
    {
        advance_question(s, LIST_OF(at, struct own_question, in), &cluster);
    }
    if (all->timer.slot == 0 && !questions_are_answered(s))
        loop_timer_set(s->loop, &all->timer, mono_after(server_now(s), POLL_MS));
}

static void
on_timer(void *server)
{
    dispatch_wake(server);
}

void
questions_open(struct server *s, uint64_t nonce)
{
    struct questions *all = questions_of(s);
    *all = (struct questions){.number = nonce >> 16, .timer = {.fire = on_timer, .ctx = s}};
    list_init(&all->frames);
    list_init(&all->own);
    list_init(&all->replies);
}

void
questions_close(struct server *s)
{
    LIST_EACH(at, &questions_of(s)->frames)
    {
        mem_free(LIST_OF(at, struct kept_frame, in));
    }
    LIST_EACH(at, &questions_of(s)->own)
    {
        free_question(s, LIST_OF(at, struct own_question, in));
    }
    LIST_EACH(at, &questions_of(s)->replies)
    {
        free_reply(LIST_OF(at, struct reply, in));
    }
}

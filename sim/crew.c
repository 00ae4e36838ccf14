#include "sim/crew.h"

#include "base/check.h"
#include "base/prng.h"
#include "core/log/batch.h"
#include "core/groups/groups_part.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NODES      = 4,
    WORKERS    = 3, /* of each */
    MESSAGES   = 300,
    STREAMS    = 256,
    STEP_MS    = 20,
    COMMIT_MS  = 60,   /* at the most */
    NOTICE_MS  = 3000, /* until a member counts as out of reach */
    CLAIM_MS   = 500,
    TROUBLE_MS = 45000,
    WHOLE_MS   = 12000, /* behind the last fault: all is known everywhere */
    END_MS     = 60000,
    LEASE_MS   = 2000,
    IDLE_MS    = 1000,
    SILENT_MS  = 10000, /* without a coordinator */
    PERSONS    = 20000,
    TOPICS     = 6,
};

/* A message, or a record. */
struct line {
    struct mark mark;
    uint64_t    lamport;
    char       *key; /* NULL: a message */
    struct buf  body;
    uint64_t    due; /* when it is on disk */
    bool        acknowledged;
    struct mark by; /* its record */
};
struct lines { /* a stream; its first `stored` are on disk somewhere */
    struct line *at;
    uint32_t     count, cap, stored;
};
struct parcel {
    struct list in;
    uint64_t    due;
    struct addr from;
    struct buf  text;
};
struct job { /* what a worker does */
    bool        busy;
    struct mark mark;
    uint64_t    until;
};
struct person {
    uint64_t   id;
    struct job job[4];
};
struct node {
    bool           is_up;
    struct addr    addr;
    uint64_t       nonce, writer, clock;
    struct token   token;
    struct groups *groups;
    uint32_t       stream;       /* its own; 0: none yet */
    uint32_t       has[STREAMS]; /* of each stream */
    struct line  **log;          /* in the order in which they came */
    uint32_t       log_count, log_cap, read;
    bool           is_reading;
    struct vector  start, place;
    uint64_t       heard[NODES], leads_at;
    struct list    inbox;
    struct person  person[WORKERS];
};
struct world {
    struct prng        prng;
    uint64_t           now, nonce, epoch, person, fault_at, cut_at, idle_since;
    bool               story, is_ordered, cut[NODES][NODES];
    struct node        node[NODES];
    struct lines       stream[STREAMS];
    uint32_t           streams, said;
    uint64_t           died[PERSONS]; /* when */
    uint64_t           given_at;      /* or there was nothing to give */
    struct sim_checks *checks;
};

static struct world *w;

static uint32_t
any(uint32_t below)
{
    return (uint32_t)prng_below(&w->prng, below);
}

static void
must(bool holds, int number, const char *what, uint32_t node)
{
    if (number > 0)
        w->checks->s[number]++;
    if (holds)
        return;
    printf("violated at %c: %s, %llu ms\n", (int)('A' + node), what, (unsigned long long)w->now);
    fflush(stdout);
    abort();
}

static bool
is_whole(void)
{
    return w->now >= w->fault_at + WHOLE_MS;
}

/* ... or at least no link is cut, whoever dies meanwhile. */
static bool
is_uncut(void)
{
    return w->now >= w->cut_at + WHOLE_MS;
}

static struct group *
group_at(const struct node *n)
{
    return groups_find(n->groups, STR("g"));
}

/* ---- logs ---- */

static bool
node_has(const void *ctx, struct mark m)
{
    const struct node *n = ctx;
    return n->has[m.stream] >= m.seq;
}

static struct line *
publish(struct node *n, const char *key, struct str body)
{
    if (n->stream == 0)
        n->stream = ++w->streams;
    CHECK(n->stream < STREAMS && w->person < PERSONS);
    struct lines *s = &w->stream[n->stream];
    if (s->count == s->cap) {
        CHECK(s->cap == 0); /* lines do not move */
        s->at = mem_new((s->cap = 20000) * sizeof *s->at);
    }
    struct line *l = &s->at[s->count++];
    l->mark        = (struct mark){n->stream, s->count};
    l->lamport     = ++n->clock;
    l->due         = w->now + any(COMMIT_MS);
    if (s->count > 1 && l[-1].due > l->due)
        l->due = l[-1].due;
    buf_init(&l->body, 0);
    CHECK(buf_add(&l->body, body) == ERR_OK);
    if (key) {
        size_t bytes = strlen(key) + 1;
        l->key       = mem_new(bytes);
        memcpy(l->key, key, bytes);
    }
    return l;
}

static void
tell(struct node *n, const struct line *l)
{
    const struct record r = {
        .key = str_of(l->key), .mark = l->mark, .lamport = l->lamport, .body = buf_str(&l->body)};
    groups_on_record(n->groups, &r, (struct mono){w->now});
}

static void
store(struct node *n, struct line *l)
{
    if (n->log_count == n->log_cap)
        n->log = mem_resize(n->log, (n->log_cap = 2 * n->log_cap + 64) * sizeof(void *));
    n->log[n->log_count++] = l;
    n->has[l->mark.stream] = (uint32_t)l->mark.seq;
    if (l->lamport > n->clock)
        n->clock = l->lamport;
    if (l->key)
        tell(n, l);
}

static void
acknowledge(struct line *l, struct mark by)
{
    if (!l->acknowledged)
        l->by = by;
    l->acknowledged = true;
}

/* Own lines reach the disk; what is done by them is acknowledged. */
static void
commit(struct node *n)
{
    struct lines *s = &w->stream[n->stream];
    while (n->stream != 0 && s->stored < s->count && s->at[s->stored].due <= w->now) {
        struct line *l    = &s->at[s->stored++];
        struct str   body = buf_str(&l->body);
        uint64_t     state, number;
        struct mark  m;
        store(n, l);
        if (!l->key || strlen(l->key) < sizeof "group/0123456789abcdef/0123456789abcdef")
            continue;
        group_parse_number(&body, &number);
        while (group_parse_mark(&body, &m) && group_parse_number(&body, &state) &&
               group_parse_number(&body, &number) && group_parse_number(&body, &number))
            for (uint64_t k = 0; state == 1 && k <= number; k++) /* a run */
                acknowledge(&w->stream[m.stream].at[m.seq - 1 + k], l->mark);
    }
}

static bool
are_linked(uint32_t i, uint32_t j)
{
    return w->node[i].is_up && w->node[j].is_up && !w->cut[i][j];
}

static void
copy(struct node *n, uint32_t i)
{
    uint32_t j = any(NODES);
    if (j == i || !are_linked(i, j))
        return;
    for (uint32_t s = 1; s <= w->streams; s++)
        while (n->has[s] < w->node[j].has[s])
            store(n, &w->stream[s].at[n->has[s]]);
}

/* ---- members, and their coordinator ---- */

/* Whom messages of node i reach, perhaps through others. */
static uint32_t
near(uint32_t i)
{
    uint32_t set = 1u << i;
    for (uint32_t before = 0; before != set;) {
        before = set;
        for (uint32_t j = 0; j < NODES; j++)
            for (uint32_t k = 0; k < NODES; k++)
                if (set >> j & 1 && are_linked(j, k))
                    set |= 1u << k;
    }
    return set;
}

static bool
is_higher(const struct token *a, const struct token *b)
{
    return a->epoch > b->epoch || (a->epoch == b->epoch && addr_cmp(&a->addr, &b->addr) > 0);
}

static void
elect(struct node *n, uint32_t i, uint32_t reach)
{
    uint32_t highest = 0;
    for (uint32_t j = 0; j < NODES; j++) {
        highest = reach >> j & 1 ? j : highest;
        if (are_linked(i, j) && any(10) == 0 && is_higher(&w->node[j].token, &n->token))
            n->token = w->node[j].token;
    }
    bool is_ours = addr_cmp(&n->token.addr, &n->addr) == 0;
    if (highest != i || is_ours)
        n->leads_at = w->now + CLAIM_MS;
    /* A process that stood still claims anew. */
    if (highest == i && (w->now >= n->leads_at || any(500) == 0))
        n->token = (struct token){n->token.epoch + 1, n->addr, ++w->nonce};
}

/* ---- a broker ---- */

static void
start(uint32_t i)
{
    struct node *n = &w->node[i];
    n->is_up       = true;
    n->nonce       = ++w->nonce;
    n->stream      = 0;
    n->is_reading  = false;
    n->token       = (struct token){.epoch = n->token.epoch}; /* as on its disk */
    n->groups      = groups_new(&n->addr, n->nonce << 48, n->writer, node_has, n);
    if (n->nonce % 2 == 0)
        n->groups->few_leases = 0; /* it says what has changed, however little it has */
    /* The newest record of each key is what a disk has. */
    uint64_t writer   = n->writer;
    n->groups->writer = 0;
    for (uint32_t k = 0; k < n->log_count; k++) {
        bool is_newest = n->log[k]->key != NULL;
        for (uint32_t later = 0; is_newest && later < n->log_count; later++) {
            const struct line *a = n->log[k], *b = n->log[later];
            is_newest = !b->key || strcmp(a->key, b->key) != 0 || b->lamport < a->lamport ||
                        (b->lamport == a->lamport && b->mark.stream <= a->mark.stream);
        }
        if (is_newest)
            tell(n, n->log[k]);
    }
    groups_resume_writer(n->groups, writer);
    for (uint32_t k = 0; k < WORKERS; k++)
        n->person[k] = (struct person){.id = ++w->person};
}

static void
empty_inbox(struct node *n)
{
    while (!list_is_empty(&n->inbox)) {
        struct parcel *p = LIST_OF(n->inbox.next, struct parcel, in);
        list_remove(&p->in);
        buf_fini(&p->text);
        mem_free(p);
    }
}

static void
crash(uint32_t i)
{
    struct node *n = &w->node[i];
    if (n->stream != 0) /* what was not stored never was */
        w->stream[n->stream].count = w->stream[n->stream].stored;
    n->is_up = false;
    groups_free(n->groups);
    n->groups = NULL;
    empty_inbox(n);
}

static void
send(uint32_t i, struct group_action *act)
{
    uint32_t to = (uint32_t)act->to.port - 3000u;
    if (!(near(i) >> to & 1)) {
        buf_fini(&act->text);
        return;
    }
    struct list   *box = &w->node[to].inbox;
    struct parcel *p   = mem_new(sizeof *p);
    p->from            = w->node[i].addr;
    p->text            = act->text;
    p->due             = w->now + (to == i ? 0 : any(40));
    LIST_EACH(at, box) /* in order, from each */
    {
        const struct parcel *before = LIST_OF(at, struct parcel, in);
        if (addr_cmp(&before->from, &p->from) == 0 && before->due > p->due)
            p->due = before->due;
    }
    list_push_back(box, &p->in);
}

/* ---- workers ---- */

/* The first level of its topic. */
static uint64_t
kind_of(struct mark m)
{
    return m.seq / 2 % TOPICS;
}

/* Is one that has to be finished before it still open, or another of its kind with a worker? */
static bool
comes_too_early(struct mark m)
{
    const struct line *of = w->stream[m.stream].at;
    for (uint64_t seq = 1; seq < m.seq; seq++)
        if (!of[seq - 1].key && !of[seq - 1].acknowledged &&
            kind_of(of[seq - 1].mark) == kind_of(m))
            return true;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct group *g = w->node[i].is_up ? group_at(&w->node[i]) : NULL;
        for (struct list *at = g ? g->leases.next : NULL; at && at != &g->leases; at = at->next) {
            struct mark other = LIST_OF(at, struct group_item, lease)->mark;
            if (kind_of(other) == kind_of(m) && (other.stream != m.stream || other.seq != m.seq))
                return true;
        }
    }
    return false;
}

static void
given(struct node *n, uint32_t i, const struct group_action *act)
{
    const struct line *l = &w->stream[act->mark.stream].at[act->mark.seq - 1];
    must(!l->acknowledged || !node_has(n, l->by), 24,
         "S24: a broker gives out what it knows is done", i);
    if (is_whole())
        must(!l->acknowledged, 24, "S24: an acknowledged message is given again", i);
    if (is_uncut()) {
        for (uint32_t j = 0; j < NODES; j++) {
            const struct group      *g  = w->node[j].is_up && j != i ? group_at(&w->node[j]) : NULL;
            const struct group_item *it = g ? group_item(g, act->mark) : NULL;
            must(!it || it->lease.next == &it->lease, 25, "S25: two workers have a message", i);
        }
    }
    if (w->is_ordered && is_uncut())
        must(!comes_too_early(act->mark), 27, "S27: a message is given before its turn", i);
    w->idle_since = w->given_at = w->now;
    for (uint32_t k = 0; k < WORKERS; k++)
        for (uint32_t j = 0; n->person[k].id == act->worker && j < 4; j++)
            if (!n->person[k].job[j].busy) {
                n->person[k].job[j] = (struct job){true, act->mark, w->now + any(300)};
                return;
            }
}

static void
work(struct node *n, struct person *p, struct group *g)
{
    static const enum group_end end[]   = {GROUP_DONE, GROUP_DONE,   GROUP_DONE, GROUP_DONE,
                                           GROUP_DONE, GROUP_FAILED, GROUP_BACK};
    const struct mono           now     = {w->now};
    bool                        is_busy = false;
    for (uint32_t j = 0; j < 4; j++) {
        struct job               *job = &p->job[j];
        const struct group_ending how = {end[any(7)], any(2) ? UINT64_MAX : any(500), "chance"};
        if (job->busy && job->until <= w->now) {
            uint32_t fate = any(20);
            job->busy     = false;
            if (fate == 0) { /* it dies */
                groups_worker_left(n->groups, p->id, now);
                w->died[p->id] = w->now;
                *p             = (struct person){.id = ++w->person};
                return;
            }
            if (fate == 1) /* it asks for more time, and forgets about it */
                (void)!group_extend(g, job->mark, any(2) ? 0 : 500, now);
            else if (fate > 2)
                (void)!group_settle(g, job->mark, &how, now);
        }
        is_busy = is_busy || job->busy;
    }
    if (is_busy)
        return;
    if (!group_is_waiting(g, p->id))
        group_wait(g, p->id, 1 + any(4));
    else if (any(200) == 0)
        group_cancel_wait(g, p->id);
}

/* ---- a turn ---- */

static void
read_log(struct node *n, struct group *g)
{
    struct wall since;
    char        topic[24];
    if (!group_is_dispatched_here(g)) {
        n->is_reading = false;
        return;
    }
    if (!n->is_reading) {
        n->is_reading = true;
        n->read       = 0;
        CHECK(vector_copy(&n->start, group_start(g, &since)) == ERR_OK);
        CHECK(vector_copy(&n->place, &n->start) == ERR_OK);
    }
    for (uint32_t wanted = group_wanted_count(g); wanted > 0 && n->read < n->log_count;) {
        const struct line *l = n->log[n->read++];
        CHECK(vector_raise(&n->place, l->mark) == ERR_OK);
        if (l->key || vector_has(&n->start, l->mark))
            continue;
        snprintf(topic, sizeof topic, "%llu/x", (unsigned long long)kind_of(l->mark));
        group_on_message(g, l->mark, (struct wall){(int64_t)w->now}, str_of(topic), 0);
        if (--wanted == 0)
            wanted = group_wanted_count(g);
    }
}

static void
write_records(struct node *n, struct group *g)
{
    const struct mono now = {w->now};
    while (group_is_write_due(g, now)) {
        struct buf headers, body;
        struct str key;
        char       text[GROUP_KEY_BYTES];
        buf_init(&headers, 0);
        buf_init(&body, 0);
        group_write(g, n->is_reading ? &n->place : NULL, now, &headers, &body);
        CHECK(record_of(buf_str(&headers), &key) == RECORD_PUT && key.n < sizeof text);
        snprintf(text, sizeof text, "%.*s", STR_ARG(key));
        publish(n, text, buf_str(&body));
        group_on_written(g, now);
        buf_fini(&headers);
        buf_fini(&body);
    }
}

static void
act(struct node *n, uint32_t i)
{
    struct group_action a;
    while (groups_next_action(n->groups, &a)) {
        const struct group_ending done = {GROUP_DONE, 0, NULL};
        if (a.kind == GROUP_SEND) {
            send(i, &a);
            continue;
        }
        buf_fini(&a.text);
        if (a.kind == GROUP_GIVE)
            given(n, i, &a);
        else if (a.kind == GROUP_DEAD_LETTER)
            (void)!group_settle(group_at(n), a.mark, &done, (struct mono){w->now});
    }
}

static void
take_parcels(struct node *n)
{
    LIST_EACH(at, &n->inbox)
    {
        struct parcel *p = LIST_OF(at, struct parcel, in);
        if (p->due > w->now)
            continue;
        list_remove(&p->in);
        groups_on_frame(n->groups, &p->from, buf_str(&p->text), (struct mono){w->now});
        buf_fini(&p->text);
        mem_free(p);
    }
}

static void
turn(uint32_t i)
{
    struct node       *n     = &w->node[i];
    uint32_t           reach = near(i);
    struct addr        at[NODES];
    struct groups_view view = {.now = {w->now}, .at = at};
    for (uint32_t j = 0; j < NODES; j++) {
        if (reach >> j & 1)
            n->heard[j] = w->now;
        if (n->heard[j] != 0 && w->now - n->heard[j] < NOTICE_MS) {
            at[view.count++] = w->node[j].addr;
            reach |= 1u << j;
        }
    }
    commit(n);
    copy(n, i);
    elect(n, i, reach);
    take_parcels(n);
    view.has_older = w->now / 5000 % 3 == 0; /* records are written in both forms */
    view.token     = n->token.nonce != 0 ? n->token : (struct token){0};
    groups_turn(n->groups, &view);
    struct group *g = group_at(n);
    act(n, i);
    if (!g)
        return;
    for (uint32_t k = 0; k < WORKERS; k++)
        work(n, &n->person[k], g);
    act(n, i);
    read_log(n, g);
    write_records(n, g);
}

/* ---- what goes wrong ---- */

static void
mend(void)
{
    memset(w->cut, 0, sizeof w->cut);
    for (uint32_t i = 0; i < NODES; i++)
        if (!w->node[i].is_up)
            start(i);
    w->fault_at = w->now;
}

static void
harm(void)
{
    uint32_t i = any(NODES), j = any(NODES);
    w->fault_at = w->now;
    switch (any(6)) {
    case 0:
    case 1:
        if (w->node[i].is_up)
            crash(i);
        else
            start(i);
        return;
    case 2:
    case 3:
        w->cut[i][j] = w->cut[j][i] = i != j;
        return;
    case 4:
        for (uint32_t k = 0; k < NODES; k++)
            w->cut[i][k] = w->cut[k][i] = i != k;
        return;
    default:
        mend();
        return;
    }
}

/* ---- what must hold ---- */

static uint32_t
unfinished(void)
{
    uint32_t n = 0;
    for (uint32_t s = 1; s <= w->streams; s++)
        for (uint32_t k = 0; k < w->stream[s].stored; k++)
            n += !w->stream[s].at[k].key && !w->stream[s].at[k].acknowledged;
    return n;
}

/* While all is well, is there something that could be given now to a worker that waits? */
static void
look_for_idlers(void)
{
    bool waits = false, is_ready = false;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct group *g = w->node[i].is_up ? group_at(&w->node[i]) : NULL;
        waits                 = waits || (g && g->free > 0);
        if (!g || !group_is_dispatched_here(g))
            continue;
        uint64_t later = g->state[ITEM_DELAYED].count + g->state[ITEM_HELD].count;
        is_ready       = is_ready || g->state[ITEM_READY].count > 0 ||
                   (later == 0 && g->state[ITEM_BLOCKED].count > 0);
    }
    if (!waits || !is_ready || !is_whole())
        w->idle_since = w->now;
    must(w->now - w->idle_since <= IDLE_MS, 26, "S26: workers wait while there is work", 0);
}

/* Who is dead has nothing for long. */
static void
look_for_the_dead(uint32_t i)
{
    const struct group *g = w->node[i].is_up ? group_at(&w->node[i]) : NULL;
    if (!g)
        return;
    LIST_EACH(at, &g->leases)
    {
        uint64_t died = w->died[LIST_OF(at, struct group_item, lease)->worker];
        must(died == 0 || w->now - died <= IDLE_MS, 26, "S26: a dead worker keeps its message", i);
    }
}

static bool
is_leased(struct mark m)
{
    for (uint32_t i = 0; i < NODES; i++) {
        const struct group      *g  = w->node[i].is_up ? group_at(&w->node[i]) : NULL;
        const struct group_item *it = g ? group_item(g, m) : NULL;
        if (it && it->lease.next != &it->lease)
            return true;
    }
    return false;
}

/* Is there a worker, and a message for it that its broker has? */
static bool
has_work(const struct node *n)
{
    const struct group *g = n->is_up ? group_at(n) : NULL;
    if (!g || g->free == 0)
        return false;
    for (uint32_t k = 0; k < n->log_count; k++)
        if (!n->log[k]->key && !n->log[k]->acknowledged && !is_leased(n->log[k]->mark))
            return true;
    return false;
}

static void
step(void)
{
    w->now += STEP_MS;
    for (uint32_t i = 0; i < NODES * NODES; i++)
        w->cut_at = w->cut[i / NODES][i % NODES] ? w->now : w->cut_at;
    for (uint32_t i = 0; i < NODES; i++)
        if (w->node[i].is_up)
            turn(i);
    look_for_idlers();
    for (uint32_t i = 0; i < NODES; i++)
        look_for_the_dead(i);
}

static void
say(uint32_t i)
{
    if (w->said < MESSAGES && w->node[i].is_up) {
        publish(&w->node[i], NULL, STR("x"));
        w->said++;
    }
}

/* A broker dies, perhaps the coordinator, and the others go on. */
static void
lose_broker(void)
{
    uint32_t i = any(2) ? NODES - 1 : any(NODES);
    for (int k = 0; k < 40; k++)
        say(any(NODES));
    for (int k = 0; k < 10; k++)
        step();
    crash(i);
    w->fault_at = w->given_at = w->now;
    for (uint64_t end = w->now + SILENT_MS + IDLE_MS; w->now < end;) {
        step();
        if (!has_work(&w->node[i == 0]))
            w->given_at = w->now;
        must(w->now - w->given_at <= SILENT_MS, 26, "S26: a group stands still", i == 0);
    }
    mend();
}

static void
make_group(void)
{
    const struct group_definition made = {
        .name    = STR("g"),
        .filter  = STR("#"),
        .options = {LEASE_MS, 50, 5, 20, .ordered_by = w->is_ordered}};
    struct buf headers, body;
    struct str key;
    char       text[GROUP_KEY_BYTES];
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(w->node[0].groups, &made, &headers, &body);
    CHECK(record_of(buf_str(&headers), &key) == RECORD_PUT);
    snprintf(text, sizeof text, "%.*s", STR_ARG(key));
    publish(&w->node[0], text, buf_str(&body));
    buf_fini(&headers);
    buf_fini(&body);
}

static void
end(void)
{
    for (uint32_t i = 0; i < NODES; i++) {
        crash(i);
        mem_free(w->node[i].log);
        vector_fini(&w->node[i].start);
        vector_fini(&w->node[i].place);
    }
    for (uint32_t s = 1; s <= w->streams; s++) {
        for (uint32_t k = 0; k < w->stream[s].cap; k++) {
            mem_free(w->stream[s].at[k].key);
            buf_fini(&w->stream[s].at[k].body);
        }
        mem_free(w->stream[s].at);
    }
    mem_free(w);
}

void
crew_run(uint64_t seed, bool story, struct sim_checks *checks)
{
    w             = mem_new(sizeof *w);
    w->prng       = (struct prng){seed};
    w->checks     = checks;
    w->now        = 1000;
    w->is_ordered = seed % 2 == 0;
    for (uint32_t i = 0; i < NODES; i++) {
        struct node *n = &w->node[i];
        n->addr        = (struct addr){.family = 4, .ip = {127, 0, 0, 1}};
        n->addr.port   = (uint16_t)(3000 + i);
        n->writer      = i + 1;
        list_init(&n->inbox);
        start(i);
    }
    make_group();
    w->fault_at = w->now;
    while (w->now < TROUBLE_MS) {
        step();
        if (any(8) == 0 && w->said < MESSAGES - 60)
            say(any(NODES));
        if (w->now > WHOLE_MS + 5000 && any(60) == 0)
            harm();
    }
    mend();
    while (!is_whole())
        step();
    lose_broker();
    while (w->now < TROUBLE_MS + END_MS && (unfinished() > 0 || !is_whole())) {
        step();
        if (is_whole())
            say(any(NODES));
    }
    if (story)
        printf("a work group: %u messages, done after %llu ms\n", w->said,
               (unsigned long long)w->now);
    checks->l[13]++;
    must(unfinished() == 0, 0, "L13: a message was never acknowledged", 0);
    end();
}

/* A question is "q NUMBER GROUP STREAM SEQ ", with 0 0 for all workers; an answer is
 * "w NUMBER BROKER WORKERS (MESSAGES AGO_MS NAME)...", where texts are "BYTES TEXT ". */
#include "server/dispatch/server_workers.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/members/roster.h"
#include "front/access.h"
#include "front/take.h"
#include "io/resolve.h"
#include "server/core_access.h"
#include "server/dispatch/server_groups.h"
#include "server/access/users.h"

#include <stdio.h>
#include <string.h>

enum { ASK_MS = 1000 };

struct question {
    struct list        in;
    uint64_t           number, conn, group;
    struct mark        of; /* stream 0: all workers */
    group_crew_found  *found;
    bool               is_sent;
    struct mono        until;
    uint32_t           count; /* brokers that did not answer yet */
    struct addr        asked[MEMBERS_MAX];
    struct group_crew *crew;
};

/* Of another broker: it is answered in the next turn. */
struct reply {
    struct list in;
    struct addr to;
    uint64_t    number, group;
    struct mark of;
};

/* ---- text ---- */

static void
put(struct buf *b, uint64_t n)
{
    buf_sayf(b, "%llu ", (unsigned long long)n);
}

static void
put_text(struct buf *b, struct str s)
{
    put(b, s.n);
    buf_sayf(b, "%.*s ", STR_ARG(s));
}

static bool
take(struct str *s, uint64_t *n)
{
    size_t end = str_index(*s, ' ');
    bool   is  = str_to_u64(str_cut(*s, 0, end), n);
    *s         = str_cut(*s, end + 1, s->n);
    return is;
}

static bool
take_text(struct str *s, char *to, size_t bytes)
{
    uint64_t n;
    if (!take(s, &n) || n >= s->n || n >= bytes)
        return false;
    memcpy(to, s->p, (size_t)n);
    to[n] = '\0';
    *s    = str_cut(*s, (size_t)n + 1, s->n);
    return true;
}

/* ---- those of this broker ---- */

void
server_name_worker(struct conn *c)
{
    char            name[USER_NAME_BYTES_MAX + 1 + ENDPOINT_TEXT_BYTES];
    char            address[ENDPOINT_TEXT_BYTES];
    struct endpoint from;
    sock_remote(c->sock, &from);
    endpoint_text(&from, address);
    if (conn_is_anonymous(c))
        snprintf(name, sizeof name, "%s", address);
    else
        snprintf(name, sizeof name, "%.*s@%s", STR_ARG(conn_user(c)), address);
    groups_name_worker(server_groups(c->server), pool_handle(c), str_of(name));
}

static void
say_hand(const struct server *s, const struct group_hand *h, struct buf *text)
{
    put(text, h->messages);
    put(text, mono_since(server_now(s), h->since));
    put_text(text, h->name);
}

static void
say_own(const struct server *s, uint64_t group, struct mark of, struct buf *text)
{
    struct group_hand hand[GROUP_CREW_MAX];
    struct group     *g = groups_by_id(server_groups(s), group);
    put_text(text, server_origin(s));
    uint32_t count =
        of.stream == 0 ? group_hands(g, hand, GROUP_CREW_MAX) : (uint32_t)group_holder(g, of, hand);
    put(text, count);
    for (uint32_t i = 0; i < count && i < GROUP_CREW_MAX; i++)
        say_hand(s, &hand[i], text);
}

static void
send(struct server *s, const struct addr *to, const struct buf *text)
{
    struct fact fact = {.kind = FACT_GROUP};
    fact.group.text  = buf_str(text);
    fact.group.route = (struct frame_route){*to, s->facts.self, 0};
    server_step(s, &fact);
}

bool
server_has_group(const struct server *s, struct str name, struct str filter)
{
    const struct group *g = groups_find(server_groups(s), name);
    return g && str_eq(group_filter(g), filter);
}

void
server_group_work(struct conn *c, struct str group, struct str worker, uint32_t want,
                  group_given *given)
{
    struct group *g = groups_find(server_groups(c->server), group);
    if (!g || server_group_awaits(c, g))
        return;
    server_group_wait(c, g, want, true, given);
    server_group_sees_each(c);
    groups_name_worker(server_groups(c->server), pool_handle(c), worker);
    loop_touch(c->server->loop);
}

void
server_group_unseen(struct conn *c, uint64_t group, struct mono since)
{
    group_take_back(groups_by_id(server_groups(c->server), group), pool_handle(c), since);
}

uint64_t
server_group_worker(const struct conn *c)
{
    return c->works ? pool_handle(c) : 0;
}

void
server_group_settle(struct conn *c, uint64_t group, struct mark m, uint32_t attempt,
                    const struct group_ending *how)
{
    struct server *s = c->server;
    struct group  *g = groups_by_id(server_groups(s), group);
    if (how->end == GROUP_DONE || !group_is_taken_over(g, m, attempt, pool_handle(c)))
        (void)!group_settle(g, m, how, server_now(s));
    server_groups_wake(s);
}

/* ---- questions ---- */

uint32_t
server_groups_near(const struct server *s, struct addr at[MEMBERS_MAX])
{
    const struct roster *r     = broker_roster(server_broker(s));
    uint32_t             count = 0;
    uint32_t near = roster_reachable(r, server_now(s)) | roster_linked(r) | 1u << ROSTER_SELF;
    for (uint32_t i = 0; i < MEMBERS_MAX; i++)
        if (near >> i & 1 && roster_member(r, (uint8_t)i))
            at[count++] = roster_member(r, (uint8_t)i)->addr;
    return count;
}

static void
on_timer(void *ctx)
{
    server_groups_wake(ctx);
}

void
server_workers_open(struct server *s)
{
    struct crew *crew = server_groups_crew(s);
    crew->timer       = (struct loop_timer){.fire = on_timer, .ctx = s};
    list_init(&crew->questions);
    list_init(&crew->replies);
}

void
server_find_workers(struct conn *c, const struct group *g, const struct mark *of,
                    group_crew_found *found)
{
    struct crew     *h = server_groups_crew(c->server);
    struct question *q = mem_new(sizeof *q);
    q->number          = ++h->numbers;
    q->conn            = pool_handle(c);
    q->group           = group_id(g);
    q->of              = of ? *of : (struct mark){0};
    q->found           = found;
    q->crew            = mem_new(sizeof *q->crew);
    list_push_back(&h->questions, &q->in);
    server_groups_wake(c->server);
}

static void
end_question(struct question *q)
{
    list_remove(&q->in);
    mem_free(q->crew);
    mem_free(q);
}

/* "BROKER WORKERS (MESSAGES AGO_MS NAME)... " */
static void
add_crew(const struct server *s, struct group_crew *crew, struct str text)
{
    char     broker[GROUP_BROKER_BYTES];
    uint64_t workers, messages, ago;
    if (!take_text(&text, broker, sizeof broker) || !take(&text, &workers))
        return;
    crew->total += workers;
    while (crew->count < GROUP_CREW_MAX && take(&text, &messages) && take(&text, &ago)) {
        struct group_crew_worker *w = &crew->at[crew->count];
        if (!take_text(&text, w->name, sizeof w->name))
            return;
        memcpy(w->broker, broker, sizeof broker);
        w->messages = messages;
        w->since.ms = server_wall(s).ms - (int64_t)ago;
        crew->count++;
    }
}

static void
ask(struct server *s, struct question *q)
{
    struct addr member[MEMBERS_MAX];
    uint32_t    near;
    struct buf  text;
    buf_init(&text, 0);
    say_own(s, q->group, q->of, &text);
    add_crew(s, q->crew, buf_str(&text));
    buf_reset(&text);
    buf_sayf(&text, "q ");
    put(&text, q->number);
    put(&text, q->group);
    put(&text, q->of.stream);
    put(&text, q->of.seq);
    q->is_sent = true;
    q->until   = mono_after(server_now(s), ASK_MS);
    near       = server_groups_near(s, member);
    for (uint32_t i = 0; i < near; i++) {
        if (addr_cmp(&member[i], &s->facts.self) == 0)
            continue;
        q->asked[q->count++] = member[i];
        send(s, &member[i], &text);
    }
    buf_fini(&text);
}

static void
tell(struct server *s, struct question *q)
{
    struct conn *c = pool_find(&s->conns.pool, q->conn);
    list_remove(&q->in);
    if (c && !conn_is_closing(c))
        q->found(c, q->crew);
    end_question(q);
}

static void
reply(struct server *s, struct reply *r)
{
    struct buf text;
    buf_init(&text, 0);
    buf_sayf(&text, "w ");
    put(&text, r->number);
    say_own(s, r->group, r->of, &text);
    send(s, &r->to, &text);
    buf_fini(&text);
    list_remove(&r->in);
    mem_free(r);
}

void
server_workers_turn(struct server *s)
{
    LIST_EACH(at, &server_groups_crew(s)->replies)
    {
        reply(s, LIST_OF(at, struct reply, in));
    }
    LIST_EACH(at, &server_groups_crew(s)->questions)
    {
        struct question *q = LIST_OF(at, struct question, in);
        if (!q->is_sent)
            ask(s, q);
        if (q->count == 0 || mono_reached(server_now(s), q->until))
            tell(s, q);
        else if (server_groups_crew(s)->timer.slot == 0)
            loop_timer_set(s->loop, &server_groups_crew(s)->timer, q->until);
    }
}

void
server_workers_close(struct server *s)
{
    LIST_EACH(at, &server_groups_crew(s)->questions)
    {
        end_question(LIST_OF(at, struct question, in));
    }
    LIST_EACH(at, &server_groups_crew(s)->replies)
    {
        mem_free(LIST_OF(at, struct reply, in));
    }
}

/* ---- what others say ---- */

static void
take_question(struct server *s, const struct addr *from, struct str text)
{
    struct reply r = {.to = *from};
    if (!take(&text, &r.number) || !take(&text, &r.group) || !take(&text, &r.of.stream) ||
        !take(&text, &r.of.seq))
        return;
    struct reply *kept = mem_new(sizeof *kept);
    *kept              = r;
    list_push_back(&server_groups_crew(s)->replies, &kept->in);
}

static void
take_answer(struct server *s, const struct addr *from, struct str text)
{
    uint64_t number;
    if (!take(&text, &number))
        return;
    LIST_EACH(at, &server_groups_crew(s)->questions)
    {
        struct question *q = LIST_OF(at, struct question, in);
        for (uint32_t i = 0; q->number == number && i < q->count; i++) {
            if (addr_cmp(&q->asked[i], from) != 0)
                continue;
            q->asked[i] = q->asked[--q->count];
            add_crew(s, q->crew, text);
        }
    }
}

void
server_group_heard(struct server *s, const struct effect *e)
{
    const struct addr *from = &e->group.route.from;
    struct str         text = e->group.text, rest = str_cut(text, 2, text.n);
    if (str_starts(text, STR("q ")))
        take_question(s, from, rest);
    else if (str_starts(text, STR("w ")))
        take_answer(s, from, rest);
    else
        groups_frame(server_groups(s), from, text, server_now(s));
    server_groups_wake(s);
}

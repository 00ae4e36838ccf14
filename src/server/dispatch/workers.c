/* workers.c - lists the workers of a group across the cluster (workers.h), and has the calls of
 * front/groups.h that act for a single worker.
 *
 * Brokers exchange questions and answers as text, in the frames of work groups:
 *
 *     q NUMBER GROUP STREAM SEQ                              who holds this message?
 *     w NUMBER BROKER WORKERS (MESSAGES AGO_MS NAME)...      the answer to question NUMBER
 *
 * STREAM and SEQ are both 0 to ask for all workers. Every field ends with a space. BROKER and NAME
 * are written as "BYTES TEXT ". */
#include "server/dispatch/workers.h"

#include "base/mem.h"
#include "core/log/batch.h"
#include "front/access.h"
#include "front/hook_group.h"
#include "front/take.h"
#include "io/resolve.h"
#include "server/dispatch/dispatch_private.h"
#include "server/access/users.h"

#include <stdio.h>
#include <string.h>

enum { ASK_MS = 1000 };

struct question {
    struct list           in;
    uint64_t              number, conn, group;
    struct mark           of; /* the message whose holder is wanted; stream 0: all workers */
    group_workers_found  *found;
    bool                  is_sent;
    struct mono           until;
    uint32_t              count; /* brokers in `asked`, which have not answered yet */
    struct addr           asked[PARTNERS_MAX];
    struct group_workers *list;
};

/* A question from another broker, which the next turn answers. */
struct reply {
    struct list in;
    struct addr to;
    uint64_t    number, group;
    struct mark of;
};

/* ---- the text format ---- */

static void
write_number(struct buf *b, uint64_t n)
{
    buf_sayf(b, "%llu ", (unsigned long long)n);
}

static void
write_text(struct buf *b, struct str s)
{
    write_number(b, s.n);
    buf_sayf(b, "%.*s ", STR_ARG(s));
}

static bool
read_number(struct str *s, uint64_t *n)
{
    return str_to_u64(str_take_until(s, ' '), n);
}

static bool
read_text(struct str *s, char *to, size_t bytes)
{
    uint64_t n;
    if (!read_number(s, &n) || n >= s->n || n >= bytes)
        return false;
    memcpy(to, s->p, (size_t)n);
    to[n] = '\0';
    *s    = str_cut(*s, (size_t)n + 1, s->n);
    return true;
}

/* ---- workers of this broker ---- */

void
workers_set_name(struct conn *c)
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
write_worker(const struct server *s, const struct group_worker_load *h, struct buf *text)
{
    write_number(text, h->messages);
    write_number(text, mono_since(server_now(s), h->since));
    write_text(text, h->name);
}

static void
write_local_workers(const struct server *s, uint64_t group, struct mark of, struct buf *text)
{
    struct group_worker_load hand[GROUP_WORKERS_SHOWN_MAX];
    struct group            *g = groups_by_id(server_groups(s), group);
    write_text(text, server_origin(s));
    uint32_t count = of.stream == 0 ? group_list_workers(g, hand, GROUP_WORKERS_SHOWN_MAX)
                                    : (uint32_t)group_lease_holder(g, of, hand);
    write_number(text, count);
    for (uint32_t i = 0; i < count && i < GROUP_WORKERS_SHOWN_MAX; i++)
        write_worker(s, &hand[i], text);
}

bool
server_has_group(const struct server *s, struct str name, struct str filter)
{
    const struct group *g = groups_find(server_groups(s), name);
    return g && !group_belongs_to_hook(g) && str_eq(group_filter(g), filter);
}

void
server_group_work(struct conn *c, struct str group, struct str worker, uint32_t want,
                  group_given *given)
{
    struct group *g = groups_find(server_groups(c->server), group);
    if (!g || group_belongs_to_hook(g) || server_group_awaits(c, g))
        return;
    server_group_wait(c, g, want, true, given);
    dispatch_set_streaming(c);
    groups_name_worker(server_groups(c->server), pool_handle(c), worker);
    loop_touch(c->server->loop);
}

void
server_group_return_unseen(struct conn *c, uint64_t group, struct mono since)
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
    dispatch_wake(s);
}

/* ---- questions ---- */

static void
on_timer(void *ctx)
{
    dispatch_wake(ctx);
}

void
workers_open(struct server *s)
{
    struct worker_queries *queries = dispatch_worker_queries(s);
    queries->timer                 = (struct loop_timer){.fire = on_timer, .ctx = s};
    list_init(&queries->questions);
    list_init(&queries->replies);
}

void
server_find_workers(struct conn *c, const struct group *g, const struct mark *of,
                    group_workers_found *found)
{
    struct worker_queries *h = dispatch_worker_queries(c->server);
    struct question       *q = mem_new(sizeof *q);
    q->number                = ++h->numbers;
    q->conn                  = pool_handle(c);
    q->group                 = group_id(g);
    q->of                    = of ? *of : (struct mark){0};
    q->found                 = found;
    q->list                  = mem_new(sizeof *q->list);
    list_push_back(&h->questions, &q->in);
    dispatch_wake(c->server);
}

static void
end_question(struct question *q)
{
    list_remove(&q->in);
    mem_free(q->list);
    mem_free(q);
}

/* Adds the workers of one answer, "BROKER WORKERS (MESSAGES AGO_MS NAME)... ", to the list. */
static void
add_workers(const struct server *s, struct group_workers *list, struct str text)
{
    char     broker[GROUP_BROKER_BYTES];
    uint64_t workers, messages, ago;
    if (!read_text(&text, broker, sizeof broker) || !read_number(&text, &workers))
        return;
    list->total += workers;
    while (list->count < GROUP_WORKERS_SHOWN_MAX && read_number(&text, &messages) &&
           read_number(&text, &ago)) {
        struct group_worker_info *w = &list->at[list->count];
        if (!read_text(&text, w->name, sizeof w->name))
            return;
        memcpy(w->broker, broker, sizeof broker);
        w->messages = messages;
        w->since.ms = server_wall(s).ms - (int64_t)ago;
        list->count++;
    }
}

static void
send_question(struct server *s, struct question *q)
{
    struct coordination cluster;
    struct buf          text;
    buf_init(&text, 0);
    write_local_workers(s, q->group, q->of, &text);
    add_workers(s, q->list, buf_str(&text));
    buf_reset(&text);
    buf_sayf(&text, "q ");
    write_number(&text, q->number);
    write_number(&text, q->group);
    write_number(&text, q->of.stream);
    write_number(&text, q->of.seq);
    q->is_sent = true;
    q->until   = mono_after(server_now(s), ASK_MS);
    server_services(s)->coordination(s, &cluster);
    for (uint32_t i = 0; i < cluster.count; i++) {
        if (addr_cmp(&cluster.reachable[i], &s->dispatch.groups->self) == 0)
            continue;
        q->asked[q->count++] = cluster.reachable[i];
        server_services(s)->send_frame(s, &cluster.reachable[i], buf_str(&text));
    }
    buf_fini(&text);
}

static void
report_workers(struct server *s, struct question *q)
{
    struct conn *c = pool_find(&s->conns.pool, q->conn);
    list_remove(&q->in);
    if (c && !conn_is_closing(c))
        q->found(c, q->list);
    end_question(q);
}

static void
send_reply(struct server *s, struct reply *r)
{
    struct buf text;
    buf_init(&text, 0);
    buf_sayf(&text, "w ");
    write_number(&text, r->number);
    write_local_workers(s, r->group, r->of, &text);
    server_services(s)->send_frame(s, &r->to, buf_str(&text));
    buf_fini(&text);
    list_remove(&r->in);
    mem_free(r);
}

void
workers_turn(struct server *s)
{
    LIST_EACH(at, &dispatch_worker_queries(s)->replies)
    {
        send_reply(s, LIST_OF(at, struct reply, in));
    }
    LIST_EACH(at, &dispatch_worker_queries(s)->questions)
    {
        struct question *q = LIST_OF(at, struct question, in);
        if (!q->is_sent)
            send_question(s, q);
        if (q->count == 0 || mono_reached(server_now(s), q->until))
            report_workers(s, q);
        else if (dispatch_worker_queries(s)->timer.slot == 0)
            loop_timer_set(s->loop, &dispatch_worker_queries(s)->timer, q->until);
    }
}

void
workers_close(struct server *s)
{
    LIST_EACH(at, &dispatch_worker_queries(s)->questions)
    {
        end_question(LIST_OF(at, struct question, in));
    }
    LIST_EACH(at, &dispatch_worker_queries(s)->replies)
    {
        mem_free(LIST_OF(at, struct reply, in));
    }
}

/* ---- frames from other brokers ---- */

static void
on_question(struct server *s, const struct addr *from, struct str text)
{
    struct reply r = {.to = *from};
    if (!read_number(&text, &r.number) || !read_number(&text, &r.group) ||
        !read_number(&text, &r.of.stream) || !read_number(&text, &r.of.seq))
        return;
    struct reply *kept = mem_new(sizeof *kept);
    *kept              = r;
    list_push_back(&dispatch_worker_queries(s)->replies, &kept->in);
}

static void
on_answer(struct server *s, const struct addr *from, struct str text)
{
    uint64_t number;
    if (!read_number(&text, &number))
        return;
    LIST_EACH(at, &dispatch_worker_queries(s)->questions)
    {
        struct question *q = LIST_OF(at, struct question, in);
        for (uint32_t i = 0; q->number == number && i < q->count; i++) {
            if (addr_cmp(&q->asked[i], from) != 0)
                continue;
            q->asked[i] = q->asked[--q->count];
            add_workers(s, q->list, text);
        }
    }
}

void
dispatch_on_frame(struct server *s, const struct addr *from, struct str text)
{
    struct str rest = str_cut(text, 2, text.n);
    if (str_starts(text, STR("q ")))
        on_question(s, from, rest);
    else if (str_starts(text, STR("w ")))
        on_answer(s, from, rest);
    else
        groups_on_frame(server_groups(s), from, text, server_now(s));
    dispatch_wake(s);
}

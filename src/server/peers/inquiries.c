#include "server/peers/inquiries.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/varint_buf.h"
#include "core/broker_deletions.h"
#include "core/log/batch.h"
#include "core/members/roster.h"
#include "front/inquiry.h"
#include "front/layer_deletions.h"
#include "front/releases.h"
#include "front/render.h"
#include "front/session_store.h"
#include "front/take.h"
#include "server/peers/peers.h"
#include "server/services.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    OPEN_MAX            = 16,  /* inquiries of this broker that wait for answers */
    STORE_SEARCH_MS     = 500, /* for one part of a list */
    QUESTIONS_BYTES_MAX = 256 << 10,
    /* Questions are dropped while a link has this much to send, so that answers cannot pile up. */
    LINK_BACKLOG_BYTES_MAX = 32 << 20,
};
enum frame_type { TYPE_QUESTION = 1, TYPE_ANSWER };

static const char no_answer[]   = "that broker has not answered in time; try again";
static const char unreachable[] = "that broker cannot be reached; see 'hearsay status'";

struct open_inquiry {
    uint64_t               serial, conn; /* `conn` is a handle of the pool */
    inquiry_done          *done;
    struct buf             question;
    struct mono            until;
    uint32_t               count, awaited_count; /* awaited brokers have the problem `no_answer` */
    bool                   has_asked_store;
    struct addr           *addr;     /* of each broker, for frames */
    struct inquired_broker broker[]; /* the session store follows the members */
};

/* In inquiries.questions, each of these is followed by the rest of its frame. */
struct question_head {
    struct addr from;
    uint64_t    serial;
    size_t      bytes;
};

struct inquiries {
    struct server       *server;
    struct open_inquiry *open[OPEN_MAX];
    uint64_t             asked_count;
    struct buf           questions; /* of other brokers */
    struct loop_timer    timer;
};

/* Returns the start of a frame, which the caller frees. */
static struct buf
make_frame(const uint64_t *number, size_t count)
{
    struct buf text = {0};
    render(&text, STR(INQUIRY_FRAME));
    for (size_t i = 0; i < count; i++)
        varint_append(&text, number[i]);
    return text;
}

/* Sends a frame with these numbers and then `rest`.  Returns false if there is no route. */
static bool
send_frame(struct server *s, const struct addr *to, const uint64_t *number, size_t count,
           struct str rest)
{
    struct buf text = make_frame(number, count);
    render(&text, rest);
    bool is_sent = server_services(s)->send_frame(s, to, buf_str(&text));
    buf_fini(&text);
    return is_sent;
}

/* ---- answering ---- */

static void
answer_here(struct server *s, const struct conn *reader, const struct inquiry *q, uint64_t rank,
            struct inquiry_answer *a)
{
    if (q->kind == INQUIRY_SESSIONS)
        mqtt_answer_sessions(s, reader, q, rank, a);
    else if (q->kind == INQUIRY_REFUSALS)
        refusals_answer(s, reader, q, a);
    else if (q->kind == INQUIRY_PROGRAMS)
        programs_answer(s, q, a);
    else
        mqtt_answer_kick(s, q, a);
}

static bool
asks_for_preview(const struct inquiry *q)
{
    return q->kind == INQUIRY_DELETION || q->kind == INQUIRY_UNDO;
}

/* The inquiry that a preview answers. */
struct inquirer {
    struct addr addr;
    uint64_t    serial;
    bool        is_self;
};

/* The statistics answer later, so this broker awaits its own answer like that of a peer. */
static void
on_previewed(struct server *s, void *ctx, struct str object)
{
    struct inquirer *asker    = ctx;
    const uint64_t   number[] = {TYPE_ANSWER, asker->serial, 0, 0};
    struct buf       text     = make_frame(number, sizeof number / sizeof *number);
    if (object.n > 0)
        CHECK(inquiry_put_row(&text, &(struct inquiry_row){0, object, STR("")}, INQUIRY_BYTES_MAX));
    if (s->life != LIFE_CLOSED && asker->is_self)
        inquiries_on_frame(s->peers->inquiries, &asker->addr, buf_str(&text));
    else if (s->life != LIFE_CLOSED)
        server_services(s)->send_frame(s, &asker->addr, buf_str(&text));
    buf_fini(&text);
    mem_free(asker);
}

static void
start_preview(struct server *s, const struct inquiry *q, struct inquirer asker)
{
    const struct layer_deletions *layer = layers_deletions(s);
    struct inquirer              *copy  = mem_new(sizeof *copy);
    *copy                               = asker;
    if (layer)
        layer->preview(s, q, on_previewed, copy);
    else
        on_previewed(s, copy, STR(""));
}

static void
answer_next_question(struct inquiries *all)
{
    struct question_head  head;
    struct inquiry        q;
    struct inquiry_answer a    = {0};
    uint64_t              rank = 0;
    memcpy(&head, buf_str(&all->questions).p, sizeof head);
    struct str text = str_cut(buf_str(&all->questions), sizeof head, sizeof head + head.bytes);
    buf_init(&a.rows, 0);
    bool is_accepted = varint_take(&text, &rank) && inquiry_get(&text, &q) &&
                       peer_longest_queue_bytes(all->server) < LINK_BACKLOG_BYTES_MAX;
    if (is_accepted && asks_for_preview(&q)) {
        start_preview(all->server, &q, (struct inquirer){head.from, head.serial, false});
    } else if (is_accepted) {
        answer_here(all->server, NULL, &q, rank, &a);
        const uint64_t number[] = {TYPE_ANSWER, head.serial, a.result, a.next};
        send_frame(all->server, &head.from, number, sizeof number / sizeof *number,
                   buf_str(&a.rows));
    }
    buf_fini(&a.rows);
    buf_consume(&all->questions, sizeof head + head.bytes);
}

/* ---- absent clients, if the engine has a session store ---- */

static struct inquiry
question_of(const struct open_inquiry *o)
{
    struct str     text = buf_str(&o->question);
    struct inquiry q;
    CHECK(inquiry_get(&text, &q));
    return q;
}

static bool
is_list(const struct inquiry *q)
{
    return q->kind == INQUIRY_SESSIONS && !(q->flags & INQUIRY_EXACT);
}

static store_replied on_stored_value;

static void
read_store(struct server *s, const struct open_inquiry *o)
{
    const struct session_store *store = s->facts.engine.sessions;
    const struct inquiry        q     = question_of(o);
    if (is_list(&q))
        store->get_next(s, o->broker[o->count - 1].answer.next, on_stored_value, o->serial);
    else
        store->get(s, hash64(q.text), on_stored_value, o->serial);
}

/* Returns true if the store's answer is complete with this value. */
static bool
use_stored_value(struct server *s, struct open_inquiry *o, const struct store_reply *reply)
{
    struct inquiry_answer *a = &o->broker[o->count - 1].answer;
    const struct inquiry   q = question_of(o);
    enum err               e = mqtt_answer_stored(s, &q, reply, a);
    if (q.kind != INQUIRY_SESSIONS) { /* the end of a session is awaited */
        if (e == ERR_OK)
            a->result = KICK_WAS_AWAY;
        return q.kind == INQUIRY_KICK || e == ERR_NOTFOUND;
    }
    a->result += e == ERR_OK;
    if (!is_list(&q) || e == ERR_LIMIT)
        return true;
    a->next = reply->revision;
    return a->next == 0 || a->result == q.limit ||
           mono_reached(mono_after(server_now(s), INQUIRY_MS - STORE_SEARCH_MS), o->until);
}

static void
on_stored_value(struct server *s, uint64_t serial, const struct store_reply *reply)
{
    struct inquiries *all        = s->peers->inquiries;
    bool              has_failed = reply->err != ERR_OK && reply->err != ERR_NOTFOUND;
    for (uint32_t i = 0; i < OPEN_MAX; i++) {
        struct open_inquiry *o = all->open[i];
        if (!o || o->serial != serial)
            continue;
        if (!has_failed && !use_stored_value(s, o, reply)) {
            read_store(s, o);
            return;
        }
        if (has_failed)
            o->broker[o->count - 1].answer.next = 0;
        else
            o->broker[o->count - 1].problem = NULL;
        o->until = server_now(s);
        server_timer(s, &all->timer, o->until);
    }
}

/* Call this when the brokers have answered.  It adds the session store as if it were one more
 * broker, unless their answers are enough. */
static void
ask_store(struct server *s, struct open_inquiry *o)
{
    const struct inquiry q     = question_of(o);
    uint64_t             first = (uint64_t)o->count << 32;
    if (!s->facts.engine.sessions || o->has_asked_store || !(q.flags & INQUIRY_ALL) ||
        q.kind == INQUIRY_REFUSALS || q.kind == INQUIRY_PROGRAMS)
        return;
    for (uint32_t i = 0; i < o->count; i++) {
        const struct inquiry_answer *a = &o->broker[i].answer;
        if (q.kind == INQUIRY_SESSIONS ? a->next != 0 : a->result != KICK_NO_SESSION)
            return;
    }
    struct inquired_broker *b = &o->broker[o->count++];
    *b =
        (struct inquired_broker){.name     = "JetStream",
                                 .is_store = true,
                                 .problem  = "the stored sessions are not available now; try again",
                                 .answer.next = is_list(&q) && q.from > first ? q.from - first : 0};
    buf_init(&b->answer.rows, 0);
    o->has_asked_store = true;
    o->awaited_count++;
    o->until = mono_after(server_now(s), INQUIRY_MS);
    read_store(s, o);
}

/* ---- asking ---- */

static void
free_inquiry(struct open_inquiry *o)
{
    for (uint32_t i = 0; i < o->count; i++)
        buf_fini(&o->broker[i].answer.rows);
    buf_fini(&o->question);
    mem_free(o->addr);
    mem_free(o);
}

static void
finish_inquiry(struct server *s, struct open_inquiry *o)
{
    struct conn         *c = pool_find(&s->conns.pool, o->conn);
    const struct inquiry q = question_of(o);
    if (c && !conn_is_closing(c))
        o->done(c, &q, o->broker, o->count);
    free_inquiry(o);
}

/* Answers one question in each turn, so that clients are served in between. */
static void
on_timer(void *ctx)
{
    struct inquiries *all = ctx;
    struct mono       now = server_now(all->server), next = MONO_NEVER;
    if (all->questions.n > 0)
        answer_next_question(all);
    for (uint32_t i = 0; i < OPEN_MAX; i++) {
        struct open_inquiry *o = all->open[i];
        if (o && (o->awaited_count == 0 || mono_reached(now, o->until)))
            ask_store(all->server, o);
        if (o && (o->awaited_count == 0 || mono_reached(now, o->until))) {
            all->open[i] = NULL;
            finish_inquiry(all->server, o);
        } else if (o) {
            next = mono_min(next, o->until);
        }
    }
    server_timer(all->server, &all->timer, all->questions.n > 0 ? mono_after(now, 1) : next);
}

static bool
can_answer(const struct server *s, const struct cluster_member *m, uint64_t kind)
{
    const struct broker *core = server_broker(s);
    if (kind == INQUIRY_PROGRAMS) {
        enum release_number release = server_member_release(s, m);
        return release == RELEASE_UNKNOWN || release >= RELEASE_0_6_0;
    }
    if (!core)
        return m->shares;
    uint8_t slot = (uint8_t)roster_find(broker_roster(core), &m->addr);
    if (kind == INQUIRY_UNDO)
        return broker_member_capabilities(core, slot) & CAN_0_5_0;
    return kind == INQUIRY_DELETION ? broker_knows_deletion_kinds(core, slot)
                                    : broker_knows_inquiries(core, slot);
}

/* Returns the member's problem, which is `no_answer` if the question is on its way. */
static const char *
ask_member(struct server *s, const struct open_inquiry *o, const struct cluster_member *m,
           uint32_t rank)
{
    if (!m->reachable && !m->linked)
        return unreachable;
    if (!can_answer(s, m, question_of(o).kind))
        return "that broker runs an older release; upgrade it";
    const uint64_t number[] = {TYPE_QUESTION, o->serial, rank};
    return send_frame(s, &o->addr[rank], number, sizeof number / sizeof *number,
                      buf_str(&o->question))
               ? no_answer
               : unreachable;
}

/* All brokers sort the members alike, so that a list can be continued at any of them. */
static int
compare_members(const void *a, const void *b)
{
    const struct cluster_member *x = a, *y = b;
    int                          order = addr_cmp(&x->addr, &y->addr);
    return order != 0 ? order : (x->nonce > y->nonce) - (x->nonce < y->nonce);
}

static void
name_broker(struct inquired_broker *b, const struct cluster_member *m)
{
    if (m->host.n > 0 && str_index(m->host, ':') == m->host.n)
        snprintf(b->name, sizeof b->name, "%.*s:%u", STR_ARG(m->host), m->addr.port);
    else
        addr_text(&m->addr, b->name);
}

enum err
server_inquire(struct conn *c, const struct inquiry *q, inquiry_done *done)
{
    struct server    *s          = c->server;
    struct inquiries *all        = s->peers->inquiries;
    bool              asks_all   = q->flags & INQUIRY_ALL;
    bool              is_preview = asks_for_preview(q);
    uint32_t          slot = 0, own_rank = 0;
    uint32_t          count;
    while ((asks_all || is_preview) && all->open[slot])
        if (++slot == OPEN_MAX)
            return ERR_LIMIT;
    struct cluster_member *member = server_services(s)->list_brokers(s, &count);
    struct open_inquiry   *o      = mem_new(sizeof *o + (count + 1) * sizeof *o->broker);
    o->addr                       = mem_new(count * sizeof *o->addr);
    /* With the nonce, an answer to an earlier process matches no inquiry. */
    o->serial = server_nonce(s) + ++all->asked_count;
    o->conn   = pool_handle(c);
    o->done   = done;
    o->until  = mono_after(server_now(s), is_preview ? INQUIRY_DELETION_MS : INQUIRY_MS);
    buf_init(&o->question, 0);
    inquiry_put(&o->question, q);
    qsort(member, count, sizeof *member, compare_members);
    for (const struct cluster_member *m = member; m < member + count; m++) {
        if (!asks_all && !m->self)
            continue;
        uint32_t                rank = o->count;
        struct inquired_broker *b    = &o->broker[rank];
        o->addr[rank]                = server_services(s)->frame_address(m);
        name_broker(b, m);
        buf_init(&b->answer.rows, 0);
        b->is_self = m->self;
        own_rank   = m->self ? rank : own_rank;
        if (m->self && is_preview)
            b->problem = no_answer;
        else if (m->self)
            answer_here(s, c, q, rank, &b->answer);
        else
            b->problem = ask_member(s, o, m, rank);
        o->count++;
        o->awaited_count += b->problem == no_answer;
    }
    mem_free(member);
    if (o->awaited_count == 0)
        ask_store(s, o);
    if (o->awaited_count == 0) {
        finish_inquiry(s, o);
        return ERR_OK;
    }
    all->open[slot] = o;
    if (is_preview)
        start_preview(s, q, (struct inquirer){o->addr[own_rank], o->serial, true});
    server_timer(s, &all->timer, server_now(s));
    return ERR_OK;
}

/* ---- frames ---- */

static void
keep_answer(struct open_inquiry *o, const struct addr *from, struct str text)
{
    uint64_t result = 0, next = 0;
    if (!varint_take(&text, &result) || !varint_take(&text, &next) || !inquiry_rows_are_valid(text))
        return;
    for (uint32_t i = 0; i < o->count; i++) {
        struct inquired_broker *b = &o->broker[i];
        if (b->problem != no_answer || addr_cmp(&o->addr[i], from) != 0)
            continue;
        b->problem       = NULL;
        b->answer.result = result;
        b->answer.next   = next;
        render(&b->answer.rows, text);
        o->awaited_count--;
    }
}

void
inquiries_on_frame(struct inquiries *all, const struct addr *from, struct str text)
{
    uint64_t type = 0, serial = 0;
    text = str_cut(text, STR(INQUIRY_FRAME).n, text.n);
    if (!varint_take(&text, &type) || !varint_take(&text, &serial))
        return;
    if (type == TYPE_QUESTION && all->questions.n + text.n <= QUESTIONS_BYTES_MAX) {
        const struct question_head head = {*from, serial, text.n};
        render(&all->questions, (struct str){(const uint8_t *)&head, sizeof head});
        render(&all->questions, text);
    }
    for (uint32_t i = 0; type == TYPE_ANSWER && i < OPEN_MAX; i++)
        if (all->open[i] && all->open[i]->serial == serial)
            keep_answer(all->open[i], from, text);
    server_timer(all->server, &all->timer, server_now(all->server));
}

struct inquiries *
inquiries_new(struct server *s)
{
    struct inquiries *all = mem_new(sizeof *all);
    all->server           = s;
    all->timer            = (struct loop_timer){.fire = on_timer, .ctx = all};
    buf_init(&all->questions, 0);
    return all;
}

void
inquiries_free(struct inquiries *all)
{
    for (uint32_t i = 0; i < OPEN_MAX; i++)
        if (all->open[i])
            free_inquiry(all->open[i]);
    buf_fini(&all->questions);
    mem_free(all);
}

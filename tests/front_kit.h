/* front_kit.h - brokers without sockets, disks and threads, for tests of what a client protocol
 * does with front.h.  Each has a log in memory and a clock that the test sets; front_lab.h lets
 * them and their clients act.
 *
 * It takes the place of the server, so include it in one file of a program.  If the linker then
 * finds a function twice, a function that the protocol calls is missing here. */
#ifndef TESTS_FRONT_KIT_H
#define TESTS_FRONT_KIT_H

#include "tests/unit.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/trace.h"
#include "codec/mqtt.h"
#include "core/topics/filter.h"
#include "core/types/types_local_state.h"
#include "core/types/types_record.h"
#include "core/types/vector.h"
#include "front/cluster_id.h"
#include "front/access.h"
#include "front/deletions.h"
#include "front/front.h"
#include "front/groups.h"
#include "front/take.h"
#include "front/users.h"
#include "front/range.h"
#include "front/refusal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LAB_LOG = 4096, LAB_CONNS = 64, LAB_SUBS = 256, LAB_BROKERS = 4, LAB_TIMERS = 256 };

struct lab_message {
    struct entry entry;
    void        *text;
};

struct sub {
    struct conn  *conn; /* NULL: free */
    uint64_t      ref, lsn;
    struct str    filter[16];
    uint32_t      filters;
    struct vector had;
};

struct conn {
    struct server *server; /* NULL: free */
    void          *state;
    struct buf     out, left; /* being written; what the client can read */
    struct mono    deadline;
    bool           is_resending, is_over, is_paused;
    uint64_t       question; /* for retained messages; 0: none */
    const char    *user;     /* NULL: it has not logged in */
};

struct lab_answer {
    struct conn *conn;
    uint64_t     ref;
};

struct server {
    struct mqtt_server      *mqtt;
    struct server_facts      facts;
    char                     origin[16];
    struct lab_message      *log[LAB_LOG];
    uint32_t                 count, told; /* messages; so many of them MQTT has heard of */
    uint64_t                 stream, seq, stamp;
    uint64_t                 place; /* that was told */
    struct vector            has;
    struct conn              conn[LAB_CONNS];
    struct sub               sub[LAB_SUBS];
    struct loop_timer       *timer[LAB_TIMERS];
    struct lab_answer        answer[LAB_LOG];
    uint32_t                 answers, notes, kept_count;
    struct local_state_list *note[8];   /* being written */
    struct local_state       kept[256]; /* by no order; the key's memory holds the body, too */
    bool                     is_dead;
    bool                     is_full, is_slow; /* its own publishes are lost, or take for ever */
    struct own_publishes     own;
    struct list              hooks;
    bool                     has_caught_up; /* lab_turn() sets it, unless `lab.is_stale` is set */
    enum stop_phase          stop_phase;
};

static struct {
    struct server *broker[LAB_BROKERS];
    uint32_t       brokers;
    struct mono    now;
    bool           asks; /* CONNECT waits until the test calls mqtt_taken() */
    bool spares; /* a peer is linked, and answers when the test calls mqtt_server_on_replicated() */
    struct client_replica spare; /* the last one, without what it points to */
    uint32_t              spares_sent;
    uint32_t              new_links;   /* links that have replaced the first one */
    bool                  has_older;   /* brokers, which do not know records */
    bool                  is_behind;   /* brokers still lack messages of their peers */
    bool                  is_stale;    /* brokers that start now do not catch up yet */
    bool                  is_alone;    /* none has met another one yet */
    enum user_status      user_status; /* of every user */
} lab;

/* ---- the log ---- */

static struct str
lab_copy(uint8_t **to, struct str s)
{
    struct str copy = {*to, s.n};
    if (s.n > 0)
        memcpy(*to, s.p, s.n);
    *to += s.n;
    return copy;
}

static void
lab_store(struct server *s, struct entry e)
{
    struct lab_message *m  = mem_new(sizeof *m);
    uint8_t            *to = m->text = mem_new(e.topic.n + e.headers.n + e.body.n + 1);
    assert_true(s->count < LAB_LOG);
    e.topic            = lab_copy(&to, e.topic);
    e.headers          = lab_copy(&to, e.headers);
    e.body             = lab_copy(&to, e.body);
    e.lsn              = s->count + 1;
    m->entry           = e;
    s->log[s->count++] = m;
    s->stamp           = e.lamport > s->stamp ? e.lamport : s->stamp;
    assert_int_equal(vector_raise(&s->has, e.mark), ERR_OK);
}

static void
lab_publish(struct server *s, struct str topic, struct str headers, struct str body)
{
    lab_store(s, (struct entry){.mark    = {s->stream, ++s->seq},
                                .lamport = s->stamp + 1,
                                .wall    = server_wall(s),
                                .origin  = str_of(s->origin),
                                .topic   = topic,
                                .headers = headers,
                                .body    = body});
}

enum err
server_publish_own(struct server *s, const struct publish_args *a)
{
    s->own.taken++;
    if (s->is_slow)
        return ERR_OK;
    s->own.answered = s->own.taken;
    if (s->is_full)
        s->own.lost = s->own.taken;
    else
        lab_publish(s, a->topic, a->headers, a->body);
    return ERR_OK;
}

enum err
server_publish(struct conn *c, const struct publish_args *a, uint64_t ref)
{
    struct server *s = c->server;
    lab_publish(s, a->topic, a->headers, a->body);
    s->answer[s->answers++] = (struct lab_answer){c, ref};
    return ERR_OK;
}

/* ---- subscriptions ---- */

enum err
server_subscribe(struct conn *c, const struct subscribe_args *a, uint64_t ref, struct sub **out)
{
    struct server *s = c->server;
    struct sub    *u = s->sub;
    while (u->conn)
        u++;
    assert_true(u < s->sub + LAB_SUBS);
    *u = (struct sub){.conn = c, .ref = ref, .lsn = 1};
    if (a->from == FROM_LSN)
        u->lsn = a->lsn;
    if (a->from == FROM_LATEST)
        u->lsn = s->count + 1;
    if (a->from == FROM_CURSOR)
        assert_int_equal(vector_copy(&u->had, &a->cursor), ERR_OK);
    while (a->from == FROM_SINCE && u->lsn <= s->count &&
           s->log[u->lsn - 1]->entry.wall.ms < a->since.ms)
        u->lsn++;
    *out = u;
    return server_change_filters(
        c, u, &(struct filter_change){.add = a->filter, .add_count = a->filter_count});
}

enum err
server_change_filters(struct conn *c, struct sub *u, const struct filter_change *change)
{
    (void)c;
    for (uint32_t i = 0; i < change->drop_count; i++)
        for (uint32_t k = 0; k < u->filters; k++)
            if (str_eq(u->filter[k], change->drop[i])) {
                mem_free((void *)(uintptr_t)u->filter[k].p);
                u->filter[k--] = u->filter[--u->filters];
            }
    for (uint32_t i = 0; i < change->add_count; i++) {
        uint8_t *to = mem_new(change->add[i].n + 1);
        assert_true(u->filters < 16);
        u->filter[u->filters++] = lab_copy(&to, change->add[i]);
    }
    return ERR_OK;
}

void
server_unsubscribe(struct conn *c, struct sub *u)
{
    assert_ptr_equal(u->conn, c);
    while (u->filters > 0)
        mem_free((void *)(uintptr_t)u->filter[--u->filters].p);
    vector_fini(&u->had);
    u->conn = NULL;
}

static bool
lab_wants(const struct sub *u, const struct entry *e)
{
    for (uint32_t i = 0; i < u->filters; i++)
        if (!topic_is_internal(e->topic) && filter_match(u->filter[i], e->topic))
            return !vector_has(&u->had, e->mark);
    return false;
}

bool
server_pull(struct conn *c, struct sub *u, struct entry *e)
{
    struct server *s = c->server;
    assert_ptr_equal(u->conn, c);
    while (u->lsn <= s->count) {
        *e = s->log[u->lsn++ - 1]->entry;
        if (lab_wants(u, e))
            return true;
    }
    return false;
}

uint64_t
server_deliver(struct conn *c, struct sub *u, enum output_format face,
               uint64_t (*render)(struct conn *c, const struct entry *e))
{
    struct entry e;
    uint64_t     note = 0;
    (void)face;
    while (server_pull(c, u, &e))
        note = render(c, &e);
    return note;
}

uint64_t
sub_lsn(const struct sub *u)
{
    assert_non_null(u->conn);
    return u->lsn;
}

uint64_t
sub_ref(const struct sub *u)
{
    return u->ref;
}

bool
server_vector_at(struct server *s, uint64_t lsn, struct vector *seen, uint64_t *stamp)
{
    *stamp = 0;
    for (uint64_t i = 1; i < lsn && i <= s->count; i++) {
        assert_int_equal(vector_raise(seen, s->log[i - 1]->entry.mark), ERR_OK);
        *stamp = s->log[i - 1]->entry.lamport;
    }
    return lsn > 0;
}

bool
server_cursor(struct conn *c, struct sub *u, struct vector *cursor, uint64_t *stamp)
{
    return server_vector_at(c->server, u->lsn, cursor, stamp);
}

/* ---- what there is ---- */

struct mono
server_now(const struct server *s)
{
    (void)s;
    return lab.now;
}

struct wall
server_wall(const struct server *s)
{
    (void)s;
    return (struct wall){1700000000000 + (int64_t)lab.now.ms};
}

const struct server_facts *
server_facts(const struct server *s)
{
    return &s->facts;
}

const struct vector *
server_vector(const struct server *s)
{
    return &s->has;
}

uint64_t
server_visible_stamp(const struct server *s)
{
    return server_stamp(s);
}

const struct vector *
server_visible_vector(const struct server *s)
{
    return &s->has;
}

uint64_t
server_last_urgent(const struct server *s, uint64_t stream)
{
    return vector_seq(&s->has, stream);
}

/* No peer has announced anything. */
void
server_add_announced(const struct server *s, struct vector *v)
{
    (void)s;
    (void)v;
}

uint64_t
server_stamp(const struct server *s)
{
    return s->stamp;
}

uint64_t
server_lsn(const struct server *s)
{
    return s->count + 1;
}

struct mqtt_server *
server_mqtt(const struct server *s)
{
    return s->mqtt;
}

struct str
server_origin(const struct server *s)
{
    return str_of(s->origin);
}

uint64_t
server_nonce(const struct server *s)
{
    return s->stream;
}

bool
server_has_others(const struct server *s)
{
    (void)s;
    return lab.brokers > 1 && !lab.is_alone;
}

bool
server_may_have_peers(const struct server *s)
{
    return server_has_others(s);
}

uint32_t
server_member_rank(const struct server *s)
{
    return s->facts.self.port - 3000u;
}

/* The kit does not tell a broker what its peers have. */
bool
server_can_get(const struct server *s, struct mark m)
{
    return vector_has(server_vector(s), m);
}

bool
server_has_removed(const struct server *s, struct mark m)
{
    (void)s, (void)m;
    return false;
}

/* The first that lives. */
bool
server_leads(const struct server *s)
{
    uint32_t i = 0;
    while (lab.broker[i]->is_dead)
        i++;
    return lab.broker[i] == s;
}

bool
server_is_lost(const struct server *s, struct str origin, uint64_t ms)
{
    (void)s;
    (void)ms;
    for (uint32_t i = 0; i < lab.brokers; i++)
        if (lab.broker[i]->is_dead &&
            (origin.n == 0 || str_eq(origin, str_of(lab.broker[i]->origin))))
            return true;
    return false;
}

struct own_publishes
server_own_publishes(const struct server *s)
{
    return s->own;
}

bool
server_may_promise(const struct server *s)
{
    (void)s;
    return !lab.has_older;
}

struct readiness
server_readiness(const struct server *s)
{
    (void)s;
    return (struct readiness){.kind = READINESS_READY, .has_caught_up = !lab.is_behind};
}

bool
server_has_caught_up(const struct server *s)
{
    return s->has_caught_up;
}

struct broker_counts
server_broker_counts(const struct server *s)
{
    struct broker_counts n = {lab.brokers, 0};
    (void)s;
    for (uint32_t i = 0; i < lab.brokers; i++)
        n.linked += !lab.broker[i]->is_dead;
    return n;
}

uint64_t
server_cluster_id(struct server *s)
{
    (void)s;
    return 1;
}

bool
server_is_own_cluster(const struct server *s, uint64_t id)
{
    (void)s;
    return id == 1;
}

bool
server_stores(const struct server *s, struct str topic)
{
    (void)s;
    (void)topic;
    return true;
}

bool
server_has_copies(const struct server *s, const struct outcome *of, int wanted, uint32_t *copies)
{
    (void)of;
    (void)wanted;
    *copies = server_broker_counts(s).linked;
    return true;
}

enum stop_phase
server_stop_phase(const struct server *s)
{
    return s->stop_phase;
}

void
server_add_hook(struct server *s, struct lifecycle_hook *hook)
{
    list_push_back(&s->hooks, &hook->link);
}

struct server_totals
server_totals(const struct server *s)
{
    return (struct server_totals){.messages = s->count};
}

const char *
server_limit_text(const struct conn *c, enum server_limit limit)
{
    (void)c;
    (void)limit;
    return "a limit";
}

/* ---- shared subscriptions ---- */

void
server_cluster(const struct server *s, struct cluster_view *view)
{
    *view = (struct cluster_view){.member_count = lab.brokers};
    for (uint32_t i = 0; i < lab.brokers; i++)
        view->member[i] = (struct cluster_member){.addr      = lab.broker[i]->facts.self,
                                                  .host      = STR("lab"),
                                                  .nonce     = server_nonce(lab.broker[i]),
                                                  .self      = lab.broker[i] == s,
                                                  .reachable = !lab.broker[i]->is_dead,
                                                  .shares    = !lab.has_older};
}

const struct partners *
server_partners(const struct server *s)
{
    (void)s;
    return NULL;
}

bool
server_knows_log_end(struct conn *c)
{
    (void)c;
    return true;
}

void
conn_wait_for_engine(struct conn *c)
{
    conn_again(c);
}

/* The frame arrives at once.  Its receiver acts on it in its next turn. */
void
server_send_share_frame(struct server *s, const struct addr *to, struct str text)
{
    struct server *peer = lab.broker[to->port - 3000];
    if (!s->is_dead && !peer->is_dead)
        mqtt_server_on_share_frame(peer->mqtt, &s->facts.self, text);
}

/* There are no live messages to keep, so the old subscription simply ends. */
uint64_t
server_park(struct conn *c, struct sub *u)
{
    server_unsubscribe(c, u);
    return 0;
}

bool
server_has(const struct server *s, struct mark m)
{
    return vector_has(&s->has, m);
}

void
server_drop_retired(const struct server *s, struct vector *cursor, uint64_t stamp)
{
    (void)s, (void)cursor, (void)stamp;
}

/* ---- what is asked of others: nobody answers, but for the test ---- */

enum err
server_take(struct conn *c, const struct take_args *args, uint64_t *stamp)
{
    (void)args;
    *stamp = c->server->stamp;
    return lab.asks ? ERR_OK : ERR_NOTFOUND;
}

void
server_take_drop(struct conn *c)
{
    (void)c;
}

bool
server_announce_checkpoint(struct server *s, uint64_t lsn)
{
    s->place = lsn;
    return true;
}

bool
server_find_checkpoint(const struct server *s, const struct record *r, uint64_t nonce,
                       struct vector *seen, uint64_t *stamp)
{
    (void)s;
    (void)r;
    (void)nonce;
    (void)seen;
    (void)stamp;
    return false;
}

void
server_visit_checkpoints(const struct server *s,
                         void (*visit)(void *ctx, const struct frame_place *p), void *ctx)
{
    (void)s;
    (void)visit;
    (void)ctx;
}

void
server_restore_checkpoint(struct server *s, const struct frame_place *p)
{
    (void)s;
    (void)p;
}

bool
server_send_qos2_replica(struct server *s, const struct client_replica *spare)
{
    (void)s;
    lab.spare      = *spare;
    lab.spare.what = NULL;
    lab.spares_sent += lab.spares;
    return lab.spares;
}

const struct handover *
server_earlier_replica(struct server *s, uint64_t key, uint64_t stamp)
{
    (void)s, (void)key, (void)stamp;
    return NULL;
}

uint64_t
server_link_ups(const struct server *s)
{
    (void)s;
    return lab.spares + lab.new_links;
}

static int
lab_by_record_key(const void *a, const void *b)
{
    return str_compare(((const struct record *)a)->key, ((const struct record *)b)->key);
}

/* By one prefix. */
void
server_read_records(struct server *s, struct str prefix, records_found *found, void *ctx)
{
    struct record     row[256];
    struct record_set set = {.row = row};
    for (uint32_t i = 0; i < s->count; i++) {
        const struct entry *e = &s->log[i]->entry;
        struct record       r = {.mark    = e->mark,
                                 .lamport = e->lamport,
                                 .wall    = e->wall,
                                 .origin  = e->origin,
                                 .body    = e->body};
        uint32_t            k = 0;
        if (!topic_is_internal(e->topic) || record_of(e->headers, &r.key) != RECORD_PUT ||
            !str_starts(r.key, prefix))
            continue;
        while (k < set.rows && !str_eq(row[k].key, r.key))
            k++;
        assert_true(k < 256);
        row[k] = r;
        set.rows += k == set.rows;
    }
    for (uint32_t i = 0; i < set.rows; i++)
        if (row[i].body.n == 0)
            row[i--] = row[--set.rows];
    qsort(row, set.rows, sizeof *row, lab_by_record_key);
    found(ctx, &set);
}

/* There is no reader's thread, so the queue for ranges counts as full. */
enum err
server_read_range(struct conn *c, const struct range *range, struct range_visitor *visitor)
{
    (void)c;
    (void)range;
    (void)visitor;
    return ERR_BUSY;
}

/* No topic has a retained message. */
enum err
server_standing(struct conn *c, struct str filter, struct str from, size_t bytes, bool is_early,
                uint64_t ref)
{
    (void)is_early;
    (void)filter;
    (void)from;
    (void)bytes;
    c->question = ref;
    return ERR_OK;
}

void
server_read_message(struct server *s, struct str topic, uint64_t lsn, message_found *found,
                    void *blob)
{
    (void)lsn;
    (void)topic;
    found(s, blob, NULL);
}

static void
lab_answer_standing(struct conn *c)
{
    struct page *p   = blob_new(sizeof *p);
    uint64_t     ref = c->question;
    c->question      = 0;
    if (ref != 0)
        front_mqtt.standing(c, ref, ERR_OK, p, STR(""));
    blob_drop(p);
}

/* On disk in the next turn. */
void
server_save_state(struct server *s, struct local_state_list *list)
{
    assert_true(s->notes < 8);
    s->note[s->notes++] = list;
}

static int
lab_by_key(const void *a, const void *b)
{
    return str_compare(((const struct local_state *)a)->key, ((const struct local_state *)b)->key);
}

static void
lab_drop_notes(struct server *s, const struct local_state *n)
{
    for (uint32_t i = 0; i < s->kept_count; i++)
        if (n->kind == LOCAL_STATE_DROP_ALL ? str_starts(s->kept[i].key, n->key)
                                            : str_eq(s->kept[i].key, n->key)) {
            mem_free((void *)(uintptr_t)s->kept[i].key.p);
            s->kept[i--] = s->kept[--s->kept_count];
        }
}

static void
lab_write_notes(struct server *s)
{
    for (uint32_t i = 0; i < s->notes; i++) {
        struct str         rest = {s->note[i]->at, s->note[i]->bytes};
        struct local_state n;
        while (local_state_next(&rest, &n)) {
            uint8_t *to = mem_new(n.key.n + n.body.n + 1);
            lab_drop_notes(s, &n);
            n.key  = lab_copy(&to, n.key);
            n.body = lab_copy(&to, n.body);
            assert_true(s->kept_count < 256);
            if (n.kind == LOCAL_STATE_PUT)
                s->kept[s->kept_count++] = n;
            else
                mem_free((void *)(uintptr_t)n.key.p);
        }
        blob_drop(s->note[i]);
    }
}

void
server_timer(struct server *s, struct loop_timer *t, struct mono at)
{
    uint32_t i = 0;
    while (i < LAB_TIMERS && s->timer[i] != t)
        i++;
    for (uint32_t k = 0; i == LAB_TIMERS && k < LAB_TIMERS; k++)
        if (!s->timer[k])
            i = k;
    assert_true(i < LAB_TIMERS);
    t->at       = at;
    t->slot     = at.ms == MONO_NEVER.ms ? 0 : i + 1;
    s->timer[i] = t->slot > 0 ? t : NULL;
}

/* ---- the conn ---- */

#define LAB_ALWAYS(name, value, ...)                                                               \
    bool name(__VA_ARGS__)                                                                         \
    {                                                                                              \
        return value;                                                                              \
    }
#define UNUSED __attribute__((unused))

uint64_t
server_last_repeat(UNUSED const struct server *s)
{
    return 0;
}

LAB_ALWAYS(conn_has_room, true, UNUSED const struct conn *c)
LAB_ALWAYS(server_awaits_repeats, false, UNUSED const struct server *s)
LAB_ALWAYS(server_may_repeat, false, UNUSED const struct server *s, UNUSED const struct entry *e)
LAB_ALWAYS(server_is_deleted, false, UNUSED const struct server *s, UNUSED const struct entry *e)
LAB_ALWAYS(server_was_relayed, false, UNUSED const struct server *s, UNUSED const struct entry *e)
LAB_ALWAYS(conn_has_ended, false, UNUSED const struct conn *c)
LAB_ALWAYS(conn_is_hung_up, false, UNUSED const struct conn *c)
LAB_ALWAYS(conn_is_late, false, UNUSED struct conn *c)
LAB_ALWAYS(conn_is_anonymous, true, UNUSED const struct conn *c)
LAB_ALWAYS(conn_has_right, false, UNUSED const struct conn *c, UNUSED enum right right)
LAB_ALWAYS(conn_is_stranger, false, UNUSED const struct conn *c)
LAB_ALWAYS(conn_lacks_tls, false, UNUSED const struct conn *c)
LAB_ALWAYS(conn_waits_for_memory, false, UNUSED const struct conn *c)
LAB_ALWAYS(conn_is_closing, c->is_over, const struct conn *c)
LAB_ALWAYS(conn_may_publish, true, UNUSED const struct conn *c, UNUSED struct str s)
LAB_ALWAYS(conn_may_read, true, UNUSED const struct conn *c, UNUSED struct str s)
LAB_ALWAYS(conn_may_read_all, true, UNUSED const struct conn *c, UNUSED struct str s)
LAB_ALWAYS(conn_may_subscribe, true, UNUSED const struct conn *c, UNUSED struct str s)
LAB_ALWAYS(server_may_publish_as, true, UNUSED const struct server *s,
           UNUSED const struct login *who, UNUSED struct str topic)

enum err
conn_login(struct conn *c, const struct login *l)
{
    (void)c;
    (void)l;
    return ERR_OK;
}

struct str
conn_user(const struct conn *c)
{
    return str_of(c->user ? c->user : "");
}

struct str
conn_sender(const struct conn *c)
{
    return conn_user(c);
}

struct str
conn_caller_name(const struct conn *c)
{
    return str_of(c->user ? c->user : CALLER_ANONYMOUS);
}

enum user_status
server_user_status(UNUSED const struct server *s, UNUSED struct str name)
{
    return lab.user_status;
}

void *
conn_state(const struct conn *c)
{
    return c->state;
}

void
conn_set_state(struct conn *c, void *state)
{
    c->state = state;
}

struct server *
conn_server(const struct conn *c)
{
    return c->server;
}

struct buf *
conn_out(struct conn *c)
{
    return &c->out;
}

void
conn_write(struct conn *c, struct str s)
{
    assert_int_equal(buf_add(&c->out, s), ERR_OK);
}

void
conn_write_large(struct conn *c, const struct large_body *body)
{
    conn_write(c, body->bytes);
}

struct parsed *
conn_parsed(const struct conn *c)
{
    (void)c;
    return NULL;
}

bool
conn_may_write_slice(const struct conn *c, struct str bytes, const void *blob)
{
    (void)c, (void)bytes, (void)blob;
    return false;
}

struct parcel *
conn_draft(struct conn *c, parcel_encoder *encode)
{
    (void)c, (void)encode;
    return NULL;
}

void
conn_write_slice(struct conn *c, struct str bytes, void *blob)
{
    (void)blob;
    conn_write(c, bytes);
}

void
conn_hold(struct conn *c, size_t bytes)
{
    (void)c;
    (void)bytes;
}

void
conn_pause(struct conn *c)
{
    c->is_paused = true;
}

void
conn_unpause(struct conn *c)
{
    c->is_paused = false;
}

void
conn_again(struct conn *c)
{
    c->is_resending = true;
}

void
conn_deadline(struct conn *c, struct mono at)
{
    c->deadline = at;
}

void
conn_finish(struct conn *c)
{
    c->is_over = true;
}

/* ---- work groups: there are none ---- */

bool
server_has_group(const struct server *s, struct str name, struct str filter)
{
    (void)s;
    (void)name;
    (void)filter;
    return false;
}

void
server_group_work(struct conn *c, struct str group, struct str worker, uint32_t want,
                  group_given *given)
{
    (void)c;
    (void)group;
    (void)worker;
    (void)want;
    (void)given;
}

void
server_group_settle(struct conn *c, uint64_t group, struct mark m, uint32_t attempt,
                    const struct group_ending *how)
{
    (void)attempt;
    (void)c;
    (void)group;
    (void)m;
    (void)how;
}

bool
server_group_leave(struct conn *c, uint64_t group)
{
    (void)c;
    (void)group;
    return true;
}

void
conn_report_refusal(struct conn *c, const struct refusal *r, const char *format, ...)
{
    (void)c;
    (void)r;
    (void)format;
}

void
conn_set_end_code(struct conn *c, const char *code)
{
    (void)c;
    (void)code;
}

const char *
conn_end_code(const struct conn *c)
{
    (void)c;
    return "closed";
}

void
conn_address(struct conn *c, char text[ADDRESS_TEXT_BYTES])
{
    (void)c;
    text[0] = '\0';
}

struct trace_about
conn_about(const struct conn *c, uint64_t request)
{
    (void)c;
    return trace_about((struct trace_about){0, request});
}

#endif

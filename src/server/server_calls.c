/* server_calls.c - what fronts ask of the server (front.h). */
#include "server/access/access.h"

#include "base/check.h"
#include "core/types/types_points.h"
#include "core/gossip/gossip.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "core/topics/alarm_topic.h"
#include "core/topics/deny.h"
#include "core/types/types_record.h"
#include "core/types/vector.h"
#include "core/unstored.h"
#include "front/access.h"
#include "front/cloudevents.h"
#include "front/drain.h"
#include "front/inquiry.h"
#include "front/sender.h"
#include "front/take.h"
#include "io/clock.h"
#include "server/embedded/embedded.h"
#include "server/keys.h"

#include <string.h>

/* ---- publish ---- */

/* What is not stored waits in memory for its subscribers, and would be lost there if publishers
 * kept all of our time: they wait until it is delivered, as far as sockets take it. */
static bool
is_too_early(const struct server *s, const struct publish_args *args)
{
    return s->live_is_late && !args->keep &&
           (!server_stores(s, args->topic) ||
            (args->is_deferred && !broker_disk_works(server_broker(s))));
}

static struct fact_answer
publish(struct server *s, struct conn *c, const struct publish_args *args, struct asker asker)
{
    struct fact fact           = {.kind = FACT_PUBLISH};
    fact.publish.topic         = args->topic;
    fact.publish.headers       = args->headers;
    fact.publish.body          = args->body;
    fact.publish.stamp         = args->stamp;
    fact.publish.keep          = args->keep;
    fact.publish.has_sequel    = args->has_sequel;
    fact.publish.memory        = args->memory;
    fact.publish.is_deferred   = args->is_deferred && (args->key.n == 0 || args->is_bridged);
    fact.publish.bypasses_hang = args->bypasses_hang;
    fact.publish.after         = c ? order_after(c) : NULL;
    fact.publish.after_serial  = c ? c->serial : 0;
    s->embedded->asking        = asker;
    return server_step(s, &fact);
}

/* Returns OK if the message is new, and then has added its key to its headers.  Other results are
 * those of server_publish().  `c` is NULL for the broker's own publish. */
static enum err
use_key(struct server *s, struct conn *c, struct publish_args *args, struct key *key)
{
    struct str     user = !c ? STR("\t") : conn_is_anonymous(c) ? STR("") : conn_user(c);
    struct key_row row;
    if (c && c->key_wait == KEY_WAIT_RUNNING)
        return ERR_BUSY;
    if (args->is_bridged)
        user = STR("\n"); /* no user has this name, or that of the broker above */
    *key         = key_of(user, args->key, args->topic, args->body);
    enum err e   = keys_find(s->keys, key, server_wall(s), &row);
    *args->first = (struct outcome){.mark        = row.mark,
                                    .lamport     = row.lamport,
                                    .is_large    = args->body.n > BATCH_BODY_BYTES_MAX,
                                    .is_repeated = true};
    if (e == ERR_BUSY && (!c || (args->is_bridged && args->is_deferred)))
        return ERR_STALE; /* the commit of the first message may be seconds away */
    if (e == ERR_INVALID && args->may_reuse_key) {
        args->key.n = 0;
        return ERR_OK;
    }
    if (e != ERR_NOTFOUND)
        return e == ERR_OK ? ERR_STALE : e;
    if (args->headers.n + KEY_LINE_BYTES > HEADERS_BYTES_MAX)
        return ERR_LIMIT;
    if (c && key_wait_begin(c, false))
        return ERR_BUSY;
    args->headers = keys_prepend(s->keys, key, args->headers);
    return ERR_OK;
}

void
server_wait_busy(struct conn *c)
{
    conn_brake(c, BRAKE_BUSY, true);
    if (c->busy.next == &c->busy)
        list_push_back(&c->server->conns.busy, &c->busy);
}

enum err
embedded_publish(struct server *s, struct conn *c, const struct publish_args *args,
                 const struct asker *who)
{
    struct fact_answer a = {.err = ERR_BUSY};
    if (c && args->may_be_repeat && (c->key_wait == KEY_WAIT_RUNNING || key_wait_begin(c, true)))
        return ERR_BUSY;
    struct publish_args keyed = *args;
    struct key          key;
    enum err            e = args->key.n > 0 ? use_key(s, c, &keyed, &key) : ERR_OK;
    if (e == ERR_OK && !(c && is_too_early(s, args)))
        a = publish(s, c, &keyed, *who);
    if (e == ERR_OK)
        e = a.err;
    if (e == ERR_OK && keyed.key.n > 0 && !a.live)
        keys_begin(s->keys, &key, a.id);
    if (!c) {
        if (a.err == ERR_OK && args->will_of != 0)
            order_on_will(s, args->will_of, a.id);
        s->own.taken += a.err == ERR_OK && !a.live;
        return e;
    }
    if (e == ERR_OK)
        c->serial = a.live ? c->serial : a.id;
    if (e == ERR_BUSY && a.live)
        order_wait(c);
    return e;
}

bool
server_converts_events(const struct server *s, struct str topic)
{
    const struct config_topics *topics = &s->config->topics;
    const struct topic_rule *rule = topics->has_events ? config_topics_find(topics, topic) : NULL;
    return rule && rule->has_events && !topic_is_internal(topic);
}

struct str
server_convert_event(const struct server *s, struct str topic, struct str headers, struct buf *room)
{
    bool is_converted = server_converts_events(s, topic) && cloudevents_convert(headers, room);
    return is_converted ? buf_str(room) : headers;
}

/* Adds the headers that the topic's rule asks for.  `c` is NULL for the broker's own publish. */
static enum err
publish_by_rule(struct server *s, struct conn *c, const struct publish_args *args,
                const struct asker *who)
{
    struct publish_args ruled = *args;
    struct buf          room  = {0};
    /* A will may be that of an earlier connection, with another login. */
    bool has_publisher = c && args->will_of == 0;
    if (has_publisher)
        ruled.headers = sender_add(c, args->topic, args->headers);
    /* If nobody can be told that an event is too long, it keeps its one form and is not lost. */
    struct str event = server_convert_event(s, args->topic, ruled.headers, &room);
    if ((has_publisher && !args->is_bridged) || event.n + KEY_LINE_BYTES <= HEADERS_BYTES_MAX)
        ruled.headers = event;
    enum err e = c && ruled.headers.n > HEADERS_BYTES_MAX ? ERR_LIMIT
                                                          : s->engine->publish(s, c, &ruled, who);
    buf_fini(&room);
    return e;
}

enum err
server_publish(struct conn *c, const struct publish_args *args, uint64_t ref)
{
    struct server *s       = c->server;
    bool           is_long = args->body.n > BATCH_BODY_BYTES_MAX; /* it may be taken over */
    uint32_t       came    = (uint32_t)loop_turns(s->loop)->woke_us;
    if (!topic_is_internal(args->topic) && !conn_may_publish(c, args->topic))
        return ERR_DENIED;
    bool is_record = topic_is_internal(args->topic) && !str_eq(args->topic, STR(POINTS_TOPIC));
    if (conn_is_stopped(c) && !is_record)
        return ERR_REFUSED;
    bool is_message = !is_record || args->is_delayed;
    if (is_message && client_rate_holds(c))
        return ERR_BUSY;
    size_t             bytes = args->topic.n + args->headers.n + args->body.n;
    const struct asker who   = {pool_handle(c), ref, is_long, came};
    enum err           e     = s->config->topics.has_senders || s->config->topics.has_events
                                   ? publish_by_rule(s, c, args, &who)
                                   : s->engine->publish(s, c, args, &who);
    if (e == ERR_OK) {
        s->counters.publishes++;
        if (is_message)
            client_rate_count(c, bytes);
    } else if (e == ERR_BUSY && c->key_wait != KEY_WAIT_RUNNING) {
        s->counters.publishes_busy++;
        server_wait_busy(c);
    } else if (e == ERR_FULL) {
        s->counters.publishes_full++;
    }
    return e;
}

struct str
embedded_origin_of(const struct server *s, struct mark m)
{
    const struct stream *st = journal_find(broker_journal(s->embedded->broker), m.stream);
    return st ? st->origin : broker_origin(s->embedded->broker);
}

enum err
server_publish_own(struct server *s, const struct publish_args *args)
{
    const struct asker nobody = {.came_us = (uint32_t)loop_turns(s->loop)->woke_us};

    enum err e = s->config->topics.has_events ? publish_by_rule(s, NULL, args, &nobody)
                                              : s->engine->publish(s, NULL, args, &nobody);
    s->counters.publishes += e == ERR_OK;
    return e;
}

bool
server_has_stalled(const struct server *s)
{
    return s->stall && stall_is_recent(s->stall, server_now(s));
}

uint64_t
server_input_age_ms(const struct server *s, struct mono read_at)
{
    return s->stall ? stall_input_age_ms(s->stall, read_at, server_now(s)) : 0;
}

bool
server_keeps_stalling(const struct server *s, uint64_t stall_ms_max)
{
    return s->stall && stall_is_chronic(s->stall, server_now(s)) &&
           s->stall->last_ms < stall_ms_max;
}

/* ---- subscribe ---- */

/* The longest of those that are parked, but for one, makes room for who is there. */
static bool
drop_parked(struct server *s, const struct sub *but)
{
    LIST_EACH(node, &s->conns.parked)
    {
        struct sub *sub = LIST_OF(node, struct sub, parked);
        if (sub == but)
            continue;
        server_unsubscribe(sub->conn, sub);
        return true;
    }
    return false;
}

static struct sub *
take_sub(struct server *s, const struct sub *but)
{
    struct sub *sub = pool_take(&s->conns.subs);
    return sub || !drop_parked(s, but) ? sub : pool_take(&s->conns.subs);
}

/* Where a filter reaches further than its user may read, each message is looked at.  A new alarm
 * changes the rights to its topics, and to their dead letters. */
static void
look_at_rights(const struct conn *c, struct sub *sub, const struct str *filter, uint32_t count)
{
    for (uint32_t i = 0; i < count && !sub->is_checked; i++)
        sub->is_checked = !conn_may_read_all(c, filter[i]) ||
                          (!conn_has_right(c, RIGHT_ADMIN) &&
                           str_starts(deny_original(filter[i]), STR(ALARM_TOPICS)));
}

enum err
server_subscribe(struct conn *c, const struct subscribe_args *args, uint64_t ref, struct sub **out)
{
    struct server *s = c->server;
    if (c->sub_count >= SUBSCRIPTIONS_PER_CONN || server_is_output_full(s))
        return ERR_LIMIT;
    struct sub *parked = pool_find(&s->conns.subs, args->parked);
    struct sub *sub    = take_sub(s, parked);
    if (!sub)
        return ERR_LIMIT;
    enum err e = s->engine->subscribe(c, sub, args, parked);
    if (e == ERR_LIMIT && drop_parked(s, parked)) /* its session may be what is missing */
        e = s->engine->subscribe(c, sub, args, parked);
    if (e != ERR_OK) {
        pool_give(&s->conns.subs, sub);
        return e;
    }
    if (parked)
        server_unsubscribe(c, parked);
    sub->conn = c;
    sub->ref  = ref;
    list_init(&sub->stalled);
    list_init(&sub->parked);
    list_init(&sub->in_conn);
    list_push_back(&c->subs, &sub->in_conn);
    c->sub_count++;
    look_at_rights(c, sub, args->filter, args->filter_count);
    *out = sub;
    return ERR_OK;
}

void
server_unsubscribe(struct conn *c, struct sub *sub)
{
    struct server *s       = c->server;
    uint64_t       session = sub->session;
    list_remove(&sub->in_conn);
    list_remove(&sub->stalled);
    list_remove(&sub->parked);
    c->sub_count--;
    pool_give(&s->conns.subs, sub);
    s->engine->unsubscribe(s, session);
}

enum err
server_change_filters(struct conn *c, struct sub *sub, const struct filter_change *change)
{
    look_at_rights(c, sub, change->add, change->add_count);
    return c->server->engine->change_filters(c->server, sub->session, change);
}

uint64_t
sub_lsn(const struct sub *sub)
{
    return sub->conn->server->engine->session_lsn(sub->conn->server, sub->session);
}

uint64_t
embedded_lsn(const struct server *s)
{
    return broker_journal(s->embedded->broker)->lsn + 1;
}

bool
server_topic_at(const struct server *s, uint64_t lsn, struct str *topic)
{
    const struct tail_item *item =
        server_broker(s) ? tail_at(&broker_journal(server_broker(s))->tail, lsn) : NULL;
    if (!item)
        return false;
    const struct msg *m = batch_is_gap(item->batch) ? NULL : &item->batch->msg[lsn - item->lsn];
    *topic              = m && !(m->flags & MSG_DIGEST_ONLY) ? m->topic : STR("");
    return true;
}

uint64_t
server_park(struct conn *c, struct sub *sub)
{
    struct server *s = c->server;
    list_remove(&sub->stalled);
    list_push_back(&s->conns.parked, &sub->parked);
    sub->until = mono_after(server_now(s), PARK_MS);
    return pool_handle(sub);
}

void
server_unpark(struct server *s)
{
    LIST_EACH(node, &s->conns.parked)
    {
        struct sub *sub = LIST_OF(node, struct sub, parked);
        if (!mono_reached(server_now(s), sub->until))
            break;
        server_unsubscribe(sub->conn, sub);
    }
}

uint64_t
sub_ref(const struct sub *sub)
{
    return sub->ref;
}

bool
sub_is_reading(const struct sub *sub)
{
    return sub->is_reading;
}

bool
sub_is_late(const struct sub *sub)
{
    return sub->is_late;
}

bool
embedded_cursor(struct conn *c, struct sub *sub, struct vector *cursor, uint64_t *stamp)
{
    return broker_cursor(c->server->embedded->broker, sub->session, cursor, stamp);
}

/* ---- wait ---- */

void
server_wait_over(struct server *s, struct wait *w)
{
    s->embedded->copies_waiting -= w->copies;
    list_remove(&w->in_conn);
    pool_give(&s->conns.waits, w);
}

enum err
server_begin_await(struct conn *c, const struct await_args *args, uint64_t ref, bool is_for_key)
{
    struct server *s = c->server;
    struct wait   *w = pool_take(&s->conns.waits);
    if (!w)
        return ERR_LIMIT;
    w->conn       = c;
    w->ref        = ref;
    w->is_for_key = is_for_key;
    w->copies     = args->kind == AWAIT_COPIES;
    s->embedded->copies_waiting += w->copies;
    list_init(&w->in_conn);
    list_push_back(&c->waits, &w->in_conn);
    uint64_t    handle = pool_handle(w);
    struct fact fact   = {
          .kind = FACT_AWAIT,
          .await =
              {
                  .kind     = args->kind,
                  .vector   = args->vector,
                  .mark     = args->mark,
                  .copies   = args->copies,
                  .is_long  = args->is_long,
                  .deadline = args->deadline,
                  .ref      = handle,
            },
    };
    struct fact_answer a = server_step(s, &fact);
    w                    = pool_find(&s->conns.waits, handle); /* gone: it was reached at once */
    if (w && a.err != ERR_OK) {
        server_wait_over(s, w);
    } else if (w) {
        w->await = a.id;
    }
    return a.err;
}

enum err
embedded_await(struct conn *c, const struct await_args *args, uint64_t ref)
{
    if (args->kind == AWAIT_DURABLE)
        server_commit_deferred(c->server, STR(""));
    return server_begin_await(c, args, ref, false);
}

/* ---- the rest ---- */

enum err
server_latest(struct conn *c, struct str topic, bool is_early, uint64_t ref)
{
    return conn_may_read(c, topic) ? c->server->engine->latest(c, topic, is_early, ref)
                                   : ERR_DENIED;
}

enum err
server_forget(struct server *s, const struct addr *addr)
{
    struct fact fact = {.kind = FACT_FORGET, .forget = {*addr}};
    return server_step(s, &fact).err;
}

struct mono
server_now(const struct server *s)
{
    return loop_now(s->loop);
}

struct wall
server_wall(const struct server *s)
{
    (void)s;
    return wall_now();
}

const struct vector *
embedded_vector(const struct server *s)
{
    return broker_vector(s->embedded->broker);
}

const struct vector *
server_visible_vector(const struct server *s)
{
    return server_broker(s) ? &broker_journal(server_broker(s))->visible : server_vector(s);
}

bool
server_has_unstored(const struct server *s, struct str topic)
{
    return server_broker(s) && unstored_is_waiting(server_broker(s), topic);
}

bool
server_was_relayed(const struct server *s, const struct entry *e)
{
    return server_broker(s) && unstored_was_relayed(server_broker(s), e);
}

bool
server_may_repeat(const struct server *s, const struct entry *e)
{
    return server_broker(s) && broker_may_repeat(server_broker(s), e);
}

uint64_t
server_last_repeat(const struct server *s)
{
    return server_broker(s) ? broker_last_repeat(server_broker(s)) : 0;
}

bool
server_awaits_repeats(const struct server *s)
{
    return server_broker(s) && broker_awaits_repeats(server_broker(s));
}

uint64_t
embedded_stamp(const struct server *s)
{
    return broker_stamp(s->embedded->broker);
}

bool
embedded_has(const struct server *s, struct mark m)
{
    return journal_has(broker_journal(s->embedded->broker), m);
}

void
embedded_drop_retired(const struct server *s, struct vector *cursor, uint64_t stamp)
{
    journal_drop_retired(broker_journal(s->embedded->broker), cursor, stamp);
}

uint64_t
server_visible_stamp(const struct server *s)
{
    return server_broker(s) ? broker_journal(server_broker(s))->stamp : server_stamp(s);
}

void
server_add_announced(const struct server *s, struct vector *v)
{
    if (server_broker(s))
        gossip_known(broker_journal(server_broker(s)), v);
}

bool
embedded_stores(const struct server *s, struct str topic)
{
    return broker_stores(s->embedded->broker, topic);
}

bool
embedded_has_copies(const struct server *s, const struct outcome *of, int wanted, uint32_t *copies)
{
    return broker_has_copies(s->embedded->broker,
                             &(struct copies_ask){of->mark, wanted, of->is_large}, copies);
}

struct broker_counts
server_broker_counts(const struct server *s)
{
    if (!server_broker(s))
        return (struct broker_counts){1, 1};
    const struct roster *r = broker_roster(server_broker(s));
    return (struct broker_counts){roster_count(r),
                                  1 + (uint32_t)__builtin_popcount(roster_linked(r))};
}

struct server_counters
server_counters(const struct server *s)
{
    struct server_counters c  = s->counters;
    struct listener_counts ln = server_listened(s);
    c.conns_accepted          = ln.accepted;
    c.conns_over_limit += ln.over_limit;
    c.out_of_files = ln.out_of_files;
    return c;
}

const struct server_facts *
server_facts(const struct server *s)
{
    return &s->facts;
}

struct server_totals
embedded_totals(const struct server *s)
{
    const struct journal *j = broker_journal(s->embedded->broker);
    return (struct server_totals){
        .messages = j->lsn + 1 - j->lsn_first,
        .bytes    = s->embedded->disk.file_bytes,
        .retained = s->embedded->disk.standing,
        .sockets  = server_listened(s).accepted,
    };
}

struct mqtt_server *
server_mqtt(const struct server *s)
{
    return s->mqtt;
}

void
server_timer(struct server *s, struct loop_timer *timer, struct mono at)
{
    if (s->life != LIFE_CLOSED)
        loop_timer_set(s->loop, timer, at);
    else if (s->loop) /* the caller may free the timer while the loop still moves others */
        loop_timer_stop(s->loop, timer);
}

struct hosts_logged *
server_hosts_told(struct server *s)
{
    return &s->conns.hosts_told;
}

struct text_caches *
server_text_caches(struct server *s)
{
    return &s->conns.texts;
}

bool
server_is_rebuilding(const struct server *s)
{
    return s->embedded->refilling;
}

struct readiness
embedded_readiness(const struct server *s)
{
    struct readiness r = broker_readiness(s->embedded->broker, server_now(s));
    if (life_is_ending(s->life)) /* core learns of a stop only in its last phase */
        return (struct readiness){.kind           = READINESS_STOPPING,
                                  .has_caught_up  = r.has_caught_up,
                                  .stream_problem = r.stream_problem};
    if (r.kind == READINESS_READY && (!server_has_caught_up(s) || layers_find_unreadiness(s)))
        r.kind = READINESS_CATCHING_UP;
    return r;
}

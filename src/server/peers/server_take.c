/* server_take.c - the embedded engine's side of front/take.h: translates MQTT's calls into facts
 * for core, and core's effects into calls of MQTT.  See server_take.h. */
#include "server/peers/server_take.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/members/bully.h"
#include "core/log/journal.h"
#include "core/types/page.h"
#include "core/members/roster.h"
#include "core/takeover/checkpoint.h"
#include "core/takeover/qos2_replica.h"
#include "core/takeover/takeover.h"
#include "core/types/types_local_state.h"
#include "core/types/types_record.h"
#include "core/types/vector.h"
#include "front/background_work.h"
#include "front/deletions.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch.h"
#include "server/peers/peers.h"
#include "server/sections/sections.h"

#include <string.h>

/* ---- a client has connected here ---- */

enum err
embedded_take(struct conn *c, const struct take_args *args, uint64_t *stamp)
{
    const struct fact fact = {
        .kind = FACT_TAKE,
        .take = {args->key, pool_handle(c), args->records, args->is_clean, args->is_here,
                 args->user, args->has_foreign_sessions},
    };
    server_take_drop(c);
    struct fact_answer a = server_step(c->server, &fact);
    *stamp               = a.stamp;
    c->take              = a.id;
    c->will_key          = args->key;
    return a.err;
}

void
server_taken(struct server *s, const struct effect *e)
{
    struct conn       *c     = pool_find(&s->conns.pool, e->taken.ref);
    const struct taken taken = {e->taken.stamp, e->taken.what, e->taken.records, e->taken.is_alone,
                                e->taken.ends};
    if (!c)
        return;
    c->take = e->taken.take;
    for (uint32_t i = 0; i < e->taken.after_count; i++)
        CHECK(vector_raise(&c->after, e->taken.after[i]) == ERR_OK);
    if (!conn_is_closing(c))
        mqtt_taken(c, e->taken.err, &taken);
}

void
server_take_drop(struct conn *c)
{
    const struct fact fact = {.kind = FACT_TAKE_DROP, .take_drop = c->take};
    if (c->take != 0)
        server_step(c->server, &fact);
    c->take = 0;
}

/* ---- a client has connected to another broker ---- */

struct pending_handover {
    uint64_t                give;
    struct handover_request request;
};

void
server_asked(struct server *s, const struct effect *e)
{
    const struct pending_handover q = {e->asked.give,
                                       {e->asked.key, e->asked.stamp, e->asked.is_clean,
                                        e->asked.is_late, e->asked.user,
                                        e->asked.confirmed_against}};
    CHECK(buf_add(&s->peers->asked, (struct str){(const uint8_t *)&q, sizeof q}) == ERR_OK);
}

void
server_answer_asked(struct server *s)
{
    size_t count = s->peers->asked.n / sizeof(struct pending_handover);
    for (; count > 0; count--) {
        struct pending_handover q;
        struct handover_reply   reply = {0};
        memcpy(&q, buf_str(&s->peers->asked).p, sizeof q);
        buf_consume(&s->peers->asked, sizeof q);
        enum err e = mqtt_server_hand_over(s->mqtt, &q.request, &reply);
        if (e != ERR_OK) {
            CHECK(buf_add(&s->peers->asked, (struct str){(const uint8_t *)&q, sizeof q}) == ERR_OK);
            continue;
        }
        const struct fact fact = {.kind = FACT_GIVE,
                                  .give = {q.give, reply.lsn, reply.has_published, &reply.what,
                                           reply.doubted_stamp, reply.records, reply.ends}};
        server_step(s, &fact);
    }
}

/* ---- resuming after the death of a broker ---- */

struct str
embedded_origin(const struct server *s)
{
    return broker_origin(server_broker(s));
}

uint64_t
embedded_nonce(const struct server *s)
{
    return roster_member(broker_roster(server_broker(s)), ROSTER_SELF)->nonce;
}

bool
embedded_has_others(const struct server *s)
{
    return roster_count(broker_roster(server_broker(s))) > 1 ||
           (s->peers->has_displaced_peer && embedded_link_ups(s) == 0);
}

bool
embedded_may_have_peers(const struct server *s)
{
    return embedded_has_others(s) || roster_has_forgotten_member(broker_roster(server_broker(s)));
}

uint32_t
server_member_rank(const struct server *s)
{
    const struct roster *roster = broker_roster(server_broker(s));
    uint32_t             rank   = 0;
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m = roster_member(roster, (uint8_t)slot);
        rank += m && addr_cmp(&m->addr, &s->facts.self) < 0;
    }
    return rank;
}

bool
server_can_get(const struct server *s, struct mark m)
{
    const struct roster *roster = broker_roster(server_broker(s));
    const struct stream *stream = journal_find(broker_journal(server_broker(s)), m.stream);
    uint32_t             near   = roster_reachable(roster, server_now(s)) | roster_linked(roster);
    for (uint32_t slot = ROSTER_SELF + 1; stream && slot < MEMBERS_MAX; slot++)
        if (near >> slot & 1 && stream->known[slot] >= m.seq)
            return true;
    return stream && stream->held >= m.seq;
}

uint64_t
server_last_urgent(const struct server *s, uint64_t stream)
{
    const struct stream *found = journal_find(broker_journal(server_broker(s)), stream);
    return found ? found->urgent : 0;
}

bool
server_has_stored_hole(const struct server *s)
{
    return broker_journal(server_broker(s))->has_stored_hole;
}

/* Reads the vector before `lsn` from the disk, blocking.  That is possible only during the start,
 * before the read worker uses the store's reader. */
static bool
read_vector(struct server *s, uint64_t lsn, struct vector *seen)
{
    const struct read read = {
        .start = READ_PLACES, .lsn = lsn, .lsn_last = broker_journal(server_broker(s))->lsn};
    struct page *page;
    if (s->read_worker || store_read(server_store_reader(s), &read, &page) != ERR_OK)
        return false;
    enum err e = ERR_OK;
    for (uint32_t i = 0; i < page->before_count && e == ERR_OK; i++)
        e = vector_raise(seen, page->before[i]);
    page_drop(page);
    return e == ERR_OK;
}

bool
embedded_vector_at(struct server *s, uint64_t lsn, struct vector *seen, uint64_t *stamp)
{
    const struct journal *j = broker_journal(server_broker(s));
    *stamp                  = j->stamp;
    if (lsn < j->tail.lsn_first || lsn > j->lsn + 1)
        return lsn > 0 && read_vector(s, lsn, seen);
    journal_vector_before(j, lsn, seen);
    return true;
}

bool
server_announce_checkpoint(struct server *s, uint64_t lsn)
{
    return server_step(s, &(struct fact){.kind = FACT_PLACE, .place = lsn}).err == ERR_OK;
}

const struct handover *
server_earlier_replica(struct server *s, uint64_t key, uint64_t stamp)
{
    return broker_earlier_replica(server_broker(s), key, stamp);
}

bool
server_send_qos2_replica(struct server *s, const struct client_replica *spare)
{
    return server_step(s, &(struct fact){.kind = FACT_SPARE, .spare = *spare}).err == ERR_OK;
}

uint64_t
embedded_link_ups(const struct server *s)
{
    return broker_gossip(server_broker(s))->link_ups;
}

bool
server_find_checkpoint(const struct server *s, const struct record *r, uint64_t nonce,
                       struct vector *seen, uint64_t *stamp)
{
    return broker_find_checkpoint(server_broker(s), r, nonce, seen, stamp);
}

void
server_visit_checkpoints(const struct server *s,
                         void (*visit)(void *ctx, const struct frame_place *p), void *ctx)
{
    broker_visit_checkpoints(server_broker(s), visit, ctx);
}

void
server_restore_checkpoint(struct server *s, const struct frame_place *p)
{
    broker_restore_checkpoint(server_broker(s), p);
}

void
server_visit_orphaned_replicas(const struct server *s,
                               void (*visit)(void *ctx, const struct orphaned_replica *r),
                               void *ctx)
{
    broker_visit_orphaned_replicas(server_broker(s), visit, ctx);
}

void
server_restore_replica(struct server *s, const struct orphaned_replica *r)
{
    broker_restore_replica(server_broker(s), r);
}

/* ---- watched messages, and reading records ---- */

/* Is this a QoS 2 publish, which its client may send again to another broker? */
static bool
is_qos2_publish(const struct msg *m)
{
    const struct str of = STR(MQTT_QOS2_MARKER);
    return m->headers.n > of.n && memmem(m->headers.p, m->headers.n, of.p, of.n);
}

bool
server_is_own_qos2_commit(const struct server *s, const struct commit *c)
{
    if (c->kind != COMMIT_BATCH)
        return false;
    const struct stream *st = journal_find(broker_journal(server_broker(s)), c->batch->stream);
    for (uint32_t i = 0; st && st->live && i < c->batch->count; i++)
        if (is_qos2_publish(&c->batch->msg[i]))
            return true;
    return false;
}

static bool
is_state_message(const struct msg *m)
{
    return str_starts(m->headers, STR(MQTT_STATE_LINE));
}

/* The list of layers is constant, so the store's thread may call this, too. */
static const struct layer *
find_layer_of_record(const struct server *s, struct str key)
{
    LAYERS_EACH (l, s, on_record)
        if (str_starts(key, str_of(l->record_prefix)))
            return l;
    return NULL;
}

static bool
is_watched_record(const struct server *s, const struct msg *m)
{
    struct str       key;
    enum record_kind kind = topic_is_internal(m->topic) ? record_of(m->headers, &key) : RECORD_NONE;
    if (kind != RECORD_NONE && str_starts(key, STR(MQTT_RECORDS)))
        return key.n == MQTT_SESSION_KEY_BYTES;
    return kind == RECORD_PUT &&
           (str_starts(key, STR(MQTT_WILLS)) || str_starts(key, STR(MQTT_SHARES)) ||
            str_starts(key, STR(GROUP_RECORDS)) || str_starts(key, STR(DELAY_RECORDS)) ||
            str_starts(key, STR(SECTION_RECORDS)) || find_layer_of_record(s, key));
}

void
records_find_watched(const struct server *s, const struct commit *c, bool is_alone,
                     struct buf *indexes)
{
    for (uint32_t i = 0; c->kind == COMMIT_BATCH && i < c->batch->count; i++) {
        const struct msg *m = &c->batch->msg[i];
        if (is_watched_record(s, m) || (!is_alone && (is_qos2_publish(m) || is_state_message(m))))
            CHECK(buf_add(indexes, (struct str){(const uint8_t *)&i, sizeof i}) == ERR_OK);
    }
}

struct local_state_list *
server_add_state_rows(struct server *s, const struct batch *b, struct local_state_list *notes)
{
    struct buf *rows      = mqtt_server_state_rows(s->mqtt);
    uint64_t    lsn       = broker_journal(server_broker(s))->durable_lsn + 1;
    bool        has_peers = server_has_others(s);
    for (uint32_t i = 0; has_peers && i < b->count; i++)
        if (is_state_message(&b->msg[i]) && !topic_is_internal(b->msg[i].topic))
            mqtt_server_on_state_storing(s->mqtt, &(struct entry){.lsn  = lsn,
                                                                  .mark = {b->stream, b->first + i},
                                                                  .lamport = b->lamport_first + i,
                                                                  .topic   = b->msg[i].topic,
                                                                  .headers = b->msg[i].headers});
    if (rows->n == 0)
        return notes;
    struct str               first = notes ? (struct str){notes->at, notes->bytes} : STR("");
    struct local_state_list *all   = blob_new(sizeof *all + first.n + rows->n);
    uint8_t                 *to    = all->at;
    all->bytes                     = first.n + rows->n;
    str_copy(&to, first);
    str_copy(&to, buf_str(rows));
    buf_clear_free(rows);
    blob_drop(notes);
    return all;
}

static void
dispatch_record(struct server *s, const struct record *r, struct str headers, bool is_repeat)
{
    if (str_starts(r->key, STR(MQTT_SHARES)))
        mqtt_server_on_share_record(s->mqtt, r);
    else if (str_starts(r->key, STR(MQTT_RECORDS)))
        mqtt_server_on_session_record(s->mqtt, r, is_repeat);
    else if (str_starts(r->key, STR(MQTT_WILLS)))
        mqtt_server_on_will_record(s->mqtt, r, headers);
    else if (str_starts(r->key, STR(GROUP_RECORDS)))
        dispatch_on_record(s, r);
    else if (str_starts(r->key, STR(DELAY_RECORDS)) && !server_drop_if_deleted(s, r))
        delays_on_record(s, r);
    else if (str_starts(r->key, STR(SECTION_RECORDS)))
        sections_on_record(s, r);
    else if (find_layer_of_record(s, r->key))
        find_layer_of_record(s, r->key)->on_record(s, r);
}

void
server_dispatch_records(struct server *s, const struct commit *c, struct str indexes)
{
    const struct batch  *b = c->batch;
    const struct stream *st =
        indexes.n > 0 ? journal_find(broker_journal(server_broker(s)), b->stream) : NULL;
    if (c->kind == COMMIT_BATCH) /* the wait for a deferred commit is no delay of the network */
        mqtt_server_on_batch_stored(s->mqtt, (struct wall){b->wall.ms + c->waited_ms});
    for (size_t at = 0; at < indexes.n; at += sizeof(uint32_t)) {
        uint32_t      i;
        struct record r = {0};
        memcpy(&i, indexes.p + at, sizeof i);
        if (!topic_is_internal(b->msg[i].topic)) {
            bool is_own = st && !st->live && str_eq(st->origin, broker_origin(server_broker(s)));
            if (is_qos2_publish(&b->msg[i])) {
                mqtt_server_on_qos2_stored(s->mqtt, &b->msg[i], b->lamport_first + i);
                if (is_own)
                    mqtt_server_on_qos2_fetched(s->mqtt, &b->msg[i], b->lamport_first + i);
            }
            if (is_state_message(&b->msg[i]))
                mqtt_server_on_state_stored(s->mqtt, &b->msg[i], st && st->live);
            continue;
        }
        r.ended   = record_of(b->msg[i].headers, &r.key) == RECORD_ENDS;
        r.mark    = (struct mark){b->stream, b->first + i};
        r.lamport = b->lamport_first + i;
        r.wall    = b->wall;
        r.body    = b->msg[i].body;
        r.origin  = st ? st->origin : STR("");
        dispatch_record(s, &r, b->msg[i].headers, false);
    }
    for (uint32_t i = 0; c->kind == COMMIT_LATEST && i < b->count; i++)
        mqtt_server_on_state_supplied(s->mqtt, &b->msg[i]);
    for (uint32_t i = 0; c->kind == COMMIT_RECORDS && i < c->records->rows; i++) {
        const struct record *r = &c->records->row[i];
        dispatch_record(s, r, STR(""),
                        vector_has(server_vector(s), r->mark) && !server_has_removed(s, r->mark));
    }
}

struct records_job {
    struct background_work work;
    struct server         *server;
    struct located_list   *wanted;
    struct page           *page;
    records_found         *found;
    void                  *ctx;
};

static void
run_records(struct background_work *w)
{
    struct records_job *j    = (struct records_job *)w;
    const struct read   read = {.start = READ_PLACES, .want_ctx = j->wanted};
    if (store_read(server_store_reader(j->server), &read, &j->page) != ERR_OK)
        j->page = NULL;
}

static void
on_records(struct background_work *w)
{
    struct records_job *j = (struct records_job *)w;
    if (j->server->life != LIFE_CLOSED)
        j->found(j->ctx, j->page ? j->page->records : NULL);
    page_drop(j->page);
    blob_drop(j->wanted);
    mem_free(j);
}

void
embedded_read_records(struct server *s, struct str prefixes, records_found *found, void *ctx)
{
    struct records_job *j = mem_new(sizeof *j);
    j->work               = (struct background_work){run_records, on_records};
    j->server             = s;
    j->found              = found;
    j->ctx                = ctx;
    j->wanted             = blob_new(sizeof *j->wanted + prefixes.n);
    uint8_t *text         = (uint8_t *)(j->wanted + 1);
    j->wanted->below      = str_copy(&text, prefixes);
    server_start_background_read(s, &j->work);
}

struct message_job {
    struct background_work work;
    struct server         *server;
    struct str             topic; /* in the same allocation */
    struct located         place;
    uint64_t               lsn_last;
    struct page           *page;
    const struct entry    *entry; /* in `page`, or NULL */
    message_found         *found;
    void                  *blob;
};

static enum names_next
want_one_topic(const void *topic, struct str name, struct buf *from)
{
    (void)from;
    return str_eq(name, *(const struct str *)topic) ? NAMES_WANTED : NAMES_END;
}

static bool
want_no_other_topic(const void *ctx, struct str topic)
{
    (void)ctx;
    (void)topic;
    return false;
}

/* Reads the topic's messages from j->place.lsn on, and keeps the page with the wanted one.  Returns
 * false if an ordinary message follows that one, or if there is any while that one is missing. */
static bool
read_from_log(struct message_job *j)
{
    enum { PAGE_BYTES = 64 << 10 };
    struct read  read           = {.start         = READ_AT_LSN,
                                   .lsn           = j->place.lsn,
                                   .lsn_last      = j->lsn_last,
                                   .want          = want_no_other_topic,
                                   .literal       = &j->topic,
                                   .literal_count = 1,
                                   .bytes_max     = PAGE_BYTES};
    bool         is_overwritten = false;
    struct page *page;
    while (!(j->entry && is_overwritten) && read.lsn <= read.lsn_last &&
           store_read(server_store_reader(j->server), &read, &page) == ERR_OK) {
        for (const struct entry *e = page->entry; e < page->entry + page->count; e++) {
            is_overwritten |= e->gap_to == 0 && !str_starts(e->headers, STR(MQTT_STATE_LINE));
            if (e->gap_to != 0 || e->mark.stream != j->place.mark.stream ||
                e->mark.seq != j->place.mark.seq)
                continue;
            j->entry       = e;
            j->page        = page;
            is_overwritten = false;
        }
        read.lsn = page->lsn_next > read.lsn ? page->lsn_next : UINT64_MAX;
        if (page != j->page)
            page_drop(page);
    }
    if (is_overwritten)
        j->entry = NULL;
    return !is_overwritten;
}

static void
run_message(struct background_work *w)
{
    struct message_job *j = (struct message_job *)w;
    if (!read_from_log(j) || j->entry)
        return;
    const struct standing_read read = {.from = j->topic, .want = want_one_topic, .ctx = &j->topic};
    struct buf                 next;
    buf_init(&next, 0);
    if (store_standing(server_store_reader(j->server), &read, &j->page, &next) != ERR_OK)
        j->page = NULL;
    j->entry = j->page && j->page->count > 0 ? j->page->entry : NULL;
    buf_fini(&next);
}

static void
on_message(struct background_work *w)
{
    struct message_job *j        = (struct message_job *)w;
    bool                is_found = j->entry && !server_is_deleted(j->server, j->entry);
    if (j->server->life != LIFE_CLOSED)
        j->found(j->server, j->blob, is_found ? j->entry : NULL);
    page_drop(j->page);
    blob_drop(j->blob);
    mem_free(j);
}

void
server_read_message(struct server *s, struct str topic, struct located place, message_found *found,
                    void *blob)
{
    struct message_job *j    = mem_new(sizeof *j + topic.n);
    uint8_t            *text = (uint8_t *)(j + 1);
    j->work                  = (struct background_work){run_message, on_message};
    j->server                = s;
    j->topic                 = str_copy(&text, topic);
    j->place                 = place;
    j->lsn_last              = broker_journal(server_broker(s))->durable_lsn;
    j->found                 = found;
    j->blob                  = blob;
    blob_keep(blob);
    server_start_background_read(s, &j->work);
}

bool
embedded_leads(const struct server *s)
{
    struct token token = bully_token(broker_bully(server_broker(s)));
    return token.epoch > 0 && addr_cmp(&token.addr, &s->facts.self) == 0;
}

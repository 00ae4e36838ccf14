#include "front/mqtt/wills/wills.h"

#include "base/digits.h"
#include "base/mem.h"
#include "codec/base64.h"
#include "codec/json.h"
#include "codec/wire.h"
#include "core/types/types_record.h"
#include "front/calm.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/wills/births.h"
#include "front/mqtt/wills/proxy.h"
#include "front/mqtt/wills/rank.h"
#include "front/mqtt/wills/states.h"
#include "front/mqtt/wills/will.h"
#include "front/render.h"

#include <inttypes.h>

enum {
    AT_ONCE = 50, /* most wills sent in a second: thousands of devices may be gone */
    /* Seconds between two scans that find nothing to send, while a broker is lost. */
    SCAN_INTERVAL_S = 10,
    /* After the cluster has changed, the records are scanned for so long, every VERIFY_TICKS
     * seconds. */
    VERIFY_S     = 30,
    VERIFY_TICKS = 5,
    MS_PER_S     = 1000,
    /* A scan resolves nothing while more deletions than this wait for the log. */
    DELETIONS_BYTES_MAX = 64 << 10,
};

/* The body of a record begins with this text and the rank, so the rank is found without parsing. */
#define RANK_MEMBER "{\"rank\":\""
/* In a record that a proxy has written, this text and the client's broker follow the rank. */
#define HOME_MEMBER "\",\"at\":\""

/* ---- records ---- */

static void
write_line(struct buf *out, uint64_t client, uint64_t id)
{
    buf_sayf(out, RECORD_LINE MQTT_WILLS "%016" PRIx64 "/%016" PRIx64 "\n", client, id);
}

/* Returns 0 for a record of an older release, which has no rank. */
static uint64_t
read_rank(const struct record *r)
{
    return str_starts(r->body, STR(RANK_MEMBER))
               ? mqtt_read_id(str_cut(r->body, STR(RANK_MEMBER).n, r->body.n))
               : 0;
}

/* Returns the origin of the client's broker. */
static struct str
read_home(const struct record *r)
{
    struct str rest = str_cut(r->body, STR(RANK_MEMBER).n + DIGITS_HEX64, r->body.n);
    if (read_rank(r) == 0 || !str_starts(rest, STR(HOME_MEMBER)))
        return r->origin;
    rest = str_cut(rest, STR(HOME_MEMBER).n, rest.n);
    return str_cut(rest, 0, str_index(rest, '"'));
}

bool
mqtt_server_is_own_will(const struct mqtt_server *mqtt, const struct record *r)
{
    return str_eq(read_home(r), server_origin(mqtt->server));
}

/* Returns the local session whose current will has the record with this key, or NULL. */
static struct mqtt_session *
find_session_of_will(const struct mqtt_server *mqtt, struct str key)
{
    uint64_t             client = mqtt_key_client(key), id = mqtt_key_id(key);
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return s && s->will && s->will_id == id ? s : NULL;
}

/* Returns true if a session or a last word here holds the record's will. */
static bool
is_held_here(const struct mqtt_server *mqtt, const struct record *r)
{
    const struct last_word *w = mqtt_state_find_word(mqtt, mqtt_key_client(r->key));
    return find_session_of_will(mqtt, r->key) ||
           (w && w->record_id != 0 && w->record_id == mqtt_key_id(r->key));
}

struct str
mqtt_will_encode(const struct mqtt_session *s, bool is_for_proxy)
{
    struct buf               *body = &server_mqtt(s->server)->payload;
    const struct stored_will *w    = s->will;
    buf_reset(body);
    buf_sayf(body, RANK_MEMBER "%016" PRIx64, w->rank);
    if (is_for_proxy)
        buf_sayf(body, HOME_MEMBER "%.*s", STR_ARG(server_origin(s->server)));
    buf_sayf(body, "\",\"by\":\"%" PRIu64, server_nonce(s->server));
    render(body, STR("\""));
    render_string(body, "client", s->client);
    render_string(body, "topic", w->topic);
    buf_sayf(body, ",\"delay\":%u", w->delay_s);
    render_string(body, "user", w->user);
    render_string(body, "headers", w->headers);
    render(body, STR(",\"body\":\""));
    CHECK(base64_encode(body, w->body) == ERR_OK);
    render(body, STR("\"}"));
    return buf_str(body);
}

bool
mqtt_wills_put_record(struct mqtt_server *mqtt, uint64_t client, uint64_t id, struct str body)
{
    buf_reset(&mqtt->text);
    write_line(&mqtt->text, client, id);
    return mqtt_records_publish(mqtt, buf_str(&mqtt->text), body);
}

/* Returns false if the log cannot take the record now. */
static bool
publish_will_record(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    struct stored_will *w = s->will;
    if (!mqtt_wills_put_record(mqtt, s->hash, s->will_id, mqtt_will_encode(s, false)))
        return false;
    list_remove(&s->will_link);
    s->has_will_record = true;
    w->record_receipt  = own_receipt_of_last(mqtt->server);
    return true;
}

void
mqtt_will_replicate(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->will->rank == 0)
        s->will->rank = mqtt_rank_next(mqtt);
    if (!server_has_others(s->server))
        return;
    if (s->will_id == 0)
        s->will_id = mqtt_random(mqtt) | 1;
    if (list_is_empty(&s->will_link)) {
        list_push_back(&mqtt->wills->due, &s->will_link);
        will_proxy_note_change(mqtt, s->hash, s->will_id);
    }
    mqtt_records_schedule(mqtt);
}

bool
mqtt_will_flush_record(struct mqtt_session *s)
{
    if (list_is_empty(&s->will_link))
        return s->has_will_record;
    /* Until the broker has caught up, it could not publish the record's deletion. */
    return server_may_promise(s->server) && server_has_caught_up(s->server) &&
           publish_will_record(server_mqtt(s->server), s);
}

void
mqtt_wills_delete_record(struct mqtt_server *mqtt, uint64_t client, uint64_t id, bool is_sent)
{
    write_line(&mqtt->records->deletions, client, id);
    if (is_sent)
        render(&mqtt->records->deletions, STR(WILL_SENT_LINE));
    mqtt_records_remember_deletion(mqtt, client, id);
    will_proxy_note_change(mqtt, client, id);
    mqtt_records_schedule(mqtt);
}

struct stored_will
mqtt_will_message(const struct stored_will *will)
{
    struct stored_will message = *will;
    message.rank += message.rank != 0;
    return message;
}

struct publish_args
mqtt_wills_args(struct mqtt_server *mqtt, uint64_t client, const struct stored_will *message)
{
    return (struct publish_args){.topic = message->topic,
                                 .headers =
                                     mqtt_rank_add(mqtt, message->headers, client, message->rank),
                                 .body    = message->body,
                                 .keep    = true,
                                 .will_of = client};
}

enum err
mqtt_wills_publish(struct mqtt_server *mqtt, struct conn *c, uint64_t client,
                   const struct stored_will *message, uint64_t record_id)
{
    struct publish_args args = mqtt_wills_args(mqtt, client, message);
    args.has_sequel          = record_id != 0 && server_may_promise(mqtt->server);
    enum err e = c ? server_publish(c, &args, ((struct mqtt_conn *)conn_state(c))->ack_next)
                   : server_publish_own(mqtt->server, &args);
    if (e != ERR_OK || record_id == 0)
        return e;
    /* The deletion is the last one in the queue, and leaves it again if the log takes it now. */
    struct buf *queue = &mqtt->records->deletions;
    size_t      from  = queue->n;
    mqtt_wills_delete_record(mqtt, client, record_id, true);
    if (args.has_sequel &&
        mqtt_records_publish(mqtt, str_cut(buf_str(queue), from, queue->n), STR("")))
        queue->n = from;
    return e;
}

bool
mqtt_will_is_known(const struct mqtt_server *mqtt, uint64_t client)
{
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return (s && s->will) || mqtt_state_find_word(mqtt, client);
}

void
mqtt_will_delete_record(struct mqtt_session *s, bool is_sent)
{
    list_remove(&s->will_link);
    if (s->has_will_record)
        mqtt_wills_delete_record(server_mqtt(s->server), s->hash, s->will_id, is_sent);
    s->will_id         = 0;
    s->has_will_record = false;
}

bool
mqtt_wills_write(struct mqtt_server *mqtt, uint32_t *left)
{
    LIST_EACH(at, &mqtt->wills->due)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, will_link);
        if (*left == 0 || !publish_will_record(mqtt, s))
            return false;
        (*left)--;
    }
    return true;
}

/* The row of an older release does not name the will's record, so its session takes the first.  A
 * row may also name a deleted record, if the broker crashed just after it had replaced that. */
void
mqtt_server_restore_will_record(struct mqtt_server *mqtt, const struct record *r)
{
    uint64_t client = mqtt_key_client(r->key), id = mqtt_key_id(r->key), rank = read_rank(r);
    struct mqtt_session *s     = mqtt_session_find_by_hash(mqtt, client);
    mqtt->wills->is_unverified = true;
    if (!s || !s->will)
        return;
    if (mqtt_ranks_are_of_one_connection(rank, s->will->rank) && rank >= s->will->rank)
        s->will->rank = rank;
    else if (s->will_id != 0 && s->will_id != id)
        return;
    s->will_id         = id;
    s->has_will_record = true;
}

/* A newcomer does not know the users yet, so it would take every will for forbidden. */
static bool
has_records(const struct mqtt_server *mqtt)
{
    return server_has_caught_up(mqtt->server) &&
           server_readiness(mqtt->server).kind != READINESS_NEWCOMER;
}

bool
mqtt_wills_are_current(const struct mqtt_server *mqtt)
{
    return has_records(mqtt) && !mqtt->wills->is_unverified;
}

/* ---- takeovers and false wills ---- */

/* A broker of an older release reads no ranks.  It publishes its client's birth again only if an
 * earlier will is deleted as sent.  It has to do so if the birth here may have a higher Lamport
 * time than the new connection, because that birth would stay the retained message.  A birth from
 * before the restart has at most the time `start_stamp`. */
void
mqtt_will_on_late_takeover(struct mqtt_session *s, uint64_t stamp)
{
    uint64_t birth_stamp =
        s->will->birth_stamp > 0 ? s->will->birth_stamp : server_mqtt(s->server)->start_stamp;
    mqtt_session_hold_will(s);
    if (birth_stamp > stamp)
        mqtt_will_delete_record(s, true);
}

bool
mqtt_will_is_false(const struct mqtt_server *mqtt, const struct mqtt_meta *meta)
{
    if (meta->will == 0)
        return false;
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, meta->publisher);
    return s && s->conn && s->will_id == meta->will && (s->birth || !s->will->has_published);
}

/* Another broker has deleted the record of the session's will, and may have published the will. */
static void
on_record_gone(struct mqtt_session *s, bool is_sent)
{
    s->has_will_record = false;
    if (s->conn)
        mqtt_birth_repair(s, is_sent);
    else
        mqtt_session_drop_will(s);
}

static void
on_deletion(struct mqtt_server *mqtt, const struct record *r, bool is_sent)
{
    uint64_t             client = mqtt_key_client(r->key), id = mqtt_key_id(r->key);
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    if (s && s->will && s->will_id == id) {
        on_record_gone(s, is_sent);
    } else if (!str_eq(r->origin, server_origin(mqtt->server))) {
        mqtt_state_on_will_resolved(mqtt, client, id);
        /* The will of an earlier connection has no rank if an older release has published it. */
        if (is_sent && s && s->conn && s->birth)
            mqtt_birth_repair(s, false);
    }
}

/* ---- reading records ---- */

/* The contents of a will's record.  The caller of read_will() frees `room`, which holds the
 * texts. */
struct parsed_will {
    struct stored_will will;
    struct str         client;
    uint64_t           nonce; /* of the process that wrote the record; 0 if unknown */
    uint8_t           *room;
};

static struct str
take_text(const struct json_members *m, struct str name, uint8_t **room)
{
    const struct json_value *v = json_member(m, name);
    struct str               text;
    if (!v || !json_text(v, *room, &text))
        return (struct str){0};
    *room += v->raw.n;
    return text;
}

/* Returns false if the record is not a valid will. */
static bool
read_will(const struct record *r, struct parsed_will *f)
{
    struct json_members m;
    const char         *why;
    uint64_t            delay = 0;
    f->room                   = mem_new(r->body.n + 1);
    uint8_t *room             = f->room;
    if (json_parse(r->body, &m, &why) != ERR_OK)
        return false;
    const struct json_value *body = json_member(&m, STR("body"));
    const struct json_value *wait = json_member(&m, STR("delay"));
    const struct json_value *by   = json_member(&m, STR("by"));
    if (!by || !str_to_u64(by->raw, &f->nonce))
        f->nonce = 0;
    f->will.rank    = read_rank(r) & ~UINT64_C(1);
    f->client       = take_text(&m, STR("client"), &room);
    f->will.topic   = take_text(&m, STR("topic"), &room);
    f->will.user    = take_text(&m, STR("user"), &room);
    f->will.headers = take_text(&m, STR("headers"), &room);
    f->will.delay_s = wait && json_u64(wait, &delay) ? (uint32_t)delay : 0;
    return mqtt_topic_refusal(f->will.topic) == 0 && f->will.headers.n <= HEADERS_BYTES_MAX &&
           headers_are_text(f->will.headers) && body &&
           base64_decode(body->raw, room, &f->will.body) == ERR_OK;
}

void
mqtt_server_on_will_record(struct mqtt_server *mqtt, const struct record *r, struct str headers)
{
    struct str second_line = str_cut(headers, str_index(headers, '\n') + 1, headers.n);
    bool       is_own      = mqtt_server_is_own_will(mqtt, r);
    uint64_t   client      = mqtt_key_client(r->key);
    if (r->body.n == 0) {
        on_deletion(mqtt, r, str_eq(second_line, STR(WILL_SENT_LINE)));
        return;
    }
    mqtt_rank_observe(mqtt, read_rank(r));
    if (is_own ? find_session_of_will(mqtt, r->key) != NULL : !mqtt_will_is_known(mqtt, client))
        return;
    struct parsed_will f = {0};
    if (read_will(r, &f) && f.nonce != server_nonce(mqtt->server)) {
        if (is_own) { /* a peer has returned a record that this broker lost with its disk */
            mqtt->wills->has_orphans = true;
            mqtt->wills->verify_s    = VERIFY_S;
        } else {
            struct mqtt_session *s = mqtt_birth_find_session(mqtt, client, f.will.topic);
            if (s && mqtt_rank_connection(f.will.rank) > mqtt_rank_connection(s->will->rank))
                mqtt_birth_compare(s, f.will.rank);
            mqtt_state_on_connection(mqtt, client, f.will.topic, f.will.rank);
        }
    } else if (is_own && !str_eq(r->origin, read_home(r)) && !is_held_here(mqtt, r)) {
        /* The proxy's record may be newer than this broker's deletion. */
        mqtt_wills_delete_record(mqtt, client, mqtt_key_id(r->key), false);
    }
    mem_free(f.room);
}

/* ---- the wills of dead brokers ---- */

/* Schedules the deletion of a record that no session here holds. */
static void
delete_record(struct mqtt_server *mqtt, const struct record *r, bool is_sent)
{
    mqtt_wills_delete_record(mqtt, mqtt_key_client(r->key), mqtt_key_id(r->key), is_sent);
}

/* Publishes the will, if its user still may, and deletes its record.  Returns false if the log
 * cannot take the will now. */
static bool
send_from_record(struct mqtt_server *mqtt, const struct record *r, const struct parsed_will *f)
{
    uint64_t           client = mqtt_key_client(r->key), id = mqtt_key_id(r->key);
    struct stored_will will = mqtt_will_message(&f->will);
    const struct login who  = {.user = will.user, .client = f->client};
    buf_reset(&mqtt->text);
    headers_write_will(&mqtt->text, will.headers, client, id);
    will.headers = buf_str(&mqtt->text);
    if (!server_may_publish_as(mqtt->server, &who, will.topic)) {
        delete_record(mqtt, r, true);
        return true;
    }
    enum err e = mqtt_wills_publish(mqtt, NULL, client, &will, id);
    if (e != ERR_BUSY)
        mqtt_state_on_will(mqtt, f->client, &will, e, id, false);
    return e != ERR_BUSY;
}

/* Returns true if this broker holds the record's will, or has just sent or discarded it. */
static bool
is_handled_here(const struct mqtt_server *mqtt, const struct record *r)
{
    return is_held_here(mqtt, r) || mqtt_records_has_ended(mqtt, mqtt_key_id(r->key));
}

/* Returns true if the record's will is in the log, or on its way there.  A record can outlast its
 * will: after a restart, a broker that still owes a will no longer knows the id of the record. */
static bool
is_published(const struct mqtt_server *mqtt, const struct record *r, struct str topic)
{
    uint64_t                rank = read_rank(r), client = mqtt_key_client(r->key);
    const struct last_word *w = mqtt_state_find_word(mqtt, client);
    if (rank != 0 && mqtt_state_best_rank(mqtt, client, topic) == rank + 1)
        return true;
    return w && w->state == WORD_SAID && mqtt_ranks_are_of_one_connection(rank, w->message->rank);
}

/* Like read_will(), but also returns false if only the deletion of the record is missing: some
 * broker has published the will, or this process has written the record and dealt with the will. */
static bool
read_unresolved_will(const struct mqtt_server *mqtt, const struct record *r, struct parsed_will *f)
{
    return read_will(r, f) && f->nonce != server_nonce(mqtt->server) &&
           !is_published(mqtt, r, f->will.topic);
}

/* Does a later process run at the broker that wrote the record?  That process has the will on its
 * disk, and sends it when the TAKE arrives. */
static bool
has_successor(const struct mqtt_server *mqtt, const struct record *r, const struct parsed_will *f)
{
    uint64_t nonce = server_process_at(mqtt->server, read_home(r));
    return nonce != 0 && f->nonce != 0 && nonce != f->nonce;
}

enum err
mqtt_wills_resolve_old(struct mqtt_server *mqtt, const struct taken *taken, bool is_clean)
{
    const struct record_set *records = has_records(mqtt) ? taken->records : NULL;
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r       = &records->row[i];
        struct parsed_will   f       = {0};
        bool                 is_done = true;
        if (!str_starts(r->key, STR(MQTT_WILLS)) || is_handled_here(mqtt, r))
            continue;
        if (!read_unresolved_will(mqtt, r, &f) || (!is_clean && f.will.delay_s > 0))
            delete_record(mqtt, r, false);
        else if (!taken->is_alone || !has_successor(mqtt, r, &f))
            is_done = send_from_record(mqtt, r, &f);
        mem_free(f.room);
        if (!is_done)
            return ERR_BUSY;
    }
    return ERR_OK;
}

/* Returns true if the client of the record `index`, whose will is `will`, has connected again
 * since.  The records are sorted by key, so those of one client are adjacent. */
static bool
is_superseded(const struct mqtt_server *mqtt, const struct record_set *records, uint32_t index,
              const struct stored_will *will)
{
    const struct record       *r    = &records->row[index];
    uint64_t                   rank = read_rank(r), client = mqtt_key_client(r->key);
    uint64_t                   best = mqtt_state_best_rank(mqtt, client, will->topic);
    const struct mqtt_session *s    = mqtt_session_find_by_hash(mqtt, client);
    const struct last_word    *w    = mqtt_state_find_word(mqtt, client);
    if ((s && s->conn) || rank == 0)
        return s && s->conn;
    if ((s && s->will && s->will->rank > rank) ||
        mqtt_rank_connection(best) > mqtt_rank_connection(rank) ||
        (w && mqtt_rank_connection(w->message->rank) >= mqtt_rank_connection(rank)))
        return true;
    while (index > 0 && mqtt_key_client(records->row[index - 1].key) == client)
        index--;
    for (; index < records->rows && mqtt_key_client(records->row[index].key) == client; index++)
        if (read_rank(&records->row[index]) > rank)
            return true;
    return false;
}

/* Returns true if the will's broker has been gone for MQTT_RETURN_MS plus the will's delay.  An
 * earlier process of this broker counts as gone since this process started. */
static bool
is_due(struct mqtt_server *mqtt, const struct record *r, uint32_t delay_s)
{
    uint64_t wait_ms = MQTT_RETURN_MS + delay_s * (uint64_t)MS_PER_S;
    if (!mqtt_server_is_own_will(mqtt, r))
        return server_is_lost(mqtt->server, read_home(r), wait_ms);
    uint64_t up_ms = mono_since(server_now(mqtt->server), server_facts(mqtt->server)->started);
    if (up_ms >= wait_ms)
        return true;
    uint64_t left_s = (wait_ms - up_ms) / MS_PER_S + 1;
    if (left_s < mqtt->wills->scan_wait_s)
        mqtt->wills->scan_wait_s = (uint32_t)left_s;
    mqtt->wills->has_orphans = true;
    return false;
}

/* Returns true if the will's process has been gone for MQTT_RETURN_MS plus the will's delay, and
 * its successor is failing.  Each broker measures that time, because the office may move. */
static bool
is_left_by_restart(struct mqtt_server *mqtt, const struct record *r)
{
    struct restarts             *restarts = &mqtt->wills->restarts;
    const struct member_process *present =
        restarts_find_failing(restarts, server_process_at(mqtt->server, read_home(r)));
    struct parsed_will f = {0};
    bool is_left = present && read_will(r, &f) && f.nonce != 0 && f.nonce != present->nonce &&
                   restarts_note_will(restarts, f.nonce, present, server_now(mqtt->server)) >=
                       MQTT_RETURN_MS + f.will.delay_s * (uint64_t)MS_PER_S;
    mem_free(f.room);
    return is_left;
}

/* After a stall, the other brokers only seem to be lost.  While the log takes no deletions, each
 * scan would schedule the same ones again. */
static bool
may_resolve(struct mqtt_server *mqtt)
{
    return !mqtt_has_stalled(mqtt) && has_records(mqtt) &&
           server_stop_phase(mqtt->server) == STOP_NONE &&
           mqtt->records->deletions.n <= DELETIONS_BYTES_MAX;
}

/* Sends the wills that are due: those that an earlier process of this broker has left without a
 * saved session and, on the coordinator, those of dead brokers. */
static void
send_due_wills(struct mqtt_server *mqtt, const struct record_set *records)
{
    bool     leads = server_leads(mqtt->server);
    uint32_t left  = AT_ONCE;
    for (uint32_t i = 0; i < records->rows && left > 0; i++) {
        const struct record *r      = &records->row[i];
        bool                 is_own = mqtt_server_is_own_will(mqtt, r);
        struct parsed_will   f      = {0};
        bool is_left = !is_own && mqtt->wills->has_bad_restart && is_left_by_restart(mqtt, r);
        if (is_own ? is_held_here(mqtt, r)
                   : !leads ||
                         !(is_left || server_is_lost(mqtt->server, read_home(r), MQTT_RETURN_MS)))
            continue;
        bool is_resolved = !read_unresolved_will(mqtt, r, &f) || is_handled_here(mqtt, r);
        if (is_resolved || is_left || is_due(mqtt, r, f.will.delay_s)) {
            left--;
            if (is_resolved || is_superseded(mqtt, records, i, &f.will))
                delete_record(mqtt, r, false);
            else if (!send_from_record(mqtt, r, &f))
                mqtt->wills->has_orphans = true;
        }
        mem_free(f.room);
    }
    mqtt->wills->has_orphans |= left == 0;
    if (left < AT_ONCE)
        mqtt->wills->scan_wait_s = 1;
}

/* Returns true if a record may have been lost or deleted lately. */
static bool
is_verifying(struct mqtt_server *mqtt)
{
    return mqtt->wills->verify_s > 0 ||
           (server_calm_ms(mqtt->server, CALM_UNREACHABLE) < VERIFY_S * 1000 &&
            !server_is_disturbed(mqtt->server, CALM_UNREACHABLE));
}

/* A comparison of records deletes a row without an event, and a full disk loses it.  So this looks
 * for the local wills whose records are missing. */
static void
find_missing_records(struct mqtt_server *mqtt, const struct record_set *records)
{
    struct buf *line = &mqtt->payload;
    SESSIONS_EACH (s, mqtt) {
        if (!s->will || !s->has_will_record || !list_is_empty(&s->will_link) ||
            own_receipts_overlap(s->will->record_receipt, mqtt->wills->unscanned))
            continue;
        buf_reset(line);
        write_line(line, s->hash, s->will_id);
        if (record_set_find(records, str_cut(buf_str(line), STR(RECORD_LINE).n, line->n - 1)))
            continue;
        will_proxy_note_change(mqtt, s->hash, s->will_id); /* a proxy may have written it */
        if (own_receipt_has_loss(mqtt->server, s->will->record_receipt) && !s->conn)
            mqtt_will_replicate(s);
        else
            on_record_gone(s, false);
    }
}

static void
on_scan(void *ctx, const struct record_set *records)
{
    struct mqtt_server *mqtt = ctx;
    struct mqtt_wills  *w    = mqtt->wills;
    w->is_scanning           = false;
    w->is_unverified         = false;
    w->scan_wait_s           = is_verifying(mqtt) ? VERIFY_TICKS : SCAN_INTERVAL_S;
    if (!records)
        return;
    find_missing_records(mqtt, records);
    if (!may_resolve(mqtt)) {
        w->has_orphans = true;
        w->scan_wait_s = 1;
        return;
    }
    w->has_orphans = false;
    send_due_wills(mqtt, records);
}

static void
start_scan(struct mqtt_server *mqtt)
{
    mqtt->wills->is_scanning = true;
    mqtt->wills->unscanned   = own_receipt_of_rest(mqtt->server);
    server_read_records(mqtt->server, STR(MQTT_WILLS), on_scan, mqtt);
}

/* The coordinator has sent all wills during a stall that was much longer than MQTT_RETURN_MS. */
bool
mqtt_wills_wait_after_stall(const struct mqtt_server *mqtt)
{
    return mqtt_has_stalled(mqtt) &&
           !server_keeps_stalling(mqtt->server, MQTT_RETURN_MS + 2 * MS_PER_S);
}

/* ---- ticks, the start and the stop ---- */

/* The cluster has got a second broker, which could send wills, so all wills need records now. */
static void
replicate_all(struct mqtt_server *mqtt)
{
    SESSIONS_EACH (s, mqtt) {
        if (!s->conn || !s->will || s->will_id != 0)
            continue;
        mqtt_will_replicate(s);
        mqtt_save_will(s);
    }
}

/* Notes the changes after which records may be missing, or may have lost their broker: a lost
 * broker has returned or was forgotten, this broker has become the coordinator, or the disk has
 * lost a publish. */
static void
watch_cluster(struct mqtt_server *mqtt)
{
    struct mqtt_wills *w        = mqtt->wills;
    bool               has_lost = server_is_lost(mqtt->server, STR(""), MQTT_RETURN_MS);
    bool               leads    = server_leads(mqtt->server) && (w->had_others || w->led);
    w->verify_s -= w->verify_s > 0;
    w->scan_wait_s -= w->scan_wait_s > 0;
    if ((leads && !w->led) || own_receipt_has_loss(mqtt->server, w->since_tick))
        w->verify_s = VERIFY_S;
    if (w->had_others) {
        struct cluster_view view;
        server_cluster(mqtt->server, &view);
        w->has_bad_restart = restarts_review(&w->restarts, &view, server_now(mqtt->server));
    } else {
        w->has_bad_restart = false;
    }
    if (has_lost != w->had_lost || leads != w->led || w->has_bad_restart)
        w->scan_wait_s = 0;
    w->had_lost   = has_lost;
    w->led        = leads;
    w->since_tick = own_receipt_of_rest(mqtt->server);
}

void
mqtt_wills_tick(struct mqtt_server *mqtt)
{
    struct mqtt_wills *w          = mqtt->wills;
    bool               has_others = server_has_others(mqtt->server);
    if (has_others && !w->had_others)
        replicate_all(mqtt);
    w->had_others = has_others;
    watch_cluster(mqtt);
    will_proxy_tick(mqtt);
    bool is_wanted =
        is_verifying(mqtt) || w->has_orphans || w->has_bad_restart || (w->had_lost && w->led);
    if (is_wanted && w->scan_wait_s == 0 && !w->is_scanning && has_records(mqtt))
        start_scan(mqtt);
}

static void
on_caught_up(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    if (mqtt->wills->is_unverified && !mqtt->wills->is_scanning)
        start_scan(mqtt);
}

/* A stopping broker publishes all wills, without waiting for their delays.  It also deletes their
 * records, or another broker would publish the wills again.  If it has not caught up yet, the wills
 * stay on its disk and in their records. */
static bool
send_all_wills(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    if (!mqtt_wills_are_current(mqtt))
        return true;
    SESSIONS_EACH (s, mqtt)
        if (s->will && !mqtt_session_send_will(s))
            return false;
    if (mqtt_records_flush_deletions(mqtt))
        return true;
    /* If the log refuses although it has nothing to do, the disk is full, and waiting is useless.
     */
    return own_publishes_backlog(mqtt->server) == 0;
}

void
mqtt_wills_init(struct mqtt_server *mqtt)
{
    list_init(&mqtt->wills->due);
    mqtt->wills->since_tick = own_receipt_of_rest(mqtt->server);
    mqtt->wills->hook       = (struct lifecycle_hook){
              .ctx = mqtt, .on_caught_up = on_caught_up, .hand_over = send_all_wills};
    server_add_hook(mqtt->server, &mqtt->wills->hook);
}

#include "front/mqtt/cluster/wills.h"

#include "base/digits.h"
#include "base/mem.h"
#include "codec/base64.h"
#include "codec/json.h"
#include "codec/wire.h"
#include "core/types/types_record.h"
#include "front/mqtt/mqtt.h"
#include "front/render.h"

#include <string.h>

enum {
    LOST_MS         = 10000, /* a broker that is unreachable for so long counts as dead */
    AT_ONCE         = 50,    /* most wills sent in a second: thousands of devices may be gone */
    SCAN_INTERVAL_S = 10,    /* seconds between two scans that find nothing to send */
    STALL_MS        = 2500,  /* so long without a tick means that this process has stalled */
    STALLED_MS      = 3000,  /* after a stall, the time to hear from the other brokers */
    VERIFY_S        = 30,    /* after a partition, check for so long, every VERIFY_TICKS seconds */
    VERIFY_TICKS    = 5,
    BIRTH_BYTES     = 4096,
    KNOWN_MAX       = 1 << 20, /* most known wills; a false will beyond these is delivered */
    /* A known will is kept so long after its deletion, for lagging subscribers. */
    KNOWN_MS = 60000,
};

/* ---- records ---- */

static void
write_line(struct buf *out, const struct mqtt_session *s)
{
    render(out, STR(RECORD_LINE MQTT_WILLS));
    mqtt_render_id(out, s->hash);
    render(out, STR("/"));
    mqtt_render_id(out, s->will_id);
    render(out, STR("\n"));
}

static void
write_member(struct buf *out, const char *name, struct str text)
{
    render(out, str_of(name));
    render_text(out, text);
}

/* Returns the ID in the key of a will's record, and sets *client to the client's hash. */
static uint64_t
read_key(struct str key, uint64_t *client)
{
    uint64_t part[2] = {0};
    for (size_t i = STR(MQTT_WILLS).n, k = 0; i < key.n; i++)
        if (key.p[i] == '/')
            k = 1;
        else
            part[k] = part[k] << 4 | (uint64_t)(digits_hex_value(key.p[i]) & 15);
    *client = part[0];
    return part[1];
}

/* Returns the local session whose current will has the record with this key, or NULL. */
static struct mqtt_session *
find_session_of_will(const struct mqtt_server *mqtt, struct str key)
{
    uint64_t             client, id = read_key(key, &client);
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return s && s->will && s->will_id == id ? s : NULL;
}

/* Returns false if the log cannot take the record now. */
static bool
publish_will_record(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    struct buf               *line = &mqtt->text, *body = &mqtt->payload;
    const struct stored_will *w = s->will;
    buf_reset(line);
    buf_reset(body);
    write_line(line, s);
    write_member(body, "{\"client\":", s->client);
    write_member(body, ",\"topic\":", w->topic);
    render(body, STR(",\"delay\":"));
    render_u64(body, w->delay_s);
    write_member(body, ",\"user\":", w->user);
    write_member(body, ",\"headers\":", w->headers);
    render(body, STR(",\"body\":\""));
    CHECK(base64_encode(body, w->body) == ERR_OK);
    render(body, STR("\"}"));
    return mqtt_records_publish(mqtt, buf_str(line), buf_str(body));
}

void
mqtt_will_replicate(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (!server_has_others(s->server))
        return;
    if (s->will_id == 0)
        s->will_id = mqtt_random(mqtt) | 1;
    list_push_back(&mqtt->wills.due, &s->will_link);
    mqtt_records_schedule(mqtt);
}

void
mqtt_will_delete_record(struct mqtt_session *s, bool is_sent)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    list_remove(&s->will_link);
    if (s->has_will_record) {
        write_line(&mqtt->records.deletions, s);
        if (is_sent)
            render(&mqtt->records.deletions, STR(WILL_SENT_LINE));
        mqtt_records_remember_deletion(s, s->will_id);
        mqtt_records_schedule(mqtt);
    }
    s->will_id         = 0;
    s->has_will_record = false;
}

bool
mqtt_wills_write(struct mqtt_server *mqtt, uint32_t *left)
{
    LIST_EACH(at, &mqtt->wills.due)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, will_link);
        if (*left == 0 || !publish_will_record(mqtt, s))
            return false;
        (*left)--;
        list_remove(at);
        s->has_will_record = true;
    }
    return true;
}

void
mqtt_server_restore_will_record(struct mqtt_server *mqtt, struct str key)
{
    uint64_t             client, id = read_key(key, &client);
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    if (!s || !s->will || s->will_id != 0) {
        mqtt_records_delete(mqtt, key);
        return;
    }
    s->will_id         = id;
    s->has_will_record = true;
}

struct mono
mqtt_wills_earliest_send(struct mqtt_server *mqtt)
{
    struct mqtt_wills *w   = &mqtt->wills;
    struct mono        now = server_now(mqtt->server);
    if (w->ticked_at.ms > 0 && mono_since(now, w->ticked_at) > STALL_MS &&
        server_has_others(mqtt->server))
        w->not_before = mono_after(now, STALLED_MS);
    w->ticked_at = now;
    return w->not_before;
}

/* ---- false wills ---- */

void
mqtt_will_keep_birth(struct mqtt_session *s, struct str headers, struct str body)
{
    const struct stored_will birth = {.headers = headers, .body = body};
    mem_free(s->birth);
    s->birth       = headers.n + body.n <= BIRTH_BYTES ? mqtt_will_new(&birth) : NULL;
    s->birth_stamp = server_stamp(s->server) + 1;
}

bool
mqtt_will_is_ahead(const struct mqtt_session *s, uint64_t stamp)
{
    const struct mqtt_server *mqtt = server_mqtt(s->server);
    return (s->birth_stamp > 0 ? s->birth_stamp : mqtt->wills.start_stamp) > stamp;
}

static bool
has_client(const void *will, const void *client)
{
    return ((const struct known_will *)will)->client == *(const uint64_t *)client;
}

static struct known_will *
find_known(const struct mqtt_server *mqtt, uint64_t client)
{
    return map_find(&mqtt->wills.known, client, has_client, &client);
}

static void
forget_known(struct mqtt_server *mqtt, struct known_will *w)
{
    map_remove(&mqtt->wills.known, w->client, w);
    list_remove(&w->ending);
    mem_free(w);
}

/* Remembers the will of a client that has connected to another broker. */
static void
remember_will(struct mqtt_server *mqtt, const struct record *r)
{
    uint64_t           client, id = read_key(r->key, &client);
    struct known_will *w = find_known(mqtt, client);
    if (r->origin.n == 0 || (!w && mqtt->wills.known.count >= KNOWN_MAX))
        return;
    if (!w) {
        w         = mem_new(sizeof *w);
        w->client = client;
        list_init(&w->ending);
        map_add(&mqtt->wills.known, client, w);
    }
    list_remove(&w->ending);
    w->id     = id;
    w->origin = mqtt_remember_origin(mqtt, r->origin);
}

static void
end_known(struct mqtt_server *mqtt, struct str key)
{
    uint64_t           client, id = read_key(key, &client);
    struct known_will *w = find_known(mqtt, client);
    if (!w || w->id != id || !list_is_empty(&w->ending))
        return;
    w->ends = mono_after(server_now(mqtt->server), KNOWN_MS);
    list_push_back(&mqtt->wills.ending, &w->ending);
}

static void
forget_ended(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->wills.ending)
    {
        struct known_will *w = LIST_OF(at, struct known_will, ending);
        if (!mono_reached(server_now(mqtt->server), w->ends))
            return;
        forget_known(mqtt, w);
    }
}

bool
mqtt_will_is_false(const struct mqtt_server *mqtt, const struct mqtt_meta *meta)
{
    if (meta->will == 0)
        return false;
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, meta->publisher);
    const struct known_will   *w = find_known(mqtt, meta->publisher);
    return (s && s->conn && s->will_id == meta->will) ||
           (w && w->id == meta->will &&
            !server_is_lost(mqtt->server, str_of(mqtt_origin(mqtt, w->origin)), 0));
}

/* Publishes the client's birth message again, if there is one.  Returns false if the log cannot
 * take it now. */
static bool
publish_birth(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    const struct stored_will *b = s->birth;
    if (!b)
        return true;
    const struct publish_args args = {
        .topic = s->will->topic, .headers = b->headers, .body = b->body, .keep = true};
    /* The client may in fact have moved long ago; mqtt_will_is_ahead() must then see this
     * publish. */
    s->birth_stamp = server_stamp(mqtt->server) + 1;
    return server_publish_own(mqtt->server, &args) == ERR_OK;
}

/* Another broker has sent the will of a connected client: restores its birth message and its
 * record. */
static void
undo_false_will(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    if (publish_birth(mqtt, s))
        mqtt_will_replicate(s);
    else
        mqtt->wills.verify_s = VERIFY_S; /* retry at the next scan */
}

/* A client may move to the other side of a network partition.  Its former broker then sends the
 * will of the old connection, which arrives here when the partition heals, after what the client
 * has published since. */
void
mqtt_will_on_connect(struct mqtt_session *s, bool is_alone)
{
    s->connected_at           = server_now(s->server);
    s->connected_in_partition = is_alone || server_is_lost(s->server, STR(""), 0);
}

/* It takes seconds to notice that a broker is unreachable, so clients that connected just before
 * may have connected during the partition too. */
static void
mark_recent_connects(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_session *s; (s = map_next(&mqtt->sessions, &at));)
        s->connected_in_partition |=
            s->conn && mono_since(server_now(mqtt->server), s->connected_at) < LOST_MS;
}

/* Another broker has deleted the will with this key as sent, either because it sent the will or
 * because of mqtt_will_is_ahead().  If the client has a newer connection here, which began during a
 * partition, publishes its birth message again. */
static void
correct_old_will(struct mqtt_server *mqtt, struct str key)
{
    uint64_t             client, id = read_key(key, &client);
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    if (!s || !s->conn || !s->will || s->will_id == id || !s->connected_in_partition)
        return;
    s->owes_birth = !publish_birth(mqtt, s);
    if (s->owes_birth)
        mqtt->wills.verify_s = VERIFY_S; /* retry at the next scan */
}

void
mqtt_server_on_will_record(struct mqtt_server *mqtt, const struct record *r, struct str headers)
{
    bool is_sent =
        str_eq(str_cut(headers, str_index(headers, '\n') + 1, headers.n), STR(WILL_SENT_LINE));
    struct mqtt_session *s = find_session_of_will(mqtt, r->key);
    if (r->body.n > 0 && !str_eq(r->origin, server_origin(mqtt->server)))
        remember_will(mqtt, r);
    if (r->body.n > 0)
        return;
    end_known(mqtt, r->key);
    if (!s && is_sent && !str_eq(r->origin, server_origin(mqtt->server)))
        correct_old_will(mqtt, r->key);
    if (!s || !list_is_empty(&s->will_link))
        return;
    s->has_will_record = false;
    if (s->conn)
        undo_false_will(mqtt, s);
    else
        mqtt_session_drop_will(s);
}

/* Receives all will records.  If that of a connected client is missing, another broker has sent
 * it. */
static void
on_verify_scan(void *ctx, const struct record_set *records)
{
    struct mqtt_server *mqtt = ctx;
    struct buf         *line = &mqtt->payload;
    size_t              at   = 0;
    mqtt->wills.is_scanning  = false;
    for (struct mqtt_session *s; records && (s = map_next(&mqtt->sessions, &at));) {
        if (s->owes_birth && s->conn && s->will)
            s->owes_birth = !publish_birth(mqtt, s);
        if (!s->conn || !s->will || s->will_id == 0 || !list_is_empty(&s->will_link))
            continue;
        buf_reset(line);
        write_line(line, s);
        struct str key = str_cut(buf_str(line), STR(RECORD_LINE).n, line->n - 1);
        if (!record_set_find(records, key))
            undo_false_will(mqtt, s);
    }
}

/* Called each second.  Returns true if the will records are to be checked now, because a broker has
 * recently come back that may have taken this broker for dead. */
static bool
is_verify_due(struct mqtt_server *mqtt)
{
    struct mqtt_wills *w               = &mqtt->wills;
    bool               is_lost         = server_is_lost(mqtt->server, STR(""), LOST_MS);
    bool               has_unreachable = server_is_lost(mqtt->server, STR(""), 0);
    if (has_unreachable && !w->had_unreachable)
        mark_recent_connects(mqtt);
    w->had_unreachable = has_unreachable;
    if (w->had_lost && !is_lost)
        w->verify_s = VERIFY_S;
    w->had_lost = is_lost;
    w->verify_s -= w->verify_s > 0;
    return w->verify_s > 0 && w->verify_s % VERIFY_TICKS == 0;
}

/* ---- the wills of dead brokers ---- */

/* The contents of a will's record.  The caller of read_will() frees `room`, which holds the
 * texts. */
struct parsed_will {
    struct stored_will will;
    struct str         client;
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
    f->client                     = take_text(&m, STR("client"), &room);
    f->will.topic                 = take_text(&m, STR("topic"), &room);
    f->will.user                  = take_text(&m, STR("user"), &room);
    f->will.headers               = take_text(&m, STR("headers"), &room);
    f->will.delay_s               = wait && json_u64(wait, &delay) ? (uint32_t)delay : 0;
    return mqtt_topic_refusal(f->will.topic) == 0 && f->will.headers.n <= HEADERS_BYTES_MAX &&
           headers_are_text(f->will.headers) && body &&
           base64_decode(body->raw, room, &f->will.body) == ERR_OK;
}

/* Publishes the will, if its user still may, and deletes its record.  Returns false if the log
 * cannot take the will now. */
static bool
send_from_record(struct mqtt_server *mqtt, const struct record *r, const struct parsed_will *f)
{
    uint64_t client, id = read_key(r->key, &client);
    buf_reset(&mqtt->text);
    headers_write_will(&mqtt->text, f->will.headers, client, id);
    const struct publish_args args = {.topic   = f->will.topic,
                                      .headers = buf_str(&mqtt->text),
                                      .body    = f->will.body,
                                      .keep    = true};
    const struct login        who  = {.user = f->will.user, .client = f->client};
    if (server_may_publish_as(mqtt->server, &who, args.topic) &&
        server_publish_own(mqtt->server, &args) == ERR_BUSY)
        return false;
    mqtt_records_delete(mqtt, r->key);
    render(&mqtt->records.deletions, STR(WILL_SENT_LINE));
    return true;
}

static bool
is_will(const struct record *r)
{
    return str_starts(r->key, STR(MQTT_WILLS));
}

enum err
mqtt_wills_resolve_old(struct mqtt_server *mqtt, const struct record_set *records, bool is_clean)
{
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r    = &records->row[i];
        struct parsed_will   f    = {0};
        bool                 done = true;
        if (!is_will(r) ||
            find_session_of_will(mqtt, r->key)) /* a local session handles this will */
            continue;
        if (mqtt_records_is_being_deleted(mqtt, r->key))
            continue;
        if (read_will(r, &f) && (is_clean || f.will.delay_s == 0))
            done = send_from_record(mqtt, r, &f);
        else
            mqtt_records_delete(mqtt, r->key);
        mem_free(f.room);
        if (!done)
            return ERR_BUSY; /* the retry may send the earlier wills of this loop again */
    }
    return ERR_OK;
}

/* Has the will's client connected to this broker meanwhile? */
static bool
is_back(const struct mqtt_server *mqtt, const struct record *r)
{
    uint64_t client;
    read_key(r->key, &client);
    const struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return s && s->conn;
}

/* Has the will's broker been unreachable for LOST_MS plus the will's delay? */
static bool
is_due(const struct mqtt_server *mqtt, const struct record *r, const struct parsed_will *f)
{
    return server_is_lost(mqtt->server, r->origin, LOST_MS + f->will.delay_s * UINT64_C(1000));
}

/* On the coordinator: receives all will records, and sends those of dead brokers that are due. */
static void
on_lost_scan(void *ctx, const struct record_set *records)
{
    struct mqtt_server *mqtt = ctx;
    uint32_t            sent = 0;
    mqtt->wills.is_scanning  = false;
    for (uint32_t i = 0; records && i < records->rows && sent < AT_ONCE; i++) {
        const struct record *r = &records->row[i];
        struct parsed_will   f = {0};
        if (server_is_lost(mqtt->server, r->origin, LOST_MS) && read_will(r, &f) &&
            is_due(mqtt, r, &f)) {
            if (is_back(mqtt, r))
                mqtt_records_delete(mqtt, r->key);
            else if (!send_from_record(mqtt, r, &f))
                i = records->rows;
            sent++;
        }
        mem_free(f.room);
    }
    mqtt->wills.scan_wait_s = sent > 0 ? 1 : SCAN_INTERVAL_S;
}

/* The cluster has got a second broker, which could send wills, so all wills need records now. */
static void
replicate_all(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_session *s; (s = map_next(&mqtt->sessions, &at));)
        if (s->conn && s->will && s->will_id == 0)
            mqtt_will_replicate(s);
}

void
mqtt_wills_tick(struct mqtt_server *mqtt)
{
    struct mqtt_wills *w          = &mqtt->wills;
    bool               verifies   = is_verify_due(mqtt);
    bool               has_others = server_has_others(mqtt->server);
    mqtt_wills_earliest_send(mqtt);
    forget_ended(mqtt);
    if (has_others && !w->had_others)
        replicate_all(mqtt);
    w->had_others = has_others;
    w->scan_wait_s -= w->scan_wait_s > 0;
    if (w->is_scanning)
        return;
    bool is_due    = w->scan_wait_s == 0 && w->had_lost && server_leads(mqtt->server);
    w->is_scanning = verifies || is_due;
    if (w->is_scanning)
        server_read_records(mqtt->server, STR(MQTT_WILLS), verifies ? on_verify_scan : on_lost_scan,
                            mqtt);
}

void
mqtt_wills_init(struct mqtt_server *mqtt)
{
    list_init(&mqtt->wills.due);
    list_init(&mqtt->wills.ending);
    map_init(&mqtt->wills.known);
}

void
mqtt_wills_fini(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct known_will *w; (w = map_next(&mqtt->wills.known, &at));)
        mem_free(w);
    map_fini(&mqtt->wills.known);
}

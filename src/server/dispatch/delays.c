/* delays.c - keeps delayed messages, and publishes each one when it is due.
 *
 * Until it is due, a message is a record "delay/ID". So every broker has it, no client sees it, and
 * retention leaves it alone. Memory holds neither its headers nor its body. When that time comes,
 * the coordinator reads the record, publishes the message and deletes the record. It does the last
 * two in one turn, so they go into one batch if the batch has room. With an engine that has no
 * batches, the deletion waits until the message is stored.
 *
 *     WAITING --> DUE --> READING --> PUBLISHED --> DELETING --> freed
 *
 * Four rules keep a change of coordinator from publishing a message twice:
 *  - A new coordinator begins only when it has the newest records of all reachable brokers
 *    (groups_is_informed_leader()).
 *  - A broker that has just published a delayed message sends the new coordinator no report until
 *    that message is on disk.
 *  - A broker that was the coordinator before a restart or a stall publishes nothing until it has
 *    had the chance to hear of a successor (dispatch.c, base/stall.h).
 *  - A stopping broker publishes no further messages, and stays until its peers have the deletions
 *    of the earlier ones (dispatch_stop.c).
 *
 * A message is published only if its sender may still publish to the topic when it is due. */
#include "server/dispatch/delays.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "core/groups/groups_letters.h"
#include "core/topics/deletions.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/cluster.h"
#include "front/cloudevents.h"
#include "front/move.h"
#include "front/sender.h"
#include "front/take.h"
#include "front/users.h"
#include "io/entropy.h"
#include "server/core_access.h"
#include "server/keys.h"
#include "server/access/access.h"
#include "server/dispatch/dispatch.h"

#include <stdio.h>
#include <string.h>

/* The first header line of a waiting message names its sender: a user's id, CALLER_LOCAL_ADMIN, or
 * the sender of a token (front/users.h).  Any other value, or no such line, stands for a caller
 * without a login.  The line is not published; an earlier release may publish it, but shows it to
 * no client. */
#define USER_LINE "delayed-by: "
#define ORIGINAL_HEADER "meta-copy-of-delayed: " /* `hearsay copy` writes it */

enum {
    READ_MAX   = 100,     /* records in one read */
    READ_BYTES = 1 << 20, /* a read ends with the record that reaches this size */
    /* If a deletion was answered, but delays_on_record() has not seen it this long after it was
     * sent, the deletion was not stored. */
    STORED_TIMEOUT_MS = 10000,
    /* retry interval for a message whose sender may be an unreadable user */
    UNDECIDED_MS = 1000,
    RETRY_MS     = 1000,
    /* A later cancellation might not reach the coordinator before it publishes the message. */
    CANCEL_AHEAD_MS = 1000,
    KEY_BYTES       = sizeof DELAY_RECORDS + 16,
    USER_LINE_BYTES = sizeof USER_LINE "\n" + SENDER_BYTES_MAX,
    ID_LINE_BYTES   = sizeof "meta-delayed-id: \n" + MARK_TEXT_BYTES,
};

/* A WAITING delay is in the heap. In all other states, a delay is in the list `due`. */
enum delay_state { DELAY_WAITING, DELAY_DUE, DELAY_READING, DELAY_PUBLISHED, DELAY_DELETING };

struct delay {
    uint64_t         id;
    int64_t          due_ms; /* wall-clock time */
    size_t           bytes;
    enum delay_state state;
    size_t           heap_index; /* WAITING */
    struct list      in;
    struct mono      sent_at; /* DELETING: when the deletion was published */
    /* In DELETING, that of the deletion.  In PUBLISHED, that of the message if the deletion has to
     * wait for it. */
    struct own_receipt     receipt;
    struct mark            original; /* its id in the cluster from which it was moved, or 0 */
    struct delayed_message message;  /* its topic lies behind this struct */
};

struct delays {
    struct server *server;
    struct map     by_id;
    struct delay **heap; /* the WAITING delays; a min-heap by due time */
    size_t         heap_count, cap;
    uint64_t       bytes; /* total size of all records */
    struct list    due;
    uint32_t       publishing_count; /* delays in PUBLISHED or DELETING */
    /* Delays in READING.  These and the publishing ones are near the front of `due`, so the counts
     * spare the searches for them the rest of a long list. */
    uint32_t          reading_count;
    bool              may_publish, is_reading;
    struct mono       retry_at; /* after a message was not stored, none is published before this */
    uint64_t          last_id;  /* that this process has made; 0: none */
    delayed_exported *exported; /* not NULL while server_export_delayed() reads */
    uint64_t          exporter; /* the handle of its connection */
};

/* ---- the heap of waiting delays ---- */

static void
heap_put(struct delays *all, size_t at, struct delay *d)
{
    all->heap[at] = d;
    d->heap_index = at;
}

/* Moves the free position `at` up or down to where the delay belongs, and puts the delay there. */
static void
heap_fill(struct delays *all, size_t at, struct delay *d)
{
    for (; at > 0 && all->heap[(at - 1) / 2]->due_ms > d->due_ms; at = (at - 1) / 2)
        heap_put(all, at, all->heap[(at - 1) / 2]);
    for (size_t next; (next = 2 * at + 1) < all->heap_count; at = next) {
        next += next + 1 < all->heap_count && all->heap[next + 1]->due_ms < all->heap[next]->due_ms;
        if (all->heap[next]->due_ms >= d->due_ms)
            break;
        heap_put(all, at, all->heap[next]);
    }
    heap_put(all, at, d);
}

static void
heap_push(struct delays *all, struct delay *d)
{
    size_t at = all->heap_count++;
    if (at == all->cap)
        all->heap = mem_resize(all->heap, (all->cap = 2 * all->cap + 64) * sizeof(void *));
    heap_fill(all, at, d);
}

static void
heap_remove(struct delays *all, const struct delay *d)
{
    struct delay *last = all->heap[--all->heap_count];
    if (last != d)
        heap_fill(all, d->heap_index, last);
}

/* ---- the table of all delays ---- */

static bool
has_id(const void *delay, const void *id)
{
    return ((const struct delay *)delay)->id == *(const uint64_t *)id;
}

static struct delay *
find_delay(const struct delays *all, uint64_t id)
{
    return map_find(&all->by_id, id, has_id, &id);
}

static void
enter(struct delays *all, struct delay *d, enum delay_state next)
{
    static const uint8_t allowed[] = {
        [DELAY_WAITING]   = 1 << DELAY_DUE,
        [DELAY_DUE]       = 1 << DELAY_READING,
        [DELAY_READING]   = 1 << DELAY_WAITING | 1 << DELAY_DUE | 1 << DELAY_PUBLISHED,
        [DELAY_PUBLISHED] = 1 << DELAY_DELETING | 1 << DELAY_DUE,
        [DELAY_DELETING]  = 1 << DELAY_DUE,
    };
    CHECK(allowed[d->state] >> next & 1);
    all->publishing_count += next == DELAY_PUBLISHED;
    all->publishing_count -= d->state >= DELAY_PUBLISHED && next == DELAY_DUE;
    all->reading_count += next == DELAY_READING;
    all->reading_count -= d->state == DELAY_READING;
    d->state = next;
}

static void
drop_delay(struct delays *all, struct delay *d)
{
    map_remove(&all->by_id, d->id, d);
    all->bytes -= d->bytes;
    all->publishing_count -= d->state == DELAY_PUBLISHED || d->state == DELAY_DELETING;
    all->reading_count -= d->state == DELAY_READING;
    list_remove(&d->in);
    if (d->state == DELAY_WAITING)
        heap_remove(all, d);
    mem_free(d);
}

static bool
read_id(struct str key, uint64_t *id)
{
    key = str_cut(key, sizeof DELAY_RECORDS - 1, key.n);
    *id = 0;
    for (size_t i = 0; i < key.n; i++) {
        uint8_t c = key.p[i];
        if (i == 16 || !((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f')))
            return false;
        *id = *id << 4 | (uint64_t)(c <= '9' ? c - '0' : c - 'a' + 10);
    }
    return key.n == 16;
}

/* Removes USER_LINE from the start of the headers, and returns its value; empty if there is
 * none. */
static struct str
strip_sender(struct str *headers)
{
    if (!str_starts(*headers, STR(USER_LINE)))
        return STR("");
    size_t     end    = str_index(*headers, '\n');
    struct str sender = str_cut(*headers, sizeof USER_LINE - 1, end);
    *headers          = str_cut(*headers, end + 1, headers->n);
    return sender;
}

static uint64_t
sender_id(struct str sender)
{
    uint64_t id;
    if (str_eq(sender, STR(CALLER_LOCAL_ADMIN)))
        return UINT64_MAX;
    if (sender_is_of_token(sender))
        return hash64(sender_name(sender));
    return str_to_u64(sender, &id) ? id : 0;
}

void
delays_on_record(struct server *s, const struct record *r)
{
    struct delays *all = s->dispatch.delays;
    struct msg     m;
    int64_t        due_ms;
    uint64_t       id;
    if (!read_id(r->key, &id))
        return;
    groups_require_record(server_groups(s), r->mark);
    dispatch_wake(s);
    struct delay *d = find_delay(all, id);
    if (d && r->body.n == 0)
        drop_delay(all, d);
    if (d || r->body.n == 0 || !delayed_parse(r->body, &due_ms, &m))
        return;
    d             = mem_new(sizeof *d + m.topic.n);
    uint8_t *text = (uint8_t *)(d + 1);
    d->message    = (struct delayed_message){.id         = r->mark,
                                             .accepted   = r->wall,
                                             .due        = {due_ms},
                                             .topic      = str_copy(&text, m.topic),
                                             .body_bytes = m.body.n,
                                             .sender     = sender_id(strip_sender(&m.headers))};
    d->id         = id;
    d->due_ms     = due_ms;
    d->bytes      = r->body.n;
    if (!mark_parse(again_find_header(m.headers, STR(ORIGINAL_HEADER)), &d->original))
        d->original = (struct mark){0};
    list_init(&d->in);
    all->bytes += d->bytes;
    map_add(&all->by_id, id, d);
    heap_push(all, d);
}

static void
on_record_loaded(void *ctx, const struct record *r)
{
    delays_on_record(ctx, r);
}

void
delays_open(struct server *s)
{
    s->dispatch.delays         = mem_new(sizeof *s->dispatch.delays);
    s->dispatch.delays->server = s;
    map_init(&s->dispatch.delays->by_id);
    list_init(&s->dispatch.delays->due);
    if (server_store(s) &&
        store_promises_each(server_store(s), STR(DELAY_RECORDS), on_record_loaded, s) != ERR_OK)
        tracef(TRACE_WARN, "messages that are to be published later could not be read from the "
                           "disk: check it");
}

void
delays_close(struct server *s)
{
    if (!s->dispatch.delays)
        return;
    for (size_t i = 0; i < s->dispatch.delays->heap_count; i++)
        mem_free(s->dispatch.delays->heap[i]);
    LIST_EACH(at, &s->dispatch.delays->due)
    {
        mem_free(LIST_OF(at, struct delay, in));
    }
    map_fini(&s->dispatch.delays->by_id);
    mem_free(s->dispatch.delays->heap);
    mem_free(s->dispatch.delays);
    s->dispatch.delays = NULL;
}

bool
delays_are_pending(const struct server *s)
{
    return s->dispatch.delays->by_id.count > 0;
}

bool
delays_are_publishing(const struct server *s)
{
    return s->dispatch.delays->publishing_count > 0;
}

/* ---- accepting a delayed message ---- */

bool
server_may_delay(const struct server *s)
{
    return s->dispatch.delays->by_id.count < DELAYS_MAX &&
           s->dispatch.delays->bytes < DELAYS_BYTES_MAX;
}

/* Ids rise from a random start, so that the records of one commit share a few pages of the file
 * instead of changing one page each.  The steps are random, because an id serves as its own hash.
 */
static uint64_t
make_id(struct delays *all)
{
    all->last_id += all->last_id == 0 ? entropy_u64() : 1 + (entropy_u64() & UINT32_MAX);
    return all->last_id;
}

static void
format_key(uint64_t id, char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, DELAY_RECORDS "%016llx", (unsigned long long)id);
}

/* Returns the reason why the sender may not publish to the topic now, or NULL if the sender may. A
 * delayed message has no MQTT client id, so a filter with %c never allows it, neither when it is
 * sent nor now. */
static const char *
sender_problem(const struct server *s, struct str sender, struct str topic)
{
    struct login who = {.user = sender_is_of_token(sender) ? sender : STR("")};
    uint64_t     id;
    if (str_eq(sender, STR(CALLER_LOCAL_ADMIN)))
        return NULL;
    if (str_to_u64(sender, &id) && (who.user = server_user_name(s, id)).n == 0)
        return "its user was removed";
    return server_may_publish_as(s, &who, topic) ? NULL
                                                 : "its sender may no longer publish to the topic";
}

/* Writes USER_LINE for the sender of a copied message.  Returns false if that sender could not
 * publish the message here.  It then counts as the administrator's, so that it is not dropped. */
static bool
write_copied_sender(const struct server *s, const struct publish_args *args,
                    char line[USER_LINE_BYTES])
{
    char           id_text[sizeof "18446744073709551615"];
    struct str     sender = args->delayed_by;
    const uint64_t id     = sender.n > 0 ? server_user_id(s, sender) : 0;
    snprintf(id_text, sizeof id_text, "%llu", (unsigned long long)id);
    if (id != 0)
        sender = str_of(id_text);
    else if (!sender_is_of_token(sender) || sender.n >= SENDER_BYTES_MAX ||
             str_index(sender, '\n') < sender.n || str_index(sender, '\0') < sender.n)
        return false;
    snprintf(line, USER_LINE_BYTES, USER_LINE "%.*s\n", STR_ARG(sender));
    return !sender_problem(s, sender, args->topic);
}

/* Writes USER_LINE for the connection's user. A caller without a login needs the line only if the
 * message's first header could be mistaken for it. */
static void
write_sender(const struct conn *c, struct str headers, char line[USER_LINE_BYTES])
{
    struct str name = conn_caller_name(c);
    line[0]         = '\0';
    if (sender_is_of_token(conn_sender(c)))
        snprintf(line, USER_LINE_BYTES, USER_LINE "%.*s\n", STR_ARG(conn_sender(c)));
    else if (access_user_id(c) != 0)
        snprintf(line, USER_LINE_BYTES, USER_LINE "%llu\n", (unsigned long long)access_user_id(c));
    else if (str_eq(name, STR(CALLER_LOCAL_ADMIN)) || str_starts(headers, STR(USER_LINE)))
        snprintf(line, USER_LINE_BYTES, USER_LINE "%.*s\n", STR_ARG(name));
}

enum err
server_publish_later(struct conn *c, const struct publish_args *args, struct wall due, uint64_t ref)
{
    char       key[KEY_BYTES], user[USER_LINE_BYTES];
    struct buf line, body, event = {0};
    if (!conn_may_publish(c, args->topic))
        return ERR_DENIED;
    struct str headers = sender_add(c, args->topic, args->headers);
    headers            = server_convert_event(c->server, args->topic, headers, &event);
    if (!write_copied_sender(c->server, args, user))
        write_sender(c, headers, user);
    if (headers.n + strlen(user) + KEY_LINE_BYTES + ID_LINE_BYTES > HEADERS_BYTES_MAX) {
        buf_fini(&event);
        return ERR_LIMIT;
    }
    buf_init(&line, 0);
    buf_init(&body, 0);
    format_key(make_id(c->server->dispatch.delays), key);
    buf_sayf(&line, RECORD_LINE "%s\n", key);
    buf_sayf(&body, "%lld %zu %zu ", (long long)due.ms, args->topic.n, strlen(user) + headers.n);
    CHECK(buf_add(&body, args->topic) == ERR_OK && buf_add(&body, str_of(user)) == ERR_OK &&
          buf_add(&body, headers) == ERR_OK && buf_add(&body, args->body) == ERR_OK);
    const struct publish_args record = {.topic      = STR(RECORD_TOPIC),
                                        .headers    = buf_str(&line),
                                        .body       = buf_str(&body),
                                        .stamp      = args->stamp,
                                        .is_delayed = true,
                                        .keep       = true};
    enum err                  e      = server_publish(c, &record, ref);
    buf_fini(&line);
    buf_fini(&body);
    buf_fini(&event);
    return e;
}

/* ---- listing and cancelling ---- */

const struct delayed_message *
server_next_delayed(const struct server *s, size_t *at)
{
    const struct delay *d = map_next(&s->dispatch.delays->by_id, at);
    return d ? &d->message : NULL;
}

bool
conn_owns_delayed(const struct conn *c, const struct delayed_message *m)
{
    return conn_has_right(c, RIGHT_ADMIN) ||
           (m->sender == access_user_id(c) && conn_may_publish(c, m->topic));
}

/* After a move, the sender still has the receipt of the old cluster.  Any publisher can claim such
 * an id for a message, so it counts only among the caller's own. */
static bool
is_named_by(const struct conn *c, const struct delay *d, struct mark id)
{
    return mark_compare(d->message.id, id) == 0 ||
           (d->original.stream != 0 && mark_compare(d->original, id) == 0 &&
            d->message.sender == access_user_id(c));
}

enum err
server_cancel_delayed(struct conn *c, struct mark id, uint64_t ref)
{
    char                key[KEY_BYTES], line[sizeof RECORD_LINE + KEY_BYTES];
    const struct delay *d;
    for (size_t at = 0; (d = map_next(&c->server->dispatch.delays->by_id, &at));)
        if (is_named_by(c, d, id))
            break;
    if (!d)
        return ERR_NOTFOUND;
    if (!conn_owns_delayed(c, &d->message))
        return conn_may_read(c, d->message.topic) ? ERR_DENIED : ERR_NOTFOUND;
    if (d->state != DELAY_WAITING || d->due_ms < server_wall(c->server).ms + CANCEL_AHEAD_MS)
        return ERR_STALE;
    format_key(d->id, key);
    snprintf(line, sizeof line, RECORD_LINE "%s\n", key);
    const struct publish_args args = publish_record_args(str_of(line), (struct str){0});
    return server_publish(c, &args, ref);
}

/* The map must not change while it is walked, so the delays are dropped in a second loop. */
void
delays_drop_deleted(struct server *s, const struct deletions *set, struct buf *keys)
{
    struct delays      *all   = s->dispatch.delays;
    size_t              first = keys->n;
    const struct delay *d;
    char                key[KEY_BYTES];
    uint64_t            id;
    for (size_t at = 0; (d = map_next(&all->by_id, &at));) {
        const struct entry e = {
            .mark = d->message.id, .wall = d->message.accepted, .topic = d->message.topic};
        if (!deletions_cover(set, &e))
            continue;
        format_key(d->id, key);
        buf_sayf(keys, "%s\n", key);
    }
    for (size_t at = first; at < keys->n; at += KEY_BYTES) {
        CHECK(read_id(str_cut(buf_str(keys), at, at + KEY_BYTES - 1), &id));
        drop_delay(all, find_delay(all, id));
    }
}

/* ---- publishing a message that is due ---- */

/* Publishes the deletion of the delay's record. After BUSY, the next turn tries again. */
static void
delete_record(struct delays *all, struct delay *d)
{
    char       key[KEY_BYTES];
    struct buf line;
    if (dispatch_awaits(all->server, d->receipt))
        return;
    if (own_receipt_has_loss(all->server, d->receipt)) {
        all->retry_at = mono_after(server_now(all->server), RETRY_MS);
        enter(all, d, DELAY_DUE);
        return;
    }
    d->receipt = (struct own_receipt){0};
    buf_init(&line, 0);
    format_key(d->id, key);
    buf_sayf(&line, RECORD_LINE "%s\n", key);
    const struct publish_args args = publish_record_args(buf_str(&line), (struct str){0});
    /* after FULL, a timeout starts over */
    if (server_publish_own(all->server, &args) != ERR_BUSY) {
        enter(all, d, DELAY_DELETING);
        d->sent_at = server_now(all->server);
        d->receipt = own_receipt_of_last(all->server);
    }
    buf_fini(&line);
}

/* Puts the delay back into the heap, so that it does not hold up the messages that are due after
 * it. */
static void
postpone_delay(struct delays *all, struct delay *d)
{
    enter(all, d, DELAY_WAITING);
    list_remove(&d->in);
    d->due_ms = server_wall(all->server).ms + UNDECIDED_MS;
    heap_push(all, d);
}

/* Publishes the message in the record `r`, and then deletes the record. Returns false if the
 * message cannot be stored at present, so that an immediate retry would be useless.
 *
 * The id that the sender was given serves as idempotency key (server/keys.h). A broker that has the
 * published message, but not yet the deletion, therefore does not publish it again. Another broker
 * may still do so, and so subscribers get the id as a header, too. */
static bool
publish_delayed(struct delays *all, struct delay *d, const struct record *r)
{
    char           id[MARK_TEXT_BYTES], engine_key[sizeof "delay " + MARK_TEXT_BYTES];
    struct msg     m;
    struct buf     headers;
    struct key_row row;
    int64_t        due_ms;
    if (!delayed_parse(r->body, &due_ms, &m))
        return true;
    struct publish_args args        = {.topic = m.topic, .headers = m.headers, .body = m.body};
    bool                has_batches = server_services(all->server)->has_batches;
    d->receipt                      = (struct own_receipt){0};
    mark_text(r->mark, id);
    const struct key key     = key_of(STR(""), str_of(id), args.topic, args.body);
    const char      *problem = sender_problem(all->server, strip_sender(&args.headers), args.topic);
    if (problem && !server_knows_users(all->server)) {
        postpone_delay(all, d);
        return true;
    }
    if (problem)
        tracef(TRACE_INFO, "the delayed message %s for '%.*s' is dropped: %s", id,
               STR_ARG(args.topic), problem);
    if (problem || keys_find(all->server->keys, &key, server_wall(all->server), &row) == ERR_OK) {
        enter(all, d, DELAY_PUBLISHED);
        delete_record(all, d);
        return true;
    }
    buf_init(&headers, 0);
    snprintf(engine_key, sizeof engine_key, "delay %s", id);
    if (has_batches)
        key_write(&headers, &key);
    else
        args.key = str_of(engine_key);
    buf_sayf(&headers,
             "%.*s"
             "meta-delayed-id: %s\n",
             STR_ARG(args.headers), id);
    args.headers   = buf_str(&headers);
    args.shows_key = true;
    enum err e     = server_publish_own(all->server, &args);
    buf_fini(&headers);
    if (e != ERR_OK) {
        enter(all, d, DELAY_DUE); /* a later turn tries again */
        return e == ERR_BUSY && has_batches;
    }
    if (!has_batches && server_stores(all->server, args.topic))
        d->receipt = own_receipt_of_last(all->server);
    enter(all, d, DELAY_PUBLISHED);
    delete_record(all, d);
    return true;
}

static void
on_read(void *ctx, const struct record_set *records)
{
    struct delays *all = ctx;
    uint64_t       id;
    bool has_progress = false; /* if false, as on a failing disk, the next try waits for the tick */
    bool leads        = all->may_publish && !server_has_stalled(all->server);
    all->is_reading   = false;
    for (uint32_t i = 0; records && leads && i < records->rows; i++) {
        struct delay *d = read_id(records->row[i].key, &id) ? find_delay(all, id) : NULL;
        if (d && d->state == DELAY_READING)
            has_progress = publish_delayed(all, d, &records->row[i]) || has_progress;
    }
    LIST_EACH(at, &all->due)
    {
        struct delay *d = LIST_OF(at, struct delay, in);
        if (all->reading_count == 0)
            break;
        if (d->state != DELAY_READING)
            continue;
        if (records && leads) { /* no record: a comparison with a peer has deleted it */
            drop_delay(all, d);
            has_progress = true;
        } else {
            enter(all, d, DELAY_DUE);
        }
    }
    if (has_progress)
        dispatch_wake(all->server);
}

static void
read_due(struct delays *all)
{
    struct buf keys;
    char       key[KEY_BYTES];
    size_t     bytes = 0;
    uint32_t   count = 0;
    buf_init(&keys, 0);
    LIST_EACH(at, &all->due)
    {
        struct delay *d = LIST_OF(at, struct delay, in);
        if (count == READ_MAX || bytes >= READ_BYTES)
            break;
        if (d->state != DELAY_DUE)
            continue;
        enter(all, d, DELAY_READING);
        format_key(d->id, key);
        buf_sayf(&keys, "%s\n", key);
        bytes += d->bytes;
        count++;
    }
    all->is_reading = count > 0;
    if (count > 0)
        server_read_records(all->server, buf_str(&keys), on_read, all);
    buf_fini(&keys);
}

/* ---- exporting ---- */

static void
on_export_read(void *ctx, const struct record_set *records)
{
    struct delays    *all      = ctx;
    struct conn      *c        = pool_find(&all->server->conns.pool, all->exporter);
    delayed_exported *exported = all->exported;
    all->exported              = NULL;
    if (!c || conn_is_closing(c))
        return;
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r = &records->row[i];
        struct msg           m;
        struct wall          due;
        uint64_t             id;
        if (!delayed_parse(r->body, &due.ms, &m))
            continue;
        struct str sender = strip_sender(&m.headers);
        if (sender_problem(all->server, sender, m.topic))
            continue;
        if (!sender_is_of_token(sender))
            sender = str_to_u64(sender, &id) ? server_user_name(all->server, id) : STR("");
        const struct entry e = {.mark    = r->mark,
                                .wall    = r->wall,
                                .topic   = m.topic,
                                .headers = m.headers,
                                .body    = m.body};
        exported(c, &e, due, sender);
    }
    exported(c, NULL, records ? server_wall(all->server) : (struct wall){0}, STR(""));
}

bool
server_export_delayed(struct conn *c, const struct delayed_message *const *message, size_t count,
                      delayed_exported *exported)
{
    struct delays *all  = c->server->dispatch.delays;
    struct buf     keys = {0};
    char           key[KEY_BYTES];
    if (all->exported || !server_knows_users(c->server))
        return false;
    for (size_t i = 0; i < count; i++) {
        format_key(LIST_OF((uintptr_t)message[i], struct delay, message)->id, key);
        buf_sayf(&keys, "%s\n", key);
    }
    all->exported = exported;
    all->exporter = pool_handle(c);
    server_read_records(c->server, buf_str(&keys), on_export_read, all);
    buf_fini(&keys);
    return true;
}

/* ---- turns ---- */

void
delays_turn(struct server *s, bool may_publish)
{
    struct delays *all = s->dispatch.delays;
    int64_t        now = server_wall(s).ms;
    all->may_publish   = may_publish && !server_has_stalled(s);
    while (all->heap_count > 0 && all->heap[0]->due_ms <= now) {
        struct delay *d = all->heap[0];
        heap_remove(all, d);
        enter(all, d, DELAY_DUE);
        list_push_back(&all->due, &d->in);
    }
    uint32_t left = all->publishing_count;
    LIST_EACH(at, &all->due)
    {
        struct delay *d = LIST_OF(at, struct delay, in);
        if (left == 0)
            break;
        left -= d->state == DELAY_PUBLISHED || d->state == DELAY_DELETING;
        if (d->state == DELAY_PUBLISHED)
            delete_record(all, d);
        /* The deletion has not appeared in time. A broker that no longer leads gives up even if its
         * disk is merely slow, because the new coordinator is waiting for its report. */
        if (d->state == DELAY_DELETING &&
            mono_since(server_now(s), d->sent_at) >= STORED_TIMEOUT_MS &&
            (!all->may_publish || !own_receipt_is_pending(s, d->receipt)))
            enter(all, d, DELAY_DUE);
    }
    if (all->may_publish && !all->is_reading && mono_reached(server_now(s), all->retry_at))
        read_due(all);
}

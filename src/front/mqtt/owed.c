#include "front/mqtt/owed.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/mqtt/retained_sender.h"
#include "front/past.h"

enum { TOPIC_OVERHEAD_BYTES = 104 }; /* a struct owed_topic, and its slot in the map */

static void
wake_client(void *session)
{
    const struct mqtt_session *s = session;
    if (s->conn)
        conn_again(s->conn);
}

static struct mqtt_owed *
begin_debt(struct mqtt_session *s)
{
    if (s->owed)
        return s->owed;
    s->owed  = mem_new(sizeof *s->owed);
    *s->owed = (struct mqtt_owed){.began = server_now(s->server),
                                  .timer = {.fire = wake_client, .ctx = s}};
    list_init(&s->owed->outranked);
    list_init(&s->owed->doubted);
    server_add_announced(s->server, &s->owed->announced);
    return s->owed;
}

static bool
has_name(const void *topic, const void *name)
{
    return str_eq(((const struct owed_topic *)topic)->name, *(const struct str *)name);
}

/* Returns NULL beyond the limits. */
static struct owed_topic *
add_topic(struct mqtt_session *s, struct str name)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->owed->bytes >= OWED_SESSION_BYTES_MAX || mqtt->owed_bytes >= OWED_BYTES_MAX)
        return NULL;
    struct owed_topic *topic = mem_new(sizeof *topic + name.n);
    uint8_t           *text  = (uint8_t *)(topic + 1);
    topic->name              = str_copy(&text, name);
    list_init(&topic->link);
    map_add(&s->owed->by_name, hash64(name), topic);
    s->owed->bytes += TOPIC_OVERHEAD_BYTES + name.n;
    mqtt->owed_bytes += TOPIC_OVERHEAD_BYTES + name.n;
    return topic;
}

void
mqtt_owed_remove(struct mqtt_session *s, struct owed_topic *topic)
{
    if (s->owed->sought == topic)
        mqtt_owed_end_read(s);
    map_remove(&s->owed->by_name, hash64(topic->name), topic);
    list_remove(&topic->link);
    s->owed->bytes -= TOPIC_OVERHEAD_BYTES + topic->name.n;
    server_mqtt(s->server)->owed_bytes -= TOPIC_OVERHEAD_BYTES + topic->name.n;
    mem_free(topic);
}

uint64_t
mqtt_owed_device(const struct entry *e)
{
    const struct str line = STR(MQTT_STATE_LINE);
    return str_starts(e->headers, line) ? hash64(str_cut(e->headers, 0, line.n + DIGITS_HEX64)) : 0;
}

bool
mqtt_owed_is_client_ahead(const struct mqtt_session *s)
{
    for (uint32_t i = 0; s->resumes_by_vector && i < s->seen.count; i++)
        if (!server_has(s->server, s->seen.at[i]))
            return true;
    return false;
}

/* No message from the log follows a pass until it has ended, so the pass has the last word. */
static bool
is_in_current_pass(const struct mqtt_session *s, struct str topic)
{
    return s->retained && s->retained->filter.n > 0 &&
           filter_match(buf_str(&s->retained->filter), topic);
}

void
mqtt_owed_on_sent(struct mqtt_session *s, const struct entry *e, enum owed_delivery delivery)
{
    bool is_outranked = e->ruling == RULING_OUTRANKED;
    bool has_bypassed = e->live != 0 || server_was_relayed(s->server, e);
    bool is_value =
        delivery == SENT_FROM_STORE || (delivery == SENT_AGAIN && is_in_current_pass(s, e->topic));
    bool is_doubted = s->resumes_by_vector && !s->claim && e->live == 0 &&
                      e->lamport <= s->seen_stamp && (!is_value || mqtt_owed_is_client_ahead(s));
    struct owed_topic *topic =
        s->owed ? map_find(&s->owed->by_name, hash64(e->topic), has_name, &e->topic) : NULL;
    if (topic && topic->is_outranked && delivery == SENT_AGAIN)
        return; /* the client may drop the message as a duplicate */
    if (!is_outranked && !is_doubted && !has_bypassed) {
        if (topic)
            mqtt_owed_remove(s, topic);
        return;
    }
    struct mqtt_owed *owed = begin_debt(s);
    owed->last_order       = s->flights.sent;
    topic                  = topic ? topic : add_topic(s, e->topic);
    if (topic) {
        topic->sent         = e->mark;
        topic->device       = mqtt_owed_device(e);
        topic->is_outranked = is_outranked;
        topic->body_hash    = has_bypassed ? hash64(e->body) : 0;
        list_remove(&topic->link);
        list_push_back(is_outranked ? &owed->outranked : &owed->doubted, &topic->link);
    } else if (delivery != SENT_FROM_STORE) { /* or else each repeat would cause another */
        owed->scope = has_bypassed ? OWED_ALL_LATER : OWED_ALL;
    }
}

void
mqtt_owed_on_withheld(struct mqtt_session *s, struct str name)
{
    struct mqtt_owed *owed = begin_debt(s);
    if (map_find(&owed->by_name, hash64(name), has_name, &name))
        return;
    struct owed_topic *topic = add_topic(s, name);
    owed->last_order         = s->flights.sent;
    if (topic)
        list_push_back(&owed->doubted, &topic->link);
    else
        owed->scope = OWED_ALL_LATER;
}

static struct owed_removed *
note_removed(struct mqtt_session *s, uint64_t from_lsn)
{
    struct owed_removed *removed = &begin_debt(s)->removed;
    if (removed->state == REMOVED_NONE || from_lsn < removed->from_lsn)
        removed->from_lsn = from_lsn;
    removed->state = REMOVED_NOTED;
    return removed;
}

/* A clearing that the broker has made up has no id by which a resend could find it. */
static bool
has_unlogged_flight(const struct mqtt_session *s)
{
    FLIGHTS_EACH (f, &s->flights)
        if (f->is_retained && !f->has_pubrec && f->lsn == 0 && f->mark.seq == 0)
            return true;
    return false;
}

void
mqtt_owed_on_resume(struct mqtt_session *s, uint64_t lsn)
{
    /* A reader that begins at an lsn gets no gaps for retired streams. */
    if (lsn > 0 && lsn < server_first_lsn(s->server))
        note_removed(s, lsn)->upto_lsn = server_first_lsn(s->server);
    if (has_unlogged_flight(s))
        begin_debt(s)->scope = OWED_ALL;
}

void
mqtt_owed_on_repeat(struct mqtt_session *s)
{
    if (begin_debt(s)->scope == OWED_LISTED)
        s->owed->scope = OWED_REPEATING;
}

bool
mqtt_owed_has_debt(const struct mqtt_session *s)
{
    return s->owed || has_unlogged_flight(s);
}

void
mqtt_owed_on_gap(struct mqtt_session *s, const struct entry *gap, uint64_t from_lsn)
{
    /* A gap with a time is part of the log, and the peers supply its values (core/supplied.h). */
    if (gap->wall.ms != 0 || server_first_lsn(s->server) == 0)
        return;
    struct owed_removed *removed = note_removed(s, from_lsn);
    enum err err = vector_raise(&removed->last, (struct mark){gap->mark.stream, gap->gap_to});
    if (err == ERR_OK && vector_seq(&removed->first, gap->mark.stream) == 0)
        err = vector_set(&removed->first, gap->mark);
    if (err != ERR_OK)
        s->owed->scope = OWED_ALL;
}

bool
mqtt_owed_is_removed(const struct mqtt_session *s, const struct entry *e)
{
    const struct owed_removed *removed = s->owed ? &s->owed->removed : NULL;
    if (!removed || removed->state != REMOVED_SENDING || e->live != 0 || e->lsn < removed->from_lsn)
        return false;
    return e->lsn < removed->upto_lsn ||
           (vector_has(&removed->last, e->mark) &&
            e->mark.seq >= vector_seq(&removed->first, e->mark.stream));
}

void
mqtt_owed_forget_removed(struct mqtt_owed *owed)
{
    vector_fini(&owed->removed.first);
    vector_fini(&owed->removed.last);
    owed->removed = (struct owed_removed){0};
}

void
mqtt_owed_on_image(struct mqtt_session *s, uint32_t flags)
{
    if (flags & SESSION_OWES_WINNERS)
        begin_debt(s)->scope = OWED_ALL;
}

void
mqtt_owed_list(const struct mqtt_session *s, struct session_image *image)
{
    const struct mqtt_owed *owed = s->owed;
    size_t                  at   = 0;
    if (!owed || (s->conn && !s->is_handed_over) || owed->scope != OWED_LISTED ||
        owed->removed.state != REMOVED_NONE || owed->bytes > OWED_IMAGE_BYTES_MAX ||
        has_unlogged_flight(s))
        return;
    for (const struct owed_topic *t; (t = map_next(&owed->by_name, &at));) {
        const struct image_owed topic = {t->name, t->sent, t->body_hash, t->device,
                                         t->is_outranked};
        IMAGE_ADD(image->owed, topic);
    }
}

/* This broker may lack a winner that the former one had.  So all topics are doubted, which makes
 * them wait while the client is ahead. */
void
mqtt_owed_install(struct mqtt_session *s, const struct session_image *image)
{
    if (image->owed.n == 0)
        mqtt_owed_on_image(s, image->flags);
    IMAGE_EACH (struct image_owed, from, image->owed) {
        struct mqtt_owed  *owed  = begin_debt(s);
        struct owed_topic *topic = add_topic(s, from->name);
        owed->last_order         = s->flights.sent;
        if (!topic) {
            owed->scope = OWED_ALL;
            return;
        }
        topic->sent         = from->sent;
        topic->body_hash    = from->body_hash;
        topic->device       = from->device;
        topic->is_outranked = from->is_outranked;
        list_push_back(&owed->doubted, &topic->link);
    }
}

void
mqtt_owed_end_read(struct mqtt_session *s)
{
    if (!s->owed)
        return;
    blob_drop(s->owed->page);
    s->owed->page   = NULL;
    s->owed->sought = NULL;
}

void
mqtt_owed_free(struct mqtt_session *s)
{
    struct mqtt_owed *owed = s->owed;
    size_t            at   = 0;
    if (!owed)
        return;
    mqtt_owed_end_read(s);
    server_timer(s->server, &owed->timer, MONO_NEVER);
    server_mqtt(s->server)->owed_bytes -= owed->bytes;
    for (struct owed_topic *topic; (topic = map_next(&owed->by_name, &at));)
        mem_free(topic);
    map_fini(&owed->by_name);
    vector_fini(&owed->announced);
    mqtt_owed_forget_removed(owed);
    mem_free(owed);
    s->owed = NULL;
}

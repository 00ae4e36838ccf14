#include "front/mqtt/wills/births.h"

#include "base/mem.h"
#include "core/types/types_retained.h"
#include "front/mqtt/explain.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"
#include "front/mqtt/wills/rank.h"
#include "front/mqtt/wills/states.h"
#include "front/mqtt/wills/will.h"
#include "front/mqtt/wills/wills.h"
#include "front/past.h"
#include "front/sender.h"

/* The packet id is left out of the copy, because the client may have reused it by the time the
 * broker publishes the birth again. */
static void
keep_birth(struct mqtt_server *mqtt, struct mqtt_session *s, struct mqtt_meta meta, struct str body)
{
    if (s->will->birth_stamp == 0)
        mqtt_state_forget_word(mqtt, s->hash);
    s->will->birth_stamp = server_stamp(s->server) + 1;
    /* Only a retained message can take the place of a false will that is retained. */
    if (!meta.retain && s->birth && headers_have_retain(s->birth->headers) &&
        headers_have_retain(s->will->headers))
        return;
    mem_free(s->birth);
    s->birth = NULL;
    meta.id  = 0;
    buf_reset(&mqtt->text);
    if (headers_write(&mqtt->text, &meta) != ERR_OK || mqtt->text.n + body.n > BIRTH_BYTES_MAX)
        return;
    const struct str headers = sender_add(s->conn, s->will->topic, buf_str(&mqtt->text));
    s->birth                 = mem_new(sizeof *s->birth + headers.n + body.n);
    uint8_t *text            = (uint8_t *)(s->birth + 1);
    s->birth->headers        = str_copy(&text, headers);
    s->birth->body           = str_copy(&text, body);
}

enum err
mqtt_birth_publish(struct conn *c, const struct publish_args *args, const struct mqtt_meta *meta,
                   uint64_t ref)
{
    struct mqtt_server  *mqtt   = mqtt_server_of(c);
    struct mqtt_session *s      = ((struct mqtt_conn *)conn_state(c))->session;
    struct publish_args  ranked = *args;
    uint64_t             rank   = server_may_have_peers(s->server) ? s->will->rank : 0;
    ranked.headers              = mqtt_rank_add(mqtt, args->headers, s->hash, rank);
    /* A crash between the first birth and the will's record or row would leave "online" for ever.
     */
    if (s->will->birth_stamp == 0 && !mqtt_will_flush_record(s) && !mqtt->claims)
        mqtt_save_await_commit(s);
    enum err e = server_publish(c, &ranked, ref);
    if (e == ERR_OK)
        keep_birth(mqtt, s, *meta, args->body);
    return e;
}

/* Returns true if a false will is the retained message, and the birth would not replace it. */
static bool
needs_removal(const struct mqtt_session *s)
{
    return s->will->was_sent_falsely && headers_have_retain(s->will->headers) &&
           !(s->birth && headers_have_retain(s->birth->headers));
}

/* Returns the birth, or else the message that removes the retained message of the will's topic. */
static struct stored_will
make_message(const struct mqtt_session *s, bool is_removal)
{
    struct stored_will message = *s->will;
    message.headers            = is_removal ? STR(RETAIN_HEADER) : s->birth->headers;
    message.body               = is_removal ? STR("") : s->birth->body;
    return message;
}

void
mqtt_birth_keep(struct mqtt_session *s)
{
    if (!s->will || s->will->rank == 0 || s->will->owed_packets > 0)
        return;
    bool is_removal           = needs_removal(s);
    s->will->was_sent_falsely = false;
    if (!s->birth && !is_removal)
        return;
    const struct stored_will message = make_message(s, is_removal);
    mqtt_state_keep_word(s, &message, s->will->needs_repair ? WORD_DUE : WORD_SAID);
}

struct mqtt_session *
mqtt_birth_find_session(const struct mqtt_server *mqtt, uint64_t client, struct str topic)
{
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, client);
    return s && s->will && s->will->rank != 0 && str_eq(s->will->topic, topic) ? s : NULL;
}

void
mqtt_birth_repair(struct mqtt_session *s, bool was_will_sent)
{
    s->will->needs_repair = true;
    s->will->was_sent_falsely |= was_will_sent;
    s->will->seems_dead |= was_will_sent && s->will->has_published;
    mqtt_state_wake(s);
}

void
mqtt_birth_compare(struct mqtt_session *s, uint64_t rank)
{
    struct stored_will *will = s->will;
    will->seems_dead |= mqtt_rank_is_will(rank) && will->has_published;
    if (mqtt_rank_connection(rank) <= mqtt_rank_connection(will->rank)) {
        bool is_own_will = mqtt_rank_connection(rank) == mqtt_rank_connection(will->rank) &&
                           mqtt_rank_is_will(rank);
        if (is_own_will && rank > will->rank)
            will->rank = rank + 1;
        if (is_own_will && s->conn) /* a start must not take the false will for the true one */
            mqtt_save_will(s);
        if (s->conn) /* otherwise the will follows soon, or the client returns */
            mqtt_birth_repair(s, is_own_will);
        else if (is_own_will && will->is_restored) /* a clone of this disk deletes no record */
            mqtt_session_drop_will(s);
    } else if (!s->conn) {
        /* A will without an id dates from a time without peers, when births had no rank.  Only the
         * will can make the other broker publish the true state after such a birth. */
        if (s->will_id != 0)
            mqtt_session_drop_will(s);
    } else {
        will->owed_packets = will->was_sent_falsely ? 2 : 1;
        will->outranked_at = server_now(s->server);
        mqtt_state_wake(s);
    }
}

static bool
repeat_message(const struct mqtt_session *s, bool is_removal)
{
    const struct stored_will message = make_message(s, is_removal);
    return mqtt_state_repeat(server_mqtt(s->server), s->hash, s->client, &message, 0);
}

/* The will that has arrived stays the last word until the client has announced itself again.  Only
 * if the broker takes it back as the retained message, it owes that will to a client that stays
 * away.  Returns false if the connection cannot be closed yet. */
static bool
close_for_rebirth(struct mqtt_session *s)
{
    if (server_past(s->server).phase != PAST_NONE) /* more wills may be on their way */
        return false;
    if (needs_removal(s)) {
        const struct stored_will message = mqtt_will_message(s->will);
        if (!repeat_message(s, true))
            return false;
        mqtt_state_keep_word(s, &message, WORD_HELD);
    }
    s->will->was_sent_falsely = false;
    mqtt_session_drop_will(s);
    struct mqtt_conn *m = conn_state(s->conn);
    m->fail_reason      = MQTT_ADMINISTRATIVE_ACTION;
    mqtt_explain_closing(s->conn, m->fail_reason,
                         "another broker has published its will, so it has to connect and announce "
                         "itself again; check the network between the brokers if this repeats");
    conn_again(s->conn);
    return true;
}

bool
mqtt_birth_settle(struct mqtt_session *s)
{
    struct stored_will     *will = s->will;
    const struct mqtt_conn *m    = conn_state(s->conn);
    if (will->owed_packets > 0 && m->last_input_at.ms > will->outranked_at.ms) {
        will->outranked_at = server_now(s->server);
        will->needs_repair = true;
        if (--will->owed_packets == 0)
            will->rank = mqtt_rank_next(server_mqtt(s->server));
    }
    if (will->owed_packets > 0 || !will->needs_repair)
        return will->owed_packets == 0;
    if (will->seems_dead && !s->birth)
        return close_for_rebirth(s);
    /* The broker that has deleted a record does not act on that id again. */
    if (!s->has_will_record && list_is_empty(&s->will_link))
        s->will_id = 0;
    mqtt_will_replicate(s); /* the record may be gone, or have an earlier rank */
    mqtt_will_flush_record(s);
    if (needs_removal(s) && !repeat_message(s, true))
        return false;
    will->was_sent_falsely = false;
    if (s->birth && !repeat_message(s, false))
        return false;
    if (s->birth)
        will->birth_stamp = server_stamp(s->server) + 1;
    will->needs_repair = will->seems_dead = false;
    mqtt_save_will(s);
    return true;
}

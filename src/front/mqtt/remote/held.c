/* held.c - what differs for a session that comes from the session store.
 *
 * Positions.  An lsn means nothing at the next broker, nor on the next connection.  So the session
 * always resumes by its vector, and the resend fetches each message in flight by its mark.
 *
 * QoS 2 publishes.  PUBREC waits until the value has the packet id.  But the broker may die between
 * storing the message and writing the value, and the client then repeats the publish.  So the
 * message gets an idempotency key, which has to be the same for a repeat, and different when the
 * client reuses the packet id.  The key therefore contains the number of a round, within which
 * packet ids only rise.  With the ids 7, 8, 1, 2, the broker begins a new round before 1: it waits
 * until 7 and 8 are stored, and until the value has the new number.  The first new publish of a
 * connection also begins a round.
 *
 * The log remembers a key only for minutes, so the broker has to search it for a later repeat.  To
 * keep that search short, a round lasts for ROUND_MS, and the value says when it began and ends. */
#include "base/blob.h"
#include "base/hash.h"
#include "core/types/vector.h"
#include "front/deletions.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"

#include <stdio.h>

enum { ROUND_MS = 10000, SUBSCRIPTION_BYTES = 16 };

/* ---- scheduling the steps of a claim ---- */

void
mqtt_claim_schedule(struct client_claim *claim, uint32_t ms)
{
    mqtt_timer_within(claim->mqtt->server, &claim->timer, ms);
}

void
mqtt_claim_save(struct client_claim *claim, uint32_t ms)
{
    claim->write_at = mono_min(claim->write_at, mono_after(server_now(claim->mqtt->server), ms));
    mqtt_claim_schedule(claim, ms);
}

/* ---- arriving ---- */

void
mqtt_held_on_connect(struct mqtt_session *s, bool is_present)
{
    struct client_claim *claim = s->claim;
    uint64_t             lsn   = server_lsn(s->server);
    if (!is_present)
        claim->extras = (struct claim_extras){.round = claim->extras.round + 1};
    s->qos0_from_lsn          = claim->extras.skips_qos0 ? lsn : 0;
    claim->extras.skips_qos0  = false;
    claim->extras.connection  = mqtt_random(claim->mqtt);
    claim->accepted_id        = claim->extras.stored_id;
    claim->earlier_span       = claim->extras.span;
    claim->is_resumed         = claim->extras.span.until.ms != 0;
    claim->has_failed_publish = false;
    claim->will.lacks_room    = false;
    /* Unfinished history now ends here, and newer messages are delivered normally. */
    for (uint32_t i = 0; i < s->subscriptions.count; i++)
        s->subscriptions.at[i]->lsn = s->subscriptions.at[i]->history ? lsn : 0;
}

/* The other half of a value is for the handshakes and the will. */
bool
mqtt_held_reserve(struct mqtt_session *s, size_t bytes)
{
    struct client_claim *claim = s->claim;
    bytes += claim->value_bytes + SUBSCRIPTION_BYTES;
    if (bytes > claim->mqtt->claims->store->value_bytes_max(s->server) / 2)
        return false;
    claim->value_bytes = bytes;
    return true;
}

/* ---- positions ---- */

void
mqtt_held_update_position(struct mqtt_session *s)
{
    const struct mqtt_conn *m = mqtt_conn_of(s);
    if (m && m->sub)
        CHECK(server_cursor(s->conn, m->sub, &s->seen, &s->seen_stamp));
    else if (m && s->subscriptions.count == 0)
        CHECK(vector_copy(&s->seen, server_vector(s->server)) == ERR_OK);
    s->resumes_by_vector = true;
    FLIGHTS_EACH (f, &s->flights)
        f->lsn = f->mark.stream != 0 && f->group == 0 ? FLIGHT_BY_MARK : 0;
}

static void
on_fetched(struct server *server, uint64_t handle, const struct store_reply *reply)
{
    struct client_claim *claim = pool_find(&server_mqtt(server)->claims->pool, handle);
    if (!claim)
        return;
    if (reply->err != ERR_OK && reply->err != ERR_NOTFOUND) {
        claim->fetch = FETCH_NONE;
        mqtt_claim_schedule(claim, CLAIM_RETRY_MS);
        return;
    }
    claim->fetch = FETCH_DONE;
    if (reply->message) {
        claim->fetched     = *reply->message;
        claim->fetched.lsn = FLIGHT_BY_MARK;
        blob_keep(claim->fetched.blob);
    }
    const struct mqtt_session *s = mqtt_session_find_by_hash(claim->mqtt, claim->key);
    if (s && s->conn)
        conn_again(s->conn);
}

enum err
mqtt_held_fetch(struct mqtt_session *s, struct mark mark, const struct entry **message)
{
    struct client_claim *claim = s->claim;
    const struct entry  *e = *message = &claim->fetched;
    if (claim->fetch == FETCH_RUNNING)
        return ERR_BUSY;
    if (!conn_has_room(s->conn)) {
        mqtt_claim_schedule(claim, MQTT_PACE_MS);
        return ERR_BUSY;
    }
    if (claim->fetch == FETCH_DONE && e->mark.stream == mark.stream && e->mark.seq == mark.seq)
        return e->blob && conn_may_read(s->conn, e->topic) && !server_is_deleted(s->server, e)
                   ? ERR_OK
                   : ERR_NOTFOUND;
    blob_drop(e->blob);
    claim->fetched = (struct entry){.mark = mark};
    claim->fetch   = mark.stream != 0 ? FETCH_RUNNING : FETCH_NONE;
    if (mark.stream == 0)
        return ERR_NOTFOUND;
    claim->mqtt->claims->store->fetch(s->server, mark, on_fetched, pool_handle(claim));
    return ERR_BUSY;
}

void
mqtt_held_end_resend(struct mqtt_session *s)
{
    if (s->claim->fetch != FETCH_DONE)
        return;
    blob_drop(s->claim->fetched.blob);
    s->claim->fetched.blob = NULL;
    s->claim->fetch        = FETCH_NONE;
}

/* ---- QoS 2 publishes ---- */

void
mqtt_held_end_search(struct client_claim *claim)
{
    if (claim->search)
        claim->mqtt->claims->store->end_search(claim->search);
    claim->search = NULL;
}

/* Returns OK if the log has this publish although it has forgotten its key; NOTFOUND; or BUSY. */
static enum err
find_original(struct mqtt_session *s, const struct mqtt_packet *p, struct str topic)
{
    struct client_claim        *claim = s->claim;
    const struct session_store *store = claim->mqtt->claims->store;
    char                        key[CLAIM_KEY_BYTES];
    if (!claim->search && mqtt_topic_refusal(topic) == 0)
        claim->search = store->begin_search(s->conn, topic, mqtt_held_qos2_key(s, p, topic, key),
                                            claim->earlier_span);
    return claim->search ? store->search_result(claim->search) : ERR_NOTFOUND;
}

static bool
has_unanswered_publishes(const struct mqtt_session *s)
{
    return mqtt_queued_ack_count(conn_state(s->conn)) > 0 || !list_is_empty(&s->unanswered);
}

static void
extend_round(struct mqtt_session *s, struct wall now)
{
    struct wall_span *span = &s->claim->extras.span;
    if (now.ms < span->from.ms) /* the clock has been set back */
        span->from = now;
    else
        span->until.ms = now.ms + ROUND_MS;
    s->claim->round_state = ROUND_CHANGED;
    mqtt_save_now(s);
}

bool
mqtt_held_prepare_qos2(struct mqtt_session *s, const struct mqtt_packet *p, struct str topic)
{
    struct client_claim *claim = s->claim;
    if (s->expiry_s == 0 || mqtt_is_awaiting_pubrel(s, p->id))
        return true;
    if (claim->round_state != ROUND_SAVED)
        return false;
    struct wall now = server_wall(s->server);
    bool is_over    = now.ms < claim->extras.span.from.ms || now.ms > claim->extras.span.until.ms;
    if (p->id <= claim->accepted_id || (claim->is_resumed ? !p->publish.dup : is_over)) {
        if (has_unanswered_publishes(s))
            return false;
        mqtt_held_end_search(claim);
        claim->extras.round++;
        claim->extras.span.from = now;
        claim->extras.stored_id = claim->accepted_id = 0;
        claim->is_resumed = claim->has_failed_publish = false;
        extend_round(s, now);
        return false;
    }
    enum err e = claim->is_resumed ? find_original(s, p, topic) : ERR_NOTFOUND;
    if (e == ERR_BUSY || (e == ERR_OK && has_unanswered_publishes(s)))
        return false; /* `stored_id` must not pass a publish that may still fail */
    if (e == ERR_OK) {
        mqtt_set_awaiting_pubrel(s, p->id, true);
        mqtt_conn_of(s)->incoming_in_flight++;
        mqtt_held_on_qos2_outcome(s, p->id, ERR_OK);
    } else if (is_over) { /* a repeat has to keep its key, and therefore its round */
        extend_round(s, now);
        return false;
    }
    mqtt_held_end_search(claim);
    return true;
}

struct str
mqtt_held_qos2_key(const struct mqtt_session *s, const struct mqtt_packet *p, struct str topic,
                   char room[CLAIM_KEY_BYTES])
{
    snprintf(room, CLAIM_KEY_BYTES, "%llx %llx %x %llx %llx", (unsigned long long)s->id,
             (unsigned long long)s->claim->extras.round, p->id, (unsigned long long)hash64(topic),
             (unsigned long long)hash64(p->publish.payload));
    return str_of(room);
}

/* A client that is not told of a failure repeats the publish, which has to stay in its round. */
void
mqtt_held_on_qos2_outcome(struct mqtt_session *s, uint16_t id, enum err err)
{
    struct client_claim *claim = s->claim;
    bool is_told               = s->conn && !conn_is_closing(s->conn) && s->visit.version == MQTT_5;
    claim->has_failed_publish |= err != ERR_OK && !is_told;
    if (claim->has_failed_publish)
        return;
    claim->extras.stored_id = id > claim->extras.stored_id ? id : claim->extras.stored_id;
    claim->accepted_id      = id > claim->accepted_id ? id : claim->accepted_id;
}

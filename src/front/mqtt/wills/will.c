#include "front/mqtt/wills/will.h"

#include "base/mem.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"
#include "front/mqtt/wills/rank.h"
#include "front/mqtt/wills/states.h"
#include "front/mqtt/wills/wills.h"

#include <stdio.h>

/* ---- sessions in a session store (remote/claim.h) ---- */

/* The idempotency key is the same at every broker. */
static enum err
publish_will(struct client_claim *claim, const struct stored_will *will)
{
    struct server           *server  = claim->mqtt->server;
    const struct stored_will message = mqtt_will_message(will);
    struct publish_args      args    = mqtt_wills_args(claim->mqtt, claim->key, &message);
    char                     key[CLAIM_KEY_BYTES];
    snprintf(key, sizeof key, "will %llx", (unsigned long long)claim->will.connection);
    args.key               = str_of(key);
    enum err e             = claim->mqtt->claims->store->publish_will(server, &args);
    claim->will.lacks_room = e == ERR_FULL;
    if (e == ERR_OK) {
        claim->will.receipt     = own_receipt_of_last(server);
        claim->will.needs_retry = false;
    }
    return e;
}

static enum err
send_held_will(struct mqtt_session *s)
{
    struct client_claim *claim = s->claim;
    if (claim->will.message)
        return ERR_BUSY;
    claim->will.connection = claim->extras.connection;
    enum err e             = publish_will(claim, s->will);
    if (e == ERR_OK)
        claim->will.message = mqtt_will_new(s->will);
    /* After BUSY, the will stays in the value, where another broker finds it if this one ends. */
    return e == ERR_REFUSED || e == ERR_FULL ? ERR_BUSY : e;
}

bool
mqtt_held_settle_will(struct client_claim *claim)
{
    if (!claim->will.message)
        return true;
    bool is_too_large =
        claim->will.needs_retry && publish_will(claim, claim->will.message) == ERR_LIMIT;
    const enum own_outcome outcome = own_receipt_outcome(claim->mqtt->server, claim->will.receipt);
    const bool is_missing = outcome == OWN_LOST || own_receipt_count(claim->will.receipt) == 0;
    if (outcome == OWN_PENDING) {
        mqtt_claim_schedule(claim, MQTT_PACE_MS);
    } else if (is_missing && !is_too_large) {
        /* Before each retry, the broker checks that the client has not moved to another one. */
        claim->will.needs_retry = claim->is_doubted = true;
        mqtt_claim_schedule(claim, CLAIM_SOON_MS);
    } else {
        mem_free(claim->will.message);
        claim->will.message = NULL;
    }
    return !claim->will.message;
}

/* ---- all sessions ---- */

void
mqtt_session_drop_will(struct mqtt_session *s)
{
    mqtt_state_on_will_dropped(s);
    mqtt_will_delete_record(s, false);
    mqtt_save_drop_will(s);
    mem_free(s->will);
    mem_free(s->birth);
    s->will  = NULL;
    s->birth = NULL;
}

void
mqtt_session_hold_will(struct mqtt_session *s)
{
    if (s->will->rank == 0 || s->will->owed_packets > 0 || !s->has_will_record)
        return;
    /* No state is at stake, and the client is back in time.  But if it came here during a
     * partition, its other connection may be the earlier one. */
    if (s->will->delay_s > 0 && !s->birth && !s->ownership.in_partition)
        return;
    const struct stored_will message = mqtt_will_message(s->will);
    mqtt_state_keep_word(s, &message, WORD_HELD);
}

void
mqtt_session_abandon_will(struct mqtt_session *s)
{
    if (s->will && s->will->is_restored) {
        server_mqtt(s->server)->wills->has_orphans |= s->has_will_record;
        s->has_will_record = false;
    } else if (s->will) {
        mqtt_session_hold_will(s);
    }
    mqtt_session_drop_will(s);
}

static bool
may_be_stale(const struct mqtt_session *s)
{
    return s->will->is_restored && !server_has_caught_up(s->server);
}

bool
mqtt_session_may_send_will(const struct mqtt_session *s)
{
    const struct login who = {.user = s->will->user, .client = s->client};
    return !may_be_stale(s) && s->will->owed_packets == 0 &&
           server_may_publish_as(s->server, &who, s->will->topic);
}

enum err
mqtt_session_publish_will(struct mqtt_session *s, struct conn *c)
{
    struct mqtt_server      *mqtt      = server_mqtt(s->server);
    const struct stored_will message   = mqtt_will_message(s->will);
    uint64_t                 record_id = s->has_will_record ? s->will_id : 0;
    enum err                 e         = ERR_DENIED;
    if (mqtt_session_may_send_will(s))
        e = s->claim ? send_held_will(s)
                     : mqtt_wills_publish(mqtt, c, s->hash, &message, record_id);
    if (e == ERR_BUSY)
        return e;
    if (!s->claim || e != ERR_OK) /* a claim sees to it that an accepted will is stored */
        mqtt_state_on_will(mqtt, s->client, &message, e, record_id, s->has_saved_will);
    s->has_will_record = false;
    s->has_saved_will &= s->claim != NULL;
    mqtt_session_drop_will(s);
    return e;
}

bool
mqtt_session_send_will(struct mqtt_session *s)
{
    if (may_be_stale(s))
        mqtt_session_abandon_will(s);
    else if (s->will->owed_packets > 0)
        mqtt_session_drop_will(s);
    return !s->will || mqtt_session_publish_will(s, NULL) != ERR_BUSY;
}

void
mqtt_will_backdate(struct mqtt_session *s, uint64_t age_ms)
{
    if (!s->will || age_ms == 0)
        return;
    s->will->rank         = mqtt_rank_of_past(server_mqtt(s->server), age_ms);
    s->will->is_backdated = true;
}

void
mqtt_will_on_first_packet(struct mqtt_session *s)
{
    if (!s->will || !s->will->is_backdated)
        return;
    s->will->is_backdated = false;
    s->will->owed_packets = 0;
    s->will->rank         = mqtt_rank_next(server_mqtt(s->server));
    mqtt_will_replicate(s);
    mqtt_save_will(s);
}

void
mqtt_will_on_connect(struct mqtt_session *s)
{
    struct mqtt_server     *mqtt = server_mqtt(s->server);
    const struct last_word *w    = mqtt_state_find_word(mqtt, s->hash);
    if (w && !(s->will && str_eq(s->will->topic, w->message->topic)))
        mqtt_state_forget_word(mqtt, s->hash);
    if (!s->will)
        return;
    mqtt_state_on_connection(mqtt, s->hash, s->will->topic, UINT64_MAX);
    mqtt_will_replicate(s);
    mqtt_save_will(s);
}

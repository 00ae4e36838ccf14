#include "front/mqtt/deliver/winners.h"

#include "base/blob.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"
#include "front/deletions.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/wills/wills.h"

enum {
    RETRY_MS     = 200,
    FETCH_MS_MAX = 5000, /* the longest wait for announced messages, whose peer may be gone */
    PAGE_BYTES   = 64 << 10,
};

static bool
has_caught_up(const struct conn *c, const struct mqtt_conn *m)
{
    const struct mqtt_session *s = m->session;
    if (m->resend->at || s->retained || s->subscriptions.history_count > 0 || !conn_has_room(c) ||
        !mqtt_may_send(c, m) || sub_lsn(m->sub) < server_lsn(s->server))
        return false;
    /* Some clients hand a message over only at its PUBREL, so a winner with QoS 1 could pass it. */
    FLIGHTS_EACH (f, &s->flights)
        if (f->wants_pubrec && !f->has_pubrec && f->order <= s->owed->last_order)
            return false;
    return vector_covers(server_visible_vector(s->server), &s->owed->announced) ||
           mono_since(server_now(s->server), s->owed->began) >= FETCH_MS_MAX;
}

static bool
awaits_disk(const struct mqtt_session *s, const struct owed_topic *topic)
{
    return !topic->is_outranked && server_has_unstored(s->server, topic->name);
}

void
mqtt_winners_request(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_session *s    = m->session;
    struct mqtt_owed    *owed = s->owed;
    if (owed->scope == OWED_REPEATING && !s->retained)
        owed->scope = OWED_LISTED;
    if (owed->removed.state == REMOVED_SENDING && !s->retained)
        mqtt_owed_forget_removed(owed);
    if (!m->sub || (owed->scope == OWED_LISTED && owed->by_name.count == 0 &&
                    owed->removed.state == REMOVED_NONE)) {
        mqtt_owed_free(s);
        mqtt_save_later(s);
        return;
    }
    server_timer(s->server, &owed->timer, mono_after(server_now(s->server), RETRY_MS));
    if (owed->sought || !has_caught_up(c, m))
        return;
    /* A client that is ahead may have newer values than this broker. */
    bool is_ahead = mqtt_owed_is_client_ahead(s);
    if (owed->scope == OWED_ALL_LATER && !server_has_unstored(s->server, STR("")))
        owed->scope = OWED_ALL;
    if (owed->scope == OWED_ALL && !is_ahead) {
        owed->scope = OWED_REPEATING;
        mqtt_owed_forget_removed(owed);
        mqtt_retained_repeat(s, &(struct vector){0});
        return;
    }
    if (owed->removed.state == REMOVED_NOTED && !is_ahead) {
        owed->removed.state = REMOVED_SENDING;
        mqtt_retained_request_removed(s);
        conn_again(c);
        return;
    }
    struct list *topics = list_is_empty(&owed->outranked) ? &owed->doubted : &owed->outranked;
    if (list_is_empty(topics) || (topics == &owed->doubted && is_ahead))
        return;
    struct owed_topic *topic = LIST_OF(topics->next, struct owed_topic, link);
    if (awaits_disk(s, topic)) { /* the timer tries the next topic */
        list_remove(&topic->link);
        list_push_back(topics, &topic->link);
        return;
    }
    owed->serial = ++mqtt_server_of(c)->retained_read_count;
    if (server_standing(c, topic->name, topic->name, PAGE_BYTES, STANDING_CLEARED, owed->serial) ==
        ERR_OK)
        owed->sought = topic;
}

void
mqtt_winners_on_page(struct mqtt_conn *m, enum err err, const struct page *page)
{
    if (err != ERR_OK) {
        m->fail_reason = MQTT_UNSPECIFIED; /* the client may reconnect, here or elsewhere */
        return;
    }
    m->session->owed->page = (struct page *)(uintptr_t)page;
    blob_keep(m->session->owed->page);
}

static void
send_winner(struct conn *c, struct mqtt_conn *m, const struct entry *e)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct sending s = {.entry = e, .match = &mqtt->match, .is_retained = true, .is_winner = true};
    headers_read(e->headers, &mqtt->text, &s.meta);
    subscriptions_match_winner(&m->session->subscriptions, e->topic,
                               s.meta.publisher == m->session->hash, &mqtt->match);
    s.qos = mqtt_lower_qos(&s.meta, mqtt->match.qos);
    if (mqtt->match.is_matched && conn_may_read(c, e->topic) &&
        !mqtt_will_is_false(mqtt, &s.meta) &&
        mqtt_is_unexpired(mqtt->server, e, &s.meta, &s.expiry_s))
        mqtt_send_new(c, m, &s);
}

bool
mqtt_winners_send(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_session *s     = m->session;
    struct owed_topic   *topic = s->owed->sought;
    struct page         *page  = s->owed->page;
    if (!page)
        return !topic;
    uint8_t             name[TOPIC_BYTES_MAX], *room = name;
    const struct entry  clearing = {.topic   = str_copy(&room, topic->name),
                                    .headers = STR(RETAIN_HEADER)};
    const struct entry *winner   = page->count > 0 ? &page->entry[0] : &clearing;
    if (winner->lsn >= sub_lsn(m->sub) ||
        awaits_disk(s, topic)) { /* the log is about to bring it */
        mqtt_owed_end_read(s);
        return true;
    }
    bool is_known   = topic->body_hash != 0
                          ? topic->body_hash == hash64(winner->body)
                          : topic->sent.seq != 0 && winner->mark.stream == topic->sent.stream &&
                              winner->mark.seq == topic->sent.seq;
    bool is_damaged = page->count == 0 && page->damage_count > 0;
    /* The broker publishes the true state of a device again (wills/states.h).  Until then, the
     * winner may be an outdated will. */
    bool is_same_device = topic->device != 0 && topic->device == mqtt_owed_device(winner);
    if (entry_is_expired(winner, server_wall(s->server)) || server_is_deleted(s->server, winner))
        winner = &clearing;
    blob_keep(page);
    mqtt_owed_remove(s, topic);
    if (!is_known && !is_damaged && !is_same_device)
        send_winner(c, m, winner);
    blob_drop(page);
    return true;
}

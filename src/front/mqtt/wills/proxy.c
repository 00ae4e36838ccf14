#include "front/mqtt/wills/proxy.h"

#include "base/hash.h"
#include "codec/wire.h"
#include "core/types/types_frame.h"
#include "front/mqtt/image/parts.h"
#include "front/mqtt/wills/rank.h"
#include "front/render.h"

#include <string.h>

enum frame_type { TYPE_REQUEST = 1, TYPE_STORED };

/* Beyond these limits, requests and answers wait for the next repeat. */
enum { REQUEST_BYTES_AT_ONCE = 64 << 10, ANSWER_BYTES_MAX = 1 << 20 };

struct answer {
    struct addr to;
    uint64_t    client, rank;
};

static void
begin_frame(struct buf *frame, enum frame_type type, uint64_t rank)
{
    buf_reset(frame);
    render(frame, STR(MQTT_WILL_FRAME));
    mqtt_field_put(frame, type);
    mqtt_field_put(frame, rank);
}

struct will_proxy
will_proxy_begin(struct mqtt_server *mqtt)
{
    struct buf         *answers = &mqtt->states->proxy_answers, frame = {0};
    struct cluster_view view;
    for (struct answer a; answers->n > 0; buf_consume(answers, sizeof a)) {
        memcpy(&a, buf_str(answers).p, sizeof a);
        begin_frame(&frame, TYPE_STORED, a.rank);
        mqtt_field_put(&frame, a.client);
        server_send_share_frame(mqtt->server, &a.to, buf_str(&frame));
    }
    buf_fini(&frame);
    if (!server_readiness(mqtt->server).is_relieved)
        return (struct will_proxy){0};
    server_cluster(mqtt->server, &view);
    bool is_needed = !view.disk_works && view.has_coordinator && !view.self->coordinator;
    return (struct will_proxy){view.coordinator.addr, is_needed ? REQUEST_BYTES_AT_ONCE : 0};
}

void
will_proxy_request(struct mqtt_server *mqtt, struct will_proxy *proxy, const struct last_word *w)
{
    struct buf frame = {0};
    if (proxy->bytes_left == 0 || !mqtt_rank_is_will(w->message->rank))
        return;
    begin_frame(&frame, TYPE_REQUEST, w->message->rank);
    mqtt_field_put(&frame, w->record_id);
    mqtt_field_put_text(&frame, w->client_id);
    image_put_message(&frame, w->message);
    if (frame.n <= GROUP_FRAME_BYTES_MAX) {
        server_send_share_frame(mqtt->server, &proxy->coordinator, buf_str(&frame));
        proxy->bytes_left -= frame.n < proxy->bytes_left ? frame.n : proxy->bytes_left;
    }
    buf_fini(&frame);
}

static void
on_request(struct mqtt_server *mqtt, const struct addr *from, uint64_t rank, struct str text)
{
    uint64_t           record_id = mqtt_field_get(&text);
    struct str         client    = mqtt_field_get_text(&text);
    struct stored_will will      = image_get_message(&text);
    will.rank                    = rank;
    if (client.n == 0 || !mqtt_rank_is_will(rank) || mqtt_topic_refusal(will.topic) != 0 ||
        will.headers.n > HEADERS_BYTES_MAX || !headers_are_text(will.headers) ||
        !server_readiness(mqtt->server).accepts_publishes ||
        !mqtt_state_adopt_will(mqtt, client, &will, record_id))
        return;
    const struct answer a = {*from, hash64(client), rank};
    if (mqtt->states->proxy_answers.n < ANSWER_BYTES_MAX)
        render(&mqtt->states->proxy_answers, (struct str){(const uint8_t *)&a, sizeof a});
    mqtt_timer_within(mqtt->server, &mqtt->states->timer, 0);
}

void
mqtt_server_on_will_frame(struct mqtt_server *mqtt, const struct addr *from, struct str text)
{
    text          = str_cut(text, STR(MQTT_WILL_FRAME).n, text.n);
    uint64_t type = mqtt_field_get(&text);
    uint64_t rank = mqtt_field_get(&text);
    if (type == TYPE_REQUEST)
        on_request(mqtt, from, rank, text);
    else if (type == TYPE_STORED)
        mqtt_state_on_will_adopted(mqtt, mqtt_field_get(&text), rank);
}

#include "front/mqtt/draft.h"

#include "front/mqtt/mqtt.h"
#include "front/websocket.h"

/* The topic and both kinds of properties follow. */
struct note {
    struct mqtt_sent sent;
    uint8_t          version;
    bool             is_web;
};

static size_t
note_bytes(const struct mqtt_sent *s)
{
    return sizeof(struct note) + s->topic.n + s->properties.n + s->more.n;
}

static void
encode_publishes(struct str notes, struct buf *out)
{
    while (notes.n > 0) {
        struct note       n;
        struct mqtt_sent *s     = &n.sent;
        size_t            begin = out->n;
        memcpy(&n, notes.p, sizeof n);
        s->topic.p      = notes.p + sizeof n;
        s->properties.p = s->topic.p + s->topic.n;
        s->more.p       = s->properties.p + s->properties.n;
        mqtt_put_publish(out, n.version, s);
        if (n.is_web)
            websocket_frame(out, begin);
        notes = str_cut(notes, note_bytes(s), notes.n);
    }
}

bool
mqtt_draft_publish(struct conn *c, const struct mqtt_sent *sent, void *blob)
{
    enum { FRAME_HEAD_BYTES = 10 };
    const struct mqtt_conn *m = conn_state(c);
    struct parcel *draft = blob && !mqtt_is_holding(m) ? conn_draft(c, encode_publishes) : NULL;
    if (!draft)
        return false;
    const struct note n     = {*sent, m->version, m->web != NULL};
    size_t            bytes = mqtt_publish_bytes(m->version, sent);
    uint8_t          *at =
        parcel_note(draft, note_bytes(sent), bytes + (m->web ? FRAME_HEAD_BYTES : 0), blob);
    str_copy(&at, (struct str){(const uint8_t *)&n, sizeof n});
    str_copy(&at, sent->topic);
    str_copy(&at, sent->properties);
    str_copy(&at, sent->more);
    mqtt_sys_count_publish(mqtt_home_of(c), bytes, sent->payload.n);
    return true;
}

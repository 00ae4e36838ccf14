#include "front/mqtt/output/draft.h"

#include "front/mqtt/mqtt.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/persist/save.h"
#include "front/websocket.h"

/* Describes one PUBLISH in a draft.  The bytes of sent.topic, sent.properties and sent.more follow
 * the struct. */
struct draft_entry {
    struct mqtt_outgoing sent;
    uint8_t              version;
    bool                 is_web;
};

static size_t
entry_bytes(const struct mqtt_outgoing *s)
{
    return sizeof(struct draft_entry) + s->topic.n + s->properties.n + s->more.n;
}

/* The parcel_encoder for these drafts.  It may run on any thread. */
static void
encode_publishes(struct str entries, struct buf *out)
{
    while (entries.n > 0) {
        struct draft_entry    n;
        struct mqtt_outgoing *s     = &n.sent;
        size_t                begin = out->n;
        memcpy(&n, entries.p, sizeof n);
        s->topic.p      = entries.p + sizeof n;
        s->properties.p = s->topic.p + s->topic.n;
        s->more.p       = s->properties.p + s->properties.n;
        mqtt_put_publish(out, n.version, s);
        if (n.is_web)
            websocket_frame(out, begin);
        entries = str_cut(entries, entry_bytes(s), entries.n);
    }
}

bool
mqtt_draft_publish(struct conn *c, const struct mqtt_outgoing *sent, void *blob)
{
    enum { FRAME_HEAD_BYTES = 10 };
    const struct mqtt_conn *m = conn_state(c);
    struct parcel *draft = blob && !mqtt_is_holding(m) ? conn_draft(c, encode_publishes) : NULL;
    if (!draft)
        return false;
    const struct draft_entry n     = {*sent, m->version, m->web != NULL};
    size_t                   bytes = mqtt_publish_bytes(m->version, sent);
    uint8_t                 *at =
        parcel_add_entry(draft, entry_bytes(sent), bytes + (m->web ? FRAME_HEAD_BYTES : 0), blob);
    str_copy(&at, (struct str){(const uint8_t *)&n, sizeof n});
    str_copy(&at, sent->topic);
    str_copy(&at, sent->properties);
    str_copy(&at, sent->more);
    mqtt_sys_count_publish(mqtt_server_of(c), bytes, sent->payload.n);
    return true;
}

/* handover.c - a session as a struct handover, which is also the format of a QoS 2 replica.
 *
 * Core has to translate the position and the messages in flight between the logs of two brokers, so
 * these are members of the struct.  The rest is in its body.  A handover has no subscriptions,
 * because the receiver reads those from the records. */
#include "front/mqtt/image/parts.h"

#include "core/types/vector.h"
#include "front/mqtt/image/fields.h"

enum {
    HANDOVER_FORMAT = 1,
    HANDOVER_FLAGS  = SESSION_NO_LOCAL | SESSION_HAS_RECORD | SESSION_FORKED |
                     SESSION_DEDUP_INHERITED | SESSION_OWES_WINNERS,
};

/* Writes the rest of the body, which begins with the two lists of filters. */
static void
put_rest(struct buf *out, const struct session_image *image)
{
    image_put_filters(out, &image->resend_filters);
    image_put_filters(out, &image->retained_filters);
    mqtt_field_put(out, image->dedup_stamp);
    mqtt_field_put_text(out, mqtt_owner_name(&image->owner));
    image_put_digests(out, image);
    image_put_fetched(out, image);
    image_put_tail(out, image);
}

/* For a body that is too long for a frame.  This gives up the messages in flight of filters from
 * which the client has unsubscribed, and may repeat the retained messages of all subscriptions. */
static void
put_rest_without_filters(struct buf *out, struct session_image image)
{
    struct str all           = STR("");
    image.resend_filters.n   = 0;
    image.owed.n             = 0;
    image.retained_filters.p = (uint8_t *)&all;
    image.retained_filters.n = image.retained_filters.n > 0 ? sizeof all : 0;
    put_rest(out, &image);
}

void
image_put_handover(struct buf *out, const struct session_image *image, struct located *sent,
                   struct handover *h)
{
    mqtt_field_put(out, HANDOVER_FORMAT);
    mqtt_field_put_text(out, image->client);
    mqtt_field_put(out, image->id);
    mqtt_field_put(out, image->expiry_s);
    mqtt_field_put(out, image->id_last);
    mqtt_field_put(out, image->flags & HANDOVER_FLAGS);
    image_put_ids(out, image, true);
    h->sent       = sent;
    h->sent_count = (uint32_t)IMAGE_COUNT(struct flight, image->flights);
    mqtt_field_put(out, h->sent_count);
    IMAGE_EACH (struct flight, f, image->flights) {
        mqtt_field_put(out, f->id);
        mqtt_field_put(out, image_flight_flags(f));
        /* After PUBREC, the message itself is no longer needed. */
        *sent++ = f->has_pubrec ? (struct located){0} : (struct located){f->lsn, f->mark};
    }
    size_t head_bytes = out->n;
    put_rest(out, image);
    if (out->n > HANDOVER_BODY_BYTES_MAX) {
        out->n = head_bytes;
        put_rest_without_filters(out, *image);
    }
    h->body = buf_str(out);
}

bool
image_get_handover(const struct handover *h, struct session_image *image)
{
    struct str body = h->body;
    *image          = (struct session_image){.stamp = h->stamp, .seen_stamp = h->seen_stamp};
    if (mqtt_field_get(&body) != HANDOVER_FORMAT)
        return false;
    image->client   = mqtt_field_get_text(&body);
    image->id       = mqtt_field_get(&body);
    image->expiry_s = (uint32_t)mqtt_field_get(&body);
    image->id_last  = (uint16_t)mqtt_field_get(&body);
    image->flags    = mqtt_field_get(&body) & HANDOVER_FLAGS;
    image_get_ids(&body, image);
    for (uint16_t i = 0, count = (uint16_t)mqtt_field_get(&body); i < count && body.n > 0; i++) {
        uint16_t      id = (uint16_t)mqtt_field_get(&body);
        struct flight f  = image_flight_of(id, mqtt_field_get(&body));
        if (i >= h->sent_count)
            continue;
        f.lsn  = h->sent[i].lsn;
        f.mark = h->sent[i].mark;
        IMAGE_ADD(image->flights, f);
    }
    image_get_filters(&body, &image->resend_filters);
    image_get_filters(&body, &image->retained_filters);
    image->dedup_stamp = mqtt_field_get(&body);
    image->owner       = mqtt_owner_of(mqtt_field_get_text(&body));
    image_get_digests(&body, image);
    image_get_fetched(&body, image);
    image_get_tail(&body, image);
    for (uint32_t i = 0; i < h->seen_count; i++)
        if (vector_raise(&image->seen, h->seen[i]) != ERR_OK)
            break; /* LIMIT: the client may get messages of the remaining streams again */
    return true;
}

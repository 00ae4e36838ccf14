#include "front/mqtt/image/parts.h"

#include "core/topics/filter.h"
#include "front/mqtt/image/fields.h"

enum { DIGESTS_MAX = 4096 };

uint64_t
image_flight_flags(const struct flight *f)
{
    return (f->has_pubrec ? FLIGHT_RECEIVED : 0u) | (f->wants_pubrec ? FLIGHT_WANTS_PUBREC : 0u) |
           (f->is_retained ? FLIGHT_RETAINED : 0u) | (f->share != 0 ? FLIGHT_SHARED : 0u);
}

struct flight
image_flight_of(uint16_t id, uint64_t flags)
{
    return (struct flight){.id           = id,
                           .has_pubrec   = flags & FLIGHT_RECEIVED,
                           .wants_pubrec = flags & (FLIGHT_WANTS_PUBREC | FLIGHT_RECEIVED),
                           .is_retained  = flags & FLIGHT_RETAINED,
                           .share        = flags & FLIGHT_SHARED ? MQTT_SHARE_ELSEWHERE : 0};
}

void
image_put_ids(struct buf *out, const struct session_image *image, bool with_unstored)
{
    uint32_t count = 0;
    IMAGE_EACH (struct image_receipt, r, image->receipts)
        count += with_unstored || !r->is_unstored;
    mqtt_field_put(out, count);
    IMAGE_EACH (struct image_receipt, r, image->receipts)
        if (with_unstored || !r->is_unstored)
            mqtt_field_put(out, r->id);
}

/* All releases write the ids in rising order.  Any other id is skipped, so the list is sorted. */
void
image_get_ids(struct str *from, struct session_image *image)
{
    uint16_t last = 0;
    for (uint16_t left = (uint16_t)mqtt_field_get(from); left > 0 && from->n > 0; left--) {
        const struct image_receipt r = {.id = (uint16_t)mqtt_field_get(from)};
        if (r.id <= last)
            continue;
        IMAGE_ADD(image->receipts, r);
        last = r.id;
    }
}

void
image_put_digests(struct buf *out, const struct session_image *image)
{
    uint32_t count = 0;
    IMAGE_EACH (struct image_receipt, r, image->receipts) {
        if (r->digest == 0 || count++ >= DIGESTS_MAX)
            continue;
        mqtt_field_put(out, r->id);
        mqtt_field_put(out, r->digest);
    }
    mqtt_field_put(out, 0);
}

void
image_get_digests(struct str *from, struct session_image *image)
{
    for (uint16_t id; (id = (uint16_t)mqtt_field_get(from)) != 0;) {
        uint64_t              digest = mqtt_field_get(from);
        struct image_receipt *r      = image_find_receipt(image, id);
        if (r)
            r->digest = digest;
    }
}

void
image_put_fetched(struct buf *out, const struct session_image *image)
{
    IMAGE_EACH (struct image_receipt, r, image->fetched) {
        mqtt_field_put(out, r->id);
        mqtt_field_put(out, r->digest);
        mqtt_field_put(out, r->lamport);
    }
    mqtt_field_put(out, 0);
}

void
image_get_fetched(struct str *from, struct session_image *image)
{
    for (struct image_receipt r = {0}; (r.id = (uint16_t)mqtt_field_get(from)) != 0;) {
        r.digest  = mqtt_field_get(from);
        r.lamport = mqtt_field_get(from);
        IMAGE_ADD(image->fetched, r);
    }
}

void
image_put_retained_position(struct buf *out, const struct session_image *image)
{
    if (image->retained_position.filter.n == 0 && image->owed.n == 0)
        return;
    mqtt_field_put_text(out, image->retained_position.filter);
    mqtt_field_put_text(out, image->retained_position.topic);
}

void
image_get_retained_position(struct str *from, struct session_image *image)
{
    struct str filter = mqtt_field_get_text(from), topic = mqtt_field_get_text(from);
    if (!topic_problem(topic))
        image->retained_position = (struct retained_position){filter, topic};
}

void
image_put_tail(struct buf *out, const struct session_image *image)
{
    uint32_t count = LINEAGE_STAMPS;
    while (count > 0 && image->lineage.stamp[count - 1] == 0)
        count--;
    if (count > 0 || image->retained_position.filter.n > 0 || image->owed.n > 0)
        mqtt_field_put(out, count);
    for (uint32_t i = 0; i < count; i++)
        mqtt_field_put(out, image->lineage.stamp[i]);
    image_put_retained_position(out, image);
    IMAGE_EACH (struct image_owed, topic, image->owed) {
        mqtt_field_put_text(out, topic->name);
        mqtt_field_put_mark(out, topic->sent);
        mqtt_field_put(out, topic->body_hash);
        mqtt_field_put(out, topic->device);
        mqtt_field_put(out, topic->is_outranked);
    }
}

void
image_get_tail(struct str *from, struct session_image *image)
{
    uint64_t count = mqtt_field_get(from);
    for (uint32_t i = 0; i < count && i < LINEAGE_STAMPS; i++)
        image->lineage.stamp[i] = mqtt_field_get(from);
    image_get_retained_position(from, image);
    for (struct image_owed topic = {0}; !topic_problem(topic.name = mqtt_field_get_text(from));) {
        topic.sent         = mqtt_field_get_mark(from);
        topic.body_hash    = mqtt_field_get(from);
        topic.device       = mqtt_field_get(from);
        topic.is_outranked = mqtt_field_get(from) != 0;
        IMAGE_ADD(image->owed, topic);
    }
}

void
image_put_filters(struct buf *out, const struct buf *filters)
{
    mqtt_field_put(out, IMAGE_COUNT(struct str, *filters));
    IMAGE_EACH (struct str, filter, *filters)
        mqtt_field_put_text(out, *filter);
}

void
image_get_filters(struct str *from, struct buf *filters)
{
    uint64_t count = mqtt_field_get(from);
    for (uint64_t left = count < from->n ? count : from->n; left > 0 && from->n > 0; left--) {
        struct str filter = mqtt_field_get_text(from);
        IMAGE_ADD(*filters, filter);
    }
}

void
image_put_message(struct buf *out, const struct stored_will *will)
{
    mqtt_field_put_text(out, will->topic);
    mqtt_field_put_text(out, will->headers);
    mqtt_field_put_text(out, will->body);
    mqtt_field_put_text(out, will->user);
}

struct stored_will
image_get_message(struct str *from)
{
    struct stored_will will = {.topic = mqtt_field_get_text(from)};
    will.headers            = mqtt_field_get_text(from);
    will.body               = mqtt_field_get_text(from);
    will.user               = mqtt_field_get_text(from);
    return will;
}

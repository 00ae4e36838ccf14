#include "front/mqtt/cluster/snapshot.h"

#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/owed.h"
#include "front/mqtt/retained_sender.h"

struct session_image
mqtt_snapshot_head(const struct mqtt_session *s)
{
    return (struct session_image){
        .client      = s->client,
        .owner       = s->ownership.owner,
        .id          = s->id,
        .stamp       = s->ownership.stamp,
        .dedup_stamp = s->dedup_stamp,
        .lineage     = *s->lineage,
        .expiry_s    = s->expiry_s,
        .left_at     = {s->conn || s->left_at.ms < 0 ? 0 : s->left_at.ms},
        .id_last     = s->flights.id_last,
        .flags       = (s->has_no_local ? SESSION_NO_LOCAL : 0u) |
                 (s->subscriptions.retained_count > 0 ? SESSION_RESENDS_RETAINED : 0u) |
                 (mqtt_is_lent(s) ? SESSION_LENT : 0u) | (s->is_forked ? SESSION_FORKED : 0u) |
                 (s->ownership.has_moved ? SESSION_MOVED : 0u) |
                 (mqtt_owed_has_debt(s) ? SESSION_OWES_WINNERS : 0u) |
                 (s->owes_retained ? SESSION_OWES_RETAINED : 0u) |
                 (s->is_dedup_inherited ? SESSION_DEDUP_INHERITED : 0u)};
}

static struct retained_position
find_retained_position(const struct mqtt_session *s)
{
    const struct retained_sender *r = s->retained;
    const struct subscription    *subscription =
        r && r->filter.n > 0 ? subscriptions_find(&s->subscriptions, buf_str(&r->filter)) : NULL;
    if (!subscription || subscription->retained_upto == 0 || retained_unsent_topic(r).n == 0)
        return (struct retained_position){0};
    return (struct retained_position){subscription->filter, retained_unsent_topic(r)};
}

struct session_image
mqtt_snapshot(const struct mqtt_session *s)
{
    struct session_image image = mqtt_snapshot_head(s);
    image.flights.p            = (uint8_t *)flights_sorted(&s->flights);
    image.flights.n = image.flights.cap = s->flights.count * sizeof(struct flight);
    for (uint32_t i = 0; i < s->resend_filters->count; i++)
        IMAGE_ADD(image.resend_filters, s->resend_filters->at[i]->filter);
    mqtt_dedup_list(s, &image);
    image.retained_position = find_retained_position(s);
    mqtt_owed_list(s, &image);
    return image;
}

void
mqtt_session_pack(struct mqtt_server *mqtt, struct mqtt_session *s, struct handover_reply *reply)
{
    struct session_image image = mqtt_snapshot(s);
    for (uint32_t i = 0; s->subscriptions.retained_count > 0 && i < s->subscriptions.count; i++)
        if (s->subscriptions.at[i]->retained_upto > 0)
            IMAGE_ADD(image.retained_filters, s->subscriptions.at[i]->filter);
    /* The record of a lent or restored session may be that of another broker. */
    if (s->has_record || s->has_outdated_record || mqtt_is_lent(s) || mqtt_is_restored(s))
        image.flags |= SESSION_HAS_RECORD;
    if (mqtt_is_restored(s))
        image.flags |= SESSION_DEDUP_INHERITED;
    image.dedup_stamp = mqtt_dedup_known_stamp(s);
    buf_reset(&mqtt->payload);
    image_put_handover(&mqtt->payload, &image, mqtt->sent, &reply->what);
    image_fini(&image);
}

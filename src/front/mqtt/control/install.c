#include "front/mqtt/control/install.h"

#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/owed.h"
#include "front/past.h"

void
mqtt_install_image(struct mqtt_session *s, const struct session_image *image)
{
    s->id                 = image->id;
    s->expiry_s           = image->expiry_s;
    s->has_no_local       = image->flags & SESSION_NO_LOCAL;
    s->is_forked          = image->flags & SESSION_FORKED;
    s->is_dedup_inherited = image->flags & SESSION_DEDUP_INHERITED;
    s->dedup_stamp        = image->dedup_stamp;
    s->flights.id_last    = image->id_last;
    mqtt_dedup_set_lineage(s, image->lineage);
    IMAGE_EACH (struct image_receipt, r, image->receipts)
        mqtt_set_awaiting_pubrel(s, r->id, true);
    IMAGE_EACH (struct flight, from, image->flights) {
        /* A QoS 1 message of a share at another broker goes back to that share. */
        if (from->id == 0 || (from->share == MQTT_SHARE_ELSEWHERE && !from->wants_pubrec) ||
            s->flights.count >= FLIGHTS_MAX || flight_find(&s->flights, from->id))
            continue;
        struct flight *f = flight_put(&s->flights, from->id, from->lsn, from->wants_pubrec);
        f->mark          = from->mark;
        f->share         = from->share;
        f->has_pubrec    = from->has_pubrec;
        f->is_retained   = from->is_retained;
    }
    IMAGE_EACH (struct str, filter, image->resend_filters)
        mqtt_keep_resend_filter(s, *filter);
    mqtt_owed_install(s, image);
}

struct subscriptions *
mqtt_install_table(struct mqtt_session *s, struct str filter)
{
    return mqtt_edit_subscriptions(s, str_starts(filter, STR("$share/")));
}

struct subscription *
mqtt_install_subscription(struct mqtt_session *s, const struct image_subscription *from)
{
    struct subscriptions *all = mqtt_install_table(s, from->filter);
    struct subscription  *w   = subscriptions_add(all, from->filter);
    w->qos                    = from->flags & FILTER_QOS;
    w->no_local               = from->flags & FILTER_NO_LOCAL;
    w->retain_as_published    = from->flags & FILTER_RETAIN_AS_PUBLISHED;
    w->refuses_retained       = from->flags & FILTER_REFUSES_RETAINED;
    w->id                     = from->id;
    w->lsn                    = from->lsn;
    w->supplied_sent          = server_past(s->server).last_supplied;
    if (all == &s->subscriptions) {
        subscriptions_set_history(all, w, from->history);
        subscriptions_set_last(all, w, from->history_last);
    }
    server_mqtt(s->server)->counts.filters++;
    mqtt_sys_subscribe(s, from->filter, false);
    return w;
}

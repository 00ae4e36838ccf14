/* row.c - a session as rows of the local table (persist/save.h).
 *
 * Each release has appended fields, so the rows of older releases end early. */
#include "front/mqtt/image/parts.h"

#include "core/types/vector.h"
#include "front/mqtt/image/fields.h"

enum {
    ROW_FORMAT = 1,
    ROW_FLAGS  = SESSION_NO_LOCAL | SESSION_RESENDS_RETAINED | SESSION_LENT | SESSION_FORKED |
                SESSION_MOVED | SESSION_DEDUP_INHERITED | SESSION_SKIPS_REPEATS |
                SESSION_SKIPS_QOS0 | SESSION_OWES_WINNERS,
    WILL_IS_CURRENT = 1,
};

/* ---- the main row ---- */

/* Does this message in flight belong in the session's row?  With QoS 2 it always does, because the
 * client may hold its packet id.  A QoS 1 message that is not stored cannot be sent again.  One of
 * a share is in the share's row, because it goes to another member if the client does not return.
 */
static bool
is_flight_saved(const struct flight *f)
{
    return f->wants_pubrec || f->is_retained || (f->lsn != 0 && f->share == 0);
}

static void
put_flights(struct buf *out, const struct session_image *image)
{
    uint32_t count = 0;
    IMAGE_EACH (struct flight, f, image->flights)
        count += is_flight_saved(f);
    mqtt_field_put(out, count);
    IMAGE_EACH (struct flight, f, image->flights) {
        if (!is_flight_saved(f))
            continue;
        mqtt_field_put(out, f->id);
        mqtt_field_put(out, f->lsn);
        mqtt_field_put(out,
                       (uint64_t)f->share * FLIGHT_SHARED + image_flight_flags(f) % FLIGHT_SHARED);
    }
}

/* A replica needs all marks.  A broker without peers needs only those of retained messages, which
 * may have left the log. */
static void
put_marks(struct buf *out, const struct session_image *image, bool has_peers)
{
    IMAGE_EACH (struct flight, f, image->flights) {
        if (!is_flight_saved(f) || !(f->is_retained || has_peers))
            continue;
        mqtt_field_put(out, f->id);
        mqtt_field_put_mark(out, f->mark);
    }
    mqtt_field_put(out, 0);
}

void
image_put_row(struct buf *out, const struct session_image *image, bool has_peers)
{
    mqtt_field_put(out, ROW_FORMAT);
    mqtt_field_put(out, image->id);
    mqtt_field_put(out, image->expiry_s);
    mqtt_field_put(out, (uint64_t)image->left_at.ms);
    mqtt_field_put(out, image->lsn);
    mqtt_field_put(out, image->pubrel_scan_lsn);
    mqtt_field_put(out, image->id_last);
    mqtt_field_put(out, image->flags & ROW_FLAGS);
    image_put_ids(out, image, false);
    put_flights(out, image);
    image_put_filters(out, &image->resend_filters);
    mqtt_field_put(out, image->stamp);
    mqtt_field_put_text(out, mqtt_owner_name(&image->owner));
    image_put_digests(out, image);
    put_marks(out, image, has_peers);
    if (image->flags & SESSION_DEDUP_INHERITED)
        mqtt_field_put(out, image->dedup_stamp);
    image_put_fetched(out, image);
    image_put_tail(out, image);
}

static void
get_flights(struct str *row, struct session_image *image)
{
    for (uint16_t left = (uint16_t)mqtt_field_get(row); left > 0 && row->n > 0; left--) {
        uint16_t      id    = (uint16_t)mqtt_field_get(row);
        uint64_t      lsn   = mqtt_field_get(row);
        uint64_t      flags = mqtt_field_get(row);
        struct flight f     = image_flight_of(id, flags);
        f.lsn               = lsn;
        f.share             = (uint32_t)(flags / FLIGHT_SHARED);
        IMAGE_ADD(image->flights, f);
    }
}

/* Older releases write the marks in another order than the flights.  The search goes on from the
 * last match, and so is short for either order. */
static void
get_marks(struct str *row, struct session_image *image)
{
    struct flight *f     = (struct flight *)(void *)image->flights.p;
    size_t         count = IMAGE_COUNT(struct flight, image->flights), at = 0;
    for (uint16_t id; (id = (uint16_t)mqtt_field_get(row)) != 0;) {
        struct mark mark = mqtt_field_get_mark(row);
        for (size_t tries = 0; tries < count && f[at].id != id; tries++)
            at = (at + 1) % count;
        if (count > 0 && f[at].id == id && mark.seq > 0)
            f[at].mark = mark;
    }
}

bool
image_get_row(struct str row, struct session_image *image)
{
    *image = (struct session_image){0};
    if (mqtt_field_get(&row) != ROW_FORMAT)
        return false;
    image->id              = mqtt_field_get(&row);
    image->expiry_s        = (uint32_t)mqtt_field_get(&row);
    image->left_at.ms      = (int64_t)mqtt_field_get(&row);
    image->lsn             = mqtt_field_get(&row);
    image->pubrel_scan_lsn = mqtt_field_get(&row);
    image->id_last         = (uint16_t)mqtt_field_get(&row);
    image->flags           = mqtt_field_get(&row) & ROW_FLAGS;
    image_get_ids(&row, image);
    get_flights(&row, image);
    image_get_filters(&row, &image->resend_filters);
    image->stamp = mqtt_field_get(&row);
    image->owner = mqtt_owner_of(mqtt_field_get_text(&row));
    image_get_digests(&row, image);
    get_marks(&row, image);
    if (image->flags & SESSION_DEDUP_INHERITED)
        image->dedup_stamp = mqtt_field_get(&row);
    image_get_fetched(&row, image);
    image_get_tail(&row, image);
    return true;
}

/* ---- the other rows ---- */

void
image_put_subscription_row(struct buf *out, const struct image_subscription *w)
{
    mqtt_field_put(out, w->flags);
    mqtt_field_put(out, w->id);
    mqtt_field_put(out, w->lsn);
    mqtt_field_put_text(out, w->history);
    if (w->history_last > 0)
        mqtt_field_put(out, w->history_last);
}

void
image_get_subscription_row(struct str row, struct image_subscription *w)
{
    w->flags        = (uint32_t)mqtt_field_get(&row);
    w->id           = (uint32_t)mqtt_field_get(&row);
    w->lsn          = mqtt_field_get(&row);
    w->history      = mqtt_field_get_text(&row);
    w->history_last = (uint32_t)mqtt_field_get(&row);
}

void
image_put_seen_row(struct buf *out, const struct vector *seen, uint64_t stamp)
{
    mqtt_field_put(out, stamp);
    for (uint32_t i = 0; i < seen->count; i++)
        mqtt_field_put_mark(out, seen->at[i]);
}

uint64_t
image_get_seen_row(struct str row, struct vector *seen)
{
    uint64_t    stamp = mqtt_field_get(&row);
    struct mark m     = mqtt_field_get_mark(&row);
    while (m.stream != 0 && m.seq != 0 && vector_raise(seen, m) == ERR_OK)
        m = mqtt_field_get_mark(&row);
    return stamp;
}

void
image_put_will_row(struct buf *out, const struct stored_will *will, uint64_t record_id)
{
    mqtt_field_put(out, will->delay_s);
    image_put_message(out, will);
    mqtt_field_put(out, WILL_IS_CURRENT);
    mqtt_field_put(out, will->rank);
    mqtt_field_put(out, record_id);
}

bool
image_get_will_row(struct str row, struct stored_will *will, uint64_t *record_id)
{
    uint32_t delay_s = (uint32_t)mqtt_field_get(&row);
    *will            = image_get_message(&row);
    will->delay_s    = delay_s;
    bool is_current  = mqtt_field_get(&row) == WILL_IS_CURRENT;
    will->rank       = mqtt_field_get(&row);
    *record_id       = mqtt_field_get(&row);
    return is_current;
}

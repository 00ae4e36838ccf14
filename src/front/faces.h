/* faces.h - one message as subscribers get it over a JSON socket or HTTP.
 *
 * Those bytes depend on nothing but the message and the cursor behind it, so a connection thread
 * can encode them from notes (base/parcel.h).  Gaps and long messages are the fronts' own business.
 */
#ifndef FRONT_FACES_H
#define FRONT_FACES_H

#include "base/parcel.h"
#include "core/types/types.h"

/* What bytes look like, besides what they say.  Subscribers with the same face can share them. */
enum face {
    FACE_JSON,
    FACE_SSE,
    FACE_SSE_CHUNKED,
    FACE_NDJSON,
    FACE_NDJSON_CHUNKED,
    FACE_PAGE, /* of a long poll, behind its first message; it has no cursor */
    /* The MQTT front encodes these four: QoS 0, and neither aliases nor identifiers. */
    FACE_MQTT_3,
    FACE_MQTT_3_AS_PUBLISHED,
    FACE_MQTT_5,
    FACE_MQTT_5_AS_PUBLISHED,
};

static inline bool
face_is_text(enum face face)
{
    return face < FACE_MQTT_3;
}

/* A message and its cursor, which a live message does not have. */
struct faced {
    enum face           face; /* one that is text */
    const struct entry *entry;
    uint32_t            tag; /* these three as for cursor_encode() */
    uint64_t            stamp;
    struct vector       vector;
};

/* `scratch`: two buffers without a limit, whose contents do not matter. */
void face_encode(struct buf *out, const struct faced *f, struct buf scratch[2]);
/* Adds it to a draft of face_encode_notes().  Its entry has a blob. */
void           face_note(struct parcel *draft, const struct faced *f);
parcel_encoder face_encode_notes;

#endif

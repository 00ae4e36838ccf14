/* output_format.h - one message as subscribers get it over a JSON socket or HTTP.
 *
 * Those bytes depend on nothing but the message and the cursor behind it, so a connection thread
 * can encode them from notes (base/parcel.h).  Gaps and long messages are the fronts' own business.
 */
#ifndef FRONT_OUTPUT_FORMAT_H
#define FRONT_OUTPUT_FORMAT_H

#include "base/parcel.h"
#include "core/types/types.h"

/* What bytes look like, besides what they say.  Subscribers with the same face can share them. */
enum output_format {
    OUTPUT_JSON,
    OUTPUT_SSE,
    OUTPUT_SSE_CHUNKED,
    OUTPUT_NDJSON,
    OUTPUT_NDJSON_CHUNKED,
    OUTPUT_PAGE, /* of a long poll, behind its first message; it has no cursor */
    /* The MQTT front encodes these four: QoS 0, and neither aliases nor identifiers. */
    OUTPUT_MQTT_3,
    OUTPUT_MQTT_3_AS_PUBLISHED,
    OUTPUT_MQTT_5,
    OUTPUT_MQTT_5_AS_PUBLISHED,
};

static inline bool
output_format_is_text(enum output_format format)
{
    return format < OUTPUT_MQTT_3;
}

/* A message and its cursor, which a live message does not have. */
struct output_message {
    enum output_format  format; /* one that is text */
    const struct entry *entry;
    uint32_t            tag; /* these three as for cursor_encode() */
    uint64_t            stamp;
    struct vector       vector;
};

/* `scratch`: two buffers without a limit, whose contents do not matter. */
void output_format_encode(struct buf *out, const struct output_message *f, struct buf scratch[2]);
/* Adds it to a draft of output_format_encode_draft().  Its entry has a blob. */
void           output_format_add_to_draft(struct parcel *draft, const struct output_message *f);
parcel_encoder output_format_encode_draft;

#endif

/* output_format.h - encodes a message for a subscriber on a JSON socket or over HTTP.
 *
 * The same message looks different in each protocol.  As a Server-Sent Event, for example, it is
 *
 *   id: CURSOR
 *   data: {"id":...,"topic":...,"body":...}
 *
 * The bytes depend only on the format, the message, and the cursor that points just after the
 * message.  That has two uses.  Subscribers with the same format, filters and log position can
 * share the encoded bytes.  And a busy event loop can leave the encoding to a connection thread:
 * the loop only adds the inputs to a draft (base/parcel.h), which the thread encodes.
 *
 * This module does not encode gaps or large messages (large_body.h); each front does that
 * itself. */
#ifndef FRONT_OUTPUT_FORMAT_H
#define FRONT_OUTPUT_FORMAT_H

#include "base/parcel.h"
#include "core/types/types.h"

/* The _CHUNKED formats wrap each message in a chunk of HTTP/1.1. */
enum output_format {
    OUTPUT_JSON, /* a line on a JSON socket (docs/reference/JSON.md) */
    OUTPUT_SSE,
    OUTPUT_SSE_CHUNKED,
    OUTPUT_NDJSON,
    OUTPUT_NDJSON_CHUNKED,
    OUTPUT_NDJSON_FRAMED, /* each line is a text frame of a WebSocket */
    /* A message in the answer to a long poll, with a leading comma and without a cursor.  The HTTP
     * front writes the first message, which has no comma, with render_message() (render.h). */
    OUTPUT_PAGE,
    /* The MQTT front encodes these four itself.  They are for QoS 0 without topic aliases and
     * subscription identifiers.  _AS_PUBLISHED keeps the publisher's RETAIN flag. */
    OUTPUT_MQTT_3,
    OUTPUT_MQTT_3_AS_PUBLISHED,
    OUTPUT_MQTT_5,
    OUTPUT_MQTT_5_AS_PUBLISHED,
};

/* Returns true for the formats that this module encodes, which are all except those of MQTT. */
static inline bool
output_format_is_text(enum output_format format)
{
    return format < OUTPUT_MQTT_3;
}

/* The input of the encoder: a message and its cursor.  The cursor is ignored with OUTPUT_PAGE, and
 * for a live message, which is not stored. */
struct output_message {
    enum output_format  format; /* must be a text format */
    const struct entry *entry;
    uint32_t            tag; /* tag, stamp and vector are the cursor, as for cursor_encode() */
    uint64_t            stamp;
    struct vector       vector;
};

/* Appends the encoded message to `out`.  `scratch` is two initialised buffers, which the function
 * overwrites.  None of the three buffers may have a size limit.  Any thread may call this. */
void output_format_encode(struct buf *out, const struct output_message *f, struct buf scratch[2]);

/* Adds the message to `draft`, to be encoded later.  The draft's encoder must be
 * output_format_encode_draft(), or a function that passes these messages on to it, as in
 * http/page_draft.c.  A draft has no size limit, and its messages may have different formats.
 *
 * f->entry->blob must not be NULL, and must hold the entry's topic, headers and body.  The draft
 * keeps a reference to that blob and copies everything else, so *f need not outlive the call. */
void output_format_add_to_draft(struct parcel *draft, const struct output_message *f);

/* The encoder for a draft that output_format_add_to_draft() fills.  It appends, for each message,
 * the bytes that output_format_encode() would have written, and may run on any thread. */
parcel_encoder output_format_encode_draft;

#endif

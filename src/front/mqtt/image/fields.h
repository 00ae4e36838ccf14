/* fields.h - the pieces of which rows, handovers, stored values and the keys of records consist.
 *
 * A field is a number, as a varint of up to 64 bits (base/varint.h), or a text with its length in
 * front.  A reader that has run out of bytes gets zeros and empty texts, so a later release may
 * append fields.  Each `b` and `out` must be a buffer without a limit. */
#ifndef FRONT_MQTT_IMAGE_FIELDS_H
#define FRONT_MQTT_IMAGE_FIELDS_H

#include "base/buf.h"
#include "core/types/types.h"

void mqtt_field_put(struct buf *b, uint64_t value);
void mqtt_field_put_text(struct buf *b, struct str s);
/* Appends two numbers: the stream and the sequence number. */
void mqtt_field_put_mark(struct buf *b, struct mark m);

/* Returns the number at the front of *from, and advances *from past it.  If *from is empty or does
 * not begin with a complete varint, it returns 0 and leaves *from as it is. */
uint64_t mqtt_field_get(struct str *from);
/* Returns the text at the front of *from as a slice of the same bytes, and advances *from past it.
 * The text is empty if no field is left, and cut short if *from ends inside it. */
struct str  mqtt_field_get_text(struct str *from);
struct mark mqtt_field_get_mark(struct str *from);

/* Reads such an id at the start of `text`.  The result is arbitrary for any other text. */
uint64_t mqtt_read_id(struct str text);
/* These return the CLIENT and the ID of a record's key that begins with "KIND/CLIENT/ID". */
uint64_t mqtt_key_client(struct str key);
uint64_t mqtt_key_id(struct str key);

#endif

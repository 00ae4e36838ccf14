/* decode.h - turns a message and its topic's rule into a sample.
 *
 * The result depends on nothing else, so the statistics, a read of the log and an import all find
 * the same readings in a message.  reading.h says what counts as a number, and as its time. */
#ifndef SERIES_DECODE_H
#define SERIES_DECODE_H

#include "base/buf.h"
#include "history/series/block.h"
#include "history/decode/reading.h"

enum { DECODED_READINGS_MAX = 4000 }; /* further fields of a body are not looked at */

/* Reusable memory.  A zeroed struct is ready. */
struct decoder {
    struct buf          readings;
    struct arena        texts;
    struct field_choice fields;
};

/* The sample is valid until the next call.  It has the fields in the order of the body, also those
 * that the body repeats, and none if the body is invalid.  A field that is neither a number nor a
 * short text, such as a date or null, gives READING_END, but a point keeps all its strings.  The
 * message's time must be in SPAN_ALL. */
struct sample decode_message(struct decoder *d, const struct entry *e,
                             const struct reading_rule *rule);
/* Does the same for a broker without statistics, which knows only the values of body_fields.h and
 * the time of the message.  A word becomes an empty text. */
struct sample decode_plain_message(struct decoder *d, const struct entry *e);
/* Does the same for the text of one field.  A text of the result lies in `room`. */
struct reading decode_value(struct str field, struct str text,
                            uint8_t room[READING_TEXT_BYTES_MAX]);
void           decoder_fini(struct decoder *d);

#endif

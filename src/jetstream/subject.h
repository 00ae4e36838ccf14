/* subject.h - converts topics to NATS subjects and back.
 *
 * A topic may contain dots, spaces and empty levels, which a NATS subject cannot express directly.
 * So each level of the topic becomes one escaped token of the subject:
 *
 *     home/living room/2.5    <->    home.living=20room.2=2E5._
 *
 * Letters, digits, '-' and '_' stand for themselves.  Every other byte becomes '=' and two
 * upper-case hex digits, and an empty level becomes '='.  Each topic thus has exactly one encoding.
 *
 * The final token, '_', belongs to no level.  In NATS, '>' matches one token or more, whereas
 * MQTT's '#' also matches the parent level.  The extra token lets "home.>" match the topic "home",
 * as the filter "home/#" does.
 *
 * The streams store these encodings, so they must never change.
 *
 * The functions that append cannot report an error, so `to` must be a buffer without a limit. */
#ifndef SERVER_JETSTREAM_SUBJECT_H
#define SERVER_JETSTREAM_SUBJECT_H

#include "base/buf.h"
#include "base/limits.h"

/* Appends any text to `to` as one escaped token. */
void subject_put_token(struct buf *to, struct str text);
/* Appends the tokens of a valid topic or filter to `to`, separated by dots and followed by the
 * final token '_'.  In a filter, '+' becomes '*', and '#' becomes '>' with no '_' after it: "a/+"
 * gives "a.*._", and "a/#" gives "a.>".  No dot is written before the first token, so a prefix in
 * `to` must end with its own dot. */
void subject_put(struct buf *to, struct str topic);
/* Appends one subject pattern that matches every topic that any of the `count` valid filters
 * matches, and possibly more.  For several filters, the pattern is their common leading levels and
 * '>': "a/b/c" and "a/b/d" give "a.b.>". */
void subject_put_common(struct buf *to, const struct str *filter, uint32_t count);
/* Decodes the output of subject_put() into *topic, which points into `room`.  Returns false unless
 * `tokens` is exactly the encoding of a topic that clients may use. */
MUST_USE bool subject_get(struct str tokens, uint8_t room[TOPIC_BYTES_MAX], struct str *topic);

/* Returns the index of the stream that stores `topic`, from 0 to `streams` - 1. */
uint32_t subject_stream(struct str topic, uint32_t streams);

/* Appends any bytes to `to` as the value of a NATS header.  Spaces, control characters, non-ASCII
 * bytes and '=' are escaped as "=XX".  The 'N' of "Nats" is escaped too, because the servers search
 * the whole header block for names such as "Nats-Rollup", and would find them inside a value. */
void header_put_value(struct buf *to, struct str text);
/* Decodes the output of header_put_value() into *text, which points into `room` and is not
 * terminated by a zero byte.  `room` must have space for value.n bytes.  Returns false, and leaves
 * *text unchanged, if an '=' is not followed by two upper-case hex digits. */
MUST_USE bool header_get_value(struct str value, uint8_t *room, struct str *text);

#endif

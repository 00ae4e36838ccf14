/* subject.h - topics as subjects of NATS, and back; docs/ENGINES.md shows the mapping.
 *
 *     home/living room/2.5    <->    home.living=20room.2=2E5._
 *
 * Each level is a token.  Letters, digits, '-' and '_' stand for themselves, every other byte is
 * '=' and two upper-case hex digits, and an empty level is '='.  So each topic has exactly one
 * text.  The last token, '_', belongs to no level: it lets "home.>" match the topic "home", as the
 * filter "home/#" does.
 *
 * Streams keep these texts, so nothing here may ever change.  All functions append to `to`. */
#ifndef SERVER_JETSTREAM_SUBJECT_H
#define SERVER_JETSTREAM_SUBJECT_H

#include "base/buf.h"
#include "base/limits.h"

/* Any text as one token. */
void subject_put_token(struct buf *to, struct str text);
/* A valid topic, or a valid filter: '+' becomes '*', and '#' becomes '>'. */
void subject_put(struct buf *to, struct str topic);
/* A pattern that matches at least what all of these valid filters match. */
void subject_put_common(struct buf *to, const struct str *filter, uint32_t count);
/* False: subject_put() does not write this for any topic that a client may use. */
MUST_USE bool subject_get(struct str tokens, uint8_t room[TOPIC_BYTES_MAX], struct str *topic);

/* Which of so many streams has the messages of this topic. */
uint32_t subject_stream(struct str topic, uint32_t streams);

/* Any bytes as the value of a header, without blanks.  The servers search a message's headers for
 * names such as "Nats-Rollup" without regard to where they stand, so "Nats" is escaped, too. */
void header_put_value(struct buf *to, struct str text);
/* The opposite, into `room`, which has value.n bytes.  False: an escape is broken. */
MUST_USE bool header_get_value(struct str value, uint8_t *room, struct str *text);

#endif

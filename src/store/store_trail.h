/* store_trail.h - packs the headers of a bridged message, in the table `messages` only.
 *
 * A message that has come over a bridge begins with its key and its trail (front/mqtt/trail.h):
 *
 *     once: 46a759672f91006f0ab7f6c338de2ef3
 *     meta-bridge-id: 218bf1fb17d3db38-500000
 *     meta-bridge-time: 2026-12-31T02:11:14.281Z
 *     meta-bridge-via: c3a0918b,f03600ee78e973ad
 *
 * These 166 bytes would double the log of a hub.  Only 96 of their digits vary, so the column
 * `headers` gets a blob instead:
 *
 *     1 byte     1, with which no text of headers begins
 *     48 bytes   the digits, two in a byte: 32 of the key, 16 of the stream, 9 of the seq, 15 of
 *                the time without its century, 8 of the body's hash, and 16 of the first cluster
 *     the rest   the text that follows the first cluster
 *
 * The key follows from the id, the topic and the body.  The blob has it all the same, because the
 * views show the key, and SQL cannot compute it.
 *
 * Decimal digits stay decimal, so that the view `packed_trails` can print them with hex().  Headers
 * that differ from this form in any way stay text.  The digest, peers and clients know only the
 * text, and so do the other tables. */
#ifndef STORE_STORE_TRAIL_H
#define STORE_STORE_TRAIL_H

#include "base/str.h"

#include <sqlite3.h>

struct trail_room {
    uint8_t bytes[512];
};

/* Returns the value for the column: a blob in `room`, or else `headers` itself. */
struct str store_trail_pack(struct str headers, struct trail_room *room);
/* Returns the headers of a row: a text in `room`, or else `column` itself. */
struct str store_trail_unpack(struct str column, struct trail_room *room);
/* Returns the headers of a row without a packed trail, for a reader that needs only other lines. */
struct str store_trail_skip(struct str column);
/* Gives a connection the function unpacked(headers).  Returns false without memory. */
bool store_trail_register(sqlite3 *db);

#endif

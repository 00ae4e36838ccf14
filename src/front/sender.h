/* sender.h - records who has published a message, for topics with `sender = yes`.
 *
 * The broker that accepts the message appends the header line "sender: LOGIN".  No client can write
 * that line, because the names that clients choose are stored behind "meta-".  A will or a delayed
 * message gets the line when the client hands it over, so any broker can publish it later, even one
 * of a release that does not know the line. */
#ifndef FRONT_SENDER_H
#define FRONT_SENDER_H

#include "base/str.h"

#define SENDER_NAME "sender"

struct conn;

/* Returns `headers`, with the line for the connection's login if the topic asks for it.  A client
 * without a login adds no line, and a copy of a message keeps the line of its original.  The result
 * is valid until the next call, and may be longer than HEADERS_BYTES_MAX. */
struct str sender_add(const struct conn *c, struct str topic, struct str headers);

/* Returns the login in stored headers, or an empty text.  The value is not trimmed, because "alice
 * " and "alice" are different logins. */
static inline struct str
sender_find(struct str headers)
{
    const struct str start = STR(SENDER_NAME ": ");
    while (headers.n > 0) {
        struct str line = str_take_until(&headers, '\n');
        if (str_starts(line, start))
            return str_cut(line, start.n, line.n);
    }
    return STR("");
}

#endif

/* types_retained.h - messages that stand for their topic: MQTT calls them retained, which here is
 * said of what retention leaves.
 *
 * The newest of a topic, by (lamport, stream, seq), is what a new subscriber may ask for; an empty
 * one says that there is none.  A line among its headers makes it so.  No client can write that
 * line itself, and releases that do not know it pass it on. */
#ifndef CORE_TYPES_TYPES_RETAINED_H
#define CORE_TYPES_TYPES_RETAINED_H

#include "base/buf.h"
#include "base/str.h"

#define RETAIN_HEADER "retain: 1\n"

static inline bool
headers_have_retain(struct str headers)
{
    const struct str line = STR(RETAIN_HEADER);
    while (headers.n >= line.n) {
        if (str_starts(headers, line))
            return true;
        headers = str_cut(headers, str_index(headers, '\n') + 1, headers.n);
    }
    return false;
}

/* Where to go on in a sorted list of names. */
enum names_next {
    NAMES_WANTED, /* this one is wanted; the next one comes after it */
    NAMES_FROM,   /* none is wanted below *from */
    NAMES_END,    /* none further on is */
};
/* Asked for each name that is met.  Runs on the reader's thread. */
typedef enum names_next names_want(const void *ctx, struct str name, struct buf *from);

#endif

/* parsed.h - requests that a connection thread has parsed ahead, for the loop to pick up.
 *
 * The thread knows next to nothing of the connection, so it guesses where requests begin in the
 * bytes that it has read.  It notes each result under the address of the request's first byte.
 * When the loop comes to that very address, it takes the result instead of parsing; anywhere else
 * it parses by itself.  A wrong guess therefore costs time, and never changes an outcome. */
#ifndef BASE_PARSED_H
#define BASE_PARSED_H

#include "base/buf.h"

struct parsed;

/* Runs on any thread, and uses nothing but its arguments. */
typedef void preparse_fn(struct str bytes, struct parsed *p);

/* What the loop tells the thread. */
struct parser {
    preparse_fn *parse;      /* NULL: the thread only reads */
    size_t       skip_bytes; /* the rest of a request that has begun */
    uint8_t      version;    /* of the protocol */
};

struct parsed {
    struct parser     by;
    const struct buf *input; /* where the requests lie */
    struct buf        results;
    struct buf texts; /* for parsed_room(); or requests that were taken out of an outer framing */
};

void parsed_fini(struct parsed *p);
/* Once for each input: memory that results may point into, such as for unescaped texts. */
uint8_t *parsed_room(struct parsed *p, size_t bytes);

/* In the order of the requests.  `result` has `bytes`, and may point into the request. */
void parsed_add(struct parsed *p, struct str request, const void *result, size_t bytes);
/* If `parse` has a result for the request at the front of `in`: copies it to `result`, and returns
 * the length of the request.  Else 0, also where `p` is NULL.  Earlier results are forgotten. */
size_t parsed_take(struct parsed *p, preparse_fn *parse, struct str in, void *result);

#endif

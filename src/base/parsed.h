/* parsed.h - passes requests that a connection thread has pre-parsed to the event loop.
 *
 * Parsing on the connection threads relieves the event loop.  But a thread knows almost nothing
 * about the state of a connection, so it has to guess where requests begin in the bytes that it has
 * read.
 *
 * The thread stores each result under the address of the request's first byte.  When the loop is
 * about to parse at exactly that address, it takes the result instead.  At any other address, the
 * loop parses the request itself.  A wrong guess therefore costs time, but never changes an
 * outcome. */
#ifndef BASE_PARSED_H
#define BASE_PARSED_H

#include "base/buf.h"

struct parsed;

/* Parses the requests in `bytes`, and calls parsed_add() for each.  The function may run on any
 * thread, so it must use only its arguments. */
typedef void preparse_fn(struct str bytes, struct parsed *p);

/* The loop's instructions to the thread for the next read. */
struct parser {
    preparse_fn *parse;      /* NULL if the thread is only to read */
    size_t       skip_bytes; /* bytes to skip: the rest of a request that began earlier */
    uint8_t      version;    /* protocol version, for `parse` */
};

/* The results for one read. */
struct parsed {
    struct parser     by;      /* the parser that produced the results */
    const struct buf *input;   /* the bytes that were read */
    struct buf        results; /* the results that are not taken yet */

    /* Memory for parsed_room(), or requests that were unwrapped from an outer framing such as
     * WebSocket. */
    struct buf texts;
};

/* Frees the results and texts. */
void parsed_fini(struct parsed *p);

/* Returns `bytes` of memory that results may point into, for example for unescaped strings.  Call
 * this at most once for each input, because a second call may move or reuse the memory. */
uint8_t *parsed_room(struct parsed *p, size_t bytes);

/* Stores a copy of `result`, which is `bytes` long, for the slice `request` of the input.  The
 * result may point into the request.  Results must be added in the order of their requests. */
void parsed_add(struct parsed *p, struct str request, const void *result, size_t bytes);

/* Looks for a result that `parse` produced for a complete request at the start of `in`.  If there
 * is one, copies it to `result` and returns the length of the request.  Otherwise returns 0, as it
 * does if `p` is NULL.  The result, and the results for all earlier addresses, are removed. */
size_t parsed_take(struct parsed *p, preparse_fn *parse, struct str in, void *result);

#endif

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

/* Parses requests in `bytes`, and calls parsed_add() for each result.  A "request" is whatever the
 * loop parses in one step, such as an MQTT packet or the head of an HTTP request.  `bytes` is what
 * one read brought, decrypted and without the first p->by.skip_bytes; it is never empty.  The
 * function may skip requests or stop at any point, and reports no errors: the loop parses the rest.
 * It may run on any thread, so it must use only its arguments. */
typedef void preparse_fn(struct str bytes, struct parsed *p);

/* The loop's instructions to the thread for the next read. */
struct parser {
    preparse_fn *parse;      /* NULL if the thread is only to read */
    size_t       skip_bytes; /* bytes to skip: the rest of a request that began earlier */
    uint8_t      version;    /* protocol version, for `parse` */
};

/* The results for one read.  io/threads.c sets the struct up, and empties it for the next read. */
struct parsed {
    struct parser     by;      /* the parser that produced the results */
    const struct buf *input;   /* the bytes that were read */
    struct buf        results; /* the results that are not taken yet */

    /* Memory for parsed_room(), or requests that were unwrapped from an outer framing such as
     * WebSocket. */
    struct buf texts;
};

/* Frees the results and texts, but not `input` or the struct itself.  Pointers into the texts
 * become invalid.  Both buffers are left empty, so `p` may be used or finalised again.  An all-zero
 * struct may be finalised, too. */
void parsed_fini(struct parsed *p);

/* Returns `bytes` bytes of uninitialised memory that results may point into, for example for
 * unescaped strings.  The memory belongs to `p`, and is valid until the loop has handled this read.
 * It has no particular alignment.  If `bytes` is 0, the result may be NULL.
 *
 * Call this at most once for each read, and put nothing else into p->texts.  A second call, or any
 * other write to p->texts, may move or reuse the memory.  No CHECK enforces that. */
uint8_t *parsed_room(struct parsed *p, size_t bytes);

/* Stores a copy of `result`, which is `bytes` long, for `request`, which is a slice of p->input or
 * of p->texts.  The copy is shallow, and may point into the request or into parsed_room().  Results
 * must be added in the order of their requests, or parsed_take() misses some of them. */
void parsed_add(struct parsed *p, struct str request, const void *result, size_t bytes);

/* Looks for a result that `parse` produced for a complete request at the start of `in`.  If there
 * is one, copies it to `result`, which must have room for the bytes that parsed_add() stored, and
 * returns the length of the request.  Otherwise returns 0 and leaves `result` unchanged.  Each
 * result can be taken once: the call removes the results for the address of `in` and for all
 * earlier addresses.
 *
 * Returns 0 and removes nothing if `p` is NULL, if another function did the parsing, or if `in` is
 * empty or lies outside p->input and p->texts, as a copy of the bytes does. */
size_t parsed_take(struct parsed *p, preparse_fn *parse, struct str in, void *result);

#endif

/* line.h - one keep-alive HTTP connection to one broker of a list.
 *
 * It sends what is put into `out`, and gives whole answers, in order.  It does not
 * decide what to do after a failure: `heard` and `answered` say what its user needs for
 * that, brokers.h says who is next. */
#ifndef CLIENT_LINE_H
#define CLIENT_LINE_H

#include "client/brokers.h"
#include "codec/http_response.h"
#include "io/dial_blocking.h"

/* Of a handle: OpenSSL is loaded by the first connection that needs it. */
struct line_trust {
    struct tls_trust *loaded;    /* NULL: not yet */
    struct buf        authority; /* zero-terminated: a file; empty: those of the system */
};

struct line {
    struct line_trust *trust;
    struct brokers     brokers;
    struct buf         socket_path; /* zero-terminated: the broker's Unix socket; empty: TCP */
    struct dial        dial;
    struct buf         out;
    int                connect_ms, answer_ms;
    bool     answered; /* this connection has given an answer: it may have idled out since */
    bool     heard;    /* bytes of the answer that is waited for have come */
    unsigned opened;   /* counts the connections */
    size_t   unsent;   /* of the last connection: what was in `out` when it closed */
    /* The last whole answer, until the next line_answer(). */
    int        status;
    struct buf body;
    struct buf cursor; /* header Hearsay-Cursor, zero-terminated; empty: none */
    /* private */
    struct buf       in;
    size_t           seen;
    bool             in_body, keep_alive;
    struct http_body framing;
    bool             expects;  /* an answer: line_expect() */
    uint64_t         asked;    /* the end of its request, counted as dial.sent */
    int              first_ms; /* how long the broker may be silent before it begins */
    struct mono      moved_at; /* when it was expected, or when bytes went either way */
    struct mono      look_at;  /* whether more of the request was taken */
};

enum { LINE_CONNECT_MS = 3000, LINE_ANSWER_MS = 10000, LINE_BODY_BYTES_MAX = 128 << 20 };

/* `trust` is borrowed. */
void line_init(struct line *l, struct line_trust *trust);
void line_fini(struct line *l);
/* Forget the connection and what was not yet sent or read on it. */
void line_close(struct line *l);
bool line_is_open(const struct line *l);
/* Before a request, while no answer is waited for: a connection that idled out is closed. */
void        line_check(struct line *l);
const char *line_problem(const struct line *l);

/* Connect to the broker whose turn it is, after the pause of a failed round.  MORE: not yet,
 * and `until` has come: call again. */
MUST_USE enum err line_open(struct line *l, struct mono until);
/* When line_open() has something to do, whatever the socket says. */
struct mono line_open_at(const struct line *l);
/* Send without waiting for an answer.  A failure leaves the answers that have come to be read:
 * line_answer() fails behind them. */
MUST_USE enum err line_flush(struct line *l, struct mono deadline);
/* An answer is waited for from now on, to the request that ends with byte `asked` of the
 * connection (line_put()); the broker may be silent for `first_ms` before the answer begins, then
 * for answer_ms.  It is not silent while it takes the request or the answer comes, however slowly.
 */
void     line_expect(struct line *l, uint64_t asked, int first_ms);
uint64_t line_put(const struct line *l);
/* When line_answer() has something to do, whatever the socket says. */
struct mono line_answer_at(const struct line *l);
/* OK: status, body, cursor are set.  MORE: not whole yet, and `until` has come: call again.
 * TIMEOUT: the broker is silent.  Else the connection is closed. */
MUST_USE enum err line_answer(struct line *l, enum http_method method, struct mono until);

#endif

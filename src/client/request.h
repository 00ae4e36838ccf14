/* request.h - what libhearsay asks a broker, as HTTP (docs/reference/HTTP.md). */
#ifndef CLIENT_REQUEST_H
#define CLIENT_REQUEST_H

#include "base/buf.h"
#include "hearsay.h"

enum { ACKS_TIMEOUT_MS = 5000, PAGE_MESSAGES = 1000 };

/* Whom it goes to: "host:port" as it stands in Host, and what stands in Authorization; "": nothing.
 */
struct request_to {
    const char *host, *login;
};

/* What a publish says besides. */
struct request_more {
    bool        retain;
    const char *key;               /* "" or NULL: none */
    const char *later;             /* "10m" or a moment; "" or NULL: now */
    const char *expire, *encoding; /* "" or NULL: none */
};
enum { REQUEST_LATER_BYTES = 40 }; /* with its zero */
/* Can it be sent?  INVALID: *why is a static sentence.  `scratch` is written over. */
MUST_USE enum err request_check(struct buf *scratch, const struct hearsay_publish *p,
                                struct request_more more, const char **why);
/* Append a publish that was checked; p->after is sent, unless it is NULL or "".  *as_line: it
 * was too long for a header, and so the answer is as to a line (docs/reference/HTTP.md, long
 * cursors). */
void request_publish(struct buf *out, struct request_to to, const struct hearsay_publish *p,
                     struct request_more more, bool *as_line);

struct request_poll {
    const struct buf *filters; /* zero-terminated texts behind one another */
    const char       *from;    /* a cursor, "latest", "earliest", or a time */
    int               wait_s, limit;
    bool              is_early;
    struct str        range; /* encoded parameters, each followed by '&'; may be empty */
};
/* These append a request, or INVALID: it cannot be one; nothing was appended. */
MUST_USE enum err request_poll(struct buf *out, struct request_to to, const struct request_poll *p);
struct request_call {
    const char                *method, *path;
    const struct hearsay_pair *param;
    size_t                     param_count;
    const char                *type; /* NULL: it has no body */
    struct str                 body;
    int                        wait_ms;   /* the broker may take so much longer to answer */
    bool                       is_once;   /* it is never sent again, like a call with a body */
    struct hearsay_pair        condition; /* an optional header, such as If-Match */
};
MUST_USE enum err request_call(struct buf *out, struct request_to to, const struct request_call *c);

enum { LOGIN_BYTES_MAX = 6000 };
/* What stands in Authorization, zero-terminated, into `out`: of a user, or of a token where `user`
 * is NULL.  INVALID: *why is a static sentence. */
MUST_USE enum err request_login(struct buf *out, const char *user, const char *password,
                                const char **why);

/* "10m", "500ms": digits and one of ms s m h d. */
bool request_is_time(const char *from);
/* Only what a cursor may be made of, and not too much of it: it is put into heads as it is. */
bool request_is_cursor(const char *text);

#endif

/* json_request.h - what a client asks for in one JSON object.  docs/reference/JSON.md. */
#ifndef FRONT_JSON_JSON_REQUEST_H
#define FRONT_JSON_JSON_REQUEST_H

#include "base/buf.h"
#include "base/err.h"
#include "base/limits.h"
#include "base/str.h"
#include "front/publish_options.h"

enum { JSON_REF_BYTES_MAX = 256 };

#define JSON_HEADERS_TOO_LONG "\"content_type\", \"encoding\" and \"meta\" take more than 16 KiB"

enum json_verb { JSON_VERB_PUBLISH, JSON_VERB_SUBSCRIBE, JSON_VERB_LOGIN, JSON_VERB_GROUP };

/* Slices of the object, or of `room` where something was escaped. */
struct json_request {
    enum json_verb         verb;
    struct str             topic[FILTERS_MAX]; /* valid: one to publish to, or filters */
    uint32_t               topic_count;
    struct str             message; /* publish */
    struct str             headers; /* publish: type, encoding and meta, as they are stored */
    struct publish_options options; /* publish; of a subscription, only the stamp */
    struct str             cursor;  /* subscribe; not decoded */
    bool                   has_cursor;
    bool                   is_early; /* subscribe: also get messages that are not on disk yet */
    bool                   ack;
    struct str             user, secret; /* login: without a user, a secret that was generated */
    struct str             group_call;   /* GROUP: its type; the rest is in ... */
    struct str             object;       /* ... the whole object */
    struct str             ref;          /* as written, with its quotes; empty: none */
};

/* INVALID: *why is a static sentence for the client; r->ref is set as far as known. */
MUST_USE enum err json_request_decode(struct str object, struct buf *room, struct json_request *r,
                                      const char **why);

#endif

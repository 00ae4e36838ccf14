/* publish_options.h - what the members of a publish (base/publish.def) mean to a broker.
 *
 * Each protocol finds the members in its own syntax and passes their values to
 * publish_options_read().  publish_options_problem() then says whether this broker can honour them
 * together, and publish_options_submit() publishes the message. */
#ifndef FRONT_PUBLISH_OPTIONS_H
#define FRONT_PUBLISH_OPTIONS_H

#include "base/publish_member.h"
#include "codec/http.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "front/delays.h"

enum { PUBLISH_TIMEOUT_MS = 5000 }; /* the default wait for copies */

/* The texts are borrowed from the request. */
struct publish_options {
    struct str  key;   /* empty: none */
    struct str  after; /* a cursor that is not decoded yet, if has_after */
    uint64_t    stamp; /* 0: none */
    uint64_t    delay_ms;
    struct wall at;       /* if has_at */
    uint32_t    expire_s; /* 0: never */
    uint32_t    timeout_ms;
    int         copies; /* as in struct await_args */
    bool        retain, has_after, has_at;
};
#define PUBLISH_OPTIONS_DEFAULT                                                                    \
    ((struct publish_options){.copies = 1, .timeout_ms = PUBLISH_TIMEOUT_MS})

/* Sets a member from its value as text; a flag is "0" or "1".  False: the value is wrong.  Type,
 * encoding and meta are no options: the caller stores them with the message.  For any thread. */
MUST_USE bool publish_options_read(struct publish_options *o, enum publish_member member,
                                   struct str value);
/* The sentence that refuses a wrong value, with the name that the member has on this path. */
const char *publish_options_rule(enum publish_member member, enum publish_path path);

/* Appends the stored headers that say that a message expires, and that it is retained. */
static inline void
publish_options_write(const struct publish_options *o, struct buf *headers)
{
    if (o->expire_s > 0)
        expiry_write(headers, o->expire_s);
    if (o->retain)
        CHECK(buf_add(headers, STR(RETAIN_HEADER)) == ERR_OK);
}

static inline bool
publish_options_are_delayed(const struct publish_options *o)
{
    return o->delay_ms > 0 || o->has_at;
}

/* False: publish_options_problem() would find nothing, so a hot path need not call it. */
static inline bool
publish_options_can_fail(const struct publish_options *o)
{
    return o->key.n > 0 || o->has_after || o->copies != 1 || publish_options_are_delayed(o);
}

/* Why this broker cannot honour the options for such a message; status 0: it can.  *due is when the
 * message is to be published; 0: now.  An empty topic leaves out what depends on the topic. */
struct http_problem publish_options_problem(const struct server *s, const struct publish_options *o,
                                            enum publish_path path, struct str topic,
                                            size_t body_bytes, struct wall *due);

/* Publishes the message now, or stores it until `due`.  Returns what server_publish() does. */
MUST_USE static inline enum err
publish_options_submit(struct conn *c, const struct publish_args *args, struct wall due,
                       uint64_t ref)
{
    return due.ms != 0 ? server_publish_later(c, args, due, ref) : server_publish(c, args, ref);
}

#define PUBLISH_KEY_REUSED                                                                         \
    "another topic or body was published with this key in the last 24 hours: use a new key for "   \
    "each message, and the same only to repeat it"

#endif

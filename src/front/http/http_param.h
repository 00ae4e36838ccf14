/* http_param.h - parameters whose names are nearly ours.
 *
 * A request may carry parameters for a proxy, for a cache or for the client's own log, and the
 * broker ignores them.  But a client that writes `ack=2` for `acks=2` would get one copy without
 * noticing.  So a near miss is refused if its value fits our parameter and would change the result;
 * `ack=1`, `act=open` and `size=10` are ignored. */
#ifndef FRONT_HTTP_HTTP_PARAM_H
#define FRONT_HTTP_HTTP_PARAM_H

#include "base/str.h"

struct http_param {
    const char *name;
    const char *refusal; /* the answer to a near miss */
    /* Does the parameter accept this decoded value, and would the result differ from that of a
     * request without the parameter? */
    bool (*changes_result)(struct str value, const void *ctx);
};
#define HTTP_PARAM(name, changes_result)                                                           \
    {                                                                                              \
        name, "no parameter has this name: did you mean " name "?", changes_result                 \
    }

enum { HTTP_PARAMS_MAX = 8 };

/* Looks through the query and the form body, which may be empty, for a near miss of one of `known`
 * that the request does not also give under its right name.  Returns the refusal, or NULL. */
const char *http_near_miss(struct str query, struct str form, const struct http_param *known,
                           unsigned count, const void *ctx);

/* For `changes_result` of a parameter that accepts every text and is empty by default. */
bool http_param_is_not_empty(struct str value, const void *ctx);

#endif

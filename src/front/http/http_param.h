/* http_param.h - detects misspelt parameter names in HTTP requests.
 *
 * A request may carry parameters for a proxy, for a cache or for the client's own log, so the
 * broker ignores names that it does not know.  But that would hide mistakes.  `acks=2` asks for a
 * message to be stored on two brokers.  A client that writes `ack=2` would be answered when only
 * one broker has the message, and would never notice.
 *
 * A name that resembles one of the route's parameters is called a near miss.  The broker refuses it
 * if its value is valid for that parameter and would change the result:
 *
 *     ack=2      refused
 *     ack=1      ignored: it resembles `acks`, but 1 is the default
 *     act=open   ignored: it resembles `acks`, but "open" is not a value of `acks`
 *     size=10    ignored: it resembles `since`, but a time needs a unit, as in "10m" */
#ifndef FRONT_HTTP_HTTP_PARAM_H
#define FRONT_HTTP_HTTP_PARAM_H

#include "base/str.h"

/* One parameter of a route.  Define it with HTTP_PARAM(), whose `name` must be a string literal. */
struct http_param {
    const char *name;
    const char *refusal; /* the answer to a near miss */
    /* Returns true if the parameter accepts the URL-decoded `value`, and the result would differ
     * from that of a request without the parameter.  `value` is borrowed for the call. */
    bool (*changes_result)(struct str value, const void *ctx);
};
#define HTTP_PARAM(name, changes_result)                                                           \
    {                                                                                              \
        name, "no parameter has this name: did you mean " name "?", changes_result                 \
    }

enum { HTTP_PARAMS_MAX = 8 }; /* the most parameters in one call of http_near_miss() */

/* Looks for a near miss of one of the `count` parameters in `known`.  It CHECKs that `count` is at
 * most HTTP_PARAMS_MAX.  `query` is the part of the URL after the '?', and `form` is the form body.
 * Both are still URL-encoded, and either may be empty.  A near miss is a wrong name that, in lower
 * case, has the parameter's first letter and is near it according to nearest_name()
 * (base/nearest.h).  Its value may have any length; a near miss whose value cannot be URL-decoded
 * is ignored.
 *
 * Returns the `refusal` of the first parameter in `known` that has a near miss whose value passes
 * changes_result(), and that the request does not also give under its right name.  Returns NULL if
 * there is no such parameter.  `ctx` is only passed on to changes_result(), and may be NULL. */
const char *http_near_miss(struct str query, struct str form, const struct http_param *known,
                           unsigned count, const void *ctx);

/* Returns true if `value` is not empty, and ignores `ctx`.  Use it as the `changes_result` of a
 * parameter that accepts every text and is empty by default. */
bool http_param_is_not_empty(struct str value, const void *ctx);

/* Sets *is_early from the parameter `early` in `query` or `form`, which are as above.  Returns
 * NULL, or a static error message if the value is neither 0 nor 1. */
const char *http_param_read_early(struct str query, struct str form, bool *is_early);

#endif

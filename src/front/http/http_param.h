/* http_param.h - parameters whose names are nearly ours.
 *
 * A request may carry parameters for a proxy, for a cache or for the client's own log, and the
 * broker ignores them.  But a client that writes `ack=2` for `acks=2` would get one copy without
 * noticing.  So a near miss is refused if its value fits our parameter and would change the result;
 * `ack=1`, `act=open` and `size=10` are ignored. */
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

/* Looks for a near miss of one of the `count` parameters in `known`.  `query` and `form`, the form
 * body, are still URL-encoded, and either may be empty.  A near miss is a wrong name that, in lower
 * case, has the parameter's first letter and is near it according to nearest_name()
 * (base/nearest.h).
 *
 * Returns the `refusal` of the first parameter that has a near miss whose value passes
 * changes_result(), unless the request also gives that parameter under its right name.  Returns
 * NULL if there is no such parameter.  `ctx` is only passed on to changes_result(), and may be
 * NULL. */
enum { HTTP_PARAMS_MAX = 8 }; /* the most parameters in one call of http_near_miss() */

/* Looks through the query and the form body, which may be empty, for a near miss of one of `known`
 * that the request does not also give under its right name.  Returns the refusal, or NULL. */
const char *http_near_miss(struct str query, struct str form, const struct http_param *known,
                           unsigned count, const void *ctx);

/* Returns true if `value` is not empty, and ignores `ctx`.  Use it as the `changes_result` of a
 * parameter that accepts every text and is empty by default. */
bool http_param_is_not_empty(struct str value, const void *ctx);

#endif

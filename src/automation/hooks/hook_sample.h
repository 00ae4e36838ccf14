/* hook_sample.h - tests a hook by posting a made-up message, the *sample*, to its endpoint.
 *
 * The broker that is asked makes the request, even if another one runs the hook, so that a spare
 * can be tested, too.  The sample is not stored, counted or retried, and passes the hook's `when`.
 */
#ifndef FRONT_HOOK_SAMPLE_H
#define FRONT_HOOK_SAMPLE_H

#include "base/err.h"
#include "base/str.h"

struct conn;

/* An empty topic or body is replaced with one that suits the hook. */
struct hook_sample {
    struct str hook, topic, body;
};

/* `problem` is NULL if the endpoint has accepted the request.  It contains no secret. */
typedef void hook_sample_done(struct conn *c, int status, const char *problem);

/* After OK, calls `done` once in a later turn, unless `c` closes first.  Otherwise sets *why to a
 * static text, and returns NOTFOUND for an unknown hook, BUSY while an earlier test is
 * open, or INVALID if the hook cannot make a request of the sample. */
MUST_USE enum err server_post_sample(struct conn *c, const struct hook_sample *sample,
                                     hook_sample_done *done, const char **why);

#endif

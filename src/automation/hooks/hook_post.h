/* hook_post.h - turns messages into the URL, headers and body of a hook's request.
 *
 * The signature follows Standard Webhooks: `webhook-signature` is "v1," and the base64 of
 * HMAC-SHA256 over "ID.TIMESTAMP.BODY", once for each secret. */
#ifndef SERVER_HOOKS_HOOK_POST_H
#define SERVER_HOOKS_HOOK_POST_H

#include "core/types/types.h"
#include "io/http_client.h"
#include "automation/hooks/hook_options.h"

struct hook_post {
    struct buf url;     /* with a terminating zero */
    struct buf headers; /* each followed by '\n' */
    struct buf body;
    bool (*is_outdated)(void *ctx); /* see http_client.h; the caller may set it before sending */
};

/* Initialises *post with the request for the messages, of which there is exactly one unless the
 * hook has the option `batch`.  Returns false if the topic does not fit into the URL.  The caller
 * calls hook_post_fini() in either case. */
bool hook_post_make(struct hook_post *post, const struct hook_options *o,
                    const struct entry *const *messages, uint32_t count, struct wall now);
/* Does the same for a correction or a test.  A `tag` other than 0 becomes part of the webhook-id,
 * so that the endpoint does not drop the request as a repeat. */
bool hook_post_make_extra(struct hook_post *post, const struct hook_options *o,
                          const struct entry *message, uint64_t tag);
/* Does the same for messages that have not been shaped.  Several are the states of one lane, and
 * become a summary (hook_summary.h). */
bool hook_post_shape_and_make(struct hook_post *post, const struct hook_options *o,
                              const struct entry *const *messages, uint32_t count, uint64_t tag);
void hook_post_fini(struct hook_post *post);

/* Begins the request, as http_client_send() does. */
void hook_post_send(const struct hook_post *post, const struct hook_options *o,
                    struct http_client *client,
                    void (*on_answer)(void *ctx, const struct http_client_answer *answer),
                    void *ctx);
/* Returns true for InfluxDB's "partial write": it has stored the good lines, and would drop the
 * others again. */
bool hook_post_is_partial_write(const struct hook_options       *o,
                                const struct http_client_answer *answer);
/* Returns the least number of points that a partial write has dropped, which is at least 1. */
uint64_t hook_post_count_dropped(const struct http_client_answer *answer);
/* Describes an answer other than 2xx.  Of its body, only the reason for a partial write is shown,
 * because an endpoint may echo the request's secrets. */
void hook_post_note_failure(struct failure_tally            *failures,
                            const struct http_client_answer *answer);

/* Appends the headers webhook-id, webhook-timestamp and, if there is a secret, webhook-signature.
 */
void hook_post_sign(struct hook_post *post, const struct hook_options *o, const char *id,
                    struct wall now);

#endif

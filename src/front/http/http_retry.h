/* http_retry.h - POST /groups/NAME/retry-dead, which sends a group's dead letters back to it.
 *
 * The call works for the group's ledger (core/groups/groups_letters.h) in the name of its client.
 * It leases letters, publishes each to "$again/NAME/TOPIC", and finishes it once that is stored.
 * So two calls at once share the letters, and a call that breaks off loses none.  The call leaves
 * the letters that are newer than itself; otherwise a job that always fails would keep it going.
 * POST /groups/NAME/discard-dead does the same, but publishes nothing. */
#ifndef FRONT_HTTP_HTTP_RETRY_H
#define FRONT_HTTP_HTTP_RETRY_H

#include "front/group_request.h"
#include "front/http/http.h"

/* Returns OK if the request is or will be answered, BUSY if it has to be handled again, and INVALID
 * if the caller has to answer with *refusal. */
enum err http_retry_begin(struct conn *c, struct http_conn *h, struct str name, bool discards,
                          struct group_refusal *refusal);

#endif

/* http_groups.h - the HTTP requests under /groups, for work groups (docs/WORK.md).
 *
 * The handlers are listed in routes.def, and most of them cannot answer at once: a take waits for
 * messages, and a change waits for the disk.  The state of such a request is kept in h->group, and
 * the HTTP front passes the events that concern it to the functions below.  A connection runs at
 * most one such request at a time. */
#ifndef FRONT_HTTP_HTTP_GROUPS_H
#define FRONT_HTTP_HTTP_GROUPS_H

#include "front/http/http.h"

/* The `ref` with which these requests publish, so that the front can route answer() here. */
#define HTTP_REF_GROUP (UINT64_MAX - 3)

/* Answers the request that was waiting for the disk: with its prepared body if the outcome is OK,
 * and otherwise with the error. */
void http_group_answer(struct conn *c, struct http_conn *h, const struct outcome *o);

/* Ends a take whose waiting time is over, with status 204 if it got no message.  If messages are
 * still on their way, the function sets a short timer and tries again.  It does nothing for other
 * requests.  h->group must not be NULL. */
void http_group_deadline(struct conn *c, struct http_conn *h);

/* Frees the state of the current request, if there is one, without sending an answer. */
void http_group_close(struct http_conn *h);

#endif

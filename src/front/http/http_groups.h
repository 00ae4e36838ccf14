/* http_groups.h - the HTTP requests under /groups, for work groups (docs/reference/WORK.md).
 *
 * The handlers are listed in routes.def, and most of them cannot answer at once.  A take, which is
 * a worker's request for messages, waits until the group has some.  A request that defines or
 * removes a group, or settles messages, waits until that change is on disk.
 *
 * The state of a waiting request is kept in h->group, and the HTTP front passes the events that
 * concern it to the functions below.  When the request is answered, its state is freed and h->group
 * becomes NULL.  A connection runs at most one such request at a time. */
#ifndef FRONT_HTTP_HTTP_GROUPS_H
#define FRONT_HTTP_HTTP_GROUPS_H

#include "front/http/http.h"

/* The `ref` with which these requests publish, so that the front can route answer() here. */
#define HTTP_REF_GROUP (UINT64_MAX - 3)

/* Answers the request that was waiting for the disk.  If the outcome is OK, it sends the response
 * that the handler has prepared, and otherwise the error.  It does nothing if h->group is NULL. */
void http_group_answer(struct conn *c, struct http_conn *h, const struct outcome *o);

/* Ends a take because its waiting time is over or its user has changed.  The response has status
 * 200 with the messages collected so far, or 204 if there are none.  It does nothing for other
 * requests.  h->group must not be NULL.
 *
 * The server may refuse to end the take yet, usually because it has assigned messages to it and is
 * still reading them from the log.  The function then sets the connection's timer to 200 ms, after
 * which the front calls it again. */
void http_group_deadline(struct conn *c, struct http_conn *h);

/* Frees h->group, if there is one, and sets it to NULL, without sending a response.  The front
 * calls it when the connection closes.  It does not cancel a take in the server: the server does
 * that itself for a closed connection, and returns the unsent messages to their group. */
void http_group_close(struct http_conn *h);

#endif

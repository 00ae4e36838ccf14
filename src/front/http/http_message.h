/* http_message.h - reads messages by their ids, for GET /messages/{id} and for the calls of jobs.
 */
#ifndef FRONT_HTTP_HTTP_MESSAGE_H
#define FRONT_HTTP_HTTP_MESSAGE_H

#include "front/http/http.h"

#define HTTP_ID_FORM "the id of a message, such as 5f0c6a1b2d3e4f50-4"

/* Returns a copy of the message, with at most `body_bytes` of its body.  The caller drops its blob.
 */
struct entry http_message_copy(const struct entry *e, size_t body_bytes);

/* Gets those of the wanted messages that the log has for clients, in their order.  They are
 * borrowed, but each has a blob. */
typedef void http_message_found(struct conn *c, const struct entry *e, size_t count);

/* Calls found() in a later turn, unless the connection closes, or the request is answered with an
 * error.  That answer may come inside this call.  The caller checks the client's rights. */
void http_message_read(struct conn *c, struct mark id, http_message_found *found);
/* Does the same for the messages of one stream from `first` to `last_seq`, and keeps at most
 * `body_bytes` of each body. */
void http_message_read_run(struct conn *c, struct mark first, uint64_t last_seq, size_t body_bytes,
                           http_message_found *found);

/* A client may have got an id from another broker a moment ago.  Returns true if a handler should
 * return BUSY, because such a message may be on its way here.  The wait ends after a second.
 */
bool http_message_is_awaited(struct conn *c, struct http_conn *h, const struct mark *id,
                             uint32_t count);

/* Returns true if this broker is not ready and has peers, which may know more than it does. */
bool http_message_may_be_stale(const struct server *s);
/* Answers a request for an id that this broker lacks: with 404 and this code and detail, or with
 * 503 if the client should ask another broker. */
void http_message_reply_unknown(struct conn *c, const char *code, const char *detail);

#endif

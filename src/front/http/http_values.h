/* http_values.h - GET /latest?topic=a&topic=b: the newest messages of several topics at once.
 *
 * A dashboard would otherwise need a request for each of its values.  The broker looks the topics
 * up as for GET /latest/{topic}, a few at a time, and answers when the last lookup has returned.
 * The bodies share a budget of 1 MiB, so the answer is bounded whatever the topics hold. */
#ifndef FRONT_HTTP_HTTP_VALUES_H
#define FRONT_HTTP_HTTP_VALUES_H

#include "front/http/http.h"

/* The server's answers to server_latest() and server_standing(), while h->values is set. */
void http_values_on_latest(struct conn *c, struct http_conn *h, uint64_t ref, enum err err,
                           const struct entry *newest);
void http_values_on_retained(struct conn *c, struct http_conn *h, enum err err,
                             const struct page *page);

/* Frees h->values, which may be NULL. */
void http_values_close(struct http_conn *h);

#endif

/* http_socket.h - an endless NDJSON answer in the frames of a WebSocket (GET /stream).
 *
 * A browser has only six HTTP/1.1 connections to a broker for all its tabs, but hundreds of
 * WebSockets.  It can neither add a header to their handshake nor read a refusal of it.  So the
 * client sends its login and its request as lines of JSON, and a refusal is a frame:
 *
 *   client   {"authorization":"Bearer SECRET"}
 *   client   {"get":"/topics/news?cursor=earliest"}
 *   broker   {"cursor":"AX..."}
 *   broker   {"id":...,"body":"...","cursor":"AY..."}
 *
 * They are two lines so that the login is checked before a request with a long cursor is read.
 *
 * This module turns the two lines into an ordinary request, and starts that request's handler.  The
 * handler needs to know nothing about WebSockets, because the functions with which it answers look
 * at h->socket.  The connection is busy from the handshake on, and ends with that one answer. */
#ifndef FRONT_HTTP_HTTP_SOCKET_H
#define FRONT_HTTP_HTTP_SOCKET_H

#include "front/http/http.h"

#define HTTP_SOCKET_PROTOCOL "hearsay.v1"

/* Sets h->socket, after the handshake `ask` has been answered with 101. */
void http_socket_begin(struct conn *c, struct http_conn *h, const struct http_ask *ask);

/* Takes all of `in`, which may be empty, and carries out the lines that are whole.  The results are
 * those of a front's bytes(). */
enum err http_socket_receive(struct conn *c, struct http_conn *h, struct str in);

/* Sends the text of a problem as the last message, and finishes the connection. */
void http_socket_refuse(struct conn *c, struct str problem);

/* Writes the close frame. */
void http_socket_end(struct conn *c, struct http_conn *h);

/* h->socket may be NULL for these two. */
size_t http_socket_kept(const struct http_conn *h);
void   http_socket_close(struct http_conn *h);

#endif

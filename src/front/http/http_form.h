/* http_form.h - finds the form in the body of a request, and tells it from other formats.
 *
 * Read as a form, {"lease":"5m"} is one unknown parameter, so nobody would notice that the lease is
 * lost.  Many clients send such a body with the type of a form, so the body itself decides.  A
 * route that does not use the body sets `unread`, so that its answer has the header
 * Hearsay-Ignored. */
#ifndef FRONT_HTTP_HTTP_FORM_H
#define FRONT_HTTP_HTTP_FORM_H

#include "front/http/http.h"

/* Returns true if the request has the Content-Type of a form. */
bool http_form_is_announced(const struct http_ask *ask);
/* Returns the body, or an empty text if that is JSON or has several parts. */
struct str http_form_of(const struct http_ask *ask);

#endif

/* http_form.h - finds the form in the body of a request, and refuses parameters in other formats.
 *
 * Read as a form, {"lease":"5m"} is one unknown parameter, so the request would succeed without the
 * lease.  Many clients send such a body with the type of a form, so the body itself decides. */
#ifndef FRONT_HTTP_HTTP_FORM_H
#define FRONT_HTTP_HTTP_FORM_H

#include "front/http/http.h"

/* Returns true if the request has the Content-Type of a form. */
bool http_form_is_announced(const struct http_ask *ask);
/* Returns the body, or an empty text if that is JSON or has several parts. */
struct str http_form_of(const struct http_ask *ask);

/* Every route that takes a form calls this first, with the `names` of its parameters, separated by
 * commas.  Answers 415 and returns false if the body is no form and sets one of them, or is JSON
 * that cannot be read as an object.  Unknown keys are ignored, and so are keys that repeat the URL.
 * A GET that announces no form passes, because its answer says that the body was ignored. */
MUST_USE bool http_form_admit(struct conn *c, const struct http_ask *ask, const char *names);

#endif

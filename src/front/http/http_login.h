/* http_login.h - who sent a request, and what a call needs; front/access.h knows the rights. */
#ifndef FRONT_HTTP_HTTP_LOGIN_H
#define FRONT_HTTP_HTTP_LOGIN_H

#include "codec/http.h"
#include "front/front.h"

struct http_conn;

enum http_need { /* what its user must be allowed to do */
                 HTTP_NEEDS_NOTHING,
                 HTTP_NEEDS_PUBLISH, /* to the topics, ... */
                 HTTP_NEEDS_SUBSCRIBE,
                 HTTP_NEEDS_MONITOR,
                 HTTP_NEEDS_ADMIN,
};

/* Who asks?  BUSY: it has to wait.  Others: *problem. */
MUST_USE enum err http_admit(struct conn *c, const struct http_request *r, enum http_need need,
                             struct http_problem *problem);
/* Why that is refused. */
struct http_problem http_denied(const struct conn *c, enum http_need need);
void                http_users_answer(struct conn *c, struct http_conn *h, const struct outcome *o);

/* Why a request with this Origin is refused, or NULL; sets *allowed to the entry of `cors`. */
const char *http_origin_problem(const struct server_facts *facts, struct str origin,
                                struct str *allowed);
/* Is it of the page of another broker of the cluster?  That page goes on here when its broker is
 * down.  *allowed is a copy that lives as long as the conn. */
bool http_is_member_page(struct conn *c, struct str origin, struct str *allowed);
/* Does a browser ask for "/", to show it?  Health checks and other programs want no text/html. */
bool http_wants_page(const struct http_request *r);
enum { HTTP_WHY_BYTES = 300 };
/* May a request with this Host be served, by the option allowed-hosts?  False: *problem, whose text
 * lies in `why`. */
bool http_is_host_allowed(struct server *s, struct str host, struct http_problem *problem,
                          char why[HTTP_WHY_BYTES]);

#endif

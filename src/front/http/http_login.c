/* http_login.c - reads the credentials of a request, and checks them against its route.
 *
 * The credentials are Basic (RFC 7617), Bearer (RFC 6750), or ?access_token= for cases in which a
 * browser cannot send a header.  /query and /write also take the forms of InfluxDB's clients. */
#include "front/http/http_login.h"

#include "codec/base64.h"
#include "codec/http_url.h"
#include "front/access.h"
#include "front/http/http.h"
#include "front/http/http_feature.h"
#include "front/stranger.h"

#include <string.h>

/* Only a JSON Web Token, which has dots, may be longer than SECRET_BYTES_MAX. */
enum { LOGIN_TEXT_MAX = HTTP_HEAD_BYTES_MAX, SECRET_BYTES_MAX = 2048 };

static struct http_problem
bad_header(void)
{
    return (struct http_problem){
        400, "bad_request",
        "Authorization must be 'Basic' with base64 of user:password, or 'Bearer' with a secret"};
}

/* Reads the base64 of "user:password".  The strings in *l point into `room`. */
static bool
read_basic(struct str text, uint8_t *room, struct login *l)
{
    struct str both;
    if (text.n > LOGIN_TEXT_MAX || base64_decode(text, room, &both) != ERR_OK)
        return false;
    size_t colon = str_index(both, ':');
    l->user      = str_cut(both, 0, colon);
    l->secret    = str_cut(both, colon + 1, both.n);
    return colon < both.n && l->user.n > 0;
}

/* Splits a header value of the form "Scheme rest".  Sets *rest, and returns true if the scheme is
 * `scheme`. */
static bool
is_scheme(struct str value, struct str scheme, struct str *rest)
{
    size_t blank = str_index(value, ' ');
    *rest        = str_trim(str_cut(value, blank, value.n));
    return str_eq_nocase(str_cut(value, 0, blank), scheme);
}

/* Reads an Authorization header.  A valid one contains a space, which a query cannot, so
 * conn_has_login_text() never confuses a header with an ?access_token=. */
static bool
read_header(struct str value, uint8_t room[LOGIN_TEXT_MAX], struct login *l)
{
    struct str rest;
    if (is_scheme(value, STR("Basic"), &rest))
        return read_basic(rest, room, l);
    l->secret = rest;
    return is_scheme(value, STR("Bearer"), &rest) && rest.n > 0 && rest.n <= LOGIN_TEXT_MAX;
}

static bool
read_token(struct str value, uint8_t room[LOGIN_TEXT_MAX], struct login *l)
{
    return value.n <= LOGIN_TEXT_MAX && http_url_decode(value, room, &l->secret) == ERR_OK;
}

bool
http_is_influx(const struct http_request *r)
{
    return str_eq(r->path, STR("/query")) || str_eq(r->path, STR("/write")) ||
           str_starts(r->path, STR("/api/v2/"));
}

/* Reads ?u= and ?p=, or "Token user:password", or "Token secret".  Returns false if the request has
 * none of these.  Grafana sends Basic with an empty user and password if it has no login. */
static bool
read_influx_login(const struct http_request *r, uint8_t room[LOGIN_TEXT_MAX], struct login *l)
{
    struct str user, secret, header = STR(""), rest;
    if (http_query_find(r->query, STR("p"), &secret) && secret.n > 0) {
        if (!http_query_find(r->query, STR("u"), &user) || user.n == 0)
            user = str_cut(secret, 0, 0);
        /* l->text has to cover both, so that it tells this login from any other. */
        const uint8_t *first = user.p < secret.p ? user.p : secret.p;
        const uint8_t *end   = user.p > secret.p ? user.p + user.n : secret.p + secret.n;
        l->text              = (struct str){first, (size_t)(end - first)};
        return l->text.n <= LOGIN_TEXT_MAX && http_form_decode(user, room, &l->user) == ERR_OK &&
               http_form_decode(secret, room + user.n, &l->secret) == ERR_OK;
    }
    (void)http_header_find(&r->headers, STR("Authorization"), &header);
    if (!is_scheme(header, STR("Token"), &rest))
        return is_scheme(header, STR("Basic"), &rest) && str_eq(rest, STR("Og=="));
    size_t colon = str_index(rest, ':');
    l->user      = str_cut(rest, 0, colon < rest.n ? colon : 0);
    l->secret    = str_cut(rest, colon < rest.n ? colon + 1 : 0, rest.n);
    l->text      = header;
    return true;
}

/* Returns false if the credentials cannot be read. */
static bool
read_login(const struct http_request *r, uint8_t room[LOGIN_TEXT_MAX], struct login *l)
{
    if (http_is_influx(r) && read_influx_login(r, room, l))
        return true;
    if (l->text.n > 0) /* ?u= and ?p= are there, but malformed */
        return false;
    if (http_header_find(&r->headers, STR("Authorization"), &l->text))
        return read_header(l->text, room, l);
    return !http_query_find(r->query, STR("access_token"), &l->text) ||
           read_token(l->text, room, l);
}

/* Logs the connection in with the request's credentials.  The results are those of conn_login(),
 * and INVALID if the credentials cannot be read and the broker is not open.
 *
 * An open broker serves such a request as one without a login: gateways and client libraries send
 * credentials that are meant for somebody else, such as Negotiate or AWS4-HMAC-SHA256. */
static enum err
log_in(struct conn *c, const struct http_request *r, enum http_need need, const char **why)
{
    uint8_t      room[LOGIN_TEXT_MAX];
    struct login l           = {0};
    bool         is_readable = read_login(r, room, &l);
    is_readable &= l.secret.n <= SECRET_BYTES_MAX || str_holds(l.secret, STR("."));
    size_t used = l.text.n < sizeof room ? l.text.n : sizeof room;
    if (!is_readable)
        l = (struct login){0};
    l.why               = why;
    l.is_for_monitoring = need == HTTP_NEEDS_MONITOR;
    enum err e = l.text.n > 0 && conn_has_login_text(c, l.text) ? ERR_OK : conn_login(c, &l);
    explicit_bzero(room, used);
    return e == ERR_OK && !is_readable && !server_is_open(conn_server(c)) ? ERR_INVALID : e;
}

struct http_problem
http_denied(const struct conn *c, enum http_need need)
{
    static const char *const why[] = {
        [HTTP_NEEDS_PUBLISH] =
            "the right 'publish' for this topic is missing: an administrator grants it with "
            "'hearsay user set NAME --publish FILTER'",
        [HTTP_NEEDS_SUBSCRIBE] =
            "the right 'subscribe' for this filter is missing: an administrator grants it with "
            "'hearsay user set NAME --subscribe FILTER'",
        [HTTP_NEEDS_MONITOR] = "the right 'monitor' is missing: an administrator grants it with "
                               "'hearsay user set NAME --role monitor'",
        [HTTP_NEEDS_ADMIN]   = "the right 'admin' is missing: an administrator grants it with "
                               "'hearsay user set NAME --role admin'",
    };
    if (conn_is_anonymous(c))
        return (struct http_problem){
            401, "login_required",
            conn_is_at_operators_port(c)
                ? OPERATORS_PORT_NO_LOGIN
                : "log in: this broker does not allow this request without a login"};
    if (conn_is_viewer(c) && need == HTTP_NEEDS_PUBLISH)
        return (struct http_problem){
            403, "forbidden",
            "a viewer may only look: log in as a user who has the right 'publish'"};
    return (struct http_problem){403, "forbidden", why[need]};
}

static enum err
admit_feature(const struct conn *c, const struct http_request *r, struct http_problem *problem)
{
    const struct http_problem lacking = http_call_feature_problem(conn_server(c), r);
    if (lacking.status == 0 || http_asks_for_mqtt(r))
        return ERR_OK;
    *problem = lacking;
    return ERR_DENIED;
}

enum err
http_admit(struct conn *c, const struct http_request *r, enum http_need need,
           struct http_problem *problem)
{
    if (need == HTTP_NEEDS_NOTHING)
        return admit_feature(c, r, problem);
    const char *why = "there is no such user, or the secret is another one";
    enum err    e   = log_in(c, r, need, &why);
    if (e == ERR_INVALID)
        *problem = bad_header();
    if (e == ERR_REFUSED)
        *problem = (struct http_problem){401, "login_refused", why};
    if (e == ERR_UNAVAILABLE)
        *problem = (struct http_problem){503, "not_ready", server_login_obstacle(conn_server(c))};
    if (e != ERR_OK || need == HTTP_NEEDS_ANY_LOGIN)
        return e;
    if (conn_needs_login(c) || (need == HTTP_NEEDS_MONITOR && !conn_has_right(c, RIGHT_MONITOR)) ||
        (need == HTTP_NEEDS_ADMIN && !conn_has_right(c, RIGHT_ADMIN))) {
        *problem = http_denied(c, need);
        return ERR_DENIED;
    }
    return admit_feature(c, r, problem);
}

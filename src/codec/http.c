#include "codec/http.h"

#include "base/limits.h"
#include "base/utf8.h"
#include "codec/http_head.h"

static const uint8_t method_of[HTTP_FLUSH + 1] = {
    [HTTP_GET] = METHOD_GET, [HTTP_HEAD] = METHOD_HEAD,     [HTTP_POST] = METHOD_POST,
    [HTTP_PUT] = METHOD_PUT, [HTTP_DELETE] = METHOD_DELETE, [HTTP_OPTIONS] = METHOD_OPTIONS,
};

static enum err
refuse(struct http_problem *problem, uint16_t status, const char *code, const char *detail)
{
    *problem = (struct http_problem){status, code, detail};
    return ERR_PROTO;
}

static enum err
refuse_400(struct http_problem *problem, const char *detail)
{
    return refuse(problem, 400, "bad_request", detail);
}

/* ---- the request line ---- */

static enum err
check_version(struct str version, struct http_problem *problem)
{
    if (version.n != 8 || !str_starts(version, STR("HTTP/")) || !byte_is_digit(version.p[5]) ||
        version.p[6] != '.' || !byte_is_digit(version.p[7]))
        return refuse_400(problem, "the request line is not 'METHOD /target HTTP/1.1'");
    if (version.p[5] != '1' || version.p[7] > '1')
        return refuse(problem, 505, "version_unsupported",
                      "unsupported version: use HTTP/1.1 or HTTP/1.0");
    return ERR_OK;
}

static enum err
check_target(struct str target, struct http_problem *problem)
{
    if (utf8_is_ascii_from(target, '#' + 1))
        return ERR_OK;
    for (size_t i = 0; i < target.n; i++) {
        if (target.p[i] <= 0x20 || target.p[i] >= 0x7f)
            return refuse_400(problem, "the target contains a space, a control character or a "
                                       "non-ASCII byte; percent-encode it");
        if (target.p[i] == '#')
            return refuse_400(problem, "the target contains a '#'; write %23");
    }
    return ERR_OK;
}

/* A name or an address, and a port: nothing that RFC 3986 3.2.2 has not in either.  An IPv6
 * address may lack its brackets, as some health checks send it. */
static bool
host_is_sound(struct str host)
{
    /* Bit c % 32 of word c / 32, for: ! $ % & ' ( ) * + - . : ; = _ ~ digits letters. */
    static const uint32_t set[8] = {0, 0x2fff6ff2, 0x87fffffe, 0x47fffffe};
    if (host.n > 0 && host.p[0] == '[') {
        size_t end = str_index(host, ']');
        if (end == host.n || (end + 1 < host.n && host.p[end + 1] != ':'))
            return false;
        return host_is_sound(str_cut(host, 1, end)) &&
               host_is_sound(str_cut(host, end + 1, host.n));
    }
    for (size_t i = 0; i < host.n; i++)
        if (!(set[host.p[i] >> 5] >> (host.p[i] & 31) & 1))
            return false;
    return true;
}

/* How long "http://" or "https://" is at the front of a target; 0: it has neither. */
static size_t
scheme_bytes(struct str target)
{
    const struct str scheme[] = {STR("http://"), STR("https://")};
    for (size_t i = 0; i < 2; i++)
        if (target.n > scheme[i].n && str_eq_nocase(str_cut(target, 0, scheme[i].n), scheme[i]))
            return scheme[i].n;
    return 0;
}

/* Path and query out of "/path?query", "http://host/path?query" (RFC 9112 3.2.2) or "*". */
static enum err
split_target(struct http_request *r, struct http_problem *problem)
{
    struct str rest   = r->target;
    size_t     scheme = scheme_bytes(rest);
    if (scheme > 0) {
        rest       = str_cut(rest, scheme, rest.n);
        size_t end = 0;
        while (end < rest.n && rest.p[end] != '/' && rest.p[end] != '?')
            end++;
        r->host = str_cut(rest, 0, end);
        rest    = str_cut(rest, end, rest.n);
        if (r->host.n == 0 || !host_is_sound(r->host))
            return refuse_400(problem,
                              "the target has no valid host; write '/path' or 'http://host/path'");
        if (rest.n == 0 && r->method == METHOD_OPTIONS)
            rest = STR("*"); /* the server, not its page "/" (RFC 9112 3.2.4) */
    } else if (rest.p[0] != '/' && !(str_eq(rest, STR("*")) && r->method == METHOD_OPTIONS)) {
        return refuse_400(problem, "the target must begin with '/'; only OPTIONS may ask for '*'");
    }
    size_t mark = str_index(rest, '?');
    r->path     = mark > 0 ? str_cut(rest, 0, mark) : STR("/");
    r->query    = str_cut(rest, mark + 1, rest.n);
    return ERR_OK;
}

/* Exactly "METHOD SP target SP HTTP/x.y": llhttp forgives more. */
static enum err
take_request_line(struct str head, struct http_request *r, struct http_problem *problem)
{
    struct str line = str_cut(head, 0, str_index(head, '\r'));
    size_t     gap  = str_index(line, ' ');
    r->method_text  = str_cut(line, 0, gap);
    struct str rest = str_cut(line, gap + 1, line.n);
    size_t     stop = str_index(rest, ' ');
    r->target       = str_cut(rest, 0, stop);
    if (!http_is_token(r->method_text) || r->target.n == 0)
        return refuse_400(problem, "the request line is not 'METHOD /target HTTP/1.1'");
    enum err e = check_version(str_cut(rest, stop + 1, rest.n), problem);
    if (e == ERR_OK)
        e = check_target(r->target, problem);
    return e;
}

/* ---- headers ---- */

static enum err
refuse_run(const struct http_run *run, struct http_problem *problem)
{
    if (run->many)
        return refuse(problem, 431, "head_too_large", "too many headers: send at most 64");
    if (run->error == HPE_INVALID_METHOD)
        return refuse(problem, 501, "method_unknown", "unknown method; use GET, POST or DELETE");
    if (run->error == HPE_UNEXPECTED_CONTENT_LENGTH)
        return refuse_400(problem, "the length is given twice: send one Content-Length or "
                                   "'Transfer-Encoding: chunked', not both");
    if (run->error == HPE_INVALID_CONTENT_LENGTH)
        return refuse_400(problem, "Content-Length must be one whole number");
    if (run->error == HPE_INVALID_TRANSFER_ENCODING)
        return refuse_400(problem, "Transfer-Encoding must be 'chunked', once");
    return refuse_400(problem, "a header line is not 'Name: value': no space may be in or after "
                               "the name, and no control character in the value");
}

static enum err
take_host(struct http_request *r, struct str value, bool *came, struct http_problem *problem)
{
    if (*came)
        return refuse_400(problem, "Host was sent twice; send it once");
    *came = true;
    if (r->host.n == 0) /* an absolute target names the host, and wins (RFC 9112 3.2.2) */
        r->host = value;
    return host_is_sound(value) ? ERR_OK
                                : refuse_400(problem, "Host must be 'name' or 'name:port'");
}

/* A list of 100-continue alone, which may be empty (RFC 9110 10.1.1). */
static bool
take_expect(struct http_request *r, struct str list)
{
    struct str one;
    while (str_next_item(&list, &one)) {
        if (!str_eq_nocase(one, STR("100-continue")))
            return false;
        r->expect_continue = r->version_minor >= 1;
    }
    return true;
}

static enum err
take_headers(struct http_request *r, struct http_problem *problem)
{
    bool     came = false;
    enum err e    = ERR_OK;
    for (uint32_t i = 0; i < r->headers.count && e == ERR_OK; i++) {
        struct http_header h = r->headers.at[i];
        if (h.name.n == 4 && str_eq_nocase(h.name, STR("Host"))) {
            e = take_host(r, h.value, &came, problem);
        } else if (h.name.n == 6 && str_eq_nocase(h.name, STR("Expect"))) {
            if (!take_expect(r, h.value))
                return refuse(problem, 417, "expectation_failed",
                              "the only supported expectation is '100-continue'");
        } else if ((h.name.n == 8 && str_eq_nocase(h.name, STR("If-Match"))) ||
                   (h.name.n == 13 && str_eq_nocase(h.name, STR("If-None-Match")))) {
            r->conditional = true;
        }
    }
    if (e == ERR_OK && !came && r->version_minor >= 1)
        return refuse_400(problem, "Host is missing; HTTP/1.1 requires it");
    return e;
}

static enum err
take_lengths(struct http_request *r, const struct http_run *run, struct http_problem *problem)
{
    bool foreign;
    http_transfer_encoding(&r->headers, &r->chunked, &foreign);
    r->has_length     = run->flags & F_CONTENT_LENGTH;
    r->content_length = r->has_length ? run->content_length : 0;
    if (r->has_length && (r->chunked || foreign))
        return refuse_400(problem, "the length is given twice: send one Content-Length or "
                                   "'Transfer-Encoding: chunked', not both");
    if (foreign && !r->chunked) /* nobody can tell where the body ends (RFC 9112 6.3) */
        return refuse_400(problem, "the last Transfer-Encoding must be 'chunked'");
    if (foreign)
        return refuse(problem, 501, "transfer_encoding_unknown",
                      "the only supported Transfer-Encoding is 'chunked'");
    if (r->chunked && r->version_minor == 0)
        return refuse_400(problem, "HTTP/1.0 has no chunks; send a Content-Length");
    /* In HTTP/1.0, a client might end its body by closing the connection. */
    bool needs_length =
        r->method == METHOD_PUT || (r->method == METHOD_POST && r->version_minor == 0);
    if (needs_length && !r->has_length && !r->chunked)
        return refuse(problem, 411, "length_required",
                      "send a Content-Length or 'Transfer-Encoding: chunked'");
    return ERR_OK;
}

/* Where it is the target that is too long for a head, the answer has to say so (RFC 9112 3). */
static enum err
refuse_long(struct str head, struct http_problem *problem)
{
    bool target = str_index(str_cut(head, 0, HTTP_HEAD_BYTES_MAX), '\r') == HTTP_HEAD_BYTES_MAX;
    return refuse(
        problem, target ? 414 : 431, "head_too_large",
        "the request line and headers are longer than 16 KiB; send a long cursor in the body of a "
        "GET, as cursor=... of type application/x-www-form-urlencoded, or in JSON");
}

static enum err
decode_head(struct str head, struct http_request *r, struct http_problem *problem)
{
    enum err e = take_request_line(head, r, problem);
    if (e != ERR_OK)
        return e;
    struct http_run run;
    if (http_head_run(head, HTTP_REQUEST, &r->headers, &run) != ERR_OK)
        return refuse_run(&run, problem);
    if (run.method == HTTP_CONNECT)
        return refuse(problem, 501, "method_unknown",
                      "a broker is no proxy: take it out of the client's proxy settings");
    r->method        = method_of[run.method <= HTTP_FLUSH ? run.method : HTTP_FLUSH];
    r->version_minor = run.version_minor;
    r->keep_alive    = http_run_keep_alive(&run);
    r->may_upgrade =
        run.flags & F_UPGRADE && run.flags & F_CONNECTION_UPGRADE && run.version_minor >= 1;
    e = split_target(r, problem);
    if (e == ERR_OK)
        e = take_headers(r, problem);
    return e == ERR_OK ? take_lengths(r, &run, problem) : e;
}

enum err
http_request_decode(struct str in, size_t *seen, struct http_request *r, size_t *used,
                    struct http_problem *problem)
{
    size_t      begin, end;
    const char *why;
    enum err    e = http_head_end(in, seen, &begin, &end, &why);
    if (e == ERR_PROTO)
        return refuse_400(problem, why);
    if (e == ERR_LIMIT)
        return refuse_long(str_cut(in, begin, in.n), problem);
    if (e != ERR_OK)
        return e;

    /* The header table is not cleared: two KiB for each request. */
    r->host            = STR("");
    r->expect_continue = r->conditional = false;
    e                                   = decode_head(str_cut(in, begin, end), r, problem);
    if (e == ERR_OK) {
        *seen = 0;
        *used = end;
    }
    return e;
}

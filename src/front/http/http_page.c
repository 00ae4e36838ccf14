/* http_page.c - serves the broker's web page: GET / and GET /page/{file}.
 *
 * The files in src/page are compiled into the program, both plain and compressed with gzip.
 * Browsers cache them, and revalidate them by their ETag on each use.
 *
 * The page shows messages, which anybody may have written.  Its Content-Security-Policy therefore
 * allows it only to run these files and to connect to the brokers of the cluster.  A script inside
 * a message stays text, even if the page has a bug. */
#include "front/http/http.h"

#include "base/hash.h"
#include "core/types/types_text.h"
#include "front/render.h"

#include <stdio.h>

struct page_file {
    const char *name, *type, *tag;
    struct str  packed, plain;
};
#include "page.inc"

bool
http_wants_page(const struct http_request *r)
{
    const struct str offer[] = {STR("text/plain"), STR("text/html")};
    return http_accept_pick(&r->headers, offer, 2) == 1;
}

/* ---- headers ---- */

/* Returns true if a policy can name this host: it has only letters, digits, dots and hyphens. */
static bool
fits_policy(struct str host)
{
    for (size_t i = 0; i < host.n; i++) {
        uint8_t b = host.p[i], low = b | 0x20;
        if (b != '.' && b != '-' && !(b >= '0' && b <= '9') && !(low >= 'a' && low <= 'z'))
            return false;
    }
    return host.n > 0;
}

static void
allow_host(struct buf *out, struct str host, uint16_t port)
{
    if (!fits_policy(host))
        return;
    render(out, STR(" "));
    render(out, host);
    render(out, STR(":"));
    render_u64(out, port);
}

/* Appends the Content-Security-Policy header.  It allows each member both by name and by address,
 * because a browser may be able to reach only one of the two. */
static void
add_policy(struct buf *out, const struct server *s)
{
    struct cluster_view v;
    char                text[ADDR_TEXT_BYTES];
    server_cluster(s, &v);
    render(out, STR("Content-Security-Policy: default-src 'none'; script-src 'self'; style-src "
                    "'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; "
                    "frame-ancestors"));
    struct str origins = server_facts(s)->frame_ancestors, origin = STR("");
    bool       has_origin = false;
    while (str_next_item(&origins, &origin)) {
        buf_sayf(out, " %.*s", STR_ARG(origin));
        has_origin = true;
    }
    render(out, has_origin ? STR("") : STR(" 'none'"));
    render(out,
           STR("; require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self'"));
    for (uint32_t i = 0; i < v.member_count; i++) {
        const struct cluster_member *m = &v.member[i];
        if (m->self)
            continue;
        addr_text(&m->addr, text);
        struct str address = str_cut(str_of(text), 0, str_index(str_of(text), ':'));
        allow_host(out, m->host, m->addr.port);
        if (!str_eq(address, m->host))
            allow_host(out, address, m->addr.port);
    }
    render(out, STR("\r\n"));
}

static bool
accepts_gzip(const struct http_headers *headers)
{
    struct str list;
    return http_header_find(headers, STR("Accept-Encoding"), &list) &&
           str_lists_nocase(list, STR("gzip"));
}

/* Returns true if If-None-Match lists `tag`.  A proxy that compresses may have made the tag
 * weak. */
static bool
matches_etag(const struct http_headers *headers, struct str tag)
{
    struct str list, one;
    if (!http_header_find(headers, STR("If-None-Match"), &list))
        return false;
    while (str_next_item(&list, &one))
        if (str_eq(str_starts(one, STR("W/")) ? str_cut(one, 2, one.n) : one, tag))
            return true;
    return false;
}

/* ---- answers ---- */

static void
reply_with_file(struct conn *c, struct http_conn *h, const struct http_ask *ask,
                const struct page_file *f, uint16_t status)
{
    const struct http_headers *headers = &ask->request->headers;
    bool                       packed  = accepts_gzip(headers);
    char                       tag[64];
    buf_reset(&h->text);
    add_policy(&h->text, conn_server(c));
    /* The ETag covers the policy, so that browsers notice when the members change. */
    snprintf(tag, sizeof tag, "\"%s-%016llx%s\"", f->tag,
             (unsigned long long)hash64(buf_str(&h->text)), packed ? "" : "-plain");
    render(&h->text, STR("ETag: "));
    render(&h->text, str_of(tag));
    render(&h->text, packed ? STR("\r\nContent-Encoding: gzip\r\n") : STR("\r\n"));
    render(&h->text, STR("X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"));
    bool is_known = status == 200 && matches_etag(headers, str_of(tag));
    http_reply(c, h,
               &(struct http_said){.status = is_known ? 304 : status,
                                   .type   = is_known ? STR("") : str_of(f->type),
                                   .body   = packed ? f->packed : f->plain,
                                   .lines  = buf_str(&h->text),
                                   .kept   = true});
}

static const struct page_file *
find_file(struct str name)
{
    for (size_t i = 0; i < sizeof page_file / sizeof *page_file; i++)
        if (str_eq(str_of(page_file[i].name), name))
            return &page_file[i];
    return NULL;
}

static void
render_html_text(struct buf *out, const char *text)
{
    for (; *text; text++)
        if (*text < ' ' || *text > '~' || *text == '<' || *text == '&')
            buf_sayf(out, "&#%u;", (uint8_t)*text);
        else
            buf_sayf(out, "%c", *text);
}

/* The page has to be complete in itself, since its files would be refused, too. */
void
http_page_refuse_host(struct conn *c, struct http_conn *h, const struct http_problem *problem)
{
    const struct http_header policy = {STR("Content-Security-Policy"),
                                       STR("default-src 'none'; style-src 'unsafe-inline'")};
    buf_reset(&h->text);
    http_problem_text(c, &h->as, &h->text, problem, (struct mark){0}); /* logs the refusal */
    buf_reset(&h->text);
    render(
        &h->text,
        STR("<!doctype html>\n<html lang=en><meta name=viewport content='width=device-width'>"
            "<meta name=color-scheme content='light dark'><title>Hearsay</title>"
            "<main style='font:16px/1.5 system-ui;max-width:60ch;margin:15vh auto;padding:20px;"
            "overflow-wrap:anywhere'><h1>Unknown name</h1><p>The request was refused, because "));
    render_html_text(&h->text, problem->detail);
    render(&h->text, STR(".</p></main></html>\n"));
    http_reply(c, h,
               &(struct http_said){.status      = problem->status,
                                   .type        = STR("text/html; charset=utf-8"),
                                   .body        = buf_str(&h->text),
                                   .extra       = &policy,
                                   .extra_count = 1});
}

/* Some monitors send the same Accept header as a browser.  The page therefore comes with the status
 * of /readyz: the monitor reads the status, and a person still sees the page. */
enum err
http_root(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (!http_wants_page(ask->request) || http_asks_upgrade(ask->request, STR("websocket")))
        return http_readyz(c, h, ask);
    bool is_ready = server_readiness(conn_server(c)).kind == READINESS_READY;
    reply_with_file(c, h, ask, find_file(STR("index.html")), is_ready ? 200 : 503);
    return ERR_OK;
}

enum err
http_page(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct page_file *f = find_file(ask->param);
    if (f)
        reply_with_file(c, h, ask, f, 200);
    else
        http_reply_problem(c, h, 404, "not_found", "the page has no such file: open /");
    return ERR_OK;
}

/* Durations, origins and hosts, which have a grammar of their own. */
#include "base/mem.h"
#include "base/text.h"
#include "core/types/types_text.h"
#include "front/http/hosts.h"
#include "front/http/http.h"

#include <stdio.h>
#include <string.h>

bool
http_duration_ms(struct str text, uint64_t *ms)
{
    uint64_t all;
    if (!text_to_ms(text, &all) || all > UINT64_C(100000) * 86400000)
        return false;
    *ms = all;
    return true;
}

/* ---- origins and hosts ---- */

/* Is `authority` this host (a name or a bare address) with our port? */
static bool
is_own_name(struct str authority, struct str host, struct str port)
{
    bool ip6 = str_index(host, ':') < host.n;
    if (ip6) {
        if (authority.n < 2 || authority.p[0] != '[')
            return false;
        authority = str_cut(authority, 1, authority.n);
    }
    if (!str_eq_nocase(str_cut(authority, 0, host.n), host))
        return false;
    authority = str_cut(authority, host.n, authority.n);
    if (ip6 && (authority.n == 0 || authority.p[0] != ']'))
        return false;
    authority = str_cut(authority, ip6 ? 1 : 0, authority.n);
    if (authority.n == 0)
        return str_eq(port, STR("80"));
    return authority.p[0] == ':' && str_eq(str_cut(authority, 1, authority.n), port);
}

const char *
http_origin_problem(const struct server_facts *facts, struct str origin, struct str *allowed)
{
    char address[ADDR_TEXT_BYTES];
    addr_text(&facts->self, address);
    struct str own  = str_of(address);
    size_t     port = own.n;
    while (port > 0 && own.p[port - 1] != ':')
        port--;
    struct str number = str_cut(own, port, own.n);

    struct str rest = facts->cors, one;
    *allowed        = (struct str){NULL, 0};
    while (str_next_item(&rest, &one)) {
        if (str_eq(one, origin)) {
            *allowed = one;
            return NULL;
        }
    }
    if (str_starts(origin, STR("http://"))) {
        struct str       authority = str_cut(origin, 7, origin.n);
        const struct str name[]    = {facts->host, STR("localhost"), STR("127.0.0.1"), STR("::1")};
        if (str_eq(authority, own))
            return NULL;
        for (size_t i = 0; i < sizeof name / sizeof *name; i++)
            if (name[i].n > 0 && is_own_name(authority, name[i], number))
                return NULL;
    }
    return "this web page may not use the broker: to allow it, add its origin to the option cors";
}

enum { ORIGIN_BYTES = sizeof "https://:65535" + HOST_BYTES_MAX };

bool
http_is_member_page(struct conn *c, struct str origin, struct str *allowed)
{
    struct http_conn *h        = conn_state(c);
    const struct str  scheme[] = {STR("http://"), STR("https://")};
    bool              is_one   = false;
    for (size_t i = 0; i < 2; i++)
        is_one =
            is_one || (str_starts(origin, scheme[i]) &&
                       server_is_member(conn_server(c), str_cut(origin, scheme[i].n, origin.n)));
    if (!is_one || origin.n > ORIGIN_BYTES)
        return false;
    if (!h->page)
        h->page = mem_new(ORIGIN_BYTES);
    memcpy(h->page, origin.p, origin.n);
    *allowed = (struct str){(const uint8_t *)h->page, origin.n};
    return true;
}

bool
http_is_host_allowed(struct server *s, struct str host, struct http_problem *problem,
                     char why[HTTP_WHY_BYTES])
{
    const struct server_facts *facts = server_facts(s);
    if (hosts_is_known(facts->host, facts->allowed_hosts, host))
        return true;
    if (facts->allowed_hosts.n == 0) {
        hosts_log_unknown(server_hosts_told(s), host);
        return true;
    }
    struct str shown = str_cut(host, 0, HOST_SHOWN_MAX);
    snprintf(why, HTTP_WHY_BYTES,
             "this broker does not answer to the name '%.*s': use its address or one of its names, "
             "or add this one to the option allowed-hosts",
             STR_ARG(shown));
    *problem = (struct http_problem){421, "unknown_host", why};
    return false;
}

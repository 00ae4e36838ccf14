/* Durations, origins and hosts, which have a grammar of their own; and parameters that are
 * mistyped. */
#include "front/http/http_param.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/nearest.h"
#include "base/text.h"
#include "codec/http_url.h"
#include "core/types/types_text.h"
#include "front/http/hosts.h"
#include "front/http/http.h"
#include "front/http/origin.h"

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

/* ---- near misses ---- */

/* The index of the name that `key` is nearly, or `count`. */
static unsigned
find_intended(struct str key, const char *const *name, unsigned count)
{
    char word[NEAREST_WORD_MAX + 1] = {0};
    if (key.n > NEAREST_WORD_MAX)
        return count;
    for (size_t i = 0; i < key.n; i++)
        word[i] = (char)(key.p[i] >= 'A' && key.p[i] <= 'Z' ? key.p[i] | 0x20 : key.p[i]);
    const char *near = nearest_name(word, name, count);
    for (unsigned i = 0; i < count; i++)
        if (name[i] == near && near[0] == word[0]) /* few people mistype the first letter */
            return i;
    return count;
}

static bool
would_change_result(const struct http_param *param, struct str raw, const void *ctx)
{
    struct str value;
    uint8_t   *room = mem_new(raw.n + 1);
    bool       changes =
        http_url_decode(raw, room, &value) == ERR_OK && param->changes_result(value, ctx);
    mem_free(room);
    return changes;
}

const char *
http_near_miss(struct str query, struct str form, const struct http_param *known, unsigned count,
               const void *ctx)
{
    const char *name[HTTP_PARAMS_MAX];
    bool        is_given[HTTP_PARAMS_MAX] = {0}, is_missed[HTTP_PARAMS_MAX] = {0};
    struct str  key, value;
    CHECK(count <= HTTP_PARAMS_MAX);
    for (unsigned i = 0; i < count; i++)
        name[i] = known[i].name;
    while (http_query_next(&query, &key, &value) || http_query_next(&form, &key, &value)) {
        unsigned i = 0;
        while (i < count && !http_query_key_is(key, str_of(name[i])))
            i++;
        if (i < count)
            is_given[i] = true;
        else if ((i = find_intended(key, name, count)) < count && !is_missed[i])
            is_missed[i] = would_change_result(&known[i], value, ctx);
    }
    for (unsigned i = 0; i < count; i++)
        if (is_missed[i] && !is_given[i])
            return known[i].refusal;
    return NULL;
}

bool
http_param_is_not_empty(struct str value, const void *ctx)
{
    (void)ctx;
    return value.n > 0;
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

const char *
http_param_read_early(struct str query, struct str form, bool *is_early)
{
    uint8_t    room[sizeof "%31"];
    struct str value;
    *is_early = false;
    if (!http_query_find(query, STR("early"), &value) &&
        !http_query_find(form, STR("early"), &value))
        return NULL;
    bool is_decoded = value.n <= sizeof room && http_url_decode(value, room, &value) == ERR_OK;
    *is_early       = is_decoded && str_eq(value, STR("1"));
    return *is_early || (is_decoded && str_eq(value, STR("0"))) ? NULL : "early must be 0 or 1";
}

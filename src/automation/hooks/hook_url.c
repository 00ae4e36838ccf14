#include "automation/hooks/hook_url.h"

#include "base/limits.h"
#include "codec/http_url.h"
#include "core/topics/filter.h"
#include "front/render.h"

#include <ctype.h>
#include <stdio.h>

struct url_parts {
    struct str scheme;    /* with "://" */
    struct str authority; /* all that lies between the scheme and `rest` */
    struct str address;   /* the host and the port */
    struct str rest;      /* the path and the query */
};

static struct url_parts
split_url(struct str url)
{
    struct url_parts parts = {.scheme = str_cut(url, 0, str_index(url, ':') + 3)};
    struct str       after = str_cut(url, parts.scheme.n, url.n);
    parts.authority        = str_cut(after, 0, str_index(after, '/'));
    parts.authority        = str_cut(after, 0, str_index(parts.authority, '?'));
    parts.rest             = str_cut(after, parts.authority.n, after.n);
    size_t at              = str_index(parts.authority, '@');
    parts.address          = str_cut(parts.authority, at < parts.authority.n ? at + 1 : 0, url.n);
    return parts;
}

static bool
is_address(struct str address)
{
    bool       is_ipv6 = str_starts(address, STR("["));
    size_t     end     = str_index(address, is_ipv6 ? ']' : ':');
    struct str host    = str_cut(address, is_ipv6, end);
    struct str port    = str_cut(address, end + is_ipv6, address.n);
    uint64_t   number;
    if (host.n == 0 || host.n > HOST_BYTES_MAX || (is_ipv6 && end == address.n))
        return false;
    for (size_t i = 0; i < host.n; i++)
        if (!isalnum(host.p[i]) && !strchr(is_ipv6 ? ":.%" : "-._", host.p[i]))
            return false;
    return port.n == 0 || (port.p[0] == ':' && str_to_u64(str_cut(port, 1, port.n), &number) &&
                           number > 0 && number <= UINT16_MAX);
}

/* Takes a placeholder off the front of *rest, which begins with '{'.  *level is 0 for {topic}. */
static bool
read_placeholder(struct str *rest, uint64_t *level)
{
    size_t     end  = str_index(*rest, '}');
    struct str name = str_cut(*rest, 1, end);
    *level          = 0;
    if (end == rest->n)
        return false;
    *rest = str_cut(*rest, end + 1, rest->n);
    return str_eq(name, STR("topic")) ||
           (str_to_u64(name, level) && *level >= 1 && *level <= TOPIC_LEVELS_MAX);
}

const char *
hook_url_problem(struct str url)
{
    struct url_parts parts = split_url(url);
    uint64_t         level;
    if (!str_eq_nocase(parts.scheme, STR("http://")) &&
        !str_eq_nocase(parts.scheme, STR("https://")))
        return "it must begin with https:// or http://";
    for (size_t i = 0; i < url.n; i++) {
        uint8_t c = url.p[i];
        if (c <= ' ' || c > '~' || c == '#' || c == '\\')
            return "percent-encode blanks, '#', '\\' and characters outside ASCII, as in %20";
        if (c == '%' && (i + 2 >= url.n || !isxdigit(url.p[i + 1]) || !isxdigit(url.p[i + 2])))
            return "two hex digits must follow each '%': write the sign itself as %25";
    }
    struct str path = str_cut(url, 0, str_index(url, '?'));
    if (str_holds(path, STR(",http://")) || str_holds(path, STR(",https://")))
        return "a hook has one URL: write a section for each endpoint";
    if (str_holds(parts.authority, STR("{")))
        return "a placeholder is allowed only in the path or the query, after a '/' or '?'";
    if (!is_address(parts.address))
        return "the host or the port is not valid; write https://example.org:8443/path, and "
               "percent-encode any '/', '?' or '@' in a password";
    for (struct str rest = parts.rest; str_holds(rest, STR("{"));) {
        rest = str_cut(rest, str_index(rest, '{'), rest.n);
        if (!read_placeholder(&rest, &level))
            return "the placeholders are {topic}, and {1} to {32} for its levels";
    }
    return NULL;
}

void
hook_url_target(struct str url, char target[HOOK_TARGET_BYTES])
{
    struct url_parts parts = split_url(url);
    snprintf(target, HOOK_TARGET_BYTES, "%.*s%.*s", STR_ARG(parts.scheme), STR_ARG(parts.address));
}

/* Returns the whole topic for level 0, and an empty text for a level that the topic lacks. */
static struct str
find_level(struct str topic, uint64_t level)
{
    struct str found = topic;
    for (bool has_more = true; level > 0; level--)
        found = has_more ? filter_level(&topic, &has_more) : STR("");
    return found;
}

static bool
fits_path(struct str text)
{
    struct str rest = text;
    for (bool has_more = true; has_more;) {
        struct str level = filter_level(&rest, &has_more);
        if (str_eq(level, STR(".")) || str_eq(level, STR("..")))
            return false;
    }
    return text.n > 0;
}

bool
hook_url_expand(struct str url, struct str topic, struct buf *out)
{
    const uint8_t *query = url.p + str_index(url, '?');
    uint64_t       level;
    for (size_t at; (at = str_index(url, '{')) < url.n;) {
        bool is_in_path = url.p + at < query;
        render(out, str_cut(url, 0, at));
        url = str_cut(url, at, url.n);
        CHECK(read_placeholder(&url, &level));
        struct str text = find_level(topic, level);
        if (is_in_path && !fits_path(text))
            return false;
        CHECK(http_query_encode(out, text) == ERR_OK);
    }
    render(out, url);
    render(out, STR("\0"));
    return true;
}

bool
hook_url_has_fixed_path(const char *url)
{
    return url[strcspn(url, "?{")] != '{';
}

#include "front/http/http_removal.h"

#include "codec/http_url.h"
#include "core/topics/filter.h"

#define BAD_PARAMETER(detail) ((struct http_problem){400, "bad_parameter", detail})

struct http_problem
http_read_filter(struct str raw, uint8_t *room, struct str *filter)
{
    if (http_url_decode(raw, room, filter) != ERR_OK)
        return (struct http_problem){400, "bad_request",
                                     "a % in the path must be followed by two hex digits"};
    const char *wrong = client_filter_problem(*filter);
    return wrong ? (struct http_problem){400, "bad_filter", wrong} : (struct http_problem){0};
}

static bool
has_only_wildcards(struct str filter)
{
    for (bool more = true; more;) {
        struct str level = filter_level(&filter, &more);
        if (!filter_level_is(level, '+') && !filter_level_is(level, '#'))
            return false;
    }
    return true;
}

static bool
read_flag(struct str value, bool *flag)
{
    *flag = str_eq(value, STR("1"));
    return *flag || value.n == 0 || str_eq(value, STR("0"));
}

static bool
find_kind(struct str key, enum deletion_kind *found)
{
    for (enum deletion_kind kind = DELETE_EVERYTHING + 1; kind < DELETE_READINGS; kind++)
        if (http_query_key_is(key, deletion_kind_name(kind))) {
            *found = kind;
            return true;
        }
    return false;
}

struct http_problem
http_removal_read(const struct http_ask *ask, bool has_filter, const char *extra_name,
                  struct http_removal *r)
{
    struct str query = ask->request->query, key, value, dry_run = {0}, all = {0}, kind = {0};
    uint8_t   *room = r->room;
    bool       is_all, has_kind;
    r->filter = r->extra = STR("");
    if (ask->body.n > 0)
        return BAD_PARAMETER("this request takes no body: put its parameters into the URL");
    while (http_query_next(&query, &key, &value)) {
        struct str *to = NULL;
        if (http_query_key_is(key, STR("dry-run")))
            to = &dry_run;
        else if (http_query_key_is(key, STR("all")))
            to = &all;
        else if (extra_name && http_query_key_is(key, str_of(extra_name)))
            to = &r->extra;
        else if (extra_name && find_kind(key, &r->kind))
            to = &kind;
        else
            return BAD_PARAMETER(
                "a parameter is unknown, so nothing was removed: use dry-run, "
                "all, messages-only, before (DELETE /topics/FILTER) or id (DELETE /topics)");
        if (to->n > 0 || value.n == 0 || http_url_decode(value, room, to) != ERR_OK)
            return BAD_PARAMETER(
                "give each parameter once, with a percent-encoded value, as in dry-run=1");
        room += value.n;
    }
    if (!read_flag(dry_run, &r->is_dry_run) || !read_flag(all, &is_all) ||
        !read_flag(kind, &has_kind))
        return BAD_PARAMETER("dry-run, all and messages-only must be 0 or 1");
    if (!has_kind)
        r->kind = DELETE_EVERYTHING;
    if (!has_filter)
        return (struct http_problem){0};
    struct http_problem p = http_read_filter(ask->param, room, &r->filter);
    if (p.status == 0 && has_only_wildcards(r->filter) && !is_all)
        return (struct http_problem){400, "bad_filter",
                                     "this filter has only wildcards, so it may match everything: "
                                     "if you mean that, add all=1 (--all)"};
    return p;
}

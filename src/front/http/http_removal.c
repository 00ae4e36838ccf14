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

#define MALFORMED "give each parameter once, with a percent-encoded value, as in dry-run=1"
#define STRICT                                                                                     \
    .repeated = MALFORMED, .empty = MALFORMED, .bad_escape = {400, "bad_parameter", MALFORMED},    \
    .unknown = "a parameter is unknown, so nothing was removed: use dry-run, all, messages-only, " \
               "before (DELETE /topics/FILTER) or id (DELETE /topics)"
#define FLAG_ROW(name, help)                                                                       \
    HTTP_PARAM(name, FLAG, help, .wrong = "dry-run, all and messages-only must be 0 or 1")
#define FLAG_ROWS                                                                                  \
    FLAG_ROW("dry-run", "only count the messages"),                                                \
        FLAG_ROW("all", "confirms a filter that has only wildcards"),                              \
        FLAG_ROW("messages-only", "keep the statistics of the messages")

enum { DRY_RUN, ALL, MESSAGES_ONLY, EXTRA };
static const struct http_param filter_rows[] = {
    FLAG_ROWS,
    [EXTRA] = HTTP_PARAM("before", TEXT, "only messages before this age or time"),
};
static const struct http_param id_rows[] = {
    FLAG_ROWS,
    [EXTRA] = HTTP_PARAM("id", TEXT, "1 to 256 ids, separated by commas", .is_required = true),
};
const struct http_params http_clear_params      = {filter_rows, .count = MESSAGES_ONLY, STRICT};
const struct http_params http_delete_params     = {HTTP_ROWS(filter_rows), STRICT};
const struct http_params http_delete_ids_params = {HTTP_ROWS(id_rows), STRICT};

struct http_problem
http_removal_read(const struct http_ask *ask, const struct http_params *params,
                  struct http_removal *r)
{
    struct http_arguments a = {0};
    if (ask->body.n > 0)
        return BAD_PARAMETER("this request takes no body: put its parameters into the URL");
    if (!http_params_parse(NULL, ask, params, &a))
        return a.problem;
    r->filter     = STR("");
    r->extra      = http_value_or(&a.value[EXTRA], "");
    r->is_dry_run = a.value[DRY_RUN].number;
    r->kind       = a.value[MESSAGES_ONLY].number ? DELETE_MESSAGES_ONLY : DELETE_EVERYTHING;
    if (params == &http_delete_ids_params)
        return (struct http_problem){0};
    struct http_problem p = http_read_filter(ask->param, r->room, &r->filter);
    if (p.status == 0 && has_only_wildcards(r->filter) && !a.value[ALL].number)
        return (struct http_problem){400, "bad_filter",
                                     "this filter has only wildcards, so it may match everything: "
                                     "if you mean that, add all=1 (--all)"};
    return p;
}

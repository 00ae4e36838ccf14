/* http_statistics.c - the routes that list the series of the statistics, and that import and
 * export their contents (docs/reference/STATISTICS.md). */
#include "front/http/http_range.h"

#include "base/mem.h"
#include "base/varint_buf.h"
#include "codec/base64.h"
#include "core/topics/filter.h"
#include "core/types/types_text.h"
#include "front/access.h"
#include "front/render.h"
#include "history/server/statistics.h"
#include "history/http/routes.h"

enum { LISTED_SERIES = 10000, LISTED_BYTES = 1 << 20 }; /* a page ends at the next topic */

static bool
has_statistics(struct conn *c, struct http_conn *h)
{
    if (server_reading_rules(conn_server(c)))
        return true;
    http_reply_problem(c, h, 409, "no_statistics",
                       "this broker keeps no statistics: write statistics = 10y into its "
                       "configuration file, and reload");
    return false;
}

static void
reply_failure(struct conn *c, struct http_conn *h, enum err e)
{
    if (e == ERR_PROTO)
        http_reply_problem(c, h, 400, "bad_request",
                           "the body is no page of statistics: use 'hearsay import --history'");
    else if (e == ERR_INVALID)
        http_reply_problem(c, h, 400, "bad_parameter",
                           "from must be the member next of the previous answer");
    else if (e == ERR_FULL)
        http_reply_problem(c, h, 507, "disk_full",
                           "the disk has no room for statistics: free some space, for example with "
                           "'hearsay delete --messages-only'");
    else if (e == ERR_BUSY)
        http_reply_problem(c, h, 503, "too_many",
                           "the statistics are busy, or lag behind the log: try again soon");
    else
        http_reply_problem(
            c, h, 503, "unreadable",
            "statistics.db cannot be used: see the broker's log, or use another broker");
}

enum { FILTER, FROM, SINCE, UNTIL };
static const struct http_param export_rows[] = {
    [FILTER] = HTTP_PARAM("filter", FILTER, "the topics; # by default", .is_single = true),
    [FROM]   = HTTP_PARAM("from", TEXT, HTTP_FROM_HELP),
    [SINCE]  = HTTP_PARAM("since", TEXT, "only readings from this time on"),
    [UNTIL]  = HTTP_PARAM("until", TEXT, "only readings before this time"),
};
static const struct http_param list_rows[] = {
    [FILTER] = HTTP_PARAM("filter", FILTER, "the topics to list; # by default", .is_single = true),
    [FROM]   = HTTP_PARAM("from", SPACED, HTTP_FROM_HELP),
};
const struct http_params http_readings_export_params = {
    HTTP_ROWS(export_rows), .bad_escape = {400, "bad_request", URL_BAD_ESCAPE}};
const struct http_params http_series_list_params = {
    HTTP_ROWS(list_rows), .bad_escape = {400, "bad_request", URL_BAD_ESCAPE}};

/* Reads the parameters, and checks the rights.  Returns false if it has answered. */
static bool
begin_read(struct conn *c, const struct http_ask *ask, const struct http_params *params,
           struct http_arguments *a)
{
    struct http_conn *h = conn_state(c);
    if (!http_params_read(c, ask, params, a))
        return false;
    a->value[FILTER].text = http_value_or(&a->value[FILTER], "#");
    a->value[FROM].text   = http_value_or(&a->value[FROM], "");
    if (client_filter_problem(a->value[FILTER].text)) {
        http_reply_problem(c, h, 400, "bad_filter", client_filter_problem(a->value[FILTER].text));
    } else if (!conn_may_subscribe(c, a->value[FILTER].text)) {
        const struct http_problem problem = http_denied(c, HTTP_NEEDS_SUBSCRIBE);
        http_reply_problem_with(c, h, &problem, NULL);
    } else {
        return has_statistics(c, h);
    }
    return false;
}

/* ---- the list ---- */

struct series_list {
    struct series_lister lister; /* first, so that the callbacks find the struct */
    struct buf           body, last_topic, next;
    uint32_t             count;
};

static bool
add_series(struct series_lister *lister, struct str topic, struct str field, struct span days)
{
    struct series_list *l = (struct series_list *)lister;
    if ((l->count >= LISTED_SERIES || l->body.n >= LISTED_BYTES) &&
        !str_eq(topic, buf_str(&l->last_topic))) {
        render(&l->next, topic);
        return false;
    }
    buf_reset(&l->last_topic);
    render(&l->last_topic, topic);
    render(&l->body, l->count++ > 0 ? STR(",{\"topic\":") : STR("{\"topic\":"));
    render_text(&l->body, topic);
    render(&l->body, STR(",\"field\":"));
    render_text(&l->body, field);
    render_time(&l->body, "since", (struct wall){days.from});
    render_time(&l->body, "until", (struct wall){days.until});
    render(&l->body, STR("}"));
    return true;
}

static void
on_listed(struct series_lister *lister, struct conn *c, enum err e)
{
    struct series_list *l = (struct series_list *)lister;
    render(&l->body, STR("]"));
    if (l->next.n > 0) {
        render(&l->body, STR(",\"next\":"));
        render_text(&l->body, buf_str(&l->next));
    }
    if (c && server_history_warning(conn_server(c)))
        render_string(&l->body, "warning", str_of(server_history_warning(conn_server(c))));
    render(&l->body, STR("}\n"));
    if (c && e == ERR_OK)
        http_reply(
            c, conn_state(c),
            &(struct http_said){.status = 200, .type = HTTP_JSON, .body = buf_str(&l->body)});
    else if (c)
        reply_failure(c, conn_state(c), e);
    buf_fini(&l->body);
    buf_fini(&l->last_topic);
    buf_fini(&l->next);
    mem_free(l);
}

enum err
http_series_list(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    (void)h;
    if (begin_read(c, ask, &http_series_list_params, &a)) {
        struct series_list *l = mem_new(sizeof *l);
        l->lister             = (struct series_lister){add_series, on_listed};
        render(&l->body, STR("{\"series\":["));
        if (server_list_series(c, a.value[FILTER].text, a.value[FROM].text, &l->lister) != ERR_OK)
            on_listed(&l->lister, c, ERR_BUSY);
    }
    return ERR_OK;
}

/* ---- exports ---- */

static void
on_exported(struct conn *c, const struct export_result *result)
{
    const char *state = server_statistics_report(conn_server(c)).state;
    struct buf  body  = {0};
    struct str  rest  = result->blocks, topic, block;
    if (result->err != ERR_OK || !state) {
        reply_failure(c, conn_state(c), state ? result->err : ERR_BUSY);
        return;
    }
    render(&body, STR("{\"blocks\":["));
    while (rest.n > 0 && varint_take_text(&rest, &topic) && varint_take_text(&rest, &block)) {
        render(&body, STR("{\"topic\":"));
        render_text(&body, topic);
        render(&body, STR(",\"data\":\""));
        CHECK(base64_encode(&body, block) == ERR_OK);
        render(&body, rest.n > 0 ? STR("\"},") : STR("\"}"));
    }
    buf_sayf(&body, "],\"state\":\"%s\"", state);
    if (!span_is_empty(result->bare)) {
        render_time(&body, "bare_since", (struct wall){result->bare.from});
        render_time(&body, "bare_until", (struct wall){result->bare.until});
    }
    if (result->bookmark.n > 0) {
        render(&body, STR(",\"next\":\""));
        CHECK(base64_encode(&body, result->bookmark) == ERR_OK);
        render(&body, STR("\""));
    }
    render(&body, STR("}\n"));
    http_range_reply(c, &(struct http_said){.status = 200, .type = HTTP_JSON}, &body);
    buf_fini(&body);
}

enum err
http_readings_export(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    struct range          range;
    struct str            bookmark;
    uint8_t               room[HTTP_HEAD_BYTES_MAX];
    if (!begin_read(c, ask, &http_readings_export_params, &a) ||
        !http_range_read_times(c, a.value[SINCE].text, a.value[UNTIL].text,
                               server_wall(conn_server(c)), &range))
        return ERR_OK;
    enum err e = base64_decode(a.value[FROM].text, room, &bookmark);
    if (e == ERR_OK)
        e = server_export_readings(c, a.value[FILTER].text,
                                   (struct span){range.since.ms, range.until.ms}, bookmark,
                                   on_exported);
    if (e != ERR_OK)
        reply_failure(c, h, e);
    return ERR_OK;
}

/* ---- imports ---- */

static void
on_imported(struct conn *c, const struct import_result *result)
{
    struct http_conn *h = conn_state(c);
    if (result->err != ERR_OK) {
        reply_failure(c, h, result->err);
        return;
    }
    buf_reset(&h->text);
    buf_sayf(&h->text, "{\"rows\":%llu,\"changed\":%llu,\"refused\":%llu",
             (unsigned long long)result->row_count, (unsigned long long)result->changed_count,
             (unsigned long long)result->refused_count);
    if (result->ids.p)
        buf_sayf(&h->text, ",\"bare\":%llu,\"keeps_texts\":%s,\"ids\":[%.*s]",
                 (unsigned long long)result->bare_count, result->keeps_texts ? "true" : "false",
                 STR_ARG(result->ids));
    if (result->ids.p && result->refused_count > 0)
        buf_sayf(&h->text, ",\"excluded\":%llu,\"kept_since_ms\":%lld",
                 (unsigned long long)result->excluded_count, (long long)result->kept_from_ms);
    if (result->import.seq > 0) {
        char id[MARK_TEXT_BYTES];
        (void)mark_text(result->import, id);
        buf_sayf(&h->text, ",\"import\":\"%s\",\"undoable\":%s", id,
                 result->has_replaced ? "false" : "true");
    }
    buf_sayf(&h->text, "}\n");
    http_reply(c, h,
               &(struct http_said){.status = 200, .type = HTTP_JSON, .body = buf_str(&h->text)});
}

/* Returns false if it has answered. */
static bool
takes_page(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (ask->body.n <= BATCH_BODY_BYTES_MAX)
        return has_statistics(c, h);
    http_reply_problem(c, h, 413, "body_too_large",
                       "a page of statistics has at most 1 MiB: use 'hearsay import --history'");
    return false;
}

enum err
http_series_import(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (takes_page(c, h, ask) && server_import_rows(c, ask->body, on_imported) != ERR_OK)
        reply_failure(c, h, ERR_BUSY);
    return ERR_OK;
}

enum { IMPORT, LAST };
static const struct http_param import_rows[] = {
    [IMPORT] = HTTP_PARAM("import", TEXT,
                          "the id of the import to which this page belongs, such as "
                          "00c0ffee00c0ffee-1; an empty page begins that import"),
    [LAST]   = HTTP_PARAM("last", TEXT, "the import is finished with this page", .schema = "0..1"),
};
const struct http_params http_readings_import_params = {HTTP_ROWS(import_rows)};

enum err
http_readings_import(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct mark           import = {0};
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_readings_import_params, &a))
        return ERR_OK;
    const struct str id = a.value[IMPORT].text, last = http_value_or(&a.value[LAST], "0");
    if (id.p && (!mark_parse(id, &import) || import.seq != 1 ||
                 !(str_eq(last, STR("0")) || str_eq(last, STR("1")))))
        http_reply_problem(c, h, 400, "bad_parameter",
                           "import must be an id such as 00c0ffee00c0ffee-1, and last 0 or 1");
    else if (takes_page(c, h, ask) &&
             server_import_points(c, ask->body, import, str_eq(last, STR("1")), on_imported) !=
                 ERR_OK)
        reply_failure(c, h, ERR_BUSY);
    return ERR_OK;
}

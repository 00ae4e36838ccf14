/* http_alarms.c - GET /alarms: the alarms that are on.
 *
 * The states of alarms are retained messages, so every broker can answer, and the client's rights
 * apply as for GET /retained.  The pages are those of that route, too. */
#include "front/http/http.h"

#include "codec/json.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_expiry.h"
#include "front/access.h"
#include "automation/alarms/alarm_fields.h"
#include "automation/alarms/alarm_state.h"
#include "front/deletions.h"
#include "front/http/http_feature.h"
#include "automation/http/http_mutes.h"
#include "front/render.h"
#include "automation/http/routes.h"

enum { PAGE_BYTES = 1 << 20 };

static const struct solo_call plain_call, call_with_fields;

enum { FROM, FIELDS };
static const struct http_param rows[] = {
    [FROM]   = HTTP_PARAM("from", SPACED, HTTP_FROM_HELP, .max = TOPIC_BYTES_MAX + 1,
                          .has_near_misses = true,
                          .wrong = "from must be the `next` of the page before, percent-encoded"),
    [FIELDS] = HTTP_PARAM("fields", SWITCH, "with 1, each alarm names the fields that it watches"),
};
const struct http_params http_alarms_params = {HTTP_ROWS(rows)};

enum err
http_alarms(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_alarms_params, &a))
        return ERR_OK;
    h->call    = a.value[FIELDS].number ? &call_with_fields : &plain_call;
    enum err e = server_standing(c, STR(ALARM_TOPICS "#"), http_value_or(&a.value[FROM], ""),
                                 PAGE_BYTES, STANDING_EARLY, 0);
    if (e == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (e != ERR_OK)
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_LATEST));
    return ERR_OK;
}

/* The body is copied as it is, and a client may have written it before the alarm existed. */
static bool
is_alarm_on(const struct server *s, const struct entry *e)
{
    struct json_members members;
    const char         *why;
    return alarm_state_is_on(e->body) && server_is_alarm_topic(s, e->topic) &&
           !entry_is_expired(e, server_wall(s)) && !server_is_deleted(s, e) &&
           json_parse(e->body, &members, &why) == ERR_OK;
}

static void
render_with_fields(const struct server *s, const struct entry *e, struct buf *out)
{
    struct str object = str_trim(e->body);
    struct str rest   = str_cut(e->topic, strlen(ALARM_TOPICS), e->topic.n);
    render(out, str_cut(object, 0, object.n - 1));
    render(out, STR(",\"fields\":"));
    server_render_alarm_fields(s, str_cut(rest, 0, str_index(rest, '/')), out);
    render(out, STR("}"));
}

static void
on_page(struct conn *c, struct http_conn *h, enum err err, const struct page *page, struct str next)
{
    if (err != ERR_OK) {
        http_retained_refuse(c, h, err);
        return;
    }
    struct buf body      = {0};
    struct str separator = STR("");
    render(&body, STR("{\"alarms\":["));
    for (const struct entry *e = page->entry; e < page->entry + page->count; e++) {
        if (!is_alarm_on(conn_server(c), e))
            continue;
        render(&body, separator);
        if (h->call == &call_with_fields)
            render_with_fields(conn_server(c), e, &body);
        else
            render(&body, e->body);
        separator = STR(",");
    }
    render(&body, STR("]"));
    size_t bytes = body.n;
    render(&body, STR(","));
    if (http_mutes_render(c, &body) == 0)
        body.n = bytes;
    if (next.n > 0)
        render_string(&body, "next", next);
    render(&body, STR("}\n"));
    http_reply_json(c, h, buf_str(&body));
    buf_fini(&body);
}

static const struct solo_call plain_call       = {.standing = on_page};
static const struct solo_call call_with_fields = {.standing = on_page};

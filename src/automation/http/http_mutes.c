/* http_mutes.c - POST and DELETE /alarms/NAME/mute (automation/http/mutes.h). */
#include "automation/http/http_mutes.h"

#include "core/topics/alarm_topic.h"
#include "front/access.h"
#include "front/http/http.h"
#include "automation/http/mutes.h"
#include "front/releases.h"
#include "front/render.h"
#include "base/span.h"
#include "automation/http/routes.h"

struct listing {
    struct conn *conn;
    struct buf  *out;
    uint32_t     count;
};

/* The filter of a mute names topics, so the client needs the right to all of them. */
static void
render_mute(void *ctx, struct mute m)
{
    struct listing *l      = ctx;
    struct buf      states = {0};
    char            until[WALL_TEXT_BYTES];
    buf_sayf(&states, ALARM_TOPICS "%.*s/#", STR_ARG(m.alarm));
    bool is_shown = m.filter.n > 0 ? conn_may_read_all(l->conn, m.filter)
                                   : conn_may_subscribe(l->conn, buf_str(&states));
    buf_fini(&states);
    if (!is_shown)
        return;
    wall_text(m.until, until);
    buf_sayf(l->out, "%s{\"alarm\":\"%.*s\",\"until\":\"%s\"", l->count++ > 0 ? "," : "",
             STR_ARG(m.alarm), until);
    if (m.filter.n > 0) {
        render(l->out, STR(",\"topic\":"));
        render_text(l->out, m.filter);
    }
    render(l->out, STR("}"));
}

uint32_t
http_mutes_render(struct conn *c, struct buf *out)
{
    struct listing l = {c, out, 0};
    render(out, STR("\"muted\":["));
    server_visit_mutes(conn_server(c), render_mute, &l);
    render(out, STR("]"));
    return l.count;
}

/* A misspelt `topic` would mute all topics, so no parameter is ignored. */
#define USAGE                                                                                      \
    "the parameters are `topic`, and for POST `for`, each at most once, as in "                    \
    "?for=2h&topic=cellar/freezer"

enum { TOPIC, FOR };
static const struct http_param rows[] = {
    [TOPIC] = HTTP_PARAM(
        "topic", FILTER, "a topic or filter; without it, all topics",
        .wrong = "topic must be a topic or a filter, percent-encoded, as in topic=home/%23"),
    [FOR] = HTTP_PARAM("for", DURATION, "a time from 1s to 365d", .min = 1000, .max = 365 * DAY_MS,
                       .is_required = true,
                       .wrong       = "for must be a time from 1s to 365d, as in for=2h"),
};
const struct http_params http_mute_params = {HTTP_ROWS(rows), .form = FORM_ALWAYS, .unknown = USAGE,
                                             .repeated = USAGE};
const struct http_params http_unmute_params = {rows, .count = FOR, .form = FORM_ALWAYS,
                                               .unknown = USAGE, .repeated = USAGE};

static void
reply_to_change(struct conn *c, struct http_conn *h, enum err e)
{
    static const struct {
        enum err    err;
        uint16_t    status;
        const char *code, *text;
    } refusals[] = {
        {ERR_NOTFOUND, 404, "not_found",
         "no alarm has this name: 'hearsay status' lists the sections"},
        {ERR_LIMIT, 507, "too_many", "an alarm can have 64 mutes: use a filter with wildcards"},
        {ERR_INVALID, 400, "bad_parameter",
         "a mute of more topics covers this one: end that mute instead"},
        {ERR_UNAVAILABLE, 503, "not_ready",
         "the broker has not caught up yet: try again in a moment"},
        {ERR_FULL, 507, "disk_full",
         "the disk is full, fails or hangs: check it, or ask another broker"},
    };
    if (e == ERR_REFUSED) {
        http_reply_problem(c, h, 409, "older_broker",
                           server_find_known_older_member(conn_server(c), RELEASE_0_4_0));
        return;
    }
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
        if (refusals[i].err == e) {
            http_reply_problem(c, h, refusals[i].status, refusals[i].code, refusals[i].text);
            return;
        }
    struct buf body = {0};
    render(&body, STR("{"));
    http_mutes_render(c, &body);
    render(&body, STR("}\n"));
    http_reply(c, h, &(struct http_said){.status = 200, .type = HTTP_JSON, .body = buf_str(&body)});
    buf_fini(&body);
}

static enum err
change_mute(struct conn *c, struct http_conn *h, const struct http_ask *ask, bool is_mute)
{
    struct server        *s = conn_server(c);
    struct http_arguments a = {0};
    struct mute m = {str_cut(ask->param, 0, str_index(ask->param, '/')), STR(""), server_wall(s)};
    http_params_parse(c, ask, is_mute ? &http_mute_params : &http_unmute_params, &a);
    const char *wrong = a.problem.detail;
    m.filter          = http_value_or(&a.value[TOPIC], "");
    if (!wrong && a.value[TOPIC].text.p && client_filter_problem(m.filter))
        wrong = rows[TOPIC].wrong;
    if (!wrong && is_mute && !a.value[FOR].text.p)
        wrong = "say for how long the alarm is to be muted, as in ?for=2h";
    m.until.ms += wrong ? 0 : (int64_t)a.value[FOR].number;
    if (!str_eq(str_cut(ask->param, m.alarm.n, ask->param.n), STR("/mute")))
        http_reply_problem(c, h, 404, "not_found", "the path is /alarms/NAME/mute");
    else if (wrong)
        http_reply_problem(c, h, 400, "bad_parameter", wrong);
    else
        reply_to_change(c, h, is_mute ? server_mute(s, m) : server_unmute(s, m.alarm, m.filter));
    return ERR_OK;
}

enum err
http_mute(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    return change_mute(c, h, ask, true);
}

enum err
http_unmute(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    return change_mute(c, h, ask, false);
}

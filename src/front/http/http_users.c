/* http_users.c - the requests behind `hearsay user`: GET /users, and all of /users/{name}.
 *
 * A change to a user is published as one or more records (front/access.h), and the request is
 * answered when all of them are stored. */
#include "front/http/http.h"

#include "base/utf8.h"
#include "codec/http_url.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "front/render.h"

enum err
http_users(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct server *s   = conn_server(c);
    struct buf          *out = &h->text;
    (void)ask;
    buf_reset(out);
    render(out, STR("{\"users\":["));
    server_list_users(s, out);
    render(out, server_is_open(s) ? STR("],\"anonymous\":\"all\"")
                                  : STR("],\"anonymous\":\"restricted\""));
    render(out, STR(",\"warnings\":["));
    const char *warning = server_access_warning(s);
    if (warning)
        render_text(out, str_of(warning));
    render(out, STR("]}\n"));
    http_reply_json(c, h, buf_str(out));
    return ERR_OK;
}

#define BAD_ESCAPE "a % must be followed by two hex digits"

enum { PUBLISH, SUBSCRIBE, CLIENT_ID };
static const struct http_param rows[] = {
    [PUBLISH] =
        HTTP_PARAM("publish", FILTER, "a topic; give either this or subscribe", .is_single = true),
    [SUBSCRIBE] = HTTP_PARAM("subscribe", FILTER, "a topic or a filter", .is_single = true),
    [CLIENT_ID] = HTTP_PARAM("client_id", NAME, "the MQTT client id, for rules that use it",
                             .is_single = true),
};
const struct http_params http_user_check_params = {
    HTTP_ROWS(rows), .bad_escape = {400, "bad_parameter", BAD_ESCAPE}};

/* Returns NULL, or what is wrong with the request.  The strings in *q may point into `room`. */
static const char *
read_question(const struct http_arguments *a, uint8_t room[HTTP_HEAD_BYTES_MAX],
              struct right_question *q)
{
    q->is_publish = a->value[PUBLISH].text.p;
    q->topic      = a->value[q->is_publish ? PUBLISH : SUBSCRIBE].text;
    q->client     = http_value_or(&a->value[CLIENT_ID], "");
    /* The client need not exist, so only the topic can show that a '+' means a space. */
    if (a->value[CLIENT_ID].spaced.p && str_holds(q->topic, a->value[CLIENT_ID].spaced))
        q->client = a->value[CLIENT_ID].spaced;
    if (!a->value[PUBLISH].text.p == !a->value[SUBSCRIBE].text.p)
        return "give either ?publish=TOPIC or ?subscribe=FILTER";
    if (http_url_decode(a->ask->param, room, &q->user) != ERR_OK)
        return BAD_ESCAPE;
    if (!utf8_is_valid(q->client))
        return "client_id must be UTF-8";
    return q->is_publish ? client_topic_problem(q->topic) : client_filter_problem(q->topic);
}

enum err
http_user_check(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    static const char *const extent_name[] = {"none", "some", "all"};
    uint8_t                  room[HTTP_HEAD_BYTES_MAX];
    struct right_question    question;
    struct buf               reason, *out = &h->text;
    struct http_arguments    a;
    if (!http_params_read(c, ask, &http_user_check_params, &a))
        return ERR_OK;
    const char *problem = read_question(&a, room, &question);
    if (problem) {
        http_reply_problem(c, h, 400, "bad_parameter", problem);
        return ERR_OK;
    }
    buf_init(&reason, 0);
    buf_reset(out);
    enum right_extent extent = server_explain_right(conn_server(c), &question, &reason);
    buf_sayf(out, "{\"allowed\":\"%s\",\"reason\":", extent_name[extent]);
    render_text(out, buf_str(&reason));
    render(out, STR("}\n"));
    buf_fini(&reason);
    http_reply_json(c, h, buf_str(out));
    return ERR_OK;
}

static void
reply_refusal(struct conn *c, struct http_conn *h, enum err e, const char *why)
{
    if (e == ERR_INVALID)
        http_reply_problem(c, h, 400, "bad_user", why);
    else if (e == ERR_NOTFOUND)
        http_reply_problem(c, h, 404, "not_found", "there is no user of this name: see /users");
    else if (e == ERR_STALE)
        http_reply_problem(c, h, 409, "exists",
                           "there is a user of this name: change it with 'hearsay user set'");
    else if (e == ERR_REFUSED)
        http_reply_problem(
            c, h, 409, "older_broker",
            why ? why
                : "a broker of an older release is reachable, and would serve everybody: "
                  "'hearsay status' names it; upgrade it first");
    else if (e == ERR_LIMIT)
        http_reply_problem(c, h, 507, "too_many", "there are 100,000 users: remove some first");
    else {
        struct http_problem p = http_publish_problem(c, e);
        http_reply_problem(c, h, p.status, p.code, p.detail);
    }
}

/* Starts the change.  If that succeeds, http_users_answer() sends the answer later. */
static enum err
change_user(struct conn *c, struct http_conn *h, const struct http_ask *ask, struct user_change *of)
{
    uint8_t     room[HTTP_HEAD_BYTES_MAX];
    const char *why = NULL;
    if (http_url_decode(ask->param, room, &of->name) != ERR_OK) {
        http_reply_problem(c, h, 400, "bad_request",
                           "a % in the path must be followed by two hex digits");
        return ERR_OK;
    }
    enum err e = server_change_user(c, of, HTTP_REF_USER, &h->user_answers, &why);
    if (e == ERR_BUSY) {
        h->busy = false; /* the same request is handled again */
        return e;
    }
    h->user_waits   = e == ERR_OK;
    h->user_removed = of->remove;
    if (e != ERR_OK)
        reply_refusal(c, h, e, why);
    return ERR_OK;
}

enum err
http_user(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct json_members m;
    const char         *why = NULL;
    struct user_change  of  = {.object = ask->body};
    if (json_parse(ask->body, &m, &why) != ERR_OK) {
        http_reply_problem(c, h, 400, "bad_user", why);
        return ERR_OK;
    }
    const struct json_value *add = json_given(&m, STR("add"));
    if (add && !json_bool(add, &of.add)) {
        http_reply_problem(c, h, 400, "bad_user", "\"add\" must be true or false");
        return ERR_OK;
    }
    return change_user(c, h, ask, &of);
}

enum err
http_user_remove(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    return change_user(c, h, ask, &(struct user_change){.object = STR("{}"), .remove = true});
}

void
http_users_answer(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    h->user_answers--;
    if (!h->user_waits)
        return; /* a record of an interrupted attempt, or of a change that has failed */
    if (o->err != ERR_OK) {
        h->user_waits = false;
        reply_refusal(c, h, o->err, NULL);
    } else if (h->user_answers == 0) {
        h->user_waits = false;
        http_reply_json(
            c, h, h->user_removed ? STR("{\"removed\":true}\n") : STR("{\"changed\":true}\n"));
    }
}

/* http_hooks.c - POST /hooks/NAME/test makes a hook post a made-up message. */
#include "front/http/http.h"

#include "base/mem.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "automation/hooks/hook_sample.h"
#include "automation/http/routes.h"

/* Returns NULL, or the mistake.  `room` has as many bytes as the request's body. */
static const char *
read_sample(struct str request, uint8_t *room, struct hook_sample *sample)
{
    struct json_members members;
    const char         *why;
    if (request.n == 0)
        return NULL;
    if (json_parse(request, &members, &why) != ERR_OK)
        return why;
    for (const struct json_member *m = members.at; m < members.at + members.count; m++) {
        struct str *text = str_eq(m->key, STR("topic"))  ? &sample->topic
                           : str_eq(m->key, STR("body")) ? &sample->body
                                                         : NULL;
        if (!text || !json_text(&m->value, room, text) || text->n == 0)
            return "a test takes only the keys topic and body, each with a text that is not empty";
        room += m->value.raw.n;
    }
    return sample->topic.n > 0 ? topic_problem(sample->topic) : NULL;
}

static void
send_result(struct conn *c, int status, const char *problem)
{
    struct http_conn *h = conn_state(c);
    if (problem) {
        http_reply_problem(c, h, 409, "test_failed", problem);
        return;
    }
    buf_reset(&h->text);
    buf_sayf(&h->text, "{\"status\":%d}\n", status);
    http_reply_json(c, h, buf_str(&h->text));
}

enum err
http_hook_test(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct hook_sample sample = {.hook = str_cut(ask->param, 0, str_index(ask->param, '/'))};
    if (!str_eq(str_cut(ask->param, sample.hook.n, ask->param.n), STR("/test"))) {
        http_reply_problem(c, h, 404, "not_found", "to test a hook, send POST /hooks/NAME/test");
        return ERR_OK;
    }
    if (conn_is_anonymous(
            c)) { /* on an open broker, everybody has the rights of an administrator */
        http_reply_problem(c, h, 403, "forbidden",
                           "a test needs an administrator who has logged in: log in, or run "
                           "'hearsay hook test NAME --data DIR' on the broker's machine");
        return ERR_OK;
    }
    uint8_t    *room = mem_new(ask->body.n + 1);
    const char *why  = read_sample(ask->body, room, &sample);
    enum err    e    = why ? ERR_INVALID : server_post_sample(c, &sample, send_result, &why);
    mem_free(room);
    if (e == ERR_NOTFOUND)
        http_reply_problem(c, h, 404, "not_found", why);
    else if (e == ERR_BUSY)
        http_reply_problem(c, h, 409, "test_failed", why);
    else if (e != ERR_OK)
        http_reply_problem(c, h, 400, "bad_parameter", why);
    return ERR_OK;
}

/* http_config.c - GET /config shows the options in force, and POST /reload reads them again. */
#include "front/http/http.h"

#include "front/reload.h"
#include "front/render.h"

enum err
http_config(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)ask;
    buf_reset(&h->text);
    server_render_config(conn_server(c), &h->text);
    http_reply_json(c, h, buf_str(&h->text));
    return ERR_OK;
}

static void
send_result(struct conn *c, const struct reload_result *result)
{
    struct http_conn *h = conn_state(c);
    if (result->problem[0] != '\0') {
        http_reply_problem(c, h, 409, "not_reloaded", result->problem);
        return;
    }
    buf_reset(&h->text);
    render(&h->text, STR("{\"log\":"));
    render(&h->text, result->log);
    render(&h->text, STR("}\n"));
    http_reply_json(c, h, buf_str(&h->text));
}

enum err
http_reload(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)h, (void)ask;
    server_ask_for_reload(c, false, send_result);
    return ERR_OK;
}

enum err
http_reload_and_shrink(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)h, (void)ask;
    server_ask_for_reload(c, true, send_result);
    return ERR_OK;
}

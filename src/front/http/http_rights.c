/* http_rights.c - answers GET /rights, which tells a client its own rights.
 *
 * The page calls it first, and then makes only requests that the broker allows.  If it tried them
 * out instead, each visit would add to the refusals in which operators look for their devices. */
#include "front/http/http.h"

#include "front/access.h"
#include "front/render.h"
#include "front/stranger.h"
#include "front/layer.h"

enum err
http_rights(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)ask;
    const bool is_admitted    = !conn_needs_login(c);
    const bool may_read       = is_admitted && conn_may_subscribe(c, STR("#"));
    bool       has_statistics = false;
    LAYERS_EACH (l, conn_server(c), has_statistics)
        has_statistics |= l->has_statistics(conn_server(c));
    const struct {
        const char *name;
        bool        value;
    } members[] = {
        {"read", may_read},
        {"statistics", may_read && has_statistics},
        {"monitor", is_admitted && conn_has_right(c, RIGHT_MONITOR)},
        {"admin", is_admitted && conn_has_right(c, RIGHT_ADMIN)},
    };
    buf_reset(&h->text);
    render(&h->text, STR("{\"user\":"));
    render_text(&h->text, conn_is_anonymous(c) ? STR("") : conn_user(c));
    for (size_t i = 0; i < sizeof members / sizeof *members; i++)
        buf_sayf(&h->text, ",\"%s\":%s", members[i].name, members[i].value ? "true" : "false");
    if (has_statistics && is_admitted && conn_may_subscribe(c, STR("$influx/#")))
        render(&h->text, STR(",\"points\":true"));
    if (conn_is_viewer(c))
        render(&h->text, STR(",\"viewer\":true"));
    if (conn_has_denied_topics(c))
        render(&h->text, STR(",\"restricted\":true"));
    render(&h->text, STR("}\n"));
    http_reply_json(c, h, buf_str(&h->text));
    return ERR_OK;
}

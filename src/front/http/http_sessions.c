/* http_sessions.c - GET /sessions: lists the MQTT sessions of this broker.
 *
 * The list comes in parts of `limit` sessions.  A part that is not the last has a number in "next",
 * which the client passes as ?from= to continue.  ?client= shows the session of a single client
 * id. */
#include "front/http/http.h"

#include "codec/http_url.h"
#include "front/http/http_param.h"
#include "front/render.h"

enum { SESSIONS = 100, SESSIONS_MOST = 1000 };

struct sessions_query {
    uint64_t   limit, from;
    struct str client;
    bool       is_one; /* `client` was given */
};

static bool
is_other_limit(struct str value, const void *ctx)
{
    uint64_t n;
    (void)ctx;
    return str_to_u64(value, &n) && n >= 1 && n <= SESSIONS_MOST && n != SESSIONS;
}

static bool
is_later_part(struct str value, const void *ctx)
{
    uint64_t n;
    (void)ctx;
    return str_to_u64(value, &n) && n > 0;
}

/* Reads the parameters; the client id is decoded into `room`.  Returns NULL, or the error
 * message. */
static const char *
read_query(struct str query, uint8_t *room, struct sessions_query *ask)
{
    static const struct http_param known[] = {HTTP_PARAM("limit", is_other_limit),
                                              HTTP_PARAM("from", is_later_part),
                                              HTTP_PARAM("client", http_param_is_not_empty)};
    struct str                     value;
    const char *typo = http_near_miss(query, STR(""), known, sizeof known / sizeof *known, NULL);
    *ask             = (struct sessions_query){.limit = SESSIONS};
    if (typo)
        return typo;
    if (http_query_find(query, STR("limit"), &value) &&
        (!str_to_u64(value, &ask->limit) || ask->limit < 1 || ask->limit > SESSIONS_MOST))
        return "limit must be a number from 1 to 1000";
    if (http_query_find(query, STR("from"), &value) && !str_to_u64(value, &ask->from))
        return "from must be the `next` of the part before";
    ask->is_one = http_query_find(query, STR("client"), &value);
    if (ask->is_one && http_url_decode(value, room, &ask->client) != ERR_OK)
        return "a % in a parameter must be followed by two hex digits";
    return NULL;
}

enum err
http_sessions(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct mqtt_server *home = server_mqtt(conn_server(c));
    struct buf               *out  = &h->text;
    uint8_t                   room[HTTP_HEAD_BYTES_MAX];
    struct sessions_query     what;
    const char               *wrong = read_query(ask->request->query, room, &what);
    uint64_t                  next  = 0;
    if (wrong) {
        http_reply_problem(c, h, 400, "bad_parameter", wrong);
        return ERR_OK;
    }
    buf_reset(out);
    render(out, STR("{\"sessions\":["));
    if (what.is_one)
        (void)mqtt_server_show_session(home, c, what.client, out);
    else
        next = mqtt_server_list_sessions(home, c, (size_t)what.from, (uint32_t)what.limit, out);
    render(out, STR("],\"next\":"));
    if (next > 0)
        render_u64(out, next);
    else
        render(out, STR("null"));
    render(out, STR(",\"total\":"));
    render_u64(out, mqtt_server_counts(home).sessions);
    render(out, STR("}\n"));
    http_reply(c, h, &(struct http_said){.status = 200, .type = HTTP_JSON, .body = buf_str(out)});
    return ERR_OK;
}

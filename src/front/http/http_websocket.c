/* http_websocket.c - the opening handshake of a WebSocket (RFC 6455, section 4.2).
 *
 * An MQTT client sends a GET of any path with "Upgrade: websocket".  After the answer 101, the
 * connection switches to the MQTT front.  That frees the HTTP state, which the handler reports by
 * returning STALE.  A WebSocket at /stream stays with the HTTP front (http_socket.h). */
#include "front/http/http.h"

#include "front/http/http_socket.h"
#include "front/render.h"
#include "front/websocket.h"

/* Each list ends with NULL. */
static const char *const mqtt_protocols[]   = {"mqtt", "mqttv3.1", NULL};
static const char *const stream_protocols[] = {HTTP_SOCKET_PROTOCOL, NULL};

/* Sets *picked to the first subprotocol that the client offers and `known` has.  Returns false if
 * there is none.  *offers says whether the client offered any subprotocol at all. */
static bool
pick_protocol(const struct http_headers *h, const char *const *known, struct str *picked,
              bool *offers)
{
    *offers = false;
    for (uint32_t i = 0; i < h->count; i++) {
        struct str list = h->at[i].value;
        if (!str_eq_nocase(h->at[i].name, STR("Sec-WebSocket-Protocol")))
            continue;
        while (str_next_item(&list, picked)) {
            *offers = true;
            for (const char *const *name = known; *name; name++)
                if (str_eq(*picked, str_of(*name)))
                    return true;
        }
    }
    return false;
}

static bool
asks_for(const struct http_request *r, const char *const *known)
{
    struct str picked;
    bool       offers;
    return r->method == METHOD_GET && http_asks_upgrade(r, STR("websocket")) &&
           pick_protocol(&r->headers, known, &picked, &offers);
}

bool
http_asks_for_mqtt(const struct http_request *r)
{
    return asks_for(r, mqtt_protocols);
}

bool
http_asks_for_stream(const struct http_request *r)
{
    return asks_for(r, stream_protocols);
}

static void
write_header(struct buf *out, struct str name, struct str value)
{
    render(out, name);
    render(out, STR(": "));
    render(out, value);
    render(out, STR("\r\n"));
}

/* Returns true if `key` has the length and the padding of 16 bytes in base64. */
static bool
is_websocket_key(struct str key)
{
    enum { KEY_LETTERS = 24 };
    return key.n == KEY_LETTERS && key.p[KEY_LETTERS - 1] == '=';
}

/* Answers with 101 and returns true, or refuses the request.  `purpose` is for a request that asks
 * for no upgrade. */
static bool
accept_upgrade(struct conn *c, struct http_conn *h, const struct http_ask *ask,
               const char *const *known, const char *purpose)
{
    const struct http_headers *headers = &ask->request->headers;
    const struct http_header   upgrade = {STR("Upgrade"), STR("websocket")},
                             version   = {STR("Sec-WebSocket-Version"), STR("13")};
    struct str key = {0}, is = {0}, picked;
    bool       offers;
    if (ask->as.head || !http_asks_upgrade(ask->request, upgrade.value)) {
        const struct http_problem problem = {426, "upgrade_required", purpose};
        http_reply_problem_with(c, h, &problem, &upgrade);
        return false;
    }
    if (!http_header_find(headers, version.name, &is) || !str_eq(is, version.value)) {
        static const struct http_problem problem = {426, "upgrade_required",
                                                    "the version of WebSocket must be 13"};
        const struct http_header         extra[] = {upgrade, version};
        buf_reset(&h->text);
        http_problem_text(c, &h->as, &h->text, &problem, (struct mark){0});
        http_reply(c, h,
                   &(struct http_said){.status      = problem.status,
                                       .type        = HTTP_PROBLEM,
                                       .body        = buf_str(&h->text),
                                       .extra       = extra,
                                       .extra_count = 2});
        return false;
    }
    bool speaks = pick_protocol(headers, known, &picked, &offers);
    if (!http_header_find(headers, STR("Sec-WebSocket-Key"), &key) || !is_websocket_key(key) ||
        (offers && !speaks)) {
        http_reply_problem(c, h, 400, "bad_request",
                           offers && !speaks ? "the subprotocol of the WebSocket must be mqtt or "
                                               "mqttv3.1, or " HTTP_SOCKET_PROTOCOL " at /stream"
                                             : "Sec-WebSocket-Key must be 16 bytes in base64");
        return false;
    }
    struct buf *out = conn_out(c);
    render(out, STR("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n"));
    write_header(out, upgrade.name, upgrade.value);
    if (speaks)
        write_header(out, STR("Sec-WebSocket-Protocol"), picked);
    render(out, STR("Sec-WebSocket-Accept: "));
    websocket_accept(out, key);
    render(out, STR("\r\n\r\n"));
    return true;
}

enum err
http_mqtt(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (!accept_upgrade(c, h, ask, mqtt_protocols,
                        "this path is for MQTT clients, which send Upgrade: websocket"))
        return ERR_OK;
    conn_switch(c, &front_mqtt_web, ask->rest);
    return ERR_STALE;
}

enum err
http_socket(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (accept_upgrade(c, h, ask, stream_protocols,
                       "this path is for a WebSocket with the subprotocol " HTTP_SOCKET_PROTOCOL))
        http_socket_begin(c, h, ask);
    return ERR_OK;
}

/* http_websocket.c - the opening handshake for MQTT over WebSocket (RFC 6455, section 4.2).
 *
 * A client sends a GET of any path with "Upgrade: websocket".  After the answer 101, the
 * connection switches to the MQTT front.  That frees the HTTP state, which the handler reports by
 * returning STALE. */
#include "front/http/http.h"

#include "front/render.h"
#include "front/websocket.h"

static const struct str protocol[] = {{(const uint8_t *)"mqtt", 4},
                                      {(const uint8_t *)"mqttv3.1", 8}};

/* Sets *picked to the first subprotocol that the client offers and the broker speaks.  Returns
 * false if there is none.  *offers says whether the client offered any subprotocol at all. */
static bool
pick_protocol(const struct http_headers *h, struct str *picked, bool *offers)
{
    *offers = false;
    for (uint32_t i = 0; i < h->count; i++) {
        struct str list = h->at[i].value;
        if (!str_eq_nocase(h->at[i].name, STR("Sec-WebSocket-Protocol")))
            continue;
        while (str_next_item(&list, picked)) {
            *offers = true;
            if (str_eq(*picked, protocol[0]) || str_eq(*picked, protocol[1]))
                return true;
        }
    }
    return false;
}

bool
http_asks_for_mqtt(const struct http_request *r)
{
    struct str picked;
    bool       offers;
    return r->method == METHOD_GET && http_asks_upgrade(r, STR("websocket")) &&
           pick_protocol(&r->headers, &picked, &offers);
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

enum err
http_mqtt(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct http_headers *headers = &ask->request->headers;
    const struct http_header   upgrade = {STR("Upgrade"), STR("websocket")},
                             version   = {STR("Sec-WebSocket-Version"), STR("13")};
    struct str key = {0}, is = {0}, picked;
    bool       offers;
    if (ask->as.head || !http_asks_upgrade(ask->request, upgrade.value)) {
        static const struct http_problem problem = {
            426, "upgrade_required",
            "this path is for MQTT clients, which send Upgrade: websocket"};
        http_reply_problem_with(c, h, &problem, &upgrade);
        return ERR_OK;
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
        return ERR_OK;
    }
    bool speaks = pick_protocol(headers, &picked, &offers);
    if (!http_header_find(headers, STR("Sec-WebSocket-Key"), &key) || !is_websocket_key(key) ||
        (offers && !speaks)) {
        http_reply_problem(c, h, 400, "bad_request",
                           offers && !speaks
                               ? "the subprotocol of the WebSocket must be mqtt or mqttv3.1"
                               : "Sec-WebSocket-Key must be 16 bytes in base64");
        return ERR_OK;
    }
    struct buf *out = conn_out(c);
    render(out, STR("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n"));
    write_header(out, upgrade.name, upgrade.value);
    if (speaks)
        write_header(out, STR("Sec-WebSocket-Protocol"), picked);
    render(out, STR("Sec-WebSocket-Accept: "));
    websocket_accept(out, key);
    render(out, STR("\r\n\r\n"));
    conn_switch(c, &front_mqtt_web, ask->rest);
    return ERR_STALE;
}

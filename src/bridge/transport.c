#include "bridge/transport.h"

#include "codec/base64.h"
#include "codec/http_response.h"
#include "front/websocket.h"
#include "io/entropy.h"
#include "io/tls.h"

#include <stdio.h>

enum { PIECE_BYTES = 64 << 10, SWITCHING_PROTOCOLS = 101 };

/* Encryption fails only after TLS has failed or ended, which transport_receive() reports. */
static void
send_plain(struct transport *t, struct str plain, struct buf *wire)
{
    enum err e = t->tls ? tls_encrypt(t->tls, plain, wire) : buf_add(wire, plain);
    (void)e;
}

static void
flush_plain(struct transport *t, struct buf *wire)
{
    if (t->plain_out.n == 0 || (t->tls && !tls_is_ready(t->tls)))
        return;
    send_plain(t, buf_str(&t->plain_out), wire);
    buf_reset(&t->plain_out);
}

static void
request_upgrade(struct transport *t, const struct bridge_url *url)
{
    const uint64_t nonce[] = {entropy_u64(), entropy_u64()};
    buf_sayf(&t->plain_out,
             "GET %.*s HTTP/1.1\r\nHost: %.*s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
             "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: mqtt\r\nSec-WebSocket-Key: ",
             STR_ARG(url->path), STR_ARG(url->authority));
    size_t key_at = t->plain_out.n;
    CHECK(base64_encode(&t->plain_out, (struct str){(const uint8_t *)nonce, sizeof nonce}) ==
          ERR_OK);
    websocket_accept(&t->accept, str_cut(buf_str(&t->plain_out), key_at, t->plain_out.n));
    buf_sayf(&t->plain_out, "\r\n\r\n");
    t->websocket = websocket_new_client(entropy_u64);
}

void
transport_open(struct transport *t, const struct bridge_settings *settings,
               const struct bridge_url *url, struct buf *wire)
{
    buf_init(&t->in, 0);
    buf_init(&t->out, 0);
    buf_init(&t->plain_in, 0);
    buf_init(&t->plain_out, 0);
    buf_init(&t->accept, 0);
    if (url->has_tls)
        t->tls = tls_new_client(settings->tls,
                                *settings->server_name ? settings->server_name : url->host,
                                settings->alpn);
    if (url->has_websocket)
        request_upgrade(t, url);
    transport_receive(t, STR(""), wire);
}

void
transport_close(struct transport *t)
{
    tls_destroy(t->tls);
    websocket_free(t->websocket);
    buf_fini(&t->in);
    buf_fini(&t->out);
    buf_fini(&t->plain_in);
    buf_fini(&t->plain_out);
    buf_fini(&t->accept);
    *t = (struct transport){0};
}

/* Empties t->accept once the answer to the upgrade is complete and right. */
static enum transport_result
read_upgrade(struct transport *t)
{
    struct http_response response;
    struct str           accept;
    size_t               used;
    const char          *why;
    enum err e = http_response_decode(buf_str(&t->plain_in), &t->head_seen, &response, &used, &why);
    if (e == ERR_MORE && t->plain_in.n <= HTTP_HEAD_BYTES_MAX)
        return TRANSPORT_OK;
    if (e == ERR_OK && response.status != SWITCHING_PROTOCOLS) {
        snprintf(t->problem, sizeof t->problem,
                 "it refused the WebSocket with HTTP status %u; check the path of the url",
                 response.status);
        return TRANSPORT_FAILED;
    }
    if (e != ERR_OK || !http_header_find(&response.headers, STR("sec-websocket-accept"), &accept) ||
        !str_eq(accept, buf_str(&t->accept))) {
        snprintf(t->problem, sizeof t->problem,
                 "it does not speak WebSocket; check the scheme and port of the url");
        return TRANSPORT_FAILED;
    }
    buf_consume(&t->plain_in, used);
    buf_reset(&t->accept);
    return TRANSPORT_OK;
}

static enum transport_result
read_websocket(struct transport *t)
{
    enum transport_result result = t->accept.n > 0 ? read_upgrade(t) : TRANSPORT_OK;
    if (t->accept.n > 0)
        return result;
    enum err e = websocket_receive(t->websocket, buf_str(&t->plain_in), &t->in, &t->plain_out);
    buf_reset(&t->plain_in);
    return e == ERR_OK ? TRANSPORT_OK : TRANSPORT_ENDED;
}

enum transport_result
transport_receive(struct transport *t, struct str bytes, struct buf *wire)
{
    struct buf *plain = t->websocket ? &t->plain_in : &t->in;
    enum err    e     = t->tls ? tls_receive(t->tls, bytes, plain, wire) : buf_add(plain, bytes);
    if (e == ERR_PROTO) {
        snprintf(t->problem, sizeof t->problem, "TLS failed: %s; %s", tls_problem(t->tls),
                 tls_has_wrong_name(t->tls)
                     ? "its certificate is for another name: check the url, or set the option "
                       "server-name to a name in that certificate"
                     : "check the url, its certificate, and the options ca-file and cert-file");
        return TRANSPORT_FAILED;
    }
    enum transport_result result = t->plain_in.n > 0 ? read_websocket(t) : TRANSPORT_OK;
    flush_plain(t, wire);
    return result == TRANSPORT_OK && e != ERR_OK ? TRANSPORT_ENDED : result;
}

bool
transport_send(struct transport *t, struct buf *wire)
{
    if (t->out.n == 0 || t->accept.n > 0 || (t->tls && !tls_is_ready(t->tls)))
        return false;
    struct str piece = str_cut(buf_str(&t->out), 0, PIECE_BYTES);
    if (t->websocket)
        websocket_send(t->websocket, piece, &t->plain_out);
    else
        send_plain(t, piece, wire);
    flush_plain(t, wire);
    buf_consume(&t->out, piece.n);
    return true;
}

/* transport.h - carries the MQTT bytes of a bridge inside TLS, a WebSocket, both or neither.
 *
 * The module does no I/O.  Each call appends the bytes for the socket to `wire`. */
#ifndef SERVER_BRIDGE_TRANSPORT_H
#define SERVER_BRIDGE_TRANSPORT_H

#include "bridge/settings.h"

enum transport_result {
    TRANSPORT_OK,
    TRANSPORT_ENDED,  /* the far side has closed TLS or the WebSocket */
    TRANSPORT_FAILED, /* see `problem` */
};

struct transport {
    struct buf in, out; /* MQTT bytes that have arrived, and those that wait to be sent */
    char       problem[200];

    struct tls       *tls;
    struct websocket *websocket;
    struct buf        plain_in, plain_out; /* between TLS and the WebSocket */
    struct buf        accept; /* the expected Sec-WebSocket-Accept, until it has come */
    size_t            head_seen;
};

/* Begins the handshakes.  MQTT bytes may be added to `out` at once. */
void transport_open(struct transport *t, const struct bridge_settings *settings,
                    const struct bridge_url *url, struct buf *wire);
/* Frees everything.  The transport may also be zeroed, or closed already. */
void transport_close(struct transport *t);
/* Takes bytes from the socket.  `in` may grow, whatever the result. */
enum transport_result transport_receive(struct transport *t, struct str bytes, struct buf *wire);
/* Sends the next piece of `out`.  Returns false if there is none, or during the handshakes. */
bool transport_send(struct transport *t, struct buf *wire);

#endif

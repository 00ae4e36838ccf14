/* web.c - MQTT over WebSocket.
 *
 * Incoming frames are unwrapped before the MQTT code sees the bytes.  The MQTT code writes plain
 * packets to the conn's output, and they are wrapped in frames just before they are sent.  So the
 * packet handlers need not know about WebSocket.
 *
 * Each packet gets a frame of its own, because Paho for C reads one packet from a frame, and reads
 * the next only when more bytes arrive. */
#include "base/varint.h"
#include "front/mqtt/entry/packets.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/preparse.h"
#include "front/websocket.h"

/* Wraps the unframed packets in the conn's output, except for those that have to be held back. */
static void
frame_output(struct conn *c, struct mqtt_conn *m)
{
    struct buf *out = conn_out(c), packets = {0};
    mqtt_hold(c, m);
    CHECK(buf_add(&packets, str_cut(buf_str(out), m->web_framed, out->n)) == ERR_OK);
    out->n = m->web_framed;
    mqtt_sys_count_sent(mqtt_server_of(c), m->version, buf_str(&packets));
    for (struct str rest = buf_str(&packets); rest.n > 0;) {
        uint64_t length = 0;
        size_t   head   = 1 + varint_get(str_cut(rest, 1, rest.n), &length);
        size_t   end    = head + (size_t)length;
        size_t   later  = end > rest.n ? end - rest.n : 0; /* a large payload follows */
        conn_write(c, str_cut(rest, 0, end));
        websocket_frame_before(out, m->web_framed, later);
        m->web_framed = out->n;
        rest          = str_cut(rest, end, rest.n);
    }
    buf_fini(&packets);
    m->released_bytes = 0;
}

static enum err
receive_frames(struct conn *c, struct str s)
{
    struct mqtt_conn *m       = conn_state(c);
    struct buf       *payload = &mqtt_server_of(c)->payload, answers = {0};
    buf_reset(payload);
    enum err end             = websocket_receive(m->web, s, payload, &answers);
    enum err e               = payload->n > 0 ? mqtt_receive(c, buf_str(payload)) : ERR_OK;
    bool has_waiting_packets = e == ERR_OK && m->is_paused && (m->session || !m->is_connect_last);
    if (answers.n > 0 && has_waiting_packets && websocket_was_closed(m->web)) {
        websocket_postpone_end(m->web, buf_str(&answers));
        end = ERR_OK;
    } else if (answers.n > 0) {
        frame_output(c, m);
        conn_write(c, buf_str(&answers));
        m->web_framed = conn_out(c)->n;
    }
    buf_fini(&answers);
    if (end != ERR_OK && !websocket_was_closed(m->web))
        conn_report_closing(
            c, "bad_websocket_frame",
            "it sent a text frame or a malformed frame; send MQTT in binary WebSocket frames");
    return e != ERR_OK ? e : end;
}

/* The input has up to three parts: the rest of a frame that began earlier, frames that a connection
 * thread has already unwrapped, and whatever follows those. */
enum err
mqtt_web_receive(struct conn *c, struct str s)
{
    const struct mqtt_conn *m = conn_state(c);
    struct str              payload;
    size_t                  rest_bytes;
    if (!conn_parsed(c) || !websocket_find_next(m->web, &rest_bytes) || rest_bytes >= s.n)
        return receive_frames(c, s);
    enum err e  = rest_bytes > 0 ? receive_frames(c, str_cut(s, 0, rest_bytes)) : ERR_OK;
    s           = str_cut(s, rest_bytes, s.n);
    size_t used = e == ERR_OK ? mqtt_parsed_frames(c, s, &payload) : 0;
    if (used > 0)
        e = mqtt_receive(c, payload);
    return e == ERR_OK && used < s.n ? receive_frames(c, str_cut(s, used, s.n)) : e;
}

void
mqtt_web_on_flush(struct conn *c, struct buf *out)
{
    struct mqtt_conn *m = conn_state(c);
    (void)out;
    frame_output(c, m);
    m->web_framed = 0;
}

void
mqtt_web_on_finishing(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    mqtt_on_finishing(c);
    frame_output(c, m);
    websocket_end(m->web, conn_out(c));
    m->web_framed = conn_out(c)->n;
}

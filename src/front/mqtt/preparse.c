#include "front/mqtt/preparse.h"

#include "front/mqtt/mqtt.h"
#include "front/websocket.h"

/* The most packets pre-parsed from one read, because a result takes far more memory than the
 * shortest packet. */
enum { PACKETS_MAX = 1024 };

static void
parse_packets(struct str bytes, struct parsed *p)
{
    struct mqtt_packet packet;
    size_t             used;
    for (uint32_t i = 0; i < PACKETS_MAX; i++) {
        if (mqtt_get(bytes, p->by.version, bytes.n, &packet, &used) != ERR_OK)
            return;
        parsed_add(p, str_cut(bytes, 0, used), &packet, sizeof packet);
        bytes = str_cut(bytes, used, bytes.n);
    }
}

/* Pre-parses WebSocket input.  The first result is the payload of the frames, and the following
 * results are the packets in that payload. */
static void
parse_frames(struct str bytes, struct parsed *p)
{
    size_t     used    = websocket_unwrap_frames(bytes, &p->texts);
    struct str payload = buf_str(&p->texts);
    if (payload.n == 0)
        return;
    parsed_add(p, str_cut(bytes, 0, used), &payload, sizeof payload);
    parse_packets(payload, p);
}

size_t
mqtt_missing_bytes(const struct conn *c)
{
    const struct mqtt_conn *m = conn_state(c);
    struct mqtt_packet      p;
    size_t                  length = 0;
    if (m->in.n == 0 || m->is_paused || !m->session ||
        mqtt_get(buf_str(&m->in), m->version, mqtt_limits_of(c)->packet_bytes, &p, &length) !=
            ERR_MORE)
        return 0;
    return length > m->in.n ? length - m->in.n : 0;
}

struct parser
mqtt_parser(const struct conn *c)
{
    const struct mqtt_conn *m       = conn_state(c);
    size_t                  missing = mqtt_missing_bytes(c);
    if (!m->session || (m->in.n > 0 && missing == 0))
        return (struct parser){0};
    return (struct parser){.parse = parse_packets, .skip_bytes = missing, .version = m->version};
}

struct parser
mqtt_web_parser(const struct conn *c)
{
    const struct mqtt_conn *m = conn_state(c);
    size_t                  rest_bytes;
    if (!m->session || !websocket_find_next(m->web, &rest_bytes))
        return (struct parser){0};
    return (struct parser){.parse = parse_frames, .skip_bytes = rest_bytes, .version = m->version};
}

size_t
mqtt_parsed_frames(const struct conn *c, struct str in, struct str *payload)
{
    return parsed_take(conn_parsed(c), parse_frames, in, payload);
}

bool
mqtt_parsed_get(const struct conn *c, struct str in, struct mqtt_packet *p, size_t *used)
{
    const struct mqtt_conn *m = conn_state(c);
    *used = parsed_take(conn_parsed(c), m->web ? parse_frames : parse_packets, in, p);
    return *used > 0 && m->session && *used <= mqtt_limits_of(c)->packet_bytes;
}

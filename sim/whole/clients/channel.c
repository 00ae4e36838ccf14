#include "sim/whole/clients/channel.h"

#include "base/mem.h"

#include <stdio.h>

static void
flush_output(void *channel)
{
    struct channel *ch = channel;
    if (ch->line && ch->output.n > 0)
        line_send(ch->line, buf_str(&ch->output));
    buf_reset(&ch->output);
}

static void
on_opened(void *channel)
{
    struct channel *ch = channel;
    if (ch->events->opened)
        ch->events->opened(ch);
}

static void
on_bytes(void *channel, struct str bytes)
{
    struct channel *ch = channel;
    struct packet   p;
    size_t          used;
    enum err        e = ERR_MORE;
    CHECK(buf_add(&ch->input, bytes) == ERR_OK);
    while (ch->line && (e = packet_decode(buf_str(&ch->input), ch->version, &p, &used)) == ERR_OK) {
        if (world_is_tracing() && p.type != MQTT_PINGRESP)
            world_trace("%s < %c: %s", ch->name, 'A' + (int)ch->broker, packet_describe(&p));
        ch->events->packet(ch, &p);
        buf_consume(&ch->input, used);
    }
    if (e == ERR_PROTO)
        world_violation("packets_are_valid", "%s got a malformed packet with the first byte 0x%02X",
                        ch->name, buf_str(&ch->input).p[0]);
}

static void
on_closed(void *channel, enum line_end why)
{
    struct channel *ch = channel;
    ch->line           = NULL;
    if (why != LINE_REFUSED)
        world_trace("%s < %c: the connection %s", ch->name, 'A' + (int)ch->broker,
                    why == LINE_ENDED ? "is closed" : "breaks");
    if (ch->events->closed)
        ch->events->closed(ch);
}

struct channel *
channel_open(const char *name, uint32_t site, uint32_t broker, uint8_t version,
             const struct channel_events *events, void *owner)
{
    static const struct line_events line_events = {on_opened, on_bytes, on_closed};
    struct channel                 *ch          = mem_new(sizeof *ch);

    *ch = (struct channel){.owner   = owner,
                           .name    = name,
                           .broker  = broker,
                           .version = version,
                           .events  = events,
                           .flush   = {.fire = flush_output, .ctx = ch}};
    buf_init(&ch->input, 0);
    buf_init(&ch->output, 0);
    ch->line = line_open(site, broker, &line_events, ch);
    return ch;
}

bool
channel_send(struct channel *ch, uint16_t id, const char *format, ...)
{
    char          text[1024];
    struct fields f;
    va_list       args;
    if (!ch->line)
        return true;
    va_start(args, format);
    CHECK(vsnprintf(text, sizeof text, format, args) < (int)sizeof text);
    va_end(args);
    fields_parse(&f, str_of(text));
    packet_encode(&ch->output, ch->version, &f, id);
    world_timer_set_us(&ch->flush, 0);
    if (id != 0 && !fields_has(&f, "id"))
        world_trace("%s > %c: %s id=%u", ch->name, 'A' + (int)ch->broker, text, id);
    else if (packet_type_of(f.type) != MQTT_PINGREQ)
        world_trace("%s > %c: %s", ch->name, 'A' + (int)ch->broker, text);
    return fields_unused(&f) == NULL;
}

void
channel_end(struct channel *ch, void (*end)(struct line *l))
{
    if (!ch->line)
        return;
    flush_output(ch);
    world_trace("%s > %c: the client %s", ch->name, 'A' + (int)ch->broker,
                end == line_close   ? "closes the connection"
                : end == line_reset ? "resets the connection"
                                    : "vanishes");
    end(ch->line);
    ch->line = NULL;
}

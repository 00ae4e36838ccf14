/* channel.h - one MQTT connection of a simulated client.  It sends packets that are given as text
 * (packet.h), decodes those of the broker, and writes both to the trace.  Packets that are sent at
 * the same instant leave in one piece. */
#ifndef SIM_WHOLE_CLIENTS_CHANNEL_H
#define SIM_WHOLE_CLIENTS_CHANNEL_H

#include "sim/whole/clients/packet.h"
#include "sim/whole/world.h"

struct channel;

struct channel_events {
    void (*opened)(struct channel *ch); /* may be NULL */
    void (*packet)(struct channel *ch, const struct packet *p);
    /* The broker or the network has ended the connection, or has refused it.  May be NULL. */
    void (*closed)(struct channel *ch);
};

/* A channel is never freed, so its owner may end it from one of its events. */
struct channel {
    void        *owner;
    const char  *name;
    uint32_t     broker;
    uint8_t      version;
    struct line *line; /* NULL once the connection has ended */

    const struct channel_events *events;
    struct buf                   input, output;
    struct world_timer           flush;
};

/* `name` and `events` are borrowed. */
struct channel *channel_open(const char *name, uint32_t site, uint32_t broker, uint8_t version,
                             const struct channel_events *events, void *owner);

/* Sends a packet, with `id` as its packet id unless the text has one.  Returns false if the text
 * has a field that such a packet does not take.  Does nothing if the connection has ended. */
bool channel_send(struct channel *ch, uint16_t id, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Sends what waits, and calls `end`: line_close(), line_reset() or line_vanish().  No event
 * follows. Does nothing if the connection has ended. */
void channel_end(struct channel *ch, void (*end)(struct line *l));

#endif

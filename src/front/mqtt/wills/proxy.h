/* proxy.h - lets a peer store the wills and will records that this broker's disk does not take.
 *
 * The peers publish the wills of a dead broker from its records (wills.h).  But a broker with a
 * full, hanging or overdue disk still has its clients, and only that broker sees them die.  So it
 * sends each will that it owes to the coordinator, twice a second, until the coordinator answers
 * that the will is stored.  The coordinator makes the will a last word of its own (states.h), and
 * recognises a repeat or an outdated will by its rank.
 *
 * The ill broker may die, too, so its records have to follow its clients.  Every broker lists the
 * will records that it has changed, until the changes are on its disk.  If the disk refuses them or
 * takes seconds, the broker sends the present state of these records to an able peer, which writes
 * or deletes them.  Such a record names the client's broker under "at".  Older releases would take
 * the writer for that broker, so all members have to be newer than 0.4.0.
 *
 * A will waits for the broker's own disk if no member is able, if the coordinator runs 0.4.0 or an
 * earlier release, or if the will does not fit into a frame.  docs/internals/PEER.md has the
 * format. */
#ifndef FRONT_MQTT_WILLS_PROXY_H
#define FRONT_MQTT_WILLS_PROXY_H

#include "front/mqtt/wills/states.h"

struct proxy_state *will_proxy_new(void);
void                will_proxy_free(struct proxy_state *p);
/* Reports that the record of this will is to be written or deleted. */
void will_proxy_note_change(struct mqtt_server *mqtt, uint64_t client, uint64_t id);
/* Call this each second.  Forgets the changes that are stored, and passes on the overdue ones. */
void will_proxy_tick(struct mqtt_server *mqtt);

/* The requests of one run of the timer in states.c. */
struct will_proxy {
    struct addr coordinator;
    size_t      bytes_left; /* 0: no further request is sent */
};

/* Does this broker's work as a proxy, and finds out whether it needs one itself. */
struct will_proxy will_proxy_begin(struct mqtt_server *mqtt);
/* Passes on a last word that is not stored, unless it is a birth. */
void will_proxy_request(struct mqtt_server *mqtt, struct will_proxy *proxy,
                        const struct last_word *w);

#endif

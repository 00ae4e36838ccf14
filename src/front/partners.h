/* partners.h - the brokers that divide work groups and shared subscriptions among themselves, with
 * an engine whose brokers store nothing.
 *
 * Such brokers come and go freely, and several of them may have the same host name and port.  So a
 * partner is one process, and is known only by its nonce.  The partners are the PARTNERS_MAX
 * brokers that have run longest.  A further broker refuses workers and shared subscriptions until
 * one of the partners has gone. */
#ifndef FRONT_PARTNERS_H
#define FRONT_PARTNERS_H

#include "front/front.h"

#include <string.h>

struct mqtt_server;

enum { PARTNERS_MAX = 32 }; /* the dispatcher of work groups has room for so many members */

struct partners {
    bool has_records; /* this broker's copy of the records is current */
    /* This broker is a partner, has the current records, and has had the time to hear the others.
     */
    bool     is_active;
    uint64_t changes; /* rises whenever `is_active` or the list changes */
    uint32_t count;
    uint64_t nonce[PARTNERS_MAX]; /* the other partners */
};

/* Returns NULL with the embedded engine, whose brokers are the members of server_cluster(). */
const struct partners *server_partners(const struct server *s);

/* The engine calls this when `changes` has risen. */
void mqtt_server_on_partners_changed(struct mqtt_server *mqtt);

/* Returns the address under which this process gets and sends frames.  No socket has it. */
static inline struct addr
partner_address(uint64_t nonce)
{
    struct addr a = {.family = 6};
    memcpy(a.ip, &nonce, sizeof nonce);
    return a;
}

/* Returns true if server_visible_vector() is recent enough to serve as the beginning of a new
 * group or share.  Otherwise the engine looks up the end of the log, and the function calls
 * conn_wait_for_engine(); ask again when the connection is resumed. */
bool server_knows_log_end(struct conn *c);
/* Stops reading from the connection, and calls its front's resume() in a later turn. */
void conn_wait_for_engine(struct conn *c);

#endif

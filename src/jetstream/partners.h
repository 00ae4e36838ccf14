/* partners.h - follows the processes of the other brokers, and sends frames to them.
 *
 * A broker that has loaded the records puts the Lamport time of that moment into its heartbeats, as
 * its "rank".  The PARTNERS_MAX brokers with the lowest ranks are the partners (front/partners.h).
 * A broker of an earlier release has no rank, so nobody waits for it.  The heartbeats also carry
 * the "release", as the number of its row in releases.def.
 *
 * A frame is a NATS message on the subject "hearsay.CLUSTER.frames.TO.FROM", which has the nonces
 * of both brokers.  It is neither stored nor acknowledged. */
#ifndef SERVER_JETSTREAM_PARTNERS_H
#define SERVER_JETSTREAM_PARTNERS_H

#include "core/types/types_release.h"
#include "front/partners.h"
#include "jetstream/jetstream_private.h"

struct process {
    uint64_t    nonce, rank; /* the rank 0 stands for none */
    uint64_t    release;     /* its enum release_number; 0.4.0 and earlier send none */
    struct addr addr;
    char        host[HOST_BYTES_MAX + 1];
    /* Ticks since its last heartbeat.  Unlike a time, they do not grow while this broker stands
     * still or has no connection, and so could not have heard it. */
    uint32_t silent_ticks;
    bool     is_partner;
};

struct js_partners {
    struct partners list;
    struct process  self, *other;
    uint32_t        other_count;
    uint32_t        connected_ticks;
};

void js_partners_init(struct jetstream *js);
void js_partners_fini(struct jetstream *js);
/* Subscribes to frames.  Call it for each new connection, before the first heartbeat. */
void js_partners_on_up(struct jetstream *js);
/* Takes a heartbeat.  Returns true if the process was unknown, and should get one in return. */
bool js_partners_on_heartbeat(struct jetstream *js, const struct process *sender, bool is_leaving);
/* Gives this broker its rank. */
void js_partners_join(struct jetstream *js);
/* Forgets the processes that have been silent for 6 s. */
void js_partners_tick(struct jetstream *js);
/* Has this broker the current records, and has it had the time to hear the others? */
bool js_partners_are_known(const struct jetstream *js);
/* Returns this or another process, or NULL. */
const struct process *js_find_process(const struct jetstream *js, uint64_t nonce);
/* Has the process been heard in the last 3.5 s?  For this broker: has it had a connection? */
bool process_is_reachable(const struct process *p);

/* Implements services.find_older_broker. */
const struct addr *js_find_older_broker(const struct server *s, enum release_number needed);
/* Implements services.send_frame for an address from partner_address(). */
bool js_send_frame(struct server *s, const struct addr *to, struct str text);
/* Passes a frame to its module. */
void js_on_frame(struct jetstream *js, const struct nats_message *m);

#endif

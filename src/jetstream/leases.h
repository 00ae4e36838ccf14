/* leases.h - which brokers are alive, and which one leads.
 *
 * A lease is a record that its holder writes again every second:
 *
 *     lease/broker/NONCE   the process with this nonce is alive
 *     lease/leader         names the broker that does the work of a coordinator
 *
 * A lease has expired when a broker has watched it for 5 s without a change, so no two clocks are
 * compared.  That broker may then take the leader's lease, with compare-and-set.  The old leader
 * has stopped leading a second earlier.  The new one has all records that precede its lease. */
#ifndef SERVER_JETSTREAM_LEASES_H
#define SERVER_JETSTREAM_LEASES_H

#include "jetstream/records.h"

#define LEASE_RECORDS "lease/"

struct js_leader {
    uint64_t    nonce, epoch; /* the epoch rises with each new leader */
    struct addr addr;
    struct str  origin; /* valid until the caller returns to the loop */
};

void js_leases_init(struct jetstream *js);
void js_leases_fini(struct jetstream *js);
/* Renews this broker's leases, and takes the leader's if it is free. */
void js_leases_tick(struct jetstream *js);
void js_leases_on_record(struct jetstream *js, const struct record *r);
/* Gives up this broker's leases for good, without waiting for an answer.  With `leaves_work`,
 * its own lease stays and expires, so that the leader cleans up as after a crash. */
void js_leases_release(struct jetstream *js, bool leaves_work);

/* Sets *leader, or returns false if no broker leads as far as this one knows. */
bool js_leader(const struct jetstream *js, struct js_leader *leader);
/* These implement server_leads() and server_is_lost(). */
bool js_leads(const struct server *s);
bool js_is_lost(const struct server *s, struct str origin, uint64_t ms);
/* Returns for how long the process is certain not to have renewed its lease. */
uint64_t js_broker_silent_ms(const struct jetstream *js, uint64_t nonce);
/* Returns the nonce of a process whose lease has not changed for `ms`, or 0. */
uint64_t js_find_dead_broker(const struct jetstream *js, uint64_t ms);
/* Deletes the lease of a dead process. */
void js_forget_broker(struct jetstream *js, uint64_t nonce);

#endif

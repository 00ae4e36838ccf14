/* work.h - runs work groups, delayed messages, shares, bridges and hooks on the JetStream engine.
 *
 * These modules are those of the embedded engine, and no JetStream consumer is involved.  This file
 * opens them, passes their records on, and implements server/services.h for them:
 *
 *     their state              records.h
 *     the coordinator          the leader of leases.h
 *     the other brokers        partners.h
 *     reading the log          sessions.c, and fetch.h for single messages
 *
 * A job is done only when the record that says so is stored by a majority of the servers.  So a
 * fault can repeat a job, but cannot lose it. */
#ifndef SERVER_JETSTREAM_WORK_H
#define SERVER_JETSTREAM_WORK_H

#include "front/partners.h"

struct jetstream;
struct record;

void js_work_init(struct jetstream *js);
/* Ends the sessions of the groups.  Call it while the loop still exists. */
void js_work_stop(struct jetstream *js);
void js_work_fini(struct jetstream *js);
void js_work_tick(struct jetstream *js);
/* Ignores the records of other modules. */
void js_work_on_record(struct jetstream *js, const struct record *r);

/* The first call polls all logs and returns false.  A later one for the same connection returns
 * true once the logs that are up have answered. */
bool js_work_knows_heads(struct conn *c);

#endif

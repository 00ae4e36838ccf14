/* inspect.h - what an operator can find out about brokers: their status and their files. */
#ifndef SIM_WHOLE_CLIENTS_INSPECT_H
#define SIM_WHOLE_CLIENTS_INSPECT_H

#include "sim/whole/clients/caller.h"

/* Returns the broker with an address such as "broker-a:3000", or ALL_BROKERS if there is none. */
uint32_t inspect_broker_of(struct str address);

/* Asks a broker for its coordinator.  Returns ALL_BROKERS if it has none or does not answer. */
uint32_t inspect_coordinator(struct caller *c, uint32_t broker);

/* Runs the world until all brokers that run are ready, are linked with each other, and agree on a
 * coordinator that runs.  Returns false if `limit_ms` passed first. */
bool inspect_await_cluster(struct caller *c, uint64_t limit_ms);

typedef void inspect_row(void *ctx, const struct str *columns);
/* Runs a query on a copy of the broker's file, and calls on_row() with the columns of each row.
 * Returns false if the broker has no file or the query fails. */
bool inspect_file(uint32_t broker, const char *sql, inspect_row *on_row, void *ctx);
/* Does the same with the committed rows of statistics.db. */
bool inspect_statistics(uint32_t broker, const char *sql, inspect_row *on_row, void *ctx);

/* Appends the body with which POST /users/NAME adds a user, with further `members` or "". */
void inspect_write_user(struct buf *out, const char *secret, const char *members);

#endif

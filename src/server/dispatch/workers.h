/* workers.h - who works for a group, at all brokers.  Each knows only its own workers, so
 * the others in reach are asked; one that does not answer in time has none. */
#ifndef SERVER_DISPATCH_WORKERS_H
#define SERVER_DISPATCH_WORKERS_H

#include "server/server_private.h"

struct worker_queries {
    struct list       questions, replies;
    uint64_t          numbers;
    struct loop_timer timer;
};
struct worker_queries *dispatch_worker_queries(const struct server *s);

void workers_open(struct server *s);
/* What the worker is called: its user, where it has one, and its address. */
void workers_set_name(struct conn *c);
/* Questions leave, and what was found is told. */
void workers_turn(struct server *s);
void workers_close(struct server *s);

#endif

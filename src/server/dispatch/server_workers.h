/* server_workers.h - who works for a group, at all brokers.  Each knows only its own workers, so
 * the others in reach are asked; one that does not answer in time has none. */
#ifndef SERVER_DISPATCH_SERVER_WORKERS_H
#define SERVER_DISPATCH_SERVER_WORKERS_H

#include "server/server_private.h"

struct crew {
    struct list       questions, replies;
    uint64_t          numbers;
    struct loop_timer timer;
};
struct crew *server_groups_crew(const struct server *s);

void server_workers_open(struct server *s);
/* What the worker is called: its user, where it has one, and its address. */
void server_name_worker(struct conn *c);
/* Questions leave, and what was found is told. */
void server_workers_turn(struct server *s);
void server_workers_close(struct server *s);

#endif

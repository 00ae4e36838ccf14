/* hooks.h - posts the messages of some topics to HTTP endpoints, one for each [hook "NAME"].
 *
 * A hook is a work group (front/hook_group.h) whose only worker makes HTTP requests
 * (hook_sender.h).  So the log is the hook's queue, and the position, attempts and dead letters
 * are replicated as for any group.  Of the brokers that have the section, sections/runner.h
 * chooses one to run the worker.
 *
 * Any broker with the section creates the group if it is missing, so that the hook misses no
 * message while a runner is being chosen.  Only the runner changes the group; otherwise brokers
 * with different files would overwrite each other's options without end.  Removing the section
 * leaves the group, and with it the position. */
#ifndef SERVER_HOOKS_HOOKS_H
#define SERVER_HOOKS_HOOKS_H

#include "base/buf.h"

struct batch;
struct server;

/* Call it in each turn of the loop, after dispatch_turn().  sections/reconciler.h adds, changes and
 * removes the hooks. */
void hooks_turn(struct server *s);
/* Implements layer.on_batch_stored. */
void hooks_on_batch(struct server *s, struct batch *batch, uint64_t lsn);
/* Frees all hooks.  Call it while the loop and the work groups still exist. */
void hooks_close(struct server *s);

#endif

/* workers.h - names the workers of a group, and writes and reads lists of them.
 *
 * A broker's list has the form "BROKER COUNT (MESSAGES AGO_MS NAME)... ", with at most
 * GROUP_WORKERS_SHOWN_MAX entries.  Every field ends with a space.  BROKER and NAME are written as
 * "BYTES TEXT ". */
#ifndef SERVER_DISPATCH_WORKERS_H
#define SERVER_DISPATCH_WORKERS_H

#include "front/groups.h"

/* Sets the name under which the connection appears in lists of workers: "USER@ADDRESS", or only the
 * address if the client is anonymous. The address is the client's IP address and port. A name that
 * does not fit in GROUP_WORKER_BYTES is truncated. The name is kept only while the connection waits
 * for a group's messages or holds a lease, so call this after the wait has begun, as
 * server_group_wait() does. For an MQTT worker, server_group_work() then replaces the name with the
 * client id. */
void workers_set_name(struct conn *c);
/* Appends this broker's list: the worker that holds the message `of`, or all workers if its stream
 * is 0. */
void workers_write_list(const struct server *s, struct group *g, struct mark of, struct buf *text);
/* Overwrites *all, unless it is NULL, with the lists in `text`.  Returns the number of workers. */
uint64_t workers_read_lists(const struct server *s, struct str text, struct group_workers *all);

#endif

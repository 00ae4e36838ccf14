/* workers.h - finds out which workers a work group has in the whole cluster.
 *
 * Each broker knows only its own workers. When a front calls server_find_workers()
 * (front/groups.h), this broker sends a question to every reachable broker and merges the answers
 * with its own list. A broker that does not answer within one second is treated as having no
 * workers. */
#ifndef SERVER_DISPATCH_WORKERS_H
#define SERVER_DISPATCH_WORKERS_H

#include "server/server_private.h"

struct worker_queries {
    /* `questions` holds this broker's open questions. `replies` holds the questions of other
     * brokers that this broker has yet to answer. */
    struct list       questions, replies;
    uint64_t          numbers; /* the number given to the newest of this broker's questions */
    struct loop_timer timer;   /* for the earliest timeout; an answer does not stop it */
};
/* Returns the server's state of this module, which is part of the dispatch state. It exists
 * from dispatch_open() until dispatch_close(). All functions here need
 * it, and run on the loop's thread. */
struct worker_queries *dispatch_worker_queries(const struct server *s);

/* Initialises the state, without any questions. dispatch_open() calls it. */
void workers_open(struct server *s);
/* Sets the name under which the connection appears in lists of workers: "USER@ADDRESS", or only the
 * address if the client is anonymous. The address is the client's IP address and port. A name that
 * does not fit in GROUP_WORKER_BYTES is truncated. The name is kept only while the connection waits
 * for a group's messages or holds a lease, so call this after the wait has begun, as
 * server_group_wait() does. For an MQTT worker, server_group_work() then replaces the name with the
 * client id. */
void workers_set_name(struct conn *c);
/* Answers the questions of other brokers, and sends this broker's new questions. Once all brokers
 * that were asked have answered a question, or the time is up, it calls the `found` callback of
 * server_find_workers(), unless the connection is closing or gone. The list of workers is valid
 * only during that callback. The callback may call server_find_workers() again.
 *
 * dispatch_turn() calls this function after dispatch_wake(). A new question, a frame from another
 * broker and the timer each call dispatch_wake(). */
void workers_turn(struct server *s);
/* Frees all open questions and replies, without calling the fronts. It does not stop the timer;
 * dispatch_close() calls it after the loop is gone. */
void workers_close(struct server *s);

#endif

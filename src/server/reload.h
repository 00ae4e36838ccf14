/* reload.h - reloads the options, the certificates and the peers file of a running broker.
 *
 * The options change all at once or not at all.  If they are refused, the old ones are applied
 * again, so that a mistake in the file does not keep a renewed certificate out.
 *
 * The result of a reload is what it has logged: each module reports its own trouble, and the first
 * error marks the reload as refused.  If the reload has closed links, its result is complete only
 * when it is known which members it has cut off (peers/cut_off.h). */
#ifndef SERVER_RELOAD_H
#define SERVER_RELOAD_H

#include "base/buf.h"
#include "io/loop.h"

struct server;

struct reloads {
    struct loop_timer timer;              /* set while clients wait */
    struct buf        waiters;            /* an array of struct waiter */
    bool              shrinks_statistics; /* one of the waiters confirms lowered limits */
    /* of the last reload */
    struct loop_timer conclusion; /* set until its result is complete */
    struct buf        askers;     /* the waiters that get this result */
    struct wall       time;
    char              problem[1024];
    struct buf        log;
    uint32_t          kept_count;
};

void reloads_init(struct server *s);
void reloads_fini(struct reloads *r);

void server_reload(struct server *s);

/* ---- server.c ---- */

/* Checks what the configuration reader cannot, before a start and before a reload. */
MUST_USE enum err server_check_options(struct server *s, struct buf *problem);
/* Passes the options, which must have been checked, to all modules. */
void server_apply_options(struct server *s);
void server_reopen_log_file(const struct server *s);

#endif

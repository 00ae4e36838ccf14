/* leftovers.h - deletes the records of work groups that were removed.
 *
 * Every broker that works for a group writes records of its progress. These would stay in the store
 * forever after the group is removed. This module keeps a list of removed groups, reads their
 * records in the background, one group at a time, and publishes deletions for them. leftovers.c
 * explains which broker deletes which record. */
#ifndef SERVER_DISPATCH_LEFTOVERS_H
#define SERVER_DISPATCH_LEFTOVERS_H

#include "base/map.h"
#include "server/server_private.h"

enum cleanup_wait { CLEANUP_NOW, CLEANUP_RETRY, CLEANUP_OTHERS, CLEANUP_WAITS };

struct leftovers {
    struct server    *server;
    struct map        by_group;             /* removed groups that may still have records */
    struct list       queue[CLEANUP_WAITS]; /* the same groups; each queue is sorted by due time */
    uint64_t          reading; /* id of the group whose records are being read; 0: none */
    struct loop_timer timer;
    struct loop_timer forget; /* frees the memory of groups that ended long ago */
};

/* Initialises `all` with an empty list. `all` keeps the pointer `s`, and must not be moved. The
 * module runs on the loop's thread, driven by its own timer. */
void leftovers_init(struct leftovers *all, struct server *s);
/* Frees the list. It cancels neither the timer nor a read, so call it only after the engine's
 * threads and the loop have ended. Records that are not deleted yet are found again at the next
 * start. */
void leftovers_fini(struct leftovers *all);
/* Schedules a cleanup if the record ends a group, or belongs to a group that has ended, and ignores
 * any other record. Call it after the record has been passed to groups_on_record().
 *
 * The cleanup runs later, from the timer, and is repeated after a second if it fails. It deletes
 * this broker's own records at once, and those of other brokers once the removal is an hour old.
 * The record that ended the group always stays. */
void leftovers_on_record(struct leftovers *all, const struct record *r);

#endif

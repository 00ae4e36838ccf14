/* leftovers.h - deletes the records of work groups that were removed.
 *
 * Every broker that works for a group writes records of its progress. These would stay in the store
 * forever after the group is removed. This module keeps a list of removed groups, reads their
 * records in the background, one group at a time, and publishes deletions for them. leftovers.c
 * explains which broker deletes which record. */
#ifndef SERVER_DISPATCH_LEFTOVERS_H
#define SERVER_DISPATCH_LEFTOVERS_H

#include "server/server_private.h"

struct leftovers {
    struct server    *server;
    struct list       groups;  /* removed groups that may still have records */
    uint64_t          reading; /* id of the group whose records are being read; 0: none */
    struct loop_timer timer;
};

/* Initialises `all` with an empty list. */
void leftovers_init(struct leftovers *all, struct server *s);
/* Frees the list. Records that are not deleted yet are found again at the next start. */
void leftovers_fini(struct leftovers *all);
/* Schedules a cleanup if the record ends a group, or belongs to a group that has ended. Call it
 * after the record has been passed to groups_on_record(). */
void leftovers_on_record(struct leftovers *all, const struct record *r);

#endif

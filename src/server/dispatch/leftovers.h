/* leftovers.h - deletes the records of work groups that were removed. */
#ifndef SERVER_DISPATCH_LEFTOVERS_H
#define SERVER_DISPATCH_LEFTOVERS_H

#include "server/server_private.h"

struct leftovers {
    struct server    *server;
    struct list       groups;  /* that have ended, and may still have records */
    uint64_t          reading; /* the records of this group; 0: of none */
    struct loop_timer timer;
};

void leftovers_init(struct leftovers *all, struct server *s);
void leftovers_fini(struct leftovers *all);
/* After groups_on_record(). */
void leftovers_on_record(struct leftovers *all, const struct record *r);

#endif

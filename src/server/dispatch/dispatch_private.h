/* dispatch_private.h - what dispatch.c and pending_takes.c share.
 *
 * A reader reads the log for a work group, with a session that has no conn. */
#ifndef SERVER_DISPATCH_DISPATCH_PRIVATE_H
#define SERVER_DISPATCH_DISPATCH_PRIVATE_H

#include "server/dispatch/recent.h"
#include "server/dispatch/dispatch.h"
#include "server/dispatch/leftovers.h"
#include "server/dispatch/workers.h"

enum reader_kind { READER_DISPATCH, READER_BACKLOG, READER_GRANT, READER_DEAD_LETTER };

struct granted_msg {
    struct mark mark;
    uint64_t    lsn; /* 0: not known */
    uint32_t    attempt;
    bool        is_found;
};

struct reader {
    struct list         in, awake; /* all; those that may have something */
    enum reader_kind    kind;
    uint64_t            session; /* 0: a run that has not needed one yet */
    uint64_t            group;
    uint64_t            worker;      /* RUN; GROUP: who counts */
    uint64_t            take_serial; /* RUN: its serial */
    bool                is_at_end;
    const char         *reason; /* DEAD */
    struct granted_msg *wanted;
    uint32_t            count, left;
    uint32_t            next; /* all that are wanted before it were found */
    struct mono         until;
    struct recent       recent; /* GROUP */
};

struct dispatch {
    struct groups    *groups;
    struct pool       readers;
    struct list       all, awake;
    struct loop_timer tick;
    bool              has_work;
    bool              has_yielded; /* the last turn did nothing, so that a batch was sealed first */
    uint64_t          take_serial; /* so many there were */
    struct worker_queries worker_queries;
    struct leftovers      leftovers;
    size_t                recent_bytes;
};

/* ---- dispatch.c ---- */

/* It has no session yet.  NULL: there are too many readers. */
struct reader *reader_new(struct server *s, uint64_t group, enum reader_kind kind);
/* Opens its session at `lsn` if that is in memory, else behind `from`, or at `since` if `from` is
 * empty.  False: there are too many sessions. */
bool reader_subscribe(struct server *s, struct reader *r, const struct vector *from,
                      struct wall since, uint64_t lsn);
void reader_end(struct server *s, struct reader *r);
/* The reader that hands out the messages of the group; NULL: another broker does. */
struct reader *reader_of_group(const struct server *s, struct group *g);
/* False: nothing now. */
bool reader_pull(struct server *s, struct reader *r, struct entry *e);
/* A dead letter that was sent back gets the topic that it had at first. */
void reader_restore_topic(const struct group *g, struct entry *e);

/* ---- pending_takes.c ---- */

/* GIVE or BURY joins the run `next`, which is started first if the message does not fit in. */
void grant_add(struct server *s, struct reader *next, const struct group_action *act);
/* `like` is empty afterwards. */
void grant_start(struct server *s, struct reader *collected);
void grant_read(struct server *s, struct reader *r);
/* The messages that it has not found go to other workers. */
void grant_give_back(struct server *s, struct reader *r);
/* OVER: the worker waits no more, but messages that are on their way to it still come. */
void pending_take_on_group_ended(const struct server *s, const struct group_action *act);

#endif

/* server_readers.h - what server_groups.c and server_shifts.c share.
 *
 * A reader reads the log for a work group, with a session that has no conn. */
#ifndef SERVER_DISPATCH_SERVER_READERS_H
#define SERVER_DISPATCH_SERVER_READERS_H

#include "server/dispatch/recent.h"
#include "server/dispatch/server_groups.h"
#include "server/dispatch/server_leftovers.h"
#include "server/dispatch/server_workers.h"

enum reader_kind { READS_GROUP, COUNTS_GROUP, READS_RUN, READS_DEAD };

struct wanted {
    struct mark mark;
    uint64_t    lsn; /* 0: not known */
    uint32_t    attempt;
    bool        is_found;
};

struct reader {
    struct list      in, awake; /* all; those that may have something */
    enum reader_kind kind;
    uint64_t         session; /* 0: a run that has not needed one yet */
    uint64_t         group;
    uint64_t         worker; /* RUN; GROUP: who counts */
    uint64_t         shift;  /* RUN: its serial */
    bool             is_at_end;
    const char      *reason; /* DEAD */
    struct wanted   *wanted;
    uint32_t         count, left;
    uint32_t         next; /* all that are wanted before it were found */
    struct mono      until;
    struct recent    recent; /* GROUP */
};

struct group_home {
    struct groups    *groups;
    struct pool       readers;
    struct list       all, awake;
    struct loop_timer tick;
    bool              has_news;
    bool              has_yielded; /* the last turn did nothing, so that a batch was sealed first */
    uint64_t          shifts;      /* so many there were */
    struct crew       crew;
    struct leftovers  leftovers;
    size_t            recent_bytes;
};

/* ---- server_groups.c ---- */

/* It has no session yet.  NULL: there are too many readers. */
struct reader *reader_new(struct server *s, uint64_t group, enum reader_kind kind);
/* Opens its session at `lsn` if that is in memory, else behind `from`, or at `since` if `from` is
 * empty.  False: there are too many sessions. */
bool reader_begin(struct server *s, struct reader *r, const struct vector *from, struct wall since,
                  uint64_t lsn);
void reader_end(struct server *s, struct reader *r);
/* The reader that hands out the messages of the group; NULL: another broker does. */
struct reader *reader_of(const struct server *s, struct group *g);
/* False: nothing now. */
bool reader_pull(struct server *s, struct reader *r, struct entry *e);
/* A dead letter that was sent back gets the topic that it had at first. */
void reader_restore_topic(const struct group *g, struct entry *e);

/* ---- server_shifts.c ---- */

/* GIVE or BURY joins the run `next`, which is started first if the message does not fit in. */
void shift_add(struct server *s, struct reader *next, const struct group_act *act);
/* `like` is empty afterwards. */
void shift_start_run(struct server *s, struct reader *like);
void shift_read_run(struct server *s, struct reader *r);
/* The messages that it has not found go to other workers. */
void shift_give_back(struct server *s, struct reader *r);
/* OVER: the worker waits no more, but messages that are on their way to it still come. */
void shift_over(const struct server *s, const struct group_act *act);

#endif

/* server_readers.h - what server_groups.c and server_shifts.c share.
 *
 * A reader reads the log for a work group, with a session that has no conn. */
#ifndef SERVER_SERVER_READERS_H
#define SERVER_SERVER_READERS_H

#include "server/server_groups.h"
#include "server/server_workers.h"

enum reader_kind { READS_GROUP, COUNTS_GROUP, READS_RUN, READS_DEAD };

struct wanted {
    struct mark mark;
    uint32_t    attempt;
    bool        is_found;
};

struct reader {
    struct list      in, awake; /* all; those that may have something */
    enum reader_kind kind;
    uint64_t         session, group;
    uint64_t         worker; /* RUN; GROUP: who counts */
    uint64_t         shift;  /* RUN: its serial */
    bool             is_at_end;
    const char      *reason; /* DEAD */
    struct wanted   *wanted;
    uint64_t         lsn; /* RUN: of the first that is wanted; 0: not known */
    uint32_t         count, left;
    struct mono      until;
};

struct group_home {
    struct groups    *groups;
    struct pool       readers;
    struct list       all, awake;
    struct loop_timer tick;
    bool              has_news;
    uint64_t          shifts; /* so many there were */
    struct crew       crew;
};

/* ---- server_groups.c ---- */

/* NULL: there are too many readers, or sessions. */
struct reader *reader_open(struct server *s, const struct group *g, enum reader_kind kind,
                           const struct vector *from, struct wall since, uint64_t lsn);
void           reader_end(struct server *s, struct reader *r);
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

/* groups_figures.h - what operators see of a work group: its figures, and its warnings.
 *
 * The dispatcher works the figures out, and sends them to all brokers once a second (struct
 * group_status).  Most follow from the log and the group's progress, so each dispatcher arrives at
 * the same ones.  But a lost job leaves no trace in the log.  The dispatcher learns of it in one of
 * these ways:
 *
 *   - A broker was granted the job, could not read it, and has reported that.
 *   - The job was counted, but the dispatcher has reached the end of the log without reading it.
 *   - An audit (server/dispatch/audit.h) has not found it.  Such a job is *missing*: it counts as
 *     lost, but the group's progress does not change, because another broker may still have it.
 *   - A new dispatcher counts fewer jobs than its predecessor, although none was finished since.
 *
 * The record "group/ID/figures" carries the losses, and the backlog of a group that stands still,
 * to the next dispatcher.  A group that keeps up with its jobs never writes that record.  Hooks
 * have alarms and counters of their own, so their groups have neither the record nor warnings. */
#ifndef CORE_GROUPS_GROUPS_FIGURES_H
#define CORE_GROUPS_GROUPS_FIGURES_H

#include "core/groups/groups.h"

/* group_status.warnings has the bit 1 << warning for each.  Frames carry these numbers. */
enum group_warning {
    GROUP_WARNING_LOST,      /* jobs were lost within GROUP_NEWS_MS */
    GROUP_WARNING_RETENTION, /* retention is about to take a job */
    GROUP_WARNING_LIMIT,     /* the group stands at GROUP_OPEN_MAX */
    GROUP_WARNING_DEAD,      /* with `alarm_dead`: a dead letter is younger than GROUP_NEWS_MS */
    GROUP_WARNING_LATE,      /* the oldest job is older than `alarm_after_ms` */
    GROUP_WARNING_DEAD_RETENTION, /* retention is about to take a dead letter */
    /* Each broker takes these two from the records of groups_creations.h. */
    GROUP_WARNING_TOPICS,  /* a second creation has named other filters, or another order */
    GROUP_WARNING_SKIPPED, /* its start has skipped jobs that are not handed out */
    GROUP_WARNINGS
};
/* The index in group_logged() of a warning that raises no alarm: a member ignores the pause. */
enum { GROUP_LOGGED_PAUSE = GROUP_WARNINGS };
enum { GROUP_NEWS_MS = 3600000 };

struct group_job {
    struct mark mark; /* stream 0: there is no such job */
    uint64_t    lsn;
    struct wall published;
};

struct group_summary {
    uint64_t         backlog, retrying, removed;
    uint64_t         removed_open; /* the part of `removed` that is missing, but still open */
    struct group_job oldest;
    bool             has_undated; /* an open job is known only from a record, and may be older */
};

/* The server uses these fields to limit its log lines about one warning. */
struct group_logged {
    uint64_t    level;
    struct mono quiet_until;
};
/* Returns an array with an element for each warning. */
struct group_logged *group_logged(struct group *g);

/* ---- for the server, on the dispatcher ---- */

/* Takes time in proportion to the open jobs. */
struct group_summary group_summarize(const struct group *g);
/* Tells the group that the reader which counts its backlog is at the end of the log. */
void group_on_counted(struct group *g);

/* A new dispatcher's count of the backlog includes jobs that are finished or leased.  If such a job
 * expires before the dispatcher reads it, it would count as lost, so this function marks it as
 * read. For each stream, `counted` has the first counted job, and `left` the first one still in the
 * log. */
void group_pass_settled(struct group *g, const struct vector *counted, const struct vector *left);
/* Returns true if there are such jobs.  A count in bulk would then not do, because it does not tell
 * the first job of each stream. */
bool group_has_settled_ahead(const struct group *g);

/* Lowers `from` so that it covers no open job, apart from the missing ones. */
void group_lower_to_open(const struct group *g, struct vector *from);
/* Takes the oldest unfinished job that the log has, and marks the other open jobs for which
 * is_gone() is true as missing.  Returns true if any job has disappeared since the last call. */
bool group_on_oldest(struct group *g, struct group_job oldest, groups_has *is_gone,
                     const void *ctx);
/* A recount begins where the dispatcher reads, and ends where the backlog's reader is.  `found` is
 * the number of jobs in between.  group_end_recount() returns true if more are missing now. */
void group_begin_recount(struct group *g);
bool group_end_recount(struct group *g, uint64_t found);

struct group_review {
    struct group_summary summary;
    struct wall          now;
    bool                 is_near_retention;
    bool                 is_letter_near_retention; /* of group_oldest_letter() */
    bool                 is_last;                  /* the broker is stopping */
};
/* Updates the warnings; call it once a second.  Returns true, and appends the record, if the
 * figures have to be stored.  The record stays due until it has been applied. */
bool group_review(struct group *g, const struct group_review *review, struct buf *headers,
                  struct buf *body);
/* Returns true, and appends the headers that delete the record, if the group has one. */
bool group_erase_figures(const struct group *g, struct buf *headers);

/* ---- for the rest of this folder ---- */

/* The body of the record has these numbers, in this order. */
struct group_stored_figures {
    uint64_t generation, writer;
    uint64_t removed;           /* without the open jobs that are missing, which snapshots list */
    uint64_t reported, lost_ms; /* the losses that a warning has covered, and its wall-clock time */
    uint64_t backlog, progress; /* there were at least so many jobs, unless `progress` has risen */
    /* As in struct group_letters.  These outlast a rewind, and releases up to 0.5.0 omit them. */
    uint64_t letters, newest_letter_ms, removed_letters;
};

/* The dispatcher's counts, which begin anew with its readers. */
struct group_tally {
    bool             has_begun, is_at_end, has_oldest, is_near_retention;
    uint64_t         removed, missing; /* `missing` counts unread jobs */
    int64_t          counted, expected;
    int64_t          passed; /* counted jobs before the running recount; -1: that recount is void */
    struct group_job oldest; /* of the last audit */
    uint64_t         reported, lost_ms, warnings;
    uint64_t         reviewed_progress;
    uint32_t         still_s, at_limit_s;
};

struct group_figures {
    struct group_stored_figures stored;
    uint64_t                    stored_lamport; /* 0: there is no record */
    uint64_t                    progress; /* the newest stamp of a definition, snapshot or delta */
    struct group_tally          tally;
    struct group_logged         logged[GROUP_LOGGED_PAUSE + 1];
};

/* Call this when another dispatcher has read further than this one, as on the other side of a cut.
 * The jobs that it has finished would count as waiting until this dispatcher reads them. */
void figures_count_anew(struct group *g);
/* Applies the record, if it is that of the figures. */
void figures_on_record(struct groups *gs, const struct record *r);
/* Appends a record that carries the losses into this generation, with `more` of them. */
void figures_write_losses(const struct group *g, uint64_t generation, uint64_t more,
                          struct buf *headers, struct buf *body);
void figures_render_status(struct groups *gs, struct buf *text);
void figures_on_status(struct groups *gs, struct str text);

#endif

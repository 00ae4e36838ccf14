/* eraser.h - the parts behind store/store_erase.h.
 *
 * Reading the whole log for a few expired messages would take too long, and an index by expiry
 * would cost each commit a page.  So the log is divided into *ranges* of RANGE_LSNS positions, and
 * an agenda in memory says when each range next has work.  A commit notes its messages there.  A
 * *round* visits the ranges that are due, erases what is due in them, and notes the next time.  A
 * second agenda does the same for the *copies* in the tables `kept` and `standing`, by ranges of
 * topic ids.  The file only says which ranges of the log have any work, and a start reads those.
 *
 * SQLite does not merge pages whose rows have shrunk.  So an erased row notes in its flags how many
 * bytes it has left unused in its page, its *slack*.  When a range has enough slack, the visit
 * *repacks* it: it deletes the rows, and inserts them again.
 *
 * A deletion does not use the agendas: its *pass* visits every range once.
 *
 *   eraser.c         steps, rounds and passes     erase_rules.c    when a message is due
 *   erase_log.c      a visit to the log           erase_copies.c   a visit to the copies
 *   erase_arrival.c  messages that are written    erase_saved.c    the state in the table `meta`
 *   erase_pages.c    free pages                   erase_spared.c   what an upgrade does not erase
 *   erase_hold.c     what the statistics still need
 *
 * Functions that return an error pass on SQLite's errors.  After a rollback, the store loads its
 * state again, and with it the agendas. */
#ifndef STORE_ERASE_ERASER_H
#define STORE_ERASE_ERASER_H

#include "core/types/types_points.h"
#include "store/erase/agenda.h"
#include "store/store_erase.h"
#include "store/store_erase_hooks.h"

enum { RANGE_LSNS = 512 }; /* part of the file format: meta.erasing depends on it */

/* Costs, in units of reading one row, which takes about a quarter of a microsecond. */
enum { COST_ERASE = 24, COST_MOVE = 12, COST_PAGE = 32 };

enum round_phase { ROUND_OVER, ROUND_LOG, ROUND_COPIES, ROUND_SHRINK };

struct deletion_pass {
    struct deletion_progress progress;
    uint64_t                 next; /* the next range or page */
    uint64_t                 lsn_last;
};

/* The positions of some messages that have to be judged again; both are 0 if there is none. */
struct lsn_span {
    uint64_t first, last;
};

struct hold {
    uint64_t        lsn;        /* see store_hold() */
    struct lsn_span due;        /* the messages that it has spared */
    uint64_t        keep_bytes; /* of the held messages that have come under `keep` */
    bool            is_overdue;
};

struct eraser {
    struct hold            hold;
    struct vector          settled; /* see store_settle_writes() */
    struct lsn_span        unsettled;
    struct store_rules     rules;
    struct store_deletions deletions;
    struct deletion_pass   pass;
    uint64_t               deleted_version; /* of the last complete pass */
    bool                   is_pass_stalled; /* the round goes first */

    struct agenda log, copies;
    uint64_t      agenda_version; /* of the rules for which `log` was made */
    uint64_t      unseen_lsn;     /* messages above it were ranked when they were committed */
    uint64_t      expiry_lsn;     /* earlier messages come from a release without expiry */
    uint64_t      spared_lsn;     /* the end of the log when the file was converted, or 0 */
    struct buf    spared_rules;   /* the hashes of the rules that spare the messages up to there */
    /* The state of ages.h that the times in the agendas refer to. */
    int64_t ahead_ms, downtime_ms;
    int64_t loaded_ms; /* steady time of the first step after loading; INT64_MAX: none yet */

    enum round_phase phase;
    uint64_t         next, last;  /* the ranges that are left in this phase */
    bool             must_recur;  /* the round has ranked old messages, so others may be due now */
    bool             may_shrink;  /* store_begin_erasing() was called since the last shrinking */
    uint64_t         spare_pages; /* free pages that the shrinking leaves */

    uint64_t appended_bytes; /* since the last shrinking */
    uint64_t keep_cost;      /* of erasing as much as came under `keep` since the round began */
    uint64_t arrived_cost;   /* the same for all messages with an end, since the last step */
    uint64_t step_lsn;       /* the end of the log at the last step */
    uint32_t busy_steps;     /* steps without a commit until the broker counts as idle */

    struct wall now;          /* of the current step */
    uint64_t    cost, budget; /* what the step has spent, and may spend */
};

/* ---- erase_rules.c ---- */

/* Returns the time at which the message `e` has expired both by the wall clock and by its age,
 * which counts from `since`; or AGENDA_NEVER. */
int64_t erase_expiry_due(const struct store *s, const struct entry *e, struct wall since);
/* Returns the time at which the topic's rule erases `e`, or one of the agenda's other values.  It
 * does not check whether `e` is the retained message. */
int64_t erase_rule_due(const struct store *s, const struct topic *topic, const struct entry *e,
                       struct wall since);
/* Returns the time at which the topic's `retention` ends for a message, or AGENDA_WAITING. */
int64_t erase_retention_due(const struct topic *topic, struct wall since);
/* Counts `e` among the newest messages of a topic with `keep`, and has the next round look at the
 * message that drops out.  Call it at most once for each message. */
void erase_rank(struct store *s, struct topic *topic, const struct entry *e);
/* Notes that a message with these headers, which may expire, has arrived just now. */
void erase_note_arrival(struct store *s, struct topic *topic, struct str headers);
/* Returns the time from which the age of a copy counts. */
struct wall erase_copy_since(const struct store *s, const struct topic *topic,
                             const struct entry *e);
/* Brings the topics and the agenda in line with the rules. */
void erase_adopt_rules(struct store *s);

/* ---- erase_hold.c ---- */

bool erase_is_held(const struct store *s, const struct topic *topic, uint64_t lsn);
/* Notes that a held message is due, and that its lifetime ends at `end_ms`.  Returns its time for
 * the agenda. */
int64_t erase_postpone(struct store *s, uint64_t lsn, int64_t end_ms);
/* Returns the time for the agenda at which a message on POINTS_TOPIC expires. */
int64_t erase_points_due(struct store *s, const struct entry *e);

/* ---- erase_spared.c ---- */

/* Reads the state, and brings it in line with the rules if these have been set. */
enum err erase_load_spared(struct store *s);
/* Returns true if `keep` of this rule leaves the messages from before the upgrade alone. */
bool erase_rule_spares(const struct eraser *x, const struct topic_rule *rule);
/* Returns true if the message at this position is from before the upgrade, and still in the log. */
bool erase_is_spared(const struct store *s, uint64_t lsn);

/* ---- erase_log.c and erase_copies.c; call them inside a transaction ---- */

enum visit_kind { VISIT_DUE, VISIT_UNSEEN, VISIT_DELETION };

/* Erases what is due in a range of the log, or what the deletions cover.  Clears *is_done if large
 * messages have used up the step before the end of the range. */
enum err erase_visit_log(struct store *s, uint64_t range, enum visit_kind kind, bool *is_done);
/* Does the same for the copies of a range of RANGE_TOPICS topics. */
enum err erase_visit_copies(struct store *s, uint64_t range, enum visit_kind kind, bool *is_done);

/* ---- erase_pages.c ---- */

struct page_counts {
    uint64_t all, free;
    bool     can_shrink; /* the file has auto_vacuum = INCREMENTAL */
};
enum err erase_count_pages(struct store *s, struct page_counts *pages);
/* Returns up to `count` free pages to the file system.  Call it inside a transaction. */
enum err erase_release_pages(struct store *s, uint64_t count);
/* For a file that cannot shrink: zeroes the free pages and the unused bytes among some pages from
 * *next on, and moves *next past them.  Returns BUSY unless the WAL is empty. */
enum err erase_wipe_pages(struct store *s, uint64_t *next);

#endif

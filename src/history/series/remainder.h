/* remainder.h - knows which messages the log has to add to a set, after the statistics.
 *
 * A query of the statistics (history/store/query.h) *claims* the topics that it answers for.  Up
 * to three *passes* over the log follow, and usually find nothing.
 *
 * The statistics go on counting while a query runs.  So the query leaves a *milestone* whenever
 * they have come further in the log.  For example, it reads Monday when they have counted up to lsn
 * 100, and Tuesday at 120.  The set then lacks message 110 if its reading belongs to Monday, and
 * has it if that belongs to Tuesday.
 *
 * After an upgrade, the log has readings that the blocks still lack.  Until the statistics have
 * reread it, bare rows (split_row.h) wait here for their readings from the log. */
#ifndef SERIES_REMAINDER_H
#define SERIES_REMAINDER_H

#include "history/series/ids.h"
#include "history/series/split_row.h"

struct claim {
    struct str    topic; /* under which the set gets the readings */
    int64_t       id;    /* of the topic, in the statistics */
    struct span   times; /* the query reads nothing of the topic outside them */
    struct leg    leg;   /* `from` is the stored topic; `to` is empty unless that is renamed */
    struct claim *next;  /* of another leg of the topic */
};

/* From this topic of this period on, the query has seen the messages below the lsn. */
struct milestone {
    struct span period;
    int64_t     topic_id;
    uint64_t    lsn;
};

enum log_pass {
    PASS_NONE,
    PASS_UNKEPT,       /* claimed topics: readings that are too old, or are not reread yet */
    PASS_OTHER_TOPICS, /* like the pass before, it gets the messages that the cursor covers */
    PASS_NEWER,        /* all topics, beyond the cursor */
};

struct remainder {
    struct series_set *set;
    struct span        times; /* of the readings that the set may still need */
    enum log_pass      pass;

    /* The state of the statistics when the query began. */
    struct vector cursor;
    struct ids    decoded; /* may reach beyond the cursor, with readings from the peers */
    int64_t       kept_from_ms;
    bool          has_all_topics; /* the log has no topic of the filter that they lack */

    struct map  claims, bare_rows;
    struct buf  milestones;
    struct span bare_times;
    struct ids  unread; /* with NEEDS_MESSAGES: the messages that the blocks have not supplied */
};

/* Begins with everything left to the log.  The set has to outlive the remainder. */
void remainder_init(struct remainder *r, struct series_set *set);
void remainder_fini(struct remainder *r);

/* The result belongs to the remainder. */
struct claim *remainder_claim(struct remainder *r, const struct leg *leg, int64_t id);
void          remainder_enter_claim(struct remainder *r, const struct claim *claim);
/* Milestones have to come in the order of the query. */
void remainder_add_milestone(struct remainder *r, const struct milestone *m);
/* Takes over a bare row.  Returns false if too many wait. */
bool remainder_take_row(struct remainder *r, const struct claim *claim, struct split_row *row);

/* Moves on to the next pass that is needed, and returns the times of the messages that it has to
 * see.  The last one is PASS_NEWER. */
struct span remainder_next_pass(struct remainder *r, struct str filter);
bool        remainder_wants_topic(const struct remainder *r, struct str topic);
/* Call it once for each stored message of a pass, and each of its legs.  Returns true if the caller
 * has to add it to the set. */
bool remainder_sift(struct remainder *r, const struct entry *e);
/* Call it after the last pass. */
void remainder_settle(struct remainder *r);

#endif

/* planner.h - decides which readings of a query come from the statistics, and which from the log.
 *
 * The statistics come first, and *claim* the topics that they answer for.  Up to four *passes*
 * over the log follow, and usually find nothing.
 *
 * The statistics go on counting while a query runs.  So the query leaves a *milestone* whenever
 * they have come further in the log.  For example, it reads Monday when they have counted up to lsn
 * 100, and Tuesday at 120.  The fold then lacks message 110 if its reading belongs to Monday, and
 * has it if that belongs to Tuesday. */
#ifndef HISTORY_SERIES_PLANNER_H
#define HISTORY_SERIES_PLANNER_H

#include "base/map.h"
#include "history/series/feed.h"
#include "history/series/ids.h"

struct claim {
    struct str  topic;
    int64_t     id;               /* of the topic, in the statistics */
    struct span times;            /* the statistics give nothing of the topic outside them */
    struct span missing;          /* the query needs samples of these times that the blocks lack */
    int64_t     samples_until_ms; /* a point from this time on replaces nothing that was given */
    size_t      rank;             /* in the order in which each period is read */
    int64_t     kept_from_ms;     /* earlier readings are left to the log */
};

/* From this topic of this period on, the query has seen the messages below the lsn. */
struct milestone {
    struct span period;
    size_t      rank;
    uint64_t    lsn;
};

enum log_pass {
    PASS_NONE,
    PASS_IMPORTS,      /* imported points that the blocks lack */
    PASS_UNKEPT,       /* claimed topics: readings that are too old, or that the blocks lack */
    PASS_OTHER_TOPICS, /* like the passes before, it gets the messages that the cursor covers */
    PASS_NEWER,        /* all topics, beyond the cursor */
};

/* With only its first two members set, a planner leaves everything to the log. */
struct planner {
    const struct series_query *query;
    struct span                times; /* of the readings that the fold may still need */
    enum log_pass              pass;
    struct map                 claims;
    struct buf                 milestones;
    struct span                missing; /* of all claims */

    /* The state of the statistics when the query began. */
    struct vector cursor;
    struct ids    decoded;        /* may reach beyond the cursor, with readings from the peers */
    int64_t       kept_from_ms;   /* the latest of all claims */
    struct span   dropped;        /* the query's times whose rows are gone for lack of room */
    struct span   gaps;           /* in these times, the log may have more than the blocks */
    bool          lacks_texts;    /* those of the messages that are not decoded yet */
    bool          has_all_topics; /* the log has no topic of the filter that they lack */
};

/* Says whether the statistics have already supplied a sample that the query finds in the log. */
enum sample_verdict {
    SAMPLE_GIVEN,     /* the fold has received the sample */
    SAMPLE_MISSING,   /* the fold has received only the row that sums it up */
    SAMPLE_UNCOUNTED, /* the statistics have not counted the sample yet */
    SAMPLE_UNKEPT,    /* the statistics do not cover the sample's topic or time */
};

/* The claims belong to the planner.  The second function returns NULL if there is none. */
struct claim *planner_claim(struct planner *p, struct str topic, int64_t id);
struct claim *planner_find_claim(const struct planner *p, struct str topic);
void          planner_note_missing(struct planner *p, struct claim *claim, struct span times);
/* Moves on to the next pass that is needed, and returns the times of the messages that it has to
 * see.  The last one is PASS_NEWER.  `has_points`: the query may meet written points. */
struct span planner_next_pass(struct planner *p, bool has_points);
bool        planner_wants_topic(const struct planner *p, struct str topic);
/* `claim` may be NULL.  `ms` is the time of a sample in the message. */
enum sample_verdict planner_judge(const struct planner *p, const struct claim *claim,
                                  const struct entry *e, int64_t ms);
/* Frees the memory, and leaves everything to the log again. */
void planner_reset(struct planner *p);

/* ---- probes: searches of the log for the ends of a range, and for earlier readings ---- */

/* Returns true if the statistics may have topics of the filter.  `rules` may be NULL. */
bool planner_expects_rows(const struct reading_rules *rules, struct str filter);
/* These two return the probe that follows `done`, beginning and ending with PROBE_NONE.  They look
 * for one end of a range, and for the last reading of each series before a range. */
enum log_probe planner_probe_end(const struct reading_rules *rules, struct str filter,
                                 bool needs_only_last, enum log_probe done);
enum log_probe planner_probe_start(const struct series_query *q, enum log_probe done);
/* Returns true if no further read can improve on what the query's probe has found. */
bool planner_trusts_probe(const struct series_query *q, bool is_renamed);

#endif

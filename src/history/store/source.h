/* source.h - the one source of readings, which serves a query (history/series/series_query.h).
 *
 *     rows, blocks (query.h) --------------------.
 *                       ^ second round           +--> feeds --> fold
 *     log --> planner --+-- held samples --------|
 *                       '-- other messages ------'
 *
 * A sample of the log that a point may replace is held until the log has ended.  Usually the held
 * samples then simply follow the others.  But one may replace a reading that the fold already has,
 * or belong to a row that the fold has got whole.  The source then clears the fold, and runs a
 * *second round*, in which the statistics scan the held samples together with their blocks.  Blocks
 * are a set, so each reading counts once, wherever it comes from.  A third round might not be the
 * last, so the second ends before the first new point that it lacks, and so does its cursor.
 *
 * Two *twins* are topics that form one series, so a point of one replaces a point of the other.
 * Their samples are held under one name.  On a day that both twins have, the statistics *join* the
 * samples of both instead of using rows, and the fold gets them at the end of that day.
 * If either twin is renamed, their readings may appear under different names, or with different
 * factors.  Their samples are then held *apart*, and the replaced readings are hidden while
 * feeding.  If the query prefers one twin, no day has readings of both, so only renamed twins still
 * have to be joined.
 *
 * history/server/series_source.h runs these steps on the broker's threads. */
#ifndef HISTORY_STORE_SOURCE_H
#define HISTORY_STORE_SOURCE_H

#include "history/series/held.h"
#include "history/series/planner.h"
#include "history/store/statistics.h"

struct source {
    const struct series_query query;
    struct series_fold       *fold;

    /* The read lends these to the source.  Each may be NULL. */
    const struct deletions   *deletions;
    const struct rename_view *renames;
    bool (*allows)(const void *ctx, struct str stored_topic);
    const void *allows_ctx;

    enum { ROUND_ONLY, ROUND_FIRST, ROUND_SECOND } round;
    struct planner planner;
    struct decoder decoder;
    bool           has_number; /* a message has had one for the fold */
    struct held    held, joined;
    uint64_t       held_lsn; /* the highest of the messages whose samples are held */
    struct scan   *scan;     /* of the topic that is being fed */
};

/* Copies the query.  The fold has to outlive the source. */
struct source *source_new(const struct series_query *query, struct series_fold *fold);
/* Accepts NULL. */
void source_free(struct source *s);
/* Takes a message of the log.  Returns false if the read has to end before that message. */
bool source_add(struct source *s, const struct entry *e);
/* Call it after the last pass.  Returns true if the statistics and the log have to be read again.
 */
bool source_begin_second_round(struct source *s);
/* Feeds some held samples.  Call it after the last round, until it returns true. */
bool source_finish(struct source *s);
/* Takes back all that the fold has got. */
void source_restart(struct source *s);
/* Counts the memory of the source, with this much more. */
void source_take_room(struct source *s, size_t bytes);

/* Returns an empty text if the topic has no twin whose points could replace its own.  `room` is as
 * for the query's find_twin(). */
struct str source_find_twin(const struct source *s, struct str topic, uint8_t *room);
/* Returns the held samples of the topic, which may include those of its twin, or NULL. */
const struct held_topic *source_find_held(const struct source *s, struct str topic);
/* Returns true if some feed of a topic that is being read passes this field on at this time. */
bool source_shows_field(const struct source *s, struct str topic, struct str path, int64_t ms);
/* Returns the topic, or the one name that stands for it and its twin. */
struct str source_series_name(const struct source *s, struct str topic);
void source_join(struct source *s, struct str topic, const struct sample *samples, size_t count);
/* Feeds some joined samples, and returns the work in samples, which is 0 if none were left. */
size_t source_feed_joined(struct source *s);

/* Returns the start for feed_next(). */
static inline struct feed
source_feeds(const struct source *s, struct str topic)
{
    bool is_renamed = s->renames && renames_concern(s->renames->all, topic);
    return (struct feed){&s->query, s->fold, is_renamed ? s->renames : NULL, {.from = topic}};
}

#endif

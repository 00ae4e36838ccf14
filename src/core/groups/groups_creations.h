/* groups_creations.h - makes the first of two creations of a work group count.
 *
 * Brokers that cannot reach each other may each create a group of the same name.  When they meet,
 * their starts and their progress merge by the maximum, so the jobs between the two starts look
 * finished although nobody has done them.  This module finds those jobs again, in three steps:
 *
 *   1. In a cluster, a *creation record* precedes the definition of a new group.  It has the
 *      creation's time and its *scope*: the start and the filters.
 *   2. A broker that learns of a second creation publishes a *view*: the record of the creation
 *      that it knew, with the group's progress from just before the merge.  The view precedes the
 *      broker's records of the merged progress, so no crash can keep those and lose the view.
 *   3. One broker restores the filters of the first creation, and reads the log.  A job is finished
 *      if a view says so within its own scope, or if it looks finished and lies in all scopes.  If
 *      other jobs look finished, the group begins a new generation, whose first snapshot lists the
 *      finished ones.  The broker replaces all these records with one, the *outcome*.
 *
 * A broker that was behind moves its start when it has caught up (server/sections/start.h), and so
 * skips the jobs that others have accepted since the creation.  The moved start counts as a second
 * creation, of which the broker's view is the only record.
 *
 * A snapshot lists at most GROUP_OPEN_MAX jobs.  If more would be needed, the skipped jobs count as
 * removed instead.  Releases up to 0.5.0 ignore the records, and follow the new generation as they
 * follow a rewind.  If they have created a group, its definition stands in for the record.
 *
 * The key is "group/-made-ID-AUTHOR".  It sorts before all other keys of groups, so a comparison
 * with a peer delivers it before the progress that it warns of. */
#ifndef CORE_GROUPS_GROUPS_CREATIONS_H
#define CORE_GROUPS_GROUPS_CREATIONS_H

#include "core/groups/groups.h"

/* Publishes a record, and returns false if that has failed. */
typedef bool group_publish(void *ctx, struct str headers, struct str body);
struct group_publisher {
    group_publish *publish;
    void          *ctx;
    struct wall    now;
};

/* Publishes the creation record of a new group, or deletes all records of a group that ends.
 * `is_behind` is described in server/sections/start.h. */
bool groups_publish_creation(struct groups *gs, const struct group_definition *made, bool is_behind,
                             const struct group_publisher *to);

/* Call this before the creator publishes a moved start.  Only its time tells whether a peer's job
 * is younger than the group.  So the creation counts as `clock_lag_ms` earlier, which is how far
 * the slowest peer's clock is behind this broker's. */
void group_note_moved_start(struct group *g, uint64_t clock_lag_ms);
/* Publishes this broker's view if it is new, or has failed to reach the disk.  Call it before you
 * publish the group's progress or start, and once a second.  Returns false if that has failed. */
bool group_publish_views(struct group *g, struct mono now, const struct group_publisher *to);
/* Call this about once a second.  It restores the first filters, and returns true if this broker
 * should now merge the creations.  `is_at_peers` gets the publisher's `ctx`, and tells whether each
 * linked broker with a working disk has stored a record. */
bool group_review_creations(struct group *g, struct mono now, const struct group_publisher *to,
                            groups_has *is_at_peers);
/* Returns the bits of the warnings about a recent merge, as in group_status.warnings. */
uint64_t group_creation_warnings(const struct group *g);

enum group_origin { GROUP_CREATED_ONCE, GROUP_CREATED_TWICE, GROUP_MERGED };
/* A rewind counts as a single creation. */
enum group_origin group_origin(const struct group *g);
/* Returns the generation in which the group was last created or rewound.  A merge is neither. */
uint64_t group_rewound_generation(const struct group *g);

/* A merge gets all jobs after the vector that group_begin_merge() returns, up to the end of the
 * log.  group_end_merge() publishes the result, unless the creations have changed meanwhile.  It
 * returns the number of jobs that it has reopened. */
const struct vector *group_begin_merge(struct group *g);
void                 group_merge_job(struct group *g, const struct entry *job);
uint64_t             group_end_merge(struct group *g, const struct group_publisher *to);

/* ---- for the rest of this folder ---- */

struct group_creations;

/* Applies the record, if it is of this module.  `is_live` is false at the broker's start. */
void creations_on_record(struct groups *gs, const struct record *r, bool is_live);
/* Call this before a definition of the group's present generation is applied. */
void creations_on_definition(struct group *g, const struct record *r,
                             const struct group_definition *incoming);
void creations_free(struct group *g);

#endif

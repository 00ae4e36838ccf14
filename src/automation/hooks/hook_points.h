/* hook_points.h - finds the written points of which a hook's endpoint may have an outdated value.
 *
 * An archive keeps the value that it gets last, and the brokers keep the one with the highest
 * Lamport time.  No order of requests can make these agree:
 *
 *     12:00   broker A stalls while it holds total=1
 *     12:01   broker B posts total=1, accepts and posts total=2, and dies
 *     12:02   A wakes up.  B may have died before it posted anything, so A has to post total=1
 *     12:30   B returns, and A learns of total=2, which the group has finished
 *
 * So each broker keeps copies of the recent *versions* of each point.  A broker that has posted one
 * version *owes* all higher ones, until it has posted those, too.  Usually the group hands them out
 * next.  The rest become corrections (hook_audit.h), in their order, since each version may have
 * other fields.  The copies are only in memory, and the oldest ones make room for new ones. */
#ifndef AUTOMATION_HOOKS_HOOK_POINTS_H
#define AUTOMATION_HOOKS_HOOK_POINTS_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/page.h"

struct group;

struct hook_points {
    struct map  by_subject;
    struct list all;       /* in the order of their last arrivals */
    struct list owed, due; /* the group has finished all versions of the latter */
    size_t      bytes;
};

/* Returns a hash of the topic and time of a written point, or 0 for any other message. */
uint64_t hook_points_subject(const struct entry *e);

void hook_points_init(struct hook_points *all);
void hook_points_fini(struct hook_points *all);
/* Takes over a page with one written point, which has reached the log. */
void hook_points_add(struct hook_points *all, struct page *version);
/* Notes that this broker has posted a version, or has given it up.  `may_lack_versions` is false if
 * no other broker can have posted a version that is still to arrive here. */
void hook_points_on_posted(struct hook_points *all, uint64_t subject, struct mark mark,
                           bool may_lack_versions);
/* Notes that the endpoint may or may not have applied a version.  The broker then owes the higher
 * versions, and still owes those that it owed before. */
void hook_points_on_unanswered(struct hook_points *all, uint64_t subject, struct mark mark);
/* Moves the points that the group has finished from `owed` to `due`. */
void hook_points_review(struct hook_points *all, const struct group *g);
/* Returns the next version of a due point, which is valid until the next call.  The due points take
 * turns, and there has to be one. */
const struct entry *hook_points_next(struct hook_points *all);

#endif

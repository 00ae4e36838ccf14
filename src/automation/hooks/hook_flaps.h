/* hook_flaps.h - keeps one flapping alarm from using up the posts that a phone allows.
 *
 * A lane (hook_merge.h) still posts every minute, and ntfy.sh takes 250 posts a day.  So a topic of
 * an alarm runs up a *debt* of 40 minutes whenever it fires, which time pays off.  While the debt
 * is above two hours, the topic's all-clear waits.  The debt ends at three hours, so no all-clear
 * waits for more than one.  An alarm that fires every 40 minutes takes 72 posts a day, and a faster
 * one takes fewer.
 *
 * If the alarm fires again while its all-clear waits, that state is a *relapse*.  The endpoint
 * still shows "on", so the hook leaves out both states:
 *
 *     states   on  off  on  off  on  off  on  off  on  off  on  off ..... an hour .....
 *     posts    on  off  on  off  on  off  on                                         off
 *
 * The invariant is that the hook leaves out only an all-clear that a newer state has replaced, and
 * an "on" that the endpoint is known to show.  That knowledge ends as soon as any other request for
 * the topic may have reached the endpoint.  A relapse is also posted if its lane has been quiet for
 * an hour, because an alarm that keeps flapping never gets to its reminders.
 *
 * All this is only in memory.  A waiting all-clear keeps its lease, so after a restart or a
 * takeover, the hook posts it at once and counts anew. */
#ifndef AUTOMATION_HOOKS_HOOK_FLAPS_H
#define AUTOMATION_HOOKS_HOOK_FLAPS_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types.h"

enum { HOOK_FLAPS_WAIT_MS_MAX = 3600000 };

struct hook_state;

struct hook_flaps {
    struct map  by_topic;
    struct list rows;          /* in the order of their newest states */
    struct mono doubted_until; /* an earlier post says nothing about what the endpoint shows */
};

void hook_flaps_init(struct hook_flaps *f);
void hook_flaps_fini(struct hook_flaps *f);

/* Call it for each fetched state, even if the hook's expressions leave that state out. */
void hook_flaps_on_state(struct hook_flaps *f, const struct hook_state *state, struct mono now);
/* Returns the time from which the state may be posted.  Only a topic's newest state can wait. */
struct mono hook_flaps_due_time(const struct hook_flaps *f, const struct hook_state *state);
/* Returns true for a relapse that is no news to the endpoint, and for the all-clear before one.
 * `lane_quiet_ms` is the time since the state's lane has opened. */
bool hook_flaps_is_redundant(const struct hook_flaps *f, const struct hook_state *state,
                             uint64_t lane_quiet_ms);

/* The state is part of a request, which may take effect even if it gets no answer. */
void hook_flaps_on_sending(struct hook_flaps *f, const struct hook_state *state);
void hook_flaps_on_accepted(struct hook_flaps *f, const struct hook_state *state, struct mono now);
/* Another broker may have posted any state, or may do so until this time. */
void hook_flaps_doubt(struct hook_flaps *f, struct mono until);

#endif

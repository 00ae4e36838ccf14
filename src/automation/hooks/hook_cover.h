/* hook_cover.h - lets a hook with `merge` report a full disk once.
 *
 * A full disk raises many states: up to three of the broker's own alarm, and one for each alarm
 * that goes blind.  Their topics identify them.  The first one that is more than a warning is the
 * disk's *speaker*.  Later ones are *covered*: the hook posts neither them nor their all-clears.
 *
 * A topic does not prove the cause, so a cover only postpones a state.  The audit shows the cover
 * the present states, and posts one that is still on a minute after its speaker has ended.  By
 * these scans, the cover also learns of all-clears that another broker has posted.
 *
 * The cover lives in memory, because the disk is full. */
#ifndef AUTOMATION_HOOKS_HOOK_COVER_H
#define AUTOMATION_HOOKS_HOOK_COVER_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types.h"

struct hook_cover {
    struct map  by_topic;
    struct list rows; /* the speakers first; the audit scans while there are any rows */
    /* The audit sets it.  A broker that is "gone" may then have worse trouble than its disk. */
    bool is_member_absent;
};

void hook_cover_init(struct hook_cover *c);
void hook_cover_fini(struct hook_cover *c);

/* Takes note of a state that the hook is about to post.  Returns true if the state is covered, or
 * is the stored copy of one that was posted from memory. */
bool hook_cover_hides(struct hook_cover *c, const struct entry *state);
/* The endpoint has accepted a state from memory.  `topic` is that of struct hook_state. */
void hook_cover_on_unstored(struct hook_cover *c, uint64_t topic, uint64_t lamport);
/* The hook has given up a state, which therefore speaks for no other. */
void hook_cover_forget(struct hook_cover *c, uint64_t topic);

/* Call it for each state of a scan, with whether the hook's group has finished that state.  Returns
 * true once if the state has outlasted its speaker. */
bool hook_cover_review(struct hook_cover *c, const struct entry *present, bool is_finished);
void hook_cover_end_scan(struct hook_cover *c);

#endif

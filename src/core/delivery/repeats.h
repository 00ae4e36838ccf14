/* repeats.h - remembers which messages subscribers may have had before the log got them.
 *
 * A broker delivers deferred messages before they are on its disk.  After a crash, it fetches them
 * back from its peers, and they get new positions in its log.  QoS 0 promises "at most once", and a
 * command such as TOGGLE must not be carried out twice, so the MQTT server skips them.
 *
 * The broker cannot know which messages its earlier process has delivered.  It suspects those that
 * it lacks when a member first announces them.  A member with a slow disk announces some messages
 * late, so the broker also suspects its own that it fetches, and those up to the highest stamp that
 * the member had then.  No message above that process's ceiling (core/log/deferral.h) is a suspect.
 * If the broker stops before it has fetched them, it leaves that ceiling on the disk. */
#ifndef CORE_DELIVERY_REPEATS_H
#define CORE_DELIVERY_REPEATS_H

#include "core/log/journal.h"
#include "core/types/types_frame.h"

/* Each member has one stream that grows, so this is ample.  Further ranges are not remembered. */
enum { REPEAT_RANGES_MAX = 4 * MEMBERS_MAX };

/* A zeroed struct suspects no message. */
struct repeats {
    uint64_t ceiling;    /* that of the process that crashed; 0: there was no crash */
    uint64_t start_lsn;  /* the end of the log when this process started */
    uint64_t last_lsn;   /* the last message so far that may be a repeat, or 0 */
    uint64_t peer_stamp; /* the highest that a member has told before its first announcement */
    uint32_t heard;      /* a bit for each roster slot whose announcement was taken */
    uint32_t count;
    struct repeat_range {
        uint64_t stream, first, last;
    } range[REPEAT_RANGES_MAX];
};

/* Takes a full HEADS of the member in `slot`.  Only the member's first one counts. */
void repeats_on_heads(struct repeats *r, const struct journal *j, uint32_t slot,
                      const struct frame_heads *heads);
/* Takes the stamp of a CLOCKS frame, which older releases do not send. */
void repeats_on_stamp(struct repeats *r, uint32_t slot, uint64_t stamp);
/* Returns true if the earlier process may have delivered this message without storing it. */
bool repeats_have(const struct repeats *r, const struct entry *e);
/* Returns true if such messages may still arrive.  `peers` has a bit for each other member. */
bool repeats_are_awaited(const struct repeats *r, const struct journal *j, uint32_t peers);

#endif

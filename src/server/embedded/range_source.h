/* range_source.h - lets a layer take part in a read of front/range.h.
 *
 * A *source* can change the topics and times that the visitor gets from the log.  It may also have
 * data of its own.  It then reads those first, in short *slices*, and gets the rest from the log in
 * one or more *passes*.  If the visitor stops the last pass, the result's `end` lies at that place.
 *
 * No two functions of one read run at the same time. */
#ifndef SERVER_EMBEDDED_RANGE_SOURCE_H
#define SERVER_EMBEDDED_RANGE_SOURCE_H

#include "front/range.h"

struct background_work;
struct deletions;
struct filters;
struct store_walk;

struct range_source {
    /* ---- on the loop's thread ---- */

    /* Gets the range's `source_ctx`, and returns the `state` of the other functions.  It may change
     * the topics and times of the walk.  `asked` and `walk` are valid until close(). */
    void *(*open)(void *ctx, const struct conn *c, const struct filters *asked,
                  struct store_walk *walk);
    /* Is called before each step in the log.  The deletions, or NULL, are valid for that step. */
    void (*set_deletions)(void *state, struct deletions *deletions);
    void (*close)(void *state); /* follows the visitor's done() */

    /* ---- for a source with data of its own; otherwise these are all NULL ---- */

    /* On the loop's thread, returns true if a slice is left. */
    bool (*needs_slice)(const void *state);
    /* On the loop's thread, starts that slice, which ends with work->done(). */
    void (*start_slice)(void *state, struct background_work *work);
    /* On the reader's thread, prepares the walk.  Returns true if a further pass has to follow. */
    bool (*begin_pass)(void *state);
    /* Is called with true after the last pass, on the reader's thread, and returns true to begin
     * again with slices.  However the read ends, it is also called with false before done(). */
    bool (*end_passes)(void *state, bool is_complete);
};

#endif

/* section_move.h - rewrites the options of a section for a sensor that has been replaced.
 *
 * A rename carries only the history over, so an alarm would go on watching a topic that never gets
 * another message.  From shed/a#temp to shed/b#t, the options change like this:
 *
 *     topic = shed/a                 topic = shed/b
 *     when = value('temp') < 1       when = value('t') < 1
 *
 * The web UI does the same for whole devices, in page/section_move.js. */
#ifndef CLI_HISTORY_SECTION_MOVE_H
#define CLI_HISTORY_SECTION_MOVE_H

#include "cli/print/view.h"
#include "history/series/renames.h"

struct replacement {
    struct series_name from, to;
    struct str         factor; /* a number, or empty */
};

/* `section` is an item of GET /sections.  Returns NULL if it needs no change, and "" if `out` has
 * been set to its new options as JSON.  Any other result says why it cannot be moved. */
const char *section_move(const struct view *section, const struct replacement *r, struct buf *out);

#endif

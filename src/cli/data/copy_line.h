/* copy_line.h - turns a message into its copy, which is a line for POST /topics.
 *
 * A copy has the topic, the body and the headers of its original.  Its `meta` also names the
 * original's id and time, so that a later run of `hearsay copy` can tell what was copied. */
#ifndef CLI_DATA_COPY_LINE_H
#define CLI_DATA_COPY_LINE_H

#include "base/hash.h"
#include "cli/data/target.h"
#include "cli/print/view.h"
#include "core/types/types.h"

#define COPY_TIME "copy-time"
/* A delayed message has this entry instead of TARGET_COPY_OF, also after it has been published. The
 * original is then published too, with the same id as COPY_DELAYED_ID. */
#define COPY_OF_DELAYED "copy-of-delayed"
#define COPY_DELAYED_ID "delayed-id"

/* Parses the id in this entry of the message's `meta`.  Returns false if there is none. */
bool copy_line_find_id(const struct view *message, const char *entry, struct mark *id);

/* These two replace the contents of `line`, and return them.  The copy expires when its original
 * does, by the clock `now`.  Only an administrator of 0.6.0 or later may keep the `key_hash`. */
struct str copy_line_write(struct buf *line, const struct view *message, struct wall now,
                           bool keeps_key_hash);
/* Takes an item of GET /move/delayed. */
struct str copy_line_write_delayed(struct buf *line, const struct view *message);

bool copy_line_expires(const struct view *message);
/* Returns a hash that a message without a lifetime shares with its copy.  `room` is scratch. */
struct hash128 copy_line_hash(struct buf *room, const struct view *message);

#endif

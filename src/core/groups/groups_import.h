/* groups_import.h - gives a group the progress that it had in another cluster.
 *
 * `hearsay copy --move` gives the messages new ids, and then says which of the copies are finished.
 * There may be millions, so it describes them as a snapshot does (groups.h), in lines of text:
 *
 *     through 5f0c6a1b2d3e4f50-1000       the stream's jobs up to this one are finished,
 *     open 5f0c6a1b2d3e4f50-998 KEY       except for this one;
 *     done 5f0c6a1b2d3e4f50-5000          this later one is finished, too
 *
 * KEY is ordering_key_of_topic() in hex.  Only a group with `ordered_by` has it, and the open jobs
 * of one key come in their order.  The result is an ordinary snapshot of a further writer. Progress
 * only grows, so an import reopens nothing, and may be repeated. */
#ifndef CORE_GROUPS_GROUPS_IMPORT_H
#define CORE_GROUPS_GROUPS_IMPORT_H

#include "core/groups/groups.h"

/* Appends the headers and the body of the snapshot.  `writer` is a new random id, not 0.  `stored`
 * covers the messages that exist, since no import may settle a future job.  Returns NULL, or a
 * static sentence that says what is wrong with the lines. */
const char *group_write_import(const struct group *g, struct str lines, const struct vector *stored,
                               uint64_t writer, struct buf *headers, struct buf *body);

#endif

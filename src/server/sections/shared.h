/* shared.h - the alarms, republish sections and hooks that belong to the cluster.
 *
 * Each is one SECTION_SHARED record, whose body is the section in the form of the file.  So the
 * same lexer reads it, with the same limits.  A removal leaves a comment in its place: an empty
 * record would leave the log some day, and could then not win against a broker that was away.
 *
 * A broker cannot refuse a record.  A section that it cannot run is *broken*: it shows as a
 * connector that is down, and the other sections run.
 *
 * A record does not prove who wrote it.  So a broker runs shared sections only if it has always
 * been alone, or demands the cluster key of its peers. */
#ifndef SERVER_SECTIONS_SHARED_H
#define SERVER_SECTIONS_SHARED_H

#include "server/config/config_sections.h"

#define SHARED_REMOVED "# removed\n"
/* In memory, this follows the header of a record that the start has found damaged. */
#define SHARED_DAMAGED "\n# damaged\n"

enum {
    SHARED_BYTES_MAX = 32 << 10, /* of one section */
    /* Each change causes an election (runner.h), whose work grows with the square of this. */
    SHARED_MAX = 256,
};
#define SHARED_TOO_LARGE "a shared section has at most 32 KiB: split it into several"
#define SHARED_TOO_MANY "a cluster has at most 256 shared sections: remove some"

struct server;

uint64_t shared_id(struct str kind, struct str name);
/* Appends the one section of the text to `all`, or else the mistake to `problem`.  After a mistake
 * behind the header, it appends both. */
MUST_USE enum err shared_parse(struct str text, struct config_sections *all, struct buf *problem);

/* `problem` is empty if the section's text is well-formed. */
typedef void shared_visitor(void *ctx, struct config_section *section, struct buf *problem);
/* Visits the shared sections from the oldest write to the newest, so that all brokers take the same
 * section for the one that closes a circle or exceeds a limit. */
void shared_visit(const struct server *s, shared_visitor *visit, void *ctx);
/* Returns NULL, or why this broker runs no shared sections. */
const char *shared_obstacle(const struct server *s);

#endif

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
    /* Each change parses all shared sections again. */
    SHARED_MAX = 256,
};
#define SHARED_TOO_LARGE "a shared section has at most 32 KiB: split it into several"
#define SHARED_TOO_MANY "a cluster has at most 256 shared sections: remove some"

struct server;

/* Returns NULL, or why this broker runs no shared sections. */
const char *shared_obstacle(const struct server *s);

#endif

/* origins.h - notices if an import would put two series of InfluxDB into one of Hearsay.
 *
 * Two series may join only if one follows the other in time.  Telegraf in a container gets a new
 * tag `host`, the *collector*, with each update, and its owner may add a tag or rename a
 * measurement. Two series that differ in more than the collector, and have only one time each, are
 * a snapshot of two things. */
#ifndef CLI_DATA_ORIGINS_H
#define CLI_DATA_ORIGINS_H

#include "base/arena.h"
#include "base/map.h"

struct origin {
    uint64_t series, collector; /* hashes */
    uint64_t line;              /* from 1 */
};

/* Two lines that share a series of Hearsay, or zeros. */
struct line_pair {
    uint64_t first, second;
};

/* A zeroed struct is ready. */
struct origins {
    struct line_pair mixed;
    struct line_pair joined; /* these follow each other, and differ in more than the collector */
    struct map       by_series, times; /* the latter has all fields of each origin together */
    struct arena     arena;
};

void origins_note(struct origins *all, struct str topic, struct str field, struct origin origin,
                  int64_t ms);
/* Call this after the last line.  It may set `mixed`. */
void origins_finish(struct origins *all);
void origins_fini(struct origins *all);

#endif

/* origins.h - notices if an import would put two series of InfluxDB into one of Hearsay.
 *
 * Two series may join only if they differ in nothing but their *collector*, and their times do not
 * overlap.  Telegraf in a container gets a new tag `host` with each update, for the same sensor. */
#ifndef CLI_DATA_ORIGINS_H
#define CLI_DATA_ORIGINS_H

#include "base/arena.h"
#include "base/map.h"

struct origin {
    uint64_t series, collector; /* hashes */
    uint64_t line;              /* from 1 */
};

/* A zeroed struct is ready. */
struct origins {
    uint64_t     mixed_line; /* 0, or an earlier line that a noted reading would mix with */
    struct map   by_series;
    struct arena arena;
};

void origins_note(struct origins *all, struct str topic, struct str field, struct origin origin,
                  int64_t ms);
void origins_fini(struct origins *all);

#endif

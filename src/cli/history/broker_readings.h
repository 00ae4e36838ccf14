/* broker_readings.h - fetches a broker's single readings, page by page, from GET /readings. */
#ifndef CLI_DATA_BROKER_READINGS_H
#define CLI_DATA_BROKER_READINGS_H

#include "cli/print/progress.h"
#include "hearsay.h"
#include "history/series/block.h"

struct broker_readings {
    struct hearsay     *h;
    struct block_coder *coder;
    struct progress    *progress;
    /* Gets the samples in the order of topics and times.  Returns false if no more are wanted. */
    bool (*visit)(void *ctx, struct str topic, const struct samples *list);
    void *ctx;

    /* Each call adds to these results. */
    struct span bare;              /* includes the hours whose rows count further readings */
    bool        may_lack_readings; /* the statistics were not ok */
    bool        is_malformed;      /* an answer could not be read */
    bool        was_stopped;       /* by the visitor, or by a malformed answer */
};

/* Makes the broker store its deferred messages, so that the statistics count them. */
void broker_readings_flush(struct hearsay *h);
/* `since` and `until` may be NULL.  It waits while the statistics are busy.  A broker that keeps no
 * single readings, such as version 0.3.0, answers 404. */
enum hearsay_status broker_readings_fetch(struct broker_readings *r, const char *filter,
                                          const char *since, const char *until);

#endif

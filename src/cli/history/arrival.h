/* arrival.h - checks that the broker has kept every series of an import.
 *
 * A script may remove the old database after the exit code 0.  So a series may lose only readings
 * that are older than the option statistics allows, unless the operator has asked for that with
 * `statistics = no`.  The broker's answers to the pages are not enough to check this, because it
 * may also drop a series that it has accepted, to make room for others. */
#ifndef CLI_DATA_ARRIVAL_H
#define CLI_DATA_ARRIVAL_H

#include "cli/history/history_input.h"

/* The broker's answers to the pages. */
struct arrival {
    uint64_t refused_count;  /* points */
    uint64_t excluded_count; /* of those, the ones that have lost a value to a rule or a limit */
    int64_t  kept_from_ms;   /* the other ones lie before this time */
    bool     has_reasons;    /* older releases give only the first count */
    bool     keeps_texts;
};

/* Call this after the last page.  Returns false, after saying why, if a series is missing or may
 * be.  The series with `statistics = no` are only reported. */
bool arrival_check(struct history_input *in, struct hearsay *h, const struct options *o,
                   const struct arrival *a);
/* Reports those series for a dry run. */
void arrival_predict(struct history_input *in, struct hearsay *h, const struct options *o);

#endif

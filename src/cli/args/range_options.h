/* range_options.h - the options with which `subscribe`, `sub` and `export` select a range of stored
 * messages (docs/reference/HISTORY.md). */
#ifndef CLI_ARGS_RANGE_OPTIONS_H
#define CLI_ARGS_RANGE_OPTIONS_H

#include "cli/args/from.h"
#include "cli/cli.h"

#define RANGE_ROWS                                                                                 \
    {"until", OPTION_TEXT, NULL, "TIME",                                                           \
     "only stored messages before this time: now, 1h ago, today, 14:30"},                          \
        {"last", OPTION_NUMBER, NULL, "N", "only the last N stored messages"},                     \
    {                                                                                              \
        "order", OPTION_TEXT, NULL, "oldest|newest", "which stored messages come first"            \
    }

/* `range` points into the struct, so do not copy it. */
struct range_options {
    bool                 is_given;
    struct hearsay_range range;
    char                 since[FROM_BOUND_BYTES], until[FROM_BOUND_BYTES];
};

/* Reads the options of RANGE_ROWS.  Returns false after it has printed what is wrong. */
bool range_options_read(struct range_options *r, const struct options *o);
/* Translates the time in the option `name` into `text`, and points *bound at it.  Without that
 * option, *bound is NULL.  Returns false after it has printed what is wrong. */
bool range_options_read_bound(const struct options *o, const char *name,
                              char text[FROM_BOUND_BYTES], const char **bound);
/* Says that the broker could not read `count` messages, unless that is 0.  Returns the exit code.
 */
int range_report_unreadable(const char *command, uint64_t count);

#endif

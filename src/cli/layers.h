/* layers.h - what the program has besides the broker, and how the commands reach it.
 *
 * layers.c defines the two lists.  `make bare` links tests/bare/layers.c instead, in which they are
 * empty. */
#ifndef CLI_LAYERS_H
#define CLI_LAYERS_H

#include "cli/cli.h"
#include "front/layer.h"

#include <stdio.h>

#define CLI_LACKS_IT ", which this program lacks: use the full program"

struct buf;
struct sink;
struct view;

/* The function for a row LAYER_COMMAND of commands.def.  A row without a name ends a table. */
struct layer_command {
    const char *name;
    int (*run)(int argc, char **argv);
};

/* A deletion that `hearsay delete` is about to make. */
struct layer_deletion {
    const char        *filter;  /* NULL for a deletion by ids */
    const char        *field;   /* NULL unless only readings are removed */
    const struct view *preview; /* the answer to its dry run */
    bool               is_messages_only, is_dry_run;
};

/* The parts of import, export and delete that concern readings.  The layer's headers have the
 * contracts. */
struct layer_readings {
    int (*import_file)(const struct options *o, struct hearsay *h);
    const char *(*find_table_option)(const struct options *o);
    int (*export_range)(const struct options *o, struct hearsay *h,
                        const struct hearsay_range *range, struct sink *to);
    bool (*preview_series)(FILE *to, const struct view *answer);
    void (*preview_readings)(FILE *to, FILE *details, const struct view *answer, const char *verb);
    bool (*may_have_heirs)(struct hearsay *h, const char *filter);
    void (*describe_heirs)(struct hearsay *h, const struct layer_deletion *d, struct buf *out);
};

struct command_parts {
    const struct layer_command *const *tables;   /* ends with NULL */
    const struct layer_readings       *readings; /* or NULL */
    const struct layer_backups        *backups;  /* or NULL; see data/data_file.h */
};

extern const struct broker_parts  program_parts;
extern const struct command_parts program_commands;

/* Returns false, and prints why, if the program has no readings and an option of the list is set.
 * The list ends with NULL. */
bool cli_check_reading_options(const struct options *o, const char *const *names);

#endif

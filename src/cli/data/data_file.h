/* data_file.h - what the commands that read a broker.db share: which one, its check, and how far
 * they are. */
#ifndef CLI_DATA_DATA_FILE_H
#define CLI_DATA_DATA_FILE_H

#include "cli/data/new_file.h"
#include "cli/print/progress.h"
#include "store/whole/whole.h"

#include <limits.h>

#define DATA_FOLDER "hearsay-data/localhost-3000" /* of a broker with the default options */

struct data_file {
    const char         *command;
    char                path[PATH_MAX];
    struct whole       *whole; /* NULL: not open */
    struct whole_report found;
    const char         *activity; /* "checking" */
    struct progress     progress;
    bool                is_quiet; /* no progress */
};

/* `given`: a broker.db, or the folder that has one.  False: the reason was said. */
bool data_file_open(struct data_file *d, const char *command, const char *given, bool is_quiet);
void data_file_close(struct data_file *d);
/* Says each fault; how many there are is in d->found.  False: it cannot be read. */
bool data_file_check(struct data_file *d);
/* Copies `from`, or standard input where that is NULL, and checks the copy, which `d` describes
 * then.  With faults it counts only if `damaged`.  False: the reason was said. */
bool data_file_copy(struct data_file *d, struct data_file *from, struct new_file *to,
                    bool accept_damage);
/* "1234 messages in 5 topics, from 2026-01-02 03:04:05 to 2026-01-03 04:05:06 UTC" */
const char *data_file_describe(const struct data_file *d, char text[200]);

#endif

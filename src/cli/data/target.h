/* target.h - publishes messages that are JSON objects, many in a request, in their order. */
#ifndef CLI_DATA_TARGET_H
#define CLI_DATA_TARGET_H

#include "base/buf.h"
#include "hearsay.h"

#define TARGET_COPY_OF "copy-of" /* in the meta of a copy: the id of the message */

struct target {
    const char     *command;
    struct hearsay *h;
    const char     *noun; /* a message's name before its number: "line" */
    struct buf      lines;
    uint64_t        first, count; /* of those that wait, from 1 on; how many */
    uint64_t        published, failed;
};

void target_init(struct target *t, const char *command, struct hearsay *h, const char *noun);
void target_fini(struct target *t);
/* The message of this number; it leaves soon.  EXIT_OK, also where the broker refuses some for
 * good, each of which is said and counted.  Else it stops here: the reason was said, and which
 * messages may be there or not. */
int target_put(struct target *t, uint64_t number, struct str object);
int target_flush(struct target *t);

#endif

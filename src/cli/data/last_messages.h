/* last_messages.h - finds the messages that only GET /latest still returns.
 *
 * Retention never removes a topic's newest message from the broker, but does remove it from the
 * log.  A read of the log therefore misses the last value of each topic that has been quiet for
 * long.  A retained message is not among the results, because GET /retained has it. */
#ifndef CLI_DATA_LAST_MESSAGES_H
#define CLI_DATA_LAST_MESSAGES_H

#include "base/buf.h"
#include "hearsay.h"

/* The caller sets the first three members, and zeroes the rest. */
struct last_messages {
    const char     *command; /* the name to show in errors */
    struct hearsay *h;
    /* The engine `jetstream` does not tell which topics have left the log.  The results then also
     * have the newest messages of the others. */
    bool       looks_at_all;
    struct buf list; /* the answer to GET /topics; empty before the first page */
    struct str rest; /* its unread items */
};

/* Replaces the contents of `items` with some messages, as items of a JSON array, and sets *has_more
 * if another call may give more.  Returns an exit code (cli.h), and has printed the reason for a
 * failure. */
int  last_messages_read(struct last_messages *l, struct buf *items, bool *has_more);
void last_messages_fini(struct last_messages *l);

#endif

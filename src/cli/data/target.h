/* target.h - publishes messages in batches, for `hearsay import` and `hearsay copy`.
 *
 * One request for each message would be slow.  A target collects messages, each a JSON object, and
 * sends up to 1000 of them, or about 1 MiB, as the lines of one POST /topics (docs/HTTP.md).  The
 * broker stores them in that order.
 *
 * The caller numbers the messages, for example by their line in a file, so that errors can name
 * them and an interrupted import can be continued. */
#ifndef CLI_DATA_TARGET_H
#define CLI_DATA_TARGET_H

#include "base/buf.h"
#include "hearsay.h"

#define TARGET_COPY_OF "copy-of" /* the meta entry with the id of a copy's original */

struct target {
    const char     *command;
    struct hearsay *h;
    const char     *noun; /* the word before a message's number in errors, such as "line" */
    /* The batch that has not been sent yet. */
    struct buf lines;
    /* The number of the first message in the batch, and how many the batch has.  After a failure,
     * `first` is the number from which to continue. */
    uint64_t first, count;
    /* How many messages the broker has accepted, and how many it has refused. */
    uint64_t published, failed;
};

/* Prepares an empty target.  The handle and both strings are borrowed. */
void target_init(struct target *t, const char *command, struct hearsay *h, const char *noun);
/* Frees the target without sending its batch. */
void target_fini(struct target *t);
/* Copies the message `object` into the batch; numbers start at 1.  If the batch is full, or
 * `number` does not directly follow the previous one, it first calls target_flush().  If that
 * fails, it returns that exit code without adding the message, and otherwise EXIT_OK. */
int target_put(struct target *t, uint64_t number, struct str object);
/* Sends the batch and waits for the answer.  A message that the broker refuses permanently, such as
 * one with a bad topic, is reported and counted in `failed`, and the result is still EXIT_OK.  Any
 * other exit code means that the caller should stop, for example because the disk is full or the
 * connection failed.  The reason has then been printed, along with the numbers of any messages
 * whose outcome is unknown. */
int target_flush(struct target *t);

#endif

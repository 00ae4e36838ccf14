/* target.h - publishes messages in batches, for `hearsay import` and `hearsay copy`.
 *
 * One request for each message would be slow.  A target collects messages, each a JSON object, and
 * sends up to 1000 of them, or about 1 MiB, as the lines of one POST /topics
 * (docs/reference/HTTP.md).  The broker stores them in that order.
 *
 * The caller numbers the messages, for example by their line in a file, so that errors can name
 * them and an interrupted import can be continued. */
#ifndef CLI_DATA_TARGET_H
#define CLI_DATA_TARGET_H

#include "base/buf.h"
#include "hearsay.h"

#define TARGET_COPY_OF "copy-of" /* key in a copied message's "meta": the original's id */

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
    uint64_t left_out; /* states of alarms that the broker has, too */
};

/* Prepares an empty target that publishes to the broker `h`.  `command` and `noun` appear in
 * errors, as in "hearsay import: line 7 was not stored".  The handle and both strings are
 * borrowed until target_fini(). */
void target_init(struct target *t, const char *command, struct hearsay *h, const char *noun);
/* Frees the batch without sending it, so call target_flush() first.  The handle stays open, and
 * `first`, `published` and `failed` can still be read. */
void target_fini(struct target *t);
/* Copies `object`, one message as a JSON object without any newline, into the batch.  `number`
 * is the caller's number for the message, from 1.  Returns EXIT_OK, which does not mean that the
 * message has been sent.
 *
 * If the batch is full, or `number` does not directly follow the previous one, the function
 * first calls target_flush().  If the flush fails, it returns the exit code of the flush and
 * does not add the message. */
int target_put(struct target *t, uint64_t number, struct str object);
/* Sends the batch, waits for the answer, and returns an exit code (cli.h).  The batch is empty
 * afterwards, even after a failure.  An empty batch gives EXIT_OK without a request.
 *
 * A message that the broker refuses permanently, such as one with a bad topic, is reported on
 * standard error and counted in `failed`, and the result is still EXIT_OK.  Any other exit code
 * means that the caller should stop, and the reason has been printed.
 *
 * EXIT_REFUSED means that the broker refused the whole request, or refused a message because it is
 * stopping or its disk is full; such a message also counts in `failed`.  EXIT_UNREACHABLE means
 * that no broker could be reached.  EXIT_ERROR usually means that the outcome of some messages is
 * unknown.  If the whole answer is missing, the function prints the range of their numbers.  If the
 * answer is incomplete, it prints only the first number without an answer.  Continuing from `first`
 * may publish messages twice.
 *
 * The timeouts are those of the handle (hearsay_set_timeouts()).  If a connection fails, the handle
 * tries its other brokers, but it never repeats a request that a broker may have received in
 * full. */
int target_flush(struct target *t);

#endif

/* publish_lines.h - the parts of `hearsay publish` and `hearsay pub`: their options, one message,
 * and --lines, where each line of standard input is a message. */
#ifndef CLI_PUBSUB_PUBLISH_LINES_H
#define CLI_PUBSUB_PUBLISH_LINES_H

#include "cli/cli.h"

#define PUBLISH_TWICE                                                                              \
    "stored, possibly twice: a broker failed before it answered, so the message was sent again"

/* Makes an option of a row of base/publish.def. */
#define PUBLISH_MEMBER_ROW(id, kind, kept, header, line, socket, option, shape, fallback, rule,    \
                           help)                                                                   \
    {option, PUBLISH_OPTION_##kind, fallback, shape, help},
#define PUBLISH_OPTION_TEXT OPTION_TEXT
#define PUBLISH_OPTION_NUMBER OPTION_TEXT /* OPTION_NUMBER ends at 2^31 */
#define PUBLISH_OPTION_FLAG OPTION_FLAG
#define PUBLISH_OPTION_PAIRS OPTION_LIST
#define PUBLISH_OPTION_TIME OPTION_TIME

/* Besides these, its options have the members of a publish, and `quiet`. */
#define PUBLISH_ROWS                                                                               \
    {"topic", OPTION_LIST, NULL, "TOPIC", "topic to publish to, such as news/rome; repeatable"},   \
        {"lines", OPTION_FLAG, NULL, "", "publish each line of standard input as a message"},      \
        {"crlf", OPTION_FLAG, NULL, "", "with --lines: lines end in CR LF; remove the CR"},        \
        {"bom", OPTION_FLAG, NULL, "",                                                             \
         "with --lines: remove a byte order mark before the first line"},                          \
        {"utf16", OPTION_FLAG, NULL, "",                                                           \
         "with --lines: the input is UTF-16; publish it as UTF-8"},                                \
        {"once", OPTION_FLAG, NULL, "",                                                            \
         "never resend a message that may already be stored; report it instead"},                  \
    {                                                                                              \
        "json", OPTION_FLAG, NULL, "", "print the receipts, one JSON object per line"              \
    }

/* The command, once its options are read: an operand is the message, else standard input is.  The
 * exit code. */
int publish_run(const struct options *o);

/* `p` is complete but for the body.  The exit code. */
int publish_lines(struct hearsay *h, const struct options *o, struct hearsay_publish *p);

/* Prepares `p` and the key of `h` for the next --topic, or returns false after the last one.  *done
 * begins at 0.  `line` is the number of the line with --lines, and otherwise 0. */
bool publish_next_topic(struct hearsay *h, const struct options *o, uint64_t line, unsigned *done,
                        struct hearsay_publish *p);

/* Publishes what is complete, and says what came of it.  The exit code. */
int  publish_one(struct hearsay *h, const struct options *o, struct hearsay_publish *p);
void publish_print_receipt(const struct options *o, const struct hearsay_receipt *r);

#endif

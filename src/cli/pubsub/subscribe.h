/* subscribe.h - the implementation that `hearsay subscribe` and `hearsay sub` share.
 *
 * Both commands read messages from a broker, and print each or run a command for it.  `sub`
 * imitates mosquitto_sub, so it has other defaults and some more options.  Each command parses its
 * own options, describes its behaviour in a struct subscribe_how, and calls subscribe_run(). */
#ifndef CLI_PUBSUB_SUBSCRIBE_H
#define CLI_PUBSUB_SUBSCRIBE_H

#include "cli/args/range_options.h"
#include "cli/cli.h"

/* The options of both commands.  Each command's table must also have CLI_BROKER_ROWS, "timeout" and
 * "quiet". */
#define SUBSCRIBE_ROWS                                                                             \
    {"topic", OPTION_LIST, NULL, "FILTER",                                                         \
     "topics to read: + matches one level, # the rest; repeatable [all topics]"},                  \
        {"from", OPTION_TEXT, "latest", "PLACE",                                                   \
         "where to start: earliest, latest, a cursor, 1h30m ago, yesterday, \"2026-01-31 "         \
         "14:30\""},                                                                               \
        RANGE_ROWS,                                                                                \
        {"cursor-file", OPTION_TEXT, NULL, "FILE",                                                 \
         "continue where the last run with this file ended"},                                      \
        {"early", OPTION_FLAG, NULL, "",                                                           \
         "do not wait until QoS 0 messages are on disk; a crash may lose them"},                   \
        {"json", OPTION_FLAG, NULL, "", "print whole messages, one JSON object per line"},         \
        {"format", OPTION_TEXT, NULL, "FORMAT",                                                    \
         "print this for each message, such as '%t %p\\n'"},                                       \
        {"exec", OPTION_TEXT, NULL, "COMMAND",                                                     \
         "run a shell command for each message instead of printing it"},                           \
    {                                                                                              \
        "count", OPTION_NUMBER, NULL, "N", "exit after N messages [0: never]"                      \
    }

/* The paragraphs of --help that explain ranges, --format and --exec. */
#define SUBSCRIBE_ABOUT                                                                            \
    "With --last N, the command begins with the last N stored messages. With --until or\n"         \
    "--order, it exits after the stored messages. With any of the three, it starts at the\n"       \
    "earliest message, unless --from names a time or a cursor.\n\n"                                \
    "In FORMAT, %t is the topic, %p the body, %x or %X the body in hex, %l its length, %m\n"       \
    "the id, %C the type, %I and %U the time, and %j the whole message as JSON. %r is 1 for\n"     \
    "a message that was retained before, and %q the QoS, 0.\n\n"                                   \
    "COMMAND gets the body as its input, and the variables MESSAGE_TOPIC, MESSAGE_ID,\n"           \
    "MESSAGE_TIME, MESSAGE_ORIGIN and MESSAGE_TYPE."

/* The behaviour in which the two commands differ. */
struct subscribe_how {
    bool with_topic; /* print the topic before the body, unless --json or --format is given */
    bool no_newline; /* do not add a newline to output that lacks one */
    /* If set, messages do not restart --timeout.  The time counts from the start of the run, and
     * restarts only once, when the broker accepts the subscription. */
    bool is_total;
    bool retained;      /* begin with the retained messages, if reading starts at "latest" */
    bool only_retained; /* handle only the retained messages, whatever `retained` and --from say */
    bool removes_retained; /* clear the retained messages, even those that are not printed */
};

/* Connects to the broker that the options name, and handles messages until --count, --timeout or
 * an error ends the run.  With `only_retained`, it ends after the retained messages.  While the
 * broker is unreachable or answers 503, it retries until --timeout expires.  `o` must have been
 * parsed with the options that are listed at SUBSCRIBE_ROWS.
 *
 * Returns the exit code, and has printed the reason for any failure.  When --timeout expires,
 * the code is EXIT_TIMEOUT, or EXIT_UNREACHABLE if the command has had to retry and has neither
 * subscribed nor received a new message or gap since.  A failed --exec command does not end the
 * run, but turns a result of EXIT_OK into EXIT_ERROR.  If standard output is a pipe whose reader
 * has gone, SIGPIPE ends the process, unless that signal is ignored. */
int subscribe_run(const struct options *o, const struct subscribe_how *how);

#endif

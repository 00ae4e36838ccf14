/* subscribe.h - what `hearsay subscribe` and `hearsay sub` share. */
#ifndef CLI_PUBSUB_SUBSCRIBE_H
#define CLI_PUBSUB_SUBSCRIBE_H

#include "cli/cli.h"

/* Besides these, its options have `timeout` and `quiet`. */
#define SUBSCRIBE_ROWS                                                                             \
    {"topic", OPTION_LIST, NULL, "FILTER",                                                         \
     "topics to read: + matches one level, # the rest; repeatable [all topics]"},                  \
        {"from", OPTION_TEXT, "latest", "PLACE",                                                   \
         "where to start: earliest, latest, a cursor, 1h30m ago, yesterday, \"2026-01-31 "         \
         "14:30\""},                                                                               \
        {"cursor-file", OPTION_TEXT, NULL, "FILE",                                                 \
         "continue where the last run with this file ended"},                                      \
        {"json", OPTION_FLAG, NULL, "", "print whole messages, one JSON object per line"},         \
        {"format", OPTION_TEXT, NULL, "FORMAT",                                                    \
         "print this for each message, such as '%t %p\\n'"},                                       \
        {"exec", OPTION_TEXT, NULL, "COMMAND",                                                     \
         "run a shell command for each message instead of printing it"},                           \
    {                                                                                              \
        "count", OPTION_NUMBER, NULL, "N", "exit after N messages [0: never]"                      \
    }

/* What --help says of two of them. */
#define SUBSCRIBE_ABOUT                                                                            \
    "In FORMAT, %t is the topic, %p the body, %x or %X the body in hex, %l its length, %m\n"       \
    "the id, %C the type, %I and %U the time, and %j the whole message as JSON. %r is 1 for\n"     \
    "a message that was retained before, and %q the QoS, 0.\n\n"                                   \
    "COMMAND gets the body as its input, and the variables MESSAGE_TOPIC, MESSAGE_ID,\n"           \
    "MESSAGE_TIME, MESSAGE_ORIGIN and MESSAGE_TYPE."

struct subscribe_how {
    bool with_topic;    /* print it before the body */
    bool no_newline;    /* add none to a body or format that lacks it */
    bool is_total;      /* --timeout is for the whole run */
    bool retained;      /* first print retained messages, unless it begins elsewhere than now */
    bool only_retained; /* and then end */
};

/* The exit code. */
int subscribe_run(const struct options *o, const struct subscribe_how *how);

#endif

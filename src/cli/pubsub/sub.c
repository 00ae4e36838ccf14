/* `hearsay sub`: `hearsay subscribe` with the options and the output of mosquitto_sub. */
#include "cli/args/mosquitto_options.h"
#include "cli/pubsub/subscribe.h"

#define NAME "sub"

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    MOSQUITTO_ROWS,
    SUBSCRIBE_ROWS,
    {"timeout", OPTION_TIME, NULL, "TIME", "exit with code 124 after TIME [0: never]"},
    {"verbose", OPTION_FLAG, NULL, "", "print the topic before each message"},
    {"no-newline", OPTION_FLAG, NULL, "", "do not append a newline to messages"},
    {"no-retained", OPTION_FLAG, NULL, "", "skip the initial retained messages"},
    {"retained-only", OPTION_FLAG, NULL, "", "exit after the retained messages"},
    {"remove-retained", OPTION_FLAG, NULL, "", "clear each retained message that is received"},
    {"quiet", OPTION_FLAG, "yes", "", "report only warnings and errors"},
};
static const struct option_alias alias[] = {
    MOSQUITTO_ALIASES,    {"-v", "verbose"},     {"-C", "count"},  {"-W", "timeout"},
    {"-N", "no-newline"}, {"-R", "no-retained"}, {"-F", "format"},
};
static const struct option_foreign foreign[] = {
    MOSQUITTO_FOREIGN,
    {"--pretty", false, NULL},
    {"--retain-as-published", false, NULL},
    {"--retain-handling", true, NULL},
    {"-U", true, NULL},
    {"--unsubscribe", true, NULL},
    {"-c", false, "--cursor-file FILE continues where the last run with it ended"},
    {"--disable-clean-session", false, "--cursor-file FILE continues where the last run ended"},
    {"-E", false, "-W 1 ends it after a second"},
    {"-T", true, "print topics with -v, and leave some out with grep -v"},
    {"--filter-out", true, "print topics with -v, and leave some out with grep -v"},
    {"--random-filter", true, "-C N ends it after N messages"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about =
        "Prints retained messages, then new ones as they arrive: 'hearsay subscribe' with the\n"
        "options of mosquitto_sub.\n\n" SUBSCRIBE_ABOUT,
    .examples = "  hearsay sub -h localhost -t 'lamps/#' -v\n"
                "  hearsay sub -t lamps/hall -C 1\n",
    CLI_ROWS(rows),
    .alias         = alias,
    .alias_count   = sizeof alias / sizeof *alias,
    .foreign       = foreign,
    .foreign_count = sizeof foreign / sizeof *foreign,
};

int
cli_sub(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!mosquitto_apply_login(&o, NAME))
        return EXIT_USAGE;
    struct subscribe_how how = {.with_topic    = options_flag(&o, "verbose"),
                                .no_newline    = options_flag(&o, "no-newline"),
                                .is_total      = true,
                                .retained      = !options_flag(&o, "no-retained"),
                                .only_retained = options_flag(&o, "retained-only")};
    /* A variable must not remove messages, and neither must the default of all topics. */
    how.removes_retained =
        options_is_typed(&o, "remove-retained") && options_flag(&o, "remove-retained");
    if (how.removes_retained && options_value(&o, "topic")->count == 0) {
        cli_sayf(&o, "--remove-retained needs -t FILTER; for all topics, use -t '#'\n");
        return EXIT_USAGE;
    }
    return subscribe_run(&o, &how);
}

#include "cli/cli.h"
#include "cli/print/table.h"

#include <stdio.h>

#define NAME "topics"

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"timeout", OPTION_TIME, "10s", "TIME", "how long to wait for the answer"},
    {"prefix", OPTION_TEXT, NULL, "TEXT", "only topics that begin with TEXT"},
    {"after", OPTION_TEXT, NULL, "TOPIC", "continue a list after the last topic that it showed"},
    {"limit", OPTION_NUMBER, NULL, "N", "list at most N topics [all]"},
    {"json", OPTION_FLAG, NULL, "", "print the broker's JSON answer unchanged"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Lists the broker's topics with their numbers of messages.",
    CLI_ROWS(rows),
};

static const struct table_column column[] = {
    {.key = "messages", .title = "MESSAGES", .right = true},
    {.key = "topic", .title = "TOPIC"},
};

/* Those that were given. */
static size_t
read_params(const struct options *o, struct hearsay_pair *param)
{
    static const char *const name[] = {"prefix", "after", "limit"};
    size_t                   count  = 0;
    for (size_t i = 0; i < sizeof name / sizeof *name; i++)
        if (options_text(o, name[i]))
            param[count++] = (struct hearsay_pair){name[i], options_text(o, name[i])};
    return count;
}

int
cli_topics(int argc, char **argv)
{
    struct options      o;
    struct view         all;
    struct hearsay_pair param[3];
    int                 code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    hearsay_set_timeouts(h, options_ms(&o, "timeout"), options_ms(&o, "timeout"));
    bool json = options_flag(&o, "json");
    code      = view_ask_topics(&all, h, NAME, param, read_params(&o, param), json);
    if (code < 0 && !json)
        table_print(view_items(view_get(&all, "topics")), column, 2);
    hearsay_close(h);
    return code >= 0 ? code : cli_finish(NAME);
}

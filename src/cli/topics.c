#include "cli/cli.h"
#include "cli/print/table.h"

#include <stdio.h>

#define NAME "topics"

enum { WAIT_MS = 10000, WAIT_SIZES_MS = 600000 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"timeout", OPTION_TIME, NULL, "TIME", "how long to wait [10s; with --sizes 10m]"},
    {"prefix", OPTION_TEXT, NULL, "TEXT", "only topics that begin with TEXT"},
    {"after", OPTION_TEXT, NULL, "TOPIC", "continue a list after the last topic that it showed"},
    {"limit", OPTION_NUMBER, NULL, "N", "list at most N topics [all; with --sizes 100]"},
    {"sizes", OPTION_FLAG, NULL, "", "show the stored bytes, summed by level; needs an admin"},
    {"levels", OPTION_NUMBER, NULL, "N",
     "with --sizes: group by the N levels after the prefix [1]"},
    {"estimate", OPTION_FLAG, NULL, "", "with --sizes: read only a sample of a long log"},
    {"json", OPTION_FLAG, NULL, "", "print the broker's JSON answer unchanged"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Lists the broker's topics and their message counts.",
    CLI_ROWS(rows),
};

static const struct table_column column[] = {
    {.key = "bytes", .title = "BYTES", .right = true},
    {.key = "messages", .title = "MESSAGES", .right = true},
    {.key = "topic", .title = "TOPIC"},
};

/* Those that were given. */
static size_t
read_params(const struct options *o, struct hearsay_pair *param)
{
    static const char *const name[] = {"prefix", "after", "limit", "levels"};
    size_t                   count  = 0;
    for (size_t i = 0; i < sizeof name / sizeof *name; i++)
        if (options_text(o, name[i]))
            param[count++] = (struct hearsay_pair){name[i], options_text(o, name[i])};
    if (options_flag(o, "estimate"))
        param[count++] = (struct hearsay_pair){"estimate", "1"};
    return count;
}

static void
print_sizes(const struct view *all)
{
    const struct json_value *complete = view_get(all, "complete");
    bool                     is_complete;
    table_print(view_items(view_get(all, "sizes")), column, 3);
    if (complete && json_bool(complete, &is_complete) && !is_complete)
        fprintf(stderr, "hearsay " NAME ": there are too many names, so large ones may be missing: "
                        "use fewer --levels, or a longer --prefix\n");
}

int
cli_topics(int argc, char **argv)
{
    struct options      o;
    struct view         all;
    struct hearsay_pair param[5];
    int                 code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    bool sizes = options_flag(&o, "sizes");
    if (options_text(&o, sizes ? "after" : "levels") || (!sizes && options_flag(&o, "estimate"))) {
        fprintf(stderr, "hearsay " NAME ": %s\n",
                sizes                        ? "--after does not work with --sizes: use --prefix"
                : options_text(&o, "levels") ? "--levels needs --sizes"
                                             : "--estimate needs --sizes");
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    if (options_text(&o, "timeout"))
        hearsay_set_timeouts(h, options_ms(&o, "timeout"), options_ms(&o, "timeout"));
    else
        hearsay_set_timeouts(h, WAIT_MS, sizes ? WAIT_SIZES_MS : WAIT_MS);
    bool json = options_flag(&o, "json");
    code = view_ask_with(&all, h, NAME, sizes ? "/sizes" : "/topics", param, read_params(&o, param),
                         json);
    if (code < 0 && !json && sizes)
        print_sizes(&all);
    else if (code < 0 && !json)
        table_print(view_items(view_get(&all, "topics")), column + 1, 2);
    hearsay_close(h);
    return code >= 0 ? code : cli_finish(NAME);
}

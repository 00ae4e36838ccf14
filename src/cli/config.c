/* `hearsay config`: prints the options with which a broker runs, and where each comes from. */
#include "cli/cli.h"
#include "cli/print/view.h"

#include <stdio.h>

#define NAME "config"

enum { SOURCE_COLUMN = 48 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"json", OPTION_FLAG, NULL, "", "print the broker's JSON answer unchanged"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Prints the options in effect on a running broker, and whether each comes from a\n"
                "flag, the environment, the file, or its default. Passwords, headers and the\n"
                "paths of URLs are hidden. Requires the admin role.",
    .examples = "  hearsay config --data data | grep -v '# default'\n",
    CLI_ROWS(rows),
};

static void
print_option(const struct view *option, struct buf *line)
{
    const struct json_value *value = view_get(option, "value");
    buf_reset(line);
    view_show(view_get(option, "name"), line);
    buf_sayf(line, " = ");
    view_show(value, line);
    buf_sayf(line, "%*s # ", line->n < SOURCE_COLUMN ? SOURCE_COLUMN - (int)line->n : 0, "");
    view_show(view_get(option, "source"), line);
    if (view_get(option, "line")) {
        buf_sayf(line, ", line ");
        view_show(view_get(option, "line"), line);
    }
    printf("%.*s\n", STR_ARG(buf_str(line)));
}

static void
print_options(const struct view *answer)
{
    struct json_value item;
    struct view       option;
    struct str        section = STR("");
    struct buf        line;
    buf_init(&line, 0);
    for (struct str rest = view_items(view_get(answer, "options"));
         view_next(&rest, &item) && view_open(&option, item.raw);) {
        const struct json_value *header = view_get(&option, "section");
        if (header && !str_eq(header->raw, section)) {
            section = header->raw;
            buf_reset(&line);
            view_show(header, &line);
            printf("\n%.*s\n", STR_ARG(buf_str(&line)));
        }
        print_option(&option, &line);
    }
    buf_fini(&line);
}

int
cli_config(int argc, char **argv)
{
    struct options o;
    struct view    answer;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    code = view_ask(&answer, h, NAME, "/config", options_flag(&o, "json"));
    if (code < 0 && !options_flag(&o, "json"))
        print_options(&answer);
    hearsay_close(h);
    return code >= 0 ? code : cli_finish(NAME);
}

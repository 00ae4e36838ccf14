/* `hearsay reload`: does what SIGHUP does, and prints the result. */
#include "cli/cli.h"
#include "cli/layers.h"
#include "cli/print/view.h"

#include <stdio.h>

#define NAME "reload"

static const struct option_row rows[] = {
    {"shrink-statistics", OPTION_FLAG, NULL, "",
     "apply a lowered statistics, readings or statistics-bytes now, instead of after a day"},
    CLI_BROKER_ROWS};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Makes a broker read its configuration file, its certificates and its peers file\n"
                "again, as SIGHUP does, and prints what has changed. Fails if the broker refuses\n"
                "one of them. Requires the admin role.",
    .examples = "  hearsay reload --data data\n",
    CLI_ROWS(rows),
};
static const char *const reading_options[] = {"shrink-statistics", NULL};

/* Warnings go to standard error. */
static void
print_log(const struct view *answer)
{
    struct json_value item;
    struct view       line;
    struct buf        text;
    buf_init(&text, 0);
    for (struct str rest = view_items(view_get(answer, "log"));
         view_next(&rest, &item) && view_open(&line, item.raw);) {
        const struct json_value *level      = view_get(&line, "level");
        bool                     is_warning = level && json_text_is(level, STR("warning"));
        buf_reset(&text);
        view_show(view_get(&line, "text"), &text);
        fflush(stdout);
        fprintf(is_warning ? stderr : stdout, "%s%.*s\n", is_warning ? "warning: " : "",
                STR_ARG(buf_str(&text)));
    }
    buf_fini(&text);
}

int
cli_reload(int argc, char **argv)
{
    struct options o;
    struct view    answer;
    const char    *body;
    size_t         bytes;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!cli_check_reading_options(&o, reading_options))
        return EXIT_USAGE;
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    const char *target =
        options_flag(&o, "shrink-statistics") ? "/reload/shrink-statistics" : "/reload";
    enum hearsay_status status = hearsay_call(h, "POST", target, &body, &bytes);
    if (status == HEARSAY_OK && view_open(&answer, str_of(body)))
        print_log(&answer);
    code = status == HEARSAY_OK ? cli_finish(NAME) : cli_fail(NAME, h, status);
    hearsay_close(h);
    return code;
}

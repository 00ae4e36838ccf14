/* `hearsay alarms`: lists the alarms that are on. */
#include "cli/cli.h"
#include "cli/print/table.h"

#include <stdio.h>

#define NAME "alarms"

enum { ESCAPE_BYTES = 6 }; /* of JSON text for one byte of a topic, at most */

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"json", OPTION_FLAG, NULL, "", "print one JSON object per line"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Lists the alarms that are on, for the topics that the user may read. An alarm is\n"
                "a section of a broker's configuration file; 'hearsay try' tests one.",
    .examples = "  hearsay alarms\n",
    CLI_ROWS(rows),
};

static const struct table_column column[] = {
    {.key = "alarm", .title = "ALARM"},
    {.key = "since", .title = "SINCE"},
    {.key = "topic", .title = "TOPIC"},
    {.key = "message", .title = "MESSAGE"},
};

/* Appends the items of all pages to `items`, with commas between them.  Returns the exit code. */
static int
fetch_pages(const struct options *o, struct hearsay *h, struct buf *items)
{
    uint8_t room[ESCAPE_BYTES * (TOPIC_BYTES_MAX + 1)];
    char    from[TOPIC_BYTES_MAX + 2] = "";
    for (;;) {
        const char         *body;
        size_t              bytes;
        struct view         page;
        struct str          next;
        enum hearsay_status status = hearsay_get(h, "/alarms", &(struct hearsay_pair){"from", from},
                                                 *from != '\0', &body, &bytes);
        if (status != HEARSAY_OK && hearsay_http_status(h) != 404)
            return cli_fail(NAME, h, status);
        if (status != HEARSAY_OK || !view_open(&page, str_of(body)) || !view_get(&page, "alarms")) {
            cli_sayf(o, "%s runs an older release that has no alarms: upgrade it\n",
                     hearsay_broker(h));
            return EXIT_REFUSED;
        }
        struct str more = view_items(view_get(&page, "alarms"));
        if (more.n > 0)
            buf_sayf(items, "%s%.*s", items->n > 0 ? "," : "", STR_ARG(more));
        const struct json_value *value = view_get(&page, "next");
        if (!value || value->raw.n > sizeof room || !json_text(value, room, &next))
            return EXIT_OK;
        snprintf(from, sizeof from, "%.*s", STR_ARG(next));
    }
}

int
cli_alarms(int argc, char **argv)
{
    struct options    o;
    struct buf        items = {0};
    struct json_value item;
    int               code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    code = fetch_pages(&o, h, &items);
    if (code == EXIT_OK && options_flag(&o, "json"))
        for (struct str rest = buf_str(&items); view_next(&rest, &item);)
            printf("%.*s\n", STR_ARG(item.raw));
    else if (code == EXIT_OK && items.n > 0)
        table_print(buf_str(&items), column, sizeof column / sizeof *column);
    else if (code == EXIT_OK)
        fprintf(stderr, "no alarm is on\n");
    buf_fini(&items);
    hearsay_close(h);
    return code == EXIT_OK ? cli_finish(NAME) : code;
}

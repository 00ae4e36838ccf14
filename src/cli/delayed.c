/* `hearsay delayed`: lists the delayed messages that wait, or cancels some. */
#include "cli/cli.h"
#include "cli/print/table.h"

#include <stdio.h>

#define NAME "delayed"

enum { PATH_BYTES = 2 * TOPIC_BYTES_MAX, NEXT_BYTES = 80 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"topic", OPTION_TEXT, "#", "FILTER", "list only messages for these topics"},
    {"cancel", OPTION_LIST, NULL, "ID", "cancel this message instead; repeatable"},
    {"json", OPTION_FLAG, NULL, "", "print one JSON object per line"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Lists the delayed messages that are waiting to be published, earliest first.\n"
                "The sender of a message or an administrator can cancel it, up to a second\n"
                "before it is due.",
    .examples = "  hearsay delayed --topic 'reminders/#'\n"
                "  hearsay delayed --cancel 00c0ffee00c0ffee-42\n",
    CLI_ROWS(rows),
};

static const struct table_column column[] = {
    {.key = "due", .title = "DUE"},
    {.key = "id", .title = "ID"},
    {.key = "bytes", .title = "BYTES", .right = true},
    {.key = "topic", .title = "TOPIC"},
};

static int
cancel_messages(struct hearsay *h, const struct option_value *ids)
{
    char        path[PATH_BYTES];
    const char *body;
    size_t      bytes;
    for (unsigned i = 0; i < ids->count; i++) {
        snprintf(path, sizeof path, "/delayed/%s", ids->text[i]);
        enum hearsay_status status = hearsay_delete(h, path, NULL, 0, &body, &bytes);
        if (status != HEARSAY_OK)
            return cli_fail(NAME, h, status);
        fprintf(stderr, "%s is cancelled\n", ids->text[i]);
    }
    return EXIT_OK;
}

/* Appends the items of all pages to `items`, with commas between them. */
static enum hearsay_status
fetch_pages(struct hearsay *h, const char *filter, struct buf *items)
{
    char path[PATH_BYTES], from[NEXT_BYTES] = "";
    snprintf(path, sizeof path, "/delayed/%s", filter);
    for (;;) {
        const char         *body;
        size_t              bytes;
        struct view         page;
        enum hearsay_status status = hearsay_get(h, path, &(struct hearsay_pair){"from", from},
                                                 from[0] != '\0', &body, &bytes);
        if (status != HEARSAY_OK)
            return status;
        if (!view_open(&page, str_of(body)))
            return HEARSAY_BROKEN;
        struct str more = view_items(view_get(&page, "delayed"));
        if (more.n > 0)
            buf_sayf(items, "%s%.*s", items->n > 0 ? "," : "", STR_ARG(more));
        const struct json_value *next = view_get(&page, "next");
        if (!next)
            return HEARSAY_OK;
        snprintf(from, sizeof from, "%.*s", STR_ARG(next->raw));
    }
}

static int
list_messages(struct hearsay *h, const struct options *o)
{
    struct buf        items;
    struct json_value item;
    buf_init(&items, 0);
    enum hearsay_status status = fetch_pages(h, options_text(o, "topic"), &items);
    if (status == HEARSAY_OK && options_flag(o, "json")) {
        for (struct str rest = buf_str(&items); view_next(&rest, &item);)
            printf("%.*s\n", STR_ARG(item.raw));
    } else if (status == HEARSAY_OK) {
        table_print(buf_str(&items), column, sizeof column / sizeof *column);
    }
    buf_fini(&items);
    return status == HEARSAY_OK ? cli_finish(NAME) : cli_fail(NAME, h, status);
}

int
cli_delayed(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    const struct option_value *ids = options_value(&o, "cancel");
    code = ids->count > 0 ? cancel_messages(h, ids) : list_messages(h, &o);
    hearsay_close(h);
    return code;
}

/* `hearsay alarms`: lists the alarms that are on, and mutes them. */
#include "cli/cli.h"
#include "cli/print/plain.h"
#include "cli/print/table.h"

#include <stdio.h>

#define NAME "alarms"

enum { ESCAPE_BYTES = 6 }; /* of JSON text for one byte of a topic, at most */

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"for", OPTION_TEXT, NULL, "TIME", "how long the mute lasts, such as 30m or 2h"},
    {"topic", OPTION_TEXT, NULL, "FILTER", "mute or unmute only these topics [all]"},
    {"json", OPTION_FLAG, NULL, "", "print one JSON object per line"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "[mute|unmute NAME]",
    .operands_max = 2,
    .about        = "Lists the active alarms for the topics that the user may read. An alarm is\n"
                    "defined in the configuration file, or with 'hearsay section'; 'hearsay try'\n"
                    "tests one. A muted alarm does not fire, and sends no reminders. It notifies\n"
                    "when the mute ends, if its condition still holds. Only administrators may\n"
                    "mute.",
    .examples     = "  hearsay alarms\n"
                    "  hearsay alarms mute freezer --for 2h\n",
    CLI_ROWS(rows),
};

static const struct table_column column[] = {
    {.key = "alarm", .title = "ALARM"},
    {.key = "since", .title = "SINCE"},
    {.key = "topic", .title = "TOPIC"},
    {.key = "message", .title = "MESSAGE"},
};

/* Scripts read the table, so the mutes go to standard error. */
static void
print_mutes(const struct view *answer)
{
    struct buf        line = {0};
    struct json_value item;
    struct view       mute;
    if (!view_get(answer, "muted"))
        return;
    for (struct str rest = view_items(view_get(answer, "muted")); view_next(&rest, &item);) {
        static const char *const part[][2] = {
            {"alarm", "muted: "}, {"topic", " for "}, {"until", " until "}};
        buf_reset(&line);
        for (size_t i = 0; i < sizeof part / sizeof *part; i++)
            if (view_open(&mute, item.raw) && view_get(&mute, part[i][0])) {
                buf_sayf(&line, "%s", part[i][1]);
                plain_add(&line, view_get(&mute, part[i][0])->raw, PLAIN_LINE);
            }
        fprintf(stderr, "%.*s\n", STR_ARG(buf_str(&line)));
    }
    buf_fini(&line);
}

/* Returns the exit code. */
static int
change_mute(const struct options *o, struct hearsay *h)
{
    const char *time = options_text(o, "for"), *topic = options_text(o, "topic"), *body;
    char        path[TOPIC_BYTES_MAX];
    struct buf  form = {0};
    struct view answer;
    size_t      bytes;
    snprintf(path, sizeof path, "/alarms/%s/mute", o->operand[1]);
    buf_sayf(&form, "for=%s%s", time ? time : "", topic ? "&topic=" : "");
    for (const char *at = topic; at && *at != '\0'; at++)
        buf_sayf(&form, "%%%02X", (unsigned char)*at);
    const struct hearsay_request request = {.method     = "POST",
                                            .path       = path,
                                            .type       = "application/x-www-form-urlencoded",
                                            .body       = buf_str(&form).p,
                                            .body_bytes = form.n};
    const struct hearsay_pair    pair    = {"topic", topic};

    enum hearsay_status status = time
                                     ? hearsay_send(h, &request, &body, &bytes)
                                     : hearsay_delete(h, path, &pair, topic != NULL, &body, &bytes);
    buf_fini(&form);
    if (status != HEARSAY_OK)
        return cli_fail(NAME, h, status);
    if (options_flag(o, "json"))
        fputs(body, stdout);
    else if (str_holds(str_of(body), STR("\"muted\":[]")))
        fprintf(stderr, "no alarm is muted\n");
    else if (view_open(&answer, str_of(body)))
        print_mutes(&answer);
    return cli_finish(NAME);
}

static bool
are_operands_valid(const struct options *o)
{
    /* HEARSAY_TOPIC narrows a mute.  The list ignores it, because it may be meant for `publish`. */
    if (o->operand_count == 0)
        return !options_text(o, "for") && options_value(o, "topic")->flags == 0;
    return o->operand_count == 2 &&
           strcmp(o->operand[0], options_text(o, "for") ? "mute" : "unmute") == 0;
}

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
        if (*from == '\0')
            print_mutes(&page);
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
    if (!are_operands_valid(&o)) {
        cli_sayf(&o, "write 'hearsay alarms', 'hearsay alarms mute NAME --for 2h' or 'hearsay "
                     "alarms unmute NAME'\n");
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    if (o.operand_count > 0) {
        code = change_mute(&o, h);
        hearsay_close(h);
        return code;
    }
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

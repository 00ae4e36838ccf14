/* `hearsay message`: shows one stored message by its id. */
#include "cli/cli.h"
#include "cli/older_broker.h"
#include "cli/print/message_view.h"

#include <stdio.h>

#define NAME "message"

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"json", OPTION_FLAG, NULL, "", "print the message as JSON, with its exact body"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "ID",
    .about        = "Shows the message that has this id, with its topic, time and metadata. The\n"
                    "id may come from a receipt, a log or a worker, and from any broker.",
    .operands_max = 1,
    .examples     = "  hearsay message 00c0ffee00c0ffee-42\n",
    CLI_ROWS(rows),
};

static int
show_message(struct hearsay *h, const char *id, bool is_json)
{
    char        path[sizeof "/messages/" + CLI_ID_BYTES_MAX];
    const char *body;
    size_t      bytes;
    struct view message;
    snprintf(path, sizeof path, "/messages/%s", id);
    enum hearsay_status status = hearsay_get(h, path, NULL, 0, &body, &bytes);
    if (status != HEARSAY_OK || !view_open(&message, str_of(body)))
        return older_broker_fail_job_call(NAME, h, status == HEARSAY_OK ? HEARSAY_BROKEN : status);
    if (is_json)
        message_view_print_json(str_of(body));
    else
        message_view_print(&message);
    return cli_finish(NAME);
}

int
cli_message(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (o.operand_count == 0) {
        cli_sayf(&o, "give the id of a message, such as 00c0ffee00c0ffee-42\n");
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_check_id(&o, o.operand[0]) ? cli_open(&o, NAME) : NULL;
    if (!h)
        return EXIT_USAGE;
    code = show_message(h, o.operand[0], options_flag(&o, "json"));
    hearsay_close(h);
    return code;
}

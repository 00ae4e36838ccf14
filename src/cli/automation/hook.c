/* `hearsay hook test`: makes a hook post a made-up message, and prints the endpoint's answer. */
#include "cli/cli.h"
#include "cli/print/view.h"
#include "codec/json_write.h"

#include <stdio.h>

#define NAME "hook"

enum {
    CONNECT_MS = 3000,
    ANSWER_MS  = 11 * 60000, /* more than the longest `timeout` of a hook */
};

static const struct option_row rows[] = {
    {"topic", OPTION_TEXT, NULL, "TOPIC", "the topic of the test message"},
    {"body", OPTION_TEXT, NULL, "TEXT",
     "the body of the test message, before the hook's body option is applied"},
    CLI_BROKER_ROWS};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "test NAME",
    .about        = "Makes the broker post a test message to the endpoint of a hook, and fails\n"
                    "unless the endpoint accepts it. The message is not stored. Requires the\n"
                    "admin role.",
    .operands_max = 2,
    .examples     = "  hearsay hook test phone --data data\n",
    CLI_ROWS(rows),
};

static bool
add_option(struct buf *object, const struct options *o, const char *name)
{
    if (!options_text(o, name))
        return true;
    buf_sayf(object, "%s\"%s\":", object->n > 1 ? "," : "", name);
    return json_add_text(object, str_of(options_text(o, name))) == ERR_OK;
}

static int
send_test(struct hearsay *h, const struct options *o)
{
    struct buf  sample = {0};
    struct view answer;
    char        path[200];
    const char *body;
    size_t      bytes;
    snprintf(path, sizeof path, "/hooks/%.100s/test", o->operand[1]);
    buf_sayf(&sample, "{");
    if (!add_option(&sample, o, "topic") || !add_option(&sample, o, "body")) {
        buf_fini(&sample);
        cli_sayf(o, "the topic or the body is not UTF-8: convert it first");
        return EXIT_USAGE;
    }
    buf_sayf(&sample, "}");
    hearsay_set_timeouts(h, CONNECT_MS, ANSWER_MS);
    const struct hearsay_request request = {"POST", path, NULL, buf_str(&sample).p, sample.n};
    enum hearsay_status          status  = hearsay_send(h, &request, &body, &bytes);
    buf_fini(&sample);
    if (status != HEARSAY_OK)
        return cli_fail(NAME, h, status);
    uint64_t code = 0;
    if (view_open(&answer, str_of(body)) && view_get(&answer, "status"))
        (void)json_u64(view_get(&answer, "status"), &code);
    printf("The endpoint answered %u. Check that the test message has arrived.\n", (unsigned)code);
    return cli_finish(NAME);
}

int
cli_hook(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (o.operand_count != 2 || strcmp(o.operand[0], "test") != 0) {
        fprintf(stderr,
                "hearsay " NAME ": name the hook to test, as in 'hearsay hook test phone'\n");
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    code = send_test(h, &o);
    hearsay_close(h);
    return code;
}

/* `hearsay user check`: asks the broker which rule decides about a topic.  See user.h. */
#include "cli/access/user.h"

#include <stdio.h>
#include <string.h>

/* Returns EXIT_OK only if the broker would accept the publish or the subscription. */
static int
print_decision(struct str answer, bool as_json)
{
    struct view              decision;
    const struct json_value *allowed =
        view_open(&decision, answer) ? view_get(&decision, "allowed") : NULL;
    if (!allowed) {
        fprintf(stderr, "hearsay " USER_COMMAND ": the answer is not from a Hearsay broker\n");
        return EXIT_ERROR;
    }
    bool is_whole   = json_text_is(allowed, STR("all")),
         is_partial = json_text_is(allowed, STR("some"));
    struct buf line;
    buf_init(&line, 0);
    buf_sayf(&line, "%s: ", is_whole ? "allowed" : is_partial ? "partly allowed" : "denied");
    view_show(view_get(&decision, "reason"), &line);
    buf_sayf(&line, "\n");
    bool is_written = cli_write(USER_COMMAND, as_json ? answer : buf_str(&line));
    buf_fini(&line);
    return is_written && (is_whole || is_partial) ? EXIT_OK : EXIT_ERROR;
}

int
user_check(const struct options *o)
{
    char        path[sizeof "/users/" + USER_NAME_BYTES_MAX];
    const char *action = o->operand_count == 4 ? o->operand[2] : "";
    if (strcmp(action, "publish") != 0 && strcmp(action, "subscribe") != 0) {
        fprintf(stderr, "hearsay " USER_COMMAND
                        ": write 'hearsay user check NAME publish TOPIC' or 'hearsay user check "
                        "NAME subscribe FILTER', with quotes around a filter\n");
        return EXIT_USAGE;
    }
    if ((size_t)snprintf(path, sizeof path, "/users/%s", o->operand[1]) >= sizeof path) {
        fprintf(stderr, "hearsay " USER_COMMAND ": a name has at most %d bytes\n",
                USER_NAME_BYTES_MAX);
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_open(o, o->command);
    if (!h)
        return EXIT_USAGE;
    const char               *client = options_text(o, "client-id"), *body = NULL;
    const struct hearsay_pair param[] = {{action, o->operand[3]}, {"client_id", client}};
    size_t                    n       = 0;
    enum hearsay_status       status  = hearsay_get(h, path, param, client ? 2 : 1, &body, &n);
    struct str                answer  = {(const uint8_t *)body, n};
    int code = status == HEARSAY_OK ? print_decision(answer, options_flag(o, "json"))
                                    : user_fail(h, status);
    hearsay_close(h);
    return code;
}

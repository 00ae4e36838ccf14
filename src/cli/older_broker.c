#include "cli/older_broker.h"

#include "cli/cli.h"
#include "client/handle.h"

#include <stdio.h>

static bool
is_unknown_path(struct hearsay *h, const char *path)
{
    struct said refusal;
    const char *body;
    size_t      bytes;
    handle_keep_said(h, &refusal);
    bool lacks = hearsay_call(h, "OPTIONS", path, &body, &bytes) == HEARSAY_REFUSED &&
                 cli_has_code(h, "not_found");
    handle_say_again(h, HEARSAY_REFUSED, &refusal);
    return lacks;
}

bool
older_broker_lacks_path(struct hearsay *h, const char *path)
{
    return cli_has_code(h, "not_found") && is_unknown_path(h, path);
}

/* Brokers up to 0.5.0 take "NAME/jobs" for the name of a group, and answer "no_group".  /messages
 * came in the same release as the calls for jobs. */
int
older_broker_fail_job_call(const char *command, struct hearsay *h, enum hearsay_status status)
{
    bool is_missing =
        status == HEARSAY_REFUSED && (cli_has_code(h, "not_found") || cli_has_code(h, "no_group"));
    if (!is_missing || !is_unknown_path(h, "/messages/id"))
        return cli_fail(command, h, status);
    fprintf(stderr,
            "hearsay %s: %s runs release 0.5.0 or earlier, which lacks the calls for single jobs "
            "and messages: upgrade it (older_broker)\n",
            command, hearsay_broker(h));
    return EXIT_REFUSED;
}

/* Every release that refuses unknown parameters has the OpenAPI description. */
bool
older_broker_lacks_parameter(struct hearsay *h, const char *name)
{
    struct said refusal;
    const char *body;
    size_t      bytes;
    char        member[64];
    if (!cli_has_code(h, "bad_parameter"))
        return false;
    snprintf(member, sizeof member, "\"name\":\"%s\"", name);
    handle_keep_said(h, &refusal);
    bool lacks = hearsay_call(h, "GET", "/openapi.json", &body, &bytes) == HEARSAY_OK &&
                 !str_holds((struct str){(const uint8_t *)body, bytes}, str_of(member));
    handle_say_again(h, HEARSAY_REFUSED, &refusal);
    return lacks;
}

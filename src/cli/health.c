/* health.c - `hearsay health`: the health check of keepalived, and of a container that has no HTTP
 * client. */
#include "cli/cli.h"
#include "cli/find_broker.h"

#include <stdio.h>

#define NAME "health"

/* There are no options for a login or for TLS, because health checks need neither. */
static const struct option_row rows[] = {
    {"host", OPTION_TEXT, "localhost", "NAME", "the broker's host name or URL"},
    {"port", OPTION_NUMBER, "3000", "N", "the broker's port"},
    {"data", OPTION_PATH, NULL, "DIR", "check the local broker that uses this data folder"},
    CLI_CONFIG_ROW,
    {"ready", OPTION_FLAG, NULL, "", "fail unless the broker is ready, like GET /readyz"},
    {"writable", OPTION_FLAG, NULL, "",
     "fail unless the broker accepts publishes; it may still lack history"},
    {"timeout", OPTION_TIME, NULL, "TIME", "longest wait for the connection, and for each answer"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Exits with 0 if the broker answers GET /healthz, and with 1 if it does not,\n"
                "which suits a container's health check. No login is needed.",
    .examples = "  hearsay health --port 3000\n",
    CLI_ROWS(rows),
};

static bool
check_broker(struct hearsay *h, const struct options *o)
{
    static const struct hearsay_pair for_publishes = {"for", "publishes"};
    const char                      *body;
    size_t                           bytes;
    bool ready    = options_is_typed(o, "ready") && options_flag(o, "ready");
    bool writable = options_is_typed(o, "writable") && options_flag(o, "writable");
    if (options_is_typed(o, "timeout"))
        hearsay_set_timeouts(h, options_ms(o, "timeout"), options_ms(o, "timeout"));
    if (!ready && !writable)
        return hearsay_call(h, "GET", "/healthz", &body, &bytes) == HEARSAY_OK;
    return (!ready || hearsay_call(h, "GET", "/readyz", &body, &bytes) == HEARSAY_OK) &&
           (!writable || hearsay_get(h, "/readyz", &for_publishes, 1, &body, &bytes) == HEARSAY_OK);
}

int
cli_health(int argc, char **argv)
{
    struct options      o;
    struct found_broker found;

    int code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!find_broker(&o, &found) ||
        (found.by == FOUND_BY_NOTHING && !cli_place(&o, NAME, &found.address)))
        return EXIT_USAGE;
    bool            is_local = found.by == FOUND_BY_FOLDER;
    struct hearsay *h =
        is_local ? find_broker_open(&o, &found) : cli_open_at(&o, NAME, &found.address);
    if (!h) /* a folder in which no broker has run yet is not healthy */
        return is_local ? EXIT_ERROR : EXIT_USAGE;
    bool is_alive = check_broker(h, &o);
    if (is_alive)
        puts("ok");
    else
        cli_sayf(&o, "%s\n", hearsay_text(h));
    hearsay_close(h);
    return is_alive ? cli_finish(NAME) : EXIT_ERROR;
}

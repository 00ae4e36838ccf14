/* broker.c - hearsay broker: options in, a running server, an exit code. */
#include "cli/broker_manual.h"
#include "cli/cli.h"
#include "io/loop_exit.h"
#include "server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int
complain(const struct buf *problem, int code)
{
    fprintf(stderr, "hearsay broker: %.*s\n", STR_ARG(buf_str(problem)));
    return code;
}

static void
warn_of_strangers(void)
{
    struct buf names;
    buf_init(&names, 0);
    config_strangers(environ, &names);
    if (names.n > 0)
        tracef(TRACE_WARN, "%.*s", STR_ARG(buf_str(&names)));
    buf_fini(&names);
}

/* A log whose folder or cluster has the quotes or the comment of its option in its name is still
 * that log. */
static enum err
open_server(struct server **s, struct config *config, const struct endpoint *self,
            struct buf *problem)
{
    struct buf again;
    if (config_use_literal_data(config))
        tracef(TRACE_WARN,
               "the data folder is named %s, with the quotes, the comment or the ~ of its option: "
               "stop the broker and rename the folder to %s",
               config->data,
               *config->literal_data ? config->literal_data : "hearsay-data/HOST-PORT");
    enum err e = server_open(s, config, self, problem);
    if (e != ERR_INVALID || !config_swap_cluster(config))
        return e;
    buf_init(&again, 0);
    if (server_open(s, config, self, &again) == ERR_OK)
        e = ERR_OK;
    else
        config_swap_cluster(config);
    buf_fini(&again);
    return e;
}

static int
serve(struct config *config, struct buf *problem)
{
    struct server  *s;
    struct endpoint at;
    char            text[ENDPOINT_TEXT_BYTES];
    struct endpoint self = server_await_name(config);
    if (open_server(&s, config, &self, problem) != ERR_OK) {
        if (config->log_file[0] == '\0')
            return complain(problem, EXIT_ERROR);
        tracef(TRACE_ERROR, "%.*s", STR_ARG(buf_str(problem))); /* the file gets the reason, too */
        return EXIT_ERROR;
    }
    warn_of_strangers();
    server_listening(s, &at);
    endpoint_text(&at, text);
    if (config->trace_format == TRACE_JSON || config->log_time || config->log_file[0] != '\0')
        tracef(TRACE_INFO, "listening on %s (data in %s)", text, server_data_dir(s));
    else
        fprintf(stderr, "hearsay: listening on %s (data in %s)\n", text, server_data_dir(s));
    server_log_other_ports(s);
    server_run(s);
    int code = server_failed(s) ? EXIT_ERROR : EXIT_OK;
    server_free(s);
    return code;
}

static int
act(enum config_do what, struct config *config, struct buf *problem)
{
    switch (what) {
    case CONFIG_RUN:
        return serve(config, problem);
    case CONFIG_CHECK:
        if (server_check(config, problem) != ERR_OK)
            return complain(problem, EXIT_ERROR);
        warn_of_strangers();
        config_users_warn(&config->users);
        fprintf(stderr, "hearsay broker: the options are fine\n");
        if (config->config[0] == '\0')
            fprintf(
                stderr,
                "hearsay broker: no configuration file was read; name one with --config FILE\n");
        return EXIT_OK;
    case CONFIG_HELP:
        config_help(problem);
        printf("%.*s", STR_ARG(buf_str(problem)));
        return cli_finish("broker");
    case CONFIG_VERSION:
        puts("hearsay " HEARSAY_VERSION);
        return cli_finish("broker");
    case CONFIG_USAGE:
        return complain(problem, EXIT_USAGE);
    case CONFIG_BAD:
        return complain(problem, EXIT_ERROR);
    }
    return EXIT_ERROR;
}

int
cli_broker(int argc, char **argv)
{
    struct config config;
    struct buf    problem;
    if (broker_manual_print(argc, argv))
        return cli_finish("broker");
    buf_init(&problem, 0);
    enum config_do what = config_load(&config, argc, argv, getenv, &problem);
    config.version      = HEARSAY_VERSION;
    int code            = act(what, &config, &problem);
    config_free(&config);
    buf_fini(&problem);
    loop_exit_if_resolving(code);
    return code;
}

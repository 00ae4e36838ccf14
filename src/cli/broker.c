/* broker.c - hearsay broker: options in, a running server, an exit code. */
#include "cli/broker_manual.h"
#include "cli/cli.h"
#include "cli/layers.h"
#include "cli/data/data_file.h"
#include "cli/throwaway.h"
#include "io/loop_exit.h"
#include "server/config/config_parts.h"
#include "server/server.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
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

static bool
find_log(const char *folder, struct stat *found)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/broker.db", folder);
    return folder[0] != '\0' && stat(path, found) == 0;
}

/* The container's --data overrides the folder in which `hearsay init` has stored the users. */
static void
warn_of_unused_data(const struct config *c)
{
    char          command[] = "broker", option[] = "--config";
    char *const   argv[]  = {command, option, c->config};
    struct buf    problem = {0};
    struct config file;
    struct stat   named, used;
    if (c->config[0] == '\0' || c->given.data.source <= CONFIG_BY_FILE)
        return;
    if (config_load(&file, 3, argv, config_getenv_home_only, &problem) == CONFIG_RUN &&
        find_log(file.data, &named) &&
        (!find_log(c->data, &used) || used.st_dev != named.st_dev || used.st_ino != named.st_ino))
        tracef(TRACE_WARN,
               "the users and messages in '%s', the data folder of %s, are not used, because a "
               "flag or variable names '%s'. In a container, mount that folder at /data",
               file.data, c->config, c->data);
    config_free(&file);
    buf_fini(&problem);
}

/* A line `cluster` that is added to the options of an existing broker keeps it from starting. */
static bool
check_cluster_name(const struct config *c, struct buf *problem)
{
    char          path[PATH_MAX];
    struct buf    ignored = {0};
    struct whole *log     = NULL;
    if (c->given.cluster.source == CONFIG_BY_DEFAULT || c->literal_cluster || c->literal_data ||
        strcmp(c->engine, "embedded") != 0)
        return true;
    if (c->data[0] != '\0')
        snprintf(path, sizeof path, "%s/broker.db", c->data);
    else
        snprintf(path, sizeof path, "hearsay-data/%s-%u/broker.db", c->host, c->port);
    const char *name =
        whole_open(&log, path, WHOLE_SHARED, &ignored) == ERR_OK ? whole_cluster(log) : "";
    bool fits = name[0] == '\0' || strcmp(name, c->cluster) == 0;
    if (!fits)
        buf_sayf(problem,
                 "%s belongs to the cluster \"%s\", not \"%s\": set cluster = %s, or choose "
                 "another data folder",
                 path, name, c->cluster, name);
    whole_close(log);
    buf_fini(&ignored);
    return fits;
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
    server_watch_disk_calls();
    if (open_server(&s, config, &self, problem) != ERR_OK) {
        if (config->log_file[0] == '\0')
            return complain(problem, EXIT_ERROR);
        tracef(TRACE_ERROR, "%.*s", STR_ARG(buf_str(problem))); /* the file gets the reason, too */
        return EXIT_ERROR;
    }
    if (!config->is_temporary)
        warn_of_strangers();
    warn_of_unused_data(config);
    server_listening(s, &at);
    endpoint_text(&at, text);
    if (config->trace_format == TRACE_JSON || config->log_time || config->log_file[0] != '\0')
        tracef(TRACE_INFO, "listening on %s (data in %s)", text, server_data_dir(s));
    else
        fprintf(stderr, "hearsay: listening on %s (data in %s)\n", text, server_data_dir(s));
    server_log_other_ports(s);
    throwaway_announce(config);
    server_run(s);
    int code = server_failed(s) ? EXIT_ERROR : EXIT_OK;
    server_guard_exit(s);
    server_free(s);
    return code;
}

static int
act(enum config_do what, struct config *config, struct buf *problem)
{
    if ((what == CONFIG_RUN || what == CONFIG_CHECK) &&
        config_check_parts(config, config->parts, problem) != ERR_OK)
        return complain(problem, EXIT_ERROR);
    switch (what) {
    case CONFIG_RUN:
        return serve(config, problem);
    case CONFIG_CHECK:
        if (server_check(config, problem) != ERR_OK || !check_cluster_name(config, problem))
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
    struct config    config;
    struct buf       problem;
    struct throwaway throwaway = {0};
    if (broker_manual_print(argc, argv))
        return cli_finish("broker");
    buf_init(&problem, 0);
    enum config_do what = config_load(&config, argc, argv, getenv, &problem);
    if (what == CONFIG_RUN || what == CONFIG_CHECK)
        what = throwaway_prepare(&throwaway, what, &config, &problem);
    config.version = HEARSAY_VERSION;
    config.parts   = &program_parts;
    int code       = act(what, &config, &problem);
    config_free(&config);
    throwaway_fini(&throwaway);
    buf_fini(&problem);
    loop_exit_if_resolving(code);
    return code;
}

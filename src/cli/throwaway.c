#include "cli/throwaway.h"

#include "base/mem.h"
#include "io/sock.h"

#include <errno.h>
#include <ftw.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ADDED_WORDS_MAX = 6, OPEN_FOLDERS_MAX = 8 };

/* ---- before the start ---- */

static bool
choose_port(struct throwaway *t, struct buf *problem)
{
    uint16_t port;
    t->port_fd = listener_reserve_port(&port);
    if (t->port_fd < 0) {
        buf_sayf(problem, "--free-port found no port (%s); name one with --port", strerror(errno));
        return false;
    }
    snprintf(t->port, sizeof t->port, "%u", port);
    return true;
}

static bool
make_folder(struct throwaway *t, struct buf *problem)
{
    const char *parent = getenv("TMPDIR");
    if (!parent || parent[0] == '\0')
        parent = "/tmp";
    snprintf(t->folder, sizeof t->folder, "%s/hearsay-broker.XXXXXX", parent);
    if (mkdtemp(t->folder))
        return true;
    buf_sayf(problem, "--temporary cannot make a folder in '%s' (%s); set TMPDIR to another one",
             parent, strerror(errno));
    t->folder[0] = '\0';
    return false;
}

/* Returns the number of words. */
static int
extend_command_line(struct throwaway *t, const struct config *config)
{
    static char port[] = "--port", data[] = "--data", no_peers[] = "--peers=/dev/null";
    int         count = config->argc;
    t->argv           = mem_new((size_t)(count + ADDED_WORDS_MAX) * sizeof *t->argv);
    memcpy(t->argv, config->argv, (size_t)count * sizeof *t->argv);
    if (config->wants_free_port) {
        t->argv[count++] = port;
        t->argv[count++] = t->port;
    }
    if (config->is_temporary) {
        t->argv[count++] = data;
        t->argv[count++] = t->folder;
    }
    /* The current folder may have the peers file of a real cluster. */
    if (config->is_temporary && config->given.peers.source == CONFIG_BY_DEFAULT)
        t->argv[count++] = no_peers;
    return count;
}

enum config_do
throwaway_prepare(struct throwaway *t, enum config_do what, struct config *config,
                  struct buf *problem)
{
    if (!config->wants_free_port && !config->is_temporary)
        return what;
    if (config->wants_free_port && config->given.port.source == CONFIG_BY_FLAG) {
        buf_sayf(problem, "--free-port chooses the port itself; leave out --port");
        return CONFIG_USAGE;
    }
    if (config->is_temporary && config->given.data.source == CONFIG_BY_FLAG) {
        buf_sayf(problem, "--temporary makes its own data folder; leave out --data");
        return CONFIG_USAGE;
    }
    if ((config->wants_free_port && !choose_port(t, problem)) ||
        (config->is_temporary && !make_folder(t, problem)))
        return CONFIG_BAD;
    int count = extend_command_line(t, config);
    config_free(config);
    return config_load(config, count, t->argv, getenv, problem);
}

/* ---- while the broker runs ---- */

/* The parent may have left the descriptor non-blocking, so poll() does the waiting. */
static void *
stop_at_end_of_input(void *unused)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char          ignored[256];
    ssize_t       n;
    (void)unused;
    do
        n = poll(&input, 1, -1) < 0 ? -1 : read(STDIN_FILENO, ignored, sizeof ignored);
    while (n > 0 || (n < 0 && (errno == EINTR || errno == EAGAIN)));
    kill(getpid(), SIGTERM);
    return NULL;
}

/* A shell gives /dev/null to a command in the background, and that says nothing about the parent.
 */
static bool
is_input_from_parent(void)
{
    struct stat input;
    return fstat(STDIN_FILENO, &input) == 0 && (S_ISFIFO(input.st_mode) || S_ISSOCK(input.st_mode));
}

void
throwaway_announce(const struct config *config)
{
    pthread_t thread;
    if (config->is_temporary && is_input_from_parent()) {
        if (pthread_create(&thread, NULL, stop_at_end_of_input, NULL) == 0)
            pthread_detach(thread);
        else
            tracef(TRACE_WARN, "no thread can watch standard input; stop this broker with SIGTERM");
    }
    if (config->wants_free_port) {
        printf("%u\n", config->port);
        fflush(stdout);
    }
}

/* ---- after the stop ---- */

static int
remove_file(const char *path, const struct stat *status, int type, struct FTW *position)
{
    (void)status;
    (void)type;
    (void)position;
    return remove(path);
}

void
throwaway_fini(struct throwaway *t)
{
    if (t->port[0] != '\0')
        close(t->port_fd);
    if (t->folder[0] != '\0' &&
        nftw(t->folder, remove_file, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS) != 0)
        tracef(TRACE_WARN, "the temporary folder '%s' cannot be removed (%s); remove it by hand",
               t->folder, strerror(errno));
    mem_free(t->argv);
}

#include "cli/init/first_run.h"

#include "cli/local_admin.h"
#include "cli/stop.h"
#include "io/portable.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { START_MS = 60000, POLL_MS = 5, WORDS_MAX = 20, LOG_BYTES = 4096 };

struct child {
    pid_t pid;
    int   log_fd; /* its standard error, which is shown only after a failure */
};

/* Runs `hearsay broker` with the words of `command`, and without the user's HEARSAY_ variables. */
static bool
start_child(struct child *c, const struct place *p, char *command)
{
    fflush(NULL);
    c->log_fd = portable_open_unnamed("log");
    c->pid    = c->log_fd < 0 ? -1 : fork();
    if (c->pid < 0)
        place_say(p, "cannot start a broker: %s", strerror(errno));
    if (c->pid != 0)
        return c->pid > 0;
    static char *no_variables[]      = {NULL};
    char        *word[WORDS_MAX + 1] = {NULL};
    int          count               = 0;
    while (command && count < WORDS_MAX)
        word[count++] = strsep(&command, " ");
    environ = no_variables;
    place_act_as_root(p);
    CHECK(!p->has_own_user || (setgid(p->gid) == 0 && setuid(p->uid) == 0));
    signal(SIGTERM, SIG_DFL);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(c->log_fd, STDERR_FILENO);
    _exit(cli_broker(count, word));
}

static bool
is_running(const struct child *c)
{
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0;
}

/* Waits for the end of the child, and returns true if it has succeeded. */
static bool
finish_child(const struct child *c)
{
    char log[LOG_BYTES];
    int  status = -1;
    while (waitpid(c->pid, &status, 0) < 0 && errno == EINTR)
        continue;
    ssize_t n = status == 0 ? 0 : pread(c->log_fd, log, sizeof log, 0);
    if (n > 0)
        fwrite(log, 1, (size_t)n, stderr);
    close(c->log_fd);
    return status == 0;
}

/* The broker's own name is replaced, because it may get its address only later. */
bool
first_run_check_config(const struct place *p, const char *config)
{
    char         command[200];
    struct child c;
    snprintf(command, sizeof command, "broker --check-config --config %s --host 127.0.0.1", config);
    return (start_child(&c, p, command) && finish_child(&c)) ||
           place_say(p, "a broker would not start with the new " INIT_CONFIG "%s",
                     strcmp(p->command, "init") == 0 ? "; --dry-run shows that file" : "");
}

/* Returns a socket that keeps a free port from being given to another program, or -1.  The broker
 * can still listen there, because this socket does not. */
static int
reserve_port(unsigned *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t          bytes   = sizeof address;
    int                fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, bytes) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        getsockname(fd, (struct sockaddr *)&address, &bytes) == 0) {
        *port = ntohs(address.sin_port);
        return fd;
    }
    fprintf(stderr, "hearsay init: cannot open a port at 127.0.0.1: %s\n", strerror(errno));
    if (fd >= 0)
        close(fd);
    return -1;
}

static struct hearsay *
connect_to_child(const struct child *c)
{
    uint64_t deadline_ms = cli_now_ms() + START_MS;
    while (is_running(c) && stop_signal() == 0 && cli_now_ms() < deadline_ms) {
        int             error;
        struct hearsay *h = local_admin_open(INIT_DATA, &error);
        if (h)
            return h;
        poll(NULL, 0, POLL_MS);
    }
    fprintf(stderr, "hearsay init: the broker that stores the users has not started\n");
    return NULL;
}

static bool
send_users(struct hearsay *h, const struct mosquitto_user *u)
{
    for (; u && stop_signal() == 0; u = u->next)
        if (user_send(h, &u->change, true) != HEARSAY_OK) {
            fprintf(stderr, "hearsay init: cannot add the user '%s': %s\n", u->change.name,
                    hearsay_text(h));
            break;
        }
    return !u;
}

bool
first_run_add_users(const struct place *p, const struct mosquitto_user *first)
{
    char         command[200];
    struct child c;
    unsigned     port;
    int          reservation = reserve_port(&port);
    if (reservation < 0)
        return false;
    snprintf(command, sizeof command,
             "broker --host 127.0.0.1 --port %u --data " INIT_DATA " --cluster-key " INIT_KEY
             " --require-login --accept-empty --peers /dev/null --trace error",
             port);
    bool ok = start_child(&c, p, command);
    if (ok) {
        struct hearsay *h = connect_to_child(&c);
        ok                = h && send_users(h, first);
        hearsay_close(h);
        kill(c.pid, ok ? SIGTERM : SIGKILL);
        ok = finish_child(&c) && ok;
    }
    close(reservation);
    return ok;
}

#include "cli/stop.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>

static const int             signums[] = {SIGINT, SIGTERM, SIGHUP};
static volatile sig_atomic_t stopped_by;

static void
on_signal(int signum)
{
    stopped_by = signum;
}

void
stop_catch(void)
{
    for (unsigned i = 0; i < sizeof signums / sizeof *signums; i++) {
        struct sigaction old,
            new = {.sa_handler = on_signal, .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
        if (sigaction(signums[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL)
            sigaction(signums[i], &new, NULL);
    }
}

int
stop_signal(void)
{
    return stopped_by;
}

bool
stop_wait_for_input(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    sigset_t      held, before;
    int           n = -1;
    sigemptyset(&held);
    for (unsigned i = 0; i < sizeof signums / sizeof *signums; i++)
        sigaddset(&held, signums[i]);
    sigprocmask(SIG_BLOCK, &held, &before);
    errno = EINTR;
    while (stopped_by == 0 && n < 0 && errno == EINTR)
        n = ppoll(&p, 1, NULL, &before);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return stopped_by == 0;
}

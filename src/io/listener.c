#include "io/sock.h"

#include "base/mem.h"
#include "base/trace.h"
#include "io/sock_private.h"
#include "io/unix_socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ACCEPT_US = 15 }; /* roughly, for budget_is_spent() */

enum {
    BACKLOG      = 1024,
    ACCEPTS_TURN = 64,    /* at most in a turn, so that others get theirs */
    TOLD_MS      = 60000, /* of quiet, before it is told anew that there are too many */
    PAUSE_MS     = 100,   /* when none can be accepted: the kernel's queue holds them meanwhile */
};

struct listener {
    struct listener_config config;
    struct listener_counts counts;
    uv_poll_t              poll;
    struct loop_timer      pause;
    struct mono            told_again; /* not before: once while it lasts */
    struct mono            failure_told_again;
    int                    fd;
    char                   path[]; /* of a Unix socket; else empty */
};

/* Nobody waits for its client: what does not fit into an empty socket is lost. */
static void
refuse(struct listener *ln, int fd)
{
    struct str text = ln->config.refusal;
    if (text.n > 0 && send(fd, text.p, text.n, MSG_NOSIGNAL | MSG_DONTWAIT) > 0)
        shutdown(fd, SHUT_WR);
    close(fd);
}

static void
take(struct listener *ln, int fd)
{
    struct loop *l = ln->config.loop;
    if (unix_socket_is_abstract(ln->path) && !unix_socket_has_same_user(fd, ln->fd)) {
        close(fd);
        return;
    }
    ln->counts.accepted++;
    if (l->socks.used >= ln->config.socks_max) {
        ln->counts.over_limit++;
        refuse(ln, fd);
        if (mono_reached(loop_now(l), ln->told_again))
            tracef(TRACE_WARN,
                   "%u connections are open, which is the limit: new ones are refused. "
                   "Raise the limit of open files (ulimit -n, LimitNOFILE=), or see who holds them "
                   "(ss -tnp)",
                   (unsigned)l->socks.used);
        ln->told_again = mono_after(loop_now(l), TOLD_MS);
        return;
    }
    struct sock *s = sock_accepted(l, fd);
    if (!s) {
        close(fd);
        return;
    }
    s->listener_port = ln->path[0] == '\0' ? ln->config.at.port : 0;
    ln->config.accepted(ln->config.ctx, s);
}

static void
pause_accepting(struct listener *ln)
{
    struct loop *l = ln->config.loop;
    uv_poll_stop(&ln->poll);
    loop_timer_set(l, &ln->pause, mono_after(loop_now(l), PAUSE_MS));
}

/* The connection stays in the queue and the socket stays readable, so going on would spin. */
static void
on_files_used_up(struct listener *ln, int error)
{
    ln->counts.out_of_files++;
    if (mono_reached(loop_now(ln->config.loop), ln->told_again))
        tracef(TRACE_WARN,
               "the broker accepts no connections for now: %s. Raise the limit of open files "
               "(ulimit -n, LimitNOFILE=), or see who holds them (ss -tnp)",
               strerror(error));
    ln->told_again = mono_after(loop_now(ln->config.loop), TOLD_MS);
    pause_accepting(ln);
}

/* accept() also hands over what befell the connection, or the network, before: the next one
 * may be fine (accept(2), "Error handling"). */
static void
on_accept_failed(struct listener *ln, int error)
{
    if (error == ECONNABORTED)
        return; /* its client was faster */
    if (mono_reached(loop_now(ln->config.loop), ln->failure_told_again))
        tracef(TRACE_WARN,
               "a connection could not be accepted: %s; the broker goes on accepting. If this "
               "repeats, see the system's log",
               strerror(error));
    ln->failure_told_again = mono_after(loop_now(ln->config.loop), TOLD_MS);
}

static void
on_readable(uv_poll_t *handle, int status, int events)
{
    struct listener   *ln     = handle->data;
    struct loop       *l      = ln->config.loop;
    struct turn_budget share  = turns_budget(&l->turns, ACCEPTING_SHARE_US);
    int                failed = 0;
    (void)events;
    (void)status;
    turns_wake(&l->turns);
    for (int i = 0; i < ACCEPTS_TURN && ln->fd >= 0 && !budget_is_spent(&share, ACCEPT_US); i++) {
        int fd = accept4(ln->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            take(ln, fd);
            continue;
        }
        if (errno == EAGAIN)
            return;
        if (errno == EMFILE || errno == ENFILE) {
            on_files_used_up(ln, errno);
            return;
        }
        failed++;
        if (errno != EINTR)
            on_accept_failed(ln, errno);
    }
    if (failed == ACCEPTS_TURN)
        pause_accepting(ln);
}

static void
on_pause_over(void *ctx)
{
    struct listener *ln = ctx;
    uv_poll_start(&ln->poll, UV_READABLE, on_readable);
}

static int
close_failed_socket(int fd)
{
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

static int
bind_socket(const struct endpoint *at, bool all, bool may_be_absent)
{
    struct sockaddr_storage sa;
    struct endpoint         any = {.family = all ? 6 : at->family, .port = at->port};
    int                     one = 1, zero = 0;
    if (!all)
        any = *at;
    int fd =
        socket(any.family == 6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 && all) { /* a machine without IPv6 */
        any.family = 4;
        fd         = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    }
    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (may_be_absent) /* this option also applies to IPv6 */
        setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof one);
    if (any.family == 6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, all ? &zero : &one, sizeof one);
    socklen_t bytes = endpoint_to_sockaddr(&any, &sa);
    return bind(fd, (struct sockaddr *)&sa, bytes) < 0 ? close_failed_socket(fd) : fd;
}

static int
open_socket(const struct endpoint *at, bool all, bool may_be_absent)
{
    int fd = bind_socket(at, all, may_be_absent);
    return fd >= 0 && listen(fd, BACKLOG) < 0 ? close_failed_socket(fd) : fd;
}

static void
find_bound_address(int fd, struct endpoint *e)
{
    struct sockaddr_storage sa    = {0};
    socklen_t               bytes = sizeof sa;
    *e                            = (struct endpoint){0};
    if (getsockname(fd, (struct sockaddr *)&sa, &bytes) == 0)
        endpoint_from_sockaddr(&sa, e);
}

/* Sockets with SO_REUSEADDR may share a port, as long as only one of them listens. */
int
listener_reserve_port(uint16_t *port)
{
    struct endpoint at = {0};
    int             fd = bind_socket(&at, true, false);
    if (fd >= 0)
        find_bound_address(fd, &at);
    *port = at.port;
    return fd;
}

static enum err
explain(const struct listener_config *config, int error, struct buf *problem)
{
    char text[ENDPOINT_TEXT_BYTES];
    if (config->path) {
        buf_sayf(problem, "cannot make the socket '%s': %s", config->path,
                 error == EADDRINUSE ? "another file has that name, or a program listens there"
                                     : strerror(error));
        return ERR_IO;
    }
    endpoint_text(&config->at, text);
    const char *what = strerror(error);
    if (error == EADDRINUSE)
        what = "the port is in use by another program; stop it or choose another with --port";
    else if (error == EADDRNOTAVAIL)
        what = "this machine has no such address; name one of its own with --bind";
    else if (error == EACCES)
        what = "no permission for this port; choose one above 1023 with --port";
    buf_sayf(problem, "cannot listen on %s: %s", text, what);
    return error == EADDRINUSE ? ERR_BUSY : ERR_IO;
}

enum err
listener_open(struct listener **out, const struct listener_config *config, struct buf *problem)
{
    const char *path = config->path ? config->path : "";
    int         fd   = config->path ? unix_socket_listen(path, config->mode, BACKLOG)
                                    : open_socket(&config->at, config->all, config->may_be_absent);
    if (fd < 0)
        return explain(config, errno, problem);
    struct listener *ln = mem_new(sizeof *ln + strlen(path) + 1);
    ln->config          = *config;
    ln->fd              = fd;
    ln->pause           = (struct loop_timer){.fire = on_pause_over, .ctx = ln};
    ln->poll.data       = ln;
    memcpy(ln->path, path, strlen(path) + 1);
    if (uv_poll_init(&config->loop->uv, &ln->poll, fd) != 0) {
        close(fd);
        mem_free(ln);
        return explain(config, EMFILE, problem);
    }
    uv_poll_start(&ln->poll, UV_READABLE, on_readable);
    *out = ln;
    return ERR_OK;
}

static void
on_poll_closed(uv_handle_t *handle)
{
    struct listener *ln = handle->data;
    mem_free(ln);
}

void
listener_close(struct listener *ln)
{
    loop_timer_stop(ln->config.loop, &ln->pause);
    uv_poll_stop(&ln->poll);
    if (ln->path[0] != '\0' && !unix_socket_is_abstract(ln->path))
        (void)unlink(ln->path);
    close(ln->fd);
    ln->fd = -1;
    uv_close((uv_handle_t *)&ln->poll, on_poll_closed);
}

void
listener_at(const struct listener *ln, struct endpoint *e)
{
    find_bound_address(ln->fd, e);
}

struct listener_counts
listener_counts(const struct listener *ln)
{
    return ln->counts;
}

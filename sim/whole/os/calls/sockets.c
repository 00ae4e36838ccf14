/* sockets.c - sockets that never block, and epoll.  Addresses are IPv4.
 *
 * A Unix socket can listen, but nobody can connect to it. */
#include "sim/whole/os/calls/calls.h"

#include "sim/whole/os/tcp.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum { OPTION_RTO_MAX_MS = 44 }; /* TCP_RTO_MAX_MS of Linux 6.15 */

struct epoll_set {
    struct list ready; /* sockets that may have events */
};

struct socket {
    struct tcp        *tcp;
    struct process    *process;
    bool               is_unix;
    struct epoll_set  *set; /* the product has a socket in one set at most */
    struct epoll_event interest;
    struct list        in_ready;
};

struct tcp *
socket_tcp(int fd)
{
    struct socket *s = descriptor_object(fd, FD_SOCKET);
    return s ? s->tcp : NULL;
}

static struct socket *
socket_of(int fd)
{
    struct socket *s = descriptor_object(fd, FD_SOCKET);
    CHECK(s);
    return s;
}

/* ---- epoll ---- */

static uint32_t
wanted_of(const struct socket *s, uint32_t events)
{
    return events & (s->interest.events | EPOLLERR | EPOLLHUP);
}

static void
on_change(void *owner, uint32_t events)
{
    struct socket *s = owner;
    if (s->set && wanted_of(s, events) == 0)
        return;
    if (s->set && list_is_empty(&s->in_ready))
        list_push_back(&s->set->ready, &s->in_ready);
    process_wake_loop(s->process); /* without a set, libuv may be watching it */
}

/* A set is not freed, since its sockets may be closed after it. */
static void
keep_set(void *set)
{
}

int
epoll_create1(int flags)
{
    struct epoll_set *set = mem_new(sizeof *set);
    list_init(&set->ready);
    return descriptor_new(FD_EPOLL, set, keep_set);
}

int
epoll_ctl(int set_fd, int operation, int fd, struct epoll_event *interest)
{
    struct epoll_set *set = descriptor_object(set_fd, FD_EPOLL);
    struct socket    *s   = socket_of(fd);
    CHECK(set && s->set == (operation == EPOLL_CTL_ADD ? NULL : set));
    if (operation == EPOLL_CTL_DEL) {
        s->set = NULL;
        list_remove(&s->in_ready);
        return 0;
    }
    s->set      = set;
    s->interest = *interest;
    on_change(s, tcp_events(s->tcp));
    return 0;
}

int
epoll_wait(int set_fd, struct epoll_event *events, int room, int timeout_ms)
{
    struct epoll_set *set   = descriptor_object(set_fd, FD_EPOLL);
    struct list      *last  = set->ready.prev;
    int               count = 0;
    CHECK(timeout_ms == 0);
    for (struct list *node = NULL; node != last && !list_is_empty(&set->ready) && count < room;) {
        node               = set->ready.next;
        struct socket *s   = LIST_OF(node, struct socket, in_ready);
        uint32_t       now = wanted_of(s, tcp_events(s->tcp));
        list_remove(node);
        if (now != 0)
            events[count++] = (struct epoll_event){.events = now, .data = s->interest.data};
        if (now != 0 && !(s->interest.events & EPOLLET))
            list_push_back(&set->ready, node);
    }
    return count;
}

bool
descriptor_is_readable(int fd)
{
    const struct descriptor *d = &process_running()->descriptor[fd];
    if (d->kind == FD_SOCKET)
        return tcp_events(socket_tcp(fd)) & EPOLLIN;
    CHECK(d->kind == FD_EPOLL);
    LIST_EACH(node, &((struct epoll_set *)d->object)->ready)
    {
        const struct socket *s = LIST_OF(node, struct socket, in_ready);
        if (wanted_of(s, tcp_events(s->tcp)) != 0)
            return true;
        list_remove(node);
    }
    return false;
}

/* The bits of poll() have the same values as those of epoll.  Some versions of glibc declare `fds`
 * as write-only by mistake, which makes gcc warn about reading it. */
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif
int
poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    CHECK(count == 1 && timeout_ms == 0);
    uint32_t wanted = (uint32_t)fds->events | POLLERR | POLLHUP;
    fds->revents    = (short)(tcp_events(socket_of(fds->fd)->tcp) & wanted);
    return fds->revents != 0;
}

/* ---- opening and closing ---- */

static void
close_socket(void *object)
{
    struct socket *s = object;
    list_remove(&s->in_ready);
    tcp_close(s->tcp);
    mem_free(s);
}

static int
adopt_socket(struct tcp *t)
{
    struct socket *s = mem_new(sizeof *s);
    s->tcp           = t;
    s->process       = process_running();
    t->on_change     = on_change;
    t->owner         = s;
    list_init(&s->in_ready);
    return descriptor_new(FD_SOCKET, s, close_socket);
}

int
socket(int family, int type, int protocol)
{
    struct machine *m = process_running()->machine;
    if (family != AF_INET && family != AF_UNIX)
        return call_result(EAFNOSUPPORT);
    int fd                 = adopt_socket(tcp_new(m->number, m));
    socket_of(fd)->is_unix = family == AF_UNIX;
    return fd;
}

static struct tcp_address
read_address(const struct sockaddr *address)
{
    const struct sockaddr_in *in = (const void *)address;
    return (struct tcp_address){ntohl(in->sin_addr.s_addr), ntohs(in->sin_port)};
}

static int
write_address(struct tcp_address a, struct sockaddr *address, socklen_t *bytes)
{
    struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = htons(a.port)};
    in.sin_addr.s_addr    = htonl(a.ip);
    *bytes                = sizeof in;
    memcpy(address, &in, sizeof in);
    return 0;
}

int
bind(int fd, const struct sockaddr *address, socklen_t bytes)
{
    struct socket *s = socket_of(fd);
    if (s->is_unix)
        return 0;
    struct tcp_address a = read_address(address);
    if (a.ip != INADDR_ANY && a.ip != s->tcp->local.ip && a.ip >> 24 != IN_LOOPBACKNET)
        return call_result(EADDRNOTAVAIL);
    if (a.port != 0 && a.ip >> 24 != IN_LOOPBACKNET) /* nobody calls from the machine itself */
        s->tcp->local.port = a.port;
    return 0;
}

int
listen(int fd, int backlog)
{
    struct socket *s = socket_of(fd);
    return call_result(s->is_unix || tcp_listen(s->tcp, (uint32_t)backlog) ? 0 : EADDRINUSE);
}

int
accept4(int fd, struct sockaddr *address, socklen_t *bytes, int flags)
{
    thread_enter_kernel();
    struct tcp *t = tcp_accept(socket_of(fd)->tcp);
    CHECK(!address);
    return t ? adopt_socket(t) : call_result(EAGAIN);
}

int
connect(int fd, const struct sockaddr *address, socklen_t bytes)
{
    struct socket *s = socket_of(fd);
    if (s->is_unix)
        return call_result(ECONNREFUSED);
    tcp_connect(s->tcp, read_address(address));
    return call_result(EINPROGRESS);
}

int
shutdown(int fd, int how)
{
    struct tcp *t = socket_of(fd)->tcp;
    CHECK(how == SHUT_WR);
    if (t->state != TCP_IS_CONNECTED)
        return call_result(ENOTCONN);
    tcp_shut_down(t);
    return 0;
}

int
getsockname(int fd, struct sockaddr *address, socklen_t *bytes)
{
    return write_address(socket_of(fd)->tcp->local, address, bytes);
}

int
getpeername(int fd, struct sockaddr *address, socklen_t *bytes)
{
    const struct tcp *t = socket_of(fd)->tcp;
    if (t->state != TCP_IS_CONNECTED)
        return call_result(ENOTCONN);
    return write_address(t->remote, address, bytes);
}

/* ---- bytes ---- */

ssize_t
sendmsg(int fd, const struct msghdr *message, int flags)
{
    struct tcp *t     = socket_of(fd)->tcp;
    size_t      taken = 0;
    thread_enter_kernel();
    if (process_running()->machine->send_delay_us > 0)
        thread_wait(NULL, process_running()->machine->send_delay_us);
    if (t->state != TCP_IS_CONNECTED || t->is_shut_down)
        return call_result(EPIPE);
    if (flags & MSG_OOB) {
        tcp_write_urgent(t);
        return 1;
    }
    for (size_t i = 0; i < message->msg_iovlen; i++) {
        struct str rest = {message->msg_iov[i].iov_base, message->msg_iov[i].iov_len};
        for (size_t room; rest.n > 0 && (room = tcp_room(t)) > 0;) {
            struct str piece = str_cut(rest, 0, room);
            tcp_write(t, piece);
            taken += piece.n;
            rest = str_cut(rest, piece.n, rest.n);
        }
    }
    if (taken == 0)
        return call_result(EAGAIN);
    process_pass(KILL_AFTER_SEND);
    return (ssize_t)taken;
}

ssize_t
send(int fd, const void *bytes, size_t count, int flags)
{
    struct iovec piece = {(void *)(uintptr_t)bytes, count};
    return sendmsg(fd, &(struct msghdr){.msg_iov = &piece, .msg_iovlen = 1}, flags);
}

/* As in Linux, bytes that arrived before a reset can still be read. */
ssize_t
recv(int fd, void *bytes, size_t room, int flags)
{
    struct tcp *t = socket_of(fd)->tcp;
    thread_enter_kernel();
    struct str got = str_cut(buf_str(&t->in), 0, room);
    if (got.n == 0)
        return call_result(t->has_ended ? 0 : t->state == TCP_IS_GONE ? t->error : EAGAIN);
    memcpy(bytes, got.p, got.n);
    if (!(flags & MSG_PEEK))
        tcp_consume(t, got.n);
    return (ssize_t)got.n;
}

/* ---- options ---- */

int
setsockopt(int fd, int level, int option, const void *value, socklen_t bytes)
{
    struct tcp *t = socket_tcp(fd);
    if (!t)
        return -1;
    if (level == IPPROTO_TCP && option == TCP_NOTSENT_LOWAT)
        t->unsent_max = *(const uint32_t *)value;
    else if (level == IPPROTO_TCP && option == TCP_USER_TIMEOUT)
        t->user_timeout_ms = *(const uint32_t *)value;
    else if (level == IPPROTO_TCP && option == TCP_KEEPIDLE)
        tcp_set_keepalive(t, *(const uint32_t *)value);
    else if (level == IPPROTO_TCP && option == OPTION_RTO_MAX_MS)
        t->retry_max_ms = *(const uint32_t *)value;
    return 0;
}

int
getsockopt(int fd, int level, int option, void *value, socklen_t *bytes)
{
    uint64_t silent_ms = (world_now_us() - socket_of(fd)->tcp->heard_us) / 1000;
    CHECK(level == IPPROTO_TCP && option == TCP_INFO && *bytes == sizeof(struct tcp_info));
    *(struct tcp_info *)value = (struct tcp_info){
        .tcpi_state         = socket_of(fd)->tcp->state == TCP_IS_GONE ? TCP_CLOSE
                              : socket_of(fd)->tcp->has_ended          ? TCP_CLOSE_WAIT
                                                                       : TCP_ESTABLISHED,
        .tcpi_last_ack_recv = (uint32_t)silent_ms,
    };
    return 0;
}

int
ioctl(int fd, unsigned long request, ...)
{
    const struct tcp *t = socket_tcp(fd);
    va_list           ap;
    CHECK(request == SIOCOUTQ || request == SIOCOUTQNSD || request == SIOCINQ);
    if (!t)
        return -1;
    va_start(ap, request);
    *va_arg(ap, int *) = (int)(request == SIOCINQ    ? t->in.n
                               : request == SIOCOUTQ ? t->out.n
                                                     : tcp_unsent_bytes(t));
    va_end(ap);
    return 0;
}

#include "io/poller.h"

#include "base/check.h"
#include "io/loop_private.h"

#include <unistd.h>

enum { EVENT_US = 5 }; /* estimated cost of one event, for budget_is_spent() */

static bool
fetch_events(struct poller *p)
{
    p->next  = 0;
    p->count = epoll_wait(p->fd, p->ready, POLLED_MAX, 0);
    if (p->count < 0) /* EINTR */
        p->count = 0;
    return p->count > 0;
}

void
poller_handle_events(struct poller *p)
{
    while (p->next < p->count && !budget_is_spent(&p->budget, EVENT_US)) {
        struct epoll_event e = p->ready[p->next++];
        loop_spin_on_input(&p->loop->spin, e.data.ptr);
        if (e.data.ptr)
            sock_on_ready(e.data.ptr, e.events);
    }
}

bool
poller_has_more(const struct poller *p)
{
    return p->next < p->count;
}

static void
on_ready(uv_poll_t *handle, int status, int events)
{
    struct poller *p = handle->data;
    (void)status;
    (void)events;
    turns_wake(&p->loop->turns);
    poller_handle_events(p);
    while (!poller_has_more(p) && fetch_events(p)) {
        poller_handle_events(p);
        if (p->count < POLLED_MAX) /* no more events; new ones wake libuv again */
            break;
    }
}

void
poller_open(struct poller *p, struct loop *l, uint32_t budget_us)
{
    p->loop      = l;
    p->budget_us = budget_us;
    p->fd        = epoll_create1(EPOLL_CLOEXEC);
    CHECK(p->fd >= 0);
    CHECK(uv_poll_init(&l->uv, &p->poll, p->fd) == 0);
    p->poll.data = p;
    CHECK(uv_poll_start(&p->poll, UV_READABLE, on_ready) == 0);
    poller_begin_turn(p);
}

void
poller_close(struct poller *p)
{
    close(p->fd);
}

void
poller_begin_turn(struct poller *p)
{
    p->budget = (struct turn_budget){.limit_us = p->budget_us};
}

/* A socket that is only read is edge-triggered.  If the other side's FIN arrives together with the
 * last bytes, no second event follows, so EPOLLRDHUP has to report it with those bytes. */
static uint32_t
epoll_flags(uint32_t events)
{
    return events == EPOLLIN ? EPOLLIN | EPOLLRDHUP | EPOLLET : events;
}

bool
poller_watch(struct poller *p, int fd, struct sock *s, uint32_t was, uint32_t events)
{
    struct epoll_event e  = {.events = epoll_flags(events), .data = {.ptr = s}};
    int                op = was == 0 ? EPOLL_CTL_ADD : events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
    return epoll_ctl(p->fd, op, fd, &e) == 0;
}

void
poller_rearm(struct poller *p, int fd, struct sock *s, uint32_t events)
{
    struct epoll_event e = {.events = epoll_flags(events), .data = {.ptr = s}};
    int                r = epoll_ctl(p->fd, EPOLL_CTL_MOD, fd, &e);
    CHECK(r == 0); /* cannot fail for a watched socket */
}

void
poller_forget(struct poller *p, const struct sock *s)
{
    for (int i = p->next; i < p->count; i++)
        if (p->ready[i].data.ptr == s)
            p->ready[i].data.ptr = NULL;
}

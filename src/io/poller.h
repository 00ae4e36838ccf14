/* poller.h - which sockets can be read or written: as many in a turn as there is time for.
 *
 * libuv calls back for every socket that is ready before it lets a turn end, and thousands may be,
 * such as those of clients that a network cut off at once.  So the sockets have an epoll of their
 * own, which libuv watches as a single descriptor.  What a turn has no time for is handled first in
 * the next one.
 *
 * A socket that is only read is reported when something arrives, not as long as something is there:
 * otherwise the kernel lists it once more behind the others, and looks at thousands that have been
 * read since in a single call.  Whoever leaves something unread says so with poller_rearm().
 *
 * A loop has two: one for newcomers, and one for those that have said something before, who so
 * never wait behind thousands that connect at once.
 */
#ifndef IO_POLLER_H
#define IO_POLLER_H

#include "io/turns.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <uv.h>

enum { POLLED_MAX = 64 };

struct loop;
struct sock;

struct poller {
    uv_poll_t          poll;
    struct loop       *loop;
    int                fd;
    uint32_t           budget_us;         /* of each turn */
    struct turn_budget budget;            /* of this turn */
    struct epoll_event ready[POLLED_MAX]; /* [next, count) were not handled yet */
    int                next, count;
};

/* sock_on_ready() is called for each socket that is ready. */
void poller_open(struct poller *p, struct loop *l, uint32_t budget_us);
/* When libuv has closed `poll`. */
void poller_close(struct poller *p);
/* A turn begins. */
void poller_begin_turn(struct poller *p);
/* EPOLLIN, EPOLLOUT, both, or 0 to watch it no more; `was`: the same as it is now.  False: the
 * kernel watches no more sockets. */
bool poller_watch(struct poller *p, int fd, struct sock *s, uint32_t was, uint32_t events);
/* More may be there than was read: report the socket again if so, behind the others. */
void poller_rearm(struct poller *p, int fd, struct sock *s, uint32_t events);
/* Is anything left of what was reported?  poller_handle_events() handles it, as far as the turn
 * goes. */
bool poller_has_more(const struct poller *p);
void poller_handle_events(struct poller *p);
/* The socket is about to be closed. */
void poller_forget(struct poller *p, const struct sock *s);

#endif

/* poller.h - handles ready sockets, but only as many as one turn of the loop has time for.
 *
 * libuv calls back for every ready socket before it ends a turn.  Thousands may be ready at once,
 * for example when a network failure cuts off all clients, and the turn would take too long.  So
 * the sockets are in an epoll instance of their own, which libuv watches as a single descriptor.
 * The poller handles events until its budget for the turn is spent (turns.h), and handles the
 * remaining events in later turns, before any newer ones.
 *
 * A socket that is watched only for reading is edge-triggered: it is reported when bytes arrive or
 * the connection ends, not for as long as bytes are waiting.  With level triggering, the kernel
 * would queue each reported socket again, and one later call of epoll_wait() would have to check
 * thousands of sockets that have been read meanwhile.  Because of the edge triggering, a caller
 * that may have left bytes unread must call poller_rearm().
 *
 * A loop has two pollers, each with its own budget.  Accepted connections start in one, and move to
 * the main poller at their second read; dialled connections start in the main poller.  Established
 * clients therefore never wait behind thousands that connect at once.  All functions run on the
 * loop's thread. */
#ifndef IO_POLLER_H
#define IO_POLLER_H

#include "io/turns.h"

#include <stdint.h>
#include <sys/epoll.h>
#include <uv.h>

enum { POLLED_MAX = 64 }; /* events fetched from the kernel in one call */

struct loop;
struct sock;

struct poller {
    uv_poll_t          poll;
    struct loop       *loop;
    int                fd;
    uint32_t           budget_us;         /* processor time allowed in each turn */
    struct turn_budget budget;            /* of the current turn */
    struct epoll_event ready[POLLED_MAX]; /* events [next, count) are not handled yet */
    int                next, count;
};

/* Starts the poller on the loop.  *p must be zeroed, and must not move until poller_close().  From
 * then on, the running loop calls sock_on_ready() for each ready socket, for about `budget_us` of
 * processor time in each turn.  A CHECK fails if the kernel cannot create the epoll instance. */
void poller_open(struct poller *p, struct loop *l, uint32_t budget_us);
/* Closes the epoll descriptor, but none of the sockets.  Call it after libuv has closed the handle
 * p->poll.  Sockets may still be watched at that time; their unhandled events are dropped. */
void poller_close(struct poller *p);
/* Renews the budget.  Call it at the start of each turn. */
void poller_begin_turn(struct poller *p);
/* Changes the events for which the socket `fd` is watched from `was` to `events`, which must
 * differ.  Each is EPOLLIN, EPOLLOUT, both, or 0 for "not watched".  The poller keeps the pointer
 * `s`, and passes it to sock_on_ready().  Events that were already fetched are still reported; see
 * poller_forget().  Returns false, and changes nothing, if the kernel refuses, for example because
 * it cannot watch any more sockets. */
bool poller_watch(struct poller *p, int fd, struct sock *s, uint32_t was, uint32_t events);
/* Makes the kernel report the socket again, after the other ready sockets, if it still has unread
 * bytes, or has ended or failed.  A CHECK fails if the socket is not watched.  `s` and `events`
 * must be those of its last poller_watch(), which is not checked. */
void poller_rearm(struct poller *p, int fd, struct sock *s, uint32_t events);
/* Returns true if events were fetched from the kernel and are not handled yet.  libuv may not wake
 * up for them, so the caller has to start another turn and call poller_handle_events(). */
bool poller_has_more(const struct poller *p);
/* Calls sock_on_ready() for the events that are fetched but not handled, until none is left or the
 * turn's budget is spent.  It fetches no new events.  The socks' callbacks run inside this call. */
void poller_handle_events(struct poller *p);
/* Discards the fetched, unhandled events of a sock, but does not stop watching its socket.  Call it
 * before the sock is freed, on both pollers of the loop. */
void poller_forget(struct poller *p, const struct sock *s);

#endif

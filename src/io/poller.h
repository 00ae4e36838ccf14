/* poller.h - handles ready sockets, but only as many as one turn of the loop has time for.
 *
 * libuv calls back for every ready socket before it ends a turn.  Thousands may be ready at once,
 * for example when a network failure cuts off all clients, and the turn would take too long.  So
 * the sockets are in an epoll instance of their own, which libuv watches as a single descriptor.
 * The poller handles events until its budget for the turn is spent (turns.h), and handles the
 * remaining events first in the next turn.
 *
 * A socket that is watched only for reading is edge-triggered: it is reported when bytes arrive,
 * not for as long as bytes are waiting.  With level triggering, the kernel would queue each
 * reported socket again, and a single call would later check thousands of sockets that have been
 * read meanwhile.  A caller that may have left bytes unread must therefore call poller_rearm().
 *
 * A loop has two pollers: one for new connections, and one for connections that have already sent
 * data.  Established clients therefore never wait behind thousands that connect at once. */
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
    uint32_t           budget_us;         /* processor time allowed in each turn */
    struct turn_budget budget;            /* of the current turn */
    struct epoll_event ready[POLLED_MAX]; /* events [next, count) are not handled yet */
    int                next, count;
};

/* Starts the poller on the loop.  From then on it calls sock_on_ready() for each ready socket. */
void poller_open(struct poller *p, struct loop *l, uint32_t budget_us);
/* Closes the epoll descriptor.  Call it after libuv has closed the handle `poll`. */
void poller_close(struct poller *p);
/* Renews the budget.  Call it at the start of each turn. */
void poller_begin_turn(struct poller *p);
/* Changes the events for which the socket is watched from `was` to `events`.  Each is EPOLLIN,
 * EPOLLOUT, both, or 0 for "not watched".  Returns false if the kernel refuses, for example because
 * it cannot watch any more sockets. */
bool poller_watch(struct poller *p, int fd, struct sock *s, uint32_t was, uint32_t events);
/* Makes the kernel report a watched socket again, after the other ready sockets, if it still has
 * unread bytes.  `events` are the events for which it is watched. */
void poller_rearm(struct poller *p, int fd, struct sock *s, uint32_t events);
/* Returns true if events were fetched from the kernel and are not handled yet. */
bool poller_has_more(const struct poller *p);
/* Handles those events until none is left or the turn's budget is spent. */
void poller_handle_events(struct poller *p);
/* Discards the unhandled events of a sock.  Call it before the sock is closed. */
void poller_forget(struct poller *p, const struct sock *s);

#endif

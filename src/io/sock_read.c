/* sock_read.c - decides which events a sock is watched for, and reads its input. */
#include "io/sock.h"

#include "io/sock_private.h"

#include <errno.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define FAILED (EPOLLERR | EPOLLHUP)

enum { IN_PLACE_BYTES_MAX = 256 << 10 }; /* in one read, so that turns stay short */

static uint32_t
wanted_events(const struct sock *s)
{
    bool is_read = (s->state == SOCK_OPEN || s->state == SOCK_LINGERING) && !s->ended &&
                   !s->paused && !s->unread;
    bool is_written = (s->writing || s->is_crowded) && s->state != SOCK_DOOMED;
    return (is_read ? EPOLLIN : 0u) | (is_written ? EPOLLOUT : 0u);
}

void
sock_watch(struct sock *s, uint32_t events)
{
    if (events == s->watched)
        return;
    if (!poller_watch(s->poller, s->fd, s, s->watched, events))
        sock_doom(s, ERR_IO);
    else
        s->watched = events;
}

void
sock_on_end(struct sock *s)
{
    s->ended = true;
    if (s->state == SOCK_LINGERING) {
        sock_doom(s, ERR_OK);
        return;
    }
    sock_schedule_liveness_check(s);
    s->events->ended(s->ctx);
}

void
sock_on_read_error(struct sock *s)
{
    if (s->state == SOCK_LINGERING || sock_on_failure(s))
        sock_on_end(s);
}

size_t
sock_unread_bytes(const struct sock *s)
{
    int in_kernel = 0;
    if (s->ended || ioctl(s->fd, SIOCINQ, &in_kernel) != 0)
        in_kernel = 0;
    bool is_reading = s->task && s->task_bytes == 0;
    return (size_t)in_kernel + (is_reading ? READ_BYTES : s->unread ? s->unread->text.n : 0);
}

/* Returns false if the read filled the buffer, so that more bytes may be waiting. */
static bool
read_some(struct sock *s, void *bytes, size_t bytes_max)
{
    ssize_t n     = recv(s->fd, bytes, bytes_max, 0);
    s->read_bytes = n > 0 ? (uint32_t)n : 0;
    if (n > 0 && s->state == SOCK_OPEN && s->tls)
        sock_receive_tls(s, (struct str){(const uint8_t *)bytes, (size_t)n});
    else if (n > 0 && s->state == SOCK_OPEN)
        s->events->bytes(s->ctx, (struct str){(const uint8_t *)bytes, (size_t)n});
    else if (n == 0)
        sock_on_end(s);
    else if (n < 0 && errno != EAGAIN && errno != EINTR)
        sock_on_read_error(s);
    return n < (ssize_t)bytes_max;
}

/* Reads the rest of a long request straight into the memory of the sock's owner, and sets *is_full
 * if more bytes may be waiting.  Returns false if the owner offers no memory. */
static bool
read_in_place(struct sock *s, bool *is_full)
{
    size_t bytes;
    if (s->state != SOCK_OPEN || s->paused || s->tls || !s->events->input_room)
        return false;
    uint8_t *room = s->events->input_room(s->ctx, &bytes);
    if (room)
        *is_full = !read_some(s, room, bytes < IN_PLACE_BYTES_MAX ? bytes : IN_PLACE_BYTES_MAX);
    return room != NULL;
}

static void
move_to_main_poller(struct sock *s)
{
    uint32_t events = s->watched;
    sock_watch(s, 0);
    s->poller = &s->loop->poller;
    sock_watch(s, s->state == SOCK_DOOMED ? 0 : events);
}

void
sock_favour(struct sock *s)
{
    move_to_main_poller(s);
    s->is_hastened = true; /* the connection threads have handshakes to do, too */
}

/* Moves a new connection to the main poller at its second read: most clients that send more than
 * once stay connected. */
static void
promote_newcomer(struct sock *s)
{
    if (s->has_spoken)
        move_to_main_poller(s);
    s->has_spoken = true;
}

/* Events that are no longer wanted are unwatched only here, so pausing a sock for a moment costs no
 * system call. */
void
sock_after_read(struct sock *s, uint32_t events, bool is_full)
{
    if (s->watched & ~wanted_events(s))
        sock_watch(s, wanted_events(s));
    else if ((is_full || events & (EPOLLRDHUP | FAILED)) && s->watched == EPOLLIN)
        poller_rearm(s->poller, s->fd, s, EPOLLIN);
    if (events & EPOLLIN && s->poller == &s->loop->newcomers)
        promote_newcomer(s);
}

void
sock_on_ready(struct sock *s, uint32_t events)
{
    s->is_hung_up |= (events & EPOLLRDHUP) != 0;
    if (events & (EPOLLOUT | FAILED) && wanted_events(s) & EPOLLOUT)
        sock_on_writable(s);
    if (s->task) {
        s->missed |= events;
        return;
    }
    bool is_read = events & (EPOLLIN | FAILED) && wanted_events(s) & EPOLLIN;
    bool is_full = false;
    if (is_read && !read_in_place(s, &is_full)) {
        if (sock_offload_read(s, events))
            return;
        is_full = !read_some(s, s->loop->read_bytes, READ_BYTES);
        if (is_full)
            read_in_place(s, &is_full);
    }
    sock_after_read(s, events, is_full);
}

void
sock_read_start(struct sock *s)
{
    sock_watch(s, s->watched | wanted_events(s));
}

void
sock_pause(struct sock *s)
{
    s->paused = true;
    if (s->state == SOCK_OPEN)
        sock_schedule_liveness_check(s);
}

void
sock_resume(struct sock *s)
{
    s->paused = false;
    if (s->unread)
        threads_return_again(s->loop, s->unread);
    else if (s->state == SOCK_OPEN)
        sock_read_start(s);
}

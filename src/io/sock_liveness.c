/* sock_liveness.c - finds out whether the other side of a sock that is not being read still exists.
 *
 * A client that has closed its sending half may still be listening, or may be gone for good.  The
 * same holds for the client of a paused sock, because its FIN waits behind the unread input.  With
 * nothing to read or write, the poller does not watch the socket, so a reset or a failed keepalive
 * would go unnoticed.  A timer therefore checks the socket for an error once a second.
 *
 * The kernel of a client that has closed its socket sends a reset only when it receives bytes.  So
 * every seventh check calls doubted(), in which the sock's owner may send some. */
#include "io/sock_private.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum {
    CHECK_MS         = 1000,
    CHECKS_PER_PROBE = 7,
    CLOCK_SLACK_MS   = 20, /* possible difference between the kernel's clock and the loop's */
    PROBE_MS_MIN     = 4,  /* first wait for a probe's answer; doubles up to CHECK_MS */
};

static void
check_after(struct sock *s, uint32_t ms)
{
    loop_timer_set(s->loop, &s->timer, mono_after(loop_now(s->loop), ms));
}

/* A running timer is left alone, so a sock that is paused often is not checked more often. */
void
sock_schedule_liveness_check(struct sock *s)
{
    if (s->timer.slot == 0)
        check_after(s, CHECK_MS);
}

bool
sock_is_hung_up(const struct sock *s)
{
    return s->ended || s->is_hung_up;
}

bool
sock_has_fin(const struct sock *s)
{
    struct tcp_info info;
    socklen_t       info_bytes = sizeof info;
    return sock_is_hung_up(s) ||
           (s->paused && getsockopt(s->fd, IPPROTO_TCP, TCP_INFO, &info, &info_bytes) == 0 &&
            info.tcpi_state != TCP_ESTABLISHED);
}

/* The kernel keeps the bytes that arrived before a reset. */
bool
sock_on_failure(struct sock *s)
{
    if (s->state != SOCK_OPEN || !s->events->wants_input || !s->events->wants_input(s->ctx)) {
        sock_doom(s, ERR_IO);
        return false;
    }
    if (!s->is_broken) /* no later send may succeed, and leave a hole in the output */
        shutdown(s->fd, SHUT_WR);
    s->is_broken = s->is_hung_up = true;
    sock_schedule_liveness_check(s);
    return true;
}

bool
sock_is_broken(const struct sock *s)
{
    return s->is_broken;
}

void
sock_probe(struct sock *s)
{
    if (s->state != SOCK_OPEN || s->is_probed)
        return;
    s->is_probed = true;
    s->probe_ms  = 0;
    check_after(s, 0);
}

/* The probe is answered if the other side has acknowledged all bytes, or any bytes since the probe.
 * The second test is for a busy sock, which always has unacknowledged bytes. */
static bool
has_answered(const struct sock *s)
{
    int             held = 0;
    struct tcp_info info;
    socklen_t       info_bytes = sizeof info;
    if (sock_pending_bytes(s) == 0 && ioctl(s->fd, SIOCOUTQ, &held) == 0 && held == 0)
        return true;
    return getsockopt(s->fd, IPPROTO_TCP, TCP_INFO, &info, &info_bytes) == 0 &&
           (uint64_t)info.tcpi_last_ack_recv + CLOCK_SLACK_MS <
               mono_since(loop_now(s->loop), s->probed_at);
}

static void
continue_probe(struct sock *s)
{
    if (s->probe_ms == 0 && s->task) { /* nothing can be sent while a task is in progress */
        check_after(s, 1);
    } else if (s->probe_ms == 0) {
        s->probe_ms  = PROBE_MS_MIN;
        s->probed_at = loop_now(s->loop);
        check_after(s, s->probe_ms);
        s->events->doubted(s->ctx);
    } else if (!has_answered(s)) {
        s->probe_ms = s->probe_ms < CHECK_MS / 2 ? (uint16_t)(2 * s->probe_ms) : CHECK_MS;
        check_after(s, s->probe_ms);
    } else {
        s->is_probed   = false;
        s->check_count = 1; /* the probe has just called doubted() */
        sock_schedule_liveness_check(s);
        s->events->present(s->ctx);
    }
}

void
sock_check_liveness(struct sock *s)
{
    struct pollfd p = {.fd = s->fd};
    if (s->is_broken || (poll(&p, 1, 0) > 0 && p.revents & (POLLERR | POLLHUP | POLLNVAL))) {
        sock_on_failure(s);
        return;
    }
    if (s->is_probed) {
        continue_probe(s);
        return;
    }
    if (!s->ended && !s->paused) {
        s->check_count = 0;
        return;
    }
    sock_schedule_liveness_check(s);
    if (s->check_count == 0 && s->events->doubted)
        s->events->doubted(s->ctx);
    s->check_count = (uint8_t)((s->check_count + 1) % CHECKS_PER_PROBE);
}

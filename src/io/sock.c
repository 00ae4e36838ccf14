#include "io/sock.h"

#include "base/check.h"
#include "base/mem.h"
#include "io/sock_batch.h"
#include "io/sock_private.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* Linux 6.15 and later; elsewhere it is refused, and nothing is lost but time. */
#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44
#endif

enum {
    BULK_CHUNK_BYTES  = 64 << 10,  /* what others cannot overtake once it was begun */
    KERNEL_BYTES_MAX  = 128 << 10, /* in the kernel, where nothing overtakes */
    PEER_KERNEL_MIN   = 4 << 10,   /* the same of a link: 1/8 s at 256 kbit/s ... */
    PEER_KERNEL_MAX   = 64 << 10,  /* ... and more over a faster line: */
    QUICK_MS          = 25,        /* twice as much where half of it leaves sooner */
    SLOW_MS           = 100,       /* half as much where that takes longer */
    SMALL_BYTES       = 256,       /* an empty buffer of this size is freed at once */
    KEPT_BYTES_MAX    = 16 << 10,  /* a larger empty buffer is not the sock's for longer */
    SPARE_BYTES_MAX   = 1 << 20,   /* nor kept for others beyond this */
    KEEPALIVE_SECONDS = 60,        /* of silence; then the kernel probes once a second ... */
    KEEPALIVE_PROBES  = 10,        /* ... so many times */
    LINGER_MS         = 1000,
    BYTES_PER_S_MIN   = 500, /* of a last answer; whoever takes less is closed */
};

enum { SEND_US = 5, CLOSE_US = 10 }; /* roughly, for budget_is_spent() */

#define TO(s) (1u << SOCK_##s)
static const uint8_t allowed[SOCK_STATE_COUNT] = {
    [SOCK_DIALLING]  = TO(OPEN) | TO(DOOMED),
    [SOCK_OPEN]      = TO(FLUSHING) | TO(DOOMED),
    [SOCK_FLUSHING]  = TO(LINGERING) | TO(DOOMED),
    [SOCK_LINGERING] = TO(DOOMED),
    [SOCK_DOOMED]    = 0,
};

static void
enter(struct sock *s, enum sock_state next)
{
    CHECK(allowed[s->state] & (1u << next));
    s->state = next;
}

void
sock_doom(struct sock *s, enum err why)
{
    if (s->state == SOCK_DOOMED)
        return;
    enter(s, SOCK_DOOMED);
    s->why = why;
    loop_timer_stop(s->loop, &s->timer);
    list_remove(&s->dirty);
    if (!s->task) /* else once that has returned */
        list_push_back(&s->loop->doomed, &s->doomed);
    loop_again(s->loop);
}

void
sock_mark_dirty(struct sock *s)
{
    if (!list_is_empty(&s->dirty) || s->state == SOCK_DOOMED)
        return;
    list_push_back(&s->loop->dirty, &s->dirty);
    s->is_hastened = false;
}

void
sock_hasten(struct sock *s)
{
    if (list_is_empty(&s->dirty) || s->loop->is_behind)
        return;
    list_remove(&s->dirty);
    list_push_back(s->loop->hastened.next, &s->dirty); /* before the first */
    s->is_hastened = true;
}

void
sock_overtake(struct sock *s)
{
    if (list_is_empty(&s->dirty) || s->is_hastened)
        return;
    list_remove(&s->dirty);
    list_push_back(&s->loop->hastened, &s->dirty);
    s->is_hastened = true;
}

/* ---- writing ---- */

/* Memory fresh from the system has to be zeroed and mapped page by page: with large buffers
 * that costs more than to fill them.  So the last ones stay, for whoever writes next. */
static void
take_spare(struct loop *l, struct buf *b)
{
    if (l->spares > 0)
        *b = l->spare[--l->spares];
}

void
sock_recycle_buf(struct loop *l, struct buf *b)
{
    if (b->n > 0 || (b->cap > SMALL_BYTES && b->cap <= KEPT_BYTES_MAX))
        return;
    if (b->cap <= SMALL_BYTES || b->cap > SPARE_BYTES_MAX || l->spares == SPARES_MAX) {
        buf_clear_free(b);
        return;
    }
    l->spare[l->spares++] = *b;
    buf_init(b, 0);
}

void
sock_free_spares(struct loop *l)
{
    while (l->spares > 0)
        buf_fini(&l->spare[--l->spares]);
}

struct buf *
sock_out(struct sock *s)
{
    if (s->draft)
        sock_end_draft(s);
    sock_mark_dirty(s);
    if (s->out.cap == 0)
        take_spare(s->loop, &s->out);
    return &s->out;
}

void
sock_write_bulk(struct sock *s, struct str frame)
{
    if (s->state == SOCK_DOOMED || frame.n == 0)
        return;
    uint32_t n = (uint32_t)frame.n;
    CHECK(n == frame.n);
    if (!s->bulk)
        s->bulk = mem_new(sizeof *s->bulk);
    CHECK(buf_add(&s->bulk->frames, frame) == ERR_OK);
    CHECK(buf_add(&s->bulk->sizes, (struct str){(const uint8_t *)&n, sizeof n}) == ERR_OK);
    sock_mark_dirty(s);
}

size_t
sock_bulk_bytes(const struct sock *s)
{
    return sock_queued_bulk_bytes(s) + s->flight_bulk;
}

size_t
sock_pending_bytes(const struct sock *s)
{
    return s->out.n + sock_queued_bulk_bytes(s) + s->flight.n + s->sourced_bytes + s->task_bytes +
           (s->outbox ? s->outbox->bytes : 0) + (s->draft ? parcel_size(s->draft) : 0);
}

size_t
sock_unshared_bytes(const struct sock *s)
{
    return s->out.n + s->sourced_bytes + (s->flight_bulk > 0 ? 0 : s->flight.n) +
           s->task_unshared_bytes + outbox_unshared_bytes(s->outbox);
}

static void
set_counted(struct sock *s, size_t bytes)
{
    s->loop->unsent += bytes - s->counted;
    s->counted = bytes;
}

void
sock_count(struct sock *s)
{
    set_counted(s, sock_unshared_bytes(s));
}

size_t
sock_unsent_bytes(const struct loop *l)
{
    return l->unsent + parcel_bytes_used();
}

/* Whole frames from the front of the bulk queue, one at least, with so many bytes at most. */
static size_t
bulk_frames(const struct sock *s, size_t bytes_max, size_t *count)
{
    size_t bytes = 0;
    for (*count = 0; (*count + 1) * sizeof(uint32_t) <= s->bulk->sizes.n; ++*count) {
        uint32_t n;
        memcpy(&n, buf_str(&s->bulk->sizes).p + *count * sizeof n, sizeof n);
        if (bytes > 0 && bytes + n > bytes_max)
            break;
        bytes += n;
    }
    return bytes;
}

/* The rest goes when the socket takes more.  That may be never: thousands of such rests are not to
 * lie in buffers twice their size. */
void
sock_begin_flight(struct sock *s)
{
    if (s->flight.cap - s->flight.n > KEPT_BYTES_MAX)
        buf_fit(&s->flight);
    s->waited = s->writing = true;
    sock_watch(s, s->watched | EPOLLOUT);
}

/* How much the socket took at once; false: the sock is doomed. */
static bool
try_write(struct sock *s, struct str bytes, size_t *taken)
{
    ssize_t n = send(s->fd, bytes.p, bytes.n, MSG_NOSIGNAL);
    *taken    = n > 0 ? (size_t)n : 0;
    if (n < 0 && errno != EAGAIN && errno != EINTR && errno != ENOBUFS) {
        *taken = bytes.n;
        return sock_on_failure(s);
    }
    return true;
}

static int
unsent_bytes(const struct sock *s)
{
    int unsent = 0;
    return ioctl(s->fd, SIOCOUTQNSD, &unsent) == 0 ? unsent : 0;
}

/* The system takes up to 64 KiB in one piece, whatever room it was given. */
static void
look_for_crowd(struct sock *s)
{
    if (s->room == 0 || unsent_bytes(s) < s->room)
        return;
    s->is_crowded       = true;
    s->bulk->crowded_at = loop_now(s->loop);
    sock_watch(s, s->watched | EPOLLOUT);
}

static void
set_room(struct sock *s, int room)
{
    if (room < PEER_KERNEL_MIN || room > PEER_KERNEL_MAX)
        return;
    s->room = room;
    setsockopt(s->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &room, sizeof room);
}

/* Half of it has left.  Nothing at all is left when we came too late, and the line stood idle. */
static void
end_crowd(struct sock *s)
{
    uint64_t took = mono_since(loop_now(s->loop), s->bulk->crowded_at);
    s->is_crowded = false;
    if (took < QUICK_MS || unsent_bytes(s) == 0)
        set_room(s, 2 * s->room);
    else if (took > SLOW_MS)
        set_room(s, s->room / 2);
    s->events->bulk_sent(s->ctx, sock_queued_bulk_bytes(s));
    sock_pump(s);
}

bool
sock_send_flight(struct sock *s)
{
    size_t taken = 0;
    if (s->flight.n > 0 && !try_write(s, buf_str(&s->flight), &taken))
        return false;
    buf_consume(&s->flight, taken);
    sock_recycle_buf(s->loop, &s->flight);
    return true;
}

void
sock_on_writable(struct sock *s)
{
    if (s->is_crowded) {
        end_crowd(s);
        return;
    }
    if (!sock_send_flight(s))
        return;
    if (s->flight.n > 0) {
        sock_count(s);
        return;
    }
    size_t bulk    = s->flight_bulk;
    s->writing     = false;
    s->flight_bulk = 0;
    if (bulk > 0 && s->events->bulk_sent)
        s->events->bulk_sent(s->ctx, sock_queued_bulk_bytes(s));
    sock_pump(s);
}

void
sock_settle_out(struct sock *s)
{
    if (s->events->leaving)
        s->events->leaving(s->ctx, &s->out);
    size_t gone = s->ahead < s->out.n ? s->ahead : s->out.n;
    buf_consume(&s->out, gone);
    s->ahead -= gone;
}

bool
sock_send_bytes(struct sock *s, struct str bytes, size_t *taken)
{
    return s->tls ? sock_send_encrypted(s, bytes, taken) : try_write(s, bytes, taken);
}

void
sock_send_buf(struct sock *s, struct buf *b)
{
    size_t taken;
    if (!sock_send_bytes(s, buf_str(b), &taken))
        return;
    buf_consume(b, taken);
    if (b->n == 0)
        sock_recycle_buf(s->loop, b);
    if (s->tls && s->flight.n > 0)
        sock_begin_flight(s);
    if (s->tls || b->n == 0)
        return;
    struct buf empty = s->flight;
    s->flight        = *b;
    *b               = empty;
    sock_begin_flight(s);
}

/* TLS may leave a rest, which leaving() must not see again. */
static void
send_urgent(struct sock *s)
{
    sock_settle_out(s);
    sock_send_buf(s, &s->out);
    if (s->out.n == 0)
        return;
    s->outbox = outbox_new();
    outbox_add_own(s->outbox, &s->out);
}

/* Of a frame that the socket takes in part the rest has to follow; behind that, and behind those
 * that it took whole, urgent bytes may go. */
static void
send_bulk(struct sock *s)
{
    size_t     count, taken;
    struct str chunk =
        str_cut(buf_str(&s->bulk->frames), 0, bulk_frames(s, BULK_CHUNK_BYTES, &count));
    if (s->tls ? !sock_send_encrypted(s, chunk, &taken) : !try_write(s, chunk, &taken))
        return;
    size_t end = taken < chunk.n ? bulk_frames(s, taken, &count) : chunk.n;
    if (end < taken) { /* the next one was begun */
        uint32_t n;
        memcpy(&n, buf_str(&s->bulk->sizes).p + count++ * sizeof n, sizeof n);
        end += n;
    }
    if (taken < end)
        CHECK(buf_add(&s->flight, str_cut(chunk, taken, end)) == ERR_OK);
    buf_consume(&s->bulk->sizes, count * sizeof(uint32_t));
    buf_consume(&s->bulk->frames, end);
    sock_recycle_buf(s->loop, &s->bulk->frames);
    if (s->flight.n > 0) {
        s->flight_bulk = s->flight.n;
        sock_begin_flight(s);
        return;
    }
    look_for_crowd(s);
    if (!s->is_crowded && s->events->bulk_sent)
        s->events->bulk_sent(s->ctx, sock_queued_bulk_bytes(s));
}

/* Over a slow link the last answer takes its time.  Has enough of it left since the last question,
 * so that nobody holds a connection by a byte now and then? */
static bool
is_taken(struct sock *s)
{
    int    held   = 0;
    size_t before = s->left;
    if (ioctl(s->fd, SIOCOUTQ, &held) != 0)
        held = 0;
    s->left = sock_pending_bytes(s) + sock_sources_left(s) + (size_t)held;
    return s->left < before && before - s->left >= (size_t)s->flush_ms * BYTES_PER_S_MIN / 1000;
}

static void
on_flushed(struct sock *s)
{
    if (s->ended || shutdown(s->fd, SHUT_WR) != 0) {
        sock_doom(s, ERR_OK);
        return;
    }
    enter(s, SOCK_LINGERING);
    s->flush_ms = LINGER_MS;
    is_taken(s);
    loop_timer_set(s->loop, &s->timer, mono_after(loop_now(s->loop), LINGER_MS));
    s->paused = false;
    threads_free_task(s->loop, s->unread);
    s->unread = NULL;
    sock_read_start(s);
}

static void
send_pending(struct sock *s)
{
    sock_end_draft(s);
    s->is_send_deferred = s->task != NULL;
    while (!s->task && !s->writing && (s->state == SOCK_OPEN || s->state == SOCK_FLUSHING)) {
        bool is_ready = !s->tls || tls_is_ready(s->tls);
        if (s->outbox && is_ready) {
            if (!sock_offload_send(s))
                sock_send_outbox(s);
        } else if (sock_has_source(s) && is_ready) {
            sock_send_source(s);
        } else if (s->out.n > 0 && is_ready) {
            if (!sock_offload_send(s))
                send_urgent(s);
        } else if (sock_queued_bulk_bytes(s) > 0 && s->is_crowded) {
            return;
        } else if (sock_queued_bulk_bytes(s) > 0 && is_ready) {
            send_bulk(s);
        } else if (s->state == SOCK_FLUSHING && s->tls && !s->tls_ended) {
            sock_end_tls(s);
        } else if (s->state == SOCK_FLUSHING) {
            on_flushed(s);
        } else if (!is_ready) {
            return;
        } else {
            if (s->waited && s->events->drained) {
                s->waited = false;
                s->events->drained(s->ctx);
            }
            return;
        }
    }
}

void
sock_pump(struct sock *s)
{
    send_pending(s);
    sock_count(s);
}

void
sock_send_now(struct sock *s)
{
    if (list_is_empty(&s->dirty))
        return;
    list_remove(&s->dirty);
    sock_pump(s);
}

void
sock_send_ahead(struct sock *s, struct str next)
{
    size_t taken;
    if (s->state != SOCK_OPEN || s->task || sock_pending_bytes(s) > 0 || s->ahead >= next.n)
        return;
    struct str one = str_cut(next, s->ahead, s->ahead + 1);
    if (s->tls ? sock_send_encrypted(s, one, &taken) : try_write(s, one, &taken))
        s->ahead += taken;
    if (s->flight.n > 0)
        sock_begin_flight(s);
}

void
sock_send_blank(struct sock *s)
{
    if (s->state != SOCK_OPEN || s->task || sock_pending_bytes(s) > 0)
        return;
    if (s->tls) /* an urgent byte that a firewall makes an ordinary one would break the records */
        CHECK(buf_add(sock_out(s), STR(" ")) == ERR_OK);
    else /* if this fails, the next look finds the error */
        (void)send(s->fd, " ", 1, MSG_OOB | MSG_NOSIGNAL);
}

bool
sock_tell_drained(struct sock *s)
{
    s->waited           = true;
    s->is_send_deferred = s->task != NULL;
    return !list_is_empty(&s->dirty) || s->task;
}

bool
sock_has_unsent(const struct loop *l)
{
    return !list_is_empty(&l->dirty) || !list_is_empty(&l->hastened);
}

/* Each turn may have more to hasten than time to send it.  Then each fourth is one of the others,
 * so that these do not wait for as long as that lasts. */
static struct sock *
next_unsent(struct loop *l)
{
    bool is_for_others = l->is_behind && l->hastened_count >= 3;
    bool is_hastened = !list_is_empty(&l->hastened) && (list_is_empty(&l->dirty) || !is_for_others);
    l->hastened_count = is_hastened ? l->hastened_count + 1 : 0;
    return LIST_OF(is_hastened ? l->hastened.next : l->dirty.next, struct sock, dirty);
}

void
sock_flush_all(struct loop *l)
{
    struct turn_budget share = turns_budget(&l->turns, SENDING_SHARE_US);
    struct sock_batch  batch = {0};
    /* What is written meanwhile comes behind the end, and is sent as well. */
    while (sock_has_unsent(l) && !budget_is_spent(&share, SEND_US)) {
        struct sock *s = next_unsent(l);
        list_remove(&s->dirty);
        loop_spin_on_send(&l->spin, s);
        sock_batch_pump(&batch, s);
    }
    sock_batch_send(&batch);
    l->is_behind = sock_has_unsent(l);
}

/* ---- the end ---- */

static void
on_time(void *ctx)
{
    struct sock *s = ctx;
    switch (s->state) {
    case SOCK_OPEN:
        sock_check_liveness(s);
        return;
    case SOCK_DIALLING:
        sock_doom(s, ERR_TIMEOUT);
        return;
    case SOCK_FLUSHING:
    case SOCK_LINGERING:
        if (is_taken(s))
            loop_timer_set(s->loop, &s->timer, mono_after(loop_now(s->loop), s->flush_ms));
        else
            sock_doom(s, s->state == SOCK_FLUSHING ? ERR_TIMEOUT : ERR_OK);
        return;
    case SOCK_DOOMED:
    case SOCK_STATE_COUNT:
        break;
    }
    CHECK(!"sock: a timer without a use");
}

void
sock_finish(struct sock *s, uint32_t flush_ms)
{
    if (s->state == SOCK_DIALLING) {
        sock_doom(s, ERR_OK);
        return;
    }
    if (s->state != SOCK_OPEN)
        return;
    enter(s, SOCK_FLUSHING);
    s->flush_ms = flush_ms;
    is_taken(s);
    loop_timer_set(s->loop, &s->timer, mono_after(loop_now(s->loop), flush_ms));
    sock_mark_dirty(s);
    loop_again(s->loop);
}

void
sock_close(struct sock *s)
{
    sock_doom(s, ERR_OK);
}

bool
sock_is_closing(const struct sock *s)
{
    return s->state >= SOCK_FLUSHING;
}

static void
free_sock(struct sock *s)
{
    buf_fini(&s->out);
    buf_fini(&s->flight);
    if (s->bulk) {
        buf_fini(&s->bulk->frames);
        buf_fini(&s->bulk->sizes);
    }
    mem_free(s->bulk);
    mem_free(s->dialled);
    mem_free(s->proxied);
    outbox_free(s->outbox);
    parcel_drop(s->draft);
    tls_destroy(s->tls);
    pool_give(&s->loop->socks, s);
}

static void
on_closed(uv_handle_t *handle)
{
    free_sock(handle->data);
}

void
sock_reap_all(struct loop *l)
{
    struct turn_budget share = turns_budget(&l->turns, CLOSING_SHARE_US);
    while (!list_is_empty(&l->doomed) && !budget_is_spent(&share, CLOSE_US)) {
        struct sock *s = LIST_OF(l->doomed.next, struct sock, doomed);
        list_remove(&s->doomed);
        list_remove(&s->dirty);
        set_counted(s, 0);
        poller_forget(&l->newcomers, s); /* it may have left them with an event still there */
        poller_forget(&l->poller, s);
        sock_drop_sources(s);
        threads_free_task(l, s->unread);
        s->unread = NULL;
        if (s->events)
            s->events->closed(s->ctx, s->why);
        if (s->dialled) {
            uv_close((uv_handle_t *)&s->dialled->tcp, on_closed);
        } else {
            close(s->fd);
            free_sock(s);
        }
    }
}

/* ---- the beginning ---- */

static struct sock *
make(struct loop *l)
{
    if (l->socks.object_bytes == 0)
        pool_init(&l->socks, sizeof(struct sock), SOCKS_MAX);
    struct sock *s = pool_take(&l->socks);
    if (!s)
        return NULL;
    s->fd     = -1;
    s->loop   = l;
    s->poller = &l->poller;
    s->timer  = (struct loop_timer){.fire = on_time, .ctx = s};
    list_init(&s->dirty);
    list_init(&s->doomed);
    list_init(&s->sourced);
    buf_init(&s->out, 0);
    buf_init(&s->flight, 0);
    return s;
}

static void
set_option(const struct sock *s, int level, int option, int value)
{
    setsockopt(s->fd, level, option, &value, sizeof value);
}

static void
on_open(struct sock *s, int fd)
{
    enter(s, SOCK_OPEN);
    s->fd = fd;
    /* Unsent output has to wait in our queues, where it is counted and urgent frames can overtake
     * it.  The kernel would otherwise hold megabytes for each client that never reads. */
    set_option(s, IPPROTO_TCP, TCP_NOTSENT_LOWAT, KERNEL_BYTES_MAX);
    set_option(s, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(s, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(s, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_SECONDS);
    set_option(s, IPPROTO_TCP, TCP_KEEPINTVL, 1);
    set_option(s, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    sock_read_start(s);
}

struct sock *
sock_accepted(struct loop *l, int fd)
{
    struct sock *s = make(l);
    if (!s)
        return NULL;
    s->poller = &l->newcomers;
    on_open(s, fd);
    return s;
}

void
sock_set_ctx(struct sock *s, const struct sock_events *events, void *ctx)
{
    s->events = events;
    s->ctx    = ctx;
}

static enum err
dial_error(int status)
{
    return status == UV_ETIMEDOUT ? ERR_TIMEOUT : status == UV_ECONNREFUSED ? ERR_REFUSED : ERR_IO;
}

static void
on_connected(uv_connect_t *req, int status)
{
    struct sock *s = req->data;
    if (s->state == SOCK_DOOMED)
        return;
    if (status != 0) {
        sock_doom(s, dial_error(status));
        return;
    }
    loop_timer_stop(s->loop, &s->timer);
    int fd;
    CHECK(uv_fileno((uv_handle_t *)&s->dialled->tcp, &fd) == 0);
    on_open(s, fd);
    sock_mark_dirty(s);
    if (s->tls)
        sock_receive_tls(s, (struct str){0});
    if (s->state == SOCK_OPEN && s->events->opened)
        s->events->opened(s->ctx);
}

struct sock *
sock_dial(struct loop *l, const struct endpoint *to, uint32_t timeout_ms,
          const struct sock_events *events, void *ctx)
{
    struct sockaddr_storage sa;
    struct sock            *s = make(l);
    if (!s)
        return NULL;
    sock_set_ctx(s, events, ctx);
    endpoint_to_sockaddr(to, &sa);
    struct dialled *d = s->dialled = mem_new(sizeof *d);
    CHECK(uv_tcp_init(&l->uv, &d->tcp) == 0);
    d->tcp.data = d->connect.data = s;
    loop_timer_set(l, &s->timer, mono_after(loop_now(l), timeout_ms));
    int error = uv_tcp_connect(&d->connect, &d->tcp, (struct sockaddr *)&sa, on_connected);
    if (error != 0)
        sock_doom(s, dial_error(error));
    return s;
}

/* ---- the rest ---- */

void
sock_set_peer(struct sock *s, uint32_t timeout_ms)
{
    static const int linear = 1, rto_max_ms = 1000;
    set_room(s, PEER_KERNEL_MIN);
    setsockopt(s->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
    setsockopt(s->fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &linear, sizeof linear);
    setsockopt(s->fd, IPPROTO_TCP, TCP_RTO_MAX_MS, &rto_max_ms, sizeof rto_max_ms);
}

uint16_t
sock_listener_port(const struct sock *s)
{
    return s->listener_port;
}

void
sock_remote(const struct sock *s, struct endpoint *e)
{
    if (s->proxied && s->proxied->family != 0)
        *e = *s->proxied;
    else
        sock_next_hop(s, e);
}

void
sock_next_hop(const struct sock *s, struct endpoint *e)
{
    struct sockaddr_storage sa    = {0};
    socklen_t               bytes = sizeof sa;
    *e                            = (struct endpoint){0};
    if (getpeername(s->fd, (struct sockaddr *)&sa, &bytes) != 0)
        return;
    if (sa.ss_family == AF_UNIX)
        *e = (struct endpoint){.family = 4, .ip = {127, 0, 0, 1}};
    else
        endpoint_from_sockaddr(&sa, e);
}

void
sock_set_remote(struct sock *s, const struct endpoint *client)
{
    if (!s->proxied && client->family != 0)
        s->proxied = mem_new(sizeof *s->proxied);
    if (s->proxied)
        *s->proxied = *client;
}

void
sock_trim_all(struct loop *l)
{
    uint32_t at = 0;
    sock_free_spares(l);
    buf_clear_free(&l->text);
    for (struct sock *s; l->socks.made > 0 && (s = pool_next(&l->socks, &at));) {
        if (s->out.n == 0)
            buf_clear_free(&s->out);
        if (s->bulk && s->bulk->frames.n == 0) {
            buf_clear_free(&s->bulk->frames);
            buf_clear_free(&s->bulk->sizes);
        }
        if (!s->writing)
            buf_clear_free(&s->flight);
    }
}

/* libuv.c - the part of libuv that src/io uses, with the same order of phases in an iteration:
 * timers, prepare handles, the wait for input with its callbacks, and closed handles.
 *
 * Of libuv's structures, only the fields that are meant for users are touched.  Each handle points
 * to a watcher that holds its state. */
#include "sim/whole/os/calls/calls.h"

#include "sim/whole/os/tcp.h"

#include <unistd.h>
#include <uv.h>

enum {
    ITERATION_US = 10,
    /* A loop that goes on without waiting gets slower after so many iterations, which saves real
     * time.  If it never waits again, that is a fault of the broker. */
    EAGER_ITERATIONS  = 1000,
    SLOW_ITERATION_US = 1000,
    BUSY_ITERATIONS   = EAGER_ITERATIONS + 5000,
};

enum watcher_kind {
    WATCH_TIMER,
    WATCH_IDLE,
    WATCH_PREPARE,
    WATCH_POLL,
    WATCH_ASYNC,
    WATCH_SIGNAL,
    WATCH_TCP,
    WATCH_LOOKUP,
};

struct watcher {
    enum watcher_kind kind;
    struct list       in_loop;
    void             *handle;
    /* An async handle is active after a send, and a TCP handle while it connects. */
    bool          is_active, is_closing;
    int           number; /* the descriptor or the signal */
    uint64_t      due_ms;
    uv_connect_t *connect;
    char         *name;
    uv_close_cb   on_closed;
    union {
        uv_timer_cb       timer;
        uv_prepare_cb     prepare;
        uv_poll_cb        poll;
        uv_async_cb       async;
        uv_signal_cb      signal;
        uv_connect_cb     connect;
        uv_getaddrinfo_cb lookup;
    } call;
};

struct event_loop {
    struct list watchers; /* without connected TCP handles, which need no attention */
    struct list closing;
    uint64_t    now_ms;
    uint32_t    busy_iterations;
    bool        is_stopped;
};

#define WATCHER_OF(node) LIST_OF(node, struct watcher, in_loop)

static struct event_loop *
loop_of(const uv_loop_t *loop)
{
    return loop->data;
}

static struct watcher *
watcher_of(const void *handle)
{
    return ((const uv_handle_t *)handle)->u.reserved[0];
}

static struct watcher *
add_watcher(uv_loop_t *loop, void *handle, enum watcher_kind kind)
{
    struct watcher *w = mem_new(sizeof *w);
    *w                = (struct watcher){.kind = kind, .handle = handle, .number = -1};
    list_push_back(&loop_of(loop)->watchers, &w->in_loop);
    return w;
}

static int
init_handle(uv_loop_t *loop, void *handle, enum watcher_kind kind)
{
    ((uv_handle_t *)handle)->loop          = loop;
    ((uv_handle_t *)handle)->u.reserved[0] = add_watcher(loop, handle, kind);
    return 0;
}

static int
set_active(void *handle, bool is_active)
{
    watcher_of(handle)->is_active = is_active && !watcher_of(handle)->is_closing;
    return 0;
}

/* ---- the loop ---- */

static void
update_time(struct event_loop *l)
{
    l->now_ms = os_uptime_us(process_running()->machine) / 1000;
}

static bool
has_input(const struct event_loop *l, const struct watcher *w)
{
    switch (w->kind) {
    case WATCH_POLL:
        return descriptor_is_readable(w->number);
    case WATCH_ASYNC:
        return true;
    case WATCH_SIGNAL:
        return process_running()->signals >> w->number & 1;
    case WATCH_TCP:
        return socket_tcp(w->number)->state != TCP_IS_CONNECTING;
    case WATCH_LOOKUP:
        return l->now_ms >= w->due_ms;
    case WATCH_TIMER:
    case WATCH_IDLE:
    case WATCH_PREPARE:
        break;
    }
    return false;
}

static void
finish_lookup(struct watcher *w)
{
    struct addrinfo *list = NULL;
    int              code = getaddrinfo(w->name, NULL, NULL, &list);
    list_remove(&w->in_loop);
    w->call.lookup(w->handle, code == 0 ? 0 : UV_EAI_NONAME, list);
    mem_free(w->name);
    mem_free(w);
}

static void
report_input(struct watcher *w)
{
    if (w->kind == WATCH_POLL) {
        w->call.poll(w->handle, 0, UV_READABLE);
    } else if (w->kind == WATCH_ASYNC) {
        w->is_active = false;
        w->call.async(w->handle);
    } else if (w->kind == WATCH_SIGNAL) {
        process_running()->signals &= ~(UINT64_C(1) << w->number);
        w->call.signal(w->handle, w->number);
    } else if (w->kind == WATCH_TCP) {
        w->is_active = false;
        list_remove(&w->in_loop);
        w->call.connect(w->connect, -socket_tcp(w->number)->error);
    } else {
        finish_lookup(w);
    }
}

/* Returns how long the loop may wait: 0, a time in microseconds, or WORLD_NEVER. */
static uint64_t
time_to_wait(const struct event_loop *l)
{
    uint64_t now_us = os_uptime_us(process_running()->machine), wait_us = WORLD_NEVER;
    if (l->is_stopped || !list_is_empty(&l->closing))
        return 0;
    LIST_EACH(node, &l->watchers)
    {
        const struct watcher *w = WATCHER_OF(node);
        if (!w->is_active)
            continue;
        if (w->kind == WATCH_IDLE || has_input(l, w))
            return 0;
        if (w->kind != WATCH_TIMER && w->kind != WATCH_LOOKUP)
            continue;
        if (w->due_ms * 1000 <= now_us)
            return 0;
        if (w->due_ms * 1000 - now_us < wait_us)
            wait_us = w->due_ms * 1000 - now_us;
    }
    return wait_us;
}

static void
wait_for_input(struct event_loop *l, bool may_wait)
{
    uint64_t wait_us = may_wait ? time_to_wait(l) : 0;
    if (wait_us == 0) {
        if (++l->busy_iterations == BUSY_ITERATIONS)
            world_violation("busy-loop", "the loop of %s has not waited for five seconds",
                            process_running()->machine->name);
        thread_work(l->busy_iterations < EAGER_ITERATIONS ? ITERATION_US : SLOW_ITERATION_US);
        return;
    }
    l->busy_iterations = 0;
    do
        thread_wait(process_running(), wait_us);
    while ((wait_us = time_to_wait(l)) > 0);
}

/* Calls back for what is ready now, in any order, as the kernel would report it. */
static void
report_all_input(struct event_loop *l)
{
    struct watcher *ready[64];
    size_t          count = 0;
    LIST_EACH(node, &l->watchers)
    {
        struct watcher *w = WATCHER_OF(node);
        if (count == sizeof ready / sizeof(struct watcher *) || !w->is_active || !has_input(l, w))
            continue;
        size_t slot    = count == 0 ? 0 : (size_t)world_vary(STREAM_THREADS, count, 0, count);
        ready[count]   = w;
        ready[count++] = ready[slot];
        ready[slot]    = w;
    }
    for (size_t i = 0; i < count; i++)
        if (ready[i]->is_active) /* an earlier callback may have stopped it */
            report_input(ready[i]);
}

/* The product has one timer and one prepare handle. */
static struct watcher *
find_active(const struct event_loop *l, enum watcher_kind kind)
{
    LIST_EACH(node, &l->watchers)
    if (WATCHER_OF(node)->kind == kind)
        return WATCHER_OF(node)->is_active ? WATCHER_OF(node) : NULL;
    return NULL;
}

static void
finish_closing(struct event_loop *l)
{
    while (!list_is_empty(&l->closing)) {
        struct watcher *w = WATCHER_OF(l->closing.next);
        list_remove(&w->in_loop);
        if (w->kind == WATCH_TCP && w->connect)
            w->call.connect(w->connect, UV_ECANCELED);
        if (w->on_closed)
            w->on_closed(w->handle);
        mem_free(w);
    }
}

int
uv_run(uv_loop_t *loop, uv_run_mode mode)
{
    struct event_loop *l = loop_of(loop);
    struct process    *p = process_running();
    struct watcher    *w;
    do {
        update_time(l);
        if ((w = find_active(l, WATCH_TIMER)) && w->due_ms <= l->now_ms) {
            w->is_active = false;
            w->call.timer(w->handle);
        }
        if ((w = find_active(l, WATCH_PREPARE)))
            w->call.prepare(w->handle);
        wait_for_input(l, mode != UV_RUN_NOWAIT);
        update_time(l);
        /* SIGCONT interrupts epoll_wait(), so timers may fire before anything is read. */
        if (!p->was_paused || world_vary(STREAM_THREADS, 0, 0, 1) == 1)
            report_all_input(l);
        p->was_paused = false;
        finish_closing(l);
    } while (mode == UV_RUN_DEFAULT && !l->is_stopped);
    l->is_stopped = false;
    return 1;
}

int
uv_loop_init(uv_loop_t *loop)
{
    struct event_loop *l = mem_new(sizeof *l);
    loop->data           = l;
    list_init(&l->watchers);
    list_init(&l->closing);
    update_time(l);
    return 0;
}

int
uv_loop_close(uv_loop_t *loop)
{
    mem_free(loop->data);
    return 0;
}

void
uv_stop(uv_loop_t *loop)
{
    loop_of(loop)->is_stopped = true;
}

uint64_t
uv_now(const uv_loop_t *loop)
{
    return loop_of(loop)->now_ms;
}

void
uv_update_time(uv_loop_t *loop)
{
    loop_of(loop)->now_ms = os_uptime_us(process_running()->machine) / 1000;
}

/* Waking costs no virtual time.  This answer keeps the loop from spinning (io/loop_spin.h). */
int
uv_backend_timeout(const uv_loop_t *loop)
{
    return 0;
}

int
uv_backend_fd(const uv_loop_t *loop)
{
    return -1;
}

void
uv_walk(uv_loop_t *loop, uv_walk_cb visit, void *ctx)
{
    LIST_EACH(node, &loop_of(loop)->watchers)
    if (WATCHER_OF(node)->kind != WATCH_LOOKUP)
        visit(WATCHER_OF(node)->handle, ctx);
}

void
uv_close(uv_handle_t *handle, uv_close_cb on_closed)
{
    struct watcher *w = watcher_of(handle);
    CHECK(!w->is_closing);
    if (w->kind == WATCH_TCP && w->number >= 0)
        close(w->number);
    if (!w->is_active)
        w->connect = NULL;
    w->is_active  = false;
    w->is_closing = true;
    w->on_closed  = on_closed;
    list_remove(&w->in_loop);
    list_push_back(&loop_of(handle->loop)->closing, &w->in_loop);
}

int
uv_is_closing(const uv_handle_t *handle)
{
    return watcher_of(handle)->is_closing;
}

/* ---- timers and the phases ---- */

int
uv_timer_init(uv_loop_t *loop, uv_timer_t *handle)
{
    return init_handle(loop, handle, WATCH_TIMER);
}

int
uv_timer_start(uv_timer_t *handle, uv_timer_cb call, uint64_t after_ms, uint64_t repeat_ms)
{
    watcher_of(handle)->call.timer = call;
    watcher_of(handle)->due_ms     = uv_now(handle->loop) + after_ms;
    return set_active(handle, true);
}

int
uv_timer_stop(uv_timer_t *handle)
{
    return set_active(handle, false);
}

int
uv_prepare_init(uv_loop_t *loop, uv_prepare_t *handle)
{
    return init_handle(loop, handle, WATCH_PREPARE);
}

int
uv_prepare_start(uv_prepare_t *handle, uv_prepare_cb call)
{
    watcher_of(handle)->call.prepare = call;
    return set_active(handle, true);
}

int
uv_idle_init(uv_loop_t *loop, uv_idle_t *handle)
{
    return init_handle(loop, handle, WATCH_IDLE);
}

/* The product's callback is empty: the handle only keeps the loop from waiting. */
int
uv_idle_start(uv_idle_t *handle, uv_idle_cb call)
{
    return set_active(handle, true);
}

int
uv_idle_stop(uv_idle_t *handle)
{
    return set_active(handle, false);
}

/* ---- input ---- */

int
uv_poll_init(uv_loop_t *loop, uv_poll_t *handle, int fd)
{
    init_handle(loop, handle, WATCH_POLL);
    watcher_of(handle)->number = fd;
    return 0;
}

int
uv_poll_start(uv_poll_t *handle, int events, uv_poll_cb call)
{
    CHECK(events == UV_READABLE);
    watcher_of(handle)->call.poll = call;
    return set_active(handle, true);
}

int
uv_poll_stop(uv_poll_t *handle)
{
    return set_active(handle, false);
}

int
uv_async_init(uv_loop_t *loop, uv_async_t *handle, uv_async_cb call)
{
    init_handle(loop, handle, WATCH_ASYNC);
    watcher_of(handle)->call.async = call;
    return 0;
}

int
uv_async_send(uv_async_t *handle)
{
    process_wake_loop(process_running());
    return set_active(handle, true);
}

int
uv_signal_init(uv_loop_t *loop, uv_signal_t *handle)
{
    return init_handle(loop, handle, WATCH_SIGNAL);
}

int
uv_signal_start(uv_signal_t *handle, uv_signal_cb call, int signum)
{
    watcher_of(handle)->call.signal = call;
    watcher_of(handle)->number      = signum;
    return set_active(handle, true);
}

int
uv_getaddrinfo(uv_loop_t *loop, uv_getaddrinfo_t *request, uv_getaddrinfo_cb call, const char *name,
               const char *service, const struct addrinfo *hints)
{
    struct watcher *w = add_watcher(loop, request, WATCH_LOOKUP);
    w->call.lookup    = call;
    w->name           = strdup(name);
    w->due_ms         = uv_now(loop) + world_vary(STREAM_NETWORK, 1, 0, 20);
    w->is_active      = true;
    return 0;
}

void
uv_freeaddrinfo(struct addrinfo *list)
{
    freeaddrinfo(list);
}

/* ---- TCP ---- */

int
uv_tcp_init(uv_loop_t *loop, uv_tcp_t *handle)
{
    return init_handle(loop, handle, WATCH_TCP);
}

int
uv_tcp_connect(uv_connect_t *request, uv_tcp_t *handle, const struct sockaddr *to,
               uv_connect_cb call)
{
    struct watcher *w = watcher_of(handle);
    w->number         = socket(to->sa_family, SOCK_STREAM, 0);
    if (w->number < 0 ||
        (connect(w->number, to, sizeof(struct sockaddr_in)) && errno != EINPROGRESS))
        return -errno;
    w->connect      = request;
    w->call.connect = call;
    return set_active(handle, true);
}

int
uv_fileno(const uv_handle_t *handle, uv_os_fd_t *fd)
{
    *fd = watcher_of(handle)->number;
    return 0;
}

#include "sim/whole/os/tcp.h"

#include "base/check.h"
#include "base/mem.h"

#include <errno.h>
#include <sys/epoll.h>

/* The times are those of Linux, and of libuv for keepalive. */
enum {
    RETRY_MIN_MS     = 200,
    RETRY_SYN_MS     = 1000,
    RETRY_MAX_MS     = 120000,
    GIVE_UP_SYN_MS   = 127000,
    GIVE_UP_MS       = 924000,
    KEEPALIVE_PROBES = 10, /* one each second */
    PIECE_BYTES      = 64 << 10,
    FIRST_PORT       = 32768,
    CLIENT_NETWORK   = 0x0a010000, /* 10.1.0.0 */
};

enum packet_kind { PACKET_SYN, PACKET_SYN_ACK, PACKET_DATA, PACKET_URGENT, PACKET_ACK, PACKET_RST };

struct packet {
    struct world_timer arrival;
    enum packet_kind   kind;
    struct tcp        *from, *to; /* `to` is NULL for a SYN */
    uint32_t           from_site, to_ip;
    uint64_t           position, ack, limit;
    bool               is_last;
    size_t             count;
    uint8_t            bytes[];
};

static struct route routes[SITE_OUTSIDE + 1][SITE_OUTSIDE + 1];
static struct list  sockets; /* those that are not gone */
static uint32_t     socket_count;

#define SOCKET_OF(node) LIST_OF(node, struct tcp, in_network)

static uint64_t
least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* ---- the network ---- */

void
tcp_open_network(void)
{
    static const uint32_t latencies_us[] = {200, 200, 1000, 1000, 5000, 20000};
    uint32_t              latency_max_us = latencies_us[world_vary(STREAM_NETWORK, 0, 0, 5)];
    list_init(&sockets);
    for (uint32_t a = 0; a <= SITE_OUTSIDE; a++)
        for (uint32_t b = 0; b <= a; b++)
            routes[a][b].latency_us = routes[b][a].latency_us =
                (uint32_t)world_vary(STREAM_NETWORK, 200, 30, a == b ? 300 : latency_max_us);
}

struct route *
tcp_route(uint32_t from, uint32_t to)
{
    CHECK(from <= SITE_OUTSIDE && to <= SITE_OUTSIDE);
    return &routes[from][to];
}

static struct machine *
machine_at(uint32_t ip)
{
    for (uint32_t i = 0; i < WORLD_BROKERS_MAX; i++)
        if (os_machine(i)->address == ip && os_machine(i)->has_power)
            return os_machine(i);
    return NULL;
}

/* Returns the route of a packet, or NULL if it gets lost. */
static const struct route *
find_route(const struct packet *p)
{
    bool                  is_for_client = p->to && !p->to->machine;
    const struct machine *m             = is_for_client ? NULL : machine_at(p->to_ip);
    if (is_for_client ? p->to->is_silent : !m)
        return NULL;
    const struct route *r = &routes[p->from_site][m ? m->number : p->to->site];
    return r->is_cut ? NULL : r;
}

static void on_arrival(void *ctx);

static void
launch_packet(struct packet *p, uint64_t *last_arrival_us, uint64_t gap_us)
{
    const struct route *r = find_route(p);
    if (!r) {
        mem_free(p);
        return;
    }
    uint64_t at_us = world_now_us() + r->latency_us + (uint64_t)r->delay_ms * 1000 +
                     world_vary(STREAM_NETWORK, 0, 0, r->latency_us / 2);
    if (at_us < *last_arrival_us + gap_us)
        at_us = *last_arrival_us + gap_us;
    *last_arrival_us = at_us;
    p->arrival       = (struct world_timer){.fire = on_arrival, .ctx = p};
    world_timer_set_us(&p->arrival, at_us - world_now_us());
}

static struct packet *
make_packet(struct tcp *t, enum packet_kind kind, size_t count)
{
    struct packet *p   = mem_resize(NULL, sizeof *p + count);
    t->announced_limit = t->received + t->buffer_bytes - least(t->in.n, t->buffer_bytes);
    *p                 = (struct packet){
                        .kind      = kind,
                        .from      = t,
                        .to        = kind == PACKET_SYN ? NULL : t->peer,
                        .from_site = t->site,
                        .to_ip     = t->remote.ip,
                        .position  = t->sent,
                        .ack       = t->received,
                        .limit     = t->announced_limit,
                        .count     = count,
    };
    return p;
}

static void
send_control(struct tcp *t, enum packet_kind kind)
{
    launch_packet(make_packet(t, kind, 0), &t->last_arrival_us, 0);
}

/* The answer comes from the machine that has the packet's address now. */
static void
answer_with_reset(const struct packet *cause)
{
    const struct machine *m               = machine_at(cause->to_ip);
    struct packet        *p               = mem_new(sizeof *p);
    uint64_t              last_arrival_us = cause->to ? cause->to->last_arrival_us : 0;
    CHECK(m || cause->from->peer);
    p->kind      = PACKET_RST;
    p->to        = cause->from;
    p->to_ip     = cause->from->local.ip;
    p->from_site = m ? m->number : cause->from->peer->site;
    launch_packet(p, &last_arrival_us, 0);
}

/* ---- the end of a socket ---- */

static void
notify_owner(struct tcp *t, uint32_t events)
{
    if (t->on_change)
        t->on_change(t->owner, events);
}

static void
drop_socket(struct tcp *t, int error)
{
    if (t->state == TCP_IS_GONE)
        return;
    t->state = TCP_IS_GONE;
    t->error = error;
    list_remove(&t->in_network);
    world_timer_stop(&t->retry);
    world_timer_stop(&t->keepalive);
    buf_clear_free(&t->out);
    notify_owner(t, tcp_events(t));
}

static void
abort_connection(struct tcp *t)
{
    if (t->state != TCP_IS_GONE && t->peer)
        send_control(t, PACKET_RST);
    drop_socket(t, ECONNRESET);
}

static void
disown_socket(struct tcp *t)
{
    t->on_change = NULL;
    t->is_closed = true;
    buf_clear_free(&t->in);
}

void
tcp_close(struct tcp *t)
{
    bool has_unread = t->in.n > 0;
    disown_socket(t);
    for (struct tcp *waiting; (waiting = tcp_accept(t));)
        abort_connection(waiting);
    if (t->state != TCP_IS_CONNECTED)
        drop_socket(t, 0);
    else if (has_unread)
        abort_connection(t);
    else
        tcp_shut_down(t);
}

void
tcp_reset(struct tcp *t)
{
    disown_socket(t);
    t->is_muted = true;
    abort_connection(t);
}

void
tcp_vanish(struct tcp *t)
{
    disown_socket(t);
    t->is_muted = t->is_silent = true;
    drop_socket(t, 0);
}

void
tcp_forget_machine(const struct machine *m)
{
    LIST_EACH(node, &sockets)
    if (SOCKET_OF(node)->machine == m)
        drop_socket(SOCKET_OF(node), ECONNRESET);
}

static bool
belongs_to(const struct tcp *t, uint32_t broker)
{
    return t->machine ? t->machine->number == broker : broker == SITE_OUTSIDE;
}

void
tcp_reset_between(uint32_t broker, uint32_t other)
{
    LIST_EACH(node, &sockets)
    {
        struct tcp *t = SOCKET_OF(node);
        if (!t->peer || !((belongs_to(t, broker) && belongs_to(t->peer, other)) ||
                          (belongs_to(t, other) && belongs_to(t->peer, broker))))
            continue;
        t->is_muted = true;
        drop_socket(t, ECONNRESET);
    }
}

/* ---- sending ---- */

static bool
has_outstanding(const struct tcp *t)
{
    return t->state == TCP_IS_CONNECTING || t->out.n > 0 || (t->is_shut_down && !t->is_end_acked);
}

/* Returns the time at which the socket gives up.  Without a user timeout, a peer that answers may
 * keep its window closed for ever. */
static uint64_t
give_up_at_us(const struct tcp *t)
{
    if (t->state == TCP_IS_CONNECTING)
        return t->progress_us + GIVE_UP_SYN_MS * UINT64_C(1000);
    if (t->user_timeout_ms > 0)
        return t->progress_us + t->user_timeout_ms * UINT64_C(1000);
    return (t->heard_us > t->progress_us ? t->heard_us : t->progress_us) +
           GIVE_UP_MS * UINT64_C(1000);
}

static void
schedule_retry(struct tcp *t)
{
    uint32_t far_site = t->peer ? t->peer->site : t->site;
    uint64_t wait_ms  = t->state == TCP_IS_CONNECTING ? RETRY_SYN_MS : RETRY_MIN_MS;
    uint64_t end_us   = give_up_at_us(t);
    wait_ms           = least(wait_ms << least(t->retry_count, 16),
                    t->retry_max_ms > 0 ? t->retry_max_ms : RETRY_MAX_MS);
    /* A real sender measures the round trip. */
    wait_ms += routes[t->site][far_site].delay_ms + routes[far_site][t->site].delay_ms;
    world_timer_set_us(&t->retry, least(wait_ms * 1000, end_us - least(end_us, world_now_us())));
}

static void
restart_retries(struct tcp *t)
{
    t->progress_us = world_now_us();
    t->retry_count = 0;
    if (has_outstanding(t))
        schedule_retry(t);
    else
        world_timer_stop(&t->retry);
}

size_t
tcp_unsent_bytes(const struct tcp *t)
{
    return t->out.n - (size_t)least(t->sent - t->acked, t->out.n);
}

/* Sends what the peer's window has room for, and then the end of the stream. */
static void
transmit(struct tcp *t)
{
    uint64_t gap_us = 0;
    if (t->state != TCP_IS_CONNECTED)
        return;
    if (t->retry.slot == 0)
        restart_retries(t);
    uint32_t flight_max = routes[t->site][t->peer->site].flight_bytes_max;
    uint64_t limit = flight_max > 0 ? least(t->send_limit, t->acked + flight_max) : t->send_limit;
    while (tcp_unsent_bytes(t) > 0 && t->sent < limit) {
        size_t count = (size_t)least(least(tcp_unsent_bytes(t), limit - t->sent), t->segment_bytes);
        bool   is_split =
            t->split_percent > 0 && world_draw(STREAM_NETWORK, 0, 99) < t->split_percent;
        if (is_split)
            count = (size_t)world_draw(STREAM_NETWORK, 1, count);
        struct packet *p = make_packet(t, PACKET_DATA, count);
        memcpy(p->bytes, buf_str(&t->out).p + (t->sent - t->acked), count);
        t->sent += count;
        launch_packet(p, &t->last_arrival_us, gap_us);
        gap_us = is_split ? world_draw(STREAM_NETWORK, 0, 500) : 0;
    }
    if (t->is_shut_down && !t->is_end_acked && t->sent == t->acked + t->out.n) {
        struct packet *p = make_packet(t, PACKET_DATA, 0);
        p->is_last       = true;
        t->sent++;
        launch_packet(p, &t->last_arrival_us, gap_us);
    }
}

static void
on_retry(void *ctx)
{
    struct tcp *t = ctx;
    if (world_now_us() >= give_up_at_us(t)) {
        drop_socket(t, ETIMEDOUT);
        return;
    }
    t->retry_count++;
    schedule_retry(t);
    t->sent = t->acked;
    transmit(t);
    if (t->state == TCP_IS_CONNECTING)
        send_control(t, PACKET_SYN);
    else if (t->sent == t->acked) /* an empty segment asks whether the window is still closed */
        send_control(t, PACKET_DATA);
}

static void
on_keepalive(void *ctx)
{
    struct tcp *t       = ctx;
    uint64_t    idle_us = world_now_us() - t->heard_us;
    uint64_t    due_us  = t->keepalive_s * UINT64_C(1000000);
    if (!has_outstanding(t) && idle_us >= due_us + KEEPALIVE_PROBES * UINT64_C(1000000)) {
        drop_socket(t, ETIMEDOUT);
        return;
    }
    if (!has_outstanding(t) && idle_us >= due_us)
        send_control(t, PACKET_DATA);
    world_timer_set_us(&t->keepalive, idle_us < due_us ? due_us - idle_us : 1000000);
}

void
tcp_set_keepalive(struct tcp *t, uint32_t seconds)
{
    t->keepalive_s = seconds;
    if (t->state == TCP_IS_CONNECTED)
        world_timer_set(&t->keepalive, seconds * UINT64_C(1000));
}

size_t
tcp_room(const struct tcp *t)
{
    if (t->out.n >= t->buffer_bytes || (t->unsent_max > 0 && tcp_unsent_bytes(t) >= t->unsent_max))
        return 0;
    return (size_t)least(t->buffer_bytes - t->out.n, PIECE_BYTES);
}

void
tcp_write(struct tcp *t, struct str bytes)
{
    if (t->state == TCP_IS_GONE || t->is_shut_down)
        return;
    world_hash_add(bytes);
    CHECK(buf_add(&t->out, bytes) == ERR_OK);
    transmit(t);
}

void
tcp_write_urgent(struct tcp *t)
{
    if (t->state == TCP_IS_CONNECTED)
        send_control(t, PACKET_URGENT);
}

void
tcp_shut_down(struct tcp *t)
{
    t->is_shut_down = true;
    transmit(t);
}

/* ---- connecting ---- */

struct tcp *
tcp_new(uint32_t site, struct machine *machine)
{
    static const uint32_t buffers[]  = {256 << 10, 256 << 10, 64 << 10, 16 << 10, 4 << 10};
    static const uint32_t segments[] = {PIECE_BYTES, PIECE_BYTES, 1448, 536};
    static const uint32_t splits[]   = {0, 0, 3, 25};
    struct tcp           *t          = mem_new(sizeof *t);
    CHECK(site <= SITE_OUTSIDE);
    socket_count++;
    t->site          = site;
    t->machine       = machine;
    t->local.ip      = machine ? machine->address : CLIENT_NETWORK + (site << 8) + 1;
    t->local.port    = (uint16_t)(FIRST_PORT + socket_count % FIRST_PORT);
    t->buffer_bytes  = buffers[world_vary(STREAM_NETWORK, 0, 0, 4)];
    t->segment_bytes = segments[world_vary(STREAM_NETWORK, 0, 0, 3)];
    t->split_percent = splits[world_vary(STREAM_NETWORK, 0, 0, 3)];
    t->retry         = (struct world_timer){.fire = on_retry, .ctx = t};
    t->keepalive     = (struct world_timer){.fire = on_keepalive, .ctx = t};
    buf_init(&t->in, 0);
    buf_init(&t->out, 0);
    list_init(&t->backlog);
    list_init(&t->in_backlog);
    list_push_back(&sockets, &t->in_network);
    return t;
}

static struct tcp *
find_listener(const struct machine *m, uint16_t port)
{
    LIST_EACH(node, &sockets)
    {
        struct tcp *t = SOCKET_OF(node);
        if (t->state == TCP_IS_LISTENING && t->machine == m && t->local.port == port)
            return t;
    }
    return NULL;
}

bool
tcp_listen(struct tcp *t, uint32_t backlog_max)
{
    if (find_listener(t->machine, t->local.port))
        return false;
    t->state       = TCP_IS_LISTENING;
    t->backlog_max = backlog_max;
    return true;
}

struct tcp *
tcp_accept(struct tcp *listener)
{
    if (list_is_empty(&listener->backlog))
        return NULL;
    struct tcp *t = LIST_OF(listener->backlog.next, struct tcp, in_backlog);
    list_remove(&t->in_backlog);
    listener->backlog_count--;
    return t;
}

void
tcp_connect(struct tcp *t, struct tcp_address to)
{
    t->state  = TCP_IS_CONNECTING;
    t->remote = to;
    restart_retries(t);
    send_control(t, PACKET_SYN);
}

static void
on_syn(const struct packet *p)
{
    struct tcp     *caller   = p->from;
    struct machine *m        = machine_at(p->to_ip);
    struct tcp     *listener = find_listener(m, caller->remote.port);
    if (caller->peer && caller->peer->state == TCP_IS_CONNECTED) /* a late duplicate */
        return;
    if (!listener || (caller->wanted && caller->wanted != m)) {
        answer_with_reset(p);
        return;
    }
    if (listener->backlog_count >= listener->backlog_max)
        return;
    if (!caller->peer || caller->peer->state == TCP_IS_GONE) {
        struct tcp *t = tcp_new(m->number, m);
        t->state      = TCP_IS_HALF_OPEN;
        t->local      = caller->remote;
        t->remote     = caller->local;
        t->peer       = caller;
        caller->peer  = t;
    }
    send_control(caller->peer, PACKET_SYN_ACK);
}

/* Puts a half-open socket into the backlog.  Returns false if its listener has gone. */
static bool
complete_handshake(struct tcp *t)
{
    struct tcp *listener = find_listener(t->machine, t->local.port);
    if (!listener)
        return false;
    t->state = TCP_IS_CONNECTED;
    list_push_back(&listener->backlog, &t->in_backlog);
    listener->backlog_count++;
    notify_owner(listener, EPOLLIN);
    return true;
}

/* ---- receiving ---- */

static void
take_ack(struct tcp *t, const struct packet *p)
{
    t->heard_us = world_now_us();
    if (p->limit > t->send_limit)
        t->send_limit = p->limit;
    if (p->ack > t->acked) {
        t->is_end_acked = p->ack > t->acked + t->out.n;
        buf_consume(&t->out, (size_t)least(p->ack - t->acked, t->out.n));
        t->acked = p->ack;
        if (t->sent < t->acked || t->retry_count > 0) /* what followed a lost segment is lost too */
            t->sent = t->acked;
        restart_retries(t);
    }
    transmit(t);
}

/* Waits for the last byte that the peer has written, which ends a frame.  A flip in the length of a
 * frame would instead stall the link for a time that the checker cannot know. */
static void
damage_if_due(struct tcp *t)
{
    struct route *r = &routes[t->peer->site][t->site];
    if (!r->damages_next || !t->machine || !t->peer->machine ||
        t->received != t->peer->acked + t->peer->out.n)
        return;
    r->damages_next = false;
    t->in.p[t->in.start + t->in.n - 1] ^= 1;
    incident_begin(INCIDENT_RESET, t->site, t->peer->site, 0);
}

/* Returns the events for the owner. */
static uint32_t
take_data(struct tcp *t, const struct packet *p)
{
    uint32_t events = 0;
    if (p->position <= t->received && t->received < p->position + p->count) {
        struct str fresh = str_cut((struct str){p->bytes, p->count},
                                   (size_t)(t->received - p->position), p->count);
        CHECK(buf_add(&t->in, fresh) == ERR_OK);
        t->received += fresh.n;
        damage_if_due(t);
        events = EPOLLIN;
    } else if (p->is_last && p->position == t->received) {
        t->has_ended = true;
        t->received++;
        events = EPOLLIN | EPOLLRDHUP;
    }
    send_control(t, PACKET_ACK);
    return events;
}

static void
receive_packet(struct tcp *t, const struct packet *p)
{
    if (p->kind == PACKET_RST) {
        drop_socket(t, t->state == TCP_IS_CONNECTING ? ECONNREFUSED : ECONNRESET);
        return;
    }
    bool is_unwanted = t->is_closed && (p->kind == PACKET_URGENT ||
                                        (p->count > 0 && p->position + p->count > t->received));
    if (is_unwanted || (t->state == TCP_IS_HALF_OPEN && !complete_handshake(t)))
        drop_socket(t, ECONNRESET);
    if (t->state == TCP_IS_GONE) {
        if (t->has_ended && t->is_end_acked && p->count == 0) { /* TIME-WAIT */
            if (p->kind == PACKET_DATA)
                send_control(t, PACKET_ACK);
        } else {
            answer_with_reset(p);
        }
        return;
    }
    if (p->from != t->peer) /* from an attempt that the other machine has forgotten */
        return;
    if (t->state == TCP_IS_CONNECTING) {
        t->state = TCP_IS_CONNECTED;
        restart_retries(t);
        send_control(t, PACKET_ACK);
    }
    take_ack(t, p);
    uint32_t events = p->kind == PACKET_DATA ? take_data(t, p) : 0;
    if (t->has_ended && t->is_end_acked)
        drop_socket(t, 0);
    else
        notify_owner(t, events | (tcp_events(t) & EPOLLOUT));
}

static void
on_arrival(void *ctx)
{
    struct packet *p = ctx;
    if (find_route(p) && (p->kind == PACKET_RST || !p->from->is_muted)) {
        if (p->kind == PACKET_SYN)
            on_syn(p);
        else
            receive_packet(p->to, p);
    }
    mem_free(p);
}

void
tcp_consume(struct tcp *t, size_t bytes)
{
    buf_consume(&t->in, bytes);
    if (t->state == TCP_IS_CONNECTED && !t->has_ended &&
        t->announced_limit < t->received + t->buffer_bytes / 2)
        send_control(t, PACKET_ACK);
}

uint32_t
tcp_events(const struct tcp *t)
{
    if (t->state == TCP_IS_LISTENING)
        return t->backlog_count > 0 ? EPOLLIN : 0;
    if (t->state == TCP_IS_GONE)
        return EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | (t->error != 0 ? EPOLLERR : 0u);
    if (t->state != TCP_IS_CONNECTED)
        return 0;
    bool has_room = t->out.n <= t->buffer_bytes / 3 * 2 &&
                    (t->unsent_max == 0 || 2 * tcp_unsent_bytes(t) < t->unsent_max);
    return (t->in.n > 0 ? EPOLLIN : 0u) | (t->has_ended ? EPOLLIN | EPOLLRDHUP : 0u) |
           (has_room ? EPOLLOUT : 0u) | (t->has_ended && t->is_shut_down ? EPOLLHUP : 0u);
}

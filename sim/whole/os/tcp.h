/* tcp.h - TCP as Linux does it, as far as programs can tell, over a network that can be cut.
 *
 * Packets take time, and arrive in order or not at all.  A sender keeps bytes until they are
 * acknowledged, sends them again with back-off, and gives up after its user timeout.  A receiver
 * has a window.  A socket that is closed with unread bytes, or gets bytes afterwards, resets its
 * connection, and so does a machine that no longer knows it.  There is no congestion control.
 *
 * Sockets are never freed, so a packet can point to them whatever has happened since. */
#ifndef SIM_WHOLE_OS_TCP_H
#define SIM_WHOLE_OS_TCP_H

#include "base/buf.h"
#include "sim/whole/os/os.h"

enum tcp_state {
    TCP_IS_NEW,
    TCP_IS_LISTENING,
    TCP_IS_CONNECTING,
    TCP_IS_HALF_OPEN, /* it has answered a SYN */
    TCP_IS_CONNECTED,
    TCP_IS_GONE, /* the network no longer knows it, but its owner may still read from it */
};

struct tcp_address {
    uint32_t ip;
    uint16_t port;
};

struct tcp {
    enum tcp_state     state;
    uint32_t           site;
    struct machine    *machine; /* NULL for a client's socket */
    struct tcp_address local, remote;
    struct tcp        *peer;
    struct machine    *wanted; /* if set, any other machine that gets its SYN refuses it */
    struct list        in_network;
    int                error; /* such as ECONNRESET; 0 after an orderly end */

    /* The owner hears of changes, as EPOLL bits.  NULL before accept and after close. */
    void (*on_change)(void *owner, uint32_t events);
    void *owner;
    bool  is_closed;
    bool  is_muted;  /* its packets that are under way get lost */
    bool  is_silent; /* it does not even answer with a reset */

    /* Positions count the bytes of the stream, and the end of the stream counts as one more. */
    struct buf out; /* from `acked` on */
    uint64_t   acked, sent, send_limit;
    bool       is_shut_down, is_end_acked;
    struct buf in;
    uint64_t   received, announced_limit;
    bool       has_ended; /* the peer's end has arrived */

    uint32_t buffer_bytes, segment_bytes, split_percent;
    uint32_t unsent_max, user_timeout_ms, retry_max_ms, keepalive_s; /* the options; 0: not set */

    struct world_timer retry, keepalive;
    uint32_t           retry_count;
    uint64_t           progress_us, heard_us, last_arrival_us;

    struct list backlog, in_backlog;
    uint32_t    backlog_count, backlog_max;
};

void tcp_open_network(void);
/* Sets what happens to packets from one site to another. */
struct route {
    bool     is_cut, damages_next;
    uint32_t latency_us, delay_ms;
    uint32_t flight_bytes_max; /* unacknowledged bytes of one connection; 0: no limit */
};
struct route *tcp_route(uint32_t from, uint32_t to);

/* `machine` is NULL for a client. */
struct tcp *tcp_new(uint32_t site, struct machine *machine);
/* Returns false if the port is in use. */
bool        tcp_listen(struct tcp *t, uint32_t backlog_max);
struct tcp *tcp_accept(struct tcp *listener);
void        tcp_connect(struct tcp *t, struct tcp_address to);
/* Returns how many bytes tcp_write() should be given at most. */
size_t tcp_room(const struct tcp *t);
size_t tcp_unsent_bytes(const struct tcp *t);
void   tcp_write(struct tcp *t, struct str bytes);
/* Sends a byte that a listening peer does not see, and that a closed one answers with a reset. */
void tcp_write_urgent(struct tcp *t);
/* Drops bytes from the front of `in`. */
void tcp_consume(struct tcp *t, size_t bytes);
void tcp_shut_down(struct tcp *t);
void tcp_set_keepalive(struct tcp *t, uint32_t seconds);
/* Returns the EPOLL bits that hold now. */
uint32_t tcp_events(const struct tcp *t);

void tcp_close(struct tcp *t);
void tcp_reset(struct tcp *t);
void tcp_vanish(struct tcp *t);

/* Drops all sockets of the machine without a word to their peers. */
void tcp_forget_machine(const struct machine *m);
/* As net_reset(). */
void tcp_reset_between(uint32_t broker, uint32_t other);

#endif

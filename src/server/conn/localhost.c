#include "server/conn/localhost.h"

#include "base/trace.h"
#include "io/clock.h"
#include "io/unix_socket.h"
#include "server/server_private.h"

#include <stdio.h>

enum { NAME_BYTES = 32, RECLAIM_TRIES = 500, RECLAIM_PAUSE_US = 10000 };

static const struct endpoint loopback = {.family = 4, .ip = {127, 0, 0, 1}};

static bool
is_localhost(const struct endpoint *e)
{
    return e->family == 4 && memcmp(e->ip, loopback.ip, 4) == 0;
}

static const char *
name_request_socket(uint16_t port, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "@hearsay-localhost-%u", port);
    return name;
}

/* The port is closed first, because the other broker waits until the socket for requests is gone.
 */
static void
close_port(struct borrowed_port *b)
{
    if (b->listener)
        server_close_listener(b->server, b->listener);
    if (b->requests)
        listener_close(b->requests);
    b->listener = b->requests = NULL;
}

static void
return_port(struct borrowed_port *b)
{
    tracef(TRACE_INFO,
           "this broker is not reachable as localhost: port %u there belongs to another broker",
           b->port);
    close_port(b);
}

static void
on_request(void *ctx, struct sock *sock)
{
    sock_close(sock);
    return_port(ctx);
}

void
localhost_borrow(struct server *s, const struct listener_config *original, bool is_for_good)
{
    char       name[NAME_BYTES];
    struct buf problem;
    if (original->all || is_localhost(&original->at))
        return;
    struct borrowed_port *b = &s->conns.borrowed[s->conns.borrowed_count++];
    *b                      = (struct borrowed_port){.server = s, .port = original->at.port};

    const struct listener_config requests = {
        .loop      = s->loop,
        .path      = name_request_socket(b->port, name),
        .socks_max = original->socks_max,
        .accepted  = on_request,
        .ctx       = b,
    };
    struct listener_config port = *original;
    port.at                     = loopback;
    port.at.port                = b->port;
    buf_init(&problem, 0);
    if ((!is_for_good && listener_open(&b->requests, &requests, &problem) != ERR_OK) ||
        listener_open(&b->listener, &port, &problem) != ERR_OK) {
        tracef(TRACE_INFO, "this broker is not reachable as localhost: port %u is not free there",
               b->port);
        close_port(b);
    }
    buf_fini(&problem);
}

void
localhost_on_dial(struct server *s, const struct endpoint *to)
{
    for (uint32_t i = 0; is_localhost(to) && i < s->conns.borrowed_count; i++)
        if (s->conns.borrowed[i].requests && s->conns.borrowed[i].port == to->port)
            return_port(&s->conns.borrowed[i]);
}

void
localhost_reclaim(const struct endpoint *address)
{
    char name[NAME_BYTES];
    name_request_socket(address->port, name);
    for (int i = 0; i < RECLAIM_TRIES && is_localhost(address) && unix_socket_is_served(name); i++)
        thread_sleep_us(RECLAIM_PAUSE_US);
}

void
localhost_close(struct server *s)
{
    while (s->conns.borrowed_count > 0)
        close_port(&s->conns.borrowed[--s->conns.borrowed_count]);
}

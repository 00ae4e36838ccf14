/* listen.c - opens the listening sockets, and prepares the reply for when the server is full.
 *
 * A broker listens at its main port, at the same port of localhost if --host is a name, at each
 * item of --listen, and at a Unix socket for the local administrator. */
#include "server/server_private.h"

#include "base/check.h"
#include "base/trace.h"
#include "codec/http_write.h"
#include "server/config/peers_file.h"

#include <stdio.h>
#include <string.h>

#define LOCAL_SOCKET "local-admin.sock"

enum { LOCAL_CONNS_MAX = 8 }; /* extra connections for the Unix socket, beyond CONNS_MAX */

/* Writes the reply for a client that connects while all connections are taken. The reply is HTTP,
 * which most clients speak. Other clients see bytes that they do not understand, and then the end
 * of the connection. */
static void
write_refusal(struct buf *out, uint32_t conns_max)
{
    const struct http_answer a = {
        .status       = 503,
        .content_type = STR("application/problem+json"),
        .lines        = STR("Retry-After: 5\r\n"),
    };
    struct buf body;
    buf_init(&body, 0);
    buf_sayf(&body,
             "{\"type\":\"about:blank\",\"title\":\"Service Unavailable\",\"status\":503,"
             "\"code\":\"too_many_connections\",\"detail\":\"this broker has %u connections open, "
             "as many as it may: try again later, or at another broker\"}\n",
             (unsigned)conns_max);
    CHECK(http_answer_write(out, &a, buf_str(&body)) == ERR_OK);
    buf_fini(&body);
}

static bool
is_name(struct str host)
{
    struct endpoint number;
    return endpoint_parse(host, 0, &number) != ERR_OK;
}

static enum err
open_listener(struct server *s, const struct listener_config *l, struct buf *problem)
{
    enum err e = listener_open(&s->conns.listener[s->conns.listener_count], l, problem);
    if (e == ERR_OK)
        s->conns.listener_count++;
    return e;
}

/* Also listens at 127.0.0.1 if --host is a name, because the name resolves to a single address, and
 * people on the same machine or in the same container connect to localhost. If another program has
 * the port there, the broker runs without this listener. */
static void
open_localhost(struct server *s, const struct listener_config *main)
{
    struct listener_config l        = *main;
    const struct endpoint  loopback = {.family = 4, .ip = {127, 0, 0, 1}};
    struct endpoint        at;
    struct buf             problem;
    listener_at(s->conns.listener[0], &at);
    if (l.all || s->config->bind[0] != '\0' || !is_name(s->facts.host) ||
        (at.family == 4 && memcmp(at.ip, loopback.ip, sizeof loopback.ip) == 0))
        return;
    l.at      = loopback;
    l.at.port = at.port;
    buf_init(&problem, 0);
    if (open_listener(s, &l, &problem) != ERR_OK)
        tracef(TRACE_INFO, "this broker is not reachable as localhost: %.*s",
               STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
}

/* ---- --listen ---- */

/* Parses one item of --listen into `l`, which starts as a copy of the main listener. "1883" changes
 * only the port; "10.0.0.1:1883" listens at that address alone. */
static enum err
parse_listen_item(struct str item, struct listener_config *l, struct buf *problem)
{
    struct peer_place address = {0};
    const char       *why;
    uint64_t          port;
    bool              is_port = str_to_u64(item, &port);
    if (is_port && port >= 1 && port <= UINT16_MAX) {
        l->at.port = (uint16_t)port;
        return ERR_OK;
    }
    l->all = false;
    if (is_port)
        why = "the port is out of range (1 to 65535)";
    else if (peer_place_parse(item, &address, &why) == ERR_OK &&
             resolve_now(address.host, address.port, &l->at, &why) == ERR_OK)
        return ERR_OK;
    buf_sayf(problem,
             "--listen '%.*s': %s; write a port, or an address of this machine and a port, such as "
             "10.0.0.1:1883",
             STR_ARG(item), why);
    return ERR_INVALID;
}

/* Opens a listener for each item of `option`. If `s` is NULL, only checks the items. */
static enum err
open_extra_listeners(struct server *s, const char *option, const struct listener_config *main,
                     struct buf *problem)
{
    struct str rest = str_of(option);
    enum err   e    = ERR_OK;
    for (int count = 0; e == ERR_OK && rest.n > 0; count++) {
        size_t                 end = str_index(rest, ',');
        struct listener_config l   = *main;
        if (count == LISTEN_MAX) {
            buf_sayf(problem, "--listen: there are more than %d ports; leave some out", LISTEN_MAX);
            return ERR_LIMIT;
        }
        e    = parse_listen_item(str_trim(str_cut(rest, 0, end)), &l, problem);
        rest = str_cut(rest, end + 1, rest.n);
        if (e == ERR_OK && s)
            e = open_listener(s, &l, problem);
    }
    return e;
}

enum err
server_check_listen(const struct config *c, struct buf *problem)
{
    return open_extra_listeners(NULL, c->listen, &(struct listener_config){0}, problem);
}

enum err
server_listen(struct server *s, uint64_t files, struct buf *problem)
{
    const struct config *c    = s->config;
    struct endpoint      self = endpoint_of(&s->facts.self);
    uint64_t             room = files > 2 * FILES_RESERVED ? files - FILES_RESERVED : files / 2;
    const char          *why;

    struct listener_config l = {
        .loop      = s->loop,
        .at        = self,
        .all       = c->bind[0] == '\0' && !endpoint_is_local(&self),
        .socks_max = room < CONNS_MAX ? (uint32_t)room : CONNS_MAX,
        .accepted  = conn_on_accepted,
        .ctx       = s,
    };
    if (c->bind[0] != '\0' && resolve_now(str_of(c->bind), c->port, &l.at, &why) != ERR_OK) {
        buf_sayf(problem, "--bind '%s' is no address (%s); give one of this machine", c->bind, why);
        return ERR_INVALID;
    }
    s->conns.handshakes_max = l.socks_max / 4 * 3;
    if (s->conns.handshakes_max > HANDSHAKES_MAX)
        s->conns.handshakes_max = HANDSHAKES_MAX;
    write_refusal(&s->conns.refusal, l.socks_max);
    l.refusal  = buf_str(&s->conns.refusal);
    enum err e = open_listener(s, &l, problem);
    if (e == ERR_OK)
        open_localhost(s, &l);
    return e == ERR_OK ? open_extra_listeners(s, c->listen, &l, problem) : e;
}

/* Only the owner of the data folder can connect to this socket, and still needs the secret in
 * `local-admin`. It is therefore safe to accept connections here even when clients have taken all
 * that the ports allow. */
void
server_listen_local(struct server *s)
{
    char       path[sizeof s->data_dir + sizeof "/" LOCAL_SOCKET];
    struct buf problem;
    snprintf(path, sizeof path, "%s/" LOCAL_SOCKET, s->data_dir);
    struct listener_config l = {
        .loop      = s->loop,
        .path      = path,
        .socks_max = CONNS_MAX + LOCAL_CONNS_MAX,
        .refusal   = buf_str(&s->conns.refusal),
        .accepted  = conn_on_accepted,
        .ctx       = s,
    };
    buf_init(&problem, 0);
    if (open_listener(s, &l, &problem) != ERR_OK)
        tracef(TRACE_WARN,
               "%.*s; 'hearsay user --data' has to use the broker's TCP port instead. Remove a "
               "file that is in the way, or move the data folder to a file system that can hold "
               "Unix sockets",
               STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
}

struct listener_counts
server_listened(const struct server *s)
{
    struct listener_counts sum = s->conns.listened;
    for (uint32_t i = 0; i < s->conns.listener_count; i++) {
        struct listener_counts one = listener_counts(s->conns.listener[i]);
        sum.accepted += one.accepted;
        sum.over_limit += one.over_limit;
        sum.out_of_files += one.out_of_files;
    }
    return sum;
}

void
server_close_listeners(struct server *s)
{
    s->conns.listened = server_listened(s);
    while (s->conns.listener_count > 0)
        listener_close(s->conns.listener[--s->conns.listener_count]);
}

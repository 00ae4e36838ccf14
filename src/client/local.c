#include "client/local.h"

#include "base/check.h"
#include "client/handle.h"
#include "io/clock.h"
#include "io/unix_socket.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

static void
use_socket(struct line *l, const char *socket_path)
{
    handle_set(&l->socket_path, socket_path);
    snprintf(l->brokers.at[0].text, sizeof l->brokers.at[0].text, LOCAL_HOST);
}

struct hearsay *
local_open(const char *socket_path)
{
    struct hearsay *h = hearsay_open(LOCAL_HOST);
    CHECK(h);
    use_socket(&h->pub, socket_path);
    use_socket(&h->sub, socket_path);
    return h;
}

void
local_follow_login(struct hearsay *h, void (*renew)(struct hearsay *h, const char *socket_path))
{
    h->renew_login = renew;
}

bool
local_is_unreachable(const struct hearsay *h)
{
    return h->pub.socket_path.n > 0 && !local_is_listening(handle_get(&h->pub.socket_path));
}

bool
local_is_listening(const char *socket_path)
{
    int fd = unix_socket_connect(socket_path);
    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

bool
local_connect(struct hearsay *h, char address[LOCAL_ADDRESS_BYTES])
{
    union {
        struct sockaddr     any;
        struct sockaddr_in  v4;
        struct sockaddr_in6 v6;
    } own              = {0};
    socklen_t    bytes = sizeof own;
    char         ip[INET6_ADDRSTRLEN];
    struct line *l = &h->pub;
    address[0]     = '\0';
    line_check(l);
    while (!line_is_open(l) && line_open(l, MONO_NEVER) != ERR_OK) {
        line_close(l);
        if (brokers_failed(&l->brokers, mono_now()))
            return false;
    }
    if (getsockname(l->dial.fd, &own.any, &bytes) != 0)
        return false;
    if (own.any.sa_family == AF_UNIX)
        snprintf(address, LOCAL_ADDRESS_BYTES, "127.0.0.1:0");
    else if (own.any.sa_family == AF_INET && inet_ntop(AF_INET, &own.v4.sin_addr, ip, sizeof ip))
        snprintf(address, LOCAL_ADDRESS_BYTES, "%s:%u", ip, ntohs(own.v4.sin_port));
    else if (inet_ntop(AF_INET6, &own.v6.sin6_addr, ip, sizeof ip))
        snprintf(address, LOCAL_ADDRESS_BYTES, "[%s]:%u", ip, ntohs(own.v6.sin6_port));
    return true;
}

#include "client/local.h"

#include "base/check.h"
#include "client/handle.h"
#include "io/unix_socket.h"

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

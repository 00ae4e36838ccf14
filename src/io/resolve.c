#include "io/resolve.h"

#include "base/mem.h"
#include "io/loop_private.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { NAME_BYTES_MAX = 255 };

void
endpoint_text(const struct endpoint *e, char text[ENDPOINT_TEXT_BYTES])
{
    char ip[INET6_ADDRSTRLEN] = "?";
    inet_ntop(e->family == 6 ? AF_INET6 : AF_INET, e->ip, ip, sizeof ip);
    snprintf(text, ENDPOINT_TEXT_BYTES, e->family == 6 ? "[%s]:%u" : "%s:%u", ip, e->port);
}

/* A copy with a zero at the end, without the brackets of an IPv6 address. */
static bool
copy_name(struct str host, char name[NAME_BYTES_MAX + 1])
{
    if (host.n >= 2 && host.p[0] == '[' && host.p[host.n - 1] == ']')
        host = str_cut(host, 1, host.n - 1);
    if (host.n == 0 || host.n > NAME_BYTES_MAX || memchr(host.p, 0, host.n))
        return false;
    memcpy(name, host.p, host.n);
    name[host.n] = '\0';
    return true;
}

enum err
endpoint_parse(struct str ip, uint16_t port, struct endpoint *e)
{
    char name[NAME_BYTES_MAX + 1];
    *e = (struct endpoint){.port = port};
    if (!copy_name(ip, name))
        return ERR_INVALID;
    if (inet_pton(AF_INET, name, e->ip) == 1)
        e->family = 4;
    else if (inet_pton(AF_INET6, name, e->ip) == 1)
        e->family = 6;
    return e->family != 0 ? ERR_OK : ERR_INVALID;
}

socklen_t
endpoint_to_sockaddr(const struct endpoint *e, struct sockaddr_storage *sa)
{
    *sa = (struct sockaddr_storage){0};
    if (e->family == 6) {
        struct sockaddr_in6 *in = (void *)sa;
        in->sin6_family         = AF_INET6;
        in->sin6_port           = htons(e->port);
        memcpy(&in->sin6_addr, e->ip, 16);
        return sizeof *in;
    }
    struct sockaddr_in *in = (void *)sa;
    in->sin_family         = AF_INET;
    in->sin_port           = htons(e->port);
    memcpy(&in->sin_addr, e->ip, 4);
    return sizeof *in;
}

void
endpoint_from_sockaddr(const struct sockaddr_storage *sa, struct endpoint *e)
{
    *e = (struct endpoint){0};
    if (sa->ss_family == AF_INET6) {
        const struct sockaddr_in6 *in = (const void *)sa;
        e->family                     = 6;
        e->port                       = ntohs(in->sin6_port);
        memcpy(e->ip, &in->sin6_addr, 16);
    } else if (sa->ss_family == AF_INET) {
        const struct sockaddr_in *in = (const void *)sa;
        e->family                    = 4;
        e->port                      = ntohs(in->sin_port);
        memcpy(e->ip, &in->sin_addr, 4);
    }
}

bool
endpoint_is_one_host(const struct endpoint *e)
{
    static const uint8_t unspecified[sizeof e->ip];
    if (e->family == 4)
        return e->ip[0] != 0 && e->ip[0] < 224;
    return e->ip[0] != 0xff && memcmp(e->ip, unspecified, sizeof unspecified) != 0;
}

bool
endpoint_is_same_host(const struct endpoint *a, const struct endpoint *b)
{
    return a->family != 0 && a->family == b->family && memcmp(a->ip, b->ip, sizeof a->ip) == 0;
}

bool
endpoint_is_local(const struct endpoint *e)
{
    struct sockaddr_storage sa;
    struct endpoint         probe = *e;
    probe.port                    = 0;
    socklen_t bytes               = endpoint_to_sockaddr(&probe, &sa);
    int       fd                  = socket(sa.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool local = bind(fd, (struct sockaddr *)&sa, bytes) == 0;
    close(fd);
    return local;
}

bool
endpoint_is_loopback(const struct endpoint *e)
{
    static const uint8_t one[16] = {[15] = 1};
    return e->family == 4 ? e->ip[0] == 127 : memcmp(e->ip, one, 16) == 0;
}

bool
host_has_zone(struct str host)
{
    return str_index(host, '%') < host.n;
}

/* Which one all brokers agree on. */
static bool
is_before(const struct endpoint *a, const struct endpoint *b)
{
    if (a->family != b->family)
        return a->family < b->family;
    if (endpoint_is_loopback(a) != endpoint_is_loopback(b))
        return endpoint_is_loopback(b);
    return memcmp(a->ip, b->ip, 16) < 0;
}

/* Keeps the list sorted.  A full list loses its last address. */
static void
insert_endpoint(struct endpoints *all, const struct endpoint *e)
{
    uint32_t at = 0;
    while (at < all->count && is_before(&all->at[at], e))
        at++;
    if (at == ENDPOINTS_MAX || (at < all->count && !is_before(e, &all->at[at])))
        return;
    all->count += all->count < ENDPOINTS_MAX;
    memmove(all->at + at + 1, all->at + at, (all->count - at - 1) * sizeof *e);
    all->at[at] = *e;
}

void
endpoints_from_addrinfo(const struct addrinfo *list, uint16_t port, struct endpoints *all)
{
    *all = (struct endpoints){.at = {{.port = port}}};
    for (; list; list = list->ai_next) {
        struct endpoint e = {.port = port};
        if (list->ai_family == AF_INET) {
            const struct sockaddr_in *in = (const void *)list->ai_addr;
            e.family                     = 4;
            memcpy(e.ip, &in->sin_addr, 4);
        } else if (list->ai_family == AF_INET6) {
            const struct sockaddr_in6 *in = (const void *)list->ai_addr;
            e.family                      = 6;
            memcpy(e.ip, &in->sin6_addr, 16);
        } else {
            continue;
        }
        insert_endpoint(all, &e);
    }
}

enum err
resolve_now(struct str host, uint16_t port, struct endpoint *e, const char **why)
{
    char name[NAME_BYTES_MAX + 1];
    *why = "it is not a valid name";
    if (endpoint_parse(host, port, e) == ERR_OK)
        return ERR_OK;
    if (host_has_zone(host)) {
        *why = "an IPv6 address with a zone, such as %eth0, is valid on one machine only";
        return ERR_NOTFOUND;
    }
    if (!copy_name(host, name))
        return ERR_NOTFOUND;

    struct addrinfo  hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list  = NULL;
    int              error = getaddrinfo(name, NULL, &hints, &list);
    if (error != 0) {
        *why = gai_strerror(error);
        return ERR_NOTFOUND;
    }
    struct endpoints all;
    endpoints_from_addrinfo(list, port, &all);
    *e = all.at[0];
    freeaddrinfo(list);
    *why = "it has no IPv4 or IPv6 address";
    return e->family != 0 ? ERR_OK : ERR_NOTFOUND;
}

void
resolve_wait(struct str host, uint16_t port, struct endpoint *e, resolve_failed *failed, void *ctx)
{
    const struct timespec second = {.tv_sec = 1};
    const char           *why;
    while (resolve_now(host, port, e, &why) != ERR_OK) {
        failed(ctx, why);
        nanosleep(&second, NULL);
    }
}

/* ---- without waiting ---- */

/* One of the two callbacks is set. */
struct question {
    uv_getaddrinfo_t   req;
    uint16_t           port;
    resolve_found     *found;
    resolve_found_all *found_all;
    void              *ctx;
};

static void
answer_question(struct question *q, const struct endpoints *all)
{
    if (q->found)
        q->found(q->ctx, all->at);
    else
        q->found_all(q->ctx, all);
    mem_free(q);
}

static void
on_answer(uv_getaddrinfo_t *req, int status, struct addrinfo *list)
{
    struct question *q = req->data;
    struct endpoints all;
    endpoints_from_addrinfo(status == 0 ? list : NULL, q->port, &all);
    uv_freeaddrinfo(list);
    answer_question(q, &all);
}

static void
ask_question(struct loop *l, struct str host, struct question question)
{
    char             name[NAME_BYTES_MAX + 1];
    struct addrinfo  hints = {.ai_socktype = SOCK_STREAM};
    struct endpoints all;
    struct question *q = mem_new(sizeof *q);
    *q                 = question;
    q->req.data        = q;
    all.count          = endpoint_parse(host, q->port, all.at) == ERR_OK;
    if (all.count > 0 || host_has_zone(host) || !copy_name(host, name) ||
        uv_getaddrinfo(&l->uv, &q->req, on_answer, name, NULL, &hints) != 0)
        answer_question(q, &all);
}

void
resolve_start(struct loop *l, struct str host, uint16_t port, resolve_found *found, void *ctx)
{
    ask_question(l, host, (struct question){.port = port, .found = found, .ctx = ctx});
}

void
resolve_start_all(struct loop *l, struct str host, uint16_t port, resolve_found_all *found,
                  void *ctx)
{
    ask_question(l, host, (struct question){.port = port, .found_all = found, .ctx = ctx});
}

/* nats_url.c - the parts of nats_link.h that need no libnats: header names and the check of
 * URLs. */
#include "jetstream/nats_link.h"

const char *const nats_header_name[NATS_HEADER_COUNT] = {
#define X(name, text) text,
    NATS_HEADERS(X)
#undef X
};

static bool
is_host(struct str host)
{
    bool is_bracketed = host.n > 2 && host.p[0] == '[' && host.p[host.n - 1] == ']';
    for (size_t i = is_bracketed; i < host.n - is_bracketed; i++) {
        uint8_t b = host.p[i];
        if (((b | 0x20) < 'a' || (b | 0x20) > 'z') && (b < '0' || b > '9') && b != '-' &&
            b != '.' && b != '_' && !(is_bracketed && b == ':'))
            return false;
    }
    return host.n > 0;
}

const char *
nats_url_problem(struct str url, struct str *shown)
{
    size_t   begin = 0;
    uint64_t port  = 1;
    if (str_starts(url, STR("nats://")) || str_starts(url, STR("tls://")))
        url = str_cut(url, str_index(url, ':') + sizeof "//", url.n);
    for (size_t i = 0; i < url.n; i++)
        begin = url.p[i] == '@' ? i + 1 : begin;
    *shown = str_cut(url, begin, url.n);
    if (str_holds(url, STR("://")))
        return "it must begin with nats:// or tls://";

    size_t colon = shown->n;
    for (size_t i = 0; i < shown->n; i++)
        colon = shown->p[i] == ':' ? i : shown->p[i] == ']' ? shown->n : colon;
    if (!is_host(str_cut(*shown, 0, colon)))
        return "write nats://HOST:PORT, or tls://HOST:PORT";
    if (colon < shown->n && !str_to_u64(str_cut(*shown, colon + 1, shown->n), &port))
        port = 0;
    return port >= 1 && port <= UINT16_MAX ? NULL : "the port must be a number from 1 to 65535";
}

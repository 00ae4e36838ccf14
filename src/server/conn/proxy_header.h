/* proxy_header.h - reads the client's address from the headers that proxies send.
 *
 * A TCP proxy sends one header of HAProxy's PROXY protocol before the client's first byte: a line
 * of text in version 1, or a binary block in version 2.  An HTTP proxy appends the address of its
 * caller to X-Forwarded-For.  A client can write either itself, so they count only if the sender is
 * in a list of trusted networks. */
#ifndef SERVER_CONN_PROXY_HEADER_H
#define SERVER_CONN_PROXY_HEADER_H

#include "io/resolve.h"

enum { PROXY_HEADER_BYTES_MAX = 4096, PROXY_NETWORKS_MAX = 64 };

/* An IPv4 network is kept in its IPv6 form, ::ffff:a.b.c.d.  A zeroed list trusts nobody. */
struct proxy_networks {
    struct proxy_network {
        uint8_t ip[16], prefix_bits;
    } at[PROXY_NETWORKS_MAX];
    uint32_t count;
};

/* Adds addresses and networks such as "10.0.0.0/8, ::1".  Returns NULL or a static message. */
const char *proxy_networks_add(struct proxy_networks *trusted, struct str list);
bool proxy_networks_contain(const struct proxy_networks *trusted, const struct endpoint *address);

/* Decodes the PROXY header at the front of `in`.  OK sets *used and *client, whose family is 0 if
 * the proxy names no address, as in its health checks.  MORE is never returned for an input of
 * PROXY_HEADER_BYTES_MAX bytes.  PROTO means that the input does not begin with a valid header.
 * The extensions of version 2 are skipped. */
MUST_USE enum err proxy_header_decode(struct str in, struct endpoint *client, size_t *used);

/* Follows one X-Forwarded-For value from right to left.  As long as *client is a trusted proxy, it
 * is replaced with the address that this proxy has appended.  Returns true if the whole value was
 * used, so that the header line before it may count as well. */
bool proxy_follow_forwarded(const struct proxy_networks *trusted, struct str list,
                            struct endpoint *client);

#endif

/* resolve.h - names to addresses.
 *
 * Where a name has several addresses the choice is the same on every broker: IPv4
 * before IPv6, others before loopback, then the lowest. */
#ifndef IO_RESOLVE_H
#define IO_RESOLVE_H

#include "base/err.h"
#include "base/str.h"
#include "io/loop.h"

struct endpoint {
    uint8_t  family; /* 4, 6, or 0 for none */
    uint8_t  ip[16]; /* IPv4: the first four bytes, the rest zero */
    uint16_t port;   /* host order */
};

enum { ENDPOINT_TEXT_BYTES = 56 };
/* "127.0.0.1:3000" or "[::1]:3000", zero-terminated. */
void endpoint_text(const struct endpoint *e, char text[ENDPOINT_TEXT_BYTES]);
/* A numeric address, IPv6 with or without brackets; INVALID otherwise. */
MUST_USE enum err endpoint_parse(struct str ip, uint16_t port, struct endpoint *e);
/* Can it be that of one host?  Not 0.0.0.0, ::, multicast, broadcast (RFC 6890). */
bool endpoint_is_one_host(const struct endpoint *e);
/* Returns true if both have the same address, whatever their ports are; false if they have none. */
bool endpoint_is_same_host(const struct endpoint *a, const struct endpoint *b);
/* Is it an address of this machine, that is: can we bind to it? */
bool endpoint_is_local(const struct endpoint *e);
/* 127.0.0.0/8 or ::1, which no other machine reaches. */
bool endpoint_is_loopback(const struct endpoint *e);
/* Does it have a zone, as fe80::1%eth0 does?  Then it means something on one machine only, and
 * resolves to nothing here. */
bool host_has_zone(struct str host);

/* May block for seconds.  NOTFOUND: no such name; *why is the resolver's reason. */
MUST_USE enum err resolve_now(struct str host, uint16_t port, struct endpoint *e, const char **why);

/* Asks again each second until there is an address.  `failed` is told of each time in vain. */
typedef void resolve_failed(void *ctx, const char *why);
void resolve_wait(struct str host, uint16_t port, struct endpoint *e, resolve_failed *failed,
                  void *ctx);

/* `found` on the loop's thread; at once when `host` is numeric; family 0 when the name
 * did not resolve. */
typedef void resolve_found(void *ctx, const struct endpoint *e);
void resolve_start(struct loop *l, struct str host, uint16_t port, resolve_found *found, void *ctx);

/* Like resolve_start(), for a caller that tries all addresses.  They are in the order above, and
 * `count` is 0 if the name did not resolve. */
enum { ENDPOINTS_MAX = 16 };
struct endpoints {
    uint32_t        count;
    struct endpoint at[ENDPOINTS_MAX];
};
typedef void resolve_found_all(void *ctx, const struct endpoints *all);
void resolve_start_all(struct loop *l, struct str host, uint16_t port, resolve_found_all *found,
                       void *ctx);

#endif

/* tls.h - TLS of one connection: bytes in, text out, and back (RFC 8446, RFC 5246).
 *
 * OpenSSL does it.  It reads from a struct str and appends to a struct buf, so a connection at rest
 * holds neither.  Who resumes a session shows a ticket; nothing is kept for it here. */
#ifndef IO_TLS_H
#define IO_TLS_H

#include "base/buf.h"

enum { TLS_TEXT_BYTES_MAX = 16 << 10 }; /* of one record */

/* What a broker proves itself with: a certificate with its chain and private key, the keys of its
 * cluster, or both.  Connections keep what they began with. */
struct tls_keys;

/* Files; an empty text where there is none. */
struct tls_files {
    const char *cert, *key; /* PEM; where there is no `key`, it is in the same file */
    const char *cluster;    /* tls_psk.h */
    const char *client_ca;  /* PEM: who signs certificates of clients */
    const char *crl;        /* PEM or DER: revocation lists of those authorities */
};

/* INVALID: `problem` says what to do. */
MUST_USE enum err tls_keys_load(struct tls_keys **out, const struct tls_files *files,
                                struct buf *problem);
void              tls_keys_free(struct tls_keys *k); /* NULL is fine */
/* The first of the chain to expire, in seconds since 1970; 0: there is no certificate. */
int64_t tls_keys_expire_s(const struct tls_keys *k);

/* The time for which a revocation list is valid, in seconds since 1970. */
struct tls_crl_period {
    int64_t begin_s, end_s;
    bool    is_in_client_ca; /* else it is in the file `crl` */
};
/* Of the list that becomes outdated first; end_s is INT64_MAX if no list ever does. */
struct tls_crl_period tls_keys_crl_period(const struct tls_keys *k);

struct tls;

bool tls_keys_have_cluster(const struct tls_keys *k);

/* For the side that accepts. */
struct tls *tls_new(const struct tls_keys *k);
/* To another broker of the cluster.  It begins with tls_receive() of nothing. */
struct tls *tls_new_link(const struct tls_keys *k);
/* The handshake is over, and text can be put. */
bool tls_is_ready(const struct tls *t);
/* ... and the other side has a key of the cluster. */
bool tls_is_of_cluster(const struct tls *t);
/* The names in the client's certificate, which somebody in client_ca signed: its common name, then
 * its alternative names.  False: there is no number `i`. */
MUST_USE bool tls_client_name(const struct tls *t, uint32_t i, struct buf *name);
void          tls_free(struct tls *t); /* NULL is fine */
/* The time, in seconds since 1970, until which `k` accepts the client's certificate; 0 if `k`
 * refuses it or is NULL.  TLS_NO_CERTIFICATE: the client has shown none, or not yet. */
#define TLS_NO_CERTIFICATE INT64_C(-1)
int64_t tls_client_until_s(struct tls *t, const struct tls_keys *k);
/* Whether that call would only repeat its last answer; else it may have to verify signatures. */
bool tls_client_is_checked(const struct tls *t, const struct tls_keys *k);
/* What the other side said is appended to `text`, what has to be answered to `out`.
 * REFUSED  it says no more.
 * PROTO    the connection is of no use any more; tls_problem() says why, and `out` tells it. */
MUST_USE enum err tls_receive(struct tls *t, struct str bytes, struct buf *text, struct buf *out);
/* Once it is ready.  PROTO: nothing can be said any more. */
MUST_USE enum err tls_encrypt(struct tls *t, struct str text, struct buf *out);
/* Nothing more will be said. */
void        tls_end(struct tls *t, struct buf *out);
const char *tls_problem(const struct tls *t);
/* Is the problem the client's certificate, or a broker's key? */
bool tls_refuses_client(const struct tls *t);
bool tls_refuses_broker(const struct tls *t);
/* What the operator can do about a client that is refused. */
const char *tls_client_remedy(const struct tls *t);

#endif

/* tls.h - the broker's side of TLS 1.2 and 1.3 (RFC 5246, RFC 8446), without any socket I/O.
 *
 * This module wraps OpenSSL as a filter: the caller passes in the bytes that it received or wants
 * to send, and gets plaintext or ciphertext appended to its own buffers.  An idle connection
 * therefore holds no buffers.  Clients resume sessions with tickets, so the broker keeps no session
 * cache.
 *
 * The broker accepts TLS from clients and from other brokers, and dials other brokers with the
 * cluster's pre-shared key (tls_psk.h).  Client programs use tls_dial.h instead. */
#ifndef IO_TLS_H
#define IO_TLS_H

#include "base/buf.h"
#include "base/hash.h"
#include "io/tls_authorities.h"

enum { TLS_TEXT_BYTES_MAX = 16 << 10 }; /* plaintext in one TLS record */

/* A broker's credentials: a certificate with its chain and private key, the cluster's keys, or
 * both.  Each connection holds its own reference to the credentials that it started with, so
 * tls_keys_free() may be called while such connections are still open. */
struct tls_keys;

/* Paths of files.  An empty string means that there is no such file. */
struct tls_files {
    const char *cert, *key;   /* PEM; if `key` is empty, the key is in the file `cert` */
    const char *cluster;      /* the cluster's keys; see tls_psk.h */
    const char *client_ca;    /* PEM: the authorities that sign client certificates */
    const char *crl;          /* PEM or DER: revocation lists of those authorities */
    bool        requires_crl; /* the issuer of a client's certificate needs a list */
};

/* Loads the files into a new *out.  If a file cannot be used, returns INVALID and appends to
 * `problem` what the operator should do. */
MUST_USE enum err tls_keys_load(struct tls_keys **out, const struct tls_files *files,
                                struct buf *problem);
void              tls_keys_free(struct tls_keys *k); /* accepts NULL */
/* Returns when the first certificate of the broker's chain expires, in seconds since 1970, or 0 if
 * the broker has no certificate. */
int64_t tls_keys_expire_s(const struct tls_keys *k);
/* Returns tls_secret_derive() of the first cluster key, or zeros without one.  `k` may be NULL. */
struct hash128 tls_keys_derived_secret(const struct tls_keys *k);

/* The period in which a revocation list is valid, in seconds since 1970. */
struct tls_crl_period {
    int64_t begin_s, end_s;
    bool    is_in_client_ca; /* false: the list is in the file `crl` */
};
/* Returns the period of the revocation list that becomes outdated first.  end_s is INT64_MAX if no
 * list ever does. */
struct tls_crl_period tls_keys_crl_period(const struct tls_keys *k);

struct tls;

/* Creates the TLS state for an accepted connection. */
struct tls *tls_new(const struct tls_keys *k);
/* Creates the TLS state for dialling another broker; `k` must have a cluster key.  To start the
 * handshake, call tls_receive() with no bytes. */
struct tls *tls_new_link(const struct tls_keys *k);
/* Loads what a bridge needs to dial a server: a further reference to `authorities`
 * (tls_authorities.h), and a client certificate unless `cert` is empty.  Errors are those of
 * tls_keys_load().  The result serves only tls_new_client(). */
MUST_USE enum err tls_keys_load_client(struct tls_keys **out, struct x509_store_st *authorities,
                                       const char *cert, const char *key, struct buf *problem);
/* Like tls_new_link(), for a server whose certificate must be valid for `host`, a name or an IP
 * address.  `alpn` is empty, or a protocol name of at most 255 bytes. */
struct tls *tls_new_client(const struct tls_keys *k, const char *host, const char *alpn);
/* Returns true if the handshake is complete, so that tls_encrypt() may be called.  Do not rely on
 * it to stay true: it can become false again, for example when TLS fails. */
bool tls_is_ready(const struct tls *t);
/* Returns true if the handshake is complete and the other side has proved that it has a cluster
 * key. */
bool tls_is_of_cluster(const struct tls *t);
/* Returns true if, moreover, that key is among those of `k`, which may be newer than the
 * connection, or NULL. */
bool tls_has_present_key(const struct tls *t, const struct tls_keys *k);
/* Appends name number `i` of the client's verified certificate to `name`.  Number 0 is the common
 * name, and the subject alternative names follow.  Returns false, and appends nothing, if there is
 * no verified certificate or no such number.
 *
 * Of the alternative names, only DNS names, e-mail addresses and URIs are supported.  For another
 * kind, such as an IP address, and for a missing common name, the function appends nothing and
 * returns true.  A name is UTF-8 without a terminator.  It may contain zero bytes, so do not treat
 * it as a C string. */
MUST_USE bool tls_client_name(const struct tls *t, uint32_t i, struct buf *name);
void          tls_destroy(struct tls *t); /* accepts NULL; libssl.a has its own tls_free() */
/* tls_client_until_s() checks the client's certificate against `k`, which may be newer than the
 * connection.  It returns the time, in seconds since 1970, until which `k` accepts the certificate;
 * 0 if `k` refuses it or is NULL; or TLS_NO_CERTIFICATE if the client has not presented one. */
#define TLS_NO_CERTIFICATE INT64_C(-1)
int64_t tls_client_until_s(struct tls *t, const struct tls_keys *k);
/* Returns true if tls_client_until_s() has a cached result for `k`.  Without one, that function may
 * have to verify signatures. */
bool tls_client_is_checked(const struct tls *t, const struct tls_keys *k);
/* Processes received bytes.  Appends the plaintext to `text`, and appends TLS's own replies, which
 * the caller must send, to `out`.  Returns OK or:
 *   REFUSED  the other side has closed its sending half.
 *   PROTO    TLS has failed: tls_problem() says why, and `out` has the alert for the other side. */
MUST_USE enum err tls_receive(struct tls *t, struct str bytes, struct buf *text, struct buf *out);
/* Encrypts `text` and appends the ciphertext to `out`.  The handshake must be complete.  Returns
 * PROTO if the connection cannot send any more. */
MUST_USE enum err tls_encrypt(struct tls *t, struct str text, struct buf *out);
/* Appends the close_notify alert to `out`, if the handshake is complete. */
void tls_end(struct tls *t, struct buf *out);
/* Returns the reason for the last PROTO, as a static string. */
const char *tls_problem(const struct tls *t);
/* Returns true if the server's certificate is not valid for the name that the client wanted. */
bool tls_has_wrong_name(const struct tls *t);
/* After a failure of a client's connection, returns a static text with the cause and the remedy in
 * plain words, or NULL if OpenSSL's reason does not tell them. */
const char *tls_handshake_advice(const struct tls *t);
/* These two tell whether the failure of an accepted connection was caused by a client's
 * certificate, or by another broker's cluster key. */
bool tls_refuses_client(const struct tls *t);
bool tls_refuses_broker(const struct tls *t);
/* Returns advice for the operator about a client whose certificate was refused. */
const char *tls_client_remedy(const struct tls *t);

#endif

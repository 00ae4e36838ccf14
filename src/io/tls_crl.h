/* tls_crl.h - certificate revocation lists (RFC 5280, section 5), for tls_client_cert.c.
 *
 * Each list is matched with its authority once, by its signature, when it is loaded.  OpenSSL's own
 * check matches by name, which all authorities of `hearsay tls init` share, obeys only one list of
 * an authority, and refuses the certificates of an authority that has no list.  Here a certificate
 * is refused if any list of its issuer names it or is outdated; an authority needs no list.
 *
 * Loaded lists do not change, so several threads may check certificates at the same time. */
#ifndef IO_TLS_CRL_H
#define IO_TLS_CRL_H

#include "io/tls.h"

#include <openssl/x509.h>

struct tls_crls;

/* Loads the lists in files->client_ca and files->crl.  INVALID: a file is damaged, or no authority
 * in client_ca signed one of the lists; `problem` says what to do.  Outdated lists are loaded. */
MUST_USE enum err tls_crls_load(struct tls_crls **out, const struct tls_files *files,
                                struct buf *problem);
void              tls_crls_free(struct tls_crls *lists); /* NULL is fine */

/* Returns X509_V_OK, X509_V_ERR_CERT_REVOKED or X509_V_ERR_CRL_HAS_EXPIRED.  Lowers *until_s to the
 * time at which the first list of `issuer` becomes outdated. */
int tls_crls_check(const struct tls_crls *lists, X509 *cert, const X509 *issuer, int64_t now_s,
                   int64_t *until_s);
/* The period of the list that becomes outdated first. */
struct tls_crl_period tls_crls_first_period(const struct tls_crls *lists);

/* In seconds since 1970; INT64_MAX for NULL or for a time that cannot be read. */
int64_t tls_time_s(const ASN1_TIME *time);

#endif

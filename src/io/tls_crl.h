/* tls_crl.h - certificate revocation lists (RFC 5280, section 5); used by tls_client_cert.c.
 *
 * OpenSSL's own revocation check does not fit, for three reasons.  It matches a list to its
 * authority by name, and all authorities from `hearsay tls init` have the same name.  It obeys only
 * one list of each authority.  And it refuses the certificates of an authority that has no list.
 *
 * This module matches each list to its authority by signature, once, when it loads the list.  It
 * refuses a certificate if any list of the issuer names the certificate or is outdated.  An
 * authority needs no list.
 *
 * Loaded lists never change, so several threads may check certificates at the same time. */
#ifndef IO_TLS_CRL_H
#define IO_TLS_CRL_H

#include "io/tls.h"

#include <openssl/x509.h>

struct tls_crls;

/* Loads the lists in files->client_ca and files->crl, including outdated ones, into a new *out.
 * Returns INVALID, with advice in `problem`, if a file is damaged, if files->crl holds no list, if
 * there are more than 256 lists, or if a list is indirect or not signed by an authority in
 * client_ca. */
MUST_USE enum err tls_crls_load(struct tls_crls **out, const struct tls_files *files,
                                struct buf *problem);
void              tls_crls_free(struct tls_crls *lists); /* accepts NULL */

/* Checks `cert` against all lists of `issuer`.  Returns X509_V_OK, X509_V_ERR_CERT_REVOKED, or
 * X509_V_ERR_CRL_HAS_EXPIRED if a list is outdated at `now_s`.  Lowers *until_s to the time at
 * which the first of those lists becomes outdated.  Times are in seconds since 1970. */
int tls_crls_check(const struct tls_crls *lists, X509 *cert, const X509 *issuer, int64_t now_s,
                   int64_t *until_s);
/* Returns the period of the list that becomes outdated first.  end_s is INT64_MAX if there is no
 * such list, or if `lists` is NULL. */
struct tls_crl_period tls_crls_first_period(const struct tls_crls *lists);

/* Converts a time to seconds since 1970.  Returns INT64_MAX for NULL or for an invalid time. */
int64_t tls_time_s(const ASN1_TIME *time);

#endif

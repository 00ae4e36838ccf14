/* tls_crl.h - certificate revocation lists (RFC 5280, section 5); used by tls_client_cert.c.
 *
 * OpenSSL's own revocation check does not fit, for three reasons.  It matches a list to its
 * authority by name, and all authorities from `hearsay tls init` have the same name.  It obeys only
 * one list of each authority.  And it refuses the certificates of an authority that has no list.
 *
 * This module matches each list to its authority by signature, once, when it loads the list.  It
 * refuses a certificate if any list of the issuer names the certificate or is outdated.  An
 * authority needs no list, unless tls_files.requires_crl is set.
 *
 * A list is outdated from the second of its nextUpdate time on, and never if it has no such time.
 * The start of its validity is not checked, so a list from the future applies at once.  A delta
 * list counts as a list of its own: it can revoke certificates, but cannot cancel a revocation in
 * another list.  Like any partial list, it does not satisfy requires_crl.
 *
 * Loaded lists never change, so several threads may check certificates at the same time. */
#ifndef IO_TLS_CRL_H
#define IO_TLS_CRL_H

#include "io/tls.h"

#include <openssl/x509.h>

struct tls_crls;

/* Loads the lists in files->client_ca and files->crl, including outdated ones.  files->client_ca
 * must name a file in PEM format.  files->crl is "", or names a file with any number of lists in
 * PEM format or one list in DER format.  Returns OK and sets *out, even if there are no lists; the
 * caller frees it with tls_crls_free().
 *
 * Returns INVALID, leaves *out unchanged and appends advice to `problem` in these cases:
 * - A file is unreadable or damaged, or the file files->crl holds no list.
 * - There are more than 256 lists.
 * - A list is not signed by an authority in client_ca.
 * - A list is indirect, which means that it speaks for other authorities. */
MUST_USE enum err tls_crls_load(struct tls_crls **out, const struct tls_files *files,
                                struct buf *problem);
/* Frees the lists, which no thread may still be using.  Accepts NULL. */
void tls_crls_free(struct tls_crls *lists);

/* Checks `cert` against all lists of `issuer`, the authority that signed it.  Returns
 * X509_V_ERR_CERT_REVOKED if a list names the certificate, or else X509_V_ERR_CRL_HAS_EXPIRED if a
 * list is outdated at `now_s`, or else X509_V_OK, also if the issuer has no list.
 *
 * The caller initialises *until_s, for example to INT64_MAX.  The function lowers it to the
 * earliest time at which one of the issuer's lists becomes outdated; use it only after X509_V_OK.
 * Times are in seconds since 1970. */
int tls_crls_check(const struct tls_crls *lists, X509 *cert, const X509 *issuer, int64_t now_s,
                   int64_t *until_s);
/* Returns true if the lists were loaded with requires_crl, and those of `issuer` need not have all
 * revocations of `cert`: there are none, or they are partial. */
bool tls_crls_is_missing(const struct tls_crls *lists, X509 *cert, const X509 *issuer);
/* Returns the period of validity of the list that becomes outdated first, which may already have
 * ended.  The result's end_s is INT64_MAX if `lists` is NULL or empty, or if no list has an end. */
struct tls_crl_period tls_crls_first_period(const struct tls_crls *lists);

/* Converts a time to seconds since 1970.  Returns INT64_MAX for NULL or for an invalid time. */
int64_t tls_time_s(const ASN1_TIME *time);

#endif

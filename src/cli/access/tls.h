/* tls.h - the work of `hearsay tls init`, for other commands. */
#ifndef CLI_ACCESS_TLS_H
#define CLI_ACCESS_TLS_H

#include "base/buf.h"
#include "cli/args/options.h"

/* Returns true for an IP address, or a host name that a certificate can hold. */
bool tls_is_host(const char *host);
/* Appends a new certificate for `hosts` to `cert`, and its private key to `key`, as PEM.  The
 * authority in `dir` signs it, and is made if there is none.  On failure, it prints the reason. */
bool tls_issue(const char *dir, const struct option_value *hosts, struct buf *cert,
               struct buf *key);
/* Returns true if the private key of the authority in `dir` has signed the certificate. */
bool tls_is_signed_in(const char *cert_path, const char *dir);
/* Appends each name and address for which the certificate is valid, and a comma. */
void tls_read_names(const char *cert_path, struct buf *names);

#endif

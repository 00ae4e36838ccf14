/* tls.h - the work of `hearsay tls init`, for other commands. */
#ifndef CLI_ACCESS_TLS_H
#define CLI_ACCESS_TLS_H

#include "cli/args/options.h"

/* Returns true for an IP address, or a host name that a certificate can hold. */
bool tls_is_host(const char *host);
/* Writes HOST.crt and HOST.key for the first of `hosts` into `dir`, and an authority unless there
 * is one.  On failure, it prints the reason. */
bool tls_make(const char *dir, const struct option_value *hosts);

#endif

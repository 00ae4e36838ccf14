/* tls_authorities.h - the certificate authorities that the broker trusts when it dials a server.
 *
 * Bridges, hooks and key sets all get them here, so that they agree.  With a `ca-file`, only its
 * certificates count.  Otherwise those of the system do: OpenSSL's default file and folder, or what
 * SSL_CERT_FILE and SSL_CERT_DIR name.  A listed certificate need not be a root.
 *
 * Reading the system's file takes tens of milliseconds, so its users share one copy until the next
 * reload.  Call the functions on the loop's thread. */
#ifndef IO_TLS_AUTHORITIES_H
#define IO_TLS_AUTHORITIES_H

#include "base/buf.h"

struct x509_store_st;

/* Returns a reference to the authorities in the PEM file, or to the system's if `ca_file` is "".
 * After a failure, it returns NULL and appends the reason to `problem`.  The reason has the path
 * only if the file exists, because people also write the key itself in its place. */
struct x509_store_st *tls_authorities_load(const char *ca_file, struct buf *problem);
/* Drops a reference.  Accepts NULL. */
void tls_authorities_drop(struct x509_store_st *authorities);

/* Makes the next load read the system's authorities again. */
void tls_authorities_forget_system(void);

#endif

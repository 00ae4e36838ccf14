/* local_admin.h - finds the broker that runs in a data folder, and the login for it.
 *
 * At each start, a broker writes "PORT SECRET" to the file local-admin, so that anybody who may
 * read the file can log in as administrator.  The secret must reach no other program.  So a command
 * sends it through the Unix socket in the folder, or to the address at which the kernel says that
 * the holder of the folder's lock listens.  No function here prints anything. */
#ifndef CLI_LOCAL_ADMIN_H
#define CLI_LOCAL_ADMIN_H

#include "client/local.h"
#include "io/lock_holder.h"

enum { LOCAL_SECRET_BYTES = 128 };

/* Reads the file local-admin in `dir`.  Returns 0, the errno with which it could not be opened, or
 * EBADMSG if it is damaged. */
int local_admin_read(const char *dir, uint16_t *port, char secret[LOCAL_SECRET_BYTES]);
/* Finds the address at which the broker that has locked the folder listens on `port`. */
bool local_admin_find_listener(const char *dir, uint16_t port, struct lock_holder *broker);
/* Returns a handle without TLS that is logged in at the folder's broker; the caller closes it.
 * Returns NULL if no running broker was found.  *error is the result of local_admin_read(). */
struct hearsay *local_admin_open(const char *dir, int *error);

#endif

/* admin_password.h - the option admin-password-file, which closes a broker from its first start.
 *
 * In a container, nobody runs `hearsay init` before the ports are open.  With this option, the
 * broker has an administrator named "admin" whose password is in a file.  That user exists only in
 * this broker's memory, so it needs no store, and works with either engine.
 *
 * The option also closes the gate (gate.h), and makes the broker refuse every peer without the
 * cluster key, since a stranger could otherwise pose as a broker. */
#ifndef SERVER_ACCESS_ADMIN_PASSWORD_H
#define SERVER_ACCESS_ADMIN_PASSWORD_H

#include "base/buf.h"
#include "base/err.h"

struct server;

/* Reads the file and adds the user, if the option is set.  Hashing the password takes about 0.1 s,
 * so call it once, before the broker listens.  Returns INVALID, with the reason in `problem`. */
MUST_USE enum err admin_password_load(struct server *s, struct buf *problem);

#endif

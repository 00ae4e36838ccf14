/* localhost.h - serves a broker's ports at 127.0.0.1, too, while no other broker needs them.
 *
 * A broker listens at the address of --host, but programs on its machine connect to localhost by
 * default.  So the broker borrows each of its ports at 127.0.0.1 if the port is free there.
 *
 * Several brokers may share a machine and a port, one at 127.0.0.1 and one at 127.0.0.2, and must
 * be able to start in any order.  A broker therefore returns a borrowed port, until its next start:
 *
 *  - when it dials that address, which the options or a peer have then given to another broker;
 *  - when a starting broker of the same Unix user asks for it.  The request is a connection to an
 *    abstract Unix socket, which belongs to the network namespace, as the port does. */
#ifndef SERVER_CONN_LOCALHOST_H
#define SERVER_CONN_LOCALHOST_H

#include "io/sock.h"

struct server;

struct borrowed_port {
    struct server   *server;
    struct listener *listener; /* NULL after the port was returned */
    struct listener *requests; /* NULL if the port is kept for good */
    uint16_t         port;
};

/* Opens a listener like `original` at 127.0.0.1, unless `original` serves that address already.  A
 * failure is only logged.  With `is_for_good`, the port is never returned to another broker. */
void localhost_borrow(struct server *s, const struct listener_config *original, bool is_for_good);
/* Returns the port if `to` is a borrowed address.  Call it before dialling another broker. */
void localhost_on_dial(struct server *s, const struct endpoint *to);
/* Asks the broker that has borrowed `address`, if there is one, to return it, and waits for that
 * for up to 5 s. */
void localhost_reclaim(const struct endpoint *address);
/* Closes all borrowed ports. */
void localhost_close(struct server *s);

#endif

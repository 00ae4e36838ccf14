/* server.h - a running broker: core, store, sockets and protocols, put together.
 *
 * The loop's thread owns core and all conns.  The store's thread commits and tends,
 * the reader's thread reads history; they exchange jobs through io/worker.h. */
#ifndef SERVER_SERVER_H
#define SERVER_SERVER_H

#include "base/buf.h"
#include "base/err.h"
#include "core/types/types.h"
#include "io/resolve.h"
#include "server/config/config.h"

struct server;

/* Before server_open(): returns once the name in --host has an address, which it may get later than
 * this process begins, in a container for example.  SIGTERM and SIGINT end the process meanwhile.
 * Returns at once, with family 0, if the name is none; server_open() says why. */
struct endpoint server_await_name(const struct config *config);

/* Everything is open and recovered, and it listens, when this returns OK.  `config`
 * is borrowed for the server's lifetime, which changes it at SIGHUP.  `self` is what
 * server_await_name() returned.  On failure `problem` gets one line that says what to do. */
MUST_USE enum err server_open(struct server **out, struct config *config,
                              const struct endpoint *self, struct buf *problem);
/* Would server_open() take these options and this peers file?  Makes and opens nothing. */
MUST_USE enum err server_check(struct config *config, struct buf *problem);
/* Until SIGTERM, SIGINT or server_stop(); then it says goodbye and drains. */
void server_run(struct server *s);
/* It ended since something is broken, and has said what. */
bool server_failed(const struct server *s);
void server_stop(struct server *s);
void server_free(struct server *s);
/* Call the first before server_open(), and the second between server_run() and server_free().  If
 * the disk hangs, the whole process then exits with 1 when the time for a stop is over. */
void server_watch_disk_calls(void);
void server_guard_exit(const struct server *s);
/* Returns when the oldest running read of a database began, or MONO_NEVER. */
struct mono server_oldest_read(void);

/* Logs the addresses of the TCP listeners on other ports than the main one. */
void server_log_other_ports(const struct server *s);
/* Where it listens (with the real port), and where its data lies. */
void        server_listening(const struct server *s, struct endpoint *e);
const char *server_data_dir(const struct server *s);

#endif

/* server_notify.h - tells systemd that the broker has started, and that it is still running.
 *
 * systemd needs to know when a service is ready, and its watchdog ends a service that stops sending
 * signs of life. The signs of life come from a timer of the loop, so they stop if the loop hangs.
 * Without $NOTIFY_SOCKET, nothing is sent (io/notify.h). */
#ifndef SERVER_SERVER_NOTIFY_H
#define SERVER_SERVER_NOTIFY_H

struct server;

/* Sends READY to systemd, which does not mean that the broker has caught up with its peers or has
 * reached NATS.  If the watchdog is enabled, the function also sends a sign of life at once, and
 * starts a timer that sends two in each watchdog period until the loop ends.  Call it once, on the
 * loop's thread, just before the loop starts. */
void server_notify_ready(struct server *s);

#endif

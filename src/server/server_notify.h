/* server_notify.h - reports the broker's state to systemd.
 *
 * systemd needs to know when a service is ready, and its watchdog ends a service that stops sending
 * signs of life. The notices come from a timer of the loop, so they stop if the loop hangs. Without
 * systemd, nothing is sent. */
#ifndef SERVER_SERVER_NOTIFY_H
#define SERVER_SERVER_NOTIFY_H

struct server;

/* Tells systemd that the broker is ready. If the watchdog is enabled, also sends a sign of life at
 * once, and starts a timer that sends one twice in each watchdog period until the loop ends. Call
 * it once, on the loop's thread, when the server begins to serve. */
void server_notify_ready(struct server *s);

#endif

/* notify.h - reports the state of this process to systemd.
 *
 * The module speaks the protocol of sd_notify(3) without libsystemd: it sends a datagram to the
 * Unix socket that $NOTIFY_SOCKET names.  If that variable is not set, it sends nothing. */
#ifndef IO_NOTIFY_H
#define IO_NOTIFY_H

#include <stdint.h>

enum notice {
    NOTICE_OPENING,   /* opening the files may take long; extends the start's timeout */
    NOTICE_READY,     /* the start, or a reload, is complete */
    NOTICE_RELOADING, /* the process is reloading its options */
    NOTICE_STOPPING,
    NOTICE_ALIVE, /* heartbeat; see notify_watchdog_ms() */
};

/* Sends the notice without blocking.  If that fails, it logs a warning. */
void notify_supervisor(enum notice what);
/* Returns the watchdog's timeout: systemd ends the process if it sends no NOTICE_ALIVE for that
 * long.  Returns 0 if no watchdog is set for this process. */
uint64_t notify_watchdog_ms(void);

#endif

/* notify.h - reports the state of this process to systemd.
 *
 * The module speaks the protocol of sd_notify(3) without libsystemd: it sends a datagram to the
 * Unix socket that $NOTIFY_SOCKET names.  If that variable is unset or empty, it sends nothing. */
#ifndef IO_NOTIFY_H
#define IO_NOTIFY_H

#include <stdint.h>

enum notice {
    NOTICE_OPENING,   /* asks for 24 hours to start, because opening the files may take long */
    NOTICE_READY,     /* the start is complete, or a reload has ended, even if it failed */
    NOTICE_RELOADING, /* the process is reloading its options */
    NOTICE_STOPPING,  /* the process has begun to shut down */
    NOTICE_ALIVE,     /* heartbeat; see notify_watchdog_ms() */
};

/* Sends the notice to systemd without blocking.  If sending fails, the function logs a warning and
 * does not retry. */
void notify_supervisor(enum notice what);
/* Returns the watchdog's timeout from $WATCHDOG_USEC, rounded down to milliseconds.  systemd ends a
 * process that sends no NOTICE_ALIVE for that long, so the caller has to send those notices at
 * shorter intervals.  Returns 0 if the variable is missing or invalid, or if $WATCHDOG_PID is set
 * to anything but the id of this process.  The caller then sends no NOTICE_ALIVE. */
uint64_t notify_watchdog_ms(void);

#endif

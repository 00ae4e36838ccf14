#include "io/notify.h"

#include "base/str.h"
#include "base/trace.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum { TEXT_BYTES = 64 };

static int
send_text(const char *path, const char *text)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t             n  = strlen(path);
    if ((path[0] != '/' && path[0] != '@') || n < 2 || n >= sizeof to.sun_path)
        return EAFNOSUPPORT;
    memcpy(to.sun_path, path, n);
    if (path[0] == '@') /* an abstract name, which has no file */
        to.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    socklen_t bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n);
    int       why   = 0;
    if (sendto(fd, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL, (void *)&to, bytes) < 0)
        why = errno;
    close(fd);
    return why;
}

/* systemd uses the time in RELOADING to tell an old READY from a new one. */
static void
write_reloading(char text[TEXT_BYTES])
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    snprintf(text, TEXT_BYTES, "RELOADING=1\nMONOTONIC_USEC=%" PRIu64,
             (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000);
}

void
notify_supervisor(enum notice what)
{
    static const char *const texts[] = {[NOTICE_OPENING]  = "EXTEND_TIMEOUT_USEC=86400000000",
                                        [NOTICE_READY]    = "READY=1",
                                        [NOTICE_STOPPING] = "STOPPING=1",
                                        [NOTICE_ALIVE]    = "WATCHDOG=1"};
    const char              *path    = getenv("NOTIFY_SOCKET");
    char                     reloading[TEXT_BYTES];
    if (!path || path[0] == '\0')
        return;
    if (what == NOTICE_RELOADING)
        write_reloading(reloading);
    const char *text = what == NOTICE_RELOADING ? reloading : texts[what];
    int         why  = send_text(path, text);
    if (why != 0)
        tracef(TRACE_WARN, "systemd was not told %.*s: NOTIFY_SOCKET=%s: %s",
               (int)strcspn(text, "\n"), text, path, strerror(why));
}

uint64_t
notify_watchdog_ms(void)
{
    const char *pid = getenv("WATCHDOG_PID"), *us = getenv("WATCHDOG_USEC");
    uint64_t    number;
    if (pid && (!str_to_u64(str_of(pid), &number) || number != (uint64_t)getpid()))
        return 0; /* the watchdog is meant for a parent process */
    return us && str_to_u64(str_of(us), &number) ? number / 1000 : 0;
}

#include "io/notify.h"

#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

struct systemd_fixture {
    int  fd;
    char said[100];
};

/* Listens in place of systemd, at an abstract name that disappears with the socket. */
static int
listen_there(void **state)
{
    static struct systemd_fixture f;
    struct sockaddr_un            at = {.sun_family = AF_UNIX};
    socklen_t                     n  = sizeof at;
    char                          name[sizeof at.sun_path + 1];
    f.fd = socket(AF_UNIX, SOCK_DGRAM, 0);
    /* Without a name, the kernel gives it one. */
    assert_int_equal(bind(f.fd, (void *)&at, sizeof at.sun_family), 0);
    assert_int_equal(getsockname(f.fd, (void *)&at, &n), 0);
    snprintf(name, sizeof name, "@%.*s", (int)(n - sizeof at.sun_family - 1), at.sun_path + 1);
    setenv("NOTIFY_SOCKET", name, 1);
    *state = &f;
    return 0;
}

static int
close_it(void **state)
{
    struct systemd_fixture *f = *state;
    unsetenv("NOTIFY_SOCKET");
    return close(f->fd);
}

static const char *
hear(struct systemd_fixture *f)
{
    ssize_t n              = recv(f->fd, f->said, sizeof f->said - 1, MSG_DONTWAIT);
    f->said[n > 0 ? n : 0] = '\0';
    return f->said;
}

/* Broken when systemd waits in vain for a broker that serves, or does not know what it does. */
static void
systemd_hears_how_it_fares(void **state)
{
    struct systemd_fixture *f = *state;
    unsigned long long      at;
    notify_supervisor(NOTICE_OPENING);
    assert_string_equal(hear(f), "EXTEND_TIMEOUT_USEC=86400000000");
    notify_supervisor(NOTICE_READY);
    assert_string_equal(hear(f), "READY=1");
    notify_supervisor(NOTICE_ALIVE);
    assert_string_equal(hear(f), "WATCHDOG=1");
    notify_supervisor(NOTICE_RELOADING);
    // NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion)
    assert_int_equal(sscanf(hear(f), "RELOADING=1\nMONOTONIC_USEC=%llu", &at), 1);
    assert_true(at > 0);
    notify_supervisor(NOTICE_STOPPING);
    assert_string_equal(hear(f), "STOPPING=1");
}

/* Broken when a broker that somebody starts by hand, or with a wrong address, ends or waits. */
static void
without_a_listener_nothing_happens(void **state)
{
    static const char *const wrong[] = {"", "@", "relative", "vsock:2:1", "/nowhere/at/all"};
    char                     long_one[300];
    (void)state;
    unsetenv("NOTIFY_SOCKET");
    notify_supervisor(NOTICE_READY);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        setenv("NOTIFY_SOCKET", wrong[i], 1);
        notify_supervisor(NOTICE_READY);
    }
    memset(long_one, '/', sizeof long_one - 1);
    long_one[sizeof long_one - 1] = '\0';
    setenv("NOTIFY_SOCKET", long_one, 1);
    notify_supervisor(NOTICE_READY);
    unsetenv("NOTIFY_SOCKET");
}

static uint64_t
watched(const char *pid, const char *us)
{
    unsetenv("WATCHDOG_PID");
    unsetenv("WATCHDOG_USEC");
    if (pid)
        setenv("WATCHDOG_PID", pid, 1);
    if (us)
        setenv("WATCHDOG_USEC", us, 1);
    return notify_watchdog_ms();
}

/* Broken when systemd ends a broker that lives, since it was not told so in time. */
static void
the_watchdog_is_that_of_this_process(void **state)
{
    char me[20];
    (void)state;
    snprintf(me, sizeof me, "%d", (int)getpid());
    assert_int_equal(watched(me, "30000000"), 30000);
    assert_int_equal(watched(NULL, "30000000"), 30000);
    assert_int_equal(watched("1", "30000000"), 0);
    assert_int_equal(watched("x", "30000000"), 0);
    assert_int_equal(watched(me, "soon"), 0);
    assert_int_equal(watched(me, NULL), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(systemd_hears_how_it_fares, listen_there, close_it),
        cmocka_unit_test(without_a_listener_nothing_happens),
        cmocka_unit_test(the_watchdog_is_that_of_this_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* host_name.c - waits at the start until the name in --host resolves to an address.
 *
 * A broker may start before its DNS entry exists. It then waits instead of failing, and logs the
 * reason from time to time. It also warns if the name resolves to a loopback address, which other
 * machines cannot reach. */
#include "server/server.h"

#include "base/host.h"
#include "base/trace.h"
#include "io/clock.h"

#include <signal.h>
#include <unistd.h>

enum { WARN_EVERY_TRIES = 60 };

/* Nothing is open yet, so the process can exit at once. The handler is needed because process 1 of
 * a container does not receive SIGTERM without one. */
static void
exit_on_signal(int signum)
{
    (void)signum;
    _exit(0);
}

static bool
is_localhost(struct str host)
{
    return str_eq_nocase(host, STR("localhost")) || str_eq_nocase(host, STR("localhost.")) ||
           str_eq_nocase(host, STR("ip6-localhost")) || str_eq_nocase(host, STR("ip6-loopback"));
}

static void
warn_of_loopback(const struct config *c, const struct endpoint *e)
{
    struct endpoint number;
    char            text[ENDPOINT_TEXT_BYTES];
    if (!endpoint_is_loopback(e) || is_localhost(str_of(c->host)) ||
        endpoint_parse(str_of(c->host), c->port, &number) == ERR_OK)
        return;
    endpoint_text(e, text);
    tracef(TRACE_WARN,
           "--host '%s' resolves to %s, which brokers on other machines cannot reach: correct the "
           "line with this name in /etc/hosts, or give --host an address",
           c->host, text);
}

struct name_wait {
    const struct config *config;
    unsigned             tries;
};

static void
warn_of_no_address(void *ctx, const char *why)
{
    struct name_wait *w = ctx;
    if (w->tries++ % WARN_EVERY_TRIES == 0)
        tracef(TRACE_WARN,
               "--host '%s' has no address yet (%s): the broker starts when it has one. Correct "
               "the name, or add it to the DNS or to /etc/hosts",
               w->config->host, why);
}

struct endpoint
server_await_name(const struct config *c)
{
    struct str             host    = str_of(c->host);
    struct endpoint        e       = {0};
    struct name_wait       waiting = {.config = c};
    const struct sigaction exits   = {.sa_handler = exit_on_signal},
                           ignores = {.sa_handler = SIG_IGN};
    struct sigaction term, interrupt, hangup;
    if (host.n == 0 || host_has_zone(host) || host_problem(host))
        return e;
    trace_set_levels(&c->trace);
    trace_set_format(c->trace_format, wall_now);
    sigaction(SIGTERM, &exits, &term);
    sigaction(SIGINT, &exits, &interrupt);
    sigaction(SIGHUP, &ignores, &hangup);
    resolve_wait(host, c->port, &e, warn_of_no_address, &waiting);
    sigaction(SIGTERM, &term, NULL);
    sigaction(SIGINT, &interrupt, NULL);
    sigaction(SIGHUP, &hangup, NULL);
    warn_of_loopback(c, &e);
    return e;
}

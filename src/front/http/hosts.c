#include "front/http/hosts.h"

#include "base/hash.h"
#include "base/limits.h"
#include "base/trace.h"
#include "front/http/origin.h"

#include <arpa/inet.h>
#include <string.h>

/* Returns the host part of "name:port" or "[::1]:port", where the port is optional, without the
 * trailing dot of a fully qualified name.  Some health checks send an IPv6 address without
 * brackets, and then also without a port. */
static struct str
host_without_port(struct str host)
{
    if (host.n > 0 && host.p[0] == '[')
        return str_cut(host, 0, str_index(host, ']') + 1);
    struct str name = str_cut(host, 0, str_index(host, ':'));
    struct str port = str_cut(host, name.n + 1, host.n);
    if (str_index(port, ':') < port.n)
        return host;
    return name.n > 1 && name.p[name.n - 1] == '.' ? str_cut(name, 0, name.n - 1) : name;
}

static bool
item_matches(struct str item, struct str name)
{
    if (!str_starts(item, STR("*.")))
        return str_eq_nocase(item, name);
    struct str end = str_cut(item, 1, item.n);
    return name.n > end.n && str_eq_nocase(str_cut(name, name.n - end.n, name.n), end);
}

static bool
is_listed(struct str list, struct str name)
{
    struct str item;
    while (str_next_item(&list, &item))
        if (item_matches(item, name))
            return true;
    return false;
}

static bool
is_address(struct str name)
{
    char            text[INET6_ADDRSTRLEN] = {0};
    struct in6_addr any;                 /* large enough for IPv4 and IPv6 */
    if (name.n >= 2 && name.p[0] == '[') /* host_without_port() has kept the closing bracket */
        name = str_cut(name, 1, name.n - 1);
    if (name.n >= sizeof text)
        return false;
    memcpy(text, name.p, name.n);
    return inet_pton(AF_INET, text, &any) == 1 || inet_pton(AF_INET6, text, &any) == 1;
}

bool
hosts_is_known(struct str own, struct str list, struct str host)
{
    struct str name = host_without_port(host);
    return name.n == 0 || str_eq_nocase(name, STR("localhost")) ||
           str_eq_nocase(name, host_without_port(own)) || is_address(name) || is_listed(list, name);
}

bool
hosts_is_named_by_origin(struct str host, struct str origin)
{
    const struct str scheme[] = {STR("http://"), STR("https://")};
    for (size_t i = 0; i < 2; i++)
        if (str_starts(origin, scheme[i]) &&
            str_eq_nocase(str_cut(origin, scheme[i].n, origin.n), host))
            return host.n > 0;
    return false;
}

bool
hosts_is_same_origin(struct str own, struct str list, struct str host, struct str origin)
{
    return hosts_is_named_by_origin(host, origin) && hosts_is_known(own, list, host);
}

void
hosts_log_unknown(struct hosts_logged *logged, struct str host)
{
    char       lower[HOST_BYTES_MAX];
    struct str name = str_cut(host_without_port(host), 0, sizeof lower);
    if (logged->count > HOSTS_LOGGED_MAX)
        return;
    for (size_t i = 0; i < name.n; i++)
        lower[i] = (char)(name.p[i] >= 'A' && name.p[i] <= 'Z' ? name.p[i] | 0x20 : name.p[i]);
    uint64_t hash = hash64((struct str){(const uint8_t *)lower, name.n});
    for (uint32_t i = 0; i < logged->count; i++)
        if (logged->hash[i] == hash)
            return;
    if (logged->count++ == HOSTS_LOGGED_MAX) {
        tracef(TRACE_INFO,
               "clients use even more names for this broker: no more of them are logged");
        return;
    }
    logged->hash[logged->count - 1] = hash;
    name                            = str_cut(name, 0, HOST_SHOWN_MAX);
    tracef(TRACE_INFO,
           "a client addressed this broker as '%.*s'. List the broker's names in the option "
           "allowed-hosts, so that all others are refused: a web page could use them to reach the "
           "broker",
           STR_ARG(name));
}

/* ---- the option ---- */

static bool
is_name(struct str s)
{
    for (size_t i = 0; i < s.n; i++) {
        uint8_t b = s.p[i], low = b | 0x20;
        bool    inner = i > 0 && i + 1 < s.n && (b == '.' || b == '-');
        if (!inner && b != '_' && !(b >= '0' && b <= '9') && !(low >= 'a' && low <= 'z'))
            return false;
    }
    return s.n > 0 && s.n <= HOST_BYTES_MAX;
}

static const char *
item_problem(struct str s)
{
    if (str_eq(s, STR("*")))
        return "list the hosts, or *.x.org for all names below x.org: * alone would let any web "
               "page in";
    if (str_starts(s, STR("*.")))
        s = str_cut(s, 2, s.n);
    if (!is_name(s))
        return "write a name like x.org or *.x.org (xn--... if it is not ASCII), without scheme, "
               "port and path; addresses are always allowed";
    return NULL;
}

const char *
hosts_problem(struct str list)
{
    struct str  one;
    const char *wrong = NULL;
    while (!wrong && str_next_item(&list, &one))
        wrong = item_problem(one);
    return wrong;
}

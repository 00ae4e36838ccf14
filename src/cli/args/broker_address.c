#include "cli/args/broker_address.h"

#include "base/host.h"

#include <stdio.h>
#include <string.h>

/* Splits "localhost:3001" or "[::1]:3001" into host and port; the port keeps its colon.  An IPv6
 * address without brackets has no port. */
static void
split_host_port(struct str s, struct str *host, struct str *port)
{
    size_t close = s.n > 0 && s.p[0] == '[' ? str_index(s, ']') : s.n;
    size_t colon = str_index(s, ':');
    if (close < s.n)
        colon = close + 1;
    else if (str_index(str_cut(s, colon + 1, s.n), ':') < s.n - colon - 1 && colon < s.n)
        colon = s.n;
    *host = close < s.n ? str_cut(s, 1, close) : str_cut(s, 0, colon);
    *port = str_cut(s, colon, s.n);
}

/* Removes the scheme from the front of a URL.  It also removes a trailing "/" or "/#history", which
 * a browser shows for the broker's web page.  Other MQTT brokers have a separate port for MQTT, so
 * mqtt:// without a port means 1883.  Returns NULL, or an error text. */
static const char *
strip_scheme(struct str *s, struct broker_address *address)
{
    static const struct {
        const char *name;
        bool        tls;
        uint16_t    port;
    } scheme[] = {{"http://", false, 0}, {"https://", true, 0},    {"mqtt://", false, 1883},
                  {"ws://", false, 0},   {"mqtts://", true, 8883}, {"wss://", true, 0}};
    *address   = (struct broker_address){0};
    if (!str_holds(*s, STR("://")))
        return NULL;
    for (size_t i = 0; i < sizeof scheme / sizeof *scheme; i++) {
        struct str name = str_of(scheme[i].name);
        if (!str_eq_nocase(str_cut(*s, 0, name.n), name))
            continue;
        address->tls         = scheme[i].tls;
        address->scheme_port = scheme[i].port;
        *s                   = str_cut(*s, name.n, s->n);
        if (str_index(*s, '@') < s->n)
            return "leave out the login: give --user NAME and set HEARSAY_PASSWORD";
        size_t     slash = str_index(*s, '/');
        struct str path  = str_cut(*s, slash, s->n);
        *s               = str_cut(*s, 0, slash);
        return path.n <= 1 || str_starts(path, STR("/#"))
                   ? NULL
                   : "leave out what is behind host and port";
    }
    return "a broker's URL begins with http://, https://, mqtt:// or mqtts://";
}

const char *
broker_address_parse(struct str s, struct broker_address *address)
{
    struct str  host, port;
    uint64_t    n     = 0;
    const char *wrong = strip_scheme(&s, address);
    if (wrong)
        return wrong;
    split_host_port(s, &host, &port);
    if (host.n == 0 || host.n >= sizeof address->host)
        return "the host is missing, or too long: write host:port";
    for (size_t i = 0; i < host.n; i++)
        if (host.p[i] <= ' ' || strchr("/@?#,;\"", host.p[i]))
            return "that is not a host: write host:port, such as localhost:3001, and a comma "
                   "between several";
    if (host_problem(host))
        return host_problem(host);
    if (port.n > 0 &&
        (port.p[0] != ':' || !str_to_u64(str_cut(port, 1, port.n), &n) || n == 0 || n > UINT16_MAX))
        return "the port must be a number from 1 to 65535";
    snprintf(address->host, sizeof address->host, "%.*s", STR_ARG(host));
    address->port = (uint16_t)n;
    return NULL;
}

const char *
broker_address_text(const struct broker_address *address, char text[BROKER_ADDRESS_TEXT_BYTES])
{
    uint16_t port = address->port > 0 ? address->port : address->scheme_port;
    int      n =
        snprintf(text, BROKER_ADDRESS_TEXT_BYTES, strchr(address->host, ':') ? "%s[%s]" : "%s%s",
                 address->tls ? "https://" : "", address->host);
    if (port > 0)
        snprintf(text + n, BROKER_ADDRESS_TEXT_BYTES - (size_t)n, ":%u", port);
    return text;
}

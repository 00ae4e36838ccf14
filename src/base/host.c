#include "base/host.h"

enum { PARTS = 4 };

/* Returns true if inet_aton() would read `s` as a number: digits, or 0x and hex digits. */
static bool
is_number(struct str s)
{
    bool hex = s.n > 2 && s.p[0] == '0' && (s.p[1] | 0x20) == 'x';
    for (size_t i = hex ? 2 : 0; i < s.n; i++) {
        uint8_t b = s.p[i] | 0x20;
        if (!(s.p[i] >= '0' && s.p[i] <= '9') && !(hex && b >= 'a' && b <= 'f'))
            return false;
    }
    return s.n > 0;
}

static bool
is_plain_byte(struct str s)
{
    uint64_t n;
    return str_to_u64(s, &n) && n <= UINT8_MAX && (s.n == 1 || s.p[0] != '0');
}

/* Returns true for a number that is too large to be an address.  Some containers have such a host
 * name. */
static bool
is_numeric_name(struct str s)
{
    uint64_t n;
    return s.n > 0 && s.p[0] != '0' && (!str_to_u64(s, &n) || n > UINT32_MAX);
}

const char *
host_problem(struct str host)
{
    if (str_holds(host, STR("://")))
        return "write a broker as host:port, without a scheme such as http://";
    if (str_eq(host, STR("*"))) /* the resolver would take it for this machine */
        return "* is not a host: name one machine; a broker listens at all addresses with --bind "
               "0.0.0.0";
    bool     plain = true, loopback = str_starts(host, STR("127."));
    unsigned parts = 0;
    for (struct str rest = host; rest.n > 0; parts++) {
        size_t     dot  = str_index(rest, '.');
        struct str part = str_cut(rest, 0, dot);
        if (!is_number(part))
            return NULL;
        plain = plain && is_plain_byte(part);
        rest  = str_cut(rest, dot + 1, rest.n);
    }
    if (parts == 0 || (parts == 1 && is_numeric_name(host)))
        return NULL;
    if (parts == 1)
        return "a number alone is not a host: write host:port, such as localhost:3001";
    return plain && (parts == PARTS || (loopback && parts < PARTS))
               ? NULL
               : "an IPv4 address is four numbers up to 255, without leading zeros, such as "
                 "192.168.1.10";
}

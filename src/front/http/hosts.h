/* hosts.h - checks the Host header of a request against the option allowed-hosts.
 *
 * The owner of a web page can point the page's DNS name at a broker's address ("DNS rebinding").  A
 * browser then treats the broker as part of the page's own origin, and the page could read all
 * messages.  But the browser still sends the page's name as Host, so the broker can refuse names
 * that it does not know.
 *
 * If the option is not set, the broker logs an unknown name instead of refusing it.  Even then, a
 * page at such a name does not pass hosts_is_same_origin().  Requests for /peer, the path at which
 * other brokers connect, may use any name.
 *
 * In the functions below, `list` is the value of the option, `own` is the broker's own host name,
 * and `host` is the Host header as it arrived, with or without a port. */
#ifndef FRONT_HTTP_HOSTS_H
#define FRONT_HTTP_HOSTS_H

#include "base/str.h"

enum {
    HOSTS_LOGGED_MAX = 32,  /* the most unknown names that are logged */
    HOST_SHOWN_MAX   = 100, /* a name is cut to this many bytes in the log and in errors */
};

/* The unknown names that were logged already.  Start with all zeros; there is nothing to free. */
struct hosts_logged {
    uint64_t hash[HOSTS_LOGGED_MAX];
    uint32_t count; /* entries in `hash`; HOSTS_LOGGED_MAX + 1 once logging has ended */
};

/* Validates a value for the option: a comma-separated list in which each item is a name, or
 * "*.name" for all names that end in ".name".  An item has no scheme or port, and "*" alone is not
 * allowed.  Spaces around an item, and empty items, are ignored.  Returns NULL if the list is valid
 * or empty, or else a static sentence that says what to write instead. */
const char *hosts_problem(struct str list);

/* Returns true if `host` is empty, an IP address, "localhost", `own`, or matched by `list`.  The
 * port, a trailing dot and the case of letters are ignored.  An empty `list` matches nothing: it is
 * the caller that serves unknown names when the option is not set.
 *
 * An IPv6 address counts with or without brackets.  The function does not validate `host` or its
 * port, so even "localhost:x" and ":80" are known. */
bool hosts_is_known(struct str own, struct str list, struct str host);

/* Returns true if the request comes from a page at the same host as the request itself, such as the
 * broker's own page or one that a proxy serves beside it.  That is the case if the Origin header
 * `origin` is "http://" or "https://", in lower case, followed by `host` including its port.  The
 * host is compared as text, ignoring case, so "x.org" and "x.org:80" differ.  Returns false if
 * `host` is empty. */
bool hosts_is_named_by_origin(struct str host, struct str origin);
/* Also requires that `host` passes hosts_is_known(), which rules out a rebound name. */
bool hosts_is_same_origin(struct str own, struct str list, struct str host, struct str origin);

/* Logs that a client used the unknown name `host`, with the advice to set the option, and remembers
 * the name in *logged.  Each name is logged once, whatever its port or case.  After
 * HOSTS_LOGGED_MAX names, the next new name causes one last line, which says that no more are
 * logged. */
void hosts_log_unknown(struct hosts_logged *logged, struct str host);

#endif

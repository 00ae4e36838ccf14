/* hosts.h - the names by which clients ask for a broker: the Host of a request against the option
 * allowed-hosts.
 *
 * A web page whose name its owner points at a broker's address ("DNS rebinding") is of the same
 * origin as the broker for a browser, and could read all that is here.  Its name gives it away. */
#ifndef FRONT_HTTP_HOSTS_H
#define FRONT_HTTP_HOSTS_H

#include "base/str.h"

enum {
    HOSTS_LOGGED_MAX = 32, /* names in the log: after so many, no more are told */
    HOST_SHOWN_MAX   = 100,
};

/* Names that were told already. */
struct hosts_logged {
    uint64_t hash[HOSTS_LOGGED_MAX];
    uint32_t count;
};

/* What is wrong with a comma list for the option, and what to write instead; NULL: nothing.  Each
 * item is a name, or "*.name" for all names that end so. */
const char *hosts_problem(struct str list);

/* Is the Host of a request, as it came, an address, localhost, `own`, in the list, or empty? */
bool hosts_is_known(struct str own, struct str list, struct str host);

/* Is the page with this Origin at the very name or address that was asked for, as a page of the
 * broker is, or one that a proxy serves beside it?  And is that no name that the page's owner can
 * point here? */
bool hosts_is_same_origin(struct str own, struct str list, struct str host, struct str origin);

/* Log a name that is unknown while the option is not set; once each. */
void hosts_log_unknown(struct hosts_logged *logged, struct str host);

#endif

/* host.h - detects mistyped host names that the resolver would silently accept.
 *
 * The system's resolver accepts abbreviated and octal IPv4 addresses (inet_aton(3)).  It reads 3001
 * as 0.0.11.185, 10.1.5 as 10.1.0.5, and 192.168.1.010 as 192.168.1.8.  A user who types one of
 * these meant a port, forgot a part, or padded with zeros, and would connect to a stranger's
 * machine. */
#ifndef BASE_HOST_H
#define BASE_HOST_H

#include "base/str.h"

/* Returns NULL if `host` is acceptable, and otherwise a static message for the user.  It rejects
 * URLs, "*", and numbers that are not a complete decimal IPv4 address.  Short loopback addresses
 * such as 127.1 are accepted, and so is a single number that is too large to be an address.  Other
 * names are not checked. */
const char *host_problem(struct str host);

#endif

/* host.h - detects mistyped host names that the resolver would silently accept.
 *
 * The system's resolver accepts abbreviated and octal IPv4 addresses (inet_aton(3)).  It reads 3001
 * as 0.0.11.185, 10.1.5 as 10.1.0.5, and 192.168.1.010 as 192.168.1.8.  A user who types one of
 * these meant a port, forgot a part, or padded with zeros, and would connect to a stranger's
 * machine. */
#ifndef BASE_HOST_H
#define BASE_HOST_H

#include "base/str.h"

/* Checks a host name or address without its port; nothing is resolved.  Returns NULL if `host` is
 * acceptable, and otherwise a static message for the user.  The function rejects:
 *
 *     - a URL, that is, any text with "://"
 *     - "*"
 *     - a number, or numbers separated by dots, unless they are a complete IPv4 address: four
 *       decimal numbers up to 255, without leading zeros
 *
 * Three forms are accepted nevertheless, if they have no leading zeros: a short loopback address
 * such as 127.1, whose numbers are at most 255; a single decimal number above 4294967295, which
 * some containers have as their name; and a single decimal number followed by a dot.  All other
 * text is accepted, including an empty `host`. */
const char *host_problem(struct str host);

#endif

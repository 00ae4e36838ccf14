/* releases.h - lets a request check that all members of the cluster know what it would store.
 *
 * An older member skips a record that it does not know, and the brokers then disagree for good.  So
 * a member also counts while it is away.  server/sections/older.h says how a broker remembers the
 * releases of its members.  With the engine `jetstream`, brokers store nothing and come and go
 * freely, so only the running ones count. */
#ifndef FRONT_RELEASES_H
#define FRONT_RELEASES_H

#include "core/types/types_release.h"

struct cluster_member;
struct server;

/* Returns the release that the member runs, or ran when it was last seen.  It is RELEASE_UNKNOWN if
 * this broker has neither met the member nor a record of it. */
enum release_number server_member_release(const struct server *s, const struct cluster_member *m);
/* Returns the name of that release for people, such as "0.5.0", or "" if it is unknown.  Brokers
 * tell each other only what they can do, so 0.5.1 would be named "0.5.0" as well. */
const char *server_member_version(const struct server *s, const struct cluster_member *m);

/* Returns NULL if all members run the release `needed` or a later one.  Otherwise it returns an
 * error message that names the first member that is or may be older, and says what to do.  The
 * message is valid until the next call of either function. */
const char *server_find_older_member(const struct server *s, enum release_number needed);
/* Does the same, but accepts a member whose release is unknown.  Use it only for requests that
 * 0.4.0 accepts beside such a member, and for records that an older member may safely ignore. */
const char *server_find_known_older_member(const struct server *s, enum release_number needed);

#endif

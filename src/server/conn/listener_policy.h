/* listener_policy.h - what a listener demands of its clients (docs/operation/LISTENERS.md).
 *
 * The main port, the ports of --listen and the local administrator's socket share one policy, which
 * comes from the broker's options.  Each section [listener "NAME"] has a policy of its own, for
 * which these options are the defaults.  A connection points to its listener's policy, and SIGHUP
 * changes the policies in place. */
#ifndef SERVER_CONN_LISTENER_POLICY_H
#define SERVER_CONN_LISTENER_POLICY_H

#include "base/buf.h"
#include "server/conn/proxy_header.h"

struct config;
struct config_section;
struct server;

struct listener_policy {
    struct server *server;
    /* The section from which the listener was opened, or NULL for the main policy.  It owns the
     * texts below. */
    struct config_section *section;
    const char            *address;
    const char            *socket_path; /* NULL unless the address begins with "unix:" */
    unsigned               socket_mode;

    bool requires_tls, requires_certificate;
    bool has_certificate_login;    /* a client's certificate can replace its password */
    bool has_certificate_identity; /* only the certificate's common name decides the user */
    bool ignores_unknown_logins;
    bool is_for_operators; /* only users with a role; sections do not inherit this */
    bool allows_anonymous, expects_proxy_header;

    uint64_t messages_per_second, bytes_per_second; /* of each client; 0: no limit */

    struct proxy_networks trusted;
};

/* Sets all members of *out but `server`.  `section` is borrowed, and is NULL for the main policy.
 * Returns INVALID and appends one line to `problem` if the settings are wrong.  The address is not
 * looked up. */
MUST_USE enum err listener_policy_read(const struct config *c, struct config_section *section,
                                       struct listener_policy *out, struct buf *problem);

#endif

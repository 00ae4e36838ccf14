/* keepalived.h - sets up keepalived, which moves the option shared-address to the best broker.
 *
 * All machines have the same configuration.  Each asks its broker two questions every second, and
 * announces the sum of the answers as its priority in VRRP (RFC 5798):
 *
 *     160  accepts publishes, and is ready
 *     110  accepts publishes, but still lacks history
 *      60  is ready only for readers: its disk is full, and no other broker is ready
 *      10  neither, or does not answer
 *
 * A machine takes the address only from one with a lower priority.  So a broker that comes back
 * does not disconnect the devices again.  A failed check never makes a machine give the address up
 * by itself, because its broker may still be the best one.
 *
 * We own /etc/keepalived/hearsay.conf.  keepalived.conf belongs to the operator: we create it if it
 * is missing or empty, and otherwise only require that it includes our file.
 *
 * Functions print the reason when they fail. */
#ifndef CLI_INIT_KEEPALIVED_H
#define CLI_INIT_KEEPALIVED_H

#include "cli/init/change.h"
#include "cli/init/draft.h"
#include "io/resolve.h"

#define KEEPALIVED_FILE "/etc/keepalived/hearsay.conf"
#define KEEPALIVED_RESTART "sudo systemctl restart keepalived"

/* A zeroed struct has changed nothing. */
struct keepalived {
    struct change change;
    bool          needs_restart;
};

/* Returns true if this machine has the address `own`, and `other` is in the same network. */
bool keepalived_is_same_network(const struct endpoint *own, const struct endpoint *other);
/* Writes the files for the options in `d`, unless these have no shared address. */
bool keepalived_set_up(struct keepalived *k, struct draft *d, const struct place *p);
/* Unless `keeps` is true, undoes what keepalived_set_up() has written. */
void keepalived_finish(struct keepalived *k, bool keeps);

#endif

/* certificate.h - gives a broker TLS with an authority of its own, and keeps its devices working.
 *
 * The certificate of each broker has all names of the first one's, because devices that fail over
 * keep the name with which they connect.  A certificate that another authority has signed is never
 * replaced.  Functions work in the broker's folder, and print the reason when they fail. */
#ifndef CLI_INIT_CERTIFICATE_H
#define CLI_INIT_CERTIFICATE_H

#include "cli/access/tls.h"
#include "cli/init/bundle.h"
#include "cli/init/change.h"

/* The first line of a configuration that has come with an invitation begins with this text. */
#define INVITED_BY "# 'hearsay join' replaces this file. Its options come from the broker "

/* Returns the folder with the authority that has signed the broker's certificate and with its
 * private key, or NULL. */
const char *certificate_find_authority(struct draft *d);
/* Adds the options for a new certificate, and port 8883.  It writes no file. */
void certificate_add_options(struct draft *d);
/* Makes or renews the certificate that the options name.  It is valid for the broker's host, the
 * names that it had, and `aliases`, which may be NULL.  Returns all names, or NULL. */
const char *certificate_write(struct draft *d, struct change *c,
                              const struct option_value *aliases);
/* Adds a certificate for another broker to the bundle, and names it in the options. */
bool certificate_bundle(struct bundle *b, const struct place *p, const char *host);

/* Runs `hearsay init --add-tls`. */
bool certificate_add_to_broker(struct place *p, const struct option_value *aliases);

#endif

/* listener.h - works out where one of Mosquitto's listeners listens, and whom it admits. */
#ifndef CLI_MOSQUITTO_LISTENER_H
#define CLI_MOSQUITTO_LISTENER_H

#include "cli/mosquitto/conf.h"

/* A file that a directive names.  Both members are NULL if the file plays no part. */
struct named_file {
    struct directive *source;
    const char       *path;
};

struct mosquitto_listener {
    struct directive *section;
    const char       *address; /* as Hearsay writes it */
    unsigned          port;    /* 0 for a Unix socket */
    struct named_file cert, key, cafile, capath, crl;
    struct named_file passwords, acls; /* both are the plugin's file if `is_dynamic` */
    bool              is_dynamic;
    bool              needs_certificate;
    bool uses_identity; /* the certificate names the user, and no password is checked */
    bool uses_name_as_id;
    bool allows_anonymous;
};

/* Returns true if Mosquitto opens its default listener. */
bool listener_has_default(const struct mosquitto_conf *c);
/* Fills `l` from the directives of `section`.  Returns NULL, or why the listener has to be left
 * out, as words that follow "because". */
const char *listener_read(struct mosquitto_listener *l, const struct mosquitto_conf *c,
                          struct directive *section);

#endif

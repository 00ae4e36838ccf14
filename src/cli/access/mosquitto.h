/* mosquitto.h - users out of Mosquitto's password_file and acl_file (mosquitto.conf(5)).
 *
 * What Hearsay cannot keep is refused with its line, and then nothing is to be imported.  In an
 * acl_file, topics before the first `user` are those of callers without a login; patterns are those
 * of every user. */
#ifndef CLI_ACCESS_MOSQUITTO_H
#define CLI_ACCESS_MOSQUITTO_H

#include "base/arena.h"
#include "base/map.h"
#include "cli/access/user.h"

struct mosquitto_user {
    struct user_change     change; /* hash NULL: the password_file does not have it */
    struct mosquitto_user *next;   /* in the order of the files */
};

struct mosquitto {
    struct arena           arena; /* of all that follows */
    struct map             by_name;
    struct mosquitto_user *first, **end;
    size_t                 count;
    unsigned               problems; /* lines that were refused: the reasons were said */
};

void mosquitto_init(struct mosquitto *m);
void mosquitto_fini(struct mosquitto *m);
/* `file` names them in messages; `text` is copied. */
void mosquitto_read_passwords(struct mosquitto *m, const char *file, struct str text);
/* Once, after the passwords.  All users have lists then. */
void mosquitto_read_acls(struct mosquitto *m, const char *file, struct str text);

#endif

/* config_users.h - parses the sections [user "NAME"] of the configuration file.
 *
 * An engine that stores no users (jetstream) takes them from the file:
 *
 *     [user "lamp"]
 *     hash = sha256:...
 *     role = monitor
 *     publish = lamps/#          one line for each filter
 *
 * A section without lines defines a user without rights; an empty [user "anonymous"] is the way to
 * shut out callers without a login. The INI library, inih, does not report empty sections, so this
 * module parses the section headers itself. */
#ifndef SERVER_CONFIG_CONFIG_USERS_H
#define SERVER_CONFIG_CONFIG_USERS_H

#include "base/str.h"

#define CONFIG_USER_SECTION "\1u" /* the section name that inih sees instead of [user "NAME"] */

struct user;

struct config_users {
    struct user **at; /* holds one reference to each user; a user's id is the hash of its name */
    uint32_t      count;
};

/* Returns whether the line begins like the header of a user section, even a malformed one. */
bool config_users_is_header(struct str line);
/* Parses a section header and adds its user, without a secret or rights. Returns NULL on success,
 * or else an error message for people. */
const char *config_users_begin_section(struct config_users *u, struct str line);
/* Applies the line `name = value` to the user of the last header. Returns NULL on success, or else
 * an error message for people. */
const char *config_users_add_line(struct config_users *u, struct str name, struct str value);
/* Drops all users and leaves `u` empty. */
void config_users_free(struct config_users *u);
/* Logs a warning if a filter contains %c. Clients choose their own ids, so %c does not keep them
 * apart. */
void config_users_warn(const struct config_users *u);

#endif

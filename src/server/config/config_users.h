/* config_users.h - the sections [user "NAME"] of the configuration file, for an engine that stores
 * no users.
 *
 *     [user "lamp"]
 *     hash = sha256:...
 *     role = monitor
 *     publish = lamps/#          a line for each filter
 *
 * A section without lines is a user who may do nothing: that is how "anonymous" shuts strangers
 * out.  inih tells of no such section, so the heads are read here. */
#ifndef SERVER_CONFIG_CONFIG_USERS_H
#define SERVER_CONFIG_CONFIG_USERS_H

#include "base/str.h"

#define CONFIG_USER_SECTION "\1u" /* what inih is given in the place of a head */

struct user;

struct config_users {
    struct user **at; /* one reference of each; the id of a user is the hash of its name */
    uint32_t      count;
};

bool config_users_is_header(struct str line);
/* These two return NULL, or what is wrong.  A line belongs to the last head. */
const char *config_users_begin_section(struct config_users *u, struct str line);
const char *config_users_add_line(struct config_users *u, struct str name, struct str value);
void        config_users_free(struct config_users *u);
/* Logs a warning if a filter has %c, which does not keep clients apart. */
void config_users_warn(const struct config_users *u);

#endif

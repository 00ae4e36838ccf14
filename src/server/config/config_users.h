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
 * shut out callers without a login.
 *
 * The functions copy the texts that they keep. The error messages that they return are static
 * strings. */
#ifndef SERVER_CONFIG_CONFIG_USERS_H
#define SERVER_CONFIG_CONFIG_USERS_H

#include "base/str.h"

struct user;

struct config_users {
    struct user **at; /* holds one reference to each user; a user's id is the hash of its name */
    uint32_t      count;
    uint32_t      kept_count; /* the last users, which reload-guard keeps from an earlier file */
};

/* Adds a user without a secret or rights. Returns NULL, or an error message for people. */
const char *config_users_begin_section(struct config_users *u, struct str name);
/* Applies the line `name = value` to the user that was added last. `name` is one of these, in upper
 * or lower case:
 *
 *     hash                 the hash of the user's secret; replaces an earlier one
 *     role                 "admin", "viewer", "monitor", or empty; replaces an earlier one
 *     publish, subscribe   adds one filter to that list, which holds up to USER_FILTERS_MAX
 *     deny-publish, deny-subscribe   likewise
 *
 * Returns NULL, or an error message for people if the name is unknown or the value is invalid. */
const char *config_users_add_line(struct config_users *u, struct str name, struct str value);
/* Adds a user of an earlier file, for reload-guard. */
void config_users_keep(struct config_users *u, struct user *user);
/* Returns the user "anonymous", or NULL. */
struct user *config_users_anonymous(const struct config_users *u);
struct str   config_users_name(const struct config_users *u, uint32_t index);
/* Calls add() for the role, the hash and each filter of one user, with their names in the file. */
void config_users_list(const struct config_users *u, uint32_t                           index,
                       void (*add)(void *ctx, struct str name, struct str value), void *ctx);
/* Drops all users and leaves `u` empty. */
void config_users_free(struct config_users *u);
/* Logs one warning if any user has a filter with %c, the placeholder for the MQTT client id. A
 * client chooses its own id, so such a filter does not keep one client out of another's topics. */
void config_users_warn(const struct config_users *u);

#endif

/* users.h - reads users from Mosquitto's password_file, acl_file and dynamic-security.json.
 *
 * The result is one list of users, each with a password hash and topic filters.  The acl_file
 *
 *   user lamp
 *   topic write lamps/hall
 *   pattern read inbox/%u
 *
 * lets "lamp" publish to lamps/hall, and lets every named user subscribe to inbox/%u.  `topic`
 * lines before the first `user` line go to the user "anonymous", which stands for clients without a
 * login.  "anonymous" also gets the `pattern` lines that do not contain %u.
 *
 * A user or an allow rule that Hearsay cannot express is left out, as a gap (findings.h).  Such a
 * deny rule is an error, and the caller must use nothing after an error. */
#ifndef CLI_MOSQUITTO_USERS_H
#define CLI_MOSQUITTO_USERS_H

#include "base/map.h"
#include "cli/access/user.h"
#include "cli/mosquitto/findings.h"

struct mosquitto_user {
    struct user_change     change;     /* `hash` is NULL if the user has no password */
    struct mosquitto_user *next;       /* the next user, in the order of the files */
    struct acl_line       *lines;      /* private to acl.c */
    struct membership     *groups;     /* private to dynamic.c */
    bool                   is_skipped; /* private to user_import.c */
};

struct mosquitto_users {
    struct findings *findings; /* owns the users and their strings */
    struct map       by_name;
    /* The list of users, and the link at which the next user will be appended. */
    struct mosquitto_user *first, **end;
    size_t                 count;
    /* The caller may set these two before it reads a file. */
    bool is_strict;       /* a line that is left out is an error, not a gap */
    bool uses_name_as_id; /* use_username_as_clientid: %c means the same as %u */
};

/* Prepares an empty list.  `m` points into itself, so do not copy or move it afterwards. */
void mosquitto_users_init(struct mosquitto_users *m, struct findings *f);
void mosquitto_users_fini(struct mosquitto_users *m);
/* Returns the user with this name, or NULL. */
struct mosquitto_user *mosquitto_users_find(const struct mosquitto_users *m, struct str name);
/* Returns the user with this name, which is added without rights if it is new. */
struct mosquitto_user *mosquitto_users_add(struct mosquitto_users *m, struct str name);

static inline bool
mosquitto_user_is_anonymous(const struct mosquitto_user *u)
{
    return strcmp(u->change.name, USER_ANONYMOUS) == 0;
}

/* In the next three functions, `text` is the content of a file, and `file` is its name. */

/* Adds the users of a password_file, without rights. */
void mosquitto_read_passwords(struct mosquitto_users *m, const char *file, struct str text);
/* Gives all users the rights of an acl_file, and adds those that appear only there.  Call it at
 * most once, after mosquitto_read_passwords().  It marks all lists of filters as given (user.h),
 * also the empty ones. */
void mosquitto_read_acls(struct mosquitto_users *m, const char *file, struct str text);
/* Reads users and rights from a dynamic-security.json, instead of the other two files. */
void mosquitto_read_dynamic(struct mosquitto_users *m, const char *file, struct str text);

/* ---- for the readers of these files ---- */

/* Reports a line or a user that is left out. */
void mosquitto_users_leave_out(struct mosquitto_users *m, struct file_line at, const char *why);
/* Returns true if Hearsay can have a user with this name, and otherwise reports why not. */
bool mosquitto_users_check_name(struct mosquitto_users *m, struct file_line at, struct str name);
/* Applies `uses_name_as_id`, and reports users with more filters than a broker takes. */
void mosquitto_users_finish(struct mosquitto_users *m, const char *file);

#endif

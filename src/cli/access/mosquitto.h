/* mosquitto.h - reads users from Mosquitto's password_file and acl_file (mosquitto.conf(5)).
 *
 * `hearsay user import` uses this module to turn both files into one list of users, each with a
 * password hash and the topic filters for publishing and subscribing.  For example, the acl_file
 *
 *   user lamp
 *   topic write lamps/hall
 *   pattern read inbox/%u
 *
 * lets "lamp" publish to lamps/hall, and lets every named user subscribe to inbox/%u.  `topic`
 * lines before the first `user` line go to the user "anonymous", which stands for clients without a
 * login.  "anonymous" also gets the `pattern` lines that do not contain %u.
 *
 * Hearsay cannot express every rule of Mosquitto; it has no `deny`, for example.  The parser prints
 * such a line's number and the reason to standard error, counts the line in `problems`, and
 * continues.  The caller must import nothing unless `problems` is 0. */
#ifndef CLI_ACCESS_MOSQUITTO_H
#define CLI_ACCESS_MOSQUITTO_H

#include "base/arena.h"
#include "base/map.h"
#include "cli/access/user.h"

struct mosquitto_user {
    struct user_change     change; /* `hash` is NULL if the password_file lacks the user */
    struct mosquitto_user *next;   /* the next user, in the order of the files */
};

struct mosquitto {
    struct arena arena; /* owns the users and their strings */
    struct map   by_name;
    /* The list of users, and the link at which the next user will be appended. */
    struct mosquitto_user *first, **end;
    size_t                 count;    /* number of users */
    unsigned               problems; /* number of refused lines; the first 20 are printed */
};

/* Prepares an empty list.  `m` points into itself, so do not copy or move it afterwards. */
void mosquitto_init(struct mosquitto *m);
/* Frees all users and their strings. */
void mosquitto_fini(struct mosquitto *m);
/* Adds the users of a password_file to `m`.  `text` is the content of the file, and may be freed
 * after the call.  `file` is the name to show in error messages.  An empty file adds no users, and
 * is not a problem.  A file that is not UTF-8 text counts as one problem, and adds nothing.
 *
 * Each line must have the form "name:hash", with one of the hashes of io/secret.h ("$7$", "$6$" or
 * "sha256:").  A line is also refused if its name is empty, "anonymous", longer than
 * USER_NAME_BYTES_MAX, or already in `m`. */
void mosquitto_read_passwords(struct mosquitto *m, const char *file, struct str text);
/* Adds the rights from an acl_file to each user's `change.may`, and adds any users that appear only
 * in that file.  Call it at most once, after mosquitto_read_passwords(); `file` and `text` have the
 * same meaning as there.  A file that has no `user`, `topic` or `pattern` line at all counts as a
 * problem.
 *
 * If `problems` is 0 afterwards, both filter lists of every user are marked `is_given` (user.h),
 * even if they are empty.  The import therefore replaces the filters that a user already has at the
 * broker, and an empty list takes them all away. */
void mosquitto_read_acls(struct mosquitto *m, const char *file, struct str text);

#endif

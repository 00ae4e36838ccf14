/* user.h - declarations that the source files of `hearsay user` share.
 *
 * The command adds, changes, removes and lists the users of a cluster through the /users routes of
 * one broker (docs/reference/HTTP.md).  A user logs in either with a password that a person chose,
 * or with a random secret that the command generates.  The command hashes both, so the broker
 * receives only hashes.
 *
 *   user.c          parses the subcommands and their options
 *   user_broker.c   sends requests, and prints errors and warnings
 *   user_import.c   imports the users of Mosquitto; it is in cli/mosquitto/ */
#ifndef CLI_ACCESS_USER_H
#define CLI_ACCESS_USER_H

#include "cli/cli.h"
#include "cli/print/view.h"

#define USER_COMMAND "user"
#define USER_ANONYMOUS "anonymous" /* the user whose rights apply to clients without a login */

enum { USER_NAME_BYTES_MAX = 64, USER_FILTERS_MAX = 1000 };

/* Each user has lists of topic filters that allow publishing and subscribing, and that deny them.
 */
enum user_list { USER_PUBLISH, USER_SUBSCRIBE, USER_DENY_PUBLISH, USER_DENY_SUBSCRIBE, USER_LISTS };

struct user_filters {
    const char **at;
    unsigned     count;
    bool         is_given; /* if false, the broker keeps the user's current list */
};
/* A new user, or the changes to an existing one.  All strings are borrowed. */
struct user_change {
    /* `hash` is the hash of the password or of the generated secret (io/secret.h).  `role` is
     * "admin" (may do everything), "viewer" (may only look), "monitor" (may also see status,
     * metrics and $SYS/ topics), or "" for none.  A NULL hash or role keeps the current value. */
    const char         *name, *hash, *role;
    struct user_filters may[USER_LISTS]; /* indexed by enum user_list */
};

/* Appends a filter, which is borrowed, to the list.  user_change_fini() frees the lists. */
void user_filters_add(struct user_filters *f, const char *filter);
void user_change_fini(struct user_change *change);

/* Runs `hearsay user check NAME publish|subscribe TOPIC`, and returns the exit code. */
int user_check(const struct options *o);

/* Sends `change` to the broker, and waits for the answer.  Its strings must be valid UTF-8.  If
 * `add` is true, the broker creates the user, and otherwise it changes an existing one.
 *
 * Returns HEARSAY_OK on success.  The result is HEARSAY_REFUSED, with hearsay_http_status() 409,
 * if a user to add already exists, and with 404 if a user to change does not.  The function
 * prints nothing; user_fail() reports any failure. */
enum hearsay_status user_send(struct hearsay *h, const struct user_change *change, bool add);
/* Prints why the last request on `h` failed with `status`, and what to do about it.  Returns the
 * command's exit code. */
int user_fail(struct hearsay *h, enum hearsay_status status);
/* Prints the warnings in `all`, which is the broker's answer to GET /users, to standard error.
 * If clients without a login may still do everything, it adds a warning with the command that
 * ends this; `o` supplies that command's connection options. */
void user_print_warnings(const struct options *o, const struct view *all);
/* Requests GET /users and prints its warnings.  If the broker now demands a login, as it may
 * after a change of "anonymous", this prints how to log in instead.  Any other failure of the
 * request is ignored. */
void user_fetch_warnings(const struct options *o, struct hearsay *h);
/* Prints a command that a person can paste into a shell, and a newline, to standard error.  The
 * command consists of "hearsay user", the subcommand `what`, the user's `name`, the connection
 * and login flags of the current command line, and `rest`.  `name` and the values of the flags
 * are quoted for the shell.  `rest` is printed as it is, so it must be "" or begin with a space. */
void user_suggest_command(const struct options *o, const char *what, const char *name,
                          const char *rest);

/* Prints a warning if a filter of the user contains %c (the MQTT client id).  Such a filter does
 * not isolate clients from each other, because each client chooses its own id.  Returns true if it
 * has warned. */
bool user_warn_of_client_ids(const struct user_change *change);

/* Runs `hearsay user import`, and returns the exit code.  `passwords` and `acls` are the paths
 * of Mosquitto's password_file and acl_file; `acls` may be NULL.  `allows_anonymous` corresponds
 * to Mosquitto's option allow_anonymous.  `passwords` may also be a dynamic-security.json.  Users
 * without a password are added only if `adds_certificate_users` is true.
 *
 * If a file is unreadable or has a refused line, or if there are no users, nothing is sent and
 * the result is EXIT_USAGE.  Users that already exist are updated.  A failed request ends the
 * import and leaves the earlier users in place, so the command can be run again.  Without
 * `acls`, new users may publish and read everything.  Without `allows_anonymous`, the user
 * "anonymous" is added without rights, unless it exists. */
int user_import(const struct options *o, const char *passwords, const char *acls,
                bool allows_anonymous, bool adds_certificate_users);

#endif

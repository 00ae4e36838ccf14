/* credentials.h - finds the login with which a command connects to its broker.
 *
 * Everybody on the machine can read a command line, so these options never carry a password.  There
 * are two ways to log in:
 *
 *   --user NAME         the password is in HEARSAY_PASSWORD, or is typed at the terminal
 *   --credentials FILE  FILE has one line: name:password, or a secret from `hearsay user add`
 *
 * HEARSAY_PASSWORD without a user name or a file is taken as such a secret, too.  A line ending at
 * the end of that variable is removed.  If the rest is empty, or has CREDENTIALS_BYTES bytes or
 * more, the variable counts as unset.
 *
 * The variables HEARSAY_USER and HEARSAY_CREDENTIALS stand in for --user and --credentials, and
 * each flag overrides its variable.  If no file exists at the path in HEARSAY_CREDENTIALS, that
 * variable is ignored with a warning.  The password comes from the first of these that applies:
 *
 *  1. the file that the flag --credentials names
 *  2. HEARSAY_PASSWORD, if the flag --user is given
 *  3. the file that HEARSAY_CREDENTIALS names
 *  4. HEARSAY_PASSWORD
 *  5. the prompt, if there is a user name
 *
 * Container images and service files often set HEARSAY_USER to the Unix account that runs the
 * program.  So if that variable is the only hint of a login, it is ignored unless somebody types a
 * password at the prompt.  With the flag --credentials, the name in the variable is not used,
 * although a colon in that name is still an error. */
#ifndef CLI_ARGS_CREDENTIALS_H
#define CLI_ARGS_CREDENTIALS_H

#include "cli/args/options.h"
#include "hearsay.h"

/* The two options, for a command's table of options. */
#define CREDENTIALS_ROWS                                                                           \
    {"user", OPTION_TEXT, NULL, "NAME",                                                            \
     "log in as NAME; the password comes from HEARSAY_PASSWORD or a prompt"},                      \
    {                                                                                              \
        "credentials", OPTION_TEXT, NULL, "FILE",                                                  \
            "read the login from FILE: name:password, or a generated secret"                       \
    }

enum { CREDENTIALS_BYTES = 8192 };

/* A login.  Its strings point into the struct itself, so do not copy it.  There is nothing to
 * free. */
struct credentials {
    const char *user;     /* NULL if the login is a secret without a name, or absent */
    const char *password; /* the password or secret; NULL if there is no login */
    /* Storage for the strings above.  `user` may also point into the options. */
    char room[CREDENTIALS_BYTES];
};

/* Asks at the terminal for the password of `user`, without echo.  The result is in a static
 * buffer, and is valid until the next prompt, including one by credentials_read().  Returns NULL
 * if standard input or standard error is not a terminal, or if the input is empty or has
 * CREDENTIALS_BYTES bytes or more; it prints no error then.  The result has no final newline. */
const char *credentials_prompt(const char *user);
/* Overwrites `c` with the login in the file at `path`, without regard to any option or variable.
 * Prints an error and returns false if the file is unreadable, is in UTF-16, has a zero byte, does
 * not have exactly one line that is not blank, or has CREDENTIALS_BYTES bytes or more.  It also
 * does so if the file's mode gives any access to "others"; access for the group is allowed.  `c`
 * then holds no login.  `option` and `command` are the names to show in the error, such as
 * "--from-credentials" and "import". */
bool credentials_read_file(struct credentials *c, const char *path, const char *option,
                           const char *command);
/* Overwrites `c` with the login from the options and the environment, and prompts for a password
 * if a user name lacks one.  `o` must have the options of CREDENTIALS_ROWS, and must outlive
 * `c`.  `command` is the name to show in errors.  Having no login at all is a success.
 *
 * A user name can be given together with a file: by the flag --user, or by HEARSAY_USER if the file
 * comes from HEARSAY_CREDENTIALS.  A name in the file must then be the same.  If the file holds
 * only a secret, the login is the given name with that secret.
 *
 * Prints the reason and returns false if the chosen file is unusable (see credentials_read_file()),
 * if the two names differ, if the flag --user gets no password, or if the name from --user or
 * HEARSAY_USER contains a colon.  The command should then not use `c`, and exit with EXIT_USAGE.
 * If HEARSAY_USER is the only hint of a login, the call never fails: a name with a colon is
 * ignored. */
bool credentials_read(struct credentials *c, const struct options *o, const char *command);
/* Works like credentials_read(), but avoids a needless prompt.  If the only hint of a login is a
 * name in HEARSAY_USER and there is a terminal, it first sends GET /users to `broker`, a handle
 * without a login.  It then prompts only if the broker refuses that request with a status other
 * than 404.  Otherwise, even if the broker is unreachable, it succeeds without a login.  It does
 * not set the login on `broker`.  With a NULL `broker`, it is the same as credentials_read(). */
bool credentials_read_for(struct credentials *c, const struct options *o, const char *command,
                          struct hearsay *broker);

#endif

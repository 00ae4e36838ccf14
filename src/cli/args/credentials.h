/* credentials.h - finds the login with which a command connects to its broker.
 *
 * Everybody on the machine can read a command line, so these options never carry a password.  There
 * are two ways to log in:
 *
 *   --user NAME         the password is in HEARSAY_PASSWORD, or is typed at the terminal
 *   --credentials FILE  FILE has one line: name:password, or a secret from `hearsay user add`
 *
 * HEARSAY_PASSWORD without a user name is taken as such a secret, too.
 *
 * Both options can also be given as environment variables, and flags take precedence.  Container
 * images and service files often set HEARSAY_USER to the Unix account that runs the program.  That
 * variable is therefore ignored unless a password is set or typed as well. */
#ifndef CLI_ARGS_CREDENTIALS_H
#define CLI_ARGS_CREDENTIALS_H

#include "cli/args/options.h"
#include "hearsay.h"

/* The two options, for a command's table of options. */
#define CREDENTIALS_ROWS                                                                           \
    {"user", OPTION_TEXT, NULL, "NAME",                                                            \
     "log in as NAME; the password is in HEARSAY_PASSWORD, or asked for"},                         \
    {                                                                                              \
        "credentials", OPTION_TEXT, NULL, "FILE",                                                  \
            "log in with the line of FILE: name:password, or a generated secret"                   \
    }

enum { CREDENTIALS_BYTES = 4096 };

struct credentials {
    const char *user;     /* NULL if the login is a secret without a name, or absent */
    const char *password; /* the password or secret; NULL if there is no login */
    /* Storage for the strings above.  `user` may also point into the options. */
    char room[CREDENTIALS_BYTES];
};

/* Asks at the terminal for the password of `user`, without echo.  The result is valid until the
 * next call.  Returns NULL if there is no terminal, or if the input is empty or does not fit into
 * CREDENTIALS_BYTES. */
const char *credentials_prompt(const char *user);
/* Reads a login from the file at `path`, without regard to any option or variable.  If the file is
 * unreadable or malformed, or its mode gives access to other users, this prints an error and
 * returns false.  `option` and `command` are the names to show in that error. */
bool credentials_read_file(struct credentials *c, const char *path, const char *option,
                           const char *command);
/* Fills `c` from the options and the environment, and prompts for a password if a user name lacks
 * one.  Having no login at all is a success.  On an error, it prints the reason and returns false;
 * the command should then exit with EXIT_USAGE. */
bool credentials_read(struct credentials *c, const struct options *o, const char *command);
/* Works like credentials_read(), but avoids a needless prompt.  If the only hint of a login is a
 * name in HEARSAY_USER, it first sends a request to `broker`, and prompts only if the broker
 * restricts clients without a login. */
bool credentials_read_for(struct credentials *c, const struct options *o, const char *command,
                          struct hearsay *broker);

#endif

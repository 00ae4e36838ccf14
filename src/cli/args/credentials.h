/* credentials.h - who a command is to its broker.
 *
 * --user NAME with the password in HEARSAY_PASSWORD, or typed at the terminal, or --credentials
 * FILE, which has one line: name:password, or a secret that `hearsay user add` printed.  Flags win
 * over the environment, and no password stands on the command line, which everybody on the machine
 * can read.
 *
 * Images and service files set HEARSAY_USER to the account that runs the program.  So that variable
 * alone is no login: it counts only together with a password. */
#ifndef CLI_ARGS_CREDENTIALS_H
#define CLI_ARGS_CREDENTIALS_H

#include "cli/args/options.h"
#include "hearsay.h"

#define CREDENTIALS_ROWS                                                                           \
    {"user", OPTION_TEXT, NULL, "NAME",                                                            \
     "log in as NAME; the password is in HEARSAY_PASSWORD, or asked for"},                         \
    {                                                                                              \
        "credentials", OPTION_TEXT, NULL, "FILE",                                                  \
            "log in with the line of FILE: name:password, or a generated secret"                   \
    }

enum { CREDENTIALS_BYTES = 4096 };

struct credentials {
    const char *user;     /* NULL: there is a secret alone, or nothing */
    const char *password; /* NULL: no login */
    char        room[CREDENTIALS_BYTES];
};

/* What somebody types at the terminal, unseen.  NULL: there is no terminal, or it was nothing, or
 * too much; until the next call. */
const char *credentials_prompt(const char *user);
/* Of a file alone, which an option names.  False: the reason was said. */
bool credentials_read_file(struct credentials *c, const char *path, const char *option,
                           const char *command);
/* False: the reason was said, the exit code is EXIT_USAGE. */
bool credentials_read(struct credentials *c, const struct options *o, const char *command);
/* The same, but a name in HEARSAY_USER leads to a password prompt only if `broker` restricts
 * callers without a login. */
bool credentials_read_for(struct credentials *c, const struct options *o, const char *command,
                          struct hearsay *broker);

#endif

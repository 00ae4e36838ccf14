/* cli.h - what the commands share.  Data goes to standard output, words to standard error. */
#ifndef CLI_CLI_H
#define CLI_CLI_H

#include "base/str.h"
#include "cli/args/credentials.h"
#include "cli/args/options.h"
#include "cli/args/broker_address.h"
#include "hearsay.h"

enum {
    EXIT_OK          = 0,
    EXIT_ERROR       = 1,
    EXIT_USAGE       = 2,
    EXIT_UNREACHABLE = 3,
    EXIT_REFUSED     = 5,
    EXIT_TIMEOUT     = 124, /* as timeout(1) has it */
};

#define CLI_EXIT_CODES                                                                             \
    "0 ok, 1 error, 2 wrong usage, 3 cannot connect, 5 refused by the broker, 124 timeout"

/* The rows that name a broker on this machine by its files (find_broker.h). */
#define CLI_DATA_ROW(kind)                                                                         \
    {                                                                                              \
        "data", kind, NULL, "DIR",                                                                 \
            "log in as administrator of the local broker that uses this data folder"               \
    }
#define CLI_CONFIG_ROW                                                                             \
    {                                                                                              \
        "config", OPTION_PATH, NULL, "FILE",                                                       \
            "locate the broker and its data folder from its configuration file"                    \
    }
#define CLI_LOCAL_ROWS CLI_DATA_ROW(OPTION_PATH), CLI_CONFIG_ROW
/* The rows that name a broker by its address, and the login there. */
#define CLI_NETWORK_ROWS                                                                           \
    {"host", OPTION_TEXT, "localhost", "NAME", "the broker's host name or URL"},                   \
        {"port", OPTION_NUMBER, "3000", "N", "the broker's port"},                                 \
        {"broker", OPTION_TEXT, NULL, "H:P,H:P...",                                                \
         "list of brokers; if one fails, the next is used"},                                       \
        {"cafile", OPTION_TEXT, NULL, "FILE",                                                      \
         "use TLS, and trust this certificate authority (CA)"},                                    \
        CREDENTIALS_ROWS
#define CLI_BROKER_ROWS CLI_NETWORK_ROWS, CLI_LOCAL_ROWS
/* The same for the commands that also follow HEARSAY_DATA.  Do not add commands to them: where a
 * container sets that variable for its broker, they would begin to act as the administrator. */
#define CLI_ADMIN_ROWS CLI_NETWORK_ROWS, CLI_DATA_ROW(OPTION_TEXT), CLI_CONFIG_ROW
#define CLI_ROWS(rows) .row = (rows), .row_count = sizeof(rows) / sizeof *(rows)

/* The broker that --host and --port name; in --host localhost:3001 the port is there already.  The
 * host is without brackets, and there is a port.  False: they name none, the reason was said. */
bool cli_place(const struct options *o, const char *command, struct broker_address *place);
/* That one, without a login.  NULL: as below. */
struct hearsay *cli_open_at(const struct options *o, const char *command,
                            const struct broker_address *place);
/* Returns a handle with the login for the broker that the options name, by its address or by its
 * files; the caller closes it.  It may prompt for a password.  If the broker is down, the first
 * request fails.  NULL: the reason was said, and the exit code is EXIT_USAGE. */
struct hearsay *cli_open(const struct options *o, const char *command);
/* Returns true if a broker has refused the last failed call with this code. */
bool cli_has_code(const struct hearsay *h, const char *code);
enum { CLI_ID_BYTES_MAX = 64 };
/* Returns true if the text may be the id of a message, and can be put into a path or a list as it
 * is.  Otherwise it says what is wrong. */
bool cli_check_id(const struct options *o, const char *id);
/* "", or how to log in or to reach the broker, for the end of a line that reports a failure. */
const char *cli_login_advice(const struct hearsay *h);
/* On standard error, after "hearsay COMMAND: ". */
void cli_sayf(const struct options *o, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Say what went wrong; the exit code. */
int cli_fail(const char *command, const struct hearsay *h, enum hearsay_status status);
int cli_exit_code(enum hearsay_status status);
/* Write to standard output, past stdio.  false: the reason was said. */
bool cli_write(const char *command, struct str bytes);
/* Descriptors 0, 1 and 2 are open afterwards; of those that were not, writes and reads fail.
 * Else the next socket becomes one of them, and what is printed goes to whoever is there. */
void cli_standard_streams(void);
/* Flush standard output: a full disk must not look like success.  EXIT_OK or EXIT_ERROR. */
int cli_finish(const char *command);
/* A clock that only moves forward. */
uint64_t cli_now_ms(void);

#define GROUP(title)
#define COMMAND(name, help) int cli_##name(int argc, char **argv);
#include "cli/commands.def"
#undef COMMAND
#undef GROUP

/* Of libgen.h, which C23 cannot include beside the string.h of musl before 1.2.5. */
char *dirname(char *path);

#endif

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

/* The rows that say which broker to talk to, and as whom. */
#define CLI_BROKER_ROWS                                                                            \
    {"host", OPTION_TEXT, "localhost", "NAME", "the broker's host, or URL"},                       \
        {"port", OPTION_NUMBER, "3000", "N", "the broker's port"},                                 \
        {"broker", OPTION_TEXT, NULL, "H:P,H:P...",                                                \
         "several brokers instead; if one fails, the next is used"},                               \
        {"cafile", OPTION_TEXT, NULL, "FILE",                                                      \
         "use TLS, and trust brokers with a certificate that this one signed"},                    \
        CREDENTIALS_ROWS
#define CLI_ROWS(rows) .row = (rows), .row_count = sizeof(rows) / sizeof *(rows)

/* The broker that --host and --port name; in --host localhost:3001 the port is there already.  The
 * host is without brackets, and there is a port.  False: they name none, the reason was said. */
bool cli_place(const struct options *o, const char *command, struct broker_address *place);
/* That one, without a login.  NULL: as below. */
struct hearsay *cli_open_at(const struct options *o, const char *command,
                            const struct broker_address *place);
/* NULL: the options do not name a broker; the reason was said, the exit code is EXIT_USAGE. */
struct hearsay *cli_open(const struct options *o, const char *command);
/* "", or how to log in, for the end of a line that says what a broker has refused. */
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

#define COMMAND(name, help) int cli_##name(int argc, char **argv);
#include "cli/commands.def"
#undef COMMAND

#endif

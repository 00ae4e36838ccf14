#include "cli/cli.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/text.h"
#include "cli/find_broker.h"
#include "cli/layers.h"
#include "cli/local_admin.h"
#include "core/types/types_text.h"
#include "io/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

bool
cli_place(const struct options *o, const char *command, struct broker_address *place)
{
    const char *host = options_text(o, "host"), *why = broker_address_parse(str_of(host), place);
    char        source[OPTION_SOURCE_BYTES];
    long        port    = options_number(o, "port");
    bool        by_flag = options_is_typed(o, "port");
    if (!why && place->port > 0 && by_flag && port != place->port && options_is_typed(o, "host"))
        why = "--port names a different port: give only one of them";
    if (why) {
        fprintf(stderr, "hearsay %s: %s '%s': %s\n", command, options_source(o, "host", source),
                host, why);
        return false;
    }
    if (place->port == 0 && !by_flag)
        place->port = place->scheme_port;
    if (place->port > 0 && !by_flag)
        return true;
    if (port < 1 || port > UINT16_MAX) {
        fprintf(stderr, "hearsay %s: %s %ld: a port must be from 1 to 65535\n", command,
                options_source(o, "port", source), port);
        return false;
    }
    place->port = (uint16_t)port;
    return true;
}

/* A list as libhearsay takes it: URLs are only typed.  False: the reason was said. */
static bool
read_list(const struct options *o, const char *command, const char *list, struct buf *to)
{
    struct str rest = text_clean_value(str_of(list)), one;
    while (text_next_item(&rest, &one)) {
        struct broker_address place;
        char                  source[OPTION_SOURCE_BYTES], text[BROKER_ADDRESS_TEXT_BYTES];
        const char           *why = "a broker is missing between two commas, or at an end";
        if (one.n > 0)
            why = broker_address_parse(one, &place);
        if (why) {
            fprintf(stderr, "hearsay %s: %s '%s': %s\n", command,
                    options_source(o, "broker", source), list, why);
            return false;
        }
        buf_sayf(to, "%s%s", to->n > 0 ? "," : "", broker_address_text(&place, text));
    }
    CHECK(buf_add(to, STR("\0")) == ERR_OK);
    return true;
}

/* False: the reason was said. */
static bool
log_in(struct hearsay *h, const struct options *o, const char *command)
{
    struct credentials c;
    bool               ok = credentials_read_for(&c, o, command, h);
    if (ok && c.password && hearsay_set_login(h, c.user, c.password) != HEARSAY_OK) {
        /* A password without a name or a file may be meant for another program. */
        ok = !c.user && !options_text(o, "credentials");
        fprintf(stderr, "hearsay %s: %s%s\n", command,
                ok ? "warning: HEARSAY_PASSWORD is ignored: " : "", hearsay_text(h));
    }
    explicit_bzero(&c, sizeof c);
    return ok;
}

static struct hearsay *
open_text(const struct options *o, const char *command, const char *brokers)
{
    struct hearsay *h = hearsay_open(brokers);
    if (!h)
        fprintf(stderr,
                "hearsay %s: '%s' is not a broker; write host:port with a port from 1 to 65535, or "
                "up to 16 of them separated by commas\n",
                command, brokers);
    else if (options_has_row(o, "cafile") && options_text(o, "cafile"))
        hearsay_set_tls(h, options_text(o, "cafile"));
    return h;
}

static struct hearsay *
open_list(const struct options *o, const char *command, const char *list)
{
    struct buf      brokers;
    struct hearsay *h = NULL;
    buf_init(&brokers, 0);
    if (read_list(o, command, list, &brokers))
        h = open_text(o, command, (const char *)buf_str(&brokers).p);
    buf_fini(&brokers);
    return h;
}

struct hearsay *
cli_open_at(const struct options *o, const char *command, const struct broker_address *place)
{
    char text[BROKER_ADDRESS_TEXT_BYTES];
    return open_text(o, command, broker_address_text(place, text));
}

/* The command accepts --data, and has logged in some other way. */
static bool could_use_data;

struct hearsay *
cli_open(const struct options *o, const char *command)
{
    const char         *broker = options_has_row(o, "broker") ? options_text(o, "broker") : NULL;
    struct found_broker found;
    bool                by_place = options_is_typed(o, "host") || options_is_typed(o, "port");

    if (by_place && broker && options_is_typed(o, "broker")) {
        fprintf(stderr, "hearsay %s: --broker replaces --host and --port; give one of them\n",
                command);
        return NULL;
    }
    if (!find_broker(o, &found))
        return NULL;
    could_use_data = found.by != FOUND_BY_FOLDER && options_has_row(o, "data");
    if (found.by == FOUND_BY_FOLDER)
        return find_broker_open(o, &found);
    bool is_list = found.by == FOUND_BY_NOTHING && broker && !by_place;
    if (found.by == FOUND_BY_NOTHING && !is_list && !cli_place(o, command, &found.address))
        return NULL;
    struct hearsay *h =
        is_list ? open_list(o, command, broker) : cli_open_at(o, command, &found.address);
    if (!h || log_in(h, o, command))
        return h;
    hearsay_close(h);
    return NULL;
}

int
cli_exit_code(enum hearsay_status status)
{
    switch (status) {
    case HEARSAY_OK:
    case HEARSAY_END:
        return EXIT_OK;
    case HEARSAY_INVALID:
        return EXIT_USAGE;
    case HEARSAY_UNREACHABLE:
        return EXIT_UNREACHABLE;
    case HEARSAY_REFUSED:
        return EXIT_REFUSED;
    case HEARSAY_FEWER:
    case HEARSAY_TIMEOUT:
        return EXIT_TIMEOUT;
    case HEARSAY_UNCERTAIN:
    case HEARSAY_GAP:
    case HEARSAY_BROKEN:
        return EXIT_ERROR;
    }
    return EXIT_ERROR;
}

static void
say_no_output(const char *command)
{
    fprintf(stderr, "hearsay %s: cannot write to standard output: %s\n", command, strerror(errno));
}

#define OR_DATA ", or, on the broker's machine, --data with its folder"

bool
cli_has_code(const struct hearsay *h, const char *code)
{
    return strcmp(hearsay_code(h), code) == 0;
}

bool
cli_check_id(const struct options *o, const char *id)
{
    if (*id == '\0')
        cli_sayf(o, "an id is empty: check the shell variable that should hold it\n");
    else if (strlen(id) > CLI_ID_BYTES_MAX || !mark_parse(str_of(id), &(struct mark){0}))
        cli_sayf(o, "'%s' is not the id of a message, which looks like 00c0ffee00c0ffee-42\n", id);
    else
        return true;
    return false;
}

const char *
cli_login_advice(const struct hearsay *h)
{
    if (local_is_unreachable(h))
        return "; start the broker of that folder. If it runs in a container, run this command "
               "there, or name its address with --host";
    if (could_use_data && cli_has_code(h, "forbidden"))
        return "; on the broker's machine, --data with its folder logs in as administrator";
    if (hearsay_http_status(h) != 401)
        return "";
    return cli_has_code(h, "login_refused")
               ? "; check --user and HEARSAY_PASSWORD, or the file of --credentials" OR_DATA
               : "; give --user NAME and set HEARSAY_PASSWORD, or give --credentials FILE" OR_DATA;
}

void
cli_sayf(const struct options *o, const char *format, ...)
{
    va_list ap;
    fprintf(stderr, "hearsay %s: ", o->command);
    va_start(ap, format);
    vfprintf(stderr, format, ap);
    va_end(ap);
}

int
cli_fail(const char *command, const struct hearsay *h, enum hearsay_status status)
{
    fprintf(stderr, "hearsay %s: %s%s\n", command, hearsay_text(h), cli_login_advice(h));
    return cli_exit_code(status);
}

bool
cli_write(const char *command, struct str bytes)
{
    while (bytes.n > 0) {
        ssize_t n = write(STDOUT_FILENO, bytes.p, bytes.n);
        if (n < 0 && errno == EAGAIN) { /* a terminal that somebody made non-blocking */
            struct pollfd p = {.fd = STDOUT_FILENO, .events = POLLOUT};
            poll(&p, 1, -1);
        } else if (n < 0 && errno != EINTR) {
            say_no_output(command);
            return false;
        }
        bytes = str_cut(bytes, n > 0 ? (size_t)n : 0, bytes.n);
    }
    return true;
}

void
cli_standard_streams(void)
{
    static const int unfit[] = {O_WRONLY, O_RDONLY, O_RDONLY};
    for (int fd = 0; fd < 3; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", unfit[fd]) < 0)
            return; /* not even that is to be had */
}

int
cli_finish(const char *command)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return EXIT_OK;
    say_no_output(command);
    return EXIT_ERROR;
}

uint64_t
cli_now_ms(void)
{
    return mono_now().ms;
}

bool
cli_check_reading_options(const struct options *o, const char *const *names)
{
    for (; !program_commands.readings && *names; names++)
        if (options_value(o, *names)->count > 0) {
            cli_sayf(o, "--%s needs the layer history" CLI_LACKS_IT "\n", *names);
            return false;
        }
    return true;
}

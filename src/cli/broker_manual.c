#include "cli/broker_manual.h"

#include "cli/cli.h"
#include "cli/args/complete.h"
#include "cli/args/manual.h"
#include "server/config/config_row.h"

#include <stdio.h>
#include <string.h>

#define CONFIG_PAGE_FLAG "--help=conf"

static const struct option_row extra_rows[] = {
    {"check-config", OPTION_FLAG, NULL, "", "check the options and the peers file, then exit"},
    {"free-port", OPTION_FLAG, NULL, "",
     "listen on a free port, and print its number on standard output"},
    {"temporary", OPTION_FLAG, NULL, "",
     "for tests: keep the data in a temporary folder, and stop when the pipe at standard input "
     "ends"},
    {"version", OPTION_FLAG, NULL, "", "print the version"},
};
enum { EXTRA_ROWS = sizeof extra_rows / sizeof *extra_rows };

/* Describes the broker's options as a struct command_line, for the manual and for completion only.
 * The broker parses its options itself, in server/config/config.c. */
static void
describe_broker(struct command_line *c, struct option_row to[CONFIG_ROWS + EXTRA_ROWS])
{
    for (unsigned i = 0; i < CONFIG_ROWS; i++)
        to[i] = (struct option_row){row[i].name, row[i].kind == LIST ? OPTION_LIST : OPTION_TEXT,
                                    row[i].fallback, row[i].shape, row[i].help};
    memcpy(to + CONFIG_ROWS, extra_rows, sizeof extra_rows);
    *c = (struct command_line){
        .name      = "broker",
        .operands  = "",
        .about     = "Runs a broker. Clients and other brokers connect to the same port.\n\n"
                     "SIGTERM and SIGINT stop the broker. SIGHUP reloads the configuration and\n"
                     "peers files; hearsay.conf(5) says which options need a restart.",
        .examples  = "  hearsay broker --port 3001 --join localhost:3000\n",
        .row       = to,
        .row_count = CONFIG_ROWS + EXTRA_ROWS,
    };
}

/* Prints the page hearsay.conf(5). */
static void
print_config_page(void)
{
    manual_begin("hearsay.conf", 5, "the options of a Hearsay broker");
    printf(".SH SYNOPSIS\n");
    manual_text("hearsay broker --config hearsay.conf");
    printf(".SH DESCRIPTION\n");
    manual_paragraphs(
        "The file is UTF-8, with lines \"name = value\". # or ; begins a comment, at the start of "
        "a\n"
        "line or after a space. Quotes around a value are dropped; one that contains \" #\" needs\n"
        "them.\n\n"
        "Sizes are bytes, or have a unit, a power of 1024: 64K, 64MB, 1.5 GiB. Times need a unit:\n"
        "500ms, 10s, 1h30m, 30 days. An option that may be repeated may also have several values,\n"
        "separated by commas.\n\n"
        "Environment variables (HEARSAY_PORT for port) override the file, and options of the\n"
        "command (--port) override both. 'hearsay broker --check-config' checks all of them.");
    printf(".SH OPTIONS\n");
    for (unsigned i = 0; i < CONFIG_ROWS; i++) {
        const struct config_row *r = &row[i];
        if (strcmp(r->name, "config") == 0)
            continue; /* a configuration file cannot name another one */
        char text[200];
        manual_item(r->name, r->shape);
        manual_text(r->help);
        snprintf(text, sizeof text, "%s%s%s%s%s%s%s takes effect %s.",
                 r->fallback[0] ? "Default: " : "", r->fallback, r->most[0] ? " (" : "", r->least,
                 r->most[0] ? " to " : "", r->most,
                 r->most[0]       ? "). A change"
                 : r->fallback[0] ? ". A change"
                                  : "A change",
                 r->when == AT_SIGHUP ? "on reload (SIGHUP)" : "after a restart");
        printf(".br\n");
        manual_text(text);
    }
    printf(".SH TOPICS\n");
    manual_paragraphs(
        "Sections at the end of the file set rules for the topics that match a filter. A\n"
        "change takes effect on reload.\n\n"
        "  [topic \"ticks/#\"]\n  store = no\n\n"
        "With \"store = no\", messages are delivered at once and never stored. With\n"
        "\"keep = 10\", only the newest 10 messages of each topic are kept, and with\n"
        "\"retention = 1d\" only those of the last day. Both spare the newest and the retained\n"
        "message. With \"expire = 1h\", an older message is never delivered, unless its\n"
        "publisher set a different expiry.");
    printf(".SH USERS\n");
    manual_paragraphs(
        "With \"engine = jetstream\", a section for each user replaces 'hearsay user'. A\n"
        "change takes effect on reload.\n\n"
        "  [user \"lamp\"]\n  hash = sha256:HEX\n  role = monitor\n  publish = lamps/#\n"
        "  subscribe = lamps/#\n\n"
        "\"publish\" and \"subscribe\" may be repeated. Without a user \"anonymous\", clients that "
        "do\n"
        "not log in may do everything.");
    printf(".SH SEE ALSO\n.BR hearsay\\-broker (1)\n");
}

bool
broker_manual_print(int argc, char **argv)
{
    struct option_row   rows[CONFIG_ROWS + EXTRA_ROWS];
    struct command_line c;
    const char         *asked = argc > 1 ? argv[1] : "";
    describe_broker(&c, rows);
    if (strcmp(asked, MANUAL_FLAG) == 0)
        manual_command(&c);
    else if (strcmp(asked, CONFIG_PAGE_FLAG) == 0)
        print_config_page();
    else if (strcmp(asked, COMPLETE_FLAG) == 0)
        complete_line(&c, argc - 2, argv + 2);
    else
        return false;
    return true;
}

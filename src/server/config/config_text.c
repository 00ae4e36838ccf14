#include "server/config/config_row.h"

#include "base/check.h"

#include <stdio.h>
#include <string.h>

/* Buffers without a limit take all of it. */
#define SURE(call) CHECK((call) == ERR_OK)

static void
help_line(struct buf *out, const char *name, const char *shape, const char *help)
{
    char left[64];
    snprintf(left, sizeof left, "--%s %s", name, shape);
    SURE(buf_addf(out, "  %-24s %s", left, help));
}

void
config_help(struct buf *out)
{
    SURE(buf_add(out,
                 STR("usage: hearsay broker [OPTION...]\n\n"
                     "Runs a broker. Clients and other brokers connect to the same port.\n\n")));
    for (unsigned i = 0; i < CONFIG_ROWS; i++) {
        help_line(out, row[i].name, row[i].shape, row[i].help);
        SURE(row[i].fallback[0] != '\0' ? buf_addf(out, " (%s)\n", row[i].fallback)
                                        : buf_add(out, STR("\n")));
    }
    help_line(out, "check-config", "", "check the options and the peers file, then exit\n");
    help_line(out, "free-port", "",
              "listen on a free port, and print its number on standard output\n");
    help_line(out, "temporary", "",
              "for tests: keep the data in a temporary folder, and stop when the pipe at standard "
              "input ends\n");
    help_line(out, "help, --version", "", "print this text; print the version\n");
    SURE(buf_add(
        out,
        STR("\n"
            "Each option can also be an environment variable (HEARSAY_PORT=3000) or a line of the\n"
            "file (port = 3000). Flags override variables, and variables override the file.\n"
            "SIGTERM and SIGINT stop the broker. SIGHUP reloads the file and the peers file;\n"
            "'man hearsay.conf' says which options need a restart.\n"
            "exit codes: 0 ok, 1 error, 2 wrong usage\n")));
}

static const char *
when_of(const struct config_row *r)
{
    return r->when == AT_SIGHUP ? "on reload (SIGHUP)" : "after a restart";
}

/* Better than the default, which is what programs of earlier releases expect; NULL: none is. */
static const char *
recommended(const struct config_row *r)
{
    return strcmp(r->name, "allowed-hosts") == 0 ? "localhost" : NULL;
}

void
config_example(struct buf *out)
{
    SURE(buf_add(
        out,
        STR("# hearsay.conf - the options of a broker: hearsay broker --config FILE\n"
            "#\n"
            "# Lines that begin with # show the defaults; the others are recommended.  "
            "Environment\n"
            "# variables (HEARSAY_PORT) override this file, and flags (--port) override both.\n"
            "# `hearsay broker --check-config` checks all of them.\n"
            "# Generated from src/server/config/config.def.\n")));
    for (unsigned i = 0; i < CONFIG_ROWS; i++) {
        const struct config_row *r = &row[i];
        if (strcmp(r->name, "config") == 0)
            continue; /* a file names no other */
        SURE(buf_addf(out, "\n# %s\n# %s", r->help, r->shape));
        if (r->most[0] != '\0')
            SURE(buf_addf(out, ", %s to %s", r->least, r->most));
        const char *better = recommended(r), *value = better ? better : r->fallback;
        SURE(buf_addf(out, "; a change takes effect %s\n%s%s =%s%s\n", when_of(r),
                      better ? "" : "#", r->name, value[0] != '\0' ? " " : "", value));
    }
    SURE(buf_add(
        out,
        STR("\n"
            "# Rules for the topics that match a filter; a change takes effect on reload.\n"
            "# store = no: deliver messages at once, and never store them\n"
            "# keep = 10: keep only the newest 10 messages of each topic\n"
            "# retention = 1d: remove older messages, except for the newest of each topic\n"
            "# expire = 1h: never deliver a message that is older than this\n"
            "#[topic \"ticks/#\"]\n"
            "#store = no\n"
            "\n"
            "# An alarm watches readings, or silence (`silent = 2h`): docs/reference/ALARMS.md.\n"
            "#[alarm \"warm\"]\n"
            "#topic = home/+/climate\n"
            "#when = value('temperature') > 30\n"
            "\n"
            "# A republish section copies messages to other topics: docs/reference/ALARMS.md.\n"
            "#[republish \"shed\"]\n"
            "#topic = old/# -> home/shed/#\n"
            "\n"
            "# A hook posts messages to an HTTP endpoint: docs/reference/HOOKS.md.\n"
            "#[hook \"door\"]\n"
            "#topic = door/#\n"
            "#url = https://example.org/hooks/door\n"
            "\n"
            "# A bridge exchanges topics with another MQTT broker: docs/reference/BRIDGES.md.\n"
            "#[bridge \"cloud\"]\n"
            "#url = mqtts://hub.example.org\n"
            "#out = sensors/# -> site7/sensors/#\n"
            "\n"
            "# With engine = jetstream, users come from this file: docs/operation/ENGINES.md.\n"
            "#[user \"lamp\"]\n"
            "#publish = lamps/#\n")));
}

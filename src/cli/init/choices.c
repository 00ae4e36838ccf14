#include "cli/init/choices.h"

#include "base/text.h"
#include "cli/access/tls.h"
#include "cli/access/user.h"

#include <ctype.h>
#include <stdio.h>
#include <unistd.h>

static const struct option_row rows[] = {
    {"dir", OPTION_TEXT, ".", "DIR", "folder for the files"},
    {"host", OPTION_TEXT, "localhost", "NAME", "name or address by which clients reach the broker"},
    {"port", OPTION_NUMBER, "3000", "N", "the broker's main port"},
    {"mqtt-port", OPTION_NUMBER, "1883", "N", "a further port, which MQTT clients expect"},
    {"tls", OPTION_FLAG, NULL, "", "make a certificate, and also listen on port 8883"},
    {"admin", OPTION_TEXT, NULL, "NAME",
     "the first administrator [admin; from Mosquitto: hearsay-admin]"},
    {"from-mosquitto", OPTION_TEXT, NULL, "FILE", "translate this mosquitto.conf"},
    {"dry-run", OPTION_FLAG, NULL, "", "print the configuration and the users, and write nothing"},
    {"yes", OPTION_FLAG, NULL, "", "ask nothing, even at a terminal"},
};
static const struct command_line usage = {
    .name     = "init",
    .operands = "",
    .about =
        "Sets up a broker that requires a login. It writes hearsay.conf, a cluster key, a data\n"
        "folder with the first administrator, and that user's secret. At a terminal, it asks\n"
        "for the choices that no option has made. It never overwrites a file.\n\n"
        "With --from-mosquitto, it takes over listeners, certificates, users, rights and\n"
        "bridges, and says of each directive whether it is taken over, not needed, or\n"
        "lacking. The new broker admits no caller and no topic that Mosquitto refused.",
    .examples = "  hearsay init --host broker.lan --tls\n"
                "  hearsay init --from-mosquitto /etc/mosquitto/mosquitto.conf --dry-run\n",
    CLI_ROWS(rows),
};

static const char *
host_answer_problem(const char *text)
{
    return strlen(text) < CHOICE_BYTES && tls_is_host(text) && !strchr(text, '*') &&
                   text[strspn(text, "0.:")] != '\0'
               ? NULL
               : "write one name or address of this machine, without scheme and port, such as "
                 "broker.lan";
}

/* The name also becomes the name of a file, and a word in the commands that are printed. */
static const char *
admin_answer_problem(const char *text)
{
    bool is_plain = isalnum((unsigned char)text[0]) && strlen(text) <= USER_NAME_BYTES_MAX;
    for (const char *at = text; *at != '\0'; at++)
        is_plain &= isalnum((unsigned char)*at) || strchr("._@-", *at);
    if (strcmp(text, USER_ANONYMOUS) == 0)
        return "that name stands for callers without a login; choose another";
    return is_plain ? NULL
                    : "write up to 64 ASCII letters and digits; . _ @ - may follow the first";
}

static bool
is_yes(const char *text)
{
    return strcasecmp(text, "y") == 0 || strcasecmp(text, "yes") == 0;
}

static const char *
flag_answer_problem(const char *text)
{
    return is_yes(text) || strcasecmp(text, "n") == 0 || strcasecmp(text, "no") == 0
               ? NULL
               : "answer yes or no";
}

static const struct question {
    const char *option, *text;
    const char *(*problem)(const char *answer);
} host_question  = {"host", "Name or address by which clients reach this broker",
                    host_answer_problem},
  tls_question   = {"tls", "Make a certificate for TLS?", flag_answer_problem},
  admin_question = {"admin", "Name of the first administrator", admin_answer_problem};

/* Asks until the answer is valid.  Returns false at the end of the input. */
static bool
ask_question(const struct question *q, char answer[CHOICE_BYTES])
{
    char line[4097], typed[sizeof line]; /* a terminal passes on no longer line */
    for (;;) {
        fprintf(stderr, "%s [%s] ", q->text, answer);
        if (!fgets(line, sizeof line, stdin)) {
            fprintf(stderr, "\nhearsay init: nothing was written\n");
            return false;
        }
        struct str text = text_clean_value(str_of(line));
        if (text.n == 0)
            return true;
        snprintf(typed, sizeof typed, "%.*s", STR_ARG(text));
        if (!q->problem(typed)) {
            memcpy(answer, typed, text.n + 1);
            return true;
        }
        fprintf(stderr, "  %s\n", q->problem(typed));
    }
}

/* `value` is that of the question's option, or its default. */
static bool
make_choice(const struct options *o, const struct question *q, const char *value,
            char answer[CHOICE_BYTES])
{
    char source[OPTION_SOURCE_BYTES];
    if (q->problem(value)) {
        cli_sayf(o, "%s '%.80s': %s\n", options_source(o, q->option, source), value,
                 q->problem(value));
        return false;
    }
    snprintf(answer, CHOICE_BYTES, "%s", value);
    bool asks = isatty(STDIN_FILENO) && isatty(STDERR_FILENO) && !options_flag(o, "yes") &&
                !options_text(o, "from-mosquitto") && options_value(o, q->option)->flags == 0;
    return !asks || ask_question(q, answer);
}

static bool
check_options(const struct init_choices *c, const struct options *o)
{
    static const char *const translated[] = {"host", "mqtt-port", "tls"};
    for (size_t i = 0; c->mosquitto && i < sizeof translated / sizeof *translated; i++)
        if (options_value(o, translated[i])->flags > 0) {
            cli_sayf(
                o,
                "--from-mosquitto takes addresses and certificates from the file: leave out --%s\n",
                translated[i]);
            return false;
        }
    if (c->port >= 1 && c->port <= UINT16_MAX && c->mqtt_port >= 1 && c->mqtt_port <= UINT16_MAX)
        return true;
    cli_sayf(o, "--port %ld, --mqtt-port %ld: a port must be from 1 to 65535\n", c->port,
             c->mqtt_port);
    return false;
}

int
init_choices_read(struct init_choices *c, struct options *o, int argc, char **argv)
{
    char tls[CHOICE_BYTES] = "no";
    int  code              = options_parse(o, &usage, argc, argv);
    if (code >= 0)
        return code;
    *c = (struct init_choices){.dir        = options_text(o, "dir"),
                               .mosquitto  = options_text(o, "from-mosquitto"),
                               .host       = "localhost",
                               .port       = options_number(o, "port"),
                               .mqtt_port  = options_number(o, "mqtt-port"),
                               .is_dry_run = options_flag(o, "dry-run")};
    /* Mosquitto may well have had a user, or a client certificate, with the name "admin". */
    const char *admin = options_text(o, "admin") ? options_text(o, "admin")
                        : c->mosquitto           ? "hearsay-admin"
                                                 : "admin";
    bool        ok    = check_options(c, o);
    if (ok && !c->mosquitto)
        ok = make_choice(o, &host_question, options_text(o, "host"), c->host) &&
             make_choice(o, &tls_question, options_flag(o, "tls") ? "yes" : "no", tls);
    c->has_tls = is_yes(tls);
    return ok && make_choice(o, &admin_question, admin, c->admin) ? -1 : EXIT_USAGE;
}

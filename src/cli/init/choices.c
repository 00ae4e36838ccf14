#include "cli/init/choices.h"

#include "base/text.h"
#include "cli/access/tls.h"
#include "cli/access/user.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

static const struct option_row rows[] = {
    PLACE_ROWS,
    {"container", OPTION_FLAG, NULL, "", "create a self-contained folder for a container"},
    {"for", OPTION_TEXT, NULL, "USE", "programs: write settings for jobs and business data"},
    {"host", OPTION_TEXT, "localhost", "NAME", "name or address by which clients reach the broker"},
    {"port", OPTION_NUMBER, "3000", "N", "the broker's main port"},
    {"mqtt-port", OPTION_NUMBER, "1883", "N", "additional port for MQTT clients"},
    {"tls", OPTION_FLAG, NULL, "", "create a certificate, and also listen on port 8883"},
    {"add-tls", OPTION_FLAG, NULL, "",
     "turn on TLS for an existing broker, or renew its certificate"},
    {"alias", OPTION_LIST, NULL, "NAME", "additional name for the certificate; repeatable"},
    {"admin", OPTION_TEXT, NULL, "NAME",
     "the first administrator [admin; from Mosquitto: hearsay-admin]"},
    {"from-mosquitto", OPTION_TEXT, NULL, "FILE", "translate this mosquitto.conf"},
    {"dry-run", OPTION_FLAG, NULL, "", "print the configuration and the users, and write nothing"},
    {"yes", OPTION_FLAG, NULL, "", "never prompt"},
};
static const struct command_line usage = {
    .name     = "init",
    .operands = "",
    .about    = "Sets up a broker that requires a login. It writes hearsay.conf, a cluster key,\n"
                "a data folder with the first administrator, and that user's secret. At a\n"
                "terminal, it prompts for any setting that you have not given as an option. It\n"
                "never overwrites a file.\n\n"
                "With --for programs, the broker keeps no statistics, forgets topics that are no\n"
                "longer used, and protects each work group from other users.\n\n"
                "With --from-mosquitto, it imports listeners, certificates, users, rights and\n"
                "bridges, and reports whether each directive is taken over, not needed, or\n"
                "unsupported. The new broker allows no client or topic that Mosquitto refused.\n\n"
                "Later, --add-tls turns on TLS, and 'hearsay invite' adds a second broker.",
    .examples = "  hearsay init --host broker.lan --tls\n"
                "  hearsay init --for programs\n"
                "  hearsay init --from-mosquitto /etc/mosquitto/mosquitto.conf --dry-run\n"
                "  sudo hearsay init --from-mosquitto /etc/mosquitto/mosquitto.conf --service\n"
                "  hearsay init --add-tls --alias mqtt.lan\n",
    CLI_ROWS(rows),
};

const char *
choices_host_problem(const char *text)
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
                    choices_host_problem},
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
                !options_text(o, "from-mosquitto") && !options_is_typed(o, q->option);
    return !asks || ask_question(q, answer);
}

/* Returns false, with the reason, if one of the options in the list is given. */
static bool
check_absent(const struct options *o, const char *names, const char *reason)
{
    char name[OPTION_SOURCE_BYTES];
    for (struct str rest = str_of(names), item; str_next_item(&rest, &item);) {
        snprintf(name, sizeof name, "%.*s", STR_ARG(item));
        if (options_is_typed(o, name)) {
            cli_sayf(o, "%s: leave out --%s\n", reason, name);
            return false;
        }
    }
    return true;
}

static bool
read_aliases(struct init_choices *c, const struct options *o)
{
    if (options_is_typed(o, "alias"))
        c->aliases = *options_value(o, "alias");
    if (c->only_adds_tls && options_is_typed(o, "host"))
        c->aliases.text[c->aliases.count++] = options_text(o, "host");
    for (unsigned i = 0; i < c->aliases.count; i++)
        if (choices_host_problem(c->aliases.text[i])) {
            cli_sayf(o, "'%.80s': %s\n", c->aliases.text[i],
                     choices_host_problem(c->aliases.text[i]));
            return false;
        }
    return true;
}

static bool
check_options(const struct init_choices *c, const struct options *o)
{
    if ((c->only_adds_tls &&
         !check_absent(o, "from-mosquitto, port, mqtt-port, admin, container, dry-run, for",
                       "--add-tls changes nothing else")) ||
        (c->mosquitto &&
         !check_absent(o, "mqtt-port",
                       "--from-mosquitto takes the ports of devices from the file")) ||
        (c->is_for_container && !check_absent(o, "service", "a container is not the service")))
        return false;
    if (c->is_for_programs && strcmp(options_text(o, "for"), "programs") != 0) {
        cli_sayf(o, "--for '%.80s': write --for programs, or leave the option out\n",
                 options_text(o, "for"));
        return false;
    }
    /* Scripts have always got the exit code for wrong usage from this call. */
    if (c->mosquitto && options_is_typed(o, "tls") && access(c->mosquitto, F_OK) != 0 &&
        errno == ENOENT)
        return place_say(&c->place, "--from-mosquitto: '%s' does not exist", c->mosquitto);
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
    *c = (struct init_choices){
        .mosquitto        = options_text(o, "from-mosquitto"),
        .is_for_container = options_is_typed(o, "container") && options_flag(o, "container"),
        .is_for_programs  = options_is_typed(o, "for"),
        .only_adds_tls    = options_is_typed(o, "add-tls") && options_flag(o, "add-tls"),
        .host             = "localhost",
        .port             = options_number(o, "port"),
        .mqtt_port        = options_number(o, "mqtt-port"),
        .is_dry_run       = options_flag(o, "dry-run")};
    /* Mosquitto may well have had a user, or a client certificate, with the name "admin". */
    const char *admin = options_text(o, "admin") ? options_text(o, "admin")
                        : c->mosquitto           ? "hearsay-admin"
                                                 : "admin";
    if (!place_choose(&c->place, o) || !check_options(c, o) || !read_aliases(c, o))
        return EXIT_USAGE;
    if (c->only_adds_tls)
        return -1;
    const char *host =
        !c->mosquitto || options_is_typed(o, "host") ? options_text(o, "host") : "localhost";
    bool wants_tls = options_flag(o, "tls") && (!c->mosquitto || options_is_typed(o, "tls"));
    if (!make_choice(o, &host_question, host, c->host) ||
        !make_choice(o, &tls_question, wants_tls ? "yes" : "no", tls))
        return EXIT_USAGE;
    c->has_tls = is_yes(tls);
    return (c->has_tls || check_absent(o, "alias", "without --tls, there is no certificate")) &&
                   make_choice(o, &admin_question, admin, c->admin)
               ? -1
               : EXIT_USAGE;
}

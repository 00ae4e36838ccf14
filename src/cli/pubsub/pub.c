/* `hearsay pub`: `hearsay publish` with the options of mosquitto_pub. */
#include "cli/args/mosquitto_options.h"
#include "cli/pubsub/publish_lines.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "pub"

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    MOSQUITTO_ROWS,
    {"message", OPTION_SET, NULL, "TEXT", "the message"},
    {"file", OPTION_TEXT, NULL, "FILE", "publish the contents of FILE"},
    {"null-message", OPTION_FLAG, NULL, "", "publish an empty message"},
    {"stdin-file", OPTION_FLAG, NULL, "", "publish all of standard input as one message"},
    PUBLISH_ROWS,
#define PUBLISH_MEMBER PUBLISH_MEMBER_ROW
#include "base/publish.def"
#undef PUBLISH_MEMBER
    {"quiet", OPTION_FLAG, "yes", "", "report only warnings and errors"},
};
static const struct option_alias alias[] = {
    MOSQUITTO_ALIASES,         {"-m", "message"},    {"-f", "file"},
    {"-n", "null-message"},    {"-s", "stdin-file"}, {"-l", "lines"},
    {"--stdin-line", "lines"}, {"-r", "retain"},
};
static const struct option_foreign foreign[] = {
    MOSQUITTO_FOREIGN,
    {"-c", false, NULL},
    {"--disable-clean-session", false, NULL},
    {"--repeat", true, "publish in a loop of the shell, or many lines with -l"},
    {"--repeat-delay", true, "publish in a loop of the shell, or many lines with -l"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "[MESSAGE]",
    .about    = "Publishes a message, and exits when it is on disk: 'hearsay publish' with the\n"
                "options of mosquitto_pub.",
    .operands_max = 1,
    .examples     = "  hearsay pub -h localhost -t lamps/hall -m on -r\n"
                    "  hearsay pub -t logs -l < access.log\n",
    CLI_ROWS(rows),
    .alias         = alias,
    .alias_count   = sizeof alias / sizeof *alias,
    .foreign       = foreign,
    .foreign_count = sizeof foreign / sizeof *foreign,
};

/* Redirects standard input to the file.  On failure, it prints the reason and returns false. */
static bool
read_from_file(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || dup2(fd, STDIN_FILENO) < 0) {
        fprintf(stderr, "hearsay " NAME ": cannot read '%s': %s\n", path, strerror(errno));
        return false;
    }
    close(fd);
    return true;
}

/* Returns true if standard input may carry a message.  A terminal does not count, and neither does
 * /dev/null, which is the standard input of services and cron jobs. */
static bool
is_piped(void)
{
    struct stat st;
    return fstat(STDIN_FILENO, &st) == 0 && !S_ISCHR(st.st_mode);
}

/* Checks that the command line gives the message in only one way, and turns that into the operand
 * or the standard input that publish_run() expects.  Returns EXIT_OK, or prints the reason and
 * returns another exit code. */
static int
choose_message(struct options *o)
{
    static const char *const ways[] = {"message", "file", "null-message", "stdin-file", "lines"};
    const char              *way    = o->operand_count > 0 ? "MESSAGE" : NULL;
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        if (!options_is_typed(o, ways[i]))
            continue;
        if (way) {
            fprintf(stderr, "hearsay " NAME ": give %s%s or --%s, not both\n",
                    o->operand_count > 0 ? "" : "--", way, ways[i]);
            return EXIT_USAGE;
        }
        way = ways[i];
    }
    if (!way && !is_piped()) {
        fprintf(stderr,
                "hearsay " NAME ": the message is missing: -m TEXT, -f FILE, -n for an empty "
                "one, or -l for each line of standard input\n");
        return EXIT_USAGE;
    }
    bool has_text = options_is_typed(o, "message");
    if (has_text || options_is_typed(o, "null-message")) {
        o->operand[0]    = has_text ? options_text(o, "message") : "";
        o->operand_count = 1;
    }
    const char *file = options_is_typed(o, "file") ? options_text(o, "file") : NULL;
    return !file || read_from_file(file) ? EXIT_OK : EXIT_ERROR;
}

int
cli_pub(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!mosquitto_apply_login(&o, NAME))
        return EXIT_USAGE;
    if (!options_text(&o, "topic")) {
        fprintf(stderr, "hearsay " NAME ": name a topic: -t TOPIC\n");
        return EXIT_USAGE;
    }
    code = choose_message(&o);
    return code != EXIT_OK ? code : publish_run(&o);
}

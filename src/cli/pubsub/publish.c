#include "cli/cli.h"
#include "cli/pubsub/publish_lines.h"
#include "cli/pubsub/publish_members.h"
#include "cli/pubsub/publish_prompt.h"

#include "base/limits.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NAME "publish"
#define DUPLICATE "\"duplicate\":true"
enum { KEY_BYTES = 1024 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    PUBLISH_ROWS,
#define PUBLISH_MEMBER PUBLISH_MEMBER_ROW
#include "base/publish.def"
#undef PUBLISH_MEMBER
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "[MESSAGE]",
    .about        = "Publishes MESSAGE, or all of standard input, and exits when it is on disk.\n"
                    "With --acks 0, it exits when the broker has delivered the message. A crash\n"
                    "of the broker before its next commit may then lose it. With several\n"
                    "--topic, each topic gets a message of its own.\n\n"
                    "If the broker fails before it answers, the message is sent again, to the\n"
                    "next broker or to the same one when it is back. It may then be stored\n"
                    "twice, and a line on standard error says so. With --once, the message is\n"
                    "not sent again, and its outcome is reported as unknown.\n\n"
                    "With --key, a broker that knows the key from the last 24 hours answers with\n"
                    "the first receipt and stores nothing. With --lines, each line has its own\n"
                    "key, made of KEY and the line number, so a command that failed can be\n"
                    "repeated.\n\n"
                    "On a terminal, without --topic, the command asks for topic and message\n"
                    "until you press Ctrl-D.\n\n"
                    "With --lines, problems are reported by line number. The exit code is 0 if\n"
                    "every line is stored, 1 if the outcome of some is unknown, 3 if no broker\n"
                    "could be reached for --timeout, 5 if some were refused, and 124 if some\n"
                    "have too few copies. Lines are published unchanged. A byte order mark, CR\n"
                    "LF or UTF-16 causes a warning: handle these with --bom, --crlf and --utf16.",
    .operands_max = 1,
    .examples     = "  hearsay publish --topic stocks \"Stock update\"\n"
                    "  hearsay publish --topic logs --lines < access.log\n",
    CLI_ROWS(rows),
};

void
publish_print_receipt(const struct options *o, const struct hearsay_receipt *r)
{
    if (options_flag(o, "json"))
        printf("%.*s\n", (int)r->json_bytes, r->json);
}

static bool
is_repeated_later(const struct option_value *topics, unsigned index)
{
    for (unsigned i = index + 1; i < topics->count; i++)
        if (strcmp(topics->text[i], topics->text[index]) == 0)
            return true;
    return false;
}

bool
publish_next_topic(struct hearsay *h, const struct options *o, uint64_t line, unsigned *done,
                   struct hearsay_publish *p)
{
    const struct option_value *topics = options_value(o, "topic");
    const char                *key    = options_text(o, "key");
    char                       text[KEY_BYTES], suffix[24] = "";
    if (*done >= topics->count) /* without --topic, the prompt has set the topic */
        return (*done)++ == 0;
    while (is_repeated_later(topics, *done))
        ++*done;
    p->topic = topics->text[(*done)++];
    if (!key)
        return true;
    if (*done < topics->count) /* a key belongs to one message */
        snprintf(suffix, sizeof suffix, "-topic%u", *done);
    snprintf(text, sizeof text, line > 0 ? "%s%s-%llu" : "%s%s", key, suffix,
             (unsigned long long)line);
    hearsay_set_key(h, text);
    return true;
}

static int
publish_to_topic(struct hearsay *h, const struct options *o, struct hearsay_publish *p)
{
    struct hearsay_receipt r;
    enum hearsay_status    status = hearsay_publish(h, p, &r);
    if (status == HEARSAY_OK || status == HEARSAY_FEWER)
        publish_print_receipt(o, &r);
    int code = status == HEARSAY_OK ? EXIT_OK : cli_fail(o->command, h, status);
    if (status == HEARSAY_UNCERTAIN && r.id[0] != '\0')
        cli_sayf(o, "if it is stored, its id is %s\n", r.id);
    if (code != EXIT_OK)
        return code;
    if (memmem(r.json, r.json_bytes, DUPLICATE, sizeof DUPLICATE - 1))
        cli_sayf(o, "it was published before, and is not stored again\n");
    else if (r.again)
        cli_sayf(o, "" PUBLISH_TWICE "\n");
    if (!options_flag(o, "json") && !options_flag(o, "quiet"))
        fprintf(stderr, "%s%s\n", r.stored ? r.id : "delivered, not stored",
                r.stored && p->acks && r.copies == 0 ? " (not on disk yet)" : "");
    return cli_finish(o->command);
}

int
publish_one(struct hearsay *h, const struct options *o, struct hearsay_publish *p)
{
    int code = EXIT_OK;
    for (unsigned done = 0; publish_next_topic(h, o, 0, &done, p);) {
        int result = publish_to_topic(h, o, p);
        if (result != EXIT_OK && options_value(o, "topic")->count > 1)
            cli_sayf(o, "that error concerns the topic '%s'\n", p->topic);
        code = code == EXIT_OK ? result : code;
    }
    return code;
}

static int
publish_input(struct hearsay *h, const struct options *o, struct hearsay_publish *p)
{
    static char body[BODY_BYTES_MAX + 1]; /* one more shows that it is too long */
    size_t      n        = 0;
    bool        is_typed = isatty(STDIN_FILENO);
    if (is_typed)
        cli_sayf(o, "type the message; Ctrl-D ends it\n");
    while (n < sizeof body) {
        ssize_t got = read(STDIN_FILENO, body + n, sizeof body - n);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0) {
            cli_sayf(o, "cannot read standard input: %s\n", strerror(errno));
            return EXIT_ERROR;
        }
        if (got == 0)
            break;
        if (is_typed && got >= TERMINAL_LINE_BYTES) {
            cli_sayf(o, "not published: " TERMINAL_CUT "\n");
            return EXIT_ERROR;
        }
        n += (size_t)got;
    }
    p->body       = body;
    p->body_bytes = n;
    return publish_one(h, o, p);
}

/* False: something is missing or too much, and was said. */
static bool
is_whole(const struct options *o, bool lines, bool asks)
{
    static const char *const of_lines[] = {"crlf", "bom", "utf16"};
    if (!options_text(o, "topic") && !asks) {
        cli_sayf(o, "name a topic: --topic stocks\n");
        return false;
    }
    if (lines && o->operand_count > 0) {
        cli_sayf(o, "--lines reads standard input; leave out '%s'\n", o->operand[0]);
        return false;
    }
    for (size_t i = 0; !lines && i < sizeof of_lines / sizeof *of_lines; i++)
        if (options_is_typed(o, of_lines[i])) {
            cli_sayf(o, "--%s needs --lines\n", of_lines[i]);
            return false;
        }
    return true;
}

int
publish_run(const struct options *o)
{
    bool                   lines = options_flag(o, "lines"), asks = false;
    struct publish_members members;
    int                    code;
    if (!options_text(o, "topic") && !options_text(o, "key"))
        asks = !lines && o->operand_count == 0 && publish_can_prompt();
    if (!is_whole(o, lines, asks))
        return EXIT_USAGE;
    int                    ms = options_ms(o, "timeout");
    struct hearsay_publish p = {.topic = options_text(o, "topic"), .once = options_flag(o, "once")};
    if (!publish_members_read(&members, o, &p))
        return EXIT_USAGE;
    struct hearsay *h = cli_open(o, o->command);
    if (!h)
        return EXIT_USAGE;

    publish_members_set(&members, h);
    hearsay_set_timeouts(h, ms < 3000 ? ms : 3000, ms);
    if (asks)
        code = publish_prompt(h, o, &p);
    else if (lines)
        code = publish_lines(h, o, &p);
    else if (o->operand_count == 0)
        code = publish_input(h, o, &p);
    else {
        p.body       = o->operand[0];
        p.body_bytes = strlen(o->operand[0]);
        code         = publish_one(h, o, &p);
    }
    hearsay_close(h);
    return code;
}

int
cli_publish(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    return code >= 0 ? code : publish_run(&o);
}

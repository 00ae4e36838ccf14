#include "cli/args/options.h"

#include "base/check.h"
#include "base/nearest.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/args/complete.h"
#include "cli/args/manual.h"
#include "cli/args/variables.h"

#include <ctype.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- values ---- */

/* A number alone is seconds, as 0.5 is to curl and sleep. */
bool
options_time(const char *text, int *ms)
{
    char     seconds[32];
    uint64_t number;
    int      n = snprintf(seconds, sizeof seconds, "%ss", text);
    bool     is_bare =
        n > 1 && (size_t)n < sizeof seconds && strspn(text, "0123456789.") + 1 == (size_t)n;
    if (!text_to_ms(str_of(is_bare ? seconds : text), &number) || number > INT_MAX)
        return false;
    *ms = (int)number;
    return true;
}

static bool
number_of(const char *text, long *number)
{
    uint64_t n;
    if (!str_to_u64(str_of(text), &n) || n > INT_MAX)
        return false;
    *number = (long)n;
    return true;
}

static bool
size_of(const char *text, long *bytes)
{
    uint64_t n;
    if (!text_to_bytes(str_of(text), &n) || n > INT_MAX)
        return false;
    *bytes = (long)n;
    return true;
}

/* NULL: fine; else what was expected. */
static const char *
wrong_value(enum option_kind kind, const char *text)
{
    long number;
    int  ms;
    bool flag;
    switch (kind) {
    case OPTION_TEXT:
    case OPTION_PATH:
    case OPTION_LIST:
        return text[0] != '\0' ? NULL : "a value that is not empty";
    case OPTION_SET:
        return NULL;
    case OPTION_NUMBER:
        return number_of(text, &number) ? NULL : "a whole number";
    case OPTION_SIZE:
        return size_of(text, &number) ? NULL : "a size such as 100, 64K or 1.5MB";
    case OPTION_TIME:
        return options_time(text, &ms) ? NULL : "a time such as 500ms, 5s, 10m or 1h30m";
    case OPTION_FLAG: /* --json=$UNSET means no */
        return text[0] == '\0' || text_to_flag(str_of(text), &flag) ? NULL : "yes or no";
    }
    return NULL;
}

/* ---- the command line ---- */

static int
say_wrong(const struct command_line *c, const char *format, ...)
{
    va_list ap;
    fprintf(stderr, "hearsay %s: ", c->name);
    va_start(ap, format);
    vfprintf(stderr, format, ap);
    va_end(ap);
    fprintf(stderr, " (hearsay %s --help)\n", c->name);
    return EXIT_USAGE;
}

static int
find_row(const struct command_line *c, const char *name, size_t n)
{
    for (unsigned i = 0; i < c->row_count; i++)
        if (strlen(c->row[i].name) == n && strncmp(c->row[i].name, name, n) == 0)
            return (int)i;
    return -1;
}

/* ---- what is no option here, and what to write instead ---- */

/* Names that other programs have for ours. */
static const struct {
    const char *theirs, *ours;
} synonym[] = {
    {"server", "host"},      {"hostname", "host"},  {"address", "host"},
    {"url", "broker"},       {"brokers", "broker"}, {"servers", "broker"},
    {"L", "broker"},         {"channel", "topic"},  {"subject", "topic"},
    {"filter", "topic"},     {"key", "topic"},      {"since", "from"},
    {"offset", "from"},      {"last", "from"},      {"cursor", "from"},
    {"max-time", "timeout"}, {"wait", "timeout"},   {"W", "timeout"},
    {"limit", "count"},      {"n", "count"},        {"C", "count"},
    {"silent", "quiet"},     {"s", "quiet"},        {"l", "lines"},
    {"stdin-line", "lines"}, {"ack", "acks"},       {"content-type", "type"},
    {"output", "json"},      {"r", "retain"},       {"u", "user"},
    {"username", "user"},    {"login", "user"},
};
/* What has no name here. */
static const struct {
    const char *theirs, *say;
} elsewhere[] = {
#define AS_OPERAND                                                                                 \
    "the message is an argument without an option: hearsay publish --topic stocks \"Stock "        \
    "update\""
#define AS_INPUT "read a file from standard input: hearsay publish --topic stocks < FILE"
    {"m", AS_OPERAND},
    {"message", AS_OPERAND},
    {"d", AS_OPERAND},
    {"body", AS_OPERAND},
    {"payload", AS_OPERAND},
    {"f", AS_INPUT},
    {"file", AS_INPUT},
    {"data-binary", AS_INPUT},
    {"T", AS_INPUT},
    {"q", "a publish waits until the message is on disk; --acks 0 is like QoS 0"},
    {"qos", "a publish waits until the message is on disk; --acks 0 is like QoS 0"},
};

/* Each user of the machine could read it in the list of processes. */
static bool
is_password(const struct command_line *c, const char *word)
{
    static const char *const names[] = {"P", "pw", "password", "pass", "passwd", "token", "secret"};
    for (size_t i = 0; find_row(c, "credentials", 11) >= 0 && i < sizeof names / sizeof *names; i++)
        if (strcmp(word, names[i]) == 0)
            return true;
    return false;
}

static int
unknown_option(const struct command_line *c, const char *dashes, const char *arg, size_t n)
{
    const char *name[4 * OPTION_ROWS_MAX];
    char        word[NEAREST_WORD_MAX + 1];
    unsigned    names = 0;
    for (unsigned i = 0; i < c->row_count; i++)
        name[names++] = c->row[i].name;
    for (unsigned i = 0; i < c->foreign_count && names < sizeof name / sizeof *name; i++)
        if (strncmp(c->foreign[i].name, "--", 2) == 0)
            name[names++] = c->foreign[i].name + 2;
    snprintf(word, sizeof word, "%.*s", (int)(n < NEAREST_WORD_MAX ? n : NEAREST_WORD_MAX), arg);
    bool is_known = n < 2;
    for (size_t i = 0; i < sizeof synonym / sizeof *synonym; i++) {
        if (strcmp(word, synonym[i].theirs) != 0)
            continue;
        is_known = true;
        if (find_row(c, synonym[i].ours, strlen(synonym[i].ours)) >= 0)
            return say_wrong(c, "unknown option %s%s; it is called --%s here", dashes, word,
                             synonym[i].ours);
    }
    for (size_t i = 0; c->operands_max > 0 && find_row(c, "topic", 5) >= 0 &&
                       i < sizeof elsewhere / sizeof *elsewhere;
         i++)
        if (strcmp(word, elsewhere[i].theirs) == 0)
            return say_wrong(c, "unknown option %s%s; %s", dashes, word, elsewhere[i].say);
    if (is_password(c, word))
        return say_wrong(
            c,
            find_row(c, "password-stdin", 14) >= 0
                ? "unknown option %s%s; --password-stdin reads the user's password, and "
                  "HEARSAY_PASSWORD has yours"
                : "unknown option %s%s; set HEARSAY_PASSWORD, or use --credentials FILE",
            dashes, word);
    const char *near = !is_known ? nearest_name(word, name, names) : NULL;
    if (near)
        return say_wrong(c, "unknown option %s%s; did you mean --%s?", dashes, word, near);
    return say_wrong(c, "unknown option %s%s", dashes, word);
}

/* ---- values by name ---- */

static void
name_variable(const struct option_row *r, char name[OPTION_SOURCE_BYTES])
{
    int n = snprintf(name, OPTION_SOURCE_BYTES, "HEARSAY_%s", r->name);
    for (int i = 0; i < n; i++)
        name[i] = name[i] == '-' ? '_' : (char)toupper((unsigned char)name[i]);
}

/* Without what files and platforms put around it.  NULL: it says nothing, or is Kubernetes' own:
 * HEARSAY_PORT=tcp://10.0.0.1:3000, beside a service that is named hearsay. */
static const char *
clean_variable(struct options *o, const struct option_row *r, const char *text)
{
    struct str s = text_clean_value(str_of(text));
    if (s.n == 0 || (r->kind == OPTION_NUMBER && str_holds(s, STR("://"))))
        return NULL;
    if (s.n == strlen(text) || s.n >= sizeof o->room - o->room_used)
        return text;
    char *to = o->room + o->room_used;
    memcpy(to, s.p, s.n);
    to[s.n] = '\0';
    o->room_used += s.n + 1;
    return to;
}

static void
take_environment(struct options *o, const struct command_line *c)
{
    for (unsigned i = 0; i < c->row_count; i++) {
        char name[OPTION_SOURCE_BYTES];
        name_variable(&c->row[i], name);
        const char *text = variable_exists(c->name, c->row[i].name) ? getenv(name) : NULL;
        text             = text ? clean_variable(o, &c->row[i], text) : NULL;
        if (text)
            o->value[i] = (struct option_value){.text = {text}, .count = 1};
    }
}

/* The value is not shown, since a variable of another program may hold a secret. */
static void
drop_foreign_variables(struct options *o, const struct command_line *c)
{
    for (unsigned i = 0; i < c->row_count; i++) {
        const struct option_row *r = &c->row[i];
        struct option_value     *v = &o->value[i];
        char                     name[OPTION_SOURCE_BYTES];
        if (v->count == 0 || v->flags > 0 || variable_is_basic(r->name))
            continue;
        const char *expected = wrong_value(r->kind, v->text[0]);
        if (!expected)
            expected = variable_check(c->name, r->name, v->text[0]);
        if (!expected && strcmp(c->name, "publish") == 0 && strcmp(r->name, "key") == 0)
            fprintf(stderr, "hearsay publish: warning: HEARSAY_KEY sets --key, so a later publish "
                            "with the same value stores nothing; unset it if it is meant for "
                            "another program\n");
        if (!expected)
            continue;
        name_variable(r, name);
        fprintf(stderr, "hearsay %s: warning: %s is ignored, because --%s wants %s\n", c->name,
                name, r->name, expected);
        v->count = 0;
    }
}

/* Those that count, once all are known: what is overruled may be anything. */
static int
check_values(const struct options *o, const struct command_line *c)
{
    for (unsigned i = 0; i < c->row_count; i++) {
        const struct option_value *v = &o->value[i];
        char                       from[OPTION_SOURCE_BYTES];
        options_source(o, c->row[i].name, from);
        for (unsigned k = 0; k < v->count; k++) {
            const char *expected = wrong_value(c->row[i].kind, v->text[k]);
            if (expected)
                return say_wrong(c, "%s wants %s, not '%s'", from, expected, v->text[k]);
        }
    }
    return -1;
}

/* ---- words ---- */

int
options_row(const struct command_line *c, const char *word, size_t *n)
{
    static const char *const letter[] = {"host", "port", "topic"};
    *n                                = strcspn(word, "=");
    for (unsigned i = 0; i < c->alias_count; i++)
        if (strlen(c->alias[i].theirs) == *n && strncmp(c->alias[i].theirs, word, *n) == 0)
            return find_row(c, c->alias[i].ours, strlen(c->alias[i].ours));
    for (size_t i = 0; i < sizeof letter / sizeof *letter; i++)
        if (word[0] == '-' && word[1] == letter[i][0] && word[2] == '\0') {
            *n = 2;
            return find_row(c, letter[i], strlen(letter[i]));
        }
    return strncmp(word, "--", 2) == 0 ? find_row(c, word + 2, *n - 2) : -1;
}

/* -h alone; with a word behind it, it is the host. */
static bool
is_help(const char *word, const char *next)
{
    return strcmp(word, "--help") == 0 || (strcmp(word, "-h") == 0 && (!next || *next == '-'));
}

/* -1: it is accepted, and *at is left at its last word.  Else the exit code. */
static int
take_foreign(const struct command_line *c, int argc, char **argv, int *at)
{
    const char *word = argv[*at];
    size_t      n = strcspn(word, "="), dashes = strspn(word, "-");
    for (unsigned i = 0; i < c->foreign_count; i++) {
        const struct option_foreign *f = &c->foreign[i];
        if (strlen(f->name) != n || strncmp(f->name, word, n) != 0)
            continue;
        if (f->instead)
            return say_wrong(c, "there is no %s here: %s", f->name, f->instead);
        *at += f->has_value && word[n] == '\0' && *at + 1 < argc;
        return -1;
    }
    return unknown_option(c, dashes > 1 ? "--" : "-", word + (dashes > 1 ? 2 : 1),
                          n - (dashes > 1 ? 2 : 1));
}

/* One option at argv[*at]; *at is left at its last word. */
static int
take_option(struct options *o, const struct command_line *c, int argc, char **argv, int *at)
{
    const char *arg = argv[*at], *next = *at + 1 < argc ? argv[*at + 1] : NULL;
    size_t      n, next_n;
    int         found = options_row(c, arg, &n);
    if (found < 0)
        return take_foreign(c, argc, argv, at);

    const struct option_row *r       = &c->row[found];
    struct option_value     *v       = &o->value[found];
    bool                     is_list = r->kind == OPTION_LIST || r->kind == OPTION_SET;
    const char              *text    = arg[n] == '=' ? arg + n + 1 : NULL;
    if (r->kind == OPTION_FLAG && !text)
        text = "yes";
    if (!text && (!next || (strncmp(next, "--", 2) == 0 && options_row(c, next, &next_n) >= 0)))
        return say_wrong(c, "--%s needs a value: %s%s", r->name, r->shape,
                         is_list ? "; in a shell, quote '#'" : "");
    if (!text)
        text = argv[++*at];
    if (!is_list || v->flags == 0)
        v->count = 0;
    if (v->count == (r->kind == OPTION_SET ? OPTION_SET_MAX : OPTION_VALUES_MAX))
        return say_wrong(c, "--%s may be given at most %u times", r->name, v->count);
    if (strcmp(r->shape, "FILTER") == 0 && text_looks_like_list(str_of(text)))
        fprintf(
            stderr,
            "hearsay %s: --%s is one filter with a comma in it; for several, repeat the option\n",
            c->name, r->name);
    v->text[v->count++] = text;
    v->flags++;
    return -1;
}

static int
take_operand(struct options *o, const struct command_line *c, const char *before, const char *word)
{
    int         topic = find_row(c, "topic", 5);
    const char *form  = topic >= 0 ? "name a topic with --topic stocks"
                                   : "name a broker with --host localhost --port 3001";
    if (o->operand_count < c->operands_max) {
        o->operand[o->operand_count++] = word;
        return -1;
    }
    if (text_is_unit(str_of(before), str_of(word)))
        return say_wrong(c, "put quotes around '%s %s'", before, word);
    if (c->operands_max > 0 && topic < 0)
        return say_wrong(c, "unexpected argument '%s'; give only %s", word, c->operands);
    if (c->operands_max > 0 && o->value[topic].count > 0)
        return say_wrong(c, "unexpected argument '%s'; put quotes around a message with spaces",
                         word);
    return say_wrong(c, "unexpected argument '%s'; %s%s", word, form,
                     c->operands_max > 0 ? ", and put quotes around a message with spaces" : "");
}

int
options_parse(struct options *o, const struct command_line *c, int argc, char **argv)
{
    bool more = true;
    int  code = -1;
    CHECK(c->row_count <= OPTION_ROWS_MAX);
    if (argc > 1 && strcmp(argv[1], MANUAL_FLAG) == 0)
        return manual_command(c);
    if (argc > 1 && strcmp(argv[1], COMPLETE_FLAG) == 0)
        return complete_line(c, argc - 2, argv + 2);
    *o = (struct options){.command = c->name, .row = c->row, .row_count = c->row_count};
    for (int i = 1; i < argc; i++)
        if (strcmp(argv[i], "--") == 0)
            break;
        else if (is_help(argv[i], i + 1 < argc ? argv[i + 1] : NULL))
            return options_help(c);
    take_environment(o, c);
    for (int i = 1; code < 0 && i < argc; i++) {
        const char *word = argv[i];
        bool is_number   = word[0] == '-' && isdigit((unsigned char)word[word[1] == '.' ? 2 : 1]);
        if (more && strcmp(word, "--") == 0)
            more = false;
        else if (more && word[0] == '-' && word[1] != '\0' && !is_number)
            code = take_option(o, c, argc, argv, &i);
        else
            code = take_operand(o, c, argv[i - 1], word);
    }
    if (code >= 0)
        return code;
    drop_foreign_variables(o, c);
    return check_values(o, c);
}

const struct option_value *
options_value(const struct options *o, const char *name)
{
    for (unsigned i = 0; i < o->row_count; i++)
        if (strcmp(o->row[i].name, name) == 0)
            return &o->value[i];
    CHECK(!"an option of the table");
    return NULL;
}

bool
options_is_typed(const struct options *o, const char *name)
{
    return options_value(o, name)->flags > 0;
}

bool
options_has_row(const struct options *o, const char *name)
{
    const struct command_line c = {.row = o->row, .row_count = o->row_count};
    return find_row(&c, name, strlen(name)) >= 0;
}

void
options_set(struct options *o, const char *name, const char *text)
{
    struct option_value *v = &o->value[options_value(o, name) - o->value];
    *v                     = (struct option_value){.text = {text}, .count = 1, .flags = 1};
}

const char *
options_source(const struct options *o, const char *name, char source[OPTION_SOURCE_BYTES])
{
    const struct option_value *v = options_value(o, name);
    if (v->flags == 0 && v->count > 0)
        name_variable(&o->row[v - o->value], source);
    else
        snprintf(source, OPTION_SOURCE_BYTES, "--%s", name);
    return source;
}

const char *
options_text(const struct options *o, const char *name)
{
    const struct option_value *v = options_value(o, name);
    return v->count > 0 ? v->text[v->count - 1] : o->row[v - o->value].fallback;
}

long
options_number(const struct options *o, const char *name)
{
    const char *text   = options_text(o, name);
    long        number = 0;
    return text && (number_of(text, &number) || size_of(text, &number)) ? number : 0;
}

int
options_ms(const struct options *o, const char *name)
{
    const char *text = options_text(o, name);
    int         ms   = 0;
    return text && options_time(text, &ms) ? ms : 0;
}

bool
options_flag(const struct options *o, const char *name)
{
    const char *text = options_text(o, name);
    bool        flag = false;
    return text && text_to_flag(str_of(text), &flag) && flag;
}

#include "cli/args/manual.h"

#include "cli/cli.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *name, *help;
} command[] = {
#define GROUP(title)
#define COMMAND(name, help) {#name, help},
#include "cli/commands.def"
#undef COMMAND
#undef GROUP
};

static const char *
find_help(const char *name)
{
    for (size_t i = 0; i < sizeof command / sizeof *command; i++)
        if (strcmp(command[i].name, name) == 0)
            return command[i].help;
    return "";
}

/* ---- roff ---- */

static void
print_escaped(const char *text, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (i == 0 && (text[i] == '.' || text[i] == '\''))
            printf("\\&");
        if (text[i] == '\\')
            printf("\\e");
        else if (text[i] == '-')
            printf("\\-");
        else
            putchar(text[i]);
    }
}

void
manual_text(const char *text)
{
    print_escaped(text, strlen(text));
    putchar('\n');
}

void
manual_begin(const char *page, int section, const char *what)
{
    printf(".TH ");
    for (const char *at = page; *at; at++)
        putchar(toupper((unsigned char)*at));
    printf(" %d \"\" \"Hearsay " HEARSAY_VERSION "\" \"Hearsay\"\n.nh\n.ad l\n.SH NAME\n", section);
    print_escaped(page, strlen(page));
    printf(" \\- ");
    manual_text(what);
}

/* A line such as "LAG: ..." defines a term, and begins a new paragraph. */
static bool
is_definition(const char *line)
{
    size_t n = strspn(line, "ABCDEFGHIJKLMNOPQRSTUVWXYZ, ");
    return n > 1 && line[n] == ':';
}

void
manual_paragraphs(const char *text)
{
    bool is_verbatim = false;
    for (const char *at = text; *at;) {
        size_t n           = strcspn(at, "\n");
        bool   is_indented = at[0] == ' ';
        if (is_indented != is_verbatim)
            printf(is_indented ? ".PP\n.nf\n" : ".fi\n");
        if (n == 0 || (!is_indented && is_definition(at)))
            printf(".PP\n");
        if (n > 0) {
            print_escaped(at, n);
            putchar('\n');
        }
        is_verbatim = is_indented;
        at += n + (at[n] == '\n');
    }
    if (is_verbatim)
        printf(".fi\n");
}

void
manual_item(const char *name, const char *shape)
{
    printf(".TP\n\\fB");
    print_escaped(name, strlen(name));
    printf("\\fR%s", *shape ? " \\fI" : "");
    print_escaped(shape, strlen(shape));
    printf("%s\n", *shape ? "\\fR" : "");
}

/* ---- the page of a command ---- */

static void
print_option(const struct command_line *c, const struct option_row *r)
{
    char name[200];
    int  n = 0;
    for (unsigned i = 0; i < c->alias_count; i++)
        if (strcmp(c->alias[i].ours, r->name) == 0)
            n += snprintf(name + n, sizeof name - (size_t)n, "%s, ", c->alias[i].theirs);
    snprintf(name + n, sizeof name - (size_t)n, "--%s", r->name);
    manual_item(name, r->kind == OPTION_FLAG ? "" : r->shape);
    manual_text(r->help);
    if (r->fallback && *r->fallback) {
        printf("(default: ");
        print_escaped(r->fallback, strlen(r->fallback));
        printf(")\n");
    }
}

static void
print_ignored_options(const struct command_line *c)
{
    if (c->foreign_count == 0)
        return;
    printf(".SS Accepted but ignored\n");
    for (unsigned i = 0; i < c->foreign_count; i++)
        if (!c->foreign[i].instead)
            manual_text(c->foreign[i].name);
}

static void
print_see_also(const char *self)
{
    printf(".SH SEE ALSO\n.BR hearsay (1)");
    for (size_t i = 0; i < sizeof command / sizeof *command; i++)
        if (strcmp(command[i].name, self) != 0)
            printf(",\n.BR hearsay\\-%s (1)", command[i].name);
    printf(",\n.BR hearsay.conf (5),\n.BR libhearsay (3)\n");
}

int
manual_command(const struct command_line *c)
{
    char page[64];
    snprintf(page, sizeof page, "hearsay-%s", c->name);
    manual_begin(page, 1, find_help(c->name));
    printf(".SH SYNOPSIS\n\\fBhearsay %s\\fR [\\fIOPTION\\fR...] ", c->name);
    manual_text(c->operands);
    printf(".SH DESCRIPTION\n");
    manual_paragraphs(c->about);
    printf(".SH OPTIONS\n");
    for (unsigned i = 0; i < c->row_count; i++)
        print_option(c, &c->row[i]);
    manual_item("--help", "");
    manual_text("print the options");
    print_ignored_options(c);
    printf(".SH ENVIRONMENT\n");
    manual_text(options_variables_text(c));
    manual_text("An option overrides its variable.");
    printf(".SH EXIT STATUS\n");
    manual_text(CLI_EXIT_CODES);
    if (c->examples) {
        printf(".SH EXAMPLES\n");
        manual_paragraphs(c->examples);
    }
    print_see_also(c->name);
    return cli_finish(c->name);
}

/* ---- hearsay(1) ---- */

int
manual_program(const char *about)
{
    manual_begin("hearsay", 1, "a publish/subscribe broker, and its commands");
    printf(".SH SYNOPSIS\n\\fBhearsay\\fR \\fICOMMAND\\fR [\\fIOPTION\\fR...]\n.SH DESCRIPTION\n");
    manual_paragraphs(about);
    printf(".SH COMMANDS\n");
#define GROUP(title) printf(".SS %s\n", title);
#define COMMAND(name, help)                                                                        \
    printf(".TP\n.BR hearsay\\-%s (1)\n", #name);                                                  \
    manual_text(help);
#include "cli/commands.def"
#undef COMMAND
#undef GROUP
    printf(".SH EXIT STATUS\n");
    manual_text(CLI_EXIT_CODES);
    printf(".SH SEE ALSO\n.BR hearsay.conf (5),\n.BR libhearsay (3)\n");
    return cli_finish("--help");
}

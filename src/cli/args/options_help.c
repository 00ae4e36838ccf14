/* Prints `hearsay COMMAND --help` from the command's table of options (options.h). */
#include "cli/cli.h"
#include "cli/args/variables.h"

#include <stdio.h>
#include <string.h>

enum { LINE_COLUMNS = 80 };

/* Returns the option's one-letter alias, such as "-m", or NULL if it has none. */
static const char *
letter_of(const struct command_line *c, const struct option_row *r)
{
    for (unsigned i = 0; i < c->alias_count; i++)
        if (strlen(c->alias[i].theirs) == 2 && strcmp(c->alias[i].ours, r->name) == 0)
            return c->alias[i].theirs;
    return NULL;
}

static void
print_row(const struct command_line *c, const struct option_row *r)
{
    char        left[64];
    const char *letter = letter_of(c, r);
    snprintf(left, sizeof left, "%s%s--%s%s%s", letter ? letter : "", letter ? ", " : "", r->name,
             r->kind == OPTION_FLAG ? "" : " ", r->kind == OPTION_FLAG ? "" : r->shape);
    printf("  %-24s %s", left, r->help);
    if (r->fallback)
        printf(" [%s]", r->fallback);
    putchar('\n');
}

static void
print_accepted(const struct command_line *c)
{
    if (c->foreign_count == 0)
        return;
    size_t column = (size_t)printf("\nAccepted but ignored:") - 1;
    for (unsigned i = 0; i < c->foreign_count; i++) {
        const char *name = c->foreign[i].instead ? "" : c->foreign[i].name;
        if (*name && column + 1 + strlen(name) >= LINE_COLUMNS)
            column = (size_t)printf("\n ") - 1;
        column += *name ? (size_t)printf(" %s", name) : 0;
    }
    putchar('\n');
}

const char *
options_variables_text(const struct command_line *c)
{
    static char text[(OPTION_ROWS_MAX + 2) * LINE_COLUMNS];
    const char *name[OPTION_ROWS_MAX];
    unsigned    count = 0;
    for (unsigned i = 0; i < c->row_count && count < OPTION_ROWS_MAX; i++)
        if (!variable_exists(c->name, c->row[i].name))
            name[count++] = c->row[i].name;
    char *end =
        stpcpy(text, "Options are also environment variables: HEARSAY_PORT=3001 for --port 3001.");
    const char *line = end + 1;
    end              = stpcpy(end, count > 0 ? "\nThere is no variable for" : "");
    for (unsigned i = 0; i < count; i++) {
        char item[LINE_COLUMNS];
        int  n       = snprintf(item, sizeof item, "--%s%s", name[i],
                         i + 1 == count   ? "."
                                : i + 2 == count ? " or"
                                                 : ",");
        bool is_full = end - line + 1 + n > LINE_COLUMNS;
        *end++       = is_full ? '\n' : ' ';
        line         = is_full ? end : line;
        end          = stpcpy(end, item);
    }
    return text;
}

int
options_help(const struct command_line *c)
{
    printf("usage: hearsay %s [OPTION...]%s%s\n\n%s\n\n", c->name, c->operands[0] ? " " : "",
           c->operands, c->about);
    for (unsigned i = 0; i < c->row_count; i++)
        print_row(c, &c->row[i]);
    printf("  %-24s %s\n", "--help", "print this text");
    print_accepted(c);
    printf("\n%s\n", options_variables_text(c));
    if (c->examples)
        printf("\n%s", c->examples);
    return cli_finish(c->name);
}

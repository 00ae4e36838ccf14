/* manual.h - prints manual pages in man(7) format.
 *
 * The pages are generated from the same option tables as --help, so the two cannot disagree.
 * `hearsay COMMAND --help=man` prints the page of a command, and `make` writes all pages to
 * build/man.  All functions print to standard output. */
#ifndef CLI_ARGS_MANUAL_H
#define CLI_ARGS_MANUAL_H

#include "cli/args/options.h"

/* The flag that makes a command print its manual page. */
#define MANUAL_FLAG "--help=man"

/* Prints the title and the NAME section of a page, such as "hearsay-publish" in section 1.  `what`
 * is the page's one-line summary. */
void manual_begin(const char *page, int section, const char *what);
/* Prints `text` as one line, and escapes the characters that roff would interpret. */
void manual_text(const char *text);
/* Prints text whose paragraphs are separated by empty lines.  Lines that begin with a space keep
 * their layout. */
void manual_paragraphs(const char *text);
/* Prints the heading of a list item: a name such as "--port", and the placeholder for its value,
 * such as "N", or "" if it has none.  The caller then prints the description with manual_text(). */
void manual_item(const char *name, const char *shape);

/* Prints the whole page of the command `c`.  Returns the exit code. */
int manual_command(const struct command_line *c);
/* Prints the page hearsay(1), with `about` as its description.  Returns the exit code. */
int manual_program(const char *about);

#endif

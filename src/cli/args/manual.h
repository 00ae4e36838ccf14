/* manual.h - prints manual pages in man(7) format.
 *
 * The pages are generated from the same option tables as --help, so the two cannot disagree.
 * `hearsay COMMAND --help=man` prints the page of a command, and `make` writes all pages to
 * build/man.  All functions print to standard output.  A caller that builds its own page begins
 * with manual_begin(), prints any section headings (.SH) itself, and ends with cli_finish()
 * (cli/cli.h), which flushes the output and reports any write error. */
#ifndef CLI_ARGS_MANUAL_H
#define CLI_ARGS_MANUAL_H

#include "cli/args/options.h"

/* The flag that makes a command print its manual page. */
#define MANUAL_FLAG "--help=man"

/* Prints the title and the NAME section of a page, such as "hearsay-publish" in section 1.  `what`
 * is the page's one-line summary. */
void manual_begin(const char *page, int section, const char *what);
/* Prints `text` and a newline, and escapes the characters that roff would interpret.  For a text
 * of several lines, use manual_paragraphs(). */
void manual_text(const char *text);
/* Prints text whose paragraphs are separated by empty lines, escaped as by manual_text().  Lines
 * that begin with a space keep their layout.  A line that begins with two or more capital
 * letters and a colon, such as "LAG: ...", also starts a new paragraph. */
void manual_paragraphs(const char *text);
/* Prints the heading of a list item.  `name` is a name such as "--port".  `shape` is the
 * placeholder for its value, such as "N", or "" if it has none.  Both are escaped as by
 * manual_text().  The caller then prints the description with manual_text(). */
void manual_item(const char *name, const char *shape);

/* Prints the whole page of the command `c`, and flushes the output.  Returns EXIT_OK, or reports
 * a write error on standard error and returns EXIT_ERROR. */
int manual_command(const struct command_line *c);
/* Prints the page hearsay(1), which lists all commands.  `about` is its description, in the form
 * that manual_paragraphs() takes.  The result is the same as that of manual_command(). */
int manual_program(const char *about);

#endif

/* manual.h - the manual pages: man(7) from the same tables as --help.
 *
 * `hearsay COMMAND --help=man` prints the page of a command; `make` writes all of them to
 * build/man. */
#ifndef CLI_ARGS_MANUAL_H
#define CLI_ARGS_MANUAL_H

#include "cli/args/options.h"

/* The flag that asks for the page, instead of --help. */
#define MANUAL_FLAG "--help=man"

/* The first lines of a page, up to the text of its NAME: "hearsay-publish", 1. */
void manual_begin(const char *page, int section, const char *what);
/* A line of text as it stands, where roff would take some of it for its own. */
void manual_text(const char *text);
/* Paragraphs, separated by empty lines; lines that begin with blanks stay as they are. */
void manual_paragraphs(const char *text);
/* An item of a list: "--port", "N" (or ""), and what is said of it. */
void manual_item(const char *name, const char *shape);

/* The whole page of a command, or of `hearsay` itself; the exit code. */
int manual_command(const struct command_line *c);
int manual_program(const char *about);

#endif

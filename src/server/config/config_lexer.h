/* config_lexer.h - splits the text of a configuration file into headers and settings.
 *
 * Every reader of that format uses this lexer.  It yields each line, also a comment, so that
 * `hearsay init` can write a file back.  Its results are slices of the text.
 *
 * Every header may be indented, may have blanks inside its brackets, and may name its kind in any
 * case.  A filter and a user's name need double quotes, because they may contain ']'.
 *
 * A ';' after a blank begins a comment.  But '#' is also a topic filter, and ';' occurs in URLs, so
 * the rest depends on the kind of section.  Existing files rely on each of these rules:
 *
 *     [broker]    '#' begins a comment at the start or after a blank, except in quotes
 *     [topic]     every '#' in a value begins a comment
 *     [user]      no '#' in a value does
 *     the others  '#' begins a comment after a blank, except after "->" or a comma.  Quotes protect
 *                 both characters, and an expression keeps its single quotes.
 *
 * In the first three, a line that is indented with a form feed or a vertical tab is a further value
 * of the setting above it, as it is for the library inih, which once read these files. */
#ifndef SERVER_CONFIG_CONFIG_LEXER_H
#define SERVER_CONFIG_CONFIG_LEXER_H

#include "base/str.h"

enum config_form { CONFIG_BROKER, CONFIG_UNKNOWN, CONFIG_TOPIC, CONFIG_USER, CONFIG_NAMED };

struct section_kind {
    const char      *name;
    enum config_form form;
    const char      *expressions, *secrets; /* lists of options, or NULL */
};

/* Returns the kind with this name, in upper or lower case, or NULL. */
const struct section_kind *section_kind_named(struct str name);
/* Returns whether a list such as `expressions` has the option. */
bool section_kind_lists(const char *list, struct str option);

struct config_line {
    enum { CONFIG_COMMENT, CONFIG_HEADER, CONFIG_SETTING } type;
    int                        number;
    const struct section_kind *kind;    /* of its section */
    struct str                 section; /* that section's name; a filter keeps its backslashes */
    struct str                 text;    /* without the line break */
    struct str                 name;    /* of a setting, as written */
    struct str                 above;   /* the name of the setting before it in its section */
    struct str                 value;   /* without the comment, but with its quotes */
    struct str                 written; /* also with a '#' comment, which a path may include */
    bool                       is_bare; /* an expression, whose single quotes belong to it */
    const char                *problem; /* NULL, or a static text that says what is wrong */
};

/* Reads the next line of *rest, or returns false at its end.  *line holds the previous line, and is
 * zeroed at the start of a file. */
bool config_next_line(struct str *rest, struct config_line *line);
/* Writes the name in lower case and with '-' for '_' to `to`, which has name.n + 1 bytes. */
char *config_normalize_name(struct str name, char *to);

#endif

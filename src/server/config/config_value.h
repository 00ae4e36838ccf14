/* config_value.h - parses the value of one option, and stores it in struct config.
 *
 * Flags, environment variables and lines of the configuration file all deliver an option as text.
 * The option's row in config.def gives its kind, its bounds and its field. For example, "64M" for
 * tail-bytes is parsed as a SIZE, checked against the bounds, and stored as a number of bytes. */
#ifndef SERVER_CONFIG_CONFIG_VALUE_H
#define SERVER_CONFIG_CONFIG_VALUE_H

#include "server/config/config_row.h"

struct config_problem {
    char text[200]; /* space for an error message */
};

/* Parses and checks `text`, and stores the value in the field of `c` that the row `r` names. If
 * `append` is true and the option is a list, the text is added to the list instead of replacing it.
 * Returns NULL on success, or else an error message for people, which is a literal or lies in
 * `why`. */
const char *config_value_set(struct config *c, const struct config_row *r, bool append,
                             const char *text, struct config_problem *why);
/* Replaces the string *value with a copy of `text`, and frees the old string. If `append` is true,
 * the new string is the old one, a comma and `text`. Returns NULL on success, or an error message
 * if the result would exceed about 8 KiB. */
const char *config_text_set(char **value, bool append, const char *text);

#endif

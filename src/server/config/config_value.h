/* config_value.h - parses the value of one option, and stores it in struct config.
 *
 * Flags, environment variables and lines of the configuration file all deliver an option as text.
 * The option's row in config.def gives its kind, its bounds and its field. For example, "64M" for
 * tail-bytes is parsed as a SIZE, checked against the bounds, and stored as a number of bytes.
 *
 *   PORT, COUNT  a decimal number
 *   SIZE         a number of bytes, with or without a unit, such as 64M (base/text.h)
 *   QUOTA        a SIZE, or a share of the file system, such as 25%
 *   TIME         0, or a number with a unit, such as 10s; stored in milliseconds
 *   FLAG         yes or no, or one of their synonyms (base/text.h)
 *   TEXT, LIST   a text without control characters; commas separate the items of a LIST
 *   COPIES       a number of brokers, majority or all
 *   LEVELS       log levels, such as info,store=debug
 *   FORMAT       the format of log lines: text or json
 *
 * A numeric option whose default is "auto" also accepts that word, and stores CONFIG_AUTO. */
#ifndef SERVER_CONFIG_CONFIG_VALUE_H
#define SERVER_CONFIG_CONFIG_VALUE_H

#include "server/config/config_row.h"

struct config_problem {
    char text[200]; /* space for an error message */
};

/* Parses and checks `text`, and stores the value in the field of `c` that the row `r` names. Texts
 * are copied. If `append` is true and the option's kind is LIST, the text is added to the list
 * instead of replacing it.
 *
 * Returns NULL on success, or else an error message for people, which names neither the option nor
 * its value. The message is static or lies in `why`, which need not be initialised. After an error,
 * a field of the kind TEXT, LIST or PORT is unchanged, but a field of another kind may hold a wrong
 * value. */
const char *config_value_set(struct config *c, const struct config_row *r, bool append,
                             const char *text, struct config_problem *why);
/* Appends the value of the option in a form that config_value_set() reads.  Equal values have equal
 * texts. */
void config_value_text(const struct config *c, const struct config_row *r, struct buf *out);
/* Appends a time such as 30d or 90m. */
void config_time_text(uint64_t ms, struct buf *out);
/* Replaces the string *value with a copy of `text`, and frees the old string, which must be NULL or
 * come from mem_new(). `text` may point into the old string. If `append` is true and the old string
 * is neither NULL nor empty, the new string is the old one, a comma and `text`.
 *
 * Returns NULL on success. The only error is a text that is too long: `text` may have at most 8192
 * bytes, and with `append`, that limit applies to `text` and the old string together. The function
 * then returns a static error message and leaves *value unchanged. */
const char *config_text_set(char **value, bool append, const char *text);
/* Parses a number of the row's kind, and checks the row's bounds. Returns NULL, or an error message
 * that is stored in `why`. */
const char *config_number_set(const struct config_row *r, const char *text, uint64_t *n,
                              struct config_problem *why);
/* Replaces a leading ~ or $HOME with the home folder. A shell does that in `--data ~/x`, but not in
 * `--data=~/x` or in a file. Takes ownership of `path`; the caller frees the result. */
char *config_replace_home(char *(*env)(const char *), char *path);

#endif

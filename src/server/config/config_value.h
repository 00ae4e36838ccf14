/* config_value.h - the text of one option to its field of struct config, by its row of config.def.
 */
#ifndef SERVER_CONFIG_CONFIG_VALUE_H
#define SERVER_CONFIG_CONFIG_VALUE_H

#include "server/config/config_row.h"

struct config_problem {
    char text[200]; /* room for what is wrong */
};

/* NULL, or what is wrong with the text.  `append`: another item for a list. */
const char *config_value_set(struct config *c, const struct config_row *r, bool append,
                             const char *text, struct config_problem *why);
/* A copy of the text in the place of *value, or behind it and a comma. */
const char *config_text_set(char **value, bool append, const char *text);

#endif

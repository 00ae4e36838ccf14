/* config_row.h - config.def as a table, for the files of this folder. */
#ifndef SERVER_CONFIG_CONFIG_ROW_H
#define SERVER_CONFIG_CONFIG_ROW_H

#include "server/config/config.h"

#include <stddef.h>

enum config_kind { TEXT, LIST, PORT, SIZE, QUOTA, LEVELS, FORMAT, TIME, FLAG, COUNT, COPIES };
enum config_when { AT_START, AT_SIGHUP };
enum config_scope { COPIED, OWN, DERIVED };

struct config_row {
    const char       *name, *fallback, *least, *most, *shape, *help;
    enum config_kind  kind;
    enum config_when  when;
    enum config_scope scope;
    size_t            value, given; /* offsets in struct config */
};

static const struct config_row row[] = {
#define OPTION(field, kind, name, fallback, least, most, when, scope, shape, help)                 \
    {name,                                                                                         \
     fallback,                                                                                     \
     least,                                                                                        \
     most,                                                                                         \
     shape,                                                                                        \
     help,                                                                                         \
     kind,                                                                                         \
     when,                                                                                         \
     scope,                                                                                        \
     offsetof(struct config, field),                                                               \
     offsetof(struct config, given.field)},
#include "server/config/config.def"
#undef OPTION
};
enum { CONFIG_ROWS = sizeof row / sizeof *row };

static inline struct config_given
config_given_of(const struct config *c, const struct config_row *r)
{
    return *(const struct config_given *)(const void *)((const char *)c + r->given);
}

static inline void
config_set_given(struct config *c, const struct config_row *r, struct config_given given)
{
    *(struct config_given *)(void *)((char *)c + r->given) = given;
}

/* Returns the row of that option, or NULL. */
static inline const struct config_row *
config_row_named(const char *name)
{
    for (unsigned i = 0; i < CONFIG_ROWS; i++)
        if (strcmp(row[i].name, name) == 0)
            return &row[i];
    return NULL;
}

#endif

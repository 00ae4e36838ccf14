/* config_list.h - the options in force as a flat list, for `hearsay config` and for the log.
 *
 * The list has each option of the whole broker, and then each line of each section. */
#ifndef SERVER_CONFIG_CONFIG_LIST_H
#define SERVER_CONFIG_CONFIG_LIST_H

#include "base/arena.h"
#include "server/config/config.h"

struct config_entry {
    struct str section; /* such as [hook "door"]; empty for an option of the whole broker */
    struct str name;
    struct str value; /* may be a secret, so it serves only for comparing */
    struct str shown; /* the value without passwords, headers, hashes and the paths of URLs */
    struct config_given given;
};

struct config_list {
    struct config_entry *at;
    uint32_t             count, cap;
    struct arena         texts;
};

/* The list has its own copies of all texts. */
void config_list_init(struct config_list *list, const struct config *c);
void config_list_fini(struct config_list *list);

/* Logs a line for each option whose values differ.  It changes the order of both lists. */
void config_list_log_changes(struct config_list *before, struct config_list *after);

#endif

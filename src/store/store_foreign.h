/* store_foreign.h - clears away what users have added to an SQLite file of the broker, if it makes
 * the broker's writes fail.  damage/store_foreign.c explains the order. */
#ifndef STORE_STORE_FOREIGN_H
#define STORE_STORE_FOREIGN_H

#include <sqlite3.h>

struct own_file {
    sqlite3    *db;
    const char *path;
    const char *schema;           /* the statements that make the broker's tables and indexes */
    bool       *ignores_triggers; /* once it is set, open later connections without triggers */
};

/* Call it outside a transaction, after one has failed with CORRUPT.  Returns true if it has removed
 * or switched off a user's index, column, trigger or view, so that a retry may succeed. */
bool foreign_clear_in_file(const struct own_file *s);

#endif

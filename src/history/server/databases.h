/* databases.h - what a broker keeps of InfluxQL's CREATE and ALTER.
 *
 * A database needs no creation, and is listed once it has points.  But the `influx` shell only lets
 * its user write to a listed one, so the newest names are kept in memory, and are listed, too.
 *
 * A default retention policy belongs to the cluster.  Its record (server/sections/sections.h) has
 * the names of the database and of the policy, each followed by a zero byte. */
#ifndef FRONT_DATABASES_H
#define FRONT_DATABASES_H

#include "base/buf.h"

struct conn;

enum { CREATED_DATABASES_MAX = 32, CREATED_NAME_BYTES = 128 };

struct created_databases {
    char     name[CREATED_DATABASES_MAX][CREATED_NAME_BYTES]; /* unused ones are empty */
    uint32_t next;                                            /* the one to replace */
};

/* Notes the database, and makes `policy` its default unless its p is NULL.  Returns NULL, or a
 * static warning if the default stays as it was. */
const char *databases_create(struct conn *c, struct str database, struct str policy);
/* Returns true while the database's default policy is in force here, but not on disk yet. */
bool databases_is_storing(struct conn *c, struct str database);
/* Fills `out` with the databases that the client may read or write, in the form of the records. The
 * first entry for a database counts, and its policy may be empty. */
struct str databases_list(struct conn *c, struct buf *out);

#endif

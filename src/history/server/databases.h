/* databases.h - the names that CREATE DATABASE has been given since the broker started.
 *
 * A database needs no creation, and is listed once it has points.  But the `influx` shell only lets
 * its user write to a listed one, so the newest names are listed, too. */
#ifndef FRONT_DATABASES_H
#define FRONT_DATABASES_H

#include "base/str.h"

struct server;

enum { CREATED_DATABASES_MAX = 32, CREATED_NAME_BYTES = 128 };

struct created_databases {
    char     name[CREATED_DATABASES_MAX][CREATED_NAME_BYTES]; /* unused ones are empty */
    uint32_t next;                                            /* the one to replace */
};

struct created_databases *server_created_databases(struct server *s);

#endif

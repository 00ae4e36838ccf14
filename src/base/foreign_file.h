/* foreign_file.h - recognises the files of Mosquitto, which people give to the wrong command.
 *
 * The result is a guess from the file's first lines.  A reader of one of Hearsay's own formats uses
 * it only to explain why it has refused a file. */
#ifndef BASE_FOREIGN_FILE_H
#define BASE_FOREIGN_FILE_H

#include "base/str.h"

enum foreign_file {
    FOREIGN_NONE,
    FOREIGN_CONFIG,    /* mosquitto.conf */
    FOREIGN_PASSWORDS, /* password_file */
    FOREIGN_ACLS,      /* acl_file */
    FOREIGN_DYNAMIC,   /* dynamic-security.json */
    FOREIGN_DATABASE,  /* mosquitto.db */
};

/* `text` is the file, or its beginning, and may hold any bytes. */
enum foreign_file foreign_file_kind(struct str text);
/* Returns a static text that says what the file is and which command takes it, or NULL for
 * FOREIGN_NONE. */
const char *foreign_file_advice(enum foreign_file kind);

#endif

/* translation.h - translates a mosquitto.conf into options, sections, files and users of Hearsay.
 *
 * The result never admits a caller or a topic that Mosquitto refused.  Where Hearsay cannot express
 * a restriction, the listener, bridge, user or rule is left out, and the report says so.
 * docs/guides/MOSQUITTO.md lists the differences that remain.  Nothing here writes to the disk. */
#ifndef CLI_MOSQUITTO_TRANSLATION_H
#define CLI_MOSQUITTO_TRANSLATION_H

#include "cli/mosquitto/conf.h"
#include "cli/mosquitto/users.h"

/* A file that the new configuration refers to. */
struct translated_file {
    const char             *name, *text;
    struct translated_file *next;
};

struct translation {
    struct findings         findings;
    struct mosquitto_conf   conf;
    const char             *folder;            /* absolute; the files will be written there */
    struct buf              options, sections; /* lines for hearsay.conf */
    struct translated_file *files;
    struct mosquitto_users  users; /* with "anonymous" */
    unsigned                main_port, listener_count;
};

/* Translates the configuration at `path`, and prints the report to standard output.  Returns false,
 * after it has printed the reasons, if the result must not be used.  In both cases, `t` must not
 * move, and the caller calls translation_fini(). */
bool translation_run(struct translation *t, const char *path, const char *folder,
                     unsigned main_port);
void translation_fini(struct translation *t);

/* ---- for the parts of the translation ---- */

void translate_options(struct translation *t);
void translate_listeners(struct translation *t); /* with their certificates and users */
void translate_bridges(struct translation *t);

/* Appends "name = value" to `out`, and marks `source`, which may be NULL, as taken over by that
 * line.  Does nothing if `value` is NULL. */
void translation_set(struct translation *t, struct buf *out, struct directive *source,
                     const char *name, const char *value);
/* Adds a file, and returns the path that it will have. */
const char *translation_add_file(struct translation *t, const char *name, const char *text);
/* Returns the certificates in `cafile` and in the hashed files of the folder `capath`.  Either path
 * may be NULL. */
const char *translation_read_authorities(struct translation *t, const char *cafile,
                                         const char *capath);

#endif

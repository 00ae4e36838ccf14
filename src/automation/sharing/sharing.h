/* sharing.h - how administrators read and change the sections that belong to the cluster.
 *
 * docs/reference/SECTIONS.md has the promises, and server/sections/shared.h the records.  No text
 * that these functions produce contains a secret. */
#ifndef FRONT_SHARING_H
#define FRONT_SHARING_H

#include "base/buf.h"

struct conn;
struct outcome;
struct server;

/* Each of these appends a JSON object. */
void server_list_section_kinds(struct buf *out);
void server_list_sections(const struct server *s, struct buf *out);
/* Appends the options of the shared section, or else of the file's.  Returns false if there is
 * neither. */
bool server_show_section(const struct server *s, struct str kind, struct str name, struct buf *out);
#define SECTION_MISSING_TEXT "there is no such section: 'hearsay section list' shows all"

/* Returns the version of the shared section, or 0 if there is none. */
uint64_t server_section_version(const struct server *s, struct str kind, struct str name);

enum section_answer {
    SECTION_ACCEPTED,
    SECTION_UNCHANGED,
    SECTION_WAITS, /* repeat the call after the front's resume() */
    SECTION_UNSUPPORTED,
    SECTION_NOT_SHARING,
    SECTION_NOT_READY,
    SECTION_OLDER_BROKER,
    SECTION_MISSING,
    SECTION_WRONG,
    SECTION_TOO_MANY,
};

struct section_change {
    struct str kind, name;
    struct str body; /* a JSON object of the options, or the section in the form of the file */
    bool       is_removal;
    /* The results.  The caller zeroes and frees them. */
    struct buf record, problem;
    struct str option; /* the one that `problem` is about; may be empty */
};

/* Decides whether the broker takes changes now.  It takes one at a time, so that each is checked
 * against the result of the previous one. */
enum section_answer server_admit_section_change(struct conn *c, struct buf *problem);
/* Checks an admitted change, and changes nothing. */
enum section_answer server_check_section_change(struct server *s, struct section_change *change);
/* Publishes an accepted change, with the results of server_publish(). */
MUST_USE enum err server_change_section(struct conn *c, const struct section_change *change,
                                        uint64_t ref);
/* The front calls this with the answer to that publish.  Returns the new version. */
uint64_t server_end_section_change(struct conn *c, const struct outcome *o);

#endif

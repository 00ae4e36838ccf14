/* catalog.h - the names of topics, sorted, from what the streams say of their subjects.
 *
 * The broker keeps no list of its own: it asks all streams for each new listing.  The pages that
 * follow the first one use the same catalog, which stays for some seconds. */
#ifndef SERVER_JETSTREAM_CATALOG_H
#define SERVER_JETSTREAM_CATALOG_H

#include "server/jetstream/jetstream_private.h"

enum { CATALOG_ROWS_MAX = 250000 };

struct catalog {
    enum err          err; /* OK, or UNAVAILABLE with `why` */
    char              why[JS_WHY_BYTES];
    struct topic_row *row;
    uint32_t          count;
};

struct catalog_request {
    struct str filter;       /* valid; '#' at its front matches '$', too */
    bool       is_retained;  /* only topics that have, or had, a retained message */
    bool       is_continued; /* one that was made before for the same will do */
    uint64_t   owner;        /* ... if it was made for this one */
    /* Once, and never within catalog_get().  The catalog is borrowed for the call. */
    void (*found)(void *ctx, const struct catalog *c);
    void *ctx;
};
/* BUSY: too many are being made. */
MUST_USE enum err catalog_get(struct jetstream *js, const struct catalog_request *ask);
/* The index of the first name that is not below this one. */
uint32_t catalog_find(const struct catalog *c, struct str name);

void catalogs_tick(struct jetstream *js);
/* After the thread of server_start_background_work() has ended.  Nobody is told. */
void catalogs_fini(struct jetstream *js);

/* For engine.h. */
enum err js_topics_part(struct conn *c, const struct topics_ask *ask, uint64_t *number);
void     js_topics_found(struct conn *c, uint64_t number, struct topic_list *list);

#endif

/* catalog.h - sorted lists of topic names, built on demand from the subjects of the NATS streams.
 *
 * GET /topics needs to know which topics exist, and so does a request for the retained messages of
 * a wildcard filter.  With the JetStream engine, the broker keeps no such list.  For each new
 * listing it asks every stream for its subjects that match a filter, converts them to topics, and
 * sorts them.  The result is a catalog.
 *
 * A client reads a long listing in pages.  The broker therefore caches each catalog for 10 seconds
 * after its last use, and serves the later pages from the cache.  A catalog is a snapshot: it does
 * not show topics that were first used after it was built. */
#ifndef SERVER_JETSTREAM_CATALOG_H
#define SERVER_JETSTREAM_CATALOG_H

#include "server/jetstream/jetstream_private.h"

/* The nominal limit on the topics of one catalog.  A topic usually appears both in a log and in its
 * kept stream, so a catalog fails when the streams report more than twice this number of
 * subjects. */
enum { CATALOG_ROWS_MAX = 250000 };

struct catalog {
    enum err          err; /* OK, or UNAVAILABLE with the reason in `why` */
    char              why[JS_WHY_BYTES];
    struct topic_row *row; /* `count` topics, sorted by name */
    uint32_t          count;
};

struct catalog_request {
    /* a valid topic filter; unlike in MQTT, a leading '#' also matches topics that begin with
     * '$' */
    struct str filter;
    bool       is_retained; /* list only topics that have, or once had, a retained message */
    /* This request is for a later page, so a cached catalog may answer it, provided that the
     * catalog has the same `filter`, `is_retained` and `owner`. */
    bool     is_continued;
    uint64_t owner; /* identifies the client: the pool handle of its connection */
    /* Receives the catalog, which is valid only during the call.  Check the catalog's `err`
     * first. */
    void (*found)(void *ctx, const struct catalog *c);
    void *ctx;
};
/* Starts to build the catalog that `ask` describes, or finds it in the cache.  The filter is
 * copied.  Returns OK if ask->found() will be called: exactly once, and never before this function
 * has returned.  Returns BUSY, without a call, if 32 catalogs are being built already. */
MUST_USE enum err catalog_get(struct jetstream *js, const struct catalog_request *ask);
/* Returns the index of the first row whose name is equal to `name` or sorts after it, or c->count
 * if there is no such row. */
uint32_t catalog_find(const struct catalog *c, struct str name);

/* Frees the cached catalogs that have not been used for 10 seconds, and others if all catalogs
 * together use too much memory.  The engine calls this on every tick. */
void catalogs_tick(struct jetstream *js);
/* Frees all catalogs, without calling the callbacks that still wait.  Call this only after the
 * thread for background work has ended, because that thread sorts large catalogs. */
void catalogs_fini(struct jetstream *js);

/* Implements server_topics_part() of front/front.h: arranges that the front's topics() callback
 * receives one page of up to 1000 topics.  Sets *number to 0, since this engine does not use it.
 * Instead of OK, returns INVALID if the prefix or `after` is longer than a topic can be, or BUSY as
 * catalog_get() does.  For a first page, also returns LIMIT if clients have too much unread output,
 * or UNAVAILABLE if the engine has never been ready. */
enum err js_topics_part(struct conn *c, const struct topics_ask *ask, uint64_t *number);
/* Implements server_topics_found(): copies the description of the page to *list.  The page is valid
 * only during the front's topics() callback. */
void js_topics_found(struct conn *c, uint64_t number, struct topic_list *list);

#endif

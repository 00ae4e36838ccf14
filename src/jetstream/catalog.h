/* catalog.h - sorted lists of topic names, built on demand from the subjects of the NATS streams.
 *
 * GET /topics needs to know which topics exist, and so does a request for the retained messages of
 * a wildcard filter.  With the JetStream engine, the broker keeps no such list.  For each new
 * listing it asks the NATS streams for their subjects that match a filter, converts them to topics,
 * and sorts them.  The result is a catalog.
 *
 * A client reads a long listing in pages.  The broker therefore caches each catalog for up to 10
 * seconds after its last use, and serves the later pages from the cache.  A catalog is a snapshot:
 * it does not show topics that were first used after it was built.  If a catalog has left the
 * cache, a new one is built for the next page, and its rows may have other indexes.
 *
 * All functions and callbacks here run on the loop's thread. */
#ifndef SERVER_JETSTREAM_CATALOG_H
#define SERVER_JETSTREAM_CATALOG_H

#include "jetstream/jetstream_private.h"

/* The nominal limit on the topics of one catalog.  A topic can appear both in a log and in its kept
 * stream, so a catalog fails when the streams report more than twice this number of subjects. */
enum { CATALOG_ROWS_MAX = 250000 };

struct catalog {
    /* OK, or UNAVAILABLE with the reason in `why` and no rows.  A catalog fails if it exceeds the
     * limit that CATALOG_ROWS_MAX sets, or if the names in all catalogs with a pending callback
     * exceed 128 MiB.  A failed request to NATS is retried, but fails the catalog if the engine is
     * not ready (the broker reports that it cannot use its NATS streams) or if 10 seconds have
     * passed since catalog_get(). */
    enum err err;
    char     why[JS_WHY_BYTES];
    /* `count` topics, each listed once, sorted by the bytes of their names.  A row's own `count` is
     * the number of the topic's messages in its log (with `is_retained`, only the retained ones),
     * but at least 1.  The web page watches a row's `newest_lsn` to see that the topic has changed.
     * NATS reports no position for a subject, so `newest_lsn` holds the row's `count` instead. */
    struct topic_row *row;
    uint32_t          count;
};

struct catalog_request {
    /* A valid topic filter.  Unlike in MQTT, a leading wildcard also matches topics that begin with
     * '$'. */
    struct str filter;
    bool       is_retained; /* list only topics that have, or once had, a retained message */
    /* Set this for a later page, which a cached catalog with the same `filter`, `is_retained` and
     * `owner` may answer.  If it is false, a new catalog is always built. */
    bool     is_continued;
    uint64_t owner; /* identifies the client: the pool handle of its connection */
    /* Receives `ctx` and the catalog.  The catalog, including its names, is valid only during the
     * call.  Check the catalog's `err` first.  The callback may call catalog_get(). */
    void (*found)(void *ctx, const struct catalog *c);
    void *ctx;
};
/* Starts to build the catalog that `ask` describes, or finds it in the cache.  *ask and its filter
 * are copied.  The catalog is not restricted to the topics that the client may read.
 *
 * After OK, ask->found() is called exactly once, and never before this function has returned.  The
 * request cannot be cancelled, so ask->ctx must stay valid even if the client's connection closes.
 * The callback is omitted only if the engine is stopped first.  Nothing reports that, so the caller
 * must keep a list of its pending requests, and free them when the engine is freed, as
 * js_queries_fini() does.
 *
 * The cache holds 32 catalogs, and makes room by dropping the least recently used one whose
 * callback is neither pending nor running.  If a new catalog is needed and none can be dropped, the
 * function returns BUSY and never calls ask->found(). */
MUST_USE enum err catalog_get(struct jetstream *js, const struct catalog_request *ask);
/* Returns a cached catalog of retained topics for a later page of the connection `owner`, or NULL.
 * It is no older than the one that this connection has asked for, so thousands of readers can share
 * it.  It is valid until the next call of another function of this module. */
const struct catalog *catalog_of_retained(struct jetstream *js, struct str filter, uint64_t owner);
/* Returns the index of the first row whose name is equal to `name` or sorts after it, or c->count
 * if there is no such row.  An empty `name` gives 0, and so does a catalog that has failed. */
uint32_t catalog_find(const struct catalog *c, struct str name);

/* Frees the cached catalogs that have not been used for 10 seconds.  If the names in all catalogs
 * together exceed 128 MiB, it also frees the newest catalogs beyond that limit.  It never frees a
 * catalog whose callback is pending.  The engine calls this on every tick (JS_TICK_MS). */
void catalogs_tick(struct jetstream *js);
/* Frees all catalogs and cancels their requests to NATS, without calling the pending callbacks.  It
 * also frees the pending requests of js_topics_part().  Any other caller of catalog_get() has to
 * free its own ask->ctx.  The engine calls this when the engine is freed.  The thread for
 * background work must have ended by then, because that thread sorts large catalogs. */
void catalogs_fini(struct jetstream *js);

/* Implements server_topics_part() of front/front.h: starts to look up one page of the topics that
 * begin with ask->prefix, sorted by name.  The page starts after the topic ask->after if that is
 * given, and otherwise at row ask->at.  It has at most ask->limit topics, and never more than 1000.
 * If ask->at is 0, a new catalog is always built.  *ask and its texts are copied.  Always sets
 * *number to 0, since this engine does not use it.  Returns:
 *
 *   OK           the front's topics() callback receives the page after this function has returned,
 *                unless the connection is closing or closed by then
 *   INVALID      ask->prefix or ask->after is longer than TOPIC_BYTES_MAX
 *   BUSY         as for catalog_get(); try again later
 *   LIMIT        ask->at is 0, and all clients together have more than memory.unsent_bytes
 *                of unread output, as conn_count_unsent() in server/conn/conn.h counts it
 *   UNAVAILABLE  ask->at is 0, and the engine has never been ready
 *
 * The page has an `err` of its own: OK, UNAVAILABLE if the catalog has failed, or NOTFOUND if
 * ask->after is given but is not in the catalog.  The catalog's filter is the prefix up to its last
 * '/', followed by '#': the prefix "home/li" gives "home/#".  The catalog covers all topics if the
 * prefix has no '/', or if the part up to it is not a valid topic.  The page's `total` counts all
 * topics of that catalog. */
enum err js_topics_part(struct conn *c, const struct topics_ask *ask, uint64_t *number);
/* Implements server_topics_found(): overwrites *list with the page that js_topics_part() has found.
 * Call it only from the front's topics() callback.  The rows are not copied, and are valid only
 * until that callback returns.  `number` is ignored. */
void js_topics_found(struct conn *c, uint64_t number, struct topic_list *list);

#endif

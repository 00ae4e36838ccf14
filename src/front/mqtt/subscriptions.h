/* subscriptions.h - the filters of one client, with what it asked for beside each.
 *
 * A filter without a wildcard is found by the topic; many with one are found by their shapes, and
 * a few are tried one after another. */
#ifndef FRONT_MQTT_SUBSCRIPTIONS_H
#define FRONT_MQTT_SUBSCRIPTIONS_H

#include "base/map.h"
#include "core/topics/shape.h"

struct subscription {
    struct str filter;        /* lies behind it */
    uint64_t   lsn;           /* wanted from this place in the log on */
    uint64_t   retained_upto; /* retained messages from before there are to be sent; 0: none */
    char      *history;       /* history from before `lsn` is to be sent: history.h; NULL: none */
    uint32_t   id;            /* subscription identifier; 0: none */
    uint32_t   index;         /* in wishes.at */
    uint8_t    qos;
    bool       no_local, retain_as_published, is_wild;
    bool       is_reading_history; /* ... which is being read */
    bool       is_history_sent;    /* ... and was, but the client did not acknowledge all of it */
    bool       has_record;         /* there is a record of the filter */
    bool       is_record_stale;    /* ... but with other options */
};

struct subscriptions {
    struct subscription **at; /* those with a wildcard, then the others */
    struct map            by_filter;
    uint32_t              count, cap, wild_count;
    struct shapes         shapes;           /* of those with a wildcard */
    uint32_t retained_count, retained_next; /* with a retained_upto; where to look for one */
    uint32_t history_count;                 /* those to which history is to be sent */
    uint32_t history_sent_count;            /* ... or was, and is not acknowledged */
};

void subscriptions_free(struct subscriptions *table);
/* NULL: it has no such filter. */
struct subscription *subscriptions_find(const struct subscriptions *table, struct str filter);
/* It is not there yet.  The rest of the wish is for the caller to fill. */
struct subscription *subscriptions_add(struct subscriptions *table, struct str filter);
/* False: there was none. */
bool subscriptions_remove(struct subscriptions *table, struct str filter);

void subscriptions_set_retained(struct subscriptions *table, struct subscription *subscription,
                                uint64_t upto);
/* Copied; empty: none. */
void subscriptions_set_history(struct subscriptions *table, struct subscription *subscription,
                               struct str history);
/* Only other brokers still need to know of it. */
void subscriptions_mark_history_sent(struct subscriptions *table,
                                     struct subscription  *subscription);
/* One of those that want retained messages; NULL: none does. */
struct subscription *subscriptions_next_retained(struct subscriptions *table);

/* What all that match a message say of it together. */
struct mqtt_match {
    bool     is_matched, retain_as_published;
    uint8_t  qos;                   /* the highest */
    uint32_t id_count, id_cap, *id; /* memory that the caller keeps */
};
/* What one alone says; NULL: none does. */
void subscription_match_one(const struct subscription *subscription, struct mqtt_match *match);
/* lsn 0: it is not stored, and wanted by all that match.  `is_own`: this client published it. */
void subscriptions_match(const struct subscriptions *table, struct str topic, uint64_t lsn,
                         bool is_own, struct mqtt_match *match);
/* The same of history: of those that are in the past alone. */
void subscriptions_match_history(const struct subscriptions *table, struct str topic, uint64_t lsn,
                                 bool is_own, struct mqtt_match *match);

#endif

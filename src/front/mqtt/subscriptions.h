/* subscriptions.h - a table of one MQTT client's subscriptions, and matching a topic against it.
 *
 * Several subscriptions of a client can match the same message.  The client then receives one copy,
 * with the highest of their QoS levels (MQTT-3.3.4-2) and all of their Subscription Identifiers
 * (MQTT-3.3.4-4).  subscriptions_match() computes these for each message, so it must be fast even
 * for thousands of filters.
 *
 * Most clients have a few filters, which are simply compared.  A table that has had more gets an
 * index.  A filter without wildcards is then found by looking up the topic in a hash map.  Up to 8
 * filters with wildcards are tried one by one.  With more, the table uses their "shapes"
 * (core/topics/shape.h), which say at which levels the wildcards are.  For example, the shape of
 * "a/+/c" turns the topic "x/y/z" into the filter "x/+/z", and that filter is looked up in the map.
 *
 * A zeroed struct subscriptions is an empty table. */
#ifndef FRONT_MQTT_SUBSCRIPTIONS_H
#define FRONT_MQTT_SUBSCRIPTIONS_H

#include "base/map.h"
#include "core/topics/shape.h"
#include "front/mqtt/image/image.h"

/* The old messages that a subscription with history does not skip (deliver/past.h). */
struct wanted_past {
    struct vector start;
    uint64_t      end_lsn;
};

struct subscription {
    struct str filter;        /* in the same allocation as the struct */
    uint64_t   lsn;           /* normal delivery covers the messages from this lsn on */
    uint64_t   retained_upto; /* retained messages below this lsn are pending; 0 if none are */

    /* With `skips_past`, it skips the messages of the past from before this time of the monotonic
     * clock, except those in `wanted_past`, which is owned and may be NULL. */
    int64_t             began_ms;
    struct wanted_past *wanted_past;
    uint64_t            past_sent_lsn; /* the skipped retained messages up to this lsn are sent */
    /* So are the supplied ones (core/supplied.h) up to this position; 0 before the first pass. */
    uint64_t supplied_sent;

    /* Where the history before `lsn` starts (history.h): "earliest", a cursor, or "@" and
     * milliseconds since 1970.  NULL if the client asked for no history, or once it has received
     * and acknowledged all messages of the history. */
    char *history;
    /* For "$last/N" (last.h): the lsn that the search has found, and N until then.  Otherwise 0. */
    uint64_t history_lsn;
    uint32_t history_last;

    uint32_t id;    /* Subscription Identifier, or 0 */
    uint32_t index; /* index in subscriptions.at */
    /* The SUBSCRIBEs of this connection that have yet to get their retained messages. */
    uint32_t retained_request_count;
    uint8_t  qos;

    /* Two subscription options of MQTT 5.0, and whether the filter has a wildcard. */
    bool no_local, retain_as_published, is_wild;
    bool refuses_retained; /* the subscription has Retain Handling 2 */
    bool skips_past;
    bool has_got_retained;   /* the client has been sent a retained message for it */
    bool is_reading_history; /* the history is being read now */
    bool is_history_sent;    /* the history is sent, but not all of it is acknowledged */
    bool row_wants_retained; /* its saved row has FILTER_WANTS_RETAINED */
    bool has_record;         /* the subscription has a record (cluster/records.h) */
    bool is_record_stale;    /* the subscription has changed since its record was written */
};

struct subscription_index {
    struct map    by_filter;
    struct shapes shapes; /* of the filters that have a wildcard */
    /* The subscriptions whose records may have to be written.  If this is NULL, any may. */
    struct subscription **changed;
    uint32_t              changed_count;
};

struct subscriptions {
    /* The subscriptions: first the wild_count that have a wildcard, then the others. */
    struct subscription      **at;
    struct subscription_index *index; /* may be NULL */
    uint32_t                   count, cap, wild_count;

    /* The number of subscriptions with pending retained messages, and the index at which the search
     * for the next one begins. */
    uint32_t retained_count, retained_next;

    /* Subscriptions whose history has yet to be sent. */
    uint32_t history_count;

    /* Subscriptions with is_history_sent. */
    uint32_t history_sent_count;

    /* Subscriptions whose history_last is not 0. */
    uint32_t history_last_count;
};

/* Frees all subscriptions, and leaves an empty table that can be used again. */
void subscriptions_free(struct subscriptions *table);
/* The same for a table that is a lazy part (base/lazy.h). */
void subscriptions_free_lazy(const struct subscriptions **table);

/* Returns the subscriptions whose records may have to be written, and sets *count. */
struct subscription **subscriptions_changed(const struct subscriptions *table, uint32_t *count);

/* Returns the subscription with exactly this filter, or NULL. */
struct subscription *subscriptions_find(const struct subscriptions *table, struct str filter);

/* Adds a subscription with a copy of the filter, and returns it.  The filter must be valid, and
 * must not be in the table yet.  The options and the lsn are zero, for the caller to set.  The
 * table owns the subscription, whose address stays valid until it is removed.  Adding and removing
 * may reorder table->at. */
struct subscription *subscriptions_add(struct subscriptions *table, struct str filter);

/* Marks the subscription's record as stale. */
void subscriptions_mark_stale(struct subscriptions *table, struct subscription *subscription);
/* Says whether all records are up to date.  While they are, a large table collects the next few
 * changes in `changed`, so that each SUBSCRIBE need not cause a search of the whole table. */
void subscriptions_set_recorded(const struct subscriptions *table, bool are_all_recorded);

/* Removes and frees the subscription with this filter.  Returns false if there is none. */
bool subscriptions_remove(struct subscriptions *table, struct str filter);

/* Sets subscription->retained_upto to `upto`, and updates table->retained_count.  Pass 0 once no
 * retained messages are pending.  The field must not be changed in any other way. */
void subscriptions_set_retained(struct subscriptions *table, struct subscription *subscription,
                                uint64_t upto);

/* Sets subscription->history to a copy of `history`, or to NULL if that is empty.  The old text is
 * freed first, so `history` must not point into it.  Clears is_reading_history and is_history_sent,
 * as well as history_lsn and history_last, and updates the table's counts. */
void subscriptions_set_history(struct subscriptions *table, struct subscription *subscription,
                               struct str history);

/* Sets history_last after subscriptions_set_history(), unless the subscription has no history. */
void subscriptions_set_last(struct subscriptions *table, struct subscription *subscription,
                            uint32_t last);

/* Sets is_history_sent, clears is_reading_history, and updates the table's counts.  The
 * subscription must have history that is not marked as sent yet.  subscription->history is kept,
 * because another broker needs it if the client moves before it has acknowledged everything. */
void subscriptions_mark_history_sent(struct subscriptions *table,
                                     struct subscription  *subscription);

/* Returns a subscription with pending retained messages, or NULL if there is none.  While the table
 * does not change, each call returns the same subscription.  To move on to the next one, call
 * subscriptions_set_retained() with 0. */
struct subscription *subscriptions_next_retained(struct subscriptions *table);

/* The combined options of all subscriptions that match one message.  Zero the struct before its
 * first use.  Later matches reuse the array `id`, which the caller finally frees with
 * mem_free(). */
struct mqtt_match {
    /* Whether any subscription matches, and whether any of those has Retain As Published. */
    bool    is_matched, retain_as_published;
    uint8_t qos; /* the highest QoS */
    /* The Subscription Identifier of each matching subscription that has one, in no particular
     * order.  An identifier that several of them use appears several times. */
    uint32_t id_count, id_cap, *id;
};

/* Overwrites *match with the options of one subscription, without looking at its filter, lsn or No
 * Local.  If `subscription` is NULL, match->is_matched is false. */
void subscription_match_one(const struct subscription *subscription, struct mqtt_match *match);

/* Overwrites *match with the combined options of the subscriptions that match a message to `topic`.
 * If none does, match->is_matched is false, and the QoS and id_count are 0.
 *
 * A subscription counts only if the message's `lsn` is at or after its own; pass 0 for a message
 * that is not stored, to skip that check.  `is_own` says that this client published the message,
 * which excludes subscriptions with No Local (MQTT-3.8.3-3).
 *
 * A filter that begins with a wildcard does not match a topic that begins with '$' (MQTT-4.7.2-1).
 * The function gives "$share/" no special meaning; a session keeps its shared subscriptions in a
 * second table, which is not used for matching. */
void subscriptions_match(const struct subscriptions *table, struct str topic, uint64_t lsn,
                         bool is_own, struct mqtt_match *match);

/* A message that its broker has fetched as a part of the past (core/past.h). */
struct past_message {
    const struct entry *entry;
    int64_t             published_ms; /* by the monotonic clock */
    bool                clears;       /* it is an empty retained message */
};
bool subscription_skips(const struct subscription *subscription, const struct past_message *past);
/* Like subscriptions_match(), without the subscriptions that skip the message. */
void subscriptions_match_past(const struct subscriptions *table, const struct past_message *past,
                              bool is_own, struct mqtt_match *match);

/* Like subscriptions_match(), but for a message of history.  A subscription counts only if it has
 * is_reading_history and the message's `lsn` is before its own.  An `lsn` of 0 matches nothing. */
void subscriptions_match_history(const struct subscriptions *table, struct str topic, uint64_t lsn,
                                 bool is_own, struct mqtt_match *match);

/* Like subscriptions_match() with the lsn 0, without the subscriptions with Retain Handling 2. */
void subscriptions_match_winner(const struct subscriptions *table, struct str topic, bool is_own,
                                struct mqtt_match *match);

/* Returns the subscription as a value for an encoder, which borrows its texts. */
struct image_subscription subscription_image(const struct subscription *w);

#endif

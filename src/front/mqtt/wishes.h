/* wishes.h - the filters of one client, with what it asked for beside each.
 *
 * A filter without a wildcard is found by the topic; many with one are found by their shapes, and
 * a few are tried one after another. */
#ifndef FRONT_MQTT_WISHES_H
#define FRONT_MQTT_WISHES_H

#include "base/map.h"
#include "core/topics/shape.h"

struct wish {
    struct str filter;        /* lies behind it */
    uint64_t   lsn;           /* wanted from this place in the log on */
    uint64_t   retained_upto; /* retained messages from before there are to be sent; 0: none */
    char      *past;          /* history from before `lsn` is to be sent: past.h; NULL: none */
    uint32_t   id;            /* subscription identifier; 0: none */
    uint32_t   place;         /* in wishes.at */
    uint8_t    qos;
    bool       no_local, retain_as_published, is_wild;
    bool       is_in_past;      /* ... which is being read */
    bool       is_past_sent;    /* ... and was, but the client did not acknowledge all of it */
    bool       is_promised;     /* there is a record of the filter */
    bool       is_promised_old; /* ... but with other options */
};

struct wishes {
    struct wish **at; /* those with a wildcard, then the others */
    struct map    by_filter;
    uint32_t      count, cap, wild_count;
    struct shapes shapes;                        /* of those with a wildcard */
    uint32_t      retained_count, retained_next; /* with a retained_upto; where to look for one */
    uint32_t      past_count;                    /* those to which history is to be sent */
    uint32_t      past_sent_count;               /* ... or was, and is not acknowledged */
};

void wishes_free(struct wishes *w);
/* NULL: it has no such filter. */
struct wish *wishes_find(const struct wishes *w, struct str filter);
/* It is not there yet.  The rest of the wish is for the caller to fill. */
struct wish *wishes_add(struct wishes *w, struct str filter);
/* False: there was none. */
bool wishes_remove(struct wishes *w, struct str filter);

void wishes_want_retained(struct wishes *w, struct wish *wish, uint64_t upto);
/* Copied; empty: none. */
void wishes_want_past(struct wishes *w, struct wish *wish, struct str past);
/* Only other brokers still need to know of it. */
void wishes_sent_past(struct wishes *w, struct wish *wish);
/* One of those that want retained messages; NULL: none does. */
struct wish *wishes_next_retained(struct wishes *w);

/* What all that match a message say of it together. */
struct wanted {
    bool     is_wanted, retain_as_published;
    uint8_t  qos;                   /* the highest */
    uint32_t id_count, id_cap, *id; /* memory that the caller keeps */
};
/* What one alone says; NULL: none does. */
void wish_want(const struct wish *wish, struct wanted *wanted);
/* lsn 0: it is not stored, and wanted by all that match.  `is_own`: this client published it. */
void wishes_match(const struct wishes *w, struct str topic, uint64_t lsn, bool is_own,
                  struct wanted *wanted);
/* The same of history: of those that are in the past alone. */
void wishes_match_past(const struct wishes *w, struct str topic, uint64_t lsn, bool is_own,
                       struct wanted *wanted);

#endif

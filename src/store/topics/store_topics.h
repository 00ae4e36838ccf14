/* store_topics.h - the topics of a log, in memory and as rows.
 *
 * Each has an id, without holes, which messages and the index use instead of the name.  A topic of
 * which nothing is left gives its id to a new one (store_topic_reuse.c). */
#ifndef STORE_TOPICS_STORE_TOPICS_H
#define STORE_TOPICS_STORE_TOPICS_H

#include "base/map.h"
#include "store/store.h"
#include "store/topics/store_tally.h"

struct store;

struct topic {
    uint32_t    id;
    uint32_t    slot;                  /* in the open segment, if its id stands there */
    bool        is_dirty, is_internal; /* differs from its row; is that of records */
    bool        keeps_newest;          /* ... whole: store_replace.c */
    bool        is_ending; /* by the step of retention in progress: store_topic_reuse.c */
    uint16_t    name_bytes;
    uint8_t     empty_tallies; /* tallies that found it empty, and its row up to date */
    uint32_t    lost;          /* to the step of retention in progress */
    uint64_t    removed;       /* of its messages, by retention; its row says: */
    uint64_t    removed_row;
    uint64_t    count, lsn, lamport; /* messages ever, and of the newest: */
    struct mark mark;
    uint8_t     name[];
};

/* An id without a topic. */
struct topic_free_id {
    uint32_t id, slot; /* as in struct topic */
};

struct topics {
    struct map            by_name;
    store_keeps          *keeps; /* NULL: none keeps its newest message alone */
    const void           *keeps_ctx;
    struct topic        **at; /* id i lies at i - 1; NULL: it has no topic now */
    uint32_t              count, cap;
    struct topic_free_id *free;
    uint32_t              free_count, free_cap;
    uint64_t              renamed;   /* ids that got another topic, ever */
    bool                  has_ended; /* some have, since their rows were written */
    uint64_t              lsn;       /* rows of topics hold all up to here */
    uint32_t              removals;  /* rows that say what was taken since */
    struct tally          tally;     /* some rows may be ahead of both */
};

struct topic *topics_find(const struct topics *t, struct str name);
struct topic *topics_add(struct topics *t, struct str name);
/* With the id of one that is gone. */
struct topic *topics_add_at(struct topics *t, struct topic_free_id free_id, struct str name);
void          topics_fini(struct topics *t);
/* topics_find() for up to TOPICS_AT_ONCE messages, whose lookups wait for memory together. */
enum { TOPICS_AT_ONCE = 64 };
void topics_find_many(struct topics *t, const struct msg *m, uint32_t count, struct topic **found);
/* Finds it, or makes it and its row. */
enum err topics_of(struct store *s, struct str name, struct topic **out);
/* One more message of it was stored; in the order of lsn. */
void topics_count(struct topic *topic, const struct entry *e);
/* (lamport, stream, seq) is the total order of messages. */
bool topics_is_newer(const struct topic *t, const struct entry *e);
void topics_newest(struct topic *t, const struct entry *e);
/* Which is its newest, at once. */
enum err topics_write_newest(struct store *s, const struct topic *t);
/* Its counts and its newest message, as they are in memory. */
enum err topics_write_row(struct store *s, struct topic *t);
/* Every row is written at least so far: moves topics_lsn there, and deletes earlier removals. */
enum err topics_mark_written(struct store *s, struct tally_point upto);
/* Writes the rows of all that changed; within a transaction.  A rollback loads them anew. */
enum err topics_write(struct store *s);
/* Is it time for that: `least` messages came, or more where there are many topics? */
bool topics_are_due(const struct store *s, uint64_t least);
/* The same in a transaction of its own. */
enum err topics_snapshot(struct store *s);

/* ---- store_topic_reuse.c ---- */

#define TOPIC_GONE "$hearsay/gone/" /* names of rows without a topic begin so; their ids follow */

/* The last message of the topic goes, which is its newest and came so long ago.  *ends: it has
 * expired, and nothing is kept of it. */
enum err topics_end_if_expired(struct store *s, const struct topic *topic, uint64_t lsn,
                               int64_t age_ms, bool *ends);
/* Retention took all of its messages, and kept none. */
bool topics_is_empty(const struct topic *topic);
/* Is nothing left of it?  Then its id is free. */
enum err topics_free_if_empty(struct store *s, struct topic *topic, bool *is_gone);
/* While topics are loaded: the next id has none. */
void topics_load_free_id(struct topics *t);
/* A new topic gets a free id; NULL: there is none. */
enum err topics_reuse_id(struct store *s, struct str name, struct topic **out);

#endif

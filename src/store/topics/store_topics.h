/* store_topics.h - the store's topics, in memory and in the table `topics`.
 *
 * Each topic has a numeric id, which messages and the index use instead of the name.  Ids start at
 * 1 and have no holes.
 *
 * Commits update a topic's counts and newest message only in memory, and the rows are written from
 * time to time.  The entry topics_lsn of the table `meta` says up to which lsn the rows have
 * counted the messages.  Likewise, retention does not update the counts in the rows: each step (one
 * bounded piece of its work) adds a row to the table `removals`, which says how many messages each
 * topic has lost.  When the store opens, and after a rollback, it loads the rows of `topics`, and
 * then adds the later messages and removals.
 *
 * Retention normally copies a topic's newest message to the table `kept`.  If it removes the
 * topic's last message and that message has expired, it keeps nothing, and the topic *ends*.  An
 * ended topic is *empty* until it gets another message.  When the rows are written, an empty topic
 * without a retained message is freed, and a new topic can take its id (store_topic_reuse.c).
 *
 * Functions that return an error pass on SQLite's errors and, except for topics_snapshot(), must be
 * called inside a transaction. */
#ifndef STORE_TOPICS_STORE_TOPICS_H
#define STORE_TOPICS_STORE_TOPICS_H

#include "base/map.h"
#include "store/store.h"
#include "store/topics/store_silent.h"
#include "store/topics/store_tally.h"

struct store;

struct topic {
    uint32_t id;
    /* The topic's index in store.segment.topic[], which lists the topics of the index's newest
     * segment.  It is out of date unless the element at that index has this topic's id. */
    uint32_t slot;
    /* is_dirty is set while the topic's row has to be written.  is_internal is set for
     * RECORD_TOPIC, the topic on which records travel (types_record.h). */
    bool     is_dirty, is_internal;
    bool     keeps_newest;   /* older messages are erased at once: `keep = 1` */
    bool     has_rule;       /* `keep` or `retention` holds for it, or it is POINTS_TOPIC */
    bool     spares_old;     /* `keep` leaves its messages from before an upgrade alone */
    bool     may_be_deleted; /* a deletion may cover some of its messages */
    bool     is_ending;      /* the topic ends if the current step of retention succeeds */
    uint16_t name_bytes;
    uint8_t  empty_tallies; /* tallies that found the topic empty and its row up to date */
    bool     is_unlisted;   /* lists leave the topic out until it gets another message */
    uint32_t lost;          /* messages that the current step of retention removes */
    /* Messages that retention has removed; removed_row is the value in the row. */
    uint64_t removed;
    uint64_t removed_row;
    /* Messages ever stored; lsn, lamport and mark are the newest message's. */
    uint64_t            count, lsn, lamport;
    struct mark         mark;
    struct topic_watch *watch; /* one allocation of erase/erase_rules.c, or NULL */
    uint8_t             name[];
};

static inline struct str
topics_name(const struct topic *t)
{
    return (struct str){t->name, t->name_bytes};
}

/* An id that no topic uses. */
struct topic_free_id {
    uint32_t id, slot; /* as in struct topic */
};

struct topics {
    struct map            by_name;
    struct topic        **at; /* at[id - 1]; NULL for a free id */
    uint32_t              count, cap;
    struct topic_free_id *free;
    uint32_t              free_count, free_cap;
    uint64_t              renamed;   /* how often an id has been reused */
    bool                  has_ended; /* a topic has ended since the rows were written */
    uint64_t              lsn;       /* meta.topics_lsn */
    uint32_t              removals;  /* number of rows in the table `removals` */
    struct tally          tally;     /* the pass that writes the rows a few at a time */
    uint32_t              unlisted;  /* number of topics with is_unlisted */
    struct silence        silence;
};

/* Returns the topic with this name, or NULL. */
struct topic *topics_find(const struct topics *t, struct str name);
/* Adds a topic with the next id, in memory only.  `t` owns the result. */
struct topic *topics_add(struct topics *t, struct str name);
/* Does the same with a given free id. */
struct topic *topics_add_at(struct topics *t, struct topic_free_id free_id, struct str name);
void          topics_fini(struct topics *t);
/* topics_find_many() sets found[i] to the topic of m[i], or to NULL, for up to TOPICS_AT_ONCE
 * messages.  It prefetches, so that the cache misses of the lookups overlap. */
enum { TOPICS_AT_ONCE = 64 };
void topics_find_many(struct topics *t, const struct msg *m, uint32_t count, struct topic **found);
/* Sets *out to the topic with this name.  Creates the topic and its row if necessary. */
enum err topics_of(struct store *s, struct str name, struct topic **out);
/* Counts a stored message, and makes it the topic's newest if it is newer.  Call it in lsn
 * order. */
void topics_count(struct topics *t, struct topic *topic, const struct entry *e);
/* Says whether lists show the topic.  This is not saved. */
void topics_set_listed(struct topics *t, struct topic *topic, bool is_listed);
/* Takes back the count of the message at `lsn`, whose row no longer names the topic. */
enum err topics_uncount(struct store *s, struct topic *topic, uint64_t lsn);
/* Makes the topic empty if erasing has left it neither messages nor a newest one. */
void topics_review(struct store *s, struct topic *topic);
/* Returns true if `e` is newer than the topic's newest message, by (lamport, stream, seq). */
bool topics_is_newer(const struct topic *t, const struct entry *e);
/* Makes `e` the topic's newest message, in memory only. */
void topics_newest(struct topic *t, const struct entry *e);
/* Writes only the position of the topic's newest message to its row. */
enum err topics_write_newest(struct store *s, const struct topic *t);
/* Writes the topic's counts and the position of its newest message to its row. */
enum err topics_write_row(struct store *s, struct topic *t);
/* Sets topics_lsn to upto.lsn, and deletes the rows of `removals` whose lsn is below upto.front.
 * Every topic's row must already count those messages and removals.  The function also saves how
 * much of the log the tables of retained messages and of records reflect (store_retained.h,
 * store_record_table.h). */
enum err topics_mark_written(struct store *s, struct tally_point upto);
/* Writes the rows of all changed topics, ends a running tally, and moves topics_lsn to the end of
 * the log.  It calls topics_free_if_empty() for each changed topic, so pointers to empty topics may
 * become invalid. */
enum err topics_write(struct store *s);
/* Returns true if enough messages have arrived since topics_lsn to write the rows: at least
 * `least`, and more if there are many topics. */
bool topics_are_due(const struct store *s, uint64_t least);
/* Runs topics_write() in a transaction of its own; call it outside a transaction.  If the write or
 * the commit fails, the function rolls back, tries to reload the store's state from the database,
 * and returns FULL or IO.  All pointers to topics are invalid after such a failure. */
enum err topics_snapshot(struct store *s);

/* ---- store_topic_reuse.c ---- */

#define TOPIC_GONE "$hearsay/gone/" /* followed by the id: the name in the row of a free id */

/* Decides whether a topic ends.  Retention calls this before it deletes the topic's only remaining
 * message, if that is also the topic's newest.  The message is at `lsn`, and arrived `age_ms` ago.
 *
 * Sets *ends to true if the message has a lifetime of its own (types_expiry.h) and `age_ms` has
 * reached it, and to false otherwise.  If the topic ends, the function deletes the topic's row in
 * `kept`, and clears the newest message in its row in `topics`.  The caller must clear the newest
 * message in memory, with topics_newest(), once the step has succeeded. */
enum err topics_end_if_expired(struct store *s, const struct topic *topic, uint64_t lsn,
                               int64_t age_ms, bool *ends);
/* Returns true if retention has removed all of the topic's messages and kept none. */
bool topics_is_empty(const struct topic *topic);
/* If the topic is empty and has no row in the table of retained messages, frees `topic` and its id.
 * Sets *is_gone to whether it did so. */
enum err topics_free_if_empty(struct store *s, struct topic *topic, bool *is_gone);
/* Call this instead of topics_add() while loading the table `topics`, for a row whose name begins
 * with TOPIC_GONE.  It puts that row's id, which is the next id, on the list of free ids. */
void topics_load_free_id(struct topics *t);
/* Creates a topic with a free id, and stores it in *out.  Leaves *out unchanged if no id is
 * free. */
enum err topics_reuse_id(struct store *s, struct str name, struct topic **out);

#endif

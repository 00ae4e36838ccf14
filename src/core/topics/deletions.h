/* deletions.h - decides which messages an administrator has deleted.
 *
 * A deletion has to count at a broker that returns after a year, and must never hit a message that
 * was published after it.  Clocks and stamps cannot promise that, but ids can.  So a deletion lists
 * the head of each stream, and covers the matching messages up to these heads.  It is stored as a
 * record with the key "delete/ID", whose body has three lines:
 *
 *     cars/+/position                              the filter
 *     1767323045000                                only messages before this time; empty: all
 *     00c0ffee00c0ffee-42,5f0c6a1b2d3e4f50-7       the heads, in ascending order
 *
 * With an empty filter, the last line lists exactly the ids that are deleted.
 *
 * Such a deletion removes the messages and their readings in the statistics.  Every other *kind*
 * has its name in a fourth line.  A release skips the records whose kind it does not know, and so
 * never removes more than was asked for.
 *
 * A *removal*, the kind DELETE_READINGS, covers no message, but only the readings of one field of
 * one topic.  Its times are those of the readings.  A fifth line has the first time, and a sixth
 * the field.  The log still has these readings, so a removal stays until its topic is deleted.
 *
 * An *undo*, the kind DELETE_UNDO, is a deletion by id of the pages of an import.  Its fifth line
 * says in which rows their points lie (history/store/footprint.h).
 *
 * A deletion also covers the copies that brokers make of a message: the record in which it waits
 * while it is delayed, its publication when it is due, its dead letters, and the states of alarms.
 * A copy is judged by the original's topic, by the original's id or its own, and by its own time.
 * A side record (side_record.h) goes with a deletion of everything, at any time, of its subject,
 * and with the id of the import that has published it. A message with imported points is judged by
 * their topic, and by the earliest of their times.
 *
 * A deletion never changes.  If another one of its kind covers all that it covers, it is
 * *replaced*, and every broker drops it by itself.  So brokers with the same records have the same
 * set, in whatever order the records have arrived.
 *
 * Deletions of ever new topics replace nothing.  Once there are very many, and all members have
 * erased their messages, a broker writes a *retirement*: a record of the same form, whose filter is
 * DELETION_RETIREMENT, and whose last line has "ID-1" for each of the oldest deletions.  It covers
 * no message, and replaces these deletions.  The next retirement lists it, too. */
#ifndef CORE_TOPICS_DELETIONS_H
#define CORE_TOPICS_DELETIONS_H

#include "base/buf.h"
#include "core/types/types_record.h"
#include "core/types/types_release.h"

enum {
    DELETION_MARKS_MAX = 24576, /* so many fit into a record of 1 MiB */
    DELETION_KEY_BYTES = sizeof DELETION_RECORDS + 16,
    REMOVALS_AT_ONCE   = 64, /* for a series and its earlier names */
};
#define DELETION_RETIREMENT "$hearsay/retired"
#define DELETION_ANY_TIME ((struct wall){INT64_MAX})

enum deletion_kind {
    DELETE_EVERYTHING,
    DELETE_MESSAGES_ONLY,
    DELETE_READINGS,
    DELETE_UNDO,
    DELETE_KIND_COUNT
};

/* Returns the first release that knew the kind. */
static inline enum release_number
deletion_first_release(enum deletion_kind kind)
{
    switch (kind) {
    case DELETE_EVERYTHING:
        return RELEASE_0_3_0;
    case DELETE_MESSAGES_ONLY:
    case DELETE_READINGS:
        return RELEASE_0_4_0;
    case DELETE_UNDO:
        return RELEASE_0_5_0;
    case DELETE_KIND_COUNT:
        break;
    }
    return RELEASE_OWN;
}

struct deletion {
    uint64_t           id; /* the stream of its record's mark */
    struct wall        made, before;
    struct str         filter; /* empty: `marks` are ids */
    const struct mark *marks;
    uint32_t           mark_count;
    enum deletion_kind kind;
    uint64_t           prefix_hash; /* of the filter's levels before its first wildcard */
    struct wall        since;       /* only in a removal */
    /* The distance to the nearest earlier removal of the topic that ends later, or else to the
     * place before the topic's first removal.  A search for a time skips the removals in between.
     */
    uint32_t skip_count;
    union {
        struct str field;     /* of a removal */
        struct str footprint; /* of an undo */
    };
};

/* An immutable blob.  In all functions below, NULL stands for the empty set. */
struct deletions {
    uint64_t version; /* a hash of the ids, from 1 to 2^63-1 */
    /* The ids of all deletions by id, in ascending order. */
    const struct mark *ids;
    uint32_t           id_count;
    uint32_t           count, removal_count;
    struct deletion    at[]; /* sorted by prefix_hash, and then by `since` */
};

/* Returns the kind's name in records and requests, which is empty for DELETE_EVERYTHING. */
struct str deletion_kind_name(enum deletion_kind kind);
bool       deletion_removes_readings(const struct deletion *d);
/* Returns true if the id is one of the deletion's ids, or lies below one of its heads. */
bool deletion_has_id(const struct deletion *d, struct mark id);

/* Sorts marks by stream and seq, and returns how many are left without duplicates.  With
 * `are_heads`, only the highest mark of each stream stays. */
uint32_t   deletion_sort_marks(struct mark *marks, uint32_t count, bool are_heads);
struct str deletion_key(uint64_t id, char key[DELETION_KEY_BYTES]);
/* Returns the record of a deletion, without an origin.  Its texts lie in `key`, and in the empty
 * buffer `body`. */
struct record deletion_record(const struct deletion *d, char key[DELETION_KEY_BYTES],
                              struct buf *body);

/* Returns a new set that also has the deletions among `rows`.  Other and malformed records are
 * skipped.  The key of each replaced deletion is appended to `replaced`, with a newline. */
struct deletions *deletions_add(const struct deletions *set, const struct record *rows,
                                uint32_t row_count, struct buf *replaced);
/* Returns a set with the deletion whose record has this body, or NULL if the body is malformed.
 * Several bodies may follow each other, with a zero byte between them. */
struct deletions *deletions_parse(struct str bodies);
/* Copies a set into `room`, which has blob_bytes(set) zeroed bytes.  The copy is not a blob. */
const struct deletions *deletions_copy(const struct deletions *set, void *room);
bool                    deletions_have(const struct deletions *set, uint64_t id);
/* Returns true if an undo has this id. */
bool deletions_undo(const struct deletions *set, struct mark id);
/* Does what deletions_have() does for a deletion of another set, without a search. */
bool deletions_include(const struct deletions *set, const struct deletion *d);

bool deletion_is_retirement(const struct deletion *d);
/* Writes the marks of a retirement that leaves the newest deletions within both limits, and returns
 * their number.  `marks` has room for set->count of them. */
uint32_t deletions_choose_retired(const struct deletions *set, uint32_t count_max, size_t bytes_max,
                                  struct mark *marks);

/* Returns false if the set covers no message of this topic. */
bool deletions_concern(const struct deletions *set, struct str topic);
/* Reads the entry's mark, time, topic and headers, and the body of a record.  An entry without a
 * mark or a topic is never covered. */
bool deletions_cover(const struct deletions *set, const struct entry *e);
/* Does the same for only those deletions that remove all readings of a message. */
bool deletions_cover_readings(const struct deletions *set, const struct entry *e);
/* Returns true if a removal covers the reading with this id and time.  A field whose `p` is NULL
 * stands for any field. */
bool deletions_cover_field(const struct deletions *set, struct str topic, struct str field,
                           struct mark id, int64_t ms);
/* Returns the memory that the deletion takes in a set. */
size_t deletion_bytes(const struct deletion *d);
/* Returns true if the record holds a delayed message that the set covers. */
bool deletions_cover_record(const struct deletions *set, const struct record *r);

#endif

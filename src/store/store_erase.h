/* store_erase.h - erases single messages anywhere in the log, and gives their space back.
 *
 * Retention removes only the oldest end of the log.  Erasing serves everything else: deletions,
 * expiry, and the rules `keep` and `retention` of topics.  core/types/types_erased.h says what is
 * left of an erased message, and store/erase/eraser.h how the store finds such messages.
 *
 * Except for store_census(), call the functions on the store's thread, or before it runs. */
#ifndef STORE_STORE_ERASE_H
#define STORE_STORE_ERASE_H

#include "store/store.h"

/* The operator's rules for topics.  A zeroed struct stands for no rules. */
struct store_rules {
    const void              *ctx;     /* an immutable blob, or NULL; the store keeps a reference */
    uint64_t                 version; /* a hash of the rules; 0: none has `keep` or `retention` */
    const struct topic_rule *all;     /* within ctx */
    uint32_t                 count;
    /* Returns the rule of a topic, or NULL. */
    const struct topic_rule *(*find)(const void *ctx, struct str topic);
};
/* Replaces the rules.  They also hold for the messages that are already stored, except for those
 * that an upgrade spares (erase/erase_spared.c). */
void store_set_rules(struct store *s, const struct store_rules *rules);

/* Holds the messages from `lsn` on for the statistics, which would need them after a crash; 0:
 * none. Retention stops before them.  Rules and expiry spare those of topics that have statistics.
 * Deletions do not. */
void store_hold(struct store *s, uint64_t lsn);
/* Returns true if the hold should move on now: it keeps a message beyond its lifetime or the log
 * beyond its size, or megabytes are waiting under `keep`. */
bool store_is_hold_overdue(const struct store *s);

/* Lets the packed writes (core/types/types_points.h) that the vector covers expire.  The store
 * takes over the vector's memory. */
void store_settle_writes(struct store *s, struct vector settled);
/* Returns true if a round has found a packed write that the last such vector does not cover. */
bool store_has_unsettled_writes(const struct store *s);

/* All deletions that the broker knows.  A zeroed struct stands for none. */
struct store_deletions {
    const void *ctx;     /* an immutable blob, or NULL; the store keeps a reference */
    uint64_t    version; /* a hash of the deletions; 0: there are none */
    /* Returns false if no message of the topic is covered. */
    bool (*concerns)(const void *ctx, struct str topic);
    /* `e` has a mark, a stamp, a time, a topic, and headers unless the message is erased.  Only a
     * record is sure to have its body. */
    bool (*covers)(const void *ctx, const struct entry *e);
};
/* Replaces the deletions.  From now on, the store writes covered messages only in their deleted
 * form.  If `version` is not the one that the file has last completed, store_erase() makes a pass
 * over the file.  Reads return covered messages until that pass reaches them. */
void store_set_deletions(struct store *s, const struct store_deletions *deletions);

enum deletion_phase {
    DELETION_GONE, /* neither broker.db nor its WAL has the bytes of a covered message */
    DELETION_LOG,
    DELETION_COPIES, /* newest and retained messages, and the names of topics */
    DELETION_WAL,    /* this phase and the next last as long as another program reads the file */
    DELETION_FREE_PAGES,
    DELETION_DAMAGED, /* the file is corrupt, so the pass has stopped */
};
struct deletion_progress {
    uint64_t            version;
    uint64_t            erased;      /* messages of the log, in this pass */
    uint64_t            done, total; /* lsns */
    enum deletion_phase phase;
};
struct deletion_progress store_deletion_progress(const struct store *s);

/* Begins a round, unless one is under way.  A round erases what the rules and expiry have made due,
 * and shrinks the file.  It writes nothing if nothing is due. */
void store_begin_erasing(struct store *s);
/* Returns true if so many messages have arrived under `keep` that store_erase() should be called
 * before the next round is due. */
bool store_wants_erasing(const struct store *s);
/* Does one step of the pass for deletions, or else of the round, in a transaction of its own.  A
 * step takes about a millisecond and a sync if commits have come since the last one, and otherwise
 * several milliseconds.  It also works while commits are refused.  `now` is store_time().  Returns
 * true if another step should follow at once.  A step that fails is logged, and changes nothing. */
bool store_erase(struct store *s, struct wall now);

/* ---- counting, on the reader's thread ---- */

enum census_table { CENSUS_LOG, CENSUS_NEWEST, CENSUS_RETAINED };
struct census_cursor {
    uint32_t table; /* enum census_table */
    uint64_t row;
    bool     is_done;
};
/* `e` is as for covers(), and borrowed.  `bytes` is the size of its headers and body.  `is_copy` is
 * set for the second copy of a retained message. */
typedef void store_census_visitor(void *ctx, const struct entry *e, uint64_t bytes, bool is_copy);
/* Visits the next few thousand of the messages that are stored whole: in the log, as the newest of
 * their topic, or as retained messages.  Begin with a zeroed cursor, or with a later table, and
 * repeat until `is_done`. */
MUST_USE enum err store_census(struct store_reader *r, struct census_cursor *at,
                               store_census_visitor *visit, void *ctx);

#endif

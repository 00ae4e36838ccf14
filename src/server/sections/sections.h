/* sections.h - the replicated state of bridges, hooks, alarms and republishing.
 *
 * A bridge or hook is a section of one broker's configuration file, but the whole cluster has to
 * know who runs it and how far it has come.  That state is a few records, which every broker keeps
 * in memory:
 *
 *     section/broker/HASH    the sections that a broker has, and those that it runs (runner.h)
 *     section/bridge/HASH    the position of a bridge (position.h)
 *     section/rules/HASH     the part of that position that names rules beyond the first 64
 *     section/crossed/HASH   the retained messages that a bridge has brought (bridge/crossings.h)
 *     section/automaton/HASH an alarm or republish section exists (automation/automation.h)
 *     section/posted/HASH    the states of alarms that a broker has posted (hooks/hook_audit.h)
 *     section/shared/HASH    a section that belongs to the cluster (shared.h)
 *     section/mute/HASH      the mutes of an alarm (automation/mutes.h)
 *     section/troubles/HASH  what is wrong with a broker (health/troubles.h)
 *     section/policy/HASH    the default policy of a database (history/server/databases.h)
 *     section/release/HASH   the release of a member (older.h)
 *     section/upgraded/HASH  the same, for brokers that run 0.4.0
 *     section/start/HASH     where a section begins at a broker that is behind (start.h)
 *     section/key-hash/ID    the secret of `key_hash` (server/key_secret.h)
 *     section/cluster/ID     a random id of this cluster (front/cluster_id.h)
 *
 * A write takes effect in memory at once.  The module publishes it when the log can take it, in the
 * order of the writes, and again if the commit fails.
 *
 * The write with the highest Lamport time wins, except that positions and mutes are merged.  A
 * broker whose merge has more than the winning record publishes the result. */
#ifndef SERVER_SECTIONS_SECTIONS_H
#define SERVER_SECTIONS_SECTIONS_H

#include "base/buf.h"
#include "base/map.h"
#include "core/types/types_record.h"
#include "front/lifecycle.h"
#include "front/own_publish.h"
#include "io/loop.h"

#define SECTION_RECORDS "section/"
#define SHARED_RECORDS SECTION_RECORDS "shared/"

enum section_record_kind {
    SECTION_BROKER,
    SECTION_BRIDGE,
    SECTION_CLUSTER,
    SECTION_SHARED,
    SECTION_START,
    SECTION_POSTED,
    SECTION_RULES,
    SECTION_CROSSED,
    SECTION_MUTE,
    SECTION_TROUBLES,
    SECTION_POLICY,
    SECTION_RELEASE,
    SECTION_UPGRADED,
    SECTION_AUTOMATON,
    SECTION_KEY_HASH,
    SECTION_RECORD_KINDS
};

struct section_record {
    struct list link;        /* in sections.records */
    struct list unpublished; /* in sections.unpublished */
    uint64_t    id;
    struct buf  body;     /* empty: the record is deleted */
    struct map  by_label; /* runner.c indexes `body` here; each change empties it */
    /* The place of `body` among the writes of all brokers. */
    uint64_t         lamport, stream;
    struct own_watch watch; /* for the last publish of `body` */
    struct mono      stored_at;
    bool             is_urgent;
    bool is_merged; /* `body` has more than the stored record, and waits until the past has arrived
                     */
    enum section_record_kind kind;
};

struct sections {
    struct list records[SECTION_RECORD_KINDS], unpublished;
    struct map  by_id[SECTION_RECORD_KINDS];
    struct list runners;
    struct buf  start_origins; /* the hash64() of each origin that has had a SECTION_START record */
    struct announcements *announcements;
    /* The positions of bridges that the start found damaged.  The id is 0 if the key is unreadable.
     */
    struct list           damaged;
    struct loop_timer     retry, election;
    struct mono           portion_end;
    size_t                portion_room;   /* the records that may follow until `portion_end` */
    bool                  awaits_portion; /* further records wait for that time */
    struct lifecycle_hook hook;
    /* Counts the SECTION_BROKER records from other brokers.  Another broker writes such a record
     * after anything that it publishes about a section that runs here. */
    uint64_t foreign_count;
    /* Called at the coordinator for a section whose broker has failed, if no other can run it.
     * `label` is "KIND NAME".  May be NULL. */
    void (*on_orphan)(struct server *s, struct str label);
    /* Called when a SECTION_AUTOMATON record has arrived.  May be NULL. */
    void (*on_automaton)(struct server *s, uint64_t id);
    /* Merges two SECTION_MUTE records, like position_merge_records().  May be NULL. */
    bool (*merge_mutes)(const struct server *s, struct str winner, struct str loser,
                        struct buf *out);
    struct buf timed_mutes;      /* belongs to automation/alarms/mutes.c */
    uint64_t   shared_writer;    /* the connection whose shared section is not stored yet, or 0 */
    uint64_t   position_changes; /* counts the writes and arrivals of positions */
    /* A peer had a position of a bridge or group that this broker lacked, and may have further. */
    bool has_past_positions;
    char older_member[384]; /* the last message of front/releases.h */
};

/* Reads the records from the store.  Call it before the store's thread starts. */
void sections_open(struct server *s);
/* Call it after the loop has ended.  Does nothing without sections_open(). */
void sections_close(struct server *s);
/* Takes a record below SECTION_RECORDS that has reached the disk. */
void sections_on_record(struct server *s, const struct record *r);

/* Has the broker caught up, and has it records at all?  With the engine `jetstream`, it may lack
 * the permission for them. */
bool sections_are_loaded(const struct server *s);
/* Returns the id of this broker's SECTION_BROKER record. */
uint64_t sections_own_id(const struct server *s);
/* Returns the record, or NULL. */
struct section_record *sections_find(const struct server *s, enum section_record_kind kind,
                                     uint64_t id);
/* Returns the record's body, which is valid until the next call of the server, or an empty text. */
struct str sections_get(const struct server *s, enum section_record_kind kind, uint64_t id);
/* Sets the record, unless it has this body already.  A record that is not urgent joins the next
 * commit instead of causing one.  The call itself publishes nothing, so it is safe anywhere. */
void sections_put(struct server *s, enum section_record_kind kind, uint64_t id, struct str body,
                  bool is_urgent);
/* Publishes the records that were set, without waiting for the next turn.  Returns false if the log
 * is busy. */
bool sections_flush(struct server *s);
/* Does the same for a few records.  Many are published in portions, with pauses for clients. */
void sections_flush_portion(struct server *s);

#endif

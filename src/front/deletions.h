/* deletions.h - lets an administrator delete messages at all brokers (docs/operation/DELETE.md). */
#ifndef FRONT_DELETIONS_H
#define FRONT_DELETIONS_H

#include "core/topics/deletions.h"
#include "front/front.h"

enum {
    DELETE_IDS_MAX = 256, /* in one request */
    /* A broker that returns from an old backup needs the deletions, so they stay until they exceed
     * one of these limits.  Then the oldest are retired (core/topics/deletions.h). */
    DELETIONS_KEPT       = 16384,
    DELETIONS_KEPT_BYTES = 16 << 20,
    /* A member that is away prevents that.  Beyond these limits, a new deletion is refused. */
    DELETIONS_MAX       = 4 * DELETIONS_KEPT,
    DELETIONS_BYTES_MAX = 4 * DELETIONS_KEPT_BYTES,
    /* Removals of readings last as long as their topics, so they must leave room for others. */
    READING_REMOVALS_MAX       = DELETIONS_KEPT / 2,
    READING_REMOVALS_BYTES_MAX = DELETIONS_KEPT_BYTES / 2,
};

/* A blob with its texts.  The members of a target mean the same as those of a request. */
struct delete_targets {
    uint32_t count; /* at least 1 */
    struct delete_target {
        struct str  filter, field;
        struct wall since, before;
    } at[];
};

struct delete_request {
    struct str         filter; /* valid; empty: `ids` name the messages */
    struct wall        before; /* not negative, or DELETION_ANY_TIME */
    struct mark        ids[DELETE_IDS_MAX];
    uint32_t           id_count;
    bool               is_dry_run;
    enum deletion_kind kind;
    /* With DELETE_READINGS, the filter is a topic, and the earlier names of its series are covered,
     * too. */
    struct wall since;
    struct str  field; /* a field's path, without a zero byte */
    /* Unless this is NULL, each target gets a deletion, and `filter` has to be that of the first.
     * The engine embedded stores all or none, and jetstream says so if it has stored only some. */
    struct delete_targets *targets;
};

struct delete_result {
    /* OK        The deletion is on this broker's disk, and hides the messages; or they are counted.
     * NOTFOUND  One of the ids is not known here.
     * LIMIT     There are too many deletions or streams.
     * FULL      The deletion could not be written.
     * IO        The messages could not be read.
     * UNAVAILABLE  See feature.h.
     * The rest is only for ids that belong to an import:
     * STALE     A member's release does not know DELETE_UNDO.
     * INVALID   The import has replaced rows that had no readings left.
     * MORE      No reachable broker has all readings of the rows that the import has changed.
     * BUSY      The statistics cannot tell at present. */
    enum err err;
    bool     is_dry_run, is_undo;
    uint64_t messages, delayed, bytes; /* what a dry run has found at this broker */
    /* The retained messages that the deletion covers.  The engine jetstream does not count them. */
    uint64_t retained;
    /* After a dry run, the text of the INQUIRY_DELETION that finds what the statistics would lose.
     * It is empty if the deletion leaves them alone, or the engine has none. */
    struct str question;
};
typedef void delete_done(struct conn *c, const struct delete_result *result);

/* Copies the request and starts it.  After OK, `done` is called later, unless the connection has
 * closed.  BUSY: too many requests are under way.  REFUSED: a reachable broker runs a release that
 * cannot delete.  STALE: a member's release does not know this kind of deletion.  The caller checks
 * the right. */
MUST_USE enum err server_start_deletion(struct conn *c, const struct delete_request *request,
                                        delete_done *done);

/* Returns this broker's deletions, borrowed for the turn, or NULL if it has none. */
const struct deletions *server_deletions(const struct server *s);
/* Subscriptions skip deleted messages by themselves.  Other readers ask this function. */
bool server_is_deleted(const struct server *s, const struct entry *e);

/* How far a broker has come with all the deletions of this one.  Peers send the first four. */
enum erasure_state {
    ERASURE_DONE,
    ERASURE_RUNNING,
    ERASURE_WIPING, /* the WAL and free pages are left; this waits for readers of the file */
    ERASURE_DAMAGED,
    ERASURE_HANGING, /* the disk does not answer, whichever deletions the broker has */
    ERASURE_PENDING, /* the broker has not reported the same deletions yet */
    ERASURE_UNREACHABLE,
    ERASURE_UNSUPPORTED,
    ERASURE_REMOVED, /* the NATS servers have done all that they can, but may still have copies */
};
struct erasure {
    struct addr        broker;
    enum erasure_state state;
    uint32_t           percent; /* of the log */
};
/* Fills in one item for each member, beginning with this broker, and returns their number. */
uint32_t server_erasures(const struct server *s, struct erasure at[MEMBERS_MAX]);

#endif

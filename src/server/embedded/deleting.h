/* deleting.h - makes the deletions of a cluster count at this broker (core/topics/deletions.h).
 *
 * A deletion is written straight into the table of records, and not into the log, which takes
 * nothing on a full disk.  Its record has a mark of a stream that does not exist, so no comparison
 * of records ever takes it for one that a peer has removed.  When the record is on disk:
 *
 *  1. Core and the fronts hide the covered messages, and the caches are emptied.
 *  2. The rows of covered delayed messages and of replaced deletions are emptied.  Each broker does
 *     this for itself.
 *  3. The store erases the messages, and wipes the WAL and the free pages (store/store_erase.h).
 *     The statistics drop their rows; for a deletion by id, they first have to see the message.
 *     If a deletion leaves the readings, a message is erased only when the statistics have
 *     committed it.  They count such messages even on a nearly full disk.
 *  4. The broker reports the version of its deletions, and its progress, to all members.  A member
 *     with another version fetches the deletions of its peers (core/gossip/compare.h).
 *
 * A start repeats these steps, so a crash loses nothing.  The statistics belong to a layer, and
 * take part through front/layer_deletions.h.
 *
 *     delete_request.c    turns an administrator's request into a deletion, or counts for it
 *     deleting.c          steps 1 to 3
 *     deleting_status.c   step 4 */
#ifndef SERVER_EMBEDDED_DELETING_H
#define SERVER_EMBEDDED_DELETING_H

#include "server/deletion_request.h"

/* A report is a GROUP frame with the text "! VERSION STATE PERCENT 1".  Releases that do not know
 * retirements send no fourth number. */
#define DELETING_FRAME "! "

struct erasure_report {
    uint64_t nonce; /* of the process that has sent it */
    uint64_t version, state, percent, can_retire;
};

struct deleting {
    struct delete_job *jobs[DELETE_JOBS_MAX]; /* the requests under way; NULL: a free slot */

    struct buf obsolete;      /* the keys of the rows that are to be emptied, each with a newline */
    size_t     storing_bytes; /* the front of `obsolete` that is on its way to the disk */
    uint64_t   store_version; /* as last passed to the store */
    uint32_t   kept_count;    /* DELETIONS_KEPT, unless a test has lowered it */
    bool       awaits_statistics; /* they have yet to commit messages that are to be erased */

    struct erasure_report sent, received[MEMBERS_MAX]; /* the latter by slot in the roster */
    struct mono           repeat_at;
    uint64_t              link_ups; /* when `sent` was sent */
};

/* ---- deleting.c ---- */

/* Loads the deletions.  Call it after delays_open(), before the store's thread starts.  A broker
 * must not serve after an error, because it would show deleted messages. */
MUST_USE enum err deleting_open(struct server *s, struct buf *problem);
/* Retries a failed write, retires old deletions, and calls deleting_report().  Call it once a
 * second. */
void deleting_tick(struct server *s);
/* Queues a commit of these rows, which has the id 0 because core does not know of it. */
void deleting_store_rows(struct server *s, const struct record *rows, uint32_t count);
/* Empties the covered delayed messages among a peer's rows, before they are stored. */
void deleting_strip_rows(const struct server *s, struct record_set *set);
/* Call this for each finished COMMIT_RECORDS, before core hears of it. */
void deleting_on_rows(struct server *s, const struct commit *c, enum err err);

/* ---- deleting_status.c ---- */

/* Sends this broker's report if it has changed, or is due again.  Do not call it from an effect. */
void deleting_report(struct server *s);
/* Returns OK, or the REFUSED or STALE of server_start_deletion(). */
enum err deleting_check_members(const struct server *s, enum deletion_kind kind);
/* Returns true if a member in reach has not reported yet that it has the same deletions. */
bool deleting_awaits_peer(const struct server *s);
/* Returns true if all members have erased the messages of all deletions, and know retirements. */
bool deleting_may_retire(const struct server *s);
void deleting_on_frame(struct server *s, const struct addr *from, struct str text);

/* ---- delete_request.c ---- */

/* Answers the request that has made the deletion `id`. */
void delete_request_on_stored(struct server *s, uint64_t id, enum err err);
/* Frees the requests that nothing else will end: those whose client has gone while a layer asked
 * the other brokers, or with `frees_all` those of a broker that has stopped. */
void delete_request_free_abandoned(struct deleting *x, bool frees_all);
/* Closes the connections of all requests.  A hanging disk may still store their deletions. */
void delete_request_close_waiting(struct deleting *x);

#endif

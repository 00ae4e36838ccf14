/* checkpoint.h - tells the other brokers where in the log each client resumes if this broker dies.
 *
 * Writing a record for each acknowledged message would cost too much.  Instead, the broker
 * announces one position for all its clients, the checkpoint, and advances it up to once a second.
 * A session "follows" the checkpoint if its record has no position of its own.  The
 * checkpoint waits until the client of such a session has received and acknowledged everything
 * before it, except history and messages of shares, which have their own positions.  So thousands
 * of busy clients cost a few hundred bytes a second.  After a failure, they get the messages since
 * the last checkpoint again.
 *
 * A client that is disconnected, or slow, would hold the checkpoint back.  Its session is therefore
 * "pinned": the session's record (records.h) gets a "cursor" with a position of its own.
 *
 * This broker knows a session's position as an lsn, or, for a while after a takeover, as a vector
 * (mqtt_session.resumes_by_vector).  Other brokers cannot use this broker's lsns, so a cursor is
 * always an encoded vector.  The broker can convert an lsn only while that part of the log is in
 * memory (server_vector_at()), and the result must fit in CURSOR_BYTES_MAX.
 *
 * The states of a session are:
 *
 *     FOLLOWS -> DUE      the client disconnected, or lags by POSITION_LAG_TICKS seconds; or the
 *                         session was restored or taken over, or owes winners (owed.h)
 *     DUE     -> WRITTEN  the record with the cursor was published
 *     WRITTEN -> DUE      a full disk may have lost that record
 *     WRITTEN -> PINNED   the checkpoint can pass that record, which is itself a message in the
 *                         log; a broker that uses such a checkpoint also has the record
 *     PINNED  -> FOLLOWS  the client is connected and has caught up; the cursor is removed
 *     any     -> DUE      the session is pinned at a new position, or mqtt_position_rewrite()
 *                         is called
 *
 * The invariant: if a session needs a record, the checkpoint passes its position only in state
 * PINNED.  The invariant also holds after another broker has
 * taken the session over.  A third broker may not have received the new broker's record, and would
 * then resume the session from this broker's record and checkpoint.
 *
 * The record of a following session has the JSON fields "by" and "since" instead of "cursor".  "by"
 * names the process whose checkpoints apply: a broker that restarts without its disk does not know
 * its former sessions, so its new checkpoints are not valid for them. "since" is the checkpoint at
 * the time of writing, for brokers that started later and have received no checkpoint from that
 * process.
 *
 * Here a session "needs a record" if it has an expiry interval above 0, and is not a lent copy.
 * A broker without peers writes records only for sessions with a subscription.  Each second,
 * mqtt_server_tick() pins the sessions that lag, makes the transitions to PINNED and FOLLOWS, and
 * announces the checkpoint if it has advanced and a session depends on it.  While the cluster has
 * no other broker, as always with the engine `jetstream`, the tick does none of this, and pinning
 * moves a session to DUE without scheduling its record. */
#ifndef FRONT_MQTT_CLUSTER_CHECKPOINT_H
#define FRONT_MQTT_CLUSTER_CHECKPOINT_H

#include "base/buf.h"
#include "base/limits.h"
#include "base/list.h"
#include "front/mqtt/mqtt.h"

enum { POSITION_LAG_TICKS = 10 };

/* Says which checkpoint of a peer a row on the disk holds (saved_checkpoints.h). */
struct checkpoint_slot {
    uint64_t nonce, stamp, message_count;
    uint64_t urgent_count; /* message_count without the deferred messages at the streams' ends */
};
/* The checkpoint of this broker. */
struct mqtt_checkpoint {
    /* The sessions in the states DUE and WRITTEN. */
    struct list due;
    uint64_t    announced; /* lsn of the last checkpoint; 0: none was announced */
    uint64_t    head_ring[POSITION_LAG_TICKS]; /* server_lsn() at each of the last ticks */
    /* Number of calls of mqtt_server_tick() so far. */
    uint32_t   ticks;
    bool       has_begun; /* mqtt_checkpoint_begin() has tried to announce a checkpoint */
    struct buf cursor;    /* the last checkpoint as a cursor; empty if none, or if too long */
    struct buf since;     /* the result of mqtt_position_since() while `cursor` is empty */

    /* For mqtt_checkpoint_raise_stamp(): the highest stamp on the disk at the last PUBREC, and the
     * first tick at which a record may be written only to raise that stamp. */
    uint64_t pubrec_stamp;
    uint32_t next_raise_tick;

    struct checkpoint_slot slots[MEMBERS_MAX];
};

/* Frees the buffers of mqtt->checkpoint.  mqtt_server_free() calls it after freeing the
 * sessions. */
void mqtt_checkpoint_fini(struct mqtt_server *mqtt);

/* Announces this process's first checkpoint, without waiting for the next tick.  Call it when a
 * session is about to get a record.  It does nothing if a checkpoint was announced before, if any
 * session is in DUE or WRITTEN, or if the cluster has no other broker. */
void mqtt_checkpoint_begin(struct mqtt_server *mqtt);
/* Starts to pin the session: moves it to DUE, with a cursor before the first message that its
 * client has not received or not acknowledged, and schedules its record.  If that position cannot
 * be converted to a cursor (see above), the session keeps its former cursor, or gets the last
 * checkpoint if it has followed so far.  If there is neither, the cursor is empty, and other
 * brokers cannot rebuild the session from that record.
 *
 * Call the function when the client disconnects, after a takeover, and for a restored session whose
 * client was connected until the restart.  It does nothing if the session needs no record, or has a
 * cursor at that lsn already. */
void mqtt_position_pin(struct mqtt_session *s);
/* Like mqtt_position_pin(), but moves the session to DUE even if it has a cursor at that lsn
 * already.  Call it when another field of the record has changed.  For example, an older release
 * saved sessions without an owner, and such a session gets one when its client connects
 * (front/mqtt/owner.h).  It does nothing if the session needs no record. */
void mqtt_position_rewrite(struct mqtt_session *s);
/* Reports that the session's record was published, which moves DUE to WRITTEN.  It does
 * nothing in the other states. */
void mqtt_position_on_written(struct mqtt_session *s);
/* Reports that the session's record may have been lost on a full disk.  A session in WRITTEN goes
 * back to DUE, with a cursor at its current position.  It does nothing in the other states. */
void mqtt_position_on_lost(struct mqtt_session *s);
/* Overwrites the position of a restored session whose client had disconnected before the restart.
 * The session must not be in DUE or WRITTEN; no CHECK enforces that.  `cursor` is that of the
 * session's replicated record, as the store had it at the start, or NULL.  With a cursor, which is
 * copied, the session becomes PINNED at s->lsn, even if it resumes by vector, and no record is
 * scheduled.  Otherwise the function resets the session to FOLLOWS and calls mqtt_position_pin().
 */
void mqtt_position_restore(struct mqtt_session *s, const char *cursor);
/* Lets the checkpoint pass a session whose record another broker has replaced. */
void mqtt_position_abandon(struct mqtt_session *s);
/* Fills `seen`, an initialised and empty vector, with the position after everything that was sent
 * to the client, acknowledged or not.  Returns false if that cannot be determined now. */
MUST_USE bool mqtt_position_sent(struct mqtt_session *s, struct vector *seen, uint64_t *stamp);
/* Returns the value of "since" for the record of a following session: the last checkpoint as a
 * cursor, or the session's own position if there is no checkpoint or it is too long for a cursor.
 * The text is empty if the session's position cannot be converted to a cursor either.  It is valid
 * until the next call for any session, or the next checkpoint. */
struct str mqtt_position_since(const struct mqtt_session *s);
/* Overwrites `out`, an initialised buffer, with the cursor at which the session's history resumes.
 * The vector `seen` and its highest stamp, `stamp`, say how far the history was read.  The function
 * first lowers the caller's `seen` to before the messages that the client has not acknowledged,
 * except those of shares.  `out` is left empty if the vector has too many streams for a cursor. */
void mqtt_position_history_cursor(const struct mqtt_session *s, struct vector *seen, uint64_t stamp,
                                  struct buf *out);

/* For a connected session with resumes_by_vector: advances `seen` to the client's current position.
 * Clears resumes_by_vector once the client has reached the end of the log and the log contains
 * everything in `seen`, because an lsn then suffices.  Does nothing for any other session, or while
 * the conn still has flights to resend or filters in `resubscribe`. */
void mqtt_session_update_seen(struct mqtt_session *s);

/* Fills `seen`, an initialised vector, with the position at which a session resumes from its record
 * `r`, whose image is `image`: the cursor, or else "since" merged with the checkpoint of the
 * process that wrote the record.  Returns false, and empties `seen`, if that position is unknown.
 */
MUST_USE bool mqtt_record_position(const struct server *s, const struct record *r,
                                   const struct session_image *image, struct vector *seen,
                                   uint64_t *stamp);

/* ---- each second ---- */

/* Is it this session's turn, in a job that is due every `period` seconds?  Thousands of clients may
 * lag, so their turns are spread over the period. */
bool mqtt_is_renewed_now(const struct mqtt_session *s, uint32_t period);

/* Pins or unpins a connected session as needed.  Returns `limit`, lowered to the session's position
 * if the session follows the checkpoint. */
uint64_t mqtt_position_tick(struct mqtt_session *s, uint64_t limit);

/* Call this after the function above has lowered `limit` from `head`, the end of the log, for all
 * sessions.  `is_needed` says that some session depends on the checkpoint. */
void mqtt_checkpoint_tick(struct mqtt_server *mqtt, uint64_t head, uint64_t limit, bool is_needed);

/* Call this for each connected session that has a record.  Acknowledgements do not raise the stamp
 * of the disk, so a backup from before a PUBREC would look current (control/rival.h), and would
 * repeat the message.  If nothing has been stored since a PUBREC, the function therefore writes the
 * session's record again, at most once in 10 s. */
void mqtt_checkpoint_raise_stamp(struct mqtt_session *s);

#endif

/* checkpoint.h - tells the other brokers where in the log each client resumes if this broker dies.
 *
 * Writing a record for each acknowledged message would cost too much.  Instead, the broker
 * announces one position for all its clients once a second: the checkpoint.  A session "follows"
 * the checkpoint if its client has received and acknowledged everything before it.  So thousands of
 * busy clients cost a few hundred bytes a second.  After a failure, they get the messages since the
 * last checkpoint again.
 *
 * A client that is disconnected, or slow, would hold the checkpoint back.  Its session is therefore
 * "pinned": the session's record (records.h) gets a "cursor" with a position of its own.  The
 * states of a session are:
 *
 *     FOLLOWS -> DUE      the client disconnected, or lags by POSITION_LAG_TICKS seconds
 *     DUE     -> WRITTEN  the record with the cursor was published
 *     WRITTEN -> PINNED   the checkpoint can pass that record, so every broker that uses
 *                         the checkpoint also has the record
 *     PINNED  -> FOLLOWS  the client is connected and has caught up; the cursor is removed
 *     any     -> DUE      the cursor has changed, or its record was lost on a full disk
 *
 * The invariant: the checkpoint passes a session's position only in state PINNED.  This also holds
 * after another broker has taken the session over, because a third broker may know only this
 * broker's record.
 *
 * The record of a following session has two other members instead of "cursor". "by" names the
 * process whose checkpoints apply: a broker that restarts without its disk does not know its former
 * sessions, so its new checkpoints are not valid for them. "since" is the checkpoint at the time of
 * writing, for brokers that started later and have received no checkpoint from that process. */
#ifndef FRONT_MQTT_CLUSTER_CHECKPOINT_H
#define FRONT_MQTT_CLUSTER_CHECKPOINT_H

#include "base/buf.h"
#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;

enum position_state { POSITION_FOLLOWS, POSITION_DUE, POSITION_WRITTEN, POSITION_PINNED };

enum { POSITION_LAG_TICKS = 10 };

/* The state of one session's position, as the other brokers know it. */
struct mqtt_position {
    enum position_state state;
    uint64_t            lsn; /* the position of the session's cursor; unused in FOLLOWS */
    /* WRITTEN: the record lies before this lsn; 0: not on disk yet. */
    uint64_t    record_end_lsn;
    char       *cursor; /* DUE: the encoded cursor for the record; owned */
    struct list in;     /* DUE and WRITTEN: link in mqtt_checkpoint.due */
};
/* The checkpoint of this broker. */
struct mqtt_checkpoint {
    struct list due;
    uint64_t    announced; /* lsn of the last checkpoint; 0: none was announced */
    uint64_t    head_ring[POSITION_LAG_TICKS]; /* server_lsn() at each of the last ticks */
    uint32_t    ticks;
    struct buf  cursor; /* the last checkpoint, encoded as a cursor */
    struct buf  since;  /* the result of mqtt_position_since() while there is no checkpoint */
};

void mqtt_checkpoint_init(struct mqtt_server *mqtt);
void mqtt_checkpoint_fini(struct mqtt_server *mqtt);

/* Announces the first checkpoint, if there is none yet and no session is being pinned.  Call it
 * when a session is about to get a record. */
void mqtt_checkpoint_begin(struct mqtt_server *mqtt);
/* Pins the session at its current position, unless it has that cursor already.  Call it when the
 * client disconnects, and for a session that was restored or taken over.  Sessions without a record
 * are ignored. */
void mqtt_position_pin(struct mqtt_session *s);
/* Pins the session at its current position and rewrites its record, even if the position is
 * unchanged. */
void mqtt_position_rewrite(struct mqtt_session *s);
/* Reports that the session's record was published, which moves DUE to WRITTEN. */
void mqtt_position_on_written(struct mqtt_session *s);
/* Reports that the session's record may have been lost on a full disk, which moves WRITTEN back to
 * DUE. */
void mqtt_position_on_lost(struct mqtt_session *s);
/* Sets the state of a restored session whose client had disconnected before the restart.
 * `has_cursor` says whether its record has a cursor; if not, the session is pinned now. */
void mqtt_position_restore(struct mqtt_session *s, bool has_cursor);
/* Returns the value of "since" for the record of a following session: a cursor at or before the
 * client's position.  The text is valid until the next call or the next checkpoint. */
struct str mqtt_position_since(const struct mqtt_session *s);
/* Writes to `out` the cursor at which the session's history resumes.  `seen` and `stamp` say how
 * far the history was read; the function lowers `seen` to before all unacknowledged messages.
 * `out` is empty if the cursor would be too long. */
void mqtt_position_history_cursor(const struct mqtt_session *s, struct vector *seen, uint64_t stamp,
                                  struct buf *out);
/* Releases the position's memory and list link.  Call it before the session is freed. */
void mqtt_position_fini(struct mqtt_session *s);

#endif

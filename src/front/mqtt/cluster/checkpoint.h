/* checkpoint.h - tells the other brokers where each client goes on, should this one die.
 *
 * Once a second they hear of a place in the log: all sessions that *follow* have what lies before
 * it (server_announce_checkpoint()).  So thousands of busy clients cost a few hundred bytes a
 * second.
 *
 * The record of every other session has a cursor: clients that are away, and those that read or
 * acknowledge so slowly that they would hold the place back.
 *
 * The record of a session that follows says "by" which process, for a broker that starts without
 * its disk does not know the sessions that it had: what it tells then is not for them.  It also has
 * the place of then as "since", for brokers that have started since and heard of no other.
 *
 *     FOLLOWS -> DUE      it left, or lags by LAG_TICKS seconds: its record is to get a cursor
 *     DUE     -> WRITTEN  it was published
 *     WRITTEN -> DUE      ... and lost: the disk was full
 *     WRITTEN -> STAYS    the place is behind that record, so who knows the place has the record
 *     STAYS   -> FOLLOWS  it is connected, and has caught up with the place: no cursor any more
 *
 * The place never passes a session that is not in STAYS, also if another broker has it by now: who
 * goes on there may know only this broker's record. */
#ifndef FRONT_MQTT_CLUSTER_CHECKPOINT_H
#define FRONT_MQTT_CLUSTER_CHECKPOINT_H

#include "base/buf.h"
#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;

enum position_state { POSITION_FOLLOWS, POSITION_DUE, POSITION_WRITTEN, POSITION_PINNED };

enum { POSITION_LAG_TICKS = 10 };

/* Of a session. */
struct mqtt_position {
    enum position_state state;
    uint64_t            lsn;            /* but for FOLLOWS: its cursor is there */
    uint64_t            record_end_lsn; /* WRITTEN: the record lies before it; 0: not known yet */
    char               *cursor;         /* DUE: for the record */
    struct list         in;             /* DUE, WRITTEN: mqtt_places.due */
};
struct mqtt_checkpoint {
    struct list due;
    uint64_t    announced;                     /* an lsn; 0: none was */
    uint64_t    head_ring[POSITION_LAG_TICKS]; /* server_lsn() in the last seconds, a ring */
    uint32_t    ticks;
    struct buf  cursor; /* of `told` */
    struct buf  since;  /* of one session, while none was */
};

void mqtt_checkpoint_init(struct mqtt_server *h);
void mqtt_checkpoint_fini(struct mqtt_server *h);

/* A session gets its first record: from now on there is a place. */
void mqtt_checkpoint_begin(struct mqtt_server *h);
/* Its client is away now, or was found to be so at a start or by another broker. */
void mqtt_position_pin(struct mqtt_session *s);
/* Its record is to be written again, with the place where its client is now. */
void mqtt_position_rewrite(struct mqtt_session *s);
/* The record of the session was published as it is to be. */
void mqtt_position_on_written(struct mqtt_session *s);
/* ... but the disk was full. */
void mqtt_position_on_lost(struct mqtt_session *s);
/* At a start: its client was away before, and has its place in a record, or not yet. */
void mqtt_position_restore(struct mqtt_session *s, bool has_cursor);
/* For the record of a session that follows: where it was, or before; until the next call. */
struct str mqtt_position_since(const struct mqtt_session *s);
/* A cursor for history that was read up to `seen`, which is changed: before what the client did not
 * acknowledge.  Empty: it would be too long. */
void mqtt_position_history_cursor(const struct mqtt_session *s, struct vector *seen, uint64_t stamp,
                                  struct buf *out);
/* The session goes. */
void mqtt_position_fini(struct mqtt_session *s);

#endif

/* past.h - keeps a broker that is behind from taking old messages for new ones.
 *
 * A broker that starts empty, from a backup or after a stop serves clients at once, although its
 * log may end 30 days ago.  The broker then fetches the missed messages, which enter its log
 * like new ones.  A gate that has just subscribed would carry out every command of a month.
 *
 * The rule: until a broker has caught up with a peer, the fetched messages count as old, and the
 * broker's own decisions are provisional.  ready.h stops waiting for peers after a timeout, because
 * clients have to be served.  This module has no such timeout, and holds back no client.
 *
 * The *past* consists of the messages that the broker lacks when a member announces its heads for
 * the first time since this process started.  Fetching them may take hours, and newer messages wait
 * behind them, so those that peers announce meanwhile belong to the past as well.  Messages that
 * arrive after a later network cut do not.  The broker is *behind* until it has a link to a peer
 * whose records it has compared, and no linked peer has more of the past.  A broker that starts
 * with a log and knows no other member is not behind.  A broker that starts empty is, since a peer
 * may yet dial it.
 *
 * Ages.  A subscription may begin before there is any link, so a part of the past may be younger
 * than it.  No wall clock can decide that, because a Raspberry Pi boots with the time of its
 * shutdown.  So a link begins with an AGES frame, which dates the sender's messages on our
 * monotonic clock (anchors.h).
 *
 * A peer knows no ages if it is of an older release, and only a lower bound for the messages from
 * before its start.  That bound is enough for a subscription that began after that start.  For the
 * rest, the CLOCKS frame has the peer's wall clock, which is compared with the time in the message.
 * If the peers' clocks differ, the one by which the message is youngest counts, since a needless
 * message does less harm than a missing one.  For the same reason, a message that is newer than the
 * first announcements is dated by the anchors alone, with an allowance for the drift of the clocks.
 *
 * Stamps.  Among the retained messages of a topic, the highest Lamport time wins, and the clock of
 * a broker that is behind is too low.  So CLOCKS also has the sender's highest stamp.  A broker
 * that has members and has got no such stamp raises its clock to the microseconds of its wall clock
 * before it stores a message.  overruled.h repairs the cases in which neither helps.  The same
 * goes for points, and the statistics may have points of a log that is lost.  Their highest stamp
 * is the *floor* for new messages.  Records raise no clock, so a stale one loses against a peer's.
 *
 * Other modules apply the rule to subscriptions (front/mqtt/deliver/past.h), and to bridges,
 * hooks and work groups (server/sections/start.h). */
#ifndef CORE_PAST_H
#define CORE_PAST_H

#include "core/anchors.h"
#include "core/types/types_request.h"

struct past_peer {
    struct vector heads; /* of its first announcement, in the streams where this broker lagged */
    struct mono   announced_at;
    struct mono   awaited_until;  /* its announcement and its records may take until then */
    int64_t       clock_ahead_ms; /* its wall clock minus our monotonic clock */
};

/* A zeroed struct is the initial state. */
struct past {
    struct past_peer peer[MEMBERS_MAX];  /* by slot in the roster */
    uint32_t         greeted, announced; /* a bit for each slot */
    struct vector    first_heads;        /* of the first announcements of all peers */
    struct vector    heads;    /* also covers the messages that have waited behind those */
    struct vector    missing;  /* the same, without some that are visible by now */
    uint64_t         last_lsn; /* the log has no message of the past after this lsn */
    struct anchors   anchors;
    enum past_phase  phase;
    uint64_t         arrivals;       /* see struct past_view */
    uint64_t         supplied_count; /* `arrivals` has reported this many supplied messages */
    uint64_t         stamp_floor;
    bool             has_caught_up, has_peer_stamp;
};

struct broker;

/* ---- for the server ---- */

struct past_view broker_past(const struct broker *b);
/* Returns a time of the monotonic clock, in milliseconds, at which the message had already been
 * published.  It may be negative.  Returns PAST_NOT if the message is not part of the past. */
int64_t broker_published_by(const struct broker *b, const struct entry *e);
/* Returns how far the slowest wall clock of the peers is behind ours, or 0 if none is.  It goes by
 * their clocks when this process met them. */
uint64_t broker_peer_clock_lag_ms(const struct broker *b);

/* Makes the next messages and points get higher stamps than this.  Call it between two steps. */
void broker_set_stamp_floor(struct broker *b, uint64_t stamp);

/* ---- for core ---- */

void past_release(struct past *p);
bool past_is_behind(const struct broker *b);
/* Notes that the messages in the journal are older than this process. */
void past_recover(struct broker *b);
/* Sends CLOCKS and AGES over a link that has come up.  Call it before any HEADS are sent. */
void past_on_link(struct broker *b, uint32_t link);
void past_on_clocks(struct broker *b, uint32_t link, const struct frame *f);
void past_on_ages(struct broker *b, uint32_t link, const struct frame *f);
/* Takes the first full HEADS of a link, after gossip has handled the frame. */
void past_on_heads(struct broker *b, uint32_t link, const struct frame_heads *heads);
/* A peer's batch or gap has become visible. */
void past_on_visible(struct broker *b, const struct batch *batch);
/* Raises the clock if the next batch of this broker needs that. */
void past_before_seal(struct broker *b);
/* Does the same for a message that bypasses the disk (unstored.h), and for a resumed session. */
void past_raise_clock(struct broker *b);
/* This broker has sealed a batch.  Call it before the batch is pushed. */
void past_on_sealed(struct broker *b, const struct batch *batch);
/* Brings the phase up to date.  Call it in each turn. */
void past_tick(struct broker *b);

#endif

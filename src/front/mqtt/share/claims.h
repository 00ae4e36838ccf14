/* claims.h - decides which broker delivers which messages of a shared subscription.
 *
 * Every broker has every message, and the messages of a share are divided into 64 slots
 * (progress.h).  Each broker "claims" a part of the slots, in proportion to its connected members.
 * It tells its peers in a "status", which also carries all that it knows of the share's progress.
 * A status is also a question: the answer is the peer's own status, which repeats the question's
 * serial number.  A claimed slot becomes "active", and the broker delivers its messages, when
 *
 *   1. every present peer (peers.h) has answered a status that had this claim, and
 *   2. the newest status of no present peer claims the slot.
 *
 * The invariant: each message has at most one responsible broker at any time, and responsibility
 * moves only together with the knowledge of what is finished.  A message that is in flight belongs
 * to the broker that has its member's session (custody.h), and any other unfinished message to the
 * broker at which its slot is active.  Two brokers never activate the same slot, because whichever
 * claims it later sees the other's claim in the answer.  And the status that gives up a claim
 * also says how far the slot was delivered.
 *
 * For example, A has one member and all 64 slots.  A member subscribes at B:
 *
 *     B -> A   1 member, claims 32..63
 *     A        stops reading the slots 32..63, which it has read up to message 20
 *     A -> B   1 member, claims 0..31; read up to 20, and 18 is in flight at A
 *     B        activates 32..63, and delivers their messages from 21 on
 *
 * If A's member then disconnects, A's next status says that 18 is returned and that A claims
 * nothing.  B claims all slots, and delivers 18 when A has answered.
 *
 * Claims are never saved.  A broker that has just started has no active slot, so it learns what its
 * peers have finished before it delivers anything.  A broker that stops in good order gives up its
 * claims, and waits for the answers.  And when a peer links that has never sent this process a
 * status of the share, no slot stays active until that peer has answered.  Its log may be full of
 * messages that are new to this broker, and that only its progress shows to be finished.
 *
 * A broker that is ill, or has yet to catch up, claims nothing while an able peer has members.
 *
 * The invariant holds among brokers that are present to each other.  When a broker is lost, the
 * others claim its slots, and continue from the last status that any of them has.  A broker that
 * delivers messages sends a status every CLAIMS_PROGRESS_MS, so a crash repeats only the messages
 * of that time and those in flight.  During a network cut, each side with members delivers all
 * messages.  No fault loses a message, because a progress never calls an unfinished message
 * finished.  An idle share sends and writes nothing.
 *
 * docs/internals/PEER.md has the format of the frames. */
#ifndef FRONT_MQTT_SHARE_CLAIMS_H
#define FRONT_MQTT_SHARE_CLAIMS_H

#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_share;
struct share_life;
struct share_progress;

enum { CLAIMS_PROGRESS_MS = 500 };

/* The part of a status that describes the sender. */
struct claim {
    /* It rises whenever the broker has news or a question, and is never used twice in a process. */
    uint64_t serial;
    uint64_t slots;
    uint32_t members;  /* connected members that can take messages */
    uint32_t sessions; /* all members, connected or not */
};

/* The newest status of one peer. */
struct peer_claim {
    uint64_t     nonce; /* the peer's process; the other fields are void if that has changed */
    struct claim claim;
    uint64_t     answered; /* the highest of this broker's serials that the peer has answered */
    bool         awaits_answer;
};

struct claims {
    struct claim       own;
    uint64_t           active;       /* the slots whose messages this broker delivers */
    uint64_t           claim_serial; /* the first serial whose status had all of own.slots */
    uint64_t           sent_serial;  /* the serial of the last status that was sent to all peers */
    uint64_t           link_ups;     /* share_link_ups() at the last claims_update() */
    bool               has_news;     /* the progress has changed since own.serial was chosen */
    struct mono        news_at;      /* with has_news: when the peers are to get the progress */
    struct peer_claim *peer; /* by the index in struct share_peers; grows when a status arrives */
    uint32_t           peer_count;
};

/* Counts the local members, claims this broker's part of the slots, and activates the slots for
 * which that is safe.  The function neither sends nor delivers, but schedules both if necessary. */
void claims_update(struct mqtt_share *s);
/* Is this broker ill, while an able peer has members?  The log of an ill broker lacks the new
 * messages, so they would wait in its slots. */
bool claims_are_left_to_peer(const struct mqtt_share *s);
/* Schedules a status to all peers, and returns its serial for claims_is_answered(). */
uint64_t claims_ask(struct mqtt_share *s);
/* Has this broker caught up after its start, and has every present peer answered this serial? */
bool claims_is_answered(const struct mqtt_share *s, uint64_t serial);
/* Reports that the share's progress has changed.  The peers get it within CLAIMS_PROGRESS_MS. */
void claims_on_progress(struct mqtt_share *s);
/* Applies the life and the progress of another broker.  Returns true if this broker's have changed.
 */
bool claims_learn(struct mqtt_share *s, const struct share_life *life,
                  const struct share_progress *progress, bool has_sessions);
/* Sends the statuses that are due.  With `repeats`, it also sends the last one again to the peers
 * that have not answered it.  Do not call this while the server carries out core's effects. */
void claims_send(struct mqtt_share *s, bool repeats);
/* Like claims_send(), but does not let a changed progress wait for CLAIMS_PROGRESS_MS. */
void claims_flush(struct mqtt_share *s);
/* Returns a bit, by the index in struct share_peers, for each peer that can answer and has not
 * answered this broker's last status. */
uint64_t claims_unanswered(const struct mqtt_share *s);
/* Is a peer linked that should answer, but has never sent this process a status of the share? */
bool claims_has_unheard_peer(const struct mqtt_share *s);
/* Does a present peer have a session that is a member of the share? */
bool claims_has_remote_sessions(const struct mqtt_share *s);
/* Tells each peer that is not among the bits `except` that this broker stops and has handed over
 * all its shares.  No peer is told twice. */
void claims_say_goodbye(struct mqtt_server *mqtt, uint64_t except);

#endif

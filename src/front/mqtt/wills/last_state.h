/* last_state.h - keeps the state of a device true when several brokers have published it.
 *
 * A device reports its state on the topic of its will: it publishes a "birth" such as "online"
 * there, and its will says "offline".  Births and wills are called "state messages".  After a
 * network partition or a crash, they can arrive in the wrong order.  For example, a device moves
 * from broker A to B during a partition, and dies there.  When the partition heals, the subscribers
 * at B get the old "online" from A after the will, and it may even become the retained message.
 *
 * One rule repairs all such cases, for readers of every protocol: the broker that has published the
 * true state publishes it again whenever it stores an outdated state message from another broker.
 * The repetition follows the outdated message in every log, and has a higher Lamport time.
 *
 * To tell true from outdated, each state message of a cluster begins with a header line that holds
 * the hash of the client id and a "rank", both in hex:
 *
 *     mqtt-state: 9b3f0c6a1b2d3e4f 1a2b3c4d5e600000
 *
 * The message with the highest rank is true.  The births of a connection share an even rank, and
 * its will has the odd rank after that.  A later connection has a higher rank, because ranks come
 * from a hybrid logical clock (Kulkarni et al., 2014): the wall clock, but at least the highest
 * rank that this broker has seen.  The will's record has the rank too (wills.h).  Only messages
 * with the same client id and topic are compared.
 *
 * A broker that stores a state message from another broker compares it with its own:
 *
 *     lower rank            it publishes its own state again
 *     the will of the same  the will is false, because the client is still connected or has sent
 *     connection            DISCONNECT; it publishes the birth again, ranked above the will
 *     a later connection    it forgets its own state, and does not publish the old will
 *
 * Wrong wall clocks can make an earlier connection look later.  So a connection that was outranked
 * gets a new rank as soon as its client sends another packet, and the birth is published again.
 *
 * While a client is connected, its state is the birth in its session.  Afterwards the broker keeps
 * the last state message in a struct last_state and on its disk, until all brokers have been
 * reachable for a minute.  Beyond mqtt_limits.clients of these, or 32 MiB, it forgets the oldest.
 * A will that the disk has refused waits in the same place.  At its start, the broker compares
 * these states with the messages that its previous process has stored last.
 *
 * The broker that has published the true state may have lost it.  If that broker has started from a
 * backup and has published an old will, a peer returns the state of the later connection, and the
 * broker publishes that state again.  In all other cases, the repair is left to sightings.h.
 *
 * A broker without peers ranks its connections too, because it may meet one.  But unless it has
 * forgotten a member, it leaves the line out of births, and saves only those last states that it
 * has yet to publish. */
#ifndef FRONT_MQTT_WILLS_LAST_STATE_H
#define FRONT_MQTT_WILLS_LAST_STATE_H

#include "base/list.h"
#include "base/map.h"
#include "front/front.h"

struct mqtt_meta;
struct mqtt_server;
struct mqtt_session;
struct stored_will;

/* A state is kept until all brokers have been reachable for this long. */
enum { MQTT_STATE_KEEP_MS = 60000 };

/* The last message that a connected client has published on the topic of its will.  The strings are
 * in the same allocation as the struct. */
struct stored_birth {
    struct str headers, body;
};

struct mqtt_last_states {
    uint64_t    clock;     /* the highest rank that this broker has seen or used */
    struct map  by_client; /* each struct last_state, by the hash of its client id */
    struct list all;       /* the same structs, the oldest first */
    struct list active;    /* those that are to be published, or are not on disk yet */
    struct list storing;   /* those that are not on disk yet, in the order of their publishes */
    size_t      bytes;     /* the size of all of them */
    /* Some connected client needs a repair, or its connection is outranked. */
    bool              has_active_sessions;
    struct mono       incomplete_at; /* the last time at which some broker was unreachable */
    struct loop_timer timer;         /* publishes the repairs */
    struct buf        headers;       /* scratch memory for headers with a rank */
};

/* Initialises mqtt->last_states, which must be zeroed. */
void mqtt_last_states_init(struct mqtt_server *mqtt);
/* Frees the last states in memory, and leaves those on disk.  The loop must not run again. */
void mqtt_last_states_fini(struct mqtt_server *mqtt);
/* Called each second.  Forgets the last states that no broker can contradict any more. */
void mqtt_last_states_tick(struct mqtt_server *mqtt);
/* Returns true if all brokers have been reachable for MQTT_STATE_KEEP_MS. */
bool mqtt_states_are_settled(const struct mqtt_server *mqtt);
/* During the start: restores a last state from the row that mqtt_save_last_state() has written. */
void mqtt_last_state_restore(struct mqtt_server *mqtt, struct str client, struct str row);

/* ---- ranks ---- */

/* Returns the rank for a new connection, which is even and above all that this broker knows. */
uint64_t mqtt_rank_next(struct mqtt_server *mqtt);
/* Do both ranks belong to the same connection?  The rank 0 belongs to none. */
bool mqtt_ranks_are_of_one_connection(uint64_t a, uint64_t b);
bool mqtt_rank_is_will(uint64_t rank);
/* Makes sure that later connections to this broker rank above `rank`. */
void mqtt_rank_observe(struct mqtt_server *mqtt, uint64_t rank);

/* ---- a client of this broker ---- */

/* Call this when a client has connected, and s->will is set.  Forgets the last state of its earlier
 * connections, unless the new one has a will on the same topic; the first birth then does that. */
void mqtt_last_state_on_connect(struct mqtt_session *s);
/* Like server_publish(), for a message of a connected client to the topic of its will.  Adds the
 * rank, and makes sure that the will would survive a crash by the time the client learns that this
 * message is stored.  After OK, the message is the session's birth, unless it has more than 4096
 * bytes.  `meta` is the source of args->headers.  Overwrites the scratch buffers of the MQTT
 * server. */
MUST_USE enum err mqtt_birth_publish(struct conn *c, const struct publish_args *args,
                                     const struct mqtt_meta *meta, uint64_t ref);
/* Schedules the birth of a connected client to be published again, and its will's record if that is
 * missing.  `was_will_sent` says that another broker has published the will.  If the will is
 * retained and the birth is not, the broker then also removes the retained message. */
void mqtt_birth_repair(struct mqtt_session *s, bool was_will_sent);
/* Call this before a will is discarded because the client has sent DISCONNECT, or has returned
 * within the will's delay.  The birth message, if any, becomes the client's last state.  If a
 * false will has yet to be removed, the message that removes it takes the birth's place. */
void mqtt_last_state_keep_birth(struct mqtt_session *s);
/* Call this before a will is discarded because the client seems to be connected to another broker.
 * That connection may be the older one, and already dead.  So the broker publishes the will after
 * 5 s, unless it learns of a later connection, or that another broker has resolved the will. */
void mqtt_last_state_hold_will(struct mqtt_session *s);
/* Call this before a will is discarded as outdated.  If it was read from the disk, an earlier
 * process may have published it without saving that.  So if a peer returns the birth of a later
 * connection that this broker has lost, the broker publishes that birth again. */
void mqtt_last_state_doubt_will(struct mqtt_session *s);

/* ---- wills ---- */

/* Returns the arguments for publishing the will of the client with this hash.  Their strings point
 * into `will` and into scratch memory, which the next call of this module overwrites. */
struct publish_args mqtt_last_state_will_args(struct mqtt_server *mqtt, uint64_t client,
                                              const struct stored_will *will);
/* Reports the result of publishing a will with those arguments, which must not be BUSY.  The will
 * becomes the client's last state.  If the disk was full or the broker is stopping, or if the
 * commit fails, the broker publishes the will later. */
void mqtt_last_state_on_will(struct mqtt_server *mqtt, struct str client,
                             const struct stored_will *will, enum err err);
/* Call this after mqtt_last_state_on_will() for a session.  If the will has yet to be published,
 * its record passes to the last state, which deletes it afterwards.  So the will survives the loss
 * of a disk that had no room for it. */
void mqtt_last_state_adopt_will_record(struct mqtt_session *s);
/* Returns true if the client's last state holds the record of the will with this id. */
bool mqtt_last_state_has_will_record(const struct mqtt_server *mqtt, uint64_t client,
                                     uint64_t will_id);
/* Call this when the session's will was published.  A row can reach the disk before a message that
 * was published earlier, so the last state deletes the will's row only when the message is stored.
 */
void mqtt_last_state_adopt_will_row(struct mqtt_session *s);
/* Called in each turn.  Updates the rows of the last states whose publishes have been answered. */
void mqtt_last_states_save_stored(struct mqtt_server *mqtt);
/* Returns true if the connection with this rank has ended, and this broker has published its last
 * state. */
bool mqtt_last_state_is_published(const struct mqtt_server *mqtt, uint64_t client, uint64_t rank);
/* Returns true if this broker knows that the connection with this rank was followed by another
 * one, or has seen it end and has dealt with its will. */
bool mqtt_last_state_is_over(const struct mqtt_server *mqtt, uint64_t client, uint64_t rank);

/* ---- state messages in the log ---- */

/* Returns the rank in the headers of a state message, and sets *client to the hash of the client
 * id.  Returns 0 if there is no valid rank. */
uint64_t mqtt_state_rank(struct str headers, uint64_t *client);
/* Returns where a scan at the start begins that should begin at `lsn`, which may be 0 for none. */
uint64_t mqtt_state_scan_start(const struct mqtt_server *mqtt, uint64_t lsn);
/* Publishes a state message from the log again, if the log can take it now.  Returns false if there
 * is no use in trying: the message is too large, or this broker has its own state of the client. */
bool mqtt_state_try_repeat(struct mqtt_server *mqtt, const struct entry *e);
/* Returns true if a message with these headers is a state message of the client, from a later
 * connection than the one with this rank, or the will that belongs to this rank. */
bool mqtt_state_is_later(struct str headers, uint64_t client, uint64_t rank);

/* ---- news from other brokers ---- */

/* Reports the record of a will at another broker.  `rank` is 0 if an older release has written it;
 * it then replaces a last state, but does not affect a session. */
void mqtt_last_state_on_connection(struct mqtt_server *mqtt, uint64_t client, struct str topic,
                                   uint64_t rank);
/* Returns false if mqtt_last_state_on_connection() would do nothing for this client. */
bool mqtt_last_state_is_known(const struct mqtt_server *mqtt, uint64_t client);
/* Reports that another broker has deleted the record of the will with this id. */
void mqtt_last_state_on_will_resolved(struct mqtt_server *mqtt, uint64_t client, uint64_t will_id);

#endif

/* states.h - keeps the state of each device true when several brokers have published it.
 *
 * After a network partition or a crash, the births and wills of a device (rank.h) can arrive in the
 * wrong order.  For example, a device moves from broker A to B during a partition, and dies there.
 * When the partition heals, the subscribers at B get the old "online" from A after the will, and it
 * may even become the retained message.
 *
 * So every broker keeps the best state of each client and topic: the rank and the place of the
 * highest-ranked message in its log.  One rule repairs all cases, for readers of every protocol: if
 * an outdated message follows the best one, or has a higher Lamport time, the broker publishes the
 * best one again.  The repetition follows the outdated message in every log.
 *
 *     lsn 500   "online"    rank 8   from B, which then crashes
 *     lsn 730   "offline"   rank 5   from C, after a network partition
 *     lsn 741   "online"    rank 8   from this broker, 7 s later
 *
 * The device's own broker goes first, after half a second, and its repair ends the contradiction at
 * all brokers.  That broker has the message in memory: as the birth of a session (births.h), or as
 * the "last word" of a connection that has ended.  Any other broker reads the message from its log,
 * and does not repeat it if an ordinary message has followed on the topic.  Several brokers may
 * repeat the same message, but none answers a message of the same rank.
 *
 * A best state is saved as a row of local state, in the same transaction as the message, so a start
 * need not search the log.  The row names the topic only while a repair is due.  A last word has a
 * row of its own, and is also the place where a will waits that the disk has refused.
 *
 * The broker forgets both when all brokers have been reachable and well for a minute.  Only the
 * best state that is the latest retained one of its topic stays, because a backup may bring an old
 * will at any time.  Beyond 32 MiB, the broker forgets the devices of which it has heard nothing
 * for longest.
 */
#ifndef FRONT_MQTT_WILLS_STATES_H
#define FRONT_MQTT_WILLS_STATES_H

#include "front/mqtt/mqtt.h"

/* Whether a last word has yet to be published.  Rows on disk hold these values. */
enum word_state {
    WORD_SAID = 0,
    WORD_HELD = 1, /* a will that is due after 5 s, unless another broker publishes a state first */
    WORD_DUE  = 2,
};

struct mqtt_states {
    struct map          by_key;       /* each struct device_state, by its client and topic */
    struct map          words;        /* each struct last_word, by its client */
    struct map          by_topic;     /* the device with the latest retained state, by its topic */
    struct list         recent, kept; /* the devices, by the time of their last message */
    struct list         due;          /* the devices that may need a repair */
    struct buf          rows;         /* changes of rows that wait for the next batch of messages */
    struct proxy_state *proxy;        /* see proxy.h */
    size_t              bytes;        /* the size of all devices and words */
    uint32_t            reads;        /* running reads of the log */
    struct loop_timer   timer;
};

/* Initialises mqtt->states, which must be zeroed. */
void mqtt_states_init(struct mqtt_server *mqtt);
/* Frees the memory, and leaves the rows.  The loop must not run again. */
void mqtt_states_fini(struct mqtt_server *mqtt);
/* Called each second.  Forgets the states that no broker can contradict any more. */
void mqtt_states_tick(struct mqtt_server *mqtt);

/* During the start, these read a row SAVED_LAST_WORD, and then a row SAVED_BEST_STATE. */
void mqtt_state_restore_word(struct mqtt_server *mqtt, struct str client, struct str row);
void mqtt_state_restore_best(struct mqtt_server *mqtt, struct str name, struct str row);

/* Publishes a state message again; no other function does.  `client` is the hash of `client_id`,
 * which is empty for a message from the log.  A will passes the id of its record, or else 0.
 * Returns false if the log cannot take the message now.  A message that is too large, or that its
 * user may no longer publish, counts as done. */
bool mqtt_state_repeat(struct mqtt_server *mqtt, uint64_t client, struct str client_id,
                       const struct stored_will *message, uint64_t record_id);

/* Has mqtt_birth_settle() called for this connected session within half a second. */
void mqtt_state_wake(struct mqtt_session *s);

/* ---- the last word of a client; there is at most one ---- */

/* Makes a copy of `message`, which has its own rank, the last word of the session's client.  A held
 * will is dropped if the broker learns of a later connection, or that another broker has resolved
 * the will. */
void mqtt_state_keep_word(struct mqtt_session *s, const struct stored_will *message,
                          enum word_state state);

/* Reports the result of mqtt_wills_publish() for `message`, which must not be BUSY.  The will
 * becomes the client's last word.  If the disk was full or the broker is stopping, or if the commit
 * fails, the broker publishes the will later.
 *
 * This module also takes over the will's record, whose id is `record_id` or 0, and its row, if
 * `has_row`.  A row can reach the disk before a message that was published earlier, so the module
 * deletes the row only when the message is stored. */
void mqtt_state_on_will(struct mqtt_server *mqtt, struct str client,
                        const struct stored_will *message, enum err err, uint64_t record_id,
                        bool has_row);

/* Sees to it that a will of another broker is published (proxy.h).  Returns true once that will or
 * a later state is stored, or this broker has discarded the will. */
bool mqtt_state_adopt_will(struct mqtt_server *mqtt, struct str client,
                           const struct stored_will *message, uint64_t record_id);
/* Reports that another broker has done so for the will with this rank. */
void mqtt_state_on_will_adopted(struct mqtt_server *mqtt, uint64_t client, uint64_t rank);

/* Call this before the session's will is freed.  The broker may have withheld that will from its
 * subscribers as a false one (mqtt_will_is_false()).  Unless a better state follows, it then
 * repeats the will. */
void mqtt_state_on_will_dropped(struct mqtt_session *s);

/* Reports a later connection of the client, here or elsewhere, whose will has this topic and rank.
 * The rank is 0 if there is no will, or if an older release has written its record. */
void mqtt_state_on_connection(struct mqtt_server *mqtt, uint64_t client, struct str topic,
                              uint64_t rank);

/* Reports that another broker has deleted the record of the will with this id. */
void mqtt_state_on_will_resolved(struct mqtt_server *mqtt, uint64_t client, uint64_t will_id);

void mqtt_state_forget_word(struct mqtt_server *mqtt, uint64_t client);

/* The last message of a connection that has ended. */
struct last_word {
    uint64_t             client; /* the hash of the client id */
    struct device_state *device;
    struct str           client_id; /* in the same allocation */
    struct stored_will  *message; /* a will or a birth; its `rank` is that of the message itself */
    enum word_state      state;
    uint64_t             held_id;   /* the id that the record of a held will had; otherwise 0 */
    uint64_t             record_id; /* see mqtt_state_on_will(); otherwise 0 */
    bool                 is_saved, has_will_row;
    struct mono          changed_at;
};

/* Returns the client's last word, or NULL. */
struct last_word *mqtt_state_find_word(const struct mqtt_server *mqtt, uint64_t client);

/* Returns the highest rank among the state messages of this client and topic in the log, or 0. */
uint64_t mqtt_state_best_rank(const struct mqtt_server *mqtt, uint64_t client, struct str topic);

#endif

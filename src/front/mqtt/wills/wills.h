/* wills.h - makes sure that a client's will is published even if its broker dies.
 *
 * The broker publishes a client's will when the connection is lost (MQTT-3.1.2-8), but a dead
 * broker cannot.  So in a cluster, each will is also a record that all brokers have:
 *
 *     mqtt-will/CLIENT/ID   {"rank":"1a2b3c4d5e600000","by":"7731","client":"plant-7",
 *                            "topic":"plant/7","delay":0,"user":"","headers":"retain: 1\n",
 *                            "body":"b2Zm"}
 *
 * CLIENT is the hash of the client id, and ID is random for each connection.  "rank" orders the
 * connections of a client (rank.h), and "by" is the nonce of the process that wrote the
 * record.  The client's broker deletes the record when it sends or drops the will.  If that process
 * dies, the first of these three resolves the will:
 *
 *   - the broker to which the client connects next, at once, by the rules for a takeover;
 *   - the coordinator, when the broker has been unreachable for 10 s plus the will's delay,
 *     or its next processes have been failing for that long (restarts.h);
 *   - the broker's next process, 10 s after its start or when the delay is over.  It uses the saved
 *     will, or the record if its disk has none, for example because the disk was replaced.
 *
 * The last two discard the will if they know of a later connection of the client: from a session,
 * another record, or the best state of the will's topic (states.h).
 *
 * A broker that has just started publishes no will until it has compared its records with its
 * peers, because one of them may have resolved the will meanwhile.
 *
 * A broker that has stalled publishes no will until it has heard from its peers, for the same
 * reason.  If it keeps stalling, that time may never come, so it then no longer waits.
 *
 * A network partition looks like a death, so the coordinator may publish a "false will" for a
 * client that is still connected.  It stays in the log, and states.h describes how the true
 * state follows it.
 *
 * A cluster of one broker writes no such records.  The timer of records.h publishes the records
 * and deletions that the functions here schedule. */
#ifndef FRONT_MQTT_WILLS_WILLS_H
#define FRONT_MQTT_WILLS_WILLS_H

#include "base/list.h"
#include "core/types/types_compare.h"
#include "front/front.h"
#include "front/mqtt/wills/restarts.h"
#include "front/own_publish.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_meta;
struct stored_will;
struct taken;

struct mqtt_wills {
    struct list due; /* sessions whose will records are to be written */

    /* A "scan" reads all will records in the background. */
    bool     is_scanning;
    bool     is_unverified; /* the disk had records of this broker, and no scan has ended yet */
    bool     has_orphans;   /* some record may be left that a later scan has to resolve */
    uint32_t scan_wait_s;   /* seconds until the next scan may begin */
    uint32_t verify_s;      /* seconds for which scans go on after an election or a loss */
    struct own_receipt unscanned; /* the publishes that the last scan may not have seen */

    /* The state of the cluster at the last tick. */
    bool               had_others;      /* the cluster had another broker */
    bool               had_lost;        /* a broker had been unreachable for 10 s */
    bool               has_bad_restart; /* the process of a member was failing (restarts.h) */
    bool               led;             /* this broker was the coordinator */
    struct own_receipt since_tick;      /* the publishes that had no outcome then, and later ones */

    struct restarts       restarts;
    struct lifecycle_hook hook;
};

/* Initialises mqtt->wills, which must be zeroed, and registers for the start and the stop.  A
 * broker that stops in good order publishes the wills of all its sessions, connected or not. */
void mqtt_wills_init(struct mqtt_server *mqtt);
/* Schedules the record of s->will to be written, and chooses its ID and rank if it has none.  Call
 * it when a client connects with a will.  s->will must not be NULL.  In a cluster of one broker the
 * function only chooses the rank; mqtt_wills_tick() does the rest when a second broker joins. */
void mqtt_will_replicate(struct mqtt_session *s);
/* Publishes the record of s->will at once if it is scheduled, which overwrites mqtt->text and
 * mqtt->payload.  Returns true if the record has been published, now or earlier. */
bool mqtt_will_flush_record(struct mqtt_session *s);
/* Schedules the deletion of the will's record, or cancels the record if it has not been written
 * yet.  The function resets s->will_id, but leaves s->will to the caller, and may be called for a
 * session without a will.  `is_sent` tells the other brokers that the will was published, and not
 * just discarded. */
void mqtt_will_delete_record(struct mqtt_session *s, bool is_sent);
/* Schedules the deletion of the record of the will with this id; `client` is the client's hash. */
void mqtt_wills_delete_record(struct mqtt_server *mqtt, uint64_t client, uint64_t id, bool is_sent);
/* Returns the body of the record of s->will, in mqtt->payload. */
struct str mqtt_will_encode(const struct mqtt_session *s, bool is_for_proxy);
/* Publishes a will's record as mqtt_records_publish() does, and overwrites mqtt->text. */
bool mqtt_wills_put_record(struct mqtt_server *mqtt, uint64_t client, uint64_t id, struct str body);
/* Returns a will as a state message.  The `rank` of a session's will is that of its births. */
struct stored_will mqtt_will_message(const struct stored_will *will);

/* Returns the arguments for publishing a state message of the client with this hash.  Their strings
 * point into `message` and into scratch memory, which the next call overwrites. */
struct publish_args mqtt_wills_args(struct mqtt_server *mqtt, uint64_t client,
                                    const struct stored_will *message);

/* Publishes a state message, as the next publish of `c` unless that is NULL, and returns the
 * server's result.  Unless `record_id` is 0, the message is a will, and the deletion of its record
 * follows in the same batch.  So no crash or cut can leave a broker with only one of the two, which
 * would send the will a second time or not at all. */
enum err mqtt_wills_publish(struct mqtt_server *mqtt, struct conn *c, uint64_t client,
                            const struct stored_will *message, uint64_t record_id);

/* Does this broker have a will or a last word (states.h) of the client with this hash? */
bool mqtt_will_is_known(const struct mqtt_server *mqtt, uint64_t client);

/* Returns false from the start until this broker knows which of its restored wills other brokers
 * have resolved. */
bool mqtt_wills_are_current(const struct mqtt_server *mqtt);
/* Returns true while a stall of this process holds its wills back. */
bool mqtt_wills_wait_after_stall(const struct mqtt_server *mqtt);
/* Call this before s->will, which must not be NULL, is discarded because the client has been
 * connected to another broker since the Lamport time `stamp`.  The function makes sure that the
 * birth which the client has published here does not remain its state. */
void mqtt_will_on_late_takeover(struct mqtt_session *s, uint64_t stamp);
/* Returns true if the message is a will that another broker has published for a connection that is
 * still open at this broker.  The broker does not pass it on to its MQTT subscribers as a new
 * message, to spare them a false alarm.  No state depends on that: the birth or the true will
 * follows, or the broker repeats this will (states.h).  So the result is false if the will makes
 * the broker close the connection (births.h).  `meta` is what headers_read() (front/mqtt/headers.h)
 * found in the message. */
bool mqtt_will_is_false(const struct mqtt_server *mqtt, const struct mqtt_meta *meta);
/* During a takeover, resolves the wills that the client's earlier brokers have left behind.
 * They are among the records in `taken`.  A will is published if it has no
 * delay or if `is_clean` ends the session, provided that its user may still publish to its topic;
 * otherwise it is discarded (MQTT-3.1.3-9).  Either way, the deletion of its record is scheduled.
 * The function skips the will of a local session, and one that this broker is deleting already.  A
 * broker that has not caught up skips all of them; a later scan deletes their records.  If an
 * answer is missing, the function also leaves a will to its broker if that has restarted since.
 *
 * Returns OK, or BUSY if the log cannot take a will now.  The caller then calls the function again
 * soon. */
MUST_USE enum err mqtt_wills_resolve_old(struct mqtt_server *mqtt, const struct taken *taken,
                                         bool is_clean);
/* For the timer of records.h: publishes up to *left of the scheduled will records, and subtracts
 * their number from *left.  Returns true if none remains.  Returns false if *left ran out or the
 * log cannot take a record now; the rest stay scheduled. */
bool mqtt_wills_write(struct mqtt_server *mqtt, uint32_t *left);
/* mqtt_server_tick() calls this each second.  The function scans the will records while a broker is
 * lost and this one is the coordinator, while wills of an earlier process are left, and for 30 s
 * after an election or a loss.  Each scan sends up to 50 due wills, and finds the local wills
 * whose records are gone.  When the cluster gets its second broker, the function schedules the
 * records of all connected clients' wills. */
void mqtt_wills_tick(struct mqtt_server *mqtt);

#endif

/* wills.h - makes sure that a client's will is published even if its broker dies.
 *
 * The broker publishes a client's will when the connection is lost (MQTT-3.1.2-8), but a dead
 * broker cannot.  So in a cluster, each will is also a record that all brokers have:
 *
 *     mqtt-will/CLIENT/ID   {"client":"plant-7","topic":"plant/7","delay":0,"user":"",
 *                            "headers":"retain: 1\n","body":"b2Zm"}
 *
 * CLIENT is the hash of the client id, and ID is random for each connection.  The client's broker
 * deletes the record when it sends or drops the will.  If that broker is unreachable for 10 s plus
 * the will's delay, the coordinator publishes the will.  If the client connects to another broker
 * before that, the new broker sends or drops the will at once, by the rules for a takeover.
 *
 * A network partition looks like a death, so the coordinator may publish a "false will" for a
 * client that is still connected.  Two things repair this.  First, the published will carries the
 * CLIENT and ID of its record (front/mqtt/headers.h), by which a broker finds out where the client
 * was connected.  If it can reach that broker, it takes the will for false, and does not send it to
 * MQTT subscribers, not even as a retained message.  Clients that use other protocols still receive
 * it.  Second, the client's broker publishes the "birth message" again: the last message that the
 * client published on the topic of its will, such as "online".  If the client has disconnected by
 * then, its broker publishes no birth message, and discards the will if it has not sent it yet.
 *
 * A cluster of one broker writes no such records.  The timer of records.h publishes the records
 * and deletions that the functions here schedule. */
#ifndef FRONT_MQTT_CLUSTER_WILLS_H
#define FRONT_MQTT_CLUSTER_WILLS_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types_compare.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_meta;

/* The will of a client that is connected to another broker; it is needed to recognise a false
 * will. */
struct known_will {
    uint64_t    client, id; /* CLIENT and ID of the record's key */
    uint64_t    origin;     /* the client's broker; mqtt_origin() returns its address */
    struct mono ends;       /* after the record's deletion: the time at which this entry is freed */
    struct list ending;     /* link in mqtt_wills.ending */
};

struct mqtt_wills {
    uint64_t    start_stamp; /* the highest stamp in the log when this process started */
    struct map  known;       /* the known wills, by client hash */
    struct list ending;      /* known wills whose records were deleted, the oldest first */
    struct list due;         /* sessions whose will records are to be written */
    uint32_t    scan_wait_s; /* seconds until the next scan for the wills of dead brokers */
    /* A read of all will records is running. */
    bool        is_scanning;
    struct mono ticked_at;  /* time of the last tick, to detect a stall of this process */
    struct mono not_before; /* see mqtt_wills_earliest_send() */
    uint32_t    verify_s;   /* seconds left of checking whether wills of local clients were sent */
    bool        had_lost;   /* at the last tick, a broker had been unreachable for 10 s */
    bool        had_unreachable; /* at the last tick, a broker was unreachable, however briefly */
    /* At the last tick, the cluster had another broker. */
    bool had_others;
};

/* Initialises mqtt->wills, which must be zeroed. */
void mqtt_wills_init(struct mqtt_server *mqtt);
/* Frees the known wills when the server is freed.  It sends no will and deletes no record. */
void mqtt_wills_fini(struct mqtt_server *mqtt);
/* Schedules the record of s->will to be written, and chooses its ID, s->will_id, if it has none.
 * Call it when a client connects with a will.  s->will must not be NULL, and its record must not be
 * scheduled already.  In a cluster of one broker the function does nothing; mqtt_wills_tick() makes
 * up for that when a second broker joins. */
void mqtt_will_replicate(struct mqtt_session *s);
/* Schedules the deletion of the will's record, or cancels the record if it has not been written
 * yet.  The function resets s->will_id, but leaves s->will to the caller, and may be called for a
 * session without a will.  `is_sent` tells the other brokers that the will was published, and not
 * just discarded. */
void mqtt_will_delete_record(struct mqtt_session *s, bool is_sent);
/* Returns the earliest time at which this broker may send a will; usually that time has passed.
 * mqtt_wills_tick() calls the function each second, so a longer pause between two calls shows that
 * this process has stalled.  If the previous call was more than 2.5 s ago and the cluster has other
 * brokers, the time moves to 3 s from now, so that the broker first learns whether its clients have
 * connected elsewhere. */
struct mono mqtt_wills_earliest_send(struct mqtt_server *mqtt);
/* Returns true if the birth message that the client of `s` published here may have a higher stamp
 * than `stamp`, the Lamport time at which the client connected to another broker.  This happens in
 * a network partition, where the Lamport clocks of the two sides advance independently.  The
 * message with the highest stamp counts as the newest of its topic, so the old birth message could
 * hide the one that the client publishes at the new broker.  After true, the caller passes
 * `is_sent` to mqtt_will_delete_record(), which makes the new broker publish the birth message
 * again.
 *
 * The function tests whether s->birth_stamp is greater than `stamp`, and does not look at s->will.
 * If the client has published no birth message since this process started, it may have published
 * one before the restart.  The function then tests mqtt_wills.start_stamp, the highest stamp that
 * such a message can have. */
bool mqtt_will_is_ahead(const struct mqtt_session *s, uint64_t stamp);
/* Notes in the session when its client connected, and whether a broker was unreachable then.  The
 * unreachable broker may still hold the client's previous connection, and publish that connection's
 * will.  When this broker learns of such a will, it publishes the birth message again.  `is_alone`
 * comes from struct taken (front/take.h), and says that some broker's answer to the takeover is
 * missing. */
void mqtt_will_on_connect(struct mqtt_session *s, bool is_alone);
/* Keeps a copy of a message that the client has published on the topic of its will, in place of its
 * previous birth message.  `headers` are in their stored form.  If headers and body together exceed
 * 4096 bytes, the session is left without a birth message. */
void mqtt_will_keep_birth(struct mqtt_session *s, struct str headers, struct str body);
/* Returns true if a message counts as a false will, which must not be sent to MQTT subscribers.
 * `meta` is what headers_read() (front/mqtt/headers.h) found in the message.  Only a will that was
 * published from its record can be false.  It counts as false if its connection is still open here,
 * or if this broker knows the record and can reach the broker that wrote it.
 *
 * A record stays known for 60 s after its deletion, or until the client's next will replaces it.
 * Brokers are identified by their addresses.  So if a dead broker restarts within that time, its
 * true wills count as false too, for the rest of that time. */
bool mqtt_will_is_false(const struct mqtt_server *mqtt, const struct mqtt_meta *meta);
/* During a takeover, resolves the wills that the client's earlier brokers have left behind.
 * `records` holds the client's records, or is NULL for none.  A will is published if it has no
 * delay or if `is_clean` ends the session, provided that its user may still publish to its topic;
 * otherwise it is discarded (MQTT-3.1.3-9).  Either way, the deletion of its record is scheduled.
 * The function skips the will of a local session, and one that this broker is deleting already.
 *
 * Returns OK, or BUSY if the log cannot take a will now.  The caller then calls the function again
 * soon.  That call may publish a will a second time, if the failed call had already published
 * it. */
MUST_USE enum err mqtt_wills_resolve_old(struct mqtt_server *mqtt, const struct record_set *records,
                                         bool is_clean);
/* For the timer of records.h: publishes up to *left of the scheduled will records, and subtracts
 * their number from *left.  Returns true if none remains.  Returns false if *left ran out or the
 * log cannot take a record now; the rest stay scheduled. */
bool mqtt_wills_write(struct mqtt_server *mqtt, uint32_t *left);
/* mqtt_server_tick() calls this each second.  If some broker has been unreachable for at least
 * 10 s, the coordinator reads the will records in the background, and sends up to 50 due wills for
 * each read.  For 30 s after such a broker has come back, every broker checks whether the wills of
 * its own clients were sent falsely.  When the cluster gets its second broker, the function
 * schedules the records of all connected clients' wills. */
void mqtt_wills_tick(struct mqtt_server *mqtt);

#endif

/* mqtt.h - the state of the MQTT server, shared by the files of this folder. docs/reference/MQTT.md
 * describes the behaviour that clients see.
 *
 * An MQTT client may disconnect and later continue where it stopped, so the state is divided by how
 * long it lives:
 *
 *     struct mqtt_conn      one connection: buffers, topic aliases, queued acknowledgements
 *     struct mqtt_session   one client id, across its connections: subscriptions, messages in
 *                           flight, the will, and the client's position in the log
 *     struct mqtt_server    the process: all sessions, and scratch memory
 *
 * A session has no queue of its own.  All messages are in the broker's log, numbered by their lsn
 * (log sequence number).  The session of an offline client only remembers an lsn, and delivery
 * continues from there when the client reconnects.  Meanwhile a timer publishes the will and ends
 * the session when their delays are over.
 *
 * CONNECT attaches a conn to a session, so that each points to the other.  A conn without a session
 * has either not connected yet, or is closing: the broker refused it, the client sent DISCONNECT,
 * or another connection took the session.
 *
 * A session that outlives its connection is also kept in two other forms.  The "saved session" on
 * this broker's disk survives a restart (persist/save.h).  Its "records" are replicated to all
 * brokers, so that another broker can take the session over (cluster/records.h).  Brokers without
 * a disk keep it in a common store instead (remote/claim.h).
 *
 * In this folder, `c` is the server's protocol-independent conn, and `m` is its struct mqtt_conn.
 * A `reason` is a reason code of MQTT 5.0 (enum mqtt_reason). */
#ifndef FRONT_MQTT_MQTT_H
#define FRONT_MQTT_MQTT_H

#include "base/map.h"
#include "codec/mqtt.h"
#include "front/access.h"
#include "front/front.h"
#include "front/mqtt/absence.h"
#include "front/mqtt/copies.h"
#include "front/mqtt/deliver.h"
#include "front/mqtt/events.h"
#include "front/mqtt/flight.h"
#include "front/mqtt/headers.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/owner.h"
#include "front/mqtt/history.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/packet_ids.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/cluster/restart.h"
#include "front/mqtt/cluster/rival.h"
#include "front/mqtt/remote/claim.h"
#include "front/mqtt/retained.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/subscribe.h"
#include "front/mqtt/sys.h"
#include "front/mqtt/share/membership_records.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/sightings.h"
#include "front/mqtt/cluster/wills.h"
#include "front/mqtt/subscriptions.h"
#include "front/mqtt/visits.h"
#include "front/take.h"

enum {
    /* Topic aliases in each direction.  A client that uses a higher alias gets reason code 0x94. */
    MQTT_ALIASES_MAX = 32,
};

/* The Session Expiry Interval of a session that never expires. */
#define MQTT_NEVER_ENDS UINT32_MAX

/* ---- a session ---- */

/* A will message, ready to be published.  The strings are in the same allocation as the struct. */
struct stored_will {
    /* `user` is the user in whose name the broker publishes the will. */
    struct str topic, headers, body, user;
    uint32_t   delay_s; /* Will Delay Interval */

    /* The other members serve cluster/last_state.h and cluster/wills.h. */
    bool        is_restored;  /* the will was read from the disk at startup */
    bool        is_outranked; /* since outranked_at, a later connection of the client is known */
    bool        needs_repair; /* the birth and the will's record are to be published again */
    bool        was_sent_falsely; /* ... because another broker has published this will */
    struct mono outranked_at;
    uint64_t    rank;     /* the rank of the connection's births; 0 if an older release saved it */
    uint64_t birth_stamp; /* a lower bound of the last birth's Lamport time; 0 before the first */
    uint64_t record_publish_count; /* the number of the record in struct own_publishes */
};

struct mqtt_session {
    struct server *server;
    struct str     client; /* client id; in the same allocation */
    uint64_t       hash;   /* hash of the client id */

    /* Random id, which tells this session from other sessions with the same client id. */
    uint64_t     id;
    struct conn *conn; /* NULL while the client is offline */

    /* NULL unless the session is kept in a session store (remote/claim.h). */
    struct client_claim *claim;

    /* The subscriptions that are not shared. */
    struct subscriptions subscriptions;

    /* The shared subscriptions, keyed by their whole text, "$share/NAME/FILTER". */
    struct subscriptions shared;

    /* Filters that are needed only to find messages in flight in the log again, such as filters
     * from which the client has unsubscribed. */
    struct subscriptions resend_filters;

    /* Sends retained messages for new subscriptions; NULL if none are pending. */
    struct retained_sender *retained;

    /* Progress in sending history. */
    struct mqtt_history history;

    /* Messages in flight to the client. */
    struct flights flights;

    /* A bitmap of the packet ids of the client's QoS 2 publishes that await PUBREL (may be NULL if
     * there are none), and the number of bits that are set. */
    uint8_t *awaiting_pubrel;
    uint32_t awaiting_pubrel_count;

    /* QoS 2 publishes of earlier conns whose outcome is not known yet (cluster/qos2_dedup.h). */
    struct list unanswered;

    /* Session Expiry Interval; 0 if the session ends with its connection. */
    uint32_t expiry_s;

    /* A subscription has, or had, the No Local option, so the client's publishes must be marked
     * with their publisher. */
    bool has_no_local;

    /* An enum rival: another broker has continued or ended the session (cluster/rival.h). */
    uint8_t rival;

    /* Another broker may have a different state of the session.  With `is_first_fork`, no broker
     * had used its own range of packet ids for the session before (cluster/packet_ids.h). */
    bool is_forked, is_first_fork;
    bool is_dedup_inherited; /* dedup_stamp travels on with the session (cluster/qos2_dedup.h) */

    /* While the client is offline: the first lsn that was not sent to it. */
    uint64_t lsn;

    /* While resumes_by_vector is set, `seen` and `seen_stamp` replace `lsn`.  Together they form a
     * cursor, and delivery continues after that cursor.  Otherwise see remember_sent(). */
    struct vector seen;
    uint64_t      seen_stamp;

    /* Normally empty.  The ordinary subscriptions skip these messages (cluster/awaited.h). */
    struct vector finished;

    /* Lamport time at which the client connected; 0 if unknown. */
    uint64_t stamp;

    /* The will, and the "birth": the client's last message to the will's topic, such as "online".
     * The broker publishes the birth again if an outdated state follows it
     * (cluster/last_state.h).  Either may be NULL. */
    struct stored_will  *will;
    struct stored_birth *birth;

    /* While the client is offline: when the will is due and when the session expires, and the timer
     * for both. */
    struct mono       will_at, ends_at;
    struct loop_timer timer;

    /* When the client disconnected.  This is wall-clock time, so it stays valid across a
     * restart. */
    struct wall left_at;

    /* QoS 0 messages before this lsn are skipped, because the previous process may have sent
     * them. */
    uint64_t qos0_from_lsn;
    /* Which of the QoS 0 messages does the client get that the broker may have delivered before a
     * crash, and has fetched back (core/delivery/repeats.h)? */
    enum {
        REPEATS_ONLY_RETAINED, /* it has subscribed since, and may have got older retained ones */
        REPEATS_SKIPPED,       /* it was connected at the crash */
        REPEATS_SENT,          /* it was not connected here, so all of them are new to it */
    } crash_repeats;
    bool is_save_lazy; /* save_link is in mqtt_saver.lazy, unless it is in no list */

    /* Used at startup: awaiting_pubrel, as it was saved, already reflects the client's QoS 2
     * publishes before this lsn.  The scan of the log adds only the packet ids of publishes from
     * this lsn on. */
    uint64_t pubrel_scan_lsn;

    /* Links in the saver's lists (persist/save.h): of changed sessions, and of sessions that wait
     * for the current commit. */
    struct list save_link, commit_link;

    /* Link in mqtt_sys.readers. */
    struct list sys_link;

    /* Links in mqtt_records.due and mqtt_wills.due, while a record has yet to be published. */
    struct list record_link, will_link;

    /* Where the client continues if this broker dies (cluster/checkpoint.h). */
    struct mqtt_position position;

    /* State of the copy of the QoS 2 handshakes at another broker (cluster/qos2_replica.h). */
    struct mqtt_replica replica;

    /* awaiting_pubrel reflects the client's QoS 2 publishes up to this Lamport time.  A later one,
     * stored elsewhere, may await PUBREL although its bit is not set (cluster/qos2_dedup.h). */
    uint64_t dedup_stamp;

    /* The id in the key of the will's record; 0 if the will is not to have a record. */
    uint64_t will_id;

    /* The will's record was published. */
    bool has_will_record;

    /* The session's record was published, and is current. */
    bool has_record;

    /* The cluster may hold an outdated record of the session, which has to be deleted when the
     * session ends.  mqtt_records_mark_outdated() sets it. */
    bool has_outdated_record;

    /* The server numbers the broker's own publishes from 1 (struct own_publishes in front/take.h).
     * This is the number of the publish that carried the session's latest record.  That record is
     * on disk, or lost, once own_publishes.answered has reached this number. */
    uint64_t record_publish_count;

    /* save_link is in mqtt_saver.now: output to the client is held until the session is saved. */
    bool is_save_urgent;

    /* The session is part of the commit that is being written. */
    bool is_saving;

    /* These three flags say whether the session, its will and `seen` have a row on disk. */
    bool is_saved;
    bool has_saved_will;
    bool has_saved_seen;

    /* The client's position is `seen`, because no lsn of this broker's log can express it yet.
     * Brokers order their logs differently, so this is the case after a takeover. */
    bool resumes_by_vector;

    /* The session was restored at startup, and its client has not reconnected since. */
    bool is_restored;

    /* Another broker has taken the session over.  This copy remains for a while, in case that
     * broker dies. */
    bool is_lent;

    /* The session has been at more than one broker, so its record has its stamp. */
    bool has_moved;

    /* This broker is stopping, and has written the session's last record (cluster/restart.h). */
    bool is_handed_over;

    /* Used at startup: the saved session had not yet received all of its retained messages. */
    bool resends_retained;

    /* Some broker may not know of the client's latest connection (cluster/rival.h). */
    bool connected_in_partition;

    /* While that flag is set: for how many ticks in a row all brokers have been in touch. */
    uint8_t healed_tick_count;

    /* mqtt_dedup_on_late_takeover() has set dedup_stamp since the client's latest connection. */
    bool limits_dedup_stamp;

    /* The session had its id before the client's latest connection. */
    bool has_older_id;

    /* The user to whom the session belongs. */
    struct mqtt_owner owner;

    /* The current or last connection, as operators see it. */
    struct mqtt_visit visit;
};

/* ---- a connection ---- */

/* The acknowledgement that the broker owes for one publish.  Acknowledgements are queued, so that
 * the client receives them in the order of its publishes. */
struct queued_ack {
    /* MQTT_PUBACK or MQTT_PUBREC.  A will or a publish with QoS 0 is not acknowledged, and has
     * MQTT_WILL here, a value that stands for no packet type. */
    enum mqtt_type type;
    uint16_t       id; /* packet id */
    uint8_t        reason;
    bool           is_known;   /* false while the publish waits for the disk */
    bool           has_failed; /* the broker failed to store the message */

    /* The publish repeats one of an earlier conn, and waits for that outcome
     * (cluster/qos2_dedup.h). */
    bool is_repeated;

    /* An enum ack_wait, and the `is_large` of the outcome (copies.h). */
    uint8_t wait;
    bool    is_large;
};

/* Progress in resending the messages that were in flight when the client reconnected; see
 * deliver.c. */
struct resend {
    struct flight *at;          /* copies of the flights, in log order; NULL when all are resent */
    uint32_t       next, count; /* index of the next flight in `at`, and length of `at` */
    uint64_t       last;        /* lsn of the last message to resend; 0 if there is none */

    /* Messages from this lsn on are new to the client.  0 if mqtt_session.seen holds that
     * position. */
    uint64_t until;

    /* If this is set, the broker first resends all flights, and then subscribes again at `until` to
     * read the new messages.  That is necessary if a flight lies at or after `until`, as one of a
     * shared subscription can, or if history is pending.  Otherwise one pass over the log finds
     * first the flights and then the new messages. */
    bool rewinds;

    /* The search for retained messages that have left the log (retained.h), or NULL. */
    struct retained_sender *retained;
};

/* Says whether a conn can use the cache of encoded output (front/encoded_output.h).  It can if all
 * subscriptions have QoS 0 and the client needs nothing individual in its packets, such as topic
 * aliases.  All such clients with the same filters receive the same bytes. */
struct cache_eligibility {
    uint64_t           lsn; /* the cache applies from this lsn on */
    enum output_format format;

    /* is_known is false if the other members must be computed again. */
    bool is_known, is_eligible;
};

struct mqtt_conn {
    /* NULL before CONNECT, and while the conn closes. */
    struct mqtt_session *session;

    /* The one subscription at the server that reads the log for all of the session's filters; NULL
     * if there are none. */
    struct sub *sub;

    /* Input that is not handled yet. */
    struct buf in;

    /* NULL unless the client uses WebSocket. */
    struct websocket *web;

    /* Bytes at the start of conn_out() that are already in WebSocket frames. */
    size_t web_framed;

    /* Bytes that have moved from `held`, below, back to conn_out() because they may now be sent.
     * In conn_out() they follow the first web_framed bytes, and they must not be held again. */
    size_t released_bytes;

    /* Encoded packets that must not be sent until the session is saved (persist/save.h). */
    struct buf held;

    /* A large payload that is held by reference (its blob is NULL if there is none), and the offset
     * in `held` at which it belongs. */
    struct large_body held_large;
    size_t            held_large_at;

    /* Bytes at the start of `held` that the current commit will release. */
    size_t held_saving_bytes;

    struct owed_pubcomps pubcomps;

    /* Points to `in` while a large PUBLISH is handled from that buffer, so that the message can
     * take over the memory; otherwise NULL. */
    struct buf *large_in;

    /* State of a CONNECT that asks other brokers for its session (cluster/takeover.c). */
    struct mqtt_takeover *takeover;

    /* While CONNECT waits for the session store: the link in claim.waiters, and the conn. */
    struct list  claim_link;
    struct conn *claim_conn;

    /* A SUBSCRIBE or UNSUBSCRIBE that takes several turns of the loop, and the length of its
     * packet. */
    struct filter_request *filter_request;
    size_t                 filter_request_bytes;

    /* Filters of a resumed session that the server does not know yet; NULL once it knows all. */
    struct resubscribe *resubscribe;

    /* A ring of the acknowledgements numbered from ack_first to ack_next - 1.  Both numbers only
     * rise, and an acknowledgement is at index number % ack_cap. */
    struct queued_ack *acks;
    uint64_t           ack_first, ack_next;
    uint32_t           ack_cap, queued_failure_count; /* the latter counts has_failed */

    /* NULL unless the first acknowledgement waits for other brokers (copies.h). */
    struct copies_wait *copies_wait;

    /* Valid while is_resending is set. */
    struct resend resend;

    /* The topics of the aliases from and to the client, at index alias - 1.  Each is NULL until its
     * first use. */
    struct str *alias_in, *alias_out;
    uint16_t    alias_out_count, alias_out_max;

    /* When the client last sent bytes. */
    struct mono last_input_at;

    /* When a record arrived which says that another broker has the session (cluster/rival.h). */
    struct mono rival_at;

    /* Longest silence of the client before the broker disconnects it; 0 for no limit. */
    uint32_t keep_alive_ms;

    /* The client's Maximum Packet Size. */
    uint32_t bytes_max;

    /* How many more messages may be in flight to the client, and its Receive Maximum. */
    uint32_t quota, quota_max;

    /* The client's publishes with QoS 1 or 2 whose handshakes are not complete. */
    uint32_t incoming_in_flight;

    /* MQTT_3_1 to MQTT_5; 0 before CONNECT. */
    uint8_t version;

    /* If not 0, the next resume() closes the conn with this reason code. */
    uint8_t fail_reason;

    /* is_bridge: the client is a Mosquitto bridge.  is_paused: the conn is not read, because a
     * packet has to wait. */
    bool is_bridge, is_paused;

    /* A publish has failed, and the conn is about to be closed so that the client resends it.  No
     * later publish may be stored, or it would overtake that one. */
    bool ignores_publishes;

    /* The resend is not complete, and `sub` also has the session's resend_filters. */
    bool is_resending;

    /* The CONNECT has taken a value in the session store, or will write one. */
    bool is_claimed;

    /* The waiting CONNECT is the last packet that the client has sent. */
    bool is_connect_last;

    /* The client may have finished QoS 2 publishes at another broker without this broker's
     * knowledge (cluster/qos2_dedup.h). */
    bool is_in_doubt;

    /* The broker has sent a PUBREL whose PUBCOMP may arrive when the packet id is in use again. */
    bool has_extra_pubrel;

    /* The server searches for the last messages of a subscription (last.h). */
    bool is_searching_last;

    /* The client wants each message's id or time as a user property. */
    bool wants_id, wants_time;

    /* The client is a Hearsay bridge, so messages have a trail in both directions (trail.h). */
    bool has_trails;

    struct id_release release;
    struct id_pause   pause;

    struct mqtt_absence absence;

    /* Whether the conn can use the cache of encoded output. */
    struct cache_eligibility cache;
};

/* The state that all MQTT conns of the process share. */
struct mqtt_server {
    struct server *server;

    /* Sessions by client id, and shares by their whole text. */
    struct map sessions, shares;
    uint32_t   last_share_number;

    /* Calls of mqtt_random() so far. */
    uint64_t random_count;

    /* Requests for a page of retained messages so far; gives each request its serial. */
    uint64_t retained_read_count;

    /* counts.sessions is not kept up to date; mqtt_server_counts() takes it from the map. */
    struct mqtt_counts counts;

    /* The earliest time for the next warning that the table of sessions is full. */
    struct mono full_warning_at;

    /* Scratch memory, which any call into this folder may overwrite: three buffers, and room for
     * the result of subscriptions_match(). */
    struct buf        text, payload, own_properties;
    struct mqtt_match match;

    /* The state of the modules in persist/, cluster/ and share/, and of others in this folder. */
    struct mqtt_saver       saver;
    struct mqtt_records     records;
    struct mqtt_checkpoint  checkpoint;
    struct mqtt_wills       wills;
    struct mqtt_last_states last_states;
    struct mqtt_sightings   sightings;
    struct mqtt_memberships memberships;
    struct mqtt_replicas    replicas;
    struct mqtt_dedup       dedup;
    struct mqtt_restart     restart;
    struct mqtt_sys         sys;
    struct mqtt_events      events;
    struct ended_visits    *ended_visits;
    struct mqtt_copies      copies;
    struct mqtt_claims     *claims;
};

/* Returns the MQTT server of the conn's broker. */
static inline struct mqtt_server *
mqtt_server_of(const struct conn *c)
{
    return server_mqtt(conn_server(c));
}

/* Returns the broker's limits for MQTT, which are the same for all clients.  The pointer is valid
 * as long as the server exists, but the values may change when the broker reloads its options. */
static inline const struct mqtt_limits *
mqtt_limits_of(const struct conn *c)
{
    return &server_facts(conn_server(c))->mqtt;
}

/* Returns the broker's limit on unacknowledged messages with QoS 1 or 2 to one client, which is at
 * most FLIGHTS_MAX.  The client's own Receive Maximum may be lower. */
static inline uint32_t
mqtt_flights_max(const struct conn *c)
{
    uint32_t limit = mqtt_limits_of(c)->in_flight;
    return limit < FLIGHTS_MAX ? limit : FLIGHTS_MAX;
}

/* ---- mqtt.c ---- */

/* Ends the connection because of an error.  If the conn has a session, this logs the reason, sends
 * DISCONNECT (MQTT 5.0 only), and calls mqtt_session_detach() so that the will is published.  The
 * session may then be freed.  Always returns PROTO.  The function does not close the conn: the
 * caller passes the result on to the server, or calls conn_finish(). */
MUST_USE enum err mqtt_fail(struct conn *c, struct mqtt_conn *m, uint8_t reason);

/* Like mqtt_fail(), but logs `why` as the cause and remedy (explain.h). */
MUST_USE enum err mqtt_fail_with_text(struct conn *c, struct mqtt_conn *m, uint8_t reason,
                                      const char *why);

/* Handles the next bytes of the client's MQTT stream, and copies those that cannot be handled yet
 * to m->in.  If a packet has to wait, this pauses the conn and still returns OK; resume() continues
 * with that packet.  On any result but OK, the server closes the conn:
 *
 *     PROTO     a packet is malformed, not allowed, or longer than the limit
 *     REFUSED   the broker refused CONNECT, or the client sent DISCONNECT
 *     LIMIT     m->in is full, because input kept arriving while the conn was paused */
MUST_USE enum err mqtt_receive(struct conn *c, struct str s);

/* The finishing() callback of struct front, called before the conn closes.  If the broker is
 * shutting down and the conn has a session, this sends DISCONNECT (MQTT 5.0 only) and detaches the
 * session, keeping its will.  Otherwise it does nothing. */
void mqtt_on_finishing(struct conn *c);

/* ---- web.c: callbacks of struct front for MQTT over WebSocket (MQTT 5.0, section 6) ---- */

/* Unwraps the WebSocket frames in `s`, passes their payload to mqtt_receive(), and answers control
 * frames.  Returns the error of mqtt_receive() if there is one, and otherwise the result of
 * websocket_receive().  On any result but OK, the server closes the conn. */
MUST_USE enum err mqtt_web_receive(struct conn *c, struct str s);

/* The leaving() callback, called just before the conn's output is sent.  Wraps each packet in
 * conn_out() in a frame, except for packets that must be held (persist/save.h).  `out` is not
 * used. */
void mqtt_web_on_flush(struct conn *c, struct buf *out);

/* Calls mqtt_on_finishing(), frames the remaining output, and ends the WebSocket. */
void mqtt_web_on_finishing(struct conn *c);

/* ---- session.c ---- */

/* Returns a number that differs between calls, processes and brokers.  It is a hash of a counter
 * and the process's nonce, and is not fit for secrets. */
uint64_t mqtt_random(struct mqtt_server *mqtt);

/* Returns this broker's session with this client id, or NULL.  The client may be offline, and the
 * session may be a lent copy.  The pointer is valid until the session ends, which
 * mqtt_session_detach(), mqtt_session_run_timers() and mqtt_session_forget() can cause. */
struct mqtt_session *mqtt_session_find(const struct mqtt_server *mqtt, struct str client);

/* Like mqtt_session_find(), but by the hash64() of the client id. */
struct mqtt_session *mqtt_session_find_by_hash(const struct mqtt_server *mqtt, uint64_t hash);

/* Creates an empty session, which the MQTT server owns, with a copy of the client id.  That id must
 * not have a session yet.  The new session has no conn, and its timer is not set.  Returns NULL if
 * the broker already has mqtt_limits.clients sessions. */
struct mqtt_session *mqtt_session_new(struct mqtt_server *mqtt, struct str client);

/* Detaches the conn from its session; does nothing if it has none.  The session remembers the
 * client's position in the log, and the conn loses its subscriptions at the server and its held
 * output.  The conn is not closed.
 *
 * If `sends_will` is false, the will is discarded.  The function then sets the deadlines of the
 * will and of the session, and calls mqtt_session_run_timers().  So before it returns, a will
 * without a delay may be published, and a session with an expiry of 0 may be freed. */
void mqtt_session_detach(struct conn *c, struct mqtt_conn *m, bool sends_will);

/* For the session of an offline client: publishes the will and ends the session if they are due,
 * and otherwise sets the timer that calls this function again.  A session that ends publishes its
 * will first, even if the will's delay is not over.  If the log is too busy for the will, the timer
 * retries after 20 ms.  Returns false if the session was freed. */
bool mqtt_session_run_timers(struct mqtt_session *s);

/* Frees the will and the birth without publishing them, and schedules the deletion of the saved
 * will and of the will's record.  The session need not have a will. */
void mqtt_session_drop_will(struct mqtt_session *s);

/* Like mqtt_session_drop_will(), for a will that another broker has probably resolved.  If that
 * turns out to be wrong, and no later connection of the client is known, this broker still
 * publishes the will later: a restored will from its record, and any other as a last state. */
void mqtt_session_abandon_will(struct mqtt_session *s);

/* Publishes the session's will, which must not be NULL, calls mqtt_session_drop_will(), and returns
 * true.  The client may be connected or offline.  Returns false only if the log is busy: the will
 * stays, and the caller must retry.  The function does not wait for the disk; if the disk refuses
 * the will, the broker publishes it later (cluster/last_state.h).
 *
 * In three cases the result is true although nothing is published.  The will is lost with a warning
 * if its user may no longer publish to the topic.  It is dropped if a later connection of the
 * client is known.  It is abandoned if it was restored and the broker has not caught up yet. */
bool mqtt_session_send_will(struct mqtt_session *s);

/* Returns true if mqtt_session_send_will() would publish the session's will. */
bool mqtt_session_may_send_will(const struct mqtt_session *s);

/* Call this after publishing the session's will with any result but BUSY.  Frees the will. */
void mqtt_session_on_will_sent(struct mqtt_session *s, enum err err);

/* Returns a copy of a will and its strings in one allocation, which the caller frees with
 * mem_free(). */
struct stored_will *mqtt_will_new(const struct stored_will *of);

/* Frees the memory that the members of a session own, for a copy that is in no table or list. */
void mqtt_session_fini(struct mqtt_session *s);

/* Frees a session that has no conn, and schedules the deletion of its saved state.  The will and
 * the will's record are discarded, as by mqtt_session_drop_will().  The records of the session and
 * its subscriptions stay, so it ends at this broker only. */
void mqtt_session_forget(struct mqtt_session *s);

/* For a connected session with resumes_by_vector: advances `seen` to the client's current position.
 * Clears resumes_by_vector once the client has reached the end of the log and the log contains
 * everything in `seen`, because an lsn then suffices.  Does nothing for any other session, or while
 * the conn still has flights to resend or filters in `resubscribe`. */
void mqtt_session_update_seen(struct mqtt_session *s);

/* ---- persist/restore.c ---- */

/* Returns when a session that was restored at startup expires: expiry_s after left_at, by the wall
 * clock as it is now.  Returns the current time if that has passed.  Returns MONO_NEVER if the
 * session never expires, and until the broker has caught up, because the client may have moved. */
struct mono mqtt_restored_session_end(const struct mqtt_session *s);

/* Sets the timer of a restored session whose expiry has waited until the broker has caught up.
 * Does nothing for any other session. */
void mqtt_restored_session_on_caught_up(struct mqtt_session *s);

/* ---- cluster/handover.c ---- */

/* Turns the session of an offline client into a lent copy, which ends after `keep_ms`, but not
 * before the next turn.  The copy has no subscriptions, and leaves the session's records alone. */
void mqtt_session_lend(struct mqtt_session *s, uint32_t keep_ms);

/* ---- cluster/adopt.c ---- */

/* Returns the owner's name from a session that another broker has handed over.  The name points
 * into h->body, and is empty if that broker did not include it. */
struct str mqtt_handover_owner(const struct handover *h);

/* Returns true if `r` is the record of a pinned session (cluster/checkpoint.h), as that of an
 * offline client is, and was written longer ago than the session's expiry.  Returns false for all
 * other records, including malformed ones. */
bool mqtt_record_has_expired(const struct server *s, const struct record *r);

/* ---- connect.c ---- */

/* Handles a CONNECT packet.  The conn must not have a session.  This may close an older connection
 * of the same client, and publish its will.
 *
 *     OK        The conn is attached to its session, and CONNACK is written.
 *     BUSY      The packet has to wait for the login, for other brokers or for the log.  The
 *               caller leaves it in the input, and calls again from resume().
 *     REFUSED   The conn must close.  A CONNACK with the reason is written, unless the reason is
 *               that CONNACK exceeds the client's Maximum Packet Size. */
MUST_USE enum err mqtt_connect(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);

/* Counts a refused CONNECT, and writes a CONNACK with this reason, or with the closest return code
 * before MQTT 5.0.  Writes nothing if `version` is 0, which means unknown.  The caller closes the
 * conn. */
void mqtt_refuse_connect(struct conn *c, uint8_t version, uint8_t reason);

/* ---- publish.c ---- */

/* Returns true if the client's QoS 2 publish with this packet id awaits its PUBREL. */
bool mqtt_is_awaiting_pubrel(const struct mqtt_session *s, uint16_t id);

/* Sets whether the packet id awaits its PUBREL, and updates awaiting_pubrel_count.  This changes
 * memory only; the caller has the session saved. */
void mqtt_set_awaiting_pubrel(struct mqtt_session *s, uint16_t id, bool on);

/* Returns the reason code if no client at all may publish to the topic, and otherwise 0.  The code
 * is MQTT_TOPIC_INVALID if topic_problem() rejects the topic, and MQTT_NOT_AUTHORIZED below $SYS/
 * and $hearsay/.  The user's rights are not checked. */
uint8_t mqtt_topic_refusal(struct str topic);

/* Handles a PUBLISH packet: passes the message to the server, and queues its acknowledgement, which
 * is sent once its own outcome and all earlier ones are known.  The conn must have a session.
 *
 *     OK      The packet is handled.  This includes a refused message, a repeated one with
 *             QoS 2, which is acknowledged but not stored again, and one that is ignored because
 *             the broker is stopping or is about to close the conn.
 *     BUSY    The server applies back-pressure, or 16384 acknowledgements are queued.  The caller
 *             leaves the packet in the input, and calls again from resume().
 *     PROTO   The topic alias is invalid, or a client of MQTT 5.0 has exceeded the broker's
 *             Receive Maximum.  mqtt_fail() was called, and the conn must close. */
MUST_USE enum err mqtt_publish(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);

/* Handles a PUBREL packet: frees the packet id, and answers with PUBCOMP.  If the session outlives
 * its connection, PUBCOMP is held until the session is saved.  An unknown id is answered with
 * MQTT_PACKET_ID_UNKNOWN.  The conn must have a session. */
void mqtt_pubrel(struct conn *c, struct mqtt_conn *m, uint16_t id);

/* The answer() callback of struct front.  `ref` is the number of the publish's queued
 * acknowledgement.  Sends all acknowledgements that no longer wait for an earlier one.  Before MQTT
 * 5.0, an acknowledgement cannot report an error, so a failed publish with QoS 1 or 2 makes a
 * later resume() close the conn instead. */
void mqtt_on_publish_outcome(struct conn *c, uint64_t ref, const struct outcome *o);

/* Appends an acknowledgement to the queue, and sends nothing.  It gets the number m->ack_next,
 * which then rises by one.  So pass m->ack_next as the `ref` of server_publish(), and call this
 * afterwards.  Every publish of the conn needs an acknowledgement in the queue, even a will or a
 * publish with QoS 0, for which no packet is sent. */
void mqtt_queue_ack(struct mqtt_conn *m, struct queued_ack ack);

/* Returns the number of queued acknowledgements. */
static inline uint32_t
mqtt_queued_ack_count(const struct mqtt_conn *m)
{
    return (uint32_t)(m->ack_next - m->ack_first);
}

#endif

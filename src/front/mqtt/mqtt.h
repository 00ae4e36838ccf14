/* mqtt.h - the state of the MQTT server.  docs/reference/MQTT.md describes the behaviour that
 * clients see, and docs/internals/MQTT-STATE.md the layers of this folder.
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
 * Idle clients should be cheap, so the state that few of them need is "lazy" (base/lazy.h).
 *
 * In this folder, `c` is the server's protocol-independent conn, and `m` is its struct mqtt_conn.
 * A `reason` is a reason code of MQTT 5.0 (enum mqtt_reason). */
#ifndef FRONT_MQTT_MQTT_H
#define FRONT_MQTT_MQTT_H

#include "base/lazy.h"
#include "base/map.h"
#include "codec/mqtt.h"
#include "front/access.h"
#include "front/front.h"
#include "front/mqtt/absence.h"
#include "front/mqtt/events.h"
#include "front/mqtt/headers.h"
#include "front/mqtt/image/fields.h"
#include "front/mqtt/image/ownership.h"
#include "front/mqtt/owner.h"
#include "front/mqtt/subscriptions.h"
#include "front/mqtt/timing.h"
#include "front/mqtt/visits.h"
#include "front/mqtt/window.h"
#include "front/own_publish.h"
#include "front/take.h"

enum {
    /* Topic aliases in each direction.  A client that uses a higher alias gets reason code 0x94. */
    MQTT_ALIASES_MAX = 32,
};

/* ---- a session ---- */

/* A session's progress in its current pass over its history (deliver/history.h).  Each struct
 * subscription holds its own start and state. */
struct mqtt_history {
    struct sub *sub;   /* the reader; NULL if the client is offline or no pass is running */
    uint64_t    lsn;   /* where an interrupted pass continues; 0 for the requested start */
    uint64_t    until; /* the pass ends here, because normal delivery covers the rest */

    /* Copies of the flights at the time of the reconnect, in log order.  The resend covers these
     * messages, so the pass skips them. */
    struct flight *flight;
    uint32_t       next, count; /* index of the next copy, and number of copies */
};

enum position_state { POSITION_FOLLOWS, POSITION_DUE, POSITION_WRITTEN, POSITION_PINNED };

/* The state of one session's position, as the other brokers know it (cluster/checkpoint.h). */
struct mqtt_position {
    enum position_state state;
    /* The client has connected since the session was last pinned, so the record's stamp is old. */
    bool has_old_stamp;
    /* The lsn at which the session was last pinned, or 0 if the session was pinned at a vector.  It
     * is unused in FOLLOWS. */
    uint64_t lsn;
    /* In WRITTEN, the record lies before this lsn.  It is 0 until a tick finds the record on
     * disk. */
    uint64_t    record_end_lsn;
    char       *cursor; /* the encoded cursor of the record, owned; NULL in FOLLOWS */
    struct list in;     /* DUE and WRITTEN: link in mqtt_checkpoint.due */
};

/* The state of one session's QoS 2 replica (cluster/qos2_replica.h). */
struct mqtt_replica {
    uint64_t    serial; /* serial of the replica that the client waits for; 0: none */
    struct mono until;  /* when that wait times out */
    /* The client's last QoS 2 publish.  A peer acknowledges the replica only when it has this
     * message on disk. */
    struct mark after;
    /* The number of links that had opened when the last replica was sent (server_link_ups()).  If
     * the number has risen since, a peer may lack the replica. */
    uint64_t link_ups;
    bool     is_used;     /* the client uses QoS 2 */
    bool     is_outdated; /* a handshake has advanced since the last replica */
    bool     is_sent;     /* peers may have a replica */
};

struct mqtt_session {
    struct server *server;
    struct str     client; /* client id; in the same allocation */
    uint64_t       hash;   /* hash of the client id */

    /* Random id, which tells this session from other sessions with the same client id. */
    uint64_t     id;
    struct conn *conn; /* NULL while the client is offline */

    /* The session's state, stamp and user.  Only ownership_step() changes them. */
    struct ownership ownership;
    /* NULL unless the session is kept in a session store (remote/claim.h). */
    struct client_claim *claim;

    /* The subscriptions that are not shared. */
    struct subscriptions subscriptions;

    /* The shared subscriptions, keyed by their whole text, "$share/NAME/FILTER". */
    const struct subscriptions *shared; /* lazy */

    /* Filters that are needed only to find messages in flight in the log again, such as filters
     * from which the client has unsubscribed. */
    const struct subscriptions *resend_filters; /* lazy */

    /* Sends retained messages for new subscriptions; NULL if none are pending. */
    struct retained_sender *retained;

    /* The winners that the client has yet to get (owed.h); NULL if there are none. */
    struct mqtt_owed *owed;

    /* Progress in sending history. */
    const struct mqtt_history *history; /* lazy */

    /* Messages in flight to the client. */
    struct flights flights;

    /* A bitmap of the packet ids of the client's QoS 2 publishes that await PUBREL (may be NULL if
     * there are none), and the number of bits that are set. */
    uint8_t *awaiting_pubrel;
    uint32_t awaiting_pubrel_count;

    /* Session Expiry Interval; 0 if the session ends with its connection. */
    uint32_t expiry_s;

    /* QoS 2 publishes of earlier conns whose outcome is not known yet (cluster/qos2_dedup.h). */
    struct list unanswered;

    /* While the client is offline: the first lsn that was not sent to it. */
    uint64_t lsn;

    /* While resumes_by_vector is set, `seen` and `seen_stamp` replace `lsn`.  Together they form a
     * cursor, and delivery continues after that cursor.  Otherwise see remember_sent(). */
    struct vector seen;
    uint64_t      seen_stamp;

    /* Normally empty.  The ordinary subscriptions skip these messages (deliver/awaited.h). */
    struct vector finished;

    /* The will, and the "birth": the client's last message to the will's topic, such as "online".
     * The broker publishes the birth again if an outdated state follows it
     * (wills/births.h).  Either may be NULL. */
    struct stored_will  *will;
    struct stored_birth *birth;

    /* While the client is offline: when the will is due and when the session expires, and the timer
     * for both, which is NULL while neither is scheduled. */
    struct mono        will_at, ends_at;
    struct loop_timer *timer;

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
    const struct mqtt_replica *replica; /* lazy */

    /* awaiting_pubrel reflects the client's QoS 2 publishes up to this Lamport time.  A later one,
     * stored elsewhere, may await PUBREL although its bit is not set (cluster/qos2_dedup.h). */
    uint64_t dedup_stamp;

    /* The forks whose publishes dedup_stamp accounts for. */
    const struct session_lineage *lineage; /* lazy */

    /* Covers the publish that carried the session's latest record. */
    struct own_receipt record_receipt;

    /* The id in the key of the will's record; 0 if the will is not to have a record. */
    uint64_t will_id;

    /* The will's record was published. */
    bool has_will_record;

    /* The session's record was published, and is current. */
    bool has_record;

    /* The cluster may hold an outdated record of the session, which has to be deleted when the
     * session ends.  mqtt_records_mark_outdated() sets it. */
    bool has_outdated_record;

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

    /* This broker is stopping, and has written the session's last record (control/restart.h). */
    bool is_handed_over;

    /* Used at startup: the saved session had not yet received all of its retained messages. */
    bool resends_retained;

    /* The record says that the client lacks retained messages, so a broker that knows no more sends
     * them all.  This is updated only each second and when the session is pinned, so that a client
     * that keeps up costs no further records. */
    bool owes_retained;

    /* A subscription has, or had, the No Local option, so the client's publishes must be marked
     * with their publisher. */
    bool has_no_local;

    /* Another broker may have a different state of the session.  With `is_first_fork`, no broker
     * had used its own range of packet ids for the session before (cluster/packet_ids.h). */
    bool is_forked, is_first_fork;
    bool is_dedup_inherited; /* dedup_stamp travels on with the session (cluster/qos2_dedup.h) */

    /* The current or last connection, as operators see it. */
    struct mqtt_visit visit;
};

/* Every initialiser of a struct mqtt_session has to include this. */
#define MQTT_SESSION_LAZY_PARTS                                                                    \
    .shared = LAZY_ZEROS, .resend_filters = LAZY_ZEROS, .history = LAZY_ZEROS,                     \
    .replica = LAZY_ZEROS, .lineage = LAZY_ZEROS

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
    uint8_t  wait;
    bool     is_large;
    uint16_t retained_topic; /* for a retained message of a bridge, a hash of its topic; else 0 */
};

/* Progress in resending the messages that were in flight when the client reconnected; see
 * deliver.c. */
struct resend {
    struct flight *at;          /* copies of the flights, in log order; NULL when all are resent */
    uint32_t       next, count; /* index of the next flight in `at`, and length of `at` */
    uint64_t       last;        /* lsn of the last message to resend; 0 if there is none */

    /* If this is set, the broker first resends all flights, and then subscribes again at
     * mqtt_conn.resend_until to read the new messages.  That is necessary if a flight lies at or
     * after that lsn, as one of a shared subscription can, or if history is pending.  Otherwise one
     * pass over the log finds first the flights and then the new messages. */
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

/* A release of ids that waits for its last PUBCOMP (cluster/packet_ids.h). */
struct id_release {
    uint16_t last_id;  /* the id of that PUBCOMP; 0: no release is running */
    uint16_t id_count; /* the size of the window afterwards */
    uint8_t  ticks;    /* seconds since the release began */
};

/* The wait for the replica of the client's former broker (cluster/packet_ids.h). */
struct id_pause {
    bool    is_on; /* the next tick has to continue the delivery */
    uint8_t ticks; /* seconds that the connection has waited in all */
};

/* The PUBCOMPs of a connection that wait until the release of their identifiers is on disk. */
struct owed_pubcomps {
    struct buf queue;        /* items of struct owed_pubcomp (persist/save.c), the oldest first */
    uint64_t   passed_bytes; /* all output that has left held_output.packets so far */
    uint32_t   saving_count; /* how many of them the current commit releases */
};

/* Output that must not be sent until the session is saved (persist/save.h). */
struct held_output {
    struct buf packets;

    /* A large payload that is held by reference (its blob is NULL if there is none), and the offset
     * in `packets` at which it belongs. */
    struct large_body large;
    size_t            large_at;

    /* Bytes at the start of `packets` that the current commit will release. */
    size_t saving_bytes;

    struct owed_pubcomps pubcomps;
};

/* A CONNECT that waits for the session store. */
struct claim_waiter {
    struct list  link; /* in client_claim.waiters */
    struct conn *conn;
};

/* The filters that have yet to be registered with the server.  No message is pulled until all are
 * registered, so each filter applies from `lsn` on.  Until then, output to the client is held and
 * its packets wait, so the filters cannot change. */
struct resubscribe {
    uint64_t   lsn; /* 0 if the session resumes from its cursor instead */
    uint32_t   next, count;
    struct str text[];
};

/* The window of a client that states no Receive Maximum, and the timer that widens it. */
struct pacing {
    struct window     window;
    struct loop_timer timer;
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

    const struct held_output *held; /* lazy */

    /* While this equals mqtt_saver.batch_count, neither a row nor a stored message has any of the
     * identifiers that wait for PUBREL.  So QoS 2 on live topics goes on without a disk. */
    uint64_t diskless_batch;

    /* Points to `in` while a large PUBLISH is handled from that buffer, so that the message can
     * take over the memory; otherwise NULL. */
    struct buf *large_in;

    /* State of a CONNECT that asks other brokers for its session (control/takeover.c). */
    struct mqtt_takeover *takeover;

    /* NULL unless the CONNECT has had to ask the session store, and is not accepted yet. */
    struct claim_waiter *claim_waiter;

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

    /* Lazy, and valid while is_resending is set. */
    const struct resend *resend;

    /* Messages from this lsn on are new to the client.  0 if mqtt_session.seen holds that
     * position. */
    uint64_t resend_until;

    /* When the client last sent bytes. */
    struct mono last_input_at;

    /* When a record arrived which says that another broker has the session (control/rival.h). */
    struct mono rival_at;

    /* The topics of the aliases from and to the client, at index alias - 1.  Each is NULL until its
     * first use. */
    struct str *alias_in, *alias_out;
    uint16_t    alias_out_count, alias_out_max;

    /* Longest silence of the client before the broker disconnects it; 0 for no limit. */
    uint32_t keep_alive_ms;

    /* The client's Maximum Packet Size. */
    uint32_t bytes_max;

    /* How many more messages may be in flight to the client, and its Receive Maximum. */
    uint32_t quota, quota_max;

    const struct pacing *pacing; /* lazy, and used only with is_paced */

    /* The client's publishes with QoS 1 or 2 whose handshakes are not complete. */
    uint32_t incoming_in_flight;

    /* MQTT_3_1 to MQTT_5; 0 before CONNECT. */
    uint8_t version;

    /* If not 0, the next resume() closes the conn with this reason code. */
    uint8_t fail_reason;

    /* is_bridge: the client is a Mosquitto bridge.  is_paused: the conn is not read, because a
     * packet has to wait. */
    bool is_bridge, is_paused;

    /* The client has stated no Receive Maximum. */
    bool is_paced;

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
    bool wants_id, wants_time, wants_sender;

    /* The client is a Hearsay bridge, so messages have a trail in both directions (trail.h). */
    bool has_trails;

    struct id_release release;
    struct id_pause   pause;

    /* NULL unless a publish of a Hearsay bridge waits for entry/resent.h. */
    struct resent_check *resent;

    const struct mqtt_absence *absence; /* lazy */

    /* Whether the conn can use the cache of encoded output. */
    struct cache_eligibility cache;
};

/* The state that all MQTT conns of the process share. */
struct mqtt_server {
    struct server *server;

    /* Sessions by client id, and shares by their whole text. */
    struct map sessions, shares;
    uint32_t   last_share_number;
    uint64_t   share_member_count; /* of all shares together */

    /* Calls of mqtt_random() so far. */
    uint64_t random_count;

    /* Requests for a page of retained messages so far; gives each request its serial. */
    uint64_t retained_read_count;

    size_t         owed_bytes;   /* of all sessions (owed.h) */
    _Atomic size_t flight_bytes; /* of their tables of flights, which threads also grow */

    /* counts.sessions is not kept up to date; mqtt_server_counts() takes it from the map. */
    struct mqtt_counts counts;

    /* The earliest time for the next warning that the table of sessions is full. */
    struct mono full_warning_at;

    /* Scratch memory, which any call into this folder may overwrite: four buffers, and room for
     * the result of subscriptions_match(). */
    struct buf        text, payload, own_properties, ranked_headers;
    struct mqtt_match match;

    uint64_t start_stamp; /* the highest Lamport time in the log when this process started */

    uint64_t rank_clock; /* the highest rank that this broker has seen or used (wills/rank.h) */

    struct mqtt_events   events;
    struct ended_visits *ended_visits;

    /* The state of the modules in the other folders, whose headers define these structs. */
    struct mqtt_saver       *saver;
    struct mqtt_records     *records;
    struct mqtt_checkpoint  *checkpoint;
    struct mqtt_wills       *wills;
    struct mqtt_states      *states;
    struct mqtt_memberships *memberships;
    struct mqtt_replicas    *replicas;
    struct mqtt_dedup       *dedup;
    struct mqtt_restart     *restart;
    struct mqtt_sys         *sys;
    struct mqtt_copies      *copies;
    struct mqtt_claims      *claims;

    struct located sent[FLIGHTS_MAX]; /* scratch memory for the flights of a handover */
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

static inline bool
mqtt_is_lent(const struct mqtt_session *s)
{
    return s->ownership.state == OWNED_LENT;
}

static inline bool
mqtt_is_restored(const struct mqtt_session *s)
{
    return s->ownership.state == OWNED_RESTORED;
}

/* If the client has not connected since this broker's start, each copy of the session is only as
 * recent as the disk was then.  Returns the highest Lamport time on that disk, or else 0. */
static inline uint64_t
mqtt_restored_stamp(const struct mqtt_session *s)
{
    const uint64_t start_stamp = server_mqtt(s->server)->start_stamp;
    return s->ownership.stamp <= start_stamp ? start_stamp : 0;
}

/* Returns the state of the session's connection, or NULL if the client is offline. */
static inline struct mqtt_conn *
mqtt_conn_of(const struct mqtt_session *s)
{
    return s->conn ? conn_state(s->conn) : NULL;
}

static inline struct mqtt_replica *
mqtt_edit_replica(struct mqtt_session *s)
{
    return LAZY_EDIT(s->replica);
}

/* Returns the table of the session's shared or ordinary subscriptions, for a change. */
static inline struct subscriptions *
mqtt_edit_subscriptions(struct mqtt_session *s, bool is_shared)
{
    return is_shared ? LAZY_EDIT(s->shared) : &s->subscriptions;
}

/* These two number the session's ordinary subscriptions first, and then its shared ones. */
static inline uint32_t
mqtt_filter_count(const struct mqtt_session *s)
{
    return s->subscriptions.count + s->shared->count;
}

static inline struct subscription *
mqtt_filter_at(const struct mqtt_session *s, uint32_t index)
{
    uint32_t count = s->subscriptions.count;
    return index < count ? s->subscriptions.at[index] : s->shared->at[index - count];
}

/* Declares `s`, and visits each session.  The body must neither add nor free sessions. */
#define SESSIONS_EACH(s, mqtt)                                                                     \
    for (size_t at_ = 0, once_ = 1; once_; once_ = 0)                                              \
        for (struct mqtt_session * s; (s = map_next(&(mqtt)->sessions, &at_));)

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

/* Returns the first lsn that was not sent to the client.  A session that resumes by its vector has
 * no such lsn. */
uint64_t mqtt_session_unsent_lsn(const struct mqtt_session *s);

/* Returns true if retained messages are pending, or have not been acknowledged. */
bool mqtt_lacks_retained(const struct mqtt_session *s);

/* Returns true if a warning is due at `*next_at`, and then moves that time a minute ahead. */
bool mqtt_may_warn(const struct mqtt_server *mqtt, struct mono *next_at);

/* Has the timer fire within `ms` milliseconds, or earlier if it is set already. */
void mqtt_timer_within(struct server *server, struct loop_timer *timer, uint64_t ms);

/* Returns true if this process has stood still so recently that other brokers may have taken over
 * its clients without its knowledge (base/stall.h). */
bool mqtt_has_stalled(const struct mqtt_server *mqtt);

/* Tells whether this broker can have missed something that another one has done. */
enum cluster_contact mqtt_cluster_contact(struct server *server);

/* Returns the tag that the cursors of this cluster carry. */
uint32_t mqtt_cluster_tag(const struct server *server);
/* Decodes a cursor into `seen`, which is initialised.  Returns false if the text is not a cursor of
 * this cluster. */
bool mqtt_read_cursor(const struct server *server, struct str text, struct vector *seen,
                      uint64_t *stamp);

/* Adds the filter to the session's resend_filters, unless it is there already. */
void mqtt_keep_resend_filter(struct mqtt_session *s, struct str filter);

/* Returns a copy of a will and its strings in one allocation, which the caller frees with
 * mem_free(). */
struct stored_will *mqtt_will_new(const struct stored_will *of);

/* Returns true if the client's QoS 2 publish with this packet id awaits its PUBREL. */
bool mqtt_is_awaiting_pubrel(const struct mqtt_session *s, uint16_t id);

/* Sets whether the packet id awaits its PUBREL, and updates awaiting_pubrel_count.  This changes
 * memory only; the caller has the session saved. */
void mqtt_set_awaiting_pubrel(struct mqtt_session *s, uint16_t id, bool on);

/* Returns the reason code if no client at all may publish to the topic, and otherwise 0.  The code
 * is MQTT_TOPIC_INVALID if topic_problem() rejects the topic, and MQTT_NOT_AUTHORIZED below $SYS/
 * and $hearsay/.  The user's rights are not checked. */
uint8_t mqtt_topic_refusal(struct str topic);

/* Returns the number of queued acknowledgements. */
static inline uint32_t
mqtt_queued_ack_count(const struct mqtt_conn *m)
{
    return (uint32_t)(m->ack_next - m->ack_first);
}

#endif

/* bridge.h - one bridge, and the parts that run it.
 *
 *     log --> backlog.c --> sender.c, refusals.c --> dialer.c <--> far side
 *     log <---------- receiver.c, subscriptions.c <-----'
 *
 * The log is the queue.  Memory holds only its next few messages, as `items`, and the position
 * (position.h) moves past an item when the far side has acknowledged it and all before it.  After a
 * lost connection, the open items are sent again in their order.
 *
 * Both directions consult retained.h about messages with the retain flag, and limits.h about what
 * the far side can take.
 *
 * Events only change state.  bridge_work() then does whatever has become possible. */
#ifndef SERVER_BRIDGE_BRIDGE_H
#define SERVER_BRIDGE_BRIDGE_H

#include "codec/mqtt.h"
#include "front/connectors.h"
#include "io/resolve.h"
#include "bridge/filters.h"
#include "bridge/limits.h"
#include "bridge/packet_ids.h"
#include "bridge/settings.h"
#include "server/sections/position.h"
#include "bridge/retained.h"
#include "bridge/transport.h"
#include "front/own_publish.h"
#include "server/server_private.h"

enum { BRIDGE_TICK_MS = 250, BRIDGE_TEXT_BYTES = 1024, BRIDGE_PACKET_BYTES_MAX = 17 << 20 };

/* ---- backlog.c: reads the log, and moves the position ---- */

enum item_state {
    ITEM_WAITING,
    ITEM_SENT,
    ITEM_RELEASED, /* QoS 2: PUBREL was sent */
    ITEM_DEAD,     /* its dead letter is not on disk yet */
    ITEM_DONE,
};

/* Says whether an item is sent with its retain flag, without it, or not at all (retained.h). */
enum item_fate { FATE_PLAIN, FATE_UNDECIDED, FATE_RETAIN, FATE_SKIP };

struct item {
    struct list     link;      /* in backlog.items, unless it is refusals.scouted */
    struct list     sent_link; /* in sender.sent */
    struct entry    entry;     /* its texts lie behind this struct */
    uint64_t        number;    /* counts the items of the backlog, from 1 */
    enum item_state state;
    uint32_t        rule;             /* the index of its `out` rule */
    bool            is_retained_copy; /* it comes from the retained messages, not from the log */
    enum item_fate  fate;

    /* The last attempt to send it. */
    uint8_t     qos;
    uint16_t    id;          /* a waiting item keeps it until the far side has answered */
    bool        is_released; /* PUBREC has come, so only PUBREL is sent again */
    bool        has_flag;
    bool        omits_qos2, omits_retain; /* as a trial of limits.h */
    uint32_t    sent_rate;                /* messages a second */
    uint64_t    next_ping;                /* the number of the first PINGREQ after it */
    struct mono sent_at;

    uint32_t    hang_up_count; /* while it was the oldest in flight */
    uint32_t    refusal_count;
    bool        is_overtaken; /* the far side has accepted a later message since it refused this */
    bool        was_accepted; /* it may still be sent again, behind a message that it overtook */
    const char *dead_reason;
    struct bridge   *dead_at;    /* the bridge that has given it up */
    struct own_watch dead_watch; /* for its dead letter; idle if that has to be published again */
};

#define ITEM_OF(node) LIST_OF(node, struct item, link)
#define SENT_ITEM(node) LIST_OF(node, struct item, sent_link)

struct backlog {
    struct list items;
    uint32_t    open_count; /* items that are neither dead nor done */
    uint32_t    count;
    size_t      bytes;
    uint64_t    last_number;
    uint64_t    reader;    /* the engine's session, or 0 */
    bool        is_at_end; /* the reader has found no further message */
    bool        has_gap;   /* it has missed messages since it was last there */

    uint64_t last_supplied; /* of server_past(), when the reader last looked; see core/supplied.h */

    /* The reader's cursor, which becomes the position once the item `checkpoint_number` is done. */
    struct vector checkpoint;
    uint64_t      checkpoint_stamp, checkpoint_number;
    bool          has_checkpoint;
    bool          has_sent_copies; /* the position names all rules */

    /* While the reader lags, a second session runs ahead and counts what it has yet to read. */
    uint64_t    counter;
    int64_t     unread_count;
    struct wall first_counted;
    struct mono caught_up_at;

    uint64_t    unlogged_removed;
    struct mono log_removed_at;
};

struct bridge;

void backlog_open(struct bridge *b);
void backlog_close(struct bridge *b);
/* Frees the finished items at the front, and moves the position past them. */
void backlog_advance(struct bridge *b);
/* Reads items while there is room. */
void backlog_fill(struct bridge *b);
void backlog_tick(struct bridge *b);
/* Call this when another broker's progress has moved the position. */
void backlog_on_merge(struct bridge *b);
/* Call this when the reader may have missed a retained message.  A resend follows when the reader
 * has reached the end of the log, and the far side has acknowledged what it has read. */
void backlog_note_missed(struct bridge *b);
/* Adds a retained message that the log will not supply. */
void backlog_add_copy(struct bridge *b, const struct entry *e);
bool backlog_is_full(const struct bridge *b);
/* Returns the oldest item that is neither dead nor done, or NULL. */
struct item *backlog_oldest(const struct bridge *b);
void         backlog_report(const struct bridge *b, struct connector_report *report);
/* Returns the next message beyond the items as a new item, which the caller frees, or NULL for now.
 * *session is 0 at first; end it with backlog_end_session(). */
struct item *backlog_scout(struct bridge *b, uint64_t *session);
void         backlog_end_session(struct bridge *b, uint64_t *session);

void item_enter(struct bridge *b, struct item *item, enum item_state next);
/* Makes a dead letter of a waiting item.  `reason` is static. */
void item_give_up(struct bridge *b, struct item *item, const char *reason);
/* Has the message expired or been deleted since it was read? */
bool item_is_gone(const struct bridge *b, const struct item *item);
/* Was the message published while the link was down, and is it of a kind that does not wait? */
bool item_has_missed_link(const struct bridge *b, const struct item *item);

/* ---- sender.c: PUBLISH packets and their acknowledgements ---- */

struct sender {
    struct list  sent;   /* the items that wait for the far side, in the order of sending */
    struct list *passed; /* no item of the backlog waits up to this node */
    uint32_t     in_flight, qos2_count, qos0_count; /* of `sent`; in_flight: QoS 1 and 2 */
    uint32_t     pubrecs_awaited;
    struct mono  progress_at; /* when the oldest of `sent` was last answered */
    uint64_t     due_ns;      /* when the rate limits allow the next message */
};

void sender_on_connected(struct bridge *b);
void sender_on_disconnected(struct bridge *b);
void sender_send(struct bridge *b);
/* Takes PUBACK, PUBREC or PUBCOMP. */
void sender_on_ack(struct bridge *b, const struct mqtt_packet *p);
void sender_on_pong(struct bridge *b);
/* Returns the oldest item that waits for the far side, or NULL. */
struct item *sender_oldest(const struct bridge *b);
/* Returns the time from which the far side owes an acknowledgement, or MONO_NEVER. */
struct mono sender_waits_since(const struct bridge *b);
/* Has the far side answered a PINGREQ that followed the oldest unacknowledged item? */
bool sender_is_ignored(const struct bridge *b);

/* ---- refusals.c: tells a bad message from a far side that takes nothing ---- */

struct refusals {
    uint64_t     careful_until; /* items up to this number are sent one at a time */
    uint64_t     first_number;  /* of the oldest item when the connection began */
    bool         wants_probe, lacks_probe;
    struct mono  paused_until;
    uint32_t     pause_count;
    size_t       refused_bytes; /* since the last pause or success */
    uint64_t     scout;         /* the session that finds probes beyond the items, or 0 */
    uint64_t     scout_number;  /* of the last item when that session began */
    struct item *scouted;

    struct mark   witness;   /* a scouted probe that was accepted */
    struct vector witnessed; /* the scout's cursor at that time; empty: there is no witness */

    /* The present round, which began with the last pause or success. */
    uint64_t offered_number; /* of the last item that was refused as a probe */
    uint32_t reoffered_count;
    bool     blames_topic; /* the reason for refusing the oldest item is about its topic */
};

bool refusals_need_care(const struct bridge *b);
/* Returns the one item that may be sent now, or NULL.  Call it only while none is in flight. */
struct item *refusals_next(struct bridge *b);
void         refusals_on_connected(struct bridge *b);
/* Call these when the item has been added to the backlog, is done, or waits again. */
void refusals_on_read(struct bridge *b, struct item *item);
void refusals_on_accepted(struct bridge *b, const struct item *item);
void refusals_on_refused(struct bridge *b, struct item *item, uint8_t reason);
/* Ends all attempts, after a hang-up for which a message may be to blame. */
void refusals_on_hang_up(struct bridge *b);
void refusals_end_scout(struct bridge *b);

/* ---- status.c: the status topic ---- */

struct far_status {
    bool     is_awaited; /* the PUBACK for "1" */
    uint32_t hang_up_count;
};

bool status_is_retained(const struct bridge *b);
void status_publish(struct bridge *b, bool is_up);
void status_on_puback(struct bridge *b, uint8_t reason);

/* ---- subscriptions.c: SUBSCRIBE and UNSUBSCRIBE ---- */

struct subscriptions_sent {
    struct bridge_filters filters;
    uint32_t              awaited_count, refused_count; /* filters in these states */
    bool                  is_fresh; /* the connection began with a SUBSCRIBE, which brings offers */
    bool                  wants_qos2;
    uint64_t              next_ping; /* the number of the first PINGREQ after the last SUBSCRIBE */
    struct mono           progress_at, retry_at;
};

void subscriptions_on_connected(struct bridge *b, bool has_session);
void subscriptions_on_disconnected(struct bridge *b);
void subscriptions_on_suback(struct bridge *b, const struct mqtt_packet *p);
/* Subscribes again, so that the far side sends its retained messages. */
void subscriptions_request_offers(struct bridge *b);
/* Does the far side also send this message for another subscription? */
bool subscriptions_is_extra_copy(const struct bridge *b, const struct mqtt_packet *p);
/* Returns how many further offers of the topic follow its first, and cannot be told from it. */
uint32_t subscriptions_extra_offer_count(const struct bridge *b, struct str topic);
void     subscriptions_tick(struct bridge *b);

/* ---- receiver.c: messages from the far side ---- */

struct receiver {
    struct buf  acks;       /* the acknowledgements that wait for the disk, oldest first */
    uint64_t    first_ack;  /* the number of the oldest */
    bool        is_stalled; /* a message could not be stored */
    struct mono retry_at;
    /* For each packet id of QoS 2, a random number from PUBLISH to PUBREL, and otherwise 0.  The
     * array outlives the connection, and is NULL until it is needed. */
    uint32_t *unreleased;
};

void receiver_on_connected(struct bridge *b, bool has_session);
void receiver_on_disconnected(struct bridge *b);
void receiver_on_pubrel(struct bridge *b, uint16_t id);
/* May the far side be waiting for acknowledgements, with more messages in its queue? */
bool receiver_has_full_window(const struct bridge *b);
/* Returns false if the packet has to wait until the server resumes the connection. */
bool receiver_on_publish(struct bridge *b, const struct mqtt_packet *p);
void receiver_on_stored(struct bridge *b, uint64_t number, enum err err);
void receiver_tick(struct bridge *b);

/* ---- dialer.c: the connection ---- */

enum dialer_state {
    DIALER_WAITING, /* for the next attempt */
    DIALER_RESOLVING,
    DIALER_DIALLING,
    DIALER_GREETING,    /* until CONNACK */
    DIALER_SUBSCRIBING, /* until all SUBACK packets have come */
    DIALER_UP,
};

/* The limits that the far side has announced in CONNACK. */
struct far_limits {
    uint32_t in_flight, qos2_in_flight, packet_bytes;
    uint64_t keep_alive_ms;
    uint8_t  qos;
    bool     has_retain, has_subscription_ids;
    bool     drops_repeats; /* it is a Hearsay hub that reads the trails (front/mqtt/trail.h) */
};

/* If a far side returns empty and its first CONNACK is lost, the next one says Session Present. */
enum session_doubt { DOUBT_NONE, DOUBT_WAS_DOWN, DOUBT_MAY_BE_NEW };

struct dialer {
    enum dialer_state state;
    struct mono       entered_at, retry_at;
    uint32_t          url_index, failure_count;
    struct endpoints  addresses; /* of the URL */
    uint32_t          address_index, addresses_left;
    bool     keeps_addresses; /* the next attempt belongs to the same round, and needs no lookup */
    bool     has_answered;    /* an earlier address of this round has a server */
    uint64_t round_trip_ms;

    /* The CONNECT of this attempt, and what earlier attempts have shown. */
    enum bridge_dialect dialect;
    uint8_t             version;
    bool                tries_clean, may_lack_id;
    uint8_t             spoken[BRIDGE_URLS_MAX]; /* 1 more than the dialect that has worked, or 0 */
    uint32_t            session_url;             /* 1 more than the index that has worked last */
    enum session_doubt  doubt;

    struct lookup    *lookup;
    struct conn      *conn;
    struct transport  transport;
    bool              is_held; /* input waits for this broker */
    struct far_limits far;
    uint64_t          ping_count, pong_count;
    struct mono       ping_at, input_at, output_at;
    /* The last time at which an answer may have been queued behind incoming messages. */
    struct mono excused_at;
};

/* Connects when that is due, and passes output on to the socket. */
void dialer_work(struct bridge *b);
void dialer_tick(struct bridge *b);
/* Sends PINGREQ, unless one is unanswered. */
void dialer_ping(struct bridge *b);
/* Says goodbye.  If the bridge goes on running, it connects again. */
void dialer_disconnect(struct bridge *b);

/* ---- connect.c: the first packets ---- */

void connect_write(struct bridge *b);
/* Chooses a simpler CONNECT for an attempt that follows at once, or returns false.  `reason` is
 * that of CONNACK, or 0 after a hang-up. */
bool connect_fall_back(struct bridge *b, uint8_t reason);
/* Starts the far side's session, or resumes it. */
void connect_on_accepted(struct bridge *b, const struct mqtt_packet *connack);
/* Returns "" or advice, beginning with a semicolon, for the reason in CONNACK or DISCONNECT. */
const char *connect_advice(uint8_t reason);

/* ---- bridge.c ---- */

enum { BRIDGE_PROBLEMS_LOGGED = 2 * BRIDGE_URLS_MAX };

struct bridge {
    struct list             link;
    struct server          *server;
    struct bridge_settings *settings;
    struct runner          *runner;
    struct connector        connector;
    uint64_t                publisher; /* marks the messages that this bridge has brought in */
    struct buf              topic, far_topic, headers, properties; /* scratch space */

    struct connector_report totals; /* only the counters and the time of the last error */
    char                    last_error[BRIDGE_TEXT_BYTES];
    uint64_t                logged[BRIDGE_PROBLEMS_LOGGED]; /* hashes of recent problems */
    uint32_t                logged_count;
    struct mono             problem_at;
    bool                    has_logged_up;

    /* The rest counts only while the bridge runs at this broker. */
    bool                      is_running;
    struct loop_timer         timer;
    struct mono               tick_at;
    int                       published_state; /* below $SYS/: 1, 0, or -1 if it is unknown */
    uint64_t                  foreign_count;   /* that of struct sections when it was published */
    struct position           position;
    struct backlog            backlog;
    struct sender             sender;
    struct refusals           refusals;
    struct packet_ids         ids;
    struct far_status         status;
    struct learned_limits     limits;
    struct subscriptions_sent subscriptions;
    struct receiver           receiver;
    struct retained_sync      retained;
    bool may_have_rival; /* another broker may have used the session since the last CONNACK */
    struct dialer dialer;
};

/* The bridge takes the settings over. */
struct bridge *bridge_new(struct server *s, struct bridge_settings *settings);
void           bridge_change(struct bridge *b, struct bridge_settings *settings);
void           bridge_free(struct bridge *b);

/* Must not be called from within an effect of core; use bridge_wake() there. */
void bridge_work(struct bridge *b);
/* Has bridge_work() called within `ms`. */
void bridge_wake(struct bridge *b, uint64_t ms);
/* Sets the last error.  Logs it, unless that has been done since the bridge last worked well. */
void bridge_complain(struct bridge *b, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns true if this bridge has stored the message. */
bool bridge_has_brought(struct bridge *b, const struct entry *e);
/* Returns the delay before the next attempt after `count` failures, with jitter. */
uint64_t bridge_backoff_ms(uint32_t count);
/* Publishes the retained message that says whether the bridge is up.  An empty `state` clears it.
 */
enum err bridge_publish_state(struct server *s, struct str name, struct str state);

static inline const char *
bridge_name(const struct bridge *b)
{
    return b->settings->section->name;
}

static inline struct position_owner
bridge_as_owner(const struct bridge *b)
{
    const struct bridge_settings *s = b->settings;
    return (struct position_owner){.section   = s->section,
                                   .reads_log = s->out.count > 0,
                                   .starts_at_latest =
                                       s->out.count > 0 && strcmp(s->start, "latest") == 0,
                                   .needs_client_id = *s->client_id == '\0'};
}

static inline const char *
bridge_far_name(const struct bridge *b)
{
    return b->settings->url[b->dialer.url_index].shown;
}

static inline const struct bridge_rule *
item_rule(const struct bridge *b, const struct item *item)
{
    return &b->settings->out.at[item->rule];
}

/* The buffer for packets to the far side, from DIALER_GREETING on. */
static inline struct buf *
bridge_out(struct bridge *b)
{
    return &b->dialer.transport.out;
}

#endif

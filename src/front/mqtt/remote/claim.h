/* claim.h - MQTT sessions at brokers without a disk, in the store of front/session_store.h.
 *
 * A client's session and will are one value in the store (value.h).  The value names the broker
 * that holds the client, and every write is a compare-and-set.  So only one broker can change a
 * session, and a broker that has lost a client finds out at its next write, at the latest.
 *
 * A claim is a broker's state for one such client.  At CONNECT, the broker reads the value, asks
 * the holder to release it, writes its own name into it, and loads the session.  If the holder does
 * not answer, the broker takes the value as it is.  From there on, the session is an ordinary one,
 * except that the functions of persist/save.h write the value instead of rows.  When the client has
 * left and its will is published, the broker writes the value without a holder, and forgets the
 * session.  A client without a will whose session ends with its connection has no value.
 *
 * control/claim.c has the protocol, and held.c adapts a session to it.  mqtt_server.claims is NULL
 * if the engine has no session store; call the functions for a session only if s->claim is set. */
#ifndef FRONT_MQTT_REMOTE_CLAIM_H
#define FRONT_MQTT_REMOTE_CLAIM_H

#include "base/map.h"
#include "base/pool.h"
#include "codec/mqtt.h"
#include "front/front.h"
#include "front/lifecycle.h"
#include "front/own_publish.h"
#include "front/session_store.h"

struct mqtt_conn;
struct mqtt_session;

enum {
    CLAIM_SOON_MS    = 1000,  /* the delay of a write for which no client waits */
    CLAIM_LAZY_MS    = 30000, /* the same if the position has passed only QoS 0 messages */
    CLAIM_RETRY_MS   = 200,
    CLAIM_ASKERS_MAX = 3,
    CLAIM_KEY_BYTES  = 80,
    FLIGHT_BY_MARK   = 1, /* the `lsn` of a flight whose message can be fetched by its mark */
    LEFT_CODES_MAX   = 48,
    LEFT_CODE_BYTES  = 40,
};

enum claim_state {
    CLAIM_READING,
    CLAIM_FOUND,  /* the value is known, and a CONNECT decides whether its user may have it */
    CLAIM_ASKING, /* the holder has been asked to release the client */
    CLAIM_TAKING, /* this broker writes its name into the value */
    CLAIM_HELD,
    CLAIM_RELEASING, /* the session has left the memory, and its last value is being written */
};

/* The parts of a value that struct mqtt_session has no place for. */
struct claim_extras {
    uint64_t connection; /* random id of the latest connection */
    /* The round of QoS 2 publishes, and its highest packet id that has been stored; see held.c. */
    uint64_t         round;
    uint16_t         stored_id;
    struct wall_span span; /* brokers accept the publishes of this round only during that time */
    bool             skips_qos0; /* the client may have got QoS 0 messages beyond its position */
};

struct client_claim {
    struct mqtt_server *mqtt;
    uint64_t            key, id;
    enum claim_state    state;
    uint64_t            revision; /* of the value, as last read or written */
    struct buf          value;    /* as read, or as it is to be released; empty while HELD */
    struct list         waiters;  /* of struct claim_waiter: the CONNECTs of this client */
    struct list         saving;   /* of mqtt_session.commit_link */
    struct list         link;     /* in mqtt_claims.queue */
    struct loop_timer   timer;
    struct mono         write_at;
    uint64_t            asked_id; /* the claim of another broker that this one has asked for */
    /* The brokers that have asked for this claim.  Any further ones wait for their timeout. */
    uint64_t asker[CLAIM_ASKERS_MAX];
    uint32_t asker_count;
    /* If not 0, the stored value already fits a CONNECT with this expiry and without a will. */
    uint32_t resumed_expiry_s;
    size_t   value_bytes; /* an upper bound, apart from handshakes since the last write */
    uint32_t slot;        /* see session_store.list(); 0 if the store is untouched */
    bool     is_busy;     /* a read or write is in flight */
    bool     is_wanted;   /* this broker has decided to take the value, or has written it */
    bool     is_adoption, ends_session;
    bool     is_doubted; /* the value has to be read before the next write */
    /* A write that began after the last disconnect is in flight, or has succeeded. */
    bool is_confirming, is_confirmed;

    /* held.c */
    struct claim_extras extras;
    uint16_t            accepted_id; /* the highest packet id of this round */
    bool                is_resumed, has_failed_publish;
    enum { ROUND_SAVED, ROUND_CHANGED, ROUND_WRITING } round_state;
    struct wall_span   earlier_span; /* extras.span when the client connected */
    struct key_search *search;       /* for the publish that waits, or NULL */
    /* A will that is published, but may not be stored yet.  The value keeps it meanwhile. */
    struct {
        struct stored_will *message;
        uint64_t            connection; /* see struct claim_extras */
        struct own_receipt  receipt;    /* zero until a publish is accepted */
        bool                needs_retry;
        bool                lacks_room; /* the latest attempt to publish a will ended with FULL */
    } will;
    enum { FETCH_NONE, FETCH_RUNNING, FETCH_DONE } fetch;
    struct entry fetched; /* has a reference to its blob, which is NULL if the message is gone */
};

struct mqtt_claims {
    const struct session_store *store;
    struct pool                 pool;
    struct map                  by_key;
    struct list                 queue; /* claims that wait until fewer requests are in flight */
    uint32_t                    busy_count, adoption_count;
    struct buf                  value; /* scratch */
    struct lifecycle_hook       hook;
    char                        left_code[LEFT_CODES_MAX][LEFT_CODE_BYTES];
};

/* Has the value written within `ms`. */
void mqtt_claim_save(struct client_claim *claim, uint32_t ms);

/* Has the claim's state examined within `ms`. */
void mqtt_claim_schedule(struct client_claim *claim, uint32_t ms);

void mqtt_held_on_connect(struct mqtt_session *s, bool is_present);
/* Brings s->seen and the flights into the form in which any broker can resume them. */
void mqtt_held_update_position(struct mqtt_session *s);
/* Counts a new subscription of this size.  Returns false if the value has no room for it. */
bool mqtt_held_reserve(struct mqtt_session *s, size_t bytes);
/* Gets a message in flight for the resend.  Returns OK, with *message valid until the next call;
 * NOTFOUND; or BUSY until the conn is resumed. */
MUST_USE enum err mqtt_held_fetch(struct mqtt_session *s, struct mark mark,
                                  const struct entry **message);
/* Releases the last message that was fetched. */
void mqtt_held_end_resend(struct mqtt_session *s);

/* Call this first for each QoS 2 publish.  If the log has the message from an earlier connection,
 * its packet id then waits for PUBREL.  Returns false if the publish has to wait until the conn is
 * resumed. */
bool mqtt_held_prepare_qos2(struct mqtt_session *s, const struct mqtt_packet *p, struct str topic);
void mqtt_held_end_search(struct client_claim *claim);
/* Returns the idempotency key of a new QoS 2 publish. */
struct str mqtt_held_qos2_key(const struct mqtt_session *s, const struct mqtt_packet *p,
                              struct str topic, char room[CLAIM_KEY_BYTES]);
void       mqtt_held_on_qos2_outcome(struct mqtt_session *s, uint16_t id, enum err err);

#endif

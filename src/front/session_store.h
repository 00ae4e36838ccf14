/* session_store.h - a store of MQTT sessions that all brokers share.
 *
 * An engine whose brokers have no disk offers this table in its facts (feature.h).  The store has
 * one value for each client, under the hash of the client id.  The engine does not look into the
 * values; front/mqtt/remote/claim.h describes what brokers do with them.
 *
 * A call with a callback makes it once, within about 2 s, but never inside the call.  `ref` is the
 * caller's, and the other arguments of the callback are borrowed. */
#ifndef FRONT_SESSION_STORE_H
#define FRONT_SESSION_STORE_H

#include "base/err.h"
#include "core/types/types.h"

struct conn;
struct key_search;
struct mqtt_server;
struct publish_args;
struct server;

struct store_reply {
    /* OK; NOTFOUND; STALE if set() has found another revision; or any other error, after which
     * set() may have taken effect, or may still do so. */
    enum err            err;
    uint64_t            revision; /* rises with each write to any key; 0 unless `err` is OK */
    struct str          value;
    const struct entry *message; /* the result of fetch() */
};
typedef void store_replied(struct server *s, uint64_t ref, const struct store_reply *reply);

/* Names one broker's hold on one client. */
struct claim_name {
    uint64_t key;
    uint64_t holder; /* the nonce of the broker; 0 if nobody holds the client */
    uint64_t id;     /* random, and new each time that a broker takes the client */
};

struct wall_span {
    struct wall from, until;
};

struct session_store {
    /* Returns why the store does not work, or NULL. */
    const char *(*problem)(const struct server *s);
    bool (*is_full)(const struct server *s); /* it has room only for the sessions that exist */
    /* Works like server_publish_own(), but may use half of disk-reserve, because a client cannot
     * return until the will of its earlier connection is stored. */
    enum err (*publish_will)(struct server *s, const struct publish_args *args);
    size_t (*value_bytes_max)(const struct server *s);
    void (*get)(struct server *s, uint64_t key, store_replied *done, uint64_t ref);
    /* Gets the value with the lowest revision above `revision`.  It may be empty. */
    void (*get_next)(struct server *s, uint64_t revision, store_replied *done, uint64_t ref);
    /* Sets the value if the key has the revision `expected`, which is 0 for a key without a value.
     * The store removes an empty value soon. */
    void (*set)(struct server *s, uint64_t key, struct str value, uint64_t expected,
                store_replied *done, uint64_t ref);
    /* Reads one message from the log. */
    void (*fetch)(struct server *s, struct mark mark, store_replied *done, uint64_t ref);
    /* Searches the log for a message with this idempotency key, which a broker may have accepted
     * from the conn's user during `span`.  Returns NULL if the log still remembers the keys of that
     * time by itself.  Otherwise, end the search before the conn is freed. */
    struct key_search *(*begin_search)(struct conn *c, struct str topic, struct str key,
                                       struct wall_span span);
    /* Returns OK if the message exists, NOTFOUND, or BUSY until the conn is resumed. */
    enum err (*search_result)(const struct key_search *search);
    void (*end_search)(struct key_search *search);

    /* Asks the holder to release the client.  `done` is called at once if the holder is not
     * connected, and otherwise only after the timeout. */
    void (*ask_release)(struct server *s, const struct claim_name *claim, store_replied *done,
                        uint64_t ref);
    /* Tells the broker that has asked that the client is released. */
    void (*confirm_release)(struct server *s, uint64_t asker, uint64_t key);
    /* Returns whether the broker has stopped, or has been silent for 10 s. */
    bool (*is_dead)(const struct server *s, uint64_t nonce);
    /* Adds the client to those that another broker examines if this one dies.  Returns a slot,
     * which is never 0, for unlist(). */
    uint32_t (*list)(struct server *s, uint64_t key);
    void (*unlist)(struct server *s, uint32_t slot);
};

/* ---- the engine's calls of MQTT ---- */

/* The other ends of ask_release() and confirm_release(). */
void mqtt_claims_on_request(struct mqtt_server *mqtt, const struct claim_name *claim,
                            uint64_t asker);
void mqtt_claims_on_released(struct mqtt_server *mqtt, uint64_t key);
/* Another broker says that it holds the client.  If this broker has a claim, it checks that against
 * the store, and returns true. */
bool mqtt_claims_doubt(struct mqtt_server *mqtt, uint64_t key);
/* Checks all claims, because this broker has been out of touch. */
void mqtt_claims_doubt_all(struct mqtt_server *mqtt);
/* Looks at a stored value.  If its broker has died or its session has expired, this broker takes
 * the session, and publishes its will or ends it when that is due. */
void mqtt_claims_examine(struct mqtt_server *mqtt, struct str value);
/* Returns the number of sessions that this broker is taking for that reason. */
uint32_t mqtt_claims_adoption_count(const struct mqtt_server *mqtt);

#endif

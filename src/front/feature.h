/* feature.h - the features that an engine may lack.
 *
 * A broker keeps its messages either in its own store or in NATS JetStream (server/engine.h), and
 * the two engines cannot do the same things.  A front never asks which engine it runs on.  Before
 * it uses a feature, it looks at server_facts()->engine.lacks[feature].  If that is not NULL, the
 * front refuses the request, and passes the text on to its client.  MQTT is an exception: a client
 * gets only a reason code for a shared subscription. */
#ifndef FRONT_FEATURE_H
#define FRONT_FEATURE_H

enum feature {
    FEATURE_GROUPS,      /* work groups */
    FEATURE_DELAYS,      /* delayed messages */
    FEATURE_PEERS,       /* links with other brokers, and forgetting a member */
    FEATURE_SHARES,      /* MQTT shared subscriptions */
    FEATURE_COPIES,      /* waiting for all copies, or for more than `copies_max` (AWAIT_COPIES) */
    FEATURE_CORRECTIONS, /* removing readings, and renaming series */
    FEATURE_COUNT
};

/* An engine's limits, and its error messages.  Each text is a sentence for users that says what to
 * do next.  With the embedded engine, which has every feature, all members are NULL or 0. */
struct engine_facts {
    const char *lacks[FEATURE_COUNT]; /* why the feature is refused; NULL: the engine has it */
    int         copies_max;  /* the highest `acks` of a publish if FEATURE_COPIES is lacking */
    const char *unavailable; /* the engine's latest reason for UNAVAILABLE; the text changes */
    const char *unknown;     /* why a publish ends with UNKNOWN; NULL: because a commit failed */
    const char *full; /* why a publish ends with FULL; NULL: the front blames the local disk */
    /* NULL if each broker keeps MQTT sessions on its own disk; see session_store.h. */
    const struct session_store *sessions;
};

#endif

/* feature.h - what not every engine can do (server/engine.h).
 *
 * A front never asks which engine it runs on.  It looks into server_facts()->lacks, and passes the
 * reason that it finds there on to its client. */
#ifndef FRONT_FEATURE_H
#define FRONT_FEATURE_H

enum feature {
    FEATURE_GROUPS,   /* work groups */
    FEATURE_DELAYS,   /* messages that are published later */
    FEATURE_USERS,    /* clients add, change and remove users */
    FEATURE_PEERS,    /* links with other brokers, and forgetting them */
    FEATURE_SESSIONS, /* MQTT sessions that outlive their connections */
    FEATURE_SHARES,   /* shared subscriptions of MQTT */
    FEATURE_AFTER,    /* AWAIT_AFTER */
    FEATURE_COVERED,  /* AWAIT_COVERED */
    FEATURE_COPIES,   /* AWAIT_COPIES for all, or for more than `copies_max` */
    FEATURE_COUNT
};

/* All texts are for people, and say what to do. */
struct engine_facts {
    const char *lacks[FEATURE_COUNT]; /* why it is refused; NULL: the engine can do it */
    int         copies_max;
    const char *unavailable; /* why calls get UNAVAILABLE now */
    const char *unknown;     /* why a publish gets UNKNOWN; NULL: a commit failed */
    const char *full;        /* why a publish gets FULL; NULL: this broker's disk is */
};

#endif

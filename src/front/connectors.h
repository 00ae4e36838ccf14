/* connectors.h - what operators see of bridges and hooks.
 *
 * A connector is a section of the configuration file that one broker runs: a bridge or a hook,
 * which exchange messages with another system, or an alarm or republish section, which has no
 * target.  Each connector registers with the server, and fills in a report when asked.  `hearsay
 * status`, the page and /metrics all show these reports. */
#ifndef FRONT_CONNECTORS_H
#define FRONT_CONNECTORS_H

#include "base/buf.h"
#include "base/instant.h"
#include "base/list.h"
#include "base/str.h"

struct server;

enum connector_state {
    CONNECTOR_STARTING, /* no broker is chosen yet, or the far side has not answered yet */
    CONNECTOR_STANDBY,  /* another broker runs it */
    CONNECTOR_UP,
    CONNECTOR_DOWN,   /* the far side cannot be reached or fails; the broker keeps trying */
    CONNECTOR_PAUSED, /* the far side has asked for a pause, or accepts no messages */
};

/* The texts are borrowed from the connector, and must not contain a secret. */
struct connector_report {
    const char          *kind;   /* of its section */
    const char          *name;   /* of its section */
    const char          *target; /* the scheme, host and port of the far side */
    struct str           broker; /* "host:port" of the broker that runs it; empty if none does */
    enum connector_state state;
    uint64_t             backlog;    /* messages that the far side has not acknowledged yet */
    uint64_t             oldest_ms;  /* the age of the oldest of them; 0 if there is none */
    uint64_t             sent;       /* messages that the far side has acknowledged */
    uint64_t             received;   /* messages that a bridge has brought in */
    uint64_t             dead;       /* messages that went to $dead/ */
    uint64_t             removed;    /* messages that retention removed before they were sent */
    uint64_t             failures;   /* requests or connections that failed */
    uint64_t             alarms_on;  /* the topics for which an alarm is on */
    const char          *last_error; /* NULL or "" if there was none; it stays after a recovery */
    struct wall          last_error_time;

    /* Only for hooks: the hook blames its last failure on the message instead of the endpoint, and
     * does not carry alarms, whose content is the broker's own. */
    bool blames_messages;

    /* Only for alarms. */
    uint64_t    watched_topics, topics_without_value;
    struct wall no_value_since;  /* for the topic that has waited longest; 0: there is none */
    struct wall last_value_time; /* 0: the condition has not had a value */
};

struct connector {
    /* Fills in the report, which is zeroed.  It must be quick, and must change nothing. */
    void (*report)(void *ctx, struct connector_report *report);
    void       *ctx;
    struct list link; /* belongs to the server */
};

/* The server keeps the pointer until server_remove_connector(). */
void server_add_connector(struct server *s, struct connector *connector);
void server_remove_connector(struct connector *connector);

/* Fills in the report of the connector after *at, which is NULL at first.  Returns false after the
 * last one. */
bool server_next_connector(const struct server *s, const struct connector **at,
                           struct connector_report *report);

/* Appends the report as a JSON object.  `runner` is such an object of another broker, or empty. */
void connector_render(struct buf *out, const struct connector_report *r, struct str runner);
/* Appends the keys of GET /cluster about the sections of this broker and of the others. */
void server_render_connectors(const struct server *s, struct buf *out);

static inline const char *
connector_state_name(enum connector_state state)
{
    static const char *const name[] = {"starting", "standby", "up", "down", "paused"};
    return name[state];
}

#endif

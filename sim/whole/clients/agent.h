/* agent.h - a simulated MQTT client with the state that a client library keeps.
 *
 * An agent reconnects when it loses its connection, and gives up on a broker that does not answer.
 * If its session is present, it sends its unfinished packets again; otherwise it forgets them and
 * subscribes anew.  It holds the id of each QoS 2 message until PUBREL, and drops a PUBLISH with
 * such an id.  It writes all that it does and sees to the history. */
#ifndef SIM_WHOLE_CLIENTS_AGENT_H
#define SIM_WHOLE_CLIENTS_AGENT_H

#include "sim/whole/clients/cast.h"
#include "sim/whole/clients/channel.h"

enum way {
    WAY_STICKY,   /* knows one broker */
    WAY_FAILOVER, /* changes brokers when it has to */
    WAY_HOMING,   /* the same, but returns to its first broker the moment that this one is back */
    WAY_ROAMING,  /* also leaves a broker that works */
};

enum { AGENT_OUTGOING_MAX = 64, AGENT_INCOMING_MAX = 4096 };

struct outgoing {
    struct message *message;
    struct attempt *attempt; /* the last one */
    uint16_t        id;
    bool            is_released; /* PUBREC has come */
};

/* A message whose id the agent holds, or an acknowledgement that it has still to send. */
struct incoming {
    enum mqtt_type   answer;
    uint16_t         id;
    struct delivery *delivery; /* NULL for a PUBREL whose id the agent does not hold */
};

enum filter_state { FILTER_ABSENT, FILTER_PRESENT, FILTER_IN_DOUBT };

struct agent_filter {
    char              text[48];
    uint8_t           qos;
    bool              is_wanted;
    enum filter_state state;
    uint16_t          pending_id; /* of a SUBSCRIBE or UNSUBSCRIBE on this connection, or 0 */
    struct interest  *interest;
};

struct agent {
    struct client *client;

    /* agent_new() draws these, and the owner may change them between two connections. */
    enum way    way;
    uint32_t    home, broker; /* the first broker, and the present or next one */
    uint8_t     version;
    bool        is_clean, keeps_session, has_will;
    bool        reuses_ids; /* it takes the lowest free packet id, instead of counting up */
    uint32_t    keep_alive_s, will_delay_s, receive_maximum;
    uint32_t    retry_ms, connect_timeout_ms, ack_delay_ms;
    const char *user, *secret;
    void (*on_accepted)(struct agent *a);
    void (*on_ended)(struct agent *a, const struct connection *c);

    struct channel     *channel;    /* NULL between two connections */
    struct connection  *connection; /* NULL until CONNECT is sent */
    struct agent_filter filters[LANES + 1];
    struct outgoing     outgoing[AGENT_OUTGOING_MAX];
    struct incoming     held[AGENT_INCOMING_MAX], answers[AGENT_INCOMING_MAX];
    uint32_t            outgoing_count, held_count, answer_count;
    uint32_t            unanswered; /* PUBLISH packets on this connection, for Receive Maximum */
    uint16_t            last_id;
    uint32_t
            home_starts; /* how often its first broker had started when the agent last went there */
    int64_t stalled_at, stalled_until;
    struct world_timer dial, watch, answer;
    struct agent      *next;
};

/* Returns an agent with random habits and a persistent session.  It connects in a moment. */
struct agent *agent_new(const char *kind, enum role role);

/* The agent subscribes or unsubscribes as soon as it can. */
void agent_want(struct agent *a, uint32_t lane, const char *filter, uint8_t qos);
void agent_unwant(struct agent *a, uint32_t lane);

bool agent_is_connected(const struct agent *a);
/* Is it connected, with its filters granted and all its publishes finished? */
bool agent_is_idle(const struct agent *a);

/* Returns the new message, or NULL if the agent is not connected or has too many in flight. */
struct message *agent_publish(struct agent *a, enum message_kind kind, uint32_t lane, uint8_t qos);

/* Ends the connection, if there is one.  The agent connects again if `client->stays` is set. */
void agent_leave(struct agent *a, enum ending ending);
/* The same in a random way, and the next connection goes to another broker if the way allows it. */
void agent_move(struct agent *a);

/* Sets `is_served` of each agent's client, and returns whether all that stay are served. */
bool agents_are_served(void);

#endif

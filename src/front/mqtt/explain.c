#include "front/mqtt/explain.h"

#include "core/topics/filter.h"
#include "front/mqtt/mqtt.h"

#define OWN_BRIDGE                                                                                 \
    "the client is a bridge from this same cluster, or from a copy of its data folder; "           \
    "change the bridge's url, or start the copy with an empty folder"
#define UPDATE_LIBRARY "update the client's MQTT library"
#define SEE_RULE(verb)                                                                             \
    "'hearsay user check NAME " verb " TOPIC' says why, and 'hearsay user set' changes the rights"

struct explanation {
    uint8_t     reason;
    const char *code;
    const char *text; /* for callers that have no text of their own */
};

static const struct explanation explanations[] = {
    {MQTT_MALFORMED, "malformed_packet",
     "the packet is malformed; check that its texts are UTF-8 without control characters, "
     "or " UPDATE_LIBRARY},
    {MQTT_PROTOCOL_ERROR, "protocol_error", "the packet breaks a rule of MQTT; " UPDATE_LIBRARY},
    {MQTT_NOT_ACCEPTED, "not_accepted",
     "its messages do not reach as many brokers as mqtt-acks needs; check the other brokers"},
    {MQTT_UNSUPPORTED_VERSION, "unsupported_version",
     "the protocol version is unknown; set the client to MQTT 3.1, 3.1.1 or 5.0"},
    {MQTT_CLIENT_ID_INVALID, "bad_client_id",
     "the client id is empty, is not UTF-8, or has control characters; give the client another id"},
    {MQTT_NOT_AUTHORIZED, "forbidden",
     "the user lacks the right for this; see 'hearsay user list'"},
    {MQTT_SERVER_UNAVAILABLE, "not_ready",
     "this broker is starting or stopping; try again, or use another broker"},
    {MQTT_SERVER_BUSY, "taken_over",
     "a newer connection has the same client id; if these are two devices, give each its own id"},
    {MQTT_BAD_AUTH_METHOD, "bad_auth_method",
     "the broker has no enhanced authentication; send a user name and a password instead"},
    {MQTT_FILTER_INVALID, "bad_filter",
     "the filter is not valid; '+' and '#' must each be a whole level, and '#' the last one"},
    {MQTT_TOPIC_INVALID, "bad_topic",
     "the topic is not valid; publish to a topic without '+', '#' and control characters"},
    {MQTT_RECEIVE_MAXIMUM_EXCEEDED, "too_many_in_flight",
     "it has more unacknowledged messages than mqtt-in-flight allows; raise that option"},
    {MQTT_TOPIC_ALIAS_INVALID, "bad_topic_alias", "the topic alias is not valid; " UPDATE_LIBRARY},
    {MQTT_PACKET_TOO_LARGE, "too_large", "the packet is too long; send less at a time"},
    {MQTT_QUOTA_EXCEEDED, "quota_exceeded",
     "the broker has no room for its messages or its session; see 'hearsay status'"},
    {MQTT_USE_ANOTHER_SERVER, "not_accepted", OWN_BRIDGE},
    {MQTT_SHARED_NOT_SUPPORTED, "not_supported",
     "this engine has no shared subscriptions; subscribe without $share/"},
    {MQTT_UNSPECIFIED, "storage_failed",
     "the broker could not write or read a message; see 'hearsay status', and check the disk"},
};

static const struct explanation *
find_explanation(uint8_t reason)
{
    const struct explanation *e = explanations;
    while (e->reason != reason && e->reason != MQTT_UNSPECIFIED)
        e++;
    return e;
}

static void
report_reason(struct conn *c, struct refusal r, uint8_t reason, const char *why)
{
    const struct explanation *e = find_explanation(reason);
    r.code                      = r.code ? r.code : e->code;
    conn_report_refusal(c, &r, "%s", why ? why : e->text);
}

void
mqtt_explain_connect(struct conn *c, const struct mqtt_connect *k, uint8_t reason, const char *why)
{
    struct refusal r           = {.kind = REFUSAL_CONNECTION, .client = k->client, .user = k->user};
    bool           lacks_right = reason == MQTT_NOT_AUTHORIZED && !why;
    if (reason == MQTT_BAD_LOGIN || conn_end_code(c)) /* the cause was reported where it is known */
        return;
    if (lacks_right && conn_lacks_tls(c)) {
        r.code = "tls_required";
        why    = "this port requires TLS; switch it on in the client";
    } else if (lacks_right && conn_is_stranger(c) && conn_is_anonymous(c)) {
        r.code = "login_required";
        why =
            conn_is_at_operators_port(c)
                ? OPERATORS_PORT_NO_LOGIN
                : "the client has not logged in; give it the name and password of a user ('hearsay "
                  "user add')";
    } else if (lacks_right) {
        r.topic = k->will.topic;
        why     = "the user may not publish to the topic of the will; " SEE_RULE("publish");
    }
    report_reason(c, r, reason, why);
}

void
mqtt_explain_closing(struct conn *c, uint8_t reason, const char *why)
{
    report_reason(c, (struct refusal){.kind = REFUSAL_CLOSED}, reason, why);
}

/* Returns what is wrong with a filter, which may be that of a share. */
static const char *
describe_bad_filter(struct str text)
{
    struct str name, filter;
    if (!mqtt_share_split(text, &name, &filter))
        return filter_problem(text);
    if (topic_problem(name))
        return "the NAME in $share/NAME/FILTER must be 1 to 512 bytes of UTF-8, without '+', '#' "
               "and control characters";
    return filter.n == 0 ? "the FILTER in $share/NAME/FILTER is missing" : filter_problem(filter);
}

void
mqtt_explain_packet(struct conn *c, const struct mqtt_packet *p, size_t bytes_max)
{
    static const char *const  name[] = {"packet of type 0", "CONNECT",  "CONNACK",     "PUBLISH",
                                        "PUBACK",           "PUBREC",   "PUBREL",      "PUBCOMP",
                                        "SUBSCRIBE",        "SUBACK",   "UNSUBSCRIBE", "UNSUBACK",
                                        "PINGREQ",          "PINGRESP", "DISCONNECT",  "AUTH"};
    const struct mqtt_conn   *m      = conn_state(c);
    const struct explanation *e      = find_explanation(p->reason);
    struct refusal r = {.kind = m->session ? REFUSAL_CLOSED : REFUSAL_CONNECTION, .code = e->code};
    /* In a CONNECT that is malformed in another way, any field may be the password. */
    if (p->type == MQTT_CONNECT && p->reason == MQTT_CLIENT_ID_INVALID)
        r.client = p->connect.client;
    if (p->type == MQTT_PUBLISH && m->session)
        r.topic = p->publish.topic;
    if ((p->type == MQTT_SUBSCRIBE || p->type == MQTT_UNSUBSCRIBE) && p->bad_filter.p) {
        r.topic = p->bad_filter;
        conn_report_refusal(c, &r, "its %s has an invalid filter: %s", name[p->type],
                            describe_bad_filter(p->bad_filter));
        return;
    }
    if (p->reason != MQTT_PACKET_TOO_LARGE) {
        conn_report_refusal(c, &r, "it sent a bad %s: %s", name[p->type], e->text);
        return;
    }
    const char *limit = m->session ? "mqtt-packet-size" : "mqtt-connect-size";
    if (!m->session && bytes_max < mqtt_limits_of(c)->connect_bytes)
        limit = "before a login";
    conn_report_refusal(c, &r, "its %s is longer than %zu bytes, the limit %s; make it shorter",
                        name[p->type], bytes_max, limit);
}

void
mqtt_explain_publish(struct conn *c, uint8_t reason, struct str topic, size_t payload_bytes)
{
    const struct server_facts *facts = server_facts(conn_server(c));
    struct refusal             r     = {.kind = REFUSAL_PUBLISH, .topic = topic};
    const char                *why   = NULL;
    if (reason == MQTT_TOPIC_INVALID) {
        why = topic_problem(topic);
    } else if (mqtt_topic_refusal(topic) != 0) {
        why = "the topics below $SYS/ and $hearsay/ belong to the broker; choose another topic";
    } else if (server_is_alarm_topic(conn_server(c), topic)) {
        why = ALARM_TOPIC_REFUSAL;
    } else if (reason == MQTT_NOT_AUTHORIZED) {
        why = "the user may not publish to this topic; " SEE_RULE("publish");
    } else if (reason == MQTT_UNSPECIFIED) {
        why = OWN_BRIDGE;
    } else if (reason == MQTT_QUOTA_EXCEEDED) {
        r.code = "too_large";
        why    = payload_bytes > facts->message_bytes ? facts->message_long
                                                      : "its properties are longer than the 12 KiB "
                                                        "that a message can store; shorten them";
    }
    report_reason(c, r, reason, why);
}

void
mqtt_explain_unstored(struct conn *c, struct str topic, enum err err)
{
    const struct server_facts *facts = server_facts(conn_server(c));
    struct refusal             r     = {.kind = REFUSAL_PUBLISH, .topic = topic};
    const char                *why   = err == ERR_UNAVAILABLE ? facts->engine.unavailable : NULL;
    if (err == ERR_LIMIT) {
        r.code = "too_large";
        why    = "the message is too long for the engine; make it shorter";
    } else if (err == ERR_FULL) {
        r.code = "no_room";
        why    = facts->engine.full ? facts->engine.full
                                    : server_readiness(conn_server(c)).stream_problem;
        why    = why ? why : facts->disk_full;
    }
    report_reason(c, r, MQTT_UNSPECIFIED, why);
}

void
mqtt_explain_filter(struct conn *c, struct str filter, uint8_t reason, const char *why)
{
    if (reason == MQTT_FILTER_INVALID && !why)
        why = describe_bad_filter(filter);
    else if (reason == MQTT_NOT_AUTHORIZED && str_holds(filter, STR("$hearsay/")))
        why = "the topics below $hearsay/ belong to the broker; choose another filter";
    else if (reason == MQTT_NOT_AUTHORIZED)
        why = "the user may not read these topics; " SEE_RULE("subscribe");
    else if (reason == MQTT_QUOTA_EXCEEDED && !why)
        why = "the client has reached the limit mqtt-filters, or the broker has no room for the "
              "subscription; use fewer filters, and see 'hearsay status'";
    report_reason(c, (struct refusal){.kind = REFUSAL_SUBSCRIPTION, .topic = filter}, reason, why);
}

/* connect.c - handles CONNECT.
 *
 * mqtt_connect() checks the packet and the login, fetches the session from another broker if one
 * has it, and closes an older connection of the same client.  It then resumes the session or
 * creates a new one, and answers with CONNACK.
 *
 * Several of these steps may have to wait, and return BUSY.  The packet then stays in the input,
 * and mqtt_connect() later runs again from the top.  So every step before the session is attached
 * must be safe to repeat. */
#include "base/digits.h"
#include "core/topics/filter.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/control/claim.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/control/takeover.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/deliver/subscribe.h"
#include "front/mqtt/entry/packets.h"
#include "front/mqtt/explain.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/trail.h"
#include "front/mqtt/wills/births.h"
#include "front/mqtt/wills/will.h"
#include "front/sender.h"

#include <stdio.h>
#include <string.h>

enum { CLIENT_ID_BYTES = 8 + DIGITS_HEX64 };

static uint32_t
property_number(struct str properties, enum mqtt_property_id id, uint32_t otherwise)
{
    struct mqtt_property p;
    return mqtt_property_find(properties, id, &p) ? p.number : otherwise;
}

/* ---- CONNACK ---- */

void
mqtt_refuse_connect(struct conn *c, const struct mqtt_connect *k, uint8_t reason, const char *why)
{
    enum { BARE_BYTES = 5, BYTES_BESIDE_TEXT = 16 }; /* of a CONNACK without and with a text */
    uint32_t bytes_max = property_number(k->properties, MQTT_MAXIMUM_PACKET_SIZE, UINT32_MAX);
    struct mqtt_writer w;
    mqtt_server_of(c)->counts.refused++;
    if (k->version == 0 || bytes_max < BARE_BYTES)
        return;
    mqtt_begin(&w, conn_out(c), k->version, MQTT_CONNACK, 0);
    mqtt_put_u8(&w, 0);
    mqtt_put_u8(&w, k->version == MQTT_5 ? reason : mqtt_return_code(reason));
    mqtt_properties_begin(&w);
    if (why && strlen(why) + BYTES_BESIDE_TEXT <= bytes_max)
        mqtt_put_string(&w, MQTT_REASON_STRING, str_of(why));
    mqtt_properties_end(&w);
    mqtt_end(&w);
}

/* Returns the Keep Alive that applies.  Clients before MQTT 5.0 cannot be told of another value
 * than their own, and would be disconnected again and again. */
static uint16_t
choose_keep_alive_s(const struct conn *c, const struct mqtt_connect *k)
{
    uint16_t most = k->version == MQTT_5 ? mqtt_limits_of(c)->keep_alive_s_max : 0;
    return most > 0 && (k->keep_alive_s == 0 || k->keep_alive_s > most) ? most : k->keep_alive_s;
}

/* Writes a successful CONNACK.  Returns false, and writes nothing, if the packet would exceed the
 * client's Maximum Packet Size (MQTT-3.1.2-24).  So a client that is accepted has room for every
 * packet of a fixed size, and only PUBLISH, SUBACK and UNSUBACK need checks of their own. */
static bool
accept_connect(struct conn *c, const struct mqtt_conn *m, const struct mqtt_connect *k,
               bool is_present)
{
    struct mqtt_writer w;
    size_t             before = conn_out(c)->n;
    mqtt_begin(&w, conn_out(c), m->version, MQTT_CONNACK, 0);
    mqtt_put_u8(&w, is_present && m->version > MQTT_3_1);
    mqtt_put_u8(&w, MQTT_SUCCESS);
    mqtt_properties_begin(&w);
    mqtt_put_number(&w, MQTT_RECEIVE_MAXIMUM, mqtt_limits_of(c)->in_flight);
    mqtt_put_number(&w, MQTT_MAXIMUM_PACKET_SIZE, (uint32_t)mqtt_limits_of(c)->packet_bytes);
    mqtt_put_number(&w, MQTT_TOPIC_ALIAS_MAXIMUM, MQTT_ALIASES_MAX);
    if (server_facts(conn_server(c))->engine.lacks[FEATURE_SHARES])
        mqtt_put_number(&w, MQTT_SHARED_AVAILABLE, 0);
    if (choose_keep_alive_s(c, k) != k->keep_alive_s)
        mqtt_put_number(&w, MQTT_SERVER_KEEP_ALIVE, choose_keep_alive_s(c, k));
    if (conn_is_viewer(c))
        mqtt_put_number(&w, MQTT_SESSION_EXPIRY, 0);
    if (k->client.n == 0)
        mqtt_put_string(&w, MQTT_ASSIGNED_CLIENT_ID, m->session->client);
    if (m->has_trails)
        mqtt_put_user(&w, STR(TRAIL_CONFIRMED), STR("1"));
    mqtt_properties_end(&w);
    mqtt_end(&w);
    if (conn_out(c)->n - before <= m->bytes_max)
        return true;
    conn_out(c)->n = before;
    return false;
}

/* ---- checking the packet ---- */

/* Refuses the CONNECT, and reports it.  `why` may be NULL (explain.h). */
static void
refuse_with_text(struct conn *c, const struct mqtt_connect *k, uint8_t reason, const char *why)
{
    mqtt_explain_connect(c, k, reason, why);
    conn_set_end_code(c, "refused");
    mqtt_refuse_connect(c, k, reason, why);
}

/* Section 1.5.4 allows the broker to refuse these.  The decoder has checked that the id is UTF-8.
 */
static bool
has_control_character(struct str id)
{
    for (size_t i = 0; i < id.n; i++)
        if (id.p[i] < 0x20 || id.p[i] == 0x7f || (id.p[i] == 0xc2 && id.p[i + 1] < 0xa0))
            return true;
    return false;
}

static uint8_t
connect_refusal(const struct conn *c, const struct mqtt_connect *k)
{
    struct mqtt_property method;
    if (conn_lacks_tls(c))
        return MQTT_NOT_AUTHORIZED;
    if (server_stop_phase(conn_server(c)) != STOP_NONE)
        return MQTT_SERVER_UNAVAILABLE;
    if (mqtt_property_find(k->properties, MQTT_AUTH_METHOD, &method))
        return MQTT_BAD_AUTH_METHOD;
    if (trail_connects_from_here(conn_server(c), k->properties))
        return MQTT_USE_ANOTHER_SERVER;
    if (k->client.n == 0 && (k->version == MQTT_3_1 || (k->version == MQTT_3_1_1 && !k->clean)))
        return MQTT_CLIENT_ID_INVALID;
    return has_control_character(k->client) ? MQTT_CLIENT_ID_INVALID : 0;
}

/* A Mosquitto bridge has its will below $SYS/, where no client may publish.  The broker ignores
 * such a will, because the bridge could otherwise not connect with its default settings. */
static bool
is_will_ignored(const struct mqtt_connect *k)
{
    return str_starts(k->will.topic, STR("$SYS/"));
}

/* Checks the login and the right to publish the will, unless *reason already holds a refusal.  Sets
 * *reason if the client is refused.  Returns BUSY if the login has to wait, and otherwise OK. */
static enum err
log_in(struct conn *c, struct mqtt_conn *m, const struct mqtt_connect *k, uint8_t *reason)
{
    const struct login l = {.user = k->user, .secret = k->password, .client = k->client};
    enum err           e = *reason == 0 ? conn_login(c, &l) : ERR_OK;
    if (e == ERR_REFUSED)
        *reason = MQTT_BAD_LOGIN;
    else if (e == ERR_UNAVAILABLE)
        *reason = MQTT_SERVER_UNAVAILABLE;
    else if (*reason == 0 && e == ERR_OK &&
             ((conn_is_stranger(c) && conn_is_anonymous(c)) ||
              (k->has_will && !is_will_ignored(k) && !conn_may_publish(c, k->will.topic))))
        *reason = MQTT_NOT_AUTHORIZED;
    if (e == ERR_BUSY && k->client.n > 0)
        mqtt_takeover_on_login_wait(c, m);
    return e == ERR_BUSY ? e : ERR_OK;
}

/* Makes up a client id in `room`, for a client that sent an empty one (MQTT-3.1.3-6). */
static struct str
make_client_id(struct mqtt_server *mqtt, char room[CLIENT_ID_BYTES])
{
    const struct str begin = STR("hearsay-");
    memcpy(room, begin.p, begin.n);
    digits_hex64(room + begin.n, mqtt_random(mqtt));
    return (struct str){(const uint8_t *)room, CLIENT_ID_BYTES};
}

static uint32_t
session_expiry(const struct conn *c, const struct mqtt_connect *k)
{
    if (conn_is_viewer(c))
        return 0;
    if (k->version == MQTT_5)
        return property_number(k->properties, MQTT_SESSION_EXPIRY, 0);
    return k->clean ? 0 : mqtt_limits_of(c)->session_s;
}

/* Refuses the CONNECT and returns true if the storage engine is unavailable.  Before MQTT 5.0,
 * CONNACK cannot carry the explanation, so only the log has it. */
static bool
refuse_for_engine(struct conn *c, const struct mqtt_connect *k)
{
    const char *why = server_facts(conn_server(c))->engine.unavailable;
    if (!why || server_readiness(conn_server(c)).kind != READINESS_ENGINE)
        return false;
    refuse_with_text(c, k, MQTT_SERVER_UNAVAILABLE, why);
    return true;
}

/* Refuses the CONNECT and returns true if the client needs rows, and too many wait for the disk. */
static bool
refuse_for_disk(struct conn *c, const struct mqtt_connect *k)
{
    const char *why = "the disk of this broker refuses writes, and too many changes of sessions "
                      "wait for it; use another broker, or try again later";
    if (!mqtt_save_is_full(mqtt_server_of(c)) || (!k->has_will && session_expiry(c, k) == 0))
        return false;
    refuse_with_text(c, k, MQTT_SERVER_UNAVAILABLE, why);
    return true;
}

/* Sets *headers to those of the will's message, in scratch memory.  Returns LIMIT if they are too
 * long. */
static enum err
write_will_headers(struct conn *c, const struct mqtt_will *w, struct str *headers)
{
    struct mqtt_server    *mqtt = mqtt_server_of(c);
    const struct mqtt_meta meta = {.qos = w->qos, .retain = w->retain, .properties = w->properties};
    buf_reset(&mqtt->text);
    enum err e = headers_write(&mqtt->text, &meta);
    *headers   = sender_add(c, w->topic, buf_str(&mqtt->text));
    return headers->n > HEADERS_BYTES_MAX ? ERR_LIMIT : e;
}

/* Refuses the CONNECT and returns true if the broker could never publish its will. */
static bool
refuse_for_will(struct conn *c, const struct mqtt_connect *k)
{
    const struct server_facts *f      = server_facts(conn_server(c));
    uint8_t                    reason = MQTT_PACKET_TOO_LARGE;
    char                       why[300];
    if (!k->has_will || is_will_ignored(k))
        return false;
    if (mqtt_topic_refusal(k->will.topic) != 0) {
        reason = mqtt_topic_refusal(k->will.topic);
        snprintf(why, sizeof why, "the topic of the will is not allowed (%s); choose another topic",
                 client_topic_problem(k->will.topic));
    } else if (k->will.payload.n > f->message_bytes) {
        snprintf(why, sizeof why,
                 "the will has %zu bytes, but this broker accepts at most %zu (max-message); "
                 "shorten the will",
                 k->will.payload.n, f->message_bytes);
    } else if (write_will_headers(c, &k->will, &(struct str){0}) != ERR_OK) {
        snprintf(why, sizeof why,
                 "the properties of the will have %zu bytes, but a message can store only about "
                 "12 KiB; shorten them",
                 k->will.properties.n);
    } else {
        return false;
    }
    refuse_with_text(c, k, reason, why);
    return true;
}

/* Returns a copy of the packet's will, which refuse_for_will() has checked.  Returns NULL if there
 * is no will, or if it is ignored. */
static struct stored_will *
copy_will(struct conn *c, const struct mqtt_connect *k)
{
    const struct mqtt_will *w = &k->will;
    if (!k->has_will)
        return NULL;
    if (is_will_ignored(k)) {
        const struct refusal r = {.kind   = REFUSAL_PUBLISH,
                                  .code   = "will_ignored",
                                  .client = k->client,
                                  .topic  = w->topic};
        conn_report_refusal(c, &r,
                            "its will is ignored, because clients cannot publish below $SYS/; "
                            "choose another topic if the will matters");
        return NULL;
    }
    struct str headers;
    CHECK(write_will_headers(c, w, &headers) == ERR_OK);
    return mqtt_will_new(
        &(struct stored_will){.topic   = w->topic,
                              .headers = headers,
                              .body    = w->payload,
                              .user    = conn_sender(c),
                              .delay_s = property_number(w->properties, MQTT_WILL_DELAY, 0)});
}

/* ---- the session ---- */

/* Closes the client's older connection (MQTT-3.1.4-3).  That connection's will is published, unless
 * the will has a delay and the client resumes the session (MQTT-3.1.3-9). */
static void
close_old_connection(struct mqtt_session *s, struct conn *newer, bool is_clean)
{
    bool sends = s->will && (is_clean || s->will->delay_s == 0);
    mqtt_visit_report_takeover(s, newer);
    if (!sends)
        mqtt_birth_keep(s);
    mqtt_session_close(s, MQTT_SESSION_TAKEN_OVER, sends);
}

/* Publishes a will that is due, so that it precedes every publish of the new conn.  The will may
 * belong to another user than the new conn's; it is then published in that user's name.  Returns
 * BUSY if the log cannot take the will now. */
static enum err
send_will_first(struct conn *c, struct mqtt_conn *m, struct mqtt_session *s)
{
    if (s->claim || !str_eq(s->will->user, conn_sender(c)) || !mqtt_session_may_send_will(s)) {
        if (mqtt_session_send_will(s))
            return ERR_OK;
        if (s->claim)
            mqtt_claim_schedule(s->claim, CLAIM_RETRY_MS);
        else
            conn_again(c);
        return ERR_BUSY;
    }
    enum err e = mqtt_session_publish_will(s, c);
    if (e == ERR_BUSY)
        return e;
    if (e == ERR_OK)
        mqtt_queue_ack(m, (struct queued_ack){.type = MQTT_WILL});
    return ERR_OK;
}

/* Closes the client's older connection, publishes the will if it is due, and ends the session if it
 * has expired or the client asks for Clean Start (MQTT-3.1.2-4).  Sets *s to the session to resume,
 * or to NULL.  Sets *has_ended if a saved session has ended, which a restart would still find on
 * disk.  Returns BUSY if the will has to wait. */
static enum err
resume_or_end_session(struct conn *c, struct mqtt_conn *m, struct str client, bool is_clean,
                      struct mqtt_session **s, bool *has_ended)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    *has_ended               = false;
    *s                       = mqtt_session_find(mqtt, client);
    if (*s && (*s)->conn) {
        close_old_connection(*s, c, is_clean);
        *s = mqtt_session_find(mqtt, client);
    }
    if (!*s)
        return ERR_OK;
    struct mono now = server_now(mqtt->server);
    mqtt_session_report(*s, (struct ownership_fact){.kind = ON_WANTED});
    /* Without an expiry, the session remains only to hold a will, as after a restart. */
    if (is_clean || (*s)->expiry_s == 0)
        (*s)->ends_at = now;
    bool is_over = mono_reached(now, (*s)->ends_at);
    if ((*s)->will && (is_over || mono_reached(now, (*s)->will_at)) &&
        send_will_first(c, m, *s) == ERR_BUSY)
        return ERR_BUSY;
    if (is_over) {
        *has_ended = (*s)->is_saved;
        mqtt_session_run_timers(*s);
        *s = NULL;
    }
    return ERR_OK;
}

/* Deals with a session at this broker that belongs to another user.  This runs before other brokers
 * are asked, and again each time that CONNECT is retried, because another connection may have
 * created a session meanwhile.  Returns OK if no such session is left, DENIED if the session stays,
 * and BUSY if its will has to be published first. */
static enum err
check_owner_here(struct conn *c, struct mqtt_conn *m, struct str client)
{
    struct mqtt_session *s = mqtt_session_find(mqtt_server_of(c), client);
    bool                 has_ended;
    if (!s || mqtt_is_lent(s))
        return ERR_OK;
    enum owner_verdict verdict = mqtt_owner_verdict(s, mqtt_caller_of(c));
    if (verdict == OWNER_DENY) {
        mqtt_owner_log_denial(c, client, &s->ownership.owner);
        return ERR_DENIED;
    }
    return verdict == OWNER_REPLACE ? resume_or_end_session(c, m, client, true, &s, &has_ended)
                                    : ERR_OK;
}

/* A client that has left its connection here open may have been at another broker since.  While
 * that connection lasts, the takeover would resume the stale session without asking anybody.  After
 * a stall, the broker cannot know of such a visit yet, and so asks in any case. */
static void
close_outdated_connection(struct conn *c, const struct mqtt_connect *k)
{
    struct mqtt_session *s = mqtt_session_find(mqtt_server_of(c), k->client);
    if (!s || !s->conn || conn_is_hung_up(c))
        return;
    mqtt_session_review(s);
    if (s->conn && (s->ownership.rival == RIVAL_NEWER || mqtt_has_stalled(mqtt_server_of(c))))
        close_old_connection(s, c, k->clean);
}

static void
refuse_for_sessions(struct conn *c, const struct mqtt_connect *k)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    mqtt_explain_connect(c, k, MQTT_QUOTA_EXCEEDED,
                         "this broker has reached its limit of sessions; raise mqtt-clients");
    refuse_with_text(c, k, MQTT_QUOTA_EXCEEDED,
                     "this broker has reached its limit of sessions, mqtt-clients");
    if (mqtt_may_warn(mqtt, &mqtt->full_warning_at))
        tracef(
            TRACE_WARN,
            "mqtt: new clients are refused: the broker has %u sessions, which is the limit "
            "mqtt-clients, and %llu of them are connected. Raise mqtt-clients, or let the sessions "
            "of absent clients expire sooner",
            mqtt_limits_of(c)->clients, (unsigned long long)mqtt->counts.clients);
}

/* Brings the client's session to this broker, if the caller may have it.  The results are those of
 * mqtt_connect(). */
static enum err
find_session(struct conn *c, struct mqtt_conn *m, const struct mqtt_connect *k, bool *is_clean)
{
    const struct mqtt_claims *claims = mqtt_server_of(c)->claims;
    enum err                  e = claims ? mqtt_claim_acquire(c, k, session_expiry(c, k)) : ERR_OK;
    if (e == ERR_OK && k->client.n == 0)
        return e;
    if (e == ERR_OK)
        e = check_owner_here(c, m, k->client);
    if (e == ERR_OK)
        e = mqtt_takeover_await_drain(c, m, k->client);
    if (e == ERR_OK) {
        close_outdated_connection(c, k);
        e = mqtt_takeover_run(c, m, k, is_clean);
    }
    if (e == ERR_OK || e == ERR_BUSY)
        return e;
    if (e == ERR_DENIED)
        refuse_with_text(c, k, MQTT_NOT_AUTHORIZED,
                         "this client id belongs to a session of another user; choose another id");
    else if (e == ERR_LIMIT)
        refuse_for_sessions(c, k);
    else if (e == ERR_FULL)
        refuse_with_text(c, k, MQTT_SERVER_UNAVAILABLE, server_facts(conn_server(c))->engine.full);
    else if (claims && e == ERR_UNAVAILABLE)
        refuse_with_text(c, k, MQTT_SERVER_UNAVAILABLE, claims->store->problem(conn_server(c)));
    else /* the client has connected elsewhere meanwhile; it may retry here */
        refuse_with_text(c, k, MQTT_SERVER_BUSY, NULL);
    return ERR_REFUSED;
}

static void
apply_connect_options(struct mqtt_conn *m, const struct mqtt_connect *k, uint16_t keep_alive_s)
{
    const uint32_t ms_per_s = 1000, grace_ms = 1000;
    uint32_t       aliases = property_number(k->properties, MQTT_TOPIC_ALIAS_MAXIMUM, 0);
    m->bytes_max           = property_number(k->properties, MQTT_MAXIMUM_PACKET_SIZE, UINT32_MAX);
    m->quota_max           = property_number(k->properties, MQTT_RECEIVE_MAXIMUM, UINT16_MAX);
    m->quota               = m->quota_max;
    m->is_paced            = property_number(k->properties, MQTT_RECEIVE_MAXIMUM, 0) == 0;
    m->alias_out_max       = (uint16_t)(aliases < MQTT_ALIASES_MAX ? aliases : MQTT_ALIASES_MAX);
    mqtt_read_wanted_properties(m, k->properties);
    /* The limit is one and a half times the Keep Alive (MQTT-3.1.2-22), plus a grace period,
     * because some clients ping at the last moment. */
    m->keep_alive_ms = keep_alive_s > 0 ? keep_alive_s * ms_per_s * 3 / 2 + grace_ms : 0;
    m->version       = k->version;
    m->is_bridge     = k->is_bridge;
}

static void
count_client(struct mqtt_server *mqtt)
{
    mqtt->counts.clients++;
    mqtt->sys->traffic.connections++;
    if (mqtt->counts.clients > mqtt->sys->traffic.clients_maximum)
        mqtt->sys->traffic.clients_maximum = mqtt->counts.clients;
}

/* long: the function lists the steps of a CONNECT in the order in which they must happen. */
enum err
mqtt_connect(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    const struct mqtt_connect *k      = &p->connect;
    struct mqtt_server        *mqtt   = mqtt_server_of(c);
    uint8_t                    reason = connect_refusal(c, k);
    struct mqtt_connect        of_viewer;
    char                       room[CLIENT_ID_BYTES];
    struct mqtt_session       *s;
    if (log_in(c, m, k, &reason) == ERR_BUSY)
        return ERR_BUSY;
    if (reason == MQTT_SERVER_UNAVAILABLE && refuse_for_engine(c, k))
        return ERR_REFUSED;
    if (reason != 0)
        refuse_with_text(c, k, reason, NULL);
    if (reason != 0 || refuse_for_engine(c, k) || refuse_for_disk(c, k) || refuse_for_will(c, k))
        return ERR_REFUSED;
    /* With an id of its choice, a viewer could end a device's session, or keep the device out. */
    if (conn_is_viewer(c)) {
        of_viewer        = *k;
        of_viewer.client = STR("");
        of_viewer.clean  = true;
        k                = &of_viewer;
    }
    struct str client   = k->client.n > 0 ? k->client : make_client_id(mqtt, room);
    bool       is_clean = k->clean;
    enum err   e        = find_session(c, m, k, &is_clean);
    if (e != ERR_OK)
        return e;
    bool has_ended;
    if (resume_or_end_session(c, m, client, is_clean, &s, &has_ended) == ERR_BUSY)
        return ERR_BUSY;
    /* Until this broker has caught up, the session may exist without its knowledge.  A new session
     * in its place would miss messages. */
    if (!s && !k->clean && !server_readiness(mqtt->server).has_caught_up) {
        refuse_with_text(c, k, MQTT_SERVER_UNAVAILABLE, NULL);
        return ERR_REFUSED;
    }
    bool is_present = s;
    if (!s && !(s = mqtt_session_new(mqtt, client))) {
        refuse_for_sessions(c, k);
        return ERR_REFUSED;
    }
    mqtt_session_schedule(s, MONO_NEVER);
    mqtt_birth_keep(s);
    mqtt_session_drop_will(s);
    if (s->ownership.owner.bytes == 0 && s->is_saved) { /* an older release has saved no owner */
        mqtt_position_rewrite(s);
        mqtt_save_now(s);
    }
    apply_connect_options(m, k, choose_keep_alive_s(c, k));
    s->will     = mqtt_takeover_is_abandoned(c, m) ? NULL : copy_will(c, k);
    s->expiry_s = session_expiry(c, k);
    s->conn     = c;
    m->session  = s;
    mqtt_will_backdate(s, mqtt_takeover_doubtful_ms(c, m));
    mqtt_takeover_finish(m, s);
    /* If all brokers were reachable and none had the session, no earlier publish awaits PUBREL. */
    if (!is_present && !s->ownership.in_partition)
        s->dedup_stamp = s->ownership.stamp;
    count_client(mqtt);
    m->incoming_in_flight = m->is_in_doubt ? 0 : s->awaiting_pubrel_count;
    m->last_input_at      = server_now(mqtt->server);
    conn_deadline(c, m->keep_alive_ms > 0 ? mono_after(m->last_input_at, m->keep_alive_ms)
                                          : MONO_NEVER);
    mqtt_visit_begin(s, k->client.n == 0);
    if (!accept_connect(c, m, &p->connect, is_present)) {
        mqtt_explain_connect(c, k, MQTT_PACKET_TOO_LARGE,
                             "its Maximum Packet Size is too small even for CONNACK; raise it");
        mqtt_session_detach(c, m, false);
        return ERR_REFUSED;
    }
    if (mqtt->claims)
        mqtt_claim_on_connect(s, is_present);
    mqtt_will_on_connect(s);
    if (!s->claim)
        mqtt_save_later(s);
    /* The session now ends with this conn, so after a crash, no broker may restore it from its
     * records or its rows.  A session that has just come from another broker has no main row yet,
     * but the rows of its subscriptions. */
    if (s->expiry_s == 0 && is_present) {
        mqtt_records_end_session(s);
        mqtt_records_start_over(s);
        s->is_saved = true;
        mqtt_save_drop_session(s);
        s->is_saved = false;
        has_ended   = true;
    }
    if (has_ended)
        mqtt_save_await_commit(s);
    if (is_present)
        mqtt_absence_on_connect(&m->absence, mqtt->server);
    mqtt_shares_on_connect(s);
    mqtt_history_on_connect(s);
    mqtt_resume_subscriptions(c, m);
    return ERR_OK;
}

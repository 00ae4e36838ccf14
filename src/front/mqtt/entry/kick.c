/* kick.c - disconnects a client, or ends its session, at an administrator's request.
 *
 * The client has sent no DISCONNECT, so its will is published (MQTT-3.1.2-8).  A session ends in
 * the same way as when it expires, so its records and its lent copies elsewhere end, too. */
#include "base/printable.h"
#include "front/inquiry.h"
#include "front/mqtt/control/lifecycle.h"

static void
disconnect_client(struct conn *c, const char *admin)
{
    conn_report_refusal(
        c, &(struct refusal){.kind = REFUSAL_CLOSED, .code = "kicked"},
        "the administrator %s has disconnected it; to keep it out, change or remove its user",
        admin);
    mqtt_session_close(((struct mqtt_conn *)conn_state(c))->session, MQTT_ADMINISTRATIVE_ACTION,
                       true);
    /* The connection may linger, and a link that opens meanwhile must not hear of the client. */
    server_take_drop(c);
}

void
mqtt_answer_kick(struct server *server, const struct inquiry *q, struct inquiry_answer *a)
{
    struct mqtt_server  *mqtt = server_mqtt(server);
    struct mqtt_session *s    = mqtt_session_find(mqtt, q->text);
    char                 admin[PRINTABLE_QUOTED_BYTES], client[PRINTABLE_QUOTED_BYTES];
    if (!s || mqtt_is_lent(s))
        return;
    if ((mqtt_is_restored(s) && !server_has_caught_up(server)) ||
        server_stop_phase(server) != STOP_NONE) {
        a->result = KICK_NOT_READY;
        return;
    }
    a->result = s->conn ? KICK_WAS_CONNECTED : KICK_WAS_AWAY;
    printable_quote(q->admin, admin);
    if (s->conn)
        disconnect_client(s->conn, admin);
    s = mqtt_session_find(mqtt, q->text); /* it may have ended with its connection */
    if (!s || q->kind != INQUIRY_END)
        return;
    tracef(TRACE_INFO, "the administrator %s has ended the session of client %s", admin,
           printable_quote(s->client, client));
    mqtt_session_review(s);
    mqtt_session_report(s, (struct ownership_fact){.kind = ON_WANTED});
    s->ends_at = server_now(server);
    mqtt_session_run_timers(s);
}

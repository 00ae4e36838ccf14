#include "front/mqtt/cluster/awaited.h"

#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"

void
mqtt_awaited_on_arrival(struct mqtt_session *s)
{
    for (uint32_t i = 0; i < s->flights.cap; i++) {
        struct flight *f = &s->flights.at[i];
        if (f->id == 0 || f->has_pubrec)
            continue;
        bool is_ahead = f->wants_pubrec && f->mark.seq != 0 && !vector_has(&s->seen, f->mark);
        /* A flight that was awaited at the previous broker may have its message here.  The resend
         * must leave it out, because the delivery will reach the message, too. */
        if (is_ahead && f->share == 0 && !f->is_retained)
            f->lsn = 0;
        else if (!is_ahead && f->lsn == 0)
            flight_give_up(&s->flights, f);
    }
}

/* Counts the awaited flights, and gives up those that wait in vain.  `passed` is the position of
 * the delivery, or NULL before the resend. */
static void
review_flights(struct mqtt_session *s, const struct vector *passed)
{
    struct mqtt_conn *m      = conn_state(s->conn);
    s->flights.awaited_count = 0;
    for (uint32_t i = 0; i < s->flights.cap; i++) {
        struct flight *f = &s->flights.at[i];
        if (!flight_is_awaited(f))
            continue;
        if (s->flights.awaited_count < AWAITED_MAX && server_can_get(s->server, f->mark) &&
            !(passed && vector_has(passed, f->mark))) {
            s->flights.awaited_count++;
            continue;
        }
        flight_give_up(&s->flights, f);
        mqtt_save_later(s);
        if (passed) {
            mqtt_put_ack(conn_out(s->conn), m->version, MQTT_PUBREL, f->id, MQTT_SUCCESS);
            m->has_extra_pubrel = true;
        }
    }
}

void
mqtt_awaited_on_connect(struct mqtt_session *s)
{
    review_flights(s, NULL);
}

void
mqtt_awaited_tick(struct mqtt_session *s)
{
    struct vector passed;
    uint64_t      stamp;
    if (s->flights.awaited_count == 0 || conn_is_closing(s->conn))
        return;
    vector_init(&passed);
    if (!mqtt_position_sent(s, &passed, &stamp))
        vector_fini(&passed);
    review_flights(s, &passed);
    vector_fini(&passed);
    mqtt_deliver(s->conn, conn_state(s->conn));
}

struct flight *
mqtt_awaited_find(const struct mqtt_session *s, struct mark mark, bool is_shared)
{
    for (uint32_t i = 0; s->flights.awaited_count > 0 && i < s->flights.cap; i++) {
        struct flight *f = &s->flights.at[i];
        if (flight_is_awaited(f) && f->mark.stream == mark.stream && f->mark.seq == mark.seq &&
            (f->share != 0) == is_shared)
            return f;
    }
    return NULL;
}

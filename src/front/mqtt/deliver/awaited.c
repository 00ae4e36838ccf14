#include "front/mqtt/deliver/awaited.h"

#include "base/check.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/packet_ids.h"
#include "front/mqtt/deliver/deliver.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/persist/save.h"

/* The delivery advances only while it could send a new message.  So awaited flights must leave room
 * in the table of flights, and in the window of ids of a forked session (packet_ids.h). */
enum { AWAITED_MAX = FLIGHTS_MAX - 1, AWAITED_IN_WINDOW_MAX = 1000 };

static bool
has_room_for(const struct mqtt_session *s, const struct flight *f)
{
    bool is_in_window = mqtt_packet_ids_is_in_window(s, f->id);
    return s->flights.awaited_count < (is_in_window ? AWAITED_IN_WINDOW_MAX : AWAITED_MAX);
}

/* Removes the message `m`, and the later ones of its stream, from `v`. */
static void
lower_before(struct vector *v, struct mark m)
{
    if (m.seq > 0 && vector_has(v, m)) /* lowering needs no memory */
        CHECK(vector_set(v, (struct mark){m.stream, m.seq - 1}) == ERR_OK);
}

void
mqtt_awaited_rewind(struct mqtt_session *s, const struct handover *handover)
{
    CHECK(vector_copy(&s->finished, &s->seen) == ERR_OK);
    FLIGHTS_EACH (f, &s->flights)
        if (f->share == 0)
            lower_before(&s->finished, f->mark);
    for (uint32_t i = 0; i < handover->sent_count; i++) {
        const struct located *sent = &handover->sent[i];
        /* A message that retention has removed here will never arrive. */
        if (sent->lsn == 0 && sent->mark.stream != 0 && !server_has_removed(s->server, sent->mark))
            lower_before(&s->seen, sent->mark);
    }
    if (vector_covers(&s->seen, &s->finished))
        vector_fini(&s->finished);
}

void
mqtt_awaited_on_arrival(struct mqtt_session *s)
{
    mqtt_retained_mark_sought(s);
    FLIGHTS_EACH (f, &s->flights) {
        bool is_coming = flight_is_awaited(f) && !vector_has(&s->seen, f->mark);
        if (f->lsn == 0 && !is_coming && !f->is_sought)
            flight_give_up(&s->flights, f);
    }
}

static void
give_up_with_pubrel(struct mqtt_session *s, struct flight *f)
{
    struct mqtt_conn *m = conn_state(s->conn);
    if (!flight_give_up(&s->flights, f))
        return;
    mqtt_put_ack(conn_out(s->conn), m->version, MQTT_PUBREL, f->id, MQTT_SUCCESS);
    m->has_extra_pubrel = true;
}

bool
mqtt_awaited_defer(struct mqtt_session *s, struct flight *f, struct mark mark)
{
    if (f->share != 0 || f->is_retained || f->is_history || vector_has(&s->seen, mark))
        return false;
    f->lsn  = 0;
    f->mark = mark;
    if (flight_is_awaited(f) && has_room_for(s, f))
        s->flights.awaited_count++;
    else
        give_up_with_pubrel(s, f);
    return true;
}

/* Counts the awaited flights, and gives up those that wait in vain.  `passed` is the position of
 * the delivery, or NULL before the resend. */
static void
review_flights(struct mqtt_session *s, const struct vector *passed)
{
    s->flights.awaited_count = 0;
    FLIGHTS_EACH (f, &s->flights) {
        if (!flight_is_awaited(f))
            continue;
        if (has_room_for(s, f) && server_can_get(s->server, f->mark) &&
            !(passed && vector_has(passed, f->mark))) {
            s->flights.awaited_count++;
            continue;
        }
        if (passed)
            give_up_with_pubrel(s, f);
        else
            flight_give_up(&s->flights, f);
        mqtt_save_later(s);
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
    struct vector passed = {0};
    uint64_t      stamp;
    /* Ids of two ranges may have made the table very large, which slows each scan down. */
    if (s->flights.count == 0 && s->flights.awaited_count == 0 && s->flights.cap > 2 * FLIGHTS_MAX)
        flights_free(&s->flights);
    if (s->flights.awaited_count == 0 || conn_is_closing(s->conn))
        return;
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

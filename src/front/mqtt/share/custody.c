#include "front/mqtt/share/custody.h"

#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share_private.h"

/* ---- changes of one message ---- */

void
custody_hold(struct mqtt_share *s, const struct mqtt_session *member, const struct flight *f)
{
    bool                       is_bound = f->wants_pubrec && member->expiry_s > 0;
    const struct share_message held     = {
            .mark      = f->mark,
            .state     = is_bound ? PROGRESS_BOUND : PROGRESS_SENT,
            .broker    = share_own_id(s->server),
            .client    = member->hash,
            .stamp     = member->ownership.stamp,
            .packet_id = f->id,
    };
    share_progress_change(&s->progress, &held);
}

static void
return_message(struct mqtt_share *s, struct mark m)
{
    share_progress_change(&s->progress,
                          &(struct share_message){.mark = m, .state = PROGRESS_RETURNED});
    share_on_returned(s, share_progress_slot_of(m));
    share_on_progress(s);
    claims_ask(s); /* the slot may be active at a peer, which should hear of this at once */
}

/* Is `f` the flight of the held message `m`, which names the session that has `f`? */
static bool
is_flight_of(const struct flight *f, const struct share_message *m)
{
    return f && f->id == m->packet_id && f->mark.stream == m->mark.stream &&
           f->mark.seq == m->mark.seq;
}

/* Returns the held message that `f`, a flight of `member`, carries for the share, or NULL. */
static struct share_message *
find_held(const struct mqtt_share *s, const struct mqtt_session *member, const struct flight *f)
{
    struct share_message *m = f->id != 0 ? share_progress_find(&s->progress, f->mark) : NULL;
    return m && share_progress_is_held(m->state) && m->client == member->hash && is_flight_of(f, m)
               ? m
               : NULL;
}

/* Makes this broker responsible for a message whose flight has arrived with its session. */
static void
take_over(struct mqtt_share *s, const struct mqtt_session *member, struct flight *f)
{
    f->share = s->number;
    custody_hold(s, member, f);
    share_on_progress(s);
}

/* ---- events of a member ---- */

void
custody_on_connect(struct mqtt_share *s, struct mqtt_session *member)
{
    FLIGHTS_EACH (f, &member->flights) {
        const struct share_message *m = find_held(s, member, f);
        if (!m)
            continue;
        take_over(s, member, f);
        mqtt_keep_resend_filter(member, s->filter);
    }
}

void
custody_on_disconnect(struct mqtt_share *s, struct mqtt_session *member)
{
    FLIGHTS_EACH (f, &member->flights) {
        if (f->share != s->number)
            continue;
        if (f->wants_pubrec) {
            mqtt_keep_resend_filter(member, s->filter);
            continue;
        }
        if (find_held(s, member, f))
            return_message(s, f->mark);
        flight_end(&member->flights, f);
    }
}

void
mqtt_share_acknowledged(struct mqtt_session *member, const struct flight *f)
{
    struct mqtt_share *s = share_find_by_number(server_mqtt(member->server), f->share);
    if (!s || f->mark.stream == 0) /* a live message has no mark */
        return;
    if (s->progress.held_count == CUSTODY_HELD_MAX)
        share_schedule_step(s, 0);
    share_finish(s, f->mark);
}

void
mqtt_shares_on_session_end(struct mqtt_session *member)
{
    struct mqtt_server *mqtt = server_mqtt(member->server);
    /* In each of these cases the client may yet continue at another broker, or the session ends
     * through no fault of the client. */
    bool may_continue = mqtt_is_lent(member) || server_stop_phase(member->server) != STOP_NONE ||
                        (mqtt_is_restored(member) && server_has_others(member->server)) ||
                        !share_peers_are_in_reach(&mqtt->memberships->peers);
    for (uint32_t i = 0; i < member->flights.cap && !may_continue; i++) {
        const struct flight        *f = &member->flights.at[i];
        struct mqtt_share          *s = f->id != 0 ? share_find_by_number(mqtt, f->share) : NULL;
        const struct share_message *m = s && f->wants_pubrec ? find_held(s, member, f) : NULL;
        if (m && m->broker == share_own_id(member->server))
            share_finish(s, f->mark);
    }
    for (uint32_t i = 0; i < member->shared->count && !may_continue; i++)
        share_stored_drop_member(share_find(mqtt, member->shared->at[i]->filter), member->hash);
}

static bool
is_bound_to_session(const struct share_message *m)
{
    return m->state == PROGRESS_BOUND || m->state == PROGRESS_PARKED;
}

void
custody_give_up(struct mqtt_share *s, uint64_t client)
{
    LIST_EACH(at, &s->progress.listed)
    {
        const struct share_message *m = LIST_OF(at, struct share_message, link);
        if (m->client == client && is_bound_to_session(m))
            share_finish(s, m->mark);
    }
}

/* ---- the progress of the peers ---- */

/* Only a message that is listed as held counts.  A progress also calls all messages from before its
 * life DONE, and a flight from an earlier life may be all that is left of such a message. */
void
custody_on_peer_progress(struct mqtt_share *s, const struct share_progress *theirs)
{
    LIST_EACH(at, &s->progress.listed)
    {
        const struct share_message *m = LIST_OF(at, struct share_message, link);
        if (!share_progress_is_held(m->state) ||
            share_progress_state_of(theirs, m->mark) != PROGRESS_DONE)
            continue;
        struct mqtt_session *member = mqtt_session_find_by_hash(server_mqtt(s->server), m->client);
        struct flight       *f      = member ? flight_find(&member->flights, m->packet_id) : NULL;
        if (!is_flight_of(f, m) || member->conn)
            continue;
        flight_give_up(&member->flights, f);
        mqtt_save_later(member);
    }
}

bool
mqtt_shares_await_progress(const struct mqtt_session *member)
{
    struct mqtt_server *mqtt = server_mqtt(member->server);
    if (member->conn || !server_has_others(member->server))
        return false;
    FLIGHTS_EACH (f, &member->flights) {
        const struct mqtt_share *s = f->has_pubrec ? NULL : share_find_by_number(mqtt, f->share);
        if (!s || !find_held(s, member, f))
            continue;
        share_peers_refresh(mqtt);
        if (claims_has_unheard_peer(s))
            return true;
    }
    return false;
}

/* ---- the review ---- */

/* Has the broker that holds `m` disappeared, so that the message must not wait for it any more? */
static bool
is_broker_gone(struct mqtt_server *mqtt, const struct share_message *m)
{
    const struct share_peer *p = share_peers_find(&mqtt->memberships->peers, m->broker);
    if (!p || m->broker == 0 || !p->knows_shares)
        return true;
    if (m->state == PROGRESS_SENT)
        return !share_peer_is_present(p);
    return m->state == PROGRESS_BOUND && p->is_lost &&
           server_is_lost(mqtt->server, str_of(mqtt_origin(mqtt, p->id)), CUSTODY_BOUND_MS);
}

/* Takes over the held message `m` if its flight has arrived here.  Returns true if the flight seems
 * to exist nowhere, and this broker is the one to return the message. */
static bool
review_message(struct mqtt_share *s, const struct share_message *m, uint64_t own_id)
{
    struct mqtt_server  *mqtt   = server_mqtt(s->server);
    struct mqtt_session *member = mqtt_session_find_by_hash(mqtt, m->client);
    struct flight       *f      = member ? flight_find(&member->flights, m->packet_id) : NULL;
    if ((!member || !member->conn) && is_bound_to_session(m) &&
        share_stored_has_member(s, m->client))
        return false; /* the session is stored outside the brokers */
    if (m->broker == own_id)
        return !is_flight_of(f, m);
    bool has_moved_here = member && !mqtt_is_lent(member) &&
                          server_stop_phase(s->server) == STOP_NONE &&
                          (member->conn || member->ownership.stamp > m->stamp);
    if (!has_moved_here)
        return share_progress_slot_of(m->mark) & s->claims.active && is_broker_gone(mqtt, m);
    if (!is_flight_of(f, m))
        return true;
    take_over(s, member, f);
    return false;
}

void
custody_review(struct mqtt_share *s)
{
    uint64_t own_id = share_own_id(s->server), question = 0;
    LIST_EACH(at, &s->progress.listed)
    {
        struct share_message *m = LIST_OF(at, struct share_message, link);
        if (!share_progress_is_held(m->state) || !review_message(s, m, own_id)) {
            m->question = 0;
            continue;
        }
        if (m->question == 0 && question == 0)
            question = claims_ask(s);
        if (m->question == 0)
            m->question = question;
        if (claims_is_answered(s, m->question))
            return_message(s, m->mark);
    }
}

/* ---- the start and the stop ---- */

/* A share's row is written in the same commit as the rows of its sessions, so the packet id is
 * enough to identify the flight. */
void
custody_restore(struct mqtt_share *s)
{
    LIST_EACH(at, &s->progress.listed)
    {
        const struct share_message *m = LIST_OF(at, struct share_message, link);
        const struct mqtt_session  *member =
            mqtt_session_find_by_hash(server_mqtt(s->server), m->client);
        struct flight *f = member ? flight_find(&member->flights, m->packet_id) : NULL;
        if (!f || f->share == 0 || f->has_pubrec || m->broker != share_own_id(s->server))
            continue;
        f->share = s->number;
        f->mark  = m->mark;
    }
}

void
custody_hand_over(struct mqtt_share *s)
{
    uint64_t own_id = share_own_id(s->server);
    LIST_EACH(at, &s->progress.listed)
    {
        struct share_message m = *LIST_OF(at, struct share_message, link);
        if (m.broker != own_id || m.state == PROGRESS_PARKED)
            continue;
        if (m.state == PROGRESS_SENT) {
            return_message(s, m.mark);
            continue;
        }
        m.state = PROGRESS_PARKED;
        share_progress_change(&s->progress, &m);
        share_on_progress(s);
    }
}

#include "front/mqtt/cluster/rival.h"

#include "core/types/vector.h"
#include "front/cluster.h"
#include "front/mqtt/cluster/adopt.h"
#include "front/mqtt/cluster/old_disk.h"
#include "front/mqtt/mqtt.h"

enum {
    HEALED_TICKS = 10,   /* time for the brokers to compare their records after a cut */
    HEARD_MS     = 3000, /* a longer silence of a broker may be a cut that is not noticed yet */
};

/* ---- reading the verdict ---- */

static enum rival
judge_record(struct mqtt_session *s, const struct record *r)
{
    struct session_record theirs;
    if (r->ended)
        return RIVAL_ENDED;
    if (s->is_lent || !mqtt_record_parse(r, &theirs))
        return RIVAL_NONE;
    s->is_first_fork &= !theirs.is_forked;
    s->is_forked |= theirs.is_forked;
    if (theirs.stamp > 0)
        return theirs.stamp > s->stamp   ? RIVAL_NEWER
               : theirs.stamp < s->stamp ? RIVAL_OLDER
                                         : RIVAL_NONE;
    /* A record without a stamp comes from the session's first broker, or from an older release. */
    if (!s->has_moved && r->origin.n > 0 && r->lamport > s->stamp)
        return RIVAL_NEWER;
    return s->conn ? RIVAL_OLDER : RIVAL_NONE;
}

void
mqtt_rival_note(struct mqtt_session *s, const struct record *r)
{
    bool       was_forked = s->is_forked;
    enum rival verdict    = judge_record(s, r);
    if (verdict == RIVAL_NONE || verdict < s->rival)
        return;
    /* If this broker resumed the session without its rival's answer, the client may have been here
     * last, although the rival's stamp is higher. */
    if (verdict == RIVAL_NEWER && s->rival != RIVAL_NEWER && was_forked && !s->conn)
        mqtt_dedup_on_late_takeover(s);
    s->rival = (uint8_t)verdict;
    if (s->conn)
        ((struct mqtt_conn *)conn_state(s->conn))->rival_at = server_now(s->server);
}

/* If either copy of the session is a fork, the other broker has served the client too.  That broker
 * may have repeated old states without having the newer ones, so the client gets those again. */
static void
repair_states(struct mqtt_session *s, const struct record *r)
{
    struct session_record theirs;
    struct vector         settled;
    if (r->ended || s->is_lent || !(s->connected_in_partition || s->is_restored) ||
        !mqtt_record_parse(r, &theirs) || !(s->is_forked || theirs.is_forked))
        return;
    vector_init(&settled);
    if (!mqtt_record_position(s->server, r, &settled))
        vector_reset(&settled);
    mqtt_retained_repeat(s, &settled);
    vector_fini(&settled);
}

void
mqtt_server_on_session_record(struct mqtt_server *mqtt, const struct record *r)
{
    struct mqtt_session *s          = mqtt_records_find_session(mqtt, r->key);
    bool                 is_foreign = !str_eq(r->origin, server_origin(mqtt->server));
    mqtt->records.has_foreign_sessions |= is_foreign;
    if (s && is_foreign) {
        mqtt_rival_note(s, r);
        repair_states(s, r);
    } else if (s) {
        mqtt_old_disk_on_record(s, r);
    }
}

/* ---- acting on it ---- */

static void
rewrite_record(struct mqtt_session *s)
{
    s->rival     = RIVAL_NONE;
    s->has_moved = true; /* from now on, the record has the stamp */
    mqtt_position_rewrite(s);
    mqtt_save_later(s);
}

/* Gives the session a stamp above the rival's.  A client that is connected is announced to the
 * other brokers, so that they close any other connection with its id. */
static void
reclaim_session(struct mqtt_session *s, bool is_connected)
{
    uint64_t stamp = server_stamp(s->server) + 1;
    if (is_connected) {
        const struct take_args args = {
            .key = s->hash, .is_here = true, .user = mqtt_caller_of(s->conn)};
        enum err e = server_take(s->conn, &args, &stamp);
        (void)e; /* with `is_here`, no answer follows */
    }
    s->stamp = stamp > s->stamp ? stamp : s->stamp;
    if (s->rival == RIVAL_ENDED) { /* a key that has ended cannot be used again */
        s->id           = mqtt_random(server_mqtt(s->server));
        s->has_older_id = false;
        mqtt_records_start_over(s);
    }
    s->replica.link_ups = 0; /* the peers may have the rival's replica */
    rewrite_record(s);
}

static bool
has_spoken(const struct mqtt_session *s)
{
    const struct mqtt_conn *m = conn_state(s->conn);
    return s->rival >= RIVAL_NEWER && m->last_input_at.ms > m->rival_at.ms;
}

bool
mqtt_rival_ended_unawares(const struct mqtt_session *s)
{
    return s->rival == RIVAL_ENDED && s->connected_in_partition && s->has_older_id && !s->is_lent;
}

static void
yield_session(struct mqtt_session *s)
{
    bool has_ended = s->rival == RIVAL_ENDED;
    tracef(TRACE_DEBUG, "mqtt: another broker has %s the session of client '%.*s'",
           has_ended ? "ended" : "continued", STR_ARG(s->client));
    s->rival = RIVAL_NONE;
    mqtt_session_abandon_will(s);
    mqtt_position_abandon(s);
    mqtt_session_lend(s, has_ended ? 0 : LENT_MS);
}

void
mqtt_rival_settle(struct mqtt_session *s)
{
    if (s->rival == RIVAL_NONE || !server_has_caught_up(s->server))
        return;
    if (s->rival == RIVAL_OLDER)
        rewrite_record(s);
    else if (s->conn && has_spoken(s) && !conn_is_closing(s->conn))
        reclaim_session(s, true);
    else if (s->conn)
        return;
    else if (mqtt_rival_ended_unawares(s))
        reclaim_session(s, false);
    else
        yield_session(s);
}

void
mqtt_rival_on_disconnect(struct mqtt_session *s)
{
    if (has_spoken(s) || mqtt_rival_ended_unawares(s))
        reclaim_session(s, false);
    else if (s->rival == RIVAL_NEWER && s->connected_in_partition) /* as in mqtt_rival_note() */
        mqtt_dedup_on_late_takeover(s);
}

/* ---- the end of a cut ---- */

enum cluster_contact
mqtt_rival_contact(struct server *server)
{
    struct cluster_view view;
    server_cluster(server, &view);
    for (uint32_t i = 0; i < view.member_count; i++) {
        const struct cluster_member *member = &view.member[i];
        if (!member->able || (!member->self && (!member->reachable || member->heard_ms > HEARD_MS)))
            return CONTACT_PARTIAL;
    }
    return view.lack > 0 ? CONTACT_LAGGING : CONTACT_CURRENT;
}

void
mqtt_rival_tick(struct mqtt_session *s, enum cluster_contact contact)
{
    mqtt_rival_settle(s);
    if (!s->connected_in_partition)
        return;
    if (contact == CONTACT_PARTIAL)
        s->healed_tick_count = 0;
    else if (s->healed_tick_count < HEALED_TICKS)
        s->healed_tick_count++;
    else if (contact == CONTACT_CURRENT && s->rival == RIVAL_NONE)
        s->connected_in_partition = false;
}

#include "front/mqtt/cluster/qos2_replica.h"

#include "core/types/vector.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/snapshot.h"
#include "front/mqtt/persist/save.h"

/* ---- building a replica ---- */

/* Does each message in flight have its mark?  The row of an older release has only its lsn. */
static bool
has_marks(const struct flights *all)
{
    FLIGHTS_EACH (f, all)
        if (f->lsn != 0 && !f->has_pubrec && f->mark.stream == 0)
            return false;
    return true;
}

/* Returns false if no peer is linked, or if the replica cannot be built now. */
static bool
send_replica(struct mqtt_session *s)
{
    struct mqtt_server   *mqtt    = server_mqtt(s->server);
    bool                  is_kept = false;
    struct handover_reply reply   = {0};
    struct vector         seen    = {0};
    if (has_marks(&s->flights) && mqtt_position_sent(s, &seen, &reply.what.seen_stamp)) {
        const struct client_replica spare = {s->hash, ++mqtt->replicas->serial, &reply.what,
                                             mqtt_restored_stamp(s)};
        mqtt_session_pack(mqtt, s, &reply);
        reply.what.kind       = HANDOVER_LENT;
        reply.what.stamp      = s->ownership.stamp;
        reply.what.after      = s->replica->after;
        reply.what.seen       = seen.at;
        reply.what.seen_count = seen.count;
        is_kept               = server_send_qos2_replica(s->server, &spare);
    }
    vector_fini(&seen);
    struct mqtt_replica *replica = mqtt_edit_replica(s);
    replica->is_outdated         = false;
    replica->is_sent             = is_kept;
    replica->link_ups            = server_link_ups(s->server);
    return is_kept;
}

/* ---- waiting for a peer ---- */

/* Releases the clients that have waited MQTT_PEER_WAIT_MS for a peer. */
static void
on_due(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    struct mono         now  = server_now(mqtt->server);
    LIST_EACH(at, &mqtt->saver->writing)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, commit_link);
        if (s->replica->serial == 0)
            continue;
        if (!mono_reached(now, s->replica->until)) {
            server_timer(mqtt->server, &mqtt->replicas->timer, s->replica->until);
            return;
        }
        mqtt->replicas->is_silent       = true;
        mqtt->replicas->probed_at       = now;
        mqtt->replicas->silent_link_ups = s->replica->link_ups;
        mqtt_save_on_replica_done(s);
    }
}

static void
end_silence_after_new_link(struct mqtt_server *mqtt)
{
    if (mqtt->replicas->is_silent &&
        mqtt->replicas->silent_link_ups != server_link_ups(mqtt->server))
        mqtt->replicas->is_silent = false;
}

void
mqtt_replica_mark_outdated(struct mqtt_session *s)
{
    struct mqtt_replica *replica = mqtt_edit_replica(s);
    replica->is_outdated = replica->is_used = s->expiry_s > 0;
}

void
mqtt_replica_send_again(struct mqtt_session *s)
{
    if (s->replica->link_ups != 0)
        mqtt_edit_replica(s)->link_ups = 0;
}

void
mqtt_replica_send(struct mqtt_session *s)
{
    struct mqtt_server   *mqtt = server_mqtt(s->server);
    struct mqtt_replicas *all  = mqtt->replicas;
    struct mono           now  = server_now(mqtt->server);
    end_silence_after_new_link(mqtt);
    if (!s->replica->is_outdated || !server_has_others(mqtt->server) ||
        (all->is_silent && !mono_reached(now, mono_after(all->probed_at, MQTT_PEER_WAIT_MS))))
        return;
    all->probed_at = now;
    if (!send_replica(s) || all->is_silent)
        return;
    mqtt_edit_replica(s)->serial = all->serial;
    mqtt_edit_replica(s)->until  = mono_after(now, MQTT_PEER_WAIT_MS);
    all->timer.fire              = on_due;
    all->timer.ctx               = mqtt;
    if (all->timer.slot == 0)
        server_timer(mqtt->server, &all->timer, s->replica->until);
}

void
mqtt_replica_tick(struct mqtt_session *s)
{
    struct mqtt_replicas *all = server_mqtt(s->server)->replicas;
    if (!s->replica->is_used || all->left == 0)
        return;
    end_silence_after_new_link(server_mqtt(s->server));
    bool is_new  = s->replica->link_ups != server_link_ups(s->server);
    bool is_free = s->replica->serial == 0 && !all->is_silent;
    if (!is_free || !(s->replica->is_outdated || is_new))
        return;
    all->left--;
    send_replica(s);
}

void
mqtt_replica_on_arrival(struct mqtt_session *s)
{
    if (s->flights.count + s->awaiting_pubrel_count > 0)
        mqtt_edit_replica(s)->is_used = mqtt_edit_replica(s)->is_sent = true;
}

void
mqtt_replica_on_late_takeover(struct mqtt_session *s)
{
    bool is_needed = false;
    FLIGHTS_EACH (f, &s->flights)
        is_needed |= f->wants_pubrec && !f->has_pubrec;
    if (is_needed)
        send_replica(s);
}

bool
mqtt_replica_send_last(struct mqtt_session *s)
{
    return (s->flights.count + s->awaiting_pubrel_count > 0 || s->replica->is_sent ||
            s->subscriptions.retained_count > 0 || s->owed) &&
           send_replica(s);
}

void
mqtt_replica_end(struct mqtt_session *s)
{
    const struct handover none = {.kind = HANDOVER_NOTHING, .stamp = s->ownership.stamp};
    if (s->replica->is_sent && !mqtt_is_lent(s))
        mqtt_edit_replica(s)->is_sent =
            server_send_qos2_replica(s->server, &(struct client_replica){s->hash, .what = &none});
}

void
mqtt_server_on_replicated(struct mqtt_server *mqtt, uint64_t client, uint64_t serial)
{
    struct mqtt_session *s = client != 0 ? mqtt_session_find_by_hash(mqtt, client) : NULL;
    mqtt->replicas->is_silent &= client == 0;
    if (serial > mqtt->replicas->acked_serial)
        mqtt->replicas->acked_serial = serial;
    if (s && serial != 0 && s->replica->serial == serial)
        mqtt_save_on_replica_done(s);
    if (client != 0)
        return;
    LIST_EACH(at, &mqtt->saver->writing)
    {
        mqtt_save_on_replica_done(LIST_OF(at, struct mqtt_session, commit_link));
    }
}

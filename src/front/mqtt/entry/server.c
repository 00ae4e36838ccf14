/* server.c - creates and frees the MQTT server, and runs its periodic work.
 *
 * The lower layers only note that something has to be written, and set a timer.  The callbacks of
 * those timers are chosen here, because the work concerns several layers. */
#include "base/mem.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/packet_ids.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/control/batch.h"
#include "front/mqtt/control/claim.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/control/restart.h"
#include "front/mqtt/deliver/awaited.h"
#include "front/mqtt/deliver/deliver.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/entry/copies.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/states.h"
#include "front/mqtt/wills/wills.h"

enum {
    PREFETCH_COUNT = 32,
    HISTORY_TICKS  = 30, /* seconds between two saves of the position in a client's history */
};

/* ---- periodic work ---- */

static void
publish_records(void *ctx)
{
    struct mqtt_server *mqtt   = ctx;
    uint32_t           *budget = mqtt_records_begin_slice(mqtt);
    mqtt_records_end_slice(mqtt, budget && mqtt_wills_write(mqtt, budget) &&
                                     mqtt_memberships_write(mqtt));
}

void
mqtt_server_turn(struct mqtt_server *mqtt)
{
    mqtt_copies_turn(mqtt);
}

/* Fills `s` with the next sessions, and returns their count.  Thousands of sessions are scattered
 * in memory, and each points to further structures.  Prefetching a batch of them is faster than
 * waiting for each cache miss in turn. */
static uint32_t
prefetch_sessions(const struct mqtt_server *mqtt, size_t *at,
                  struct mqtt_session *s[PREFETCH_COUNT])
{
    const struct mqtt_conn *m[PREFETCH_COUNT];
    uint32_t                count = 0, conns = 0;
    while (count < PREFETCH_COUNT && (s[count] = map_next(&mqtt->sessions, at))) {
        __builtin_prefetch(&s[count]->conn);
        __builtin_prefetch(&s[count]->flights);
        __builtin_prefetch(&s[count]->lsn);
        __builtin_prefetch(&s[count]->replica);
        __builtin_prefetch(&s[count++]->position);
    }
    for (uint32_t i = 0; i < count; i++)
        if (s[i]->conn && s[i]->expiry_s > 0 && !s[i]->resumes_by_vector)
            m[conns++] = conn_state(s[i]->conn);
    for (uint32_t i = 0; i < conns; i++) {
        __builtin_prefetch(&m[i]->sub);
        __builtin_prefetch(&m[i]->resend);
    }
    for (uint32_t i = 0; i < conns; i++)
        if (m[i]->sub)
            sub_lsn(m[i]->sub); /* called only to load its data into the cache */
    return count;
}

/* Returns true if the client is connected, and its session depends on the checkpoint.  The function
 * then lowers *limit, which becomes the next checkpoint. */
static bool
tick_session(struct mqtt_session *s, enum cluster_contact contact, bool has_caught_up,
             uint64_t *limit)
{
    mqtt_session_review(s);
    if (s->ownership.in_partition)
        mqtt_session_report(s, (struct ownership_fact){.kind = ON_TICK, .contact = contact});
    if (mqtt_is_lent(s) || s->expiry_s == 0)
        return false;
    if (has_caught_up)
        mqtt_replica_tick(s);
    if (!s->conn)
        return false;
    *limit = mqtt_position_tick(s, *limit);
    if (mqtt_is_renewed_now(s, HISTORY_TICKS))
        mqtt_history_save_progress(s);
    if (mqtt_packet_ids_tick(s)) {
        mqtt_deliver(s->conn, conn_state(s->conn));
        mqtt_shares_deliver(s);
    }
    mqtt_awaited_tick(s);
    mqtt_checkpoint_raise_stamp(s);
    return true;
}

void
mqtt_server_tick(struct mqtt_server *mqtt)
{
    uint64_t head = server_lsn(mqtt->server), limit = head;
    bool     is_needed   = !list_is_empty(&mqtt->checkpoint->due);
    mqtt->replicas->left = REPLICAS_PER_TICK;
    mqtt_wills_tick(mqtt);
    mqtt_states_tick(mqtt);
    mqtt_memberships_tick(mqtt);
    mqtt_records_tick(mqtt);
    mqtt_save_close_waiting(mqtt);
    if (mqtt->checkpoint->ticks == 0 && mqtt->sessions.count > 0) /* the restored sessions */
        mqtt_fallback_reserve(mqtt);
    if (server_has_others(mqtt->server)) {
        struct mqtt_session *some[PREFETCH_COUNT];
        enum cluster_contact contact       = mqtt_cluster_contact(mqtt->server);
        bool                 has_caught_up = server_has_caught_up(mqtt->server);
        size_t               at            = 0;
        for (uint32_t count; (count = prefetch_sessions(mqtt, &at, some)) > 0;)
            for (uint32_t i = 0; i < count; i++)
                is_needed |= tick_session(some[i], contact, has_caught_up, &limit);
    }
    mqtt_checkpoint_tick(mqtt, head, limit, is_needed);
}

/* ---- setup ---- */

struct mqtt_server *
mqtt_server_new(struct server *s)
{
    struct mqtt_server *mqtt = mem_new(sizeof *mqtt);
    mqtt->server             = s;
    mqtt->saver              = mem_new(sizeof *mqtt->saver);
    mqtt->records            = mem_new(sizeof *mqtt->records);
    mqtt->checkpoint         = mem_new(sizeof *mqtt->checkpoint);
    mqtt->wills              = mem_new(sizeof *mqtt->wills);
    mqtt->states             = mem_new(sizeof *mqtt->states);
    mqtt->memberships        = mem_new(sizeof *mqtt->memberships);
    mqtt->replicas           = mem_new(sizeof *mqtt->replicas);
    mqtt->dedup              = mem_new(sizeof *mqtt->dedup);
    mqtt->restart            = mem_new(sizeof *mqtt->restart);
    mqtt->sys                = mem_new(sizeof *mqtt->sys);
    mqtt->copies             = mem_new(sizeof *mqtt->copies);
    mqtt->saver->timer       = (struct loop_timer){.fire = mqtt_batch_write, .ctx = mqtt};
    mqtt->records->timer     = (struct loop_timer){.fire = publish_records, .ctx = mqtt};
    list_init(&mqtt->records->due);
    mqtt->records->since_tick = own_receipt_of_rest(mqtt->server);
    list_init(&mqtt->checkpoint->due);
    mqtt_saver_init(mqtt);
    mqtt_sys_init(mqtt);
    mqtt_restart_init(mqtt);
    mqtt_wills_init(mqtt);
    mqtt_states_init(mqtt);
    mqtt_memberships_init(mqtt);
    mqtt_dedup_init(mqtt);
    mqtt_copies_init(mqtt);
    mqtt_events_init(mqtt);
    mqtt->ended_visits = mem_new(sizeof *mqtt->ended_visits);
    return mqtt;
}

void
mqtt_server_free(struct mqtt_server *mqtt)
{
    SESSIONS_EACH (s, mqtt)
        mqtt_session_free(s);
    map_fini(&mqtt->sessions);
    mqtt_claims_fini(mqtt);
    mqtt_shares_free(mqtt);
    mqtt_saver_fini(mqtt);
    mqtt_records_fini(mqtt);
    mqtt_memberships_fini(mqtt);
    mqtt_states_fini(mqtt);
    mqtt_checkpoint_fini(mqtt);
    mqtt_dedup_fini(mqtt);
    buf_fini(&mqtt->events.queue);
    buf_fini(&mqtt->text);
    buf_fini(&mqtt->own_properties);
    buf_fini(&mqtt->payload);
    buf_fini(&mqtt->ranked_headers);
    void *const parts[] = {
        mqtt->saver,       mqtt->records,      mqtt->checkpoint, mqtt->wills,   mqtt->states,
        mqtt->memberships, mqtt->replicas,     mqtt->dedup,      mqtt->restart, mqtt->sys,
        mqtt->copies,      mqtt->ended_visits, mqtt->match.id,   mqtt};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        mem_free(parts[i]);
}

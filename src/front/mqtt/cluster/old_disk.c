#include "front/mqtt/cluster/old_disk.h"

#include "core/types/types_frame.h"
#include "front/cluster.h"
#include "front/mqtt/mqtt.h"

enum { RAISE_TICKS = 10 };

static void
mark_outdated(struct mqtt_session *s, enum rival verdict)
{
    if (!s->is_restored || s->expiry_s == 0)
        return;
    s->stamp = 0;
    if (verdict > s->rival)
        s->rival = (uint8_t)verdict;
}

void
mqtt_old_disk_on_record(struct mqtt_session *s, const struct record *r)
{
    /* This process writes no record until it has caught up. */
    if (!server_has_caught_up(s->server) && r->lamport > server_mqtt(s->server)->wills.start_stamp)
        mark_outdated(s, r->ended ? RIVAL_ENDED : RIVAL_NEWER);
}

struct search {
    const struct server *server;
    uint64_t             stamp; /* the highest among this broker's earlier processes */
};

static void
note_checkpoint(void *ctx, const struct frame_place *p)
{
    struct search *search = ctx;
    if (str_eq(p->origin, server_origin(search->server)) &&
        p->nonce != server_nonce(search->server) && p->stamp > search->stamp)
        search->stamp = p->stamp;
}

void
mqtt_old_disk_on_caught_up(struct mqtt_server *mqtt)
{
    struct search search = {.server = mqtt->server};
    size_t        at     = 0;
    if (server_has_others(mqtt->server))
        server_visit_checkpoints(mqtt->server, note_checkpoint, &search);
    if (search.stamp <= mqtt->wills.start_stamp)
        return;
    /* A session is PINNED here if its client had left, and its return would have made a record. */
    for (struct mqtt_session *s; (s = map_next(&mqtt->sessions, &at));)
        if (s->position.state != POSITION_PINNED)
            mark_outdated(s, RIVAL_NEWER);
}

void
mqtt_old_disk_on_pubrec(struct mqtt_server *mqtt)
{
    mqtt->checkpoint.pubrec_stamp = server_stamp(mqtt->server);
}

void
mqtt_old_disk_tick(struct mqtt_session *s)
{
    struct mqtt_checkpoint *p = &server_mqtt(s->server)->checkpoint;
    if (p->pubrec_stamp == 0 || p->ticks < p->next_raise_tick)
        return;
    if (p->pubrec_stamp == server_stamp(s->server)) {
        mqtt_records_mark_outdated(s);
        p->next_raise_tick = p->ticks + RAISE_TICKS;
    }
    p->pubrec_stamp = 0;
}

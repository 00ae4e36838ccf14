#include "front/mqtt/cluster/saved_checkpoints.h"

#include "core/types/types_frame.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/persist/save.h"

/* The name of a row is one letter: this one for the first slot, and the following ones for the
 * others. */
enum { FIRST_NAME = 'a' };

static struct checkpoint_slot
describe_checkpoint(const struct server *s, const struct frame_place *p)
{
    struct checkpoint_slot slot = {.nonce = p->nonce, .stamp = p->stamp};
    for (uint32_t i = 0; i < p->count; i++) {
        uint64_t seq = p->seen[i].seq, urgent = server_last_urgent(s, p->seen[i].stream);
        slot.message_count += seq;
        slot.urgent_count += seq < urgent ? seq : urgent;
    }
    return slot;
}

/* Returns the slot of this process, or else the one with the oldest checkpoint. */
static struct checkpoint_slot *
find_slot(struct mqtt_server *mqtt, uint64_t nonce)
{
    struct checkpoint_slot *all = mqtt->checkpoint->slots, *oldest = all;
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (all[i].nonce == nonce)
            return &all[i];
        if (all[i].stamp < oldest->stamp)
            oldest = &all[i];
    }
    return oldest;
}

static void
save_checkpoint(void *ctx, const struct frame_place *p)
{
    struct mqtt_server    *mqtt  = ctx;
    struct buf            *row   = &mqtt->payload;
    struct checkpoint_slot next  = describe_checkpoint(mqtt->server, p),
                           *slot = find_slot(mqtt, p->nonce);
    /* While a client catches up and no message arrives, a checkpoint advances under one stamp. */
    if (next.stamp < slot->stamp ||
        (next.stamp == slot->stamp && next.message_count <= slot->message_count))
        return;
    bool is_lazy = next.urgent_count == slot->urgent_count;
    *slot        = next;
    buf_reset(row);
    mqtt_field_put(row, p->nonce);
    mqtt_field_put(row, p->stamp);
    mqtt_field_put_text(row, p->origin);
    mqtt_field_put_mark(row, p->after);
    for (uint32_t i = 0; i < p->count; i++)
        mqtt_field_put_mark(row, p->seen[i]);
    uint8_t name = (uint8_t)(FIRST_NAME + (slot - mqtt->checkpoint->slots));
    mqtt_save_checkpoint(mqtt, (struct str){&name, 1}, buf_str(row), is_lazy);
}

void
mqtt_checkpoints_save(struct mqtt_server *mqtt)
{
    if (!mqtt->saver->has_failed) /* the rows would pile up in memory */
        server_visit_checkpoints(mqtt->server, save_checkpoint, mqtt);
}

void
mqtt_checkpoints_restore(struct mqtt_server *mqtt, struct str name, struct str row)
{
    struct frame_place p    = {0};
    struct vector      seen = {0};
    bool is_sound = name.n == 1 && name.p[0] >= FIRST_NAME && name.p[0] < FIRST_NAME + MEMBERS_MAX;
    p.nonce       = mqtt_field_get(&row);
    p.stamp       = mqtt_field_get(&row);
    p.origin      = mqtt_field_get_text(&row);
    p.after       = mqtt_field_get_mark(&row);
    while (is_sound && row.n > 0) {
        struct mark mark = mqtt_field_get_mark(&row);
        is_sound = mark.stream != 0 && (mark.seq == 0 || vector_raise(&seen, mark) == ERR_OK);
    }
    p.seen  = seen.at;
    p.count = seen.count;
    if (is_sound && p.nonce != 0) {
        mqtt->checkpoint->slots[name.p[0] - FIRST_NAME] = describe_checkpoint(mqtt->server, &p);
        server_restore_checkpoint(mqtt->server, &p);
    }
    vector_fini(&seen);
}

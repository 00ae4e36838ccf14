#include "front/mqtt/cluster/saved_replicas.h"

#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"

#include <inttypes.h>

static void
save_replica(void *ctx, const struct orphaned_replica *r)
{
    struct mqtt_server    *mqtt = ctx;
    struct buf            *name = &mqtt->text, *row = &mqtt->payload;
    const struct handover *h = r->what;
    buf_reset(name);
    buf_sayf(name, "%016" PRIx64, r->key);
    buf_reset(row);
    mqtt_field_put(row, r->from.family);
    mqtt_field_put(row, r->from.port);
    mqtt_field_put_text(row, (struct str){r->from.ip, sizeof r->from.ip});
    mqtt_field_put(row, h->stamp);
    mqtt_field_put(row, h->seen_stamp);
    mqtt_field_put_mark(row, h->after);
    mqtt_field_put_text(row, h->body);
    mqtt_field_put(row, h->sent_count);
    for (uint32_t i = 0; i < h->sent_count; i++)
        mqtt_field_put_mark(row, h->sent[i].mark);
    for (uint32_t i = 0; i < h->seen_count; i++)
        mqtt_field_put_mark(row, h->seen[i]);
    mqtt_save_row(mqtt, SAVED_REPLICA, buf_str(name), buf_str(row));
}

void
mqtt_replicas_save(struct mqtt_server *mqtt)
{
    server_visit_orphaned_replicas(mqtt->server, save_replica, mqtt);
}

void
mqtt_replicas_restore(struct mqtt_server *mqtt, struct str name, struct str row)
{
    struct handover         h    = {.kind = HANDOVER_LENT};
    struct orphaned_replica r    = {.key = mqtt_read_id(name), .what = &h};
    struct vector           seen = {0};
    mqtt_save_row(mqtt, SAVED_REPLICA, name, STR(""));
    r.from.family       = (uint8_t)mqtt_field_get(&row);
    r.from.port         = (uint16_t)mqtt_field_get(&row);
    struct str ip       = mqtt_field_get_text(&row);
    h.stamp             = mqtt_field_get(&row);
    h.seen_stamp        = mqtt_field_get(&row);
    h.after             = mqtt_field_get_mark(&row);
    h.body              = mqtt_field_get_text(&row);
    uint64_t sent_count = mqtt_field_get(&row);
    if (ip.n != sizeof r.from.ip || sent_count > HANDOVER_SENT_MAX)
        return;
    memcpy(r.from.ip, ip.p, ip.n);
    for (; h.sent_count < sent_count; h.sent_count++)
        mqtt->sent[h.sent_count] = (struct located){.mark = mqtt_field_get_mark(&row)};
    bool is_sound = true;
    while (is_sound && row.n > 0) {
        struct mark mark = mqtt_field_get_mark(&row);
        is_sound = mark.stream != 0 && (mark.seq == 0 || vector_raise(&seen, mark) == ERR_OK);
    }
    h.sent       = mqtt->sent;
    h.seen       = seen.at;
    h.seen_count = seen.count;
    if (is_sound)
        server_restore_replica(mqtt->server, &r);
    vector_fini(&seen);
}

#include "front/mqtt/persist/fallback.h"

#include "base/blob.h"
#include "core/types/types_local_state.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"

/* A Clean Start may also end a session of which this broker has only the records. */
enum { FOREIGN_ENDS = 4096 };

void
mqtt_fallback_add_end(struct mqtt_server *mqtt, struct str line)
{
    const struct local_state row = {.kind = LOCAL_STATE_PUT,
                                    .key  = mqtt_save_deletion_key(mqtt, line)};
    if (!mqtt->claims) /* the engine jetstream has no batches */
        local_state_add(&mqtt->saver->fallback.ends, &row);
}

static void
replace_contents(struct mqtt_server *mqtt, struct str contents)
{
    struct mqtt_fallback    *f    = &mqtt->saver->fallback;
    struct local_state_list *list = blob_new(sizeof *list + contents.n);
    uint8_t                 *to   = list->at;
    list->fallback_room           = f->room > 0 ? f->room : 1;
    list->bytes = f->written_bytes = contents.n;
    str_copy(&to, contents);
    server_save_state(mqtt->server, list);
}

void
mqtt_fallback_write(struct mqtt_server *mqtt)
{
    const struct mqtt_fallback *f = &mqtt->saver->fallback;
    if (f->ends.n > f->written_bytes)
        replace_contents(mqtt, buf_str(&f->ends));
}

void
mqtt_fallback_reserve(struct mqtt_server *mqtt)
{
    struct mqtt_fallback *f = &mqtt->saver->fallback;
    if (mqtt->claims || f->room >= mqtt->sessions.count + FOREIGN_ENDS / 2)
        return;
    f->room = 2 * mqtt->sessions.count + FOREIGN_ENDS;
    replace_contents(mqtt, buf_str(&f->ends));
}

void
mqtt_fallback_on_saved(struct mqtt_server *mqtt)
{
    struct mqtt_fallback *f = &mqtt->saver->fallback;
    if (f->written_bytes > f->sent_bytes)
        f->written_bytes -= f->sent_bytes;
    else if (f->written_bytes > 0)
        replace_contents(mqtt, STR(""));
    buf_consume(&f->ends, f->sent_bytes);
    f->sent_bytes = 0;
    mqtt_fallback_reserve(mqtt);
    if (f->ends.n == 0)
        buf_clear_free(&f->ends);
}

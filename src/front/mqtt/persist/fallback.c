#include "front/mqtt/persist/fallback.h"

#include "base/blob.h"
#include "core/types/types_local_state.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/save.h"

#include <endian.h>

void
mqtt_fallback_add_end(struct mqtt_server *mqtt, uint64_t client, uint64_t id)
{
    const uint64_t entry[] = {htole64(client), htole64(id)};
    if (!mqtt->claims) /* the engine jetstream has no batches */
        CHECK(buf_add(&mqtt->saver->fallback.ends,
                      (struct str){(const uint8_t *)entry, sizeof entry}) == ERR_OK);
}

bool
mqtt_fallback_next(struct str *contents, uint64_t *client, uint64_t *id)
{
    uint64_t entry[2];
    if (contents->n < sizeof entry)
        return false;
    memcpy(entry, contents->p, sizeof entry);
    *contents = str_cut(*contents, sizeof entry, contents->n);
    *client   = le64toh(entry[0]);
    *id       = le64toh(entry[1]);
    return true;
}

static void
replace_contents(struct mqtt_server *mqtt, struct str contents)
{
    struct local_state_list *list = blob_new(sizeof *list + contents.n);
    uint8_t                 *to   = list->at;
    list->is_fallback             = true;
    list->bytes                   = contents.n;
    str_copy(&to, contents);
    mqtt->saver->fallback.written_bytes = contents.n;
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
mqtt_fallback_on_saved(struct mqtt_server *mqtt)
{
    struct mqtt_fallback *f = &mqtt->saver->fallback;
    if (f->written_bytes > f->sent_bytes)
        f->written_bytes -= f->sent_bytes;
    else if (f->written_bytes > 0 || mqtt->saver->batch_count == 1)
        replace_contents(mqtt, STR(""));
    buf_consume(&f->ends, f->sent_bytes);
    f->sent_bytes = 0;
    if (f->ends.n == 0)
        buf_clear_free(&f->ends);
}

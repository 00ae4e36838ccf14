#include "front/mqtt/wills/rank.h"

#include "base/digits.h"
#include "base/varint.h"
#include "front/mqtt/persist/save.h"
#include "front/render.h"

#include <inttypes.h>

enum {
    RANK_MS_BITS    = 20, /* a rank is the wall clock in milliseconds, shifted by this many bits */
    RANK_LINE_BYTES = sizeof MQTT_STATE_LINE + 2 * DIGITS_HEX64 + 1,
    RANK_AHEAD_MS   = 100, /* clocks that are synchronised differ by less */
};
/* Higher ranks come from absurd clocks.  They are ignored, so that no rank overflows. */
#define RANK_MAX (UINT64_C(1) << 62)

/* After a restart, the wall clock alone would give ranks below one that is ahead of it.  So such a
 * rank is saved, in a row without a client id. */
void
mqtt_rank_observe(struct mqtt_server *mqtt, uint64_t rank)
{
    uint8_t row[VARINT_BYTES_MAX];
    if (rank <= mqtt->rank_clock || rank >= RANK_MAX)
        return;
    mqtt->rank_clock = rank;
    if ((int64_t)(rank >> RANK_MS_BITS) > server_wall(mqtt->server).ms + RANK_AHEAD_MS)
        mqtt_save_row(mqtt, SAVED_LAST_WORD, STR(""), (struct str){row, varint_put(row, rank)});
}

uint64_t
mqtt_rank_next(struct mqtt_server *mqtt)
{
    uint64_t wall_ms = (uint64_t)server_wall(mqtt->server).ms;
    uint64_t rank    = (mqtt_rank_connection(mqtt->rank_clock) + 1) << RANK_LOW_BITS;
    if (wall_ms < RANK_MAX >> RANK_MS_BITS && wall_ms << RANK_MS_BITS > rank)
        rank = wall_ms << RANK_MS_BITS;
    mqtt->rank_clock = rank;
    return rank;
}

uint64_t
mqtt_rank_of_past(struct mqtt_server *mqtt, uint64_t age_ms)
{
    const uint64_t wall_ms = (uint64_t)server_wall(mqtt->server).ms;
    return wall_ms > age_ms && wall_ms < RANK_MAX >> RANK_MS_BITS
               ? (wall_ms - age_ms) << RANK_MS_BITS
               : mqtt_rank_next(mqtt);
}

struct str
mqtt_rank_add(struct mqtt_server *mqtt, struct str headers, uint64_t client, uint64_t rank)
{
    struct buf *out = &mqtt->ranked_headers;
    buf_reset(out);
    if (rank != 0 && headers.n + RANK_LINE_BYTES <= HEADERS_BYTES_MAX)
        buf_sayf(out, MQTT_STATE_LINE "%016" PRIx64 " %016" PRIx64 "\n", client, rank);
    render(out, headers);
    return buf_str(out);
}

uint64_t
mqtt_state_rank(struct str headers, uint64_t *client)
{
    struct str line = str_cut(headers, STR(MQTT_STATE_LINE).n, headers.n);
    uint64_t   rank = mqtt_read_id(str_cut(line, DIGITS_HEX64 + 1, line.n));
    *client         = mqtt_read_id(line);
    return str_starts(headers, STR(MQTT_STATE_LINE)) && rank < RANK_MAX ? rank : 0;
}

/* sessions_json.c - renders the MQTT sessions of this broker as JSON, for GET /sessions. */
#include "front/mqtt/mqtt.h"

#include "front/render.h"

enum {
    SLOTS_MAX     = 1 << 14,   /* map slots scanned for one page: about 0.1 ms */
    BYTES_MAX     = 256 << 10, /* a page ends once it is longer than this */
    FILTERS_SHOWN = 10,        /* most filters listed for one session */
};

static void
add_filters(const struct conn *reader, const struct subscriptions *table, struct buf *out,
            uint32_t *shown)
{
    for (uint32_t i = 0; i < table->count && *shown < FILTERS_SHOWN; i++) {
        if (!conn_may_subscribe(reader, table->at[i]->filter))
            continue;
        render(out, *shown > 0 ? STR(",") : STR(""));
        render_text(out, table->at[i]->filter);
        (*shown)++;
    }
}

static void
add_number(struct buf *out, struct str name, uint64_t value)
{
    render(out, name);
    render_u64(out, value);
}

static void
add_session(const struct conn *reader, const struct mqtt_session *s, struct buf *out)
{
    const struct mqtt_conn *m     = s->conn ? conn_state(s->conn) : NULL;
    uint32_t                shown = 0;
    render(out, STR("{\"client\":"));
    render_text(out, s->client);
    if (m) {
        render(out, STR(",\"connected\":true,\"user\":"));
        render_text(out, conn_user(s->conn));
        render(out, m->web ? STR(",\"websocket\":true") : STR(",\"websocket\":false"));
        add_number(out, STR(",\"version\":"), m->version);
        add_number(out, STR(",\"keep_alive\":"), m->keep_alive_ms / 1000);
    } else {
        int64_t away_ms = server_wall(s->server).ms - s->left_at.ms;
        render(out, s->is_lent ? STR(",\"connected\":false,\"moved\":true")
                               : STR(",\"connected\":false"));
        add_number(out, STR(",\"away\":"), away_ms > 0 ? (uint64_t)away_ms / 1000 : 0);
    }
    if (s->expiry_s == MQTT_NEVER_ENDS)
        render(out, STR(",\"expiry\":null"));
    else
        add_number(out, STR(",\"expiry\":"), s->expiry_s);
    add_number(out, STR(",\"in_flight\":"), s->flights.count);
    add_number(out, STR(",\"filters\":"), s->subscriptions.count + s->shared.count);
    render(out, STR(",\"first_filters\":["));
    add_filters(reader, &s->subscriptions, out, &shown);
    render(out, STR("]}"));
}

size_t
mqtt_server_list_sessions(const struct mqtt_server *mqtt, const struct conn *reader, size_t at,
                          uint32_t limit, struct buf *out)
{
    const struct mqtt_session *s;
    size_t                     begin = at, bytes = out->n;
    for (uint32_t n = 0; n < limit; n++) {
        if (at - begin > SLOTS_MAX || out->n - bytes > BYTES_MAX)
            return at;
        if (!(s = map_next(&mqtt->sessions, &at)))
            return 0;
        render(out, n > 0 ? STR(",") : STR(""));
        add_session(reader, s, out);
    }
    return at;
}

bool
mqtt_server_show_session(const struct mqtt_server *mqtt, const struct conn *reader,
                         struct str client, struct buf *out)
{
    const struct mqtt_session *s = mqtt_session_find(mqtt, client);
    if (s)
        add_session(reader, s, out);
    return s != NULL;
}

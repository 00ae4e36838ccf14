/* last.c - runs one search at a time for each conn; see last.h. */
#include "front/mqtt/deliver/last.h"

#include "base/mem.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/mqtt/deliver/deliver.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/deliver/past.h"
#include "front/mqtt/mqtt.h"
#include "front/past.h"
#include "front/range.h"

/* The client may replace the subscription meanwhile; `lsn` and `last` tell whether it has. */
struct search {
    struct range_visitor visitor; /* first, so that the callback finds the struct */
    uint64_t             lsn;
    uint64_t             end_lsn; /* the search includes the messages of the past before this lsn */
    uint32_t             last, cluster_tag;
};

uint32_t
mqtt_last_parse(struct str from)
{
    const struct str prefix = STR(MQTT_LAST_PREFIX);
    uint64_t         count;
    bool             is_number =
        str_starts(from, prefix) && str_to_u64(str_cut(from, prefix.n, from.n), &count);
    return is_number && count <= RANGE_LAST_MAX ? (uint32_t)count : 0;
}

/* is_searching_last stays set, so that the client gets nothing newer before the conn closes. */
static void
fail_search(struct conn *c, struct mqtt_conn *m, uint8_t reason, const char *why)
{
    conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_CLOSED, .code = "history_unavailable"},
                        "it cannot get the last messages now: %s; try again later", why);
    m->fail_reason = reason;
    conn_again(c);
}

static void
on_searched(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    const struct search search = *(struct search *)v;
    struct mqtt_conn   *m      = c ? conn_state(c) : NULL;
    mem_free(v);
    if (!m || !m->session)
        return;
    struct buf *cursor = &mqtt_server_of(c)->text;
    buf_reset(cursor);
    if (result->err != ERR_OK ||
        cursor_encode(cursor, search.cluster_tag, result->stamp, result->position) != ERR_OK) {
        fail_search(c, m, MQTT_UNSPECIFIED, "the log cannot be read");
        return;
    }
    struct subscription *found = subscriptions_find(&m->session->subscriptions, *result->filter);
    if (found && found->lsn == search.lsn && found->history_last == search.last) {
        mqtt_history_set_start(m->session, found, buf_str(cursor));
        found->history_lsn = result->lsn;
        if (search.lsn < search.end_lsn)
            mqtt_past_want(found, result->position, search.end_lsn);
    }
    m->is_searching_last = false;
    mqtt_deliver(c, m);
}

static void
begin_search(struct conn *c, struct mqtt_conn *m, const struct subscription *subscription)
{
    struct search *search = mem_new(sizeof *search);
    struct vector  upto   = {0};
    uint64_t       stamp;
    search->visitor.done = on_searched;
    search->lsn          = subscription->lsn;
    search->last         = subscription->history_last;
    search->cluster_tag  = mqtt_cluster_tag(conn_server(c));
    /* A cursor from another broker's record may be invalid; the log's end then takes its place. */
    bool has_end = mqtt_read_cursor(conn_server(c), str_of(subscription->history), &upto, &stamp);
    struct past_view past = server_past(conn_server(c));
    if (subscription->skips_past && subscription->lsn <= past.last_lsn) {
        search->end_lsn = past.last_lsn + 1;
        (void)!vector_merge(&upto, past.heads); /* a stream that does not fit is not searched */
    }
    const struct range range = {.filter       = &subscription->filter,
                                .filter_count = 1,
                                .since        = RANGE_NO_SINCE,
                                .until        = RANGE_NO_UNTIL,
                                .upto         = has_end ? &upto : NULL,
                                .last         = search->last};
    m->is_searching_last     = true;
    if (server_read_range(c, &range, &search->visitor) != ERR_OK) {
        mem_free(search);
        fail_search(c, m, MQTT_QUOTA_EXCEEDED, "too many reads of history are waiting");
    }
    vector_fini(&upto);
}

bool
mqtt_last_resolve(struct conn *c, struct mqtt_conn *m)
{
    const struct subscriptions *table = &m->session->subscriptions;
    if (table->history_last_count == 0)
        return true;
    if (mqtt_past_is_expected(conn_server(c)))
        return false;
    for (uint32_t i = 0; i < table->count && !m->is_searching_last; i++)
        if (table->at[i]->history_last > 0)
            begin_search(c, m, table->at[i]);
    return false;
}

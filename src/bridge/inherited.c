#include "bridge/inherited.h"

#include "base/mem.h"
#include "base/text.h"
#include "core/topics/deletions.h"
#include "core/topics/filter.h"
#include "front/deletions.h"
#include "front/mqtt/headers.h"
#include "front/range.h"
#include "bridge/bridge.h"

/* A search gives up after this many messages of its topic, because all input waits for it. */
enum { SEARCHED_MAX = 1000 };

/* The reader's thread uses this struct, which may outlive the bridge. */
struct log_search {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    uint64_t             publisher, body;
    uint32_t             count;
    enum search_state    result;
};

/* With MQTT 3.1.1, release 0.2.0 got most retained messages without their flag. */
static enum search_state
compare_message(const struct entry *e, uint64_t publisher, uint64_t body)
{
    struct buf       room = {0};
    struct mqtt_meta meta;
    headers_read(e->headers, &room, &meta);
    buf_fini(&room);
    if (meta.publisher != publisher)
        return SEARCH_FOUND_NOTHING;
    if (crossing_hash(e->body) == body)
        return SEARCH_FOUND_SAME;
    return meta.retain ? SEARCH_FOUND_OTHER : SEARCH_FOUND_NOTHING;
}

void
inherited_on_latest(struct bridge *b, enum err err, const struct entry *newest)
{
    struct inherited_offers *offers = &b->retained.inherited;
    if (err == ERR_OK)
        offers->state = compare_message(newest, b->publisher, offers->body);
    if (err == ERR_NOTFOUND)
        offers->state = SEARCH_FOUND_NO_TOPIC;
    else if (err != ERR_OK || offers->state == SEARCH_FOUND_NOTHING)
        offers->state = SEARCH_NEEDS_LOG;
    conn_again(b->dialer.conn);
}

static bool
on_message(struct range_visitor *v, const struct entry *e)
{
    struct log_search *search = (struct log_search *)v;
    search->result            = compare_message(e, search->publisher, search->body);
    return search->result == SEARCH_FOUND_NOTHING && ++search->count < SEARCHED_MAX;
}

static void
on_log_searched(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct log_search *search = (struct log_search *)v;
    struct bridge     *b      = c ? conn_state(c) : NULL;
    if (b) {
        /* A deletion by id may have taken a later message than the one that was found. */
        const struct deletions *deletions = server_deletions(b->server);
        bool has_holes = result->unreadable > 0 || (deletions && deletions->id_count > 0);
        if (has_holes && search->result == SEARCH_FOUND_OTHER)
            search->result = SEARCH_FOUND_NOTHING;
        b->retained.inherited.state = search->result;
        conn_again(c);
    }
    mem_free(search);
}

static enum err
search_log(struct bridge *b, struct str local_topic)
{
    const struct range range  = {.filter       = &local_topic,
                                 .filter_count = 1,
                                 .since        = RANGE_NO_SINCE,
                                 .until        = RANGE_NO_UNTIL,
                                 .is_backward  = true};
    struct log_search *search = mem_new(sizeof *search);

    *search    = (struct log_search){.visitor   = {.visit = on_message, .done = on_log_searched},
                                     .publisher = b->publisher,
                                     .body      = b->retained.inherited.body,
                                     .result    = SEARCH_FOUND_NOTHING};
    enum err e = server_read_range(b->dialer.conn, &range, &search->visitor);
    if (e != ERR_OK)
        mem_free(search);
    return e;
}

static bool
needs_search(const struct bridge *b, const struct crossing *row, struct str topic, struct str body)
{
    const struct subscriptions_sent *s = &b->subscriptions;
    bool is_queued = s->is_fresh && s->awaited_count == s->filters.count; /* no SUBACK has come */
    /* A row with a Lamport time comes from this broker's retained message, or from this run. */
    if (!retained_is_offer(b, row) || is_queued ||
        (row && (row->lamport != 0 || row->body == crossing_hash(body))))
        return false;
    for (struct str rest = buf_str(&b->position.inherited), filter; text_next_line(&rest, &filter);)
        if (filter_match(filter, topic))
            return true;
    return false;
}

bool
inherited_prepare_row(struct bridge *b, struct str topic, struct str local_topic, struct str body)
{
    struct inherited_offers *offers = &b->retained.inherited;
    if (b->position.inherited.n == 0)
        return true;
    struct crossing *row         = crossings_find(&b->retained.table, topic);
    bool             is_doubtful = false;
    bool is_same_offer = offers->topic == hash64(topic) && offers->body == crossing_hash(body);
    if (!is_same_offer && offers->state != SEARCH_WAITING) /* a stalled receiver has skipped it */
        offers->state = SEARCH_NONE;
    switch (offers->state) {
    case SEARCH_NONE:
        if (!needs_search(b, row, topic, body))
            return true;
        offers->topic = hash64(topic);
        offers->body  = crossing_hash(body);
        offers->state = SEARCH_WAITING;
        if (server_latest(b->dialer.conn, local_topic, true, 0) != ERR_OK)
            inherited_on_latest(b, ERR_BUSY, NULL);
        return false;
    case SEARCH_WAITING:
        return false;
    case SEARCH_NEEDS_LOG:
        offers->state = SEARCH_WAITING;
        if (search_log(b, local_topic) == ERR_OK)
            return false;
        is_doubtful = true;
        break;
    case SEARCH_FOUND_NO_TOPIC:
        is_doubtful = row || deletions_concern(server_deletions(b->server), local_topic);
        break;
    case SEARCH_FOUND_NOTHING:
        is_doubtful = true;
        break;
    case SEARCH_FOUND_SAME:
    case SEARCH_FOUND_OTHER:
        break;
    }
    if (offers->state == SEARCH_FOUND_SAME || (is_doubtful && offers->has_session)) {
        row       = crossings_find_or_add(&b->retained.table, topic);
        row->body = offers->body;
        row->way  = CROSSED_IN;
        offers->doubtful_count += is_doubtful;
    }
    offers->state = SEARCH_NONE;
    return true;
}

void
inherited_on_offers_ended(struct bridge *b)
{
    struct inherited_offers *offers = &b->retained.inherited;
    if (b->position.inherited.n == 0)
        return;
    if (offers->doubtful_count > 0)
        tracef(TRACE_INFO,
               "bridge \"%s\": it has left out %u of the remote broker's retained messages, "
               "because their topics were cleared, replaced or deleted here before the upgrade",
               bridge_name(b), offers->doubtful_count);
    offers->doubtful_count = 0;
    retained_save_table(b); /* records reach the disk in the order of their writes */
    bool has_all_offers = b->subscriptions.refused_count == 0 &&
                          (b->settings->resends_retained || !offers->has_session);
    if (!has_all_offers)
        return;
    buf_reset(&b->position.inherited);
    position_save(&b->position, b->server, true);
}

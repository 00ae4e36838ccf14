#include "bridge/retained.h"

#include "core/types/vector.h"
#include "front/past.h"
#include "front/take.h"
#include "bridge/bridge.h"
#include "server/sections/sections.h"

enum {
    PAGE_BYTES = 64 << 10,
    /* A phase ends after this silence, plus two round trips. */
    DRAINED_MS = 100,
    OFFERED_MS = 1000,
    /* Contested topics cause at most one round of offers in this time. */
    CONTEST_MS = 10000,
    /* Saving the table costs at most 9 MB a day, however often its topics change. */
    SAVE_MS_PER_BYTE = 10,
    ROWS_MIN         = 65536,
};

static void
enter(struct bridge *b, enum retained_phase next)
{
    static const uint8_t allowed[] = {
        [RETAINED_LOADING]  = 1 << RETAINED_DRAINING,
        [RETAINED_DRAINING] = 1 << RETAINED_OFFERING | 1 << RETAINED_SETTLED,
        [RETAINED_OFFERING] = 1 << RETAINED_SETTLED,
        [RETAINED_SETTLED]  = 1 << RETAINED_DRAINING,
    };
    struct retained_sync *r = &b->retained;
    CHECK(next == RETAINED_LOADING || allowed[r->phase] >> next & 1);
    r->phase      = next;
    r->entered_at = r->active_at = server_now(b->server);
    r->last_ping                 = 0;
    r->round += next == RETAINED_OFFERING || next == RETAINED_LOADING;
}

static void
rewind_scan(struct bridge *b, struct retained_scan *scan, enum retained_request request)
{
    scan->rule = 0;
    buf_reset(&scan->from);
    if (b->retained.request == request)
        b->retained.request = REQUEST_NONE;
}

void
retained_reload(struct bridge *b)
{
    enter(b, RETAINED_LOADING);
    rewind_scan(b, &b->retained.load, REQUEST_LOAD);
    b->retained.is_loaded      = false;
    b->retained.doubtful_stamp = server_visible_stamp(b->server);
}

/* ---- copies ---- */

/* The far side may then have newer retained messages from a peer, which a copy would replace. */
static bool
is_behind_peers(const struct bridge *b)
{
    return server_past(b->server).is_behind && server_has_others(b->server);
}

bool
retained_has_copies_left(const struct bridge *b)
{
    return b->retained.copies.rule < b->settings->out.count;
}

static void
skip_sent_rules(struct bridge *b)
{
    struct retained_scan *scan = &b->retained.copies;
    while (retained_has_copies_left(b) && !b->position.is_resend_due &&
           position_has_name(&b->position.out, b->settings->out.at[scan->rule].name))
        scan->rule++;
}

void
retained_request_resend(struct bridge *b)
{
    b->position.is_resend_due =
        b->settings->resends_retained && b->settings->out.count > 0 && limits_allow_retain(b);
    if (!b->position.is_resend_due)
        return;
    b->backlog.has_checkpoint = false; /* reaching it would end the resend */
    rewind_scan(b, &b->retained.copies, REQUEST_COPIES);
    position_save(&b->position, b->server, true);
}

/* ---- pages ---- */

static struct str
first_owed(const struct retained_sync *r)
{
    return str_cut(buf_str(&r->owed), 0, str_index(buf_str(&r->owed), '\n'));
}

static void
request_page(struct bridge *b, enum retained_request request, struct str filter, struct str from)
{
    struct retained_sync *r = &b->retained;
    /* An empty message may have won against one that a rival or we passed on.  An empty message
     * of ours may have cleared a topic for which the far side still has an older one queued.  And
     * it may be the only sign that an earlier release has brought in a command (inherited.h). */
    bool wants_empty =
        request == REQUEST_LOAD &&
        (r->has_rival || (r->load.rule < b->settings->out.count ? b->settings->has_both_ways
                                                                : b->position.inherited.n > 0));
    /* After BUSY, the next tick asks again. */
    if (server_standing(b->dialer.conn, filter, from, PAGE_BYTES,
                        wants_empty ? STANDING_CLEARED : STANDING_EARLY,
                        ++r->request_number) == ERR_OK)
        r->request = request;
}

/* A topic with a message in the backlog gets no copy, because that message sets its value.  That
 * does not hold for a message from before the connection, which a hub may drop as a repeat.  Owed
 * copies therefore wait until those are acknowledged.  A hub that has stored one then drops its
 * copy. */
static bool
has_delivered_old_messages(const struct bridge *b)
{
    LIST_EACH(node, &b->backlog.items)
    {
        const struct item *item = ITEM_OF(node);
        if (item->state < ITEM_DEAD && !item->is_retained_copy &&
            item->entry.lamport <= b->retained.doubtful_stamp)
            return false;
    }
    return b->backlog.is_at_end;
}

static void
request_next_page(struct bridge *b)
{
    const struct retained_sync *r   = &b->retained;
    const struct bridge_rules  *out = &b->settings->out, *in = &b->settings->in;
    if (!r->is_loaded) {
        request_page(b, REQUEST_LOAD,
                     r->load.rule < out->count ? out->at[r->load.rule].from
                                               : in->at[r->load.rule - out->count].to,
                     buf_str(&r->load.from));
    } else if (b->dialer.state != DIALER_UP || backlog_is_full(b)) {
        return;
    } else if (retained_has_copies_left(b)) {
        if (r->phase == RETAINED_SETTLED || !b->settings->has_both_ways)
            request_page(b, REQUEST_COPIES, out->at[r->copies.rule].from, buf_str(&r->copies.from));
    } else if (r->owed.n > 0 && has_delivered_old_messages(b) && !is_behind_peers(b)) {
        request_page(b, REQUEST_OWED, first_owed(r), STR(""));
    }
}

static void
take_scanned_page(struct bridge *b, struct retained_scan *scan, const struct page *page,
                  struct str next)
{
    const struct bridge_rules *out = &b->settings->out;
    for (const struct entry *e = page->entry; e < page->entry + page->count; e++) {
        if (scan->rule >= out->count)
            retained_load_incoming(b, e, scan->rule - out->count);
        else if (bridge_rules_match(out, e->topic) != &out->at[scan->rule])
            continue;
        else if (scan == &b->retained.load)
            retained_load_outgoing(b, e);
        else
            retained_copy(b, e);
    }
    buf_reset(&scan->from);
    CHECK(buf_add(&scan->from, next) == ERR_OK);
    scan->rule += next.n == 0;
}

void
retained_on_page(struct bridge *b, uint64_t ref, const struct page *page, struct str next)
{
    struct retained_sync *r       = &b->retained;
    enum retained_request request = r->request;
    if (ref != r->request_number)
        return;
    r->request = REQUEST_NONE;
    switch (page ? request : REQUEST_NONE) {
    case REQUEST_NONE:
        return;
    case REQUEST_LOAD:
        take_scanned_page(b, &r->load, page, next);
        r->is_loaded = r->load.rule == b->settings->out.count + b->settings->in.count;
        r->has_rival &= !r->is_loaded;
        r->rows_max = ROWS_MIN + 2 * r->table.rows.count;
        break;
    case REQUEST_COPIES:
        take_scanned_page(b, &r->copies, page, next);
        skip_sent_rules(b);
        break;
    case REQUEST_OWED:
        retained_pay(b, first_owed(r), page->count > 0 ? page->entry : NULL);
        buf_consume(&r->owed, first_owed(r).n + 1);
        break;
    }
    conn_again(b->dialer.conn); /* an incoming message may have waited for the table */
}

/* ---- phases ---- */

static bool
is_quiet_for(struct bridge *b, uint64_t ms)
{
    uint64_t quiet_ms = mono_since(server_now(b->server), b->retained.active_at);
    ms += 2 * b->dialer.round_trip_ms;
    if (quiet_ms < ms)
        bridge_wake(b, ms - quiet_ms);
    return quiet_ms >= ms;
}

static void
end_draining_if_due(struct bridge *b)
{
    struct retained_sync *r = &b->retained;
    bool is_overdue = mono_since(server_now(b->server), r->entered_at) >= b->settings->timeout_ms;
    if (b->dialer.is_held || receiver_has_full_window(b))
        r->active_at = server_now(b->server);
    if (b->subscriptions.is_fresh) {
        enter(b, RETAINED_OFFERING);
    } else if (b->settings->in.count == 0 || !b->settings->resends_retained) {
        enter(b, RETAINED_SETTLED);
    } else if (is_overdue || is_quiet_for(b, DRAINED_MS)) {
        subscriptions_request_offers(b);
        enter(b, RETAINED_OFFERING);
    }
    r->has_contest &= r->phase == RETAINED_DRAINING;
}

/* The ping tells a far side that has offered everything from a link that is stuck. */
static void
end_offering_if_due(struct bridge *b)
{
    struct retained_sync *r = &b->retained;
    if (b->subscriptions.awaited_count > 0 || b->dialer.is_held || b->receiver.is_stalled)
        r->active_at = server_now(b->server);
    if (!is_quiet_for(b, OFFERED_MS)) {
        r->last_ping = 0;
        return;
    }
    if (r->last_ping == 0)
        r->last_ping = b->dialer.ping_count + 1;
    if (b->dialer.pong_count < r->last_ping) {
        dialer_ping(b);
        return;
    }
    retained_on_offers_ended(b);
    inherited_on_offers_ended(b);
    enter(b, RETAINED_SETTLED);
    b->subscriptions.is_fresh = false;
    r->rows_max               = ROWS_MIN + 2 * r->table.rows.count;
}

bool
retained_takes_incoming(struct bridge *b)
{
    struct retained_sync *r = &b->retained;
    if (r->phase == RETAINED_LOADING && r->is_loaded)
        enter(b, RETAINED_DRAINING);
    if (r->phase == RETAINED_DRAINING && b->subscriptions.is_fresh)
        end_draining_if_due(b);
    return r->phase != RETAINED_LOADING;
}

void
retained_work(struct bridge *b)
{
    struct retained_sync *r = &b->retained;
    if (b->dialer.state < DIALER_SUBSCRIBING)
        return;
    if (retained_takes_incoming(b) && r->phase == RETAINED_DRAINING)
        end_draining_if_due(b);
    if (r->phase == RETAINED_OFFERING)
        end_offering_if_due(b);
    if (r->request == REQUEST_NONE)
        request_next_page(b);
}

void
retained_on_connected(struct bridge *b, bool has_session)
{
    struct retained_sync *r = &b->retained;
    r->request              = REQUEST_NONE;
    retained_reload(b);
    r->first_round = r->round;
    r->inherited   = (struct inherited_offers){.has_session = has_session};
    /* A session that never existed is no sign that the far side has lost its retained messages. */
    if (b->position.is_sessionless) {
        b->position.is_sessionless = false;
        position_save(&b->position, b->server, true);
    } else if (!has_session) {
        retained_request_resend(b);
    }
}

/* The rival has brought in messages, too.  Only this broker's retained messages show which. */
static void
repair_after_rival(struct bridge *b)
{
    struct retained_sync *r = &b->retained;
    r->has_rival            = true;
    retained_reload(b);
    r->first_round = r->round;
    b->subscriptions.is_fresh &= b->dialer.state == DIALER_SUBSCRIBING;
    r->awaits_peer = is_behind_peers(b);
    if (!r->awaits_peer)
        retained_request_resend(b);
}

void
retained_on_rival(struct bridge *b)
{
    server_add_announced(b->server, &b->retained.announced);
    repair_after_rival(b);
}

/* Returns true, once, when the announced messages have arrived. */
static bool
take_announced(struct bridge *b)
{
    struct vector *announced = &b->retained.announced;
    bool           has_all   = announced->count > 0;
    for (uint32_t i = 0; has_all && i < announced->count; i++)
        has_all = server_has(b->server, announced->at[i]);
    if (has_all)
        vector_reset(announced);
    return has_all;
}

/* ---- the table ---- */

void
retained_save_table(struct bridge *b)
{
    struct buf record;
    buf_init(&record, 0);
    crossings_write(&b->retained.table, &record);
    sections_put(b->server, SECTION_CROSSED, b->position.id, buf_str(&record), false);
    b->retained.save_at    = mono_after(server_now(b->server), record.n * SAVE_MS_PER_BYTE);
    b->retained.is_unsaved = false;
    buf_fini(&record);
}

void
retained_tick(struct bridge *b)
{
    struct retained_sync *r   = &b->retained;
    struct mono           now = server_now(b->server);
    if (r->is_unsaved && mono_reached(now, r->save_at))
        retained_save_table(b);
    if (take_announced(b) || (r->awaits_peer && !is_behind_peers(b)))
        repair_after_rival(b);
    if (r->phase != RETAINED_SETTLED)
        return;
    if (r->table.rows.count > r->rows_max) {
        crossings_prune(&r->table, retained_needs_row, b);
        retained_reload(b);
    } else if (r->has_contest && mono_reached(now, r->contest_at)) {
        r->contest_at = mono_after(now, CONTEST_MS);
        enter(b, RETAINED_DRAINING);
    }
}

void
retained_open(struct bridge *b)
{
    struct retained_sync *r = &b->retained;
    *r                      = (struct retained_sync){0};
    buf_init(&r->load.from, 0);
    buf_init(&r->copies.from, 0);
    buf_init(&r->owed, 0);
    vector_init(&r->announced);
    crossings_read(&r->table, sections_get(b->server, SECTION_CROSSED, b->position.id));
    b->position.is_resend_due &= b->settings->resends_retained;
    skip_sent_rules(b);
}

void
retained_close(struct bridge *b)
{
    struct retained_sync *r = &b->retained;
    if (r->is_unsaved)
        retained_save_table(b);
    b->position.is_resend_due |= r->owed.n > 0 || r->awaits_peer;
    crossings_prune(&r->table, NULL, NULL);
    buf_fini(&r->load.from);
    buf_fini(&r->copies.from);
    buf_fini(&r->owed);
    buf_fini(&r->contested);
    vector_fini(&r->announced);
}

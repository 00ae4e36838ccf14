/* backlog.c - reads a bridge's next messages from the log, and moves its position.
 *
 * The position rises with each finished item.  That leaves out the messages of other topics, so the
 * reader's cursor is also copied now and then, as a checkpoint, and replaces the position when all
 * items before it are finished.
 *
 * The reader waits while copies of retained messages are added (retained.h).  Those are the ones
 * that the log will not supply: any other would put a topic's newest state before its older ones.
 */
#include "bridge/bridge.h"

#include "base/when.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"
#include "front/deletions.h"
#include "front/past.h"
#include "front/take.h"
#include "bridge/bridges.h"
#include "server/core_access.h"
#include "server/dispatch/dispatch.h"
#include "server/sections/start.h"

enum {
    ITEMS_MIN      = 64,      /* with a smaller window, QoS 0 would need a PINGREQ too often */
    ITEM_BYTES_MAX = 4 << 20, /* of all items; the last one may go beyond it */
    PULLS_MAX      = 4096,    /* in one call, so that clients do not wait */
    COUNT_AFTER_MS = 1000,
    LOG_REMOVED_MS = 10000,
    LIVE_GRACE_MS  = 1000,
};

/* ---- items ---- */

void
item_enter(struct bridge *b, struct item *item, enum item_state next)
{
    static const uint8_t allowed[] = {
        [ITEM_WAITING]  = 1 << ITEM_SENT | 1 << ITEM_RELEASED | 1 << ITEM_DEAD | 1 << ITEM_DONE,
        [ITEM_SENT]     = 1 << ITEM_WAITING | 1 << ITEM_RELEASED | 1 << ITEM_DONE,
        [ITEM_RELEASED] = 1 << ITEM_WAITING | 1 << ITEM_DONE,
        [ITEM_DEAD]     = 1 << ITEM_DONE,
        [ITEM_DONE]     = 1 << ITEM_WAITING,
    };
    CHECK(allowed[item->state] >> next & 1);
    if (item->state < ITEM_DEAD && next >= ITEM_DEAD && item != b->refusals.scouted)
        b->backlog.open_count--;
    if (item->state == ITEM_DONE)
        b->backlog.open_count++;
    bool ends        = item->state < ITEM_DEAD && next >= ITEM_DEAD,
         is_answered = item->state != ITEM_WAITING;
    item->state      = next;
    if (!ends)
        return;
    packet_ids_take_back(b, item, is_answered);
    if (headers_have_retain(item->entry.headers))
        retained_on_finished(b, item, is_answered);
    if (!is_answered) /* no answer will wake the bridge */
        bridge_wake(b, 1);
}

static void
on_dead_letter_outcome(struct server *s, struct own_watch *w, bool is_stored)
{
    struct item *item = LIST_OF(w, struct item, dead_watch);
    (void)s;
    if (is_stored)
        item_enter(item->dead_at, item, ITEM_DONE);
    bridge_wake(item->dead_at, 0);
}

static void
publish_dead_letter(struct bridge *b, struct item *item)
{
    enum err e    = dispatch_publish_dead_letter(b->server, str_of(bridge_name(b)), 0, &item->entry,
                                                 item->dead_reason, item->refusal_count);
    item->dead_at = b;
    if (e == ERR_OK)
        own_watch_begin(b->server, &item->dead_watch, own_receipt_of_last(b->server),
                        on_dead_letter_outcome);
}

/* A scouted item will be read again.  A dead letter that is refused stays where it is, or else a
 * rule for $dead/ would make new ones without end. */
void
item_give_up(struct bridge *b, struct item *item, const char *reason)
{
    if (item == b->refusals.scouted || str_starts(item->entry.topic, STR("$dead/"))) {
        item_enter(b, item, ITEM_DONE);
        return;
    }
    item_enter(b, item, ITEM_DEAD);
    item->dead_reason = reason;
    b->totals.dead++;
    bridge_complain(b, "a message cannot be delivered (%s); find it below $dead/%s/", reason,
                    bridge_name(b));
    publish_dead_letter(b, item);
}

/* Live messages are not stored, so they do not wait for a connection either. */
bool
item_has_missed_link(const struct bridge *b, const struct item *item)
{
    const struct entry *e = &item->entry;
    if (item->is_retained_copy ||
        (e->live == 0 && (b->settings->queues_qos0 ||
                          (item_rule(b, item)->qos != 0 && !headers_have_qos_0(e->headers)))))
        return false;
    int64_t up_ms = (int64_t)mono_since(server_now(b->server), b->dialer.entered_at);
    return b->dialer.state != DIALER_UP || e->wall.ms < b->server->wall.ms - up_ms - LIVE_GRACE_MS;
}

/* A stored retained message waits in any case, since it may be the topic's state. */
bool
item_is_gone(const struct bridge *b, const struct item *item)
{
    const struct entry *e = &item->entry;
    if (entry_is_expired(e, b->server->wall) ||
        (e->live == 0 && e->mark.seq != 0 && server_is_deleted(b->server, e)))
        return true;
    return (e->live != 0 || !headers_have_retain(e->headers)) && item_has_missed_link(b, item);
}

static size_t
text_bytes(const struct entry *e)
{
    return e->topic.n + e->headers.n + e->body.n;
}

/* A reference instead of a copy could hold a batch of 1 MiB for each small message. */
static struct item *
new_item(const struct bridge *b, const struct entry *e)
{
    const struct bridge_rule *rule = bridge_rules_match(&b->settings->out, e->topic);
    CHECK(rule);
    struct item *item = mem_resize(NULL, sizeof *item + text_bytes(e));
    uint8_t     *text = (uint8_t *)(item + 1);
    *item             = (struct item){.rule = (uint32_t)(rule - b->settings->out.at)};
    item->fate        = headers_have_retain(e->headers) ? FATE_UNDECIDED : FATE_PLAIN;
    item->entry =
        (struct entry){.mark = e->mark, .lamport = e->lamport, .wall = e->wall, .live = e->live};
    item->entry.topic   = str_copy(&text, e->topic);
    item->entry.headers = str_copy(&text, e->headers);
    item->entry.body    = str_copy(&text, e->body);
    return item;
}

/* A bridge does not send back what it has brought in. */
static bool
is_for_far_side(struct bridge *b, const struct entry *e)
{
    return e->gap_to == 0 && !entry_is_expired(e, b->server->wall) &&
           !server_is_superseded(b->server, e) && !bridge_has_brought(b, e);
}

/* Another broker may have sent the message, and its progress has been merged. */
static bool
is_finished(const struct bridge *b, const struct entry *e)
{
    return e->live == 0 && server_broker(b->server) && vector_has(&b->position.cursor, e->mark);
}

static void
add_item(struct bridge *b, const struct entry *e, bool is_retained_copy)
{
    struct backlog *q      = &b->backlog;
    struct item    *item   = new_item(b, e);
    item->number           = ++q->last_number;
    item->is_retained_copy = is_retained_copy;
    list_push_back(&q->items, &item->link);
    q->count++;
    q->open_count++;
    q->bytes += text_bytes(e);
    if (item->fate == FATE_UNDECIDED)
        retained_on_read(b, item);
    refusals_on_read(b, item);
    if (item->state == ITEM_WAITING && (e->live != 0 || !b->settings->queues_qos0) &&
        item_is_gone(b, item))
        item_enter(b, item, ITEM_DONE);
}

void
backlog_add_copy(struct bridge *b, const struct entry *e)
{
    add_item(b, e, true);
}

static void
free_item(struct bridge *b, struct item *item)
{
    if (b->sender.passed == &item->link)
        b->sender.passed = &b->backlog.items;
    b->backlog.count--;
    b->backlog.bytes -= text_bytes(&item->entry);
    list_remove(&item->link);
    own_watch_cancel(&item->dead_watch);
    mem_free(item);
}

struct item *
backlog_oldest(const struct bridge *b)
{
    LIST_EACH(node, &b->backlog.items)
    {
        if (ITEM_OF(node)->state < ITEM_DEAD)
            return ITEM_OF(node);
    }
    return NULL;
}

/* The second window is read from the disk while the first is in flight. */
bool
backlog_is_full(const struct bridge *b)
{
    const struct backlog *q = &b->backlog;
    return (q->count >= 2 * b->settings->in_flight && q->count >= ITEMS_MIN) ||
           q->bytes >= ITEM_BYTES_MAX;
}

/* ---- sessions ---- */

/* `wanted` says where the session begins.  Returns 0 if the engine cannot open one now. */
static uint64_t
open_session(struct bridge *b, struct own_session wanted)
{
    struct str filter[BRIDGE_RULES_MAX];
    for (uint32_t i = 0; i < b->settings->out.count; i++)
        filter[i] = b->settings->out.at[i].from;
    wanted.args.filter       = filter;
    wanted.args.filter_count = b->settings->out.count;
    wanted.args.is_early     = true;
    wanted.ref               = BRIDGE_SESSION_REF;
    return server_services(b->server)->open_session(b->server, &wanted);
}

static void
open_reader(struct bridge *b)
{
    struct subscribe_args args = {
        .from = FROM_CURSOR, .cursor = b->position.cursor, .cursor_stamp = b->position.stamp};
    if (!b->position.has_cursor) {
        bool is_time =
            when_parse_past(str_of(b->settings->start), server_wall(b->server), &args.since);
        args.from = is_time ? FROM_SINCE : FROM_EARLIEST;
    }
    b->backlog.reader = open_session(b, (struct own_session){.args = args});
}

static bool
read_cursor(const struct bridge *b, struct vector *cursor, uint64_t *stamp)
{
    return server_services(b->server)->cursor(b->server, b->backlog.reader, cursor, stamp);
}

/* Opens another session at the reader's place. */
static uint64_t
fork_reader(struct bridge *b, bool only_counts)
{
    struct own_session wanted  = {.args.from = FROM_CURSOR, .only_counts = only_counts};
    uint64_t           session = 0;
    if (read_cursor(b, &wanted.args.cursor, &wanted.args.cursor_stamp))
        session = open_session(b, wanted);
    vector_fini(&wanted.args.cursor);
    return session;
}

void
backlog_end_session(struct bridge *b, uint64_t *session)
{
    if (*session != 0)
        b->server->engine->unsubscribe(b->server, *session);
    *session = 0;
}

/* Like the engine's pull(), but BUSY also after PULLS_MAX calls with the same *pulls. */
static enum err
pull_entry(struct bridge *b, uint64_t session, struct entry *e, uint32_t *pulls)
{
    if (++*pulls > PULLS_MAX) {
        bridge_wake(b, 1);
        return ERR_BUSY;
    }
    enum err err = b->server->engine->pull(b->server, session, e);
    if (err == ERR_BUSY) { /* the engine starts the read in its next turn */
        b->server->dirty = true;
        loop_touch(b->server->loop);
    }
    return err;
}

struct item *
backlog_scout(struct bridge *b, uint64_t *session)
{
    struct entry e;
    if (*session == 0)
        *session = fork_reader(b, false);
    for (uint32_t pulls = 0; *session != 0 && pull_entry(b, *session, &e, &pulls) == ERR_OK;)
        if (e.live == 0 && is_for_far_side(b, &e))
            return new_item(b, &e);
    return NULL;
}

/* ---- reading ---- */

/* A bridge that starts at a time learns its cursor by pulling.  If the pull that ends the search
 * returns a message already, the reader starts again before that message. */
static bool
find_beginning(struct bridge *b)
{
    struct position *p = &b->position;
    struct entry     first;
    p->has_cursor = read_cursor(b, &p->cursor, &p->stamp);
    if (!p->has_cursor && pull_entry(b, b->backlog.reader, &first, &(uint32_t){0}) == ERR_OK &&
        first.live == 0) {
        first.mark.seq--;
        p->has_cursor =
            read_cursor(b, &p->cursor, &p->stamp) && vector_set(&p->cursor, first.mark) == ERR_OK;
        backlog_end_session(b, &b->backlog.reader);
        open_reader(b);
    }
    if (p->has_cursor)
        position_save(p, b->server, true);
    return p->has_cursor && b->backlog.reader != 0;
}

static void
end_counter(struct bridge *b)
{
    backlog_end_session(b, &b->backlog.counter);
    b->backlog.unread_count  = 0;
    b->backlog.first_counted = (struct wall){0};
}

static void
count_unread(struct bridge *b)
{
    struct backlog *q = &b->backlog;
    struct entry    e;
    for (uint32_t pulls = 0; q->counter != 0 && pull_entry(b, q->counter, &e, &pulls) == ERR_OK;) {
        if (e.gap_to != 0 || e.live != 0)
            continue;
        q->unread_count += e.topic.n > 0 ? 1 : (int64_t)e.lost; /* a run of messages has no topic */
        if (q->first_counted.ms == 0)
            q->first_counted = e.wall;
    }
}

void
backlog_note_missed(struct bridge *b)
{
    b->backlog.has_gap        = true;
    b->backlog.has_checkpoint = false;
    b->position.is_resend_due = b->settings->resends_retained;
    b->position.unsaved_count++;
}

/* A retained message that a peer supplies may come long after its gap, or without one. */
static void
note_supplied(struct bridge *b)
{
    struct past_view past = server_past(b->server);
    if (past.is_behind || past.last_supplied == b->backlog.last_supplied)
        return;
    b->backlog.last_supplied = past.last_supplied;
    backlog_note_missed(b);
}

static void
note_gap(struct bridge *b, struct entry *gap)
{
    if (!entry_trim_gap(gap))
        return;
    b->totals.removed += gap->gap_to - gap->mark.seq + 1;
    b->backlog.unlogged_removed += gap->gap_to - gap->mark.seq + 1;
    backlog_note_missed(b); /* retained messages outlive the log */
    end_counter(b);         /* it may have counted these messages */
}

void
backlog_fill(struct bridge *b)
{
    struct backlog *q   = &b->backlog;
    enum err        err = ERR_OK;
    struct entry    e;
    if (q->reader == 0 || (!b->position.has_cursor && !find_beginning(b)))
        return;
    if (start_must_wait(b->server, start_subject_of_bridge(b->position.id))) {
        b->server->engine->stall(b->server, q->reader);
        return;
    }
    count_unread(b);
    q->is_at_end = false;
    if (retained_has_copies_left(b)) {
        b->server->engine->stall(b->server, q->reader);
        return;
    }
    for (uint32_t pulls = 0;
         !backlog_is_full(b) && (err = pull_entry(b, q->reader, &e, &pulls)) == ERR_OK;) {
        q->unread_count -= q->counter != 0 && e.gap_to == 0 && e.live == 0;
        if (e.gap_to != 0)
            note_gap(b, &e);
        else if (is_for_far_side(b, &e) && !is_finished(b, &e))
            add_item(b, &e, false);
        else if (headers_have_retain(e.headers) && bridge_has_brought(b, &e))
            retained_on_brought(b, &e);
    }
    if (err == ERR_OK)
        b->server->engine->stall(b->server, q->reader);
    if (err != ERR_MORE)
        return;
    q->is_at_end    = true;
    q->caught_up_at = server_now(b->server);
    end_counter(b);
}

/* ---- the position ---- */

static void
take_checkpoint(struct bridge *b)
{
    struct backlog *q = &b->backlog;
    if (q->has_checkpoint || q->reader == 0 || !b->position.has_cursor ||
        retained_has_copies_left(b))
        return;
    q->has_checkpoint    = read_cursor(b, &q->checkpoint, &q->checkpoint_stamp);
    q->checkpoint_number = q->last_number;
}

/* The first checkpoint after the copies shows that the far side has got them all. */
static void
save_sent_rules(struct bridge *b)
{
    struct buf names;
    buf_init(&names, 0);
    for (uint32_t i = 0; i < b->settings->out.count; i++)
        buf_sayf(&names, "%.*s\n", STR_ARG(b->settings->out.at[i].name));
    bool has_changed =
        position_replace_names(&b->position.out, &names) || b->position.is_resend_due;
    b->backlog.has_sent_copies = true;
    b->position.is_resend_due  = false;
    if (has_changed)
        position_save(&b->position, b->server, true);
}

static void
apply_checkpoint_if_reached(struct bridge *b)
{
    struct backlog  *q = &b->backlog;
    struct position *p = &b->position;
    if (!q->has_checkpoint || q->last_number - q->count < q->checkpoint_number)
        return;
    q->has_checkpoint = false;
    if (!start_raise_cursor(b->server, &q->checkpoint, &p->cursor) ||
        q->checkpoint_stamp > p->stamp)
        p->stamp = q->checkpoint_stamp;
    CHECK(vector_copy(&p->cursor, &q->checkpoint) == ERR_OK);
    if (q->has_gap && q->is_at_end) {
        q->has_gap = false;
        retained_request_resend(b);
    } else if (!q->has_gap && (!q->has_sent_copies || p->is_resend_due)) {
        save_sent_rules(b);
    }
}

void
backlog_advance(struct bridge *b)
{
    apply_checkpoint_if_reached(b);
    LIST_EACH(node, &b->backlog.items)
    {
        struct item *item = ITEM_OF(node);
        if (item->state == ITEM_DEAD && !own_watch_is_running(&item->dead_watch))
            publish_dead_letter(b, item);
        if (item->state != ITEM_DONE)
            return;
        /* If the vector is full, the next checkpoint moves the position. */
        if (!item->is_retained_copy && item->entry.live == 0 &&
            vector_raise(&b->position.cursor, item->entry.mark) == ERR_OK)
            b->position.unsaved_count++;
        free_item(b, item);
        apply_checkpoint_if_reached(b);
    }
}

void
backlog_on_merge(struct bridge *b)
{
    struct backlog *q = &b->backlog;
    LIST_EACH(node, &q->items)
    {
        struct item *item = ITEM_OF(node);
        if (item->state == ITEM_WAITING && !item->is_retained_copy && is_finished(b, &item->entry))
            item_enter(b, item, ITEM_DONE);
    }
    if (q->count > 0 || q->reader == 0)
        return;
    end_counter(b);
    backlog_end_session(b, &q->reader); /* the new reader need not scan what is finished */
    open_reader(b);
}

void
backlog_tick(struct bridge *b)
{
    struct backlog *q   = &b->backlog;
    struct mono     now = server_now(b->server);
    if (q->reader == 0 && b->settings->out.count > 0)
        open_reader(b);
    if (q->reader != 0)
        note_supplied(b);
    take_checkpoint(b);
    LIST_EACH(node, &q->items)
    {
        if (ITEM_OF(node)->state == ITEM_WAITING && item_is_gone(b, ITEM_OF(node)))
            item_enter(b, ITEM_OF(node), ITEM_DONE);
    }
    if (q->reader != 0 && q->counter == 0 && mono_since(now, q->caught_up_at) >= COUNT_AFTER_MS)
        q->counter = fork_reader(b, true);
    if (q->unlogged_removed > 0 && mono_reached(now, q->log_removed_at)) {
        tracef(TRACE_WARN,
               "bridge \"%s\": %llu messages, of any topic, were removed from the log before the "
               "bridge had read them; raise the retention to outlast such a backlog",
               bridge_name(b), (unsigned long long)q->unlogged_removed);
        q->unlogged_removed = 0;
        q->log_removed_at   = mono_after(now, LOG_REMOVED_MS);
    }
}

void
backlog_report(const struct bridge *b, struct connector_report *report)
{
    const struct backlog *q      = &b->backlog;
    const struct item    *oldest = backlog_oldest(b);
    struct wall time = oldest && !oldest->is_retained_copy ? oldest->entry.wall : q->first_counted;
    int64_t     age_ms = server_wall(b->server).ms - time.ms;
    report->backlog    = q->open_count + (q->unread_count > 0 ? (uint64_t)q->unread_count : 0);
    report->oldest_ms  = time.ms != 0 && age_ms > 0 ? (uint64_t)age_ms : 0;
}

void
backlog_open(struct bridge *b)
{
    b->backlog = (struct backlog){.last_supplied = server_past(b->server).last_supplied};
    list_init(&b->backlog.items);
    b->backlog.is_at_end = b->settings->out.count == 0;
    if (b->settings->out.count > 0)
        open_reader(b);
}

void
backlog_close(struct bridge *b)
{
    struct backlog *q = &b->backlog;
    take_checkpoint(b);
    backlog_advance(b);
    LIST_EACH(node, &q->items)
    {
        free_item(b, ITEM_OF(node));
    }
    backlog_end_session(b, &q->reader);
    end_counter(b);
    vector_fini(&q->checkpoint);
}

/* refusals.c - tells a bad message from a far side that accepts no messages at all.
 *
 * Both look the same at first: a PUBACK with an error, or a closed connection.  Skipping every such
 * message would empty the backlog into $dead/ while a hub is full, and retrying for ever would let
 * one message block all others.  So a message is given up only after this sequence:
 *
 *     1 refused,  2 accepted,  1 refused again
 *
 * After a refusal, the bridge sends one message at a time.  It alternates between the oldest
 * message and a later one, the probe, and pauses while both fail.  If all items have failed, a
 * scout reads further probes from the log, so any number of bad messages may follow each other.
 *
 * A probe must not overtake a message that the far side would accept by now.  So each round between
 * two pauses first offers the earlier probes again, in their order, and only then new ones.  The
 * far side may still recover just before a probe.  The bridge then repeats the probe in its place:
 *
 *     1 refused,  2 accepted,  1 accepted,  2 repeated */
#include "bridge/bridge.h"

#include "base/mem.h"
#include "core/types/vector.h"
#include "server/services.h"

/* An accepted probe has overtaken the oldest message, so a passing fault must not lead to one.  The
 * pauses between ten refusals add up to at least half a minute. */
enum { REFUSALS_BEFORE_PROBE = 3, REFUSALS_BEFORE_PROBE_IF_BUSY = 10 };

enum { REOFFERED_TOPICS = 16 }; /* in an ordinary round */

/* Without this limit between two pauses, probes would push a whole backlog over a metered link. */
enum { REFUSED_BYTES_MAX = 256 << 10, PACKET_OVERHEAD_BYTES = 200 };

enum { HANG_UP = 0, PAYLOAD_FORMAT_INVALID = 0x99 };

bool
refusals_need_care(const struct bridge *b)
{
    if (b->refusals.careful_until <= b->backlog.last_number - b->backlog.count)
        return false; /* the usual case, without a search for each acknowledgement */
    const struct item *oldest = backlog_oldest(b);
    return oldest && oldest->number <= b->refusals.careful_until;
}

static void
drop_scouted(struct bridge *b)
{
    if (b->refusals.scouted)
        packet_ids_take_back(b, b->refusals.scouted, false);
    mem_free(b->refusals.scouted);
    b->refusals.scouted = NULL;
}

void
refusals_end_scout(struct bridge *b)
{
    struct refusals *r = &b->refusals;
    if (r->scouted && !list_is_empty(&b->sender.sent)) /* it may be in flight */
        return;
    backlog_end_session(b, &r->scout);
    drop_scouted(b);
}

static struct item *
find_probe(struct bridge *b)
{
    struct refusals *r = &b->refusals;
    LIST_EACH(node, &b->backlog.items)
    {
        if (ITEM_OF(node)->state == ITEM_WAITING && ITEM_OF(node)->refusal_count == 0)
            return ITEM_OF(node);
    }
    if (r->scout_number != b->backlog.last_number) /* the reader may have passed the scout */
        refusals_end_scout(b);
    r->scout_number = b->backlog.last_number;
    if (r->scouted && r->scouted->state == ITEM_WAITING && r->scouted->refusal_count == 0)
        return r->scouted;
    drop_scouted(b);
    if (backlog_is_full(b) && ITEM_OF(b->backlog.items.next)->state == ITEM_WAITING)
        r->scouted = backlog_scout(b, &r->scout);
    return r->scouted;
}

static bool
is_first_of_topic(const struct bridge *b, const struct item *item)
{
    for (struct list *node = item->link.prev; node != &b->backlog.items; node = node->prev)
        if (ITEM_OF(node)->state == ITEM_WAITING &&
            str_eq(ITEM_OF(node)->entry.topic, item->entry.topic))
            return false;
    return true;
}

/* Returns the next refused item that this round should offer again, or NULL.  The limits of the
 * rounds grow as 1, 2, 1, 4, 1, 2, 1, 8, so most rounds are short, and yet each item gets its turn.
 */
static struct item *
find_earlier_probe(const struct bridge *b, const struct item *oldest)
{
    const struct refusals *r     = &b->refusals;
    uint64_t               scale = r->pause_count > 0 ? r->pause_count & -r->pause_count : 1;
    if (r->reoffered_count >= scale * (r->blames_topic ? REOFFERED_TOPICS : 1) ||
        (r->reoffered_count > 0 && r->refused_bytes >= scale * REFUSED_BYTES_MAX))
        return NULL;
    for (struct list *node = oldest->link.next; node != &b->backlog.items; node = node->next) {
        struct item *item = ITEM_OF(node);
        if (item->state != ITEM_WAITING || item->number <= r->offered_number)
            continue;
        if (item->refusal_count == 0)
            break;
        if (!r->blames_topic || is_first_of_topic(b, item))
            return item;
    }
    return NULL;
}

static void
end_round(struct refusals *r)
{
    r->wants_probe     = false;
    r->refused_bytes   = 0;
    r->offered_number  = 0;
    r->reoffered_count = 0;
}

static void
begin_pause(struct bridge *b)
{
    struct refusals *r = &b->refusals;
    end_round(r);
    r->paused_until = mono_after(server_now(b->server), bridge_backoff_ms(r->pause_count++));
}

struct item *
refusals_next(struct bridge *b)
{
    struct refusals *r      = &b->refusals;
    struct item     *oldest = backlog_oldest(b);
    if (r->wants_probe) {
        struct item *probe = find_earlier_probe(b, oldest);
        if (!probe)
            probe = find_probe(b);
        if (probe)
            return probe;
        begin_pause(b);
        r->lacks_probe = true;
    }
    uint64_t wait_ms = mono_since(r->paused_until, server_now(b->server));
    if (wait_ms > 0 && !(r->lacks_probe && find_probe(b))) {
        bridge_wake(b, wait_ms);
        return NULL;
    }
    r->lacks_probe  = false;
    r->paused_until = (struct mono){0};
    return oldest;
}

/* The scout has offered all messages before the witness, and they were refused. */
void
refusals_on_read(struct bridge *b, struct item *item)
{
    struct refusals    *r = &b->refusals;
    const struct entry *e = &item->entry;
    if (e->live != 0 || item->is_retained_copy || !vector_has(&r->witnessed, e->mark))
        return;
    if (e->mark.stream != r->witness.stream || e->mark.seq != r->witness.seq) {
        item->refusal_count = 1;
        item->is_overtaken  = true;
    } else {
        item_enter(b, item, ITEM_DONE);
    }
}

/* Without the repeats, `item` would stay the last value of its topic at the far side.  The earlier
 * refusals of the later items prove nothing either, because the far side has changed its mind. */
static void
restore_order_behind(struct bridge *b, const struct item *item)
{
    for (struct list *node = item->link.next; node != &b->backlog.items; node = node->next) {
        struct item *later  = ITEM_OF(node);
        later->is_overtaken = false;
        if (later->state == ITEM_DONE && later->was_accepted &&
            str_eq(later->entry.topic, item->entry.topic))
            item_enter(b, later, ITEM_WAITING);
    }
    b->sender.passed = &b->backlog.items;
    vector_reset(&b->refusals.witnessed);
}

void
refusals_on_accepted(struct bridge *b, const struct item *item)
{
    struct refusals *r = &b->refusals;
    /* A broker drops QoS 0 silently, so that proves something only if nothing else can be sent. */
    bool is_proof = item->qos > 0 || r->wants_probe;
    if (item->refusal_count > 0 && item != r->scouted)
        restore_order_behind(b, item);
    if (!is_proof || (item->refusal_count == 0 && !refusals_need_care(b)))
        return;
    LIST_EACH(node, &b->backlog.items)
    {
        if (ITEM_OF(node) == item)
            break;
        ITEM_OF(node)->is_overtaken = ITEM_OF(node)->refusal_count > 0;
    }
    if (item == r->scouted) {
        r->witness = item->entry.mark;
        server_services(b->server)->cursor(b->server, r->scout, &r->witnessed, &(uint64_t){0});
    }
    r->pause_count = 0;
    end_round(r);
}

static uint32_t
count_refusals_before_probe(uint8_t reason)
{
    bool is_busy = reason == MQTT_QUOTA_EXCEEDED || reason == MQTT_RATE_TOO_HIGH;
    return is_busy ? REFUSALS_BEFORE_PROBE_IF_BUSY : REFUSALS_BEFORE_PROBE;
}

void
refusals_on_refused(struct bridge *b, struct item *item, uint8_t reason)
{
    struct refusals *r = &b->refusals;
    /* These reasons name the message itself, so waiting would not help. */
    bool is_specific = reason == MQTT_NOT_AUTHORIZED || reason == MQTT_TOPIC_INVALID ||
                       reason == PAYLOAD_FORMAT_INVALID;
    item->refusal_count++;
    if (item->is_overtaken && !(reason == HANG_UP && limits_may_explain(b, item))) {
        item_give_up(b, item,
                     reason == HANG_UP ? "the remote broker hangs up or does not answer"
                                       : mqtt_reason_text(reason));
        return;
    }
    if (reason != HANG_UP)
        bridge_complain(
            b, "%s refuses messages: %s (0x%02x); check its log, its rights and its limits",
            bridge_far_name(b), mqtt_reason_text(reason), reason);
    if (item->number > r->careful_until)
        r->careful_until = item->number;
    if (!list_is_empty(&b->sender.sent)) /* the answers to the later messages come first */
        return;
    r->refused_bytes += item->entry.body.n + PACKET_OVERHEAD_BYTES;
    if (item == backlog_oldest(b)) {
        r->wants_probe  = is_specific || item->refusal_count >= count_refusals_before_probe(reason);
        r->blames_topic = is_specific && reason != PAYLOAD_FORMAT_INVALID;
    } else if (r->wants_probe) {
        bool is_reoffered = item->refusal_count > 1;
        r->offered_number = item == r->scouted ? b->backlog.last_number : item->number;
        r->reoffered_count += is_reoffered;
        r->wants_probe = is_reoffered; /* each round gets as far as a new probe */
    }
    if (!r->wants_probe && (!is_specific || r->refused_bytes >= REFUSED_BYTES_MAX))
        begin_pause(b);
}

void
refusals_on_connected(struct bridge *b)
{
    const struct item *oldest = backlog_oldest(b);
    b->refusals.first_number  = oldest ? oldest->number : 0;
}

/* With several messages in flight, nobody knows which one is to blame.  The bridge takes the time
 * to find out only if a whole connection has brought no progress. */
void
refusals_on_hang_up(struct bridge *b)
{
    const struct list *sent = &b->sender.sent;
    if (list_is_empty(sent))
        return;
    struct item *first = LIST_OF(sent->next, struct item, sent_link);
    struct item *last  = LIST_OF(sent->prev, struct item, sent_link);
    sender_on_disconnected(b);
    if (first == last)
        refusals_on_refused(b, first, HANG_UP);
    else if (first->number == b->refusals.first_number)
        b->refusals.careful_until = last->number;
}

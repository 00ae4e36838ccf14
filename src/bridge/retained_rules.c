/* retained_rules.c - decides what becomes of single retained messages; see retained.h. */
#include "core/types/types_retained.h"
#include "core/types/vector.h"
#include "front/mqtt/headers.h"
#include "front/past.h"
#include "front/take.h"
#include "bridge/bridge.h"

/* An incoming change that follows our acknowledged one so closely may have preceded it. */
enum { PASSING_MS = 250 };

/* Returns the row for a topic of this broker, or NULL if no `out` rule gives it a name. */
static struct crossing *
find_outgoing_row(struct bridge *b, struct str local_topic)
{
    const struct bridge_rule *rule = bridge_rules_match(&b->settings->out, local_topic);
    if (!rule || !bridge_rule_map(rule, local_topic, &b->far_topic))
        return NULL;
    struct crossing *row = crossings_find_or_add(&b->retained.table, buf_str(&b->far_topic));
    row->has_out_rule    = true;
    return row;
}

static bool
has_unsent_change(const struct bridge *b, const struct crossing *row)
{
    if (row->has_copy)
        return true;
    if (server_has_closed_before(b->server, row->unsent))
        return false;
    if (row->unsent.seq == 0 || vector_has(&b->position.cursor, row->unsent))
        return false;
    /* A retired stream leaves the cursor, whose stamp then covers the stream's messages. */
    return row->unsent_lamport > b->position.stamp || !server_has_removed(b->server, row->unsent);
}

static void
note_unsent_change(struct crossing *row, const struct entry *e)
{
    if (e->lamport < row->unsent_lamport || crossing_outranks(row, e))
        return;
    row->unsent         = e->mark;
    row->unsent_lamport = e->lamport;
}

static void
note_crossing(struct bridge *b, struct crossing *row, const struct entry *e, enum crossing_way way)
{
    uint64_t body = crossing_hash(e->body);
    b->retained.is_unsaved |=
        (row->way == CROSSED_IN) != (way == CROSSED_IN) || (way == CROSSED_IN && row->body != body);
    row->body    = body;
    row->lamport = e->lamport;
    row->stream  = e->mark.stream;
    row->way     = way;
}

static void
add_owed(struct bridge *b, struct crossing *row, struct str local_topic)
{
    if (!row->is_owed)
        buf_sayf(&b->retained.owed, "%.*s\n", STR_ARG(local_topic));
    row->is_owed = true;
}

/* If one of the two changes clears the topic, the far side may end with nothing to offer. */
static void
note_contest(struct bridge *b, struct crossing *row, struct str local_topic, struct str body)
{
    b->retained.has_contest = true;
    if (!row->may_be_cleared && (body.n == 0 || row->body == crossing_hash(STR(""))))
        buf_sayf(&b->retained.contested, "%.*s\n", STR_ARG(local_topic));
    row->may_be_cleared |= body.n == 0 || row->body == crossing_hash(STR(""));
}

void
retained_owe(struct bridge *b, struct str local_topic)
{
    struct crossing *row = find_outgoing_row(b, local_topic);
    if (!row)
        return;
    row->body = 0;
    add_owed(b, row, local_topic);
}

bool
retained_needs_row(const struct crossing *row, const void *ctx)
{
    const struct bridge *b = ctx;
    return row->is_owed || row->may_be_cleared || has_unsent_change(b, row) ||
           (row->way == CROSSED_IN && row->received_round == b->retained.round &&
            row->body != crossing_hash(STR("")));
}

/* ---- incoming messages ---- */

bool
retained_is_offer(const struct bridge *b, const struct crossing *row)
{
    return b->retained.phase == RETAINED_OFFERING &&
           (!row || row->received_round != b->retained.round || row->offers_left > 0);
}

/* Has the far side accepted a change of ours that may be younger than its incoming message? */
static bool
may_be_overwritten(const struct bridge *b, const struct crossing *row)
{
    return row->accepted_round == b->retained.round &&
           (b->retained.phase == RETAINED_DRAINING || retained_is_offer(b, row));
}

/* The far side's queue outlasts connections, so its messages may be older than our last change,
 * whenever that has crossed.  An offer then corrects them, unless that change was empty. */
static bool
may_precede_clearing(const struct bridge *b, const struct crossing *row)
{
    return b->retained.phase == RETAINED_DRAINING && row->way == CROSSED_OUT &&
           row->body == crossing_hash(STR(""));
}

enum retained_verdict
retained_judge_incoming(const struct bridge *b, struct str topic, struct str body,
                        bool has_returned)
{
    const struct crossing *row = crossings_find(&b->retained.table, topic);
    if (!row)
        return has_returned ? RETAINED_DROP : RETAINED_STORE;
    bool loses = has_unsent_change(b, row) || may_be_overwritten(b, row);
    if (retained_is_offer(b, row) && (loses || row->body == crossing_hash(body)))
        return RETAINED_DROP;
    /* The far side may have kept a message that has lost here, or was stored without its flag. */
    if (retained_is_offer(b, row) && (has_returned ? row->has_out_rule && row->way == CROSSED_IN
                                                   : row->has_out_rule || !row->is_foreign))
        return RETAINED_STORE_AGAIN;
    return has_returned ? RETAINED_DROP : loses ? RETAINED_STORE_PLAIN : RETAINED_STORE;
}

void
retained_on_incoming(struct bridge *b, struct str topic, struct str local_topic, struct str body,
                     bool has_returned, enum retained_verdict verdict, bool is_repeat)
{
    struct retained_sync *r   = &b->retained;
    struct crossing      *row = crossings_find_or_add(&r->table, topic);
    bool was_offer = retained_is_offer(b, row), differs = row->body != crossing_hash(body);
    bool is_pending = has_unsent_change(b, row);
    bool has_passed = may_be_overwritten(b, row) ||
                      (row->accepted_round != 0 && !was_offer &&
                       mono_since(server_now(b->server), row->accepted_at) < PASSING_MS);
    /* Even a change in the backlog may not prevail: a Hearsay hub drops it if it is a repeat. */
    if (((differs || verdict == RETAINED_STORE_PLAIN) && (is_pending || has_passed)) ||
        may_precede_clearing(b, row))
        note_contest(b, row, local_topic, body);
    if (was_offer) {
        r->active_at     = server_now(b->server);
        row->offers_left = row->received_round == r->round
                               ? row->offers_left - 1
                               : subscriptions_extra_offer_count(b, topic);
    }
    row->received_round = r->round;
    tracef(TRACE_DEBUG, "bridge \"%s\": the retained message of '%.*s' is %s%s", bridge_name(b),
           STR_ARG(topic),
           verdict == RETAINED_DROP          ? "dropped"
           : verdict == RETAINED_STORE_PLAIN ? "stored without its flag"
                                             : "stored",
           was_offer ? ", as an offer" : "");

    if (verdict == RETAINED_STORE && is_repeat && !was_offer) {
        r->has_contest |= differs; /* a rival's copy may have lost here */
    } else if (verdict == RETAINED_STORE || verdict == RETAINED_STORE_AGAIN) {
        /* The message will get a later Lamport time than all that the log has. */
        const struct entry e = {.lamport = server_visible_stamp(b->server) + 1, .body = body};
        note_crossing(b, row, &e, CROSSED_IN);
    } else if (was_offer && !differs && row->way == CROSSED_NEVER) {
        note_crossing(b, row, &(struct entry){.body = body}, CROSSED_IN);
    } else if (was_offer && differs && has_returned && !is_pending && row->way == CROSSED_OUT) {
        retained_owe(b, local_topic); /* the far side has an earlier message of ours */
    }
}

/* Returns false if the topic has to wait for a later round. */
static bool
settle_contest(struct bridge *b, struct str local_topic)
{
    struct crossing *row = find_outgoing_row(b, local_topic);
    if (!row)
        return true;
    if (has_unsent_change(b, row) || row->accepted_round == b->retained.round)
        return false;
    if (row->received_round != b->retained.round && row->body != crossing_hash(STR(""))) {
        const struct mqtt_meta meta = {.qos = 1, .retain = true, .publisher = b->publisher};
        buf_reset(&b->headers);
        CHECK(headers_write(&b->headers, &meta) == ERR_OK);
        const struct publish_args args = {.topic = local_topic, .headers = buf_str(&b->headers)};
        if (server_publish_own(b->server, &args) != ERR_OK)
            return false;
        note_crossing(b, row, &(struct entry){.lamport = server_visible_stamp(b->server) + 1},
                      CROSSED_IN);
    }
    row->may_be_cleared = false;
    return true;
}

void
retained_on_offers_ended(struct bridge *b)
{
    struct buf left = {0};
    for (struct str rest = buf_str(&b->retained.contested), topic; rest.n > 0;
         rest            = str_cut(rest, topic.n + 1, rest.n)) {
        topic = str_cut(rest, 0, str_index(rest, '\n'));
        if (!settle_contest(b, topic))
            buf_sayf(&left, "%.*s\n", STR_ARG(topic));
    }
    buf_fini(&b->retained.contested);
    b->retained.contested = left;
    b->retained.has_contest |= left.n > 0;
}

void
retained_on_store_failed(struct bridge *b)
{
    struct crossing *row;
    for (size_t at = 0; (row = map_next(&b->retained.table.rows, &at));) {
        if (row->way == CROSSED_IN && row->received_round >= b->retained.first_round)
            row->body = row->lamport = 0;
    }
    retained_reload(b);
}

/* ---- outgoing messages ---- */

void
retained_on_brought(struct bridge *b, const struct entry *e)
{
    struct crossing *row = find_outgoing_row(b, e->topic);
    if (!row || row->way == CROSSED_NEVER || crossing_outranks(row, e))
        return;
    if (row->way == CROSSED_OUT) { /* our change left while this one was being stored */
        note_contest(b, row, e->topic, e->body);
        note_crossing(b, row, e, CROSSED_IN);
    }
    row->lamport = e->lamport;
    row->stream  = e->mark.stream;
}

void
retained_on_read(struct bridge *b, struct item *item)
{
    struct crossing *row = find_outgoing_row(b, item->entry.topic);
    if (row && item->is_retained_copy)
        row->has_copy = true;
    else if (row)
        note_unsent_change(row, &item->entry);
}

void
retained_judge_outgoing(struct bridge *b, struct item *item)
{
    const struct entry *e   = &item->entry;
    struct crossing    *row = find_outgoing_row(b, e->topic);
    item->fate              = FATE_RETAIN;
    if (!row)
        return;
    bool has_bypassed = (e->live == 0 || e->lamport == row->lamport) && !item->is_retained_copy &&
                        headers_have_line(e->headers, STR(BYPASS_HEADER)) &&
                        row->body == crossing_hash(e->body);
    if (item->is_retained_copy) {
        if (e->lamport < row->lamport && row->body != 0 && row->way == CROSSED_OUT)
            item->fate = FATE_SKIP; /* a newer message has left since the copy was read */
    } else if (crossing_outranks(row, e)) {
        item->fate = FATE_PLAIN;
        row->body  = row->way == CROSSED_OUT ? 0 : row->body;
        add_owed(b, row, e->topic);
    } else if (e->lamport < row->unsent_lamport && item_has_missed_link(b, item)) {
        item->fate = FATE_SKIP;
    } else if (e->lamport <= b->retained.doubtful_stamp &&
               (row->way == CROSSED_NEVER || b->dialer.far.drops_repeats)) {
        add_owed(b, row, e->topic); /* an earlier run may have sent it, or cleared the topic */
    }
    tracef(TRACE_DEBUG, "bridge \"%s\": the retained message of '%.*s' is %s%s", bridge_name(b),
           STR_ARG(e->topic),
           item->fate == FATE_SKIP    ? "skipped"
           : item->fate == FATE_PLAIN ? "sent without its flag"
                                      : "sent",
           item->is_retained_copy ? ", as a copy" : "");
    if (item->fate != FATE_RETAIN)
        return;
    note_crossing(b, row, e, CROSSED_OUT);
    row->is_refused = false;
    /* The message or its copy has crossed while the disk was full (unstored.h).  A resend copies
     * no topic that is in the backlog, so the message then has to cross again. */
    if (has_bypassed && !b->position.is_resend_due)
        item->fate = FATE_SKIP;
}

void
retained_on_finished(struct bridge *b, const struct item *item, bool is_accepted)
{
    const struct entry *e   = &item->entry;
    struct crossing    *row = find_outgoing_row(b, e->topic);
    if (!row)
        return;
    row->has_copy &= !item->is_retained_copy;
    if (row->unsent.stream == e->mark.stream && row->unsent.seq == e->mark.seq)
        row->unsent = (struct mark){0};
    if (item->fate != FATE_RETAIN)
        return;
    row->is_refused = item->state == ITEM_DEAD;
    if (!is_accepted && e->live != 0) /* its stored copy would be skipped */
        retained_owe(b, e->topic);
    if (!is_accepted)
        return;
    /* If a rival has sent a newer message, the resend must not take this one for the topic's state.
     */
    if (row->way != CROSSED_OUT || !crossing_outranks(row, e) || has_unsent_change(b, row))
        row->accepted_round = b->retained.round;
    row->accepted_at = server_now(b->server);
    if (item->refusal_count > 0 && crossing_outranks(row, e)) /* a probe has overtaken it */
        retained_owe(b, e->topic);
    /* A Hearsay hub takes its own message for a loop, except after the loss of its disk.  The hub
     * has offered nothing, and so may have cleared the topic. */
    if (item->is_retained_copy && b->dialer.far.drops_repeats && bridge_has_brought(b, e))
        note_contest(b, row, e->topic, STR(""));
}

/* ---- this broker's retained messages ---- */

/* Will the reader of the log not bring this message any more? */
static bool
is_behind_reader(const struct bridge *b, const struct crossing *row, const struct entry *e)
{
    return e->live != 0 || vector_has(&b->position.cursor, e->mark) ||
           server_has_removed(b->server, e->mark) || server_has_closed_before(b->server, e->mark) ||
           (row->way == CROSSED_OUT && row->lamport == e->lamport && row->stream == e->mark.stream);
}

/* Would a message of this topic return to the place from which the bridge has brought it? */
static bool
is_two_way(struct bridge *b, struct str local_topic)
{
    const struct bridge_rule *in = bridge_rules_match(&b->settings->in, buf_str(&b->far_topic));
    return in && bridge_rule_map(in, buf_str(&b->far_topic), &b->topic) &&
           str_eq(buf_str(&b->topic), local_topic);
}

void
retained_load_outgoing(struct bridge *b, const struct entry *e)
{
    struct crossing *row = find_outgoing_row(b, e->topic);
    if (!row || e->live != 0 || crossing_outranks(row, e) || bridge_has_brought(b, e))
        return;
    if (!is_behind_reader(b, row, e)) {
        note_unsent_change(row, e);
        return;
    }
    if (crossing_yields_to(row, e)) {
        if (server_has_closed_before(b->server, e->mark) &&
            !vector_has(&b->position.cursor, e->mark))
            backlog_note_missed(b); /* no gap will tell the reader */
        else
            note_crossing(b, row, e, CROSSED_OUT);
    }
    /* With two runners, a message that has lost against this empty one may have crossed after it.
     * The resend leaves out cleared topics, and only a topic that also comes in gets an offer. */
    if (e->body.n == 0 && b->retained.has_rival && b->settings->resends_retained &&
        !is_two_way(b, e->topic))
        retained_owe(b, e->topic);
}

void
retained_load_incoming(struct bridge *b, const struct entry *e, uint32_t rule)
{
    const struct bridge_rule *in         = &b->settings->in.at[rule];
    const struct bridge_rule  back       = {.from = in->to, .to = in->from};
    bool                      is_foreign = !bridge_has_brought(b, e);
    if (!bridge_rule_map(&back, e->topic, &b->far_topic) ||
        bridge_rules_match(&b->settings->in, buf_str(&b->far_topic)) != in ||
        (is_foreign && e->body.n == 0 && b->position.inherited.n == 0))
        return;
    struct crossing *row = crossings_find_or_add(&b->retained.table, buf_str(&b->far_topic));
    row->is_foreign      = is_foreign;
    if (!row->is_foreign && !crossing_outranks(row, e) &&
        (row->way != CROSSED_IN || row->lamport == 0 || b->retained.has_rival))
        note_crossing(b, row, e, CROSSED_IN);
    else if (row->way == CROSSED_NEVER && row->unsent.seq == 0)
        row->body = crossing_hash(e->body);
}

/* Call this right after find_outgoing_row(). */
static bool
may_copy(struct bridge *b, const struct crossing *row, const struct entry *e)
{
    return !row->is_refused && !has_unsent_change(b, row) &&
           (bridge_has_brought(b, e) ? is_two_way(b, e->topic) : is_behind_reader(b, row, e));
}

void
retained_copy(struct bridge *b, const struct entry *e)
{
    const struct crossing *row   = find_outgoing_row(b, e->topic);
    uint32_t               first = b->retained.first_round;
    if (!row)
        return;
    /* A crossing on this connection settles the topic, unless a later change was lost in a gap. */
    bool is_settled = row->received_round >= first || row->accepted_round >= first;
    bool is_missed  = e->live == 0 && crossing_yields_to(row, e) && !bridge_has_brought(b, e);
    if ((!is_settled || is_missed) && may_copy(b, row, e))
        backlog_add_copy(b, e);
}

void
retained_pay(struct bridge *b, struct str local_topic, const struct entry *e)
{
    struct crossing *row = find_outgoing_row(b, local_topic);
    if (!row)
        return;
    const struct entry tombstone = {.mark    = {.stream = row->stream},
                                    .lamport = row->lamport,
                                    .wall    = server_wall(b->server),
                                    .topic   = local_topic,
                                    .headers = STR(RETAIN_HEADER)};
    row->is_owed                 = false;
    bool is_brought              = e && bridge_has_brought(b, e);
    /* A hub may have dropped our last message as a repeat.  Its own messages show if it has. */
    bool is_doubtful =
        b->dialer.far.drops_repeats && !is_brought && row->received_round < b->retained.first_round;
    bool has_crossed = !is_doubtful && row->body == crossing_hash(e ? e->body : STR(""));
    if (has_crossed || !limits_allow_retain(b))
        return;
    if (is_brought) { /* the far side would take it for a loop */
        note_contest(b, row, local_topic, e->body);
        note_crossing(b, row, e, CROSSED_IN);
    } else if (e ? may_copy(b, row, e) : !has_unsent_change(b, row)) {
        row->body = 0;
        backlog_add_copy(b, e ? e : &tombstone);
    }
}

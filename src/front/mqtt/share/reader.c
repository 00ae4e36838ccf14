/* reader.c - reads the log for a shared subscription, and gives each message to a member.
 *
 * The reader starts at the lowest position of the slots that are active at this broker (claims.h),
 * and sends the messages that the share's progress calls NEW or RETURNED.  When a slot becomes
 * active or a message is returned, the reader starts again.  For example, if it has read up to
 * message 20, and 12 and 15 are returned, it goes back to 12, sends only 12 and 15, and continues
 * normally at 21.
 *
 * Raising the progress for each message would be slow.  So the reader keeps its own vector, `read`,
 * and share_update_progress() adds that to the progress when somebody needs it.
 *
 * The server ties each reader of the log to a connection.  So the share's reader belongs to the
 * connection of one member, the owner.  When that connection ends or has no room, another member
 * becomes the owner. */
#include "base/hash.h"
#include "core/types/vector.h"
#include "front/calm.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/share/custody.h"
#include "front/mqtt/share/share_private.h"
#include "front/mqtt/share/workers.h"
#include "front/past.h"

/* ---- the position ---- */

/* Returns the reader's position as an lsn, or 0 if the engine cannot continue from an lsn. */
static uint64_t
reader_lsn(const struct mqtt_share *s)
{
    return server_partners(s->server) ? 0 : sub_lsn(s->reader.sub);
}

/* Finishes the returned messages that the reader has passed without finding them, because they are
 * no longer in the log. */
static bool
finish_missing(struct mqtt_share *s)
{
    const struct share_reader *r           = &s->reader;
    bool                       is_at_end   = reader_lsn(s) >= server_lsn(s->server);
    bool                       has_changed = false;
    LIST_EACH(at, &s->progress.listed)
    {
        const struct share_message *m = LIST_OF(at, struct share_message, link);
        if (m->state == PROGRESS_RETURNED && share_progress_slot_of(m->mark) & r->slots &&
            (vector_has(&r->read, m->mark) || (is_at_end && server_has(s->server, m->mark))))
            has_changed |= share_progress_finish(&s->progress, m->mark);
    }
    return has_changed;
}

/* A member that has been away may still have a stream that is retired here, and has yet to learn
 * how much of it is finished.  A member that never returns must not let the vectors grow for ever.
 */
static void
drop_retired_streams(struct mqtt_share *s)
{
    enum { TOLD_MS = 60000, KEPT_STREAMS_MAX = 1024 };
    bool is_told = server_calm_ms(s->server, CALM_UNREACHABLE | CALM_CATCHING_UP) >= TOLD_MS;
    for (uint32_t i = 0; i < s->progress.part_count; i++) {
        struct vector *read = &s->progress.part[i].read;
        if (is_told || read->count > KEPT_STREAMS_MAX)
            server_drop_retired(s->server, read, server_stamp(s->server));
    }
}

void
share_update_progress(struct mqtt_share *s)
{
    struct share_reader   *r      = &s->reader;
    struct share_progress *p      = &s->progress;
    struct vector          cursor = {0};
    uint64_t               stamp;
    if (!r->sub || r->slots == 0)
        return;
    /* The cursor also covers the messages of other topics, which no reader need scan again. */
    if (server_cursor(r->owner, r->sub, &cursor, &stamp))
        (void)!vector_merge(&r->read, &cursor);
    vector_fini(&cursor);
    share_progress_raise(p, r->slots, &r->read);
    if (!r->must_rewind && p->by_mark.count > p->held_count + p->done_count && finish_missing(s))
        share_on_progress(s);
    drop_retired_streams(s);
}

void
share_on_returned(struct mqtt_share *s, uint64_t slots)
{
    if (!(slots & s->claims.active))
        return;
    s->reader.must_rewind = true;
    share_schedule_step(s, 0);
}

/* ---- opening and closing the reader ---- */

void
share_close_reader(struct mqtt_share *s)
{
    struct share_reader *r = &s->reader;
    if (!r->sub)
        return;
    share_update_progress(s);
    r->lsn = r->slots != 0 ? reader_lsn(s) : 0;
    server_unsubscribe(r->owner, r->sub);
    r->sub   = NULL;
    r->owner = NULL;
}

bool
share_open_reader(struct mqtt_share *s, struct conn *c)
{
    struct share_reader  *r    = &s->reader;
    struct subscribe_args args = {
        .filter = &s->filter, .filter_count = 1, .from = FROM_LATEST, .is_early = true};
    struct sub *sub;
    if (r->owner != c)
        share_close_reader(s);
    share_update_progress(s);
    vector_init(&args.cursor);
    if (s->claims.active != 0 && !r->must_rewind && !r->sub && r->lsn > 0) {
        args.from = FROM_LSN;
        args.lsn  = r->lsn;
    } else if (s->claims.active != 0) {
        args.from         = FROM_CURSOR;
        args.cursor_stamp = server_stamp(s->server);
        args.ignores_gaps = true;
        share_progress_floor(&s->progress, s->claims.active, false, &args.cursor);
    }
    /* The new reader inherits the live messages that wait for the old one. */
    args.parked = r->sub ? server_park(c, r->sub) : 0;
    enum err e  = server_subscribe(c, &args, (uint64_t)(uintptr_t)s, &sub);
    if (e != ERR_OK && r->sub) { /* the old reader may be the one too many */
        server_unsubscribe(c, r->sub);
        args.parked = 0;
        e           = server_subscribe(c, &args, (uint64_t)(uintptr_t)s, &sub);
    }
    vector_fini(&args.cursor);
    vector_reset(&r->read);
    r->sub   = e == ERR_OK ? sub : NULL;
    r->owner = e == ERR_OK ? c : NULL;
    if (e != ERR_OK) {
        tracef(TRACE_WARN, "mqtt: %.*s has to wait: %s", STR_ARG(s->name),
               server_limit_text(c, LIMIT_SUBSCRIPTIONS));
        return false;
    }
    r->slots       = s->claims.active;
    r->must_rewind = false;
    return true;
}

/* Makes the member `to` the owner, unless the current owner has room, and rewinds the reader if
 * necessary.  The owner must be a connection that takes messages, or no event would tell the share
 * to continue.  It also needs the right to all messages, or the reader would skip some.  Returns
 * false if the share is left without a reader. */
static bool
prepare_reader(struct mqtt_share *s, const struct mqtt_session *to)
{
    const struct share_reader *r = &s->reader;
    if (!r->owner || (r->owner != to->conn &&
                      (!conn_has_room(r->owner) || !conn_may_join_share(r->owner, s->filter))))
        return share_open_reader(s, to->conn);
    return !r->must_rewind || share_open_reader(s, r->owner);
}

/* ---- messages ---- */

/* Returns the next member in turn that can take a message, or NULL, and sets *next to the index
 * after it.  A member with room in its output is preferred.  Failing that, a member with a full
 * output is chosen, which will have room when that output has been sent. */
static struct mqtt_session *
choose_member(struct mqtt_share *s, uint32_t *next)
{
    struct mqtt_session *chosen = NULL;
    for (uint32_t i = 0; i < s->count; i++) {
        uint32_t             at     = (s->next + i) % s->count;
        struct mqtt_session *member = s->member[at];
        if (!member->conn || !mqtt_is_ready_for_new(member->conn) ||
            !mqtt_has_quota_for_share(mqtt_conn_of(member)) ||
            !conn_may_join_share(member->conn, s->filter))
            continue;
        if (!chosen || conn_has_room(member->conn)) {
            *next  = (at + 1) % s->count;
            chosen = member;
        }
        if (conn_has_room(member->conn))
            break;
    }
    return chosen;
}

/* Is this broker to send the entry?  A live message cannot wait until its slot is active, so the
 * claim decides. */
static bool
is_to_send(const struct mqtt_share *s, const struct entry *e)
{
    if (e->gap_to != 0)
        return false;
    if (e->live != 0)
        return s->claims.own.slots == PROGRESS_ALL_SLOTS ||
               share_progress_slot_of((struct mark){hash64(e->origin), e->lamport}) &
                   s->claims.own.slots;
    if (!(share_progress_slot_of(e->mark) & s->reader.slots))
        return false;
    enum share_message_state state = share_progress_state_of(&s->progress, e->mark);
    bool                     is_older =
        s->proposed_at.ms != 0 && server_published_by(s->server, e) < (int64_t)s->proposed_at.ms;
    return (state == PROGRESS_NEW && !is_older && !server_is_superseded(s->server, e)) ||
           state == PROGRESS_RETURNED;
}

static void
send_to(struct mqtt_share *s, struct mqtt_session *to, const struct entry *e)
{
    const struct flight *f =
        mqtt_send_shared(to->conn, e, subscriptions_find(to->shared, s->name), s->number);
    if (e->live != 0)
        return;
    (void)!vector_raise(&s->reader.read, e->mark);
    /* Without a flight, no acknowledgement will follow.  A message that was returned is still
     * listed as unfinished, so it has to be finished here. */
    if (f)
        custody_hold(s, to, f);
    else if (share_progress_find(&s->progress, e->mark))
        share_progress_finish(&s->progress, e->mark);
    share_on_progress(s);
}

void
share_deliver(struct mqtt_share *s)
{
    struct mqtt_session *to;
    struct entry         e;
    uint32_t             next = 0;
    if (s->group_doubt_ticks > 0 && mqtt_work_has_group(s)) {
        s->group_doubt_ticks = 0;
        s->is_work           = true;
        share_close_reader(s);
        claims_update(s);
    }
    if (s->is_work) {
        for (uint32_t i = 0; i < s->count; i++)
            mqtt_work_request(s->member[i], s->name);
        return;
    }
    if (server_stop_phase(s->server) != STOP_NONE)
        return;
    if (s->claims.link_ups != share_link_ups(s->server))
        claims_update(s); /* the messages of a new peer may arrive before its status */
    if (s->claims.own.slots == 0 && claims_are_left_to_peer(s)) {
        share_close_reader(s); /* or else it would collect live messages that the peer delivers */
        return;
    }
    while ((to = choose_member(s, &next)) && prepare_reader(s, to) && s->reader.slots != 0 &&
           s->progress.held_count < CUSTODY_HELD_MAX &&
           server_pull(s->reader.owner, s->reader.sub, &e)) {
        if (!is_to_send(s, &e))
            continue;
        s->next = next;
        send_to(s, to, &e);
    }
}

void
mqtt_share_deliver(struct sub *sub)
{
    share_deliver((struct mqtt_share *)(uintptr_t)sub_ref(sub));
}

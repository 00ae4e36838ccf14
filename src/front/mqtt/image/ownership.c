#include "front/mqtt/image/ownership.h"

#include "base/check.h"
#include "core/types/session_copy.h"

enum { HEALED_TICKS = 10 }; /* time for the brokers to compare their records after a cut */

static void
enter(struct ownership *o, enum ownership_state next)
{
    static const uint8_t allowed[] = {
        [OWNED_NEW]       = 1 << OWNED_RESTORED | 1 << OWNED_AWAY | 1 << OWNED_CONNECTED,
        [OWNED_RESTORED]  = 1 << OWNED_RESTORED | 1 << OWNED_AWAY | 1 << OWNED_LENT,
        [OWNED_AWAY]      = 1 << OWNED_CONNECTED | 1 << OWNED_LENT,
        [OWNED_CONNECTED] = 1 << OWNED_AWAY,
        [OWNED_LENT]      = 1 << OWNED_AWAY | 1 << OWNED_LENT,
    };
    CHECK(allowed[o->state] >> next & 1);
    o->state = next;
}

static void
load_image(struct ownership *o, const struct session_image *image, enum ownership_state next)
{
    enter(o, next);
    if (image->flags & SESSION_LENT)
        enter(o, OWNED_LENT);
    o->stamp     = image->stamp;
    o->owner     = image->owner;
    o->has_moved = image->flags & SESSION_MOVED;
}

/* ---- connections ---- */

static void
accept_connection(struct ownership *o, const struct ownership_fact *f)
{
    o->has_older_id = o->state != OWNED_NEW;
    enter(o, OWNED_CONNECTED);
    o->stamp             = f->stamp;
    o->owner             = mqtt_owner_of(f->user);
    o->in_partition      = f->in_partition;
    o->healed_tick_count = 0;
    if (o->rival == RIVAL_NEWER) /* this connection is the latest, whatever the records said */
        o->rival = RIVAL_OLDER;
}

bool
ownership_ended_unawares(const struct ownership *o)
{
    return o->rival == RIVAL_ENDED && o->in_partition && o->has_older_id && o->state != OWNED_LENT;
}

static enum ownership_decision
end_connection(struct ownership *o, bool has_spoken)
{
    enter(o, OWNED_AWAY);
    if ((o->rival == RIVAL_NEWER && has_spoken) || ownership_ended_unawares(o))
        return DO_RECLAIM;
    return o->rival == RIVAL_NEWER && o->in_partition ? DO_EXPECT_LOSS : DO_NOTHING;
}

static enum ownership_decision
answer_take(struct ownership *o, const struct ownership_fact *f)
{
    bool is_connected = o->state == OWNED_CONNECTED;
    if ((is_connected || o->state == OWNED_AWAY) && o->stamp >= f->stamp)
        return DO_REFUSE;
    /* Could the client have connected here after the other broker had sent its request?  That would
     * be known if every broker had answered when the client connected. */
    bool is_doubtful =
        is_connected ? f->take.is_in_doubt : f->take.is_destructive && o->in_partition;
    if (is_doubtful && o->state != OWNED_LENT && f->take.confirmed_against != o->stamp)
        return DO_ASK_BACK;
    if (is_connected && o->rival == RIVAL_ENDED) /* the client is elsewhere, so the end counts */
        o->in_partition = false;
    return DO_HAND_OVER;
}

/* ---- rivals ---- */

bool
ownership_is_ordered_by_stamp(const struct ownership *o, const struct session_image *record)
{
    return record->stamp > 0 && (o->has_moved || record->stamp != o->stamp);
}

static enum rival
judge_record(const struct ownership *o, const struct ownership_fact *f)
{
    if (f->record.has_ended)
        return RIVAL_ENDED;
    if (o->state == OWNED_LENT)
        return RIVAL_NONE;
    /* A record without a stamp comes from the session's first broker, or from an older release.
     * Its own time counts instead, unless the session has since left that broker. */
    bool     has_stamp = ownership_is_ordered_by_stamp(o, f->image);
    uint64_t stamp     = has_stamp ? f->image->stamp : o->has_moved ? 0 : f->record.lamport;
    int      order     = session_copy_compare((struct session_copy){HANDOVER_SESSION, stamp, 0},
                                              (struct session_copy){HANDOVER_SESSION, o->stamp, 0});
    if (order > 0)
        return RIVAL_NEWER;
    return (has_stamp ? order < 0 : o->state == OWNED_CONNECTED) ? RIVAL_OLDER : RIVAL_NONE;
}

/* A row that loses against news without a stamp may be of the same connection as its rival: it has
 * come with a backup, or with a copy of the rival's disk.  The row then gives up its stamp, so that
 * every other state of that connection outranks it. */
static enum ownership_decision
note_rival(struct ownership *o, const struct ownership_fact *f)
{
    enum rival verdict = judge_record(o, f), before = o->rival;
    if (verdict == RIVAL_NONE || verdict < before)
        return DO_NOTHING;
    o->rival = verdict;
    if (verdict == RIVAL_NEWER && !ownership_is_ordered_by_stamp(o, f->image) &&
        o->state == OWNED_RESTORED)
        o->stamp = 0;
    if (o->state == OWNED_CONNECTED)
        return DO_LISTEN;
    return verdict == RIVAL_NEWER && before != RIVAL_NEWER && f->record.was_forked ? DO_EXPECT_LOSS
                                                                                   : DO_NOTHING;
}

/* The news is of the same connection as the row, so only its progress can make it the better copy.
 * The row then gives up its stamp, as in note_rival(). */
static void
note_old_disk(struct ownership *o, const struct ownership_fact *f)
{
    const struct session_copy news = {HANDOVER_SESSION, o->stamp, f->record.lamport};
    const struct session_copy row  = {HANDOVER_SESSION, o->stamp, f->record.disk_stamp};
    if (o->state != OWNED_RESTORED || session_copy_compare(news, row) <= 0)
        return;
    o->stamp = 0;
    o->rival = f->record.has_ended || o->rival == RIVAL_ENDED ? RIVAL_ENDED : RIVAL_NEWER;
}

/* This broker keeps the session, and answers the rival with a record that has the stamp. */
static enum ownership_decision
overrule_rival(struct ownership *o)
{
    bool has_ended = o->rival == RIVAL_ENDED; /* a key that has ended cannot be used again */
    o->rival       = RIVAL_NONE;
    o->has_moved   = true;
    o->has_older_id &= !has_ended;
    return has_ended ? DO_RENEW_ID : DO_REWRITE;
}

static enum ownership_decision
review_rival(struct ownership *o, bool has_spoken)
{
    bool has_ended = o->rival == RIVAL_ENDED;
    if (o->rival == RIVAL_NONE)
        return DO_NOTHING;
    if (o->rival == RIVAL_OLDER)
        return overrule_rival(o);
    if (o->state == OWNED_CONNECTED && !has_spoken)
        return DO_NOTHING;
    if (ownership_ended_unawares(o))
        return DO_RECLAIM;
    if (o->state == OWNED_CONNECTED)
        return has_ended ? DO_CLOSE : DO_RECLAIM;
    o->rival = RIVAL_NONE;
    enter(o, OWNED_LENT);
    return has_ended ? DO_DROP : DO_YIELD;
}

static void
count_healed_tick(struct ownership *o, enum cluster_contact contact)
{
    if (contact == CONTACT_PARTIAL)
        o->healed_tick_count = 0;
    else if (o->healed_tick_count < HEALED_TICKS)
        o->healed_tick_count++;
    else if (contact == CONTACT_CURRENT && o->rival == RIVAL_NONE)
        o->in_partition = false;
}

/* ---- the step ---- */

enum ownership_decision
ownership_step(struct ownership *o, const struct ownership_fact *fact)
{
    switch (fact->kind) {
    case ON_RESTORE:
        load_image(o, fact->image, OWNED_RESTORED);
        break;
    case ON_LOAD:
        load_image(o, fact->image, OWNED_AWAY);
        o->stamp = fact->stamp;
        break;
    case ON_ARRIVAL:
        enter(o, OWNED_AWAY);
        o->stamp = fact->stamp;
        break;
    case ON_MERGE:
        o->has_moved = true;
        break;
    case ON_WANTED:
        if (o->state == OWNED_RESTORED)
            enter(o, OWNED_AWAY);
        break;
    case ON_CONNECT:
        accept_connection(o, fact);
        break;
    case ON_DISCONNECT:
        return end_connection(o, fact->has_spoken);
    case ON_TAKE:
        return answer_take(o, fact);
    case ON_GIVEN:
        if (o->state == OWNED_LENT)
            break;
        enter(o, OWNED_LENT);
        return DO_LEND;
    case ON_RECORD:
        return note_rival(o, fact);
    case ON_OLD_DISK:
        note_old_disk(o, fact);
        break;
    case ON_REVIEW:
        return review_rival(o, fact->has_spoken);
    case ON_RECLAIMED:
        o->stamp = fact->stamp > o->stamp ? fact->stamp : o->stamp;
        return overrule_rival(o);
    case ON_TICK:
        count_healed_tick(o, fact->contact);
        break;
    }
    return DO_NOTHING;
}

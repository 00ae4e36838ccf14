/* broker_records.c - when the broker compares its records with peers, and what members support.
 *
 * The first half passes link, frame and disk events to compare.h.  The second half answers whether
 * a feature may be used in a cluster that mixes releases, from the capabilities in each member's
 * HELLO. */
#include "core/broker_part.h"

#include "core/broker_deletions.h"
#include "core/types/types_record.h"
#include "core/types/types_replaced.h"

void
records_link_up(struct broker *b, uint32_t link)
{
    const struct link *l  = &b->link[link];
    b->release[l->member] = (struct release){l->nonce, l->capabilities};
    if (l->capabilities & CAN_RECORDS)
        compare_link_up(&b->compare, link, l->capabilities & CAN_NEWCOMER);
}

void
records_frame(struct broker *b, uint32_t link, const struct frame *f)
{
    const struct intake in = broker_intake(b);
    if (!record_set_is_valid(&f->records))
        link_refuse(b, link, REFUSE_PROTOCOL);
    else if (f->kind == FRAME_SUMS)
        compare_on_sums(&b->compare, &in, link, &f->records);
    else
        compare_on_records(&b->compare, &in, link, &f->records);
}

static bool
has_record(const struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (topic_is_internal(b->msg[i].topic))
            return true;
    return false;
}

void
records_on_push(struct broker *b, uint32_t link, const struct batch *batch)
{
    if (gossip_has_offers(&b->gossip) && has_record(batch))
        compare_on_held_record(&b->compare, link, b->now);
}

static void
raise_gone_stamp(struct broker *b, uint64_t stamp)
{
    if (stamp > b->gone_stamp)
        b->gone_stamp = stamp;
}

void
records_retained(struct broker *b, const struct retained *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        raise_gone_stamp(b, r->floor[i].stamp);
}

/* Returns true if the batch has a record that may have been deleted long ago.  If retention has
 * already removed the deleting message, the record would come back, so the broker must compare its
 * records with its peers. */
static bool
has_late_record(const struct broker *b, const struct pending *p)
{
    const struct batch *it = p->batch;
    if (p->commit.kind == COMMIT_LATEST) /* the store skips its records */
        return false;
    /* A repair counts too, since it applies the records of which the broker had only digests. */
    return it && (p->pulled || it->lamport_first <= b->gone_stamp) && has_record(it);
}

/* Returns true if the commit has left a hole in the log, which may hide a record.  A digest is such
 * a hole too: it has no topic, and retention may remove the message before its text is fetched. */
static bool
may_hide_record(const struct pending *p)
{
    return p->gaps || (p->commit.kind == COMMIT_BATCH && !p->own &&
                       batch_unreplaced_digest_count(p->batch) > 0);
}

void
records_persisted(struct broker *b, const struct pending *p, enum err err)
{
    const struct intake in = broker_intake(b);
    for (uint32_t i = 0; err == ERR_OK && p->gaps && i < p->gaps->count; i++)
        raise_gone_stamp(b, batch_stamp(p->gaps->at[i]));
    if (p->commit.kind == COMMIT_RECORDS)
        compare_persisted(&b->compare, &in, err);
    else if (err == ERR_OK && (may_hide_record(p) || has_late_record(b, p)))
        compare_schedule_soon(&b->compare, b->now);
}

bool
broker_has_met_member(const struct broker *b, uint8_t slot)
{
    const struct roster_member *m = roster_member(&b->roster, slot);
    return m && b->release[slot].nonce != 0 && b->release[slot].nonce == m->nonce;
}

uint32_t
broker_member_capabilities(const struct broker *b, uint8_t slot)
{
    return b->release[slot].capabilities;
}

/* Returns true if the member has all the capabilities in `what`.  An instance that never had a link
 * with this broker is assumed to have them, since other members do not pass capabilities on. */
static bool
member_can(const struct broker *b, uint8_t slot, uint32_t what)
{
    return !broker_has_met_member(b, slot) || (b->release[slot].capabilities & what) == what;
}

bool
broker_knows_records(const struct broker *b, uint8_t slot)
{
    return member_can(b, slot, CAN_RECORDS);
}

bool
broker_knows_shares(const struct broker *b, uint8_t slot)
{
    return member_can(b, slot, CAN_SHARE);
}

bool
broker_knows_inquiries(const struct broker *b, uint8_t slot)
{
    return member_can(b, slot, CAN_INQUIRY);
}

bool
broker_knows_deletions(const struct broker *b, uint8_t slot)
{
    return member_can(b, slot, CAN_ERASE);
}

bool
broker_knows_deletion_kinds(const struct broker *b, uint8_t slot)
{
    return member_can(b, slot, CAN_KINDS);
}

bool
broker_takes_long(const struct broker *b, uint8_t slot)
{
    return member_can(b, slot, CAN_PART | CAN_LONG);
}

static bool
all_reachable_can(const struct broker *b, struct mono now, uint32_t what)
{
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++)
        if (b->release[slot].nonce != 0 && !member_can(b, (uint8_t)slot, what) &&
            (roster_reachable(&b->roster, now) | roster_linked(&b->roster)) & 1u << slot)
            return false;
    return true;
}

bool
broker_may_record(const struct broker *b, struct mono now)
{
    return all_reachable_can(b, now, CAN_RECORDS);
}

bool
broker_may_take(const struct broker *b, struct mono now)
{
    return all_reachable_can(b, now, CAN_RECORDS | CAN_TAKE);
}

bool
broker_may_group(const struct broker *b, struct mono now)
{
    return all_reachable_can(b, now, CAN_RECORDS | CAN_GROUP);
}

bool
broker_all_know_runs(const struct broker *b, struct mono now)
{
    return all_reachable_can(b, now, CAN_RUNS);
}

bool
broker_may_defer(const struct broker *b, struct mono now)
{
    return all_reachable_can(b, now, CAN_DEFER);
}

bool
broker_may_restrict(const struct broker *b, struct mono now)
{
    return all_reachable_can(b, now, CAN_RECORDS | CAN_USERS);
}

static bool
all_members_can(const struct broker *b, uint32_t what)
{
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++)
        if (!member_can(b, (uint8_t)slot, what))
            return false;
    return true;
}

bool
broker_may_deny(const struct broker *b)
{
    return all_members_can(b, CAN_DENY);
}

bool
broker_may_alarm(const struct broker *b)
{
    return all_members_can(b, CAN_ALARMS);
}

#include "core/log/deferral.h"

#include "core/log/batch.h"

static size_t
find_bytes_max(const struct deferral *d)
{
    return d->is_disk_scarce ? DEFERRED_SCARCE_BYTES_MAX : DEFERRED_BYTES_MAX;
}

/* Subscribers read a digest-only message from the disk, so such a batch has to be there. */
static bool
has_all_texts(const struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (b->msg[i].flags != 0)
            return false;
    return true;
}

static void
add_ceiling(struct commits *c, struct out *out, struct stamp_ceiling ceiling)
{
    commits_add(c, out,
                &(struct pending){.commit      = {.kind = COMMIT_CEILING, .ceiling = ceiling},
                                  .is_deferred = true});
}

bool
deferral_admit(struct deferral *d, struct commits *c, struct out *out, const struct batch *b)
{
    if (!d->is_allowed)
        return false;
    if (batch_stamp(b) + CEILING_STEP / 2 > d->next_ceiling) {
        d->next_ceiling = batch_stamp(b) + CEILING_STEP;
        add_ceiling(c, out, (struct stamp_ceiling){d->next_ceiling, true});
    }
    /* The first batch of a stream is urgent, so that the disk knows every visible stream. */
    return batch_stamp(b) < d->ceiling && b->first > 1 && !batch_is_long(b) && has_all_texts(b) &&
           c->bytes + batch_bytes(b) <= find_bytes_max(d) && c->count < DEFERRED_COMMITS_MAX;
}

void
deferral_on_ceiling(struct deferral *d, const struct commit *commit, enum err err)
{
    if (!commit->ceiling.is_open)
        return;
    if (err == ERR_OK)
        d->ceiling = commit->ceiling.stamp;
    else
        d->next_ceiling = d->ceiling;
}

void
deferral_close(struct deferral *d, struct commits *c, struct out *out, struct stamp_ceiling last)
{
    if (d->next_ceiling == 0)
        return;
    add_ceiling(c, out, last);
    commits_flush(c, out);
    d->next_ceiling = 0;
}

/* Returns the time from which deferred messages have a commit to spend. */
static struct mono
find_next_credit(const struct deferral *d)
{
    uint64_t ahead_ms = (SAVED_COMMITS_MAX - 1) * d->interval_ms;
    return (struct mono){d->refilled_at.ms > ahead_ms ? d->refilled_at.ms - ahead_ms : 0};
}

struct mono
deferral_deadline(const struct deferral *d, const struct commits *c)
{
    if (c->waiting == 0)
        return MONO_NEVER;
    if (!d->is_allowed || c->waiting_bytes >= find_bytes_max(d) / 2 ||
        c->waiting >= DEFERRED_COMMITS_MAX / 2)
        return c->now;
    if (c->waiting < c->count) /* the store is busy, and its answer brings another turn */
        return MONO_NEVER;
    struct mono overdue = mono_after(c->ring[c->first].arrived, d->interval_ms);
    return c->waiting_bytes > 0 ? mono_min(overdue, find_next_credit(d)) : overdue;
}

void
deferral_commit(struct deferral *d, struct commits *c, struct out *out)
{
    if (c->waiting_bytes > 0 && mono_reached(c->now, find_next_credit(d))) {
        struct mono from = mono_reached(c->now, d->refilled_at) ? c->now : d->refilled_at;
        d->refilled_at   = mono_after(from, d->interval_ms);
    }
    commits_flush(c, out);
}

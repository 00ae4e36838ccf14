#include "core/delivery/place.h"

#include "base/blob.h"
#include "base/check.h"

void
place_init(struct place *p)
{
    *p = (struct place){0};
    seen_init(&p->seen);
}

void
place_fini(struct place *p)
{
    blob_drop(p->filters);
    seen_fini(&p->seen);
    place_init(p);
}

/* Does the next thing that it is delivered lie in the log, at its lsn? */
static bool
is_plain(const struct session *s)
{
    return s->state == SESSION_BEHIND && !s->page && s->lsn > 0 && s->until == 0 &&
           s->gone.count == 0 && !session_has_live(s) && s->retired_at == SESSION_NAMED_ALL &&
           list_is_empty(&s->wants_disk);
}

static void
keep_filters(struct place *p, const struct session *s)
{
    if (p->filters == s->filters)
        return;
    blob_drop(p->filters);
    blob_keep(s->filters);
    p->filters = s->filters;
}

bool
place_take(struct place *p, struct sessions *all, const struct session *s, const struct journal *j)
{
    bool at_head = s->state == SESSION_HEAD;
    p->is_early  = s->is_early;
    p->live      = at_head ? session_next_live(all, s) : 0;
    if (p->live > 0) {
        keep_filters(p, s);
        return true;
    }
    at_head = at_head && !session_has_live(s);
    if ((!at_head && !is_plain(s)) || s->seen.more.count > PLACE_STREAMS_MAX)
        return false;
    seen_copy(&p->seen, &s->seen);
    p->lsn   = s->lsn;
    p->stamp = s->stamp;
    if (at_head) {
        p->lsn   = session_end_lsn(s, j) + 1;
        p->stamp = s->stamp > session_end_stamp(s, j) ? s->stamp : session_end_stamp(s, j);
        seen_share(&p->seen, sessions_below(all, j, p->lsn));
    }
    keep_filters(p, s);
    return true;
}

/* What is live has odd ones. */
uint64_t
place_number(const struct place *p)
{
    return p->live > 0 ? p->live << 1 | 1 : p->lsn << 1;
}

uint64_t
place_number_of(const struct sessions *all, const struct session *s)
{
    uint64_t live = s->state == SESSION_HEAD ? session_next_live(all, s) : 0;
    if (live > 0)
        return live << 1 | 1;
    return s->state == SESSION_BEHIND ? s->lsn << 1 : 0;
}

bool
place_is(const struct place *p, const struct sessions *all, const struct session *s)
{
    if (p->is_early != s->is_early)
        return false;
    if (p->live > 0)
        return s->state == SESSION_HEAD && p->live == session_next_live(all, s) &&
               filters_are_same(p->filters, s->filters);
    return p->filters && p->lsn == s->lsn && p->stamp == s->stamp && is_plain(s) &&
           seen_is_same(&p->seen, &s->seen) && filters_are_same(p->filters, s->filters);
}

void
place_move(struct sessions *all, struct session *s, const struct place *to, uint32_t deliveries)
{
    list_remove(&s->stalled);
    if (s->state == SESSION_HEAD) {
        session_skip_live(all, s, deliveries);
        return;
    }
    seen_copy(&s->seen, &to->seen);
    s->lsn   = to->lsn;
    s->stamp = to->stamp;
    all->deliveries += deliveries;
}

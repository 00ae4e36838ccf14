#include "core/takeover/overdue.h"

bool
overdue_note(struct overdue *o, const struct journal *j, uint64_t stream, struct mono now,
             uint64_t wait_ms)
{
    const struct stream *s         = journal_find(j, stream);
    const struct mark    visible   = {stream, s ? s->visible : 0};
    bool                 is_coming = s && (s->held > s->visible || !list_is_empty(&s->lacking));
    for (const struct overdue_wait *w = o->wait; w < o->wait + OVERDUE_MAX; w++)
        if (w->visible.stream == stream && w->visible.seq == visible.seq)
            return !is_coming && mono_reached(now, w->until);
    o->wait[o->next++ % OVERDUE_MAX] = (struct overdue_wait){visible, mono_after(now, wait_ms)};
    return false;
}

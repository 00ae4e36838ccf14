#include "history/series/heirs.h"

struct walk {
    const struct renames *all;
    heir_visitor         *visit;
    void                 *ctx;
};

static void visit_heirs(const struct walk *w, struct series_part part, int depth);

/* Returns the times that the rename leaves to others. */
static struct span
follow_rename(const struct walk *w, const struct rename *r, struct series_part part, int depth)
{
    if (!r || r->state != RENAME_WORKS || part.times.from >= r->until_ms)
        return part.times;
    const struct series_part heir = {{r->to.topic, r->to.field.p ? r->to.field : part.name.field},
                                     {part.times.from, time_min(part.times.until, r->until_ms)}};
    w->visit(w->ctx, heir.name);
    visit_heirs(w, heir, depth + 1);
    return (struct span){heir.times.until, part.times.until};
}

static void
visit_heirs(const struct walk *w, struct series_part part, int depth)
{
    if (span_is_empty(part.times) || depth > RENAME_CHAIN_MAX ||
        !renames_concern(w->all, part.name.topic))
        return;
    if (!part.name.field.p) {
        for (const struct rename *r = w->all->at; r < w->all->at + w->all->count; r++)
            if (str_eq(r->from.topic, part.name.topic))
                follow_rename(w, r, part, depth);
        return;
    }
    /* The field's rename wins over that of its topic. */
    part.times = follow_rename(w, renames_find(w->all, part.name), part, depth);
    if (!span_is_empty(part.times))
        follow_rename(w, renames_find(w->all, (struct series_name){.topic = part.name.topic}), part,
                      depth);
}

void
heirs_visit(const struct renames *all, struct series_part part, heir_visitor *visit, void *ctx)
{
    visit_heirs(&(struct walk){all, visit, ctx}, part, 0);
}

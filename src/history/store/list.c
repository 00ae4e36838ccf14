/* list.c - lists the series. */
#include "history/store/keeper.h"

#include "core/topics/filter.h"

static bool
is_chosen(const struct topic_choice *topics, const struct kept_topic *t)
{
    return filter_match(topics->filter, t->name) && t->rule.is_counted &&
           !repair_is_due(t, SPAN_ALL) && topics->allows(topics->ctx, t->name);
}

enum err
statistics_list(struct statistics *st, const struct topic_choice *topics, struct str from,
                statistics_lister *visit, void *ctx)
{
    if (!st->db)
        return st->failure;
    sqlite3_stmt *q = st->sql[SERIES_FROM];
    keeper_bind_text(q, 1, from);
    while (keeper_next(st, q)) {
        const struct kept_series *s = catalog_by_id(st, sqlite3_column_int64(q, 0));
        if (s && is_chosen(topics, s->topic) &&
            !visit(ctx, s->topic->name, s->field,
                   span_common(series_days(s), (struct span){st->state.kept_from_ms, FAR_MS})))
            break;
    }
    sqlite3_reset(q);
    return keeper_settle(st);
}

/* rules.h - what the operator says of topics: whether they are stored (docs/reference/LIVE.md), and
 * when their messages expire (types_expiry.h).
 *
 * A rule is a filter and what holds for the topics that it matches.  Of several that match the
 * last counts.  A topic that none matches is stored, and its messages never expire; so are those of
 * the brokers' own (types_record.h). */
#ifndef CORE_TOPICS_RULES_H
#define CORE_TOPICS_RULES_H

#include "base/buf.h"
#include "core/topics/subs.h"
#include "core/types/types.h"
#include "core/types/types_retained.h"

/* Does not move, as its subs do not. */
struct rules {
    struct topic_rule *at; /* the filters lie behind them */
    uint32_t           count;
    struct subs        subs; /* whose subscribers are the rules */
    struct subs_hits   hits;
    struct buf         headers;
};

/* At most TOPIC_RULES_MAX, of valid filters; copied. */
void rules_init(struct rules *r, const struct topic_rule *rule, uint32_t count);
void rules_fini(struct rules *r);
bool rules_apply_some(struct rules *r, struct msg *m);
/* What holds for this topic; never NULL. */
const struct topic_rule *rules_find(struct rules *r, struct str topic);
/* Is what is published stored?  Where there are rules, its headers may say when it expires from now
 * on: borrowed until the next call. */
static inline bool
rules_apply(struct rules *r, struct msg *m)
{
    return r->count == 0 || rules_apply_some(r, m);
}

#endif

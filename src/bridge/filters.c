#include "bridge/filters.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"

enum { SUBSCRIPTION_ID_MAX = (1 << 28) - 1 };

/* Writes the narrowest filter that covers two overlapping ones. */
static void
join_filters(struct str a, struct str b, struct buf *out)
{
    for (bool a_has_more = true, b_has_more = true; a_has_more || b_has_more;) {
        if (!a_has_more || !b_has_more || filter_level_is(a, '#') || filter_level_is(b, '#')) {
            buf_sayf(out, "#");
            return;
        }
        struct str of_a = filter_level(&a, &a_has_more), of_b = filter_level(&b, &b_has_more);
        buf_sayf(out, "%.*s%s", STR_ARG(str_eq(of_a, of_b) ? of_a : STR("+")),
                 a_has_more || b_has_more ? "/" : "");
    }
}

static bool
should_merge(struct str a, struct str b, enum filters_merge merge)
{
    return merge != MERGE_NOTHING && filter_overlaps(a, b) &&
           (merge == MERGE_OVERLAPPING || filter_covers(a, b) || filter_covers(b, a));
}

static void
add_rule(struct bridge_filters *all, const struct bridge_rule *rule, enum filters_merge merge)
{
    struct bridge_filter added = {.qos = rule->qos < 2 ? rule->qos : 2};
    CHECK(buf_add(&added.text, rule->from) == ERR_OK);
    for (uint32_t i = 0; i < all->count;) {
        struct bridge_filter *other = &all->at[i++];
        if (!should_merge(buf_str(&added.text), buf_str(&other->text), merge))
            continue;
        struct bridge_filter joint = {.qos       = added.qos > other->qos ? added.qos : other->qos,
                                      .is_merged = true};
        join_filters(buf_str(&added.text), buf_str(&other->text), &joint.text);
        buf_fini(&added.text);
        buf_fini(&other->text);
        added  = joint;
        *other = all->at[--all->count];
        i      = 0; /* the wider filter may overlap earlier ones */
    }
    all->at[all->count++] = added;
}

void
bridge_filters_choose(struct bridge_filters *all, const struct bridge_rules *rules,
                      enum filters_merge merge)
{
    *all = (struct bridge_filters){.at = mem_new((rules->count + 1) * sizeof *all->at)};
    for (uint32_t i = 0; i < rules->count; i++)
        add_rule(all, &rules->at[i], merge);
    /* A session outlives a reload, so an identifier must not depend on the order of the rules. */
    for (struct bridge_filter *a = all->at; a < all->at + all->count; a++)
        for (struct bridge_filter *b = all->at; b < a; b++)
            if (filter_overlaps(buf_str(&a->text), buf_str(&b->text))) {
                a->id = (uint32_t)(hash64(buf_str(&a->text)) % SUBSCRIPTION_ID_MAX) + 1;
                b->id = (uint32_t)(hash64(buf_str(&b->text)) % SUBSCRIPTION_ID_MAX) + 1;
            }
}

void
bridge_filters_free(struct bridge_filters *all)
{
    for (uint32_t i = 0; i < all->count; i++)
        buf_fini(&all->at[i].text);
    mem_free(all->at);
    *all = (struct bridge_filters){0};
}

#include "jetstream/ordering.h"

#include "core/topics/filter.h"
#include "front/groups.h"

static void
list_groups(struct js_ordering *o, const struct server *s)
{
    size_t at = 0;
    buf_reset(&o->groups);
    for (const struct group *g; (g = groups_next(server_groups(s), &at));) {
        const uint64_t id = group_id(g);
        if (group_options_of(g)->ordered_by > 0)
            buf_append(&o->groups, (struct str){(const uint8_t *)&id, sizeof id});
    }
    o->is_current = true;
}

static bool
may_share_first_level(struct str filter, struct str topic)
{
    const struct str level = str_take_until(&filter, '/');
    return str_eq(level, str_take_until(&topic, '/')) || str_eq(level, STR("+")) ||
           str_eq(level, STR("#"));
}

/* Two topics of one key have the same first level, so both get the same number of levels here, even
 * if a further group reads only one of them. */
uint64_t
js_ordering_key(struct js_ordering *o, const struct server *s, struct str topic)
{
    uint64_t levels  = UINT64_MAX;
    bool     is_read = false;
    if (!o->is_current)
        list_groups(o, s);
    const uint64_t *id = (const void *)o->groups.p;
    for (size_t i = 0; i < o->groups.n / sizeof *id; i++) {
        const struct group *g = groups_find_by_id(server_groups(s), id[i]);
        struct str          filter[FILTERS_MAX];
        if (!g) /* it was removed in this turn */
            continue;
        for (uint32_t k = group_split_filter(g, filter); k-- > 0;) {
            if (!may_share_first_level(filter[k], topic))
                continue;
            is_read |= filter_match(filter[k], topic);
            if (group_options_of(g)->ordered_by < levels)
                levels = group_options_of(g)->ordered_by;
        }
    }
    return is_read ? ordering_key_of_topic(topic, levels) : 0;
}

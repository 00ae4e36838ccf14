#include "cli/mosquitto/rules.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"

enum { RULES_MAX = 2 * USER_FILTERS_MAX };

bool
rules_has_placeholder(const char *filter)
{
    return strstr(filter, "%u") || strstr(filter, "%c");
}

/* A name may be any text, so only the levels before the first '%' can tell two filters apart. */
static bool
may_overlap(const char *a, const char *b)
{
    struct str x = str_of(a), y = str_of(b);
    if (!rules_has_placeholder(a) && !rules_has_placeholder(b))
        return filter_overlaps(x, y);
    for (bool x_more = true, y_more = true; x_more && y_more;) {
        struct str p = filter_level(&x, &x_more), q = filter_level(&y, &y_more);
        if (str_index(p, '%') < p.n || str_index(q, '%') < q.n)
            break;
        if (filter_is_literal(p) && filter_is_literal(q) && !str_eq(p, q))
            return false;
    }
    return true;
}

void
rules_append(struct ordered_rules *r, struct ordered_rule rule)
{
    /* A name with '/' moves a rule with a placeholder out of a filter that seems to cover it. */
    bool may_be_void = rule.allows || !rules_has_placeholder(rule.filter);
    for (unsigned i = 0; may_be_void && i < r->count; i++)
        if (r->rule[i].allows != rule.allows &&
            filter_covers(str_of(r->rule[i].filter), str_of(rule.filter)))
            return;
    if (r->count == RULES_MAX) {
        r->has_overflowed = true;
        return;
    }
    r->rule             = mem_resize(r->rule, (r->count + 1) * sizeof *r->rule);
    r->rule[r->count++] = rule;
}

/* A list may get one filter too many, which mosquitto_users_finish() reports. */
static void
add_once(struct user_filters *list, const char *filter)
{
    for (unsigned i = 0; i < list->count; i++)
        if (strcmp(list->at[i], filter) == 0)
            return;
    if (list->count <= USER_FILTERS_MAX)
        user_filters_add(list, filter);
}

/* Returns the filter of an allow rule in [from, to) that overlaps `filter`, or NULL. */
static const char *
find_overlapping_allow(const struct ordered_rules *r, unsigned from, unsigned to,
                       const char *filter)
{
    for (unsigned i = from; i < to; i++)
        if (r->rule[i].allows && may_overlap(r->rule[i].filter, filter))
            return r->rule[i].filter;
    return NULL;
}

/* Mosquitto never delivers a client's message on these topics, whatever the rules say. */
static bool
is_reserved(struct str filter, enum user_list list)
{
    return str_starts(filter, STR("$share")) || str_starts(filter, STR("$CONTROL/")) ||
           (list == USER_PUBLISH && str_starts(filter, STR("$SYS")));
}

void
rules_resolve(struct findings *f, struct ordered_rules *r, struct user_change *user,
              enum user_list list)
{
    struct user_filters *denied =
        &user->may[list == USER_PUBLISH ? USER_DENY_PUBLISH : USER_DENY_SUBSCRIBE];
    if (r->has_overflowed)
        findings_add_error(f, r->rule[r->count - 1].at,
                           "'%s' has more than %d rules: join some with + or #", user->name,
                           RULES_MAX);
    for (unsigned i = 0; i < r->count; i++) {
        const struct ordered_rule *rule = &r->rule[i];
        CHECK(rule->filter);
        if (rule->allows) {
            /* To Mosquitto, Hearsay's wildcard for '$' topics is an ordinary level. */
            if (!is_reserved(str_of(rule->filter), list) &&
                strcmp(rule->filter, FILTER_DOLLAR_TOPICS) != 0)
                add_once(&user->may[list], rule->filter);
            continue;
        }
        const char *earlier = find_overlapping_allow(r, 0, i, rule->filter);
        if (earlier && !find_overlapping_allow(r, i + 1, r->count, rule->filter))
            continue;
        add_once(denied, rule->filter);
        if (earlier)
            findings_add_gap(
                f, rule->at,
                "a deny rule has no exceptions here, so '%s' may not %s '%s' even within '%s'",
                user->name, list == USER_PUBLISH ? "write" : "read", rule->filter, earlier);
    }
    user->may[list].is_given = denied->is_given = true;
    mem_free(r->rule);
    *r = (struct ordered_rules){0};
}

/* Appends the filter for the topics that match both `a` and `b`, which have to overlap. */
static void
write_intersection(struct buf *out, struct str a, struct str b)
{
    bool a_more = true, b_more = true;
    for (const char *slash = ""; a_more && b_more; slash = "/") {
        if (str_eq(a, STR("#")) || str_eq(b, STR("#"))) {
            struct str rest = str_eq(a, STR("#")) ? b : a;
            buf_sayf(out, "%s%.*s", slash, STR_ARG(rest));
            return;
        }
        struct str x = filter_level(&a, &a_more), y = filter_level(&b, &b_more);
        struct str level = filter_level_is(x, '+') ? y : x;
        buf_sayf(out, "%s%.*s", slash, STR_ARG(level));
    }
}

void
rules_intersect_reading(struct findings *f, struct user_change *user,
                        const struct user_change *other)
{
    struct user_change         before = {.may[USER_SUBSCRIBE] = user->may[USER_SUBSCRIBE]};
    const struct user_filters *a = &before.may[USER_SUBSCRIBE], *b = &other->may[USER_SUBSCRIBE];
    struct user_filters       *both = &user->may[USER_SUBSCRIBE];
    struct buf                 filter;
    *both = (struct user_filters){.is_given = true};
    buf_init(&filter, 0);
    for (unsigned i = 0; i < a->count && both->count <= USER_FILTERS_MAX; i++)
        for (unsigned k = 0; k < b->count; k++) {
            buf_reset(&filter);
            if (filter_overlaps(str_of(a->at[i]), str_of(b->at[k])))
                write_intersection(&filter, str_of(a->at[i]), str_of(b->at[k]));
            if (filter.n > 0 && !filter_problem(buf_str(&filter)))
                add_once(both, findings_copy(f, buf_str(&filter)));
        }
    for (unsigned i = 0; i < other->may[USER_DENY_SUBSCRIBE].count; i++)
        add_once(&user->may[USER_DENY_SUBSCRIBE], other->may[USER_DENY_SUBSCRIBE].at[i]);
    buf_fini(&filter);
    user_change_fini(&before);
}

void
rules_allow_all(struct user_change *user)
{
    for (int list = USER_PUBLISH; list <= USER_SUBSCRIBE; list++) {
        add_once(&user->may[list], "#");
        add_once(&user->may[list], FILTER_DOLLAR_TOPICS);
        user->may[list].is_given = true;
    }
    add_once(&user->may[USER_SUBSCRIBE], "$SYS/#");
}

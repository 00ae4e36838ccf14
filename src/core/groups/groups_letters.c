#include "core/groups/groups_letters.h"

#include "base/hash.h"
#include "core/groups/groups_part.h"

#define SUFFIX ".dead"

enum { SHORTENED_BYTES = 42 }; /* of a name that is too long for the suffix, and gets a hash */

static char *
append_text(char *to, struct str text)
{
    memcpy(to, text.p, text.n);
    return to + text.n;
}

struct group_ledger_names
group_name_ledger(const struct group *g)
{
    struct group_ledger_names names = {0};
    const struct str          name  = group_name(g);
    char                     *end   = append_text(names.name, name);
    if (name.n + sizeof SUFFIX > sizeof names.name) {
        end = append_text(names.name + SHORTENED_BYTES, STR("."));
        digits_hex64(end, hash64(name));
        end += DIGITS_HEX64;
    }
    append_text(end, STR(SUFFIX));
    append_text(append_text(append_text(names.filter, STR(DEAD_TOPICS)), name), STR("/#"));
    return names;
}

struct group *
group_ledger(const struct group *g)
{
    const struct group_ledger_names names  = group_name_ledger(g);
    struct group                   *ledger = groups_find(g->all, str_of(names.name));
    return ledger && str_eq(group_filter(ledger), str_of(names.filter)) ? ledger : NULL;
}

static struct group *
find_by_dead_topic(const struct groups *gs, struct str topic)
{
    struct str rest = str_cut(topic, sizeof DEAD_TOPICS - 1, topic.n);
    return str_starts(topic, STR(DEAD_TOPICS)) ? groups_find(gs, str_take_until(&rest, '/')) : NULL;
}

const struct group *
group_of_ledger(const struct group *ledger)
{
    const struct group *g = find_by_dead_topic(ledger->all, group_filter(ledger));
    return g && group_ledger(g) == ledger ? g : NULL;
}

bool
group_is_ledger_name(struct str name)
{
    return name.n > strlen(SUFFIX) &&
           str_eq(str_cut(name, name.n - strlen(SUFFIX), name.n), STR(SUFFIX));
}

/* A shortened name cannot be turned back, so all groups are tried. */
const struct group *
groups_find_by_ledger_name(const struct groups *gs, struct str name)
{
    size_t at = 0;
    for (const struct group *g; group_is_ledger_name(name) && (g = groups_next(gs, &at));) {
        const struct group_ledger_names names = group_name_ledger(g);
        if (str_eq(name, str_of(names.name)))
            return g;
    }
    return NULL;
}

struct group_stored_figures
letters_find_stored(const struct group *g)
{
    return group_series_of(g->figures.stored.generation) == group_series_of(g->generation)
               ? g->figures.stored
               : (struct group_stored_figures){0};
}

void
groups_begin_letters(struct groups *gs)
{
    size_t at             = 0;
    gs->is_in_letter_pass = true;
    for (struct group *g; (g = groups_next(gs, &at));) {
        const struct group_stored_figures stored = letters_find_stored(g);
        struct group_letters             *l      = &g->letters;
        if (!gs->are_letters_counted ||
            group_series_of(l->generation) != group_series_of(g->generation)) {
            l->count     = stored.letters;
            l->newest.ms = (int64_t)stored.newest_letter_ms;
            l->removed   = stored.removed_letters;
        }
        l->found          = 0;
        l->found_oldest   = (struct group_job){0};
        l->generation     = g->generation;
        l->expected       = l->count;
        l->expected_until = l->newest;
    }
}

void
groups_on_letter(struct groups *gs, const struct entry *letter, uint64_t rule_ms)
{
    struct group *g = find_by_dead_topic(gs, letter->topic);
    if (!g)
        return;
    struct group_letters *l = &g->letters;
    if (l->found++ == 0 || letter->wall.ms < l->found_oldest.published.ms) {
        l->found_oldest = (struct group_job){letter->mark, letter->lsn, letter->wall};
        l->rule_ms      = rule_ms;
    }
    l->expected -= l->expected > 0 && letter->wall.ms <= l->expected_until.ms;
    if (letter->wall.ms > l->newest.ms)
        l->newest = letter->wall;
    if (!gs->is_in_letter_pass) {
        l->count++;
        l->oldest = l->found_oldest;
    }
}

void
groups_end_letters(struct groups *gs)
{
    size_t at               = 0;
    gs->is_in_letter_pass   = false;
    gs->are_letters_counted = true;
    for (struct group *g; (g = groups_next(gs, &at));) {
        struct group_letters *l = &g->letters;
        l->removed += group_ledger(g) ? 0 : l->expected;
        l->expected = 0;
        l->count    = l->found;
        l->oldest   = l->found_oldest;
    }
}

struct group_job
group_oldest_letter(const struct group *g, uint64_t *rule_ms)
{
    *rule_ms = g->letters.rule_ms;
    return g->letters.oldest;
}

bool
group_needs_letter_pass(const struct group *g)
{
    return !g->all->are_letters_counted || g->letters.generation != g->generation;
}

#include "automation/alarms/search.h"

#include "automation/alarms/freshness.h"
#include "automation/alarms/old_points.h"
#include "base/mem.h"
#include "core/topics/filter.h"

/* A sought topic, with its newest message that has the field or clears the topic. */
struct sought {
    struct row  row;
    uint64_t    lamport;
    struct mark mark;
    struct wall time;
    bool        has_field;
};

struct search {
    struct automaton *automaton;
    struct rows       topics;
};

/* Returns 0 for an automaton without wildcards or without `no-data`. */
static uint64_t
hash_wildcards_and_fields(const struct automaton *a)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; a->no_data_ms > 0 && i < a->rules.count; i++)
        if (!filter_is_literal(a->rule[i].from))
            sum += hash64(a->rule[i].from) + a->fields_hash;
    return sum;
}

struct search *
search_new(struct automaton *a)
{
    uint64_t hash         = hash_wildcards_and_fields(a);
    size_t   at           = 0;
    bool     seeks_points = old_points_begin_search(a);
    bool     seeks_probes = hash != a->notes.searched && hash != 0;
    if (hash == a->notes.searched && !seeks_points)
        return NULL;
    struct search *search = mem_new(sizeof *search);
    search->automaton     = a;
    rows_init(&search->topics, sizeof(struct sought));
    for (const struct row *row; seeks_probes && (row = map_next(&a->rows.by_topic, &at));) {
        struct str topic = rows_topic(&a->rows, row);
        if (!rows_find(&a->freshness, topic) && bridge_rules_match(&a->rules, topic) &&
            !str_starts(topic, STR("$SYS/")))
            rows_obtain(&search->topics, topic);
    }
    if (search->topics.by_topic.count > 0 || seeks_points)
        return search;
    a->notes.searched = hash;
    search_free(search);
    return NULL;
}

void
search_take(struct search *search, const struct entry *e)
{
    struct sought *s = rows_find(&search->topics, e->topic);
    old_points_search(search->automaton, e);
    if (!s || e->lamport < s->lamport)
        return;
    const struct expression_result verdict =
        expression_run(search->automaton->condition, e, &(struct failure_tally){0});
    if (!automaton_is_clearing(e) && !freshness_shows_field(&verdict))
        return;
    s->lamport   = e->lamport;
    s->mark      = e->mark;
    s->time      = e->wall;
    s->has_field = !automaton_is_clearing(e);
}

bool
search_finish(struct search *search, const struct deletions *deletions)
{
    struct automaton *a         = search->automaton;
    bool              has_found = false;
    size_t            at        = 0;
    for (const struct sought *s; (s = map_next(&search->topics.by_topic, &at));) {
        const struct entry e = {
            .mark = s->mark, .wall = s->time, .topic = rows_topic(&search->topics, &s->row)};
        if (!s->has_field || rows_find(&a->freshness, e.topic) || deletions_cover(deletions, &e))
            continue;
        freshness_note_topic(a, e.topic, e.wall);
        has_found = true;
    }
    old_points_end_search(a);
    a->notes.searched    = hash_wildcards_and_fields(a);
    a->notes.has_changed = true;
    return has_found;
}

static bool
release_row(void *ctx, struct row *row)
{
    (void)ctx, (void)row;
    return true;
}

void
search_free(struct search *search)
{
    if (search)
        rows_remove_if(&search->topics, release_row, NULL);
    mem_free(search);
}

#include "automation/alarms/automaton.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/trace.h"
#include "core/topics/filter.h"
#include "history/decode/reading.h"
#include "automation/alarms/freshness.h"
#include "automation/alarms/join.h"
#include "automation/alarms/old_points.h"
#include "server/config/config.h"
#include "automation/expressions/fields.h"

#define HOPS_HEADER "hops: "

/* A reading's own time counts if it is at most this far from its message's.  A device whose clock
 * has jumped further would otherwise have its later readings ignored. */
#define MEASURED_AHEAD_MS_MAX 2000
#define MEASURED_BEHIND_MS_MAX (30 * DAY_MS)

const struct automaton_kind *
automaton_kind_of(const char *name)
{
    if (strcmp(name, alarm_kind.name) == 0)
        return &alarm_kind;
    return strcmp(name, republish_kind.name) == 0 ? &republish_kind : NULL;
}

void *
automaton_new(const struct automaton_kind *kind, struct str name, size_t bytes, size_t row_bytes)
{
    struct automaton *a = mem_new(bytes);
    CHECK(name.n <= SECTION_NAME_BYTES_MAX);
    a->kind     = kind;
    a->rules.at = a->rule;
    memcpy(a->name, name.p, name.n);
    rows_init(&a->rows, row_bytes);
    rows_init(&a->freshness, sizeof(struct freshness));
    old_points_init(a);
    return a;
}

enum err
automaton_hold_section(struct automaton *a, struct config_section *section,
                       const struct section_values *topics, struct buf *problem)
{
    a->section = config_section_hold(section);
    if (topics->count <= FILTERS_MAX)
        return ERR_OK;
    return config_section_refuse(
        section, "topic", problem,
        "it may be given at most %d times: use wildcards, or another section", FILTERS_MAX);
}

enum err
automaton_read_expression(struct automaton *a, const char *option, struct expression **out,
                          struct buf *problem)
{
    enum err e = expression_read_line(a->section, config_section_setting(a->section, option),
                                      &a->others, out, problem);
    expression_use_cache(*out, &a->fields);
    return e;
}

void
automaton_add_filter(struct filters **set, struct str filter)
{
    if (!*set)
        *set = filters_new(&filter, 1);
    else
        filters_change(set, &(struct filter_change){.add = &filter, .add_count = 1});
}

void
automaton_choose_inputs(struct automaton *a)
{
    for (uint32_t i = 0; i < a->outputs->count; i++)
        automaton_add_filter(&a->inputs, a->outputs->at[i]);
    for (uint32_t i = 0; i < a->rules.count; i++) {
        automaton_add_filter(&a->inputs, a->rule[i].from);
        automaton_add_filter(&a->surveyed, a->rule[i].from);
    }
    for (uint32_t i = 0; a->devices && i < a->devices->count; i++) {
        automaton_add_filter(&a->inputs, a->devices->at[i]);
        automaton_add_filter(&a->surveyed, a->devices->at[i]);
    }
    for (uint32_t i = 0; i < a->others.count; i++)
        automaton_add_filter(&a->inputs, buf_str(&a->others.at[i].topic));
    a->join = a->others.count > 0 ? join_new() : NULL;
}

void
automaton_free(struct automaton *a)
{
    if (!a)
        return;
    automaton_forget(a, NULL);
    a->kind->free_options(a);
    mem_free(a->join);
    other_fields_fini(&a->others);
    notes_read(&a->notes, STR(""), 0);
    config_section_drop(a->section);
    blob_drop(a->inputs);
    blob_drop(a->outputs);
    blob_drop(a->surveyed);
    blob_drop(a->devices);
    buf_fini(&a->topic);
    buf_fini(&a->headers);
    buf_fini(&a->body);
    mem_free(a);
}

/* ---- messages ---- */

void
automaton_recall(struct automaton *a, const struct entry *e)
{
    old_points_judge(a, e, false);
    join_take_other(a, e);
    if (filters_match(a->outputs, e->topic))
        a->kind->recall(a, e, false);
}

void
automaton_take(struct automaton *a, const struct entry *e, enum occasion occasion)
{
    old_points_judge(a, e, true);
    join_take_other(a, e);
    if (filters_match(a->outputs, e->topic))
        a->kind->recall(a, e, true);
    bool is_watched = bridge_rules_match(&a->rules, e->topic);
    if (is_watched && a->condition)
        a->verdict =
            a->join ? join_try_condition(a, e) : expression_run(a->condition, e, &a->failures);
    struct freshness *revived = a->condition ? freshness_take(a, e, is_watched) : NULL;
    if (is_watched) {
        a->hops = automaton_hops(e);
        (a->join ? join_take_own : a->kind->take)(a, e, occasion);
    }
    if (revived)
        alarm_follow_freshness(a, &revived->row, false);
}

static struct str
find_time_field(const struct config *config, struct str topic)
{
    for (uint32_t i = config->topics.count; i-- > 0;)
        if (filter_match(config->topics.rule[i].filter, topic))
            return str_of(config->topics.rule[i].time_field);
    return STR("");
}

static int64_t
find_measured_ms(const struct automaton *a, const struct entry *e)
{
    struct field_text time = {automaton_header(e, "meta-measured: "), false};
    struct str        path = time.text.n == 0 ? find_time_field(a->config, e->topic) : STR("");
    int64_t           ms   = 0;
    bool has_time = time.text.n > 0 || (path.n > 0 && fields_find(a->fields, e->body, path, &time));
    return has_time && reading_parse_time(time.text, &ms) ? ms : 0;
}

int64_t
automaton_own_time_ms(const struct automaton *a, const struct entry *e)
{
    int64_t ns;
    return reading_find_point_time(e, &ns) ? ns / 1000000 : find_measured_ms(a, e);
}

bool
automaton_believes(const struct entry *e, int64_t own_ms)
{
    return own_ms <= e->wall.ms + MEASURED_AHEAD_MS_MAX &&
           own_ms >= e->wall.ms - MEASURED_BEHIND_MS_MAX;
}

struct age
automaton_age(const struct automaton *a, const struct entry *e)
{
    int64_t ms = find_measured_ms(a, e);
    return (struct age){rank_of(e), automaton_believes(e, ms) ? ms : 0};
}

void
automaton_note(struct automaton *a, uint64_t key, int64_t ms, struct str topic)
{
    if (!notes_set(&a->notes, key, ms))
        automaton_complain(
            a,
            "the newest messages of over 1,000 topics are late or lack the field, so a "
            "restart may misjudge some of them: split the section",
            topic);
}

int
automaton_compare(struct automaton *a, struct str topic, struct age reading, struct age newest)
{
    int order = age_compare(reading, newest);
    if (order < 0 && rank_compare(reading.rank, newest.rank) > 0 &&
        newest.measured_ms > notes_get(&a->notes, hash64(topic)))
        automaton_note(a, hash64(topic), newest.measured_ms, topic);
    if (order <= 0 || a->notes.by_key.count == 0)
        return order;
    if (reading.measured_ms != 0 && reading.measured_ms < notes_get(&a->notes, hash64(topic)))
        return -1;
    if (!a->is_starting)
        notes_drop(&a->notes, hash64(topic));
    return order;
}

void
automaton_note_in_advance(struct automaton *a, uint64_t key, int64_t ms)
{
    int64_t noted_ms = notes_get(&a->notes, key);
    if (ms > noted_ms && (noted_ms != 0 || a->notes.by_key.count < NOTES_MAX / 2))
        notes_set(&a->notes, key, ms);
}

bool
automaton_is_clearing(const struct entry *e)
{
    return e->body.n == 0 && headers_have_retain(e->headers);
}

size_t
automaton_copy_bytes(const struct entry *e)
{
    return sizeof *e + e->topic.n + e->headers.n + e->body.n;
}

struct entry *
automaton_copy(const struct entry *e)
{
    struct entry *copy = mem_resize(NULL, automaton_copy_bytes(e));
    uint8_t      *text = (uint8_t *)(copy + 1);
    *copy              = (struct entry){.mark = e->mark, .lamport = e->lamport, .wall = e->wall};
    copy->topic        = str_copy(&text, e->topic);
    copy->headers      = str_copy(&text, e->headers);
    copy->body         = str_copy(&text, e->body);
    return copy;
}

/* ---- rows ---- */

static bool
forget_row(void *ctx, struct row *row)
{
    const struct forgetting *f = ctx;
    return f->automaton->kind->forget(f->automaton, row, f->deletions);
}

void
automaton_forget(struct automaton *a, const struct deletions *deletions)
{
    rows_remove_if(&a->rows, forget_row, &(struct forgetting){a, deletions});
    freshness_forget(a, deletions);
    old_points_forget(a, deletions);
    if (a->join)
        join_forget(a, deletions);
    a->has_begun &= deletions != NULL;
}

static struct row *
find_first_timer(const struct automaton *a)
{
    struct row *own = rows_first(&a->rows), *fresh = rows_first(&a->freshness);
    return !own || (fresh && fresh->due_ms < own->due_ms) ? fresh : own;
}

uint64_t
automaton_due_ms(const struct automaton *a)
{
    const struct row *row = find_first_timer(a);
    return row && !a->is_starting ? row->due_ms : ROWS_NEVER;
}

void
automaton_fire(struct automaton *a)
{
    struct row *row = find_first_timer(a);
    if (row == rows_first(&a->rows))
        a->kind->fire(a, row);
    else
        alarm_follow_freshness(a, row, true);
}

uint64_t
automaton_silence_ms(const struct automaton *a)
{
    return a->silent_ms + a->no_data_ms;
}

void *
automaton_row(struct automaton *a, struct str topic)
{
    return automaton_row_in(a, &a->rows, topic);
}

void *
automaton_row_in(struct automaton *a, struct rows *rows, struct str topic)
{
    void *row = rows_obtain(rows, topic);
    if (!row)
        automaton_complain(
            a, "it keeps track of 500,000 topics, and cannot add another: narrow its filter",
            topic);
    return row;
}

void
automaton_complain(struct automaton *a, const char *problem, struct str topic)
{
    char quoted[PRINTABLE_QUOTED_BYTES];
    failure_tally_add(&a->failures, "%s", problem);
    for (size_t i = 0; i < sizeof a->warned / sizeof *a->warned && a->warned[i] != problem; i++) {
        if (a->warned[i])
            continue;
        a->warned[i] = problem;
        tracef(TRACE_WARN, "%s %s: %s (topic %s). Further failures are only counted", a->kind->name,
               a->name, problem, printable_quote(topic, quoted));
        return;
    }
}

/* ---- headers ---- */

struct str
automaton_header(const struct entry *e, const char *name)
{
    return reading_find_header(e->headers, str_of(name));
}

uint8_t
automaton_hops(const struct entry *e)
{
    uint64_t hops;
    if (!str_to_u64(automaton_header(e, HOPS_HEADER), &hops))
        return 0;
    return hops < AUTOMATON_HOPS_MAX ? (uint8_t)hops : AUTOMATON_HOPS_MAX;
}

void
automaton_write_hops(struct automaton *a, uint32_t hops)
{
    const uint8_t end[] = {(uint8_t)('0' + hops), '\n'};
    static_assert(AUTOMATON_HOPS_MAX + 1 <= 9, "the number has one digit");
    CHECK(buf_add(&a->headers, STR(HOPS_HEADER)) == ERR_OK &&
          buf_add(&a->headers, (struct str){end, sizeof end}) == ERR_OK);
}

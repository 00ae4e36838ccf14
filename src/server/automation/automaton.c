#include "server/automation/automaton.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/trace.h"

#define HOPS_HEADER "hops: "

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

struct filters *
automaton_filters(const struct automaton *a, bool are_targets, struct str more)
{
    struct str filter[FILTERS_MAX + 1] = {more};
    uint32_t   count                   = more.n > 0;
    for (uint32_t i = 0; i < a->rules.count; i++) {
        uint32_t same = 0;
        filter[count] = are_targets ? a->rule[i].to : a->rule[i].from;
        while (!str_eq(filter[same], filter[count]))
            same++;
        count += same == count;
    }
    return count > 0 ? filters_new(filter, count) : NULL;
}

void
automaton_free(struct automaton *a)
{
    if (!a)
        return;
    automaton_forget(a, NULL);
    a->kind->free_options(a);
    config_section_drop(a->section);
    blob_drop(a->inputs);
    blob_drop(a->outputs);
    blob_drop(a->surveyed);
    buf_fini(&a->topic);
    buf_fini(&a->headers);
    buf_fini(&a->body);
    mem_free(a);
}

/* ---- rows ---- */

struct forgetting {
    struct automaton       *automaton;
    const struct deletions *deletions;
};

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
}

uint64_t
automaton_due_ms(const struct automaton *a)
{
    return rows_first(&a->rows) && !a->is_starting ? rows_first(&a->rows)->due_ms : ROWS_NEVER;
}

void *
automaton_row(struct automaton *a, struct str topic)
{
    void *row = rows_obtain(&a->rows, topic);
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
    for (struct str rest = e->headers; rest.n > 0;) {
        struct str line = str_cut(rest, 0, str_index(rest, '\n'));
        if (str_starts(line, str_of(name)))
            return str_cut(line, strlen(name), line.n);
        rest = str_cut(rest, line.n + 1, rest.n);
    }
    return STR("");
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
    _Static_assert(AUTOMATON_HOPS_MAX + 1 <= 9, "the number has one digit");
    CHECK(buf_add(&a->headers, STR(HOPS_HEADER)) == ERR_OK &&
          buf_add(&a->headers, (struct str){end, sizeof end}) == ERR_OK);
}

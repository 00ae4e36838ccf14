#include "history/influx/query.h"

#include "base/blob.h"
#include "base/mem.h"
#include "history/influx/pattern.h"
#include "history/influx/run.h"
#include "front/render.h"
#include "history/store/series_figures.h"

#include <stdio.h>

enum {
    STEPS_A_BYTE = 16,
    CELL_BYTES   = 3 * sizeof(struct influx_cell) / 2 + 2 * sizeof(struct map_slot),
};

bool
influx_fail(struct influx_run *r, const char *format, ...)
{
    va_list arguments;
    if (influx_has_failed(r))
        return false;
    va_start(arguments, format);
    vsnprintf(r->query->shared->problem, INFLUX_PROBLEM_BYTES, format, arguments);
    va_end(arguments);
    return false;
}

void
influx_warn(struct influx_run *r, enum influx_warning kind, const char *format, ...)
{
    va_list arguments;
    char   *text = r->query->shared->warning[kind];
    if (text[0] != '\0')
        return;
    va_start(arguments, format);
    vsnprintf(text, INFLUX_PROBLEM_BYTES, format, arguments);
    va_end(arguments);
}

bool
influx_charge(struct influx_run *r, int64_t steps)
{
    r->query->steps -= steps;
    if (r->query->steps < 0)
        influx_fail(r, "the query takes too many steps: simplify its regular expressions and "
                       "arithmetic, or choose fewer topics");
    return !influx_has_failed(r);
}

/* Rows count twice, for sorting.  An answer that has begun cannot start again, so a statement with
 * portions takes the memory for its pieces early. */
bool
influx_hold_memory(struct influx_run *r)
{
    const struct influx_query  *q     = r->query;
    const struct influx_shared *all   = q->shared;
    size_t                      bytes = sizeof *q->script + q->request.text.n +
                   q->script->owned.n / sizeof(void *) * sizeof(struct influx_node) +
                   all->names_bytes + all->array_bytes + all->cell_count * CELL_BYTES;
    bytes += r->portion.state == PORTION_WHOLE
                 ? q->out.cap
                 : (size_t)time_max((int64_t)q->out.cap, INT64_C(4) * INFLUX_PIECE_BYTES);
    for (const struct influx_run *at = q->run; at; at = at->parent)
        bytes += 2 * at->row_bytes + at->settled_bytes + at->stream_bytes +
                 at->verdicts.table.cap * sizeof(struct map_slot);
    r->fold.bytes = bytes;
    if (!influx_has_failed(r) && (q->request.room->denied_bytes > 0 ||
                                  !query_room_hold(q->request.room, bytes + r->fold.source_bytes)))
        influx_fail(r,
                    query_room_is_too_large(q->request.room) ? QUERY_TOO_LARGE : QUERY_CROWDED_OUT);
    return !influx_has_failed(r);
}

void *
influx_allocate(struct influx_run *r, size_t bytes)
{
    influx_charge(r, STEPS_A_BYTE * (int64_t)bytes);
    return influx_script_new(r->query->script, bytes);
}

struct str
influx_keep_text(struct influx_run *r, struct buf *text)
{
    uint8_t         *room = influx_allocate(r, text->n);
    const struct str kept = str_copy(&room, buf_str(text));
    buf_fini(text);
    return kept;
}

/* ---- one statement ---- */

/* As in InfluxDB, a subquery has its parent's order, and gives no rows of nulls. */
struct influx_run *
influx_run_new(struct influx_query *q, struct influx_statement *s, struct influx_run *parent)
{
    struct influx_run *r = mem_new(sizeof *r);
    r->query             = q;
    r->statement         = s;
    r->parent            = parent;
    s->is_descending |= parent && parent->statement->is_descending;
    if (parent && s->fill == FILL_NULL)
        s->fill = FILL_NONE;
    return r;
}

static void
free_run(struct influx_run *r)
{
    struct influx_names *tables[] = {&r->series[INPUT_WRITTEN],
                                     &r->series[INPUT_MQTT],
                                     &r->names[INPUT_WRITTEN],
                                     &r->names[INPUT_MQTT],
                                     &r->databases,
                                     &r->policies,
                                     &r->measurements,
                                     &r->fields,
                                     &r->keys,
                                     &r->dimensions,
                                     &r->groups,
                                     &r->days,
                                     &r->word_fields,
                                     &r->sought_topics,
                                     &r->candidates,
                                     &r->list};
    for (uint32_t i = 0; i < r->child_count; i++)
        free_run(r->child[i]);
    source_free(r->source);
    series_figures_free(r->figures);
    fold_clear(r);
    for (size_t i = 0; i < sizeof tables / sizeof(struct influx_names *); i++)
        names_clear(r, tables[i]);
    for (uint32_t i = 0; i < r->call_count; i++)
        stream_clear(&r->stream[i]);
    map_fini(&r->verdicts);
    blob_drop(r->change.targets);
    if (r->statement->zone.p)
        mem_free(r->zone);
    mem_free((void *)r->shown);
    arena_fini(&r->arrays);
    mem_free(r);
}

static void
begin_statement(struct influx_query *q)
{
    struct influx_statement *s = &q->script->statement[q->index];
    q->shared                  = mem_new(sizeof *q->shared);
    q->top = q->run = influx_run_new(q, s, NULL);
    buf_sayf(&q->out, "%s{\"statement_id\":%u", q->index > 0 ? "," : "", q->index);
    q->shared->answer_from = q->out.n;
    if (s->kind == STATEMENT_REFUSED)
        influx_fail(q->run, "%s", q->script->problem);
    if (s->kind == STATEMENT_CREATE)
        q->run->stage = STAGE_WRITE;
    else if (q->request.warning)
        influx_warn(q->run, WARNING_MISSING, "%s", q->request.warning);
    if (s->has_duration)
        influx_warn(q->run, WARNING_DURATION,
                    "Hearsay does not apply the duration of a retention policy: set readings and "
                    "statistics in a section [topic \"$influx/DATABASE/#\"] instead");
}

static void
free_statement(struct influx_query *q)
{
    names_clear(q->top, &q->shared->texts);
    free_run(q->top);
    for (uint32_t i = 0; i < q->shared->pattern_count; i++)
        influx_pattern_free(q->shared->pattern[i]);
    mem_free(q->shared);
    q->top = q->run = NULL;
}

/* MQTT topics are in each database, so finding one proves that the query was meant for them.  Lost
 * readings may also explain a missing database.  The warning of strings only explains an empty
 * answer. */
static void
withdraw_warnings(struct influx_shared *all)
{
    if (all->has_mqtt_values || all->warning[WARNING_TEXTS][0] != '\0' ||
        all->warning[WARNING_MISSING][0] != '\0')
        all->warning[WARNING_DATABASE][0] = '\0';
    if (all->has_mqtt_values)
        all->warning[WARNING_TEXTS][0] = '\0';
}

static void
write_warnings(struct influx_query *q)
{
    int count = 0;
    withdraw_warnings(q->shared);
    for (int i = 0; i < WARNING_COUNT; i++) {
        if (q->shared->warning[i][0] == '\0')
            continue;
        render(&q->out, count++ > 0 ? STR("},") : STR(",\"messages\":["));
        render(&q->out, STR("{\"level\":\"warning\",\"text\":"));
        render_text(&q->out, str_of(q->shared->warning[i]));
    }
    render(&q->out, count > 0 ? STR("}]") : STR(""));
}

/* As in InfluxDB, no statement runs after one that has failed. */
static void
end_statement(struct influx_query *q)
{
    q->index++;
    if (influx_has_failed(q->top)) {
        q->out.n = q->shared->answer_from;
        if (q->shared->open_brackets)
            render(&q->out, str_of(q->shared->open_brackets));
        render_string(&q->out, "error", str_of(q->shared->problem));
        for (; q->index < q->script->count; q->index++)
            buf_sayf(&q->out, "},{\"statement_id\":%u,\"error\":\"not executed\"", q->index);
    } else {
        render(&q->out, q->top->has_series ? STR("]") : STR(""));
        write_warnings(q);
        render(&q->out, q->shared->is_partial ? STR(",\"partial\":true") : STR(""));
    }
    render(&q->out, STR("}"));
    free_statement(q);
}

/* Returns true if the statement needs a read or a change. */
static bool
continue_statement(struct influx_query *q)
{
    const struct influx_statement *s = q->top->statement;
    bool is_done = s->kind == STATEMENT_CREATE || influx_is_deletion(s); /* it writes no series */
    if (q->run->source && !source_finish(q->run->source))
        return false;
    if (q->run->figures && !meters_work(q->run))
        return false;
    while (q->run->stage < STAGE_WRITE && !influx_has_failed(q->run))
        if (fetch_advance(q->run))
            return true;
    struct influx_run *r = q->run;
    if (is_done && r->stage == STAGE_WRITE && influx_hold_memory(r))
        changes_list(r);
    if (influx_query_next_change(q))
        return true;
    if (!is_done && !influx_has_failed(r))
        is_done = r->statement->kind == STATEMENT_SELECT ? table_write(r) : show_write(r);
    sources_warn_of_topics(r);
    if (!influx_hold_memory(r) || (is_done && !r->parent)) {
        end_statement(q);
    } else if (is_done) {
        fold_clear(r);
        r->stage = STAGE_START;
        q->run   = r->parent;
    }
    return false;
}

/* ---- the request ---- */

struct influx_query *
influx_query_new(const struct influx_request *request)
{
    struct influx_query *q    = mem_new(sizeof *q + request->text.n + request->parameters.n +
                                        request->database.n + request->policy.n);
    uint8_t             *text = (uint8_t *)(q + 1);
    q->request                = *request;
    q->request.text           = str_copy(&text, request->text);
    q->request.parameters     = str_copy(&text, request->parameters);
    q->request.database       = str_copy(&text, request->database);
    q->request.policy         = str_copy(&text, request->policy);
    q->steps                  = INFLUX_STEPS_MAX;
    influx_query_set_databases(q, request->databases);
    if (request->rules)
        blob_keep(request->rules);
    if (request->renames)
        blob_keep(request->renames);
    blob_keep(request->topic_rules);
    return q;
}

void
influx_query_free(struct influx_query *q)
{
    if (q->run)
        free_statement(q);
    if (q->script)
        influx_script_fini(q->script);
    mem_free(q->script);
    blob_drop(q->request.rules);
    blob_drop(q->request.topic_rules);
    blob_drop(q->request.renames);
    buf_fini(&q->out);
    buf_fini(&q->databases);
    mem_free(q);
}

struct influx_query *
influx_query_renew(struct influx_query *q)
{
    struct influx_query *fresh = influx_query_new(&q->request);
    influx_query_free(q);
    return fresh;
}

bool
influx_query_has_piece(const struct influx_query *q)
{
    return q->run && q->out.n >= INFLUX_PIECE_BYTES;
}

struct str
influx_query_take_piece(struct influx_query *q)
{
    const struct str piece = buf_str(&q->out);
    buf_reset(&q->out);
    q->shared->answer_from   = 0;
    q->shared->open_brackets = q->top->written_rows > 0 ? "]]}]" : q->top->has_series ? "]" : NULL;
    return piece;
}

bool
influx_query_work(struct influx_query *q)
{
    if (!q->script) {
        q->script   = mem_new(sizeof *q->script);
        q->is_valid = influx_parse(q->script, q->request.text, q->request.parameters);
        render(&q->out, STR("{\"results\":["));
    }
    if (q->is_valid && !q->run && q->index < q->script->count)
        begin_statement(q);
    if (influx_query_has_piece(q) || (q->run && continue_statement(q)))
        return true;
    if (q->is_valid && q->index < q->script->count)
        return false;
    render(&q->out, STR("]}\n"));
    return true;
}

const struct range *
influx_query_next_read(struct influx_query *q)
{
    return q->run ? &q->run->read : NULL;
}

bool
influx_query_visit(struct influx_query *q, const struct entry *e)
{
    return !influx_has_failed(q->run) && fetch_visit(q->run, e);
}

bool
influx_query_wants_topic(struct influx_query *q, struct str topic)
{
    return sources_want_topic(q->run, topic) &&
           (!q->run->figures || series_figures_wants_topic(q->run->figures, topic));
}

void
influx_query_note_unreadable(struct influx_query *q)
{
    if (q->run)
        influx_warn(q->run, WARNING_UNREADABLE,
                    "readings may be missing, because this broker cannot read some messages of "
                    "this range: see 'hearsay status', or ask another broker");
}

struct buf *
influx_query_answer(struct influx_query *q, const char **problem)
{
    *problem = q->script->problem;
    return q->is_valid ? &q->out : NULL;
}

struct influx_needs
influx_query_needs(const struct influx_query *q)
{
    struct influx_needs needs   = {0};
    bool                creates = false;
    for (uint32_t i = 0; q->is_valid && i < q->script->count; i++) {
        const struct influx_statement *s = &q->script->statement[i];
        creates |= s->kind == STATEMENT_CREATE;
        needs.reads |= !creates && !influx_lists_databases(s) && s->kind != STATEMENT_REFUSED;
        needs.sets_default |= s->default_policy.n > 0;
        needs.deletes |= influx_is_deletion(s);
    }
    return needs;
}

void
influx_query_set_databases(struct influx_query *q, struct str databases)
{
    buf_reset(&q->databases);
    buf_append(&q->databases, databases);
    q->request.databases = buf_str(&q->databases);
}

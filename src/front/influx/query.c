#include "front/influx/query.h"

#include "base/blob.h"
#include "base/mem.h"
#include "front/influx/run.h"
#include "front/render.h"

#include <stdio.h>

bool
influx_fail(struct influx_run *r, const char *format, ...)
{
    va_list arguments;
    if (influx_has_failed(r))
        return false;
    va_start(arguments, format);
    vsnprintf(r->problem, sizeof r->problem, format, arguments);
    va_end(arguments);
    return false;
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

/* ---- one statement ---- */

static void
begin_statement(struct influx_query *q)
{
    struct influx_run *r = q->run = mem_new(sizeof *r);
    r->query                      = q;
    r->statement                  = &q->script->statement[q->index];
    buf_sayf(&q->out, "%s{\"statement_id\":%u", q->index > 0 ? "," : "", q->index);
    r->answer_from = q->out.n;
    if (r->statement->kind == STATEMENT_REFUSED)
        influx_fail(r, "%s", q->script->problem);
}

static void
free_run(struct influx_query *q)
{
    struct influx_run *r = q->run;
    fetch_fini(r);
    condition_fini(r);
    for (uint32_t i = 0; i < r->call_count; i++)
        mem_free(r->stream[i].at);
    mem_free(r->group);
    mem_free(r);
    q->run = NULL;
}

/* As in InfluxDB, no statement runs after one that has failed. */
static void
end_statement(struct influx_query *q)
{
    const struct influx_run *r = q->run;
    q->index++;
    if (influx_has_failed(r)) {
        q->out.n = r->answer_from;
        render(&q->out, STR(",\"error\":"));
        render_text(&q->out, str_of(r->problem));
        for (; q->index < q->script->count; q->index++)
            buf_sayf(&q->out, "},{\"statement_id\":%u,\"error\":\"not executed\"", q->index);
    } else {
        render(&q->out, r->has_series ? STR("]") : STR(""));
        render(&q->out, r->names.is_partial ? STR(",\"partial\":true") : STR(""));
    }
    render(&q->out, STR("}"));
    free_run(q);
}

/* Returns true if the statement needs a read. */
static bool
continue_statement(struct influx_query *q)
{
    struct influx_run *r = q->run;
    if (r->stage != STAGE_WRITE && !influx_has_failed(r))
        fetch_advance(r);
    if (r->stage != STAGE_WRITE && !influx_has_failed(r))
        return true;
    bool is_written = influx_has_failed(r) ||
                      (r->statement->kind == STATEMENT_SELECT ? table_write(r) : show_write(r));
    if (q->out.n > INFLUX_ANSWER_BYTES_MAX)
        influx_fail(r,
                    "the answer has more than 64 MiB: shorten the range, or use a longer interval");
    if (is_written || influx_has_failed(r))
        end_statement(q);
    return false;
}

/* ---- the request ---- */

struct influx_query *
influx_query_new(const struct influx_request *request)
{
    struct influx_query *q =
        mem_new(sizeof *q + request->text.n + request->parameters.n + request->database.n);
    uint8_t *text         = (uint8_t *)(q + 1);
    q->request            = *request;
    q->request.text       = str_copy(&text, request->text);
    q->request.parameters = str_copy(&text, request->parameters);
    q->request.database   = str_copy(&text, request->database);
    q->steps              = INFLUX_STEPS_MAX;
    if (request->rules)
        blob_keep(request->rules);
    return q;
}

void
influx_query_free(struct influx_query *q)
{
    if (q->run)
        free_run(q);
    if (q->script)
        influx_script_fini(q->script);
    mem_free(q->script);
    blob_drop(q->request.rules);
    buf_fini(&q->out);
    mem_free(q);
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
    if (q->run && continue_statement(q))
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
    return condition_wants_topic(q->run, topic);
}

struct buf *
influx_query_answer(struct influx_query *q, const char **problem)
{
    *problem = q->script->problem;
    return q->is_valid ? &q->out : NULL;
}

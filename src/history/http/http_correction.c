/* http_correction.c - the steps of http_correction.h, and DELETE /series/{topic}. */
#include "history/http/http_correction.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "core/topics/filter.h"
#include "front/decimal.h"
#include "front/deletions.h"
#include "front/http/http_feature.h"
#include "front/http/http_removal.h"
#include "history/http/series_text.h"
#include "front/releases.h"
#include "history/server/renames.h"
#include "front/render.h"
#include "history/server/series_source.h"
#include "history/server/statistics.h"
#include "history/http/routes.h"

/* Times are written with four digits for the year. */
#define TIME_MS_MIN INT64_C(-30610224000000)
#define TIME_MS_MAX INT64_C(253402214400000)

struct http_problem
http_correction_problem(struct conn *c)
{
    struct http_problem p     = http_feature_problem(conn_server(c), FEATURE_CORRECTIONS);
    const char         *older = server_find_older_member(conn_server(c), RELEASE_0_4_0);
    return p.status == 0 && older ? (struct http_problem){409, "older_broker", older} : p;
}

bool
http_correction_admit(struct conn *c)
{
    const struct http_problem p = http_correction_problem(c);
    if (p.status != 0)
        http_reply_problem_with(c, conn_state(c), &p, NULL);
    return p.status == 0;
}

bool
http_correction_parse_time(struct conn *c, struct str text, struct wall *time)
{
    return (http_time_parse(text, server_wall(conn_server(c)), time) && time->ms >= TIME_MS_MIN &&
            time->ms <= TIME_MS_MAX) ||
           http_refuse_parameter(c, "a time cannot be read: give " HTTP_TIME_FORMS);
}

/* ---- reading a topic ---- */

static void
clear_tally(void *tally)
{
    *(struct tally *)tally = (struct tally){.first_ms = FAR_MS, .bare_times = SPAN_NONE};
}

static void
tally_sample(void *tally, const struct feed *feed, const struct sample *s,
             const struct reading *const *readings)
{
    struct tally *t = tally;
    (void)feed;
    if (!readings[0])
        return;
    t->first_ms = time_min(t->first_ms, s->ms);
    if (reading_is_number(readings[0])) {
        const struct summary one = summary_of(reading_number(readings[0]), s->ms);
        summary_merge(&t->numbers, &one);
    } else {
        t->text_count++;
    }
}

static void
tally_sum(void *tally, const struct feed *feed, const struct series_sum *sum)
{
    struct tally *t = tally;
    (void)feed;
    if (sum->kind != SUM_EXACT)
        t->bare_times = span_hull(t->bare_times, sum->times);
    if (sum->values.count == 0)
        return;
    t->first_ms =
        time_min(t->first_ms, sum->shape.is_known ? sum->shape.first_ms : sum->times.from);
    summary_merge(&t->numbers, &sum->values);
}

static bool
has_a_reading(void *tally, struct str topic)
{
    (void)topic;
    return ((const struct tally *)tally)->first_ms < FAR_MS;
}

static bool
add_message(struct range_visitor *v, const struct entry *e)
{
    return source_add(((struct correction_read *)v)->source, e);
}

static bool
finish_read(struct range_visitor *v)
{
    return source_finish(((struct correction_read *)v)->source);
}

bool
http_correction_read(struct conn *c, struct correction_read *r, struct str topic, struct span times,
                     int64_t step_count)
{
    struct series_query *q = &r->query;
    if (!q->rules && (q->rules = server_reading_rules(conn_server(c))))
        blob_keep(q->rules);
    q->filter       = topic;
    q->field        = r->field;
    q->range        = times;
    q->grid         = (struct grid){.step_ms   = (times.until - times.from - 1) / step_count + 1,
                                    .offset_ms = times.from};
    q->single_kinds = q->need == NEEDS_ALL ? 0 : KIND_TEXT | KIND_END;
    source_free(r->source);
    chart_begin(&r->chart, q, NULL);
    clear_tally(&r->tally);
    r->tallying =
        (struct series_fold){&r->tally, tally_sample, tally_sum, .on_clear = clear_tally,
                             .has_enough = q->need == NEEDS_MESSAGES ? has_a_reading : NULL};
    r->source  = source_new(q, q->need == NEEDS_ALL ? &r->chart.fold : &r->tallying);
    r->visitor = (struct range_visitor){add_message, finish_read, .done = r->visitor.done};
    const struct range range = source_range(r->source);
    return http_range_continue(c, &range, &r->visitor);
}

void
http_correction_fini(struct correction_read *r)
{
    source_free(r->source);
    chart_clear(&r->chart);
    blob_drop(r->query.rules);
}

enum err
http_correction_spell(struct conn *c, struct correction_read *r, struct str topic,
                      struct str *field, struct spelling *s)
{
    if (!s->spaced.p)
        return ERR_OK;
    if (s->read_count > 0)
        s->exists[s->read_count - 1] =
            r->tally.first_ms < FAR_MS ||
            renames_find(server_renames(conn_server(c)),
                         (struct series_name){.topic = topic, .field = r->field[0]});
    if (s->read_count < 2) {
        r->query.need        = NEEDS_MESSAGES;
        r->field[0]          = s->read_count++ == 0 ? *field : s->spaced;
        r->query.field_count = 1;
        return http_correction_read(c, r, topic, (struct span){TIME_MS_MIN, TIME_MS_MAX}, 1)
                   ? ERR_MORE
                   : ERR_REFUSED;
    }
    if (s->exists[0] && s->exists[1]) {
        http_refuse_parameter(c, CORRECTION_AMBIGUOUS);
        return ERR_REFUSED;
    }
    /* Meters have fields such as "A+", and hardly any name ends with a space. */
    bool prefers_plus = s->prefers_plus || s->spaced.p[s->spaced.n - 1] == ' ';
    *field            = s->exists[0] || (prefers_plus && !s->exists[1]) ? *field : s->spaced;
    s->spaced         = (struct str){0};
    return ERR_OK;
}

/* ---- removing readings ---- */

struct removal {
    struct correction_read read;
    struct spelling        spelling;
    struct delete_request  request; /* its texts follow the struct */
};

static void
on_removed(struct conn *c, const struct delete_result *result)
{
    if (result->err == ERR_LIMIT)
        http_reply_problem(c, conn_state(c), 507, "too_many", CORRECTION_TOO_MANY);
    else
        http_delete_reply(c, result);
}

/* Begins the answer's object. */
static void
render_found(struct buf *out, const struct removal *r)
{
    const struct series_query *q     = &r->read.query;
    const struct tally        *t     = &r->read.tally;
    const struct summary       all   = t->numbers;
    const struct span          asked = {r->request.since.ms, r->request.before.ms};
    char                       since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    wall_text(r->request.since, since);
    wall_text(r->request.before, until);
    buf_sayf(out, "{%s\"since\":\"%s\",\"until\":\"%s\",\"readings\":%llu,",
             r->request.is_dry_run ? "" : "\"deleted\":true,", since, until,
             (unsigned long long)all.count + t->text_count);
    if (t->text_count > 0)
        buf_sayf(out, "\"texts\":%llu,", (unsigned long long)t->text_count);
    if (!span_includes(asked, span_hull(q->range, t->bare_times)))
        render(out, STR("\"approximate\":true,"));
    if (all.count > 0) {
        render(out, STR("\"min\":"));
        decimal_write_exact(out, all.min);
        render(out, STR(",\"max\":"));
        decimal_write_exact(out, all.max);
        render(out, STR(","));
    }
    if (q->need != NEEDS_ALL)
        return;
    series_write_fields(&r->read.chart, out);
    render(out, STR(","));
}

/* Returns true if another read has begun.  A bare row counts only in a range that has its start,
 * and a user whose field has no readings needs the names of the other fields. */
static bool
continue_removal(struct conn *c, struct removal *r)
{
    struct series_query *q          = &r->read.query;
    const struct tally  *t          = &r->read.tally;
    const struct span    whole_rows = {span_hull(q->range, t->bare_times).from, q->range.until};
    if (whole_rows.from < q->range.from)
        return http_correction_read(c, &r->read, r->request.filter, whole_rows, 1);
    if (t->first_ms == FAR_MS && q->need != NEEDS_ALL) {
        q->need = NEEDS_ALL;
        return http_correction_read(c, &r->read, r->request.filter, q->range, 1);
    }
    /* Other brokers may have more readings, so the removal is stored even if none is found. */
    struct http_conn *h = conn_state(c);
    buf_reset(&h->text);
    render_found(&h->text, r);
    enum err e = server_start_deletion(c, &r->request, on_removed);
    if (e != ERR_OK)
        on_removed(c, &(struct delete_result){.err = e});
    return false;
}

/* Returns true if a read has begun. */
static bool
begin_removal(struct conn *c, struct removal *r)
{
    enum err e =
        http_correction_spell(c, &r->read, r->request.filter, &r->request.field, &r->spelling);
    if (e != ERR_OK)
        return e == ERR_MORE;
    r->read.field[0]          = r->request.field;
    r->read.query.field_count = 1;
    r->read.query.need        = NEEDS_POINTS;
    return http_correction_read(c, &r->read, r->request.filter,
                                (struct span){r->request.since.ms, r->request.before.ms}, 1);
}

static void
on_counted(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct removal *r = (struct removal *)v;
    if (http_range_end(c, result) && http_correction_admit(c) &&
        (r->spelling.spaced.p ? begin_removal : continue_removal)(c, r))
        return;
    http_correction_fini(&r->read);
    mem_free(r);
}

enum { FIELD, SINCE, UNTIL, DRY_RUN };
static const struct http_param rows[] = {
    [FIELD] = HTTP_PARAM("field", NAME, "the path in a JSON body; without it, the whole body"),
    [SINCE] =
        HTTP_PARAM("since", TEXT, "the time of the first reading to remove", .is_required = true),
    [UNTIL]   = HTTP_PARAM("until", TEXT, "readings from this time on stay", .is_required = true),
    [DRY_RUN] = HTTP_PARAM("dry-run", FLAG, "1 only shows what would be removed"),
};
const struct http_params http_remove_readings_params = {
    HTTP_ROWS(rows), CORRECTION_STRICT("field, since, until, dry-run")};

static bool
read_removal(struct conn *c, const struct http_ask *ask, struct removal *removal)
{
    struct delete_request *r = &removal->request;
    uint8_t                room[HTTP_HEAD_BYTES_MAX], *text = (uint8_t *)(removal + 1);
    struct http_arguments  a;
    if (!http_params_read(c, ask, &http_remove_readings_params, &a))
        return false;
    struct str topic, field = http_value_or(&a.value[FIELD], "");
    r->kind       = DELETE_READINGS;
    r->is_dry_run = a.value[DRY_RUN].number;
    if (ask->body.n > 0)
        return http_refuse_parameter(c,
                                     "this request takes no body: put its parameters into the URL");
    if (http_read_filter(ask->param, room, &topic).status != 0 || topic_problem(topic))
        return http_refuse_parameter(
            c, "readings are removed from one topic at a time: name it without wildcards");
    if (field.n > FIELD_PATH_BYTES_MAX || !utf8_is_valid(field) || str_index(field, '\0') < field.n)
        return http_refuse_parameter(
            c, "field must be a path of at most 256 bytes, such as ENERGY.Power");
    if (!a.value[SINCE].text.p || !a.value[UNTIL].text.p)
        return http_refuse_parameter(c, "give the span of the readings, with both since and until");
    r->filter                = str_copy(&text, topic);
    r->field                 = str_copy(&text, field);
    removal->spelling.spaced = str_copy(&text, a.value[FIELD].spaced);
    return http_correction_parse_time(c, a.value[SINCE].text, &r->since) &&
           http_correction_parse_time(c, a.value[UNTIL].text, &r->before) &&
           (r->since.ms < r->before.ms ||
            http_refuse_parameter(c, "the span ends before it begins, or is empty: until must be "
                                     "later than since (a duration counts back from now)"));
}

enum err
http_remove_readings(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (http_delete_must_wait(c, h))
        return ERR_BUSY;
    struct removal *r = mem_new(sizeof *r + TOPIC_BYTES_MAX + (size_t)2 * FIELD_PATH_BYTES_MAX);
    bool            is_valid = read_removal(c, ask, r) && http_correction_admit(c);
    r->read.visitor.done     = on_counted;
    if (!is_valid || !begin_removal(c, r)) {
        http_correction_fini(&r->read);
        mem_free(r);
    }
    return ERR_OK;
}

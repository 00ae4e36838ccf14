/* http_renames.c - GET, POST and DELETE /renames.
 *
 * An old and a new sensor often run side by side for a while, and two meters must never be mixed.
 * So unless the request names a time, the old name counts until the new one's first reading.  A
 * last read counts the old readings on both sides of the time, so that the answer reveals a
 * misspelt name.
 *
 * With `same-meter`, a second record follows that of the rename (history/server/renaming.h).  For
 * an existing rename, the request writes only that record. */
#include "history/http/http_correction.h"

#include "base/mem.h"
#include "front/decimal.h"
#include "front/http/http_form.h"
#include "front/http/http_removal.h"
#include "history/server/renames.h"
#include "front/releases.h"
#include "front/render.h"
#include "history/http/routes.h"

enum { NAME_BYTES_MAX = TOPIC_BYTES_MAX + 1 + FIELD_PATH_BYTES_MAX };

/* Each phase but the first is one read.  NAMING_OLD finds the fields of a whole topic. */
enum rename_phase { SPELLING, SEARCHING_NEW, NAMING_OLD, COUNTING_OLD };

struct rename_request {
    struct correction_read read;
    enum rename_phase      phase;
    struct rename          rename;
    struct spelling        from, to;
    bool                   has_time, has_declaration;
    uint8_t names[2][2 * NAME_BYTES_MAX], fields[SERIES_NAMED_FIELDS_MAX * FIELD_PATH_BYTES_MAX];
};

/* ---- answers ---- */

static void
render_name(struct buf *out, const char *key, struct series_name name)
{
    struct buf text = {0};
    series_name_write(name, &text);
    buf_sayf(out, "\"%s\":", key);
    render_text(out, buf_str(&text));
    render(out, STR(","));
    buf_fini(&text);
}

/* Leaves the object open. */
static void
render_rename(struct buf *out, const struct rename *r)
{
    char at[WALL_TEXT_BYTES], made[WALL_TEXT_BYTES];
    wall_text((struct wall){r->until_ms}, at);
    wall_text(r->made, made);
    render(out, STR("{"));
    render_name(out, "from", r->from);
    render_name(out, "to", r->to);
    buf_sayf(out, "\"at\":\"%s\",\"time\":\"%s\"", at, made);
    if (r->factor > 0) {
        render(out, STR(",\"factor\":"));
        decimal_write_exact(out, r->factor);
    }
    if (r->is_same_meter)
        render(out, STR(",\"same_meter\":true"));
    if (r->state > RENAME_IN_PLACE)
        buf_sayf(out,
                 ",\"problem\":\"it has no effect, because it %s with renames that another broker "
                 "accepted: undo one\"",
                 r->state == RENAME_IN_CIRCLE ? "forms a circle" : "exceeds a limit");
}

/* Closes and sends the object in h->text. */
static void
send_answer(struct conn *c, struct http_conn *h, enum err err)
{
    render(&h->text, STR("}\n"));
    if (err == ERR_OK) {
        http_reply_json(c, h, buf_str(&h->text));
    } else if (err == ERR_BUSY) {
        http_reply_problem(c, h, 503, "too_many",
                           "the log is busy, so the change is not complete: try again");
    } else {
        const struct http_problem p = http_publish_problem(c, err);
        http_reply_problem_with(c, h, &p, NULL);
    }
}

/* The records of a request that are on their way to the log. */
struct pending_records {
    unsigned count;
    enum err err; /* of the first that has failed */
};

static void
note_outcome(struct conn *c, struct http_conn *h, enum err err)
{
    struct pending_records *pending = h->call_state;
    if (pending->err == ERR_OK)
        pending->err = err;
    if (--pending->count == 0)
        send_answer(c, h, pending->err);
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    note_outcome(c, h, o->err);
}

static void
free_pending_records(struct http_conn *h)
{
    mem_free(h->call_state);
}

static const struct solo_call rename_call = {.answer = on_stored, .close = free_pending_records};

static struct http_conn *
await_records(struct conn *c, unsigned count)
{
    struct http_conn       *h       = conn_state(c);
    struct pending_records *pending = mem_new(sizeof *pending);
    pending->count                  = count;
    h->call                         = &rename_call;
    h->call_state                   = pending;
    return h;
}

/* If only the declaration fails, the rename stays, and the same request can be repeated. */
static void
publish_rename(struct conn *c, const struct rename *r)
{
    struct http_conn *h = await_records(c, 1 + r->is_same_meter);
    enum err          e = server_rename(c, r, HTTP_REF_CALL);
    if (e != ERR_OK)
        send_answer(c, h, e);
    else if (r->is_same_meter && (e = server_declare_meter(c, r, HTTP_REF_CALL)) != ERR_OK)
        note_outcome(c, h, e);
}

static void
publish_declaration(struct conn *c, const struct rename *r)
{
    struct http_conn *h = await_records(c, 1);
    enum err          e = server_declare_meter(c, r, HTTP_REF_CALL);
    if (e != ERR_OK)
        send_answer(c, h, e);
}

enum err
http_renames(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct renames *all = server_renames(conn_server(c));
    (void)ask;
    buf_reset(&h->text);
    render(&h->text, STR("{\"renames\":["));
    for (uint32_t i = 0; all && i < all->count; i++) {
        render_rename(&h->text, &all->at[i]);
        render(&h->text, i + 1 < all->count ? STR("},") : STR("}"));
    }
    render(&h->text, STR("]"));
    send_answer(c, h, ERR_OK);
    return ERR_OK;
}

/* ---- renaming ---- */

/* Answers the request, and returns false, if something is `wrong` or a member is too old. */
static bool
admit_change(struct conn *c, const char *wrong, enum release_number needed)
{
    if (wrong)
        http_reply_problem(c, conn_state(c), 409, "bad_rename", wrong);
    if (wrong || !http_correction_admit(c))
        return false;
    const char *older = server_find_older_member(conn_server(c), needed);
    if (older)
        http_reply_problem(c, conn_state(c), 409, "older_broker", older);
    return !older;
}

static bool
check_rename(struct conn *c, const struct rename *r)
{
    return admit_change(c, server_check_rename(conn_server(c), r),
                        r->is_same_meter ? RELEASE_0_6_0
                        : r->factor > 0  ? RELEASE_0_5_0
                                         : RELEASE_0_4_0);
}

/* Returns false if no rename has the two names.  Otherwise the request gets its answer. */
static bool
declare_for_existing(struct conn *c, const struct rename_request *r)
{
    const struct rename *asked = &r->rename;
    const struct rename *old   = renames_find(server_renames(conn_server(c)), asked->from);
    struct http_conn    *h     = conn_state(c);
    if (!old || !series_names_are_equal(old->to, asked->to))
        return false;
    bool differs = (r->has_time && asked->until_ms != old->until_ms) ||
                   (asked->factor > 0 && asked->factor != old->factor);
    if (!admit_change(c,
                      differs ? "this rename exists with another time or factor, which same-meter "
                                "does not change: leave out at and factor, or undo it first"
                              : NULL,
                      asked->is_same_meter ? RELEASE_0_6_0 : RELEASE_0_4_0))
        return true;
    struct rename changed = *old;
    changed.is_same_meter = asked->is_same_meter;
    buf_reset(&h->text);
    render_rename(&h->text, &changed);
    publish_declaration(c, &changed);
    return true;
}

static bool
check_time(struct conn *c, const struct rename_request *r)
{
    return r->has_time || !rename_is_in_place(&r->rename) ||
           http_refuse_parameter(
               c, "a series that keeps its name needs the time of the change: give it with at");
}

static bool
search_new_name(struct conn *c, struct rename_request *r)
{
    struct series_query *q = &r->read.query;
    r->phase               = SEARCHING_NEW;
    q->need                = NEEDS_MESSAGES;
    q->match               = r->rename.to.field.p ? MATCH_PATH : MATCH_ANY;
    r->read.field[0]       = r->rename.to.field;
    q->field_count         = 1;
    return http_correction_read(c, &r->read, r->rename.to.topic,
                                (struct span){0, time_max(r->rename.until_ms, 1)}, 1);
}

/* Reads two steps that meet at the rename's time.  A chart names the fields of a topic only while
 * it finds no value, so NAMING_OLD asks for a newline as the path. */
static bool
read_old_name(struct conn *c, struct rename_request *r)
{
    struct series_query     *q    = &r->read.query;
    const struct series_name name = r->rename.from;
    const int64_t            ms = r->rename.until_ms, reach_ms = FAR_MS - time_max(ms, -ms);
    uint8_t                 *text  = r->fields;
    uint32_t                 count = r->read.chart.named_field_count;
    r->phase         = name.field.p || r->phase == NAMING_OLD ? COUNTING_OLD : NAMING_OLD;
    r->read.field[0] = name.field.p ? name.field : STR("\n");
    for (uint32_t i = 0; i < count; i++)
        r->read.field[i] = str_copy(&text, r->read.chart.named_field[i].name);
    q->need        = NEEDS_ALL;
    q->match       = MATCH_PATH;
    q->field_count = count > 0 ? count : 1;
    return http_correction_read(c, &r->read, name.topic,
                                (struct span){ms - reach_ms, ms + reach_ms}, 2);
}

static void
finish_rename(struct conn *c, const struct rename_request *r)
{
    const struct chart *chart    = &r->read.chart;
    struct http_conn   *h        = conn_state(c);
    unsigned long long  count[2] = {0}; /* before the time, and from then on */
    for (uint32_t i = 0; chart->topic_count > 0 && i < chart->field_count; i++) {
        const struct series_points *points = &chart->topic->field[i];
        for (uint32_t k = 0; k < points->count; k++)
            count[points->at[k].start_ms >= r->rename.until_ms] += points->at[k].values.count;
    }
    buf_reset(&h->text);
    render_rename(&h->text, &r->rename);
    buf_sayf(&h->text, ",\"readings\":%llu,\"later\":%llu", count[0], count[1]);
    publish_rename(c, &r->rename);
}

/* Returns true if another read has begun. */
static bool
continue_rename(struct conn *c, struct rename_request *r)
{
    enum err e;
    switch (r->phase) {
    case SPELLING:
        e = http_correction_spell(c, &r->read, r->rename.from.topic, &r->rename.from.field,
                                  &r->from);
        r->to.prefers_plus = r->from.exists[0]; /* such a client does not encode '+' */
        if (e == ERR_OK)
            e = http_correction_spell(c, &r->read, r->rename.to.topic, &r->rename.to.field, &r->to);
        if (e != ERR_OK)
            return e == ERR_MORE;
        if (r->has_declaration && declare_for_existing(c, r))
            return false;
        return check_time(c, r) && check_rename(c, &r->rename) &&
               (r->has_time ? read_old_name(c, r) : search_new_name(c, r));
    case SEARCHING_NEW:
        r->rename.until_ms = time_min(r->rename.until_ms, r->read.tally.first_ms);
        return read_old_name(c, r);
    case NAMING_OLD:
        return read_old_name(c, r);
    case COUNTING_OLD:
        if (check_rename(c, &r->rename))
            finish_rename(c, r);
        break;
    }
    return false;
}

static void
free_request(struct rename_request *r)
{
    http_correction_fini(&r->read);
    mem_free(r);
}

static void
on_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct rename_request *r = (struct rename_request *)v;
    if (!http_range_end(c, result) || !continue_rename(c, r))
        free_request(r);
}

enum { FROM, TO, AT, FACTOR, SAME_METER };
static const struct http_param rows[] = {
    [FROM]   = HTTP_PARAM("from", NAME, "the old name: TOPIC or TOPIC#FIELD", .is_required = true),
    [TO]     = HTTP_PARAM("to", NAME, "the new name", .is_required = true),
    [AT]     = HTTP_PARAM("at", TEXT,
                          "the old name counts until this time; by "
                              "default, the new one's first reading"),
    [FACTOR] = HTTP_PARAM("factor", TEXT, "multiplies the old readings, as 1000 from kWh to Wh"),
    [SAME_METER] = HTTP_PARAM("same-meter", SWITCH,
                              "both names are the same meter, so its advance across the boundary "
                              "counts; for an existing rename, this sets or withdraws only that"),
};
const struct http_params http_rename_params = {
    HTTP_ROWS(rows), .form = FORM_ALWAYS, CORRECTION_STRICT("from, to, at, factor, same-meter")};
const struct http_params http_rename_undo_params = {rows, .count = TO, CORRECTION_STRICT("from")};

/* Copies the name into `room`, which has 2 * NAME_BYTES_MAX, and sets *spaced if its field has a
 * second spelling.  In its topic, a '+' is a space unless it is a whole level. */
static bool
read_name(struct conn *c, const struct http_value *v, uint8_t *room, struct series_name *name,
          struct str *spaced)
{
    if (!v->text.p)
        return http_refuse_parameter(
            c, "a name is missing: a rename needs from and to, and its undoing needs from");
    const struct str text = {room, str_cut(v->text, 0, NAME_BYTES_MAX + 1).n};
    memcpy(room, v->text.p, text.n);
    size_t end = str_index(text, '#');
    for (size_t i = 0; v->spaced.p && i < end; i++)
        if ((i > 0 && room[i - 1] != '/') || (i + 1 < end && room[i + 1] != '/'))
            room[i] = v->spaced.p[i];
    const char *wrong = series_name_parse(text, name);
    room += text.n;
    if (!wrong && v->spaced.p && !str_eq(text, v->spaced))
        *spaced = str_copy(&room, str_cut(v->spaced, end + 1, text.n));
    return !wrong || http_refuse_parameter(c, wrong);
}

static bool
begin_rename(struct conn *c, const struct http_ask *ask, struct rename_request *r)
{
    struct http_arguments a;
    struct wall           at = {r->rename.made.ms + 1};
    if (ask->body.n > HTTP_HEAD_BYTES_MAX)
        return http_refuse_parameter(c, "the body is too long: send a form with from and to");
    if (http_form_of(ask).n < ask->body.n) {
        http_reply_problem(c, conn_state(c), 415, "unsupported_type",
                           "this request takes no JSON or multipart body: put from, to and at into "
                           "the URL, or into a form such as from=a&to=b");
        return false;
    }
    if (!http_params_read(c, ask, &http_rename_params, &a) ||
        !read_name(c, &a.value[FROM], r->names[0], &r->rename.from, &r->from.spaced) ||
        !read_name(c, &a.value[TO], r->names[1], &r->rename.to, &r->to.spaced) ||
        (a.value[AT].text.p && !http_correction_parse_time(c, a.value[AT].text, &at)))
        return false;
    if (!r->rename.from.field.p != !r->rename.to.field.p)
        return http_refuse_parameter(c, "give two topics, or two names of the form TOPIC#FIELD; "
                                        "'TOPIC#' means a body that is a plain value");
    if (a.value[FACTOR].text.p && !rename_parse_factor(a.value[FACTOR].text, &r->rename.factor))
        return http_refuse_parameter(c, "factor must be " RENAME_FACTORS);
    r->rename.until_ms      = at.ms;
    r->has_time             = a.value[AT].text.p;
    r->has_declaration      = a.value[SAME_METER].text.p;
    r->rename.is_same_meter = a.value[SAME_METER].number;
    return continue_rename(c, r);
}

enum err
http_rename(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    if (http_delete_must_wait(c, h))
        return ERR_BUSY;
    struct rename_request *r = mem_new(sizeof *r);
    r->read.visitor.done     = on_read;
    r->rename.made           = server_wall(conn_server(c));
    if (!begin_rename(c, ask, r))
        free_request(r);
    return ERR_OK;
}

/* A member that runs 0.3.0 ignores renames anyway, so an undo needs no upgrade. */
enum err
http_rename_undo(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    struct rename         undone = {0};
    struct series_name    spaced = {0};
    uint8_t               room[2 * NAME_BYTES_MAX];
    if (http_delete_must_wait(c, h))
        return ERR_BUSY;
    if (!http_params_read(c, ask, &http_rename_undo_params, &a) ||
        !read_name(c, &a.value[FROM], room, &undone.from, &spaced.field))
        return ERR_OK;
    const struct renames *all = server_renames(conn_server(c));
    spaced.topic              = undone.from.topic;
    if (spaced.field.p && renames_find(all, spaced)) {
        if (renames_find(all, undone.from)) {
            http_refuse_parameter(c, CORRECTION_AMBIGUOUS);
            return ERR_OK;
        }
        undone.from = spaced;
    }
    const struct rename *old = renames_find(all, undone.from);
    if (!old) {
        http_reply_problem(c, h, 404, "not_found",
                           "no rename has this old name: 'hearsay rename --list' shows them");
        return ERR_OK;
    }
    buf_reset(&h->text);
    render_rename(&h->text, old);
    publish_rename(c, &undone);
    return ERR_OK;
}

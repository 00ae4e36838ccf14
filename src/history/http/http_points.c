#include "history/http/http_points.h"

#include "base/blob.h"
#include "base/mem.h"
#include "front/access.h"
#include "front/http/gzip.h"
#include "history/server/offers.h"
#include "front/render.h"
#include "history/decode/packed_write.h"
#include "history/decode/reading.h"
#include "history/http/routes.h"

enum {
    /* Each slice waits for another thread, so the usual batch of 5,000 lines should be one. */
    SLICE_BYTES      = 2 << 20,
    PARSED_BYTES     = 32 << 10, /* at a time, like the next */
    INFLATED_BYTES   = 256 << 10,
    LINE_BYTES_MAX   = 1 << 20,
    QUOTED_LINES_MAX = 5,
    PARAMETER_BYTES  = 3 * TOPIC_BYTES_MAX,
};

enum write_phase {
    WRITE_CHECKING, /* a compressed body is inflated once only for its size and its checksum */
    WRITE_PARSING,
    WRITE_OFFERING,
    WRITE_OFFERED, /* another thread has the slice */
    WRITE_PUBLISHING,
    WRITE_ENDED,
};

struct http_points {
    struct offer       offer; /* the slice; first, so that on_offered() finds the struct */
    enum write_phase   phase;
    bool               is_orphan;    /* the connection has closed in WRITE_OFFERED */
    struct buf         packed, text; /* a compressed body; the lines that are not parsed yet */
    struct gzip       *gzip;         /* NULL if `text` has the whole rest */
    size_t             checked_bytes, slice_bytes, point_cap;
    struct line_parser parser; /* its arena holds the slice */
    int64_t            now_ns;
    uint32_t           published_count, unanswered_count; /* the first is of the slice */

    struct reading_rules *packing_rules; /* NULL: all lines become messages */
    struct write_packer   packer;        /* collects the points of several slices */
    struct buf            sealed;        /* a packed write that the log has yet to take */

    uint32_t            parsed_count, malformed_count, dropped_count;
    bool                is_denied; /* for some line */
    struct buf          malformed; /* quotes the first of those lines */
    struct http_problem failure;   /* ends the write; status 0: none */
    uint8_t             names[2 * PARAMETER_BYTES];
};

static void
free_write(struct http_points *w)
{
    gzip_free(w->gzip);
    line_parser_fini(&w->parser);
    buf_fini(&w->offer.refusal);
    buf_fini(&w->packed);
    buf_fini(&w->text);
    buf_fini(&w->malformed);
    buf_fini(&w->sealed);
    packed_write_discard(&w->packer);
    blob_drop(w->packing_rules);
    mem_free(w->offer.point);
    mem_free(w);
}

static void
close_write(struct http_conn *h)
{
    struct http_points *w = h->call_state;
    if (w->phase == WRITE_OFFERED)
        w->is_orphan = true;
    else
        free_write(w);
}

static size_t
count_kept_bytes(const struct http_conn *h)
{
    const struct http_points *w = h->call_state;
    return w->packed.n + w->text.n + w->slice_bytes + w->packer.names.n + w->packer.values.n +
           w->sealed.n;
}

/* ---- lines ---- */

static void
note_malformed(struct http_points *w, struct str line, const char *why)
{
    if (w->malformed_count++ >= QUOTED_LINES_MAX)
        return;
    buf_sayf(&w->malformed, "%sunable to parse '", w->malformed.n > 0 ? "\n" : "");
    line_append_printable(&w->malformed, line);
    buf_sayf(&w->malformed, "': %s", why);
}

static void
drop_line(struct http_points *w, struct str line, const char *why)
{
    w->dropped_count++;
    if (w->offer.refusal.n > 0)
        return;
    buf_sayf(&w->offer.refusal, "%s, for '", why);
    line_append_printable(&w->offer.refusal, line);
    render(&w->offer.refusal, STR("'"));
}

/* The parser stops at a limit, so it may not have seen all fields. */
static void
count_if_over_limit(struct http_points *w)
{
    if (w->parser.is_over_limit)
        w->offer.over_limit_count += w->parser.field_count > 0 ? w->parser.field_count : 1;
}

static void
add_line(struct conn *c, struct http_points *w, struct str line, struct buf *scratch)
{
    struct line_parser *p   = &w->parser;
    const char         *why = line_parse(p, line);
    buf_reset(scratch);
    if (why) {
        if (p->is_too_wide && influx_topic_build(scratch, &p->key))
            server_note_wide_line(conn_server(c), p->field_count, buf_str(scratch));
        else
            count_if_over_limit(w);
        note_malformed(w, line, why);
        return;
    }
    w->parsed_count++;
    why = line_make_topic(p, scratch);
    if (!why && !conn_may_publish(c, buf_str(scratch))) {
        why          = http_denied(c, HTTP_NEEDS_PUBLISH).detail;
        line         = buf_str(scratch);
        w->is_denied = true;
    }
    size_t topic_bytes = scratch->n;
    bool   is_packed   = !why && w->packing_rules &&
                     reading_rules_find(w->packing_rules, buf_str(scratch)).omits_lines;
    if (is_packed)
        packed_write_make_values(p, scratch);
    else if (!why)
        line_make_body(p, scratch);
    if (scratch->n - topic_bytes > READING_BODY_BYTES_MAX ||
        scratch->n - topic_bytes > server_facts(conn_server(c))->message_bytes) {
        why = "as JSON, the fields of a line may have 1 MiB, and no more than max-message";
        p->is_over_limit = true;
    }
    if (why) {
        count_if_over_limit(w);
        drop_line(w, line, why);
        return;
    }
    uint8_t         *room    = arena_take(&p->arena, scratch->n);
    const struct str message = str_copy(&room, buf_str(scratch));
    if (w->offer.count == w->point_cap) {
        w->point_cap   = 2 * w->point_cap + 16;
        w->offer.point = mem_resize(w->offer.point, w->point_cap * sizeof *w->offer.point);
    }
    w->slice_bytes +=
        message.n + sizeof *w->offer.point + p->field_count * sizeof(struct offered_field);
    struct offered_point *point = &w->offer.point[w->offer.count++];

    *point = (struct offered_point){.topic     = str_cut(message, 0, topic_bytes),
                                    .body      = str_cut(message, topic_bytes, message.n),
                                    .time_ns   = p->has_time ? p->time_ns : w->now_ns,
                                    .is_packed = is_packed};

    point->field = arena_take(&p->arena, p->field_count * sizeof *point->field);
    for (const struct line_field *f = p->field; f < p->field + p->field_count; f++)
        point->field[point->field_count++] =
            (struct offered_field){f->reading.field, f->reading.kind};
}

static void
end_inflating(struct http_points *w)
{
    gzip_free(w->gzip);
    w->gzip = NULL;
}

/* Returns the next line, which stays in `text`.  It is incomplete if it exceeds LINE_BYTES_MAX. */
static struct str
peek_line(struct http_points *w)
{
    for (bool is_in_string;;) {
        const struct str text = str_cut(buf_str(&w->text), 0, LINE_BYTES_MAX + 1);
        size_t           end  = line_find_end(text, &is_in_string);
        if (end < text.n || end > LINE_BYTES_MAX || !w->gzip)
            return str_cut(text, 0, end);
        if (gzip_read(w->gzip, &w->text, INFLATED_BYTES) != ERR_MORE)
            end_inflating(w);
    }
}

static bool
has_more_lines(const struct http_points *w)
{
    return w->text.n > 0 || w->gzip;
}

/* ---- the phases ---- */

static void
check_next_piece(struct conn *c, struct http_points *w)
{
    enum err e = gzip_read(w->gzip, &w->text, INFLATED_BYTES);
    w->checked_bytes += w->text.n;
    buf_reset(&w->text);
    if (w->checked_bytes > server_facts(conn_server(c))->message_bytes) {
        w->failure = (struct http_problem){
            413, "body_too_large",
            "the inflated body is longer than the option max-message allows: send smaller batches"};
    } else if (e == ERR_PROTO) {
        w->failure = (struct http_problem){400, "bad_request",
                                           "the body is not valid gzip: check Content-Encoding"};
    } else if (e == ERR_OK) {
        gzip_free(w->gzip);
        w->gzip  = gzip_new(buf_str(&w->packed));
        w->phase = WRITE_PARSING;
    }
}

static void
parse_next_piece(struct conn *c, struct http_points *w, struct buf *scratch)
{
    w->parser.dropped_tags = server_dropped_tags(conn_server(c));
    for (size_t bytes = 0;
         bytes < PARSED_BYTES && w->slice_bytes < SLICE_BYTES && has_more_lines(w);) {
        const struct str line = peek_line(w);
        if (line.n > LINE_BYTES_MAX) {
            note_malformed(w, line, "it is longer than 1 MiB, so the rest of the body is ignored");
            w->offer.over_limit_count++;
            end_inflating(w);
            buf_reset(&w->text);
            break;
        }
        if (!line_is_comment(line))
            add_line(c, w, line, scratch);
        buf_consume(&w->text, line.n + (line.n < w->text.n));
        bytes += line.n + 1;
        w->slice_bytes += line.n;
    }
    if (w->slice_bytes >= SLICE_BYTES || !has_more_lines(w))
        w->phase = w->offer.count > 0 ? WRITE_OFFERING : WRITE_PUBLISHING;
}

static void
on_offered(struct offer *offer, struct conn *c)
{
    struct http_points *w = (struct http_points *)offer;
    w->phase              = WRITE_PUBLISHING;
    if (w->is_orphan)
        free_write(w);
    else if (c)
        conn_again(c);
}

/* This function and the next two return false if the log is busy. */
static bool
publish_message(struct conn *c, struct http_points *w, const struct publish_args *message)
{
    enum err e = server_publish(c, message, HTTP_REF_CALL);
    if (e != ERR_OK && e != ERR_BUSY)
        w->failure = http_publish_problem(c, e);
    w->unanswered_count += e == ERR_OK;
    return e != ERR_BUSY;
}

static bool
publish_sealed(struct conn *c, struct http_points *w, struct buf *headers)
{
    if (w->sealed.n == 0 || w->failure.status != 0)
        return true;
    buf_reset(headers);
    render(headers, STR(POINTS_FILTER_HEADER INFLUX_TOPIC_PREFIX));
    influx_topic_add_name(headers, w->parser.key.database);
    render(headers, STR("/#\n"));
    const struct publish_args message = {STR(POINTS_TOPIC), buf_str(headers), buf_str(&w->sealed),
                                         .keep = true};
    if (!publish_message(c, w, &message))
        return false;
    buf_reset(&w->sealed);
    return true;
}

static bool
publish_slice(struct conn *c, struct http_points *w, struct buf *headers)
{
    if (w->offer.lacks_room)
        w->failure = (struct http_problem){
            507, "disk_full",
            "the disk is too full for the statistics, which alone keep points with messages = no: "
            "free some space, or use another broker"};
    for (; w->published_count < w->offer.count && w->failure.status == 0; w->published_count++) {
        const struct offered_point *p = &w->offer.point[w->published_count];
        if (!publish_sealed(c, w, headers))
            return false;
        w->dropped_count += p->is_refused;
        if (p->is_refused)
            continue;
        if (p->is_packed) {
            if (packed_write_add(&w->packer, p))
                packed_write_seal(&w->packer, &w->sealed);
            continue;
        }
        buf_reset(headers);
        render(headers, p->time_ns < 0 ? STR(INFLUX_TIME_HEADER "-") : STR(INFLUX_TIME_HEADER));
        render_u64(headers, (uint64_t)(p->time_ns < 0 ? -p->time_ns : p->time_ns));
        render(headers, STR("\n"));
        if (!publish_message(c, w,
                             &(struct publish_args){p->topic, buf_str(headers), .body = p->body}))
            return false;
    }
    if (!has_more_lines(w))
        packed_write_seal(&w->packer, &w->sealed);
    if (!publish_sealed(c, w, headers))
        return false;
    const struct str reason = buf_str(w->offer.refusal.n > 0 ? &w->offer.refusal : &w->malformed);
    server_note_refused_readings(conn_server(c), w->offer.over_limit_count,
                                 str_cut(reason, 0, str_index(reason, '\n')));
    w->offer.over_limit_count = 0;
    arena_reset(&w->parser.arena);
    w->slice_bytes = w->offer.count = w->published_count = 0;
    w->phase = has_more_lines(w) ? WRITE_PARSING : WRITE_ENDED;
    return true;
}

/* As in InfluxDB, `dropped` does not count the malformed lines.  Nor does it count those that
 * have lost only texts. */
static struct http_problem
describe_bad_lines(struct conn *c, const struct http_points *w, struct buf *text)
{
    struct http_problem problem = {.status = 400, .code = "bad_line"};
    if (w->is_denied)
        problem = http_denied(c, HTTP_NEEDS_PUBLISH);
    render(text, w->parsed_count > 0 ? STR("partial write: ") : STR(""));
    render(text, buf_str(&w->offer.refusal));
    render(text, w->offer.refusal.n > 0 && w->malformed_count > 0 ? STR("\n") : STR(""));
    render(text, buf_str(&w->malformed));
    if (w->malformed_count > QUOTED_LINES_MAX)
        buf_sayf(text, "\nunable to parse %u more lines", w->malformed_count - QUOTED_LINES_MAX);
    if (w->parsed_count > 0)
        buf_sayf(text, " dropped=%u", w->dropped_count);
    render(text, STR("\0"));
    problem.detail = (const char *)text->p;
    return problem;
}

static void
send_answer(struct conn *c, struct http_conn *h)
{
    const struct http_points *w       = h->call_state;
    struct http_problem       problem = w->failure;
    struct buf                text    = {0};
    struct http_header        header  = {STR("X-Influxdb-Version"), STR(INFLUX_VERSION)};
    if (problem.status == 0 && w->malformed.n + w->offer.refusal.n > 0)
        problem = describe_bad_lines(c, w, &text);
    http_call_end(h);
    if (problem.status == 0) {
        http_reply(c, h, &(struct http_said){.status = 204, .extra = &header, .extra_count = 1});
    } else {
        header         = (struct http_header){STR("X-Influxdb-Error"), str_of(problem.detail)};
        header.value.n = str_index(header.value, '\n');
        http_reply_problem_with(c, h, &problem, &header);
    }
    buf_fini(&text);
}

/* Returns false if the write has to wait for resume(), or is answered. */
static bool
advance_write(struct conn *c, struct http_conn *h)
{
    struct http_points *w = h->call_state;
    enum err            e;
    switch (w->failure.status != 0 ? WRITE_ENDED : w->phase) {
    case WRITE_CHECKING:
        check_next_piece(c, w);
        return true;
    case WRITE_PARSING:
        parse_next_piece(c, w, &h->text);
        return true;
    case WRITE_OFFERING:
        e        = server_offer_points(c, &w->offer, on_offered);
        w->phase = e == ERR_OK ? WRITE_PUBLISHING : e == ERR_MORE ? WRITE_OFFERED : w->phase;
        return e == ERR_OK;
    case WRITE_OFFERED:
        break;
    case WRITE_PUBLISHING:
        return publish_slice(c, w, &h->text);
    case WRITE_ENDED:
        if (w->unanswered_count == 0)
            send_answer(c, h);
        break;
    }
    return false;
}

static void
continue_write(struct conn *c, struct http_conn *h)
{
    while (advance_write(c, h) && !conn_is_late(c))
        continue;
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    struct http_points *w = h->call_state;
    if (o->err != ERR_OK && w->failure.status == 0)
        w->failure = http_publish_problem(c, o->err);
    if (--w->unanswered_count == 0)
        conn_again(c);
}

static const struct solo_call write_call = {.answer = on_stored,
                                            .resume = continue_write,
                                            .ousted = http_call_abort,
                                            .kept   = count_kept_bytes,
                                            .close  = close_write};

/* ---- the request ---- */

#define BOUNDS                                                                                     \
    .max   = PARAMETER_BYTES,                                                                      \
    .wrong = "a parameter is too long, or has a % that is not followed by two hex digits"

enum { DATABASE, POLICY, PRECISION };
static const struct http_param rows[] = {
    [DATABASE] =
        HTTP_PARAM("db", SPACED, "the database", BOUNDS, .is_single = true, .is_required = true),
    [POLICY]    = HTTP_PARAM("rp", SPACED, "the retention policy; the default is autogen", BOUNDS,
                             .is_single = true),
    [PRECISION] = HTTP_PARAM("precision", SPACED,
                             "the unit of the times: ns (the default), us, ms, s, m or h", BOUNDS,
                             .is_single = true),
    HTTP_PARAM("u", RAW, "the user, instead of the header Authorization"),
    HTTP_PARAM("p", RAW, "the user's secret"),
};
static const struct http_param bucket_rows[] = {
    [DATABASE]  = HTTP_PARAM("bucket", SPACED, "DATABASE or DATABASE/POLICY", BOUNDS,
                             .is_single = true, .is_required = true),
    [POLICY]    = HTTP_PARAM("rp", SPACED, NULL, BOUNDS),
    [PRECISION] = HTTP_PARAM("precision", SPACED,
                             "the unit of the times: ns (the default), us, ms, s, m or h", BOUNDS,
                             .is_single = true),
    HTTP_PARAM("u", RAW, "the user, instead of the header Authorization"),
    HTTP_PARAM("p", RAW, "the user's secret"),
    HTTP_PARAM("org", RAW, "ignored"),
};
const struct http_params http_points_params = {HTTP_ROWS(rows)};
const struct http_params http_bucket_params = {HTTP_ROWS(bucket_rows)};

/* Returns 0 for an unknown precision. */
static int64_t
find_unit_ns(struct str precision)
{
    static const struct {
        const char *name;
        int64_t     ns;
    } units[] = {{"", 1},           {"n", 1},           {"ns", 1},
                 {"u", 1000},       {"us", 1000},       {"ms", 1000000},
                 {"s", 1000000000}, {"m", 60000000000}, {"h", 3600000000000}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (str_eq(precision, str_of(units[i].name)))
            return units[i].ns;
    return 0;
}

/* Returns NULL, or what is wrong.  A bucket is DATABASE or DATABASE/POLICY. */
static const char *
read_parameters(struct http_points *w, const struct http_ask *ask)
{
    struct influx_key    *key        = &w->parser.key;
    bool                  has_bucket = !str_eq(ask->request->path, STR("/write"));
    uint8_t              *room       = w->names;
    struct http_arguments a;
    if (!http_params_parse(NULL, ask, has_bucket ? &http_bucket_params : &http_points_params, &a))
        return a.problem.detail;
    key->database = str_copy(&room, a.value[DATABASE].text);
    key->policy   = str_copy(&room, a.value[POLICY].text);
    if (has_bucket && key->database.n > 0) {
        size_t slash    = str_index(key->database, '/');
        key->policy     = str_cut(key->database, slash + 1, key->database.n);
        key->database.n = slash;
    }
    if (key->policy.n == 0)
        key->policy = STR(INFLUX_DEFAULT_POLICY);
    if (key->database.n == 0)
        return has_bucket ? "bucket is required" : "database is required";
    w->parser.unit_ns = find_unit_ns(http_value_or(&a.value[PRECISION], ""));
    return w->parser.unit_ns > 0 ? NULL : "invalid precision (use n, u, ms, s, m or h)";
}

/* Home Assistant tests its login with an empty write, so that needs a right, too. */
static struct http_problem
check_database(struct conn *c, const struct influx_key *key, struct buf *filter)
{
    buf_reset(filter);
    (void)influx_topic_build(filter, key);
    render(filter, STR("#"));
    if (filter->n > TOPIC_BYTES_MAX)
        return (struct http_problem){400, "bad_parameter", "the name of the database is too long"};
    if (conn_may_publish_some(c, buf_str(filter)))
        return (struct http_problem){0};
    struct http_problem problem = http_denied(c, HTTP_NEEDS_PUBLISH);
    if (!conn_is_anonymous(c))
        problem.detail = "the user is not authorized to write to this database: an administrator "
                         "allows that with: hearsay user set NAME --publish '$influx/DATABASE/#'";
    return problem;
}

enum err
http_points(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_points *w = h->call_state = mem_new(sizeof *w);
    const char         *why               = read_parameters(w, ask);
    struct str          coding;
    h->call    = &write_call;
    w->failure = why ? (struct http_problem){400, "bad_parameter", why}
                     : check_database(c, &w->parser.key, &h->text);
    if (w->failure.status == 0) {
        bool is_packed =
            ask->body.n > 0 &&
            http_header_find(&ask->request->headers, STR("Content-Encoding"), &coding) &&
            str_eq_nocase(coding, STR("gzip"));
        render(is_packed ? &w->packed : &w->text, ask->body);
        w->gzip          = is_packed ? gzip_new(buf_str(&w->packed)) : NULL;
        w->phase         = is_packed ? WRITE_CHECKING : WRITE_PARSING;
        w->now_ns        = time_floor(server_take_point_time_ns(conn_server(c)), w->parser.unit_ns);
        w->packing_rules = server_keep_packing_rules(conn_server(c));
    }
    continue_write(c, h);
    return ERR_OK;
}

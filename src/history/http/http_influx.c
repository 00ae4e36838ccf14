/* http_influx.c - /query, /ping and /health of InfluxDB 1.x (docs/reference/INFLUXQL.md).
 *
 * A query runs as a chain of range reads.  The first one reads nothing: it only gets the query a
 * turn on the reader's thread, where it is parsed.  So a query that waits holds only its text.
 *
 * A long answer leaves in pieces, and the query pauses while its client is behind. */
#include "front/http/http_range.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "front/refusal.h"
#include "history/server/databases.h"
#include "front/http/http_form.h"
#include "history/http/http_points.h"
#include "history/influx/query.h"
#include "history/influx/syntax.h"
#include "history/server/query_budget.h"
#include "history/server/statistics.h"
#include "history/decode/influx_topic.h"
#include "history/http/routes.h"

#include <stdio.h>

#define HEADERS                                                                                    \
    {                                                                                              \
        {STR("X-Influxdb-Version"), STR(INFLUX_VERSION)},                                          \
        {                                                                                          \
            STR("X-Influxdb-Build"), STR("OSS")                                                    \
        }                                                                                          \
    }

enum {
    RETRY_MS_MAX  = 200,
    HOLDUP_MS_MAX = 10000, /* for which a slow client may keep other queries waiting, in all */
};

struct http_query {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    struct query_ticket  ticket;
    struct influx_query *query;
    bool                 is_for_written_series, has_sent_head;
    uint32_t             retry_ms, holdup_ms;
};

#define QUERY_OF(t) LIST_OF(t, struct http_query, ticket)

/* ---- created databases ---- */

static bool
has_right_to_database(const struct conn *c, bool (*may)(const struct conn *, struct str),
                      struct str         name)
{
    struct buf filter = {0};
    buf_sayf(&filter, INFLUX_TOPIC_PREFIX);
    influx_topic_add_name(&filter, name);
    buf_sayf(&filter, "/#");
    bool has_right = !filter_problem(buf_str(&filter)) && may(c, buf_str(&filter));
    buf_fini(&filter);
    return has_right;
}

static void
note_created_databases(struct conn *c, const struct influx_query *query)
{
    struct created_databases *all   = server_created_databases(conn_server(c));
    uint32_t                  index = 0;
    for (struct str name; (name = influx_query_next_created(query, &index)).p;) {
        bool is_new = name.n < CREATED_NAME_BYTES && str_index(name, 0) == name.n;
        for (int i = 0; i < CREATED_DATABASES_MAX; i++)
            is_new &= !str_eq(name, str_of(all->name[i]));
        if (is_new && has_right_to_database(c, conn_may_publish_some, name))
            snprintf(all->name[all->next++ % CREATED_DATABASES_MAX], CREATED_NAME_BYTES, "%.*s",
                     STR_ARG(name));
    }
}

static struct str
list_created_databases(struct conn *c, struct buf *out)
{
    const struct created_databases *all = server_created_databases(conn_server(c));
    buf_reset(out);
    for (int i = 0; i < CREATED_DATABASES_MAX; i++)
        if (all->name[i][0] != '\0' &&
            has_right_to_database(c, conn_may_subscribe, str_of(all->name[i])))
            buf_sayf(out, "%s%c", all->name[i], 0);
    return buf_str(out);
}

/* ---- the reads ---- */

static bool
visit_message(struct range_visitor *v, const struct entry *e)
{
    return influx_query_visit(((struct http_query *)v)->query, e);
}

static bool
wants_topic(struct range_visitor *v, struct str topic)
{
    return influx_query_wants_topic(((struct http_query *)v)->query, topic);
}

static bool
do_work(struct range_visitor *v)
{
    return influx_query_work(((struct http_query *)v)->query);
}

static void
free_query(struct http_query *q)
{
    influx_query_free(q->query);
    query_ticket_leave(&q->ticket);
    mem_free(q);
}

/* ---- the answer ---- */

static void
write_piece(struct conn *c, struct http_query *q, struct str piece)
{
    const struct http_conn  *h         = conn_state(c);
    const struct http_header headers[] = HEADERS;
    if (!q->has_sent_head)
        http_write_stream_head_with(c, &h->as, HTTP_JSON, headers, 2);
    q->has_sent_head = true;
    if (h->as.version_minor > 0)
        CHECK(http_chunk_write(conn_out(c), piece) == ERR_OK);
    else
        conn_write(c, piece);
}

static void
send_answer(struct conn *c, struct http_query *q)
{
    const struct http_header headers[] = HEADERS;
    const char              *problem;
    struct buf              *answer = influx_query_answer(q->query, &problem);
    note_created_databases(c, q->query);
    if (q->has_sent_head) {
        write_piece(c, q, buf_str(answer));
        http_stream_end(c, conn_state(c));
    } else if (answer) {
        http_range_reply(c,
                         &(struct http_said){
                             .status = 200, .type = HTTP_JSON, .extra = headers, .extra_count = 2},
                         answer);
    } else {
        http_reply_problem(c, conn_state(c), 400, "bad_query", problem);
    }
    free_query(q);
}

/* The missing last chunk tells the client that its answer is incomplete. */
static void
break_off_answer(struct conn *c)
{
    conn_report_closing(
        c, "unreadable",
        "the rest of a long answer cannot be read at present; the client has to repeat its query");
    conn_finish(c);
}

/* NULL reads nothing, and only gets the query a turn to work. */
static void
start_read(struct conn *c, struct http_query *q, const struct range *range)
{
    const struct str   all  = STR("#");
    const struct range turn = {.filter = &all, .filter_count = 1, .is_early = true};
    bool               has_started;
    q->visitor.visit = range ? visit_message : NULL;
    if (q->has_sent_head)
        has_started = server_read_range(c, range ? range : &turn, &q->visitor) == ERR_OK;
    else if (range || q->is_for_written_series)
        has_started = http_range_continue(c, range ? range : &turn, &q->visitor);
    else
        has_started = http_range_start(c, &turn, &q->visitor);
    if (has_started)
        return;
    if (q->has_sent_head)
        break_off_answer(c);
    free_query(q);
}

/* The call has the query as its state while a piece waits for the client. */
static void
send_piece(struct conn *c, struct http_conn *h)
{
    struct http_query *q = h->call_state;
    q->holdup_ms += q->ticket.budget->waiting_count > 0 ? q->retry_ms : 0;
    if (h->as.head) {
        http_reply_stream_head(c, h, HTTP_JSON);
    } else if (conn_has_room(c)) {
        h->call_state = NULL;
        q->retry_ms   = 0;
        write_piece(c, q, influx_query_take_piece(q->query));
        start_read(c, q, NULL);
    } else if (q->holdup_ms < HOLDUP_MS_MAX) {
        q->retry_ms = q->retry_ms < RETRY_MS_MAX / 2 ? 2 * q->retry_ms + 1 : RETRY_MS_MAX;
        http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(server_now(conn_server(c)), q->retry_ms));
    } else {
        q->ticket.budget->refused_count++;
        conn_report_closing(c, "too_slow",
                            "it reads a long answer too slowly, and other queries wait for its "
                            "memory; check the client and its network");
        conn_close(c);
    }
}

static void
free_paused_query(struct http_conn *h)
{
    if (h->call_state)
        free_query(h->call_state);
}

/* InfluxDB, too, gives up a query whose client has ended its side. */
static const struct solo_call query_call = {.deadline        = send_piece,
                                            .ousted          = http_call_abort,
                                            .close           = free_paused_query,
                                            .ends_with_input = true};

static void
on_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct http_query *q = (struct http_query *)v;
    if (c && q->has_sent_head && result->err != ERR_OK) {
        break_off_answer(c);
        free_query(q);
    } else if (!http_range_end(c, result)) {
        free_query(q);
    } else if (!q->has_sent_head && query_ticket_can_retry(&q->ticket)) {
        q->query = influx_query_renew(q->query);
        query_ticket_enter(&q->ticket, c);
    } else if (influx_query_has_piece(q->query)) {
        struct http_conn *h = conn_state(c);
        h->call_state       = q;
        send_piece(c, h);
    } else if (influx_query_next_read(q->query)) {
        start_read(c, q, influx_query_next_read(q->query));
    } else {
        send_answer(c, q);
    }
}

/* ---- the request ---- */

enum { QUERY, DATABASE, EPOCH, VALUES };
static const struct http_param rows[] = {
    [QUERY]    = HTTP_PARAM("q", SPACED,
                            "statements in InfluxQL; "
                               "a POST may have the parameters in a form instead",
                            .is_single = true),
    [DATABASE] = HTTP_PARAM("db", SPACED, "any name", .is_single = true),
    [EPOCH]    = HTTP_PARAM("epoch", SPACED,
                            "ns, u, ms, s, m or h: times are numbers "
                               "of this unit, and not RFC 3339"),
    [VALUES]   = HTTP_PARAM("params", SPACED, "a JSON object with the value of each $NAME",
                            .is_single = true),
    HTTP_PARAM("u", RAW, "the user, instead of the header Authorization"),
    HTTP_PARAM("p", RAW, "the user's secret"),
};
const struct http_params http_query_params = {
    HTTP_ROWS(rows), .form = FORM_FIRST,
    .bad_escape = {400, "bad_request",
                   "a % in the URL or the form must be followed by two hex digits"}};

/* As in InfluxDB, an unknown unit means nanoseconds. */
static int64_t
find_epoch_ns(struct str name)
{
    static const struct {
        const char *name;
        int64_t     ns;
    } units[] = {{"", 0},         {"rfc3339", 0},    {"u", 1000},        {"µ", 1000},
                 {"ms", 1000000}, {"s", 1000000000}, {"m", 60000000000}, {"h", 3600000000000}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (str_eq(name, str_of(units[i].name)))
            return units[i].ns;
    return 1;
}

/* A writer without the right to read sends CREATE DATABASE when it starts.  Whatever follows that,
 * each read leaves out the topics that the client may not read. */
static bool
is_for_written_series(const struct conn *c, struct str text)
{
    const struct str all = STR(INFLUX_TOPIC_PREFIX "#");
    return conn_may_subscribe(c, all) ||
           (conn_may_publish_some(c, all) &&
            str_eq_nocase(str_cut(str_trim(text), 0, strlen("CREATE")), STR("CREATE")));
}

static void
start_query(struct query_ticket *t, struct conn *c)
{
    ((struct http_conn *)conn_state(c))->call = &query_call;
    if (conn_has_ended(c))
        conn_finish(c);
    start_read(c, QUERY_OF(t), NULL);
}

static void
drop_query(struct query_ticket *t)
{
    free_query(QUERY_OF(t));
}

static void
begin_query(struct conn *c, struct http_conn *h, struct influx_request *request)
{
    struct http_query *q = mem_new(sizeof *q);
    request->now         = server_wall(conn_server(c));
    request->rules       = server_reading_rules(conn_server(c));
    request->topic_rules = server_keep_reading_rules(conn_server(c));
    request->keeps_texts = server_keeps_texts(conn_server(c));
    request->databases   = list_created_databases(c, &h->text);
    request->room        = &q->ticket.room;

    *q = (struct http_query){{NULL, do_work, on_read, wants_topic},
                             {.start = start_query, .drop = drop_query},
                             influx_query_new(request),
                             .is_for_written_series = is_for_written_series(c, request->text)};
    blob_drop(request->topic_rules);
    query_ticket_enter(&q->ticket, c);
}

enum err
http_query(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a    = {0};
    const struct str      form = http_form_is_announced(ask) ? http_form_of(ask) : STR("");
    h->as.unread               = form.n < ask->body.n;
    if (form.n <= HTTP_FORM_BYTES_MAX && !http_params_read(c, ask, &http_query_params, &a))
        return ERR_OK;
    struct influx_request request = {.text       = http_value_or(&a.value[QUERY], ""),
                                     .parameters = http_value_or(&a.value[VALUES], ""),
                                     .database   = http_value_or(&a.value[DATABASE], "")};
    if (form.n > HTTP_FORM_BYTES_MAX ||
        request.text.n + request.parameters.n + request.database.n > INFLUX_QUERY_BYTES_MAX) {
        http_reply_problem(c, h, 413, "body_too_large", "a query may have 64 KiB: split it");
    } else if (str_trim(request.text).n == 0) {
        http_reply_problem(c, h, 400, "bad_query",
                           h->as.unread ? "missing required parameter \"q\": the body is not a "
                                          "form, so put q into the URL"
                                        : "missing required parameter \"q\"");
    } else {
        request.epoch_ns = find_epoch_ns(http_value_or(&a.value[EPOCH], ""));
        begin_query(c, h, &request);
    }
    return ERR_OK;
}

/* ---- checks of health ---- */

/* Without a body, the status is 204. */
static void
send_version(struct conn *c, struct http_conn *h, struct str json)
{
    const struct http_header headers[] = HEADERS;
    struct http_said         said      = {.status = 204, .extra = headers, .extra_count = 2};
    if (json.n > 0) {
        said.status = 200;
        said.type   = HTTP_JSON;
        said.body   = json;
    }
    http_reply(c, h, &said);
}

enum { VERBOSE };
static const struct http_param ping_rows[] = {
    [VERBOSE] = HTTP_PARAM("verbose", RAW, "true: answer with the version as JSON"),
};
const struct http_params http_ping_params = {HTTP_ROWS(ping_rows)};

enum err
http_ping(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_ping_params, &a))
        return ERR_OK;
    bool is_verbose = str_eq(a.value[VERBOSE].text, STR("true"));
    send_version(c, h, is_verbose ? STR("{\"version\":\"" INFLUX_VERSION "\"}\n") : STR(""));
    return ERR_OK;
}

enum err
http_influx_health(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)ask;
    send_version(
        c, h,
        STR("{\"name\":\"influxdb\",\"status\":\"pass\",\"version\":\"" INFLUX_VERSION "\"}\n"));
    return ERR_OK;
}

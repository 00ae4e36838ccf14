/* http_influx.c - /query, /ping and /health of InfluxDB 1.x (docs/reference/INFLUXQL.md).
 *
 * A query runs as a chain of range reads.  The first one reads nothing: it only gets the query a
 * turn on the reader's thread, where it is parsed.  So a query that waits holds only its text.
 *
 * A long answer leaves in pieces, and the query pauses while its client is behind.  It also pauses
 * for each deletion, which is an ordinary one of front/deletions.h. */
#include "front/http/http_range.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "front/cluster.h"
#include "front/deletions.h"
#include "front/http/http_feature.h"
#include "front/http/http_removal.h"
#include "front/partners.h"
#include "front/past.h"
#include "front/take.h"
#include "front/refusal.h"
#include "history/http/http_correction.h"
#include "history/server/databases.h"
#include "front/http/http_form.h"
#include "history/http/http_points.h"
#include "history/influx/query.h"
#include "history/influx/syntax.h"
#include "history/server/query_budget.h"
#include "history/server/renames.h"
#include "history/server/statistics.h"
#include "history/decode/influx_topic.h"
#include "history/http/routes.h"

#define ALL_POINTS STR(INFLUX_TOPIC_PREFIX "#")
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
    STORE_POLL_MS = 5,
    STORE_MS_MAX  = 10000, /* for which a statement waits for the record of a default policy */
};

struct http_query {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    struct query_ticket  ticket;
    struct influx_query *query;
    bool                 has_sent_head, has_deleted; /* after either, it cannot begin again */
    bool                 is_only_looking;            /* see find_refusal() */
    uint32_t             retry_ms, holdup_ms;
    struct mono          store_deadline; /* 0 unless it waits for such a record */
};

#define QUERY_OF(t) LIST_OF(t, struct http_query, ticket)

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
    struct influx_query *query = ((struct http_query *)v)->query;
    if (v->has_met_unreadable)
        influx_query_note_unreadable(query);
    v->has_met_unreadable = false;
    return influx_query_work(query);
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
    else if (range || conn_may_subscribe(c, ALL_POINTS) || conn_may_publish_some(c, ALL_POINTS))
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

/* ---- changes ---- */

static bool
deletes_topic(const struct influx_change *change, struct str topic)
{
    for (uint32_t i = 0; influx_topic_has_prefix(topic) && i < change->targets->count; i++)
        if (filter_match(change->targets->at[i].filter, topic))
            return true;
    return false;
}

/* A deletion names only the series and the messages that this broker knows. */
static void
name_unreachable_member(const struct server *s, struct buf *out)
{
    struct cluster_view view;
    if (server_partners(s)) /* with the engine jetstream, all brokers read the same streams */
        return;
    server_cluster(s, &view);
    for (uint32_t i = 0; i < view.member_count && out->n == 0; i++)
        if (!view.member[i].self && !view.member[i].reachable)
            buf_sayf(out,
                     "the member %.*s:%u is unreachable, so the deletion misses the series and "
                     "points that only that broker has: repeat it when the member is back",
                     STR_ARG(view.member[i].host), (unsigned)view.member[i].addr.port);
}

/* Returns a warning about the points that the deletion leaves, which may be empty. */
static const char *
describe_remains(struct server *s, const struct influx_change *change, struct buf *out)
{
    const struct renames *all = change->kind == CHANGE_TOPICS ? server_renames(s) : NULL;
    buf_reset(out);
    if (server_past(s).is_behind && server_has_others(s) && server_past(s).phase != PAST_FETCHING)
        buf_sayf(out, "this broker has met no other one since its start, so the deletion misses "
                      "the points that only they have: repeat it when they are linked");
    else
        name_unreachable_member(s, out);
    const size_t first_bytes = out->n;
    for (uint32_t i = 0; all && i < all->count && out->n == first_bytes; i++)
        if (all->at[i].state == RENAME_WORKS && deletes_topic(change, all->at[i].to.topic) &&
            !deletes_topic(change, all->at[i].from.topic))
            buf_sayf(out,
                     "%spoints that a series has inherited by a rename stay: use DELETE with a "
                     "range of time, or delete the old names, such as %.*s",
                     first_bytes > 0 ? ". Also, " : "", STR_ARG(all->at[i].from.topic));
    buf_sayf(out, "%c", '\0');
    return (const char *)out->p;
}

/* The call has the query as its state here, too. */
static void
end_deletion(struct conn *c, enum err err)
{
    struct http_conn  *h     = conn_state(c);
    struct http_query *q     = h->call_state;
    const char        *error = err == ERR_OK ? NULL : http_delete_problem(err).detail;

    const struct influx_change *change = influx_query_next_change(q->query);
    if (err == ERR_UNAVAILABLE)
        error = http_unavailable(c).detail;
    else if (err == ERR_STALE)
        error = http_delete_problem(ERR_REFUSED).detail;
    else if (err == ERR_LIMIT && change->kind == CHANGE_READINGS)
        error = "nothing was deleted, because " CORRECTION_TOO_MANY
                ". DROP SERIES and DROP MEASUREMENT delete whole topics";
    if (err != ERR_BUSY)
        influx_query_end_change(q->query, error,
                                describe_remains(conn_server(c), change, &h->text));
    http_set_timer(c, h, HTTP_TIMER_POLL,
                   mono_after(server_now(conn_server(c)), err == ERR_BUSY ? RETRY_MS_MAX : 0));
}

static void
on_deleted(struct conn *c, const struct delete_result *result)
{
    end_deletion(c, result->err);
}

static void
start_deletion(struct conn *c, const struct influx_change *change)
{
    const struct delete_request request = {
        .filter  = change->targets->at->filter,
        .kind    = change->kind == CHANGE_READINGS ? DELETE_READINGS : DELETE_EVERYTHING,
        .targets = change->targets};

    enum err e = server_start_deletion(c, &request, on_deleted);
    if (e != ERR_OK)
        end_deletion(c, e);
}

/* Returns false while the query waits for the record of the default policy to reach the disk. */
static bool
create_database(struct conn *c, struct http_conn *h, const struct influx_change *change)
{
    struct http_query *q       = h->call_state;
    const struct mono  now     = server_now(conn_server(c));
    const char        *warning = NULL;
    if (q->store_deadline.ms == 0) {
        warning           = databases_create(c, change->database, change->policy);
        q->store_deadline = mono_after(now, STORE_MS_MAX);
    }
    if (!warning && change->policy.n > 0 && databases_is_storing(c, change->database)) {
        if (!mono_reached(now, q->store_deadline)) {
            http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(now, STORE_POLL_MS));
            return false;
        }
        warning = "the default retention policy is not on disk yet, so a restart may undo it: see "
                  "'hearsay status', and repeat the statement";
    }
    q->store_deadline = (struct mono){0};
    influx_query_end_change(q->query, NULL, warning);
    influx_query_set_databases(q->query, databases_list(c, &h->text));
    return true;
}

static void
make_next_change(struct conn *c, struct http_conn *h)
{
    struct http_query          *q      = h->call_state;
    const struct influx_change *change = influx_query_next_change(q->query);
    if (change && change->kind == CHANGE_DATABASE) {
        if (!create_database(c, h, change))
            return;
    } else if (change && change->targets->count == 0) {
        end_deletion(c, ERR_OK);
        return;
    } else if (change && change->kind == CHANGE_READINGS &&
               http_correction_problem(c).status != 0) {
        influx_query_end_change(q->query, http_correction_problem(c).detail, NULL);
    } else if (change) {
        q->has_deleted = true;
        start_deletion(c, change);
        return;
    }
    h->call_state = NULL;
    start_read(c, q, NULL);
}

/* ---- the call ---- */

static bool
may_read_some(const struct conn *c)
{
    return conn_may_subscribe(c, ALL_POINTS) || conn_may_subscribe(c, STR("#"));
}

/* As in InfluxDB, a missing right refuses the whole request.  Whatever follows a writer's CREATE,
 * each read leaves out the topics that the writer may not read.
 *
 * ioBroker deletes with GET.  But any web page can make a browser send a GET without the header
 * Origin, so a browser needs POST. */
static struct http_problem
find_refusal(struct conn *c, const struct http_query *q)
{
    const struct influx_needs needs = influx_query_needs(q->query);
    if (needs.deletes && !conn_has_right(c, RIGHT_ADMIN))
        return http_denied(c, HTTP_NEEDS_ADMIN);
    if (needs.reads && !may_read_some(c))
        return http_denied(c, HTTP_NEEDS_SUBSCRIBE);
    if ((needs.deletes || needs.sets_default) && q->is_only_looking)
        return (struct http_problem){400, "bad_query", "this statement changes data: use POST"};
    if (needs.deletes && server_past(conn_server(c)).is_behind &&
        !server_has_caught_up(conn_server(c)))
        return (struct http_problem){503, "unreadable",
                                     "the broker has yet to hear from its peers: try again soon"};
    return (struct http_problem){0};
}

static void
continue_paused_query(struct conn *c, struct http_conn *h)
{
    const struct http_query *q = h->call_state;
    (influx_query_has_piece(q->query) ? send_piece : make_next_change)(c, h);
}

static void
free_paused_query(struct http_conn *h)
{
    if (h->call_state)
        free_query(h->call_state);
}

/* InfluxDB, too, gives up a query whose client has ended its side. */
static const struct solo_call query_call = {.deadline        = continue_paused_query,
                                            .ousted          = http_call_abort,
                                            .close           = free_paused_query,
                                            .ends_with_input = true};

static void
on_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct http_query  *q = (struct http_query *)v;
    struct http_problem refusal;
    if (c && q->has_sent_head && result->err != ERR_OK) {
        break_off_answer(c);
        free_query(q);
    } else if (!http_range_end(c, result)) {
        free_query(q);
    } else if (!q->has_sent_head && (refusal = find_refusal(c, q)).status != 0) {
        http_reply_problem_with(c, conn_state(c), &refusal, NULL);
        free_query(q);
    } else if (!q->has_sent_head && !q->has_deleted && query_ticket_can_retry(&q->ticket)) {
        q->query = influx_query_renew(q->query);
        query_ticket_enter(&q->ticket, c);
    } else if (influx_query_has_piece(q->query) || influx_query_next_change(q->query)) {
        struct http_conn *h = conn_state(c);
        h->call_state       = q;
        continue_paused_query(c, h);
    } else if (influx_query_next_read(q->query)) {
        start_read(c, q, influx_query_next_read(q->query));
    } else {
        send_answer(c, q);
    }
}

/* ---- the request ---- */

enum { QUERY, DATABASE, POLICY, EPOCH, VALUES };
static const struct http_param rows[] = {
    [QUERY]    = HTTP_PARAM("q", SPACED,
                            "statements in InfluxQL; "
                               "a POST may have the parameters in a form instead",
                            .is_single = true),
    [DATABASE] = HTTP_PARAM("db", SPACED, "any name", .is_single = true),
    [POLICY]   = HTTP_PARAM("rp", SPACED, "the retention policy of sources that name none",
                            .is_single = true),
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
begin_query(struct conn *c, struct http_conn *h, const struct http_request *http,
            struct influx_request *request)
{
    struct str agent;
    bool       is_browser = http_header_find(&http->headers, STR("User-Agent"), &agent) &&
                      str_starts(agent, STR("Mozilla/"));

    struct http_query *q = mem_new(sizeof *q);
    request->now         = server_wall(conn_server(c));
    request->rules       = server_reading_rules(conn_server(c));
    request->topic_rules = server_keep_reading_rules(conn_server(c));
    request->keeps_texts = server_keeps_texts(conn_server(c));
    request->warning     = server_history_warning(conn_server(c));
    request->databases   = databases_list(c, &h->text);
    request->renames     = server_renames(conn_server(c));
    request->is_get      = http->method != METHOD_POST;
    request->may_read    = may_read_some(c);
    request->may_write_unread =
        conn_may_publish_some(c, ALL_POINTS) && !conn_may_read_all(c, ALL_POINTS);
    request->room = &q->ticket.room;

    *q = (struct http_query){{NULL, do_work, on_read, wants_topic, false},
                             {.start = start_query, .drop = drop_query},
                             influx_query_new(request),
                             .is_only_looking =
                                 h->as.head || (is_browser && http->method != METHOD_POST)};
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
                                     .database   = http_value_or(&a.value[DATABASE], ""),
                                     .policy     = http_value_or(&a.value[POLICY], "")};
    if (form.n > HTTP_FORM_BYTES_MAX ||
        request.text.n + request.parameters.n + request.database.n + request.policy.n >
            INFLUX_QUERY_BYTES_MAX) {
        http_reply_problem(c, h, 413, "body_too_large", "a query may have 64 KiB: split it");
    } else if (str_trim(request.text).n == 0) {
        http_reply_problem(c, h, 400, "bad_query",
                           h->as.unread ? "missing required parameter \"q\": the body is not a "
                                          "form, so put q into the URL"
                                        : "missing required parameter \"q\"");
    } else {
        request.epoch_ns = find_epoch_ns(http_value_or(&a.value[EPOCH], ""));
        begin_query(c, h, ask->request, &request);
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

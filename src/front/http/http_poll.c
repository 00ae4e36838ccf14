/* GET /topics/{filter}: a subscription that lasts for one answer; GET /topics. */
#include "front/http/http_poll.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "codec/http_url.h"
#include "core/types/types_text.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/http/http_feature.h"
#include "front/http/http_form.h"
#include "front/http/http_range.h"
#include "front/render.h"
#include "front/past.h"

#include <stdio.h>

enum {
    SCAN_MS_MAX     = 30000, /* wait=0: for the disk to be read */
    UNDRAFTED_COUNT = 4,     /* messages of a page that the loop always writes itself */
    MORE_MS         = 100,   /* for more, once something was found */
    PAGE_BYTES      = PAGE_BYTES_MAX - (3 << 19), /* no further message after this */
};

enum {
    CURSOR,
    SINCE,
    FROM,
    UNTIL,
    LAST,
    ORDER,
    PAGE,
    WAIT,
    LIMIT,
    SKIP_REST,
    COVERED,
    EARLY,
    FILTER
};

struct wish {
    struct str            filter[FILTERS_MAX];
    uint32_t              filters;
    struct subscribe_args from;
    uint64_t              wait_ms;
    uint32_t              limit;
    bool                  covered, skips;
    enum http_poll_kind   kind;
    const char           *code, *problem; /* NULL: fine */
};

static const struct solo_call poll_call;

/* ---- reading the request ---- */

static bool
refuse(struct wish *w, const char *code, const char *problem)
{
    w->code    = code;
    w->problem = problem;
    return false;
}

/* Which of two was meant is not for us to guess. */
static bool
none_is_doubled(const struct http_arguments *a, unsigned count, struct wish *w)
{
    for (unsigned i = 0; i < count && a->form.n > 0; i++)
        if (i != FROM && i != PAGE && a->value[i].is_in[0] && a->value[i].is_in[1])
            return refuse(w, "bad_parameter",
                          "a parameter may be in the query or in the body, not in both");
    return true;
}

/* Is it a cursor of this cluster, or a word that stands for one? */
static bool
is_cursor(struct str text, uint32_t tag)
{
    struct vector v;
    uint64_t      stamp;
    const char   *why;
    if (str_eq_nocase(text, STR("earliest")) || str_eq_nocase(text, STR("latest")))
        return true;
    vector_init(&v);
    bool is_valid = cursor_decode(text, tag, &v, &stamp, &why) == ERR_OK;
    vector_fini(&v);
    return is_valid;
}

/* Where the request wants to start; the texts are decoded. */
struct start {
    struct str cursor, since;
    bool       by_cursor, by_time;
    bool       is_resumed; /* the cursor is the Last-Event-ID */
    uint32_t   tag;        /* of this cluster's cursors */
};

/* A browser that reconnects repeats its URL, so Last-Event-ID overrides the parameters.  `from` is
 * what the command line calls both of them, but it may also be meant for somebody else: it counts
 * only if nothing else names a start, and if its value fits. */
static struct start
find_start(const struct http_arguments *a)
{
    const struct http_conn *h = conn_state(a->conn);
    struct start            s = {.tag = h->tag};
    uint64_t                ms;
    s.by_cursor = http_header_find(&a->ask->request->headers, STR("Last-Event-ID"), &s.cursor) &&
                  s.cursor.n > 0;
    s.is_resumed = s.by_cursor;
    if (s.by_cursor)
        return s;
    s.cursor    = a->value[CURSOR].text;
    s.since     = a->value[SINCE].text;
    s.by_cursor = s.cursor.p;
    s.by_time   = s.since.p;
    if (!s.by_cursor && !s.by_time && a->value[FROM].text.p) {
        s.since = s.cursor = a->value[FROM].text;
        s.by_time          = http_duration_ms(s.since, &ms);
        s.by_cursor        = !s.by_time && is_cursor(s.cursor, s.tag);
    }
    return s;
}

/* Some libraries and proxies drop the body of a GET.  What was asked for would then be answered
 * with another page: from the newest message on, or with the topics. */
static bool
none_is_lost(const struct http_ask *ask, bool has_start, struct wish *w)
{
    struct str any;
    if (!http_form_is_announced(ask) || ask->body.n > 0 || has_start ||

        http_header_find(&ask->request->headers, STR("Last-Event-ID"), &any))
        return true;
    return refuse(w, "body_missing",
                  "the Content-Type announces parameters in the body, but there is no body: a "
                  "proxy may have dropped it.  Send cursor, filter, wait and limit in the query, "
                  "or leave out the Content-Type");
}

static bool
add_filter(struct wish *w, struct str filter)
{
    const char *wrong = client_filter_problem(filter);
    if (wrong)
        return refuse(w, "bad_filter", wrong);
    if (w->filters == FILTERS_MAX)
        return refuse(w, "bad_parameter", "at most 16 filters in one request");
    w->filter[w->filters++] = filter;
    return true;
}

static bool
read_filters(const struct http_arguments *a, bool by_path, struct wish *w)
{
    struct str path = a->ask->param;
    if (by_path) {
        struct http_conn *h = conn_state(a->conn);
        uint8_t          *room;
        buf_reset(&h->text);
        CHECK(buf_room(&h->text, path.n + 1, &room) == ERR_OK);
        return http_url_decode(path, room, &path) == ERR_OK
                   ? add_filter(w, path)
                   : refuse(w, "bad_request", "a % in the path must be followed by two hex digits");
    }
    HTTP_VALUES_EACH (filter, &a->value[FILTER]) {
        if (!add_filter(w, filter->text))
            return false;
    }
    return true;
}

static bool
read_place(struct conn *c, struct http_conn *h, const struct start *s, struct wish *w)
{
    const char *why = NULL;

    w->from.from = FROM_LATEST;
    if (s->by_time) {
        if (s->by_cursor)
            return refuse(w, "bad_parameter", "give cursor or since, not both");
        if (!http_time_parse(s->since, server_wall(conn_server(c)), &w->from.since))
            return refuse(w, "bad_parameter", "since must be " HTTP_TIME_FORMS);
        w->from.from = FROM_SINCE;
        return true;
    }
    if (!s->by_cursor || str_eq_nocase(s->cursor, STR("latest")))
        return true;
    w->from.from = FROM_EARLIEST;
    if (str_eq_nocase(s->cursor, STR("earliest")))
        return true;
    w->from.from = FROM_CURSOR;
    if (cursor_decode(s->cursor, h->tag, &h->after_vector, &w->from.cursor_stamp, &why) != ERR_OK)
        return refuse(w, "bad_cursor", why);
    w->from.cursor = h->after_vector;
    return true;
}

static bool
check_range(const struct http_value *v, struct wish *w)
{
    if (w->covered || w->skips)
        return refuse(w, "bad_parameter",
                      "covered and skip_rest cannot be combined with last, until or order");
    if (w->kind != HTTP_POLL_ONCE && (v[UNTIL].text.p || v[PAGE].text.p || v[ORDER].number))
        return refuse(w, "bad_parameter",
                      "a stream goes forward and never ends: leave out until, order and page, or "
                      "ask for pages with Accept: application/json");
    return true;
}

/* ---- near misses: which values would change the result? ---- */

static bool
is_first_cursor(struct str value, const struct http_arguments *a)
{
    const struct start s = find_start(a);
    return !s.by_cursor && !s.by_time && !str_eq_nocase(value, STR("latest")) &&
           is_cursor(value, s.tag);
}

static bool
is_first_time(struct str value, const struct http_arguments *a)
{
    const struct start s = find_start(a);
    uint64_t           ms;
    return !s.by_cursor && !s.by_time && http_duration_ms(value, &ms);
}

static bool
is_on_with_cursor(struct str value, const struct http_arguments *a)
{
    const struct start s = find_start(a);
    return s.by_cursor && str_eq(value, STR("1"));
}

static const struct http_param rows[] = {
    [CURSOR] = HTTP_PARAM("cursor", TEXT, "where to start: a cursor, earliest or latest",
                          .has_near_misses = true, .changes_result = is_first_cursor),
    [SINCE]  = HTTP_PARAM("since", TEXT, "where to start: a duration ago, a date or a time",
                          .has_near_misses = true, .changes_result = is_first_time),
    [FROM]   = HTTP_PARAM("from", TEXT, "another name for cursor or since"),
    [UNTIL]  = HTTP_PARAM("until", TEXT, "read a range that ends before this time"),
    [LAST]   = HTTP_PARAM("last", NUMBER, "read only this many messages from the end of a range",
                          .min = 1, .max = RANGE_LAST_MAX),
    [ORDER]  = HTTP_PARAM("order", CHOICE, "read a range, with these messages first",
                          .schema = "'oldest'|'newest'",
                          .wrong  = "order must be oldest "
                                     "or newest"),
    [PAGE]   = HTTP_PARAM("page", TEXT, "to continue a range, pass `next` from the previous page"),
    [WAIT]   = HTTP_PARAM("wait", NUMBER, "seconds to wait for the first message; 30 by default",
                          .max = 60, .preset = 30, .has_near_misses = true,
                          .wrong = "wait must be a number of seconds from 0 to 60"),
    [LIMIT]  = HTTP_PARAM("limit", NUMBER, "the most messages; 1000 by default", .min = 1,
                          .max = 10000, .preset = 1000, .has_near_misses = true),
    [SKIP_REST] = HTTP_PARAM("skip_rest", FLAG, "skip and count the messages beyond the limit",
                             .has_near_misses = true),
    [COVERED]   = HTTP_PARAM("covered", FLAG,
                             "wait until this broker has every message that the cursor covers",
                             .has_near_misses = true, .changes_result = is_on_with_cursor),
    [EARLY]     = HTTP_PARAM_EARLY,
    [FILTER]    = HTTP_PARAM("filter", FILTER, "up to 16 filters", .is_list = true),
};
const struct http_params http_poll_params    = {rows, .count = FILTER, .form = FORM_ANNOUNCED};
const struct http_params http_filters_params = {HTTP_ROWS(rows), .form = FORM_ANNOUNCED};

/* ---- the answer ---- */

bool
http_poll_cursor(struct conn *c, struct http_conn *h, struct str *cursor)
{
    uint64_t stamp;
    if (!server_cursor(c, h->poll->sub, &h->after_vector, &stamp))
        return false;
    *cursor = http_cursor_text(h, &h->after_vector, stamp);
    return true;
}

/* What is live and comes between two polls of one connection waits for the second; a HEAD takes
 * none of it away. */
static void
end(struct conn *c, struct http_conn *h)
{
    if (h->as.keep_alive && !h->as.head)
        h->parked = server_park(c, h->poll->sub);
    else
        server_unsubscribe(c, h->poll->sub);
    http_call_end(h);
    conn_hold(c, 0);
    http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);
}

static void
answer_too_slow(struct conn *c, struct http_conn *h)
{
    end(c, h);
    http_reply_problem(c, h, 503, "too_slow", "the disk did not answer in time: try again");
}

static void
answer(struct conn *c, struct http_conn *h)
{
    struct http_poll *p = h->poll;
    struct str        cursor;
    if (!http_poll_cursor(c, h, &cursor)) {
        answer_too_slow(c, h);
        return;
    }
    struct http_header extra = {STR("Hearsay-Cursor"), cursor};
    struct http_said   said  = {
           .status = 204, .extra = &extra, .extra_count = cursor.n <= HTTP_CURSOR_HEADER_MAX};

    struct buf        page  = p->body;
    struct page_draft draft = p->draft;
    buf_init(&p->body, 0);
    p->draft      = (struct page_draft){0};
    said.draft    = draft.entries ? &draft : NULL;
    said.draft_at = page.n;
    if (p->count > 0 || p->gaps.n > 0 || said.extra_count == 0) {
        said.status = 200;
        said.type   = HTTP_JSON;
        render(&page,
               p->count > 0 ? STR("],\"cursor\":\"") : STR("{\"messages\":[],\"cursor\":\""));
        render(&page, cursor);
        render(&page, STR("\",\"gaps\":["));
        render(&page, buf_str(&p->gaps));
        render(&page, STR("]"));
        if (p->skips) {
            render(&page, STR(",\"skipped\":"));
            render_u64(&page, p->skipped);
        }
        render(&page, STR("}\n"));
        said.body = buf_str(&page);
    }
    said.longer        = p->large;
    said.start         = p->start;
    p->large.body.blob = NULL;
    p->start           = NULL;
    end(c, h);
    http_reply(c, h, &said);
    blob_drop(said.longer.body.blob);
    parcel_drop(said.start);
    buf_fini(&page);
}

/* It does not wait, and has found nothing so far. */
static void
answer_if_caught_up(struct conn *c, struct http_conn *h)
{
    enum err e = server_caught_up(c, h->poll->sub, &h->after_vector);
    if (e == ERR_OK) {
        answer(c, h);
    } else if (e == ERR_UNAVAILABLE) {
        end(c, h);
        http_reply_unavailable(c, h);
    }
}

static size_t
written_bytes(const struct http_poll *p)
{
    return (p->start ? parcel_size(p->start) : 0) + p->body.n + p->gaps.n;
}

static size_t
page_bytes(const struct http_poll *p)
{
    return written_bytes(p) + (p->draft.entries ? parcel_size(p->draft.entries) : 0);
}

/* True: the connection's thread will encode it.  That is not worth it for a short page. */
static bool
draft_message(struct conn *c, const struct http_conn *h, const struct entry *e)
{
    struct http_poll *p       = h->poll;
    size_t            written = written_bytes(p);
    if (!p->draft.entries &&
        (p->is_undrafted || p->count < UNDRAFTED_COUNT || h->as.head || !conn_has_threads(c)))
        return false;
    p->is_undrafted = written >= p->room || !page_draft_add(&p->draft, e, p->room - written);
    if (p->is_undrafted)
        page_draft_encode(&p->draft, &p->body);
    return !p->is_undrafted;
}

static bool
is_full(const struct http_poll *p)
{
    size_t bytes = page_bytes(p);
    return (p->count >= p->limit && !p->skips) || p->large.body.blob ||
           written_bytes(p) + p->draft.bytes_max > PAGE_BYTES || (bytes > 0 && bytes >= p->room);
}

/* What was found is not held back for long while the disk is searched for the rest. */
static void
hurry(struct conn *c, struct http_conn *h)
{
    struct http_poll *p   = h->poll;
    struct mono       end = mono_after(server_now(conn_server(c)), MORE_MS);
    if (!p->hurried)
        http_set_timer(c, h, HTTP_TIMER_POLL, p->patient ? mono_min(p->deadline, end) : end);
    p->hurried = true;
}

static void
pull(struct conn *c, struct http_conn *h)
{
    struct http_poll *p = h->poll;
    struct entry      e;
    bool              has_begun = p->count > 0 || p->gaps.n > 0;
    if (!has_begun)
        p->room = conn_answer_room(c);
    if (p->room > PAGE_BYTES)
        p->room = PAGE_BYTES;
    while (!is_full(p) && server_pull(c, p->sub, &e)) {
        if (e.gap_to != 0) {
            render(&p->gaps, p->gaps.n > 0 ? STR(",") : STR(""));
            render_page_gap(&p->gaps, &e, p->count);
            continue;
        }
        if (p->count >= p->limit) {
            p->skipped++;
            continue;
        }
        if (p->count == 0 && e.body.n >= SHARED_BODY_BYTES && !entry_is_large(&e)) {
            p->start = conn_page_start(c, &e);
            p->count++;
            continue;
        }
        if (draft_message(c, h, &e)) {
            p->count++;
            continue;
        }
        render(&p->body, p->count > 0 ? STR(",") : STR("{\"messages\":["));
        if (entry_is_large(&e)) {
            render_message_around(&p->body, &e, STR(""), &p->large.at);
            p->large.body = (struct large_body){e.body, e.blob, "body", .mark = e.mark};
            blob_keep(e.blob);
        } else {
            render_message(&p->body, &e, STR(""));
        }
        p->count++;
    }
    /* Its room is kept for a page that goes on in the next turn, whatever others ask for. */
    size_t bytes = page_bytes(p);
    conn_hold(c, bytes > 0 && bytes < p->room ? p->room : bytes);
    if (!is_full(p) && sub_is_late(p->sub))
        return;
    bool found = p->count > 0 || p->gaps.n > 0;
    if (found && !is_full(p) && sub_is_reading(p->sub))
        hurry(c, h);
    else if (found)
        answer(c, h);
    else if (!p->patient)
        answer_if_caught_up(c, h);
}

/* What was asked for may be read from now on. */
static void
go(struct conn *c, struct http_conn *h)
{
    if (h->poll->kind != HTTP_POLL_ONCE) {
        http_stream_begin(c, h);
        return;
    }
    struct mono scanned = mono_after(server_now(conn_server(c)), SCAN_MS_MAX);
    http_set_timer(c, h, HTTP_TIMER_POLL, h->poll->patient ? h->poll->deadline : scanned);
    pull(c, h);
}

/* ---- the calls ---- */

/* Waits for the messages of the request's cursor; on_resume() continues. */
static void
await_cursor(struct conn *c, struct http_conn *h, enum await_kind kind, struct mono deadline)
{
    const struct await_args args = {.kind = kind, .vector = h->after_vector, .deadline = deadline};
    h->poll->uncovered           = true; /* the answer may come within the call */
    h->poll->awaits_disk         = kind == AWAIT_DURABLE;
    if (server_await(c, &args, HTTP_REF_CALL) != ERR_OK) {
        end(c, h);
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_AWAITS));
    }
}

static void
start(struct conn *c, struct http_conn *h, struct wish *w)
{
    struct sub *sub;
    w->from.filter       = w->filter;
    w->from.filter_count = w->filters;
    for (uint32_t i = 0; i < w->filters; i++)
        if (!conn_may_subscribe(c, w->filter[i])) {
            struct http_problem denied = http_denied(c, HTTP_NEEDS_SUBSCRIBE);
            http_reply_problem_with(c, h, &denied, NULL);
            return;
        }
    if (!h->as.head) {
        w->from.parked = h->parked;
        h->parked      = 0;
    }
    enum err e = server_subscribe(c, &w->from, HTTP_REF_CALL, &sub);
    if (e == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (e != ERR_OK)
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_SUBSCRIPTIONS));
    if (e != ERR_OK)
        return;
    struct http_poll *p = mem_new(sizeof *p);
    buf_init(&p->body, 0);
    buf_init(&p->gaps, 0);
    p->kind     = w->kind;
    p->sub      = sub;
    p->limit    = w->limit;
    p->skips    = w->skips;
    p->patient  = w->wait_ms > 0;
    p->deadline = mono_after(server_now(conn_server(c)), w->wait_ms);
    h->poll     = p;
    h->call     = &poll_call;
    h->is_early = w->from.is_early;

    /* A place other than a cursor is always covered. */
    if (w->covered && w->from.from == FROM_CURSOR)
        await_cursor(c, h, AWAIT_COVERED, p->deadline);
    else
        go(c, h);
}

void
http_poll_start_stream(struct conn *c, struct http_conn *h, enum http_poll_kind kind,
                       const struct subscribe_args *from)
{
    struct wish w = {.kind = kind, .from = *from, .filters = from->filter_count};
    memcpy(w.filter, from->filter, w.filters * sizeof *w.filter);
    start(c, h, &w);
}

static void
start_range(struct conn *c, const struct start *s, const struct wish *w, const struct http_value *v)
{
    struct http_range_request r = {.range = {.filter       = w->filter,
                                             .filter_count = w->filters,
                                             .is_backward  = v[ORDER].number,
                                             .is_early     = w->from.is_early},
                                   .since = s->by_time ? s->since : (struct str){0},
                                   .until = v[UNTIL].text,
                                   .page  = v[PAGE].text,
                                   .limit = w->limit,
                                   .last  = (uint32_t)v[LAST].number,
                                   .kind  = w->kind};
    if (w->from.from == FROM_CURSOR)
        r.range.after = &w->from.cursor;
    else if (w->from.from == FROM_LATEST && s->by_cursor)
        r.range.after = server_latest_vector(conn_server(c));
    http_range_begin(c, &r);
}

/* What the client likes best; JSON where it names nothing that we have. */
static enum http_poll_kind
kind_of(const struct http_headers *headers)
{
    const struct str offer[] = {HTTP_JSON, STR("text/event-stream"), STR("application/x-ndjson")};
    const enum http_poll_kind kind[] = {HTTP_POLL_ONCE, HTTP_POLL_SSE, HTTP_POLL_NDJSON,
                                        HTTP_POLL_ONCE};
    return kind[http_accept_pick(headers, offer, 3)];
}

static void
read_and_start(struct conn *c, struct http_conn *h, const struct http_arguments *a, bool by_path)
{
    h->as.unread = h->as.unread && a->form.n == 0;
    if (a->problem.status != 0) {
        http_reply_problem_with(c, h, &a->problem, NULL);
        return;
    }
    const struct http_value *v        = a->value;
    struct start             first    = find_start(a);
    bool                     is_range = v[LAST].text.p || v[UNTIL].text.p || v[ORDER].text.p;

    struct wish w = {.kind          = kind_of(&a->ask->request->headers),
                     .from.is_early = v[EARLY].number,
                     .wait_ms       = v[WAIT].number * 1000,
                     .limit         = (uint32_t)v[LIMIT].number,
                     .covered       = v[COVERED].number,
                     .skips         = v[SKIP_REST].number};
    if (!none_is_doubled(a, by_path ? FILTER : FILTER + 1, &w) ||
        !none_is_lost(a->ask, first.by_cursor || first.by_time, &w) ||
        !read_filters(a, by_path, &w) || !read_place(c, h, &first, &w) ||
        (is_range && !check_range(v, &w))) {
        http_reply_problem(c, h, 400, w.code, w.problem);
        return;
    }
    if (h->as.head)
        w.wait_ms = 0; /* nobody waits for a head */
    if (h->as.head && w.kind != HTTP_POLL_ONCE)
        http_reply_stream_head(c, h, http_stream_type(w.kind));
    else if (w.kind == HTTP_POLL_ONCE ? is_range : v[LAST].text.p && !first.is_resumed)
        start_range(c, &first, &w, v);
    else
        start(c, h, &w);
}

enum err
http_poll(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    http_params_parse(c, ask, &http_poll_params, &a);
    read_and_start(c, h, &a, true);
    return ERR_OK;
}

enum err
http_topics(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    struct wish           w = {0};
    http_params_parse(c, ask, &http_filters_params, &a);
    h->as.unread = h->as.unread && a.form.n == 0;
    if (a.value[FILTER].text.p)
        read_and_start(c, h, &a, false);
    else if (!none_is_lost(ask, a.value[CURSOR].text.p || a.value[SINCE].text.p, &w))
        http_reply_problem(c, h, 400, w.code, w.problem);
    else if (http_params_read(c, ask, &http_topics_params, &a))
        http_topics_begin(c, h, &a);
    return ERR_OK;
}

/* A long cursor fits only into a body, and JavaScript's fetch() cannot send one with a GET. */
enum err
http_read(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    http_params_parse(c, ask, &http_filters_params, &a);
    if (a.value[FILTER].text.p || a.problem.status != 0)
        read_and_start(c, h, &a, false);
    else
        http_reply_problem(c, h, 400, "bad_parameter",
                           "filter is missing: send it in a form, as in filter=news/%23");
    return ERR_OK;
}

/* ---- events ---- */

void
http_poll_ready(struct conn *c, struct http_conn *h)
{
    struct http_poll *p = h->poll;
    if (!p || p->uncovered || p->settled)
        return;
    if (p->kind == HTTP_POLL_ONCE)
        pull(c, h);
    else
        http_stream_pull(c, h);
}

void
http_poll_awaited(struct conn *c, struct http_conn *h, bool reached)
{
    if (!h->poll)
        return;
    h->poll->uncovered = !reached;
    h->poll->settled   = true;
    conn_again(c);
}

/* Says what is lacking, so that somebody can look where that is. */
static void
answer_not_covered(struct conn *c, struct http_conn *h)
{
    const struct server *s       = conn_server(c);
    const struct vector *seen    = &h->after_vector; /* the cursor, still */
    struct mark          lacks   = {0};
    uint32_t             streams = 0;
    char                 name[MARK_TEXT_BYTES], text[400];
    for (uint32_t i = 0; i < seen->count; i++) {
        struct mark m = seen->at[i];
        if (server_has(s, m))
            continue;
        if (streams++ == 0)
            lacks = m;
    }
    mark_text(lacks, name);
    snprintf(text, sizeof text,
             "the cursor has seen more of %u stream%s than this broker has, such as %s: wait "
             "longer, or use the broker that it came from. If the cursor is many weeks old, no "
             "broker knows these streams any more: read without covered=1, which skips nothing",
             streams, streams == 1 ? "" : "s", name);
    end(c, h);
    http_reply_problem(c, h, 409, "not_covered", text);
}

static void
on_resume(struct conn *c, struct http_conn *h)
{
    struct http_poll *p = h->poll;
    if (!p->settled)
        return;
    p->settled             = false;
    const struct server *s = conn_server(c);
    if (p->uncovered && p->awaits_disk)
        answer_too_slow(c, h);
    else if (p->uncovered)
        answer_not_covered(c, h);
    else if (!h->is_early && !p->awaits_disk && !vector_covers(server_vector(s), &h->after_vector))
        await_cursor(c, h, AWAIT_DURABLE, mono_after(server_now(s), SCAN_MS_MAX));
    else
        go(c, h);
}

static void
on_deadline(struct conn *c, struct http_conn *h)
{
    if (h->poll->kind == HTTP_POLL_ONCE)
        answer(c, h);
    else
        http_stream_on_timer(c, h);
}

/* A stream has its pings; whatever else is answered begins in the same way. */
void
http_poll_doubted(struct conn *c, struct http_conn *h)
{
    const struct http_poll *p = h->poll;
    if (p && p->kind != HTTP_POLL_ONCE && !p->uncovered && !p->settled)
        http_stream_ping(c, h);
    else if ((p || h->group || conn_has_ended(c)) && !h->lines && !h->topics && !h->socket)
        conn_send_ahead(c, STR("HTTP/1.1 "));
}

static void
free_poll(struct http_conn *h)
{
    blob_drop(h->poll->large.body.blob);
    parcel_drop(h->poll->start);
    parcel_drop(h->poll->draft.entries);
    buf_fini(&h->poll->body);
    buf_fini(&h->poll->gaps);
    mem_free(h->poll);
    h->poll = NULL;
}

static void
on_ousted(struct conn *c, struct http_conn *h)
{
    (h->poll->kind == HTTP_POLL_ONCE ? answer : http_call_abort)(c, h);
}

static const struct solo_call poll_call = {.deadline = on_deadline,
                                           .resume   = on_resume,
                                           .ready    = http_poll_ready,
                                           .ousted   = on_ousted,
                                           .close    = free_poll};

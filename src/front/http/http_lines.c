/* POST of application/x-ndjson: many messages in one request, a receipt for each line
 * while the request is still being sent.
 *
 * Answers come in the order of the lines without a queue: what is no publish (an
 * error) waits until all before it are answered.  Where copies are asked for, lines that
 * are on disk here stand in a ring until they have them, and only the first is waited for:
 * whoever has it mostly has those behind it too.  A request gets the ring with its first line
 * that asks for copies or is published later. */
#include "front/http/http.h"

#include "base/check.h"
#include "base/mem.h"
#include "codec/json.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/http/http_preparse.h"
#include "front/http/http_options.h"
#include "front/http/line_object.h"
#include "front/http/line_simple.h"
#include "front/receipts.h"
#include "front/render.h"
#include "front/background_work.h"

#include <string.h>

enum {
    LINES_DUE_MAX    = 1024, /* not answered; then reading stops */
    LINES_COPIES_MAX = 256,  /* the same, where copies are asked for */
};

/* A line that waits for copies, or for those before it. */
struct line_due {
    struct outcome outcome;
    struct mono    deadline;
    struct wall    due;    /* when it is published; 0: now */
    int            copies; /* as in struct await_args */
};

/* A long one is read on another thread, which has the input meanwhile. */
struct line_reading {
    struct background_work work;
    struct server         *server;
    struct conn           *conn; /* NULL: it is gone */
    struct http_lines     *lines;
    struct server_facts    facts;
    struct buf             in, room, headers, body; /* body: of a message that was not unescaped */
    struct buf             meta;                    /* a copy of that of the request */
    struct str             line;
    struct line_read       read;
    bool                   is_done;
};

struct http_lines {
    struct line_reading *reading;      /* NULL: none is under way, or waits to be carried out */
    size_t               long_bytes;   /* of the first line, which is to be read so; 0: it is not */
    bool                 objects;      /* POST /topics: each line names its topic */
    struct buf           topic;        /* of all lines, else */
    struct buf           headers;      /* stored with all lines, else; scratch with objects */
    struct buf           meta;         /* with objects: Hearsay-Meta-* of the request, as stored */
    struct buf           in;           /* of the body, not taken yet */
    struct str           piece;        /* the input that was just added to it, or nothing */
    size_t               seen;         /* bytes of it without a newline */
    struct buf           room;         /* scratch */
    uint64_t             first, next;  /* publishes not answered */
    uint64_t             stored;       /* [first, stored) have an outcome, in `due` */
    struct line_due     *due;          /* LINES_COPIES_MAX of them; NULL: none was needed */
    bool                 awaiting;     /* copies of `first` */
    bool                 has_defaults; /* a line may need other options than it says itself */
    bool                 had_options;  /* the previous line had a key or headers */
    struct publish_options
                        options; /* of the request, without `after` and the key, which is here: */
    struct buf          key;     /* scratch behind key_bytes: the number of the line */
    size_t              key_bytes;
    uint64_t            lines; /* taken */
    bool                causal;
    uint8_t             not_causal[LINES_DUE_MAX / 8]; /* a bit for each line not answered */
    struct vector       after; /* where one is not causal: what receipts cover besides */
    uint64_t            after_stamp;
    bool                skipping; /* the rest of a line that was too long */
    bool                done;     /* the body has ended */
    struct http_problem broken;   /* ... in a way that it should not; status 0: well */
};

static bool
is_reading(const struct http_lines *l)
{
    return l->reading && !l->reading->is_done;
}

bool
http_is_lines(const struct http_request *r)
{
    struct str type;
    return r->method == METHOD_POST &&
           (str_eq(r->path, STR("/topics")) || str_starts(r->path, STR("/topics/"))) &&
           http_header_find(&r->headers, STR("Content-Type"), &type) &&
           http_type_is(type, STR("application/x-ndjson"));
}

/* What the request says besides its lines. */
static struct http_problem
read_head(struct server *s, struct http_lines *l, const struct http_request *r)
{
    uint8_t                 room[HTTP_HEAD_BYTES_MAX];
    struct str              topic = {0};
    struct wall             due;
    struct publish_options *o = &l->options;
    struct http_problem     p = http_options_read(r, o);
    l->objects                = str_eq(r->path, STR("/topics"));
    if (!p.status && publish_options_are_delayed(o))
        p = (struct http_problem){400, "bad_parameter",
                                  "Hearsay-Delay and Hearsay-At are for one message: POST lines to "
                                  "/topics, and give each of them \"delay\" or \"at\""};
    if (!p.status && !l->objects)
        p = http_read_topic(str_cut(r->path, 8, r->path.n), room, &topic);
    if (!p.status)
        p = publish_options_problem(s, o, PUBLISH_BY_HTTP, topic, 0, &due);
    if (!p.status)
        p = http_options_add_headers(&r->headers, false, o, l->objects ? &l->meta : &l->headers);
    if (p.status)
        return p;
    render(&l->topic, topic);
    publish_options_write(o, &l->headers);
    render(&l->key, o->key);
    l->key_bytes    = l->key.n;
    l->has_defaults = o->expire_s > 0 || o->retain || l->meta.n > 0;
    return http_condition_problem(r);
}

/* OK, BUSY, or INVALID with *problem. */
static enum err
settle(struct conn *c, struct http_conn *h, const struct http_request *r,
       struct http_problem *problem)
{
    struct http_lines *l   = h->lines;
    const char        *why = NULL;
    *problem               = read_head(conn_server(c), l, r);
    if (problem->status)
        return ERR_INVALID;
    enum err e = l->options.has_after ? http_after_settle(c, h, l->options.after, &why) : ERR_OK;
    if (e == ERR_INVALID)
        *problem = (struct http_problem){400, "bad_cursor", why};
    return e;
}

enum err
http_lines_begin(struct conn *c, struct http_conn *h, const struct http_request *r,
                 struct http_problem *problem)
{
    struct http_lines *l = mem_new(sizeof *l);
    buf_init(&l->topic, 0);
    buf_init(&l->headers, 0);
    buf_init(&l->meta, 0);
    buf_init(&l->in, 0);
    buf_init(&l->room, 0);
    buf_init(&l->key, 0);
    vector_init(&l->after);
    h->lines   = l;
    enum err e = settle(c, h, r, problem);
    if (e != ERR_OK) {
        http_lines_close(h);
        return e;
    }
    l->causal            = http_after_take(h, &l->after, &l->after_stamp);
    l->options.has_after = false;
    l->options.after = l->options.key = (struct str){0};
    if (r->expect_continue)
        conn_write(c, HTTP_CONTINUE);
    http_write_stream_head(c, &h->as, STR("application/x-ndjson"));
    return ERR_OK;
}

/* ---- answers ---- */

static void
say_problem(struct conn *c, struct http_conn *h, const struct http_problem *p, struct mark m)
{
    buf_reset(&h->text);
    http_problem_text(c, &h->as, &h->text, p, m);
    if (h->as.version_minor > 0)
        CHECK(http_chunk_write(conn_out(c), buf_str(&h->text)) == ERR_OK);
    else
        conn_write(c, buf_str(&h->text));
}

/* BUSY: something before it is not answered yet. */
static enum err
refuse(struct conn *c, struct http_conn *h, struct http_problem p)
{
    if (h->lines->first < h->lines->next)
        return ERR_BUSY;
    say_problem(c, h, &p, (struct mark){0});
    return ERR_OK;
}

static uint64_t
due_max(const struct http_lines *l)
{
    return l->due ? LINES_COPIES_MAX : LINES_DUE_MAX;
}

/* What a line waited for besides the request, and whether it came.  What a client says that it
 * has seen, the receipts of all later lines cover too. */
static void
take_after(struct http_conn *h, uint64_t ref)
{
    struct http_lines *l   = h->lines;
    uint8_t           *at  = &l->not_causal[ref % LINES_DUE_MAX / 8];
    uint8_t            bit = (uint8_t)(1u << ref % 8);
    struct vector      after;
    uint64_t           stamp  = 0;
    bool               causal = http_after_take(h, &after, &stamp);
    *at                       = (uint8_t)(causal ? *at & ~bit : *at | bit);
    enum err e                = vector_merge(&l->after, &after);
    (void)e; /* LIMIT: the client then has to merge its cursors itself */
    if (stamp > l->after_stamp)
        l->after_stamp = stamp;
    vector_fini(&after);
}

static bool
is_causal(const struct http_lines *l, uint64_t ref)
{
    return l->causal && !(l->not_causal[ref % LINES_DUE_MAX / 8] >> ref % 8 & 1);
}

/* The first that is due. */
static void
say_answer(struct conn *c, struct http_conn *h, const struct outcome *o, bool enough,
           uint32_t copies)
{
    struct http_lines *l      = h->lines;
    bool               causal = is_causal(l, l->first);
    struct wall        due    = l->due ? l->due[l->first % LINES_COPIES_MAX].due : (struct wall){0};
    l->first++;
    if (o->err != ERR_OK) {
        struct http_problem p = http_publish_problem(c, o->err);
        say_problem(c, h, &p, o->mark);
    } else {
        const struct receipt r = {
            .mark    = o->mark,
            .lamport = o->lamport,
            .origin =
                o->is_repeated ? server_origin_of(conn_server(c), o->mark) : buf_str(&h->origin),
            .cursor      = http_receipt_cursor(c, h, o, &l->after, l->after_stamp),
            .copies      = copies,
            .causal      = causal,
            .is_repeated = o->is_repeated,
            .due         = due,
            .fewer       = !enough,
        };
        receipts_write_line(c, &r, h->as.version_minor > 0, &h->text);
    }
    if (l->next - l->first < due_max(l) / 2 || l->first == l->next)
        http_go_on(c, h);
}

/* All that need not wait, up to the first that has to. */
static void
say_settled(struct conn *c, struct http_conn *h)
{
    struct http_lines *l   = h->lines;
    struct server     *s   = conn_server(c);
    struct mono        now = server_now(s);
    while (l->first < l->stored && !l->awaiting) {
        const struct line_due *d      = &l->due[l->first % LINES_COPIES_MAX];
        uint32_t               copies = outcome_copies(&d->outcome);
        bool enough = d->outcome.err != ERR_OK || d->outcome.live || d->copies == 1 ||
                      server_has_copies(s, &d->outcome, d->copies, &copies);
        if (!enough && !mono_reached(now, d->deadline))
            break;
        say_answer(c, h, &d->outcome, enough, copies);
    }
}

void
http_lines_answer(struct conn *c, struct http_conn *h, uint64_t ref, const struct outcome *o)
{
    struct http_lines *l = h->lines;
    if (!l->due) {
        CHECK(ref == l->first && ref < l->next);
        say_answer(c, h, o, true, outcome_copies(o));
        return;
    }
    CHECK(ref == l->stored && ref < l->next);
    l->due[ref % LINES_COPIES_MAX].outcome = *o;
    if (l->stored++ == l->first)
        conn_again(c); /* to wait is a step of its own */
}

void
http_lines_resume(struct conn *c, struct http_conn *h)
{
    struct http_lines *l = h->lines;
    if (!l->due)
        return;
    say_settled(c, h);
    if (l->awaiting || l->first == l->stored)
        return;
    const struct line_due *d    = &l->due[l->first % LINES_COPIES_MAX];
    struct await_args      args = {.kind     = AWAIT_COPIES,
                                   .mark     = d->outcome.mark,
                                   .copies   = d->copies,
                                   .is_long  = d->outcome.is_large,
                                   .deadline = d->deadline};
    l->awaiting                 = true;
    if (server_await(c, &args, l->first) == ERR_OK)
        return;
    uint32_t copies = 0; /* stored, but nobody can wait: as if it were late */
    bool     enough = server_has_copies(conn_server(c), &d->outcome, args.copies, &copies);
    http_lines_awaited(c, h, enough, copies);
}

void
http_lines_awaited(struct conn *c, struct http_conn *h, bool reached, uint32_t copies)
{
    struct http_lines *l = h->lines;
    CHECK(l->awaiting && l->first < l->stored);
    l->awaiting = false;
    say_answer(c, h, &l->due[l->first % LINES_COPIES_MAX].outcome, reached, copies);
    say_settled(c, h);
    if (l->first < l->stored)
        conn_again(c);
}

bool
http_lines_are_due(const struct http_conn *h)
{
    return h->lines && h->lines->first < h->lines->next;
}

bool
http_lines_are_objects(const struct http_conn *h)
{
    return h->lines && h->lines->objects;
}

size_t
http_lines_kept(const struct http_conn *h)
{
    const struct http_lines *l = h->lines;
    return !l ? 0 : is_reading(l) ? l->reading->in.n : l->in.n;
}

/* ---- one line ---- */

static void
drop_reading(struct line_reading *r)
{
    struct buf *const all[] = {&r->in, &r->room, &r->headers, &r->body, &r->meta};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        server_free_buf(r->server, all[i]);
    mem_free(r);
}

static void
run_reading(struct background_work *w)
{
    struct line_reading *r = (struct line_reading *)w;
    r->read.why =
        line_object_read(&r->facts, buf_str(&r->meta), &r->room, &r->headers, r->line, &r->read);
    struct publish_args *args = &r->read.args;
    if (r->read.why || args->memory || args->body.n <= BATCH_BODY_BYTES_MAX)
        return;
    CHECK(buf_add(&r->body, args->body) == ERR_OK);
    args->body   = buf_str(&r->body);
    args->memory = &r->body;
}

static void
on_reading_done(struct background_work *w)
{
    struct line_reading *r = (struct line_reading *)w;
    if (!r->conn) {
        drop_reading(r);
        return;
    }
    struct http_lines *l      = r->lines;
    struct buf *const  to[]   = {&l->in, &l->room, &l->headers};
    struct buf *const  from[] = {&r->in, &r->room, &r->headers};
    CHECK(l->in.n == 0); /* it was paused */
    for (size_t i = 0; i < sizeof to / sizeof *to; i++) {
        buf_fini(to[i]);
        *to[i]   = *from[i];
        *from[i] = (struct buf){0};
    }
    if (r->read.args.memory == &r->room)
        r->read.args.memory = &l->room;
    r->is_done = true;
    conn_again(r->conn);
}

static void
begin_reading(struct conn *c, struct http_lines *l)
{
    struct line_reading *r = mem_new(sizeof *r);
    r->work                = (struct background_work){run_reading, on_reading_done};
    r->server              = conn_server(c);
    r->conn                = c;
    r->lines               = l;
    r->facts               = *server_facts(conn_server(c));
    r->in                  = l->in;
    r->line                = str_cut(buf_str(&r->in), 0, l->long_bytes);
    r->read.options        = l->options;
    r->read.is_by_admin    = conn_has_right(c, RIGHT_ADMIN);
    buf_init(&r->meta, 0);
    render(&r->meta, buf_str(&l->meta));
    buf_init(&r->room, 0);
    buf_init(&r->headers, 0);
    buf_init(&r->body, 0);
    buf_init(&l->in, 0);
    l->reading    = r;
    l->long_bytes = 0;
    server_start_background_work(conn_server(c), &r->work);
}

/* That of the request and the number of the line, unless the line has a key of its own. */
static void
choose_key(struct http_lines *l, struct publish_options *o)
{
    if (l->key_bytes == 0 || o->key.n > 0)
        return;
    l->key.n = l->key_bytes;
    render(&l->key, STR("-"));
    render_u64(&l->key, l->lines + 1);
    o->key = buf_str(&l->key);
}

/* `line` begins l->in.  False: line_object_read() has to read it. */
static bool
read_simple(struct conn *c, struct http_lines *l, struct str line, struct line_read *read)
{
    struct line_simple simple;
    uint8_t           *room;
    if (l->has_defaults || line.n > server_facts(conn_server(c))->message_bytes)
        return false;
    if (l->in.n > l->piece.n ||
        parsed_take(conn_parsed(c), line_simple_parse,
                    str_cut(l->piece, l->piece.n - l->in.n, l->piece.n), &simple) != line.n) {
        /* The lines of a request are alike, and a line that is not simple would be parsed twice. */
        if (l->had_options)
            return false;
        buf_reset(&l->room);
        CHECK(buf_room(&l->room, line.n, &room) == ERR_OK);
        if (!line_simple_read(line, room, &simple))
            return false;
    }
    if (l->options.is_deferred && simple.headers.n > 0)
        return false;
    read->args.topic        = simple.topic;
    read->args.body         = simple.body;
    read->args.headers      = l->options.is_deferred ? STR(QOS_0_HEADER) : simple.headers;
    read->options.key       = simple.key;
    read->options.after     = simple.after;
    read->options.has_after = simple.after.n > 0;
    read->options.retain    = simple.retain;
    if (simple.stamp > 0)
        read->options.stamp = simple.stamp;
    return true;
}

/* Publishes a line that was read and checked.  BUSY: it stays where it is. */
static enum err
publish_line(struct conn *c, struct http_conn *h, struct line_read *read, struct wall due)
{
    struct http_lines            *l = h->lines;
    const struct publish_options *o = &read->options;
    struct outcome                first;
    if (!l->due && (o->copies != 1 || due.ms != 0)) {
        if (l->first < l->next) /* they have no place in the ring */
            return ERR_BUSY;
        l->due    = mem_new(LINES_COPIES_MAX * sizeof *l->due);
        l->stored = l->first;
    }
    read->args.stamp = o->stamp > l->options.stamp ? o->stamp : l->options.stamp;
    read->args.first = &first;
    enum err e       = publish_options_submit(c, o, &read->args, due, l->next);
    if (e == ERR_BUSY || (e == ERR_STALE && l->first < l->next))
        return ERR_BUSY; /* answers have the order of the lines */
    take_after(h, l->next);
    if (e != ERR_OK && e != ERR_STALE)
        return refuse(c, h, http_topic_problem(c, read->args.topic, e));
    if (l->due)
        l->due[l->next % LINES_COPIES_MAX] = (struct line_due){
            .deadline = mono_after(server_now(conn_server(c)), o->timeout_ms),
            .due      = due,
            .copies   = o->copies,
        };
    l->next++;
    if (e == ERR_STALE)
        http_lines_answer(c, h, l->next - 1, &first);
    return ERR_OK;
}

/* BUSY: it stays where it is. */
static enum err
one_line(struct conn *c, struct http_conn *h, struct str line)
{
    struct http_lines *l    = h->lines;
    struct line_read   read = {
          .args    = {.topic = buf_str(&l->topic), .headers = buf_str(&l->headers), .body = line},
          .options = l->options};
    struct wall due = {0};
    if (line.n == 0 || (l->objects && str_trim(line).n == 0))
        return ERR_OK;
    if (l->next - l->first >= due_max(l))
        return ERR_BUSY;
    if (l->objects && line.n > BACKGROUND_WORK_BYTES && !l->reading) {
        l->long_bytes = line.n;
        return ERR_BUSY;
    }
    if (l->reading) {
        read = l->reading->read;
    } else if (l->objects && !read_simple(c, l, line, &read)) {
        read.is_by_admin = conn_has_right(c, RIGHT_ADMIN);
        read.why = line_object_read(server_facts(conn_server(c)), buf_str(&l->meta), &l->room,
                                    &l->headers, line, &read);
    }
    const char *why = read.why;
    l->had_options =
        read.options.key.n > 0 || (read.args.headers.n > 0 && !read.options.is_deferred);
    choose_key(l, &read.options);
    if (!why && l->objects && publish_options_can_fail(&read.options)) {
        struct http_problem p =
            publish_options_problem(conn_server(c), &read.options, PUBLISH_BY_LINE, read.args.topic,
                                    read.args.body.n, &due);
        if (p.status && refuse(c, h, p) == ERR_BUSY)
            return ERR_BUSY;
        if (p.status) { /* it may have waited for `after` before, which the next line must not use
                         */
            take_after(h, l->next);
            return ERR_OK;
        }
    }
    if (!why && read.options.has_after &&
        http_after_settle(c, h, read.options.after, &why) == ERR_BUSY)
        return ERR_BUSY;
    if (why && why == server_facts(conn_server(c))->message_long)
        return refuse(c, h, (struct http_problem){413, "body_too_large", why});
    if (why)
        return refuse(c, h, (struct http_problem){400, "bad_line", why});
    return publish_line(c, h, &read, due);
}

/* ---- the body ---- */

/* All whole lines that are here. */
static enum err
take_whole(struct conn *c, struct http_conn *h)
{
    struct http_lines         *l     = h->lines;
    const struct server_facts *facts = server_facts(conn_server(c));
    size_t                     most  = l->objects ? JSON_OBJECT_BYTES_MAX : facts->message_bytes;
    const struct http_problem  long_line = {
         413, "body_too_large",
        l->objects ? "a line of JSON is longer than 32 MiB: send a text "
                      "with many escapes as \"body_base64\""
                    : facts->message_long};
    for (;;) {
        struct str in  = buf_str(&l->in);
        size_t     end = l->seen + str_index(str_cut(in, l->seen, in.n), '\n');
        if (end == in.n && in.n > most + 1 && !l->skipping) { /* a CR may be the last byte */
            if (refuse(c, h, long_line) == ERR_BUSY)
                return ERR_BUSY;
            l->skipping = true;
        }
        if (l->skipping && end == in.n)
            buf_clear_free(&l->in);
        l->seen      = l->in.n;
        bool is_last = l->done && l->broken.status == 0 && l->in.n > 0; /* it has no newline */
        if (end == in.n && !is_last)
            return ERR_OK;
        l->seen       = end; /* where it is found again after BUSY */
        bool     crlf = end < in.n && end > 0 && in.p[end - 1] == '\r';
        size_t   n    = crlf ? end - 1 : end;
        enum err e    = ERR_OK;
        if (!l->skipping)
            e = n > most ? refuse(c, h, long_line) : one_line(c, h, str_cut(in, 0, n));
        if (e != ERR_OK)
            return e;
        l->skipping = false;
        if (l->reading)
            drop_reading(l->reading);
        l->reading = NULL;
        buf_consume(&l->in, end < in.n ? end + 1 : end);
        l->lines++;
        l->seen = 0;
        if (l->in.n == 0 && l->in.cap > BACKGROUND_WORK_BYTES)
            server_free_buf(conn_server(c), &l->in);
        if (l->in.n > 0 && conn_is_late(c))
            return ERR_BUSY;
    }
}

static enum err
finish(struct conn *c, struct http_conn *h)
{
    struct http_lines *l      = h->lines;
    bool               broken = l->broken.status != 0;
    if (l->first < l->next)
        return ERR_BUSY;
    if (broken)
        say_problem(c, h, &l->broken, (struct mark){0});
    if (h->as.version_minor > 0)
        CHECK(http_chunk_end(conn_out(c)) == ERR_OK);
    if (broken || !h->as.keep_alive || h->as.version_minor == 0)
        conn_finish(c);
    http_lines_close(h);
    return ERR_OK;
}

enum err
http_lines_take(struct conn *c, struct http_conn *h, struct str in, size_t *taken)
{
    struct http_lines *l = h->lines;
    if (is_reading(l))
        return ERR_BUSY;
    for (;;) {
        struct str piece;
        size_t     used;
        enum err   e = take_whole(c, h);
        l->piece     = (struct str){0};
        if (l->long_bytes > 0)
            begin_reading(c, l);
        if (e == ERR_OK && l->done)
            e = finish(c, h);
        if (e != ERR_OK || !h->lines)
            return e;
        e = http_body_next(&h->framing, str_cut(in, *taken, in.n), &used, &piece, &l->broken);
        if (e == ERR_OK) {
            render(&l->in, piece);
            l->piece = piece;
        }
        *taken += used;
        l->done = e == ERR_PROTO || (e == ERR_OK && piece.n == 0);
        if (e == ERR_MORE)
            return e;
    }
}

void
http_lines_close(struct http_conn *h)
{
    struct http_lines *l = h->lines;
    if (!l)
        return;
    if (is_reading(l))
        l->reading->conn = NULL;
    else if (l->reading)
        drop_reading(l->reading);
    buf_fini(&l->topic);
    buf_fini(&l->headers);
    buf_fini(&l->meta);
    buf_fini(&l->in);
    buf_fini(&l->room);
    buf_fini(&l->key);
    vector_fini(&l->after);
    mem_free(l->due);
    mem_free(l);
    h->lines = NULL;
}

/* POST /topics with another type than lines. */
enum err
http_lines(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    (void)ask;
    http_reply_problem(c, h, 415, "unsupported_type",
                       "post lines as application/x-ndjson here, or one message to "
                       "/topics/{topic}");
    return ERR_OK;
}

#include "sim/whole/clients/caller.h"

#include "codec/http_response.h"
#include "codec/json.h"

#include <stdio.h>
#include <stdlib.h>

enum { TRACED_BODY_BYTES = 300 };

static void
finish_request(struct caller *c, int status)
{
    world_timer_stop(&c->timeout);
    CHECK(buf_add(&c->text, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
    c->is_waiting = false;
    c->status     = status;
    c->body       = (const char *)buf_str(&c->text).p;
    if (status != STATUS_NOT_SENT)
        world_trace("%s < %c: %d %.*s", c->name, 'A' + (int)c->broker, status,
                    (int)strcspn(c->body, "\n") < TRACED_BODY_BYTES ? (int)strcspn(c->body, "\n")
                                                                    : TRACED_BODY_BYTES,
                    c->body);
    if (c->on_answer)
        c->on_answer(c->ctx);
}

static void
drop_line(struct caller *c)
{
    c->line    = NULL;
    c->is_open = false;
    buf_reset(&c->input);
}

static void
fail_request(struct caller *c)
{
    int status = c->is_open ? STATUS_UNKNOWN : STATUS_NOT_SENT;
    drop_line(c);
    if (!c->is_waiting)
        return;
    buf_reset(&c->text);
    finish_request(c, status);
}

static void
on_timeout(void *ctx)
{
    struct caller *c = ctx;
    line_reset(c->line);
    fail_request(c);
}

static void
on_closed(void *ctx, enum line_end why)
{
    (void)why;
    fail_request(ctx);
}

static void
on_opened(void *ctx)
{
    struct caller *c       = ctx;
    struct str     request = buf_str(&c->request);
    c->is_open             = true;
    c->sent_ms             = world_now_ms();
    world_trace("%s > %c: %.*s", c->name, 'A' + (int)c->broker,
                STR_ARG(str_cut(request, 0, str_index(request, '\r') - STR(" HTTP/1.1").n)));
    line_send(c->line, request);
}

/* Joins the chunks of a body in c->text.  Returns false if the last one has not arrived. */
static bool
read_chunks(struct caller *c, struct str rest)
{
    for (size_t end; (end = str_index(rest, '\n')) < rest.n;) {
        size_t bytes = strtoul((const char *)rest.p, NULL, 16);
        if (rest.n < end + 1 + bytes + 2)
            return false;
        if (bytes == 0)
            return true;
        CHECK(buf_add(&c->text, str_cut(rest, end + 1, end + 1 + bytes)) == ERR_OK);
        rest = str_cut(rest, end + 1 + bytes + 2, rest.n);
    }
    return false;
}

static void
on_bytes(void *ctx, struct str bytes)
{
    struct caller       *c = ctx;
    struct http_response head;
    size_t               seen = 0, used;
    const char          *why  = "it came without a request";
    CHECK(buf_add(&c->input, bytes) == ERR_OK);
    struct str input = buf_str(&c->input);
    enum err e = c->is_waiting ? http_response_decode(input, &seen, &head, &used, &why) : ERR_PROTO;
    if (e == ERR_PROTO)
        world_violation("http_is_valid", "%s got a wrong answer: %s", c->name, why);
    if (e != ERR_OK)
        return;

    struct str rest = str_cut(input, used, input.n);
    buf_reset(&c->text);
    if (head.chunked ? !read_chunks(c, rest) : head.has_length && rest.n < head.content_length)
        return;
    if (!head.chunked)
        CHECK(buf_add(&c->text, rest) == ERR_OK);
    struct str cursor;
    if (!http_header_find(&head.headers, STR("hearsay-cursor"), &cursor))
        cursor = STR("");
    snprintf(c->cursor, sizeof c->cursor, "%.*s", STR_ARG(cursor));
    buf_reset(&c->input);
    if (!head.keep_alive)
        caller_hang_up(c);
    finish_request(c, head.status);
}

void
caller_init(struct caller *c, const char *name, uint32_t site, void (*on_answer)(void *ctx),
            void *ctx)
{
    snprintf(c->name, sizeof c->name, "%s", name);
    c->site      = site;
    c->on_answer = on_answer;
    c->ctx       = ctx;
    c->body      = "";
    c->timeout   = (struct world_timer){.fire = on_timeout, .ctx = c};
    buf_init(&c->request, 0);
    buf_init(&c->input, 0);
    buf_init(&c->text, 0);
}

void
caller_request(struct caller *c, uint32_t broker, const char *request, struct str body,
               uint64_t timeout_ms)
{
    static const struct line_events events = {on_opened, on_bytes, on_closed};
    struct buf                     *out    = &c->request;
    CHECK(!c->is_waiting);
    if (broker != c->broker)
        caller_hang_up(c);

    size_t length = strcspn(request, "\n");
    buf_reset(out);
    buf_sayf(out, "%.*s HTTP/1.1\r\nHost: %s\r\n", (int)length, request, machine_name(broker));
    for (request += length; *request++ == '\n'; request += length) {
        length = strcspn(request, "\n");
        buf_sayf(out, "%.*s\r\n", (int)length, request);
    }
    if (c->secret)
        buf_sayf(out, "Authorization: Bearer %s\r\n", c->secret);
    buf_sayf(out, "Content-Length: %zu\r\n\r\n", body.n);
    CHECK(buf_add(out, body) == ERR_OK);

    c->broker     = broker;
    c->sent_ms    = world_now_ms();
    c->is_waiting = true;
    world_timer_set(&c->timeout, timeout_ms);
    if (c->line)
        on_opened(c);
    else
        c->line = line_open(c->site, broker, &events, c);
}

static bool
has_answer(void *ctx)
{
    return !((const struct caller *)ctx)->is_waiting;
}

int
caller_await(struct caller *c)
{
    CHECK(world_run_until(has_answer, c, 24 * 3600 * 1000));
    return c->status;
}

void
caller_hang_up(struct caller *c)
{
    if (c->line)
        line_close(c->line);
    drop_line(c);
    world_timer_stop(&c->timeout);
    c->is_waiting = false;
}

/* Replaces *value by its member or item `step`.  Returns false if it has none. */
static bool
descend(struct json_value *value, struct str step)
{
    struct json_members members;
    const char         *why;
    uint64_t            index;
    if (value->kind == JSON_KIND_ARRAY && str_to_u64(step, &index)) {
        for (struct str items = json_items(value); json_items_next(&items, value); index--)
            if (index == 0)
                return true;
        return false;
    }
    if (value->kind != JSON_KIND_OBJECT || json_parse(value->raw, &members, &why) != ERR_OK)
        return false;
    const struct json_value *member = json_member(&members, step);
    if (member)
        *value = *member;
    return member != NULL;
}

struct str
caller_member(const struct caller *c, const char *path_format, ...)
{
    struct json_value value = {.kind = JSON_KIND_OBJECT, .raw = str_of(c->body)};
    char              text[128];
    va_list           args;
    va_start(args, path_format);
    vsnprintf(text, sizeof text, path_format, args);
    va_end(args);
    for (struct str path = str_of(text); path.n > 0;) {
        size_t dot = str_index(path, '.');
        if (!descend(&value, str_cut(path, 0, dot)))
            return STR("");
        path = str_cut(path, dot + 1, path.n);
    }
    return value.raw;
}

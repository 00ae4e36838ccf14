/* json_pending.c - the queue that keeps a JSON socket's answers in the order of its requests.
 *
 * The items are in a ring that doubles when it is full.  Their texts follow one another in a single
 * buffer, so the first item's text is always at the start of that buffer.  See json_conn.h. */
#include "front/json/json_conn.h"

#include "base/mem.h"
#include "front/render.h"

enum { PENDING_FIRST = 64 };

uint64_t
json_pending_count(const struct json_conn *j)
{
    return j->pending_next - j->pending_first;
}

void
json_pending_add(struct json_conn *j, struct json_pending item, struct str text)
{
    if (json_pending_count(j) == j->pending_cap) {
        uint32_t             cap  = j->pending_cap ? 2 * j->pending_cap : PENDING_FIRST;
        struct json_pending *ring = mem_new(cap * sizeof *ring);
        for (uint64_t i = j->pending_first; i < j->pending_next; i++)
            ring[i % cap] = j->pending[i % j->pending_cap];
        mem_free(j->pending);
        j->pending     = ring;
        j->pending_cap = cap;
    }
    item.text_n                                    = (uint32_t)text.n;
    j->pending[j->pending_next++ % j->pending_cap] = item;
    render(&j->texts, text);
}

struct str
json_pending_text(const struct json_conn *j)
{
    return str_cut(buf_str(&j->texts), 0, j->pending[j->pending_first % j->pending_cap].text_n);
}

void
json_pending_drop(struct json_conn *j)
{
    buf_consume(&j->texts, j->pending[j->pending_first++ % j->pending_cap].text_n);
}

void
json_pending_flush(struct conn *c, struct json_conn *j)
{
    while (json_pending_count(j) > 0 &&
           j->pending[j->pending_first % j->pending_cap].kind == PENDING_TEXT) {
        conn_write(c, json_pending_text(j));
        json_pending_drop(j);
    }
}

static const struct refusal bad_request = {.kind = REFUSAL_REQUEST, .code = "request_refused"};

static void
report_refusal(struct conn *c, uint32_t request, const struct refusal *r, const char *why)
{
    struct trace_about before = conn_about(c, request);
    tracef(TRACE_DEBUG, "refused: %s", why);
    if (r)
        conn_report_refusal(c, r, "%s", why);
    trace_about(before);
}

void
json_trace_refusal(struct conn *c, uint32_t request, const char *why)
{
    report_refusal(c, request, &bad_request, why);
}

void
json_reply(struct conn *c, struct json_conn *j, struct str line)
{
    if (json_pending_count(j) == 0)
        conn_write(c, line);
    else
        json_pending_add(j, (struct json_pending){.kind = PENDING_TEXT}, line);
}

void
json_reply_error(struct conn *c, struct json_conn *j, const char *why, struct str ref)
{
    json_refuse(c, j, &bad_request, why, ref);
}

void
json_refuse(struct conn *c, struct json_conn *j, const struct refusal *r, const char *why,
            struct str ref)
{
    report_refusal(c, j->requests + 1, r, why);
    buf_reset(&j->cursor);
    render_error(&j->cursor, str_of(why), (struct mark){0}, ref);
    json_reply(c, j, buf_str(&j->cursor));
}

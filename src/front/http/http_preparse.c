#include "front/http/http_preparse.h"

#include "front/http/line_simple.h"

/* The most heads to parse from one read.  The loop pauses before it has handled this many. */
enum { HEADS_MAX = 2 * HTTP_DUE_MAX };

static void
parse_heads(struct str bytes, struct parsed *p)
{
    for (uint32_t i = 0; i < HEADS_MAX; i++) {
        struct http_request r;
        struct http_problem problem;
        size_t              seen = 0, used;
        if (bytes.n == 0 || http_request_decode(bytes, &seen, &r, &used, &problem) != ERR_OK)
            return;
        size_t filled = (size_t)((uint8_t *)&r.headers.at[r.headers.count] - (uint8_t *)&r);
        parsed_add(p, str_cut(bytes, 0, used), &r, filled);
        if (r.chunked || r.content_length > bytes.n - used)
            return;
        bytes = str_cut(bytes, used + (size_t)r.content_length, bytes.n);
    }
}

struct parser
http_parser(const struct conn *c)
{
    const struct http_conn *h = conn_state(c);
    if (h->in.n > 0 || h->socket)
        return (struct parser){0};
    return (struct parser){.parse = h->stage == HTTP_HEAD       ? parse_heads
                                    : http_lines_are_objects(h) ? line_simple_parse
                                                                : NULL};
}

enum err
http_next_head(struct conn *c, struct str in, struct http_request *r, size_t *used,
               struct http_problem *problem)
{
    struct http_conn *h = conn_state(c);
    *used               = parsed_take(conn_parsed(c), parse_heads, in, r);
    return *used > 0 ? ERR_OK : http_request_decode(in, &h->seen, r, used, problem);
}

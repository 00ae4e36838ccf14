/* http_sizes.c - GET /sizes: the stored bytes of topics, summed by their first levels. */
#include "front/http/http.h"

#include "codec/http_url.h"
#include "front/render.h"
#include "front/topic_sizes.h"

enum { LIMIT_DEFAULT = 100, LIMIT_MAX = 1000 };

static void
render_sums(struct buf *out, uint64_t messages, uint64_t bytes)
{
    render(out, STR(",\"messages\":"));
    render_u64(out, messages);
    render(out, STR(",\"bytes\":"));
    render_u64(out, bytes);
    render(out, STR("}"));
}

static void
send_sizes(struct conn *c, const struct topic_sizes *sizes)
{
    struct http_conn *h   = conn_state(c);
    struct buf       *out = &h->text;
    if (!sizes) {
        http_reply_problem(c, h, 503, "unreadable",
                           "broker.db cannot be read now: see the broker's log");
        return;
    }
    buf_reset(out);
    render(out, STR("{\"sizes\":["));
    for (uint32_t i = 0; i < sizes->count; i++) {
        render(out, i > 0 ? STR(",{\"topic\":") : STR("{\"topic\":"));
        render_text(out, sizes->row[i]->name);
        render_sums(out, sizes->row[i]->messages, sizes->row[i]->bytes);
    }
    render(out, sizes->is_complete ? STR("],\"complete\":true") : STR("],\"complete\":false"));
    if (sizes->is_estimate)
        render(out, STR(",\"estimated\":true"));
    render_sums(out, sizes->messages, sizes->bytes);
    render(out, STR("\n"));
    http_reply(c, h, &(struct http_said){.status = 200, .type = HTTP_JSON, .body = buf_str(out)});
}

/* Leaves *number as it is if the parameter is missing. */
static bool
read_number(struct str query, struct str name, uint32_t most, uint32_t *number)
{
    struct str text;
    uint64_t   value = *number;
    if (http_query_find(query, name, &text) && !str_to_u64(text, &value))
        return false;
    *number = (uint32_t)value;
    return value >= 1 && value <= most;
}

enum err
http_sizes(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t          room[HTTP_HEAD_BYTES_MAX];
    struct str       query = ask->request->query, prefix, estimate = STR("0");
    struct sizes_ask sizes = {STR(""), .levels = 1, .limit = LIMIT_DEFAULT, .answer = send_sizes};
    const char      *wrong = NULL;
    if (http_query_find(query, STR("prefix"), &prefix) &&
        (http_url_decode(prefix, room, &sizes.prefix) != ERR_OK ||
         sizes.prefix.n > TOPIC_BYTES_MAX))
        wrong = "prefix must be percent-encoded, and have at most 512 bytes";
    else if (!read_number(query, STR("levels"), TOPIC_LEVELS_MAX, &sizes.levels))
        wrong = "levels must be a number from 1 to 32";
    else if (!read_number(query, STR("limit"), LIMIT_MAX, &sizes.limit))
        wrong = "limit must be a number from 1 to 1000";
    else if (http_query_find(query, STR("estimate"), &estimate) && !str_eq(estimate, STR("0")) &&
             !str_eq(estimate, STR("1")))
        wrong = "estimate must be 0 or 1";
    sizes.may_estimate = str_eq(estimate, STR("1"));
    enum err e         = wrong ? ERR_INVALID : server_topic_sizes(c, &sizes);
    if (wrong)
        http_reply_problem(c, h, 400, "bad_parameter", wrong);
    else if (e == ERR_BUSY)
        http_reply_problem(c, h, 503, "too_many",
                           "the broker is summing the sizes for another request: try again soon");
    else if (e != ERR_OK)
        http_reply_problem(c, h, 501, "unsupported",
                           "the sizes of topics are unknown with engine = jetstream: ask NATS");
    return ERR_OK;
}

/* http_sizes.c - GET /sizes: the stored bytes of topics, summed by their first levels. */
#include "front/http/http.h"

#include "front/render.h"
#include "front/topic_sizes.h"

enum { PREFIX, LEVELS, LIMIT, ESTIMATE };
static const struct http_param rows[] = {
    [PREFIX] = HTTP_PARAM("prefix", SPACED, "sum only the topics that begin with this text",
                          .max = TOPIC_BYTES_MAX, .is_single = true,
                          .wrong = "prefix must be percent-encoded, and have at most 512 bytes"),
    [LEVELS] =
        HTTP_PARAM("levels", NUMBER, "sum by this many levels after the prefix; 1 by default",
                   .min = 1, .max = TOPIC_LEVELS_MAX, .preset = 1),
    [LIMIT]    = HTTP_PARAM("limit", NUMBER, "the most rows; 100 by default", .min = 1, .max = 1000,
                            .preset = 100),
    [ESTIMATE] = HTTP_PARAM("estimate", FLAG,
                            "1 reads only a sample of a long log, which takes about a second"),
};
const struct http_params http_sizes_params = {HTTP_ROWS(rows)};

static void
render_sums(struct buf *out, uint64_t messages, uint64_t bytes)
{
    render_count(out, "messages", messages);
    render_count(out, "bytes", bytes);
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
    http_reply_json(c, h, buf_str(out));
}

enum err
http_sizes(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_sizes_params, &a))
        return ERR_OK;
    const struct sizes_ask sizes = {
        http_value_or(&a.value[PREFIX], ""), (uint32_t)a.value[LEVELS].number,
        (uint32_t)a.value[LIMIT].number, a.value[ESTIMATE].number, send_sizes};
    enum err e = server_topic_sizes(c, &sizes);
    if (e == ERR_BUSY)
        http_reply_problem(c, h, 503, "too_many",
                           "the broker is summing the sizes for another request: try again soon");
    else if (e != ERR_OK)
        http_reply_problem(c, h, 501, "unsupported",
                           "the sizes of topics are unknown with engine = jetstream: ask NATS");
    return ERR_OK;
}

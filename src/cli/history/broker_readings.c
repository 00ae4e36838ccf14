#include "cli/history/broker_readings.h"

#include "cli/print/view.h"
#include "cli/stop.h"
#include "cli/cli.h"
#include "codec/base64.h"
#include "core/topics/filter.h"
#include "io/clock.h"
#include "history/decode/reading.h"

enum { BUSY_US = 100000 };

void
broker_readings_flush(struct hearsay *h)
{
    const char *body;
    size_t      bytes;
    /* The broker stores its deferred messages before it lists topics. */
    (void)hearsay_get(h, "/topics", &(struct hearsay_pair){"limit", "1"}, 1, &body, &bytes);
}

static void
read_block(struct broker_readings *r, struct str object)
{
    struct view    item;
    struct buf     room = {0};
    struct samples list = {0};
    struct str     topic, block;
    buf_reserve(&room, object.n + 1);
    bool is_valid = view_open(&item, object) && view_get(&item, "topic") &&
                    json_text(view_get(&item, "topic"), room.p, &topic) && !topic_problem(topic) &&
                    base64_decode(view_raw(&item, "data"), room.p + topic.n, &block) == ERR_OK &&
                    block_decode(r->coder, block, (struct field_choice){0}, &list) == ERR_OK;
    r->is_malformed |= !is_valid;
    r->was_stopped |= !is_valid || !r->visit(r->ctx, topic, &list);
    samples_fini(&list);
    buf_fini(&room);
}

/* Replaces `from` with the zero-terminated token of the next page. */
static void
read_page(struct broker_readings *r, struct str body, struct buf *from)
{
    struct view       page;
    struct json_value item;
    struct span       bare;
    if (!view_open(&page, body) || !view_get(&page, "blocks")) {
        r->is_malformed = r->was_stopped = true;
        return;
    }
    for (struct str rest = view_items(view_get(&page, "blocks"));
         !r->was_stopped && view_next(&rest, &item);)
        read_block(r, item.raw);
    if (reading_parse_time(view_raw(&page, "bare_since"), &bare.from) &&
        reading_parse_time(view_raw(&page, "bare_until"), &bare.until))
        r->bare = span_hull(r->bare, bare);
    r->may_lack_readings |= !str_eq(view_raw(&page, "state"), STR("ok"));
    buf_reset(from);
    buf_sayf(from, "%.*s%c", STR_ARG(view_raw(&page, "next")), '\0');
}

enum hearsay_status
broker_readings_fetch(struct broker_readings *r, const char *filter, const char *since,
                      const char *until)
{
    struct hearsay_pair param[4] = {{"from", ""}, {"filter", filter}};
    struct buf          from     = {0};
    size_t              count    = 2, bytes;
    const char         *body;
    enum hearsay_status status;
    if (since)
        param[count++] = (struct hearsay_pair){"since", since};
    if (until)
        param[count++] = (struct hearsay_pair){"until", until};
    do {
        while ((status = hearsay_get(r->h, "/readings", param, count, &body, &bytes)) !=
                   HEARSAY_OK &&
               hearsay_http_status(r->h) == 503 && cli_has_code(r->h, "too_many") &&
               stop_signal() == 0) {
            progress_show(r->progress, 0, "readings/s", "waiting for the broker's statistics");
            thread_sleep_us(BUSY_US);
        }
        if (status == HEARSAY_OK)
            read_page(r, (struct str){(const uint8_t *)body, bytes}, &from);
        param[0].value = (const char *)from.p;
        count          = 2; /* the token has the times */
    } while (status == HEARSAY_OK && !r->was_stopped && from.n > 1);
    buf_fini(&from);
    return status;
}

#include "cli/data/export_history.h"

#include "base/hash.h"
#include "cli/data/reading_text.h"
#include "cli/data/spool.h"
#include "cli/print/progress.h"
#include "cli/print/view.h"
#include "codec/base64.h"
#include "core/topics/filter.h"
#include "core/types/types_text.h"
#include "io/clock.h"
#include "series/block.h"
#include "series/reading.h"

#include <stdio.h>

enum { BUSY_US = 100000, FIELDS_REMEMBERED = 100000 };

/* An export of everything includes these topics if the user may read them. */
static const char written_points[] = "$influx/#";

struct history_export {
    const struct options *options;
    struct hearsay       *h;
    struct sink          *to;
    struct block_coder   *coder;
    struct progress       progress;
    size_t                filter_index;
    bool                  is_line_protocol, may_lack_readings;
    uint64_t              count;
    struct span           bare;

    uint64_t     topic_hash;
    struct map   last_times; /* of that topic's fields, by their hashes */
    struct arena arena;      /* of these times */
};

/* InfluxDB keeps one value for each series and time, so repeats get the following nanoseconds. */
static int64_t
choose_time_ns(struct history_export *x, const struct sample *s, struct str field)
{
    int64_t  ns   = spool_time_ns(s->ms) + s->ns;
    int64_t *last = map_get(&x->last_times, hash64(field));
    if (last)
        return *last = time_max(ns, *last + 1);
    last = arena_take(&x->arena, sizeof *last);
    map_add(&x->last_times, hash64(field), last);
    return *last = ns;
}

static void
append_samples(struct history_export *x, struct str topic, const struct samples *list)
{
    for (size_t i = 0; i < x->filter_index; i++)
        if (filter_match(str_of(options_value(x->options, "topic")->text[i]), topic))
            return;
    if (hash64(topic) != x->topic_hash || x->last_times.count > FIELDS_REMEMBERED) {
        map_fini(&x->last_times);
        map_init(&x->last_times);
        arena_reset(&x->arena);
        x->topic_hash = hash64(topic);
    }
    for (const struct sample *s = list->at; s < list->at + list->count; s++)
        for (uint32_t i = 0; i < s->count; i++, x->count++)
            if (x->is_line_protocol)
                reading_text_append_line(&x->to->out, topic,
                                         choose_time_ns(x, s, s->reading[i].field), &s->reading[i]);
            else
                reading_text_append_row(&x->to->out, topic, s, &s->reading[i]);
}

static struct str
find_raw(const struct view *object, const char *key)
{
    return view_get(object, key) ? view_get(object, key)->raw : STR("");
}

static bool
append_block(struct history_export *x, struct str object)
{
    struct view    item;
    struct buf     room = {0};
    struct samples list = {0};
    struct str     topic, block;
    buf_reserve(&room, object.n + 1);
    bool is_valid = view_open(&item, object) && view_get(&item, "topic") &&
                    json_text(view_get(&item, "topic"), room.p, &topic) && !topic_problem(topic) &&
                    base64_decode(find_raw(&item, "data"), room.p + topic.n, &block) == ERR_OK &&
                    block_decode(x->coder, block, (struct field_choice){0}, &list) == ERR_OK;
    if (is_valid)
        append_samples(x, topic, &list);
    samples_fini(&list);
    buf_fini(&room);
    return is_valid;
}

/* Replaces `from` with the zero-terminated token of the next page. */
static bool
write_page(struct history_export *x, struct str body, struct buf *from)
{
    struct view       page;
    struct json_value item;
    struct span       bare;
    bool              is_valid = view_open(&page, body) && view_get(&page, "blocks");
    struct str        rest     = is_valid ? view_items(view_get(&page, "blocks")) : STR("");
    while (is_valid && view_next(&rest, &item))
        if ((is_valid = append_block(x, item.raw)) && !x->to->flush(x->to))
            return false;
    if (!is_valid) {
        cli_sayf(x->options, "the answer of %s cannot be read: use the program of its version\n",
                 hearsay_broker(x->h));
        return false;
    }
    if (reading_parse_time(find_raw(&page, "bare_since"), &bare.from) &&
        reading_parse_time(find_raw(&page, "bare_until"), &bare.until))
        x->bare = span_hull(x->bare, bare);
    x->may_lack_readings |= !str_eq(find_raw(&page, "state"), STR("ok"));
    buf_reset(from);
    buf_sayf(from, "%.*s%c", STR_ARG(find_raw(&page, "next")), '\0');
    progress_show(&x->progress, x->count, "readings/s", "exporting: %llu readings",
                  (unsigned long long)x->count);
    return true;
}

static int
export_filter(struct history_export *x, const char *filter, const struct hearsay_range *range)
{
    struct hearsay_pair param[4] = {{"from", ""}, {"filter", filter}};
    struct buf          from     = {0};
    size_t              count    = 2, bytes;
    const char         *body;
    enum hearsay_status status;
    bool                is_written;
    if (range->since)
        param[count++] = (struct hearsay_pair){"since", range->since};
    if (range->until)
        param[count++] = (struct hearsay_pair){"until", range->until};
    do {
        while ((status = hearsay_get(x->h, "/readings", param, count, &body, &bytes)) !=
                   HEARSAY_OK &&
               hearsay_http_status(x->h) == 503 && strstr(hearsay_text(x->h), "try again soon")) {
            progress_show(&x->progress, x->count, "readings/s",
                          "waiting for the broker's statistics");
            thread_sleep_us(BUSY_US);
        }
        is_written = status == HEARSAY_OK &&
                     write_page(x, (struct str){(const uint8_t *)body, bytes}, &from);
        param[0].value = (const char *)from.p;
        count          = 2; /* the token has the times */
    } while (is_written && from.n > 1);
    buf_fini(&from);
    progress_clear(&x->progress);
    if (status == HEARSAY_OK)
        return is_written && x->to->flush(x->to) ? EXIT_OK : EXIT_ERROR;
    if (hearsay_http_status(x->h) == 403 && filter == written_points)
        return EXIT_OK;
    if (hearsay_http_status(x->h) != 404)
        return cli_fail(x->options->command, x->h, status);
    cli_sayf(x->options, "%s runs an older release that keeps no readings: upgrade it\n",
             hearsay_broker(x->h));
    return EXIT_REFUSED;
}

static void
report_result(const struct history_export *x)
{
    char from[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    wall_text((struct wall){x->bare.from}, from);
    wall_text((struct wall){x->bare.until}, until);
    if (!options_flag(x->options, "quiet"))
        fprintf(stderr, "%llu reading%s exported\n", (unsigned long long)x->count,
                x->count == 1 ? "" : "s");
    if (!span_is_empty(x->bare))
        cli_sayf(x->options,
                 "warning: of some hours from %s to %s, the broker has only sums, which are not "
                 "exported. 'hearsay history --step 1h' shows them\n",
                 from, until);
    if (x->may_lack_readings)
        cli_sayf(x->options,
                 "warning: readings may be missing; export them again when 'hearsay status' "
                 "shows the statistics as ok\n");
}

int
export_history(const struct options *o, struct hearsay *h, const struct hearsay_range *range,
               struct sink *to)
{
    const struct option_value *topics = options_value(o, "topic");
    struct history_export      x      = {o,
                                         h,
                                         to,
                                         block_coder_new(),
                                         .bare             = SPAN_NONE,
                                         .is_line_protocol = options_flag(o, "line-protocol")};
    const char                *body;
    size_t                     bytes;
    progress_init(&x.progress, !options_flag(o, "quiet") && !to->is_terminal);
    /* The broker stores its deferred messages before it lists topics. */
    (void)hearsay_get(h, "/topics", &(struct hearsay_pair){"limit", "1"}, 1, &body, &bytes);
    buf_sayf(&to->out, "%s", x.is_line_protocol ? "" : READING_TITLES);
    int code = topics->count > 0 ? EXIT_OK : export_filter(&x, "#", range);
    if (code == EXIT_OK && topics->count == 0)
        code = export_filter(&x, written_points, range);
    for (; code == EXIT_OK && x.filter_index < topics->count; x.filter_index++)
        code = export_filter(&x, topics->text[x.filter_index], range);
    if (code == EXIT_OK)
        report_result(&x);
    block_coder_free(x.coder);
    map_fini(&x.last_times);
    arena_fini(&x.arena);
    return code;
}

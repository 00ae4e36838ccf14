#include "cli/history/export_history.h"

#include "base/hash.h"
#include "cli/history/broker_readings.h"
#include "cli/history/reading_text.h"
#include "cli/history/spool.h"
#include "core/topics/filter.h"
#include "core/types/types_text.h"
#include "history/decode/influx_topic.h"
#include "history/decode/line_writer.h"

#include <stdio.h>

enum { FIELDS_REMEMBERED = 100000 };

/* An export of everything includes these topics if the user may read them. */
static const char written_points[] = "$influx/#";

struct history_export {
    const struct options  *options;
    struct hearsay        *h;
    struct sink           *to;
    struct broker_readings broker;
    struct progress        progress;
    size_t                 filter_index;
    bool                   is_line_protocol;
    uint64_t               count, omitted_count; /* the latter: strings that a hook's line lacks */

    uint64_t     topic_hash;
    struct map   last_times; /* of that topic's fields, by their hashes */
    struct arena arena;      /* of these times */

    struct buf line;
    uint64_t   context_hash; /* of the last comments on a database and a policy; 0: none */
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

/* `influx -import` and `hearsay import` take the database and the policy from these comments.
 * An empty policy is the default, which need not be autogen in InfluxDB. */
static void
append_context(struct history_export *x, const struct influx_key *key)
{
    const uint64_t hash = (31 * hash64(key->database) + hash64(key->policy)) | 1;
    if (hash == x->context_hash)
        return;
    x->context_hash = hash;
    buf_sayf(&x->to->out, "# CONTEXT-DATABASE:");
    line_write_name(&x->to->out, key->database, "");
    buf_sayf(&x->to->out, "\n# CONTEXT-RETENTION-POLICY:");
    if (!str_eq(key->policy, STR(INFLUX_DEFAULT_POLICY)))
        line_write_name(&x->to->out, key->policy, "");
    buf_sayf(&x->to->out, "\n");
}

/* The times are those of a hook, too, so an archive that gets a reading from both keeps it once. */
static void
append_hook_lines(struct history_export *x, struct str topic, const struct samples *list)
{
    uint8_t           room[TOPIC_BYTES_MAX];
    struct influx_key key;
    if (influx_topic_parse(topic, room, &key))
        append_context(x, &key);
    for (size_t i = 0; i < list->count; i++) {
        struct sample s    = list->at[i];
        const int64_t ns   = spool_time_ns(s.ms) + (int64_t)((s.ns + s.lamport) % MS_NS);
        s.is_point         = influx_topic_has_prefix(topic);
        const size_t count = line_write(&x->line, topic, &s, ns);
        for (uint32_t k = 0; !s.is_point && k < s.count; k++)
            x->omitted_count += s.reading[k].kind == READING_TEXT && s.reading[k].text.n > 0;
        if (count == 0)
            continue;
        buf_append(&x->to->out, buf_str(&x->line));
        buf_append(&x->to->out, STR("\n"));
        x->count += count;
    }
}

static void
append_samples(struct history_export *x, struct str topic, const struct samples *list)
{
    for (size_t i = 0; i < x->filter_index; i++)
        if (filter_match(str_of(options_value(x->options, "topic")->text[i]), topic))
            return;
    if (options_flag(x->options, "own-names")) {
        append_hook_lines(x, topic, list);
        return;
    }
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

static bool
write_samples(void *ctx, struct str topic, const struct samples *list)
{
    struct history_export *x = ctx;
    append_samples(x, topic, list);
    progress_show(&x->progress, x->count, "readings/s", "exporting: %llu readings",
                  (unsigned long long)x->count);
    return x->to->flush(x->to);
}

static int
export_filter(struct history_export *x, const char *filter, const struct hearsay_range *range)
{
    const enum hearsay_status status =
        broker_readings_fetch(&x->broker, filter, range->since, range->until);
    progress_clear(&x->progress);
    if (x->broker.is_malformed)
        cli_sayf(x->options, "the answer of %s cannot be read: use the program of its version\n",
                 hearsay_broker(x->h));
    if (status == HEARSAY_OK)
        return !x->broker.was_stopped && x->to->flush(x->to) ? EXIT_OK : EXIT_ERROR;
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
    wall_text((struct wall){x->broker.bare.from}, from);
    wall_text((struct wall){x->broker.bare.until}, until);
    if (!options_flag(x->options, "quiet"))
        fprintf(stderr, "%llu reading%s exported\n", (unsigned long long)x->count,
                x->count == 1 ? "" : "s");
    if (!span_is_empty(x->broker.bare))
        cli_sayf(x->options,
                 "warning: of some hours from %s to %s, the broker has only sums, which are not "
                 "exported. 'hearsay history --step 1h' shows them\n",
                 from, until);
    if (x->omitted_count > 0)
        cli_sayf(x->options,
                 "warning: left out %llu string%s of MQTT topics, as a hook does. To keep strings, "
                 "export without --own-names\n",
                 (unsigned long long)x->omitted_count, x->omitted_count == 1 ? "" : "s");
    if (x->broker.may_lack_readings)
        cli_sayf(x->options,
                 "warning: readings may be missing; export them again when 'hearsay status' "
                 "shows the statistics as ok\n");
}

int
export_history(const struct options *o, struct hearsay *h, const struct hearsay_range *range,
               struct sink *to)
{
    const struct option_value *topics = options_value(o, "topic");
    struct history_export      x = {o, h, to, .is_line_protocol = options_flag(o, "line-protocol")};
    x.broker = (struct broker_readings){h,  block_coder_new(), &x.progress, write_samples,
                                        &x, .bare = SPAN_NONE};
    progress_init(&x.progress, !options_flag(o, "quiet") && !to->is_terminal);
    broker_readings_flush(h);
    buf_sayf(&to->out, "%s", x.is_line_protocol ? "" : READING_TITLES);
    buf_sayf(&to->out, "%s", options_flag(o, "own-names") ? "# DML\n" : "");
    int code = topics->count > 0 ? EXIT_OK : export_filter(&x, "#", range);
    if (code == EXIT_OK && topics->count == 0)
        code = export_filter(&x, written_points, range);
    for (; code == EXIT_OK && x.filter_index < topics->count; x.filter_index++)
        code = export_filter(&x, topics->text[x.filter_index], range);
    if (code == EXIT_OK)
        report_result(&x);
    block_coder_free(x.broker.coder);
    map_fini(&x.last_times);
    arena_fini(&x.arena);
    buf_fini(&x.line);
    return code;
}

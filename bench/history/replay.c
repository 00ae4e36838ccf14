/* replay - writes the statistics.db of a broker that has received each message at its time.
 *
 * The size of a block depends on the exact milliseconds of its messages, which a broker under a
 * fast clock does not reproduce.  So this program runs the broker's statistics on a virtual clock,
 * until the last day has been merged.
 *
 * It reads lines of the form "MILLISECONDS<tab>TOPIC<tab>BODY", in the order of their times.  It
 * prints their numbers as Telegraf's line protocol, so that other databases get the same values. */
#include "base/blob.h"
#include "history/decode/decode.h"
#include "history/store/statistics.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define KEPT_MS (3650 * DAY_MS)
#define STREAM UINT64_C(0x6b1193c8d3f79c43)

enum { TICK_MS = 1000 };

static void
work_at(struct statistics *st, const struct statistics_settings *settings, int64_t ms)
{
    const struct clocks now = {{ms}, (uint64_t)ms, true};
    do
        statistics_configure(st, settings, &now);
    while (statistics_work(st, &(struct statistics_news){.has_room = true}));
}

static struct str
take_column(struct str *line)
{
    struct str column = str_cut(*line, 0, str_index(*line, '\t'));
    *line             = str_cut(*line, column.n + 1, line->n);
    return column;
}

static void
print_name(struct str name, char for_dot)
{
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == ' ' || name.p[i] == ',' || name.p[i] == '=')
            putchar_unlocked('\\');
        putchar_unlocked(name.p[i] == '.' ? for_dot : name.p[i]);
    }
}

static void
print_numbers(struct str topic, const struct sample *s)
{
    bool has_begun = false;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct reading *r = &s->reading[i];
        if (!reading_is_number(r))
            continue;
        if (!has_begun) {
            fputs("mqtt_consumer,topic=", stdout);
            print_name(topic, '.');
        }
        putchar_unlocked(has_begun ? ',' : ' ');
        print_name(r->field.n > 0 ? r->field : STR("value"), '_');
        printf("=%.15g", reading_number(r));
        has_begun = true;
    }
    if (has_begun)
        printf(" %" PRId64 "000000\n", s->ms);
}

int
main(int argc, char **argv)
{
    struct statistics *st;
    struct buf         problem = {0};
    if (argc != 2 || statistics_open(&st, argv[1], STR("hearsay"), NULL, &problem) != ERR_OK) {
        fputs("usage: replay NEW-FILE < MESSAGES > LINES\n", stderr);
        return 2;
    }
    const struct statistics_settings settings = {.keep_ms     = KEPT_MS,
                                                 .readings_ms = KEPT_MS,
                                                 .keeps_texts = true,
                                                 .rules       = reading_rules_new(NULL, 0)};

    struct decoder decoder = {0};
    struct entry   e       = {.mark = {STREAM, 0}};
    char          *line    = NULL;
    size_t         room    = 0;
    for (ssize_t bytes; (bytes = getline(&line, &room, stdin)) > 0;) {
        uint64_t ms;
        e.body = (struct str){(const uint8_t *)line, (size_t)bytes - 1};
        CHECK(str_to_u64(take_column(&e.body), &ms));
        if ((int64_t)ms / TICK_MS > e.wall.ms / TICK_MS)
            work_at(st, &settings, (int64_t)ms);
        e.wall.ms = (int64_t)ms;
        e.topic   = take_column(&e.body);
        e.lamport = ++e.mark.seq;
        statistics_count(st, &e);
        const struct sample s = decode_message(&decoder, &e, &(struct reading_rule){0});
        print_numbers(e.topic, &s);
    }
    for (int64_t ms = e.wall.ms; ms < span_around(e.wall.ms, DAY_MS).until + HOUR_MS; ms += STEP_MS)
        work_at(st, &settings, ms);
    CHECK(statistics_commit(st) == ERR_OK);
    statistics_close(st);
    decoder_fini(&decoder);
    blob_drop(settings.rules);
    free(line);
    return 0;
}

/* Queries whose slices alternate with other work.  An array stands in for the log. */
#include "history/store/query.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "history/series/chart.h"
#include "tests/readings_kit.h"

#include <stdio.h>

enum { MESSAGES_MAX = 60000, SPREAD_MS = 3 * DAY_MS };

struct query_fixture {
    struct site   site;
    struct prng   dice;
    struct entry *log;
    uint64_t      count, read_count; /* the latter: of the messages that the last chart covers */
    struct arena  texts;
};

static const char *const topics[] = {"busy", "b", "c", "new"};

static void
count_log(struct query_fixture *f)
{
    struct statistics *st = f->site.st;
    for (uint64_t i = vector_seq(&st->cursor, 1); i < f->count; i++)
        statistics_count(st, &f->log[i]);
    assert_int_equal(vector_raise(&st->cursor, (struct mark){1, f->count}), ERR_OK);
    st->next_lsn = f->count + 1;
    st->change_count++;
}

/* The first topic has so many readings in one hour that their scan takes several slices. */
static void
publish(struct query_fixture *f, size_t topic, int count)
{
    for (int i = 0; i < count; i++) {
        uint64_t seq    = ++f->count;
        int64_t  ago_ms = 1 + (int64_t)(prng_next(&f->dice) % (topic == 0 ? HOUR_MS : SPREAD_MS));
        assert_in_range(seq, 1, MESSAGES_MAX);
        f->log[seq - 1] = (struct entry){.mark  = {1, seq},
                                         .lsn   = seq,
                                         .wall  = {START_MS - ago_ms - (topic == 0) * DAY_MS},
                                         .topic = str_of(topics[topic]),
                                         .body  = seq % 9 ? STR("1") : STR("unavailable")};
    }
    count_log(f);
}

static void
open_fixture(struct query_fixture *f)
{
    *f = (struct query_fixture){.log = mem_new(MESSAGES_MAX * sizeof *f->log)};
    site_open(&f->site, 400);
    for (size_t topic = 0; topic < 3; topic++)
        publish(f, topic, topic == 0 ? 25000 : 2000);
    site_commit(&f->site);
}

static void
close_fixture(struct query_fixture *f)
{
    site_close(&f->site);
    mem_free(f->log);
    arena_fini(&f->texts);
}

typedef void interlude(struct query_fixture *f, int slice);

/* Without an interlude, the chart comes from the log alone.  Returns the number of slices. */
static int
read_chart(struct query_fixture *f, const struct series_query *query, struct chart *chart,
           interlude *between)
{
    struct query_pool pool  = {.bytes =
                                   4 << 20}; /* too small for all samples, unless they are packed */
    struct query_room room  = {.pool = &pool};
    int               slice = 0;
    chart_begin(chart, query, &room);
    struct source  *s = source_new(query, &chart->fold);
    struct planner *p = &s->planner;
    do {
        struct statistics_query *q = statistics_query_new(s);
        for (; between && !statistics_query_is_done(q); between(f, slice++))
            statistics_query_continue(q, f->site.st);
        statistics_query_free(q);
        assert_true(!between || p->claims.count >= (filter_is_literal(query->filter) ? 1 : 3));
        while (p->pass != PASS_NEWER) {
            const struct span times = planner_next_pass(p, query->filter.p[0] == '$');
            f->read_count           = p->pass == PASS_IMPORTS ? 0 : f->count;
            for (const struct entry *e = f->log; e < f->log + f->read_count; e++)
                if (vector_has(&p->cursor, e->mark) != (p->pass == PASS_NEWER) &&
                    filter_match(query->filter, e->topic) && span_has(times, e->wall.ms) &&
                    planner_wants_topic(p, e->topic) && !source_add(s, e))
                    f->read_count = e->lsn - 1;
        }
    } while (source_begin_second_round(s));
    while (!source_finish(s))
        continue;
    source_free(s);
    chart->fold.room = NULL;
    assert_false(chart->fold.is_stopped);
    return slice;
}

/* Compares a query with the same one from the log alone.  Returns the number of slices. */
static int
check_query(struct query_fixture *f, struct series_query query, interlude *between)
{
    struct chart set = {0}, plain = {0};
    query.filter      = STR("#");
    query.field       = &STR("");
    query.field_count = 1;
    query.rules       = f->site.settings.rules;
    query.range       = (struct span){START_MS - SPREAD_MS + 1234567, START_MS - 7654321};
    int slice         = read_chart(f, &query, &set, between);
    read_chart(f, &query, &plain, NULL);
    assert_int_equal(set.topic_count, plain.topic_count);
    assert_int_equal(chart_skipped(&set), chart_skipped(&plain));
    for (uint32_t i = 0; i < set.topic_count; i++) {
        const struct series_points *a = set.topic[i].field, *b = plain.topic[i].field;
        assert_int_equal(a->count, b->count);
        for (uint32_t k = 0; k < a->count; k++) {
            assert_true(k == 0 || a->at[k - 1].start_ms < a->at[k].start_ms);
            assert_memory_equal(&a->at[k], &b->at[k], sizeof *a->at);
        }
    }
    chart_clear(&set);
    chart_clear(&plain);
    return slice;
}

static int
check_queries(struct query_fixture *f, interlude *between)
{
    int slices = 0;
    for (int i = 0; i < 4; i++)
        slices += check_query(f,
                              (struct series_query){.grid.step_ms = i == 0 ? 7 * 60000 : 7000,
                                                    .need = i < 2 ? NEEDS_ALL : NEEDS_MESSAGES,
                                                    .is_backward = i == 3},
                              between);
    return slices;
}

static void
count_and_merge(struct query_fixture *f, int slice)
{
    for (size_t topic = 0; topic < 4; topic++)
        publish(f, topic, 20);
    if (slice == 1)
        site_wait(&f->site, STEP_MS);
}

/* Broken if a message that is counted during a query is missed, or comes from the log again. */
static void
each_message_counts_once_while_the_cursor_moves(void **state)
{
    struct query_fixture f;
    (void)state;
    open_fixture(&f);
    assert_in_range(check_queries(&f, count_and_merge), 12, 100);
    close_fixture(&f);
}

static void
count_and_roll_back(struct query_fixture *f, int slice)
{
    if (slice == 0)
        site_roll_back(&f->site);
    else
        publish(f, 1, 100);
}

/* Broken if a query goes on with a cursor that covers messages which the file has lost. */
static void
a_query_begins_again_after_a_rollback(void **state)
{
    struct query_fixture f;
    (void)state;
    open_fixture(&f);
    publish(&f, 2, 100);
    check_queries(&f, count_and_roll_back);
    close_fixture(&f);
}

static void
reread_some(struct query_fixture *f, int slice)
{
    for (uint64_t i = (uint64_t)slice; i < f->count; i += 50)
        statistics_count(f->site.st, &f->log[i]);
    publish(f, 1, 10);
}

/* Broken if a chart is poorer after an upgrade, or has a reread message twice. */
static void
the_log_stands_in_for_blocks_that_are_not_built_yet(void **state)
{
    struct query_fixture f;
    (void)state;
    open_fixture(&f);
    site_query(&f.site, "DELETE FROM statistics_blocks");
    holes_add(f.site.st, (struct id_range){1, 1, f.count});
    follow_reread(f.site.st, -FAR_MS);
    check_queries(&f, reread_some);
    close_fixture(&f);
}

/* Broken if a topic's years vanish during a repair, or if its deleted readings still count. */
static void
a_deletion_shows_before_its_repair(void **state)
{
    struct query_fixture      f;
    const struct series_query query = {STR("#"), &STR(""), 1, .range = SPAN_ALL,
                                       .grid.step_ms = DAY_MS};
    struct chart              set   = {0};
    uint64_t                  left  = 0;
    (void)state;
    open_fixture(&f);
    const struct deletion d = {1,
                               f.site.now.wall,
                               {START_MS - SPREAD_MS / 2},
                               STR("b"),
                               &(struct mark){1, f.count},
                               .mark_count = 1};
    site_delete(&f.site, &d);
    statistics_configure(f.site.st, &f.site.settings, &f.site.now);
    assert_true(statistics_status(f.site.st).is_repairing);
    chart_begin(&set, &query, NULL);
    statistics_read(f.site.st, &query, &set.fold);
    for (uint64_t i = 0; i < f.count; i++)
        left += !deletions_cover(f.site.settings.deletions, &f.log[i]);
    assert_in_range(left, f.count - 1500, f.count - 500);
    assert_int_equal(set.message_count, left);
    chart_clear(&set);
    close_fixture(&f);
}

#define WRITTEN STR("$influx/d/autogen/m")
enum { TIMES = 20000 };

/* Writes at the first `time_count` of TIMES, and notes the newest value for each. */
static void
write_points(struct query_fixture *f, int count, uint64_t time_count, int *values)
{
    for (int i = 0; i < count; i++) {
        char      header[50], body[20];
        uint64_t  seq   = ++f->count;
        long long index = (long long)(prng_next(&f->dice) % time_count);
        values[index]   = 1 + (int)(prng_next(&f->dice) % 99);
        snprintf(header, sizeof header, "meta-time-ns: %lld000000\n",
                 START_MS - SPREAD_MS + index * (SPREAD_MS / TIMES));
        snprintf(body, sizeof body, "{\"v\":%d}", values[index]);
        f->log[seq - 1] = (struct entry){.mark    = {1, seq},
                                         .lsn     = seq,
                                         .lamport = seq,
                                         .wall    = {START_MS},
                                         .topic   = WRITTEN,
                                         .headers = arena_copy(&f->texts, str_of(header)),
                                         .body    = arena_copy(&f->texts, str_of(body))};
    }
}

static void
stay_behind(struct query_fixture *f, int slice)
{
    (void)f, (void)slice;
}

static void
catch_up(struct query_fixture *f, int slice)
{
    if (slice == 1)
        count_log(f);
}

/* Broken if a point that the statistics have not counted yet stands beside the one that it
 * replaces. */
static void
a_point_of_the_log_replaces_one_of_the_blocks(void **state)
{
    static interlude *const interludes[]  = {NULL, stay_behind, catch_up};
    struct query_fixture    f             = {.log = mem_new(MESSAGES_MAX * sizeof *f.log)};
    struct chart            chart         = {0};
    int                     values[TIMES] = {0};
    (void)state;
    site_open(&f.site, 400);
    write_points(&f, TIMES / 2, TIMES / 2, values);
    count_log(&f);
    write_points(&f, TIMES, TIMES, values);
    const struct series_query query = {WRITTEN,
                                       &STR("v"),
                                       1,
                                       .range        = SPAN_ALL,
                                       .grid.step_ms = FAR_MS,
                                       .rules        = f.site.settings.rules};
    for (size_t i = 0; i < sizeof interludes / sizeof *interludes; i++) {
        read_chart(&f, &query, &chart, interludes[i]);
        struct summary left = chart.topic->field->at->values;
        for (int k = 0; k < TIMES; k++) {
            left.count -= values[k] > 0;
            left.sum -= values[k];
        }
        assert_int_equal(left.count, 0);
        assert_true(left.sum == 0);
    }
    chart_clear(&chart);
    close_fixture(&f);
}

static void
rewrite_point(struct query_fixture *f, int slice)
{
    write_points(f, 1, 1, &slice);
}

/* Broken if the cursor of a chart covers a point that came too late for its second round. */
static void
a_read_ends_before_the_first_point_that_it_lacks(void **state)
{
    struct query_fixture f     = {.log = mem_new(MESSAGES_MAX * sizeof *f.log)};
    struct chart         chart = {0};
    char                 body[20];
    (void)state;
    site_open(&f.site, 400);
    rewrite_point(&f, 0);
    count_log(&f);
    struct series_query query = {WRITTEN, &STR("v"), 1, .range = SPAN_ALL, .grid.step_ms = FAR_MS};
    query.rules               = f.site.settings.rules;
    read_chart(&f, &query, &chart, rewrite_point);
    assert_in_range(f.read_count, 2, f.count - 1);
    snprintf(body, sizeof body, "{\"v\":%d}", (int)chart.topic->field->at->values.sum);
    assert_true(str_eq(f.log[f.read_count - 1].body, str_of(body)));
    chart_clear(&chart);
    close_fixture(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_message_counts_once_while_the_cursor_moves),
        cmocka_unit_test(a_query_begins_again_after_a_rollback),
        cmocka_unit_test(the_log_stands_in_for_blocks_that_are_not_built_yet),
        cmocka_unit_test(a_deletion_shows_before_its_repair),
        cmocka_unit_test(a_point_of_the_log_replaces_one_of_the_blocks),
        cmocka_unit_test(a_read_ends_before_the_first_point_that_it_lacks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

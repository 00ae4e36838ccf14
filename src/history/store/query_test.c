/* Queries whose slices alternate with other work.  An array stands in for the log. */
#include "history/store/query.h"

#include "base/mem.h"
#include "tests/readings_kit.h"

#include <math.h>

enum { MESSAGES_MAX = 60000, SPREAD_MS = 3 * DAY_MS };

struct query_fixture {
    struct site   site;
    struct prng   dice;
    struct entry *log;
    uint64_t      count;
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
}

static bool
allow_all(const void *ctx, struct str topic)
{
    (void)ctx, (void)topic;
    return true;
}

static void
add_values(void *set, struct str topic, const struct sample *s,
           const struct reading *const *readings)
{
    double value = reading_is_number(readings[0]) ? readings[0]->number : NAN;
    series_add_values(set, topic, s, &value);
}

static void
read_log(const struct query_fixture *f, struct remainder *r)
{
    while (r->pass != PASS_NEWER) {
        const struct span times = remainder_next_pass(r, STR("#"));
        for (const struct entry *e = f->log; e < f->log + f->count; e++)
            if (vector_has(&r->cursor, e->mark) != (r->pass == PASS_NEWER) &&
                span_has(times, e->wall.ms) && remainder_wants_topic(r, e->topic) &&
                remainder_sift(r, e))
                assert_true(series_add(r->set, e));
    }
    remainder_settle(r);
}

typedef void interlude(struct query_fixture *f, int slice);

/* Compares a query with the same set from the log alone.  Returns the number of slices. */
static int
check_query(struct query_fixture *f, struct series_set set, interlude *between)
{
    struct remainder remainder;
    int              slice  = 0;
    set.field[0]            = STR("");
    set.field_count         = 1;
    set.range               = (struct span){START_MS - SPREAD_MS + 1234567, START_MS - 7654321};
    set.on_sample           = set.need == NEEDS_MESSAGES ? add_values : NULL;
    struct series_set plain = set;
    set.ctx                 = &set;
    plain.ctx               = &plain;
    remainder_init(&remainder, &set);
    struct statistics_query *q =
        statistics_query_new(&(struct topic_choice){STR("#"), allow_all, NULL}, &remainder);
    for (; !statistics_query_is_done(q); between(f, slice++))
        statistics_query_continue(q, f->site.st);
    assert_in_range(remainder.claims.count, 3, 4);
    read_log(f, &remainder);
    statistics_query_free(q);
    remainder_fini(&remainder);

    for (uint64_t i = 0; i < f->count; i++)
        assert_true(series_add(&plain, &f->log[i]));
    assert_int_equal(set.topic_count, plain.topic_count);
    assert_int_equal(series_skipped(&set), series_skipped(&plain));
    for (uint32_t i = 0; i < set.topic_count; i++) {
        const struct series_points *a = &set.topic[i].field->points,
                                   *b = &plain.topic[i].field->points;
        assert_int_equal(a->count, b->count);
        for (uint32_t k = 0; k < a->count; k++) {
            assert_true(k == 0 || a->at[k - 1].start_ms < a->at[k].start_ms);
            assert_memory_equal(&a->at[k], &b->at[k], sizeof *a->at);
        }
    }
    series_fini(&set);
    series_fini(&plain);
    return slice;
}

static int
check_queries(struct query_fixture *f, interlude *between)
{
    int slices = 0;
    for (int i = 0; i < 4; i++)
        slices += check_query(f,
                              (struct series_set){.grid.step_ms = i == 0 ? 7 * 60000 : 7000,
                                                  .need        = i < 2 ? NEEDS_ALL : NEEDS_MESSAGES,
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
    struct query_fixture f;
    struct series_set    set = {
           .field = {STR("")}, .field_count = 1, .grid.step_ms = DAY_MS, .range = SPAN_ALL};
    uint64_t left = 0;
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
    statistics_read(f.site.st, &(struct topic_choice){STR("#"), allow_all, NULL}, &set);
    for (uint64_t i = 0; i < f.count; i++)
        left += !deletions_cover(f.site.settings.deletions, &f.log[i]);
    assert_in_range(left, f.count - 1500, f.count - 500);
    assert_int_equal(set.message_count, left);
    series_fini(&set);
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
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

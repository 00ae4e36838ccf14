/* Tests of the comparison of two brokers' records: questions, answers, and invalid sets. */
#include "core/types/types_compare.h"

#include "base/blob.h"
#include "base/prng.h"
#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

enum { KEYS = 6000, KEY_BYTES = 8 };

/* Rows of one broker, by key. */
struct table {
    char          key[KEYS][KEY_BYTES];
    struct record row[KEYS];
    uint32_t      count, next;
};

static void
fill(struct table *t, uint32_t count, struct str body)
{
    for (t->count = 0; t->count < count; t->count++) {
        uint32_t i = t->count;
        snprintf(t->key[i], KEY_BYTES, "k/%05u", i);
        t->row[i] = (struct record){
            .key = str_of(t->key[i]), .mark = {7, i + 1}, .lamport = i + 1, .body = body};
    }
}

static bool
next_row(void *ctx, struct record *r)
{
    struct table *t = ctx;
    if (t->next == t->count)
        return false;
    *r = t->row[t->next++];
    return true;
}

/* All questions of one table and their answers by the other, one after another: how many rows came
 * and how many answers it took. */
static void
compare_tables(struct table *ours, struct table *theirs, uint32_t *rows, uint32_t *answers)
{
    struct arena arena = {0};
    char         after[KEY_BYTES + 1];
    struct str   from = {0};
    *rows = *answers = 0;
    do {
        for (ours->next = 0; ours->next < ours->count && from.n > 0 &&
                             memcmp(ours->key[ours->next], from.p, from.n) <= 0;)
            ours->next++;
        for (theirs->next = 0; theirs->next < theirs->count && from.n > 0 &&
                               memcmp(theirs->key[theirs->next], from.p, from.n) <= 0;)
            theirs->next++;
        struct record_set *ask = record_set_ask(from, next_row, ours);
        assert_true(record_set_is_valid(ask));
        struct record_set  set    = record_set_answer(ask, next_row, theirs, &arena);
        struct record_set *answer = record_set_copy(&set);
        assert_true(record_set_is_valid(answer));
        for (uint32_t i = 0; i < answer->rows; i++)
            assert_ptr_equal(record_set_find(answer, answer->row[i].key), &answer->row[i]);
        assert_null(record_set_find(answer, STR("other")));
        *rows += answer->rows;
        ++*answers;
        assert_true(answer->upto.n < sizeof after);
        if (answer->upto.n > 0)
            memcpy(after, answer->upto.p, answer->upto.n);
        from = (struct str){(const uint8_t *)after, answer->upto.n};
        blob_drop(ask);
        blob_drop(answer);
        arena_reset(&arena);
    } while (from.n > 0);
    arena_fini(&arena);
}

/* Broken when equal records travel again with each link, or a difference is overlooked. */
static void
only_what_differs_is_sent(void **state)
{
    static struct table a, b;
    uint32_t            rows, answers;
    (void)state;
    fill(&a, KEYS, STR("x"));
    fill(&b, KEYS, STR("x"));
    compare_tables(&a, &b, &rows, &answers);
    assert_int_equal(rows, 0);
    assert_int_equal(answers, 2); /* for more rows than one question has sums for */
    b.row[70].body = STR("y");
    compare_tables(&a, &b, &rows, &answers);
    assert_int_equal(rows, RECORD_SUM_ROWS);
    a.count = 0;
    compare_tables(&a, &b, &rows, &answers);
    assert_int_equal(rows, KEYS);
    assert_in_range(answers, KEYS / RECORD_ROWS_MAX, KEYS / RECORD_ROWS_MAX + 1);
    compare_tables(&b, &a, &rows, &answers);
    assert_int_equal(rows, 0);
}

/* Broken when long records make a frame that no peer takes. */
static void
an_answer_ends_where_it_is_long_enough(void **state)
{
    static struct table  none, some;
    static const uint8_t text[RECORD_SET_BYTES / 4];
    uint32_t             rows, answers;
    (void)state;
    fill(&some, 40, (struct str){text, sizeof text});
    compare_tables(&none, &some, &rows, &answers);
    assert_int_equal(rows, 40);
    assert_int_equal(answers, 10);
    fill(&none, 40, STR("x")); /* the first span fills the answer, and the next has to wait */
    fill(&some, 80, (struct str){text, sizeof text});
    compare_tables(&none, &some, &rows, &answers);
    assert_int_equal(rows, 80);
}

/* Broken when what is deleted comes back, since nobody remembers what was seen. */
static void
a_vector_covers_what_was_seen(void **state)
{
    const struct mark        seen[] = {{3, 5}, {9, 1}};
    const struct record_set  set    = {.seen = seen, .seens = 2};
    const struct record_span span   = {STR("b"), STR("d")};
    (void)state;
    assert_true(record_set_has_seen(&set, (struct mark){3, 5}));
    assert_false(record_set_has_seen(&set, (struct mark){3, 6}));
    assert_false(record_set_has_seen(&set, (struct mark){4, 1}));
    assert_false(record_set_has_seen(&set, (struct mark){10, 1}));
    assert_false(record_span_has(&span, STR("b")));
    assert_true(record_span_has(&span, STR("c")));
    assert_true(record_span_has(&span, STR("d")));
    assert_false(record_span_has(&span, STR("da")));
    assert_false(record_span_has(&span, STR("")));
}

/* Broken when a broker deletes what its peer has not seen, or keeps what is deleted there. */
static void
what_the_other_saw_and_dropped_is_deleted(void **state)
{
    const struct mark       seen[] = {{3, 5}};
    const struct record     row[]  = {{.key = STR("b"), .mark = {3, 4}, .body = STR("x")}};
    const struct record_set set    = {.seen = seen, .seens = 1, .row = row, .rows = 1};
    (void)state;
    assert_true(record_set_deletes(&set, &(struct record){.key = STR("a"), .mark = {3, 5}}));
    assert_false(record_set_deletes(&set, &(struct record){.key = STR("a"), .mark = {3, 6}}));
    assert_false(record_set_deletes(&set, &row[0]));
    assert_true(record_set_deletes(&set, &(struct record){.key = STR("b"), .mark = {3, 1}}));
    assert_false(record_set_deletes(&set, &(struct record){.key = STR("b"), .mark = {4, 4}}));
}

/* Broken when a peer can make a broker delete or take records that it was not asked about. */
static void
what_contradicts_itself_is_refused(void **state)
{
    (void)state;
    const struct record_span one[]  = {{STR("b"), STR("d")}};
    const struct record      good[] = {{.key = STR("c"), .body = STR("x")},
                                       {.key = STR("d"), .body = STR("x")}};
    struct record            bad[2];
    const struct record_set  set = {.span = one, .spans = 1, .row = good, .rows = 2};
    struct record_set        s   = set;
    assert_true(record_set_is_valid(&set));
    s.after = STR("B");
    assert_false(record_set_is_valid(&s));
    s      = set;
    s.upto = STR("b/");
    assert_false(record_set_is_valid(&s));
    s       = set;
    s.spans = 0; /* rows in no span */
    assert_false(record_set_is_valid(&s));
    s       = set;
    s.seens = RECORD_MARKS_MAX + 1;
    assert_false(record_set_is_valid(&s));
    s      = set;
    s.runs = RECORD_RUNS_MAX + 1;
    assert_false(record_set_is_valid(&s));
    static const struct {
        struct str key, body;
        bool       ended;
    } wrong[] = {{STR("c"), STR("x"), false},  /* twice */
                 {STR("e"), STR("x"), false},  /* behind the span */
                 {STR("d"), STR(""), false},   /* no body, and not ended */
                 {STR("d"), STR("x"), true},   /* ended, with a body */
                 {STR("c/"), STR("x"), false}, /* no key */
                 {STR("d"), STR("x"), false}}; /* as it has to be */
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        bad[0] = good[0];
        bad[1] =
            (struct record){.key = wrong[i].key, .body = wrong[i].body, .ended = wrong[i].ended};
        s     = set;
        s.row = bad;
        assert_int_equal(record_set_is_valid(&s), i + 1 == sizeof wrong / sizeof *wrong);
    }
    bad[0].key = STR("b"); /* the span begins behind it */
    assert_false(record_set_is_valid(&s));

    static const struct record_span spans[][2] = {{{STR("b"), STR("b")}, {STR("c"), STR("d")}},
                                                  {{STR("b"), STR("d")}, {STR("c"), STR("e")}},
                                                  {{STR("b"), {0}}, {STR("c"), STR("e")}},
                                                  {{STR("/"), STR("d")}, {STR("d"), STR("e")}},
                                                  {{STR("b"), STR("d/")}, {STR("e"), STR("f")}}};
    for (size_t i = 0; i < sizeof spans / sizeof *spans; i++)
        assert_false(record_set_is_valid(&(struct record_set){.span = spans[i], .spans = 2}));
    assert_true(record_set_is_valid(&(struct record_set){
        .span = (const struct record_span[]){{{0}, STR("d")}, {STR("d"), {0}}}, .spans = 2}));

    static const struct record_sum sums[][2] = {
        {{STR("b"), 1}, {STR("b"), 1}}, {{{0}, 1}, {STR("b"), 1}}, {{STR("b/"), 1}, {{0}, 1}}};
    for (size_t i = 0; i < sizeof sums / sizeof *sums; i++)
        assert_false(record_set_is_valid(&(struct record_set){.sum = sums[i], .sums = 2}));
}

/* Broken when a message behind a hole in the log does not count as seen, so that a deleted record
 * comes back, or when a message in the hole counts, so that a valid record is deleted. */
static void
runs_cover_what_was_seen_behind_a_hole(void **state)
{
    const struct mark       seen[] = {{3, 5}};
    const struct missed     run[]  = {{3, 8, 9}, {3, 12, 12}, {9, 20, 30}};
    const struct record_set set    = {.seen = seen, .seens = 1, .run = run, .runs = 3};
    (void)state;
    for (uint64_t seq = 1; seq <= 31; seq++) {
        assert_int_equal(record_set_has_seen(&set, (struct mark){3, seq}),
                         seq <= 5 || seq == 8 || seq == 9 || seq == 12);
        assert_int_equal(record_set_has_seen(&set, (struct mark){9, seq}), 20 <= seq && seq <= 30);
        assert_false(record_set_has_seen(&set, (struct mark){4, seq}));
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_what_differs_is_sent),
        cmocka_unit_test(an_answer_ends_where_it_is_long_enough),
        cmocka_unit_test(a_vector_covers_what_was_seen),
        cmocka_unit_test(what_the_other_saw_and_dropped_is_deleted),
        cmocka_unit_test(what_contradicts_itself_is_refused),
        cmocka_unit_test(runs_cover_what_was_seen_behind_a_hole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

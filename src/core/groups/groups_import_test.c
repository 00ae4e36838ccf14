/* Tests the import of a group's progress from another cluster. */
#include "core/groups/groups_import.h"
#include "tests/unit.h"

#include "core/groups/groups_jobs.h"
#include "tests/group_kit.h"

#define ID "5f0c6a1b2d3e4f50-"

enum { STORED = 20000, WRITER = 99, WORKER = 7 };

static struct office o;
static struct buf    lines;

static int
office_fixture(void **state)
{
    (void)state;
    office_open(&o, 2);
    return 0;
}

static int
close_fixture(void **state)
{
    (void)state;
    office_close(&o);
    buf_fini(&lines);
    return 0;
}

/* Applies the import at both brokers, or returns what is wrong with it. */
static const char *
import_lines(struct str text)
{
    struct mark         last    = {OFFICE_STREAM, STORED};
    const struct vector stored  = {.at = &last, .count = 1};
    struct buf          headers = {0}, body = {0};
    const char         *problem =
        group_write_import(office_group(&o, 0), text, &stored, WRITER, &headers, &body);
    if (!problem)
        office_record(&o, &headers, &body);
    buf_fini(&headers);
    buf_fini(&body);
    return problem;
}

static void
assert_refused(struct str text, const char *words)
{
    const char *problem = import_lines(text);
    if (!problem || !strstr(problem, words))
        fail_msg("expected \"%s\", but got \"%s\"", words, problem ? problem : "no problem");
}

/* `expected` has a character for each job: 'x' if it is finished, and '.' if it is not. */
static void
assert_finished(const char *expected)
{
    char actual[16] = {0};
    for (size_t i = 0; expected[i]; i++)
        actual[i] =
            group_is_done(office_group(&o, 1), (struct mark){OFFICE_STREAM, i + 1}) ? 'x' : '.';
    assert_string_equal(actual, expected);
}

/* Broken if an import finishes other jobs than it names, or a second one reopens a job. */
static void
an_import_only_adds_progress(void **state)
{
    const struct str text = STR("through " ID "4\nopen " ID "2\ndone " ID "6\n");
    (void)state;
    assert_null(import_lines(text));
    assert_finished("x.xx.x.");
    assert_null(import_lines(text));
    assert_finished("x.xx.x.");
    assert_null(import_lines(STR("through " ID "3\nopen " ID "1")));
    assert_finished("xxxx.x.");
}

/* Broken if the finished front passes an open job, which a reader would then never find. */
static void
the_finished_front_ends_before_the_first_open_job(void **state)
{
    struct vector front = {0};
    (void)state;
    assert_null(import_lines(STR("through " ID "9\nopen " ID "7\nopen " ID "4\nopen " ID "5\n"
                                 "done " ID "12\n")));
    group_finished_front(office_group(&o, 1), &front);
    assert_int_equal(vector_seq(&front, OFFICE_STREAM), 3);
    vector_fini(&front);
}

/* Broken if a malformed line is accepted, or an import settles a job that does not exist yet. */
static void
a_wrong_line_is_refused_with_its_reason(void **state)
{
    (void)state;
    assert_refused(STR("through nonsense\n"), "second word");
    assert_refused(STR("through " ID "0\n"), "second word");
    assert_refused(STR("through " ID "20001\n"), "second word");
    assert_refused(STR("skip " ID "1\nthrough " ID "1\n"), "each line must be");
    assert_refused(STR("through " ID "1 more\n"), "each line must be");
    assert_refused(STR("done " ID "1 more\n"), "each line must be");
    assert_refused(STR("through " ID "1\nopen " ID "2\n"), "that covers it");
    assert_refused(STR("through " ID "1\nopen " ID "1 0000000000000002\n"), "ordering key");
}

/* Broken if an import can make a snapshot larger than the group's limits allow. */
static void
the_numbers_of_single_jobs_are_limited(void **state)
{
    (void)state;
    buf_sayf(&lines, "through " ID "%d\n", STORED);
    for (int seq = 1; seq <= GROUP_OPEN_MAX; seq++)
        buf_sayf(&lines, "open " ID "%d\n", seq);
    assert_null(import_lines(buf_str(&lines)));
    buf_sayf(&lines, "open " ID "%d\n", STORED);
    assert_refused(buf_str(&lines), "can stay open");

    buf_reset(&lines);
    for (int seq = 1; seq <= GROUP_DONE_AHEAD_MAX; seq++)
        buf_sayf(&lines, "done " ID "%d\n", seq);
    assert_null(import_lines(buf_str(&lines)));
    buf_sayf(&lines, "done " ID "%d\n", STORED);
    assert_refused(buf_str(&lines), "can be done");
}

/* Broken if the open jobs of one ordering key run at once after an import, or out of order. */
static void
an_ordered_group_keeps_the_order_of_its_open_jobs(void **state)
{
    struct group_definition made = {
        .name = STR("g"), .filter = STR("#"), .options = GROUP_DEFAULT_OPTIONS};
    const unsigned long long a       = ordering_key_of_topic(STR("a"), 1);
    const unsigned long long b       = ordering_key_of_topic(STR("b"), 1);
    struct buf               headers = {0}, body = {0};
    (void)state;
    made.options.ordered_by = 1;
    groups_define(o.at[0], &made, &headers, &body);
    office_record(&o, &headers, &body);
    assert_refused(STR("through " ID "1\nopen " ID "1\n"), "ordering key");
    assert_refused(STR("through " ID "1\nopen " ID "1 00000000000000x2\n"), "ordering key");
    assert_refused(STR("through " ID "1\nopen " ID "1 0000000000000001\n"), "ordering key");

    buf_sayf(&lines, "through " ID "3\nopen " ID "1 %016llx\nopen " ID "2 %016llx\n", a, a);
    buf_sayf(&lines, "open " ID "3 %016llx\n", b);
    assert_null(import_lines(buf_str(&lines)));
    group_wait(office_group(&o, 1), WORKER, 3);
    office_run(&o);
    assert_int_equal(o.gives, 2);
    assert_int_equal(o.given[0].seq, 1);
    assert_int_equal(o.given[1].seq, 3);
}

#define OFFICE_TEST(test) cmocka_unit_test_setup_teardown(test, office_fixture, close_fixture)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        OFFICE_TEST(an_import_only_adds_progress),
        OFFICE_TEST(the_finished_front_ends_before_the_first_open_job),
        OFFICE_TEST(a_wrong_line_is_refused_with_its_reason),
        OFFICE_TEST(the_numbers_of_single_jobs_are_limited),
        OFFICE_TEST(an_ordered_group_keeps_the_order_of_its_open_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

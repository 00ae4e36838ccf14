/* Tests which definition of a group counts, and which of the records that accompany it. */
#include "core/groups/groups_part.h"
#include "tests/unit.h"

#include "base/hash.h"
#include "core/groups/groups_pause.h"
#include "tests/group_kit.h"

enum { HERE, LEASE_SETTING = 0, WORKER = 7 };

static struct office o;

static struct group *
group(void)
{
    return office_group(&o, HERE);
}

static int
office_fixture(void **state)
{
    (void)state;
    office_open(&o, 1);
    return 0;
}

static int
close_fixture(void **state)
{
    (void)state;
    office_close(&o);
    return 0;
}

static struct group_definition
make_definition(void)
{
    return (struct group_definition){
        .name = STR("g"), .filter = STR("t"), .options = GROUP_DEFAULT_OPTIONS};
}

static void
define(struct group_definition made)
{
    struct buf headers = {0}, body = {0};
    groups_define(o.at[HERE], &made, &headers, &body);
    office_record(&o, &headers, &body);
}

static void
delete_group(void)
{
    struct group_definition made = make_definition();
    made.ends                    = true;
    define(made);
}

/* Applies a record from the other side of a cut.  `suffix` is empty for a definition. */
static void
apply_foreign(const char *suffix, uint64_t lamport, uint64_t stream, const char *body)
{
    struct buf key = {0};
    buf_sayf(&key, GROUP_RECORDS "%016llx%s", (unsigned long long)hash64(STR("g")), suffix);
    const struct record r = {
        .key = buf_str(&key), .body = str_of(body), .lamport = lamport, .mark = {stream, lamport}};
    groups_on_record(o.at[HERE], &r, o.now);
    buf_fini(&key);
    o.records = lamport > o.records ? lamport : o.records;
}

/* Returns the number of definitions that had to be published again. */
static int
restate_all(void)
{
    struct group_definition made;
    int                     count = 0;
    for (size_t at = 0; groups_next_to_restate(o.at[HERE], &at, &made); at = 0) {
        assert_true(made.is_restated);
        assert_true(++count < 10);
        define(made);
    }
    return count;
}

/* Broken if a group's filters or the mark of its definition are not those of the newest record. */
static void
a_group_has_the_filters_of_its_definition(void **state)
{
    struct str filter[FILTERS_MAX];
    (void)state;
    apply_foreign("", 50, 9, "0 1 30000 1000 10 1000 0 0 g a/#\nb/+");
    assert_int_equal(group_split_filter(group(), filter), 2);
    assert_true(str_eq(filter[0], STR("a/#")));
    assert_true(str_eq(filter[1], STR("b/+")));
    assert_int_equal(mark_compare(group_definition_mark(group()), (struct mark){9, 50}), 0);
}

/* Broken if a definition that was cut short changes the group. */
static void
a_truncated_definition_is_ignored(void **state)
{
    const char whole[] = "0 1 5000 1000 10 1000 0 0 g t";
    (void)state;
    for (size_t bytes = 0; bytes < sizeof whole; bytes++) {
        char cut[sizeof whole] = {0};
        assert_int_equal(group_options_of(group())->lease_ms, 30000);
        apply_foreign("", 50, 9, memcpy(cut, whole, bytes));
    }
    assert_int_equal(group_options_of(group())->lease_ms, 5000);
}

/* Broken if a removed group is taken for one that never existed, even long after its removal. */
static void
a_removal_is_remembered_until_the_name_is_used_again(void **state)
{
    (void)state;
    assert_false(groups_is_removed(o.at[HERE], STR("g")));
    assert_false(groups_is_removed(o.at[HERE], STR("h")));
    groups_reserve(o.at[HERE], STR("h"), 1, o.now);
    assert_false(groups_is_removed(o.at[HERE], STR("h")));
    delete_group();
    assert_true(groups_is_removed(o.at[HERE], STR("g")));
    o.now.ms += GROUP_KEPT_MS;
    assert_false(groups_forget_gone(o.at[HERE], o.now));
    assert_true(groups_is_removed(o.at[HERE], STR("g")));
    assert_false(groups_is_removed(o.at[HERE], STR("h")));
    define(make_definition());
    assert_false(groups_is_removed(o.at[HERE], STR("g")));
}

/* Broken if a job that another definition's start has skipped stays open here. */
static void
a_later_start_finishes_the_open_jobs_that_it_covers(void **state)
{
    struct group_definition made = make_definition();
    struct mark             last = {OFFICE_STREAM, 1};
    (void)state;
    for (uint64_t seq = 1; seq <= 2; seq++)
        group_on_message(group(), (struct mark){OFFICE_STREAM, seq}, (struct wall){1}, STR("t"), 0);
    made.start = &(struct vector){.at = &last, .count = 1};
    define(made);
    assert_true(group_is_done(group(), last));
    assert_false(group_is_done(group(), (struct mark){OFFICE_STREAM, 2}));
}

/* Broken if a change from the other side of a cut brings a deleted group back, now or after a
 * restart. */
static void
a_deletion_is_restated_after_a_newer_change(void **state)
{
    (void)state;
    delete_group();
    assert_int_equal(restate_all(), 0);
    apply_foreign("", 50, 9, "0 1 5000 1000 10 1000 0 0 g t");
    apply_foreign("", 40, 8, "0 1 6000 1000 10 1000 0 0 g t");
    assert_null(group());
    assert_false(group_is_outranked_by_rewind(groups_by_id(o.at[HERE], hash64(STR("g")))));
    assert_int_equal(restate_all(), 1);
    assert_true(groups_is_removed(o.at[HERE], STR("g")));
}

/* Broken if a rewind that arrives after a newer change does not count, or stays out of the store.
 */
static void
a_rewind_outranks_a_newer_change(void **state)
{
    (void)state;
    apply_foreign("", 50, 9, "0 1 5000 1000 10 1000 0 0 g t");
    apply_foreign("/8", 41, 8, "1 0 "); /* a snapshot has overtaken the rewind */
    assert_int_equal(restate_all(), 0);
    apply_foreign("", 40, 8, "1 1 30000 1000 10 1000 0 0 g t");
    assert_int_equal(group_generation(group()), 1);
    assert_true(group_is_stored_outranked(group()));
    assert_true(group_is_outranked_by_rewind(group()));
    assert_int_equal(restate_all(), 1);
    assert_int_equal(group_generation(group()), 1);
}

/* Broken if the start from before a rewind finishes jobs of the new generation. */
static void
a_definition_of_an_earlier_generation_skips_no_job(void **state)
{
    (void)state;
    apply_foreign("/8", 41, 8, "1 0 "); /* a snapshot has overtaken the rewind */
    apply_foreign("", 30, 9, "0 1 30000 1000 10 1000 0 1 5 3 g t"); /* it starts after job 5-3 */
    assert_false(group_is_done(group(), (struct mark){5, 3}));
}

/* Broken if a change to a deleted group is applied to the next group with that name. */
static void
a_change_to_an_earlier_namesake_has_missed_more_than_a_rewind(void **state)
{
    (void)state;
    delete_group();
    define(make_definition());
    apply_foreign("", 50, 9, "0 1 5000 1000 10 1000 0 0 g t");
    assert_true(group_is_stored_outranked(group()));
    assert_false(group_is_outranked_by_rewind(group()));
    assert_int_equal(group_options_of(group())->lease_ms, 30000);
}

/* Broken if brokers that get the records of an option, an alarm or a pause in different orders end
 * with different values. */
static void
the_newest_record_counts_and_the_stream_breaks_a_tie(void **state)
{
    static const struct {
        uint64_t lamport, stream;
        bool     wins;
    } cases[] = {{50, 8, true}, {49, 9, false}, {50, 7, false}, {50, 9, true}, {51, 1, true}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct group_options before     = *group_options_of(group());
        const bool                 was_paused = group_is_paused(group());
        apply_foreign("/lease", cases[i].lamport, cases[i].stream, was_paused ? "0 6 " : "0 5 ");
        apply_foreign("/alarm-after", cases[i].lamport, cases[i].stream, was_paused ? "6 " : "5 ");
        apply_foreign("/paused", cases[i].lamport, cases[i].stream, was_paused ? "0 0 " : "0 1 ");
        const struct group_options *after = group_options_of(group());
        assert_int_equal(after->lease_ms != before.lease_ms, cases[i].wins);
        assert_int_equal(after->alarm_after_ms != before.alarm_after_ms, cases[i].wins);
        assert_int_equal(group_is_paused(group()) != was_paused, cases[i].wins);
    }
}

/* Broken if an older release never sees a change that only the record of an option has. */
static void
a_changed_option_is_restated_in_the_definition(void **state)
{
    (void)state;
    apply_foreign("/lease", 48, 9, "0 ");
    apply_foreign("/lease", 49, 9, "0 4294967296 ");
    assert_int_equal(restate_all(), 0);
    apply_foreign("/lease", 50, 9, "0 5000 ");
    assert_int_equal(restate_all(), 1);
    assert_int_equal(group()->settings.defined.lease_ms, 5000);
}

/* Broken if an option is lost because its record has overtaken the group's definition. */
static void
an_option_may_arrive_before_the_definition(void **state)
{
    (void)state;
    groups_free(o.at[HERE]);
    o.at[HERE] = groups_new(&o.addr[HERE], 100, 1, office_has, NULL);
    apply_foreign("/lease", 50, 9, "0 5000 ");
    assert_null(group());
    apply_foreign("", 40, 8, "0 1 30000 1000 10 1000 0 0 g t");
    assert_int_equal(group_options_of(group())->lease_ms, 5000);
}

/* Broken if a removal leaves records in the store, or deletes records that never existed. */
static void
a_removal_deletes_only_the_records_that_exist(void **state)
{
    struct group_definition made    = make_definition();
    struct buf              headers = {0}, body = {0};
    (void)state;
    made.ends = true;
    assert_false(group_write_pause(group(), PAUSE_DELETE, &headers, &body));
    assert_false(groups_write_setting(o.at[HERE], &made, LEASE_SETTING, &headers, &body));
    apply_foreign("/paused", 50, 9, "0 1 ");
    apply_foreign("/lease", 51, 9, "0 5000 ");

    assert_true(groups_write_setting(o.at[HERE], &made, LEASE_SETTING, &headers, &body));
    assert_int_equal(body.n, 0);
    office_record(&o, &headers, &body);
    assert_true(group_write_pause(group(), PAUSE_DELETE, &headers, &body));
    assert_int_equal(body.n, 0);
    office_record(&o, &headers, &body);
    assert_false(group_is_paused(group()));
}

/* Broken if an owner for an existing group counts only after the next rewind. */
static void
an_existing_group_can_get_an_owner(void **state)
{
    struct buf headers = {0}, body = {0};
    (void)state;
    group_write_present_owner(group(), 77, &headers, &body);
    struct record r = {.body = buf_str(&body)};
    assert_int_equal(record_of(buf_str(&headers), &r.key), RECORD_PUT);
    groups_read_owner(o.at[HERE], &r);
    assert_int_equal(groups_owner(o.at[HERE], STR("g")), 77);
    buf_fini(&headers);
    buf_fini(&body);
}

/* Broken if a job is recorded as done although the disk has lost its dead letter. */
static void
a_lost_dead_letter_is_needed_again(void **state)
{
    const struct mark dead = {OFFICE_STREAM, 1}, done = {OFFICE_STREAM, 2};
    (void)state;
    o.published = 2;
    group_wait(group(), WORKER, 2);
    office_run(&o);
    assert_int_equal(
        group_settle(group(), dead, &(struct group_ending){GROUP_REJECTED, 0, "no"}, o.now),
        ERR_OK);
    assert_int_equal(group_settle(group(), dead, &(struct group_ending){.end = GROUP_DEAD}, o.now),
                     ERR_OK);
    assert_int_equal(group_settle(group(), done, &(struct group_ending){.end = GROUP_DONE}, o.now),
                     ERR_OK);
    assert_false(group_needs_dead_letter(group(), dead));

    group_note_losses(group(), 1);
    office_run(&o);
    assert_true(group_needs_dead_letter(group(), dead));
    assert_false(group_is_done(group(), dead));
    assert_true(group_is_done(group(), done));
}

#define OFFICE_TEST(test) cmocka_unit_test_setup_teardown(test, office_fixture, close_fixture)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        OFFICE_TEST(a_group_has_the_filters_of_its_definition),
        OFFICE_TEST(a_truncated_definition_is_ignored),
        OFFICE_TEST(a_removal_is_remembered_until_the_name_is_used_again),
        OFFICE_TEST(a_later_start_finishes_the_open_jobs_that_it_covers),
        OFFICE_TEST(a_deletion_is_restated_after_a_newer_change),
        OFFICE_TEST(a_rewind_outranks_a_newer_change),
        OFFICE_TEST(a_definition_of_an_earlier_generation_skips_no_job),
        OFFICE_TEST(a_change_to_an_earlier_namesake_has_missed_more_than_a_rewind),
        OFFICE_TEST(the_newest_record_counts_and_the_stream_breaks_a_tie),
        OFFICE_TEST(a_changed_option_is_restated_in_the_definition),
        OFFICE_TEST(an_option_may_arrive_before_the_definition),
        OFFICE_TEST(a_removal_deletes_only_the_records_that_exist),
        OFFICE_TEST(an_existing_group_can_get_an_owner),
        OFFICE_TEST(a_lost_dead_letter_is_needed_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

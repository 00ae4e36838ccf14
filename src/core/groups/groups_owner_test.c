/* Which user a work group counts for. */
#include "core/groups/groups_owner.h"

#include "tests/group_kit.h"
#include "tests/unit.h"

#include <stdio.h>

enum { ADA = 11, BOB = 13 };

static struct office office; /* has the group "g", which has no owner */

static void
tell(const char *key, const char *body)
{
    groups_read_owner(office.at[0], &(struct record){.key = str_of(key), .body = str_of(body)});
}

static void
write_owner(const char *name, uint64_t user)
{
    struct buf headers, body;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_write_owner(office.at[0], str_of(name), user, &headers, &body);
    struct record r = {.body = buf_str(&body)};
    assert_int_equal(record_of(buf_str(&headers), &r.key), RECORD_PUT);
    assert_int_equal(r.body.n == 0, user == 0);
    assert_int_equal(groups_writer_of_key(r.key), 0); /* older releases must ignore it */
    assert_int_equal(groups_ended_id(office.at[0], &r), 0);
    groups_read_owner(office.at[0], &r);
    office_record(&office, &headers, &body);
}

static void
define(const char *name, bool ends)
{
    const struct group_definition made = {.name             = str_of(name),
                                          .filter           = STR("t"),
                                          .options          = {30000, 1000, 10, 1000},
                                          .ends             = ends,
                                          .has_older_member = true};
    struct buf                    headers, body;
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(office.at[0], &made, &headers, &body);
    office_record(&office, &headers, &body);
}

static void
assert_counts(const char *except, uint64_t user, uint32_t all, uint32_t owned)
{
    struct group_counts counts =
        groups_count_others(office.at[0], str_of(except), user, office.now);
    assert_int_equal(counts.all, all);
    assert_int_equal(counts.owned, owned);
}

/* Broken if a group counted for another user, or for its maker after it was removed. */
static void
a_group_counts_for_its_maker_until_it_ends(void **state)
{
    (void)state;
    write_owner("a", ADA);
    assert_counts("new", ADA, 1, 0);
    assert_int_equal(groups_owner(office.at[0], STR("a")), 0); /* it does not exist yet */
    define("a", false);
    assert_counts("new", ADA, 2, 1);
    assert_counts("new", BOB, 2, 0);
    assert_counts("new", 0, 2, 0);
    assert_int_equal(groups_owner(office.at[0], STR("a")), ADA);

    define("a", true); /* as an older release does it: the record of the owner stays */
    define("a", false);
    assert_counts("new", ADA, 2, 0);
    assert_int_equal(groups_owner(office.at[0], STR("a")), 0);
    write_owner("a", 0);
}

/* Broken if a client could exceed the limit with requests whose records are not on disk yet. */
static void
a_reservation_counts_for_a_while(void **state)
{
    (void)state;
    groups_reserve(office.at[0], STR("a"), ADA, office.now);
    assert_counts("new", ADA, 2, 1);
    assert_counts("a", ADA, 1, 0);
    office.now = mono_after(office.now, GROUP_RESERVED_MS);
    assert_counts("new", ADA, 1, 0);

    groups_reserve(office.at[0], STR("a"), ADA, office.now);
    define("a", false);
    groups_reserve(office.at[0], STR("a"), ADA, office.now); /* the request is repeated */
    assert_counts("new", ADA, 2, 1);
    define("a", true);
    assert_counts("new", ADA, 1, 0);
}

/* Broken if a late or malformed record from another broker replaced the owner. */
static void
old_and_malformed_records_are_ignored(void **state)
{
    char key[GROUP_KEY_BYTES];
    (void)state;
    define("g", true);
    write_owner("g", BOB);
    define("g", false);
    snprintf(key, sizeof key, "group/%016llx/owner",
             (unsigned long long)group_id(office_group(&office, 0)));
    tell(key, "0 11 ");
    tell(key, "1 x ");
    tell(key, "");
    tell("group/", "1 11 ");
    tell("group/zzzzzzzzzzzzzzzz/owner", "1 11 ");
    assert_int_equal(groups_owner(office.at[0], STR("g")), BOB);
    tell(key, "1 11 ");
    assert_int_equal(groups_owner(office.at[0], STR("g")), ADA);
}

static int
open_office(void **state)
{
    (void)state;
    office_open(&office, 1);
    return 0;
}

static int
close_office(void **state)
{
    (void)state;
    groups_free(office.at[0]);
    return 0;
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_group_counts_for_its_maker_until_it_ends, open_office,
                                        close_office),
        cmocka_unit_test_setup_teardown(a_reservation_counts_for_a_while, open_office,
                                        close_office),
        cmocka_unit_test_setup_teardown(old_and_malformed_records_are_ignored, open_office,
                                        close_office),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

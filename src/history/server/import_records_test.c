#include "history/server/import_records.h"

#include "tests/unit.h"

#define FIRST IMPORT_RECORDS "0000000700000001"
#define SECOND IMPORT_RECORDS "0000000700000002"
#define THIRD IMPORT_RECORDS "0000000800000001"

static struct record rows[5];

static struct record_set
records_fixture(void)
{
    rows[0] = (struct record){STR(FIRST), .lamport = 30, .body = STR("finished")};
    rows[1] = (struct record){STR(FIRST "/a-1"), .mark = {5, 9}, .body = STR("t 1 0 2 3;")};
    rows[2] = (struct record){STR(SECOND), .lamport = 10, .body = STR("running")};
    rows[3] = (struct record){STR(SECOND "/a-2"), .mark = {6, 1}, .body = STR("t 1 0 2 3;")};
    rows[4] = (struct record){STR(THIRD), .lamport = 20, .body = STR("finished")};
    return (struct record_set){.row = rows, .rows = 5};
}

/* Broken if an undo could cover a message that is not the page before the record. */
static void
a_record_names_the_message_before_it(void **state)
{
    struct mark import, id;
    (void)state;
    (void)records_fixture();
    assert_true(import_records_read_page(&rows[1], &import, &id));
    assert_true(import.stream == 0x700000001 && id.stream == 5 && id.seq == 8);
    assert_false(import_records_read_page(&rows[0], &import, &id));
    assert_false(import_records_read_page(&rows[3], &import, &id));
}

/* Broken if an import continued one of another file, or one that has finished. */
static void
only_an_unfinished_import_of_the_file_goes_on(void **state)
{
    const struct record_set all = records_fixture();
    (void)state;
    assert_int_equal(import_records_choose_id(&all, NULL, (struct mark){0x700000009, 1}).stream,
                     0x700000002);
    assert_int_equal(import_records_choose_id(&all, NULL, (struct mark){0x800000009, 1}).stream,
                     0x800000009);
}

/* Broken if the records grew for ever, or if the newest import could be forgotten. */
static void
the_oldest_imports_are_forgotten_whole(void **state)
{
    const struct record_set all  = records_fixture();
    struct buf              keys = {0};
    (void)state;
    import_records_choose_forgotten(&all, 1000, &keys);
    assert_int_equal(keys.n, 0);
    import_records_choose_forgotten(&all, 800, &keys);
    assert_true(str_eq(buf_str(&keys), STR(SECOND "\n" SECOND "/a-2\n")));
    buf_reset(&keys);
    import_records_choose_forgotten(&all, 0, &keys);
    assert_true(str_eq(buf_str(&keys), STR(SECOND "\n" SECOND "/a-2\n" THIRD "\n")));
    buf_fini(&keys);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_names_the_message_before_it),
        cmocka_unit_test(only_an_unfinished_import_of_the_file_goes_on),
        cmocka_unit_test(the_oldest_imports_are_forgotten_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

#include "cli/history/history_input.h"

#include "base/prng.h"
#include "cli/history/point_pages.h"
#include "history/store/points.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NOON_NS INT64_C(1746532800000000000)
#define NOW_MS INT64_C(1767323045000)

enum { TEXT_BYTES = 400 };

static const char *const samples[] = {
    "{\"topic\":\"m\",\"time\":\"2025-05-06T12:00:00Z\",\"body\":\"{\\\"p\\\":1.5}\"}\n"
    "{\"topic\":\"m\",\"time\":\"2025-05-06T13:00:00Z\",\"body_base64\":\"eyJwIjoyfQ==\","
    "\"meta\":{\"measured\":\"2025-05-06T12:10:00Z\"}}\n",
    "Title\r\n\r\nZeit;m#p\r\n06.05.2025 12:00:00Z;1,5\r\n2025/05/06 12:10:00Z;2 W\r\n",
    "Time;Topic;Field;Value;Stored as\n1746532800; '%6D; p; 1,5; "
    "number\n1746533400;m;p;2;Integer\n",
    "topic,field,value,time\nm,p,1.5,1746532800\nm,p,2,1746533400000\n",
    "time\ttopic\tbody\n1746532800\tm\t\"{\"\"p\"\":\n1.5}\"\n1746533400\tm\t{\"p\":2}\n",
    "# DML\nm,host=pi p=1.5,note=\"a\nb\" 1746532800000000000\nm,host=pi p=2i "
    "1746533400000000000\n",
    "x,topic=m p=1.5 1746532800000000000\nx,topic=m p=2i 1746533400000000000\n",
};

static bool
check_page(void *ctx, struct str bytes, uint64_t read_count)
{
    struct points_page page;
    (void)ctx;
    (void)read_count;
    assert_true(bytes.n <= 256 && points_check_page(bytes, &page));
    assert_false(points_check_page(str_cut(bytes, 0, bytes.n - 1), &page));
    return true;
}

/* Returns the number of bad lines, and writes the numbers as text. */
static uint64_t
import(struct str content, char rows[TEXT_BYTES])
{
    struct history_input in   = {.now_ms = NOW_MS};
    struct buf           text = {0};
    int                  ends[2];
    assert_true(pipe(ends) == 0 && write(ends[1], content.p, content.n) == (ssize_t)content.n);
    close(ends[1]);
    lines_init(&in.lines, ends[0]);
    spool_open(&in.spool);
    in.bad_count += !history_read(&in);
    spool_rewind(&in.spool);
    for (struct spooled item; spool_next(&in.spool, &item);)
        if (reading_is_number(&item.reading))
            buf_sayf(&text, "%.*s#%.*s %lld %g;", STR_ARG(item.topic), STR_ARG(item.reading.field),
                     (long long)(item.time_ns - NOON_NS), reading_number(&item.reading));
    snprintf(rows, TEXT_BYTES, "%.*s", STR_ARG(text.n > 0 ? buf_str(&text) : STR("")));
    point_pages_send(&in.spool, 256, check_page, NULL);
    assert_false(in.spool.has_failed);
    buf_fini(&text);
    close(ends[0]);
    history_input_fini(&in);
    return in.bad_count;
}

/* Broken if a reading that a file has twice counts twice, or if two readings of one millisecond
 * count once. */
static void
each_reading_counts_once(void **state)
{
#define ID "00c0ffee00c0ffee-"
#define MESSAGE(n) "{\"id\":\"" ID n "\",\"topic\":\"t\",\"time\":1746532800,\"body\":\"1\"}\n"
#define ROW(n) ID n ",1746532800,t,1\n"
#define ONE "1746532800,t,,1,number\n"
#define EXPORT "time,topic,field,value,stored_as\n" ONE ONE "1746532801,t,,2,number\n"
    char                                                rows[TEXT_BYTES];
    (void)state;
    import(STR("t a=3 1746532800000000001\nu a=5 1746532800000000007\nt a=1,b=4 1746532800\n"
               "t a=2 1746532800\n"),
           rows);
    assert_string_equal(rows, "t#a 0 2;t#b 0 4;t#a 1 3;u#a 7 5;");
    import(STR(MESSAGE("1") MESSAGE("2") MESSAGE("1") MESSAGE("2")), rows);
    assert_string_equal(rows, "t# 0 1;t# 1 1;");
    import(STR("id,time,topic,body\n" ROW("1") ROW("2") ROW("2")), rows);
    assert_string_equal(rows, "t# 0 1;t# 1 1;");
    import(STR(EXPORT EXPORT), rows);
    assert_string_equal(rows, "t# 0 1;t# 1 1;t# 1000000000 2;");
}

/* Broken if readings of one table hide each other, or if a time loses its nanoseconds. */
static void
repeats_get_the_following_nanoseconds(void **state)
{
    char rows[TEXT_BYTES];
    (void)state;
    import(STR("time,t\n1746532800,1\n1746532800,2\n1746532800000000001,3\n"), rows);
    assert_string_equal(rows, "t# 0 1;t# 1 2;t# 2 3;");
    import(STR("time,t\n2025-05-06T14:00:00.1234567891+02:00,1\n"), rows);
    assert_string_equal(rows, "t# 123456789 1;");
}

/* Broken if one of the formats gave other topics, fields, times or values. */
static void
all_formats_give_the_same_row(void **state)
{
    char rows[TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        assert_int_equal(import(str_of(samples[i]), rows), 0);
        assert_string_equal(rows, "m#p 0 1.5;m#p 600000000000 2;");
    }
}

/* Broken if a line that cannot be used were dropped silently, or ended the import. */
static void
bad_lines_are_counted(void **state)
{
    char rows[TEXT_BYTES];
    (void)state;
    assert_int_equal(
        import(STR("time,t\n5/6/2025,1\n2099-01-01,1\n1746532800,1,2\n1746532800,4\n"), rows), 3);
    assert_string_equal(rows, "t# 0 4;");
    assert_int_equal(
        import(STR("{\n{\"topic\":\"t\"}\n{\"topic\":\"#\",\"time\":1746532800}\n"), rows), 3);
    assert_int_equal(import(STR("t value=1 1746532800\nt value=1\n"), rows), 1);
    assert_int_equal(
        import(STR("time;a;b;c\n1746532800;1.250,5;-1 250;1.2.3\n1746532801;1,2,3\n"), rows), 1);
    assert_int_equal(import(STR("PK\3\4"), rows), 1);
}

/* Broken if a damaged file could crash the command; import() checks that the pages stay valid. */
static void
changed_bytes_do_no_harm(void **state)
{
    static const char special[] = "\"\\,;= \n\r#\0\xff";
    struct prng       r         = {1};
    uint8_t           text[TEXT_BYTES];
    char              rows[TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < 100; i++) {
        const struct str sample = str_of(samples[i % (sizeof samples / sizeof *samples)]);
        memcpy(text, sample.p, sample.n);
        for (int k = 0; k < 3; k++)
            text[prng_below(&r, sample.n)] = (uint8_t)special[prng_below(&r, sizeof special)];
        import((struct str){text, sample.n - (size_t)prng_below(&r, 20)}, rows);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_formats_give_the_same_row),
        cmocka_unit_test(repeats_get_the_following_nanoseconds),
        cmocka_unit_test(each_reading_counts_once),
        cmocka_unit_test(bad_lines_are_counted),
        cmocka_unit_test(changed_bytes_do_no_harm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* A packed write gives back exactly its points, and a damaged one cannot exceed a bound. */
#include "tests/line_kit.h"
#include "tests/unit.h"

/* The names and the value of the point "$influx/d/m", whose field v is the integer 1. */
#define NAMES "\0\x0b$influx/d/m\0\x03\x01\x01v"
#define POINT "\x12" NAMES "\x02"

static void
malformed_points_are_refused(void **state)
{
    const struct str malformed[] = {
        STR(POINT "\x02"),
        STR("\x12\x01\x0b$influx/d/m\0\x03\x01\x01v\x02"), /* shares a byte with nothing */
        STR("\x12\0\x0b$influx/e/m\0\x03\x01\x01v\x02"),   /* of another database */
        STR("\x12\0\x0b$influx/d/#\0\x03\x01\x01v\x02"),
        STR("\x12\0\x0b$influx/d/m\0\x03\x04\x01v\x02"), /* of an unknown kind */
        STR("\x12\0\x0b$influx/d/m\0\x03\x02\x01v\x04"), /* the boolean 2 */
        STR("\x12\0\x0b$influx/d/m\0\x03\x03\x01v\x01\xff"),
        STR("\x12\0\x0b$influx/d/m\0\x03\0\x01v\x07\x7f\xf8\0\0\0\0\0\0"), /* not a number */
        STR("\x15\0\x0b$influx/d/m\0\x06\x01\x01v\x01\x01v\x02\x02"),
        STR("\x0f\0\x0b$influx/d/m\0\0"),
    };
    (void)state;
    assert_int_equal(kit_count_packed(STR(POINT)), 1);
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_int_equal(kit_count_packed(malformed[i]), -1);
    for (size_t bytes = 0; bytes < STR(POINT).n; bytes++)
        assert_int_equal(kit_count_packed(str_cut(STR(POINT), 0, bytes)), -1);
}

static void
a_write_is_bounded_after_inflating(void **state)
{
    (void)state;
    for (int excess = 0; excess <= 1; excess++) {
        struct buf plain = {0};
        const int  count = (PACKED_WRITE_BYTES_MAX - 17) / 5 + excess;
        varint_append(&plain, STR(NAMES).n + 4 * (size_t)(count - 1));
        for (int i = 0; i < 2 * count; i++)
            buf_append(&plain, i == 0 ? STR(NAMES) : i < count ? STR("\x0b\0\0\0") : STR("\x02"));
        assert_int_equal(kit_count_packed(buf_str(&plain)), excess ? -1 : count);
        buf_fini(&plain);
    }
}

static void
a_flipped_bit_yields_no_point(void **state)
{
    uint8_t body[64];
    uLongf  bytes = sizeof body;
    int     count = 0;
    (void)state;
    assert_int_equal(compress2(body, &bytes, STR(POINT).p, STR(POINT).n, 0), Z_OK);
    for (size_t i = 0; i < bytes; i++) {
        body[i] ^= 1;
        assert_false(kit_visit_packed((struct str){body, bytes}, kit_count_point, &count));
        body[i] ^= 1;
    }
    assert_int_equal(count, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(malformed_points_are_refused),
        cmocka_unit_test(a_write_is_bounded_after_inflating),
        cmocka_unit_test(a_flipped_bit_yields_no_point),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

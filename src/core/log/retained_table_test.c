#include "core/log/retained_table.h"

#include "core/types/types_expiry.h"
#include "tests/unit.h"

/* Broken if publishing a retained message again prolonged its life. */
static void
a_copy_expires_with_its_original(void **state)
{
    const struct {
        int64_t  age_ms;
        uint32_t left_s;
    } cases[]           = {{-5000, 60}, {20000, 40}, {90000, 0}};
    struct buf original = {0}, headers = {0};
    uint32_t   seconds;
    (void)state;
    expiry_write(&original, 60);
    const struct entry e = {.topic = STR("t"), .headers = buf_str(&original), .wall = {100000}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct msg copy =
            retained_make_copy(&e, (struct wall){e.wall.ms + cases[i].age_ms}, &headers);
        assert_true(expiry_find(copy.headers, &seconds));
        assert_int_equal(seconds, cases[i].left_s);
    }
    buf_fini(&original);
    buf_fini(&headers);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_expires_with_its_original),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

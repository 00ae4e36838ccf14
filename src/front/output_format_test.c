#include "front/output_format.h"

#include "base/blob.h"
#include "tests/unit.h"

/* Broken if a connection thread encodes other bytes than the loop does, needs data that the draft
 * does not keep, or leaks memory. */
static void
a_draft_becomes_the_same_bytes(void **state)
{
    (void)state;
    for (enum output_format format = OUTPUT_JSON; output_format_is_text(format); format++) {
        struct parcel *draft = parcel_draft(output_format_encode_draft);
        struct buf     direct, scratch[2];
        buf_init(&direct, 0);
        buf_init(&scratch[0], 0);
        buf_init(&scratch[1], 0);
        for (uint32_t streams = 0; streams < 4; streams++) {
            char         origin[] = "somewhere:3000";
            struct mark  marks[]  = {{3, 10}, {5, 200 + streams}, {9, 1}};
            uint8_t     *blob = blob_new(32), *at = blob;
            struct entry e          = {.lamport = 77, .wall = {1700000000000}, .blob = blob};
            e.topic                 = str_copy(&at, STR("a/\"b\""));
            e.headers               = str_copy(&at, STR("meta-k: v\n"));
            e.body                  = str_copy(&at, streams == 2 ? STR("\xff") : STR("line\n"));
            e.origin                = str_cut(str_of(origin), streams, sizeof origin);
            e.live                  = streams == 0;
            e.mark                  = e.live ? (struct mark){0} : marks[0];
            struct output_message f = {format, &e, 12345, 77, {marks, streams, streams}};
            output_format_encode(&direct, &f, scratch);
            output_format_add_to_draft(draft, &f);
            blob_drop(blob);
            memset(origin, 0, sizeof origin);
            memset(marks, 0, sizeof marks);
        }
        assert_in_range(parcel_size(draft), direct.n / 2, 3 * direct.n);
        assert_true(str_eq(parcel_bytes(draft), buf_str(&direct)));
        assert_int_equal(parcel_size(draft), direct.n);
        assert_int_equal(blob_bytes_used(), 0);
        parcel_drop(draft);
        assert_int_equal(parcel_bytes_used(), 0);
        buf_fini(&direct);
        buf_fini(&scratch[0]);
        buf_fini(&scratch[1]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_draft_becomes_the_same_bytes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

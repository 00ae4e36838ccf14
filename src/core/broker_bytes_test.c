/* Tests of frames that have arrived only in part, and of PART frames, which core must never see. */
#include "core/broker_part.h"
#include "tests/broker_kit.h"

enum { A = 3000 };

static void
get_bytes(struct desk *d, uint32_t link)
{
    step(d, &(struct fact){.kind  = FACT_BYTES,
                           .bytes = {.link = link, .kind = FRAME_PUSH, .first = {9, 1}}});
}

/* Broken when a link over which one long frame comes slowly is taken for dead; or when bytes that
 * come before the HELLO count for a member. */
static void
bytes_of_a_long_frame_keep_a_link(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    open_link(&d, 1, 0);
    get_bytes(&d, 1);
    assert_false(is_closed(&d, 1));
    link_up(&d, 0, A, 7);
    for (uint64_t ms = 0; ms < 2 * LINK_SILENT_MS; ms += 500) {
        pass(&d, 500);
        get_bytes(&d, 0);
    }
    assert_true(is_linked(&d, A) && !is_closed(&d, 0));
    pass(&d, 2 * LINK_SILENT_MS);
    assert_true(is_closed(&d, 0));
    close_desk(&d);
}

/* Broken when core accepts a PART frame that was not reassembled as if it were a complete frame. */
static void
a_part_alone_is_refused(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    get(&d, 0, &(struct frame){.kind = FRAME_PART, .part = {.kind = FRAME_PUSH}});
    assert_refused(&d, 0, REFUSE_PROTOCOL);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_of_a_long_frame_keep_a_link),
        cmocka_unit_test(a_part_alone_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Tests frames that are sent in slices: the sequences that a receiver must accept, and those that
 * it must refuse. */
#include "codec/parts.h"

#include "base/blob.h"
#include "tests/wire_kit.h"

static struct wire_scratch scratch;

/* A PUSH whose payload has more than three slices, and some of a fourth. */
static void
encode_long(struct buf *out)
{
    static uint8_t      body[3 * SLICE_BYTES_MAX];
    static struct msg   msg;
    static struct batch b;
    for (size_t i = 0; i < sizeof body; i++)
        body[i] = (uint8_t)(i * 7 + i / 251);
    msg = (struct msg){.topic = STR("t"), .body = {body, sizeof body}};
    b   = (struct batch){.stream = 9, .first = 5, .count = 1, .lamport_first = 3, .msg = &msg};
    buf_init(out, 0);
    assert_int_equal(wire_encode(out, &(struct frame){.kind = FRAME_PUSH, .push = {.batch = &b}}),
                     ERR_OK);
}

static struct frame_part
decode_part(struct str in)
{
    struct frame f;
    size_t       used;
    assert_int_equal(wire_decode(in, &scratch, &f, &used), ERR_OK);
    assert_int_equal(f.kind, FRAME_PART);
    assert_int_equal(used, in.n);
    return f.part;
}

/* Broken when a frame differs after reassembly, or a slice is so long that it delays a ping. */
static void
slices_make_the_frame_again(void **state)
{
    (void)state;
    struct buf   whole, out, again;
    struct parts p;
    struct frame f     = {0};
    size_t       at    = 0;
    int          count = 0;
    encode_long(&whole);
    buf_init(&out, 0);
    buf_init(&again, 0);
    parts_init(&p);
    for (bool last = false; !last; count++) {
        buf_reset(&out);
        last =
            parts_cut(&out, &(struct parts_frame){.frame = buf_str(&whole)}, SLICE_BYTES_MAX, &at);
        assert_in_range(out.n, 1, SLICE_BYTES_MAX + 32);
        const struct frame_part part = decode_part(buf_str(&out));
        assert_int_equal(parts_add(&p, &part, &scratch, &f), last ? ERR_OK : ERR_MORE);
        parts_trim(&p); /* nothing is lost by it while one is under way */
    }
    assert_int_equal(count, 4);
    assert_int_equal(f.kind, FRAME_PUSH);
    assert_int_equal(wire_encode(&again, &f), ERR_OK);
    assert_true(str_eq(buf_str(&again), buf_str(&whole)));
    drop(&f);
    parts_fini(&p);
    buf_fini(&whole);
    buf_fini(&out);
    buf_fini(&again);
}

/* Broken when a large body is copied on its way, or when fields that a later release adds after it
 * end the link.  The body is sent separately from its frame, and the batch takes over its
 * memory. */
static void
a_body_may_lie_beside_the_frame(void **state)
{
    (void)state;
    static uint8_t      body[FRAME_BYTES_MAX + 100];
    static const size_t row[][2] = {/* bytes, and more behind them */
                                    {sizeof body - 3, 0},
                                    {sizeof body - 3, 3},
                                    {10, 0},
                                    {10, 3}};
    for (size_t i = 0; i < sizeof body; i++)
        body[i] = (uint8_t)(i * 7 + i / 251);
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        size_t           n = row[i][0], at = 0;
        bool             is_long = n > BATCH_BODY_BYTES_MAX, last = false;
        struct buf       head, out;
        struct parts     p;
        struct frame     f   = {0};
        const struct msg msg = {.topic = STR("t"), .body = {body, n}};
        struct batch     b = {.stream = 9, .first = 5, .count = 1, .lamport_first = 3, .msg = &msg};
        const struct frame push = {.kind = FRAME_PUSH, .push = {.batch = &b}};
        buf_init(&head, 0);
        buf_init(&out, 0);
        parts_init(&p);
        assert_int_equal(wire_encode_long(&head, &push), ERR_OK);
        assert_in_range(head.n, 1, 200);
        const struct parts_frame cut = {buf_str(&head), {body, (is_long ? n : 0) + row[i][1]}};
        while (!last) {
            buf_reset(&out);
            last                         = parts_cut(&out, &cut, SLICE_BYTES_MAX, &at);
            const struct frame_part part = decode_part(buf_str(&out));
            assert_int_equal(parts_add(&p, &part, &scratch, &f), last ? ERR_OK : ERR_MORE);
        }
        assert_true(str_eq(f.push.batch->msg->body, msg.body));
        assert_int_equal(p.payload.cap == 0, is_long);
        drop(&f);
        parts_fini(&p);
        buf_fini(&head);
        buf_fini(&out);
    }
}

/* Broken when any other size of slice, down to a byte, loses or repeats something. */
static void
slices_may_end_anywhere(void **state)
{
    (void)state;
    struct buf   whole;
    struct parts p;
    encode_long(&whole);
    struct str payload = str_cut(buf_str(&whole), WIRE_HEAD_BYTES, whole.n);
    parts_init(&p);
    for (size_t cut = 1; cut < payload.n; cut += cut < 200 ? 1 : 997) {
        struct frame      f;
        struct frame_part part = {0, FRAME_PUSH, payload.n, 0, str_cut(payload, 0, cut)};
        assert_int_equal(parts_add(&p, &part, &scratch, &f), ERR_MORE);
        struct mark first = wire_peek_payload(FRAME_PUSH, buf_str(&p.payload));
        assert_int_equal(first.stream, cut < 17 ? 0 : 9);
        assert_int_equal(first.seq, cut < 17 ? 0 : 5);
        part.at    = cut;
        part.bytes = str_cut(payload, cut, payload.n);
        assert_int_equal(parts_add(&p, &part, &scratch, &f), ERR_OK);
        drop(&f);
    }
    parts_fini(&p);
    buf_fini(&whole);
}

/* Broken when a peer can make the receiver assemble slices that mix two frames, run past the end,
 * or begin in the middle. */
static void
what_does_not_follow_is_refused(void **state)
{
    (void)state;
    const struct frame_part begun  = {0, FRAME_PUSH, 100, 0, STR("0123456789")};
    const struct frame_part next[] = {
        {0, FRAME_PUSH, 100, 0, STR("0123456789")},   /* another one begins */
        {0, FRAME_PUSH, 100, 9, STR("9")},            /* it goes back */
        {0, FRAME_PUSH, 100, 11, STR("b")},           /* it leaves something out */
        {0, FRAME_LIVE, 100, 10, STR("a")},           /* of another kind */
        {0, FRAME_PUSH, 101, 10, STR("a")},           /* of another length */
        {PART_GIVEN_UP, FRAME_PUSH, 100, 9, STR("")}, /* what was not sent is given up */
    };
    for (size_t i = 0; i < sizeof next / sizeof *next; i++) {
        struct parts p;
        struct frame f;
        parts_init(&p);
        assert_int_equal(parts_add(&p, &begun, &scratch, &f), ERR_MORE);
        scratch.problem = NULL;
        assert_int_equal(parts_add(&p, &next[i], &scratch, &f), ERR_PROTO);
        assert_non_null(scratch.problem);
        parts_fini(&p);
        parts_init(&p);
        if (next[i].at > 0)
            assert_int_equal(parts_add(&p, &next[i], &scratch, &f), ERR_PROTO);
        parts_fini(&p);
    }
}

/* Broken when a frame that was given up spoils the next one. */
static void
a_frame_can_be_given_up(void **state)
{
    (void)state;
    struct buf   whole, out;
    struct parts p;
    struct frame f;
    size_t       at = 0;
    encode_long(&whole);
    buf_init(&out, 0);
    parts_init(&p);
    assert_false(
        parts_cut(&out, &(struct parts_frame){.frame = buf_str(&whole)}, SLICE_BYTES_MAX, &at));
    struct frame_part part = decode_part(buf_str(&out));
    assert_int_equal(parts_add(&p, &part, &scratch, &f), ERR_MORE);
    buf_reset(&out);
    parts_give_up(&out, &(struct parts_frame){.frame = buf_str(&whole)}, at);
    part = decode_part(buf_str(&out));
    assert_int_equal(parts_add(&p, &part, &scratch, &f), ERR_MORE);
    assert_int_equal(p.kind, 0);
    parts_trim(&p);
    assert_int_equal(p.payload.cap, 0);
    for (at = 0; at < whole.n - WIRE_HEAD_BYTES;) {
        buf_reset(&out);
        bool last =
            parts_cut(&out, &(struct parts_frame){.frame = buf_str(&whole)}, SLICE_BYTES_MAX, &at);
        part = decode_part(buf_str(&out));
        assert_int_equal(parts_add(&p, &part, &scratch, &f), last ? ERR_OK : ERR_MORE);
    }
    drop(&f);
    parts_fini(&p);
    buf_fini(&whole);
    buf_fini(&out);
}

/* Broken when a peer can announce more than a frame may have, or keep us busy with nothing. */
static void
bad_parts_do_not_decode(void **state)
{
    (void)state;
    static const char *const payload[] = {
        "00056400"
        "0000", /* empty */
        "0105640000016"
        "1",              /* given up, with bytes */
        "02056400000161", /* a flag that is not known */
        "00036400000161", /* of a control frame */
        "00116400000161", /* of a part */
        "0005800180010001"
        "61",                   /* beyond the end */
        "00058180800900000161", /* total one more than a frame may have */
        "00058080808010000001"
        "61",
        "0005640000036161", /* ends within its bytes */
    };
    for (size_t i = 0; i < sizeof payload / sizeof *payload; i++) {
        struct str   bytes = unhex(payload[i]), in = framed(FRAME_PART, bytes);
        struct frame f;
        size_t       used;
        if (wire_decode(in, &scratch, &f, &used) != ERR_PROTO)
            fail_msg("%s", payload[i]);
        release(in);
        release(bytes);
    }
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(slices_make_the_frame_again),
        cmocka_unit_test(a_body_may_lie_beside_the_frame),
        cmocka_unit_test(slices_may_end_anywhere),
        cmocka_unit_test(what_does_not_follow_is_refused),
        cmocka_unit_test(a_frame_can_be_given_up),
        cmocka_unit_test(bad_parts_do_not_decode),
    };
    wire_scratch_init(&scratch);
    int failed = cmocka_run_group_tests_name("parts", test, NULL, NULL);
    wire_scratch_fini(&scratch);
    return failed;
}

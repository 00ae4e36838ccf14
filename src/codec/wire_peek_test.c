/* What is told of a frame that is still on its way, and of a slice that is too long. */
#include "codec/wire.h"

#include "base/mem.h"
#include "core/log/batch.h"
#include "tests/core_kit.h"

/* Broken when what a slow peer sends does not count as coming, or hostile bytes are read beyond
 * their end. */
static void
a_frame_is_known_by_its_first_bytes(void **state)
{
    (void)state;
    struct writer w = {.stream = 0x0102030405060708, .next = 9, .lamport = 1};
    struct batch *b = write_one(&w);
    struct buf    out;
    struct mark   first;
    buf_init(&out, 0);
    assert_int_equal(wire_encode(&out, &(struct frame){.kind = FRAME_PUSH, .push = {.batch = b}}),
                     ERR_OK);
    struct str whole     = buf_str(&out);
    size_t     kind_ends = 0, mark_ends = 0;
    for (size_t n = 0; n <= whole.n; n++) {
        enum frame_kind kind = wire_peek(str_cut(whole, 0, n), &first);
        assert_true(kind == 0 || kind == FRAME_PUSH);
        assert_true(first.stream == 0 || (first.stream == b->stream && first.seq == 9));
        kind_ends += kind == 0;
        mark_ends += first.stream == 0;
    }
    assert_true(0 < kind_ends && kind_ends < mark_ends && mark_ends < whole.n);
    for (unsigned kind = 0; kind < 256; kind++) {
        if (kind == FRAME_PART)
            continue;
        out.p[kind_ends - 1] = (uint8_t)kind;
        assert_int_equal(wire_peek(whole, &first), kind < FRAME_KIND_END ? kind : 0);
        assert_int_equal(first.seq, kind == FRAME_PUSH ? 9 : 0);
    }
    blob_drop(b);
    buf_fini(&out);
}

/* Broken when the first slice of a message, which may take a second by itself, does not count as
 * coming: it would be asked for elsewhere. */
static void
a_slice_is_known_by_what_it_is_of(void **state)
{
    (void)state;
    static uint8_t payload[200] = {[8] = 7, [16] = 9}; /* flags; stream 7, from 9 on */
    struct mark    first;
    for (uint64_t at = 0; at <= 300; at += 150) {
        struct buf   out;
        struct frame f = {
            .kind = FRAME_PART,
            .part = {
                .kind = FRAME_PUSH, .total = 100000, .at = at, .bytes = {payload, sizeof payload}}};
        buf_init(&out, 0);
        assert_int_equal(wire_encode(&out, &f), ERR_OK);
        size_t kinds = 0, marks = 0;
        for (size_t n = 0; n <= out.n; n++) {
            struct str      some = {memcpy(mem_new(n + 1), out.p, n), n};
            enum frame_kind kind = wire_peek(some, &first);
            assert_true(kind == 0 || kind == FRAME_PUSH);
            assert_true(first.stream == 0 || (first.stream == 7 && first.seq == 9));
            kinds += kind == FRAME_PUSH;
            marks += first.stream == 7;
            mem_free((void *)(uintptr_t)some.p);
        }
        assert_true(kinds > sizeof payload);
        assert_int_equal(marks > 0, at == 0); /* later ones begin in the middle of the batch */
        buf_fini(&out);
    }
}

/* Broken when messages overtake what a peer has to know first, or wait behind each other. */
static void
only_data_comes_in_parts(void **state)
{
    (void)state;
    static uint8_t      bytes[9];
    struct wire_scratch scratch;
    struct frame        f;
    size_t              used;
    wire_scratch_init(&scratch);
    for (unsigned kind = 0; kind < FRAME_KIND_END; kind++) {
        bool is_data = kind == FRAME_PUSH || kind == FRAME_GAP || kind == FRAME_LATEST ||
                       kind == FRAME_LIVE || kind == FRAME_RECORDS || kind == FRAME_COMPLETE ||
                       kind == FRAME_GIVE || kind == FRAME_GROUP;
        struct frame_part part = {.kind = (uint8_t)kind, .total = 100, .bytes = {bytes, 9}};
        struct buf        out;
        buf_init(&out, 0);
        assert_int_equal(wire_encode(&out, &(struct frame){.kind = FRAME_PART, .part = part}),
                         ERR_OK);
        assert_int_equal(wire_decode(buf_str(&out), &scratch, &f, &used),
                         is_data ? ERR_OK : ERR_PROTO);
        buf_fini(&out);
    }
    wire_scratch_fini(&scratch);
}

/* Broken when we send a slice that every peer refuses. */
static void
a_slice_has_a_limit(void **state)
{
    (void)state;
    static uint8_t bytes[SLICE_BYTES_MAX + 1];
    struct buf     out;
    struct frame   f = {
          .kind = FRAME_PART,
          .part = {.kind = FRAME_PUSH, .total = 1 << 20, .bytes = {bytes, sizeof bytes}}};
    buf_init(&out, 0);
    assert_int_equal(wire_encode(&out, &f), ERR_INVALID);
    assert_int_equal(out.n, 0);
    f.part.bytes.n--;
    assert_int_equal(wire_encode(&out, &f), ERR_OK);
    buf_fini(&out);
}

/* Broken when we send a comparison of records that every peer refuses. */
static void
comparisons_have_limits(void **state)
{
    (void)state;
    static const struct record_sum sum[RECORD_SUMS_MAX + 1];
    static uint8_t                 text[RECORD_KEY_BYTES_MAX + 1];
    const struct str               long_key = {text, sizeof text};
    const struct record_span       span[]   = {{.after = long_key}, {{0}, {0}}};
    const struct record            row[]    = {{.key = long_key}, {.key = STR("a")}};
    const struct record_sum        late[]   = {{.upto = long_key}, {{0}, 0}};
    const struct record_set        wrong[]  = {
                {.sum = sum, .sums = 0},       {.sum = sum, .sums = RECORD_SUMS_MAX + 1},
                {.sum = late, .sums = 2},      {.span = span, .spans = RECORD_SUMS_MAX + 1},
                {.rows = RECORD_ROWS_MAX + 1}, {.span = span, .spans = 2},
                {.row = row, .rows = 2},       {.runs = RECORD_RUNS_MAX + 1},
    };
    struct buf out;
    buf_init(&out, 0);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const struct frame f = {.kind = i < 3 ? FRAME_SUMS : FRAME_RECORDS, .records = wrong[i]};
        assert_int_equal(wire_encode(&out, &f), ERR_INVALID);
        assert_int_equal(out.n, 0);
    }
    buf_fini(&out);
}

/* Broken when a broker that waits for its cluster's records passes for one that has them. */
static void
an_answer_carries_its_flags(void **state)
{
    (void)state;
    struct wire_scratch scratch;
    wire_scratch_init(&scratch);
    for (int flags = 0; flags <= (RECORDS_WAITING | RECORDS_LOOKING); flags++) {
        struct frame f = {.kind = FRAME_RECORDS, .records = {.flags = (uint8_t)flags}}, back;
        struct buf   out;
        size_t       used;
        buf_init(&out, 0);
        assert_int_equal(wire_encode(&out, &f), ERR_OK);
        assert_int_equal(wire_decode(buf_str(&out), &scratch, &back, &used), ERR_OK);
        assert_int_equal(back.records.flags, flags);
        buf_fini(&out);
    }
    wire_scratch_fini(&scratch);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_frame_is_known_by_its_first_bytes),
        cmocka_unit_test(a_slice_is_known_by_what_it_is_of),
        cmocka_unit_test(only_data_comes_in_parts),
        cmocka_unit_test(a_slice_has_a_limit),
        cmocka_unit_test(comparisons_have_limits),
        cmocka_unit_test(an_answer_carries_its_flags),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
